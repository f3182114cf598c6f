//! Authentication of requests: a bearer token or a client certificate. Access to what belongs to no
//! single patient, device or facility is authorised here, before any handler runs; what concerns
//! the whole site is reserved for the site's own organisation.

use std::sync::Arc;

use actors_core::access::PATIENT_ROLE;
use axum::extract::Request;
use axum::http::Method;
use node_auth::apps::USER_SCOPES;
use node_auth::{Identity, Refusal, Security};
use node_query::Reach;
use schema_fhir::primitive::is_id;
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::ids::TenantId;

use super::auth::token_of;
use super::token::without_role;
use crate::api::access::SESSIONS;
use crate::error::{ApiError, is_dicom_web, is_fhir};
use crate::fhir::read::refused;
use crate::fhir::scopes::grant_for_fhir;
use crate::gateway::{Caller, Gateway};
use crate::http::app::App;
use crate::http::peer::{certificate_of, client_of};

/// Paths for which nobody has to be known: the node's health, the ways to get a token, and what the
/// interfaces can do.
const OPEN: [&str; 7] = [
    "/health",
    "/ready",
    "/auth/login",
    "/auth/token",
    "/api/v1/openapi.json",
    "/fhir/metadata",
    "/fhir/.well-known/smart-configuration",
];
/// Paths of desks that each organisation has, by how they begin.
const DESKS: [(&str, &str); 5] = [
    ("/api/v1/query", "query"),
    ("/api/v1/audit", "audit"),
    ("/api/v1/quarantine", "quarantine"),
    ("/api/v1/sources", "sources"),
    ("/api/v1/authorities", "sources"),
];
/// The paths of the audit desk that patients may use for their own record.
const TRAILS: &str = "/api/v1/audit/patients/";
/// Paths of desks that only the site has.
const SITE_DESKS: [(&str, &str); 8] = [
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
const STRANGER: &str = "unproven";

/// Finds out who asks and notes it at the request; gives the organisation whose paths answer. On
/// nodes for development that is the site's own for everybody.
///
/// # Errors
/// 401 and 403, once they are on record.
pub(super) async fn identify(app: &App, request: &mut Request) -> Result<TenantId, ApiError> {
    let site = &app.gateway;
    let Some(security) = &site.security else { return Ok(site.tenant.clone()) };
    let path = request.uri().path().to_owned();
    // Browsers send no proof with a websocket, which shows a token of its own then.
    let is_bare_socket = path == "/fhir/websocket"
        && !request.headers().contains_key("authorization")
        && certificate_of(request.extensions()).is_none();
    let is_open = OPEN.contains(&path.as_str()) || super::smart::OPEN.contains(&path.as_str());
    if is_open || is_bare_socket {
        return Ok(site.tenant.clone());
    }
    let identity = match proven(security, request) {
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
            let stranger = Caller::unproven(STRANGER, "").from(client_of(request.extensions()));
            return Err(
                refused(site, &stranger, (site.facility(SESSIONS), "identify"), error).await
            );
        }
    };
    if let Some(context) = identity.app.as_ref().filter(|_| !is_fhir(&path) && !is_dicom_web(&path))
    {
        let caller = Caller::known(&identity, &*context.purpose);
        let caller = caller.from(client_of(request.extensions()));
        let error = ApiError::new(ErrorCode::AccessDenied, "apps may use FHIR and DICOMweb only");
        return Err(refused(site, &caller, (site.facility(SESSIONS), "identify"), error).await);
    }
    request.extensions_mut().insert(for_path(site, &identity, &path).await?);
    let tenant = identity.grant.tenant.clone();
    let is_at = |(begin, _): &&(&str, &str)| path.starts_with(begin);
    let (desk, gateway) = match (DESKS.iter().find(is_at), SITE_DESKS.iter().find(is_at)) {
        (Some((_, desk)), _) => (desk, site.of_tenant(&tenant)),
        (None, Some((_, desk))) => (desk, site.clone()),
        (None, None) => return Ok(tenant),
    };
    let usual = if *desk == "metrics" { "HOPERAT" } else { "" };
    let purpose = request.headers().get("x-medulla-purpose").and_then(|value| value.to_str().ok());
    let purpose = purpose.unwrap_or(usual).to_owned();
    let caller = Caller::known(&identity, purpose).from(client_of(request.extensions()));
    // A question is a read however it is sent.
    let is_read = matches!(*request.method(), Method::GET | Method::HEAD) || *desk == "query";
    let action = if is_read { AuditAction::Read } else { AuditAction::Execute };
    let entity = gateway.facility(desk);
    let may_ask = || {
        let reach = Reach::of(&gateway.runtime, &gateway.tenant, caller.asking());
        *desk == "query" && reach != Reach::None
    };
    // The route itself checks that it is the patient's own trail.
    let is_patient = is_read && path.starts_with(TRAILS) && identity.grant.has_role(PATIENT_ROLE);
    if gateway.is_allowed(&caller, action, (&entity, desk)) || may_ask() || is_patient {
        return Ok(tenant);
    }
    let error = ApiError::new(ErrorCode::AccessDenied, "no policy allows this");
    Err(refused(&gateway, &caller, (entity, desk), error).await)
}

/// The FHIR interface applies scopes to each resource; elsewhere only those count that need no
/// such check.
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

/// The scope that `fhirUser` implies for a request to exactly the URL in that claim.
fn scope_for_user(identity: &Identity, path: &str) -> Option<String> {
    let app = identity.app.as_ref()?;
    let own_path = identity.fhir_user.as_ref()?.strip_prefix(&app.issuer)?;
    let (resource_type, id) = path.strip_prefix("/fhir/")?.split_once('/')?;
    let is_granted = app.scopes.iter().any(|scope| USER_SCOPES.contains(&scope.as_str()));
    let is_own = path == own_path && USER_TYPES.contains(&resource_type) && is_id(id);
    (is_granted && is_own).then(|| format!("user/{resource_type}.r"))
}

fn proven(security: &Security, request: &Request) -> Result<Identity, Refusal> {
    let header = request.headers().get("authorization");
    if let Some(header) = header {
        let token = header.to_str().ok().and_then(token_of).ok_or(Refusal::Token)?;
        return security.of_any_token(token);
    }
    let name = certificate_of(request.extensions());
    name.map_or(Err(Refusal::Missing), |name| security.of_certificate(name))
}
