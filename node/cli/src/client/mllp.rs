//! An MLLP client. It sends one message at a time, waits for the acknowledgement, and reconnects if
//! the connection breaks. This module also interprets acknowledgements.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use schema_env::net::BoxedDuplex;
use schema_hl7::Header;
use schema_hl7::ack;
use schema_hl7::mllp::{END_BLOCK, FrameDecoder, START_BLOCK, encode_frame};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;

use crate::client::delivery::DeliveryOutcome;
use crate::client::{retry, trust};

/// Acknowledgement timeout, in seconds.
const ACK_SECONDS_MAX: u64 = 120;
/// Maximum size of an acknowledgement, in bytes.
const ACK_BYTES_MAX: usize = 16 * 1024 * 1024;
const READ_BYTES: usize = 16 * 1024;

/// The meaning of an acknowledgement.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Verdict {
    Accepted,
    /// The message was accepted earlier and had no further effect.
    Duplicate,
    /// The message was quarantined for review, with this error code.
    Quarantined(String),
    /// A transient failure. The same message may be accepted on a retry.
    Later(String),
    /// The message was neither accepted nor quarantined.
    Refused(String),
}

/// A client for one MLLP listener.
#[derive(Debug)]
pub struct Mllp {
    address: String,
    is_tls: bool,
    stream: Option<Line>,
}

/// An open connection, with or without TLS.
struct Line(BoxedDuplex);

impl std::fmt::Debug for Line {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Line(..)")
    }
}

impl Mllp {
    /// Creates a client that connects on the first send. `address` is `host:port`.
    pub const fn new(address: String, is_tls: bool) -> Self {
        Self { address, is_tls, stream: None }
    }

    /// Sends one message and returns the outcome. Retries with backoff if the node is busy or the
    /// connection breaks. Resending an accepted message has no further effect.
    pub async fn deliver(&mut self, message: &[u8]) -> DeliveryOutcome {
        let mut tried = 0;
        loop {
            let verdict = match self.exchange(message).await {
                Ok(Some(answer)) => verdict(&answer),
                // The message requested no acknowledgement on success.
                Ok(None) => Verdict::Accepted,
                Err(error) => {
                    self.stream = None;
                    Verdict::Later(format!("connection: {}", error.kind()))
                }
            };
            let reason = match verdict {
                Verdict::Accepted => return DeliveryOutcome::Accepted,
                Verdict::Duplicate => return DeliveryOutcome::Duplicate,
                Verdict::Quarantined(code) => return DeliveryOutcome::Quarantined(code),
                Verdict::Refused(reason) => return DeliveryOutcome::Failed(reason),
                Verdict::Later(reason) => reason,
            };
            let Some(wait) = retry::wait_before(tried, None) else {
                return DeliveryOutcome::Failed(reason);
            };
            tried += 1;
            tokio::time::sleep(wait).await;
        }
    }

    async fn exchange(&mut self, message: &[u8]) -> io::Result<Option<Vec<u8>>> {
        let time_limit = Duration::from_secs(ACK_SECONDS_MAX);
        let has_framing = message.iter().any(|byte| matches!(*byte, START_BLOCK | END_BLOCK));
        let is_answered_once =
            Header::salvage(message).is_none_or(|header| ack::expects_single_ack(&header));
        if has_framing || !is_answered_once {
            let worst = worst(timeout(time_limit, self.exchange_alone(message)).await??);
            if worst.is_none() && is_answered_once {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            return Ok(worst);
        }
        let stream = match self.stream.take() {
            Some(stream) => stream,
            None => connect(&self.address, self.is_tls).await?,
        };
        let (stream, answer) = timeout(time_limit, exchange(stream, message)).await??;
        self.stream = Some(stream);
        Ok(Some(answer))
    }

    /// Sends a message on a dedicated connection and reads until it closes, which marks the last
    /// acknowledgement. Used for messages that contain framing bytes or that request two
    /// acknowledgements or none.
    async fn exchange_alone(&mut self, message: &[u8]) -> io::Result<Vec<Vec<u8>>> {
        let Line(mut stream) = connect(&self.address, self.is_tls).await?;
        stream.write_all(&encode_frame(message)).await?;
        stream.shutdown().await?;
        let mut received = Vec::new();
        let limit = u64::try_from(ACK_BYTES_MAX).unwrap_or(u64::MAX);
        stream.take(limit).read_to_end(&mut received).await?;
        let mut decoder = FrameDecoder::new(ACK_BYTES_MAX);
        decoder.push(&received);
        Ok(decoder.filter_map(Result::ok).map(|frame| frame.bytes.into_exposed()).collect())
    }
}

async fn connect(address: &str, is_tls: bool) -> io::Result<Line> {
    let stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    if !is_tls {
        return Ok(Line(Box::new(stream)));
    }
    let config = trust::tls().map_err(|_| io::ErrorKind::InvalidInput)?;
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned());
    let name = name.map_err(|_| io::ErrorKind::InvalidInput)?;
    let stream = TlsConnector::from(Arc::new(config)).connect(name, stream).await?;
    Ok(Line(Box::new(stream)))
}

async fn exchange(Line(mut stream): Line, message: &[u8]) -> io::Result<(Line, Vec<u8>)> {
    stream.write_all(&encode_frame(message)).await?;
    let mut decoder = FrameDecoder::new(ACK_BYTES_MAX);
    let mut input = vec![0; READ_BYTES];
    loop {
        let read = stream.read(&mut input).await?;
        if read == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        decoder.push(&input[..read]);
        match decoder.next() {
            None => {}
            Some(Ok(frame)) => return Ok((Line(stream), frame.bytes.into_exposed())),
            Some(Err(_)) => return Err(io::ErrorKind::InvalidData.into()),
        }
    }
}

/// Returns the acknowledgement with the worst outcome.
fn worst(answers: Vec<Vec<u8>>) -> Option<Vec<u8>> {
    let rank = |answer: &Vec<u8>| match verdict(answer) {
        Verdict::Accepted => 0,
        Verdict::Duplicate => 1,
        Verdict::Quarantined(_) => 2,
        Verdict::Later(_) => 3,
        Verdict::Refused(_) => 4,
    };
    answers.into_iter().max_by_key(rank)
}

/// Interprets an acknowledgement. In every HL7 version, the node puts its error code, and the id of
/// any quarantine item, in ERR or MSA-3.
pub(crate) fn verdict(answer: &[u8]) -> Verdict {
    // Strip zero bytes, so that an acknowledgement in a wide character encoding reads as ASCII.
    let plain: Vec<u8> = answer.iter().copied().filter(|byte| *byte != 0).collect();
    let text = String::from_utf8_lossy(&plain);
    let mut segments = text.split(['\r', '\n']);
    let Some(msa) = segments.find(|segment| segment.starts_with("MSA")) else {
        return Verdict::Refused("no MSA in the answer".to_owned());
    };
    let separator = msa.chars().nth(3).unwrap_or('|');
    let mut fields = msa.split(separator);
    let code = code_in(&text).unwrap_or_else(|| "no code".to_owned());
    match fields.nth(1).unwrap_or_default() {
        "AA" | "CA" if fields.nth(1).is_some_and(|note| note.contains("duplicate")) => {
            Verdict::Duplicate
        }
        // Part of the message was quarantined.
        "AA" | "CA" if text.contains("; quarantine ") => Verdict::Quarantined(code),
        "AA" | "CA" => Verdict::Accepted,
        _ if text.contains("quarantine") => Verdict::Quarantined(code),
        _ if code.starts_with("MED-NODE-") => Verdict::Later(code),
        _ => Verdict::Refused(code),
    }
}

/// Returns the first Medulla error code in a text.
pub(crate) fn code_in(text: &str) -> Option<String> {
    let rest = text.get(text.find("MED-")?..)?;
    let is_code = |character: char| character.is_ascii_uppercase() || character.is_ascii_digit();
    let end = rest.find(|character: char| !is_code(character) && character != '-');
    let code = rest.get(..end.unwrap_or(rest.len()))?;
    Some(code.trim_end_matches('-').to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn acknowledgements_are_read() {
        let head = "MSH|^~\\&|MEDULLA|N|S|F|20260101||ACK^A01^ACK|1|P|2.5.1\r";
        let kept = "MSA|AE|1\rERR||PID^1^3|101^Required field missing^HL70357|E|\
                    MED-HL7-009^missing; quarantine 7^L";
        let part = "MSA|AA|1\rERR||OBX^2^5|102^Data type error^HL70357|W|\
                    MED-HL7-010^no number; quarantine 8^L";
        let old = "MSA|AE|1|MED-HL7-006 at MSH-9: not supported; quarantine 12\r";
        let busy = "MSA|AR|1\rERR|||207^Application internal error^HL70357|E|\
                    MED-NODE-001^retry: no room^L";
        let cases = [
            ("MSA|AA|1\r".to_owned(), Verdict::Accepted),
            ("MSA|AA|1|duplicate\r".to_owned(), Verdict::Duplicate),
            (part.to_owned(), Verdict::Quarantined("MED-HL7-010".to_owned())),
            (kept.to_owned(), Verdict::Quarantined("MED-HL7-009".to_owned())),
            (old.to_owned(), Verdict::Quarantined("MED-HL7-006".to_owned())),
            (busy.to_owned(), Verdict::Later("MED-NODE-001".to_owned())),
            (
                "MSA|AE|1|MED-HL7-010 at PID\r".to_owned(),
                Verdict::Refused("MED-HL7-010".to_owned()),
            ),
            ("PID|1".to_owned(), Verdict::Refused("no MSA in the answer".to_owned())),
        ];
        for (body, expected) in cases {
            assert_eq!(verdict(format!("{head}{body}").as_bytes()), expected, "{body}");
        }
        let wide: Vec<u8> = "MSA|AA|1\r".bytes().flat_map(|byte| [byte, 0]).collect();
        assert_eq!(verdict(&wide), Verdict::Accepted);
    }

    #[test]
    fn custom_delimiters_are_read_from_the_acknowledgement() {
        assert_eq!(verdict(b"MSH#^~\\&#\rMSA#AA#1\r"), Verdict::Accepted);
    }
}
