//! Checks that the two records of a merge or an identifier change are the ones that the sender
//! means (ID-1). An MRG segment usually has no demographics that could show a mistake.

use actors_patient::Patient;
use actors_patient::matching::{Intent, contradiction_for, person};
use schema_hl7::{MessagePosition, PatientIdentity};
use schema_types::error_code::ErrorCode;
use schema_types::patient::FieldUpdate;

use super::failure::MessageFailure;
use crate::identity::{PatientResolver, ResolvedPatient};

/// `kept` is the record of the PID segment, and `gone` that of `prior`, the MRG segment.
///
/// # Errors
/// `MED-PAT-008` when `gone` may be another person's record.
pub(super) async fn check(
    resolver: &PatientResolver<'_>,
    (kept, gone): (&ResolvedPatient, &ResolvedPatient),
    (prior, is_renumbering): (&PatientIdentity, bool),
) -> Result<(), MessageFailure> {
    if !gone.is_known || kept.survivor == gone.survivor {
        return Ok(());
    }
    let is_bare = prior.numbers.get(gone.primary).is_some_and(|one| one.system.is_empty());
    let facility = resolver.knowledge.authorities.one_name(resolver.facility);
    let is_foreign = ![&*kept.authority, &facility, ""].contains(&&*gone.authority);
    if is_bare && is_foreign && !matches!(prior.patch.name, FieldUpdate::Set(_)) {
        return Err(conflict("the prior identifier has no authority, and another one assigned it"));
    }
    if is_renumbering && kept.is_known {
        let (runtime, snapshot) = (&resolver.gateway.runtime, resolver.snapshot);
        let holder = runtime.known_state::<Patient>(snapshot, &kept.patient).await?;
        let renumbered = runtime.known_state::<Patient>(snapshot, &gone.patient).await?;
        let holder = person(&holder.state.demographics);
        if contradiction_for(&renumbered.state.demographics, &holder, Intent::Update).is_some() {
            return Err(conflict("the new identifier belongs to another patient"));
        }
    }
    Ok(())
}

fn conflict(reason: &'static str) -> MessageFailure {
    let position = MessagePosition::segment("MRG", 1).with_field(1);
    MessageFailure::content(ErrorCode::PatientMismatch, position, reason)
}
