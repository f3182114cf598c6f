//! The read access decision for an Observation stored with a device. Access is checked against the
//! patient who wore the device.

use actors_core::Entity as _;
use actors_core::access::Facts;
use actors_patient::Patient;
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use node_gateway::context::{Caller, Gateway};
use node_gateway::disclosure::Disclosure;
use schema_fhir::extract::security_labels;
use schema_types::clinical::ResourceKey;
use schema_types::ids::EntityId;
use serde_json::Value;

use super::{Decision, operation};
use crate::device::wearer;

pub(super) async fn decide(
    gateway: &Gateway,
    caller: &Caller,
    snapshot: &dyn Snapshot,
    device: &EntityId,
    key: &ResourceKey,
    resource: &Value,
) -> Result<Decision, SubmitError> {
    let Some(patient) = wearer::wearer(gateway, snapshot, device, resource).await? else {
        return Ok(Decision::default());
    };
    let record = gateway.runtime.cached_state::<Patient>(snapshot, &patient).await?;
    let sees_label = |label: String| {
        let facts = Facts { labels: vec![label], ..Patient::facts(&patient, &record.state) };
        gateway.runtime.may_query(caller.access_request(), &patient, facts)
    };
    let sees_labels = security_labels(resource).into_iter().all(sees_label);
    let mut disclosure =
        Disclosure::new(gateway, caller, device.clone(), &operation(key)).via("fhir");
    let permit = disclosure.check_state(&patient, &record.state);
    let Some(permit) = permit.filter(|permit| sees_labels && !permit.withheld().hides(key)) else {
        return Ok(Decision::refused_by(&patient));
    };
    disclosure.add(&permit);
    Ok(Decision { disclosure: Some(disclosure), ..Decision::default() })
}
