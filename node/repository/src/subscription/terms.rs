//! The settings (`Terms`) of a Subscription, parsed from the resource. A subscription that cannot
//! be served is rejected.

use axum::http::{HeaderName, HeaderValue, header};
use node_gateway::webhook_target::{WebhookAllowlist, WebhookTarget};
use schema_fhir::FhirError;
use schema_types::error_code::ErrorCode;
use schema_types::time::Timestamp;
use serde_json::Value;

use super::filter::Filter;
use super::limits::{
    EVENTS_PER_NOTIFICATION_MAX, FILTERS_MAX, HEADER_BYTES_MAX, HEADERS_MAX, HEARTBEAT_SECONDS_MAX,
    TIMEOUT_SECONDS, TIMEOUT_SECONDS_MAX,
};
use super::topic::{Topic, TopicTrigger};

/// The URL prefix of the profiles and extensions of the Subscriptions Backport guide.
pub const GUIDE: &str = "http://hl7.org/fhir/uv/subscriptions-backport/StructureDefinition/";
/// The connection-level headers that a subscriber may not set.
const RESERVED_HEADERS: [HeaderName; 8] = [
    header::HOST,
    header::CONTENT_LENGTH,
    header::CONTENT_TYPE,
    header::TRANSFER_ENCODING,
    header::CONNECTION,
    header::UPGRADE,
    header::TE,
    header::EXPECT,
];

/// The payload content of a notification.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Content {
    /// No resource ids or contents.
    Empty,
    /// Resource ids only.
    IdOnly,
    /// Complete resources.
    Full,
}

impl Content {
    /// Parses a payload content code, returning `None` if it is unknown.
    pub fn of(code: &str) -> Option<Self> {
        match code {
            "empty" => Some(Self::Empty),
            "id-only" => Some(Self::IdOnly),
            "full-resource" => Some(Self::Full),
            _ => None,
        }
    }
}

/// The delivery channel.
#[derive(Clone, PartialEq, Eq)]
pub enum Channel {
    /// An HTTP request to an endpoint (REST hook).
    Hook(WebhookTarget),
    /// A FHIR message posted to an endpoint.
    Message(WebhookTarget),
    /// A WebSocket that the subscriber opens.
    Socket,
}

/// All settings needed to serve a subscription. Does not implement `Debug`, because headers may
/// contain passwords.
#[derive(Clone)]
pub struct Terms {
    /// The topic, or `None` for an R4 criteria-based subscription.
    pub topic: Option<&'static Topic>,
    /// The filters. All filters for the changed resource's type must match.
    filters: Vec<Filter>,
    /// The channel over which notifications are sent.
    pub channel: Channel,
    /// The HTTP headers to send with each notification.
    pub headers: Vec<(HeaderName, HeaderValue)>,
    /// The payload content of notifications.
    pub content: Content,
    /// The interval between heartbeats, if they were requested.
    pub heartbeat_seconds: Option<u32>,
    /// The timeout of one delivery attempt.
    pub timeout_seconds: u32,
    /// The maximum number of events in one notification.
    pub events_max: u64,
    /// When the subscription ends.
    pub ends_at: Option<Timestamp>,
}

/// Returns the error for an unsupported element, with its path and the reason.
fn unsupported_element(place: &str, reason: impl Into<String>) -> FhirError {
    let problem =
        FhirError::new(ErrorCode::FhirStructure, &format!("Subscription.{place}"), reason);
    problem.with_status(422).with_issue_type("not-supported")
}

/// Returns the value of an extension from the Subscriptions Backport guide.
fn extension<'a>(element: Option<&'a Value>, name: &'a str, value: &'a str) -> Option<&'a Value> {
    extensions(element, name, value).next()
}

fn extensions<'a>(
    element: Option<&'a Value>,
    name: &'a str,
    value: &'a str,
) -> impl Iterator<Item = &'a Value> {
    let listed = element.and_then(|element| element.get("extension")).and_then(Value::as_array);
    let is_it = move |one: &&Value| {
        let url = one.get("url").and_then(Value::as_str).unwrap_or_default();
        url.strip_prefix(GUIDE) == Some(name)
    };
    listed.into_iter().flatten().filter(is_it).filter_map(move |one| one.get(value))
}

impl Terms {
    /// Parses a Subscription. `base` is this server's base URL.
    ///
    /// # Errors
    /// Returns the element that cannot be served and the reason.
    pub fn read(resource: &Value, rules: &WebhookAllowlist, base: &str) -> Result<Self, FhirError> {
        let criteria = resource.get("criteria").and_then(Value::as_str).unwrap_or_default();
        let (topic, filters) = subject(resource, criteria, base)?;
        let channel = resource.get("channel").unwrap_or(&Value::Null);
        let payload = channel.get("payload").and_then(Value::as_str);
        check_payload(payload)?;
        let stated = extension(channel.get("_payload"), "backport-payload-content", "valueCode");
        let content = match (stated.and_then(Value::as_str), topic) {
            (None, _) if payload.is_none_or(str::is_empty) => Content::Empty,
            // A MIME type without a payload content extension gets the R4 behaviour.
            (None, None) => Content::Full,
            (None, Some(_)) => Content::IdOnly,
            (Some(code), _) => Content::of(code).ok_or_else(|| {
                unsupported_element(
                    "channel.payload",
                    "the payload content must be empty, id-only or full-resource",
                )
            })?,
        };
        let number =
            |name: &str, value: &str, most: u32| match extension(Some(channel), name, value) {
                None => Ok(None),
                Some(stated) => {
                    let number = stated.as_u64().and_then(|number| u32::try_from(number).ok());
                    let number = number.filter(|number| (1..=most).contains(number));
                    let reason = format!("{name} must be between 1 and {most}");
                    number.map(Some).ok_or_else(|| unsupported_element("channel", reason))
                }
            };
        let seconds = "valueUnsignedInt";
        let heartbeat = number("backport-heartbeat-period", seconds, HEARTBEAT_SECONDS_MAX)?;
        let timeout = number("backport-timeout", seconds, TIMEOUT_SECONDS_MAX)?;
        let most = number("backport-max-count", "valuePositiveInt", u32::MAX)?;
        Ok(Self {
            topic,
            filters,
            channel: parse_channel(channel, topic.is_some(), rules)?,
            headers: headers(channel)?,
            content,
            heartbeat_seconds: heartbeat,
            timeout_seconds: timeout.unwrap_or(TIMEOUT_SECONDS),
            events_max: most
                .map_or(EVENTS_PER_NOTIFICATION_MAX, u64::from)
                .min(EVENTS_PER_NOTIFICATION_MAX),
            ends_at: end(resource)?,
        })
    }

    /// Returns the topic's trigger, if the subscription has a topic.
    pub fn topic_trigger(&self) -> Option<TopicTrigger> {
        self.topic.map(|topic| topic.happening)
    }

    /// Returns whether changes to a resource type can match.
    pub fn covers_type(&self, resource_type: &str) -> bool {
        let types = self.topic.map_or(&[][..], |topic| topic.types);
        (types.is_empty() || types.contains(&resource_type))
            && (self.filters.is_empty()
                || self.filters.iter().any(|filter| filter.resource_type == resource_type))
    }

    /// Returns the filters for a resource type.
    pub fn filters<'a>(&'a self, resource_type: &'a str) -> impl Iterator<Item = &'a Filter> {
        self.filters.iter().filter(move |filter| filter.resource_type == resource_type)
    }
}

fn subject(
    resource: &Value,
    criteria: &str,
    base: &str,
) -> Result<(Option<&'static Topic>, Vec<Filter>), FhirError> {
    let unfit = |reason| unsupported_element("criteria", reason);
    if criteria.is_empty() {
        return Err(unfit("criteria must be a topic URL or a search".to_owned()));
    }
    if !criteria.contains(':') || criteria.contains('?') {
        return Ok((None, vec![Filter::read(criteria, base).map_err(unfit)?]));
    }
    let reason =
        "there is no such topic; the CapabilityStatement at /fhir/metadata lists the topics";
    let topic = Topic::at(criteria).ok_or_else(|| unfit(reason.to_owned()))?;
    let stated = extensions(resource.get("_criteria"), "backport-filter-criteria", "valueString");
    let mut filters = Vec::new();
    for filter in stated.filter_map(Value::as_str) {
        filters.extend(Filter::of_topic(filter, topic.types, base).map_err(unfit)?);
        if filters.len() > FILTERS_MAX {
            return Err(unfit(format!("at most {FILTERS_MAX} filters are allowed")));
        }
    }
    let strange = filters
        .iter()
        .find(|filter| !topic.types.is_empty() && !topic.types.contains(&filter.resource_type));
    match strange {
        Some(filter) => {
            let reason = format!("the topic does not cover {}", filter.resource_type);
            Err(unfit(reason))
        }
        None => Ok((Some(topic), filters)),
    }
}

fn check_payload(payload: Option<&str>) -> Result<(), FhirError> {
    let Some(payload) = payload.filter(|payload| !payload.is_empty()) else { return Ok(()) };
    let mut parts = payload.split(';').map(str::trim);
    let is_json = matches!(parts.next(), Some("application/fhir+json" | "application/json"));
    let is_r4 = parts.all(|part| match part.split_once('=') {
        Some(("fhirVersion", version)) => version.trim_matches('"') == "4.0",
        Some(("charset", charset)) => charset.eq_ignore_ascii_case("utf-8"),
        Some(_) | None => false,
    });
    match is_json && is_r4 {
        true => Ok(()),
        false => Err(unsupported_element(
            "channel.payload",
            "the payload must be application/fhir+json for FHIR R4",
        )),
    }
}

fn parse_channel(
    channel: &Value,
    has_topic: bool,
    rules: &WebhookAllowlist,
) -> Result<Channel, FhirError> {
    if extension(channel.get("_type"), "backport-channel-type", "valueCoding").is_some() {
        return Err(unsupported_element("channel.type", "custom channel types are not supported"));
    }
    let target = || {
        let url = channel.get("endpoint").and_then(Value::as_str).unwrap_or_default();
        rules.target(url).map_err(|reason| unsupported_element("channel.endpoint", reason))
    };
    match channel.get("type").and_then(Value::as_str) {
        Some("rest-hook") => Ok(Channel::Hook(target()?)),
        Some("message") if has_topic => Ok(Channel::Message(target()?)),
        Some("message") => Err(unsupported_element(
            "channel.type",
            "the message channel is supported only for topics",
        )),
        Some("websocket") => Ok(Channel::Socket),
        Some(_) | None => Err(unsupported_element(
            "channel.type",
            "the channel type must be rest-hook, websocket or message",
        )),
    }
}

fn headers(channel: &Value) -> Result<Vec<(HeaderName, HeaderValue)>, FhirError> {
    let stated = channel.get("header").and_then(Value::as_array).map_or(&[][..], Vec::as_slice);
    if stated.len() > HEADERS_MAX {
        return Err(unsupported_element(
            "channel.header",
            format!("at most {HEADERS_MAX} headers are allowed"),
        ));
    }
    let read = |header: &Value| {
        let text = header.as_str().filter(|text| text.len() <= HEADER_BYTES_MAX);
        let (name, value) = text.and_then(|text| text.split_once(':'))?;
        let name: HeaderName = name.trim().parse().ok()?;
        let mut value: HeaderValue = value.trim().parse().ok()?;
        value.set_sensitive(true);
        (!RESERVED_HEADERS.contains(&name)).then_some((name, value))
    };
    let problem = |index: usize| {
        let reason = "expected \"Name: value\"; connection headers are not allowed";
        unsupported_element(&format!("channel.header[{index}]"), reason)
    };
    let numbered = stated.iter().enumerate();
    numbered.map(|(index, header)| read(header).ok_or_else(|| problem(index))).collect()
}

fn end(resource: &Value) -> Result<Option<Timestamp>, FhirError> {
    let Some(stated) = resource.get("end").and_then(Value::as_str) else { return Ok(None) };
    let end = chrono::DateTime::parse_from_rfc3339(stated);
    let end =
        end.map_err(|_| unsupported_element("end", "expected an instant with a time zone offset"))?;
    Ok(Some(Timestamp::from_unix_micros(end.timestamp_micros())))
}
