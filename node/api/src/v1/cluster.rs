//! Operator API for the node, its cluster and its shards. It exposes no patient data, so no purpose
//! of use is required.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use actors_runtime::stored_shards;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::response::Response;
use node_gateway::cluster_operations::{ClusterOperation, ClusterOperations};
use node_gateway::error::ApiError;
use node_rest::access::{WriteBody, audit_touching, page_of, read_write_body};
use node_rest::app::{App, AppState};
use node_rest::gauges;
use node_rest::request::RequestHead;
use node_rest::response::{ApiResult, finish};
use schema_api::cluster::{NodeList, ShardList};
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use serde_json::{Map, Value, json};

use super::{load, step_requests};

/// Maximum time to wait for the audit record of an operation.
const RECORD_TIME_MAX: Duration = Duration::from_secs(2);

/// `GET /api/v1/shards`: returns each shard's state in the store and, in a cluster, its assignment
/// in the control plane.
pub(crate) async fn get_shards(State(app): AppState, head: RequestHead) -> Response {
    finish(list_shards(&app, &head).await)
}

async fn list_shards(app: &App, head: &RequestHead) -> ApiResult<ShardList<Value>> {
    head.only(&["after", "limit"])?;
    // In a cluster, shards are ordered by hash range.
    let name = |shard: &Value| match shard["first"].as_str() {
        Some(first) => first.to_owned(),
        None => format!("{:>5}", shard["shard"]),
    };
    let (shards, next) = page_of(app, head, shards(app).await?, name).await?;
    Ok(ShardList { shards, next })
}

/// `GET /api/v1/shards/{shard}`.
pub(crate) async fn get_shard(
    State(app): AppState,
    Path(shard): Path<u16>,
    head: RequestHead,
) -> Response {
    finish(one_shard(&app, &head, shard).await)
}

async fn one_shard(app: &App, head: &RequestHead, shard: u16) -> ApiResult {
    head.only(&[])?;
    let found = shards(app).await?.into_iter().find(|shown| shown["shard"] == shard);
    let missing = || ApiError::bad_request("there is no such shard").with_status(404);
    let mut found = found.ok_or_else(missing)?;
    if let Some(cluster) = &app.status.cluster {
        let mut story = cluster.recent_shard_events(shard);
        step_requests::add_requesters_to_history(
            &mut story,
            &step_requests::steps(app, shard).await?,
            shard,
        );
        load::insert(&mut found, "story", Value::from(story));
    }
    Ok(found)
}

async fn shards(app: &App) -> Result<Vec<Value>, ApiError> {
    let snapshot = app.gateway.runtime.snapshot().await?;
    let stored = stored_shards(&*snapshot).await?;
    let Some(cluster) = &app.status.cluster else {
        let pace = app.gateway.runtime.pace();
        let alone = stored.iter().map(|stored| {
            json!({
                "shard": stored.shard,
                "epoch": stored.epoch.0,
                "owner": stored.owner,
                "audit_records": stored.audit_records,
                "load": load::of_shard(stored.shard, [Some(&pace)], [&pace].into_iter()),
            })
        });
        return Ok(alone.collect());
    };
    let stored: BTreeMap<u64, _> =
        stored.iter().map(|stored| (u64::from(stored.shard), stored)).collect();
    let mut planned = cluster.shards();
    for shard in &mut planned {
        let row = shard["shard"].as_u64().and_then(|shard| stored.get(&shard));
        let Some(map) = shard.as_object_mut() else { continue };
        let records = row.map_or(0, |row| row.audit_records);
        map.insert("audit_records".to_owned(), Value::from(records));
        let stored = row.map(|row| json!({ "epoch": row.epoch.0, "owner": row.owner }));
        map.insert("stored".to_owned(), stored.unwrap_or_default());
    }
    load::add_to_shards(&mut planned, &cluster.nodes(), &cluster.node_reports().await);
    step_requests::add_to_moving(app, &mut planned).await?;
    Ok(planned)
}

/// `GET /api/v1/nodes`.
pub(crate) async fn get_nodes(State(app): AppState, head: RequestHead) -> Response {
    finish(list_nodes(&app, &head).await)
}

async fn list_nodes(app: &App, head: &RequestHead) -> ApiResult<NodeList<Value>> {
    head.only(&["after", "limit"])?;
    let name = |node: &Value| format!("{:>20}", node["id"]);
    let (nodes, next) = page_of(app, head, nodes(app).await, name).await?;
    Ok(NodeList { nodes, next })
}

async fn nodes(app: &App) -> Vec<Value> {
    let mut own = own_node(app);
    let Some(cluster) = &app.status.cluster else {
        let load = load::standalone_load(&app.gateway.runtime.pace());
        load::insert(&mut own, "load", load);
        return vec![own];
    };
    let mut nodes = cluster.nodes();
    load::add_to_nodes(&mut nodes, &cluster.node_reports().await);
    // Ignore nodes that have left the cluster, because one of them may have had the same name as
    // this node.
    let is_own = |node: &&mut Value| node["node"] == app.status.node[..] && node["state"] != "left";
    if let Some(Value::Object(map)) = nodes.iter_mut().find(is_own)
        && let Value::Object(own) = own
    {
        map.extend(own);
    }
    nodes
}

/// Returns the status information that is available only on this node.
fn own_node(app: &App) -> Value {
    let (patients, devices, facilities) = app.gateway.runtime.resident();
    let metrics: Map<String, Value> =
        gauges::all(app).into_iter().map(|(name, value)| (name, Value::from(value))).collect();
    json!({
        "node": app.status.node,
        "version": app.status.version,
        "started_at": node_gateway::json::time(app.status.started_at),
        "ready": app.not_ready().is_none(),
        "resident": { "patients": patients, "devices": devices, "facilities": facilities },
        "metrics": metrics,
    })
}

fn cluster(app: &App) -> Result<&Arc<dyn ClusterOperations>, ApiError> {
    let alone = || ApiError::new(ErrorCode::NotAvailable, "this node is not part of a cluster");
    app.status.cluster.as_ref().ok_or_else(alone)
}

/// Parses and executes a cluster operation. A `reason` in the body is stored in the audit record.
/// Operations must work while no shard is open, so the audit record is written afterwards, with a
/// short timeout. The control plane's log records the operation in any case.
async fn operate(
    app: &Arc<App>,
    head: &RequestHead,
    body: Body,
    read: impl FnOnce(&WriteBody) -> Result<ClusterOperation, ApiError>,
) -> Response {
    finish(execute_operation(app, head, body, read).await)
}

async fn execute_operation(
    app: &Arc<App>,
    head: &RequestHead,
    body: Body,
    read: impl FnOnce(&WriteBody) -> Result<ClusterOperation, ApiError>,
) -> ApiResult {
    let posted = read_write_body(app, head, body).await?;
    let operation = read(&posted)?;
    let is_joining = matches!(operation, ClusterOperation::Join(_));
    let answer = cluster(app)?.operate(operation).await?;
    if !is_joining {
        let operation = step_requests::operation(head.uri.path(), posted.optional_text("reason"));
        let touched = step_requests::touched(app, head.uri.path());
        let record = audit_touching(
            app,
            head,
            app.gateway.facility("cluster"),
            touched.as_slice(),
            AuditAction::Execute,
            &operation,
        );
        if !matches!(tokio::time::timeout(RECORD_TIME_MAX, record).await, Ok(Ok(()))) {
            let principal = &head.caller.principal;
            tracing::warn!(%principal, operation, "the audit record of a cluster \
                operation has not been written yet");
        }
    }
    Ok(answer)
}

/// `GET /api/v1/control`: returns the leader, the voters, and the reason why no shard is moving.
pub(crate) async fn get_control(State(app): AppState, head: RequestHead) -> Response {
    finish(control(&app, &head).await)
}

async fn control(app: &App, head: &RequestHead) -> ApiResult {
    head.only(&[])?;
    Ok(cluster(app)?.control().await)
}

/// `POST /api/v1/control/hold-upgrade`.
pub(crate) async fn post_hold_upgrade(
    State(app): AppState,
    head: RequestHead,
    body: Body,
) -> Response {
    operate(&app, &head, body, |_| Ok(ClusterOperation::HoldUpgrade)).await
}

/// `POST /api/v1/control/finish-upgrade`.
pub(crate) async fn post_finish_upgrade(
    State(app): AppState,
    head: RequestHead,
    body: Body,
) -> Response {
    operate(&app, &head, body, |_| Ok(ClusterOperation::FinishUpgrade)).await
}

/// `POST /api/v1/nodes`: a joining node requests its ID.
pub(crate) async fn post_node(State(app): AppState, head: RequestHead, body: Body) -> Response {
    operate(&app, &head, body, |posted| Ok(ClusterOperation::Join(posted.body.clone()))).await
}

/// `POST /api/v1/nodes/{node}/drain`. With `{"for_good": true}`, the drain lasts until an operator
/// ends it.
pub(crate) async fn post_drain(
    State(app): AppState,
    Path(node): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    let read = |posted: &WriteBody| {
        let is_for_good = posted.body["for_good"] == true;
        Ok(ClusterOperation::Drain { node, is_for_good })
    };
    operate(&app, &head, body, read).await
}

/// `POST /api/v1/nodes/{node}/resume`.
pub(crate) async fn post_resume(
    State(app): AppState,
    Path(node): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    operate(&app, &head, body, |_| Ok(ClusterOperation::Resume { node })).await
}

/// `POST /api/v1/nodes/{node}/leave`.
pub(crate) async fn post_leave(
    State(app): AppState,
    Path(node): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    operate(&app, &head, body, |_| Ok(ClusterOperation::Leave { node })).await
}

/// `POST /api/v1/shards/{shard}/move`; `{"to": "node"}`.
pub(crate) async fn post_move(
    State(app): AppState,
    Path(shard): Path<u16>,
    head: RequestHead,
    body: Body,
) -> Response {
    let read = |posted: &WriteBody| {
        Ok(ClusterOperation::Move { shard, to: posted.text("to")?.to_owned() })
    };
    operate(&app, &head, body, read).await
}

/// `POST /api/v1/shards/{shard}/cancel`: cancels a move.
pub(crate) async fn post_cancel(
    State(app): AppState,
    Path(shard): Path<u16>,
    head: RequestHead,
    body: Body,
) -> Response {
    operate(&app, &head, body, |_| Ok(ClusterOperation::Cancel { shard })).await
}

/// `POST /api/v1/shards/{shard}/split`; `{"at": "8000000000000000"}`, a hash in hexadecimal.
pub(crate) async fn post_split(
    State(app): AppState,
    Path(shard): Path<u16>,
    head: RequestHead,
    body: Body,
) -> Response {
    let read = |posted: &WriteBody| {
        let at = posted.optional_text("at");
        if at.is_empty() {
            return Ok(ClusterOperation::Split { shard, at: None });
        }
        let hash = u64::from_str_radix(at.trim_start_matches("0x"), 16);
        let hash =
            hash.map_err(|_| ApiError::bad_request("at must be a 64-bit hash in hexadecimal"))?;
        Ok(ClusterOperation::Split { shard, at: Some(hash) })
    };
    operate(&app, &head, body, read).await
}

/// `POST /api/v1/shards/{shard}/merge`; `{"with": 7}`, the adjacent shard with the higher hash
/// range.
pub(crate) async fn post_merge(
    State(app): AppState,
    Path(lower): Path<u16>,
    head: RequestHead,
    body: Body,
) -> Response {
    let read = |posted: &WriteBody| {
        let upper = posted.number("with").and_then(|upper| u16::try_from(upper).ok());
        let upper = upper.ok_or_else(|| ApiError::bad_request("with must be a shard number"))?;
        Ok(ClusterOperation::Merge { lower, upper })
    };
    operate(&app, &head, body, read).await
}
