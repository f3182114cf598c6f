//! The subscription operations `$status`, `$events` and `$get-ws-binding-token`, and the
//! subscription entries of the CapabilityStatement.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Path, State};
use axum::response::Response;
use axum::routing::get;
use node_gateway::error::ApiError;
use node_outbound::subscriptions::access;
use node_outbound::subscriptions::deliver::{current, head};
use node_outbound::subscriptions::follow::ServedSubscription;
use node_outbound::subscriptions::notification::Kind;
use node_outbound::subscriptions::payload::build_payloads;
use node_outbound::subscriptions::serve::terms;
use node_repository::read;
use node_repository::read::scopes::includes;
use node_repository::read::subscriber::subscriber;
use node_repository::stored::SUBSCRIPTION;
use node_repository::subscription::limits::{BOUND_MAX, EVENTS_PER_RESPONSE_MAX};
use node_repository::subscription::rows::{self, Progress, Registration};
use node_repository::subscription::terms::{Channel, Content, GUIDE};
use node_repository::subscription::topic::{TOPICS, Topic};
use node_rest::Routes;
use node_rest::app::App;
use node_rest::body::receive_small;
use node_rest::request::RequestHead;
use schema_fhir::time::render_instant;
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use crate::respond::{base_url, check_accept, json_response};
use crate::subscription_socket::get_socket;

/// The path of the WebSocket endpoint, relative to the FHIR base URL.
const SOCKET_PATH: &str = "websocket";

/// Returns the routes.
pub(crate) fn routes() -> Routes<Arc<App>> {
    Routes::new()
        .route("/fhir/websocket", get(get_socket))
        .operational("/fhir/Subscription/$status", get(all_status).post(all_status))
        .operational("/fhir/Subscription/$get-ws-binding-token", get(all_tokens).post(all_tokens))
        .operational("/fhir/Subscription/{id}/$status", get(one_status).post(one_status))
        .route("/fhir/Subscription/{id}/$events", get(one_events).post(one_events))
        .operational(
            "/fhir/Subscription/{id}/$get-ws-binding-token",
            get(one_token).post(one_token),
        )
}

/// Adds subscription support to the CapabilityStatement.
pub fn announce(statement: &mut Value, base_url: &str) {
    let Some(rest) = statement.pointer_mut("/rest/0").and_then(Value::as_object_mut) else {
        return;
    };
    let url = "http://hl7.org/fhir/StructureDefinition/capabilitystatement-websocket";
    let socket = json!({ "url": url, "valueUri": socket_url(base_url) });
    let extensions = rest.entry("extension").or_insert_with(|| json!([]));
    extensions.as_array_mut().into_iter().for_each(|listed| listed.push(socket.clone()));
    let resources = rest.get_mut("resource").and_then(Value::as_array_mut);
    let mut resources = resources.into_iter().flatten();
    let Some(resource) = resources.find(|one| one["type"] == SUBSCRIPTION) else { return };
    let url = format!("{GUIDE}capabilitystatement-subscriptiontopic-canonical");
    let topics = TOPICS.iter().map(Topic::url);
    let topics = topics.map(|topic| json!({ "url": url, "valueCanonical": topic }));
    resource["extension"] = topics.collect();
    resource["supportedProfile"] = json!([format!("{GUIDE}backport-subscription")]);
    let operations = ["status", "events", "get-ws-binding-token"].map(|name| {
        let definition = GUIDE.replace("StructureDefinition", "OperationDefinition");
        json!({ "name": name, "definition": format!("{definition}backport-subscription-{name}") })
    });
    resource["operation"] = json!(operations);
}

fn socket_url(base_url: &str) -> String {
    // `http` becomes `ws`, and `https` becomes `wss`.
    format!("{}/{SOCKET_PATH}", base_url.replacen("http", "ws", 1))
}

type OperationParameters = Vec<(String, String)>;

/// Reads the operation's parameters from the query string and from a Parameters resource in the
/// body.
async fn parameters(
    app: &Arc<App>,
    head: &RequestHead,
    body: Body,
    known: &[&str],
) -> Result<OperationParameters, ApiError> {
    check_accept(head)?;
    let mut stated = head.pairs.clone();
    stated.retain(|(name, _)| name != "_format");
    let received = receive_small(app, &head.headers, body).await?;
    if !received.bytes.is_empty() {
        let wrong = || {
            ApiError::new(ErrorCode::FhirStructure, "the body must be a valid Parameters resource")
        };
        let posted: Value =
            schema_budget::json::parse_unchecked(&received.bytes).map_err(|_| wrong())?;
        if posted.get("resourceType").and_then(Value::as_str) != Some("Parameters") {
            return Err(wrong());
        }
        let listed = posted.get("parameter").and_then(Value::as_array);
        for one in listed.into_iter().flatten() {
            let name = one.get("name").and_then(Value::as_str).ok_or_else(wrong)?;
            let fields = one.as_object().into_iter().flatten();
            let mut values = fields.filter(|(field, _)| field.starts_with("value"));
            let value = values.next().map(|(_, value)| value).ok_or_else(wrong)?;
            let value = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            stated.push((name.to_owned(), value));
        }
    }
    match stated.iter().any(|(name, _)| !known.contains(&name.as_str())) {
        true => {
            let reason = format!(
                "unknown parameter; the parameters of this operation are: {}",
                known.join(", ")
            );
            Err(ApiError::new(ErrorCode::FhirSearchParameter, reason))
        }
        false => Ok(stated),
    }
}

fn fhir_response(answered: Result<Value, ApiError>) -> Response {
    answered.map_or_else(ApiError::into_fhir, |body| json_response(200, &body))
}

/// A subscription with its delivery state, for a caller who may read it.
struct SubscriptionState {
    served: ServedSubscription,
    progress: Progress,
    count: u64,
}

impl SubscriptionState {
    async fn read(app: &App, head: &RequestHead, id: &str) -> Result<Self, ApiError> {
        let key = ResourceKey { resource_type: SUBSCRIPTION.to_owned(), id: id.to_owned() };
        read::read(&app.gateway, &head.caller, key, None).await?;
        Self::load_unchecked(app, id).await
    }

    async fn load_unchecked(app: &App, id: &str) -> Result<Self, ApiError> {
        let gateway = &app.gateway;
        let snapshot = gateway.runtime.snapshot().await?;
        let registration = rows::registration(&*snapshot, &gateway.tenant, id).await?;
        let unserved = || {
            ApiError::new(
                ErrorCode::FhirNotFound,
                "the subscription is not registered for delivery",
            )
        };
        let registration = registration.ok_or_else(unserved)?;
        let terms = terms(gateway, &*snapshot, id, &registration).await?;
        let terms = terms.map_err(|reason| {
            ApiError::new(
                ErrorCode::FhirStructure,
                format!("the subscription cannot be served: {reason}"),
            )
        })?;
        let count = rows::count(&*snapshot, &gateway.tenant, id).await?;
        let stored = rows::progress(&*snapshot, &gateway.tenant, id).await?;
        let mut progress = current(&stored, &registration.name, count);
        if !registration.is_wanted {
            progress.status = rows::Status::Off;
        }
        let caller = subscriber(gateway, &*snapshot, &registration).await?;
        let caller = caller.unwrap_or_else(|| node_gateway::context::Caller::unproven("", ""));
        let served = ServedSubscription { id: id.to_owned(), registration, terms, caller };
        Ok(Self { served, progress, count })
    }

    fn status(&self) -> Value {
        head(&self.served, &self.progress, self.count).status(Kind::QueryStatus, &[])
    }
}

async fn one_status(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    let work = async {
        parameters(&app, &head, body, &["id", "status"]).await?;
        let state = SubscriptionState::read(&app, &head, &id).await?;
        Ok(searchset(&base_url(&app, &head), vec![state.status()]))
    };
    fhir_response(Box::pin(work).await)
}

fn searchset(base_url: &str, found: Vec<Value>) -> Value {
    let total = found.len();
    let entry = |resource: Value| {
        let id = resource.get("id").and_then(Value::as_str).unwrap_or_default();
        json!({
            "fullUrl": format!("urn:uuid:{id}"),
            "resource": resource,
            "search": { "mode": "match" },
        })
    };
    let entries: Vec<Value> = found.into_iter().map(entry).collect();
    let link = format!("{base_url}/Subscription/$status");
    json!({
        "resourceType": "Bundle",
        "type": "searchset",
        "total": total,
        "link": [{ "relation": "self", "url": link }],
        "entry": entries,
    })
}

fn parameter_values<'a>(stated: &'a OperationParameters, wanted: &str) -> Vec<&'a str> {
    let values = stated.iter().filter(|(name, _)| name == wanted);
    values.flat_map(|(_, value)| value.split(',')).filter(|value| !value.is_empty()).collect()
}

/// Returns the caller's own subscriptions. This works even if the policies grant no access to the
/// subscriptions of other callers.
async fn own_subscriptions(
    app: &App,
    head: &RequestHead,
) -> Result<Vec<(String, Registration)>, ApiError> {
    let gateway = &app.gateway;
    let place = gateway.directory(SUBSCRIPTION);
    read::check_purpose(gateway, &head.caller, place.clone(), "fhir-search Subscription").await?;
    read::audit_read_access(gateway, &head.caller, place, "fhir-search Subscription").await?;
    let snapshot = gateway.runtime.snapshot().await?;
    let all = rows::registrations(&*snapshot, &gateway.tenant).await?;
    let is_own = |one: &Registration| {
        one.principal == head.caller.principal && includes(&head.caller, &one.authority)
    };
    Ok(all.into_iter().filter(|(_, one)| is_own(one)).collect())
}

async fn all_status(State(app): State<Arc<App>>, head: RequestHead, body: Body) -> Response {
    let work = async {
        let stated = parameters(&app, &head, body, &["id", "status"]).await?;
        let (ids, statuses) =
            (parameter_values(&stated, "id"), parameter_values(&stated, "status"));
        let mut found = Vec::new();
        for (id, _) in own_subscriptions(&app, &head).await? {
            if !ids.is_empty() && !ids.contains(&id.as_str()) {
                continue;
            }
            let state = SubscriptionState::load_unchecked(&app, &id).await?;
            if statuses.is_empty() || statuses.contains(&state.progress.status.code()) {
                found.push(state.status());
            }
        }
        Ok(searchset(&base_url(&app, &head), found))
    };
    fhir_response(Box::pin(work).await)
}

async fn one_events(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    fhir_response(Box::pin(events(&app, &head, &id, body)).await)
}

/// Returns past events, filtered by the caller's access.
async fn events(
    app: &Arc<App>,
    request: &RequestHead,
    id: &str,
    body: Body,
) -> Result<Value, ApiError> {
    let known = ["eventsSinceNumber", "eventsUntilNumber", "content"];
    let stated = parameters(app, request, body, &known).await?;
    let number = |name: &str| {
        let stated = parameter_values(&stated, name).first().map(|text| text.parse::<u64>());
        let reason = format!("{name} is not a number");
        stated.transpose().map_err(|_| ApiError::new(ErrorCode::FhirSearchParameter, reason))
    };
    let (since, until) = (number("eventsSinceNumber")?, number("eventsUntilNumber")?);
    let state = SubscriptionState::read(app, request, id).await?;
    let wanted = match parameter_values(&stated, "content").first() {
        Some(code) => Content::of(code).ok_or_else(|| {
            let reason = "content must be empty, id-only or full-resource";
            ApiError::new(ErrorCode::FhirSearchParameter, reason)
        })?,
        None => state.served.terms.content,
    };
    let (first, last) = (since.unwrap_or(1).max(1), until.unwrap_or(u64::MAX).min(state.count));
    let last = last.min(first.saturating_add(EVENTS_PER_RESPONSE_MAX - 1));
    let gateway = &app.gateway;
    let mut payloads = Vec::new();
    if first <= last {
        let snapshot = gateway.runtime.snapshot().await?;
        let events = rows::events(&*snapshot, &gateway.tenant, id, first, last).await?;
        drop(snapshot);
        payloads = build_payloads(gateway, &request.caller, wanted, events).await?;
    }
    let head = head(&state.served, &state.progress, state.count);
    Ok(head.bundle(Kind::QueryEvents, &payloads, gateway.runtime.now()))
}

async fn one_token(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    fhir_response(Box::pin(token(&app, &head, Some(id), body)).await)
}

async fn all_tokens(State(app): State<Arc<App>>, head: RequestHead, body: Body) -> Response {
    fhir_response(Box::pin(token(&app, &head, None, body)).await)
}

/// Issues a binding token for the caller's subscriptions.
async fn token(
    app: &Arc<App>,
    head: &RequestHead,
    one: Option<String>,
    body: Body,
) -> Result<Value, ApiError> {
    let stated = parameters(app, head, body, &["id"]).await?;
    let named: Vec<String> = match one {
        Some(id) => vec![id],
        None => parameter_values(&stated, "id").into_iter().map(str::to_owned).collect(),
    };
    let holder = head.caller.authorization.clone();
    let mut own = own_subscriptions(app, head).await?;
    own.retain(|(_, registration)| access::may_follow(holder.as_deref(), registration));
    let own: Vec<String> = own.into_iter().map(|(id, _)| id).collect();
    if named.iter().any(|id| !own.contains(id)) {
        let reason = "the caller has no subscription with this id";
        return Err(ApiError::new(ErrorCode::FhirNotFound, reason));
    }
    let mut ids = Vec::new();
    for id in if named.is_empty() { own } else { named.clone() } {
        let state = SubscriptionState::load_unchecked(app, &id).await?;
        let is_socket = state.served.terms.channel == Channel::Socket;
        if !is_socket && !named.is_empty() {
            let reason = "the channel of the subscription is not websocket";
            return Err(ApiError::new(ErrorCode::FhirStructure, reason));
        }
        ids.extend(is_socket.then_some(id));
    }
    if ids.is_empty() || ids.len() > BOUND_MAX {
        let reason = format!("a token must cover 1 to {BOUND_MAX} websocket subscriptions");
        return Err(ApiError::new(ErrorCode::FhirStructure, reason));
    }
    let (token, until) = access::token(&app.gateway, ids.clone(), holder).await?;
    let url = socket_url(&base_url(app, head));
    let mut parameters = vec![
        json!({ "name": "token", "valueString": token }),
        json!({ "name": "expiration", "valueDateTime": render_instant(until) }),
    ];
    let subscriptions = ids.iter().map(|id| json!({ "name": "subscription", "valueString": id }));
    parameters.extend(subscriptions);
    parameters.push(json!({ "name": "websocket-url", "valueUrl": url }));
    Ok(json!({ "resourceType": "Parameters", "parameter": parameters }))
}
