//! Drafts to a bundle: every draft gets the id that it had when it came before, references between
//! drafts become references between resources, and a Provenance names the bytes.

use std::collections::{BTreeMap, BTreeSet};

use actors_store::Snapshot;
use chrono::{DateTime, SecondsFormat};
use futures::FutureExt as _;
use schema_drafts::{Draft, DraftName, Format, Part, link, linked};
use schema_types::ids::{EntityId, MessageDigest, SourceId};
use schema_types::patient::{DemographicsPatch, Identifier};
use schema_types::time::Timestamp;
use serde_json::{Value, json};

use super::items::Items;
use super::known::{self, STATED_AT, Standing};
use super::{Change, TakenResource};
use crate::error::ApiError;
use crate::fhir::bundle_ids::each_reference;
use crate::fhir::derived::derived_id;
use crate::fhir::index;
use crate::gateway::Gateway;
use crate::identity::DescribedPatient;
use crate::merged;

/// The system of the identifiers of messages and files: the SHA-256 of their bytes.
const MESSAGES: &str = "urn:medulla:message";
/// Types that many files speak of, and that belong to no patient: the first description stays.
const LISTED: [&str; 7] = [
    "Device",
    "HealthcareService",
    "Location",
    "Medication",
    "Organization",
    "Practitioner",
    "PractitionerRole",
];

/// Formats whose names of drafts are numbers that senders reuse.
const ITEM_FORMATS: [Format; 3] = [Format::X12, Format::Cda, Format::Table];

/// A part on its way into the store.
pub(super) struct Transaction {
    /// `None`: all of it is there already.
    pub(super) bundle: Option<Value>,
    /// In the order of the bundle, then what is there already.
    pub(super) resources: Vec<TakenResource>,
    /// The patients as the part describes them, for the identity check in the commit.
    pub(super) subjects: BTreeMap<EntityId, DemographicsPatch>,
}

/// Whose bytes they are.
pub(super) struct Sent<'a> {
    pub(super) source: &'a SourceId,
    pub(super) format: &'static str,
    /// Of the part's own bytes.
    pub(super) message: MessageDigest,
    pub(super) received_at: Timestamp,
}

/// What a draft is called, and what has to be done for it.
struct NamedDraft<'a> {
    draft: &'a Draft,
    /// As others refer to it.
    reference: String,
    id: String,
    person: Option<DraftPerson>,
    change: Change,
    /// The record that has the item, if that is one which is merged with the patient's.
    merged_owner: Option<EntityId>,
}

/// The references that links between drafts become.
type References = BTreeMap<String, String>;

fn link_of(draft: &Draft) -> String {
    link(draft.resource_type(), &draft.name)
}

/// The outcome of the identity decision for a Patient draft.
struct DraftPerson {
    /// `None` if the draft describes a record that was merged into this one.
    subject: Option<(EntityId, DemographicsPatch)>,
    /// Record numbers that belong to other patients.
    foreign_numbers: Vec<Identifier>,
}

/// Makes the bundle of a part.
///
/// # Errors
/// `MED-FILE-007` for persons who cannot be told, or why the store cannot be read.
pub(super) async fn transaction(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    part: &Part,
    sent: &Sent<'_>,
) -> Result<Transaction, ApiError> {
    let origin = derived_id(&[MESSAGES.as_bytes(), &sent.message.0, part.place.as_bytes()]);
    let tenant = &gateway.tenant;
    let is_repeat = index::owner(snapshot, tenant, "Provenance", &origin).await?.is_some();
    let mut named = Vec::with_capacity(part.drafts.len());
    for draft in &part.drafts {
        named.push(name(gateway, snapshot, draft, sent.source).await?);
    }
    let mut references: References =
        named.iter().map(|one| (link_of(one.draft), one.reference.clone())).collect();
    if ITEM_FORMATS.iter().any(|format| format.as_str() == sent.format) {
        locate(gateway, snapshot, (&mut named, &mut references), sent).boxed().await?;
    }
    let (mut entries, mut written, mut settled) = (Vec::new(), Vec::new(), Vec::new());
    for one in &named {
        let mut resource = one.draft.resource.expose().clone();
        refer(&mut resource, &references, sent.source);
        if let Some(owner) = &one.merged_owner {
            refer_to_owner(&mut resource, &named, owner);
        }
        let mut change = one.change;
        if change == Change::Updated {
            let key = (one.draft.resource_type(), one.id.as_str());
            let said = (&resource, part.stated_at);
            change = match known::standing(gateway, snapshot, key, said).await? {
                _ if is_repeat => Change::None,
                Standing::Absent => Change::Created,
                Standing::Differs => Change::Updated,
                Standing::Settled => Change::None,
            };
        }
        let taken = TakenResource {
            reference: format!("{}/{}", one.draft.resource_type(), one.id),
            place: one.draft.place.clone(),
            change,
            body: resource.clone().into(),
        };
        if change == Change::None {
            settled.push(taken);
            continue;
        }
        entries.push(entry(one, resource, part.stated_at));
        written.push(taken);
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
        let found = known::person(gateway, snapshot, (&draft.place, &described)).await?;
        let Identifier { system, value, .. } = &described.identifiers[found.primary];
        // Concurrent files about one new patient agree on the id, and meet in the actor's check.
        let (patient, change) = match found.is_known {
            // If the merge was a mistake, an unmerge must return the file to this patient.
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
    if LISTED.contains(&kind)
        && let Some(id) = known::listed(gateway, kind, resource).await?
    {
        return Ok(there(id));
    }
    let id = id_of(kind, &draft.name, source);
    // Whether it is there is seen when its references are in place.
    Ok(NamedDraft { change: Change::Updated, ..there(id) })
}

/// Gives the items among the drafts their ids, and resolves their links to other files.
async fn locate(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    (named, references): (&mut [NamedDraft<'_>], &mut References),
    sent: &Sent<'_>,
) -> Result<(), ApiError> {
    let (source, is_document) = (sent.source, sent.format == Format::Cda.as_str());
    let patients = named.iter().filter(|one| one.draft.resource_type() == "Patient");
    let patients: Vec<EntityId> = patients.map(|one| gateway.patient(&one.id)).collect();
    let (records, used, replaced) = Default::default();
    let mut items = Items { gateway, snapshot, records, used, is_document, replaced };
    for one in named.iter().filter(|one| one.draft.resource_type() == "Composition") {
        items.note_replaced(&one.id, one.draft.resource.expose()).await?;
    }
    for patient in &patients {
        items.records.extend(merged::records(snapshot, patient).await?);
    }
    let is_item = |one: &&mut NamedDraft<'_>| {
        one.change == Change::Updated && !LISTED.contains(&one.draft.resource_type())
    };
    let mut drafts: Vec<&mut NamedDraft<'_>> = named.iter_mut().filter(is_item).collect();
    // A response is identified by its claim.
    drafts.sort_by_key(|one| one.draft.resource_type() != "Claim");
    items.used.extend(drafts.iter().map(|one| one.id.clone()));
    for one in drafts {
        let (kind, draft) = (one.draft.resource_type(), one.draft.resource.expose());
        let mut resource = draft.clone();
        refer(&mut resource, references, source);
        for text in outside_links(draft, references) {
            let Some((target, name)) = linked(&text) else { continue };
            let first = id_of(target, &name, source);
            let id = match target {
                "Claim" => items.answered(&first, &resource).await?,
                _ => items.referred(target, &first).await?,
            };
            references.insert(text.clone(), format!("{target}/{id}"));
        }
        let mut resource = draft.clone();
        refer(&mut resource, references, source);
        let (id, owner) = items.locate((kind, &one.id), (&resource, &one.draft.place)).await?;
        items.used.insert(id.clone());
        one.reference = format!("{kind}/{id}");
        one.id = id;
        one.merged_owner =
            owner.filter(|owner| items.records.contains(owner) && !patients.contains(owner));
        references.insert(link_of(one.draft), one.reference.clone());
    }
    Ok(())
}

/// The links of a draft that lead out of its part and are not resolved yet.
fn outside_links(resource: &Value, references: &References) -> BTreeSet<String> {
    let mut links = BTreeSet::new();
    each_reference(resource, &mut |text| {
        links.extend((!references.contains_key(text)).then(|| text.to_owned()));
    });
    links
}

/// Keeps an item in the merged record that has it, so that an unmerge separates it again.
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

/// The id of what a sender calls so, whether it is there or comes later.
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

/// Says which bytes the resources of a part came from.
fn provenance(id: &str, named: &[NamedDraft<'_>], sent: &Sent<'_>) -> Value {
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

/// Puts real references in the place of links between drafts. A link can lead out of the part, as a
/// payment does to its claim, which another file brings.
fn refer(value: &mut Value, references: &References, source: &SourceId) {
    match value {
        Value::Object(members) => {
            if let Some(Value::String(text)) = members.get_mut("reference")
                && let Some((kind, name)) = linked(text)
            {
                let known = references.get(text.as_str()).cloned();
                *text = known.unwrap_or_else(|| format!("{kind}/{}", id_of(kind, &name, source)));
            }
            members.values_mut().for_each(|member| refer(member, references, source));
        }
        Value::Array(items) => items.iter_mut().for_each(|item| refer(item, references, source)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}
