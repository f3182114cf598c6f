//! Corrections of misfiled data (PAT-15): the command, and queries over the corrections that a
//! record has stored.

use actors_core::search_index::tie_breaker;
use schema_types::clinical::{Movement, Observation, ObservationValue, ResourceKey};
use schema_types::ids::{EncounterId, MessageDigest};
use schema_types::patient::{
    CorrectedItem, Correction, CorrectionKind, ItemChange, RecordIdentity,
};
use schema_types::privacy::AccessMarks;
use serde::{Deserialize, Serialize};

use crate::event::Event;
use crate::resource_write::ResourceWrite;

const OBSERVATION: &str = "Observation";
/// The prefix of `meta.source` in resources derived from HL7 v2 messages.
pub const HL7_SOURCE: &str = "urn:medulla:source:";
/// The resource types in which several resources commonly share one business identifier, so that
/// the identifier cannot serve as a fingerprint.
const SHARED_NUMBERS: [&str; 4] = ["Claim", "ClaimResponse", "Coverage", "ExplanationOfBenefit"];

/// The changes that a correction makes to one record. If a correction affects two records, the
/// commands for both are committed in one atomic group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CorrectionCommand {
    /// The correction to store. The patient entity sets its user, time and sequence number.
    pub correction: Correction,
    /// The journal sequence number that the correction was planned against. If a later event
    /// exists, the command is rejected as a version conflict.
    pub sequence: u64,
    /// The observations to remove from the record.
    pub withdrawn: Vec<Observation>,
    /// The deletions of the resources to remove from the record.
    pub deletions: Vec<ResourceWrite>,
    /// The replacement demographics and identifiers, if any.
    pub identity: Option<RecordIdentity>,
    /// The ADT events to add to the record.
    pub movements: Vec<(EncounterId, Movement)>,
    /// The resources to add to the record, or whose content is replaced.
    pub writes: Vec<ResourceWrite>,
    /// The observations to add to the record that did not arrive as FHIR resources.
    pub observations: Vec<Observation>,
    /// The security labels of the added observations and encounters.
    pub marks: Vec<(ResourceKey, AccessMarks)>,
}

/// Returns the audit operation name of a correction. Policies treat all corrections as one action.
#[must_use]
pub fn operation(kind: CorrectionKind) -> String {
    format!("{}-{}", actors_core::CORRECT, kind.label())
}

/// Returns the fingerprint of a resource, from the digest of its content as sent. Fingerprints
/// recognise removed data that is resent under another id.
#[must_use]
pub fn resource_fingerprint(digest: &MessageDigest) -> u64 {
    digest.0.first_chunk().copied().map_or(0, u64::from_be_bytes)
}

/// The elements of a resource that [`identity_fingerprint`] reads.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Identification {
    identifier: Vec<BusinessIdentifier>,
    master_identifier: Option<BusinessIdentifier>,
    meta: Meta,
}

#[derive(Deserialize)]
struct BusinessIdentifier {
    system: Option<String>,
    value: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Meta {
    source: String,
}

/// Returns a fingerprint that is stable when a resource is amended or reformatted. It is based on
/// the business identifier and code or, failing that, the measured values. Returns `None` if the
/// resource has neither, or comes from HL7 v2, whose items are recognised by id.
#[must_use]
pub fn identity_fingerprint(write: &ResourceWrite) -> Option<u64> {
    let resource: Identification = serde_json::from_slice(write.body.expose()).ok()?;
    let resource_type = write.key.resource_type.as_str();
    if resource.meta.source.starts_with(HL7_SOURCE) || SHARED_NUMBERS.contains(&resource_type) {
        return None;
    }
    let identifiers = resource.identifier.into_iter().filter_map(|one| one.system.zip(one.value));
    let master = resource.master_identifier.and_then(|one| one.system.zip(one.value));
    if let Some((system, value)) = master.or_else(|| identifiers.min()) {
        let code = write.facts.codes.first().map_or("", |code| code.code.as_str());
        return Some(tie_breaker(&format!("{resource_type}\n{system}\n{value}\n{code}")));
    }
    // Skip values without a specified time: they are dated on arrival, so their fingerprint is not
    // stable.
    let values = write.observations.iter().filter(|_| write.facts.date.is_some());
    values.map(observation_fingerprint).reduce(u64::wrapping_add)
}

/// Returns the fingerprint of an observation's code, time and value.
#[must_use]
pub fn observation_fingerprint(observation: &Observation) -> u64 {
    let value = match &observation.value {
        ObservationValue::Quantity(quantity) => format!("{} {}", quantity.value, quantity.unit),
        ObservationValue::Coded(code) => format!("{} {}", code.code, code.display),
        ObservationValue::Text(text) => text.expose().clone(),
        ObservationValue::Sampled { data, .. } => data.clone(),
        ObservationValue::Absent(reason) => reason.clone(),
    };
    let (code, at) = (&observation.code, observation.effective_at.unix_micros());
    tie_breaker(&format!("{}\n{}\n{at}\n{value}", code.code, code.display))
}

/// Returns the latest correction of a resource, and the resource's entry in that correction.
#[must_use]
pub fn latest<'a>(
    corrections: &'a [Correction],
    (resource_type, id): (&str, &str),
) -> Option<(&'a Correction, &'a CorrectedItem)> {
    corrections.iter().rev().find_map(|one| Some((one, one.item(resource_type, id)?)))
}

/// Returns the correction that removed a resource, if the removal is still in effect.
#[must_use]
pub fn removed_by<'a>(corrections: &'a [Correction], key: (&str, &str)) -> Option<&'a Correction> {
    let (correction, item) = latest(corrections, key)?;
    (item.change == ItemChange::Removed).then_some(correction)
}

/// Returns the error message for a resend of data that a correction has removed. It contains no
/// patient data (PHI-1).
#[must_use]
pub fn resend_reason(correction: &Correction) -> String {
    format!("correction {} removed this item from the record as misfiled", correction.id)
}

/// Like [`removed_by`], but looks the resource up by its content fingerprint instead of its id.
pub(crate) fn content_removed_by(
    corrections: &[Correction],
    fingerprint: u64,
) -> Option<&Correction> {
    let items = corrections.iter().flat_map(|correction| &correction.items);
    items
        .filter(|item| item.fingerprint == fingerprint)
        .find_map(|item| removed_by(corrections, (&item.key.resource_type, &item.key.id)))
}

/// Returns whether a source message's data was moved to another record by a split (a correction
/// that separates two people's data) that has not been reverted.
#[must_use]
pub fn is_split_off(corrections: &[Correction], message: &MessageDigest) -> bool {
    let latest = corrections.iter().rfind(|correction| correction.has_message(message));
    latest.is_some_and(|one| one.is_source == (one.kind == CorrectionKind::Split))
}

/// Returns whether a later correction superseded an event, in which case timelines omit it.
/// `message` is the source message of the event's journal row.
#[must_use]
pub fn is_superseded(
    corrections: &[Correction],
    sequence: u64,
    message: Option<&MessageDigest>,
    event: &Event,
) -> bool {
    let mut later = corrections.iter().filter(|correction| correction.sequence > sequence);
    if let Event::MovementRecorded { encounter, movement } = event {
        return later.any(|one| one.removes_movement(encounter, &movement.provenance));
    }
    if let Event::DemographicsStated { .. } = event {
        return message.is_some_and(|message| is_split_off(corrections, message));
    }
    let (resource_type, id) = if let Event::ObservationRecorded { observation, .. } = event {
        (OBSERVATION, observation.id.as_str())
    } else if let Event::ResourceStored { meta } = event {
        (meta.key.resource_type.as_str(), meta.key.id.as_str())
    } else {
        return false;
    };
    // The id of a component is its observation's id with a suffix.
    let parent = id.rsplit_once(".c").filter(|_| resource_type == OBSERVATION);
    let ids = [Some(id), parent.map(|(parent, _)| parent)];
    later.any(|one| ids.iter().flatten().any(|id| one.item(resource_type, id).is_some()))
}
