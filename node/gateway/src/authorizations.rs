//! The authorizations that users have granted to SMART apps, stored in one row per user that all
//! nodes share. A row records only which code or refresh token is current. The scopes and the
//! patient are in the encrypted tokens, so the row contains no patient data.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use actors_runtime::{SubmitError, notes};
use actors_store::Snapshot;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::context::Gateway;

/// Maximum number of authorizations per user (LIM-1). An additional one replaces the oldest.
const AUTHORIZATIONS_MAX: usize = 128;
/// Tolerated clock skew between nodes, in seconds.
const LEEWAY_SECONDS: u64 = 30;

/// One authorization.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Authorization {
    /// The id of the authorization.
    pub id: String,
    /// The client id of the app.
    pub client_id: String,
    /// 0 until the code is redeemed, then incremented with each refresh.
    pub generation: u64,
    /// Seconds since 1970, like the other times.
    pub logged_in_at: u64,
    /// The time of the grant, in Unix seconds.
    pub granted_at: u64,
    /// The expiry time of the last token issued for this authorization.
    pub expires_at: u64,
    /// The digest of the user session with which the authorization ends, or `None` for
    /// `offline_access`.
    pub session: Option<String>,
}

/// The result of presenting a code or a refresh token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Redemption {
    /// The code or token was current and has now been consumed.
    Accepted,
    /// The code or token was used before. The authorization has been removed.
    Reused,
    /// The authorization has expired or was revoked.
    Unknown,
}

/// Returns a short digest of a string.
pub fn digest(text: &str) -> String {
    hex::encode(&Sha256::digest(text)[..16])
}

/// Returns the current time in seconds since 1970.
pub fn now(gateway: &Gateway) -> u64 {
    u64::try_from(gateway.runtime.now().unix_micros() / 1_000_000).unwrap_or(0)
}

/// Returns the kind (namespace) of the `notes` row that stores a user's authorizations. Concurrent
/// changes to rows of the same kind conflict, so users are spread over 256 kinds.
fn kind(principal: &str) -> String {
    format!("apps1-{:02x}", Sha256::digest(principal)[0])
}

fn corrupt_row_error<E>(_: E) -> SubmitError {
    SubmitError::Damaged { place: "app authorizations".to_owned() }
}

fn decode(row: Option<&[u8]>, now: u64) -> Result<Vec<Authorization>, SubmitError> {
    let all = row
        .map(serde_json::from_slice::<Vec<Authorization>>)
        .transpose()
        .map_err(corrupt_row_error)?;
    Ok(all.into_iter().flatten().filter(|one| now < one.expires_at).collect())
}

/// Returns the current authorizations of a user, oldest first.
///
/// # Errors
///
/// Fails if the user's row cannot be read or is corrupt.
pub async fn of(gateway: &Gateway, principal: &str) -> Result<Vec<Authorization>, SubmitError> {
    let snapshot = gateway.runtime.snapshot().await?;
    in_snapshot(gateway, &*snapshot, principal).await
}

/// Reads the current authorizations of a user from a snapshot.
///
/// # Errors
///
/// Fails if the user's row cannot be read or is corrupt.
pub async fn in_snapshot(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    principal: &str,
) -> Result<Vec<Authorization>, SubmitError> {
    let row = notes::read_note(snapshot, &kind(principal), principal).await?;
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
        if all.is_empty() {
            Ok(None)
        } else {
            serde_json::to_vec(&all).map(Some).map_err(corrupt_row_error)
        }
    };
    gateway.runtime.change_note(&kind(principal), principal, &changed).await?;
    result.into_inner().unwrap_or_else(PoisonError::into_inner).ok_or(SubmitError::OutcomeUnknown)
}

/// Stores a new authorization.
///
/// # Errors
///
/// Fails if the user's row is corrupt or cannot be read or written.
pub async fn add(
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

/// Consumes the code or refresh token with the given `Authorization::generation`. The token that
/// replaces it is valid until `expires_at`.
///
/// # Errors
///
/// Fails if the user's row is corrupt or cannot be read or written.
pub async fn redeem(
    gateway: &Gateway,
    principal: &str,
    id: &str,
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
///
/// # Errors
///
/// Fails if the user's row is corrupt or cannot be read or written.
pub async fn remove(
    gateway: &Gateway,
    principal: &str,
    matches: impl Fn(&Authorization) -> bool + Send + Sync,
) -> Result<(), SubmitError> {
    if !of(gateway, principal).await?.iter().any(&matches) {
        return Ok(());
    }
    change(gateway, principal, |all| all.retain(|one| !matches(one))).await
}

/// Removes the authorizations of users whose sessions an administrator revoked, because refresh
/// tokens outlive the entries of the revocation list. `handled` is that list as of the previous
/// call.
pub(crate) async fn follow_revocations(
    gateway: &Gateway,
    handled: &mut BTreeMap<String, u64>,
) -> Result<(), SubmitError> {
    let Some(security) = &gateway.security else { return Ok(()) };
    let revoked = security.revoked();
    for (name, at) in &revoked {
        // Names that start with NUL denote sessions that their own users ended, so they are
        // skipped.
        if handled.get(name) != Some(at) && !name.starts_with('\0') {
            let until = at.saturating_add(LEEWAY_SECONDS);
            remove(gateway, name, move |one| one.logged_in_at <= until).await?;
        }
    }
    *handled = revoked;
    Ok(())
}
