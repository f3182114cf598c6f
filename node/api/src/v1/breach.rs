//! The breach list: the patients whose data a principal accessed (45 CFR 164.404). It is derived
//! from the audit records alone, so `medulla audit verify` covers it.

use std::collections::BTreeMap;
use std::sync::Arc;

use actors_runtime::SubmitError;
use actors_runtime::trail::{self, TrailEntry, TrailRange};
use axum::extract::{Path, State};
use axum::response::Response;
use node_gateway::json::instant;
use node_gateway::renewed_snapshot::RenewedSnapshot;
use node_repository::limits::REPORT_RECORDS_MAX;
use node_rest::access::{admit, decode_page_token, encode_page_token};
use node_rest::app::App;
use node_rest::limits::BREACH_PATIENTS_MAX;
use node_rest::request::{RequestHead, time_parameter};
use node_rest::response::{ApiResult, finish};
use schema_api::review::{Touched, TouchedPatient};
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::ids::EntityKind;
use schema_types::time::Timestamp;

/// Operations for which earlier releases wrote one index row per patient, but stored no set of
/// patients in the audit record.
const INDEXED: [&str; 4] = ["query ", "fhir-export [", "dicom-find", "dicom-retrieve"];
/// Operations that make the breach list incomplete if their audit record does not list the
/// patients. This applies to lists served by earlier releases, and reads of quarantined messages,
/// which are not filed under any patient.
const UNATTRIBUTED: [&str; 5] =
    ["list-patients", "facility-bed-board", "sql ", "show-quarantine", "try-quarantine"];

/// One page of the list, accumulated while the log is read.
struct BreachList {
    /// The record key of the last patient on the previous page.
    after: Vec<u8>,
    limit: usize,
    /// The number of accesses and the times of the first and last, by patient. Contains one patient
    /// more than fits on the page.
    patients: BTreeMap<String, (u64, Timestamp, Timestamp)>,
    /// The audit records of `INDEXED` operations whose patients must be looked up in the index
    /// rows. Maps (shard, log index) to the time of the access.
    indexed: BTreeMap<(u16, u64), Timestamp>,
    is_complete: bool,
}

impl BreachList {
    fn add_entry(&mut self, entry: &TrailEntry) -> Result<(), SubmitError> {
        let record = &entry.record;
        let lacks_set = entry.patients.is_none()
            && record.action == AuditAction::Read
            && record.entity.kind() != EntityKind::Patient;
        let is_among = |names: &[&str]| names.iter().any(|name| record.operation.starts_with(name));
        if lacks_set && is_among(&INDEXED) {
            self.indexed.insert((entry.shard, entry.index), record.at);
        }
        self.is_complete &= !(lacks_set && is_among(&UNATTRIBUTED));
        entry.for_each_patient(|key| self.add(key, record.at))
    }

    fn add(&mut self, key: &str, at: Timestamp) {
        if key.as_bytes() <= self.after.as_slice() {
            return;
        }
        if let Some((times, first, last)) = self.patients.get_mut(key) {
            (*times, *first, *last) = (*times + 1, at.min(*first), at.max(*last));
            return;
        }
        self.patients.insert(key.to_owned(), (1, at, at));
        if self.patients.len() > self.limit + 1 {
            self.patients.pop_last();
        }
    }
}

/// `GET /api/v1/audit/principals/{name}?from=&to=`.
pub(crate) async fn get_principal(
    State(app): State<Arc<App>>,
    Path(name): Path<String>,
    head: RequestHead,
) -> Response {
    finish(Box::pin(breach_list(&app, &head, &name)).await)
}

async fn breach_list(app: &App, head: &RequestHead, name: &str) -> ApiResult<Touched> {
    head.only(&["from", "to", "after", "limit"])?;
    let from = time_parameter(head, "from")?.unwrap_or(Timestamp::MIN);
    let to = time_parameter(head, "to")?.unwrap_or(Timestamp::MAX);
    let limit = head.limit(usize::MAX, usize::MAX)?.min(BREACH_PATIENTS_MAX);
    let after = decode_page_token(app, head).await?.unwrap_or_default();
    let gateway = &app.gateway;
    admit(app, head, gateway.facility("audit"), "audit-principal").await?;
    // The log is append-only, so it can be read across several snapshots.
    let snapshot = RenewedSnapshot::begin(&gateway.runtime).await?;
    let (patients, indexed) = (BTreeMap::new(), BTreeMap::new());
    let mut list = BreachList { after, limit, patients, indexed, is_complete: true };
    let (stretch, mut taken) = (TrailRange { entity: None, from, to }, Ok(()));
    let is_whole = trail::visit(&snapshot, stretch, REPORT_RECORDS_MAX, |entry| {
        let record = &entry.record;
        let is_theirs = record.principal.as_str() == name
            && *record.entity.tenant() == gateway.tenant
            && record.outcome == AuditOutcome::Done;
        if is_theirs && taken.is_ok() {
            taken = list.add_entry(&entry);
        }
    });
    let mut is_whole = is_whole.await?;
    taken?;
    let indexed = std::mem::take(&mut list.indexed);
    if !indexed.is_empty() {
        let tenant = gateway.tenant.as_str();
        let visited = trail::visit_index(&snapshot, tenant, REPORT_RECORDS_MAX, |key, place| {
            if let Some(at) = indexed.get(&place) {
                list.add(key, *at);
            }
        });
        is_whole &= visited.await?;
    }
    let has_more = list.patients.len() > limit;
    let page = list.patients.into_iter().take(limit).map(|(patient, (times, first, last))| {
        TouchedPatient { patient, times, first: instant(first), last: instant(last) }
    });
    let patients: Vec<TouchedPatient> = page.collect();
    let next = match patients.last().filter(|_| has_more) {
        Some(last) => Some(encode_page_token(app, head, last.patient.as_bytes()).await?),
        None => None,
    };
    let complete = is_whole && list.is_complete;
    Ok(Touched { principal: name.to_owned(), patients, next, complete })
}
