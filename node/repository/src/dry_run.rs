//! Dry run of a FHIR write: it is validated and planned against the current state like any other
//! write. Conditional references that match, and follow-up commands to other entities, are not
//! simulated.

use std::collections::BTreeMap;

use actors_patient::command::WriteMode;
use node_gateway::dry_run::{DryRunCommand, DryRunner};
use node_gateway::error::ApiError;
use node_gateway::renewed_snapshot::RenewedSnapshot;
use schema_fhir::bundle::Method;
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityKind;

use crate::bundle::input::BundleInput;
use crate::bundle::references::resolve_entries;
use crate::bundle::{EntryPlan, plan_entry};
use crate::exchange::Exchange;
use crate::path::{key, parse_resource_type};
use crate::write::parse_and_validate;
use crate::write::plan::{PlannedWrite, WriteRequest, content_digest, plan};
use crate::write::store::patient_command;

/// Returns the effects that a write would have on patients. Resources that belong to no patient
/// produce none.
///
/// # Errors
/// Returns the error with which the write would be rejected.
pub async fn simulate_write(
    exchange: &Exchange,
    method: &str,
    target: &str,
) -> Result<Vec<DryRunCommand>, ApiError> {
    let path = target.split('?').next().unwrap_or_default();
    let parts: Vec<&str> = path.trim_matches('/').split('/').collect();
    let planned = match (method, parts.as_slice()) {
        ("POST", ["fhir"]) => of_bundle(exchange).await?,
        ("POST", ["fhir", name]) => {
            vec![of_one(exchange, parse_resource_type(name)?, None).await?]
        }
        ("PUT", ["fhir", name, id]) => {
            let id = key(name, id)?.id;
            vec![of_one(exchange, parse_resource_type(name)?, Some(&id)).await?]
        }
        _ => {
            return Err(ApiError::new(
                ErrorCode::FhirInteraction,
                "a dry run is not supported for this request",
            ));
        }
    };
    let gateway = &exchange.gateway;
    let snapshot = gateway.runtime.snapshot().await?;
    let mut stage = DryRunner {
        caller: &exchange.caller,
        source: &exchange.source,
        now: exchange.received_at,
        snapshot: &*snapshot,
        records: BTreeMap::new(),
    };
    let mut acts = Vec::new();
    let all = planned.into_iter().flat_map(|mut requested| {
        let companions = std::mem::take(&mut requested.companions);
        std::iter::once(requested).chain(companions)
    });
    for PlannedWrite { owner, write, .. } in all {
        if owner.kind() == EntityKind::Patient {
            acts.push(
                stage.simulate_command(&owner, patient_command("fhir-try", vec![write])).await?,
            );
        }
    }
    Ok(acts)
}

async fn of_one(
    exchange: &Exchange,
    resource_type: &'static str,
    id: Option<&str>,
) -> Result<PlannedWrite, ApiError> {
    let mut resource = parse_and_validate(exchange, resource_type, id).await?;
    let digest = content_digest(&resource);
    let mode = if id.is_some() { WriteMode::Update } else { WriteMode::Create };
    if id.is_none() {
        resource.set_id(&exchange.new_id(resource_type, 0));
    }
    let snapshot = exchange.gateway.runtime.snapshot().await?;
    let resource = &resource;
    let request =
        WriteRequest { index: 0, mode, if_match: None, resource, digest, prefix: "", claim: None };
    plan(exchange, &*snapshot, request).await
}

async fn of_bundle(exchange: &Exchange) -> Result<Vec<PlannedWrite>, ApiError> {
    let mut plan = BundleInput::Body(exchange.body.clone()).plan(exchange).await?;
    let snapshot = RenewedSnapshot::begin(&exchange.gateway.runtime).await?;
    let names = resolve_entries(exchange, &snapshot, &mut plan).await?;
    let mut planned = Vec::new();
    for position in plan.execution_order() {
        let entry = &plan.entries[position];
        if entry.method == Method::Get {
            continue;
        }
        match plan_entry(exchange, &snapshot, entry, &names).await? {
            EntryPlan::Write(write) => planned.push(*write),
            EntryPlan::Found(_) | EntryPlan::Nothing => {}
        }
    }
    Ok(planned)
}
