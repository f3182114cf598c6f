//! A cohort is a Group that stores the result of a query. Being a member says whatever the query
//! asked, so a cohort is shown only to callers who may run queries, and a member only to those from
//! whom nothing in the member's record is withheld.

use actors_core::purpose::Needless;
use actors_patient::Patient;
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use schema_types::audit::AuditAction;
use serde_json::Value;

use super::{Decision, Who};
use crate::disclosure::{Disclosure, QueryAccess};
use crate::fhir::linked::patients;
use crate::fhir::linked::{COHORT_QUERY, GROUP};

const DESK: &str = "query";

pub(super) async fn decide(
    (gateway, caller): Who<'_>,
    snapshot: &dyn Snapshot,
    (cohort, labels): (&Value, &[String]),
) -> Result<Decision, SubmitError> {
    let desk = gateway.facility(DESK);
    let may_query = Needless::of(&caller.purpose).is_none()
        && gateway.is_allowed(caller, AuditAction::Read, (&desk, DESK));
    let access = QueryAccess::new(gateway, caller, desk, &[]);
    if !may_query || !labels.iter().all(|label| access.allows_label(label)) {
        return Ok(Decision { is_hidden: true, ..Decision::default() });
    }
    let operation = format!("fhir-read {GROUP}");
    let mut disclosure = Disclosure::new(gateway, caller, (gateway.directory(GROUP), &operation));
    let (mut decision, mut has_members) = (Decision::default(), false);
    for (patient, names) in patients::of(gateway, snapshot, cohort).await?.known {
        let record = gateway.runtime.known_state::<Patient>(snapshot, &patient).await?;
        match access.check(&patient, &record.state) {
            Some(permit) if permit.withheld_labels().is_empty() => {
                disclosure.add(&permit);
                has_members = true;
            }
            permit => {
                // The query may name a patient whom the caller may not know.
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
