//! SMART scope checks for writes. The token needs the method's permission for the resource type,
//! and both the replaced and the new version must be in scope.

use actors_patient::command::WriteMode;
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use node_gateway::error::ApiError;
use node_gateway::resource_index;
use schema_fhir::bundle::{BundleEntry, Method};
use schema_types::clinical::ResourceKey;

use crate::exchange::Exchange;
use crate::read::scopes::{READ, Scopes};
use crate::read::{current, stored_version};
use crate::write::WriteResult;
use crate::write::plan::PlannedWrite;

impl Exchange {
    /// Returns the restrictions of the caller's SMART scopes.
    pub fn scopes(&self) -> Scopes {
        Scopes::of(&self.gateway, &self.caller)
    }
}

/// Checks that the scopes permit a request's method for the resource type in its path.
///
/// # Errors
///
/// Fails if the scopes do not permit the action.
pub async fn check_request(
    exchange: &Exchange,
    method: &str,
    path: &[&str],
) -> Result<(), ApiError> {
    let named = path.get(1).and_then(|name| schema_fhir::tables::resource_type(name));
    let Some(resource_type) = named else { return Ok(()) };
    let actions = match (method, path.len()) {
        ("POST", 2) => "c",
        ("DELETE", _) => "d",
        _ => "u",
    };
    exchange.scopes().require(resource_type, actions).await
}

/// Checks that the scopes permit the method of a bundle entry for its resource type. Reads check
/// their own scopes.
pub(crate) async fn check_entry(exchange: &Exchange, entry: &BundleEntry) -> Result<(), ApiError> {
    let Some(resource_type) = entry.resource_type() else { return Ok(()) };
    let actions = match entry.method {
        Method::Post => "c",
        Method::Put | Method::Patch => "u",
        Method::Delete => "d",
        Method::Get => return Ok(()),
    };
    exchange.scopes().require(resource_type, actions).await
}

/// Returns a planned write if its old and new content are in scope.
pub(crate) async fn check_content(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    mut planned: PlannedWrite,
) -> Result<PlannedWrite, ApiError> {
    let (gateway, scopes) = (&exchange.gateway, exchange.scopes());
    if !scopes.is_restricted() {
        return Ok(planned);
    }
    let (ResourceKey { resource_type, id }, mode) = (&planned.write.key, planned.write.mode);
    let latest = resource_index::newest(snapshot, &gateway.tenant, resource_type, id).await?;
    let former_owner = latest.as_ref().map_or(&planned.owner, |(owner, _)| &owner.entity);
    let former = current::current(gateway, snapshot, former_owner, (resource_type, id)).await?;
    // Either permission is accepted here, because an update may create a resource and a conditional
    // update is planned as a create.
    let actions = match mode {
        WriteMode::Delete => "d",
        WriteMode::Update if former.is_some() => "u",
        WriteMode::Create | WriteMode::Update | WriteMode::Transfer { .. } => "cu",
    };
    if let Some(former) = &former {
        scopes.check(former_owner, former, actions).await?;
    }
    if mode != WriteMode::Delete {
        let content = schema_budget::json::parse_unchecked(planned.write.body.expose());
        let content = content.map_err(|_| SubmitError::Damaged { place: "body".to_owned() })?;
        scopes.check(&planned.owner, &content, actions).await?;
    }
    // The commit must replace the version that was checked, or the write is planned again.
    let is_pinned = planned.write.if_match.is_some()
        || planned.write.follows.is_some()
        || planned.moved_from.is_some();
    let needs_pin = !is_pinned && mode != WriteMode::Create && !scopes.is_by_type();
    if let Some((_, checked)) = latest.filter(|(_, one)| needs_pin && !one.meta.deleted) {
        (planned.write.if_match, planned.is_rebased) = (Some(checked.meta.version), true);
    }
    Ok(planned)
}

/// Returns whether the scopes allow reading the written resource. The result of a patch contains
/// more than the client sent.
pub async fn may_return(exchange: &Exchange, written: &WriteResult) -> bool {
    let scopes = exchange.scopes();
    let (WriteResult::Stored(stored), true) = (written, scopes.is_restricted()) else {
        return true;
    };
    let (key, number) = (&stored.version.key, Some(stored.version.version));
    // The write has taken effect, so a failure here only leaves the response without a body.
    match stored_version(&exchange.gateway, &stored.owner, key, number).await {
        Ok(shown) => scopes.permits(&stored.owner, &shown.resource, READ).await.unwrap_or(false),
        Err(_) => false,
    }
}
