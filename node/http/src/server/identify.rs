//! Authenticates requests by bearer token or client certificate. Access to endpoints that belong to
//! no single patient, device or facility is also authorised here, before any handler runs.
//! Site-wide endpoints are reserved for the site's own tenant.

use std::sync::Arc;

use actors_core::access::PATIENT_ROLE;
use axum::extract::Request;
use axum::http::Method;
use node_auth::apps::USER_SCOPES;
use node_auth::{Identity, Refusal, Security};
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::{ApiError, is_dicom_web, is_fhir};
use node_query::QueryScope;
use node_repository::read::audit_failed_read;
use node_repository::read::scopes::grant_for_fhir;
use node_rest::access::SESSIONS;
use node_rest::app::App;
use node_rest::peer::{certificate_of, client_of};
use schema_fhir::primitive::is_id;
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::ids::TenantId;

use super::auth::token_of;
use super::token::without_role;

/// The paths that need no authentication: health checks, token endpoints and capability
/// descriptions.
const OPEN: [&str; 7] = [
    "/health",
    "/ready",
    "/auth/login",
    "/auth/token",
    "/api/v1/openapi.json",
    "/fhir/metadata",
    "/fhir/.well-known/smart-configuration",
];
/// The path prefixes of per-tenant administrative endpoints, with the name under which each is
/// authorised.
const TENANT_ADMIN_PATHS: [(&str, &str); 5] = [
    ("/api/v1/query", "query"),
    ("/api/v1/audit", "audit"),
    ("/api/v1/quarantine", "quarantine"),
    ("/api/v1/sources", "sources"),
    ("/api/v1/authorities", "sources"),
];
/// The prefix of the audit endpoints that patients may use for their own record.
const TRAILS: &str = "/api/v1/audit/patients/";
/// The path prefixes of site-wide administrative endpoints, with the name under which each is
/// authorised.
const SITE_ADMIN_PATHS: [(&str, &str); 8] = [
    ("/api/v1/accounts", "accounts"),
    ("/api/v1/nodes", "cluster"),
    ("/api/v1/shards", "cluster"),
    ("/api/v1/control", "cluster"),
    ("/api/v1/reconcile", "cluster"),
    ("/api/v1/policies", "policies"),
    ("/api/v1/tenants", "tenants"),
    ("/metrics", "metrics"),
];
/// The types of resource that describe a user.
const USER_TYPES: [&str; 5] =
    ["Patient", "Person", "Practitioner", "PractitionerRole", "RelatedPerson"];
/// The name of unauthenticated callers in the audit log.
const UNAUTHENTICATED_PRINCIPAL: &str = "unproven";

/// Authenticates the caller, attaches the identity to the request, and returns the tenant that
/// handles it. On development nodes this is always the site's own tenant.
///
/// # Errors
/// Fails with status 401 or 403, after auditing the denial.
pub(super) async fn identify(app: &App, request: &mut Request) -> Result<TenantId, ApiError> {
    let site = &app.gateway;
    let Some(security) = &site.security else { return Ok(site.tenant.clone()) };
    let path = request.uri().path().to_owned();
    // Browsers cannot send credentials when opening a WebSocket, so the client presents a separate
    // token afterwards.
    let is_bare_socket = path == "/fhir/websocket"
        && !request.headers().contains_key("authorization")
        && certificate_of(request.extensions()).is_none();
    let is_open = OPEN.contains(&path.as_str()) || super::smart::OPEN.contains(&path.as_str());
    if is_open || is_bare_socket {
        return Ok(site.tenant.clone());
    }
    let identity = match authenticate_request(security, request) {
        Ok(identity) => Arc::new(identity),
        Err(refusal) => {
            let error = match refusal {
                Refusal::Roles => without_role(security),
                Refusal::Login
                | Refusal::Missing
                | Refusal::Token
                | Refusal::Expired
                | Refusal::Lifetime
                | Refusal::Revoked
                | Refusal::Suspended => ApiError::new(refusal.code(), refusal.to_string()),
            };
            let stranger = Caller::unproven(UNAUTHENTICATED_PRINCIPAL, "")
                .from(client_of(request.extensions()));
            let sessions = site.facility(SESSIONS);
            return Err(audit_failed_read(site, &stranger, sessions, "identify", error).await);
        }
    };
    if let Some(context) = identity.app.as_ref().filter(|_| !is_fhir(&path) && !is_dicom_web(&path))
    {
        let caller = Caller::authenticated(&identity, &*context.purpose);
        let caller = caller.from(client_of(request.extensions()));
        let error = ApiError::new(ErrorCode::AccessDenied, "apps may use FHIR and DICOMweb only");
        return Err(
            audit_failed_read(site, &caller, site.facility(SESSIONS), "identify", error).await
        );
    }
    request.extensions_mut().insert(for_path(site, &identity, &path).await?);
    let tenant = identity.grant.tenant.clone();
    let is_at = |(begin, _): &&(&str, &str)| path.starts_with(begin);
    let (desk, gateway) =
        match (TENANT_ADMIN_PATHS.iter().find(is_at), SITE_ADMIN_PATHS.iter().find(is_at)) {
            (Some((_, desk)), _) => (desk, site.of_tenant(&tenant)),
            (None, Some((_, desk))) => (desk, site.clone()),
            (None, None) => return Ok(tenant),
        };
    let usual = if *desk == "metrics" { "HOPERAT" } else { "" };
    let purpose = request.headers().get("x-medulla-purpose").and_then(|value| value.to_str().ok());
    let purpose = purpose.unwrap_or(usual).to_owned();
    let caller = Caller::authenticated(&identity, purpose).from(client_of(request.extensions()));
    // A query is a read regardless of its HTTP method.
    let is_read = matches!(*request.method(), Method::GET | Method::HEAD) || *desk == "query";
    let action = if is_read { AuditAction::Read } else { AuditAction::Execute };
    let entity = gateway.facility(desk);
    let may_ask = || {
        let reach = QueryScope::of(&gateway.runtime, &gateway.tenant, caller.access_request());
        *desk == "query" && reach != QueryScope::None
    };
    // The route itself checks that the audit trail is the patient's own.
    let is_patient = is_read && path.starts_with(TRAILS) && identity.grant.has_role(PATIENT_ROLE);
    if gateway.is_allowed(&caller, action, &entity, desk) || may_ask() || is_patient {
        return Ok(tenant);
    }
    let error = ApiError::new(ErrorCode::AccessDenied, "no policy allows this");
    Err(audit_failed_read(&gateway, &caller, entity, desk, error).await)
}

/// Returns the identity to use for a path. On FHIR paths, a token with SMART scopes gets an
/// adjusted grant, because the FHIR handlers check the scopes for each resource. Elsewhere, only
/// scopes that need no such check apply.
async fn for_path(
    site: &Gateway,
    identity: &Arc<Identity>,
    path: &str,
) -> Result<Arc<Identity>, ApiError> {
    if identity.grant.scopes.is_none() || !is_fhir(path) {
        return Ok(Arc::clone(identity));
    }
    let mut grant = grant_for_fhir(site, &identity.grant).await?;
    if let Some(scope) = scope_for_user(identity, path) {
        Arc::make_mut(&mut grant).scopes.get_or_insert_default().push(scope);
    }
    Ok(Arc::new(Identity { grant, ..Identity::clone(identity) }))
}

/// Returns the scope that `fhirUser` implies for a request to exactly the URL in that claim.
fn scope_for_user(identity: &Identity, path: &str) -> Option<String> {
    let app = identity.app.as_ref()?;
    let own_path = identity.fhir_user.as_ref()?.strip_prefix(&app.issuer)?;
    let (resource_type, id) = path.strip_prefix("/fhir/")?.split_once('/')?;
    let is_granted = app.scopes.iter().any(|scope| USER_SCOPES.contains(&scope.as_str()));
    let is_own = path == own_path && USER_TYPES.contains(&resource_type) && is_id(id);
    (is_granted && is_own).then(|| format!("user/{resource_type}.r"))
}

fn authenticate_request(security: &Security, request: &Request) -> Result<Identity, Refusal> {
    let header = request.headers().get("authorization");
    if let Some(header) = header {
        let token = header.to_str().ok().and_then(token_of).ok_or(Refusal::Token)?;
        return security.authenticate_any_token(token);
    }
    let name = certificate_of(request.extensions());
    name.map_or(Err(Refusal::Missing), |name| security.authenticate_certificate(name))
}
