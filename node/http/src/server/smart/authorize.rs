//! The authorization endpoint (RFC 6749 section 4.1.1): validates an app's request and sends the
//! browser to the console, where the user logs in and decides. It stores nothing.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::http::Method;
use axum::response::{IntoResponse, Redirect, Response};
use node_auth::apps::RegisteredApp;
use node_fhir::respond::base_url;
use node_gateway::authorizations::now;
use node_rest::app::{App, AppState};
use node_rest::request::RequestHead;
use serde::{Deserialize, Serialize};

use super::sealed::{self, Sealed};
use super::{read_form, with_query};
use crate::server::auth::security;
use crate::server::token::{OAuthError, TokenForm};

/// The time a user has to log in and decide, in seconds.
const REQUEST_SECONDS_MAX: u64 = 900;
/// The maximum size in bytes of the scope list (LIM-1). `STATE_BYTES_MAX` limits the combined size
/// of `state` and `nonce`.
pub(super) const SCOPE_BYTES_MAX: usize = 4_096;
const STATE_BYTES_MAX: usize = 2_048;
/// Length of a SHA-256 digest in base64url.
const CHALLENGE_BYTES: usize = 43;

/// The context of an EHR launch. Only the same user can complete it, and only for the same app.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Launch {
    pub(super) principal: String,
    pub(super) client_id: String,
    pub(super) patient: String,
}

impl Sealed for Launch {
    const KIND: &'static str = "launch";
}

/// A valid authorization request that awaits the user's decision.
#[derive(Serialize, Deserialize)]
pub(super) struct PendingRequest {
    pub(super) client_id: String,
    pub(super) redirect_uri: String,
    pub(super) state: String,
    pub(super) nonce: Option<String>,
    pub(super) challenge: String,
    /// The requested scopes, narrowed to the app's registration.
    pub(super) scopes: Vec<String>,
    /// The URL of the FHIR interface.
    pub(super) audience: String,
    pub(super) launch: Option<Launch>,
    /// The earliest login time that `prompt=login` or `max_age` accepts, in seconds since 1970.
    pub(super) login_at_min: Option<u64>,
}

impl Sealed for PendingRequest {
    const KIND: &'static str = "request";
}

impl PendingRequest {
    /// Returns whether the app needs a patient in context. `patient/` scopes imply
    /// `launch/patient`.
    pub(super) fn needs_patient(&self) -> bool {
        let is_for_patient =
            |scope: &String| scope == "launch/patient" || scope.starts_with("patient/");
        self.launch.is_some() || self.scopes.iter().any(is_for_patient)
    }
}

/// `GET` and `POST /auth/authorize`.
pub(super) async fn authorize(State(app): AppState, head: RequestHead, body: Body) -> Response {
    match Box::pin(location(&app, &head, body)).await {
        Ok(location) => Redirect::to(&location).into_response(),
        Err(error) => error.into_response(),
    }
}

/// Returns the URL to redirect the browser to. Errors are sent to the app only after its redirect
/// URI is confirmed to be registered (section 4.1.2.1).
async fn location(app: &Arc<App>, head: &RequestHead, body: Body) -> Result<String, OAuthError> {
    let security = security(app)?;
    let form = if head.method == Method::POST {
        read_form(app, head, body).await?
    } else {
        TokenForm::parse(head.uri.query().unwrap_or_default())?
    };
    let client = security.app(form.required("client_id")?);
    let client = client.ok_or_else(|| invalid("no app is registered with this client_id"))?;
    let redirect_uri = form.required("redirect_uri")?;
    if !client.redirect_uris.iter().any(|registered| registered == redirect_uri) {
        return Err(invalid("redirect_uri is not registered for this app"));
    }
    match validate(app, head, &client, &form).await {
        Ok(request) => {
            let expires_at = now(&app.gateway) + REQUEST_SECONDS_MAX;
            let text = sealed::seal(app, &request, expires_at).await?;
            // With `login`, the console makes an identity provider ask for credentials again.
            let login = if request.login_at_min.is_some() { "1" } else { "" };
            let page = with_query("/console/authorize", &[("request", &text), ("login", login)]);
            // Times have a resolution of one second, so a login just before this request would be
            // mistaken for a new one. If a new login is required, the user is therefore sent
            // directly to the sign-in page.
            let is_forced = login_age_max(&form)? == Some(0);
            Ok(if is_forced { with_query("/console/sign-in", &[("to", &page)]) } else { page })
        }
        Err(error) => {
            let state = form.get("state").filter(|state| state.len() <= STATE_BYTES_MAX);
            let pairs = [
                ("error", error.error),
                ("error_description", error.reason.message.as_str()),
                ("state", state.unwrap_or_default()),
            ];
            Ok(with_query(redirect_uri, &pairs))
        }
    }
}

fn invalid(reason: &str) -> OAuthError {
    OAuthError::new("invalid_request", reason)
}

fn has_prompt(form: &TokenForm, wanted: &str) -> bool {
    form.get("prompt").is_some_and(|words| words.split_whitespace().any(|word| word == wanted))
}

/// Returns the maximum age of the user's login, in seconds (OpenID Connect Core section 3.1.2.1).
fn login_age_max(form: &TokenForm) -> Result<Option<u64>, OAuthError> {
    let stated = form.get("max_age").map(str::parse::<u64>).transpose();
    let stated = stated.map_err(|_| invalid("max_age must be a number of seconds"))?;
    Ok(if has_prompt(form, "login") { Some(0) } else { stated })
}

async fn validate(
    app: &Arc<App>,
    head: &RequestHead,
    client: &RegisteredApp,
    form: &TokenForm,
) -> Result<PendingRequest, OAuthError> {
    if form.required("response_type")? != "code" {
        return Err(OAuthError::new("unsupported_response_type", "response_type must be code"));
    }
    let (state, nonce) = (form.required("state")?, form.get("nonce"));
    if state.len() + nonce.map_or(0, str::len) > STATE_BYTES_MAX {
        return Err(invalid("state and nonce are too long"));
    }
    let challenge = form.required("code_challenge")?;
    if form.get("code_challenge_method") != Some("S256") || challenge.len() != CHALLENGE_BYTES {
        return Err(invalid("PKCE with code_challenge_method S256 is required"));
    }
    let audience = base_url(app, head);
    let stated = form.get("aud").or_else(|| form.get("resource"));
    if stated.map(|url| url.trim_end_matches('/')) != Some(audience.as_str()) {
        return Err(invalid(&format!("aud must be {audience}")));
    }
    if has_prompt(form, "none") {
        return Err(OAuthError::new("interaction_required", "the user must approve each request"));
    }
    let launch = match form.get("launch") {
        None => None,
        Some(text) => {
            let launch = sealed::open::<Launch>(app, text).await?;
            let launch = launch.filter(|launch| launch.client_id == client.id);
            Some(launch.ok_or_else(|| invalid("launch is unknown or has expired"))?)
        }
    };
    let requested = form.required("scope")?;
    let too_long = || OAuthError::new("invalid_scope", "the list of scopes is too long");
    if requested.len() > SCOPE_BYTES_MAX {
        return Err(too_long());
    }
    let mut scopes = client.grantable(requested);
    scopes.retain(|scope| scope != "launch" || launch.is_some());
    if scopes.is_empty() {
        return Err(OAuthError::new(
            "invalid_scope",
            "the app is registered for none of the scopes",
        ));
    }
    if scopes.join(" ").len() > SCOPE_BYTES_MAX {
        return Err(too_long());
    }
    Ok(PendingRequest {
        client_id: client.id.clone(),
        redirect_uri: form.required("redirect_uri")?.to_owned(),
        state: state.to_owned(),
        nonce: nonce.map(str::to_owned),
        challenge: challenge.to_owned(),
        scopes,
        audience,
        launch,
        login_at_min: login_age_max(form)?.map(|age| now(&app.gateway).saturating_sub(age)),
    })
}
