//! What ingestion must know of a record's corrections when it looks for the item that a message
//! is about.

use actors_core::{AuditNote, Rejection};
use actors_patient::Patient;
use actors_patient::corrections::{removed_by, resend_reason};
use actors_runtime::{SubmitError, load};
use actors_store::Snapshot;
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;
use schema_types::patient::PatientState;

/// Rejects a message about an item that a correction has removed from a record. The patient could
/// not recognise a resend under a new id, or an addition to the item (PAT-15).
///
/// # Errors
/// `MED-PAT-009`, or the store cannot be read.
pub(crate) async fn check_not_moved(
    snapshot: &dyn Snapshot,
    record: &EntityId,
    key: (&str, &str),
) -> Result<(), SubmitError> {
    let corrections = load::load::<Patient>(snapshot, record).await?.state.corrections;
    let Some(correction) = removed_by(&corrections, key) else { return Ok(()) };
    let (reason, note) = (resend_reason(correction), AuditNote::new(AuditAction::Update, "resend"));
    Err(SubmitError::Rejected(Rejection::wrong(ErrorCode::CorrectionRefused, reason, note)))
}

/// The records from which a record has received items. Their ids are derived from those records.
pub(crate) fn source_records(state: &PatientState) -> impl Iterator<Item = EntityId> {
    let received = state.corrections.iter().filter(|correction| !correction.is_source);
    received.filter_map(|correction| correction.other.clone())
}
