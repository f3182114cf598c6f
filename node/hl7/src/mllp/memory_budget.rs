//! The memory budget for incomplete messages. Each connection's usage counts against a total shared
//! by all connections (LIM-1).

use std::sync::Arc;

use schema_hl7::mllp::{END_BLOCK, START_BLOCK, is_idle};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::limits::CONNECTION_FREE_BYTES_MAX;

/// One connection's share of the memory budget.
pub(super) struct MessageBudget {
    /// The shared budget. One permit represents [`CONNECTION_FREE_BYTES_MAX`] bytes.
    shared: Arc<Semaphore>,
    held: Option<OwnedSemaphorePermit>,
    bytes: usize,
    /// Whether the rest of an oversized message is being discarded as it arrives.
    is_skipping: bool,
    /// The number of bytes in the latest read that follow the last complete frame.
    tail_bytes: usize,
    /// Whether a frame starts within those trailing bytes.
    is_start_in_tail: bool,
}

impl MessageBudget {
    pub(super) const fn new(shared: Arc<Semaphore>) -> Self {
        Self {
            shared,
            held: None,
            bytes: 0,
            is_skipping: false,
            tail_bytes: 0,
            is_start_in_tail: false,
        }
    }

    /// Returns the size of the incomplete message in bytes, or 0 between messages.
    pub(super) const fn bytes(&self) -> usize {
        self.bytes
    }

    /// Counts bytes that were read. Returns `false` if they exceed the budget.
    pub(super) fn add(&mut self, read: &[u8]) -> bool {
        if self.bytes == 0 && !self.is_skipping && read.iter().all(|byte| is_idle(*byte)) {
            // Keep-alive bytes between frames do not start a message.
            return true;
        }
        let end = read.iter().rposition(|byte| *byte == END_BLOCK);
        let tail = &read[end.map_or(0, |end| end + 1)..];
        let is_blank = tail.iter().all(|byte| is_idle(*byte));
        self.tail_bytes = if is_blank { 0 } else { tail.len() };
        self.is_start_in_tail = tail.contains(&START_BLOCK);
        if self.is_skipping {
            if !read.contains(&START_BLOCK) {
                return true;
            }
            self.is_skipping = false;
            self.bytes = 0;
        }
        self.bytes += read.len();
        self.reserve()
    }

    fn reserve(&mut self) -> bool {
        let wanted = self.bytes / CONNECTION_FREE_BYTES_MAX;
        let held = self.held.as_ref().map_or(0, OwnedSemaphorePermit::num_permits);
        let Some(missing) = wanted.checked_sub(held).filter(|missing| *missing > 0) else {
            return true;
        };
        let missing = u32::try_from(missing).unwrap_or(u32::MAX);
        let Ok(more) = Arc::clone(&self.shared).try_acquire_many_owned(missing) else {
            return false;
        };
        match &mut self.held {
            Some(held) => held.merge(more),
            None => self.held = Some(more),
        }
        true
    }

    /// Releases the budget of a frame or fragment that has been processed. Only the bytes after it
    /// remain counted.
    pub(super) fn release(&mut self, was_too_large: bool) {
        self.held = None;
        self.is_skipping = was_too_large && !self.is_start_in_tail;
        self.bytes = if self.is_skipping { 0 } else { self.tail_bytes };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_budget_is_shared_and_released_lim_1() {
        let shared = Arc::new(Semaphore::new(2));
        let (mut first, mut second) =
            (MessageBudget::new(shared.clone()), MessageBudget::new(shared.clone()));
        let block = vec![b'x'; CONNECTION_FREE_BYTES_MAX];
        assert!(first.add(&block) && first.add(&block));
        assert_eq!(shared.available_permits(), 0);
        assert!(second.add(&block[1..]), "the first bytes of a connection are free");
        assert!(!second.add(&block), "there is no room for more");
        assert!(first.add(b"x\x1C\r\x0BMSH"));
        first.release(false);
        assert_eq!((first.bytes(), shared.available_permits()), (5, 2));
        assert!(second.add(&block));
    }

    #[test]
    fn idle_bytes_between_frames_do_not_start_a_message() {
        let mut room = MessageBudget::new(Arc::new(Semaphore::new(0)));
        assert!(room.add(b"\0\r\n"));
        assert_eq!(room.bytes(), 0);
        assert!(room.add(b"\x0BMSH") && room.add(b"\r\n"));
        assert_eq!(room.bytes(), 6);
        assert!(room.add(b"\x1C\r\0"));
        room.release(false);
        assert_eq!(room.bytes(), 0);
    }

    #[test]
    fn discarded_bytes_use_no_budget() {
        let mut room = MessageBudget::new(Arc::new(Semaphore::new(0)));
        assert!(room.add(b"\x0Bxx"));
        assert!(room.add(b"xxxx"));
        room.release(true);
        assert!(room.add(&vec![b'x'; 10 * CONNECTION_FREE_BYTES_MAX]));
        assert_eq!(room.bytes(), 0);
        assert!(room.add(b"x\x1C\r\x0BMSH"), "the next frame counts again");
        assert_eq!(room.bytes(), 7);
    }
}
