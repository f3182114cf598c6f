//! Stores Modality Performed Procedure Steps (MPPS, PS3.4 annex F). Each step is a Procedure, and
//! its effect on the order is part of the same commit.

use actors_core::Authority;
use bytes::Bytes;
use dicom_dictionary_std::tags;
use node_files::import;
use node_gateway::context::Caller;
use node_gateway::error::ApiError;
use node_repository::resources;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use schema_conversion::ConversionContext;
use schema_dicom::{
    Attributes, StepState, apply_step_update, new_step_procedure, order_after, order_of_step,
    patient,
};
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, SourceId};
use serde_json::{Value, json};

use super::Archive;
use crate::limits::{STEP_ORDERS_MAX, STEP_RETRIES_MAX};

const OPERATION: &str = "dicom-step";

/// A modality's report about a procedure step.
#[derive(Clone)]
pub(crate) struct StepReport {
    /// The SOP Instance UID of the step.
    pub(crate) uid: String,
    pub(crate) attributes: Attributes,
    /// The data set as received.
    pub(crate) raw: Bytes,
    /// The sending system.
    pub(crate) source: SourceId,
    /// The default issuer of the Patient ID, used if the data set specifies none. May be empty.
    pub(crate) issuer: String,
}

/// The reason why a step was not created or updated.
#[derive(Debug)]
pub(crate) enum StepError {
    /// A step with this UID already exists.
    Exists,
    /// No step has this UID.
    Missing,
    /// The UID is invalid.
    Name,
    /// The step has ended and can no longer be updated.
    Ended,
    /// The requested status is not valid for this operation.
    State,
    /// Any other error.
    Refused(ApiError),
}

impl From<ApiError> for StepError {
    fn from(error: ApiError) -> Self {
        Self::Refused(error)
    }
}

impl Archive {
    /// Stores a step that a modality has started. It is durable when this method returns.
    pub(crate) async fn begin_step(
        &self,
        caller: &Caller,
        report: &StepReport,
    ) -> Result<(), StepError> {
        self.check(caller, AuditAction::Create, OPERATION).await?;
        if !is_uid(&report.uid) {
            return Err(StepError::Name);
        }
        if StepState::from_attributes(&report.attributes) != Some(StepState::InProgress) {
            return Err(StepError::State);
        }
        let _alone = self.growing.admission(&report.uid).await;
        let described = self.patient_of(report);
        let person = import::person(&self.gateway, "PatientID (0010,0020)", &described).await;
        let person = match person {
            Ok(person) => person,
            Err(error) => return Err(self.audit_rejection(caller, error).await),
        };
        for _ in 0..STEP_RETRIES_MAX {
            if self.find_by_id(caller, "Procedure", &report.uid).await?.is_some() {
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
            let mut procedure = new_step_procedure(&report.uid, &subject);
            self.apply_report(&mut procedure, report);
            let orders = match &person {
                Some(person) => self.orders(caller, person).await?,
                None => Vec::new(),
            };
            if let Some(order) = order_of_step(&orders, &report.attributes) {
                let name = format!("ServiceRequest/{}", order["id"].as_str().unwrap_or_default());
                procedure["basedOn"] = json!([{ "reference": name }]);
                entries.extend(changed_order(order, &report.uid, StepState::InProgress));
            }
            entries.push(put(&procedure, None));
            if self.store_all(caller, report, entries).await? {
                return Ok(());
            }
        }
        Err(conflict_error())
    }

    /// Stores an update to a step in progress, which may end the step.
    pub(crate) async fn change_step(
        &self,
        caller: &Caller,
        report: &StepReport,
    ) -> Result<(), StepError> {
        self.check(caller, AuditAction::Update, OPERATION).await?;
        if !is_uid(&report.uid) {
            return Err(StepError::Name);
        }
        let names_state =
            !report.attributes.first(tags::PERFORMED_PROCEDURE_STEP_STATUS).is_empty();
        if names_state && StepState::from_attributes(&report.attributes).is_none() {
            return Err(StepError::State);
        }
        for _ in 0..STEP_RETRIES_MAX {
            let known = self.find_by_id(caller, "Procedure", &report.uid).await?;
            let known = known.ok_or(StepError::Missing)?;
            if StepState::of(&known) != Some(StepState::InProgress) {
                return Err(StepError::Ended);
            }
            let mut procedure = known.clone();
            self.apply_report(&mut procedure, report);
            let state = StepState::of(&procedure).unwrap_or(StepState::InProgress);
            let mut entries = vec![put(&procedure, Some(&known))];
            let order = procedure.pointer("/basedOn/0/reference").and_then(Value::as_str);
            let order = order.and_then(|name| name.strip_prefix("ServiceRequest/"));
            if let Some(order) = order
                && let Some(order) = self.find_by_id(caller, "ServiceRequest", order).await?
            {
                entries.extend(changed_order(&order, &report.uid, state));
            }
            if self.store_all(caller, report, entries).await? {
                return Ok(());
            }
        }
        Err(conflict_error())
    }

    /// Stores all entries atomically. Returns `false` if one of the resources was modified
    /// concurrently.
    async fn store_all(
        &self,
        caller: &Caller,
        report: &StepReport,
        entries: Vec<Value>,
    ) -> Result<bool, StepError> {
        let bundle = json!({ "resourceType": "Bundle", "type": "transaction", "entry": entries });
        match resources::store(&self.gateway, caller, &report.source, report.raw.clone(), &bundle)
            .await
        {
            Ok(()) => Ok(true),
            Err(error) if error.code == ErrorCode::FhirVersionConflict => Ok(false),
            Err(error) if error.concerns_content() => {
                Err(self.audit_rejection(caller, error).await)
            }
            Err(error) => Err(error.into()),
        }
    }

    fn apply_report(&self, procedure: &mut Value, report: &StepReport) {
        let zone = self.gateway.limits.zone();
        let reading = ConversionContext {
            source: report.source.as_str(),
            received_at: self.gateway.runtime.now(),
            east_seconds: &|local| zone.east_seconds_at(local),
        };
        apply_step_update(procedure, &report.attributes, &reading);
    }

    fn patient_of(&self, report: &StepReport) -> Value {
        let reading = ConversionContext {
            source: report.source.as_str(),
            received_at: self.gateway.runtime.now(),
            east_seconds: &|_| 0,
        };
        patient(&report.attributes, &reading, &report.issuer)
    }

    /// Builds a bundle entry that creates the patient unless another request has already done so.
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

    /// Loads a resource by ID. A caller who may report steps need not have read access, so the node
    /// performs the lookup on their behalf and audits it.
    async fn find_by_id(
        &self,
        caller: &Caller,
        kind: &str,
        id: &str,
    ) -> Result<Option<Value>, ApiError> {
        let question = format!("_id={}", encoded(id));
        Ok(self.search_internally(caller, kind, &question).await?.into_iter().next())
    }

    async fn orders(&self, caller: &Caller, person: &EntityId) -> Result<Vec<Value>, ApiError> {
        let question = format!("subject=Patient/{}&_count=500", encoded(person.key()));
        self.search_internally(caller, "ServiceRequest", &question).await
    }

    async fn search_internally(
        &self,
        caller: &Caller,
        kind: &str,
        question: &str,
    ) -> Result<Vec<Value>, ApiError> {
        let node = Caller { authority: Authority::Internal, ..caller.clone() };
        match resources::find(&self.gateway, &node, kind, question, STEP_ORDERS_MAX).await? {
            (found, false) => Ok(found),
            (_, true) => Err(super::limit_exceeded(STEP_ORDERS_MAX, "orders of this patient")),
        }
    }

    /// Audits that a step was rejected because of its content.
    async fn audit_rejection(&self, caller: &Caller, error: ApiError) -> StepError {
        let rejected = AuditOutcome::Rejected(error.code);
        let noted = self
            .audit(
                caller,
                self.gateway.directory("Procedure"),
                AuditAction::Create,
                OPERATION,
                rejected,
            )
            .await;
        StepError::Refused(noted.err().unwrap_or(error))
    }
}

/// Whether text is a valid UID. A UID has up to 64 digits and dots, so it can also serve as the
/// Procedure's ID.
fn is_uid(text: &str) -> bool {
    (1..=64).contains(&text.len()) && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'.'))
}

fn encoded(text: &str) -> String {
    utf8_percent_encode(text, NON_ALPHANUMERIC).to_string()
}

fn conflict_error() -> StepError {
    let reason = "the same records are being modified concurrently: send the request again";
    StepError::Refused(ApiError::new(ErrorCode::FhirVersionConflict, reason))
}

/// Builds a bundle entry that writes a resource. If `known` is given, the write succeeds only if
/// that is still the latest version.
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
