//! The row keys of data files, used to find the files that contain rows to be replaced.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow_array::RecordBatch;
use arrow_array::cast::AsArray as _;
use arrow_array::types::Int64Type;

use crate::error::LakeError;
use crate::files::Files;
use crate::limits::KEYS_CACHED_MAX;
use crate::parquet_file;
use crate::shape::ROW_KEY;

/// A sorted set of row keys.
#[derive(Debug, Default)]
pub(super) struct RowKeys(Vec<i64>);

impl FromIterator<i64> for RowKeys {
    fn from_iter<I: IntoIterator<Item = i64>>(keys: I) -> Self {
        let mut keys: Vec<i64> = keys.into_iter().collect();
        keys.sort_unstable();
        keys.dedup();
        Self(keys)
    }
}

impl RowKeys {
    pub(super) fn of(rows: &RecordBatch) -> Self {
        let keys = rows.column_by_name(ROW_KEY).map(|keys| keys.as_primitive::<Int64Type>());
        keys.into_iter().flat_map(|keys| keys.values().iter().copied()).collect()
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn has(&self, key: i64) -> bool {
        self.0.binary_search(&key).is_ok()
    }

    /// Returns whether the two sets share a key. The cost is proportional to the smaller set.
    pub(super) fn intersects(&self, other: &Self) -> bool {
        let (few, many) = if self.0.len() < other.0.len() { (self, other) } else { (other, self) };
        few.0.iter().any(|key| many.has(*key))
    }
}

/// An LRU cache of the row keys of data files.
#[derive(Debug, Default)]
pub(super) struct RowKeyCache {
    files: BTreeMap<String, (u64, Arc<RowKeys>)>,
    uses: u64,
    total: usize,
}

impl RowKeyCache {
    pub(super) fn insert_keys(&mut self, path: &str, keys: RowKeys) -> Arc<RowKeys> {
        let keys = Arc::new(keys);
        self.forget(path);
        self.uses += 1;
        self.total += keys.0.len();
        self.files.insert(path.to_owned(), (self.uses, Arc::clone(&keys)));
        while self.total > KEYS_CACHED_MAX && self.files.len() > 1 {
            let oldest = self.files.iter().min_by_key(|(_, (used, _))| *used);
            let Some(oldest) = oldest.map(|(path, _)| path.clone()) else { break };
            self.forget(&oldest);
        }
        keys
    }

    pub(super) fn forget(&mut self, path: &str) {
        if let Some((_, keys)) = self.files.remove(path) {
            self.total -= keys.0.len();
        }
    }

    /// Returns the row keys of a file, reading the file on a cache miss.
    pub(super) fn of(&mut self, path: &str, files: &Files) -> Result<Arc<RowKeys>, LakeError> {
        if let Some((used, keys)) = self.files.get_mut(path) {
            self.uses += 1;
            *used = self.uses;
            return Ok(Arc::clone(keys));
        }
        let missing = || LakeError::corrupt(path, "the file is missing");
        let bytes = files.get(path)?.ok_or_else(missing)?;
        let rows = parquet_file::read(bytes, Some(&[ROW_KEY]))?;
        let keys = rows.iter().flat_map(|rows| RowKeys::of(rows).0).collect();
        Ok(self.insert_keys(path, keys))
    }
}
