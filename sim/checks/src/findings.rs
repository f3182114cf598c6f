//! The result of a checker: violations, skipped checks and informational measurements.

use crate::history::Micros;
use crate::limits::VIOLATIONS_KEPT_MAX;

/// A violation of a property.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// The property's name, see [`crate::PROPERTIES`].
    pub property: &'static str,
    /// The invariant that the property enforces, for example `ACK-1`.
    pub invariant: &'static str,
    /// A description of the violation, containing only ids and numbers (PHI-1).
    pub detail: String,
    /// The time of the violation, if it has a specific time.
    pub at_micros: Option<Micros>,
}

/// Part of a property that was not checked, and why.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unchecked {
    /// The property's name.
    pub property: &'static str,
    /// The missing data or exceeded limit that prevented the check.
    pub reason: String,
}

/// An informational measurement, for example the median time to an alert.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Figure {
    /// The property's name.
    pub property: &'static str,
    /// The name of the measurement, including its unit.
    pub name: &'static str,
    /// The measured value.
    pub value: u64,
}

/// The results of one or more checkers.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Findings {
    /// The violations, at most [`VIOLATIONS_KEPT_MAX`] per property.
    pub violations: Vec<Violation>,
    /// The number of violations dropped because of that limit.
    pub violations_dropped: usize,
    /// The checks that were skipped.
    pub unchecked: Vec<Unchecked>,
    /// Measurements taken during the checks.
    pub figures: Vec<Figure>,
}

impl Findings {
    /// Returns whether there are no violations. Some checks may have been skipped.
    #[must_use]
    pub const fn is_ok(&self) -> bool {
        self.violations.is_empty()
    }

    /// Appends the results of another checker.
    pub fn extend(&mut self, other: Self) {
        self.violations.extend(other.violations);
        self.violations_dropped += other.violations_dropped;
        self.unchecked.extend(other.unchecked);
        self.figures.extend(other.figures);
    }
}

/// Collects the results while one property is checked.
#[derive(Debug)]
pub(crate) struct PropertyFindings {
    property: &'static str,
    findings: Findings,
}

impl PropertyFindings {
    pub(crate) fn of(property: &'static str) -> Self {
        Self { property, findings: Findings::default() }
    }

    pub(crate) fn violate(
        &mut self,
        invariant: &'static str,
        at_micros: impl Into<Option<Micros>>,
        detail: impl Into<String>,
    ) {
        if self.findings.violations.len() >= VIOLATIONS_KEPT_MAX {
            self.findings.violations_dropped += 1;
            return;
        }
        let (property, at_micros) = (self.property, at_micros.into());
        let violation = Violation { property, invariant, detail: detail.into(), at_micros };
        self.findings.violations.push(violation);
    }

    pub(crate) fn skip(&mut self, reason: impl Into<String>) {
        let unchecked = Unchecked { property: self.property, reason: reason.into() };
        self.findings.unchecked.push(unchecked);
    }

    pub(crate) fn figure(&mut self, name: &'static str, value: u64) {
        self.findings.figures.push(Figure { property: self.property, name, value });
    }

    pub(crate) fn done(self) -> Findings {
        self.findings
    }
}
