//! Notifications as defined by the Subscriptions Backport guide: a Bundle whose first entry
//! identifies the subscription, the events reported and the total number of events.

use node_gateway::ids::derived_id;
use node_repository::subscription::rows::Status;
use node_repository::subscription::terms::GUIDE;
use schema_fhir::time::render_instant;
use schema_types::time::Timestamp;
use serde_json::{Value, json};

/// The type of a notification.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A test of the channel before events are sent.
    Handshake,
    /// A periodic notification without events.
    Heartbeat,
    /// A notification of one or more events.
    Events,
    /// The response to a status query.
    QueryStatus,
    /// The response to a query for past events.
    QueryEvents,
}

impl Kind {
    const fn code(self) -> &'static str {
        match self {
            Self::Handshake => "handshake",
            Self::Heartbeat => "heartbeat",
            Self::Events => "event-notification",
            Self::QueryStatus => "query-status",
            Self::QueryEvents => "query-event",
        }
    }
}

/// The fields common to all notifications of a subscription.
pub struct Head<'a> {
    /// The FHIR base URL for links.
    pub base_url: &'a str,
    /// The id of the subscription.
    pub id: &'a str,
    /// The URL of the topic, or the search criteria.
    pub topic: Option<String>,
    /// The delivery status.
    pub status: Status,
    /// The delivery error, or empty if there is none.
    pub error: &'a str,
    /// The number of events since the subscription started.
    pub count: u64,
}

/// An event as reported in a notification.
#[derive(Debug, Clone, Default)]
pub struct NotifiedEvent {
    /// The event's number within the subscription.
    pub number: u64,
    /// The time of the event, if it is available.
    pub at: Option<Timestamp>,
    /// The changed resource as `Type/id`. Absent if the payload content is empty.
    pub(crate) focus: Option<String>,
    pub(crate) method: String,
    /// The resource, if the notification includes it.
    pub resource: Option<Value>,
    /// The alert details, if the event is an alert.
    pub(crate) alert: Option<Value>,
}

impl Head<'_> {
    /// Builds the status resource, which lists the events of a notification.
    pub fn status(&self, kind: Kind, events: &[NotifiedEvent]) -> Value {
        let Self { base_url, id, topic, status, error, count } = self;
        let subscription = json!({ "reference": format!("{base_url}/Subscription/{id}") });
        let mut parameters =
            vec![json!({ "name": "subscription", "valueReference": subscription })];
        if let Some(topic) = topic {
            parameters.push(json!({ "name": "topic", "valueCanonical": topic }));
        }
        parameters.push(json!({ "name": "status", "valueCode": status.code() }));
        parameters.push(json!({ "name": "type", "valueCode": kind.code() }));
        let name = "events-since-subscription-start";
        parameters.push(json!({ "name": name, "valueString": count.to_string() }));
        for event in events {
            let number = event.number.to_string();
            let mut parts = vec![json!({ "name": "event-number", "valueString": number })];
            if let Some(at) = event.at {
                parts.push(json!({ "name": "timestamp", "valueInstant": render_instant(at) }));
            }
            if let Some(focus) = &event.focus {
                let focus = json!({ "reference": format!("{base_url}/{focus}") });
                parts.push(json!({ "name": "focus", "valueReference": focus }));
            }
            parameters.push(json!({ "name": "notification-event", "part": parts }));
        }
        if !error.is_empty() {
            let concept = json!({ "text": error });
            parameters.push(json!({ "name": "error", "valueCodeableConcept": concept }));
        }
        json!({
            "resourceType": "Parameters",
            "id": self.name(kind, events),
            "meta": { "profile": [format!("{GUIDE}backport-subscription-status-r4")] },
            "parameter": parameters,
        })
    }

    /// Derives the notification id, which is the same for every resend.
    fn name(&self, kind: Kind, events: &[NotifiedEvent]) -> String {
        let numbers = [events.first(), events.last()].map(|one| one.map_or(0, |one| one.number));
        let text = format!("{}/{}-{}/{}", kind.code(), numbers[0], numbers[1], self.count);
        derived_id(&[self.base_url.as_bytes(), self.id.as_bytes(), text.as_bytes()])
    }

    /// Builds the notification Bundle.
    pub fn bundle(&self, kind: Kind, events: &[NotifiedEvent], now: Timestamp) -> Value {
        let Self { base_url, id, .. } = self;
        let status = self.status(kind, events);
        let name = status.get("id").and_then(Value::as_str).unwrap_or_default().to_owned();
        let mut entries = vec![json!({
            "fullUrl": format!("urn:uuid:{name}"),
            "resource": status,
            "request": { "method": "GET", "url": format!("{base_url}/Subscription/{id}/$status") },
            "response": { "status": "200" },
        })];
        for event in events {
            let Some(focus) = &event.focus else { continue };
            let is_reported = event.resource.is_some() || event.method == "DELETE";
            if !is_reported {
                continue;
            }
            let (url, code) = match event.method.as_str() {
                "POST" => (focus.split('/').next().unwrap_or_default(), "201"),
                "DELETE" => (focus.as_str(), "204"),
                _ => (focus.as_str(), "200"),
            };
            let mut entry = json!({
                "fullUrl": format!("{base_url}/{focus}"),
                "request": { "method": event.method, "url": url },
                "response": { "status": code },
            });
            if let (Some(resource), Some(map)) = (&event.resource, entry.as_object_mut()) {
                map.insert("resource".to_owned(), resource.clone());
            }
            entries.push(entry);
            entries.extend(event.alert.as_ref().map(|alert| {
                let name = derived_id(&[name.as_bytes(), event.number.to_string().as_bytes()]);
                json!({
                    "fullUrl": format!("urn:uuid:{name}"),
                    "resource": alert,
                    "request": { "method": "GET", "url": focus },
                    "response": { "status": "200" },
                })
            }));
        }
        json!({
            "resourceType": "Bundle",
            "id": name,
            "meta": { "profile": [format!("{GUIDE}backport-subscription-notification-r4")] },
            "type": "history",
            "timestamp": render_instant(now),
            "entry": entries,
        })
    }

    /// Wraps a notification in a FHIR message.
    pub fn message(&self, notification: &Value, now: Timestamp) -> Value {
        let name = notification.get("id").and_then(Value::as_str).unwrap_or_default();
        let header = derived_id(&[name.as_bytes(), b"header"]);
        let full_url = format!("urn:uuid:{name}");
        json!({
            "resourceType": "Bundle",
            "id": derived_id(&[name.as_bytes(), b"message"]),
            "type": "message",
            "timestamp": render_instant(now),
            "entry": [
                {
                    "fullUrl": format!("urn:uuid:{header}"),
                    "resource": {
                        "resourceType": "MessageHeader",
                        "id": header,
                        "eventUri": self.topic,
                        "source": { "name": "Medulla", "endpoint": self.base_url },
                        "focus": [{ "reference": full_url }],
                    },
                },
                { "fullUrl": full_url, "resource": notification },
            ],
        })
    }
}
