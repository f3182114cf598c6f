//! What is left out, named up to a limit and counted after it.

use schema_drafts::{LeftOut, Part};
use schema_types::error_code::ErrorCode;
use schema_types::phi::Phi;

use crate::limits::LEFT_MAX;

/// What was left out of a part.
#[derive(Debug, Default)]
pub(crate) struct Left {
    named: Vec<LeftOut>,
    more: usize,
}

/// Why something is left out, at a place that its reader knows.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Problem {
    pub(crate) code: ErrorCode,
    /// Within the thing that is read, for example `body.heart_rate`.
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

    /// The same within what stands at `outer`.
    pub(crate) fn within(self, outer: &str) -> LeftOut {
        let place = match (outer, self.place.as_str()) {
            (outer, "") => outer.to_owned(),
            ("", inner) => inner.to_owned(),
            (outer, inner) => format!("{outer}.{inner}"),
        };
        LeftOut::new(self.code, place, self.reason)
    }
}

impl Left {
    pub(crate) fn push(&mut self, left: LeftOut) {
        if self.named.len() < LEFT_MAX {
            self.named.push(left);
        } else {
            self.more += 1;
        }
    }

    /// A part without drafts that puts `bytes` into quarantine; `None` when nothing was skipped.
    pub(crate) fn into_part(self, bytes: Vec<u8>) -> Option<Part> {
        let left = self.finish();
        let place = left.first()?.place.clone();
        Some(Part { place, left, bytes: Phi::new(bytes), ..Part::default() })
    }

    pub(crate) fn finish(mut self) -> Vec<LeftOut> {
        if let Some(last) = self.named.last().filter(|_| self.more > 0) {
            let reason = format!("{} more are left out after this", self.more);
            self.named.push(LeftOut::new(last.code, last.place.clone(), reason));
        }
        self.named
    }
}
