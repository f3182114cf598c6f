//! Steps that devices perform (PS3.4 annex F): each is a Procedure, and what it does to its order
//! is in the same commit.

use actors_core::Authority;
use bytes::Bytes;
use dicom_dictionary_std::tags;
use node_ingest::error::ApiError;
use node_ingest::foreign;
use node_ingest::gateway::Caller;
use node_ingest::resources;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use schema_dicom::{
    Attributes, StepState, begun_procedure, order_after, order_of_step, patient, tell_step,
};
use schema_drafts::Reading;
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, SourceId};
use serde_json::{Value, json};

use super::Archive;
use crate::limits::{STEP_ORDERS_MAX, STEP_RACES_MAX};

const OPERATION: &str = "dicom-step";

/// What a device tells of a step.
#[derive(Clone)]
pub(crate) struct ToldStep {
    /// Its UID.
    pub(crate) uid: String,
    pub(crate) attributes: Attributes,
    /// The data set as it came.
    pub(crate) raw: Bytes,
    /// The sending system.
    pub(crate) source: SourceId,
    /// Who numbers its patients, where the data set does not say it; may be empty.
    pub(crate) issuer: String,
}

/// Why a step stays as it is.
#[derive(Debug)]
pub(crate) enum StepError {
    /// There is one with this UID.
    Exists,
    /// There is none with this UID.
    Missing,
    /// This is no UID.
    Name,
    /// It has ended, and changes no more.
    Ended,
    /// It cannot be in this state now.
    State,
    /// Whatever else.
    Refused(ApiError),
}

impl From<ApiError> for StepError {
    fn from(error: ApiError) -> Self {
        Self::Refused(error)
    }
}

impl Archive {
    /// Stores a step that a device begins. It is durable when this ends.
    pub(crate) async fn begin_step(
        &self,
        caller: &Caller,
        told: &ToldStep,
    ) -> Result<(), StepError> {
        self.check(caller, (AuditAction::Create, OPERATION)).await?;
        if !is_uid(&told.uid) {
            return Err(StepError::Name);
        }
        if StepState::told(&told.attributes) != Some(StepState::InProgress) {
            return Err(StepError::State);
        }
        let _alone = self.growing.admission(&told.uid).await;
        let described = self.patient_of(told);
        let person = foreign::person(&self.gateway, ("PatientID (0010,0020)", &described)).await;
        let person = match person {
            Ok(person) => person,
            Err(error) => return Err(self.note_refusal(caller, error).await),
        };
        for _ in 0..STEP_RACES_MAX {
            if self.one(caller, ("Procedure", &told.uid)).await?.is_some() {
                return Err(StepError::Exists);
            }
            let mut entries = Vec::new();
            let subject = match &person {
                Some(person) => format!("Patient/{}", person.key()),
                None => {
                    let entry = self.new_person(&described);
                    let name = entry["fullUrl"].as_str().unwrap_or_default().to_owned();
                    entries.push(entry);
                    name
                }
            };
            let mut procedure = begun_procedure(&told.uid, &subject);
            self.tell(&mut procedure, told);
            let orders = match &person {
                Some(person) => self.orders(caller, person).await?,
                None => Vec::new(),
            };
            if let Some(order) = order_of_step(&orders, &told.attributes) {
                let name = format!("ServiceRequest/{}", order["id"].as_str().unwrap_or_default());
                procedure["basedOn"] = json!([{ "reference": name }]);
                entries.extend(changed_order(order, &told.uid, StepState::InProgress));
            }
            entries.push(put(&procedure, None));
            if self.store_all(caller, told, entries).await? {
                return Ok(());
            }
        }
        Err(raced())
    }

    /// Stores what a device tells of a step that is in progress, perhaps that it has ended.
    pub(crate) async fn change_step(
        &self,
        caller: &Caller,
        told: &ToldStep,
    ) -> Result<(), StepError> {
        self.check(caller, (AuditAction::Update, OPERATION)).await?;
        if !is_uid(&told.uid) {
            return Err(StepError::Name);
        }
        let names_state = !told.attributes.first(tags::PERFORMED_PROCEDURE_STEP_STATUS).is_empty();
        if names_state && StepState::told(&told.attributes).is_none() {
            return Err(StepError::State);
        }
        for _ in 0..STEP_RACES_MAX {
            let known = self.one(caller, ("Procedure", &told.uid)).await?;
            let known = known.ok_or(StepError::Missing)?;
            if StepState::of(&known) != Some(StepState::InProgress) {
                return Err(StepError::Ended);
            }
            let mut procedure = known.clone();
            self.tell(&mut procedure, told);
            let state = StepState::of(&procedure).unwrap_or(StepState::InProgress);
            let mut entries = vec![put(&procedure, Some(&known))];
            let order = procedure.pointer("/basedOn/0/reference").and_then(Value::as_str);
            let order = order.and_then(|name| name.strip_prefix("ServiceRequest/"));
            if let Some(order) = order
                && let Some(order) = self.one(caller, ("ServiceRequest", order)).await?
            {
                entries.extend(changed_order(&order, &told.uid, state));
            }
            if self.store_all(caller, told, entries).await? {
                return Ok(());
            }
        }
        Err(raced())
    }

    /// Stores all or nothing; `false`: somebody else changed something of it meanwhile.
    async fn store_all(
        &self,
        caller: &Caller,
        told: &ToldStep,
        entries: Vec<Value>,
    ) -> Result<bool, StepError> {
        let bundle = json!({ "resourceType": "Bundle", "type": "transaction", "entry": entries });
        let sent = (&told.source, told.raw.clone());
        match resources::store(&self.gateway, caller, sent, &bundle).await {
            Ok(()) => Ok(true),
            Err(error) if error.code == ErrorCode::FhirVersionConflict => Ok(false),
            Err(error) if error.concerns_content() => Err(self.note_refusal(caller, error).await),
            Err(error) => Err(error.into()),
        }
    }

    fn tell(&self, procedure: &mut Value, told: &ToldStep) {
        let zone = self.gateway.limits.zone();
        let reading = Reading {
            source: told.source.as_str(),
            received_at: self.gateway.runtime.now(),
            east_seconds: &|local| zone.east_seconds_at(local),
        };
        tell_step(procedure, &told.attributes, &reading);
    }

    fn patient_of(&self, told: &ToldStep) -> Value {
        let reading = Reading {
            source: told.source.as_str(),
            received_at: self.gateway.runtime.now(),
            east_seconds: &|_| 0,
        };
        patient(&told.attributes, &reading, &told.issuer)
    }

    /// An entry that makes a person unless somebody is faster.
    fn new_person(&self, described: &Value) -> Value {
        let part = |name: &str| {
            let text = described.pointer(&format!("/identifier/0/{name}"));
            encoded(text.and_then(Value::as_str).unwrap_or_default())
        };
        let condition = format!("identifier={}%7C{}", part("system"), part("value"));
        json!({
            "fullUrl": "urn:uuid:00000000-0000-4000-8000-000000000001",
            "resource": described,
            "request": { "method": "POST", "url": "Patient", "ifNoneExist": condition },
        })
    }

    /// A resource by its id. Whoever may tell of steps need not be one who reads records: the node
    /// looks for them, and the look is on record.
    async fn one(
        &self,
        caller: &Caller,
        (kind, id): (&str, &str),
    ) -> Result<Option<Value>, ApiError> {
        let question = format!("_id={}", encoded(id));
        Ok(self.found(caller, (kind, &question)).await?.into_iter().next())
    }

    async fn orders(&self, caller: &Caller, person: &EntityId) -> Result<Vec<Value>, ApiError> {
        let question = format!("subject=Patient/{}&_count=500", encoded(person.key()));
        self.found(caller, ("ServiceRequest", &question)).await
    }

    async fn found(
        &self,
        caller: &Caller,
        (kind, question): (&str, &str),
    ) -> Result<Vec<Value>, ApiError> {
        let node = Caller { authority: Authority::Internal, ..caller.clone() };
        let asked = (kind, question);
        match resources::find(&self.gateway, &node, asked, STEP_ORDERS_MAX).await? {
            (found, false) => Ok(found),
            (_, true) => Err(super::too_many(STEP_ORDERS_MAX, "orders of this patient")),
        }
    }

    /// Records that a step was refused for what it says.
    async fn note_refusal(&self, caller: &Caller, error: ApiError) -> StepError {
        let what = (AuditAction::Create, OPERATION, AuditOutcome::Rejected(error.code));
        let noted = self.audit(caller, self.gateway.directory("Procedure"), what).await;
        StepError::Refused(noted.err().unwrap_or(error))
    }
}

/// The id of a Procedure can be its UID: both have up to 64 digits and dots.
fn is_uid(text: &str) -> bool {
    (1..=64).contains(&text.len()) && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'.'))
}

fn encoded(text: &str) -> String {
    utf8_percent_encode(text, NON_ALPHANUMERIC).to_string()
}

fn raced() -> StepError {
    let reason = "somebody else changes the same records: tell it again";
    StepError::Refused(ApiError::new(ErrorCode::FhirVersionConflict, reason))
}

/// An entry that writes a resource, over `known` only if that is still the newest.
fn put(resource: &Value, known: Option<&Value>) -> Value {
    let text = |name: &str| resource[name].as_str().unwrap_or_default();
    let name = format!("{}/{}", text("resourceType"), text("id"));
    let version = known.and_then(|known| known.pointer("/meta/versionId")?.as_str());
    let mut request = json!({ "method": "PUT", "url": name });
    if let Some(version) = version {
        request["ifMatch"] = json!(format!("W/\"{version}\""));
    }
    json!({ "resource": resource, "request": request })
}

fn changed_order(order: &Value, step: &str, state: StepState) -> Option<Value> {
    let changed = order_after(order, &format!("Procedure/{step}"), state)?;
    Some(put(&changed, Some(order)))
}
