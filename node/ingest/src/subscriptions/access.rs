//! Who may follow a subscription from outside: who subscribed. A websocket shows it by a token that
//! is good for a short time, because a browser can send no other proof.

use schema_types::ids::TenantId;
use schema_types::time::{MICROS_PER_SECOND, Timestamp};
use serde::{Deserialize, Serialize};

use super::follow::Served;
use super::limits::{BOUND_MAX, TOKEN_SECONDS};
use super::owner::subscriber;
use super::rows::{self, Registration};
use super::serve::terms;
use super::terms::Channel;
use crate::error::ApiError;
use crate::gateway::{Caller, Gateway};
use crate::pages::Listing;

/// What tokens are bound to.
const USED_FOR: &str = "subscription websockets";

/// What a token says.
#[derive(Serialize, Deserialize)]
pub(super) struct Binding {
    pub(super) ids: Vec<String>,
    until: i64,
    /// The authorization of the app that requested the token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) holder: Option<String>,
}

/// An app follows only the subscriptions of its own authorization, so that its websockets and
/// binding tokens end with it.
pub(super) fn may_follow(holder: Option<&str>, registration: &Registration) -> bool {
    holder.is_none() || holder == registration.authorization.as_deref()
}

fn listing<'a>(gateway: &'a Gateway, caller: &'a Caller) -> Listing<'a> {
    Listing { gateway, caller, what: USED_FOR, pairs: &[] }
}

/// Tokens are not those of a caller: whoever has one may use it.
fn bearer() -> Caller {
    Caller::unproven("", "")
}

/// A token for subscriptions, and until when it is good.
pub(super) async fn token(
    gateway: &Gateway,
    ids: Vec<String>,
    holder: Option<String>,
) -> Result<(String, Timestamp), ApiError> {
    let until = gateway.runtime.now().plus_micros(TOKEN_SECONDS * MICROS_PER_SECOND);
    let binding = Binding { ids, until: until.unix_micros(), holder };
    let written = serde_json::to_vec(&binding).unwrap_or_default();
    let sealed = listing(gateway, &bearer()).seal(&written).await?;
    // The organisation stands in front: before the token is read nobody knows it.
    let tenant = hex::encode(gateway.tenant.as_str());
    Ok((format!("{tenant}.{}", hex::encode(sealed)), until))
}

/// The organisation and the subscriptions of a token; `None` when it is not good.
pub(super) async fn bound(
    site: &Gateway,
    token: &str,
) -> Result<Option<(Gateway, Binding)>, ApiError> {
    let Some((tenant, sealed)) = token.split_once('.') else { return Ok(None) };
    let tenant = hex::decode(tenant).ok().and_then(|name| String::from_utf8(name).ok());
    let (Some(tenant), Ok(sealed)) = (tenant, hex::decode(sealed)) else { return Ok(None) };
    let gateway = site.of_tenant(&TenantId::new(tenant));
    // Only an organisation with subscriptions has a secret to open it with.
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

/// A subscription that is fetched by websocket, as it is served; `None` when there is none, or its
/// owner has no access any more.
pub(super) async fn fetched(
    gateway: &Gateway,
    id: &str,
    holder: Option<&str>,
) -> Result<Option<Served>, ApiError> {
    let snapshot = gateway.runtime.snapshot().await?;
    let registration = rows::registration(&*snapshot, &gateway.tenant, id).await?;
    let registration = registration.filter(|one| one.is_wanted && may_follow(holder, one));
    let Some(registration) = registration else { return Ok(None) };
    let Some(caller) = subscriber((gateway, &*snapshot), &registration).await? else {
        return Ok(None);
    };
    let read = terms(gateway, &*snapshot, (id, &registration)).await?;
    let terms = read.ok().filter(|terms| terms.channel == Channel::Socket);
    Ok(terms.map(|terms| Served { id: id.to_owned(), registration, terms, caller }))
}
