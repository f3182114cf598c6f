//! Skipped input, listed individually up to a limit and counted beyond it.

use schema_conversion::{Part, SkippedItem};
use schema_types::error_code::ErrorCode;
use schema_types::phi::Phi;

use crate::limits::LEFT_MAX;

/// The input that was skipped while building a `Part`.
#[derive(Debug, Default)]
pub(crate) struct SkippedItems {
    named: Vec<SkippedItem>,
    more: usize,
}

/// The reason why input was skipped, with a position relative to the item being read.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Problem {
    pub(crate) code: ErrorCode,
    /// The path within the item, for example `body.heart_rate`.
    pub(crate) place: String,
    pub(crate) reason: String,
}

impl Problem {
    pub(crate) fn value(place: impl Into<String>, reason: impl Into<String>) -> Self {
        Self { code: ErrorCode::FileValue, place: place.into(), reason: reason.into() }
    }

    pub(crate) fn missing(place: impl Into<String>, reason: impl Into<String>) -> Self {
        Self { code: ErrorCode::FileMissing, place: place.into(), reason: reason.into() }
    }

    pub(crate) fn kind(place: impl Into<String>, reason: impl Into<String>) -> Self {
        Self { code: ErrorCode::FileKind, place: place.into(), reason: reason.into() }
    }

    pub(crate) fn person(place: impl Into<String>, reason: impl Into<String>) -> Self {
        Self { code: ErrorCode::FilePerson, place: place.into(), reason: reason.into() }
    }

    /// Converts to a `SkippedItem`, prefixing the path with `outer`.
    pub(crate) fn within(self, outer: &str) -> SkippedItem {
        let place = match (outer, self.place.as_str()) {
            (outer, "") => outer.to_owned(),
            ("", inner) => inner.to_owned(),
            (outer, inner) => format!("{outer}.{inner}"),
        };
        SkippedItem::new(self.code, place, self.reason)
    }
}

impl SkippedItems {
    pub(crate) fn push(&mut self, left: SkippedItem) {
        if self.named.len() < LEFT_MAX {
            self.named.push(left);
        } else {
            self.more += 1;
        }
    }

    /// Returns a part without resources that quarantines `bytes`, or `None` if nothing was skipped.
    pub(crate) fn into_part(self, bytes: Vec<u8>) -> Option<Part> {
        let left = self.finish();
        let place = left.first()?.place.clone();
        Some(Part { place, left, bytes: Phi::new(bytes), ..Part::default() })
    }

    pub(crate) fn finish(mut self) -> Vec<SkippedItem> {
        if let Some(last) = self.named.last().filter(|_| self.more > 0) {
            let reason = format!("{} more items were skipped after this one", self.more);
            self.named.push(SkippedItem::new(last.code, last.place.clone(), reason));
        }
        self.named
    }
}
