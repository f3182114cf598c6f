//! Checks that the two records of a merge or an identifier change are the ones that the sender
//! means (ID-1). An MRG segment usually has no demographics that could show a mistake.

use actors_patient::Patient;
use actors_patient::matching::{Intent, contradiction_for, person};
use node_gateway::identity::{PatientResolver, ResolvedPatient};
use schema_hl7::{MessagePosition, PatientIdentity};
use schema_types::error_code::ErrorCode;
use schema_types::patient::FieldUpdate;

use super::failure::MessageFailure;

/// Checks a merge or identifier change. `kept` is the record identified by the PID segment, and
/// `gone` is the record identified by `prior`, the MRG segment.
///
/// # Errors
/// Fails with `MED-PAT-008` if `gone` may be another person's record.
pub(super) async fn check(
    resolver: &PatientResolver<'_>,
    kept: &ResolvedPatient,
    gone: &ResolvedPatient,
    prior: &PatientIdentity,
    is_renumbering: bool,
) -> Result<(), MessageFailure> {
    if !gone.is_known || kept.survivor == gone.survivor {
        return Ok(());
    }
    let is_bare = prior.numbers.get(gone.primary).is_some_and(|one| one.system.is_empty());
    let facility = resolver.knowledge.authorities.canonical_name(resolver.facility);
    let is_foreign = ![&*kept.authority, &facility, ""].contains(&&*gone.authority);
    if is_bare && is_foreign && !matches!(prior.patch.name, FieldUpdate::Set(_)) {
        return Err(conflict(
            "the prior identifier has no assigning authority and matches a record from a \
             different authority",
        ));
    }
    if is_renumbering && kept.is_known {
        let (runtime, snapshot) = (&resolver.gateway.runtime, resolver.snapshot);
        let holder = runtime.cached_state::<Patient>(snapshot, &kept.patient).await?;
        let renumbered = runtime.cached_state::<Patient>(snapshot, &gone.patient).await?;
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
