//! Daily access statistics per user, stored as one small row per user and day ([`Day`]). The rows
//! are built by reading the audit logs from a stored cursor. The cursor is committed together with
//! the rows, so they stay correct across nodes and restarts. Baselines and anomalies are evaluated
//! elsewhere.

pub mod break_glass;
mod day;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use actors_store::tuple::TupleReader;
use actors_store::{CommitError, KeyRange, RangeQuery, Snapshot, Transaction, keys};
use bytes::Bytes;
use schema_types::ids::{PrincipalId, ShardId, TenantId};
use schema_types::live::patient_slot as slot;
use schema_types::time::{MICROS_PER_DAY, MICROS_PER_HOUR, MICROS_PER_SECOND, Timestamp};
use schema_wire::live::LiveRow;

use crate::commit::core::Core;
use crate::error::SubmitError;
use crate::limits::PAGE_ITEMS_MAX;
use crate::read::trail::{self, TrailEntry};
use crate::rows::live;

pub use day::{AccessCategory, Day, ELSEWHERE, Occurrences};

/// The number of days retained in addition to the current day.
pub const DAYS_RETAINED: i64 = 90;
/// When a new day starts, this many days before the retention window are cleared. Expired days are
/// therefore removed even after a period of up to this length without any access.
const DAYS_CLEARED: i64 = 30;
/// The index name. A different row format requires a different name.
const INDEX: &str = "habits1";
/// The maximum age of an audit record, in microseconds, for which the patient's current location is
/// used. After that, the patient may have moved.
const LOCATION_VALID_MICROS: i64 = MICROS_PER_HOUR;
/// The maximum number of attempts to commit a page when other nodes conflict.
const TRIES_MAX: usize = 8;

/// A function that returns the UTC offset, in seconds east, at a given time, so that days and hours
/// use the site's local time.
pub type UtcOffsetFn = Arc<dyn Fn(Timestamp) -> i64 + Send + Sync>;

/// Returns the local day number and the hour of that day.
#[must_use]
pub fn day_and_hour(at: Timestamp, east_seconds: i64) -> (i64, u8) {
    let local = at.unix_micros().saturating_add(east_seconds * MICROS_PER_SECOND);
    let hour = local.rem_euclid(MICROS_PER_DAY) / MICROS_PER_HOUR;
    (local.div_euclid(MICROS_PER_DAY), u8::try_from(hour).unwrap_or(0))
}

fn day_prefix(tenant: &TenantId, day: i64) -> Bytes {
    keys::index(INDEX, tenant.as_str()).text(&day.to_string()).finish()
}

fn row_key((tenant, day, who): (&TenantId, i64, &str)) -> Bytes {
    keys::index(INDEX, tenant.as_str()).text(&day.to_string()).text(who).finish()
}

fn audit_cursor_key(ShardId(shard): ShardId) -> Bytes {
    keys::meta(&format!("habits-{shard}"))
}

fn corrupt_day_error() -> SubmitError {
    SubmitError::Damaged { place: "a user's daily access statistics".to_owned() }
}

fn decode_day(row: &[u8]) -> Result<Day, SubmitError> {
    rmp_serde::from_slice(row).map_err(|_| corrupt_day_error())
}

/// Returns a user's statistics for a day, which are empty if there was no relevant activity.
///
/// # Errors
/// Returns [`SubmitError`] if the row cannot be read.
pub async fn day_of(
    snapshot: &dyn Snapshot,
    of: (&TenantId, i64, &str),
) -> Result<Day, SubmitError> {
    let row = snapshot.get(&row_key(of)).await?;
    row.map_or_else(|| Ok(Day::default()), |row| decode_day(&row))
}

/// Calls a function for each user who was active on a day.
///
/// # Errors
/// Returns [`SubmitError`] if a row cannot be read.
pub async fn for_each_user(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    day: i64,
    mut take: impl FnMut(String, Day) + Send,
) -> Result<(), SubmitError> {
    let prefix = day_prefix(tenant, day);
    let mut query = Some(RangeQuery::forward(KeyRange::prefix(&prefix), PAGE_ITEMS_MAX));
    while let Some(asked) = query.take() {
        let page = snapshot.range(asked.clone()).await?;
        for (key, row) in &page.items {
            let who =
                TupleReader::new(&key[prefix.len()..]).text().map_err(|_| corrupt_day_error())?;
            take(who.to_string(), decode_day(row)?);
        }
        query = asked.after(&page);
    }
    Ok(())
}

/// The result of processing one page of an audit log.
struct Step {
    /// The number of records in the page.
    records: usize,
    is_last: bool,
}

/// Processes new audit records of the given shards, or of all shards, until `records_max` have been
/// read. Returns whether it reached the end of every log.
///
/// # Errors
/// Returns [`SubmitError`] if the store is unavailable. Progress made before the error is retained.
pub(crate) async fn process_new_records(
    core: &Core,
    east: &UtcOffsetFn,
    shards: Option<&[ShardId]>,
    records_max: usize,
) -> Result<bool, SubmitError> {
    let all = match shards {
        Some(shards) => shards.to_vec(),
        None => {
            let snapshot = core.store.begin().await?;
            trail::shards(&*snapshot).await?.into_iter().map(ShardId).collect()
        }
    };
    let mut records = 0;
    for shard in all {
        loop {
            let step = read_page(core, east, shard).await?;
            records += step.records;
            if step.is_last {
                break;
            }
            if records >= records_max {
                return Ok(false);
            }
        }
    }
    Ok(true)
}

async fn read_page(core: &Core, east: &UtcOffsetFn, shard: ShardId) -> Result<Step, SubmitError> {
    for _ in 0..TRIES_MAX {
        let snapshot = core.store.begin().await?;
        let mut transaction = Transaction::at(&core.store, Arc::clone(&snapshot));
        let key = audit_cursor_key(shard);
        let known = transaction.get(&key).await?;
        let known = known.and_then(|row| <[u8; 8]>::try_from(&row[..]).ok());
        let oldest = core.now().plus_micros(-DAYS_RETAINED * MICROS_PER_DAY);
        let next = match known {
            Some(next) => u64::from_be_bytes(next),
            None => trail::first_since(&*snapshot, shard.0, oldest).await?,
        };
        let page = trail::page(&*snapshot, shard.0, next..u64::MAX).await?;
        let (records, is_last) = (page.len(), page.len() < PAGE_ITEMS_MAX);
        let Some(last) = page.last().map(|entry| entry.index) else {
            return Ok(Step { records, is_last });
        };
        let mut notes = DayUpdates { snapshot: &*snapshot, now: core.now(), days: BTreeMap::new() };
        for entry in page.iter().filter(|entry| entry.record.at >= oldest) {
            notes.take(&mut transaction, east, entry).await?;
            break_glass::update_review_index(&mut transaction, entry).await?;
        }
        notes.write(&mut transaction).await?;
        transaction.set(key, (last + 1).to_be_bytes().to_vec());
        match core.store.commit(transaction.into_request()).await {
            Ok(_) => return Ok(Step { records, is_last }),
            // Another node processed the same page, or the result is unknown. The next attempt
            // rereads the cursor.
            Err(
                CommitError::Conflict | CommitError::TooOld | CommitError::UnknownResult { .. },
            ) => {}
            Err(error) => return Err(error.into()),
        }
    }
    // Other nodes are continuously processing this log, so leave it to them.
    Ok(Step { records: 0, is_last: true })
}

/// The daily rows changed by one page of audit records.
struct DayUpdates<'a> {
    snapshot: &'a dyn Snapshot,
    now: Timestamp,
    days: BTreeMap<(TenantId, i64, PrincipalId), Day>,
}

impl DayUpdates<'_> {
    async fn take(
        &mut self,
        transaction: &mut Transaction,
        east: &UtcOffsetFn,
        entry: &TrailEntry,
    ) -> Result<(), SubmitError> {
        let record = &entry.record;
        let Some(counted) = AccessCategory::of(record) else { return Ok(()) };
        let (number, hour) = day_and_hour(record.at, east(record.at));
        let tenant = record.entity.tenant().clone();
        let day = match self.days.entry((tenant, number, record.principal.clone())) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => {
                let (tenant, day, who) = new.key();
                let row = transaction.get(&row_key((tenant, *day, who.as_str()))).await?;
                new.insert(row.map_or_else(|| Ok(Day::default()), |row| decode_day(&row))?)
            }
        };
        let chart = record.entity.hash();
        match counted {
            AccessCategory::Denial => day.deny(record.at),
            AccessCategory::Chart if day.should_count(chart) => {
                let is_fresh = record.at >= self.now.plus_micros(-LOCATION_VALID_MICROS);
                let row = match is_fresh {
                    true => self.snapshot.get(&live::row_key(&record.entity)).await?,
                    false => None,
                };
                let place = row.as_deref().and_then(LiveRow::open).map(patient_location);
                let place = place.as_deref().unwrap_or(ELSEWHERE);
                day.open(chart, place, &record.purpose, record.at, hour);
            }
            AccessCategory::Chart => {}
        }
        Ok(())
    }

    async fn write(self, transaction: &mut Transaction) -> Result<(), SubmitError> {
        let mut started = None;
        for ((tenant, number, who), day) in self.days {
            // When the first row of a day is written, clear the expired days.
            if started.as_ref() != Some(&(tenant.clone(), number)) {
                let today = KeyRange::prefix(&day_prefix(&tenant, number));
                let page = self.snapshot.range(RangeQuery::forward(today, 1)).await?;
                let old = number - DAYS_RETAINED - DAYS_CLEARED..number - DAYS_RETAINED;
                for old in old.filter(|_| page.items.is_empty()) {
                    transaction.clear_range(KeyRange::prefix(&day_prefix(&tenant, old)));
                }
                started = Some((tenant.clone(), number));
            }
            let row = rmp_serde::to_vec(&day).map_err(|_| corrupt_day_error())?;
            transaction.set(row_key((&tenant, number, who.as_str())), row);
        }
        Ok(())
    }
}

/// Returns a patient's location as `FACILITY/WARD`, or an empty string if the patient is not in a
/// hospital.
fn patient_location(row: LiveRow<'_>) -> String {
    let text = |slot| row.text(slot).map(|text| String::from_utf8_lossy(text).into_owned());
    match (text(slot::FACILITY), text(slot::UNIT)) {
        (None, None) => String::new(),
        (facility, unit) => {
            format!("{}/{}", facility.unwrap_or_default(), unit.unwrap_or_default())
        }
    }
}
