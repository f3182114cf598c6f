//! The connection to a receiver. Sends one message at a time and waits for the matching
//! acknowledgement.

use std::io;

use schema_env::net::BoxedDuplex;
use schema_hl7::Message;
use schema_hl7::message::FieldPart;
use schema_hl7::mllp::{FrameDecoder, encode_frame};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::limits::ACK_BYTES_MAX;

const READ_BYTES: usize = 4_096;

/// A receiver's acknowledgement.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum ReceiverAck {
    Accepted,
    /// `AE` or `AR`, with a reason built from error codes and positions only. Free text is omitted
    /// because it may contain patient data.
    Refused {
        code: String,
        reason: String,
    },
}

/// An open connection.
pub(super) struct Link {
    stream: BoxedDuplex,
    decoder: FrameDecoder,
}

impl Link {
    pub(super) fn new(stream: BoxedDuplex) -> Self {
        Self { stream, decoder: FrameDecoder::new(ACK_BYTES_MAX) }
    }

    /// Sends a message and waits for its acknowledgement. Late acknowledgements of other messages
    /// are ignored.
    ///
    /// # Errors
    /// Fails if the connection closes or breaks. The message may or may not have been delivered.
    pub(super) async fn exchange(
        &mut self,
        message: &[u8],
        control_id: &str,
    ) -> io::Result<ReceiverAck> {
        self.stream.write_all(&encode_frame(message)).await?;
        self.stream.flush().await?;
        let mut input = vec![0; READ_BYTES];
        loop {
            for piece in self.decoder.by_ref() {
                let Ok(frame) = piece else { return Err(io::ErrorKind::InvalidData.into()) };
                if let Some(answer) = parse_ack(frame.bytes.expose(), control_id) {
                    return Ok(answer);
                }
            }
            let read = self.stream.read(&mut input).await?;
            if read == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            self.decoder.push(input.get(..read).unwrap_or_default());
        }
    }
}

/// Parses an acknowledgement, and returns it if it matches `control_id`.
fn parse_ack(bytes: &[u8], control_id: &str) -> Option<ReceiverAck> {
    let message = Message::parse(bytes).ok()?;
    if message.field("MSA", 2).value() != control_id {
        return None;
    }
    let code = sanitised_code(&message.field("MSA", 1));
    if matches!(code.as_str(), "AA" | "CA") {
        return Some(ReceiverAck::Accepted);
    }
    Some(ReceiverAck::Refused { reason: reason(&message), code })
}

/// Returns the value if it looks like a code, and otherwise an empty string, because free text may
/// contain patient data.
fn sanitised_code(part: &FieldPart<'_>) -> String {
    let text = part.value();
    let is_code = text.len() <= 12 && text.bytes().all(|byte| byte.is_ascii_alphanumeric());
    if is_code { text } else { String::new() }
}

/// Formats a reason such as `101 at PID-5` from ERR-3 and ERR-2, or from ERR-1 in older HL7
/// versions.
fn reason(message: &Message) -> String {
    let error = |number| message.field("ERR", number).repetition(1);
    let (place, old) = (error(2), error(1));
    let (place, condition) = match error(3).is_empty() && place.is_empty() {
        true => (old, old.component(4).subcomponent(1)),
        false => (place, error(3).component(1)),
    };
    let (condition, segment) = (sanitised_code(&condition), sanitised_code(&place.component(1)));
    let field = sanitised_code(&place.component(3));
    match (condition.as_str(), segment.as_str(), field.as_str()) {
        (condition, "", _) => condition.to_owned(),
        (condition, segment, "") => format!("{condition} at {segment}").trim_start().to_owned(),
        (condition, segment, field) => {
            format!("{condition} at {segment}-{field}").trim_start().to_owned()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_matching_acknowledgement_is_used() {
        let ack = |msa: &str, err: &str| {
            format!("MSH|^~\\&|LIS|LAB|M|N|20260101||ACK|9|P|2.5\rMSA|{msa}\r{err}").into_bytes()
        };
        assert_eq!(parse_ack(&ack("AA|7-ab", ""), "7-ab"), Some(ReceiverAck::Accepted));
        assert_eq!(parse_ack(&ack("CA|7-ab", ""), "7-ab"), Some(ReceiverAck::Accepted));
        assert_eq!(parse_ack(&ack("AA|6-ab", ""), "7-ab"), None);
        assert_eq!(parse_ack(b"?", "7-ab"), None);
        let refused = |code: &str, reason: &str| {
            Some(ReceiverAck::Refused { code: code.to_owned(), reason: reason.to_owned() })
        };
        let new = "ERR||PID^1^5|101^Required^HL70357|E||||Ada Canary has no name\r";
        assert_eq!(parse_ack(&ack("AE|7-ab|Ada", new), "7-ab"), refused("AE", "101 at PID-5"));
        let old = "ERR|PID^1^3^204&Unknown key\r";
        assert_eq!(parse_ack(&ack("AR|7-ab", old), "7-ab"), refused("AR", "204 at PID-3"));
        assert_eq!(parse_ack(&ack("AR|7-ab|no", ""), "7-ab"), refused("AR", ""));
    }
}
