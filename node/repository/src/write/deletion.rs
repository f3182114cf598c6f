//! Plans the deletion of a resource as a write to its owner.

use actors_patient::Patient;
use actors_patient::command::{ResourceFacts, WriteMode};
use actors_patient::resource_write::ResourceWrite;
use actors_patient::state::has_person;
use actors_runtime::load;
use actors_store::Snapshot;
use futures::FutureExt as _;
use node_gateway::error::ApiError;
use node_gateway::resource_index;
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;

use crate::exchange::Exchange;
use crate::stored::SUBSCRIPTION;
use crate::subscription::creator;
use crate::write::address::{self, AddressClaim};
use crate::write::plan::PlannedWrite;
use crate::write::scopes::check_content;
use crate::write::{device_values, device_wearers, linked as writes, recorded, telemedicine};
use crate::{patient_reference, search_index};

/// Plans a deletion. Returns `None` if the resource never existed.
///
/// # Errors
/// Fails if the store cannot be read, or if the resource was received through another interface and
/// is not owned by a patient.
pub(crate) async fn plan_delete(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    index: usize,
    key: ResourceKey,
    if_match: Option<u64>,
) -> Result<Option<PlannedWrite>, ApiError> {
    match plan_removal(exchange, snapshot, index, key, if_match).await? {
        Some(planned) => check_content(exchange, snapshot, planned).boxed().await.map(Some),
        None => Ok(None),
    }
}

async fn plan_removal(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    index: usize,
    mut key: ResourceKey,
    if_match: Option<u64>,
) -> Result<Option<PlannedWrite>, ApiError> {
    let tenant = &exchange.gateway.tenant;
    let mut owner = resource_index::owner(snapshot, tenant, &key.resource_type, &key.id).await?;
    if key.resource_type == "Patient" && owner.is_none() {
        let patient =
            patient_reference::resolve_patient_id_in(&exchange.gateway, snapshot, &key.id).await?;
        patient.key().clone_into(&mut key.id);
        owner = resource_index::owner(snapshot, tenant, &key.resource_type, &key.id).await?;
        if owner.is_none() && has_person(&load::load::<Patient>(snapshot, &patient).await?.state) {
            let reason = "the patient was registered through another interface and cannot be \
                deleted through FHIR";
            return Err(ApiError::new(ErrorCode::FhirInteraction, reason).with_status(409));
        }
    }
    let Some(owner) = owner else { return Ok(None) };
    let address = (key.resource_type.as_str(), key.id.as_str());
    let Some(holder) = address::holder(snapshot, tenant, address).await? else { return Ok(None) };
    let AddressClaim { mut rows, preconditions, former, .. } =
        address::claim(&owner.entity, address, Some(&holder))?;
    let (mut companions, mut follow_ups) = (Vec::new(), Vec::new());
    if let Some((owner, former)) = former {
        let old = Some((&owner, &former));
        follow_ups =
            writes::check(exchange, snapshot, WriteMode::Delete, old, None).boxed().await?;
        let checked = device_wearers::check_write(exchange, snapshot, WriteMode::Delete, old, None);
        follow_ups.extend(checked.boxed().await?);
        follow_ups.extend(device_values::withdrawal(exchange, &owner, &former));
        rows.extend(search_index::cleared_rows(&owner, &former));
        companions = telemedicine::companions(exchange, snapshot, None, Some(&former)).await?;
    }
    if key.resource_type == SUBSCRIPTION {
        rows.extend(creator::plan_delete(exchange, snapshot, &key.id).boxed().await?);
    }
    let recorded = match holder.foreign {
        Some(shown) => {
            recorded::load_base_version(
                snapshot,
                &owner.entity,
                &key,
                Some(shown),
                WriteMode::Delete,
                if_match,
            )
            .await?
        }
        None => None,
    };
    // A deletion has no body and no extracted facts, so it is the same for every caller.
    let facts = ResourceFacts::default();
    let mut write = ResourceWrite::new(key, WriteMode::Delete, Vec::new(), facts);
    write.if_match = if_match.filter(|_| recorded.is_none());
    write.follows = recorded.map(|recorded| recorded.version);
    let is_rebased = write.follows.is_some();
    let plain = PlannedWrite::plain(owner.entity, write);
    Ok(Some(PlannedWrite {
        index,
        rows,
        preconditions,
        follow_ups,
        companions,
        is_rebased,
        ..plain
    }))
}
