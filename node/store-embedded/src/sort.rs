//! Sorts rows by key while reading the full keys as rarely as possible. A row contains the first
//! bytes of its key; the rest is scattered in memory.

use std::cmp::Ordering;

use crate::codec::index;
use crate::row::{Prefix, Row};

/// The maximum number of rows with the same prefix that are sorted by comparing full keys.
const COMPARED_ROWS_MAX: usize = 12;
/// The number of rows whose keys are prefetched together.
const PREFETCH_ROWS: usize = 64;
const CACHE_LINE_BYTES: usize = 64;

/// Sorts rows by key; `bytes` returns the contents of a chunk. The sort is stable, and fast on
/// already sorted sequences.
pub(crate) fn sort<'a>(rows: &mut [Row], bytes: impl Fn(u32) -> &'a [u8]) {
    let key = |row: &Row| row.key(bytes(row.chunk));
    let by_key = |first: &Row, second: &Row| key(first).cmp(key(second));
    rows.sort_by_key(|row| row.prefix);
    let (mut begin, mut touched) = (0, 0);
    while begin < rows.len() {
        if begin >= touched {
            touched = begin + PREFETCH_ROWS;
            let pairs = rows[begin..].windows(2).take(PREFETCH_ROWS + COMPARED_ROWS_MAX);
            for row in pairs.filter(|pair| pair[0].prefix == pair[1].prefix).flatten() {
                prefetch_row(row, bytes(row.chunk), 2 * CACHE_LINE_BYTES);
            }
        }
        let prefix = rows[begin].prefix;
        let count = rows[begin..].iter().take_while(|row| row.prefix == prefix).count();
        let alike = &mut rows[begin..begin + count];
        if count > COMPARED_ROWS_MAX {
            sort_after_common_prefix(alike, key, by_key);
        } else if count > 1 {
            alike.sort_by(by_key);
        }
        begin += count;
    }
}

/// Sorts rows that share a prefix, such as the rows of one index, by the first bytes in which they
/// differ.
fn sort_after_common_prefix<'a>(
    rows: &mut [Row],
    key: impl Fn(&Row) -> &'a [u8],
    by_key: impl Fn(&Row, &Row) -> Ordering,
) {
    let (prefix, mut common) = (rows[0].prefix, key(&rows[0]));
    for other in rows.iter().map(&key) {
        if !other.starts_with(common) {
            common = &common[..common.iter().zip(other).take_while(|(a, b)| a == b).count()];
        }
    }
    for row in rows.iter_mut() {
        row.prefix = Prefix::of(&key(row)[common.len()..]);
    }
    rows.sort_by(|first, second| {
        first.prefix.cmp(&second.prefix).then_with(|| by_key(first, second))
    });
    for row in rows {
        row.prefix = prefix;
    }
}

/// Prefetches the bytes of a row that will be needed soon. Rows point to scattered memory, and
/// reading several at once lets the CPU overlap the fetches.
pub(crate) fn prefetch_row(row: &Row, chunk: &[u8], bytes: usize) {
    for line in (0..bytes).step_by(CACHE_LINE_BYTES) {
        std::hint::black_box(chunk.get(index(row.at) + line).copied());
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Generates keys with common beginnings that are shorter or longer than a `Prefix`, and that
    /// may end in zeros.
    fn key() -> impl Strategy<Value = Vec<u8>> {
        let length = prop::sample::select(vec![0, 3, 15, 16, 17, 40]);
        (length, prop::collection::vec(0..3_u8, 0..20))
            .prop_map(|(length, rest)| [vec![0; length], rest].concat())
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            cases: 100, failure_persistence: None, ..ProptestConfig::default()
        })]

        #[test]
        fn rows_are_sorted_stably_by_key(
            keys in prop::collection::vec(key(), 0..300),
        ) {
            let row = |(chunk, key): (u32, &Vec<u8>)| Row::new(1, chunk, 0, key, true).unwrap();
            let mut rows: Vec<Row> = (0..).zip(&keys).map(row).collect();
            let mut wanted = rows.clone();
            wanted.sort_by_key(|row| &keys[index(row.chunk)]);
            sort(&mut rows, |chunk| &keys[index(chunk)]);
            let seen = |row: &Row| (row.chunk, row.prefix);
            prop_assert!(rows.iter().map(seen).eq(wanted.iter().map(seen)));
        }
    }
}
