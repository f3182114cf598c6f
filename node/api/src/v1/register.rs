//! Reports on who processes patient data and why: the system inventory of a site and its record of
//! processing activities (GDPR article 30). Both are generated from the running node and the audit
//! log, so they need no maintenance and are complete.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use actors_audit::KeyId;
use axum::extract::State;
use axum::response::Response;
use node_gateway::error::ApiError;
use node_gateway::json::instant;
use node_rest::access::{admit, page_of};
use node_rest::app::App;
use node_rest::request::{RequestHead, time_parameter};
use node_rest::response::{ApiResult, finish};
use node_rest::{Exposure, ProcessingRegister};
use schema_api::Time;
use schema_api::register::{
    Inventory, Listener, Processing, Protection, PurposeUse, StorePlace, SystemUse,
};
use schema_types::audit::{AuditDraft, AuditOutcome};
use schema_types::ids::{EntityId, EntityKind};
use schema_types::time::{MICROS_PER_DAY, Timestamp};
use serde_json::{Value, json};

use super::review::TrailExcerpt;

/// Default reporting period, in days.
const DAYS: i64 = 30;

/// The data accesses of one principal, or for one purpose of use.
#[derive(Default)]
struct DataUse<'a> {
    records: u64,
    entities: BTreeSet<&'a EntityId>,
    /// The purposes of use of a principal, or the principals for a purpose of use.
    others: BTreeSet<&'a str>,
    /// The operation names, which indicate the kinds of data accessed.
    operations: BTreeSet<&'a str>,
    times: Option<(Timestamp, Timestamp)>,
}

impl<'a> DataUse<'a> {
    fn add(&mut self, record: &'a AuditDraft, other: &'a str) {
        self.records += 1;
        self.entities.insert(&record.entity);
        self.others.insert(other);
        // Use only the first word of the operation. The rest is specific to one access, such as a
        // name or a number.
        self.operations.extend(record.operation.split([' ', ':']).next());
        let (first, last) = self.times.unwrap_or((record.at, record.at));
        self.times = Some((first.min(record.at), last.max(record.at)));
    }

    fn of(&self, kind: EntityKind) -> usize {
        self.entities.iter().filter(|one| one.kind() == kind).count()
    }

    fn span(&self) -> [Time; 2] {
        let (first, last) = self.times.unwrap_or((Timestamp::MIN, Timestamp::MIN));
        [instant(first), instant(last)]
    }
}

fn texts(some: &BTreeSet<&str>) -> Vec<String> {
    some.iter().map(|one| (*one).to_owned()).collect()
}

fn of_system((principal, done): (&&str, &DataUse<'_>)) -> SystemUse {
    let [first, last] = done.span();
    SystemUse {
        principal: (*principal).to_owned(),
        purposes: texts(&done.others),
        data: texts(&done.operations),
        patients: done.of(EntityKind::Patient),
        devices: done.of(EntityKind::Device),
        records: done.records,
        first,
        last,
    }
}

fn for_purpose((purpose, done): (&&str, &DataUse<'_>)) -> PurposeUse {
    let [first, last] = done.span();
    PurposeUse {
        purpose: (*purpose).to_owned(),
        recipients: texts(&done.others),
        data: texts(&done.operations),
        patients: done.of(EntityKind::Patient),
        devices: done.of(EntityKind::Device),
        records: done.records,
        first,
        last,
    }
}

/// Loads the audit records of the requested period, for reporting on patient and device accesses.
async fn records(
    app: &App,
    head: &RequestHead,
    operation: &str,
) -> Result<(TimeSpan, TrailExcerpt), ApiError> {
    head.only(&["from", "to", "after", "limit"])?;
    let to = time_parameter(head, "to")?.unwrap_or_else(|| app.gateway.runtime.now());
    let from = time_parameter(head, "from")?;
    let from = from.unwrap_or_else(|| to.plus_micros(-DAYS * MICROS_PER_DAY));
    admit(app, head, app.gateway.facility("audit"), operation).await?;
    let snapshot = app.gateway.runtime.snapshot().await?;
    Ok(((from, to), TrailExcerpt::between(app, &*snapshot, from, to).await?))
}

type TimeSpan = (Timestamp, Timestamp);

fn reportable_records(records: &TrailExcerpt) -> impl Iterator<Item = &AuditDraft> {
    records.entries.iter().map(|entry| &entry.record).filter(|record| {
        record.entity.kind() != EntityKind::Facility && record.outcome == AuditOutcome::Done
    })
}

/// `GET /api/v1/audit/inventory?from=&to=`.
pub(crate) async fn get_inventory(State(app): State<Arc<App>>, head: RequestHead) -> Response {
    finish(Box::pin(inventory(&app, &head)).await)
}

async fn inventory(app: &App, head: &RequestHead) -> ApiResult<Inventory<Value>> {
    let ((from, to), records) = records(app, head, "audit-inventory").await?;
    let mut systems: BTreeMap<&str, DataUse<'_>> = BTreeMap::new();
    for record in reportable_records(&records) {
        systems.entry(record.principal.as_str()).or_default().add(record, &record.purpose);
    }
    let status = &app.status;
    let own = || vec![json!({ "node": status.node, "version": status.version })];
    let keys = app.gateway.runtime.audit_public_keys();
    let exposure = &status.exposure;
    let systems = systems.iter().map(of_system).collect();
    let (systems, next) = page_of(app, head, systems, |one| one.principal.clone()).await?;
    Ok(Inventory {
        from: instant(from),
        to: instant(to),
        nodes: status.cluster.as_ref().map_or_else(own, |cluster| cluster.nodes()),
        listeners: listeners(exposure),
        store: StorePlace { place: exposure.store.clone(), sealed: exposure.is_sealed },
        audit_keys: keys.iter().map(|key| hex::encode(KeyId::of(key).0)).collect(),
        systems,
        next,
        complete: !records.is_cut,
    })
}

fn listeners(exposure: &Exposure) -> Vec<Listener> {
    let shown = exposure.listeners.iter().map(|(protocol, address)| Listener {
        protocol: (*protocol).to_owned(),
        address: address.clone(),
        tls: exposure.is_protected,
    });
    shown.collect()
}

/// `GET /api/v1/audit/processing?from=&to=`.
pub(crate) async fn get_processing(State(app): State<Arc<App>>, head: RequestHead) -> Response {
    finish(Box::pin(processing(&app, &head)).await)
}

async fn processing(app: &App, head: &RequestHead) -> ApiResult<Processing> {
    let ((from, to), records) = records(app, head, "audit-processing").await?;
    let mut purposes: BTreeMap<&str, DataUse<'_>> = BTreeMap::new();
    for record in reportable_records(&records) {
        purposes.entry(&record.purpose).or_default().add(record, record.principal.as_str());
    }
    let exposure = &app.status.exposure;
    let ProcessingRegister { controller, contact, retention } = exposure.register.clone();
    let purposes = purposes.iter().map(for_purpose).collect();
    let (processing, next) = page_of(app, head, purposes, |one| one.purpose.clone()).await?;
    Ok(Processing {
        from: instant(from),
        to: instant(to),
        controller,
        contact,
        retention,
        processing,
        next,
        protection: Protection { sealed: exposure.is_sealed, tls: exposure.is_protected },
        complete: !records.is_cut,
    })
}
