//! The set of patients that one audit record lists (AUD-1).
//!
//! The encoding is a format byte followed by the keys in ascending order, front-coded: each key is
//! stored as the length of the prefix that it shares with its predecessor, the length of the rest,
//! and the rest. Sequential record numbers use about four bytes each.

use std::fmt;
use std::ops::ControlFlow;

use crate::error::WireError;

const FORMAT_FRONT_CODED: u8 = 1;
/// The maximum number of bytes that an entry uses in addition to its key.
pub const ENTRY_OVERHEAD_BYTES: usize = 2;

/// A set of patient keys from one tenant.
#[derive(Clone, PartialEq, Eq)]
pub struct PatientSet(Vec<u8>);

impl PatientSet {
    /// Builds a set from entity keys.
    ///
    /// # Errors
    /// Returns [`WireError::EntityKey`] if a key is longer than 255 bytes, which a valid entity key
    /// never is.
    pub fn of<'a>(keys: impl IntoIterator<Item = &'a str>) -> Result<Self, WireError> {
        let mut keys: Vec<&[u8]> = keys.into_iter().map(str::as_bytes).collect();
        keys.sort_unstable();
        keys.dedup();
        let (mut bytes, mut previous) = (vec![FORMAT_FRONT_CODED], &[][..]);
        for key in keys {
            let shared = key.iter().zip(previous).take_while(|(one, other)| one == other).count();
            for length in [shared, key.len() - shared] {
                bytes.push(u8::try_from(length).map_err(|_| WireError::EntityKey)?);
            }
            bytes.extend_from_slice(&key[shared..]);
            previous = key;
        }
        Ok(Self(bytes))
    }

    /// Wraps an encoded set. The entries are validated when they are read.
    pub(crate) fn from_bytes(bytes: &[u8]) -> Self {
        Self(bytes.to_vec())
    }

    pub(crate) fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// Whether a key is in the set.
    ///
    /// # Errors
    /// Returns [`WireError`] if the encoding is invalid.
    pub fn contains(&self, requested: &str) -> Result<bool, WireError> {
        let mut is_found = false;
        self.walk(|key| {
            is_found = key == requested;
            if key >= requested { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;
        Ok(is_found)
    }

    /// Calls `take` with each key, in ascending order.
    ///
    /// # Errors
    /// Returns [`WireError`] if the encoding is invalid.
    pub fn for_each(&self, mut take: impl FnMut(&str)) -> Result<(), WireError> {
        self.walk(|key| {
            take(key);
            ControlFlow::Continue(())
        })
    }

    fn walk(&self, mut take: impl FnMut(&str) -> ControlFlow<()>) -> Result<(), WireError> {
        let mut rest = match self.0.split_first() {
            Some((&FORMAT_FRONT_CODED, rest)) => rest,
            Some((&format, _)) => return Err(WireError::Format(format)),
            None => return Err(WireError::Empty),
        };
        let mut key = Vec::new();
        while !rest.is_empty() {
            let (&[shared, length], tail) =
                rest.split_first_chunk::<2>().ok_or(WireError::EntityKey)?;
            let (suffix, tail) =
                tail.split_at_checked(usize::from(length)).ok_or(WireError::EntityKey)?;
            if usize::from(shared) > key.len() {
                return Err(WireError::EntityKey);
            }
            key.truncate(usize::from(shared));
            key.extend_from_slice(suffix);
            if take(std::str::from_utf8(&key)?).is_break() {
                break;
            }
            rest = tail;
        }
        Ok(())
    }
}

impl fmt::Debug for PatientSet {
    /// Shows the size only: keys can be medical record numbers (PHI-1).
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "PatientSet({} bytes)", self.0.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_set_has_exactly_its_keys() {
        let set = PatientSet::of(["N.81", "N.8", "S.1", "N.81", "N.810"]).unwrap();
        let mut keys = Vec::new();
        set.for_each(|key| keys.push(key.to_owned())).unwrap();
        assert_eq!(keys, ["N.8", "N.81", "N.810", "S.1"]);
        for (key, is_member) in [("N.8", true), ("S.1", true), ("N.", false), ("S.10", false)] {
            assert_eq!(set.contains(key).unwrap(), is_member, "{key}");
        }
        assert!(!PatientSet::of([]).unwrap().contains("").unwrap());
    }

    #[test]
    fn an_invalid_set_is_an_error() {
        for bytes in [&[][..], &[2], &[1, 0], &[1, 0, 3, b'a'], &[1, 1, 1, b'a'], &[1, 0, 1, 255]] {
            assert!(PatientSet::from_bytes(bytes).for_each(|_| {}).is_err(), "{bytes:?}");
        }
    }
}
