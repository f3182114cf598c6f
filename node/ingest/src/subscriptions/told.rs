//! What a notification tells of its events. All of it is read as the subscriber, who may see less
//! than when the event was numbered, and each look is on record before it leaves (AUD-1).

use actors_patient::state::condition_label;
use actors_runtime::SubmitError;
use schema_fhir::time::render_instant;
use schema_types::clinical::ResourceKey;
use schema_types::ids::EntityId;
use schema_types::patient::Alert;
use schema_types::time::Timestamp;
use serde_json::{Value, json};

use super::limits::NOTICE_BYTES_MAX;
use super::notice::Told;
use super::owner::may_see_version;
use super::rows::{Event, Happened};
use super::terms::Content;
use crate::error::ApiError;
use crate::feed;
use crate::fhir::read;
use crate::fhir::scopes::for_fhir;
use crate::gateway::{Caller, Gateway};

/// Reads events for somebody: at least one, and as many more as one notification holds.
///
/// # Errors
/// When something cannot be read for now; what may not be seen is only left out.
pub(super) async fn tell(
    (gateway, caller): (&Gateway, &Caller),
    content: Content,
    events: Vec<Event>,
) -> Result<Vec<Told>, ApiError> {
    let caller = &for_fhir(gateway, caller).await?;
    let (mut told, mut bytes) = (Vec::with_capacity(events.len()), 0);
    for event in events {
        let number = event.number;
        let one = match event.what {
            None => Told { number, ..Told::default() },
            Some(what) => tell_one((gateway, caller), content, (number, what)).await?,
        };
        if let Some(resource) = &one.resource {
            bytes += resource.to_string().len();
        }
        told.push(one);
        if bytes >= NOTICE_BYTES_MAX {
            break;
        }
    }
    Ok(told)
}

async fn tell_one(
    (gateway, caller): (&Gateway, &Caller),
    content: Content,
    (number, (owner, what)): (u64, (EntityId, Happened)),
) -> Result<Told, ApiError> {
    let Happened { resource_type, id, version, method, alert, at, outgoing: _ } = what;
    let at = Some(Timestamp::from_unix_micros(at));
    let key = ResourceKey { resource_type, id };
    let bare = Told { number, at, ..Told::default() };
    let snapshot = gateway.runtime.snapshot().await?;
    if !may_see_version((gateway, &*snapshot), caller, (&owner, &key, version)).await? {
        return Ok(bare);
    }
    drop(snapshot);
    let focus = Some(format!("{}/{}", key.resource_type, key.id));
    let noted = Told { focus, method, ..bare.clone() };
    let has_body = content == Content::Full && noted.method != "DELETE";
    if !has_body {
        let operation = format!("fhir-notify {}", key.resource_type);
        read::accessed(gateway, caller, (owner, &operation)).await?;
        return Ok(if content == Content::Empty { bare } else { noted });
    }
    let alert = match alert.is_empty() {
        true => None,
        false => open_alert(gateway, caller, (&owner, &alert)).await?,
    };
    let version = Some(version).filter(|version| *version > 0);
    match read::read(gateway, caller, key, version).await {
        Ok(found) => Ok(Told { resource: Some(found.resource), alert, ..noted }),
        // It is gone since, or no longer theirs to see.
        Err(error) if matches!(error.status, 403 | 404 | 410) => Ok(bare),
        Err(error) => Err(error),
    }
}

/// An alert as a Flag, while it is open.
async fn open_alert(
    gateway: &Gateway,
    caller: &Caller,
    (patient, id): (&EntityId, &str),
) -> Result<Option<Value>, SubmitError> {
    let open = feed::open_alerts(gateway, caller, patient).await?;
    let alert = open.into_iter().find(|alert| alert.id.as_str() == id);
    Ok(alert.map(|alert| flag(patient, &alert)))
}

fn flag(patient: &EntityId, alert: &Alert) -> Value {
    json!({
        "resourceType": "Flag",
        "identifier": [{ "system": "urn:medulla:alert", "value": alert.id.as_str() }],
        "status": "active",
        "code": { "text": condition_label(&alert.condition) },
        "subject": { "reference": format!("Patient/{}", patient.key()) },
        "period": { "start": render_instant(alert.raised_at) },
    })
}
