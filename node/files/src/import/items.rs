//! Matches a resource converted from a claim file, document or table (a `Draft`) to a stored
//! resource, here called an item. A draft's name is the sender's identifier for it, such as a claim
//! number. Senders reuse these, so each name maps to a sequence of candidate ids. The draft gets
//! the id of the stored item that it describes, or else the first free id. Another patient's item
//! never matches, and an item in a merged record stays in that record.

use std::collections::BTreeSet;

use actors_store::Snapshot;
use chrono::DateTime;
use node_gateway::context::Gateway;
use node_gateway::corrected_items::check_not_moved;
use node_gateway::error::ApiError;
use node_gateway::{item_id, resource_index};
use node_repository::stored;
use node_repository::write::derived;
use schema_fhir::FhirError;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind};
use schema_x12::{ClaimMatch, match_claim, match_response_to_claim, payer_numbers};
use serde_json::Value;

use super::existing;

/// The id of an item, and its owning record if it is already stored.
pub(super) type Located = (String, Option<EntityId>);

/// A stored item.
struct StoredItem {
    id: String,
    owner: EntityId,
    /// The resource, or null if it was deleted.
    body: Value,
}

/// Looks up stored items for the drafts of one `Part`: a section of a file that is stored as one
/// transaction.
pub(super) struct Items<'a> {
    pub(super) gateway: &'a Gateway,
    pub(super) snapshot: &'a dyn Snapshot,
    /// The records of the part's patients, and those merged with them.
    pub(super) records: Vec<EntityId>,
    /// The ids already assigned to drafts of this part.
    pub(super) used: BTreeSet<String>,
    /// Whether the part is a document. Senders reuse the ids of document entries for other events.
    pub(super) is_document: bool,
    /// If this document replaces another, the time at which the replaced document was written, in
    /// the format of the `STATED_AT` tags on its entries.
    pub(super) replaced: Option<String>,
}

fn conflict(place: &str, reason: &str) -> ApiError {
    FhirError::new(ErrorCode::ItemConflict, place, reason).with_status(409).into()
}

/// Returns the main code of a resource.
fn code(resource: &Value) -> Option<&str> {
    let names = ["code", "vaccineCode", "medicationCodeableConcept"];
    names.iter().find_map(|name| resource[name]["coding"][0]["code"].as_str())
}

/// Returns the time of a result, vaccination, dose, procedure or encounter.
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

/// Returns whether two entries with the same id describe the same event: a measurement at the same
/// time, or anything else on the same day. A panel without a time is identified by its members.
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
    /// Records that this part replaces the stored document `id`, if the draft has a `replaces`
    /// relation.
    ///
    /// # Errors
    /// Fails if the store cannot be read.
    pub(super) async fn record_replaced_document(
        &mut self,
        id: &str,
        draft: &Value,
    ) -> Result<(), ApiError> {
        let mut relations = draft["relatesTo"].as_array().into_iter().flatten();
        if relations.any(|one| one["code"] == "replaces") {
            let stored = self.read("Composition", id.to_owned()).await?;
            self.replaced =
                stored.and_then(|one| existing::stated_at_tag(&one.body).map(str::to_owned));
        }
        Ok(())
    }

    /// Selects the stored entry that a document entry updates. Prefers the same event; otherwise
    /// selects an entry that is only planned, has no time yet, or came from the replaced document.
    fn entry(&self, stored: &[StoredItem], entry: &Value) -> Option<usize> {
        let is_open = |one: &Value| {
            one.is_null()
                || event_time(one).is_none() && event_time(entry).is_some()
                || ["planned", "preparation"].iter().any(|status| one["status"] == *status)
                || self.replaced.is_some()
                    && existing::stated_at_tag(one) == self.replaced.as_deref()
        };
        let same =
            stored.iter().position(|one| !one.body.is_null() && is_same_event(entry, &one.body));
        same.or_else(|| stored.iter().position(|one| is_open(&one.body)))
    }

    /// Finds the item that a draft describes. `first` is the id derived from the draft's name. The
    /// references in `resource` must already be resolved.
    ///
    /// # Errors
    /// Returns `MED-PAT-010` if several claims match or no id is free. Also fails if the store
    /// cannot be read.
    pub(super) async fn locate(
        &self,
        resource_type: &str,
        first: &str,
        resource: &Value,
        place: &str,
    ) -> Result<Located, ApiError> {
        let (mut stored, free) = self.sequence(resource_type, first).await?;
        let is_foreign = |one: &mut StoredItem| !self.has_same_patient(one, resource);
        let foreign: Vec<String> = stored.extract_if(.., is_foreign).map(|one| one.id).collect();
        let same = match resource_type {
            "Claim" => self.claim(&stored, resource, place).await?,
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

    /// Returns the id of the claim that a response refers to, or `first` if no claim has that
    /// number yet.
    ///
    /// # Errors
    /// Fails if the store cannot be read.
    pub(super) async fn claim_id_for_response(
        &self,
        first: &str,
        response: &Value,
    ) -> Result<String, ApiError> {
        let (stored, _) = self.sequence("Claim", first).await?;
        let claims: Vec<&Value> = stored.iter().map(|one| &one.body).collect();
        Ok(match_response_to_claim(response, &claims).map_or(first, |at| &stored[at].id).to_owned())
    }

    /// Returns the id of a resource from another file that a draft refers to, choosing the one that
    /// belongs to this patient.
    ///
    /// # Errors
    /// Fails if the store cannot be read.
    pub(super) async fn resolve_external_id(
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

    /// Returns the stored items in the id sequence that starts at `first`, and the first free id.
    async fn sequence(
        &self,
        resource_type: &str,
        first: &str,
    ) -> Result<(Vec<StoredItem>, Option<String>), ApiError> {
        let mut stored = Vec::new();
        for id in item_id::sequence(first) {
            let tenant = &self.gateway.tenant;
            if resource_index::owner(self.snapshot, tenant, resource_type, &id).await?.is_none() {
                return Ok((stored, Some(id)));
            }
            // The id of an erased item remains in use; otherwise later items in the sequence would
            // not be found.
            stored.extend(self.read(resource_type, id).await?);
        }
        Ok((stored, None))
    }

    async fn read(&self, resource_type: &str, id: String) -> Result<Option<StoredItem>, ApiError> {
        let latest =
            resource_index::newest(self.snapshot, &self.gateway.tenant, resource_type, &id).await?;
        Ok(latest.map(|(owner, latest)| StoredItem {
            id,
            owner: owner.entity,
            body: stored::json(&latest).unwrap_or_default(),
        }))
    }

    /// Returns the patient's resources that have an identifier with the given value.
    async fn items_with_identifier(
        &self,
        resource_type: &str,
        value: &str,
    ) -> Result<Vec<StoredItem>, ApiError> {
        let mut found: Vec<StoredItem> = Vec::new();
        for record in &self.records {
            for id in derived::find_by_identifier_value(self.gateway, record, resource_type, value)
                .await?
            {
                let item = self.read(resource_type, id).await?;
                found.extend(item.filter(|item| item.owner == *record));
            }
        }
        Ok(found)
    }

    async fn claim(
        &self,
        stored: &[StoredItem],
        claim: &Value,
        place: &str,
    ) -> Result<Option<usize>, ApiError> {
        let mut answered = Vec::new();
        for number in payer_numbers(claim).into_iter().filter(|_| !stored.is_empty()) {
            for (resource_type, link) in
                [("ExplanationOfBenefit", "claim"), ("ClaimResponse", "request")]
            {
                for response in self.items_with_identifier(resource_type, number).await? {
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
        match match_claim(claim, &claims, &answered) {
            ClaimMatch::New => Ok(None),
            ClaimMatch::Same(at) => Ok(Some(at)),
            ClaimMatch::Ambiguous => {
                let reason = "several claims have this number (CLM01), and neither the payer claim \
                              control number (REF*F8) nor the service dates select one";
                Err(conflict(place, reason))
            }
        }
    }

    /// After a merge, finds the stored item with the same identifier and code. It cannot be found
    /// by id, because ids are derived from draft names, which contain the patient number that the
    /// merge has changed.
    async fn in_merged_record(
        &self,
        resource_type: &str,
        resource: &Value,
    ) -> Result<Option<StoredItem>, ApiError> {
        let identifier = resource_index::identifiers(resource).into_iter().next();
        // Billing resources need no such search, because their draft names contain no patient
        // number.
        let is_searched = self.records.len() > 1
            && !["Claim", "ClaimResponse", "ExplanationOfBenefit"].contains(&resource_type);
        let Some(identifier) = identifier.filter(|_| is_searched) else { return Ok(None) };
        let mut same = self.items_with_identifier(resource_type, identifier.1).await?;
        same.retain(|one| {
            let when = ["effectiveDateTime", "occurrenceDateTime", "performedDateTime"];
            !self.used.contains(&one.id)
                && resource_index::identifiers(&one.body).contains(&identifier)
                && code(&one.body) == code(resource)
                && (!self.is_document || is_same_event(resource, &one.body))
                && when.iter().all(|name| one.body[name] == resource[name])
        });
        Ok(same.pop().filter(|_| same.is_empty()))
    }
}
