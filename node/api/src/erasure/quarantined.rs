//! Finds the quarantined items that are about a patient. An item is erased only if patient
//! identification attributes it to this patient alone (LOSS-1). Other items are reported if their
//! text contains the patient's identifier, or the patient's name and birth date.

use std::collections::BTreeSet;

use actors_patient::State;
use actors_patient::matching::person;
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use node_gateway::context::Gateway;
use node_gateway::identity::{self, Authorities};
use node_gateway::limits::PAGE_ITEMS_MAX;
use node_gateway::quarantine;
use node_hl7::message;
use schema_types::ids::{EntityId, MessageDigest};
use schema_types::patient::Identifier;
use schema_wire::journal::{QuarantineRecord, RawMessage};
use serde::{Deserialize, Serialize};

use super::subject::{self, Content};

/// Minimum length at which an identifier is unlikely to occur in an item by chance.
const DISTINCT_BYTES_MIN: usize = 4;

/// An item to erase.
#[derive(Serialize, Deserialize)]
pub(super) struct Item {
    pub(super) id: u64,
    /// Whether the stored message bytes must be retained, because they are shared with a
    /// quarantined item that does not belong to the patient.
    pub(super) keeps_bytes: bool,
}

#[derive(Default)]
pub(super) struct Found {
    pub(super) hers: Vec<Item>,
    /// The digests of the patient's items.
    pub(super) digests: BTreeSet<[u8; 32]>,
    /// The IDs of the items that may belong to the patient, or that are also about other people.
    pub(super) uncertain: Vec<String>,
}

enum Verdict {
    Hers,
    Uncertain,
    Other,
}

/// The data that identifies the patient.
struct Person<'a> {
    patient: &'a EntityId,
    identifiers: &'a [Identifier],
    /// The current and former family names, in lower case.
    families: Vec<String>,
    /// The values that confirm a match on the family name: the birth dates, with and without
    /// hyphens, or the first given name if there is no birth date.
    confirmations: Vec<String>,
    authorities: &'a Authorities,
}

pub(super) async fn find(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    patient: &EntityId,
    state: &State,
) -> Result<Found, SubmitError> {
    let knowledge = identity::knowledge(gateway).await?;
    let person = Person::new(patient, state, &knowledge.authorities);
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
            let verdict = match quarantine::belongs_to_tenant(gateway, record) {
                true => person.classify_item(gateway, snapshot, record).await?,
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

impl<'a> Person<'a> {
    fn new(patient: &'a EntityId, state: &'a State, authorities: &'a Authorities) -> Self {
        let known = person(&state.demographics);
        let former = known.other_names.iter().map(|name| &name.expose().family);
        let families = former.chain([known.family.expose()]).filter(|name| !name.is_empty());
        let families = families.map(|name| name.to_lowercase()).collect();
        let dates = known.other_birth_dates.iter().chain([&known.birth_date]);
        let dates = dates.flat_map(|date| [date.expose().clone(), date.expose().replace('-', "")]);
        let mut confirmations: Vec<String> = dates.filter(|date| !date.is_empty()).collect();
        if confirmations.is_empty() {
            confirmations.extend(known.given.first().map(|name| name.expose().to_lowercase()));
        }
        let identifiers = &state.demographics.identifiers;
        Self { patient, identifiers, families, confirmations, authorities }
    }

    async fn classify_item(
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
        let parsed = match record.content_type == message::CONTENT_TYPE {
            true => Box::pin(message::text_of(gateway, &raw)).await,
            false => None,
        };
        let body = parsed.unwrap_or_else(|| String::from_utf8_lossy(&raw).into_owned());
        // Search `content_type` too: it includes the request path, which may name the patient.
        let text = format!("{body}\n{}", record.content_type);
        let numbers = self.identifiers.iter().map(|one| one.value.expose());
        let longest = numbers.filter(|value| has_word(&text, value)).map(String::len).max();
        let has_name = self.is_named_in(&text);
        if longest.is_none() && !has_name && !has_word(&text, self.patient.key()) {
            return Ok(Verdict::Other);
        }
        let content = Content { record, raw: &raw, text: &body };
        if Box::pin(subject::is_only_about(gateway, snapshot, content, self.patient)).await? {
            return Ok(Verdict::Hers);
        }
        let (segments, lowercase) = (self.segments(&text), text.to_lowercase());
        let has_number = longest.is_some_and(|length| length >= DISTINCT_BYTES_MIN);
        let may_be_hers = segments.contains(&true)
            || self.is_referenced_in(&text)
            || (has_number && (has_name || segments.is_empty()))
            || (has_name && self.confirmations.iter().any(|one| lowercase.contains(one)));
        Ok(if may_be_hers { Verdict::Uncertain } else { Verdict::Other })
    }

    fn is_named_in(&self, text: &str) -> bool {
        let text = text.to_lowercase();
        self.families.iter().any(|family| has_word(&text, family))
    }

    /// Returns, for each PID and MRG segment, whether it contains one of the patient's identifiers.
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
        let classify = |segment: &str| match segment.get(..4)? {
            "PID|" => Some(is_hers(segment, 4)),
            "MRG|" => Some(is_hers(segment, 1)),
            _ => None,
        };
        text.split(['\r', '\n']).filter_map(classify).collect()
    }

    /// Returns whether a `Patient/id` reference contains the patient's record key or one of the
    /// patient's identifiers.
    fn is_referenced_in(&self, text: &str) -> bool {
        subject::referenced_ids(text).into_iter().any(|id| {
            id == self.patient.key() || self.identifiers.iter().any(|own| own.value.expose() == id)
        })
    }
}

/// Returns whether a text contains a word, other than as part of a longer word.
fn has_word(text: &str, word: &str) -> bool {
    let continues = |one: char| one.is_alphanumeric() || one == '-';
    text.match_indices(word).any(|(at, _)| {
        !text[..at].ends_with(continues) && !text[at + word.len()..].starts_with(continues)
    })
}
