//! Access control for following a subscription, which is restricted to the subscriber. A WebSocket
//! client presents a short-lived binding token, because a browser cannot send other credentials.

use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_gateway::page_token::Listing;
use node_repository::read::subscriber::subscriber;
use node_repository::subscription::limits::{BOUND_MAX, TOKEN_SECONDS};
use node_repository::subscription::rows::{self, Registration};
use node_repository::subscription::terms::Channel;
use schema_types::ids::TenantId;
use schema_types::time::{MICROS_PER_SECOND, Timestamp};
use serde::{Deserialize, Serialize};

use super::follow::ServedSubscription;
use super::serve::terms;

/// The usage label of binding tokens, which distinguishes them from other encrypted tokens.
const USED_FOR: &str = "subscription websockets";

/// The contents of a binding token.
#[derive(Serialize, Deserialize)]
pub struct Binding {
    /// The ids of the subscriptions that the token binds.
    pub ids: Vec<String>,
    until: i64,
    /// The authorization of the app that requested the token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub holder: Option<String>,
}

/// Returns whether a caller may follow a subscription. `holder` is the authorisation of the
/// caller's app, if any. An app may follow only subscriptions created under that authorisation, so
/// that its WebSockets and binding tokens end when the authorisation does.
pub fn may_follow(holder: Option<&str>, registration: &Registration) -> bool {
    holder.is_none() || holder == registration.authorization.as_deref()
}

fn listing<'a>(gateway: &'a Gateway, caller: &'a Caller) -> Listing<'a> {
    Listing { gateway, caller, what: USED_FOR, pairs: &[] }
}

/// Returns the anonymous caller used for binding tokens. They are bearer tokens and are not bound
/// to a caller.
fn bearer() -> Caller {
    Caller::unproven("", "")
}

/// Issues a binding token for subscriptions, and returns it with its expiry time.
///
/// # Errors
///
/// Fails if the token cannot be encrypted because its secret is unavailable.
pub async fn token(
    gateway: &Gateway,
    ids: Vec<String>,
    holder: Option<String>,
) -> Result<(String, Timestamp), ApiError> {
    let until = gateway.runtime.now().plus_micros(TOKEN_SECONDS * MICROS_PER_SECOND);
    let binding = Binding { ids, until: until.unix_micros(), holder };
    let written = serde_json::to_vec(&binding).unwrap_or_default();
    let sealed = listing(gateway, &bearer()).seal(&written).await?;
    // The tenant is a plaintext prefix, because it is needed to decrypt the token.
    let tenant = hex::encode(gateway.tenant.as_str());
    Ok((format!("{tenant}.{}", hex::encode(sealed)), until))
}

/// Returns the tenant's gateway and the binding in a token, or `None` if the token is invalid.
///
/// # Errors
///
/// Fails if the subscriptions or the token secret cannot be read.
pub async fn open_binding_token(
    site: &Gateway,
    token: &str,
) -> Result<Option<(Gateway, Binding)>, ApiError> {
    let Some((tenant, sealed)) = token.split_once('.') else { return Ok(None) };
    let tenant = hex::decode(tenant).ok().and_then(|name| String::from_utf8(name).ok());
    let (Some(tenant), Ok(sealed)) = (tenant, hex::decode(sealed)) else { return Ok(None) };
    let gateway = site.of_tenant(&TenantId::new(tenant));
    // Only a tenant with subscriptions has a secret to decrypt the token with, so a token that
    // names any other tenant is invalid.
    let snapshot = gateway.runtime.snapshot().await?;
    if !rows::tenants(&*snapshot).await?.contains(&gateway.tenant) {
        return Ok(None);
    }
    drop(snapshot);
    let opened = listing(&gateway, &bearer()).open(&sealed).await?;
    let binding: Option<Binding> = opened.and_then(|text| serde_json::from_slice(&text).ok());
    let now = gateway.runtime.now().unix_micros();
    let binding = binding.filter(|binding| now < binding.until && binding.ids.len() <= BOUND_MAX);
    Ok(binding.map(|binding| (gateway, binding)))
}

/// Loads an active WebSocket subscription. Returns `None` if there is none or its owner no longer
/// has access.
///
/// # Errors
///
/// Fails if the subscription or its subscriber's authorizations cannot be read.
pub async fn load_socket_subscription(
    gateway: &Gateway,
    id: &str,
    holder: Option<&str>,
) -> Result<Option<ServedSubscription>, ApiError> {
    let snapshot = gateway.runtime.snapshot().await?;
    let registration = rows::registration(&*snapshot, &gateway.tenant, id).await?;
    let registration = registration.filter(|one| one.is_wanted && may_follow(holder, one));
    let Some(registration) = registration else { return Ok(None) };
    let Some(caller) = subscriber(gateway, &*snapshot, &registration).await? else {
        return Ok(None);
    };
    let read = terms(gateway, &*snapshot, id, &registration).await?;
    let terms = read.ok().filter(|terms| terms.channel == Channel::Socket);
    Ok(terms.map(|terms| ServedSubscription { id: id.to_owned(), registration, terms, caller }))
}
