//! Finds the quarantined items that are about a patient. An item is erased only if the identity
//! decision says that it is hers and nobody else's (LOSS-1). One whose text has her number, or her
//! name and birth date, is reported.

use std::collections::BTreeSet;

use actors_patient::State;
use actors_patient::matching::person;
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use schema_types::ids::{EntityId, MessageDigest};
use schema_types::patient::Identifier;
use schema_wire::journal::{QuarantineRecord, RawMessage};
use serde::{Deserialize, Serialize};

use super::subject::{self, Content};
use crate::gateway::Gateway;
use crate::identity::Authorities;
use crate::limits::PAGE_ITEMS_MAX;
use crate::{hl7, quarantine};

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
    /// Her current and former family names, in lower case.
    families: Vec<String>,
    /// Her birth dates with and without hyphens; her given names if she has no birth date.
    confirmations: Vec<String>,
    authorities: &'a Authorities,
}

pub(super) async fn find(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    (patient, state): (&EntityId, &State),
) -> Result<Found, SubmitError> {
    let knowledge = gateway.registry.current(gateway).await?;
    let person = Person::new((patient, state), &knowledge.authorities);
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

impl<'a> Person<'a> {
    fn new((patient, state): (&'a EntityId, &'a State), authorities: &'a Authorities) -> Self {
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
        let parsed = match record.content_type == hl7::CONTENT_TYPE {
            true => Box::pin(hl7::text_of(gateway, &raw)).await,
            false => None,
        };
        let body = parsed.unwrap_or_else(|| String::from_utf8_lossy(&raw).into_owned());
        // The content type has the path of the request.
        let text = format!("{body}\n{}", record.content_type);
        let numbers = self.identifiers.iter().map(|one| one.value.expose());
        let longest = numbers.filter(|value| has_word(&text, value)).map(String::len).max();
        let has_name = self.is_named_in(&text);
        if longest.is_none() && !has_name && !has_word(&text, self.patient.key()) {
            return Ok(Verdict::Other);
        }
        let content = Content { record, raw: &raw, text: &body };
        if Box::pin(subject::is_only_about((gateway, snapshot), content, self.patient)).await? {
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

    /// For each PID and MRG segment, whether it has one of her numbers.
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

    /// Whether a `Patient/id` has her key or one of her numbers.
    fn is_referenced_in(&self, text: &str) -> bool {
        subject::referenced_ids(text).into_iter().any(|id| {
            id == self.patient.key() || self.identifiers.iter().any(|own| own.value.expose() == id)
        })
    }
}

/// Whether a word occurs in a text, other than as a part of a longer one.
fn has_word(text: &str, word: &str) -> bool {
    let continues = |one: char| one.is_alphanumeric() || one == '-';
    text.match_indices(word).any(|(at, _)| {
        !text[..at].ends_with(continues) && !text[at + word.len()..].starts_with(continues)
    })
}
