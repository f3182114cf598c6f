//! The read access decision for a resource that concerns patients other than its owner, or that
//! inherits security labels from the resources that link it to a patient.

use actors_core::Entity;
use actors_core::access::Facts;
use actors_core::purpose::WithheldData;
use actors_patient::{Patient, State, Withheld};
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use node_gateway::context::{Caller, Gateway};
use node_gateway::disclosure::{Disclosure, Permit};
use schema_types::clinical::ResourceKey;
use schema_types::ids::{EntityId, EntityKind};
use serde_json::Value;

use super::{Decision, operation, sees_label};
use crate::linked::patients::{self, Names, Patients, reference_name};
use crate::linked::{self, BINARY, GROUP, PROVENANCE};

pub(super) async fn decide(
    gateway: &Gateway,
    caller: &Caller,
    snapshot: &dyn Snapshot,
    owner: &EntityId,
    key: &ResourceKey,
    resource: &Value,
    labels: &[String],
) -> Result<Decision, SubmitError> {
    let of = key.resource_type.as_str();
    let desk = gateway.directory(of);
    let mut disclosure = Disclosure::new(gateway, caller, desk, &operation(key)).via("fhir");
    let mut patients = patients::at(gateway, snapshot, owner, resource).await?;
    let is_in_record = owner.kind() == EntityKind::Patient;
    if is_in_record {
        patients.known.entry(owner.clone()).or_default();
    }
    let (targets, mut decision) = (targets(resource), Decision::default());
    let (mut refusing, mut shows_any, mut has_others) = (None, false, false);
    for (patient, names) in &patients.known {
        let record = gateway.runtime.cached_state::<Patient>(snapshot, patient).await?;
        let sees_here = |label: &String| {
            let facts =
                Facts { labels: vec![label.clone()], ..Patient::facts(patient, &record.state) };
            gateway.runtime.may_query(caller.access_request(), patient, facts)
        };
        let is_owner = patient == owner;
        let permit = disclosure.check_state(patient, &record.state).filter(|permit| {
            is_owner || (!permit.withheld().hides(key) && labels.iter().all(sees_here))
        });
        let withheld = match &permit {
            Some(permit) => labelled_sources(permit, &record.state, &patients, names),
            None => names.clone(),
        };
        // References to other patients do not hide a resource that is part of the owner's record.
        let can_hide = !is_in_record || is_owner || of == BINARY || !withheld.is_disjoint(&targets);
        if can_hide && (permit.is_none() || !withheld.is_empty()) {
            let is_essential = linked::is_indivisible(of) || !withheld.is_disjoint(&targets);
            if is_essential || (is_owner && permit.is_none()) {
                return Ok(Decision::refused_by(patient));
            }
            refusing = Some(patient);
        }
        decision.is_reader |= permit.is_some();
        if let Some(permit) = permit.filter(|_| withheld.len() < names.len()) {
            shows_any = true;
            if !is_owner {
                disclosure.add(&permit);
                has_others = true;
            }
        }
        decision.withheld.extend(withheld);
    }
    if let Some(patient) = refusing.filter(|_| !shows_any && of != GROUP) {
        return Ok(Decision::refused_by(patient));
    }
    let sees_labels = || labels.iter().all(|label| sees_label(gateway, caller, label));
    if !is_in_record && !shows_any && !sees_labels() {
        return Ok(Decision::refused_by(refusing.unwrap_or(owner)));
    }
    decision.disclosure = has_others.then_some(disclosure);
    Ok(decision)
}

/// Returns the targets of a Provenance. The rest of a Provenance describes all of its targets, so
/// it is hidden entirely if any target is withheld.
fn targets(resource: &Value) -> Names {
    let targets = resource["target"].as_array().filter(|_| resource["resourceType"] == PROVENANCE);
    targets.into_iter().flatten().filter_map(reference_name).collect()
}

/// Returns the references in `names` whose targets are withheld because of a security label.
/// Purpose-based restrictions were already applied using the type of the referring resource.
fn labelled_sources(permit: &Permit, state: &State, patients: &Patients, names: &Names) -> Names {
    let mut labels = permit.withheld_labels().to_vec();
    labels.retain(|label| WithheldData::from_label(label).is_none());
    if labels.is_empty() {
        return Names::new();
    }
    let withheld = Withheld::of(state, &labels);
    let is_hidden =
        |name: &&String| patients.sources.get(*name).is_some_and(|to| withheld.hides(to));
    names.iter().filter(is_hidden).cloned().collect()
}
