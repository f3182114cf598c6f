//! A set of distinct items, with a hash index for large collections.

use std::collections::BTreeMap;

use serde_json::Value;

use super::equality::is_equal;
use super::limits::Work;
use super::plain::Plain;
use super::{Item, Node};

/// Up to this many items, a linear scan is faster than the index.
const LINEAR_SCAN_MAX: usize = 8;

/// Items of which no two are equal.
pub(super) struct Seen<'s, 'a> {
    items: Vec<&'s Item<'a>>,
    /// Item indices by hash. Populated only when the set is too large for a linear scan.
    by_mark: BTreeMap<u64, Vec<usize>>,
    work: &'s Work,
}

impl<'s, 'a> Seen<'s, 'a> {
    pub(super) fn new(work: &'s Work) -> Self {
        Self { items: Vec::new(), by_mark: BTreeMap::new(), work }
    }

    pub(super) fn of(items: &'s [Item<'a>], work: &'s Work) -> Self {
        let mut seen = Self::new(work);
        for item in items {
            seen.insert(item);
        }
        seen
    }

    pub(super) fn contains(&self, item: &Item<'_>) -> bool {
        let work = self.work;
        let is_it = |known: &Item<'_>| {
            work.add(1);
            work.is_over() || is_equal(known, item, work) == Some(true)
        };
        if self.items.len() <= LINEAR_SCAN_MAX {
            return self.items.iter().any(|known| is_it(known));
        }
        let Some(places) = self.by_mark.get(&item_hash(item)) else { return false };
        places.iter().filter_map(|place| self.items.get(*place)).any(|known| is_it(known))
    }

    /// Adds an item. Returns `false` if an equal item is already present.
    pub(super) fn insert(&mut self, item: &'s Item<'a>) -> bool {
        if self.contains(item) {
            return false;
        }
        self.items.push(item);
        if self.items.len() == LINEAR_SCAN_MAX + 1 {
            for (place, item) in self.items.iter().enumerate() {
                self.by_mark.entry(item_hash(item)).or_default().push(place);
            }
        } else if self.items.len() > LINEAR_SCAN_MAX {
            self.by_mark.entry(item_hash(item)).or_default().push(self.items.len() - 1);
        }
        true
    }
}

/// Returns a hash that is the same for equal items.
fn item_hash(item: &Item<'_>) -> u64 {
    match item.plain() {
        Some(Plain::String(text)) => hash(text),
        Some(_) => 0,
        None => match item {
            Item::Node(Node { value: Value::Object(object), .. }) => {
                let text = |(name, value): (&String, &Value)| {
                    value.as_str().map(|value| hash(name).wrapping_mul(hash(value)))
                };
                object.iter().filter_map(text).fold(1, u64::wrapping_add)
            }
            _ => 1,
        },
    }
}

/// FNV-1a.
fn hash(text: &str) -> u64 {
    let step = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
    text.bytes().fold(0xcbf2_9ce4_8422_2325, step)
}
