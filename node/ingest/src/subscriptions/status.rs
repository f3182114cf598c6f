//! Writes the state of the service into the Subscription itself, where clients look for it.

use std::sync::atomic::AtomicBool;

use actors_core::Authority;
use actors_runtime::query;
use bytes::Bytes;
use schema_fhir::FhirLimits;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{MessageDigest, SourceId};
use serde_json::{Value, json};

use super::register::SUBSCRIPTION;
use super::rows::Progress;
use crate::error::ApiError;
use crate::fhir::backoff::Backoff;
use crate::fhir::exchange::Exchange;
use crate::fhir::{stored, write};
use crate::gateway::{Caller, Gateway};

/// Who writes it, for the audit log.
const NAME: &str = "system:subscriptions";

/// Makes the resource say the same as the service.
///
/// # Errors
/// When it cannot be written for now.
pub(super) async fn show(gateway: &Gateway, id: &str, progress: &Progress) -> Result<(), ApiError> {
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
    let written = write::update(&exchange, (SUBSCRIPTION, id), Some(found.meta.version)).await;
    match written {
        Ok(_) => Ok(()),
        // Its owner was faster, and the service begins anew.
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
        keeps_refused: false,
        patience: Backoff::NONE,
        is_archived: AtomicBool::new(false),
        withholds_texts: AtomicBool::new(false),
        is_record: AtomicBool::new(false),
        subjects: Default::default(),
    }
}
