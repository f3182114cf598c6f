//! Splits a byte stream into lines and groups the lines into batches of bounded size.

use bytes::{Bytes, BytesMut};
use node_gateway::error::ApiError;
use schema_types::error_code::ErrorCode;

/// Maximum number of lines in a batch.
pub(super) const BATCH_LINES_MAX: usize = 500;
/// The size in bytes at which a batch is full.
const BATCH_BYTES_MAX: usize = 4 * 1024 * 1024;

/// A line with its 1-based number.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Line {
    pub(super) number: u64,
    pub(super) text: Bytes,
    /// The stream offset just after this line.
    pub(super) end: u64,
}

/// A buffer of lines that have not been stored yet.
pub(super) struct Lines {
    rest: BytesMut,
    ready: Vec<Line>,
    bytes: usize,
    /// The number of complete lines read. `taken` is their total size in bytes.
    read: u64,
    taken: u64,
    line_bytes_max: usize,
}

impl Lines {
    /// Creates a buffer that resumes after the given number of lines and bytes.
    pub(super) fn new((read, taken): (u64, u64), line_bytes_max: usize) -> Self {
        Self { rest: BytesMut::new(), ready: Vec::new(), bytes: 0, read, taken, line_bytes_max }
    }

    /// Appends more bytes of the stream.
    ///
    /// # Errors
    /// Fails if a line exceeds the maximum resource size.
    pub(super) fn push(&mut self, bytes: &[u8]) -> Result<(), ApiError> {
        let mut from = self.rest.len();
        self.rest.extend_from_slice(bytes);
        while let Some(end) = self.rest[from..].iter().position(|byte| *byte == b'\n') {
            let line = self.rest.split_to(from + end + 1);
            self.take(line.freeze());
            from = 0;
        }
        if self.rest.len() > self.line_bytes_max {
            let reason = format!("line {} exceeds the maximum resource size", self.read + 1);
            return Err(ApiError::new(ErrorCode::FhirTooLarge, reason));
        }
        Ok(())
    }

    /// Treats any remaining bytes as a final line without a newline.
    pub(super) fn finish(&mut self) {
        let last = self.rest.split().freeze();
        if !last.is_empty() {
            self.take(last);
        }
    }

    fn take(&mut self, line: Bytes) {
        self.read += 1;
        self.taken += u64::try_from(line.len()).unwrap_or(0);
        let text = line.trim_ascii();
        // Strip the UTF-8 byte order mark that some systems write.
        let text = text.strip_prefix(b"\xEF\xBB\xBF").unwrap_or(text);
        if !text.is_empty() {
            self.bytes += text.len();
            let text = line.slice_ref(text);
            self.ready.push(Line { number: self.read, text, end: self.taken });
        }
    }

    /// Returns whether a full batch is available.
    pub(super) const fn is_full(&self) -> bool {
        self.ready.len() >= BATCH_LINES_MAX || self.bytes >= BATCH_BYTES_MAX
    }

    /// Returns the next batch. The last batch may be small. Batch boundaries depend only on the
    /// lines, so reading the same input again produces the same batches.
    pub(super) fn batch(&mut self) -> Vec<Line> {
        let mut bytes = 0;
        let fits = |line: &&Line| {
            let is_full = bytes >= BATCH_BYTES_MAX;
            bytes += line.text.len();
            !is_full
        };
        let length = self.ready.iter().take(BATCH_LINES_MAX).take_while(fits).count();
        let later = self.ready.split_off(length);
        self.bytes = later.iter().map(|line| line.text.len()).sum();
        std::mem::replace(&mut self.ready, later)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chunks_are_split_into_numbered_lines() {
        let mut lines = Lines::new((0, 0), 100);
        for piece in ["\u{FEFF}{\"a\":", "1}\r\n\n  \n{\"b\":2}\n{\"c\"", ":3}"] {
            lines.push(piece.as_bytes()).unwrap_or_else(|_| panic!("short lines"));
        }
        lines.finish();
        let ends: Vec<u64> = lines.ready.iter().map(|line| line.end).collect();
        assert_eq!(ends, [12, 24, 31]);
        let found: Vec<(u64, Bytes)> =
            lines.batch().into_iter().map(|line| (line.number, line.text)).collect();
        let expected = [(1, "{\"a\":1}"), (4, "{\"b\":2}"), (5, "{\"c\":3}")];
        assert_eq!(found, expected.map(|(number, text)| (number, Bytes::from(text))));
        assert!(lines.batch().is_empty());
        assert!(lines.push(&[b'x'; 101]).is_err());
    }
}
