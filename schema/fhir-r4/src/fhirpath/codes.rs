//! The terminology interface used by expressions and validation.

use crate::terminology::{Membership, Terminology, codes_above, is_member};

/// Provides code system and value set lookups.
pub trait Codes {
    /// Returns whether a value set contains a code, or `None` if the value set is unknown.
    fn is_member(&self, value_set: &str, system: Option<&str>, code: &str) -> Option<bool>;

    /// Returns whether `general` equals or subsumes `special` in a code system, or `None` if this
    /// is unknown.
    fn subsumes(&self, system: &str, general: &str, special: &str) -> Option<bool>;
}

/// An implementation of `Codes` backed by a `Terminology`.
#[derive(Clone, Copy)]
pub struct KnownCodes<'a>(pub &'a dyn Terminology);

impl std::fmt::Debug for KnownCodes<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("KnownCodes(..)")
    }
}

impl Codes for KnownCodes<'_> {
    fn is_member(&self, value_set: &str, system: Option<&str>, code: &str) -> Option<bool> {
        match is_member(self.0, value_set, system, code) {
            Membership::Yes => Some(true),
            Membership::No => Some(false),
            Membership::Unknown => None,
        }
    }

    fn subsumes(&self, system: &str, general: &str, special: &str) -> Option<bool> {
        let above = codes_above(self.0, system, special).ok()?;
        Some(above.iter().any(|code| code == general))
    }
}
