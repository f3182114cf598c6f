//! A Bloom filter per run (SSTable), which avoids disk reads for absent keys. All bits of a key are
//! in one block, so a lookup costs one memory access. Runs in format version 1 spread the bits over
//! the entire filter; that layout is read but no longer written.

use bytes::Bytes;

use crate::codec::{hash64, length32};

/// The number of filter bits per key, which gives one false positive in several hundred lookups.
const BITS_PER_KEY: usize = 14;
/// The number of words in a block. A key sets one bit in each.
const WORDS: usize = 8;
const WORD_BYTES: usize = 4;
const BLOCK_BYTES: usize = WORDS * WORD_BYTES;
/// Odd multipliers that derive each word's bit from a hash.
const BIT_MULTIPLIERS: [u32; WORDS] = [
    0x9E37_79B1,
    0x85EB_CA77,
    0xC2B2_AE3D,
    0x27D4_EB2F,
    0x1656_67B1,
    0xD3A2_646D,
    0xFD70_46C5,
    0xB55A_4F09,
];
/// The number of bits per key in a format version 1 filter.
const SCATTERED_PROBES: u64 = 6;

/// The bit layout of a filter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Layout {
    /// Bits spread over the entire filter, as in format version 1.
    Scattered,
    /// All bits of a key in one block.
    Blocked,
}

/// Collects the keys of a run.
#[derive(Debug, Default)]
pub(super) struct FilterBuilder {
    hashes: Vec<u64>,
}

impl FilterBuilder {
    pub(super) fn add(&mut self, key: &[u8]) {
        self.hashes.push(hash64(key));
    }

    pub(super) fn finish(self) -> Vec<u8> {
        let bits = (self.hashes.len() * BITS_PER_KEY).max(1);
        let blocks = bits.div_ceil(BLOCK_BYTES * 8);
        let mut filter = vec![[0; WORDS]; blocks];
        for hash in self.hashes {
            let block = &mut filter[block_of(hash, blocks)];
            for (word, mask) in block.iter_mut().zip(masks(hash)) {
                *word |= mask;
            }
        }
        filter.into_iter().flatten().flat_map(u32::to_le_bytes).collect()
    }
}

fn block_of(hash: u64, blocks: usize) -> usize {
    usize::try_from(((hash >> 32) * blocks as u64) >> 32).unwrap_or(0)
}

fn masks(hash: u64) -> [u32; WORDS] {
    let low = u32::try_from(hash & u64::from(u32::MAX)).unwrap_or(0);
    BIT_MULTIPLIERS.map(|draw| 1 << (low.wrapping_mul(draw) >> 27))
}

/// Returns whether the run may contain a key with this hash.
pub(super) fn may_contain(filter: &Bytes, layout: Layout, hash: u64) -> bool {
    match layout {
        Layout::Blocked => {
            let blocks = filter.len() / BLOCK_BYTES;
            if blocks == 0 {
                return true;
            }
            let at = block_of(hash, blocks) * BLOCK_BYTES;
            let (words, _) = filter[at..at + BLOCK_BYTES].as_chunks::<WORD_BYTES>();
            let mut found = words.iter().map(|word| u32::from_le_bytes(*word)).zip(masks(hash));
            found.all(|(word, mask)| word & mask != 0)
        }
        Layout::Scattered => {
            let bits = filter.len() * 8;
            let mut probes = scattered(hash, bits);
            bits == 0 || probes.all(|bit| filter[bit / 8] & (1 << (bit % 8)) != 0)
        }
    }
}

fn scattered(hash: u64, bits: usize) -> impl Iterator<Item = usize> {
    let step = (hash >> 32) | 1;
    let bits = u64::from(length32(bits)).max(1);
    (0..SCATTERED_PROBES).map(move |probe| {
        let bit = hash.wrapping_add(probe.wrapping_mul(step)) % bits;
        usize::try_from(bit).unwrap_or(0)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hash(number: u32) -> u64 {
        hash64(format!("key {number}").as_bytes())
    }

    /// Builds a filter in format version 1.
    fn of_first_format(hashes: impl ExactSizeIterator<Item = u64>) -> Vec<u8> {
        let bits = (hashes.len() * 10).next_multiple_of(8);
        let mut filter = vec![0; bits / 8];
        for hash in hashes {
            scattered(hash, bits).for_each(|bit| filter[bit / 8] |= 1 << (bit % 8));
        }
        filter
    }

    #[test]
    fn contains_every_key_and_few_false_positives() {
        let mut builder = FilterBuilder::default();
        (0..10_000).for_each(|number| builder.add(format!("key {number}").as_bytes()));
        for (layout, filter, wrong_max) in [
            (Layout::Blocked, builder.finish(), 60),
            (Layout::Scattered, of_first_format((0..10_000_u16).map(|n| hash(n.into()))), 300),
        ] {
            let filter = Bytes::from(filter);
            let found = |number| may_contain(&filter, layout, hash(number));
            assert!((0..10_000).all(found));
            let wrong = (10_000..20_000).filter(|number| found(*number)).count();
            assert!(wrong < wrong_max, "{layout:?} {wrong}");
        }
    }

    #[test]
    fn empty_filters_are_handled_safely() {
        let none = Bytes::from(FilterBuilder::default().finish());
        assert!(!may_contain(&none, Layout::Blocked, hash(1)));
        assert!(may_contain(&Bytes::new(), Layout::Blocked, hash(1)));
        assert!(may_contain(&Bytes::new(), Layout::Scattered, hash(1)));
    }
}
