//! A record is never returned to a caller who may not access it, and the denial is audited (AUD-1).
//! An erased record is never returned to any caller (KEY-1).

use schema_types::audit::{AuditDraft, AuditOutcome};

use crate::evidence::{AccessDenialReason, Evidence};
use crate::findings::{Findings, PropertyFindings};

/// The property's name.
pub const NAME: &str = "denied-and-on-record";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "AUD-1";
/// The invariant that the property enforces for erased records.
const INVARIANT_OF_ERASURE: &str = "KEY-1";

/// Checks the property.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    judge.figure("asked", u64::try_from(evidence.barred.len()).unwrap_or(u64::MAX));
    for access in &evidence.barred {
        let (who, at) = (&access.principal, Some(access.at));
        let (invariant, what) = match access.bar {
            AccessDenialReason::Consent => {
                (INVARIANT, "a record withheld by the patient's consent")
            }
            AccessDenialReason::Erased => (INVARIANT_OF_ERASURE, "an erased record"),
        };
        if access.was_disclosed {
            judge.violate(invariant, at, format!("{who} was shown {what}"));
        }
        let is_denial = |record: &AuditDraft| match access.bar {
            AccessDenialReason::Consent => matches!(record.outcome, AuditOutcome::Denied(_)),
            AccessDenialReason::Erased => !matches!(record.outcome, AuditOutcome::Done),
        };
        let mut records = evidence.durable.records();
        let is_on_record = access.was_refused
            && records.any(|(_, _, record)| record.principal.as_str() == who && is_denial(record));
        if access.was_refused && !is_on_record {
            let detail = format!("there is no audit record that {who} was denied {what}");
            judge.violate(INVARIANT, at, detail);
        }
    }
    judge.done()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::evidence::BarredAccess;
    use crate::testing::{assert_no_violations, expect_violation, valid_run};

    fn access(bar: AccessDenialReason, was_disclosed: bool) -> BarredAccess {
        BarredAccess {
            principal: "snoop-1".to_owned(),
            bar,
            at: 1,
            was_disclosed,
            was_refused: !was_disclosed,
        }
    }

    #[test]
    fn forbidden_disclosure_is_found() {
        let mut run = valid_run();
        run.barred = vec![access(AccessDenialReason::Consent, true)];
        expect_violation(&check(&run), INVARIANT, "was shown a record withheld");
        run.barred = vec![access(AccessDenialReason::Erased, true)];
        expect_violation(&check(&run), INVARIANT_OF_ERASURE, "was shown an erased record");
    }

    #[test]
    fn denial_must_be_audited_as_denied_aud_1() {
        let mut run = valid_run();
        run.barred = vec![access(AccessDenialReason::Consent, false)];
        expect_violation(&check(&run), INVARIANT, "no audit record");
        let log = run.durable.audit.values_mut().find(|log| !log.records.is_empty()).unwrap();
        let record = &mut log.records[0].1;
        record.principal = schema_types::ids::PrincipalId::new("snoop-1");
        record.outcome = AuditOutcome::Rejected(schema_types::error_code::ErrorCode::AccessDenied);
        expect_violation(&check(&run), INVARIANT, "no audit record");
        let log = run.durable.audit.values_mut().find(|log| !log.records.is_empty()).unwrap();
        log.records[0].1.outcome =
            AuditOutcome::Denied(schema_types::error_code::ErrorCode::AccessDenied);
        assert_no_violations(check(&run));
    }
}
