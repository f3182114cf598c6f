//! Builds a transaction Bundle from the resources converted from a file (`Draft`s). A draft that
//! was received before gets the same id again. Links between drafts become references between
//! resources, and a Provenance identifies the original bytes.

use std::collections::{BTreeMap, BTreeSet};

use actors_store::Snapshot;
use chrono::{DateTime, SecondsFormat};
use futures::FutureExt as _;
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_gateway::identity::DescribedPatient;
use node_gateway::ids::derived_id;
use node_gateway::{merged, resource_index};
use node_repository::bundle::ids::each_reference;
use schema_conversion::{Draft, DraftName, Format, Part, link, parse_draft_link};
use schema_types::ids::{EntityId, MessageDigest, SourceId};
use schema_types::patient::{DemographicsPatch, Identifier};
use schema_types::time::Timestamp;
use serde_json::{Value, json};

use super::existing::{self, DraftComparison, STATED_AT};
use super::items::Items;
use crate::file::{Change, IngestedResource};

/// The identifier system for messages and files. The value is the SHA-256 of their bytes.
const MESSAGES: &str = "urn:medulla:message";
/// Directory types, whose resources appear in many files and belong to no patient. Once such a
/// resource is stored, later files do not update it.
const DIRECTORY_TYPES: [&str; 7] = [
    "Device",
    "HealthcareService",
    "Location",
    "Medication",
    "Organization",
    "Practitioner",
    "PractitionerRole",
];

/// Formats that identify resources by numbers, such as claim numbers, that a sender may reuse for a
/// different resource.
const ITEM_FORMATS: [Format; 3] = [Format::X12, Format::Cda, Format::Table];

/// A section of a file (a `Part`), such as one X12 transaction set, prepared for storing.
pub(super) struct Transaction {
    /// The transaction Bundle, or `None` if everything is already stored.
    pub(super) bundle: Option<Value>,
    /// The resources in bundle order, followed by those that are already stored.
    pub(super) resources: Vec<IngestedResource>,
    /// The demographics that this part of the file gives for each patient. The patient actor checks
    /// them against the record when it commits.
    pub(super) subjects: BTreeMap<EntityId, DemographicsPatch>,
}

/// The origin of a part.
pub(super) struct PartOrigin<'a> {
    pub(super) source: &'a SourceId,
    pub(super) format: &'static str,
    /// The digest of the part's own bytes.
    pub(super) message: MessageDigest,
    pub(super) received_at: Timestamp,
}

/// A draft with its assigned id and the change it requires.
struct NamedDraft<'a> {
    draft: &'a Draft,
    /// The reference that other resources use for this draft.
    reference: String,
    id: String,
    person: Option<DraftPerson>,
    change: Change,
    /// The record that stores the resource, if that record is merged with the patient's.
    merged_owner: Option<EntityId>,
}

/// Maps links between drafts to resource references.
type References = BTreeMap<String, String>;

fn link_of(draft: &Draft) -> String {
    link(draft.resource_type(), &draft.name)
}

/// The result of patient matching for a Patient draft.
struct DraftPerson {
    /// The matched record and the demographics to check against it. `None` if the draft describes
    /// another record that was merged into the matched one.
    subject: Option<(EntityId, DemographicsPatch)>,
    /// Record numbers that belong to other patients.
    foreign_numbers: Vec<Identifier>,
}

/// Builds the transaction Bundle for a part.
///
/// # Errors
/// Returns `MED-FILE-007` if a patient cannot be identified. Also fails if the store cannot be
/// read.
pub(super) async fn transaction(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    part: &Part,
    sent: &PartOrigin<'_>,
) -> Result<Transaction, ApiError> {
    let origin = derived_id(&[MESSAGES.as_bytes(), &sent.message.0, part.place.as_bytes()]);
    let tenant = &gateway.tenant;
    let is_repeat = resource_index::owner(snapshot, tenant, "Provenance", &origin).await?.is_some();
    let mut named = Vec::with_capacity(part.drafts.len());
    for draft in &part.drafts {
        named.push(name(gateway, snapshot, draft, sent.source).await?);
    }
    let mut references: References =
        named.iter().map(|one| (link_of(one.draft), one.reference.clone())).collect();
    if ITEM_FORMATS.iter().any(|format| format.as_str() == sent.format) {
        locate(gateway, snapshot, &mut named, &mut references, sent).boxed().await?;
    }
    let (mut entries, mut written, mut settled) = (Vec::new(), Vec::new(), Vec::new());
    for one in &named {
        let mut resource = one.draft.resource.expose().clone();
        resolve_draft_links(&mut resource, &references, sent.source);
        if let Some(owner) = &one.merged_owner {
            refer_to_owner(&mut resource, &named, owner);
        }
        let mut change = one.change;
        if change == Change::Updated {
            let key = (one.draft.resource_type(), one.id.as_str());
            change = match existing::compare_with_stored(
                gateway,
                snapshot,
                key,
                &resource,
                part.stated_at,
            )
            .await?
            {
                _ if is_repeat => Change::None,
                DraftComparison::Absent => Change::Created,
                DraftComparison::Differs => Change::Updated,
                DraftComparison::Settled => Change::None,
            };
        }
        let ingested = IngestedResource {
            reference: format!("{}/{}", one.draft.resource_type(), one.id),
            place: one.draft.place.clone(),
            change,
            body: resource.clone().into(),
        };
        if change == Change::None {
            settled.push(ingested);
            continue;
        }
        entries.push(entry(one, resource, part.stated_at));
        written.push(ingested);
    }
    let subjects = named.iter().filter_map(|one| one.person.as_ref()?.subject.clone()).collect();
    if entries.is_empty() {
        return Ok(Transaction { bundle: None, resources: settled, subjects });
    }
    if !is_repeat {
        let provenance = provenance(&origin, &named, sent);
        entries.push(json!({
            "fullUrl": format!("urn:uuid:{origin}"),
            "resource": provenance,
            "request": { "method": "PUT", "url": format!("Provenance/{origin}") },
        }));
    }
    let bundle = json!({ "resourceType": "Bundle", "type": "transaction", "entry": entries });
    written.extend(settled);
    Ok(Transaction { bundle: Some(bundle), resources: written, subjects })
}

async fn name<'a>(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    draft: &'a Draft,
    source: &SourceId,
) -> Result<NamedDraft<'a>, ApiError> {
    let (kind, resource) = (draft.resource_type(), draft.resource.expose());
    let there = |id: String| {
        let reference = format!("{kind}/{id}");
        NamedDraft { draft, reference, id, person: None, change: Change::None, merged_owner: None }
    };
    if kind == "Patient" {
        let described = DescribedPatient::of(resource);
        let found = existing::person(gateway, snapshot, &draft.place, &described).await?;
        let Identifier { system, value, .. } = &described.identifiers[found.primary];
        // Concurrent files about the same new patient derive the same id, so the actor's check
        // detects the conflict.
        let (patient, change) = match found.is_known {
            // The demographics contradict the surviving record, so the merge may be a mistake. File
            // the data under the retired record, where an unmerge leaves it.
            true if found.differs_from_survivor => (found.patient, Change::None),
            true => (found.survivor, Change::None),
            false => {
                let id = derived_id(&[b"Patient", system.as_bytes(), value.expose().as_bytes()]);
                (gateway.patient(&id), Change::Created)
            }
        };
        let named = there(patient.key().to_owned());
        let subject = (!found.describes_merged_record).then_some((patient, described.patch));
        let person = Some(DraftPerson { subject, foreign_numbers: found.foreign_numbers });
        return Ok(NamedDraft { person, change, ..named });
    }
    if DIRECTORY_TYPES.contains(&kind)
        && let Some(id) = existing::find_directory_entry(gateway, kind, resource).await?
    {
        return Ok(there(id));
    }
    let id = id_of(kind, &draft.name, source);
    // Whether the resource already exists is determined after its references are resolved.
    Ok(NamedDraft { change: Change::Updated, ..there(id) })
}

/// Matches drafts such as claims and document entries to stored resources to assign their ids, and
/// resolves their links to resources from other files.
async fn locate(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    named: &mut [NamedDraft<'_>],
    references: &mut References,
    sent: &PartOrigin<'_>,
) -> Result<(), ApiError> {
    let (source, is_document) = (sent.source, sent.format == Format::Cda.as_str());
    let patients = named.iter().filter(|one| one.draft.resource_type() == "Patient");
    let patients: Vec<EntityId> = patients.map(|one| gateway.patient(&one.id)).collect();
    let (records, used, replaced) = Default::default();
    let mut items = Items { gateway, snapshot, records, used, is_document, replaced };
    for one in named.iter().filter(|one| one.draft.resource_type() == "Composition") {
        items.record_replaced_document(&one.id, one.draft.resource.expose()).await?;
    }
    for patient in &patients {
        items.records.extend(merged::records(snapshot, patient).await?);
    }
    let is_item = |one: &&mut NamedDraft<'_>| {
        one.change == Change::Updated && !DIRECTORY_TYPES.contains(&one.draft.resource_type())
    };
    let mut drafts: Vec<&mut NamedDraft<'_>> = named.iter_mut().filter(is_item).collect();
    // Locate claims first, because a claim response is identified by its claim.
    drafts.sort_by_key(|one| one.draft.resource_type() != "Claim");
    items.used.extend(drafts.iter().map(|one| one.id.clone()));
    for one in drafts {
        let (kind, draft) = (one.draft.resource_type(), one.draft.resource.expose());
        let mut resource = draft.clone();
        resolve_draft_links(&mut resource, references, source);
        for text in outside_links(draft, references) {
            let Some((target, name)) = parse_draft_link(&text) else { continue };
            let first = id_of(target, &name, source);
            let id = match target {
                "Claim" => items.claim_id_for_response(&first, &resource).await?,
                _ => items.resolve_external_id(target, &first).await?,
            };
            references.insert(text.clone(), format!("{target}/{id}"));
        }
        let mut resource = draft.clone();
        resolve_draft_links(&mut resource, references, source);
        let (id, owner) = items.locate(kind, &one.id, &resource, &one.draft.place).await?;
        items.used.insert(id.clone());
        one.reference = format!("{kind}/{id}");
        one.id = id;
        one.merged_owner =
            owner.filter(|owner| items.records.contains(owner) && !patients.contains(owner));
        references.insert(link_of(one.draft), one.reference.clone());
    }
    Ok(())
}

/// Returns the unresolved links of a draft that point outside its part.
fn outside_links(resource: &Value, references: &References) -> BTreeSet<String> {
    let mut links = BTreeSet::new();
    each_reference(resource, &mut |text| {
        links.extend((!references.contains_key(text)).then(|| text.to_owned()));
    });
    links
}

/// Points a resource's patient reference to the merged record that stores the resource, so that the
/// resource stays with that record after an unmerge.
fn refer_to_owner(resource: &mut Value, named: &[NamedDraft<'_>], owner: &EntityId) {
    let patients = named.iter().filter(|one| one.draft.resource_type() == "Patient");
    let patients: Vec<&str> = patients.map(|one| one.reference.as_str()).collect();
    for member in ["subject", "patient", "beneficiary", "for"] {
        let reference = resource.get_mut(member).and_then(|one| one.get_mut("reference"));
        if let Some(text) = reference.filter(|text| patients.iter().any(|one| **text == **one)) {
            *text = json!(format!("Patient/{}", owner.key()));
        }
    }
}

/// Derives the resource id from a draft's name, which is the sender's identifier for it. The id is
/// the same whether the resource already exists or arrives later.
fn id_of(kind: &str, name: &DraftName, source: &SourceId) -> String {
    let scope = match name {
        DraftName::World(_) => "",
        DraftName::Sender(_) => source.as_str(),
    };
    derived_id(&[kind.as_bytes(), scope.as_bytes(), name.as_text().as_bytes()])
}

fn entry(named: &NamedDraft<'_>, mut resource: Value, stated_at: Option<Timestamp>) -> Value {
    let NamedDraft { reference, id, person, .. } = named;
    if let (Some(person), Some(Value::Array(identifiers))) =
        (person, resource.get_mut("identifier"))
    {
        identifiers.retain(|one| {
            let is_it = |other: &Identifier| {
                one["value"] == **other.value.expose()
                    && one["system"].as_str().unwrap_or_default() == other.system
            };
            !person.foreign_numbers.iter().any(is_it)
        });
    }
    resource["id"] = json!(id);
    if let (Some(stated_at), None) = (stated_at, person) {
        let tag = json!({ "system": STATED_AT, "code": stated_at.unix_micros().to_string() });
        match resource.pointer_mut("/meta/tag") {
            Some(Value::Array(tags)) => tags.push(tag),
            _ => resource["meta"]["tag"] = json!([tag]),
        }
    }
    let request = json!({ "method": "PUT", "url": reference });
    json!({ "fullUrl": format!("urn:uuid:{id}"), "resource": resource, "request": request })
}

/// Builds the Provenance that records which bytes the resources of a part came from.
fn provenance(id: &str, named: &[NamedDraft<'_>], sent: &PartOrigin<'_>) -> Value {
    let targets = named.iter().map(|one| json!({ "reference": one.reference }));
    let at = DateTime::from_timestamp_micros(sent.received_at.unix_micros()).unwrap_or_default();
    let source = sent.source.as_str();
    let message = sent.message.0.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
    json!({
        "resourceType": "Provenance",
        "id": id,
        "target": targets.collect::<Vec<_>>(),
        "recorded": at.to_rfc3339_opts(SecondsFormat::Micros, true),
        "agent": [{ "who": { "display": source } }],
        "entity": [{
            "role": "source",
            "what": {
                "identifier": { "system": MESSAGES, "value": message },
                "display": format!("{} from {source}", sent.format),
            },
        }],
    })
}

/// Replaces links between drafts with resource references. A link can point outside the part, as
/// when a payment refers to a claim from another file.
fn resolve_draft_links(value: &mut Value, references: &References, source: &SourceId) {
    match value {
        Value::Object(members) => {
            if let Some(Value::String(text)) = members.get_mut("reference")
                && let Some((kind, name)) = parse_draft_link(text)
            {
                let known = references.get(text.as_str()).cloned();
                *text = known.unwrap_or_else(|| format!("{kind}/{}", id_of(kind, &name, source)));
            }
            members.values_mut().for_each(|member| resolve_draft_links(member, references, source));
        }
        Value::Array(items) => {
            items.iter_mut().for_each(|item| resolve_draft_links(item, references, source))
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}
