//! The registry of all properties, with their invariants and costs.

use crate::evidence::Evidence;
use crate::findings::Findings;
use crate::properties;

/// The cost of checking a property.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cost {
    /// One or two passes over the evidence. Can be checked during the run.
    Cheap,
    /// Requires searching, hashing or replaying. Checked once, at the end of the run.
    Dear,
}

/// One property.
#[derive(Debug, Clone, Copy)]
pub struct Property {
    /// The property's name.
    pub name: &'static str,
    /// The main invariant that the property enforces.
    pub invariant: &'static str,
    /// The cost of the check.
    pub cost: Cost,
    /// The function that checks the property.
    pub check: fn(&Evidence) -> Findings,
}

macro_rules! properties {
    ($($module:ident $cost:ident,)*) => {
        /// Every property, in the order in which they are checked.
        pub const PROPERTIES: &[Property] = &[$(Property {
            name: properties::$module::NAME,
            invariant: properties::$module::INVARIANT,
            cost: Cost::$cost,
            check: properties::$module::check,
        }),*];
    };
}

properties! {
    acknowledged Cheap,
    acknowledged_durable Cheap,
    once Cheap,
    fencing Cheap,
    append_only Cheap,
    linearizable Dear,
    version_order Cheap,
    command_order Cheap,
    audit_complete Cheap,
    audit_log Dear,
    denied_access Cheap,
    indexes Cheap,
    audit_feed Cheap,
    alerts Dear,
    alert_rules Dear,
    critical_alerts Dear,
    alert_subscriptions Cheap,
    merged_records Dear,
    devices Dear,
    census Cheap,
    scores Dear,
    person Cheap,
    corrections Cheap,
    quarantine Cheap,
    sources Cheap,
    withheld Dear,
    placement Cheap,
    raft Cheap,
    liveness Cheap,
    failure_detection Cheap,
    fold Dear,
    bounds Cheap,
    goodput Cheap,
    phi Dear,
    stale_owner Cheap,
}

/// Checks every property.
#[must_use]
pub fn check_all(evidence: &Evidence) -> Findings {
    let mut findings = Findings::default();
    for property in PROPERTIES {
        findings.extend((property.check)(evidence));
    }
    findings
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::testing::valid_run;

    #[test]
    fn names_are_unique() {
        let names: BTreeSet<&str> = PROPERTIES.iter().map(|property| property.name).collect();
        assert_eq!(names.len(), PROPERTIES.len());
    }

    #[test]
    fn valid_run_passes_with_nothing_unchecked() {
        let findings = check_all(&valid_run());
        assert_eq!(findings.violations, []);
        assert_eq!(findings.unchecked, []);
    }

    #[test]
    fn empty_run_passes() {
        assert_eq!(check_all(&Evidence::default()).violations, []);
    }
}
