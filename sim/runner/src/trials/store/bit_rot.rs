//! Media corruption, such as bit flips and lost sectors. The store may then fail to open or to
//! read, but any data that it returns must be correct.

use std::path::Path;

use actors_store::{KeyRange, RangeQuery, Store, Transaction};
use bytes::Bytes;
use node_store_embedded::EmbeddedStore;
use schema_env::fake::FakeDisk;
use sim_world::Seed;

use super::writers::{SharedModel, compare};
use super::{FOLDER, reopen};
use crate::trials::corruption::corrupt_file;

/// The number of corruptions to test, each on a copy of the disk.
const CORRUPTION_TRIALS: u64 = 16;
/// The number of rows written sequentially after all others.
const TRAILING_ROWS: u8 = 10;
const ROW_BYTES: usize = 200;

/// Tests corruption on copies of a disk that contains a valid store.
pub(super) fn check(disk: &FakeDisk, seed: u64, model: &SharedModel) {
    if let Err(error) = write_trailing_rows(disk, seed) {
        return model.borrow_mut().broken.push(format!("an idle store rejects writes: {error}"));
    }
    let rng = Seed(seed).stream("rot");
    for place in 0..CORRUPTION_TRIALS {
        let copy = disk.fork(seed ^ place);
        let Some(what) = corrupt_file(&copy, Path::new(FOLDER), &rng) else { continue };
        let Ok(store) = reopen(&copy, seed) else { continue };
        if let Some(found) = check_trailing_rows(&store) {
            return model.borrow_mut().broken.push(format!("{what}, and {found}"));
        }
        let known = model.borrow().broken.len();
        let before = model.borrow().expected_state();
        let compared = futures::executor::block_on(async {
            let snapshot = store.begin().await?;
            compare(&*snapshot, model).await
        });
        let mut model = model.borrow_mut();
        model.restore_expected(before);
        if compared.is_err() {
            // The store reported a read error, which is allowed.
            model.broken.truncate(known);
        } else if model.broken.len() > known {
            let found = format!("{what}, and the store silently returns wrong data");
            model.broken.truncate(known);
            return model.broken.push(found);
        }
    }
}

/// Sequentially writes a few rows that remain in the log.
fn write_trailing_rows(disk: &FakeDisk, seed: u64) -> Result<(), String> {
    let store: std::sync::Arc<dyn Store> = std::sync::Arc::new(reopen(disk, seed)?);
    for number in 0..TRAILING_ROWS {
        futures::executor::block_on(async {
            let mut transaction =
                Transaction::begin(&store).await.map_err(|error| error.to_string())?;
            transaction.set(vec![b'z', number], vec![number + 1; ROW_BYTES]);
            let committing = store.commit(transaction.into_request());
            committing.await.map_err(|error| error.to_string())
        })?;
    }
    Ok(())
}

/// Checks the trailing rows. Only the last may be missing, because a corrupt final record is
/// indistinguishable from an unfinished write.
fn check_trailing_rows(store: &EmbeddedStore) -> Option<String> {
    let read = futures::executor::block_on(async {
        let snapshot = store.begin().await?;
        RangeQuery::forward(KeyRange::prefix(b"z"), 100).read(&*snapshot).await
    });
    // A read error is allowed.
    let rows = read.ok()?;
    let is_right = |(at, (_, value)): (u8, &(_, Bytes))| **value == [at + 1; ROW_BYTES];
    let are_right = (0..).zip(&rows).all(is_right);
    let is_short = rows.len() + 1 < usize::from(TRAILING_ROWS);
    (is_short || !are_right).then(|| format!("{} of {TRAILING_ROWS} rows are left", rows.len()))
}
