//! Audit log API for authorised callers: log verification, single records with inclusion proofs,
//! and the access history of a patient.

use std::sync::Arc;

use actors_audit::KeyId;
use actors_runtime::trail::{self, TrailEntry, TrailProof};
use axum::extract::{Path, State};
use axum::response::Response;
use node_gateway::error::ApiError;
use node_gateway::json::instant;
use node_gateway::page_token::invalid_page_token;
use node_repository::read::balp::outcome;
use node_repository::read::trail::{HiddenEntries, Trail};
use node_rest::access::{admit, decode_page_token, encode_page_token};
use node_rest::app::App;
use node_rest::limits::TRAIL_RECORDS_MAX;
use node_rest::patient_lookup;
use node_rest::request::RequestHead;
use node_rest::response::{ApiResult, finish};
use schema_api::audit::{
    AuditPlace, AuditRecord, LogFinding, LogReport, PatientTrail, ProvenRecord, TreeHead,
    Verification,
};
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;

/// `GET /api/v1/audit/verify`.
pub(crate) async fn get_verify(State(app): State<Arc<App>>, head: RequestHead) -> Response {
    finish(verify(&app, &head).await)
}

async fn verify(app: &App, head: &RequestHead) -> ApiResult<Verification> {
    head.only(&[])?;
    let gateway = &app.gateway;
    admit(app, head, gateway.facility("audit"), "audit-verify").await?;
    let snapshot = gateway.runtime.snapshot().await?;
    let keys = gateway.runtime.audit_public_keys();
    let anchors = app.status.cluster.as_ref().map(|cluster| cluster.audit_anchors());
    let anchors = anchors.unwrap_or_default();
    let (mut records, mut first_bad, mut reports) = (0, None, Vec::new());
    for shard in trail::shards(&*snapshot).await? {
        let report = trail::verify_shard(&*snapshot, shard, &keys, &anchors).await?;
        records += report.records;
        first_bad = first_bad.or(report.first_bad.map(|index| AuditPlace { shard, index }));
        let findings = report.findings.into_iter().map(|finding| LogFinding {
            kind: format!("{:?}", finding.kind),
            index: finding.index,
            detail: finding.detail,
        });
        reports.push(LogReport {
            shard,
            ok: report.ok,
            records: report.records,
            first_bad: report.first_bad,
            proven_below: report.proven_below,
            heads_checked: report.heads_checked,
            findings: findings.collect(),
            findings_dropped: report.findings_dropped,
        });
    }
    let (ok, shards) = (reports.iter().all(|report| report.ok), reports.len());
    Ok(Verification { ok, records, shards, first_bad, reports })
}

/// `GET /api/v1/audit/records/{shard}/{index}`.
pub(crate) async fn get_record(
    State(app): State<Arc<App>>,
    Path((shard, index)): Path<(String, String)>,
    head: RequestHead,
) -> Response {
    finish(record(&app, &head, &shard, &index).await)
}

async fn record(
    app: &App,
    request: &RequestHead,
    shard: &str,
    index: &str,
) -> ApiResult<ProvenRecord> {
    request.only(&[])?;
    let gateway = &app.gateway;
    admit(app, request, gateway.facility("audit"), "audit-prove").await?;
    let missing =
        || ApiError::new(ErrorCode::BadRequest, "there is no such audit record").with_status(404);
    let (Ok(shard), Ok(index)) = (shard.parse(), index.parse()) else { return Err(missing()) };
    let snapshot = gateway.runtime.snapshot().await?;
    let proof = trail::prove(&*snapshot, shard, index).await?;
    let is_own = |proof: &TrailProof| proof.entry.record.entity.tenant() == &gateway.tenant;
    let proof = proof.filter(is_own).ok_or_else(missing)?;
    let head = proof.head.head;
    let keys = gateway.runtime.audit_public_keys();
    // Look up the public key by its ID, because the tree head was signed by the node that owned the
    // shard at the time, which may be another node.
    let key = keys.iter().find(|key| KeyId::of(key) == head.key_id);
    let key = key.ok_or_else(|| unknown_signer(app, shard))?;
    let mut patients = Vec::new();
    if proof.entry.patients.is_some() {
        proof.entry.for_each_patient(|key| patients.push(key.to_owned()))?;
    }
    Ok(ProvenRecord {
        patients,
        record: audit_record_to_api(&proof.entry),
        leaf_hash: hex::encode(proof.leaf_hash),
        path: proof.path.iter().map(hex::encode).collect(),
        head: TreeHead {
            shard: head.shard.0,
            size: head.size,
            root: hex::encode(head.root),
            at: instant(head.at),
            key_id: hex::encode(head.key_id.0),
            signature: hex::encode(proof.head.signature),
            signed: hex::encode(proof.head.encode()),
        },
        public_key: hex::encode(key),
    })
}

/// Returns an error that directs the caller to the node that can provide the proof.
fn unknown_signer(app: &App, shard: u16) -> ApiError {
    let shards = app.status.cluster.as_ref().map(|cluster| cluster.shards()).unwrap_or_default();
    let owner = shards.iter().find(|shown| shown["shard"] == shard);
    let owner = owner.and_then(|shown| shown["owner"].as_str()).unwrap_or("that owns the shard");
    let reason = format!(
        "this node lacks the key that signed the log of shard {shard}: send the request to node"
    );
    ApiError::new(ErrorCode::ShardMoved, format!("{reason} {owner}"))
}

/// Converts an audit record to its API representation.
pub(crate) fn audit_record_to_api(entry: &TrailEntry) -> AuditRecord {
    let record = &entry.record;
    let (outcome, code) = outcome(record.outcome);
    AuditRecord {
        shard: entry.shard,
        index: entry.index,
        at: instant(record.at),
        principal: record.principal.as_str().to_owned(),
        purpose: record.purpose.clone(),
        action: record.action.code().to_string(),
        entity: format!("{}/{}", record.entity.kind().name(), record.entity.key()),
        operation: record.operation.clone(),
        outcome: outcome.to_owned(),
        code: code.map(str::to_owned),
        source: record.source.as_str().to_owned(),
        command_id: record.command_id.as_str().to_owned(),
        message: record.message.map(schema_types::ids::MessageDigest::to_hex),
        sequence: record.sequence,
        events: record.events,
        client: record.client.map(|client| client.to_string()),
    }
}

/// `GET /api/v1/audit/patients/{id}`: returns the latest records, in chronological order.
pub(crate) async fn get_patient(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
) -> Response {
    finish(Box::pin(of_patient(&app, &head, &id)).await)
}

async fn of_patient(app: &App, head: &RequestHead, id: &str) -> ApiResult<PatientTrail> {
    head.only(&["after", "limit"])?;
    let limit = head.limit(1_000, TRAIL_RECORDS_MAX)?;
    let before = decode_page_token(app, head)
        .await?
        .map(|place| decode_record_position(&place))
        .transpose()?;
    let patient = resolve_trail_patient(app, head, id, "audit-trail").await?;
    let gateway = &app.gateway;
    let hidden = HiddenEntries::of_own(gateway, &head.caller, &patient, "audit-trail").await?;
    let trail = Trail::of(gateway, &patient).await?;
    let snapshot = gateway.runtime.snapshot().await?;
    let total = trail.count(&*snapshot, hidden.as_ref(), TRAIL_RECORDS_MAX).await?;
    // Read one extra record to determine whether older records exist.
    let mut entries = trail.last(&*snapshot, before, limit + 1).await?;
    let mut page = entries.split_off(entries.len().saturating_sub(limit));
    let next = match page.first().filter(|_| !entries.is_empty()) {
        Some(first) => Some(
            encode_page_token(app, head, &encode_record_position((first.shard, first.index)))
                .await?,
        ),
        None => None,
    };
    page.retain(|entry| hidden.as_ref().is_none_or(|hidden| !hidden.hides(&entry.record)));
    page.sort_by_key(|entry| entry.record.at);
    let records = page.iter().map(audit_record_to_api).collect();
    Ok(PatientTrail { patient: patient.key().to_owned(), records, total, next })
}

/// Encodes the position of a record for a page token.
pub(super) fn encode_record_position((shard, index): (u16, u64)) -> Vec<u8> {
    [&shard.to_be_bytes()[..], &index.to_be_bytes()].concat()
}

/// Decodes the position of a record from a page token.
pub(super) fn decode_record_position(place: &[u8]) -> Result<(u16, u64), ApiError> {
    let (shard, index) = place.split_first_chunk().ok_or_else(invalid_page_token)?;
    let index = index.try_into().map_err(|_| invalid_page_token())?;
    Ok((u16::from_be_bytes(*shard), u64::from_be_bytes(index)))
}

/// Resolves the patient whose audit trail an auditor or the patient reads, and audits the read in
/// that trail.
pub(super) async fn resolve_trail_patient(
    app: &App,
    head: &RequestHead,
    id: &str,
    operation: &str,
) -> Result<EntityId, ApiError> {
    let own = app.gateway.patient(id);
    let found = if app.gateway.is_own_record(&head.caller, &own, operation).await? {
        Ok(own)
    } else {
        patient_lookup::patient_at(app, head, id, "audit", operation).await
    };
    let patient = match found {
        Ok(patient) => patient,
        // Attempts to read an unknown patient are audited too.
        Err(error) if error.code == ErrorCode::PatientUnknown => app.gateway.patient(id),
        Err(error) => return Err(error),
    };
    node_rest::access::audit(app, head, patient.clone(), operation).await?;
    Ok(patient)
}
