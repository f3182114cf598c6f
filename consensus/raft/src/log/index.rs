//! The in-memory index of the log: the location of each entry, and a cache of the latest entries.
//! It is built by applying blocks in order, in the same way during writing and recovery.

use std::collections::BTreeMap;
use std::sync::Arc;

use schema_env::squeezed;

use super::block::BlockBody;
use crate::limits::LOG_CACHE_BYTES_MAX;
use crate::records::LogPosition;

/// The location of an entry.
#[derive(Debug, Clone)]
pub(crate) struct EntrySlot {
    pub(crate) position: LogPosition,
    pub(crate) segment: u64,
    /// The offset in the segment file.
    pub(crate) offset: u64,
    pub(crate) length: usize,
    pub(crate) crc: u32,
    pub(crate) cached: Option<Arc<[u8]>>,
}

/// An error for a block that does not continue the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct OutOfOrder(pub(crate) &'static str);

#[derive(Debug, Default)]
pub(crate) struct Index {
    pub(crate) purged: Option<LogPosition>,
    slots: BTreeMap<u64, EntrySlot>,
    /// Index of the next entry.
    pub(crate) next: u64,
    cached_bytes: usize,
    /// Entries below this index are not cached.
    cached_from: u64,
    /// The total size of all entries in the log, in bytes.
    bytes: u64,
}

impl Index {
    /// Returns the position of the last entry, or of the last purged entry if the log is empty.
    pub(crate) fn last(&self) -> Option<LogPosition> {
        self.slots.last_key_value().map(|(_, slot)| slot.position).or(self.purged)
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    pub(crate) fn get(&self, index: u64) -> Option<&EntrySlot> {
        self.slots.get(&index)
    }

    /// Returns the entries in `start..end` that are present.
    pub(crate) fn range(&self, start: u64, end: u64) -> impl Iterator<Item = &EntrySlot> {
        let end = end.max(start);
        self.slots.range(start..end).map(|(_, slot)| slot)
    }

    /// Returns the segment of the oldest entry.
    pub(crate) fn lowest_segment(&self) -> Option<u64> {
        self.slots.values().next().map(|slot| slot.segment)
    }

    /// Returns whether every entry between the purged prefix and the end is present.
    pub(crate) fn is_contiguous(&self) -> bool {
        let first = self.purged.map_or(0, |purged| purged.index + 1);
        let present = self.slots.len() as u64;
        let begins = self.slots.first_key_value().is_none_or(|(&index, _)| index == first);
        begins && first + present == self.next
    }

    /// Applies a block whose payload starts at offset `payload_at` of a segment.
    pub(crate) fn apply_block(
        &mut self,
        body: &BlockBody,
        segment: u64,
        payload_at: u64,
    ) -> Result<(), OutOfOrder> {
        match body {
            BlockBody::Start { purged, next } => self.start(*purged, *next),
            BlockBody::Entries(entries) => {
                for entry in entries {
                    let slot = EntrySlot {
                        position: entry.position,
                        segment,
                        offset: payload_at + entry.offset as u64,
                        length: entry.length,
                        crc: entry.crc,
                        cached: None,
                    };
                    self.append(slot)?;
                }
                Ok(())
            }
            BlockBody::Truncate { from } => self.truncate(*from),
            BlockBody::Purge { through } => {
                self.purge(*through);
                Ok(())
            }
        }
    }

    /// Applies a segment's start block. The first one initialises the index; later ones must match
    /// it.
    fn start(&mut self, purged: Option<LogPosition>, next: u64) -> Result<(), OutOfOrder> {
        let fresh = self.slots.is_empty() && self.purged.is_none() && self.next == 0;
        if fresh {
            self.purged = purged;
            self.next = next;
            return Ok(());
        }
        let agrees = self.purged == purged && self.next == next;
        if agrees {
            Ok(())
        } else {
            Err(OutOfOrder("a segment does not continue the previous segment"))
        }
    }

    fn append(&mut self, slot: EntrySlot) -> Result<(), OutOfOrder> {
        if slot.position.index != self.next {
            return Err(OutOfOrder("an entry's index does not follow that of the previous entry"));
        }
        self.next += 1;
        self.bytes += slot.length as u64;
        self.slots.insert(slot.position.index, slot);
        Ok(())
    }

    fn truncate(&mut self, from: u64) -> Result<(), OutOfOrder> {
        if self.purged.is_some_and(|purged| from <= purged.index) {
            return Err(OutOfOrder("cannot truncate purged entries"));
        }
        let removed = self.slots.split_off(&from);
        self.forget(removed.values());
        self.next = self.next.min(from);
        Ok(())
    }

    fn purge(&mut self, through: LogPosition) {
        let kept = self.slots.split_off(&(through.index + 1));
        let removed = std::mem::replace(&mut self.slots, kept);
        self.forget(removed.values());
        if self.purged.is_none_or(|purged| purged.index < through.index) {
            self.purged = Some(through);
        }
        if self.next <= through.index {
            self.next = through.index + 1;
        }
    }

    fn forget<'a>(&mut self, removed: impl Iterator<Item = &'a EntrySlot>) {
        for slot in removed {
            self.bytes -= slot.length as u64;
            if slot.cached.is_some() {
                self.cached_bytes -= slot.length;
            }
        }
    }

    /// Caches the bytes of a new entry, evicting the oldest entries if necessary (LIM-1).
    pub(crate) fn cache(&mut self, index: u64, bytes: Arc<[u8]>) {
        let Some(slot) = self.slots.get_mut(&index) else { return };
        self.cached_bytes += bytes.len();
        slot.cached = Some(bytes);
        self.cached_from = self.cached_from.min(index);
        while self.cached_bytes > squeezed("raft-cache", LOG_CACHE_BYTES_MAX, 64)
            && self.cached_from < index
        {
            if let Some(slot) = self.slots.get_mut(&self.cached_from)
                && slot.cached.take().is_some()
            {
                self.cached_bytes -= slot.length;
            }
            self.cached_from += 1;
        }
    }
}
