//! Accounts of people and systems, stored for all nodes beside the directory file. Each change is
//! audited before it is made; a secret is shown once, to whoever created it.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Path, State};
use axum::response::Response;
use node_auth::Security;
use node_auth::directory::{Account, Rights};
use node_auth::site_names::{ROLES, listed};
use node_auth::stored_entries::{KnownPrincipal, ProofKind};
use percent_encoding::percent_encode_byte;
use schema_api::account as api;
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use serde::de::DeserializeOwned;

use super::access::{audit_as, page_of, posted};
use crate::error::ApiError;
use crate::http::answer::{ApiResult, finish};
use crate::http::app::{App, AppState};
use crate::http::request::RequestHead;
use crate::people;

const DESK: &str = "accounts";
/// Longest name of an account, bytes.
const NAME_BYTES_MAX: usize = 64;
/// Longest name of a user of an identity provider, bytes.
const USER_BYTES_MAX: usize = 512;

pub(super) fn security(app: &App) -> Result<&Arc<Security>, ApiError> {
    let reason = "this node is for development: it asks nobody who he is";
    let missing = || ApiError::new(ErrorCode::NotAvailable, reason);
    app.gateway.security.as_ref().ok_or_else(missing)
}

/// The body of a request as its type.
pub(super) async fn read<T: DeserializeOwned>(
    app: &Arc<App>,
    asked: &RequestHead,
    body: Body,
) -> Result<T, ApiError> {
    let posted = posted(app, asked, body).await?;
    // What serde says of a value may repeat it, and it may be a password.
    let wrong = |_| ApiError::bad_request("the body is not what the reference says");
    T::deserialize(posted.body).map_err(wrong)
}

/// The address that an authenticator reads.
pub(super) fn otpauth(account: &Account) -> Option<String> {
    let Account { name, codes, .. } = account;
    let label: String = name.bytes().map(percent_encode_byte).collect();
    Some(format!("otpauth://totp/medulla:{label}?secret={codes}&issuer=medulla"))
}

async fn note(
    app: &App,
    asked: &RequestHead,
    (action, what, name): (AuditAction, &str, &str),
) -> Result<(), ApiError> {
    let operation = format!("{what} {name:.USER_BYTES_MAX$}");
    audit_as(app, asked, app.gateway.facility(DESK), (action, &operation)).await
}

fn known(security: &Security, name: &str) -> Option<KnownPrincipal> {
    security.everybody().into_iter().find(|known| known.name == name)
}

fn needed(security: &Security, name: &str) -> Result<KnownPrincipal, ApiError> {
    let reason = "there is no such account; a user of an identity provider is named ISSUER#sub";
    let missing = || ApiError::bad_request(reason).with_status(404);
    let of_provider = || security.provider_user(name).filter(|_| name.len() <= USER_BYTES_MAX);
    known(security, name).or_else(of_provider).ok_or_else(missing)
}

/// The roles that policies speak of.
fn roles_of(security: &Security) -> BTreeSet<String> {
    let known = security.known_roles();
    if known.is_empty() { ROLES.iter().map(|&role| role.to_owned()).collect() } else { known }
}

/// `GET /api/v1/accounts`.
pub(crate) async fn get_list(State(app): AppState, asked: RequestHead) -> Response {
    finish(list(&app, &asked).await)
}

async fn list(app: &App, asked: &RequestHead) -> ApiResult<api::AccountList> {
    asked.only(&["after", "limit"])?;
    let all = app.gateway.security.as_ref().map(|security| security.everybody());
    let asks = all.is_some();
    let shown = |known: KnownPrincipal| api::Account {
        name: known.name,
        proof: match known.proof {
            ProofKind::Password => "password",
            ProofKind::Certificate => "certificate",
            ProofKind::Signature => "signature",
            ProofKind::Provider => "provider",
        }
        .to_owned(),
        roles: known.rights.roles,
        facilities: known.rights.facilities,
        tenant: known.rights.tenant,
        locked: known.is_locked,
        in_file: known.is_in_file,
    };
    let mut accounts: Vec<_> = all.unwrap_or_default().into_iter().map(shown).collect();
    accounts.sort_by(|one, other| one.name.cmp(&other.name));
    let (accounts, next) = page_of(app, asked, accounts, |one| one.name.clone()).await?;
    let roles = app.gateway.security.as_deref().map(roles_of).unwrap_or_default();
    Ok(api::AccountList { asks, roles: roles.into_iter().collect(), accounts, next })
}

/// `POST /api/v1/accounts/{name}`.
pub(crate) async fn post_account(
    State(app): AppState,
    Path(name): Path<String>,
    asked: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(add(&app, &asked, name, body)).await)
}

async fn add(
    app: &Arc<App>,
    asked: &RequestHead,
    name: String,
    body: Body,
) -> ApiResult<api::AccountChanged> {
    let request: api::AccountRequest = read(app, asked, body).await?;
    let security = security(app)?;
    // `#` stands between a provider and its people.
    let is_name = |c: char| !c.is_control() && !c.is_whitespace() && c != '#';
    if name.is_empty() || name.len() > NAME_BYTES_MAX || !name.chars().all(is_name) {
        let reason = "a name has up to 64 bytes, no spaces and no #";
        return Err(ApiError::bad_request(reason));
    }
    if known(security, &name).is_some() {
        return Err(ApiError::bad_request("somebody has this name").with_status(409));
    }
    let api::AccountRequest { password, roles, facilities, tenant, record, practitioner } = request;
    if record.is_empty() && roles.iter().any(|role| role == node_auth::directory::PATIENT_ROLE) {
        return Err(ApiError::bad_request("an account with the role patient needs a record"));
    }
    let roles_known = roles_of(security);
    let strange = roles.iter().find(|role| !roles_known.contains(*role));
    if roles.is_empty() || strange.is_some() {
        let reason = format!("a role is one of {}", listed(&roles_known));
        return Err(ApiError::bad_request(reason));
    }
    let rights = Rights { roles, facilities, tenant, ..Rights::default() };
    let account = match password {
        None => None,
        Some(password) => {
            let (maker, owner, rights) = (Arc::clone(security), name.clone(), rights.clone());
            // A hash is expensive by design.
            let made = move || maker.new_account(&owner, &password, rights);
            let made = app.gateway.offload.run(made).await;
            let made = made.map_err(|_| ApiError::overloaded("logins", 1_000))?;
            Some(Account { record, practitioner, ..made.map_err(ApiError::bad_request)? })
        }
    };
    note(app, asked, (AuditAction::Create, "account-add", &name)).await?;
    let kept = |entry: &mut node_auth::stored_entries::StoredEntry| {
        (entry.account, entry.of_file) = (account.clone(), false);
        entry.certificate = account.is_none().then(|| rights.clone());
    };
    people::change(&app.gateway, &name, kept).await?;
    Ok(api::AccountChanged { name, otpauth: account.as_ref().and_then(otpauth) })
}

/// `POST /api/v1/accounts/{name}/lock`; `{"locked": true}`.
pub(crate) async fn post_lock(
    State(app): AppState,
    Path(name): Path<String>,
    asked: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(lock(&app, &asked, name, body)).await)
}

async fn lock(
    app: &Arc<App>,
    asked: &RequestHead,
    name: String,
    body: Body,
) -> ApiResult<api::AccountChanged> {
    let api::LockRequest { locked } = read(app, asked, body).await?;
    let security = security(app)?;
    let known = needed(security, &name)?;
    if locked && name == asked.caller.principal.as_str() {
        return Err(ApiError::bad_request("nobody locks himself out"));
    }
    let what = if locked { "account-lock" } else { "account-unlock" };
    note(app, asked, (AuditAction::Update, what, &name)).await?;
    people::change(&app.gateway, &name, |entry| entry.locked = locked).await?;
    if locked {
        // What was open before the lock stays closed after it.
        end_all(security, &known)?;
    }
    Ok(api::AccountChanged { name, otpauth: None })
}

/// Ends what somebody has open. A certificate opens nothing that lasts, and once ended it would
/// never count again: nothing tells when it was shown first.
fn end_all(security: &Security, known: &KnownPrincipal) -> Result<(), ApiError> {
    if known.proof == ProofKind::Certificate || security.revoke(&known.name) {
        return Ok(());
    }
    Err(ApiError::overloaded("ended sessions", 60_000))
}

/// `POST /api/v1/accounts/{name}/end-sessions`.
pub(crate) async fn post_end(
    State(app): AppState,
    Path(name): Path<String>,
    asked: RequestHead,
) -> Response {
    finish(Box::pin(end(&app, &asked, name)).await)
}

async fn end(app: &App, asked: &RequestHead, name: String) -> ApiResult<api::AccountChanged> {
    let security = security(app)?;
    let known = needed(security, &name)?;
    if known.proof == ProofKind::Certificate {
        return Err(ApiError::bad_request("a certificate has no session: lock the account"));
    }
    note(app, asked, (AuditAction::Execute, "account-end-sessions", &name)).await?;
    end_all(security, &known)?;
    Ok(api::AccountChanged { name, otpauth: None })
}

/// `POST /api/v1/accounts/{name}/second-factor`: for somebody who lost theirs.
pub(crate) async fn post_factor(
    State(app): AppState,
    Path(name): Path<String>,
    asked: RequestHead,
) -> Response {
    finish(Box::pin(renew_factor(&app, &asked, name)).await)
}

async fn renew_factor(
    app: &App,
    asked: &RequestHead,
    name: String,
) -> ApiResult<api::AccountChanged> {
    let security = security(app)?;
    let known = needed(security, &name)?;
    let missing = || ApiError::bad_request("this account has no second factor").with_status(404);
    let account = security.account(&name).ok_or_else(missing)?;
    note(app, asked, (AuditAction::Update, "account-second-factor", &name)).await?;
    let account = security.with_new_codes(account);
    put(app, &account).await?;
    // Whoever has the old one may be in.
    end_all(security, &known)?;
    Ok(api::AccountChanged { name, otpauth: otpauth(&account) })
}

/// Keeps somebody's new password and second factor.
pub(super) async fn put(app: &App, account: &Account) -> Result<(), ApiError> {
    let is_in_file = known(security(app)?, &account.name).is_some_and(|known| known.is_in_file);
    let kept = |entry: &mut node_auth::stored_entries::StoredEntry| {
        (entry.account, entry.of_file) = (Some(account.clone()), is_in_file);
    };
    Ok(people::change(&app.gateway, &account.name, kept).await?)
}

/// `POST /api/v1/accounts/{name}/remove`.
pub(crate) async fn post_remove(
    State(app): AppState,
    Path(name): Path<String>,
    asked: RequestHead,
) -> Response {
    finish(Box::pin(remove(&app, &asked, name)).await)
}

async fn remove(app: &App, asked: &RequestHead, name: String) -> ApiResult<api::AccountChanged> {
    let known = needed(security(app)?, &name)?;
    if known.proof == ProofKind::Provider {
        let reason = "a user of an identity provider cannot be removed here; lock the user instead";
        return Err(ApiError::bad_request(reason).with_status(409));
    }
    if known.is_in_file {
        let reason = "the file of the directory has this one: take it out there, or lock it here";
        return Err(ApiError::bad_request(reason).with_status(409));
    }
    if name == asked.caller.principal.as_str() {
        return Err(ApiError::bad_request("nobody removes himself"));
    }
    note(app, asked, (AuditAction::Delete, "account-remove", &name)).await?;
    people::change(&app.gateway, &name, |entry| {
        *entry = node_auth::stored_entries::StoredEntry::default()
    })
    .await?;
    // Somebody may get the same name later, and not the sessions with it.
    end_all(security(app)?, &known)?;
    Ok(api::AccountChanged { name, otpauth: None })
}
