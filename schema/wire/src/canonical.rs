//! Canonicalisation and packing of single-segment Cap'n Proto messages, each in one pass over the
//! words. Cap'n Proto's own functions do the same for any message through its arenas, at several
//! times the cost; tests check that both produce the same bytes. This module does not depend on any
//! schema.

use crate::limits::WORD_BYTES;

/// The pointer to an empty struct. Its offset is -1, which distinguishes it from a null pointer.
const EMPTY_STRUCT: u64 = 0xffff_fffc;

/// The longest run of words that one count byte can represent.
const RUN_WORDS_MAX: usize = 255;

/// The highest bit of each byte of a word.
const HIGH_BITS: u64 = 0x8080_8080_8080_8080;

/// The number of bytes that follow each tag. A lookup table is used because not every CPU has a
/// population count instruction.
const BYTES_OF_TAG: [u8; 256] = {
    let (mut counts, mut tag) = ([0; 256], 1);
    while tag < counts.len() {
        counts[tag] = counts[tag & (tag - 1)] + 1;
        tag += 1;
    }
    counts
};

/// Fills `out` with the canonical words of the message in `segment`: the root pointer, then the
/// objects in pointer order, with trailing zero words removed. Returns `None` if the message needs
/// the `capnp` crate's slower canonicalisation, because it has far pointers or capabilities.
pub(crate) fn canonical(segment: &[u8], out: &mut Vec<u64>) -> Option<()> {
    out.clear();
    out.push(0);
    WordSource(segment.as_chunks().0).copy(0, out, 0)
}

/// A segment of a message, read by words.
#[derive(Clone, Copy)]
struct WordSource<'a>(&'a [[u8; WORD_BYTES]]);

impl<'a> WordSource<'a> {
    fn word(self, place: usize) -> Option<u64> {
        self.0.get(place).copied().map(u64::from_le_bytes)
    }

    fn words(self, begin: usize, count: usize) -> Option<&'a [[u8; WORD_BYTES]]> {
        self.0.get(begin..)?.get(..count)
    }

    /// Returns how many of the `count` words at `begin` remain after removing trailing zero words.
    fn significant(self, begin: usize, count: usize) -> Option<usize> {
        let last = self.words(begin, count)?.iter().rposition(|word| *word != [0; WORD_BYTES]);
        Some(last.map_or(0, |last| last + 1))
    }

    /// Appends the target of the pointer at `at` to `out`, and writes a pointer to the copy at
    /// index `place` of `out`.
    fn copy(self, at: usize, out: &mut Vec<u64>, place: usize) -> Option<()> {
        let pointer = self.word(at)?;
        if pointer == 0 {
            return Some(());
        }
        let begin = target(pointer, at)?;
        match pointer & 3 {
            0 => {
                let (data, pointers) = struct_size(pointer)?;
                let data_kept = self.significant(begin, data)?;
                let pointers_kept = self.significant(begin + data, pointers)?;
                if data_kept + pointers_kept == 0 {
                    out[place] = EMPTY_STRUCT;
                    return Some(());
                }
                let to = out.len();
                out[place] = struct_pointer(offset(place, to)?, (data_kept, pointers_kept))?;
                out.resize(to + data_kept + pointers_kept, 0);
                self.copy_struct(begin, data, out, to, (data_kept, pointers_kept))
            }
            1 => self.copy_list(pointer, begin, out, place),
            _ => None,
        }
    }

    fn copy_struct(
        self,
        begin: usize,
        data: usize,
        out: &mut Vec<u64>,
        to: usize,
        (data_kept, pointers_kept): (usize, usize),
    ) -> Option<()> {
        for (place, word) in out.get_mut(to..)?.iter_mut().zip(self.words(begin, data_kept)?) {
            *place = u64::from_le_bytes(*word);
        }
        for (index, pointer) in self.words(begin + data, pointers_kept)?.iter().enumerate() {
            if *pointer != [0; WORD_BYTES] {
                self.copy(begin + data + index, out, to + data_kept + index)?;
            }
        }
        Some(())
    }

    fn copy_list(self, pointer: u64, begin: usize, out: &mut Vec<u64>, place: usize) -> Option<()> {
        let count = usize::try_from(pointer >> 35).ok()?;
        let to = out.len();
        let shape = pointer & 0x7_0000_0000;
        let bits = match shape >> 32 {
            0 => 0,
            1 => 1,
            2 => 8,
            3 => 16,
            4 => 32,
            5 => 64,
            6 => {
                out[place] = offset(place, to)? | 1 | (pointer & !0xffff_ffff);
                out.resize(to + count, 0);
                return (0..count).try_for_each(|index| self.copy(begin + index, out, to + index));
            }
            _ => return self.copy_structs(begin, out, place),
        };
        out[place] = offset(place, to)? | 1 | (pointer & !0xffff_ffff);
        let words = self.words(begin, (count * bits).div_ceil(64))?;
        out.extend(words.iter().map(|word| u64::from_le_bytes(*word)));
        Some(())
    }

    /// Copies a list of structs. All elements get the size of the largest.
    fn copy_structs(self, begin: usize, out: &mut Vec<u64>, place: usize) -> Option<()> {
        let tag = self.word(begin)?;
        let count = usize::try_from((tag & 0xffff_ffff) >> 2).ok()?;
        let (data, pointers) = struct_size(tag)?;
        let element = |index: usize| begin + 1 + index * (data + pointers);
        let mut kept = (0, 0);
        for index in 0..count {
            kept.0 = self.significant(element(index), data)?.max(kept.0);
            kept.1 = self.significant(element(index) + data, pointers)?.max(kept.1);
        }
        let size = kept.0 + kept.1;
        let to = out.len();
        let words = u64::try_from(count * size).ok()?;
        out[place] = offset(place, to)? | 1 | (7 << 32) | (words << 35);
        out.push(struct_pointer(u64::try_from(count).ok()? << 2, kept)?);
        out.resize(to + 1 + count * size, 0);
        for index in 0..count {
            self.copy_struct(element(index), data, out, to + 1 + index * size, kept)?;
        }
        Some(())
    }
}

/// Returns the target of the pointer at `at`. The offset is signed and relative to the word after
/// the pointer.
fn target(pointer: u64, at: usize) -> Option<usize> {
    let low = u32::try_from(pointer & 0xffff_ffff).ok()?.cast_signed();
    at.checked_add(1)?.checked_add_signed(isize::try_from(low >> 2).ok()?)
}

/// Returns the data and pointer section sizes, in words, of a struct pointer or tag.
fn struct_size(pointer: u64) -> Option<(usize, usize)> {
    Some((usize::try_from((pointer >> 32) & 0xffff).ok()?, usize::try_from(pointer >> 48).ok()?))
}

fn struct_pointer(low: u64, (data, pointers): (usize, usize)) -> Option<u64> {
    Some(low | (u64::try_from(data).ok()? << 32) | (u64::try_from(pointers).ok()? << 48))
}

/// Returns the offset bits for a pointer at `place` to the later position `to`.
fn offset(place: usize, to: usize) -> Option<u64> {
    Some(u64::try_from(to - place - 1).ok()? << 2)
}

/// Returns the maximum packed size in bytes of a message with the given number of words. Each word,
/// including the segment table, may need a tag and a count.
pub(crate) const fn packed_bytes_max(words: usize) -> usize {
    (words + 1) * (WORD_BYTES + 2)
}

/// Packs a single-segment message into `out`: the segment table, then the words. Returns the
/// length, or `None` if `out` is shorter than [`packed_bytes_max`].
pub(crate) fn pack(words: &[u64], out: &mut [u8]) -> Option<usize> {
    let table = u64::from(u32::try_from(words.len()).ok()?) << 32;
    let begin = pack_words(&[table], out, 0)?;
    pack_words(words, out, begin)
}

fn pack_words(words: &[u64], out: &mut [u8], begin: usize) -> Option<usize> {
    let (mut rest, mut at) = (words, begin);
    while let Some((word, behind)) = rest.split_first() {
        rest = behind;
        // Write the tag and all eight bytes. The next word overwrites the bytes that are not
        // significant.
        let (first, place) = out.get_mut(at..)?.split_first_mut()?;
        let place = place.first_chunk_mut::<WORD_BYTES>()?;
        let (tag, bytes) = (tag_of(*word), word.to_le_bytes());
        (*first, *place) = (tag, bytes);
        at += 1 + usize::from(BYTES_OF_TAG[usize::from(tag)]);
        // Move the non-zero bytes to the front. This is skipped if all zero bytes are already at
        // the end of the word, as in text and small numbers.
        if tag & tag.wrapping_add(1) != 0 {
            let mut length = 0;
            for byte in bytes {
                place[length % WORD_BYTES] = byte;
                length += usize::from(byte != 0);
            }
        }
        let run = match tag {
            0 => run_length(rest, |word| word == 0),
            0xff => run_length(rest, has_one_zero_byte_at_most),
            _ => continue,
        };
        let (run, behind) = rest.split_at(run);
        *out.get_mut(at)? = u8::try_from(run.len()).unwrap_or(u8::MAX);
        at += 1;
        if tag == 0xff {
            let end = at + WORD_BYTES * run.len();
            let places = out.get_mut(at..end)?.chunks_exact_mut(WORD_BYTES);
            places.zip(run).for_each(|(place, word)| place.copy_from_slice(&word.to_le_bytes()));
            at = end;
        }
        rest = behind;
    }
    Some(at)
}

fn run_length(words: &[u64], belongs: impl Fn(u64) -> bool) -> usize {
    words.iter().take(RUN_WORDS_MAX).take_while(|word| belongs(**word)).count()
}

fn has_one_zero_byte_at_most(word: u64) -> bool {
    let zeros = !set_bytes(word) & HIGH_BITS;
    zeros & zeros.wrapping_sub(1) == 0
}

/// Returns a mask with the highest bit set in each non-zero byte.
const fn set_bytes(word: u64) -> u64 {
    (((word & !HIGH_BITS) + !HIGH_BITS) | word) & HIGH_BITS
}

/// Returns one bit for each non-zero byte. The multiplication gathers the bits in the highest byte.
const fn tag_of(word: u64) -> u8 {
    (set_bytes(word) >> 7).wrapping_mul(0x0102_0408_1020_4080).to_be_bytes()[0]
}
