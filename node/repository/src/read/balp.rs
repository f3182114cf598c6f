//! Converts an audit record to a FHIR AuditEvent according to the IHE Basic Audit Log Patterns
//! profiles (BALP 1.1). The profiles cover only successful accesses; any other record becomes an
//! AuditEvent without a profile. If a record has no client network address, the name of its source
//! is used instead.

use std::collections::BTreeSet;

use actors_runtime::SubmitError;
use actors_runtime::trail::TrailEntry;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use schema_fhir::time::render_instant;
use schema_types::audit::{AuditAction, AuditDraft, AuditOutcome};
use schema_types::ids::EntityKind;
use serde_json::{Value, json};

use crate::limits::EVENT_PATIENTS_MAX;

const PROFILES: &str = "https://profiles.ihe.net/ITI/BALP/StructureDefinition/IHE.BasicAudit";
const PURPOSES: &str = "http://terminology.hl7.org/CodeSystem/v3-ActReason";
const EVENT_TYPES: &str = "http://terminology.hl7.org/CodeSystem/audit-event-type";
const INTERACTIONS: &str = "http://hl7.org/fhir/restful-interaction";
const PARTICIPATIONS: &str = "http://terminology.hl7.org/CodeSystem/v3-ParticipationType";
const DICOM: &str = "http://dicom.nema.org/resources/ontology/DCM";
const PARTICIPANTS: &str = "http://terminology.hl7.org/CodeSystem/provenance-participant-type";
const ENTITY_TYPES: &str = "http://terminology.hl7.org/CodeSystem/audit-entity-type";
const OBJECT_ROLES: &str = "http://terminology.hl7.org/CodeSystem/object-role";
const SOURCE_TYPES: &str = "http://terminology.hl7.org/CodeSystem/security-source-type";
const REQUEST_ID: &str = "https://profiles.ihe.net/ITI/BALP/CodeSystem/BasicAuditEntityType";
/// The code system of Medulla's own operations. The operation name is used as the code.
const OPERATIONS: &str = "urn:medulla:operation";

/// The BALP pattern of an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Pattern {
    Create,
    Read,
    Update,
    Delete,
    Query,
    /// No BALP pattern applies.
    Other,
}

impl Pattern {
    fn of(record: &AuditDraft) -> Self {
        let operation = record.operation.as_str();
        let is_query = ["fhir-search", "query", "list", "alerts"];
        match record.action {
            AuditAction::Create => Self::Create,
            AuditAction::Read if is_query.iter().any(|word| operation.starts_with(word)) => {
                Self::Query
            }
            AuditAction::Read => Self::Read,
            AuditAction::Update => Self::Update,
            AuditAction::Delete => Self::Delete,
            AuditAction::Execute => Self::Other,
        }
    }

    /// Returns the profile name, the RESTful interaction and the action code.
    const fn names(self) -> (&'static str, &'static str, &'static str) {
        match self {
            Self::Create => ("Create", "create", "C"),
            Self::Read => ("Read", "read", "R"),
            Self::Update => ("Update", "update", "U"),
            Self::Delete => ("Delete", "delete", "D"),
            Self::Query => ("Query", "search-type", "E"),
            Self::Other => ("", "operation", "E"),
        }
    }

    /// Returns the agent types of the client and the server. Data flows from source to destination;
    /// for a query, the data is the query itself.
    const fn agent_types(self) -> [(&'static str, &'static str); 2] {
        match self {
            Self::Read => [(DICOM, "110152"), (DICOM, "110153")],
            Self::Delete => [(DICOM, "110150"), (PARTICIPANTS, "custodian")],
            Self::Create | Self::Update | Self::Query | Self::Other => {
                [(DICOM, "110153"), (DICOM, "110152")]
            }
        }
    }
}

fn coded(system: &str, code: &str) -> Value {
    json!({ "coding": [{ "system": system, "code": code }] })
}

/// Returns the operation name without the JSON details that follow some names.
fn name_of(record: &AuditDraft) -> &str {
    record.operation.split(" {").next().unwrap_or_default()
}

/// Builds the event including the patients that the audit record lists: all those in `requested`,
/// and others from among the first [`EVENT_PATIENTS_MAX`]. `detail` elements give the total number
/// of patients and the number omitted.
///
/// # Errors
///
/// Fails if the record's list of patients is corrupt.
pub fn event_with_patients(
    entry: &TrailEntry,
    node: &str,
    requested: &BTreeSet<String>,
) -> Result<Value, SubmitError> {
    let mut event = event(entry, node);
    let (mut named, mut count) = (Vec::new(), 0_usize);
    entry.for_each_patient(|key| {
        if entry.record.entity.kind() == EntityKind::Patient && key == entry.record.entity.key() {
            return;
        }
        count += 1;
        if count <= EVENT_PATIENTS_MAX || requested.contains(key) {
            named.push(patient_entity(key));
        }
    })?;
    if let Some(entities) = event["entity"].as_array_mut().filter(|_| count > 0) {
        let details = [("patients", count), ("patients-omitted", count - named.len())];
        let details =
            details.map(|(kind, n)| json!({ "type": kind, "valueString": n.to_string() }));
        if let Some(subject) = entities.first_mut() {
            subject["detail"] = json!(details);
        }
        entities.extend(named);
    }
    Ok(event)
}

/// Adds patients that the event does not reference yet. Records of earlier releases list no
/// patients, so their patients are available only from the index.
pub(crate) fn add_patients(event: &mut Value, keys: &BTreeSet<String>) {
    let Some(entities) = event["entity"].as_array_mut() else { return };
    for entity in keys.iter().map(|key| patient_entity(key)) {
        if !entities.iter().any(|known| known["what"] == entity["what"]) {
            entities.push(entity);
        }
    }
}

fn patient_entity(key: &str) -> Value {
    let system = format!("urn:medulla:{}", EntityKind::Patient.name());
    json!({
        "what": { "reference": format!("Patient/{key}"), "type": "Patient",
                  "identifier": { "system": system, "value": key } },
        "type": { "system": ENTITY_TYPES, "code": "1" },
        "role": { "system": OBJECT_ROLES, "code": "1" },
    })
}

/// Builds the event without the patients that the record lists. `node` is the node that recorded
/// it.
pub fn event(entry: &TrailEntry, node: &str) -> Value {
    let record = &entry.record;
    let pattern = Pattern::of(record);
    let (profile, interaction, action) = pattern.names();
    let (word, code) = outcome(record.outcome);
    let number = match record.outcome {
        AuditOutcome::Done | AuditOutcome::Repeated => "0",
        AuditOutcome::Rejected(_) => "4",
        AuditOutcome::Denied(_) => "8",
    };
    let name = name_of(record);
    let operation =
        json!({ "system": OPERATIONS, "code": name.replace(' ', "-"), "display": name });
    let interaction = json!({ "system": INTERACTIONS, "code": interaction });
    // The delete profile allows only one subtype.
    let subtypes = match pattern {
        Pattern::Delete => vec![interaction],
        Pattern::Create | Pattern::Read | Pattern::Update | Pattern::Query | Pattern::Other => {
            vec![interaction, operation]
        }
    };
    let mut event = json!({
        "resourceType": "AuditEvent",
        "id": format!("{}.{}", entry.shard, entry.index),
        "type": { "system": EVENT_TYPES, "code": "rest" },
        "subtype": subtypes,
        "action": action,
        "recorded": render_instant(record.at),
        "outcome": number,
        "outcomeDesc": code.unwrap_or(word),
        "agent": agents(record, pattern, node),
        "source": {
            "observer": { "display": node },
            "type": [{ "system": SOURCE_TYPES, "code": "4" }],
        },
        "entity": entities(record, pattern),
    });
    if number == "0" && pattern != Pattern::Other {
        let of_patient = if record.entity.kind() == EntityKind::Patient { "Patient" } else { "" };
        event["meta"] = json!({ "profile": [format!("{PROFILES}.{of_patient}{profile}")] });
    }
    event
}

fn agents(record: &AuditDraft, pattern: Pattern, node: &str) -> Value {
    let part = match pattern {
        Pattern::Read | Pattern::Query | Pattern::Other => "IRCP",
        Pattern::Create | Pattern::Update | Pattern::Delete => "INF",
    };
    let principal = record.principal.as_str();
    let mut user = json!({
        "type": coded(PARTICIPATIONS, part),
        "who": { "identifier": { "system": "urn:medulla:principal", "value": principal } },
        "altId": principal,
        "name": principal,
        "requestor": true,
    });
    if !record.purpose.is_empty() {
        user["purposeOfUse"] = json!([coded(PURPOSES, &record.purpose)]);
    }
    let [client, server] = pattern.agent_types().map(|(system, code)| coded(system, code));
    let source = record.source.as_str();
    let source = if source.is_empty() { "unknown" } else { source };
    // Without an address, use the name of the source system, as BALP allows.
    let network = match record.client {
        Some(address) => json!({ "address": address.to_string(), "type": "2" }),
        None => json!({ "address": source, "type": "1" }),
    };
    json!([user, {
        "type": client,
        "who": { "identifier": { "system": "urn:medulla:source", "value": source } },
        "requestor": false,
        "network": network,
    }, {
        "type": server,
        "who": { "display": node },
        "requestor": false,
        "network": { "address": node, "type": "1" },
    }])
}

fn entities(record: &AuditDraft, pattern: Pattern) -> Vec<Value> {
    let (kind, key) = (record.entity.kind(), record.entity.key());
    let identifier = json!({ "system": format!("urn:medulla:{}", kind.name()), "value": key });
    let typed = |code: &str| json!({ "system": ENTITY_TYPES, "code": code });
    let role = |code: &str| json!({ "system": OBJECT_ROLES, "code": code });
    let subject = match kind {
        EntityKind::Patient => patient_entity(key),
        EntityKind::Device | EntityKind::Facility => json!({
            "what": { "identifier": identifier },
            "type": typed("4"),
        }),
    };
    let about = name_of(record).rsplit(' ').next().unwrap_or_default();
    let object = match pattern {
        // Search parameters are not audited, because they may identify people. The event contains
        // only the caller and the target of the search.
        Pattern::Query => json!({
            "type": typed("2"),
            "role": role("24"),
            "query": STANDARD.encode(record.operation.as_bytes()),
        }),
        Pattern::Create | Pattern::Read | Pattern::Update | Pattern::Delete | Pattern::Other => {
            json!({ "what": { "display": about }, "type": typed("2"), "role": role("4") })
        }
    };
    let mut entities = vec![subject, object];
    let command = record.command_id.as_str();
    if !command.is_empty() {
        entities.push(json!({
            "what": { "identifier": { "value": command } },
            "type": { "system": REQUEST_ID, "code": "XrequestId" },
        }));
    }
    entities
}

/// Returns the name of an outcome, and its error code if it has one.
pub const fn outcome(outcome: AuditOutcome) -> (&'static str, Option<&'static str>) {
    match outcome {
        AuditOutcome::Done => ("done", None),
        AuditOutcome::Repeated => ("repeated", None),
        AuditOutcome::Denied(code) => ("denied", Some(code.as_str())),
        AuditOutcome::Rejected(code) => ("rejected", Some(code.as_str())),
    }
}

#[cfg(test)]
mod tests {
    use schema_types::ids::{CommandId, EntityId, PrincipalId, SourceId, TenantId};
    use schema_types::time::Timestamp;

    use super::*;

    fn audit_event_for(action: AuditAction, operation: &str, outcome: AuditOutcome) -> Value {
        let record = AuditDraft {
            at: Timestamp::from_unix_micros(0),
            principal: PrincipalId::new("ada"),
            purpose: "TREAT".to_owned(),
            action,
            entity: EntityId::new(TenantId::new("t"), EntityKind::Patient, "p1"),
            operation: operation.to_owned(),
            outcome,
            source: SourceId::new("fhir:ada"),
            command_id: CommandId::new("c1"),
            message: None,
            sequence: 0,
            events: 0,
            client: Some([192, 0, 2, 7].into()),
        };
        event(&TrailEntry { shard: 3, index: 7, record, patients: None }, "node-1")
    }

    /// Counts the elements of a list that have a given type code.
    fn typed(event: &Value, list: &str, pointer: &str, code: &str) -> usize {
        let list = event[list].as_array().unwrap();
        list.iter().filter(|one| one.pointer(pointer).is_some_and(|found| found == code)).count()
    }

    #[test]
    fn each_kind_of_access_has_its_own_profile() {
        let cells = [
            (AuditAction::Create, "fhir-create Observation", "PatientCreate", "C", "110153"),
            (AuditAction::Read, "fhir-read Observation", "PatientRead", "R", "110152"),
            (AuditAction::Read, "fhir-search Observation", "PatientQuery", "E", "110153"),
            (AuditAction::Update, "adt-a01", "PatientUpdate", "U", "110153"),
            (AuditAction::Delete, "fhir-delete Observation", "PatientDelete", "D", "110150"),
        ];
        for (kind, operation, profile, action, client) in cells {
            let event = audit_event_for(kind, operation, AuditOutcome::Done);
            let wanted = format!("{PROFILES}.{profile}");
            assert_eq!(event["meta"]["profile"], json!([wanted]), "{operation}");
            assert_eq!(event["action"], action);
            // The profiles require exactly one client, one server, one patient and one object.
            assert_eq!(typed(&event, "agent", "/type/coding/0/code", client), 1);
            assert_eq!(event["agent"].as_array().unwrap().len(), 3);
            let network = json!({ "address": "192.0.2.7", "type": "2" });
            assert_eq!(event["agent"][1]["network"], network);
            assert_eq!(typed(&event, "entity", "/type/code", "1"), 1);
            assert_eq!(typed(&event, "entity", "/type/code", "2"), 1);
            assert_eq!(typed(&event, "entity", "/type/code", "XrequestId"), 1);
            let object = &event["entity"][1];
            assert_eq!(object["query"].is_string(), profile == "PatientQuery", "{object}");
            assert_eq!(object["what"].is_null(), profile == "PatientQuery", "{object}");
        }
    }

    #[test]
    fn denied_access_declares_no_profile() {
        let code = schema_types::error_code::ErrorCode::AccessDenied;
        let event = audit_event_for(AuditAction::Read, "show", AuditOutcome::Denied(code));
        assert!(event["meta"].is_null() && event["outcome"] == "8", "{event}");
    }
}
