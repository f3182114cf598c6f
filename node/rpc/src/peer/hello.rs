//! The greeting that is exchanged on a new connection before the cluster protocol starts. It
//! contains the sender, recipient, network name, protocol version and limits. It has a fixed
//! little-endian layout and at most [`HELLO_BYTES_MAX`] bytes. Nothing is allocated before its
//! header is validated.

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use super::fault::PeerFault;
use super::id::PeerId;
use super::limits::{HELLO_BYTES_MAX, NETWORK_NAME_BYTES_MAX};

/// The first bytes of every greeting.
const MAGIC: [u8; 4] = *b"MDPR";
/// Incremented whenever the meaning of the greeting or the envelope changes.
const VERSION: u16 = 1;
/// The size of the header: magic, version, kind and body length.
const HEAD_BYTES: usize = 8;
/// The size of a greeting's body without the network name.
const BODY_BYTES: usize = 8 * 4 + 16 + 4 * 3;
const KIND_OFFER: u8 = 1;
const KIND_ACCEPT: u8 = 2;
const KIND_REFUSE: u8 = 3;

/// The limits on what one side of a session accepts from the other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ReceiveWindow {
    /// The maximum number of requests in flight.
    pub(crate) requests_max: u32,
    /// The maximum total size of the requests in flight, in bytes.
    pub(crate) bytes_max: u32,
    /// The maximum size of one request or reply, in bytes.
    pub(crate) message_bytes_max: u32,
}

impl ReceiveWindow {
    /// Returns the lower value of each limit, which both sides observe.
    pub(crate) fn smaller(self, other: Self) -> Self {
        Self {
            requests_max: self.requests_max.min(other.requests_max),
            bytes_max: self.bytes_max.min(other.bytes_max),
            message_bytes_max: self.message_bytes_max.min(other.message_bytes_max),
        }
    }
}

/// The sender's identity, and how to address it over the connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Hello {
    pub(crate) from: PeerId,
    pub(crate) to: PeerId,
    /// A random number generated when the network starts. It distinguishes a restarted node from
    /// one that is still running.
    pub(crate) incarnation: u64,
    /// The actor ID of the sender's gateway.
    pub(crate) gateway: u64,
    /// A random value generated for this connection.
    pub(crate) nonce: [u8; 16],
    pub(crate) window: ReceiveWindow,
    pub(crate) network: String,
}

/// A message of the greeting exchange.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Greeting {
    /// The first message, sent by the side that dials.
    Offer(Hello),
    /// The listening side accepts the offer.
    Accept(Hello),
    /// The listening side rejects the offer.
    Refuse(PeerFault),
}

/// The refusal reasons that have a wire code. Any other reason is received as
/// [`PeerFault::RefusedByPeer`].
const REASONS: [(u8, PeerFault); 5] = [
    (1, PeerFault::Duplicate),
    (2, PeerFault::UnknownPeer),
    (3, PeerFault::OtherNetwork),
    (4, PeerFault::OtherVersion),
    (5, PeerFault::ShuttingDown),
];

impl Greeting {
    /// Encodes the greeting.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let (kind, body) = match self {
            Self::Offer(hello) => (KIND_OFFER, hello.encode()),
            Self::Accept(hello) => (KIND_ACCEPT, hello.encode()),
            Self::Refuse(fault) => {
                let code = REASONS.iter().find(|(_, reason)| reason == fault);
                (KIND_REFUSE, vec![code.map_or(0, |(code, _)| *code)])
            }
        };
        let length = u8::try_from(body.len()).unwrap_or(u8::MAX);
        let mut bytes = Vec::with_capacity(HEAD_BYTES + body.len());
        bytes.extend_from_slice(&MAGIC);
        bytes.extend_from_slice(&VERSION.to_le_bytes());
        bytes.extend_from_slice(&[kind, length]);
        bytes.extend_from_slice(&body);
        bytes
    }

    fn decode(kind: u8, body: &[u8]) -> Option<Self> {
        match kind {
            KIND_OFFER => Hello::decode(body).map(Self::Offer),
            KIND_ACCEPT => Hello::decode(body).map(Self::Accept),
            KIND_REFUSE => {
                let code = body.first()?;
                let reason = REASONS.iter().find(|(known, _)| known == code);
                Some(Self::Refuse(reason.map_or(PeerFault::RefusedByPeer, |(_, fault)| *fault)))
            }
            _ => None,
        }
    }
}

impl Hello {
    fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(BODY_BYTES + self.network.len());
        for number in [self.from.number(), self.to.number(), self.incarnation, self.gateway] {
            bytes.extend_from_slice(&number.to_le_bytes());
        }
        bytes.extend_from_slice(&self.nonce);
        let window = self.window;
        for number in [window.requests_max, window.bytes_max, window.message_bytes_max] {
            bytes.extend_from_slice(&number.to_le_bytes());
        }
        bytes.extend_from_slice(self.network.as_bytes());
        bytes
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let (head, network) = bytes.split_at_checked(BODY_BYTES)?;
        if network.len() > NETWORK_NAME_BYTES_MAX {
            return None;
        }
        let wide = |at: usize| {
            let bytes = head.get(at * 8..at * 8 + 8)?;
            Some(u64::from_le_bytes(bytes.try_into().ok()?))
        };
        let narrow = |at: usize| {
            let bytes = head.get(48 + at * 4..52 + at * 4)?;
            Some(u32::from_le_bytes(bytes.try_into().ok()?))
        };
        Some(Self {
            from: PeerId::new(wide(0)?),
            to: PeerId::new(wide(1)?),
            incarnation: wide(2)?,
            gateway: wide(3)?,
            nonce: head.get(32..48)?.try_into().ok()?,
            window: ReceiveWindow {
                requests_max: narrow(0)?,
                bytes_max: narrow(1)?,
                message_bytes_max: narrow(2)?,
            },
            network: String::from_utf8(network.to_vec()).ok()?,
        })
    }
}

/// Writes a greeting.
pub(crate) async fn write<S: AsyncWrite + Unpin>(
    stream: &mut S,
    greeting: &Greeting,
) -> Result<(), PeerFault> {
    let failed = |error: std::io::Error| PeerFault::of_io(&error);
    stream.write_all(&greeting.encode()).await.map_err(failed)?;
    stream.flush().await.map_err(failed)
}

/// Reads a greeting without consuming any bytes after it.
pub(crate) async fn read<S: AsyncRead + Unpin>(stream: &mut S) -> Result<Greeting, PeerFault> {
    let failed = |error: std::io::Error| PeerFault::of_io(&error);
    let mut head = [0_u8; HEAD_BYTES];
    stream.read_exact(&mut head).await.map_err(failed)?;
    let [m0, m1, m2, m3, v0, v1, kind, length] = head;
    if [m0, m1, m2, m3] != MAGIC {
        return Err(PeerFault::MalformedHello);
    }
    if u16::from_le_bytes([v0, v1]) != VERSION {
        return Err(PeerFault::OtherVersion);
    }
    let mut body = vec![0_u8; usize::from(length)];
    stream.read_exact(&mut body).await.map_err(failed)?;
    Greeting::decode(kind, &body).ok_or(PeerFault::MalformedHello)
}

const _: () = assert!(HEAD_BYTES + BODY_BYTES + NETWORK_NAME_BYTES_MAX <= HELLO_BYTES_MAX);
const _: () = assert!(BODY_BYTES + NETWORK_NAME_BYTES_MAX <= u8::MAX as usize);

#[cfg(test)]
mod tests {
    use super::*;

    fn hello() -> Hello {
        Hello {
            from: PeerId::new(1),
            to: PeerId::new(u64::MAX),
            incarnation: 3,
            gateway: 4,
            nonce: [5; 16],
            window: ReceiveWindow { requests_max: 6, bytes_max: 7, message_bytes_max: 8 },
            network: "actors".to_owned(),
        }
    }

    async fn read_back(bytes: &[u8]) -> Result<Greeting, PeerFault> {
        let mut slice = bytes;
        read(&mut slice).await
    }

    #[tokio::test]
    async fn greetings_round_trip() {
        let refusals = REASONS.map(|(_, reason)| Greeting::Refuse(reason));
        for greeting in
            [Greeting::Offer(hello()), Greeting::Accept(hello())].iter().chain(&refusals)
        {
            assert_eq!(read_back(&greeting.encode()).await.as_ref(), Ok(greeting));
        }
        let other = Greeting::Refuse(PeerFault::Dead).encode();
        assert_eq!(read_back(&other).await, Ok(Greeting::Refuse(PeerFault::RefusedByPeer)));
    }

    #[tokio::test]
    async fn invalid_greetings_report_the_fault() {
        let good = Greeting::Offer(hello()).encode();
        let changed = |at: usize, byte: u8| {
            let mut bytes = good.clone();
            bytes[at] = byte;
            bytes
        };
        let cases = [
            (changed(0, b'G'), PeerFault::MalformedHello),
            (changed(4, 9), PeerFault::OtherVersion),
            (changed(6, 7), PeerFault::MalformedHello),
            (changed(7, 3), PeerFault::MalformedHello),
            (changed(BODY_BYTES + HEAD_BYTES, 0xFF), PeerFault::MalformedHello),
            (good[..good.len() - 1].to_vec(), PeerFault::Closed),
            (Vec::new(), PeerFault::Closed),
            (b"GET / HTTP/1.1\r\n\r\n".to_vec(), PeerFault::MalformedHello),
        ];
        for (bytes, fault) in cases {
            assert_eq!(read_back(&bytes).await, Err(fault), "{bytes:?}");
        }
        for end in 0..good.len() {
            assert!(read_back(&good[..end]).await.is_err(), "{end} bytes");
        }
    }
}
