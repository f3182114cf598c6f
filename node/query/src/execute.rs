//! Executes a query in these steps: check the purpose of use, acquire a permit, open one snapshot,
//! scan within the time limit, write the audit record and return the result (AUD-1, ACK-1).

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use actors_core::purpose;
use actors_runtime::live::{self, RowKeys};
use actors_runtime::{Runtime, SubmitError};
use chrono::{DateTime, Datelike};
use schema_types::ids::{EntityId, EntityKind, TenantId};
use schema_types::live::ColumnType;
use schema_types::live::packed_date;
use schema_types::time::{MICROS_PER_SECOND, Timestamp};
use tokio::sync::Semaphore;

use crate::answer::{QueryAnswer, Value};
use crate::audit::{self, QuerySummary, refuse};
use crate::caller::QueryCaller;
use crate::collect::{AnswerRows, Ranked};
use crate::error::QueryError;
use crate::limits::{FILL_WAIT_MS, QUERIES_IN_FLIGHT_MAX, QueryLimits};
use crate::plan::{OutputExpression, Query};
use crate::reach::QueryScope;
use crate::scan::Scan;
use crate::tree::{Cell, QueryTime, Row};

/// Permits that limit the number of concurrent queries in this process (LIM-1).
static QUERY_PERMITS: Semaphore = Semaphore::const_new(QUERIES_IN_FLIGHT_MAX);

/// Whether a backfill of live rows (the per-entity summary rows that queries scan) is running.
static BACKFILL_RUNNING: AtomicBool = AtomicBool::new(false);

/// Parses and runs a query. Text that cannot be parsed is audited as a rejected query.
///
/// # Errors
/// Returns the errors of [`Query::parse`] and [`run`].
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

/// Runs a query. Its audit record is durable before the function returns, even if the query is
/// rejected. A cancelled query discloses nothing and leaves no audit record.
///
/// # Errors
/// Returns [`QueryError::PurposeRefused`], [`QueryError::Limit`] or [`QueryError::Node`]. Returns
/// [`QueryError::TooLong`] if the query does not finish while its snapshot is readable. Returns
/// [`QueryError::Overloaded`] without an audit record, because no data was read.
pub async fn run(
    runtime: &Runtime,
    tenant: &TenantId,
    query: &Query,
    asker: &QueryCaller,
    limits: QueryLimits,
) -> Result<QueryAnswer, QueryError> {
    let redacted = query.redacted_text();
    // Every query counts as access to clinical data, even if it returns none, so deny a purpose of
    // use that withholds clinical data.
    let is_needless =
        purpose::WithheldData::of(&asker.purpose) == Some(purpose::WithheldData::Findings);
    if is_needless || purpose::check(&asker.purpose).is_err() {
        return Err(refuse(runtime, tenant, asker, redacted, QueryError::PurposeRefused).await);
    }
    let _room = QUERY_PERMITS.try_acquire().map_err(|_| QueryError::overloaded())?;
    let limits = limits.bounded();
    let deadline = Duration::from_millis(limits.deadline_ms);
    let looked =
        tokio::time::timeout(deadline, execute_scan(runtime, tenant, query, asker, limits)).await;
    let (answer, disclosed) = match looked.unwrap_or(Err(QueryError::TooLong)) {
        Ok(answer) => answer,
        Err(error) => return Err(refuse(runtime, tenant, asker, redacted, error).await),
    };
    let seen = QuerySummary {
        redacted,
        matched: answer.matched,
        scanned: answer.scanned,
        returned: answer.rows.len(),
        entities: &disclosed,
    };
    audit::record_success(runtime, tenant, asker, &seen).await?;
    Ok(answer)
}

/// Computes the result and the entities that it discloses. The result must not be returned to the
/// caller before its audit record is durable.
async fn execute_scan(
    runtime: &Runtime,
    tenant: &TenantId,
    query: &Query,
    asker: &QueryCaller,
    limits: QueryLimits,
) -> Result<(QueryAnswer, Vec<EntityId>), QueryError> {
    let plan = &query.plan;
    let reach = QueryScope::of(runtime, tenant, asker.access_request());
    reach.check(plan.kind)?;
    if !live::is_complete(&*runtime.snapshot().await?).await? {
        start_backfill(runtime).await;
    }
    let snapshot = runtime.snapshot().await?;
    let version = snapshot.version();
    let complete = live::is_complete(&*snapshot).await?;
    let started_at = runtime.now();
    let moment = moment(started_at);
    let keys = RowKeys::new(tenant, plan.kind);
    let scan = Scan {
        snapshot,
        query: query.clone(),
        limits,
        moment,
        started_at,
        keys: keys.clone(),
        tenant: tenant.clone(),
        access_context: (runtime.clone(), asker.clone()),
        reach,
    };
    let found = scan.run().await?;
    let (matched, scanned) = (found.matched, found.scanned);
    let at = Row { live: None, key: &[], keys: &keys, withheld_slot: None, cells: &[], moment };
    let counted = found.members.clone();
    let AnswerRows { rows, truncated } = found.into_answer_rows(plan, limits, &at);
    let identified = rows.iter().filter(|row| !row.row_key.is_empty());
    let entities = identified.map(|row| entity(tenant, query, &keys, row));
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

/// Clears the backfill flag on drop, including when the task is cancelled because the node stops.
struct BackfillGuard;

impl Drop for BackfillGuard {
    fn drop(&mut self) {
        BACKFILL_RUNNING.store(false, Ordering::SeqCst);
    }
}

/// Starts a background backfill of missing live rows, unless one is running, and waits briefly for
/// it. If few rows are missing, the result is then complete immediately.
async fn start_backfill(runtime: &Runtime) {
    if BACKFILL_RUNNING.swap(true, Ordering::SeqCst) {
        return;
    }
    let over = BackfillGuard;
    let runtime = runtime.clone();
    let filling = tokio::spawn(async move {
        if let Err(error) = live::fill(&runtime).await {
            tracing::warn!(error = %error, "backfill of live rows failed");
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
    keys: &RowKeys,
    row: &Ranked,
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
