//! Builds the event payloads of a notification. Everything is read with the subscriber's current
//! permissions, which may be narrower than when the event was numbered, and each access is audited
//! before sending (AUD-1).

use actors_patient::state::condition_label;
use actors_runtime::SubmitError;
use node_gateway::alert_feed;
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_repository::read;
use node_repository::read::scopes::for_fhir;
use node_repository::read::subscriber::may_see_version;
use node_repository::subscription::limits::NOTIFICATION_BYTES_MAX;
use node_repository::subscription::rows::{Event, StoredEvent};
use node_repository::subscription::terms::Content;
use schema_fhir::time::render_instant;
use schema_types::clinical::ResourceKey;
use schema_types::ids::EntityId;
use schema_types::patient::Alert;
use schema_types::time::Timestamp;
use serde_json::{Value, json};

use super::notification::NotifiedEvent;

/// Reads events on behalf of a caller: at least one, and as many more as fit in one notification.
///
/// # Errors
/// Fails if data is temporarily unreadable. Data that the caller may not access is omitted instead.
pub async fn build_payloads(
    gateway: &Gateway,
    caller: &Caller,
    content: Content,
    events: Vec<Event>,
) -> Result<Vec<NotifiedEvent>, ApiError> {
    let caller = &for_fhir(gateway, caller).await?;
    let (mut told, mut bytes) = (Vec::with_capacity(events.len()), 0);
    for event in events {
        let number = event.number;
        let one = match event.what {
            None => NotifiedEvent { number, ..NotifiedEvent::default() },
            Some((owner, what)) => {
                build_payload(gateway, caller, content, number, owner, what).await?
            }
        };
        if let Some(resource) = &one.resource {
            bytes += resource.to_string().len();
        }
        told.push(one);
        if bytes >= NOTIFICATION_BYTES_MAX {
            break;
        }
    }
    Ok(told)
}

async fn build_payload(
    gateway: &Gateway,
    caller: &Caller,
    content: Content,
    number: u64,
    owner: EntityId,
    what: StoredEvent,
) -> Result<NotifiedEvent, ApiError> {
    let StoredEvent { resource_type, id, version, method, alert, at, outgoing: _ } = what;
    let at = Some(Timestamp::from_unix_micros(at));
    let key = ResourceKey { resource_type, id };
    let bare = NotifiedEvent { number, at, ..NotifiedEvent::default() };
    let snapshot = gateway.runtime.snapshot().await?;
    if !may_see_version(gateway, &*snapshot, caller, &owner, &key, version).await? {
        return Ok(bare);
    }
    drop(snapshot);
    let focus = Some(format!("{}/{}", key.resource_type, key.id));
    let noted = NotifiedEvent { focus, method, ..bare.clone() };
    let has_body = content == Content::Full && noted.method != "DELETE";
    if !has_body {
        let operation = format!("fhir-notify {}", key.resource_type);
        read::audit_read_access(gateway, caller, owner, &operation).await?;
        return Ok(if content == Content::Empty { bare } else { noted });
    }
    let alert = match alert.is_empty() {
        true => None,
        false => open_alert(gateway, caller, &owner, &alert).await?,
    };
    let version = Some(version).filter(|version| *version > 0);
    match read::read(gateway, caller, key, version).await {
        Ok(found) => Ok(NotifiedEvent { resource: Some(found.resource), alert, ..noted }),
        // The resource has since been deleted, or the subscriber has lost access to it.
        Err(error) if matches!(error.status, 403 | 404 | 410) => Ok(bare),
        Err(error) => Err(error),
    }
}

/// Returns an alert as a Flag resource if it is still open.
async fn open_alert(
    gateway: &Gateway,
    caller: &Caller,
    patient: &EntityId,
    id: &str,
) -> Result<Option<Value>, SubmitError> {
    let open = alert_feed::open_alerts(gateway, caller, patient).await?;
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
