//! Corrections of misfiled data (PAT-15): the command, and queries over the corrections that a
//! record has stored.

use actors_core::found::tie;
use schema_types::clinical::{Movement, Observation, ObservationValue, ResourceKey};
use schema_types::ids::{EncounterId, MessageDigest};
use schema_types::patient::{
    CorrectedItem, Correction, CorrectionKind, ItemChange, RecordIdentity,
};
use schema_types::privacy::AccessMarks;
use serde::{Deserialize, Serialize};

use crate::command::ResourceWrite;
use crate::event::Event;

const OBSERVATION: &str = "Observation";
/// The start of `meta.source` in the resources that are derived from HL7 v2 messages.
pub const HL7_SOURCE: &str = "urn:medulla:source:";
/// The types whose identifiers are commonly shared by different items.
const SHARED_NUMBERS: [&str; 4] = ["Claim", "ClaimResponse", "Coverage", "ExplanationOfBenefit"];

/// One record's part of a correction. Both parts are committed in one atomic group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CorrectionCommand {
    /// The entry to store. The patient sets its user, time and sequence number.
    pub correction: Correction,
    /// The journal sequence number that the plan is based on. After a later event the command is
    /// rejected as a version conflict.
    pub sequence: u64,
    /// Observations that leave the record.
    pub withdrawn: Vec<Observation>,
    /// Deletions of the resources that leave the record.
    pub deletions: Vec<ResourceWrite>,
    /// Replaces the demographics and identifiers.
    pub identity: Option<RecordIdentity>,
    /// Movements that the record gains.
    pub movements: Vec<(EncounterId, Movement)>,
    /// Resources that the record gains, or whose content is replaced.
    pub writes: Vec<ResourceWrite>,
    /// Observations that the record gains and that did not arrive as FHIR resources.
    pub observations: Vec<Observation>,
    /// Security labels of the observations and encounters that the record gains.
    pub marks: Vec<(ResourceKey, AccessMarks)>,
}

/// The operation of a correction in the audit log. Policies know all of them as one action.
#[must_use]
pub fn operation(kind: CorrectionKind) -> String {
    format!("{}-{}", actors_core::CORRECT, kind.label())
}

/// The fingerprint of a resource, from the digest of its content as it was sent.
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

/// A fingerprint that stays the same when a resource is amended or written differently: that of its
/// business identifier and code, or else of its measured values. `None` if it has neither, or comes
/// from HL7 v2, whose items are recognised by their ids.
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
        return Some(tie(&format!("{resource_type}\n{system}\n{value}\n{code}")));
    }
    // Values without a stated time have the time of their arrival.
    let values = write.observations.iter().filter(|_| write.facts.date.is_some());
    values.map(observation_fingerprint).reduce(u64::wrapping_add)
}

/// The fingerprint of an observation: its code, time and value.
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
    tie(&format!("{}\n{}\n{at}\n{value}", code.code, code.display))
}

/// The latest correction of a resource, with its entry.
#[must_use]
pub fn latest<'a>(
    corrections: &'a [Correction],
    (resource_type, id): (&str, &str),
) -> Option<(&'a Correction, &'a CorrectedItem)> {
    corrections.iter().rev().find_map(|one| Some((one, one.item(resource_type, id)?)))
}

/// The correction that removed a resource, if the record still rejects it.
#[must_use]
pub fn removed_by<'a>(corrections: &'a [Correction], key: (&str, &str)) -> Option<&'a Correction> {
    let (correction, item) = latest(corrections, key)?;
    (item.change == ItemChange::Removed).then_some(correction)
}

/// The reason for rejecting an item that a correction has removed. It has no patient data (PHI-1).
#[must_use]
pub fn resend_reason(correction: &Correction) -> String {
    format!("correction {} removed this item from the record as misfiled", correction.id)
}

/// Like [`removed_by`], for content under any id.
pub(crate) fn content_removed_by(
    corrections: &[Correction],
    fingerprint: u64,
) -> Option<&Correction> {
    let items = corrections.iter().flat_map(|correction| &correction.items);
    items
        .filter(|item| item.fingerprint == fingerprint)
        .find_map(|item| removed_by(corrections, (&item.key.resource_type, &item.key.id)))
}

/// Whether a source message was split off from the record, and the split has not been reverted.
#[must_use]
pub fn is_split_off(corrections: &[Correction], message: &MessageDigest) -> bool {
    let latest = corrections.iter().rfind(|correction| correction.has_message(message));
    latest.is_some_and(|one| one.is_source == (one.kind == CorrectionKind::Split))
}

/// Whether a later correction superseded an event, so that timelines omit it. `message` is the
/// source message of the event's journal row.
#[must_use]
pub fn is_superseded(
    corrections: &[Correction],
    (sequence, message): (u64, Option<&MessageDigest>),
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
    // The components of an observation have its id with a suffix.
    let parent = id.rsplit_once(".c").filter(|_| resource_type == OBSERVATION);
    let ids = [Some(id), parent.map(|(parent, _)| parent)];
    later.any(|one| ids.iter().flatten().any(|id| one.item(resource_type, id).is_some()))
}
