//! The layout of a store's keys in the cluster. Every key has an eight-byte prefix: seven bytes
//! identify the store, and the eighth separates application keys from the adapter's internal keys.
//!
//! | key | value | purpose |
//! |---|---|---|
//! | prefix `00` `h` | format and name | header: identifies the store |
//! | prefix `00` `m` instance slot | number, versionstamp | marker: the last commit of a slot |
//! | prefix `00` `t` instance number | never stored | a conflict range for one commit alone |
//! | prefix `01` key | value | application data |
//!
//! Each commit in flight holds a numbered slot and writes its single-use ticket number to that
//! slot's marker, so that an unknown outcome can be resolved later (see `attempt`).

use actors_store::KeyRange;
use bytes::Bytes;

use crate::limits::PREFIX_BYTES;

const OWN: u8 = 0;
const DATA: u8 = 1;
const BEYOND: u8 = 2;
const NAME_BYTES: usize = PREFIX_BYTES - 1;
/// The first byte of every store's prefix. It is not a type code of the tuple encoding that other
/// FoundationDB applications use.
const FIRST: u8 = b'M';
/// The format version of the adapter's internal keys.
const FORMAT: &str = "medulla store 1";

/// A random, globally unique id for one opening of the store.
pub(crate) type Instance = [u8; 16];

/// The key layout of one store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Layout {
    name: String,
    prefix: [u8; NAME_BYTES],
}

impl Layout {
    pub(crate) fn new(name: &str) -> Self {
        let mut prefix = [FIRST; NAME_BYTES];
        let hash = fnv1a(name.as_bytes()).to_be_bytes();
        prefix[1..].copy_from_slice(&hash[..NAME_BYTES - 1]);
        Self { name: name.to_owned(), prefix }
    }

    fn build_key(&self, kind: u8, parts: [&[u8]; 3]) -> Bytes {
        let length = parts.iter().map(|part| part.len()).sum::<usize>();
        let mut key = Vec::with_capacity(PREFIX_BYTES + length);
        key.extend_from_slice(&self.prefix);
        key.push(kind);
        parts.iter().for_each(|part| key.extend_from_slice(part));
        Bytes::from(key)
    }

    /// Returns the range of all keys of the store.
    pub(crate) fn all(&self) -> KeyRange {
        KeyRange { begin: self.build_key(OWN, [b""; 3]), end: self.build_key(BEYOND, [b""; 3]) }
    }

    pub(crate) fn header(&self) -> Bytes {
        self.build_key(OWN, [b"h", b"", b""])
    }

    /// Returns the value of the header key.
    pub(crate) fn header_value(&self) -> Bytes {
        Bytes::from(format!("{FORMAT} {}", self.name))
    }

    /// Returns the cluster key for an application key.
    pub(crate) fn data(&self, key: &[u8]) -> Bytes {
        self.build_key(DATA, [key, b"", b""])
    }

    /// Returns the cluster key for an application key, followed by its versionstamp offset.
    pub(crate) fn stamped(&self, key: &[u8], offset: usize) -> Bytes {
        self.build_key(DATA, [key, &offset_bytes(PREFIX_BYTES.saturating_add(offset)), b""])
    }

    /// Returns the cluster range for an application key range.
    pub(crate) fn range(&self, range: &KeyRange) -> KeyRange {
        KeyRange { begin: self.data(&range.begin), end: self.data(&range.end) }
    }

    /// Returns the application key without the prefix, sharing the bytes.
    pub(crate) fn strip(key: &Bytes) -> Bytes {
        key.slice(PREFIX_BYTES.min(key.len())..)
    }

    /// Returns the application key for a cluster key, or `None` for an internal key.
    #[cfg(feature = "model")]
    pub(crate) fn data_key(key: &Bytes) -> Option<Bytes> {
        (key.get(NAME_BYTES) == Some(&DATA)).then(|| Self::strip(key))
    }

    /// Returns the range of the markers of all instances of the store.
    pub(crate) fn markers(&self) -> KeyRange {
        KeyRange::prefix(&self.build_key(OWN, [b"m", b"", b""]))
    }

    pub(crate) fn markers_of(&self, instance: &Instance) -> KeyRange {
        KeyRange::prefix(&self.build_key(OWN, [b"m", instance, b""]))
    }

    pub(crate) fn marker(&self, instance: &Instance, slot: u32) -> Bytes {
        self.build_key(OWN, [b"m", instance, &slot.to_be_bytes()])
    }

    pub(crate) fn ticket(&self, instance: &Instance, number: u64) -> Bytes {
        self.build_key(OWN, [b"t", instance, &number.to_be_bytes()])
    }
}

/// Encodes the offset that FoundationDB expects after a versionstamped key or value.
pub(crate) fn offset_bytes(offset: usize) -> [u8; 4] {
    u32::try_from(offset).unwrap_or(u32::MAX).to_le_bytes()
}

/// 64-bit FNV-1a. Collisions between store names are detected through the header.
fn fnv1a(bytes: &[u8]) -> u64 {
    const BASIS: u64 = 0xcbf2_9ce4_8422_2325;
    const PRIME: u64 = 0x0000_0100_0000_01b3;
    bytes.iter().fold(BASIS, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(PRIME))
}

#[cfg(test)]
mod tests {
    use actors_store::limits::KEY_BYTES_MAX;

    use super::*;
    use crate::limits::CLUSTER_KEY_BYTES_MAX;

    #[test]
    fn key_families_are_disjoint_and_within_the_store() {
        let layout = Layout::new("medulla");
        let instance = [7; 16];
        let keys = [
            layout.header(),
            layout.marker(&instance, 0),
            layout.marker(&instance, u32::MAX),
            layout.ticket(&instance, 1),
            layout.data(b""),
            layout.data(&[0xFF; KEY_BYTES_MAX]),
        ];
        assert!(keys.is_sorted());
        assert!(keys.iter().all(|key| layout.all().contains(key)));
        assert!(keys[1..3].iter().all(|key| layout.markers_of(&instance).contains(key)));
        assert!(!layout.markers().contains(&keys[3]) && !layout.markers().contains(&keys[0]));
        assert_eq!(keys[5].len(), CLUSTER_KEY_BYTES_MAX);
        assert_eq!(Layout::strip(&keys[5]).len(), KEY_BYTES_MAX);
    }

    #[test]
    fn the_full_application_range_stays_within_the_store() {
        let layout = Layout::new("medulla");
        let whole = layout.range(&KeyRange::prefix(b""));
        assert!(whole.contains(&layout.data(b"")));
        assert!(whole.contains(&layout.data(&[0xFF; KEY_BYTES_MAX])));
        assert!(whole.end < layout.all().end);
        assert!(!whole.contains(&layout.header()));
    }

    #[test]
    fn offsets_include_the_prefix() {
        let key = Layout::new("medulla").stamped(b"log/0123456789", 4);
        assert_eq!(key[key.len() - 4..], [12, 0, 0, 0]);
        assert_ne!(Layout::new("a").all(), Layout::new("b").all());
    }
}
