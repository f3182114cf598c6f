//! Framing: delimits messages on a byte stream, with a checksum for each. The messages are defined
//! in `message`, and the layout is documented in the README.

use std::io;

use bytes::{Buf, Bytes, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt};

use crate::error::ProtocolError;
use crate::limits::{GREETING_BYTES_MAX, READ_BUFFER_BYTES};

/// The size of the length and checksum fields that start a frame.
const PREFIX_BYTES: usize = 8;
/// The size of the kind and request id, the first fields that the length covers.
const HEAD_BYTES: usize = 9;

/// A received message, with its body not yet decoded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Frame {
    pub(crate) kind: u8,
    /// The id of the request that this frame is or responds to; 0 for other messages.
    pub(crate) id: u64,
    pub(crate) body: Bytes,
}

/// Appends a frame to an output buffer.
pub(crate) fn put(out: &mut Vec<u8>, kind: u8, id: u64, body: impl FnOnce(&mut Vec<u8>)) {
    let start = out.len();
    out.extend_from_slice(&[0; PREFIX_BYTES]);
    out.push(kind);
    out.extend_from_slice(&id.to_le_bytes());
    body(out);
    let (prefix, counted) = out[start..].split_at_mut(PREFIX_BYTES);
    // A length that overflows saturates, which exceeds every peer's limit.
    let length = u32::try_from(counted.len()).unwrap_or(u32::MAX);
    prefix[..4].copy_from_slice(&length.to_le_bytes());
    prefix[4..].copy_from_slice(&crc32c::crc32c(counted).to_le_bytes());
}

/// Extracts frames from the bytes read.
#[derive(Debug)]
pub(crate) struct FrameReader {
    buffer: BytesMut,
    frame_bytes_max: usize,
}

impl FrameReader {
    /// Creates a reader that accepts only small frames until [`FrameReader::allow`] is called.
    pub(crate) fn new() -> Self {
        Self { buffer: BytesMut::new(), frame_bytes_max: GREETING_BYTES_MAX }
    }

    /// Sets the maximum frame size.
    pub(crate) fn allow(&mut self, frame_bytes_max: usize) {
        self.frame_bytes_max = frame_bytes_max;
    }

    /// Reads the available bytes and returns their number, or 0 at the end of the stream. Cancel
    /// safe.
    pub(crate) async fn fill(
        &mut self,
        stream: &mut (impl AsyncRead + Unpin),
    ) -> io::Result<usize> {
        // The buffer grows with the data received, not with the announced length.
        self.buffer.reserve(READ_BUFFER_BYTES.max(self.buffer.len()));
        stream.read_buf(&mut self.buffer).await
    }

    /// Returns the next complete frame.
    pub(crate) fn next(&mut self) -> Result<Option<Frame>, ProtocolError> {
        let Some(prefix) = self.buffer.first_chunk::<PREFIX_BYTES>() else { return Ok(None) };
        let [a, b, c, d, e, f, g, h] = *prefix;
        let announced = u32::from_le_bytes([a, b, c, d]);
        let checksum = u32::from_le_bytes([e, f, g, h]);
        let length = usize::try_from(announced).unwrap_or(usize::MAX);
        if length < HEAD_BYTES {
            return Err(ProtocolError::Malformed { what: "a frame is too short" });
        }
        if length > self.frame_bytes_max {
            let bytes_max = self.frame_bytes_max;
            return Err(ProtocolError::FrameTooLarge { bytes: length, bytes_max });
        }
        if self.buffer.len() < PREFIX_BYTES + length {
            return Ok(None);
        }
        self.buffer.advance(PREFIX_BYTES);
        let mut body = self.buffer.split_to(length).freeze();
        if crc32c::crc32c(&body) != checksum {
            return Err(ProtocolError::Checksum);
        }
        let kind = body.get_u8();
        let id = body.get_u64_le();
        Ok(Some(Frame { kind, id, body }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn filled(bytes: &[u8], frame_bytes_max: usize) -> FrameReader {
        FrameReader { buffer: BytesMut::from(bytes), frame_bytes_max }
    }

    fn frame(kind: u8, id: u64, body: &'static [u8]) -> Frame {
        Frame { kind, id, body: Bytes::from_static(body) }
    }

    fn three() -> (Vec<Frame>, Vec<u8>) {
        let frames = vec![frame(1, 7, b"body"), frame(2, u64::MAX, b""), frame(3, 0, b"x")];
        let mut out = Vec::new();
        for frame in &frames {
            put(&mut out, frame.kind, frame.id, |out| out.extend_from_slice(&frame.body));
        }
        (frames, out)
    }

    #[test]
    fn frames_round_trip_wherever_the_stream_is_split() {
        let (expected, bytes) = three();
        for split in 0..=bytes.len() {
            let mut reader = filled(&bytes[..split], 1_000);
            let mut found = Vec::new();
            while let Some(frame) = reader.next().unwrap() {
                found.push(frame);
            }
            reader.buffer.extend_from_slice(&bytes[split..]);
            while let Some(frame) = reader.next().unwrap() {
                found.push(frame);
            }
            assert_eq!(found, expected, "split at {split}");
        }
    }

    #[test]
    fn every_changed_byte_is_detected() {
        let mut bytes = Vec::new();
        put(&mut bytes, 1, 7, |out| out.extend_from_slice(b"body"));
        for position in 0..bytes.len() {
            let mut changed = bytes.clone();
            changed[position] ^= 0x10;
            let found = filled(&changed, 1_000).next();
            assert!(!matches!(found, Ok(Some(_))), "byte {position}: {found:?}");
        }
    }

    #[test]
    fn an_oversized_length_is_rejected_before_its_bytes_arrive_lim_1() {
        for (announced, expected) in [(1_001_u32, true), (u32::MAX, true), (1_000, false)] {
            let bytes = [announced.to_le_bytes(), [0; 4]].concat();
            let found = filled(&bytes, 1_000).next();
            let refused = matches!(found, Err(ProtocolError::FrameTooLarge { .. }));
            assert_eq!(refused, expected, "{announced}: {found:?}");
        }
        let found = filled(&[8, 0, 0, 0, 0, 0, 0, 0], 1_000).next();
        assert!(matches!(found, Err(ProtocolError::Malformed { .. })));
    }
}
