//! Serialisation of Cap'n Proto messages: one format byte, followed by the packed canonical
//! message. Equal messages produce equal bytes. This module does not interpret the fields.

use std::cell::Cell;

use capnp::Word;
use capnp::message::{
    Allocator, Builder, HeapAllocator, Reader, ReaderOptions, ReaderSegments,
    ScratchSpaceHeapAllocator,
};
use capnp::serialize_packed;
use capnp::traits::Owned;

use crate::canonical;
use crate::error::WireError;
use crate::limits::{
    NESTING_MAX, RECORD_WORDS_MAX, TRAVERSAL_SLACK_WORDS_MAX, WORD_BYTES, WORDS_PER_PACKED_BYTE_MAX,
};

/// The format for a packed, canonical, single-segment message with its segment table.
const FORMAT_PACKED: u8 = 1;
/// The format with a tail: the tail length (four bytes, little-endian), a message as in
/// [`FORMAT_PACKED`], then the tail. The tail contains already encoded bytes, which would not
/// benefit from being packed again.
const FORMAT_TAILED: u8 = 2;
const TAILED_HEAD_BYTES: usize = 5;

/// The size of the scratch segment in words, enough to build most messages without allocating.
const DRAFT_WORDS: usize = 256;

/// The maximum size of [`Scratch::packed`] that a thread retains after a large message.
const PACKED_KEPT_BYTES: usize = 1 << 20;

/// Per-thread encoding buffers. Reusing them keeps the memory in the CPU cache, and only the result
/// is allocated, at its exact size.
struct Scratch {
    draft: Vec<Word>,
    canonical: Vec<u64>,
    packed: Vec<u8>,
}

thread_local! {
    static SCRATCH: Cell<Option<Box<Scratch>>> = const { Cell::new(None) };
}

impl Scratch {
    /// Runs a closure with the thread's scratch buffers. A nested call on the same thread gets new
    /// buffers.
    fn with_thread_local<R>(with: impl FnOnce(&mut Self) -> R) -> R {
        let mut scratch = SCRATCH.take().unwrap_or_else(|| {
            let draft = Word::allocate_zeroed_vec(DRAFT_WORDS);
            Box::new(Self { draft, canonical: Vec::new(), packed: Vec::new() })
        });
        let result = with(&mut scratch);
        if scratch.packed.len() <= PACKED_KEPT_BYTES {
            SCRATCH.set(Some(scratch));
        }
        result
    }
}

/// Encodes the message that `write` builds.
pub(crate) fn encode<T: Owned>(write: impl for<'a> FnOnce(T::Builder<'a>)) -> Vec<u8> {
    Scratch::with_thread_local(|Scratch { draft, canonical, packed }| {
        let allocator = ScratchSpaceHeapAllocator::new(Word::words_to_bytes_mut(draft));
        encode_draft::<T, _>(Builder::new(allocator), write, canonical, packed)
    })
}

/// Like [`encode`], for a message that is usually smaller than `draft_words` before
/// canonicalisation. A larger message is slower to encode.
pub(crate) fn encode_sized<T: Owned>(
    draft_words: u32,
    write: impl for<'a> FnOnce(T::Builder<'a>),
) -> Vec<u8> {
    let draft = Builder::new(HeapAllocator::new().first_segment_words(draft_words));
    Scratch::with_thread_local(|Scratch { canonical, packed, .. }| {
        encode_draft::<T, _>(draft, write, canonical, packed)
    })
}

fn encode_draft<T: Owned, A: Allocator>(
    mut draft: Builder<A>,
    write: impl for<'a> FnOnce(T::Builder<'a>),
    canonical: &mut Vec<u64>,
    packed: &mut Vec<u8>,
) -> Vec<u8> {
    write(draft.init_root::<T::Builder<'_>>());
    let words = draft.size_in_words() + 1;
    assert!(words <= RECORD_WORDS_MAX, "a record exceeds RECORD_BYTES_MAX");
    if let [segment] = *draft.get_segments_for_output()
        && let Some(bytes) = packed_canonical(segment, canonical, packed)
    {
        return bytes;
    }
    encode_slow_path::<T, A>(&draft)
}

fn packed_canonical(segment: &[u8], words: &mut Vec<u64>, packed: &mut Vec<u8>) -> Option<Vec<u8>> {
    canonical::canonical(segment, words)?;
    let room = 1 + canonical::packed_bytes_max(words.len());
    if packed.len() < room {
        packed.resize(room, 0);
    }
    packed[0] = FORMAT_PACKED;
    let length = canonical::pack(words, &mut packed[1..])?;
    Some(packed[..=length].to_vec())
}

/// Encodes the message that `write` builds, followed by `tail`.
pub(crate) fn encode_tailed<T: Owned>(
    tail: &[u8],
    write: impl for<'a> FnOnce(T::Builder<'a>),
) -> Vec<u8> {
    let message = encode::<T>(write);
    let length = u32::try_from(tail.len()).expect("RECORD_BYTES_MAX fits 32 bits");
    let mut bytes = Vec::with_capacity(TAILED_HEAD_BYTES - 1 + message.len() + tail.len());
    bytes.push(FORMAT_TAILED);
    bytes.extend_from_slice(&length.to_le_bytes());
    bytes.extend_from_slice(&message[1..]);
    bytes.extend_from_slice(tail);
    bytes
}

/// Decodes a message and passes it to `read` with its tail. The tail is `None` for a message
/// written before the tailed format existed, in which case those bytes are in a field of the
/// message.
pub(crate) fn decode_tailed<T: Owned, V>(
    bytes: &[u8],
    read: impl for<'a> FnOnce(T::Reader<'a>, Option<&[u8]>) -> Result<V, WireError>,
) -> Result<V, WireError> {
    let Some((&FORMAT_TAILED, rest)) = bytes.split_first() else {
        return decode::<T, V>(bytes, |reader| read(reader, None));
    };
    let (length, rest) = rest.split_first_chunk::<4>().ok_or(WireError::Empty)?;
    let length = usize::try_from(u32::from_le_bytes(*length)).unwrap_or(usize::MAX);
    let end = rest.len().checked_sub(length).ok_or(WireError::Empty)?;
    let (message, tail) = rest.split_at(end);
    decode_message::<T, V>(message, |reader| read(reader, Some(tail)))
}

/// Encodes any message, including one with several segments. This is the slow path.
fn encode_slow_path<T: Owned, A: Allocator>(draft: &Builder<A>) -> Vec<u8> {
    let words = u32::try_from(draft.size_in_words() + 1).expect("RECORD_WORDS_MAX fits 32 bits");
    let mut canonical = Builder::new(HeapAllocator::new().first_segment_words(words));
    let mut bytes = vec![FORMAT_PACKED];
    draft
        .get_root_as_reader::<T::Reader<'_>>()
        .and_then(|root| canonical.set_root_canonical(root))
        .and_then(|()| serialize_packed::write_message(&mut bytes, &canonical))
        .expect("a message in memory can be copied to memory");
    bytes
}

/// Decodes the message in `bytes` and converts it with `read`.
pub(crate) fn decode<T: Owned, V>(
    bytes: &[u8],
    read: impl for<'a> FnOnce(T::Reader<'a>) -> Result<V, WireError>,
) -> Result<V, WireError> {
    match bytes.split_first() {
        None => Err(WireError::Empty),
        Some((&FORMAT_PACKED, message)) => decode_message::<T, V>(message, read),
        Some((&format, _)) => Err(WireError::Format(format)),
    }
}

/// Decodes a packed message, rejecting trailing bytes, and converts it with `read`.
fn decode_message<T: Owned, V>(
    mut rest: &[u8],
    read: impl for<'a> FnOnce(T::Reader<'a>) -> Result<V, WireError>,
) -> Result<V, WireError> {
    let words_max = rest.len().saturating_mul(WORDS_PER_PACKED_BYTE_MAX).min(RECORD_WORDS_MAX);
    let segments = serialize_packed::read_message(&mut rest, options(words_max))?.into_segments();
    if !rest.is_empty() {
        return Err(WireError::Trailing(rest.len()));
    }
    let words = match (segments.len(), segments.get_segment(0)) {
        (1, Some(segment)) => segment.len() / WORD_BYTES,
        (count, _) => return Err(WireError::Segments(count)),
    };
    let visits_max = words.saturating_mul(2).saturating_add(TRAVERSAL_SLACK_WORDS_MAX);
    let message = Reader::new(segments, options(visits_max));
    read(message.get_root::<T::Reader<'_>>()?)
}

fn options(words_max: usize) -> ReaderOptions {
    ReaderOptions { traversal_limit_in_words: Some(words_max), nesting_limit: NESTING_MAX }
}

#[cfg(test)]
mod tests {
    use schema_types::clinical::Code;

    use super::*;
    use crate::common::write_code;
    use crate::common_capnp::code;

    #[test]
    fn fast_path_and_general_path_give_the_same_bytes() {
        let texts = ["", "a", "12345678", "\u{1f600} with some more text behind it", "x"];
        for system in texts {
            for display in [String::new(), "long ".repeat(2_000), "\0".repeat(4_000)] {
                let code = Code { system: system.to_owned(), code: system.repeat(9), display };
                let one_segment = encode_sized::<code::Owned>(8_000, |b| write_code(b, &code));
                let several = encode_sized::<code::Owned>(1, |b| write_code(b, &code));
                assert_eq!(one_segment, several, "{system}");
            }
        }
    }
}
