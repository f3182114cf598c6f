//! Checks the headers, trailers and counts of an HL7 v2 batch file that is read in chunks. The
//! batch splitter cannot do this, because it sees one chunk at a time.

use schema_hl7::SegmentName;
use schema_hl7::mllp::{END_BLOCK, START_BLOCK};

/// The state of the FHS, BHS, BTS and FTS segments read so far.
#[derive(Debug, Default)]
pub(super) struct Envelope {
    /// The number of messages in the open batch.
    messages: Option<usize>,
    /// The number of batches in the open file.
    batches: Option<usize>,
    has_mismatch: bool,
}

impl Envelope {
    /// Reads a chunk that ends between two segments.
    pub(super) fn read(&mut self, chunk: &[u8]) {
        for line in chunk.split(|byte| matches!(*byte, b'\r' | b'\n' | START_BLOCK | END_BLOCK)) {
            let line = line.trim_ascii_start();
            let line = line.strip_prefix(b"\xEF\xBB\xBF").unwrap_or(line);
            match SegmentName::at_start_of(line).as_ref().map(SegmentName::as_str) {
                Some("MSH") => self.messages = self.messages.map(|count| count + 1),
                Some("BHS") => {
                    self.has_mismatch |= self.messages.replace(0).is_some();
                    self.batches = self.batches.map(|count| count + 1);
                }
                Some("FHS") => self.has_mismatch |= self.batches.replace(0).is_some(),
                Some("BTS") => self.has_mismatch |= !trailer_matches(line, self.messages.take()),
                Some("FTS") => self.has_mismatch |= !trailer_matches(line, self.batches.take()),
                Some(_) | None => {}
            }
        }
    }

    /// Whether every header has a trailer, and every stated count is correct.
    pub(super) const fn is_complete(&self) -> bool {
        !self.has_mismatch && self.messages.is_none() && self.batches.is_none()
    }
}

/// Returns whether a trailer has a matching header and its count is either absent or correct.
fn trailer_matches(trailer: &[u8], found: Option<usize>) -> bool {
    let field = trailer.split(|byte| Some(byte) == trailer.get(3)).nth(1).unwrap_or_default();
    let stated = String::from_utf8_lossy(field.trim_ascii());
    found.is_some() && (stated.is_empty() || stated.parse().ok() == found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_are_checked_across_chunks() {
        for (segments, is_complete) in [
            ("MSH| PID| MSH|", true),
            ("FHS| BHS| MSH| MSH| BTS|2 BHS| BTS FTS|2|", true),
            ("BHS| MSH| BTS|3", false),
            ("BHS| MSH| BTS|x", false),
            ("BHS| MSH|", false),
            ("MSH| BTS|1", false),
            ("FHS| BHS| MSH| BTS|1 FTS|2", false),
            ("FHS| BHS| MSH| BTS|1", false),
        ] {
            let mut envelope = Envelope::default();
            segments.split(' ').for_each(|segment| envelope.read(segment.as_bytes()));
            assert_eq!(envelope.is_complete(), is_complete, "{segments}");
        }
    }
}
