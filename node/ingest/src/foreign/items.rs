//! Which stored resource a draft of a claim file, a document or a table is. The name of a draft
//! leads to a sequence of ids; the draft gets the one of the same item, or the first free one. An
//! item of another patient is never the same item, and one of a merged record stays in that record.

use std::collections::BTreeSet;

use actors_store::Snapshot;
use chrono::DateTime;
use schema_fhir::FhirError;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind};
use schema_x12::{ClaimMatch, answered_claim, payer_numbers, same_claim};
use serde_json::Value;

use super::known;
use crate::corrections::check_not_moved;
use crate::error::ApiError;
use crate::fhir::{derived, index, stored};
use crate::gateway::Gateway;
use crate::item_id;

/// The id of an item, and the record that has it if it is stored.
pub(super) type Located = (String, Option<EntityId>);

/// A stored item.
struct StoredItem {
    id: String,
    owner: EntityId,
    /// Null if it was deleted.
    body: Value,
}

/// The lookup for the drafts of one part.
pub(super) struct Items<'a> {
    pub(super) gateway: &'a Gateway,
    pub(super) snapshot: &'a dyn Snapshot,
    /// The records of the part's patients, and those merged with them.
    pub(super) records: Vec<EntityId>,
    /// The ids that drafts of the part have.
    pub(super) used: BTreeSet<String>,
    /// Whether the part is a document. Senders reuse the ids of entries for other events.
    pub(super) is_document: bool,
    /// When the document was written that this one replaces, as in its entries' tags.
    pub(super) replaced: Option<String>,
}

fn conflict(place: &str, reason: &str) -> ApiError {
    FhirError::new(ErrorCode::ItemConflict, place, reason).with_status(409).into()
}

/// The code of the subject matter of a resource.
fn code(resource: &Value) -> Option<&str> {
    let names = ["code", "vaccineCode", "medicationCodeableConcept"];
    names.iter().find_map(|name| resource[name]["coding"][0]["code"].as_str())
}

/// When a result, vaccination, dose, procedure or encounter took place.
fn event_time(resource: &Value) -> Option<&str> {
    let pointers = match resource["resourceType"].as_str()? {
        "Observation" | "DiagnosticReport" | "MedicationAdministration" => {
            ["/effectiveDateTime", "/effectivePeriod/start"]
        }
        "Procedure" => ["/performedDateTime", "/performedPeriod/start"],
        "Encounter" => ["/period/start", "/period/end"],
        "Immunization" => ["/occurrenceDateTime"; 2],
        "MedicationDispense" => ["/whenHandedOver"; 2],
        _ => return None,
    };
    pointers.iter().find_map(|pointer| resource.pointer(pointer)?.as_str())
}

/// Whether two entries with one id describe one event: a measurement at the same time, or anything
/// else on the same day. A panel without a time is identified by its members.
fn is_same_event(sent: &Value, stored: &Value) -> bool {
    let (one, other) = match (event_time(sent), event_time(stored)) {
        (Some(one), Some(other)) => (one, other),
        (None, None) => {
            return ["result", "hasMember"].iter().all(|name| {
                let lists = sent[name].as_array().zip(stored[name].as_array());
                lists.is_none_or(|(sent, stored)| sent.iter().any(|one| stored.contains(one)))
            });
        }
        (None, Some(_)) | (Some(_), None) => return false,
    };
    match [one, other].map(DateTime::parse_from_rfc3339) {
        [Ok(one), Ok(other)] if sent["resourceType"] == "Observation" => one == other,
        [Ok(one), Ok(other)] if one == other => true,
        _ => one.bytes().zip(other.bytes()).take("2000-01-01".len()).all(|(one, two)| one == two),
    }
}

impl Items<'_> {
    /// Notes that the part replaces the stored document with an id, if its draft says so.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub(super) async fn note_replaced(&mut self, id: &str, draft: &Value) -> Result<(), ApiError> {
        let mut relations = draft["relatesTo"].as_array().into_iter().flatten();
        if relations.any(|one| one["code"] == "replaces") {
            let stored = self.read("Composition", id.to_owned()).await?;
            self.replaced = stored.and_then(|one| known::tag(&one.body).map(str::to_owned));
        }
        Ok(())
    }

    /// The stored entry that an entry of a document updates: the same event; else one that is only
    /// planned, has no time yet, or was written by the replaced document.
    fn entry(&self, stored: &[StoredItem], entry: &Value) -> Option<usize> {
        let is_open = |one: &Value| {
            one.is_null()
                || event_time(one).is_none() && event_time(entry).is_some()
                || ["planned", "preparation"].iter().any(|status| one["status"] == *status)
                || self.replaced.is_some() && known::tag(one) == self.replaced.as_deref()
        };
        let same =
            stored.iter().position(|one| !one.body.is_null() && is_same_event(entry, &one.body));
        same.or_else(|| stored.iter().position(|one| is_open(&one.body)))
    }

    /// The item that a draft describes. `first` is the id derived from its name, and the references
    /// of `resource` are resolved.
    ///
    /// # Errors
    /// `MED-PAT-010` when several claims fit or no id is free; or why the store cannot be read.
    pub(super) async fn locate(
        &self,
        (resource_type, first): (&str, &str),
        (resource, place): (&Value, &str),
    ) -> Result<Located, ApiError> {
        let (mut stored, free) = self.sequence(resource_type, first).await?;
        let is_foreign = |one: &mut StoredItem| !self.has_same_patient(one, resource);
        let foreign: Vec<String> = stored.extract_if(.., is_foreign).map(|one| one.id).collect();
        let same = match resource_type {
            "Claim" => self.claim(&stored, (resource, place)).await?,
            "ClaimResponse" => stored.iter().position(|one| {
                one.body.is_null()
                    || one.body["request"]["reference"] == resource["request"]["reference"]
            }),
            _ if self.is_document => self.entry(&stored, resource),
            _ => (!stored.is_empty()).then_some(0),
        };
        let same = match same {
            Some(at) => Some(stored.swap_remove(at)),
            None => self.in_merged_record(resource_type, resource).await?,
        };
        for id in foreign.iter().filter(|_| same.is_none()) {
            for record in &self.records {
                check_not_moved(self.snapshot, record, (resource_type, id)).await?;
            }
        }
        match (same, free) {
            (Some(same), _) => Ok((same.id, Some(same.owner))),
            (None, Some(id)) => Ok((id, None)),
            (None, None) => Err(conflict(place, item_id::TOO_MANY)),
        }
    }

    /// The id of the claim that a response refers to; `first` if no claim has its number yet.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub(super) async fn answered(&self, first: &str, response: &Value) -> Result<String, ApiError> {
        let (stored, _) = self.sequence("Claim", first).await?;
        let claims: Vec<&Value> = stored.iter().map(|one| &one.body).collect();
        Ok(answered_claim(response, &claims).map_or(first, |at| &stored[at].id).to_owned())
    }

    /// The id of a resource of another file that a draft refers to: the one of this patient.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub(super) async fn referred(
        &self,
        resource_type: &str,
        first: &str,
    ) -> Result<String, ApiError> {
        let (stored, free) = self.sequence(resource_type, first).await?;
        let is_ours = |one: &StoredItem| {
            self.records.is_empty()
                || one.owner.kind() != EntityKind::Patient
                || self.records.contains(&one.owner)
        };
        let ours = stored.into_iter().find(is_ours).map(|one| one.id);
        Ok(ours.or(free).unwrap_or_else(|| first.to_owned()))
    }

    fn has_same_patient(&self, stored: &StoredItem, resource: &Value) -> bool {
        if stored.owner.kind() != EntityKind::Patient {
            return true;
        }
        if !self.records.is_empty() {
            return self.records.contains(&stored.owner);
        }
        // The part describes no patient; its resources may refer to one by identifier.
        let subjects = ["subject", "patient", "beneficiary"];
        subjects.iter().all(|name| stored.body[name]["identifier"] == resource[name]["identifier"])
    }

    /// The items under a name, and the first free id.
    async fn sequence(
        &self,
        resource_type: &str,
        first: &str,
    ) -> Result<(Vec<StoredItem>, Option<String>), ApiError> {
        let mut stored = Vec::new();
        for id in item_id::sequence(first) {
            let tenant = &self.gateway.tenant;
            if index::owner(self.snapshot, tenant, resource_type, &id).await?.is_none() {
                return Ok((stored, Some(id)));
            }
            // The id of an erased item stays in use, or the items after it would not be found.
            stored.extend(self.read(resource_type, id).await?);
        }
        Ok((stored, None))
    }

    async fn read(&self, resource_type: &str, id: String) -> Result<Option<StoredItem>, ApiError> {
        let latest = index::newest(self.snapshot, &self.gateway.tenant, resource_type, &id).await?;
        Ok(latest.map(|(owner, latest)| StoredItem {
            id,
            owner: owner.entity,
            body: stored::json(&latest).unwrap_or_default(),
        }))
    }

    /// The resources of the patient that have an identifier value.
    async fn numbered(
        &self,
        resource_type: &str,
        value: &str,
    ) -> Result<Vec<StoredItem>, ApiError> {
        let mut found: Vec<StoredItem> = Vec::new();
        for record in &self.records {
            for id in derived::numbered(self.gateway, record, (resource_type, value)).await? {
                let item = self.read(resource_type, id).await?;
                found.extend(item.filter(|item| item.owner == *record));
            }
        }
        Ok(found)
    }

    async fn claim(
        &self,
        stored: &[StoredItem],
        (claim, place): (&Value, &str),
    ) -> Result<Option<usize>, ApiError> {
        let mut answered = Vec::new();
        for number in payer_numbers(claim).into_iter().filter(|_| !stored.is_empty()) {
            for (resource_type, link) in
                [("ExplanationOfBenefit", "claim"), ("ClaimResponse", "request")]
            {
                for response in self.numbered(resource_type, number).await? {
                    let reference = response.body[link]["reference"].as_str();
                    let id = reference.and_then(|text| text.strip_prefix("Claim/"));
                    let is_meant = payer_numbers(&response.body).contains(&number);
                    if let Some(id) = id.filter(|_| is_meant) {
                        answered.extend(self.read("Claim", id.to_owned()).await?.map(|one| one.id));
                    }
                }
            }
        }
        let claims: Vec<&Value> = stored.iter().map(|one| &one.body).collect();
        match same_claim(claim, &claims, &answered) {
            ClaimMatch::New => Ok(None),
            ClaimMatch::Same(at) => Ok(Some(at)),
            ClaimMatch::Ambiguous => {
                let reason = "several claims have this number (CLM01), and neither the payer claim \
                              control number (REF*F8) nor the service dates select one";
                Err(conflict(place, reason))
            }
        }
    }

    /// The item with the same identifier and code after a merge: names of drafts contain the number
    /// of the patient, which the merge has changed.
    async fn in_merged_record(
        &self,
        resource_type: &str,
        resource: &Value,
    ) -> Result<Option<StoredItem>, ApiError> {
        let identifier = index::identifiers(resource).into_iter().next();
        // The names of billing resources contain no patient number.
        let is_searched = self.records.len() > 1
            && !["Claim", "ClaimResponse", "ExplanationOfBenefit"].contains(&resource_type);
        let Some(identifier) = identifier.filter(|_| is_searched) else { return Ok(None) };
        let mut same = self.numbered(resource_type, identifier.1).await?;
        same.retain(|one| {
            let when = ["effectiveDateTime", "occurrenceDateTime", "performedDateTime"];
            !self.used.contains(&one.id)
                && index::identifiers(&one.body).contains(&identifier)
                && code(&one.body) == code(resource)
                && (!self.is_document || is_same_event(resource, &one.body))
                && when.iter().all(|name| one.body[name] == resource[name])
        });
        Ok(same.pop().filter(|_| same.is_empty()))
    }
}
