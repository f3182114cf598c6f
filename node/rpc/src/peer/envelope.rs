//! The wire format between two nodes' gateway actors (see `link`): batches of requests, replies,
//! refusals and heartbeats, prefixed with the session token. A message larger than a batch is split
//! into parts. Integers are little-endian. Request bytes are copied once into a batch and once out
//! of it. Decoding never panics or allocates.

use std::collections::VecDeque;

use super::assembly::MessagePart;
use super::budget::BudgetPermit;
use super::limits::{BATCH_BYTES, PART_BYTES_MAX};

/// Identifies a session to its two sides. No other party knows the token, so it authenticates a
/// batch and prevents a response from an earlier session from matching a call of a later one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SessionToken(pub(crate) [u8; TOKEN_BYTES]);

const TOKEN_BYTES: usize = 16;

const KIND_REQUEST: u8 = 1;
const KIND_REPLY: u8 = 2;
const KIND_REFUSAL: u8 = 3;
const KIND_PING: u8 = 4;
const KIND_PONG: u8 = 5;
const KIND_LEAVING: u8 = 6;
const KIND_REQUEST_PART: u8 = 7;
const KIND_REPLY_PART: u8 = 8;

/// The maximum size of an item's header.
const ITEM_HEAD_BYTES_MAX: usize = 1 + 8 + 4 + 4;

/// The reason why a request received no reply.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RefusalCode {
    Overloaded,
    Malformed,
    ShuttingDown,
    HandlerFailed,
    DeadlineExceeded,
    ReplyRefused,
}

const CODES: [(u8, RefusalCode); 6] = [
    (1, RefusalCode::Overloaded),
    (2, RefusalCode::Malformed),
    (3, RefusalCode::ShuttingDown),
    (4, RefusalCode::HandlerFailed),
    (5, RefusalCode::DeadlineExceeded),
    (6, RefusalCode::ReplyRefused),
];

/// One item of a batch.
#[derive(Clone, Copy)]
#[cfg_attr(test, derive(Debug))]
pub(crate) enum BatchItem<'a> {
    /// A request, or the last piece of one.
    Request {
        id: u64,
        deadline_ms: u32,
        bytes: &'a [u8],
    },
    RequestPart(MessagePart<'a>),
    /// A reply, or the last piece of one.
    Reply {
        id: u64,
        bytes: &'a [u8],
    },
    ReplyPart(MessagePart<'a>),
    Refusal {
        id: u64,
        code: RefusalCode,
        retry_after_ms: u32,
    },
    Ping {
        sent_at_micros: u64,
    },
    Pong {
        sent_at_micros: u64,
    },
    Leaving,
}

impl BatchItem<'_> {
    /// Appends the encoded item. The item's creator is responsible for checking lengths.
    fn encode(&self, into: &mut Vec<u8>) {
        let start = |into: &mut Vec<u8>, kind: u8, number: u64| {
            into.push(kind);
            into.extend_from_slice(&number.to_le_bytes());
        };
        let block = |into: &mut Vec<u8>, bytes: &[u8]| {
            let length = u32::try_from(bytes.len()).unwrap_or(u32::MAX);
            into.extend_from_slice(&length.to_le_bytes());
            into.extend_from_slice(bytes);
        };
        match self {
            Self::Request { id, deadline_ms, bytes } => {
                start(into, KIND_REQUEST, *id);
                into.extend_from_slice(&deadline_ms.to_le_bytes());
                block(into, bytes);
            }
            Self::RequestPart(part) => {
                start(into, KIND_REQUEST_PART, part.id);
                into.extend_from_slice(&part.bytes_total.to_le_bytes());
                block(into, part.bytes);
            }
            Self::ReplyPart(part) => {
                start(into, KIND_REPLY_PART, part.id);
                into.extend_from_slice(&part.bytes_total.to_le_bytes());
                block(into, part.bytes);
            }
            Self::Reply { id, bytes } => {
                start(into, KIND_REPLY, *id);
                block(into, bytes);
            }
            Self::Refusal { id, code, retry_after_ms } => {
                start(into, KIND_REFUSAL, *id);
                let byte =
                    CODES.iter().find(|(_, known)| known == code).map_or(0, |(byte, _)| *byte);
                into.push(byte);
                into.extend_from_slice(&retry_after_ms.to_le_bytes());
            }
            Self::Ping { sent_at_micros } => start(into, KIND_PING, *sent_at_micros),
            Self::Pong { sent_at_micros } => start(into, KIND_PONG, *sent_at_micros),
            Self::Leaving => start(into, KIND_LEAVING, 0),
        }
    }

    fn payload(&self) -> &[u8] {
        match self {
            Self::Request { bytes, .. } | Self::Reply { bytes, .. } => bytes,
            Self::RequestPart(part) | Self::ReplyPart(part) => part.bytes,
            Self::Refusal { .. } | Self::Ping { .. } | Self::Pong { .. } | Self::Leaving => &[],
        }
    }

    /// Returns the maximum encoded size of the item.
    fn bytes_max(&self) -> usize {
        self.payload().len() + ITEM_HEAD_BYTES_MAX
    }

    /// Returns one piece of an item that is too large for a batch: either a part or the last piece.
    fn piece<'b>(&self, bytes: &'b [u8], is_last: bool) -> BatchItem<'b> {
        let bytes_total = u32::try_from(self.payload().len()).unwrap_or(u32::MAX);
        match *self {
            Self::Request { id, deadline_ms, .. } if is_last => {
                BatchItem::Request { id, deadline_ms, bytes }
            }
            Self::Request { id, .. } => {
                BatchItem::RequestPart(MessagePart { id, bytes_total, bytes })
            }
            Self::Reply { id, .. } if is_last => BatchItem::Reply { id, bytes },
            Self::Reply { id, .. } => BatchItem::ReplyPart(MessagePart { id, bytes_total, bytes }),
            // These are never too large for a batch.
            Self::RequestPart(part) => BatchItem::RequestPart(MessagePart { bytes, ..part }),
            Self::ReplyPart(part) => BatchItem::ReplyPart(MessagePart { bytes, ..part }),
            Self::Refusal { id, code, retry_after_ms } => {
                BatchItem::Refusal { id, code, retry_after_ms }
            }
            Self::Ping { sent_at_micros } => BatchItem::Ping { sent_at_micros },
            Self::Pong { sent_at_micros } => BatchItem::Pong { sent_at_micros },
            Self::Leaving => BatchItem::Leaving,
        }
    }
}

pub(crate) struct Batch {
    bytes: Vec<u8>,
    /// Budget permits, released when the batch is dequeued for sending.
    rooms: Vec<BudgetPermit>,
}

impl Batch {
    fn new(token: SessionToken, item: &BatchItem<'_>) -> Self {
        let mut bytes = Vec::with_capacity(token.0.len() + item.bytes_max());
        bytes.extend_from_slice(&token.0);
        item.encode(&mut bytes);
        Self { bytes, rooms: Vec::new() }
    }
}

/// An item that is ready to be queued. A large item is split and copied beforehand, so that this
/// work does not block other senders.
pub(crate) enum Outgoing<'a> {
    Small { item: BatchItem<'a>, room: Option<BudgetPermit> },
    Large(Vec<Batch>),
}

impl<'a> Outgoing<'a> {
    /// Prepares an item. The permit `room` is released when the item's last batch is dequeued.
    pub(crate) fn new(
        token: SessionToken,
        item: BatchItem<'a>,
        room: Option<BudgetPermit>,
    ) -> Self {
        let payload = item.payload();
        if payload.len() <= PART_BYTES_MAX {
            return Self::Small { item, room };
        }
        let count = payload.len().div_ceil(PART_BYTES_MAX);
        let pieces = payload.chunks(PART_BYTES_MAX).enumerate();
        let batch = |(at, bytes)| Batch::new(token, &item.piece(bytes, at + 1 == count));
        let mut batches: Vec<Batch> = pieces.map(batch).collect();
        if let Some(last) = batches.last_mut() {
            last.rooms.extend(room);
        }
        Self::Large(batches)
    }
}

/// The queue of batches to send, oldest first.
pub(crate) struct Batches {
    token: SessionToken,
    waiting: VecDeque<Batch>,
    bytes: usize,
}

impl Batches {
    pub(crate) fn new(token: SessionToken) -> Self {
        Self { token, waiting: VecDeque::new(), bytes: 0 }
    }

    /// Appends a small item to the last batch, or to a new batch if it does not fit. For a large
    /// item, appends its batches.
    pub(crate) fn push(&mut self, cargo: Outgoing<'_>) {
        let (item, room) = match cargo {
            Outgoing::Small { item, room } => (item, room),
            Outgoing::Large(batches) => {
                self.bytes += batches.iter().map(|batch| batch.bytes.len()).sum::<usize>();
                self.waiting.extend(batches);
                return;
            }
        };
        let fits = |last: &&mut Batch| last.bytes.len() + item.bytes_max() <= BATCH_BYTES;
        if let Some(last) = self.waiting.back_mut().filter(fits) {
            let before = last.bytes.len();
            item.encode(&mut last.bytes);
            last.rooms.extend(room);
            self.bytes += last.bytes.len() - before;
            return;
        }
        let mut batch = Batch::new(self.token, &item);
        batch.rooms.extend(room);
        self.bytes += batch.bytes.len();
        self.waiting.push_back(batch);
    }

    /// Removes and returns the oldest batch.
    pub(crate) fn pop(&mut self) -> Option<Vec<u8>> {
        let batch = self.waiting.pop_front()?;
        self.bytes -= batch.bytes.len();
        Some(batch.bytes)
    }

    /// Returns the number of queued bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    pub(crate) fn clear(&mut self) {
        self.waiting.clear();
        self.bytes = 0;
    }
}

const _: () = assert!(TOKEN_BYTES + ITEM_HEAD_BYTES_MAX + PART_BYTES_MAX <= BATCH_BYTES);

/// The error for a batch that cannot be decoded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct MalformedBatch;

/// Decodes the items of a batch in order.
pub(crate) struct BatchReader<'a> {
    rest: &'a [u8],
}

impl<'a> BatchReader<'a> {
    /// Splits a batch into its token and a reader for its items.
    pub(crate) fn new(batch: &'a [u8]) -> Result<(SessionToken, Self), MalformedBatch> {
        let (token, rest) = batch.split_first_chunk::<TOKEN_BYTES>().ok_or(MalformedBatch)?;
        Ok((SessionToken(*token), Self { rest }))
    }

    fn take<const N: usize>(&mut self) -> Result<[u8; N], MalformedBatch> {
        let (bytes, rest) = self.rest.split_first_chunk::<N>().ok_or(MalformedBatch)?;
        self.rest = rest;
        Ok(*bytes)
    }

    fn read_u32(&mut self) -> Result<u32, MalformedBatch> {
        Ok(u32::from_le_bytes(self.take()?))
    }

    fn read_u64(&mut self) -> Result<u64, MalformedBatch> {
        Ok(u64::from_le_bytes(self.take()?))
    }

    fn block(&mut self) -> Result<&'a [u8], MalformedBatch> {
        let length = usize::try_from(self.read_u32()?).map_err(|_| MalformedBatch)?;
        let (bytes, rest) = self.rest.split_at_checked(length).ok_or(MalformedBatch)?;
        self.rest = rest;
        Ok(bytes)
    }

    fn part(&mut self, id: u64) -> Result<MessagePart<'a>, MalformedBatch> {
        Ok(MessagePart { id, bytes_total: self.read_u32()?, bytes: self.block()? })
    }

    /// Returns the next item, or `None` after the last.
    pub(crate) fn next(&mut self) -> Result<Option<BatchItem<'a>>, MalformedBatch> {
        if self.rest.is_empty() {
            return Ok(None);
        }
        let [kind] = self.take()?;
        let number = self.read_u64()?;
        Ok(Some(match kind {
            KIND_REQUEST => {
                let deadline_ms = self.read_u32()?;
                BatchItem::Request { id: number, deadline_ms, bytes: self.block()? }
            }
            KIND_REQUEST_PART => BatchItem::RequestPart(self.part(number)?),
            KIND_REPLY => BatchItem::Reply { id: number, bytes: self.block()? },
            KIND_REPLY_PART => BatchItem::ReplyPart(self.part(number)?),
            KIND_REFUSAL => {
                let [byte] = self.take()?;
                let code = CODES.iter().find(|(known, _)| *known == byte).ok_or(MalformedBatch)?.1;
                BatchItem::Refusal { id: number, code, retry_after_ms: self.read_u32()? }
            }
            KIND_PING => BatchItem::Ping { sent_at_micros: number },
            KIND_PONG => BatchItem::Pong { sent_at_micros: number },
            KIND_LEAVING => BatchItem::Leaving,
            _ => return Err(MalformedBatch),
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::peer::budget::Budget;

    const TOKEN: SessionToken = SessionToken([7; 16]);

    fn push(batches: &mut Batches, item: BatchItem<'_>) {
        batches.push(Outgoing::new(TOKEN, item, None));
    }

    fn items(bytes: &[u8]) -> Vec<BatchItem<'_>> {
        vec![
            BatchItem::Request { id: 1, deadline_ms: 250, bytes },
            BatchItem::Reply { id: 2, bytes: b"" },
            BatchItem::Refusal { id: 3, code: RefusalCode::Overloaded, retry_after_ms: 20 },
            BatchItem::Refusal { id: 3, code: RefusalCode::ReplyRefused, retry_after_ms: 0 },
            BatchItem::Ping { sent_at_micros: u64::MAX },
            BatchItem::Pong { sent_at_micros: 5 },
            BatchItem::RequestPart(MessagePart { id: 6, bytes_total: 9, bytes }),
            BatchItem::ReplyPart(MessagePart { id: 6, bytes_total: 9, bytes }),
            BatchItem::Leaving,
            BatchItem::Reply { id: u64::MAX, bytes },
        ]
    }

    fn read_all(batch: &[u8]) -> Result<Vec<String>, MalformedBatch> {
        let (_, mut reader) = BatchReader::new(batch)?;
        let mut found = Vec::new();
        while let Some(item) = reader.next()? {
            found.push(format!("{item:?}"));
        }
        Ok(found)
    }

    #[test]
    fn items_round_trip_in_order_and_share_a_batch() {
        let mut batches = Batches::new(TOKEN);
        items(b"abc").into_iter().for_each(|item| push(&mut batches, item));
        let expected: Vec<_> = items(b"abc").iter().map(|item| format!("{item:?}")).collect();
        let batch = batches.pop().unwrap();
        assert!(batches.is_empty());
        assert!(BatchReader::new(&batch).unwrap().0 == TOKEN);
        assert_eq!(read_all(&batch), Ok(expected));
    }

    #[test]
    fn large_item_is_split_into_consecutive_parts_within_the_batch_size() {
        for extra in [0, 1, PART_BYTES_MAX - 1, PART_BYTES_MAX, 3 * PART_BYTES_MAX + 5] {
            let large: Vec<u8> = (0..=250).cycle().take(PART_BYTES_MAX + extra).collect();
            let mut batches = Batches::new(TOKEN);
            push(&mut batches, BatchItem::Reply { id: 1, bytes: b"a" });
            push(&mut batches, BatchItem::Request { id: 2, deadline_ms: 9, bytes: &large });
            push(&mut batches, BatchItem::Reply { id: 3, bytes: b"b" });
            let (mut order, mut whole) = (Vec::new(), Vec::new());
            while let Some(batch) = batches.pop() {
                assert!(batch.len() <= BATCH_BYTES, "{} bytes", batch.len());
                let mut reader = BatchReader::new(&batch).unwrap().1;
                while let Some(item) = reader.next().unwrap() {
                    match item {
                        BatchItem::RequestPart(part) => {
                            assert_eq!((part.id, part.bytes_total as usize), (2, large.len()));
                            whole.extend_from_slice(part.bytes);
                        }
                        BatchItem::Request { id, deadline_ms: 9, bytes } => {
                            whole.extend_from_slice(bytes);
                            order.push(id);
                        }
                        BatchItem::Reply { id, .. } => order.push(id),
                        BatchItem::Request { .. }
                        | BatchItem::ReplyPart(_)
                        | BatchItem::Refusal { .. }
                        | BatchItem::Ping { .. }
                        | BatchItem::Pong { .. }
                        | BatchItem::Leaving => panic!("{item:?}"),
                    }
                }
            }
            assert_eq!((batches.bytes(), order), (0, vec![1, 2, 3]));
            assert!(whole == large, "{} bytes came back changed", large.len());
        }
    }

    #[test]
    fn permit_is_released_when_the_last_batch_of_an_item_is_sent() {
        let budget = Budget::new(100);
        for bytes in [vec![0; 9], vec![0; PART_BYTES_MAX * 2]] {
            let mut batches = Batches::new(TOKEN);
            let item = BatchItem::Reply { id: 1, bytes: &bytes };
            batches.push(Outgoing::new(TOKEN, item, budget.try_reserve_permit(9)));
            let count = batches.waiting.len();
            for _ in 1..count {
                batches.pop();
                assert_eq!(budget.used(), 9);
            }
            batches.pop();
            assert_eq!(budget.used(), 0);
            batches.push(Outgoing::new(TOKEN, item, budget.try_reserve_permit(9)));
            batches.clear();
            assert_eq!((budget.used(), batches.bytes()), (0, 0));
        }
    }

    #[test]
    fn truncated_or_corrupt_batch_never_panics() {
        let mut batches = Batches::new(TOKEN);
        push(&mut batches, BatchItem::Request { id: 9, deadline_ms: 1, bytes: b"abcdef" });
        let refusal = BatchItem::Refusal { id: 9, code: RefusalCode::Malformed, retry_after_ms: 0 };
        push(&mut batches, refusal);
        push(
            &mut batches,
            BatchItem::ReplyPart(MessagePart { id: 3, bytes_total: 4, bytes: b"xy" }),
        );
        let batch = batches.pop().unwrap();
        let ends = [16, 16 + 1 + 8 + 4 + 4 + 6, 16 + 23 + 1 + 8 + 1 + 4];
        for end in 0..batch.len() {
            assert_eq!(read_all(&batch[..end]).is_ok(), ends.contains(&end), "{end} bytes");
        }
        for at in 16..batch.len() {
            for byte in [0, 0x7F, 0xFF] {
                let mut changed = batch.clone();
                changed[at] = byte;
                drop(read_all(&changed));
            }
        }
    }
}
