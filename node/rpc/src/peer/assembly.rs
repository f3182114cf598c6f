//! Reassembles messages that are larger than a batch. Their parts are sent in sequence. The budget
//! for the entire message is reserved with the first part, so a peer can never make this node
//! buffer more than the agreed `ReceiveWindow` (LIM-1).

use super::envelope::MalformedBatch;

/// A fragment of a large request or reply. The final fragment is not a `MessagePart`: it is sent as
/// an ordinary request or reply.
#[derive(Clone, Copy)]
#[cfg_attr(test, derive(Debug))]
pub(crate) struct MessagePart<'a> {
    pub(crate) id: u64,
    /// The size of the entire message, in bytes.
    pub(crate) bytes_total: u32,
    pub(crate) bytes: &'a [u8],
}

/// Reassembles the messages of one kind from one peer. At most one message is incomplete at a time.
pub(crate) struct Assembly<T> {
    partial: Option<Partial<T>>,
}

impl<T> Default for Assembly<T> {
    fn default() -> Self {
        Self { partial: None }
    }
}

struct Partial<T> {
    id: u64,
    bytes_total: u32,
    bytes_received: usize,
    /// The bytes received and their budget permit. `None` if there was no budget, in which case the
    /// message is discarded.
    kept: Option<(Vec<u8>, T)>,
}

impl<T> Partial<T> {
    fn add(&mut self, bytes: &[u8]) {
        self.bytes_received += bytes.len();
        if let Some((kept, _)) = &mut self.kept {
            kept.extend_from_slice(bytes);
        }
    }

    fn bytes_left(&self) -> usize {
        let total = usize::try_from(self.bytes_total).unwrap_or(usize::MAX);
        total.saturating_sub(self.bytes_received)
    }
}

impl<T> Assembly<T> {
    /// Adds a part. For the first part, `admit` is called to reserve budget for the entire message.
    pub(crate) fn part(
        &mut self,
        part: MessagePart<'_>,
        message_bytes_max: u32,
        admit: impl FnOnce(usize) -> Option<T>,
    ) -> Result<(), MalformedBatch> {
        let MessagePart { id, bytes_total, bytes } = part;
        if self.partial.is_none() {
            if bytes_total > message_bytes_max {
                return Err(MalformedBatch);
            }
            let whole = usize::try_from(bytes_total).map_err(|_| MalformedBatch)?;
            let kept = admit(whole).map(|room| (Vec::with_capacity(whole), room));
            self.partial = Some(Partial { id, bytes_total, bytes_received: 0, kept });
        }
        let partial = self.partial.as_mut().ok_or(MalformedBatch)?;
        let is_next = partial.id == id && partial.bytes_total == bytes_total;
        if !is_next || bytes.len() > partial.bytes_left() {
            return Err(MalformedBatch);
        }
        partial.add(bytes);
        Ok(())
    }

    /// Adds the last piece of a message, which is often the only one. Returns `None` if there was
    /// no budget for the message.
    pub(crate) fn finish(
        &mut self,
        id: u64,
        bytes: &[u8],
        admit: impl FnOnce(usize) -> Option<T>,
    ) -> Result<Option<(Vec<u8>, T)>, MalformedBatch> {
        let Some(mut partial) = self.partial.take() else {
            return Ok(admit(bytes.len()).map(|room| (bytes.to_vec(), room)));
        };
        if partial.id != id || partial.bytes_left() != bytes.len() {
            return Err(MalformedBatch);
        }
        partial.add(bytes);
        Ok(partial.kept)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MAX: u32 = 10;

    fn part(id: u64, bytes_total: u32, bytes: &[u8]) -> MessagePart<'_> {
        MessagePart { id, bytes_total, bytes }
    }

    #[test]
    fn parts_are_reassembled_with_a_single_budget_reservation() {
        let mut assembly = Assembly::default();
        assembly.part(part(7, 6, b"ab"), MAX, Some).unwrap();
        assembly.part(part(7, 6, b"cd"), MAX, |_| panic!("asked twice")).unwrap();
        let whole = assembly.finish(7, b"ef", |_| panic!("asked twice")).unwrap();
        assert_eq!(whole, Some((b"abcdef".to_vec(), 6)));
        assert_eq!(assembly.finish(8, b"xy", Some).unwrap(), Some((b"xy".to_vec(), 2)));
    }

    #[test]
    fn message_without_budget_is_dropped_and_the_next_is_accepted() {
        let mut assembly = Assembly::default();
        assembly.part(part(7, 6, b"abcd"), MAX, |_| None).unwrap();
        assert_eq!(assembly.finish(7, b"ef", |_| panic!("asked twice")).unwrap(), None);
        assert_eq!(assembly.finish(8, b"", |_| None::<usize>).unwrap(), None);
        assert_eq!(assembly.finish(9, b"x", Some).unwrap(), Some((b"x".to_vec(), 1)));
    }

    #[test]
    fn inconsistent_parts_are_malformed() {
        let started = || {
            let mut assembly = Assembly::default();
            assembly.part(part(7, 6, b"ab"), MAX, Some).unwrap();
            assembly
        };
        let cases = [part(8, 6, b"cd"), part(7, 5, b"cd"), part(7, 6, b"cdefg")];
        for other in cases {
            assert_eq!(started().part(other, MAX, Some), Err(MalformedBatch), "{other:?}");
        }
        assert_eq!(started().finish(8, b"cdef", Some), Err(MalformedBatch));
        assert_eq!(started().finish(7, b"cde", Some), Err(MalformedBatch));
        assert_eq!(started().finish(7, b"cdefg", Some), Err(MalformedBatch));
        let mut fresh = Assembly::<usize>::default();
        assert_eq!(fresh.part(part(1, MAX + 1, b"a"), MAX, Some), Err(MalformedBatch));
    }
}
