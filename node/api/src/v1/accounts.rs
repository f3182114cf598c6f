//! Account management for users and systems. Accounts are stored for all nodes, in addition to
//! those in the identity directory file. Each change is audited before it is made. A secret is
//! shown only once, to the caller who created it.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Path, State};
use axum::response::Response;
use node_auth::Security;
use node_auth::directory::{Account, Rights};
use node_auth::site_names::{ROLES, format_role_list};
use node_auth::stored_entries::{CredentialKind, KnownPrincipal};
use node_gateway::account_sync;
use node_gateway::error::ApiError;
use node_rest::access::{audit_as, page_of, read_write_body};
use node_rest::app::{App, AppState};
use node_rest::request::RequestHead;
use node_rest::response::{ApiResult, finish};
use percent_encoding::percent_encode_byte;
use schema_api::account as api;
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use serde::de::DeserializeOwned;

const ACCOUNTS_AUDIT_KEY: &str = "accounts";
/// Maximum length of an account name, in bytes.
const NAME_BYTES_MAX: usize = 64;
/// Maximum length of the name of an identity provider user, in bytes.
const USER_BYTES_MAX: usize = 512;

pub(super) fn security(app: &App) -> Result<&Arc<Security>, ApiError> {
    let reason = "authentication is disabled (--insecure-dev)";
    let missing = || ApiError::new(ErrorCode::NotAvailable, reason);
    app.gateway.security.as_ref().ok_or_else(missing)
}

/// Deserialises the JSON body of a request.
pub(super) async fn read<T: DeserializeOwned>(
    app: &Arc<App>,
    head: &RequestHead,
    body: Body,
) -> Result<T, ApiError> {
    let posted = read_write_body(app, head, body).await?;
    // Omit serde's error message: it may quote the value, which may be a password.
    let wrong =
        |_| ApiError::bad_request("the body does not match the schema in the API reference");
    T::deserialize(posted.body).map_err(wrong)
}

/// Returns the `otpauth` URI that enrols the account in an authenticator app.
pub(super) fn otpauth(account: &Account) -> Option<String> {
    let Account { name, codes, .. } = account;
    let label: String = name.bytes().map(percent_encode_byte).collect();
    Some(format!("otpauth://totp/medulla:{label}?secret={codes}&issuer=medulla"))
}

async fn audit_account_change(
    app: &App,
    head: &RequestHead,
    action: AuditAction,
    what: &str,
    name: &str,
) -> Result<(), ApiError> {
    let operation = format!("{what} {name:.USER_BYTES_MAX$}");
    audit_as(app, head, app.gateway.facility(ACCOUNTS_AUDIT_KEY), action, &operation).await
}

fn find_principal(security: &Security, name: &str) -> Option<KnownPrincipal> {
    security.list_principals().into_iter().find(|known| known.name == name)
}

fn require_principal(security: &Security, name: &str) -> Result<KnownPrincipal, ApiError> {
    let reason = "there is no such account; a user of an identity provider is named ISSUER#sub";
    let missing = || ApiError::bad_request(reason).with_status(404);
    let of_provider = || security.provider_user(name).filter(|_| name.len() <= USER_BYTES_MAX);
    find_principal(security, name).or_else(of_provider).ok_or_else(missing)
}

/// Returns the roles that the policies refer to.
fn roles_of(security: &Security) -> BTreeSet<String> {
    let known = security.known_roles();
    if known.is_empty() { ROLES.iter().map(|&role| role.to_owned()).collect() } else { known }
}

/// `GET /api/v1/accounts`.
pub(crate) async fn get_list(State(app): AppState, head: RequestHead) -> Response {
    finish(list(&app, &head).await)
}

async fn list(app: &App, head: &RequestHead) -> ApiResult<api::AccountList> {
    head.only(&["after", "limit"])?;
    let all = app.gateway.security.as_ref().map(|security| security.list_principals());
    let asks = all.is_some();
    let to_api = |known: KnownPrincipal| api::Account {
        name: known.name,
        proof: match known.proof {
            CredentialKind::Password => "password",
            CredentialKind::Certificate => "certificate",
            CredentialKind::Signature => "signature",
            CredentialKind::Provider => "provider",
        }
        .to_owned(),
        roles: known.rights.roles,
        facilities: known.rights.facilities,
        tenant: known.rights.tenant,
        locked: known.is_locked,
        in_file: known.is_in_file,
    };
    let mut accounts: Vec<_> = all.unwrap_or_default().into_iter().map(to_api).collect();
    accounts.sort_by(|one, other| one.name.cmp(&other.name));
    let (accounts, next) = page_of(app, head, accounts, |one| one.name.clone()).await?;
    let roles = app.gateway.security.as_deref().map(roles_of).unwrap_or_default();
    Ok(api::AccountList { asks, roles: roles.into_iter().collect(), accounts, next })
}

/// `POST /api/v1/accounts/{name}`.
pub(crate) async fn post_account(
    State(app): AppState,
    Path(name): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(add(&app, &head, name, body)).await)
}

async fn add(
    app: &Arc<App>,
    head: &RequestHead,
    name: String,
    body: Body,
) -> ApiResult<api::AccountChanged> {
    let request: api::AccountRequest = read(app, head, body).await?;
    let security = security(app)?;
    // `#` separates the issuer from the subject in the name of an identity provider user.
    let is_name = |c: char| !c.is_control() && !c.is_whitespace() && c != '#';
    if name.is_empty() || name.len() > NAME_BYTES_MAX || !name.chars().all(is_name) {
        let reason = "an account name must have 1 to 64 bytes and contain no spaces and no #";
        return Err(ApiError::bad_request(reason));
    }
    if find_principal(security, &name).is_some() {
        return Err(
            ApiError::bad_request("an account with this name already exists").with_status(409)
        );
    }
    let api::AccountRequest { password, roles, facilities, tenant, record, practitioner } = request;
    if record.is_empty() && roles.iter().any(|role| role == node_auth::directory::PATIENT_ROLE) {
        return Err(ApiError::bad_request("an account with the role patient needs a record"));
    }
    let roles_known = roles_of(security);
    let strange = roles.iter().find(|role| !roles_known.contains(*role));
    if roles.is_empty() || strange.is_some() {
        let reason = format!("each role must be one of {}", format_role_list(&roles_known));
        return Err(ApiError::bad_request(reason));
    }
    let rights = Rights { roles, facilities, tenant, ..Rights::default() };
    let account = match password {
        None => None,
        Some(password) => {
            let (maker, owner, rights) = (Arc::clone(security), name.clone(), rights.clone());
            // Password hashing is deliberately slow, so it is offloaded.
            let created = move || maker.new_account(&owner, &password, rights);
            let created = app.gateway.offload.run(created).await;
            let created = created.map_err(|_| ApiError::overloaded("logins", 1_000))?;
            Some(Account { record, practitioner, ..created.map_err(ApiError::bad_request)? })
        }
    };
    audit_account_change(app, head, AuditAction::Create, "account-add", &name).await?;
    let kept = |entry: &mut node_auth::stored_entries::StoredEntry| {
        (entry.account, entry.of_file) = (account.clone(), false);
        entry.certificate = account.is_none().then(|| rights.clone());
    };
    account_sync::change(&app.gateway, &name, kept).await?;
    Ok(api::AccountChanged { name, otpauth: account.as_ref().and_then(otpauth) })
}

/// `POST /api/v1/accounts/{name}/lock`; `{"locked": true}`.
pub(crate) async fn post_lock(
    State(app): AppState,
    Path(name): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(lock(&app, &head, name, body)).await)
}

async fn lock(
    app: &Arc<App>,
    head: &RequestHead,
    name: String,
    body: Body,
) -> ApiResult<api::AccountChanged> {
    let api::LockRequest { locked } = read(app, head, body).await?;
    let security = security(app)?;
    let known = require_principal(security, &name)?;
    if locked && name == head.caller.principal.as_str() {
        return Err(ApiError::bad_request("you cannot lock your own account"));
    }
    let what = if locked { "account-lock" } else { "account-unlock" };
    audit_account_change(app, head, AuditAction::Update, what, &name).await?;
    account_sync::change(&app.gateway, &name, |entry| entry.locked = locked).await?;
    if locked {
        // Revoke existing sessions, so that they remain invalid after the account is unlocked.
        revoke_sessions(security, &known)?;
    }
    Ok(api::AccountChanged { name, otpauth: None })
}

/// Revokes all sessions of a principal. Principals that authenticate with a certificate are
/// skipped, because they have no sessions. Revoking one would block its certificate permanently:
/// the time of the certificate's first use is unknown, so later uses cannot be told from earlier
/// ones.
fn revoke_sessions(security: &Security, known: &KnownPrincipal) -> Result<(), ApiError> {
    if known.proof == CredentialKind::Certificate || security.revoke(&known.name) {
        return Ok(());
    }
    Err(ApiError::overloaded("ended sessions", 60_000))
}

/// `POST /api/v1/accounts/{name}/end-sessions`.
pub(crate) async fn post_end(
    State(app): AppState,
    Path(name): Path<String>,
    head: RequestHead,
) -> Response {
    finish(Box::pin(end(&app, &head, name)).await)
}

async fn end(app: &App, head: &RequestHead, name: String) -> ApiResult<api::AccountChanged> {
    let security = security(app)?;
    let known = require_principal(security, &name)?;
    if known.proof == CredentialKind::Certificate {
        return Err(ApiError::bad_request("a certificate has no session: lock the account"));
    }
    audit_account_change(app, head, AuditAction::Execute, "account-end-sessions", &name).await?;
    revoke_sessions(security, &known)?;
    Ok(api::AccountChanged { name, otpauth: None })
}

/// `POST /api/v1/accounts/{name}/second-factor`: replaces a lost second factor.
pub(crate) async fn post_factor(
    State(app): AppState,
    Path(name): Path<String>,
    head: RequestHead,
) -> Response {
    finish(Box::pin(renew_factor(&app, &head, name)).await)
}

async fn renew_factor(
    app: &App,
    head: &RequestHead,
    name: String,
) -> ApiResult<api::AccountChanged> {
    let security = security(app)?;
    let known = require_principal(security, &name)?;
    let missing = || ApiError::bad_request("this account has no second factor").with_status(404);
    let account = security.account(&name).ok_or_else(missing)?;
    audit_account_change(app, head, AuditAction::Update, "account-second-factor", &name).await?;
    let account = security.with_new_totp_secret(account);
    put(app, &account).await?;
    // Revoke all sessions, because anyone who has the old second factor may be signed in.
    revoke_sessions(security, &known)?;
    Ok(api::AccountChanged { name, otpauth: otpauth(&account) })
}

/// Stores an account's new password and second factor.
pub(super) async fn put(app: &App, account: &Account) -> Result<(), ApiError> {
    let is_in_file =
        find_principal(security(app)?, &account.name).is_some_and(|known| known.is_in_file);
    let kept = |entry: &mut node_auth::stored_entries::StoredEntry| {
        (entry.account, entry.of_file) = (Some(account.clone()), is_in_file);
    };
    Ok(account_sync::change(&app.gateway, &account.name, kept).await?)
}

/// `POST /api/v1/accounts/{name}/remove`.
pub(crate) async fn post_remove(
    State(app): AppState,
    Path(name): Path<String>,
    head: RequestHead,
) -> Response {
    finish(Box::pin(remove(&app, &head, name)).await)
}

async fn remove(app: &App, head: &RequestHead, name: String) -> ApiResult<api::AccountChanged> {
    let known = require_principal(security(app)?, &name)?;
    if known.proof == CredentialKind::Provider {
        let reason = "a user of an identity provider cannot be removed here; lock the user instead";
        return Err(ApiError::bad_request(reason).with_status(409));
    }
    if known.is_in_file {
        let reason =
            "this account is defined in the directory file: remove it there, or lock it here";
        return Err(ApiError::bad_request(reason).with_status(409));
    }
    if name == head.caller.principal.as_str() {
        return Err(ApiError::bad_request("you cannot remove your own account"));
    }
    audit_account_change(app, head, AuditAction::Delete, "account-remove", &name).await?;
    account_sync::change(&app.gateway, &name, |entry| {
        *entry = node_auth::stored_entries::StoredEntry::default()
    })
    .await?;
    // Revoke the sessions, so that a later account with the same name does not inherit them.
    revoke_sessions(security(app)?, &known)?;
    Ok(api::AccountChanged { name, otpauth: None })
}
