//! The tail of the log, where each record is appended with one positioned write. The caller syncs,
//! so that the next record can be written while the previous one is being synced.

use std::sync::Arc;

use actors_store::Version;
use schema_env::{DiskError, DiskFile};

use crate::codec::to_usize;
use crate::record::{self, RecordHeader};
use crate::segment::{SEGMENT_HEADER_BYTES, Sealed, Segment, SegmentPool};

/// The append position of the log.
pub(crate) struct Log {
    pool: Arc<SegmentPool>,
    store_id: u64,
    epoch: u64,
    current: Option<OpenSegment>,
    next_sequence: u64,
    previous_crc: u32,
}

/// Where space for a record was reserved.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RecordSpace {
    /// In the current segment.
    Present,
    /// In a new segment. Another segment should be preallocated.
    NewSegment,
}

struct OpenSegment {
    segment: Segment,
    position: u64,
}

impl Log {
    /// Creates a log that continues in a new segment after record `last_sequence`, whose checksum
    /// is `previous_crc`.
    pub(crate) fn new(
        pool: Arc<SegmentPool>,
        store_id: u64,
        epoch: u64,
        last_sequence: u64,
        previous_crc: u32,
    ) -> Self {
        let next_sequence = last_sequence + 1;
        Self { pool, store_id, epoch, current: None, next_sequence, previous_crc }
    }

    /// Number of the last record that was appended.
    pub(crate) fn last_sequence(&self) -> u64 {
        self.next_sequence - 1
    }

    /// Reserves space for a record of this length without writing to the log. After `NoSpace` the
    /// log is unchanged.
    pub(crate) fn reserve(&mut self, unpadded_bytes: usize) -> Result<RecordSpace, DiskError> {
        let wanted = record::stored_bytes(unpadded_bytes) as u64;
        if let Some(open) = &self.current
            && open.segment.length - open.position >= wanted
        {
            return Ok(RecordSpace::Present);
        }
        let last_sequence = self.last_sequence();
        let full = self.current.as_ref().map(|open| {
            let (number, length) = (open.segment.number, open.segment.length);
            Sealed { number, length, last_sequence }
        });
        let segment = self.pool.take(wanted, full)?;
        self.current = Some(OpenSegment { segment, position: SEGMENT_HEADER_BYTES as u64 });
        Ok(RecordSpace::NewSegment)
    }

    /// Completes the record in the buffer, writes it, and returns the file to sync. Space must have
    /// been reserved.
    pub(crate) fn append(
        &mut self,
        buffer: &mut Vec<u8>,
        version: Version,
        durable_sequence: u64,
    ) -> Result<Option<Arc<dyn DiskFile>>, DiskError> {
        let Some(open) = &mut self.current else { return Ok(None) };
        let header = RecordHeader {
            previous_crc: self.previous_crc,
            store_id: self.store_id,
            segment: open.segment.number,
            sequence: self.next_sequence,
            version,
            epoch: self.epoch,
            durable_sequence,
        };
        let crc = record::finish(buffer, &header);
        let fits = to_usize(open.segment.length - open.position) >= buffer.len();
        schema_env::always!(fits, "STORE-2", "a record fits the room reserved for it");
        open.segment.file.write_at(open.position, buffer)?;
        open.position += buffer.len() as u64;
        self.previous_crc = crc;
        self.next_sequence += 1;
        Ok(Some(Arc::clone(&open.segment.file)))
    }
}
