//! User actions on SMART apps: launching an app from a chart, approving or denying its request, and
//! withdrawing the approval. The console calls these routes with the user's session.

use std::sync::Arc;

use actors_core::Authority;
use axum::body::Body;
use axum::extract::State;
use axum::response::Response;
use node_auth::apps::{RegisteredApp, USER_SCOPES, is_covered};
use node_auth::directory::PATIENT_ROLE;
use node_auth::security::{Delegation, PATIENT_PURPOSE};
use node_auth::token::AppContext;
use node_auth::{Identity, Security};
use node_fhir::respond::base_url;
use node_fhir::smart::site_url;
use node_gateway::authorizations::{self, Authorization, digest, now};
use node_gateway::context::Caller;
use node_gateway::disclosure::Disclosure;
use node_gateway::error::ApiError;
use node_gateway::identity::{NameMatch, resolve_patient_name};
use node_repository::read::audit_failed_read;
use node_rest::access::{SESSIONS, read_write_body, record_session};
use node_rest::app::{App, AppState};
use node_rest::request::RequestHead;
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use super::authorize::{Launch, PendingRequest};
use super::delegation::{
    Code, Ticket, account_digest, in_context, offline_seconds, own_record, set_scopes,
};
use super::inspect::end_authorization;
use super::{respond, sealed, with_query};
use crate::server::auth::security;

/// The time an app has to start its authorization request after an EHR launch, in seconds.
const LAUNCH_SECONDS_MAX: u64 = 300;
/// The time an app has to redeem its code, in seconds.
const CODE_SECONDS_MAX: u64 = 60;
/// The maximum length of a patient key or identifier, in bytes (LIM-1).
const PATIENT_BYTES_MAX: usize = 256;

/// A person who may authorise apps: not a system, and not restricted by scopes.
struct User<'a> {
    security: Arc<Security>,
    identity: &'a Identity,
    offline_seconds: u64,
}

fn denied(reason: &str) -> ApiError {
    ApiError::new(ErrorCode::AccessDenied, reason)
}

impl<'a> User<'a> {
    fn of(app: &App, head: &'a RequestHead) -> Result<Self, ApiError> {
        let security = security(app)?;
        let identity = head.identity.as_deref().filter(|who| who.grant.scopes.is_none());
        let user = identity.and_then(|identity| {
            let offline_seconds = offline_seconds(&security, identity.principal.as_str())?;
            Some(Self { security: Arc::clone(&security), identity, offline_seconds })
        });
        user.ok_or_else(|| denied("only a logged-in user can authorise apps"))
    }

    fn name(&self) -> &'a str {
        self.identity.principal.as_str()
    }

    fn may_use(&self, client: &RegisteredApp) -> bool {
        client.serves(&self.identity.grant.tenant, self.security.home_tenant())
    }

    fn app(&self, id: &str) -> Result<RegisteredApp, ApiError> {
        let client = self.security.app(id).filter(|client| self.may_use(client));
        client.ok_or_else(|| denied("the app is not registered for your organisation"))
    }

    /// Returns the user's own record if their only role is `patient`.
    fn only_record(&self) -> Option<&'a str> {
        let grant = &self.identity.grant;
        own_record(grant).filter(|_| grant.roles == [PATIENT_ROLE])
    }

    /// Returns the FHIR resource that describes the user, as an absolute URL or relative to the
    /// FHIR base.
    fn resource(&self) -> Option<String> {
        let own = || self.only_record().map(|record| format!("Patient/{record}"));
        self.identity.fhir_user.clone().or_else(own)
    }

    /// Decrypts a pending request and removes the scopes that this user cannot grant.
    async fn request(
        &self,
        app: &App,
        text: &str,
    ) -> Result<(PendingRequest, RegisteredApp), ApiError> {
        let expired = || ApiError::bad_request("the request has expired; start the app again");
        let mut request = sealed::open::<PendingRequest>(app, text).await?.ok_or_else(expired)?;
        let client = self.app(&request.client_id)?;
        if !client.redirect_uris.contains(&request.redirect_uri) {
            return Err(expired());
        }
        if request.launch.as_ref().is_some_and(|launch| launch.principal != self.name()) {
            return Err(denied("another user launched the app"));
        }
        // An emergency session starts without a login, so it never counts as a recent login.
        let is_too_old = |min| self.identity.issued_at < min || self.identity.grant.is_emergency;
        if request.login_at_min.is_some_and(is_too_old) {
            return Err(ApiError::new(ErrorCode::NotAuthenticated, "the app requires a new login"));
        }
        request.scopes.retain(|scope| match scope.as_str() {
            "offline_access" => self.offline_seconds > 0,
            scope if USER_SCOPES.contains(&scope) => self.resource().is_some(),
            _ => true,
        });
        Ok((request, client))
    }

    /// Returns the patient of a request, unless the user has to choose one.
    fn given_patient(&self, request: &PendingRequest) -> Option<String> {
        let launched = request.launch.as_ref().map(|launch| launch.patient.as_str());
        launched.or_else(|| self.only_record()).filter(|_| request.needs_patient()).map(Into::into)
    }

    /// Returns the purpose of use of an app's requests.
    fn purpose(&self, client: &RegisteredApp, patient: Option<&str>) -> String {
        let is_own = patient.is_some() && patient == own_record(&self.identity.grant);
        let is_patient = is_own || self.only_record().is_some();
        if is_patient { PATIENT_PURPOSE.to_owned() } else { client.purpose.clone() }
    }
}

fn is_launchable(client: &RegisteredApp) -> bool {
    !client.launch_url.is_empty() && is_covered("launch", &client.scopes)
}

/// `GET /auth/apps`: the apps that can be launched from a chart.
pub(super) async fn get_apps(State(app): AppState, head: RequestHead) -> Response {
    respond(User::of(&app, &head).map(|user| {
        let apps = user.security.apps().into_iter();
        let apps = apps.filter(|client| user.may_use(client) && is_launchable(client));
        let apps: Vec<Value> = apps.map(|one| json!({ "id": one.id, "name": one.name })).collect();
        json!({ "apps": apps })
    }))
}

/// `POST /auth/apps/launch` with `app` and `patient`: the URL at which an EHR launch starts. Access
/// to the patient is checked when the user approves.
pub(super) async fn post_launch(State(app): AppState, head: RequestHead, body: Body) -> Response {
    respond(Box::pin(launch(&app, &head, body)).await)
}

async fn launch(app: &Arc<App>, head: &RequestHead, body: Body) -> Result<Value, ApiError> {
    let (user, posted) = (User::of(app, head)?, read_write_body(app, head, body).await?);
    let (client, patient) = (user.app(posted.text("app")?)?, posted.text("patient")?);
    if !is_launchable(&client) || patient.is_empty() || patient.len() > PATIENT_BYTES_MAX {
        return Err(ApiError::bad_request("a launch needs a patient and an app with a launch URL"));
    }
    let (principal, patient) = (user.name().to_owned(), patient.to_owned());
    let launch = Launch { principal, client_id: client.id.clone(), patient };
    let launch = sealed::seal(app, &launch, now(&app.gateway) + LAUNCH_SECONDS_MAX).await?;
    let issuer = base_url(app, head);
    let pairs = [("iss", issuer.as_str()), ("launch", launch.as_str())];
    Ok(json!({ "location": with_query(&client.launch_url, &pairs) }))
}

/// `POST /auth/apps/request` with `request` and optionally `patient`: the data for the consent
/// screen.
pub(super) async fn post_request(State(app): AppState, head: RequestHead, body: Body) -> Response {
    respond(Box::pin(describe(&app, &head, body)).await)
}

async fn describe(app: &Arc<App>, head: &RequestHead, body: Body) -> Result<Value, ApiError> {
    let (user, posted) = (User::of(app, head)?, read_write_body(app, head, body).await?);
    let (request, client) = user.request(app, posted.text("request")?).await?;
    let given = user.given_patient(&request);
    let may_choose = request.needs_patient() && given.is_none();
    let chosen = Some(posted.optional_text("patient")).filter(|key| may_choose && !key.is_empty());
    let patient = given.as_deref().or(chosen);
    Ok(json!({
        "app": client.name,
        "scopes": request.scopes,
        "purpose": user.purpose(&client, patient),
        "patient": patient,
        "may_choose": may_choose,
        "offline_days": user.offline_seconds / 86_400,
    }))
}

/// `POST /auth/apps/decision` with `request`, `approve`, `scopes` and optionally `patient`: the URL
/// at which the app receives its code or the denial.
pub(super) async fn post_decision(State(app): AppState, head: RequestHead, body: Body) -> Response {
    respond(Box::pin(decide(&app, &head, body)).await)
}

async fn decide(app: &Arc<App>, head: &RequestHead, body: Body) -> Result<Value, ApiError> {
    let (user, posted) = (User::of(app, head)?, read_write_body(app, head, body).await?);
    let (request, client) = user.request(app, posted.text("request")?).await?;
    let location = |name: &str, value: &str| {
        let pairs = [(name, value), ("state", request.state.as_str())];
        json!({ "location": with_query(&request.redirect_uri, &pairs) })
    };
    let is_chosen = |scope: &str| {
        let chosen = posted.body.get("scopes").and_then(Value::as_array);
        scope.starts_with("launch") || chosen.is_some_and(|all| all.iter().any(|one| one == scope))
    };
    let mut scopes = request.scopes.clone();
    let needs_openid = |scope: &str| USER_SCOPES.contains(&scope);
    scopes.retain(|scope| is_chosen(scope) && (!needs_openid(scope) || is_chosen("openid")));
    if posted.body.get("approve") != Some(&Value::Bool(true)) || scopes.is_empty() {
        let operation = format!("deny-app {}", client.id);
        record_session(app, head, user.name(), &operation, Ok(())).await?;
        return Ok(location("error", "access_denied"));
    }
    let patient = match user.given_patient(&request) {
        None if request.needs_patient() => Some(posted.text("patient")?.to_owned()),
        given => given,
    };
    let patient = record_approval(app, head, &user, &client, patient).await?;
    let ticket = ticket(app, &user, &client, &request, patient.as_deref(), scopes);
    let (delegation, now) = (&ticket.delegation, now(&app.gateway));
    let stored = Authorization {
        id: delegation.id.clone(),
        client_id: client.id.clone(),
        generation: 0,
        logged_in_at: delegation.logged_in_at,
        granted_at: now,
        expires_at: now + CODE_SECONDS_MAX,
        session: delegation.app.user_session.as_deref().map(digest),
    };
    authorizations::add(&app.gateway, user.name(), &stored).await?;
    let code = Code {
        ticket,
        redirect_uri: request.redirect_uri.clone(),
        challenge: request.challenge.clone(),
        nonce: request.nonce.clone(),
    };
    let code = sealed::seal(app, &code, stored.expires_at).await?;
    Ok(location("code", &code))
}

/// Audits an approval. If it has a patient, checks that the user may read that record for the app's
/// purpose, and returns its key.
async fn record_approval(
    app: &App,
    head: &RequestHead,
    user: &User<'_>,
    client: &RegisteredApp,
    patient: Option<String>,
) -> Result<Option<String>, ApiError> {
    let (gateway, operation) = (&app.gateway, format!("authorize-app {}", client.id));
    let Some(name) = patient else {
        return record_session(app, head, user.name(), &operation, Ok(None)).await;
    };
    if name.is_empty() || name.len() > PATIENT_BYTES_MAX {
        return Err(ApiError::bad_request("the app needs a patient"));
    }
    let snapshot = gateway.runtime.snapshot().await?;
    let (patient, exists) = match resolve_patient_name(gateway, &*snapshot, &name).await? {
        NameMatch::Found(patient) => (patient, true),
        NameMatch::NotFound(patient) | NameMatch::Several(patient) => (patient, false),
    };
    let grant = in_context(&user.identity.grant, Some(patient.key()));
    let caller = Caller {
        purpose: user.purpose(client, Some(patient.key())),
        authority: Authority::Granted(Arc::new(grant)),
        view: None,
        ..head.caller.clone()
    };
    let mut disclosure = Disclosure::new(gateway, &caller, gateway.facility(SESSIONS), &operation);
    let permit = if exists { disclosure.check(&*snapshot, &patient).await? } else { None };
    drop(snapshot);
    let Some(permit) = permit else {
        // A denied patient and an unknown patient get the same response.
        let error = denied("there is no such patient, or you may not share this record");
        return Err(audit_failed_read(gateway, &caller, patient, &operation, error).await);
    };
    disclosure.add(&permit);
    Ok(Some(disclosure.release(patient.key().to_owned()).await?.into_inner()))
}

fn ticket(
    app: &App,
    user: &User<'_>,
    client: &RegisteredApp,
    request: &PendingRequest,
    patient: Option<&str>,
    scopes: Vec<String>,
) -> Ticket {
    let identity = user.identity;
    let has = |wanted: &str| scopes.iter().any(|scope| scope == wanted);
    let is_offline = has("offline_access");
    let absolute = |resource: String| {
        if resource.contains("://") { resource } else { format!("{}/{resource}", request.audience) }
    };
    let mut delegation = Delegation {
        id: app.gateway.fresh_id(),
        principal: user.name().to_owned(),
        logged_in_at: identity.issued_at,
        ends_at: if is_offline {
            now(&app.gateway) + user.offline_seconds
        } else {
            identity.ends_at
        },
        grant: in_context(&identity.grant, patient),
        fhir_user: user.resource().filter(|_| USER_SCOPES.into_iter().any(has)).map(absolute),
        app: AppContext {
            client_id: client.id.clone(),
            purpose: user.purpose(client, patient),
            scopes: Vec::new(),
            has_patient: patient.is_some(),
            issuer: site_url(&request.audience).to_owned(),
            user_session: (!is_offline).then(|| identity.session.clone()),
        },
    };
    set_scopes(&mut delegation, scopes);
    Ticket { delegation, generation: 0, account: account_digest(&user.security, user.name()) }
}

/// `GET /auth/apps/authorizations`: the apps that have access on the user's behalf.
pub(super) async fn get_authorizations(State(app): AppState, head: RequestHead) -> Response {
    respond(Box::pin(list(&app, &head)).await)
}

async fn list(app: &App, head: &RequestHead) -> Result<Value, ApiError> {
    let user = User::of(app, head)?;
    let all = authorizations::of(&app.gateway, user.name()).await?;
    let listed = all.into_iter().map(|one| {
        let name = user.security.app(&one.client_id).map_or(one.client_id, |client| client.name);
        let is_offline = one.session.is_none();
        json!({ "id": one.id, "app": name, "granted_at": one.granted_at, "offline": is_offline })
    });
    Ok(json!({ "authorizations": listed.collect::<Vec<_>>() }))
}

/// `POST /auth/apps/withdraw` with the `id` of one of the user's authorizations.
pub(super) async fn post_withdraw(State(app): AppState, head: RequestHead, body: Body) -> Response {
    respond(Box::pin(withdraw(&app, &head, body)).await)
}

async fn withdraw(app: &Arc<App>, head: &RequestHead, body: Body) -> Result<Value, ApiError> {
    let (user, posted) = (User::of(app, head)?, read_write_body(app, head, body).await?);
    let id = posted.text("id")?;
    let all = authorizations::of(&app.gateway, user.name()).await?;
    if let Some(one) = all.iter().find(|one| one.id == id) {
        end_authorization(app, head, user.name(), id, &one.client_id).await?;
    }
    Ok(json!({}))
}
