//! Policies and tenants of a cluster. They are stored in the control plane and take effect on every
//! node within seconds. Each change is audited before it is made (AUD-1).

use std::sync::Arc;

use actors_core::Authority;
use actors_core::access::{AuthorizationRequest, Facts, PolicyEvaluator};
use axum::body::Body;
use axum::extract::{Path, State};
use axum::response::Response;
use node_auth::check::{PolicyWarning, check as check_names};
use node_auth::{Policies, PolicyError};
use node_gateway::cluster_operations::{
    ClusterOperation, ClusterOperations, StoredPolicy, concat_policies,
};
use node_gateway::error::ApiError;
use node_rest::access::{WriteBody, audit_as, page_of, read_write_body};
use node_rest::app::{App, AppState};
use node_rest::request::RequestHead;
use node_rest::response::{ApiResult, finish};
use schema_api::cluster::{Policy, PolicyFinding, PolicyList, PolicyTrial, TenantList};
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::ids::MessageDigest;
use schema_types::privacy::ConsentDecision;
use serde_json::Value;

const POLICIES_AUDIT_KEY: &str = "policies";

fn cluster(app: &App) -> Result<&Arc<dyn ClusterOperations>, ApiError> {
    let reason =
        "this node is not part of a cluster: policies and tenants are set in its configuration";
    app.status.cluster.as_ref().ok_or_else(|| ApiError::new(ErrorCode::NotAvailable, reason))
}

/// `GET /api/v1/policies`.
pub(crate) async fn get_policies(State(app): AppState, head: RequestHead) -> Response {
    finish(policies(&app, &head).await)
}

async fn policies(app: &App, head: &RequestHead) -> ApiResult<PolicyList> {
    head.only(&["after", "limit"])?;
    let to_api = |policy: StoredPolicy| Policy {
        sha256: MessageDigest::of(policy.text.as_bytes()).to_hex(),
        withdrawn: policy.text.is_empty(),
        name: policy.name,
        version: policy.version,
        text: policy.text,
    };
    let policies = cluster(app)?.policies().into_iter().map(to_api).collect();
    let (policies, next) = page_of(app, head, policies, |one| one.name.clone()).await?;
    Ok(PolicyList { policies, next })
}

/// `POST /api/v1/policies/{name}`; `{"text": "permit (...)"}`. An empty text withdraws the policy.
pub(crate) async fn post_policy(
    State(app): AppState,
    Path(name): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(put_policy(&app, &head, name, body)).await)
}

async fn put_policy(app: &Arc<App>, head: &RequestHead, name: String, body: Body) -> ApiResult {
    let posted = read_write_body(app, head, body).await?;
    let text = posted.text("text")?.to_owned();
    let cluster = cluster(app)?;
    check(app, head, &cluster.policies(), &name, &text)?;
    let operation = format!("put-policy {name:.64}");
    audit_as(app, head, app.gateway.facility(POLICIES_AUDIT_KEY), AuditAction::Execute, &operation)
        .await?;
    cluster.operate(ClusterOperation::PutPolicy { name, text }).await
}

/// `POST /api/v1/policies/{name}/try`; `{"text": "permit (...)"}`: validates a policy without
/// storing it.
pub(crate) async fn post_trial(
    State(app): AppState,
    Path(name): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(try_policy(&app, &head, name, body)).await)
}

async fn try_policy(
    app: &Arc<App>,
    head: &RequestHead,
    name: String,
    body: Body,
) -> ApiResult<PolicyTrial> {
    let posted = read_write_body(app, head, body).await?;
    let text = posted.text("text")?;
    let desk = app.gateway.facility(POLICIES_AUDIT_KEY);
    audit_as(app, head, desk, AuditAction::Read, &format!("try-policy {name:.64}")).await?;
    let roles = app.gateway.security.as_ref().map(|security| security.known_roles());
    let unreadable = |PolicyError { line, column, text }| PolicyTrial {
        ok: false,
        policies: 0,
        findings: vec![PolicyFinding { line, column, text, wrong: true }],
    };
    let policies = match Policies::new(text) {
        Ok(policies) => policies.count(),
        Err(error) => return Ok(unreadable(error)),
    };
    let found = match check_names(text, &roles.unwrap_or_default()) {
        Ok(found) => found,
        Err(error) => return Ok(unreadable(error)),
    };
    let to_api = |PolicyWarning { line, column, text, is_wrong }| PolicyFinding {
        line,
        column,
        text,
        wrong: is_wrong,
    };
    let mut findings: Vec<PolicyFinding> = found.into_iter().map(to_api).collect();
    let kept = app.status.cluster.as_ref().map(|cluster| cluster.policies()).unwrap_or_default();
    if !findings.iter().any(|one| one.wrong)
        && let Err(error) = check(app, head, &kept, &name, text)
    {
        findings.push(PolicyFinding { line: 0, column: 0, text: error.message, wrong: true });
    }
    Ok(PolicyTrial { ok: !findings.iter().any(|one| one.wrong), policies, findings })
}

/// Checks that the policies remain valid after the change, and that they still allow the caller to
/// change them.
fn check(
    app: &App,
    head: &RequestHead,
    kept: &[StoredPolicy],
    name: &str,
    text: &str,
) -> Result<(), ApiError> {
    let unreadable = |error: PolicyError| ApiError::bad_request(error.to_string());
    let roles = app.gateway.security.as_ref().map(|security| security.known_roles());
    let findings = check_names(text, &roles.unwrap_or_default()).map_err(unreadable)?;
    if let Some(wrong) = findings.iter().find(|finding| finding.is_wrong) {
        return Err(ApiError::bad_request(format!("policies: {wrong}")));
    }
    let others = kept.iter().filter(|policy| policy.name != name);
    let after = concat_policies(others.map(|policy| policy.text.as_str()).chain([text]));
    // If no stored policy remains, the policies in each node's own configuration apply again.
    let (Some(after), Authority::Granted(grant)) = (after, &head.caller.authority) else {
        return Ok(());
    };
    let ask = AuthorizationRequest {
        principal: &head.caller.principal,
        grant,
        purpose: &head.caller.purpose,
        action: AuditAction::Execute,
        operation: POLICIES_AUDIT_KEY,
        entity: &app.gateway.facility(POLICIES_AUDIT_KEY),
        facts: &Facts::default(),
        consent: ConsentDecision::Unstated,
    };
    if Policies::new(&after).map_err(unreadable)?.allows(&ask) {
        return Ok(());
    }
    let reason = "with these policies you could not change them again: permit policy changes, for \
        example for Role::\"administrator\" on Group::\"governing-desks\"";
    Err(ApiError::bad_request(reason))
}

/// `GET /api/v1/tenants`.
pub(crate) async fn get_tenants(State(app): AppState, head: RequestHead) -> Response {
    finish(tenants(&app, &head).await)
}

async fn tenants(app: &App, head: &RequestHead) -> ApiResult<TenantList<Value>> {
    head.only(&["after", "limit"])?;
    let name = |one: &Value| one["tenant"].as_str().unwrap_or_default().to_owned();
    let (tenants, next) = page_of(app, head, cluster(app)?.tenants(), name).await?;
    Ok(TenantList { tenants, next })
}

/// `POST /api/v1/tenants/{name}`; `{"standing": "active"}`, `suspended` or `closed`.
pub(crate) async fn post_tenant(
    State(app): AppState,
    Path(name): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(put_tenant(&app, &head, name, body)).await)
}

async fn put_tenant(app: &Arc<App>, head: &RequestHead, name: String, body: Body) -> ApiResult {
    let posted: WriteBody = read_write_body(app, head, body).await?;
    let standing = posted.text("standing")?.to_owned();
    let cluster = cluster(app)?;
    if name == app.gateway.tenant.as_str() && standing != "active" {
        let reason =
            "the site's own tenant must remain active, because the change could not be undone";
        return Err(ApiError::bad_request(reason));
    }
    let operation = format!("put-tenant {standing:.16} {name:.64}");
    let desk = app.gateway.facility("tenants");
    audit_as(app, head, desk, AuditAction::Execute, &operation).await?;
    cluster.operate(ClusterOperation::PutTenant { name, standing }).await
}
