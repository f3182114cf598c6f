//! Patient identification (ID-1) for the content of a quarantined item. Content that cannot be
//! parsed far enough is not attributed to any patient.

use actors_runtime::SubmitError;
use actors_store::Snapshot;
use node_gateway::context::Gateway;
use node_gateway::identity::{DescribedPatient, NameMatch, resolve_patient_name};
use node_hl7::message;
use node_repository::linked::patients;
use node_repository::rejection::CHANNEL;
use schema_conversion::ConversionContext;
use schema_types::ids::EntityId;
use schema_wire::journal::QuarantineRecord;
use serde_json::{Value, json};

/// The elements by which a resource refers to its patient.
const SUBJECT_MEMBERS: [&str; 4] = ["subject", "patient", "beneficiary", "for"];

/// A quarantined item with its content.
pub(super) struct Content<'a> {
    pub(super) record: &'a QuarantineRecord,
    pub(super) raw: &'a [u8],
    pub(super) text: &'a str,
}

/// Returns whether an item is about the given patient only.
pub(super) async fn is_only_about(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    Content { record, raw, text }: Content<'_>,
    patient: &EntityId,
) -> Result<bool, SubmitError> {
    if record.content_type == message::CONTENT_TYPE || text.starts_with("MSH") {
        return message::is_only_about(gateway, snapshot, text, patient).await;
    }
    // One element for each mention of a patient, which is `None` if the mention resolves to no
    // record.
    let mut mentions =
        if record.channel != CHANNEL || record.content_type.contains(node_files::rejection::PATH) {
            // Only C-CDA documents are parsed. Tables, claim files and the other formats can list
            // several patients, so they are attributed to no patient.
            match text.contains("<ClinicalDocument") {
                true => in_document(gateway, snapshot, record, raw).await?,
                false => vec![None],
            }
        } else if let Ok(resource) = schema_budget::json::parse_unchecked(raw) {
            in_resource(gateway, snapshot, &resource).await?
        } else if ["\"Patient\"", "<Patient", "/Patient/", "identifier"]
            .iter()
            .any(|w| text.contains(w))
        {
            vec![None]
        } else {
            in_references(gateway, snapshot, text).await?
        };
    // Search `content_type` too: it includes the request path, which may name a patient.
    mentions.extend(in_references(gateway, snapshot, &record.content_type).await?);
    Ok(!mentions.is_empty() && mentions.iter().all(|one| one.as_ref() == Some(patient)))
}

/// Returns the ID of each `Patient/id` reference in a text.
pub(super) fn referenced_ids(text: &str) -> Vec<&str> {
    let is_end = |one: char| !one.is_ascii_alphanumeric() && !"-.".contains(one);
    let ids = text.split("Patient/").skip(1).filter_map(|rest| rest.split(is_end).next());
    let mut ids: Vec<&str> = ids.filter(|id| !id.is_empty()).collect();
    ids.sort_unstable();
    ids.dedup();
    ids
}

async fn in_references(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    text: &str,
) -> Result<Vec<Option<EntityId>>, SubmitError> {
    let mut mentions = Vec::new();
    for id in referenced_ids(text) {
        mentions.push(match resolve_patient_name(gateway, snapshot, id).await? {
            NameMatch::Found(patient) => Some(patient),
            NameMatch::NotFound(_) | NameMatch::Several(_) => None,
        });
    }
    Ok(mentions)
}

async fn in_resource(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    resource: &Value,
) -> Result<Vec<Option<EntityId>>, SubmitError> {
    // The URL and the identifier of one reference may name different patients, so resolve the
    // identifiers separately.
    let mut logical = Vec::new();
    collect_logical("", resource, &mut logical);
    let (logical, mut mentions) = (json!({ "subject": logical }), Vec::new());
    for part in [resource, &logical] {
        let found = Box::pin(patients::of(gateway, snapshot, part)).await?;
        mentions.extend(found.has_unknown.then_some(None));
        mentions.extend(found.known.into_keys().map(Some));
    }
    Ok(mentions)
}

/// Collects the identifiers in references to a subject. The parser bounds the depth.
fn collect_logical(member: &str, value: &Value, found: &mut Vec<Value>) {
    if SUBJECT_MEMBERS.contains(&member) && value["identifier"].is_object() {
        found.push(json!({ "type": "Patient", "identifier": value["identifier"] }));
    }
    for item in value.as_array().into_iter().flatten() {
        collect_logical(member, item, found);
    }
    for (name, inner) in value.as_object().into_iter().flatten() {
        collect_logical(name, inner, found);
    }
}

async fn in_document(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    record: &QuarantineRecord,
    raw: &[u8],
) -> Result<Vec<Option<EntityId>>, SubmitError> {
    let (source, received_at, raw) = (record.source.clone(), record.received_at, raw.to_vec());
    let read = move || {
        let reading =
            ConversionContext { source: source.as_str(), received_at, east_seconds: &|_| 0 };
        schema_ccda::read(&raw, &reading)
    };
    let read = gateway.offload.run(read).await.map_err(|_| SubmitError::OutcomeUnknown)?;
    let Ok(parts) = read else { return Ok(vec![None]) };
    let mut mentions = Vec::new();
    for part in &parts {
        for draft in &part.drafts {
            if draft.resource_type() == "Patient" {
                let described = DescribedPatient::of(draft.resource.expose());
                let found = Box::pin(described.resolve(gateway, snapshot)).await?;
                mentions.push(found.ok().filter(|one| one.is_known).map(|one| one.patient));
            }
        }
    }
    Ok(mentions)
}
