//! Suggests repairs for rejected messages. A repair is suggested only if the message has a single
//! plausible interpretation; it edits a few values and never invents a message. Nothing is ingested
//! here: a repaired message goes through the normal path.

mod fhir;
mod hl7;
mod text;

use node_files::rejection;
use node_gateway::context::Gateway;
use node_repository::rejection::{CHANNEL, RequestTarget};
use schema_types::error_code::ErrorCode;
use schema_wire::journal::QuarantineRecord;
use serde_json::Value;

/// The maximum number of edits in one repair (LIM-1).
pub(crate) const EDITS_MAX: usize = 50;
/// The maximum size of one new value, in bytes (LIM-1).
pub(crate) const VALUE_BYTES_MAX: usize = 10_000;

/// A change to one value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Edit {
    /// The position: `OBX[2]-5`, `Observation.valueQuantity.value`, or `text 17` in a body that is
    /// not valid JSON.
    pub(crate) place: String,
    /// The current value, as text.
    pub(crate) was: String,
    /// The new value. Null removes the value.
    pub(crate) becomes: Value,
}

/// A suggested repair.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Repair {
    /// The rule of the first edit. Messages with the same rule are repaired in the same way.
    pub(crate) name: &'static str,
    /// An explanation of the correct form. Contains no value from the message (PHI-1).
    pub(crate) words: &'static str,
    pub(crate) edits: Vec<Edit>,
}

/// An edit with the name and explanation of its rule.
type Fix = (&'static str, &'static str, Edit);

/// Returns the repair for a quarantined item, if there is an unambiguous one.
pub(crate) async fn suggest(
    gateway: &Gateway,
    record: &QuarantineRecord,
    raw: &[u8],
) -> Option<Repair> {
    if matches!(record.code, ErrorCode::FhirTooLarge | ErrorCode::Hl7TooLarge | ErrorCode::Hl7Frame)
    {
        // Only part of the input was stored, so it cannot be repaired.
        return None;
    }
    if record.channel == CHANNEL {
        let target = RequestTarget::of(&record.content_type)?;
        if target.path.starts_with(rejection::PATH) {
            return None;
        }
        let limits = &gateway.limits;
        let zone = limits.time_zone.is_some() || limits.default_offset_minutes != 0;
        fhir::suggest(raw, &target, zone.then(|| limits.zone()))
    } else {
        hl7::suggest(gateway, raw).await
    }
}

/// Applies the edits to the bytes.
///
/// # Errors
/// Returns a message if a position does not exist or the edit is invalid.
pub(crate) fn apply(
    record: &QuarantineRecord,
    raw: &[u8],
    edits: &[Edit],
) -> Result<Vec<u8>, String> {
    let mut bytes = raw.to_vec();
    for edit in edits {
        bytes = match record.channel == CHANNEL {
            true => fhir::apply(&bytes, edit)?,
            false => hl7::apply(&bytes, edit)?,
        };
    }
    Ok(bytes)
}

/// Combines fixes into a repair, which is named after the first fix.
fn combine_fixes(fixes: Vec<Fix>) -> Option<Repair> {
    let (name, words, _) = fixes.first()?;
    let (name, words) = (*name, *words);
    Some(Repair { name, words, edits: fixes.into_iter().map(|(_, _, edit)| edit).collect() })
}
