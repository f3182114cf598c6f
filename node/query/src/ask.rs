//! Runs a query, in this order: check the purpose, take a permit, open one snapshot, scan within
//! the time limit, write the audit record, answer (AUD-1, ACK-1).

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use actors_core::{Authority, purpose};
use actors_runtime::live::{self, RowKeys};
use actors_runtime::{AccessRequest, PageView, Runtime, SubmitError};
use chrono::{DateTime, Datelike};
use schema_types::ids::{CommandId, EntityId, EntityKind, PrincipalId, SourceId, TenantId};
use schema_types::live::{ColumnType, packed_date};
use schema_types::time::{MICROS_PER_SECOND, Timestamp};
use tokio::sync::Semaphore;

use crate::answer::{QueryAnswer, Value};
use crate::audit::{self, QuerySummary, refuse};
use crate::collect::{AnswerRows, Ranked};
use crate::error::QueryError;
use crate::limits::{FILL_WAIT_MS, QUERIES_IN_FLIGHT_MAX, QueryLimits};
use crate::plan::{OutputExpression, Query};
use crate::reach::Reach;
use crate::scan::Scan;
use crate::tree::{Cell, QueryTime, Row};

/// Queries that run in this process (LIM-1).
static ROOM: Semaphore = Semaphore::const_new(QUERIES_IN_FLIGHT_MAX);

/// Whether rows of older data are being made.
static FILLING: AtomicBool = AtomicBool::new(false);

/// Who asks, as the audit log names it.
#[derive(Debug, Clone)]
pub struct QueryCaller {
    /// Who.
    pub principal: PrincipalId,
    /// Purpose of use (HL7 v3 PurposeOfUse code).
    pub purpose: String,
    /// Where the question comes from, for example `api` or `rpc`.
    pub source: SourceId,
    /// Its name within the source.
    pub command_id: CommandId,
    /// On whose authority.
    pub authority: Authority,
    /// The network address that they ask from.
    pub client: Option<IpAddr>,
    /// The page that they have open, for questions that belong together (AUD-1).
    pub view: Option<Arc<PageView>>,
}

impl QueryCaller {
    pub(crate) fn asking(&self) -> AccessRequest<'_> {
        let Self { principal, authority, purpose, .. } = self;
        AccessRequest { principal, authority, purpose }
    }
}

/// Reads a text and runs it; a text that is no query is audited as refused.
///
/// # Errors
/// As [`Query::parse`] and [`run`].
pub async fn ask(
    runtime: &Runtime,
    tenant: &TenantId,
    text: &str,
    asker: &QueryCaller,
    limits: QueryLimits,
) -> Result<QueryAnswer, QueryError> {
    match Query::parse(text) {
        Ok(query) => run(runtime, tenant, &query, asker, limits).await,
        Err(error) => {
            let is_allowed = purpose::check(&asker.purpose).is_ok();
            let error = if is_allowed { error } else { QueryError::PurposeRefused };
            Err(refuse(runtime, tenant, asker, text, error).await)
        }
    }
}

/// Runs a query. Its audit record is durable before the answer is given, also when it is
/// refused; a query that is dropped on the way shows nothing and leaves none.
///
/// # Errors
/// [`QueryError::PurposeRefused`], [`QueryError::TooLong`] when it does not end while its version
/// can be read, [`QueryError::Limit`], [`QueryError::Overloaded`] (not audited: nothing was looked
/// at), [`QueryError::Node`].
pub async fn run(
    runtime: &Runtime,
    tenant: &TenantId,
    query: &Query,
    asker: &QueryCaller,
    limits: QueryLimits,
) -> Result<QueryAnswer, QueryError> {
    let shown = query.shown();
    // Every question is about findings, also where it shows none.
    let is_needless = purpose::Needless::of(&asker.purpose) == Some(purpose::Needless::Findings);
    if is_needless || purpose::check(&asker.purpose).is_err() {
        return Err(refuse(runtime, tenant, asker, shown, QueryError::PurposeRefused).await);
    }
    let _room = ROOM.try_acquire().map_err(|_| QueryError::overloaded())?;
    let limits = limits.bounded();
    let deadline = Duration::from_millis(limits.deadline_ms);
    let looked =
        tokio::time::timeout(deadline, look(runtime, tenant, query, (asker, limits))).await;
    let (answer, disclosed) = match looked.unwrap_or(Err(QueryError::TooLong)) {
        Ok(answer) => answer,
        Err(error) => return Err(refuse(runtime, tenant, asker, shown, error).await),
    };
    let seen = QuerySummary {
        shown,
        matched: answer.matched,
        scanned: answer.scanned,
        returned: answer.rows.len(),
        entities: &disclosed,
    };
    audit::answered(runtime, tenant, asker, &seen).await?;
    Ok(answer)
}

/// The answer and the entities that it discloses. Nobody may see it before its audit record is
/// durable.
async fn look(
    runtime: &Runtime,
    tenant: &TenantId,
    query: &Query,
    (asker, limits): (&QueryCaller, QueryLimits),
) -> Result<(QueryAnswer, Vec<EntityId>), QueryError> {
    let plan = &query.plan;
    let reach = Reach::of(runtime, tenant, asker.asking());
    reach.check(plan.kind)?;
    if !live::is_complete(&*runtime.snapshot().await?).await? {
        fill(runtime).await;
    }
    let snapshot = runtime.snapshot().await?;
    let version = snapshot.version();
    let complete = live::is_complete(&*snapshot).await?;
    let begun_at = runtime.now();
    let moment = moment(begun_at);
    let keys = RowKeys::new(tenant, plan.kind);
    let scan = Scan {
        snapshot,
        query: query.clone(),
        limits,
        moment,
        begun_at,
        keys: keys.clone(),
        tenant: tenant.clone(),
        judge: (runtime.clone(), asker.clone()),
        reach,
    };
    let found = scan.run().await?;
    let (matched, scanned) = (found.matched, found.scanned);
    let at = Row { live: None, key: &[], keys: &keys, withheld_slot: None, cells: &[], moment };
    let counted = found.members.clone();
    let AnswerRows { rows, truncated } = found.into_answered(plan, limits, &at);
    let identified = rows.iter().filter(|row| !row.row_key.is_empty());
    let entities = identified.map(|row| entity(tenant, query, (&keys, row)));
    let entities = entities.collect::<Result<Vec<EntityId>, SubmitError>>()?;
    let patients = rows.iter().flat_map(|row| &row.patients).chain(counted.disclosed());
    let patients = patients.map(|key| {
        EntityId::new(tenant.clone(), EntityKind::Patient, &String::from_utf8_lossy(key))
    });
    let disclosed: BTreeSet<EntityId> = patients.chain(entities.iter().cloned()).collect();
    let answer = QueryAnswer {
        columns: query.columns(),
        rows: rows.into_iter().map(|row| values(&plan.outputs, row)).collect(),
        entities: if plan.grouping.is_none() { entities } else { Vec::new() },
        matched,
        scanned,
        version,
        truncated,
        complete,
    };
    Ok((answer, Vec::from_iter(disclosed)))
}

/// Clears the flag, also when the task is dropped half way because the node stops.
struct BackfillGuard;

impl Drop for BackfillGuard {
    fn drop(&mut self) {
        FILLING.store(false, Ordering::SeqCst);
    }
}

/// Has the rows of older data made in the background, once at a time, and waits a moment: with few
/// or no such entities the answer is complete at once.
async fn fill(runtime: &Runtime) {
    if FILLING.swap(true, Ordering::SeqCst) {
        return;
    }
    let over = BackfillGuard;
    let runtime = runtime.clone();
    let filling = tokio::spawn(async move {
        if let Err(error) = live::fill(&runtime).await {
            tracing::warn!(error = %error, "live rows of older data are not all made");
        }
        drop(over);
    });
    let _goes_on = tokio::time::timeout(Duration::from_millis(FILL_WAIT_MS), filling).await;
}

fn moment(now: Timestamp) -> QueryTime {
    let seconds = now.unix_micros().div_euclid(MICROS_PER_SECOND);
    let today = DateTime::from_timestamp(seconds, 0).and_then(|now| {
        packed_date(i64::from(now.year()), i64::from(now.month()), i64::from(now.day()))
    });
    QueryTime { seconds, today: today.unwrap_or_default() }
}

fn entity(
    tenant: &TenantId,
    query: &Query,
    (keys, row): (&RowKeys, &Ranked),
) -> Result<EntityId, SubmitError> {
    let damaged = |_| SubmitError::Damaged { place: "key of a live row".to_owned() };
    let key = keys.entity_key(&row.row_key).map_err(damaged)?;
    Ok(EntityId::new(tenant.clone(), query.kind(), &key))
}

fn values(outputs: &[OutputExpression], row: Ranked) -> Vec<Value> {
    outputs.iter().zip(row.cells).map(|(output, cell)| value(output.column.holds, cell)).collect()
}

fn value(holds: ColumnType, cell: Cell) -> Value {
    match cell {
        Cell::Missing => Value::Missing,
        Cell::Number(number) => Value::Number(number),
        Cell::Text(text) => Value::Text(String::from_utf8_lossy(&text).into_owned()),
        Cell::Time(seconds) => Value::Time(Timestamp::from_unix_seconds(seconds)),
        Cell::Truth(truth) => Value::Truth(truth),
        Cell::Word(index) => match holds {
            ColumnType::Word(words) => {
                words.get(usize::from(index)).map_or(Value::Missing, |word| Value::Word(word))
            }
            ColumnType::Text | ColumnType::Number | ColumnType::Time | ColumnType::Truth => {
                Value::Missing
            }
        },
    }
}
