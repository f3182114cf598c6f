//! Alert counters per ward and day. A commit that raises or responds to an alert writes its own
//! pending row, so that commits never contend for a counter. Soon afterwards, any node adds the
//! pending rows to the counters, each exactly once.

use std::collections::BTreeMap;
use std::sync::Arc;

use actors_core::LoadCount;
use actors_store::keys::{self, Family};
use actors_store::tuple::TupleError;
use actors_store::{CommitError, KeyRange, RangeQuery, Snapshot, Store, Transaction};
use bytes::Bytes;
use schema_types::ids::{AlertId, EntityId, TenantId};

use crate::error::SubmitError;
use crate::limits::PAGE_ITEMS_MAX;

/// The index of pending rows, which have not been added to the counters yet.
const PENDING_INDEX: &str = "alert-noted";
/// The index of the counters.
const COUNTER_INDEX: &str = "alert-load";

const fn count_label(count: LoadCount) -> &'static str {
    match count {
        LoadCount::Raised => "raised",
        LoadCount::Answered => "answered",
    }
}

/// Returns the key of an alert's pending row. The key ends with the patient, so the row is erased
/// with the patient.
pub(crate) fn pending_row(
    entity: &EntityId,
    facility: &str,
    ward: &str,
    day: u64,
    alert: &AlertId,
    count: LoadCount,
) -> Bytes {
    let row = keys::index(PENDING_INDEX, entity.tenant().as_str()).unsigned(day);
    let row = row.text(facility).text(ward).text(count_label(count)).text(alert.as_str());
    row.unsigned(u64::from(entity.kind().number())).text(entity.key()).finish()
}

/// The key prefix common to pending rows and counters.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Counter {
    tenant: String,
    day: u64,
    facility: String,
    ward: String,
    word: String,
}

impl Counter {
    fn read(key: &[u8]) -> Result<Self, SubmitError> {
        let damaged =
            |_: TupleError| SubmitError::Damaged { place: "ward alert counter".to_owned() };
        let mut reader = keys::open(Family::Index, key).map_err(damaged)?;
        reader.text().map_err(damaged)?;
        Ok(Self {
            tenant: reader.text().map_err(damaged)?,
            day: reader.unsigned().map_err(damaged)?,
            facility: reader.text().map_err(damaged)?,
            ward: reader.text().map_err(damaged)?,
            word: reader.text().map_err(damaged)?,
        })
    }

    fn row(&self) -> Bytes {
        let row = keys::index(COUNTER_INDEX, &self.tenant).unsigned(self.day);
        row.text(&self.facility).text(&self.ward).text(&self.word).finish()
    }
}

fn number(value: &[u8]) -> u64 {
    <[u8; 8]>::try_from(value).map_or(0, u64::from_be_bytes)
}

/// A ward's alert counts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct WardLoad {
    /// The number of alerts raised.
    pub raised: u64,
    /// The number of those alerts that received a response in time.
    pub answered: u64,
}

/// Returns the alert counts by facility and ward from `first_day` (in days since the Unix epoch,
/// UTC). Includes pending rows.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read or a row cannot be decoded.
pub async fn since(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    first_day: u64,
) -> Result<BTreeMap<(String, String), WardLoad>, SubmitError> {
    let mut wards: BTreeMap<(String, String), WardLoad> = BTreeMap::new();
    for index in [COUNTER_INDEX, PENDING_INDEX] {
        let whole = KeyRange::prefix(&keys::index(index, tenant.as_str()).finish());
        let begin = keys::index(index, tenant.as_str()).unsigned(first_day).finish();
        let range = KeyRange { begin, end: whole.end };
        let mut query = Some(RangeQuery::forward(range, PAGE_ITEMS_MAX));
        while let Some(current) = query {
            let page = snapshot.range(current.clone()).await?;
            for (key, value) in &page.items {
                let Counter { facility, ward, word: counted, .. } = Counter::read(key)?;
                let load = wards.entry((facility, ward)).or_default();
                let count = if index == COUNTER_INDEX { number(value) } else { 1 };
                match counted == count_label(LoadCount::Raised) {
                    true => load.raised += count,
                    false => load.answered += count,
                }
            }
            query = current.after(&page);
        }
    }
    Ok(wards)
}

/// Adds one page of pending rows to the counters. Nothing is counted twice, even if another node
/// does the same concurrently.
///
/// # Errors
/// Returns [`SubmitError`] if the store fails.
pub(crate) async fn count(store: &Arc<dyn Store>) -> Result<(), SubmitError> {
    let snapshot = store.begin().await?;
    let noted = RangeQuery::forward(keys::index_range(PENDING_INDEX), PAGE_ITEMS_MAX);
    let noted = snapshot.range(noted).await?.items;
    if noted.is_empty() {
        return Ok(());
    }
    let mut transaction = Transaction::at(store, snapshot);
    let mut counts: BTreeMap<Counter, u64> = BTreeMap::new();
    for (key, _) in noted {
        *counts.entry(Counter::read(&key)?).or_default() += 1;
        transaction.add_read_conflict(KeyRange::single(&key));
        transaction.clear(key);
    }
    for (counter, count) in counts {
        let row = counter.row();
        let known = transaction.get(&row).await?.map_or(0, |value| number(&value));
        transaction.set(row, known.saturating_add(count).to_be_bytes().to_vec());
    }
    match store.commit(transaction.into_request()).await {
        Ok(_) | Err(CommitError::Conflict | CommitError::TooOld) => Ok(()),
        Err(error) => Err(error.into()),
    }
}
