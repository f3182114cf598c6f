//! The caller's own account: identity, permissions and self-service changes.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::response::Response;
use node_auth::directory::Account;
use node_auth::policy::desks;
use node_gateway::authorizations;
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_query::QueryScope;
use node_rest::access::record_session;
use node_rest::app::{App, AppState};
use node_rest::request::RequestHead;
use node_rest::response::{ApiResult, finish};
use schema_api::account as api;
use schema_types::audit::AuditAction;
use schema_types::time::Timestamp;

use super::accounts::{otpauth, put, read, security};

/// The purposes of use under which data can be read (HL7 v3 PurposeOfUse).
const PURPOSES: [&str; 6] = ["TREAT", "HOPERAT", "HPAYMT", "HSYSADMIN", "HRESCH", "ETREAT"];

/// The entry that is added to `desks` (the functional areas that a caller may read) for callers who
/// may query all patients, and therefore also historical data.
const HISTORY: &str = "history";

/// `GET /api/v1/me`. The response describes only the caller, and is not audited.
pub(crate) async fn get_me(State(app): AppState, head: RequestHead) -> Response {
    finish(me(&app, &head))
}

fn me(app: &App, head: &RequestHead) -> ApiResult<api::Me> {
    head.only(&[])?;
    let name = head.caller.principal.as_str().to_owned();
    let format_time = |seconds: u64| {
        let seconds = i64::try_from(seconds).ok().filter(|_| seconds < u64::MAX)?;
        Some(node_gateway::json::instant(Timestamp::from_unix_seconds(seconds)))
    };
    let Some(identity) = &head.identity else {
        return Ok(api::Me {
            name,
            roles: Vec::new(),
            facilities: Vec::new(),
            emergency: false,
            has_password: false,
            idle_until: None,
            ends_at: None,
        });
    };
    let known = app.gateway.security.as_ref().and_then(|security| security.account(&name));
    Ok(api::Me {
        name,
        roles: identity.grant.roles.clone(),
        facilities: identity.grant.facilities.clone(),
        emergency: identity.grant.is_emergency,
        has_password: known.is_some(),
        idle_until: format_time(identity.expires_at),
        ends_at: format_time(identity.ends_at),
    })
}

/// Returns whether the caller may read a functional area (`desk`) for a purpose of use.
pub(super) fn may_read_for_purpose(
    gateway: &Gateway,
    caller: &Caller,
    purpose: &str,
    desk: &str,
) -> bool {
    let caller = Caller { purpose: purpose.to_owned(), ..caller.clone() };
    if gateway.is_allowed(&caller, AuditAction::Read, &gateway.facility(desk), desk) {
        return true;
    }
    // Staff of a facility may query the patients in that facility.
    desk == "query"
        && QueryScope::of(&gateway.runtime, &gateway.tenant, caller.access_request())
            != QueryScope::None
}

/// Returns whether the caller may read a functional area (`desk`) for any purpose of use.
pub(super) fn may_read_for_any_purpose(gateway: &Gateway, caller: &Caller, desk: &str) -> bool {
    PURPOSES.into_iter().any(|purpose| may_read_for_purpose(gateway, caller, purpose, desk))
}

/// `GET /api/v1/me/purposes`.
pub(crate) async fn get_purposes(State(app): AppState, head: RequestHead) -> Response {
    finish(purposes(&app, &head))
}

fn purposes(app: &App, head: &RequestHead) -> ApiResult<api::MyPurposes> {
    head.only(&[])?;
    let of = |purpose: &str| {
        let allowed =
            desks().filter(|desk| may_read_for_purpose(&app.gateway, &head.caller, purpose, desk));
        let caller = Caller { purpose: purpose.to_owned(), ..head.caller.clone() };
        let may_see_all = app.gateway.is_allowed(
            &caller,
            AuditAction::Read,
            &app.gateway.facility("query"),
            "query",
        );
        let desks = allowed.chain(may_see_all.then_some(HISTORY)).map(str::to_owned).collect();
        api::MyPurpose { purpose: purpose.to_owned(), desks }
    };
    let purposes = PURPOSES.into_iter().map(of).filter(|one| !one.desks.is_empty()).collect();
    Ok(api::MyPurposes { purposes })
}

/// Re-authenticates the caller with the password and a one-time code. A session is not sufficient.
async fn reauthenticate(
    app: &App,
    head: &RequestHead,
    what: &str,
    password: String,
    code: String,
) -> Result<Account, ApiError> {
    let (security, name) = (Arc::clone(security(app)?), head.caller.principal.clone());
    let check = move || security.verify_credentials(name.as_str(), &password, &code);
    let checked = app.gateway.offload.run(check).await;
    let checked = checked.map_err(|_| ApiError::overloaded("logins", 1_000))?;
    record_session(app, head, head.caller.principal.as_str(), what, checked.map_err(ApiError::from))
        .await
}

/// `POST /api/v1/me/password`.
pub(crate) async fn post_password(State(app): AppState, head: RequestHead, body: Body) -> Response {
    finish(Box::pin(change_password(&app, &head, body)).await)
}

async fn change_password(
    app: &Arc<App>,
    head: &RequestHead,
    body: Body,
) -> ApiResult<api::AccountChanged> {
    let api::PasswordRequest { password, code, new } = read(app, head, body).await?;
    let account = reauthenticate(app, head, "change-password", password, code).await?;
    let (security, name) = (Arc::clone(security(app)?), account.name.clone());
    let rights = account.rights.clone();
    let created = move || security.new_account(&name, &new, rights);
    let created = app.gateway.offload.run(created).await;
    let created = created.map_err(|_| ApiError::overloaded("logins", 1_000))?;
    let password = created.map_err(ApiError::bad_request)?.password;
    put(app, &Account { password, ..account.clone() }).await?;
    Ok(api::AccountChanged { name: account.name, otpauth: None })
}

/// `POST /api/v1/me/second-factor`.
pub(crate) async fn post_factor(State(app): AppState, head: RequestHead, body: Body) -> Response {
    finish(Box::pin(change_factor(&app, &head, body)).await)
}

async fn change_factor(
    app: &Arc<App>,
    head: &RequestHead,
    body: Body,
) -> ApiResult<api::AccountChanged> {
    let api::FactorRequest { password, code } = read(app, head, body).await?;
    let account = reauthenticate(app, head, "change-second-factor", password, code).await?;
    let account = security(app)?.with_new_totp_secret(account);
    put(app, &account).await?;
    Ok(api::AccountChanged { otpauth: otpauth(&account), name: account.name })
}

/// `POST /api/v1/me/leave`: ends the caller's session on all nodes.
pub(crate) async fn post_leave(State(app): AppState, head: RequestHead) -> Response {
    finish(Box::pin(leave(&app, &head)).await)
}

async fn leave(app: &App, head: &RequestHead) -> ApiResult<api::AccountChanged> {
    let security = security(app)?;
    record_session(app, head, head.caller.principal.as_str(), "leave", Ok(())).await?;
    if let Some(identity) = &head.identity {
        security.leave(identity);
        let session = Some(authorizations::digest(&identity.session));
        let name = identity.principal.as_str();
        authorizations::remove(&app.gateway, name, |one| one.session == session).await?;
    }
    Ok(api::AccountChanged { name: head.caller.principal.as_str().to_owned(), otpauth: None })
}
