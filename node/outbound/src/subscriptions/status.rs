//! Writes the delivery status to the Subscription resource, where clients expect it.

use std::sync::atomic::AtomicBool;

use actors_core::Authority;
use actors_runtime::query;
use bytes::Bytes;
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_repository::backoff::Backoff;
use node_repository::exchange::Exchange;
use node_repository::stored::{self, SUBSCRIPTION};
use node_repository::subscription::rows::Progress;
use node_repository::write;
use schema_fhir::FhirLimits;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{MessageDigest, SourceId};
use serde_json::{Value, json};

/// The principal recorded in the audit log.
const NAME: &str = "system:subscriptions";

/// Updates the resource's `status` and `error` to match the delivery state.
///
/// # Errors
/// Fails if the resource is temporarily unwritable.
pub(super) async fn update_resource_status(
    gateway: &Gateway,
    id: &str,
    progress: &Progress,
) -> Result<(), ApiError> {
    let snapshot = gateway.runtime.snapshot().await?;
    let owner = gateway.directory(SUBSCRIPTION);
    let found = query::resource(&*snapshot, &owner, SUBSCRIPTION, id, None).await?;
    drop(snapshot);
    let Some(found) = found else { return Ok(()) };
    let Some(mut resource) = stored::json(&found) else { return Ok(()) };
    let before = resource.clone();
    if let Some(map) = resource.as_object_mut() {
        map.insert("status".to_owned(), json!(progress.status.code()));
        match progress.error.as_str() {
            "" => map.shift_remove("error"),
            error => map.insert("error".to_owned(), json!(error)),
        };
    }
    if resource == before {
        return Ok(());
    }
    let exchange = exchange(gateway, &resource);
    let written = write::update(&exchange, SUBSCRIPTION, id, Some(found.meta.version)).await;
    match written {
        Ok(_) => Ok(()),
        // The subscriber updated the resource first, which restarts delivery.
        Err(error) if error.code == ErrorCode::FhirVersionConflict => Ok(()),
        Err(error) => Err(error),
    }
}

fn exchange(gateway: &Gateway, resource: &Value) -> Exchange {
    let caller = Caller { authority: Authority::Internal, ..Caller::unproven(NAME, "HOPERAT") };
    let raw = Bytes::from(resource.to_string());
    let digest = MessageDigest::of(&raw);
    Exchange {
        gateway: gateway.clone(),
        caller,
        source: SourceId::new(NAME),
        key: None,
        command: gateway.fresh_id(),
        content: digest,
        body: raw.clone(),
        raw,
        message: digest,
        received_at: gateway.runtime.now(),
        base_url: String::new(),
        prefer: None,
        limits: FhirLimits::default(),
        quarantines_rejected: false,
        backoff: Backoff::NONE,
        is_archived: AtomicBool::new(false),
        withholds_texts: AtomicBool::new(false),
        is_record: AtomicBool::new(false),
        subjects: Default::default(),
    }
}
