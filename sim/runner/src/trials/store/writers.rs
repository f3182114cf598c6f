//! Writers that track the expected contents of a store. Each has its own rows and increments a
//! shared counter. Acknowledged writes must be present in every snapshot and after every restart.
//! Of a sequence of writes with unknown outcomes, only a prefix may be present (ACK-1, ORD-1).

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use actors_store::limits::TRANSACTION_WINDOW_MICROS_MAX as WINDOW_MICROS;
use actors_store::{
    CommitError, CommitLane, Committed, KeyRange, RangeQuery, ReadError, Snapshot, Store,
    Transaction, Version,
};
use futures::future::join_all;
use sim_world::HostContext;
use sim_world::fake::SeededRng;

/// Maximum number of rows per writer.
const ROWS: u64 = 24;
/// The time after healing from which no writer may be rejected for overload, in microseconds.
const CALM_MICROS: u64 = 3_000_000;
/// The number of states remembered per writer. It exceeds the number that can be pending during a
/// read.
const REMEMBERED_STATES_MAX: usize = 64;
/// Maximum interval between reads of another writer's rows, in milliseconds.
const WATCH_MS_MAX: u64 = 40;
/// Backoff before retrying a store that did not respond, in milliseconds.
const RETRY_MS: u64 = 20;
/// The margin by which a late commit exceeds the store's conflict window, in microseconds.
const LATE_MICROS: u64 = 300_000;
const SHARED: &[u8] = b"shared";
const COUNTER: &[u8] = b"counter";
/// A read that started at most this long ago is within the store's conflict window.
const FRESH_MICROS: u64 = 3_000_000;

pub(super) type WriterRows = BTreeMap<Vec<u8>, Vec<u8>>;

/// A writer's rows after a transaction whose outcome is unknown.
struct PossibleWrite {
    rows: WriterRows,
    /// Whether the transaction increments the counter.
    counts: bool,
}

#[derive(Default)]
struct StoreWriter {
    rows: WriterRows,
    open: Vec<PossibleWrite>,
    /// The expected rows after each recent transaction, by serial number.
    made: BTreeMap<u64, WriterRows>,
    /// The serial number of the latest transaction.
    serial: u64,
    /// The generation of the writer's commit lane (its ordered sequence of pipelined commits),
    /// incremented after each failure.
    generation: u64,
}

#[derive(Default)]
pub(super) struct WriterModel {
    writers: Vec<StoreWriter>,
    counter: u64,
    /// The latest acknowledged version.
    version: Version,
    /// The latest version that any reader saw, which must be durable.
    seen: Version,
    pub(super) commits: u64,
    pub(super) starts: u64,
    pub(super) broken: Vec<String>,
    /// The time at which all faults end, in microseconds.
    heal_micros: u64,
}

pub(super) type SharedModel = Rc<RefCell<WriterModel>>;

impl WriterModel {
    pub(super) fn shared(writers: usize, heal_micros: u64) -> SharedModel {
        let writers = (0..writers).map(|_| StoreWriter::default()).collect();
        Rc::new(RefCell::new(Self { writers, heal_micros, ..Self::default() }))
    }

    pub(super) fn writers(&self) -> usize {
        self.writers.len()
    }

    /// Returns the expected rows of all writers and the expected counter.
    pub(super) fn expected_state(&self) -> (Vec<WriterRows>, u64) {
        (self.writers.iter().map(|writer| writer.rows.clone()).collect(), self.counter)
    }

    /// Restores the expected state after comparing with a store that may be corrupt.
    pub(super) fn restore_expected(&mut self, (rows, counter): (Vec<WriterRows>, u64)) {
        for (writer, rows) in self.writers.iter_mut().zip(rows) {
            writer.rows = rows;
        }
        self.counter = counter;
    }

    /// Resolves transactions with an unknown outcome.
    fn resolve_unknown(&mut self, place: usize, stored: WriterRows, at: Version) {
        let writer = &mut self.writers[place];
        let open = std::mem::take(&mut writer.open);
        let (had, has) = (writer.rows.len(), stored.len());
        match open.iter().position(|step| step.rows == stored) {
            Some(last) => {
                let counted = open[..=last].iter().filter(|step| step.counts).count();
                self.counter += counted as u64;
            }
            None if writer.rows == stored => {}
            None => self.broken.push(format!(
                "writer {place}: {had} rows were acknowledged, but the {has} stored rows differ \
                 ({} transactions open, version {at})",
                open.len()
            )),
        }
        writer.rows = stored;
    }

    /// Applies the results of a sequence of pipelined transactions.
    fn apply_results(
        &mut self,
        place: usize,
        answers: &[Result<Committed, CommitError>],
        before: Version,
        took_micros: Option<u64>,
        now_micros: u64,
    ) {
        let done = answers.iter().take_while(|answer| answer.is_ok()).count();
        let mut last = before;
        for committed in answers.iter().flatten() {
            if committed.version <= before || committed.version < last {
                let found = format!("version {} comes after version {last}", committed.version);
                self.broken.push(found);
            }
            last = last.max(committed.version);
        }
        self.version = self.version.max(last);
        self.commits += done as u64;
        let writer = &mut self.writers[place];
        for step in writer.open.drain(..done) {
            writer.rows = step.rows;
            self.counter += u64::from(step.counts);
        }
        if answers[done..].iter().any(Result::is_ok) {
            self.broken.push("a commit after a failed one took effect (ORD-1)".to_owned());
        }
        let is_unsure = |error: &CommitError| matches!(error, CommitError::UnknownResult { .. });
        let errors = || answers.iter().filter_map(|answer| answer.as_ref().err());
        if !errors().any(is_unsure) {
            writer.open.clear();
        }
        writer.generation += u64::from(done < answers.len());
        let is_calm = now_micros > self.heal_micros + CALM_MICROS;
        for error in errors() {
            // A recent read must not be rejected as too old. Check this only after the faults end:
            // the conflict window starts when the store writes, and a disk stall could use it up.
            let fresh = took_micros.filter(|took| is_calm && *took < FRESH_MICROS);
            if let (CommitError::TooOld, Some(took)) = (error, fresh) {
                self.broken
                    .push(format!("a read from {took} microseconds ago was rejected as too old"));
            }
            let is_full = matches!(error, CommitError::Overloaded { .. });
            if is_full && is_calm {
                self.broken
                    .push("the store is overloaded by only a few writers (LIM-1)".to_owned());
            }
        }
    }
}

fn prefix(number: usize) -> Vec<u8> {
    format!("w{number}/").into_bytes()
}

async fn all(snapshot: &dyn Snapshot, range: KeyRange) -> Result<WriterRows, ReadError> {
    let mut rows = WriterRows::new();
    let mut query = Some(RangeQuery::forward(range, 7));
    while let Some(current) = query {
        let page = snapshot.range(current.clone()).await?;
        query = current.after(&page);
        rows.extend(page.items.into_iter().map(|(key, value)| (key.to_vec(), value.to_vec())));
    }
    Ok(rows)
}

fn number(value: Option<&[u8]>) -> u64 {
    value.and_then(|value| value.try_into().ok()).map_or(0, u64::from_be_bytes)
}

/// Compares the store with the writers' expected state, and resolves pending transactions.
pub(super) async fn compare(snapshot: &dyn Snapshot, model: &SharedModel) -> Result<(), ReadError> {
    let writers = model.borrow().writers();
    let mut stored = Vec::new();
    for writer in 0..writers {
        stored.push(all(snapshot, KeyRange::prefix(&prefix(writer))).await?);
    }
    let counter = number(snapshot.get(COUNTER).await?.as_deref());
    let mut model = model.borrow_mut();
    let now = snapshot.version();
    for (place, stored) in stored.into_iter().enumerate() {
        model.resolve_unknown(place, stored, now);
    }
    let known = model.counter;
    if counter != known {
        model.broken.push(format!("the counter is {counter}, but was incremented {known} times"));
        model.counter = counter;
    }
    let (version, seen) = (model.version, model.seen);
    if now < version.max(seen) {
        let found = format!("version {version} was acknowledged and {seen} seen, now it is {now}");
        model.broken.push(found);
    }
    Ok(())
}

/// Writes until the store stops.
pub(super) async fn write_for_ever(
    store: &Arc<dyn Store>,
    model: &SharedModel,
    writer: usize,
    context: &HostContext,
) {
    loop {
        match write(store, model, writer, context).await {
            Err(ReadError::Stopped { .. }) => return,
            // The store is temporarily unavailable.
            Err(_) => tokio::time::sleep(Duration::from_millis(RETRY_MS)).await,
            Ok(()) if context.rng.below(4) == 0 => {
                tokio::time::sleep(Duration::from_millis(context.rng.below(20))).await;
            }
            Ok(()) => {}
        }
    }
}

/// Reads a writer's rows, resolves its pending transactions and checks that nothing else changed.
pub(super) async fn verify_own_rows(
    store: &Arc<dyn Store>,
    model: &SharedModel,
    writer: usize,
) -> Result<(), ReadError> {
    let snapshot = store.begin().await?;
    let rows = all(&*snapshot, KeyRange::prefix(&prefix(writer))).await?;
    model.borrow_mut().resolve_unknown(writer, rows, snapshot.version());
    Ok(())
}

fn row_key(writer: usize, place: u64) -> Vec<u8> {
    format!("w{writer}/{place:02}").into_bytes()
}

fn serial_key(writer: usize) -> Vec<u8> {
    format!("w{writer}/serial").into_bytes()
}

/// Returns the serial number of the transaction that produced a writer's rows.
fn serial_of(writer: usize, rows: &WriterRows) -> u64 {
    number(rows.get(&serial_key(writer)).map(Vec::as_slice))
}

/// Reads writers' rows while they write. The rows must match the result of exactly one transaction,
/// be no older than the last write acknowledged before the read, and agree between range and point
/// reads.
pub(super) async fn watch_for_ever(
    store: &Arc<dyn Store>,
    model: &SharedModel,
    context: &HostContext,
) {
    loop {
        tokio::time::sleep(Duration::from_millis(context.rng.below(WATCH_MS_MAX))).await;
        let writers = model.borrow().writers() as u64;
        let place = usize::try_from(context.rng.below(writers)).unwrap_or(0);
        let acknowledged = serial_of(place, &model.borrow().writers[place].rows);
        let Ok(snapshot) = store.begin().await else { continue };
        let Ok(seen) = all(&*snapshot, KeyRange::prefix(&prefix(place))).await else { continue };
        let requested_key = row_key(place, context.rng.below(ROWS));
        let Ok(alone) = snapshot.get(&requested_key).await else { continue };
        let serial = serial_of(place, &seen);
        let mut model = model.borrow_mut();
        model.seen = model.seen.max(snapshot.version());
        if alone.as_deref() != seen.get(&requested_key).map(Vec::as_slice) {
            let found = format!("writer {place}: a point read disagrees with the range read");
            model.broken.push(found);
        }
        let made = model.writers[place].made.get(&serial);
        if serial < acknowledged || made.is_some_and(|made| *made != seen) {
            let found = format!(
                "writer {place}: a reader saw stale rows or rows that no transaction produced"
            );
            model.broken.push(found);
        }
    }
}

/// Commits a few transactions, pipelined in one lane.
async fn write(
    store: &Arc<dyn Store>,
    model: &SharedModel,
    writer: usize,
    context: &HostContext,
) -> Result<(), ReadError> {
    let rng = &context.rng;
    if rng.below(6) == 0 || !model.borrow().writers[writer].open.is_empty() {
        match verify_own_rows(store, model, writer).await {
            // The read outlasted the store's conflict window.
            Err(ReadError::TooOld) => return Ok(()),
            looked => looked?,
        }
    }
    let begun = context.time.outside_micros();
    let (acknowledged, starts) = (model.borrow().version, model.borrow().starts);
    let mut transactions = Vec::new();
    for _ in 0..if rng.below(4) == 0 { 2 + rng.below(3) } else { 1 } {
        let transaction = Transaction::begin(store).await?;
        if transaction.read_version() < acknowledged {
            let found = "a read version is older than an acknowledged commit".to_owned();
            model.borrow_mut().broken.push(found);
        }
        transactions.push(transaction);
    }
    let mut counting = Vec::new();
    let thinks_ms = think_time_ms(rng);
    for transaction in &mut transactions {
        counting
            .push((thinks_ms > 0 || rng.below(3) == 0) && increment_counter(transaction).await?);
    }
    tokio::time::sleep(Duration::from_millis(thinks_ms)).await;
    let lane = plan_steps(&mut model.borrow_mut(), writer, &mut transactions, &counting, rng);
    let sent = transactions.into_iter().map(|transaction| {
        let mut request = transaction.into_request();
        request.lane = Some(lane);
        store.commit(request)
    });
    let answers = join_all(sent.collect::<Vec<_>>()).await;
    let now = context.time.outside_micros();
    // The read's age is checked only if the store has not restarted in the meantime, because a
    // restarted store has no record of earlier reads.
    let is_same = starts == model.borrow().starts;
    let took_micros = is_same.then(|| now.saturating_sub(begun));
    model.borrow_mut().apply_results(writer, &answers, acknowledged, took_micros, now);
    match answers.into_iter().find_map(Result::err) {
        Some(CommitError::Stopped { reason }) => Err(ReadError::Stopped { reason }),
        Some(_) | None => Ok(()),
    }
}

/// Returns a writer's delay between reading and writing, in milliseconds. It sometimes exceeds the
/// store's conflict window.
fn think_time_ms(rng: &SeededRng) -> u64 {
    match rng.below(120) {
        0 => rng.below(9_000),
        1..12 => rng.below(400),
        _ => 0,
    }
}

/// After healing, commits a write based on a read older than the store's conflict window. The row
/// has changed since that read, so the commit must fail.
pub(super) async fn write_late(
    store: &Arc<dyn Store>,
    model: &SharedModel,
    context: &HostContext,
) -> Result<(), ReadError> {
    let heals_in = model.borrow().heal_micros.saturating_sub(context.time.outside_micros());
    tokio::time::sleep(Duration::from_micros(heals_in)).await;
    let mut late = Transaction::begin(store).await?;
    late.get(SHARED).await?;
    late.set(SHARED, b"late".to_vec());
    let mut soon = Transaction::begin(store).await?;
    soon.set(SHARED, b"soon".to_vec());
    let is_changed = store.commit(soon.into_request()).await.is_ok();
    tokio::time::sleep(Duration::from_micros(WINDOW_MICROS + LATE_MICROS)).await;
    if is_changed && store.commit(late.into_request()).await.is_ok() {
        let found = "an update was overwritten by a transaction with an older read".to_owned();
        model.borrow_mut().broken.push(found);
    }
    Ok(())
}

/// Increments the shared counter. Returns `false` if it could not be read in time.
async fn increment_counter(transaction: &mut Transaction) -> Result<bool, ReadError> {
    match transaction.get(COUNTER).await {
        Ok(counter) => {
            let next = number(counter.as_deref()) + 1;
            transaction.set(COUNTER, next.to_be_bytes().to_vec());
            Ok(true)
        }
        Err(ReadError::TooOld) => Ok(false),
        Err(error) => Err(error),
    }
}

/// Adds random writes to the transactions, each building on the result of the previous one. Returns
/// the `CommitLane` that keeps their commits in order.
fn plan_steps(
    model: &mut WriterModel,
    place: usize,
    transactions: &mut [Transaction],
    counting: &[bool],
    rng: &SeededRng,
) -> CommitLane {
    let writer = &mut model.writers[place];
    let mut rows = writer.rows.clone();
    writer.open.clear();
    for (transaction, counts) in transactions.iter_mut().zip(counting) {
        writer.serial += 1;
        change(transaction, &mut rows, place, writer.serial, rng);
        writer.open.push(PossibleWrite { rows: rows.clone(), counts: *counts });
        writer.made.insert(writer.serial, rows.clone());
        if writer.made.len() > REMEMBERED_STATES_MAX {
            writer.made.pop_first();
        }
    }
    CommitLane { id: 1 + place as u64, generation: writer.generation }
}

/// Applies a few random changes to a writer's rows, both in the transaction and in the expected
/// state.
fn change(
    transaction: &mut Transaction,
    rows: &mut WriterRows,
    writer: usize,
    serial: u64,
    rng: &SeededRng,
) {
    let key = |place| row_key(writer, place);
    for _ in 0..1 + rng.below(5) {
        let place = rng.below(ROWS);
        match rng.below(8) {
            0 | 1 => {
                transaction.clear(key(place));
                rows.remove(&key(place));
            }
            2 => {
                let range = KeyRange::new(key(place), key(place + rng.below(6)));
                if range.begin < range.end {
                    rows.retain(|key, _| !range.contains(key));
                    transaction.clear_range(range);
                }
            }
            _ => {
                let length = usize::try_from(rng.below(700)).unwrap_or(0);
                let mut value = serial.to_be_bytes().to_vec();
                value.resize(8 + length, u8::try_from(serial % 251).unwrap_or(0));
                transaction.set(key(place), value.clone());
                rows.insert(key(place), value);
            }
        }
    }
    // The serial number makes every state of a writer unique.
    let own = serial_key(writer);
    transaction.set(own.clone(), serial.to_be_bytes().to_vec());
    rows.insert(own, serial.to_be_bytes().to_vec());
}
