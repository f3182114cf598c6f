//! What follows from resources of telemedicine, in the same commit: answers become observations,
//! appointments take and free their slots, and a virtual visit has the length that it had.

mod answers;
mod booking;
mod visits;

use actors_patient::command::WriteMode;
use actors_runtime::Precondition;
use actors_store::{Mutation, Snapshot};
use futures::future::BoxFuture;
use schema_fhir::Resource;
use serde_json::Value;

use super::exchange::Exchange;
use super::plan::{PlannedWrite, WriteRequest, content_digest, plan_write};
use crate::error::ApiError;

pub(super) use visits::{apply, attend};

/// A resource to be written because another one is.
struct Following {
    body: Value,
    /// The version on which that rests.
    if_match: Option<u64>,
    rows: Vec<Mutation>,
    preconditions: Vec<Precondition>,
}

impl Following {
    fn of(body: Value) -> Self {
        Self { body, if_match: None, rows: Vec::new(), preconditions: Vec::new() }
    }
}

/// A resource as it is kept, where that is not how it was sent.
pub(super) fn computed(resource: &Resource) -> Option<Resource> {
    let changed = schema_fhir::visit::with_length(resource.value())?;
    Resource::from_value(changed).ok()
}

/// The writes that follow from one of a resource, with what stood there before. `None` as the
/// resource: it is deleted.
///
/// # Errors
/// Why the resource cannot be stored as it is.
pub(super) async fn companions(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    (resource, former): (Option<&Value>, Option<&Value>),
) -> Result<Vec<PlannedWrite>, ApiError> {
    let Some(either) = resource.or(former) else { return Ok(Vec::new()) };
    let versions = (resource, former);
    let following = match either["resourceType"].as_str() {
        Some("QuestionnaireResponse") => answers::observed(exchange, snapshot, versions).await?,
        Some("Appointment") => booking::slots_changed(exchange, snapshot, versions).await?,
        Some("AppointmentResponse") => booking::answered(exchange, snapshot, resource).await?,
        _ => return Ok(Vec::new()),
    };
    let mut planned = Vec::with_capacity(following.len());
    for one in following {
        planned.push(follow(exchange, snapshot, one).await?);
    }
    Ok(planned)
}

/// Plans a resource that follows from another one. Boxed, as one may follow from this one again.
fn follow<'a>(
    exchange: &'a Exchange,
    snapshot: &'a dyn Snapshot,
    following: Following,
) -> BoxFuture<'a, Result<PlannedWrite, ApiError>> {
    Box::pin(async move {
        let Following { body, if_match, rows, preconditions } = following;
        let resource = Resource::from_value(body)?;
        let problems = resource.validate();
        if !problems.is_empty() {
            return Err(problems.into());
        }
        let (digest, mode, resource) = (content_digest(&resource), WriteMode::Update, &resource);
        let prefix = "derived.";
        let wanted =
            WriteRequest { index: 0, mode, if_match, resource, digest, prefix, claim: None };
        let mut planned = plan_write(exchange, snapshot, wanted, None).await?;
        planned.rows.extend(rows);
        planned.preconditions.extend(preconditions);
        Ok(planned)
    })
}
