//! The authorizations that users gave to SMART apps, in one row per user that all nodes share. A
//! row only says which code or refresh token is the current one; scopes and the patient are in the
//! encrypted tokens themselves, so the row contains no patient data.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use actors_runtime::{SubmitError, notes};
use actors_store::Snapshot;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::gateway::Gateway;

/// Authorizations of one user (LIM-1). A further one replaces the oldest.
const AUTHORIZATIONS_MAX: usize = 128;
/// Clocks of nodes may differ by so much, seconds.
const LEEWAY_SECONDS: u64 = 30;

/// One authorization.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Authorization {
    pub(crate) id: String,
    pub(crate) client_id: String,
    /// 0 until the code is redeemed; grows with each refresh.
    pub(crate) generation: u64,
    /// Seconds since 1970, like the other times.
    pub(crate) logged_in_at: u64,
    pub(crate) granted_at: u64,
    /// When the last token that was issued for it expires.
    pub(crate) expires_at: u64,
    /// The digest of the user's session, with which it ends; `None` for `offline_access`.
    pub(crate) session: Option<String>,
}

/// The result of presenting a code or a refresh token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Redemption {
    /// It was the current one, and no longer is.
    Accepted,
    /// It was used before. The authorization has been removed.
    Reused,
    /// The authorization has expired or was revoked.
    Unknown,
}

/// A short digest of a text.
pub(crate) fn digest(text: &str) -> String {
    hex::encode(&Sha256::digest(text)[..16])
}

/// Seconds since 1970.
pub(crate) fn now(gateway: &Gateway) -> u64 {
    u64::try_from(gateway.runtime.now().unix_micros() / 1_000_000).unwrap_or(0)
}

/// Changes to notes of one kind conflict, so users are spread over 256 kinds.
fn kind(principal: &str) -> String {
    format!("apps1-{:02x}", Sha256::digest(principal)[0])
}

fn damaged<E>(_: E) -> SubmitError {
    SubmitError::Damaged { place: "authorizations of apps".to_owned() }
}

fn decode(row: Option<&[u8]>, now: u64) -> Result<Vec<Authorization>, SubmitError> {
    let all = row.map(serde_json::from_slice::<Vec<Authorization>>).transpose().map_err(damaged)?;
    Ok(all.into_iter().flatten().filter(|one| now < one.expires_at).collect())
}

/// The current authorizations of a user, oldest first.
pub(crate) async fn of(
    gateway: &Gateway,
    principal: &str,
) -> Result<Vec<Authorization>, SubmitError> {
    let snapshot = gateway.runtime.snapshot().await?;
    in_snapshot(gateway, &*snapshot, principal).await
}

/// The same from a snapshot.
pub(crate) async fn in_snapshot(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    principal: &str,
) -> Result<Vec<Authorization>, SubmitError> {
    let row = notes::one(snapshot, (&kind(principal), principal)).await?;
    decode(row.as_deref(), now(gateway))
}

/// Changes the authorizations of a user in one transaction.
async fn change<T: Send>(
    gateway: &Gateway,
    principal: &str,
    edit: impl Fn(&mut Vec<Authorization>) -> T + Send + Sync,
) -> Result<T, SubmitError> {
    let (now, result) = (now(gateway), Mutex::new(None));
    let changed = |before: Option<&[u8]>| -> Result<Option<Vec<u8>>, SubmitError> {
        let mut all = decode(before, now)?;
        *result.lock().unwrap_or_else(PoisonError::into_inner) = Some(edit(&mut all));
        if all.is_empty() { Ok(None) } else { serde_json::to_vec(&all).map(Some).map_err(damaged) }
    };
    gateway.runtime.change_note((&kind(principal), principal), &changed).await?;
    result.into_inner().unwrap_or_else(PoisonError::into_inner).ok_or(SubmitError::OutcomeUnknown)
}

/// Stores a new authorization.
pub(crate) async fn add(
    gateway: &Gateway,
    principal: &str,
    new: &Authorization,
) -> Result<(), SubmitError> {
    let add = |all: &mut Vec<Authorization>| {
        if all.len() >= AUTHORIZATIONS_MAX {
            let oldest = all.iter().position(|one| one.session.is_some()).unwrap_or(0);
            all.remove(oldest);
        }
        all.push(new.clone());
    };
    change(gateway, principal, add).await
}

/// Uses up the code or refresh token of a generation; its successor is valid until `expires_at`.
pub(crate) async fn redeem(
    gateway: &Gateway,
    (principal, id): (&str, &str),
    generation: u64,
    expires_at: u64,
) -> Result<Redemption, SubmitError> {
    let redeem = |all: &mut Vec<Authorization>| {
        let Some(one) = all.iter_mut().find(|one| one.id == id) else { return Redemption::Unknown };
        if one.generation == generation {
            (one.generation, one.expires_at) = (generation + 1, expires_at);
            return Redemption::Accepted;
        }
        all.retain(|one| one.id != id);
        Redemption::Reused
    };
    change(gateway, principal, redeem).await
}

/// Removes the matching authorizations of a user. Writes nothing if there are none.
pub(crate) async fn remove(
    gateway: &Gateway,
    principal: &str,
    matches: impl Fn(&Authorization) -> bool + Send + Sync,
) -> Result<(), SubmitError> {
    if !of(gateway, principal).await?.iter().any(&matches) {
        return Ok(());
    }
    change(gateway, principal, |all| all.retain(|one| !matches(one))).await
}

/// Removes the authorizations of users whose sessions an administrator ended: refresh tokens live
/// longer than the revocation list remembers. `handled` is that list as of the previous call.
pub(crate) async fn follow_revocations(
    gateway: &Gateway,
    handled: &mut BTreeMap<String, u64>,
) -> Result<(), SubmitError> {
    let Some(security) = &gateway.security else { return Ok(()) };
    let revoked = security.revoked();
    for (name, at) in &revoked {
        // Names that start with NUL are sessions that their owners ended.
        if handled.get(name) != Some(at) && !name.starts_with('\0') {
            let until = at.saturating_add(LEEWAY_SECONDS);
            remove(gateway, name, move |one| one.logged_in_at <= until).await?;
        }
    }
    *handled = revoked;
    Ok(())
}
