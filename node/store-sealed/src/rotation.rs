//! Online key rotation. A new generation is used for all further writes, every older row is
//! re-encrypted, and then the older generations are destroyed.

use std::sync::Arc;
use std::time::Duration;

use actors_store::{
    CommitError, CommitRequest, KeyRange, KeyValue, Mutation, RangeQuery, ReadError,
};
use schema_env::Rng;

use crate::blinding::{is_clear, is_data_key};
use crate::error::SealError;
use crate::keys::Keys;
use crate::limits::RESEAL_ROWS;
use crate::sealer::{OpenedRow, Opener, RowSpan, SealMemo};
use crate::secret::Secret;
use crate::shared::depend_on_keys;
use crate::store::SealedStore;

/// The polling interval while waiting for commits that use the former keys.
const DRAIN_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The result of a key rotation.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RotationSummary {
    /// The number of rows re-encrypted.
    pub resealed: u64,
    /// Rows removed because their key was destroyed.
    pub removed: u64,
    /// The number of rows that no key can decrypt. They are left unchanged.
    pub damaged: u64,
}

impl SealedStore {
    /// Returns whether a key rotation has started and is not finished.
    #[must_use]
    pub fn is_renewing(&self) -> bool {
        self.shared.sealer.keys().is_renewing()
    }

    /// Rotates all keys, or finishes an interrupted rotation. The store remains in use meanwhile.
    ///
    /// # Errors
    /// Returns [`SealError`] on failure. Completed work is kept, and the next call resumes.
    pub async fn renew_keys(&self, rng: &dyn Rng) -> Result<RotationSummary, SealError> {
        if !self.is_renewing() {
            // Store the new keys before using them, so that a crash cannot lose keys that encrypt
            // data.
            let seed = Secret::draw(rng);
            let former =
                self.shared.change_keys(|keys| keys.with_new_generation(seed.clone())).await?;
            // Wait for all users of the former keys to finish before scanning the rows.
            while Arc::strong_count(&former) > 1 {
                tokio::time::sleep(DRAIN_POLL_INTERVAL).await;
            }
        }
        // Only generations before `first` are destroyed below, because another node may start a
        // further rotation meanwhile. That rotation re-encrypts the rows written here.
        let first = self.shared.sealer.keys().newest();
        let mut rotated = RotationSummary::default();
        let mut rest = Some(RangeQuery::forward(KeyRange::prefix(&[]), RESEAL_ROWS));
        while let Some(query) = rest {
            rest = self.reseal(query, &mut rotated).await?;
        }
        self.shared.change_keys(|keys| Ok(keys.since(first))).await?;
        self.shared.renew_root().await?;
        Ok(rotated)
    }

    /// Re-encrypts the rows of one page and returns the query for the rest. Returns the same query
    /// if one of the rows was written concurrently.
    async fn reseal(
        &self,
        query: RangeQuery,
        rotated: &mut RotationSummary,
    ) -> Result<Option<RangeQuery>, SealError> {
        let (snapshot, keys) = self.shared.begin().await?;
        let page = match snapshot.range(query.clone()).await {
            Ok(page) => page,
            Err(ReadError::TooOld) => return Ok(Some(query)),
            Err(error) => return Err(error.into()),
        };
        let rest = query.after(&page);
        let (mut request, done) = self.request(page.items, &keys);
        if !request.mutations.is_empty() {
            request.read_version = snapshot.version();
            if self.is_shared() {
                depend_on_keys(&mut request, snapshot.version());
            }
            match self.shared.inner.commit(request).await {
                Ok(_) => {}
                Err(CommitError::Overloaded { retry_after_ms }) => {
                    tokio::time::sleep(Duration::from_millis(retry_after_ms)).await;
                    return Ok(Some(query));
                }
                Err(error) if error.is_retryable() => return Ok(Some(query)),
                Err(error) => return Err(error.into()),
            }
        }
        rotated.resealed += done.resealed;
        rotated.removed += done.removed;
        rotated.damaged += done.damaged;
        Ok(rest)
    }

    fn request(&self, rows: Vec<KeyValue>, keys: &Arc<Keys>) -> (CommitRequest, RotationSummary) {
        let (sealer, mut memo) = (&*self.shared.sealer, SealMemo::default());
        let mut opener = Opener::new(sealer, Arc::clone(keys), false);
        let mut done = RotationSummary::default();
        let mut request = CommitRequest::default();
        for (place, sealed) in rows {
            let is_new = sealed.first() == Some(&keys.newest().0);
            if is_clear(&place) || is_data_key(&place) || is_new {
                continue;
            }
            let mut out = Vec::new();
            let mutation = match opener.open(&place, &sealed, &mut out) {
                OpenedRow::Row(RowSpan { key, value }) => {
                    let mut fresh = Vec::new();
                    let (key, value) = (&out[key], &out[value]);
                    let Ok(row) = sealer.seal(&mut memo, keys, key, value, &mut fresh) else {
                        done.damaged += 1;
                        continue;
                    };
                    done.resealed += 1;
                    Mutation::set(place.clone(), fresh[row.value].to_vec())
                }
                OpenedRow::Destroyed => {
                    done.removed += 1;
                    Mutation::clear(place.clone())
                }
                OpenedRow::Damaged => {
                    done.damaged += 1;
                    continue;
                }
            };
            request.read_conflicts.push(KeyRange::single(&place));
            request.mutations.push(mutation);
        }
        (request, done)
    }
}
