//! Finds the quarantined items that are about a patient. They may be malformed in any way, so they
//! are read as text. An item is erased only if it is hers and nobody else's (LOSS-1); one that may
//! be hers is reported.

use std::collections::BTreeSet;

use actors_patient::State;
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, MessageDigest};
use schema_types::patient::Identifier;
use schema_wire::journal::{QuarantineRecord, RawMessage};
use serde::{Deserialize, Serialize};

use crate::fhir::linked::patients;
use crate::fhir::refuse::CHANNEL;
use crate::gateway::Gateway;
use crate::identity::Authorities;
use crate::limits::PAGE_ITEMS_MAX;
use crate::quarantine;

/// Length from which an identifier in an item is unlikely to be there by chance.
const DISTINCT_BYTES_MIN: usize = 4;

/// An item to erase.
#[derive(Serialize, Deserialize)]
pub(super) struct Item {
    pub(super) id: u64,
    /// Whether an item that is not hers has the same bytes.
    pub(super) keeps_bytes: bool,
}

#[derive(Default)]
pub(super) struct Found {
    pub(super) hers: Vec<Item>,
    /// The digests of those items.
    pub(super) digests: BTreeSet<[u8; 32]>,
    /// The ids of the items that may be hers, or that are about others too.
    pub(super) uncertain: Vec<String>,
}

enum Verdict {
    Hers,
    Uncertain,
    Other,
}

/// What identifies the patient.
struct Person<'a> {
    patient: &'a EntityId,
    identifiers: &'a [Identifier],
    /// In lower case; may be empty.
    family: String,
    authorities: &'a Authorities,
}

pub(super) async fn find(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    (patient, state): (&EntityId, &State),
) -> Result<Found, SubmitError> {
    let knowledge = gateway.registry.current(gateway).await?;
    let name = state.demographics.name.value.as_ref();
    let person = Person {
        patient,
        identifiers: &state.demographics.identifiers,
        family: name.map(|name| name.expose().family.to_lowercase()).unwrap_or_default(),
        authorities: &knowledge.authorities,
    };
    let (mut found, mut hers, mut kept) = (Found::default(), Vec::new(), BTreeSet::new());
    let mut after = None;
    loop {
        let (records, has_more) = quarantine::list(snapshot, after, PAGE_ITEMS_MAX).await?;
        for record in &records {
            let id = record.id.parse().unwrap_or_default();
            after = Some(id);
            let digest = match &record.raw {
                RawMessage::Archived { digest, .. } => *digest,
                RawMessage::Inline(bytes) => MessageDigest::of(bytes.expose()),
            };
            let verdict = match quarantine::is_of(gateway, record) {
                true => person.judge(gateway, snapshot, record).await?,
                false => Verdict::Other,
            };
            match verdict {
                Verdict::Hers => hers.push((id, digest.0)),
                Verdict::Uncertain => found.uncertain.push(record.id.clone()),
                Verdict::Other => {}
            }
            if !matches!(verdict, Verdict::Hers) {
                kept.insert(digest.0);
            }
        }
        if !has_more || records.is_empty() {
            break;
        }
    }
    for (id, digest) in hers {
        found.hers.push(Item { id, keeps_bytes: kept.contains(&digest) });
        found.digests.insert(digest);
    }
    Ok(found)
}

impl Person<'_> {
    async fn judge(
        &self,
        gateway: &Gateway,
        snapshot: &dyn Snapshot,
        record: &QuarantineRecord,
    ) -> Result<Verdict, SubmitError> {
        let raw = match quarantine::raw(snapshot, record).await {
            Ok(raw) => raw,
            Err(SubmitError::Damaged { .. }) => return Ok(Verdict::Uncertain),
            Err(error) => return Err(error),
        };
        // The content type has the path of the request.
        let text = format!("{}\n{}", String::from_utf8_lossy(&raw), record.content_type);
        let mut values = self.identifiers.iter().map(|one| one.value.expose());
        let has_number =
            values.any(|value| value.len() >= DISTINCT_BYTES_MIN && has_word(&text, value));
        let has_name = self.is_named_in(&text);
        let mut mentions = self.segments(&text);
        let is_hl7 = !mentions.is_empty();
        if !is_hl7 {
            mentions = self.references(&text);
        }
        let parsed = schema_budget::json::parse_unchecked(&raw).ok();
        if let Some(parsed) = parsed.filter(|_| has_number || mentions.contains(&true)) {
            // References in a bundle may be to its own entries, under any id.
            let patients = patients::of(gateway, snapshot, &parsed).await?;
            if !patients.known.is_empty() {
                mentions = patients.known.keys().map(|one| one == self.patient).collect();
                mentions.extend(patients.has_unknown.then_some(false));
                mentions.extend(self.references(&record.content_type));
            }
        }
        let is_conflict =
            matches!(record.code, ErrorCode::PatientMismatch | ErrorCode::PatientAmbiguous);
        // Tables and claim files list patients in ways that are not read here.
        let may_be_list = !is_hl7
            && (record.channel != CHANNEL || record.content_type.contains(crate::foreign::PATH))
            && !text.contains("<ClinicalDocument");
        let is_hers = match mentions.is_empty() {
            true => has_number && has_name,
            false => !mentions.contains(&false) && (has_name || !is_conflict),
        };
        Ok(if is_hers && !may_be_list {
            Verdict::Hers
        } else if mentions.contains(&true) || (has_number && (has_name || mentions.is_empty())) {
            Verdict::Uncertain
        } else {
            Verdict::Other
        })
    }

    fn is_named_in(&self, text: &str) -> bool {
        !self.family.is_empty() && has_word(&text.to_lowercase(), &self.family)
    }

    /// For each PID and MRG segment, whether it is hers.
    fn segments(&self, text: &str) -> Vec<bool> {
        let is_hers = |segment: &str, field: usize| {
            let identifiers = segment.split('|').skip(1).take(field).flat_map(|one| one.split('~'));
            let mut identifiers = identifiers.skip(usize::from(field > 1));
            identifiers.any(|identifier| {
                let mut components = identifier.split('^');
                let value = components.next().unwrap_or_default();
                let authority = components.nth(2).unwrap_or_default();
                self.identifiers.iter().filter(|own| own.value.expose() == value).any(|own| {
                    let mut names = authority.split('&').filter(|name| !name.is_empty());
                    (authority.is_empty() && own.system.is_empty())
                        || names.any(|name| self.authorities.are_same(&own.system, name))
                        || self.is_named_in(segment)
                })
            })
        };
        let judged = |segment: &str| match segment.get(..4)? {
            "PID|" => Some(is_hers(segment, 4)),
            "MRG|" => Some(is_hers(segment, 1)),
            _ => None,
        };
        text.split(['\r', '\n']).filter_map(judged).collect()
    }

    /// For each `Patient/id`, whether it is hers.
    fn references(&self, text: &str) -> Vec<bool> {
        let ids = text.split("Patient/").skip(1).filter_map(|rest| {
            let mut words =
                rest.split(|one: char| !one.is_ascii_alphanumeric() && !"-.".contains(one));
            words.next().filter(|id| !id.is_empty())
        });
        let is_hers = |id: &str| {
            id == self.patient.key() || self.identifiers.iter().any(|own| own.value.expose() == id)
        };
        ids.map(is_hers).collect()
    }
}

/// Whether a word occurs in a text, other than as a part of a longer one.
fn has_word(text: &str, word: &str) -> bool {
    let continues = |one: char| one.is_alphanumeric() || one == '-';
    text.match_indices(word).any(|(at, _)| {
        !text[..at].ends_with(continues) && !text[at + word.len()..].starts_with(continues)
    })
}
