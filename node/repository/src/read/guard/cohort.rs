//! Read access to cohorts. A cohort is a Group that stores the result of a query. Membership
//! reveals that a patient meets the query's criteria, so a cohort is visible only to callers who
//! may run queries. A member is visible only if the caller may read that member's entire record.

use actors_core::purpose::WithheldData;
use actors_patient::Patient;
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use node_gateway::context::{Caller, Gateway};
use node_gateway::disclosure::{Disclosure, QueryAccess};
use schema_types::audit::AuditAction;
use serde_json::Value;

use super::Decision;
use crate::linked::{COHORT_QUERY, GROUP, patients};

const DESK: &str = "query";

pub(super) async fn decide(
    gateway: &Gateway,
    caller: &Caller,
    snapshot: &dyn Snapshot,
    cohort: &Value,
    labels: &[String],
) -> Result<Decision, SubmitError> {
    let desk = gateway.facility(DESK);
    let may_query = WithheldData::of(&caller.purpose).is_none()
        && gateway.is_allowed(caller, AuditAction::Read, &desk, DESK);
    let access = QueryAccess::new(gateway, caller, desk, &[]);
    if !may_query || !labels.iter().all(|label| access.allows_label(label)) {
        return Ok(Decision { is_hidden: true, ..Decision::default() });
    }
    let operation = format!("fhir-read {GROUP}");
    let mut disclosure = Disclosure::new(gateway, caller, gateway.directory(GROUP), &operation);
    let (mut decision, mut has_members) = (Decision::default(), false);
    for (patient, names) in patients::of(gateway, snapshot, cohort).await?.known {
        let record = gateway.runtime.cached_state::<Patient>(snapshot, &patient).await?;
        match access.check(&patient, &record.state) {
            Some(permit) if permit.withheld_labels().is_empty() => {
                disclosure.add(&permit);
                has_members = true;
            }
            permit => {
                // If the caller may not access a member at all, also hide the query, because it may
                // mention that patient.
                decision.hides_query |= permit.is_none();
                decision.withheld.extend(names);
            }
        }
    }
    decision.is_hidden = !has_members && !decision.withheld.is_empty();
    decision.disclosure = has_members.then_some(disclosure);
    Ok(decision)
}

/// Removes the query from a cohort.
pub(super) fn remove_query(cohort: &mut Value) {
    let Some(map) = cohort.as_object_mut() else { return };
    let Some(extensions) = map.get_mut("extension").and_then(Value::as_array_mut) else { return };
    extensions.retain(|extension| extension["url"] != COHORT_QUERY);
    if extensions.is_empty() {
        map.shift_remove("extension");
    }
}
