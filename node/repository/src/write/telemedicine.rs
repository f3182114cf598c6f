//! Derived writes for telemedicine resources, made in the same commit: questionnaire answers become
//! Observations, appointments book and free their slots, and a virtual visit gets its actual
//! length.

mod answers;
mod booking;
mod questionnaire;
#[cfg(test)]
mod questionnaire_test;
mod visits;

use actors_patient::command::WriteMode;
use actors_runtime::Precondition;
use actors_store::{Mutation, Snapshot};
use futures::future::BoxFuture;
use node_gateway::error::ApiError;
use schema_fhir::Resource;
use serde_json::Value;

use super::plan::{PlannedWrite, WriteRequest, content_digest, plan_write};
use crate::exchange::Exchange;

pub(crate) use visits::apply;
pub use visits::attend;

/// A resource that is written as a consequence of another write.
struct CompanionWrite {
    body: Value,
    /// The version that the write is based on.
    if_match: Option<u64>,
    rows: Vec<Mutation>,
    preconditions: Vec<Precondition>,
}

impl CompanionWrite {
    fn of(body: Value) -> Self {
        Self { body, if_match: None, rows: Vec::new(), preconditions: Vec::new() }
    }
}

fn list<'a>(value: &'a Value, name: &str) -> &'a [Value] {
    value.get(name).and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

fn text<'a>(value: &'a Value, name: &str) -> &'a str {
    value[name].as_str().unwrap_or_default()
}

/// Returns the resource with its computed elements added, or `None` if it is stored as sent.
pub(crate) fn with_computed_elements(resource: &Resource) -> Option<Resource> {
    let changed = schema_fhir::visit::with_length(resource.value())?;
    Resource::from_value(changed).ok()
}

/// Plans the companion writes for a resource, given its previous version. `resource` is `None` for
/// a deletion.
///
/// # Errors
/// Fails if a companion write is invalid or conflicts, in which case the resource cannot be stored.
pub(crate) async fn companions(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    resource: Option<&Value>,
    former: Option<&Value>,
) -> Result<Vec<PlannedWrite>, ApiError> {
    let Some(either) = resource.or(former) else { return Ok(Vec::new()) };
    let writes = match either["resourceType"].as_str() {
        Some("QuestionnaireResponse") => {
            answers::observation_writes(exchange, snapshot, resource, former).await?
        }
        Some("Appointment") => booking::slots_changed(exchange, snapshot, resource, former).await?,
        Some("AppointmentResponse") => {
            booking::apply_appointment_response(exchange, snapshot, resource).await?
        }
        _ => return Ok(Vec::new()),
    };
    let mut planned = Vec::with_capacity(writes.len());
    for one in writes {
        planned.push(plan_companion(exchange, snapshot, one).await?);
    }
    Ok(planned)
}

/// Plans a companion write. The future is boxed because companions can have companions of their
/// own.
fn plan_companion<'a>(
    exchange: &'a Exchange,
    snapshot: &'a dyn Snapshot,
    write: CompanionWrite,
) -> BoxFuture<'a, Result<PlannedWrite, ApiError>> {
    Box::pin(async move {
        let CompanionWrite { body, if_match, rows, preconditions } = write;
        let resource = Resource::from_value(body)?;
        let problems = resource.validate();
        if !problems.is_empty() {
            return Err(problems.into());
        }
        let (digest, mode, resource) = (content_digest(&resource), WriteMode::Update, &resource);
        let prefix = "derived.";
        let request =
            WriteRequest { index: 0, mode, if_match, resource, digest, prefix, claim: None };
        let mut planned = plan_write(exchange, snapshot, request, None).await?;
        planned.rows.extend(rows);
        planned.preconditions.extend(preconditions);
        Ok(planned)
    })
}
