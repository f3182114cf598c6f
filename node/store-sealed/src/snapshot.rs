//! Snapshots of an encrypted store. They return the same rows as an unencrypted store, except those
//! whose encryption key was destroyed.

use std::path::PathBuf;
use std::sync::Arc;

use actors_store::keys::KEYS_UNSAVED;
use actors_store::{KeyValue, RangePage, RangeQuery, ReadError, ReadFuture, Snapshot, Version};
use bytes::Bytes;
use schema_env::Disk;

use crate::blinding::{UnknownLayout, is_clear, is_data_key};
use crate::error::SealError;
use crate::keyring::Keyring;
use crate::keyring_storage::{KeyringFile, KeyringStorage};
use crate::keys::Keys;
use crate::marker::marker_key;
use crate::nonces::{NoncePrefix, Nonces};
use crate::root::RootKey;
use crate::sealer::{OpenedRow, Opener, RowSpan, Sealer};

/// How to handle a row that fails authentication.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CorruptRowPolicy {
    /// The read fails.
    Refused,
    /// The row is skipped, or returned as stored if its key is in plaintext, so that audit log
    /// verification can identify the bad record.
    Shown,
}

pub(crate) struct SealedSnapshot {
    pub(crate) inner: Arc<dyn Snapshot>,
    pub(crate) sealer: Arc<Sealer>,
    /// The keys that encrypted the rows of this snapshot.
    pub(crate) keys: Arc<Keys>,
    pub(crate) damage: CorruptRowPolicy,
}

fn unknown_layout_error(_: UnknownLayout) -> ReadError {
    ReadError::Failed { reason: "the key does not match the key layout".to_owned() }
}

fn corrupt() -> ReadError {
    ReadError::Corrupt { place: "encrypted row".to_owned() }
}

impl SealedSnapshot {
    async fn value(&self, key: &[u8]) -> Result<Option<Bytes>, ReadError> {
        if is_clear(key) {
            return self.inner.get(key).await;
        }
        if is_data_key(key) {
            // A data key row is virtual: it represents an entity's encryption key. Every entity has
            // one, so the row is always returned, which tells the caller that there is a key to
            // destroy.
            let message = if self.sealer.is_unsaved() { KEYS_UNSAVED } else { b"" };
            return Ok(Some(Bytes::from_static(message)));
        }
        let (mut place, mut texts) = (Vec::with_capacity(2 * key.len() + 16), Vec::new());
        self.sealer
            .blinder()
            .blind_key(key, &mut place, &mut texts)
            .map_err(unknown_layout_error)?;
        let Some(sealed) = self.inner.get(&place).await? else { return Ok(None) };
        let mut out = Vec::with_capacity(sealed.len());
        match Opener::new(&self.sealer, Arc::clone(&self.keys), true)
            .open(&place, &sealed, &mut out)
        {
            OpenedRow::Row(RowSpan { value, .. }) => Ok(Some(Bytes::from(out).slice(value))),
            OpenedRow::Destroyed => Ok(None),
            OpenedRow::Damaged if self.damage == CorruptRowPolicy::Shown => Ok(None),
            OpenedRow::Damaged => Err(corrupt()),
        }
    }

    /// Decrypts the rows of a page, omitting those whose key was destroyed.
    fn open(&self, page: Vec<KeyValue>) -> Result<Vec<KeyValue>, ReadError> {
        let mut opener = Opener::new(&self.sealer, Arc::clone(&self.keys), false);
        let bytes = page.iter().map(|(key, value)| 2 * key.len() + value.len()).sum();
        let mut out = Vec::with_capacity(bytes);
        let mut rows = Vec::with_capacity(page.len());
        for (place, sealed) in page {
            if is_clear(&place) {
                rows.push(FoundRow::AsStored(place, sealed));
                continue;
            }
            if is_data_key(&place) {
                // Skip the internal row that records a destroyed key.
                continue;
            }
            match opener.open(&place, &sealed, &mut out) {
                OpenedRow::Row(row) => rows.push(FoundRow::Opened(row)),
                OpenedRow::Destroyed => {}
                OpenedRow::Damaged if self.damage == CorruptRowPolicy::Refused => {
                    return Err(corrupt());
                }
                OpenedRow::Damaged if Opener::is_plain(&place) => {
                    rows.push(FoundRow::AsStored(place, sealed));
                }
                OpenedRow::Damaged => {}
            }
        }
        let out = Bytes::from(out);
        let given = |found| match found {
            FoundRow::AsStored(key, value) => (key, value),
            FoundRow::Opened(RowSpan { key, value }) => (out.slice(key), out.slice(value)),
        };
        Ok(rows.into_iter().map(given).collect())
    }

    async fn page(&self, query: RangeQuery) -> Result<RangePage, ReadError> {
        let places = self.sealer.blinder();
        let RangeQuery { begin, end, limit, reverse } = query;
        let [begin, end] = [begin, end].map(|bound| places.bound(&bound));
        let (begin, end) =
            (begin.map_err(unknown_layout_error)?, end.map_err(unknown_layout_error)?);
        let mut rest = Some(RangeQuery { begin, end, limit, reverse });
        while let Some(query) = rest {
            let page = self.inner.range(query.clone()).await?;
            rest = query.after(&page);
            let items = self.open(page.items)?;
            // Read on if all rows were omitted, because an empty page would signal the end of the
            // range.
            if !items.is_empty() || rest.is_none() {
                return Ok(RangePage { more: page.more, items });
            }
        }
        Ok(RangePage::default())
    }
}

enum FoundRow {
    AsStored(Bytes, Bytes),
    Opened(RowSpan),
}

impl Snapshot for SealedSnapshot {
    fn version(&self) -> Version {
        self.inner.version()
    }

    fn get<'a>(&'a self, key: &'a [u8]) -> ReadFuture<'a, Option<Bytes>> {
        Box::pin(self.value(key))
    }

    fn range(&self, query: RangeQuery) -> ReadFuture<'_, RangePage> {
        if query.begin >= query.end {
            return Box::pin(async { Ok(RangePage::default()) });
        }
        Box::pin(self.page(query))
    }
}

/// Offline access to the store of a stopped node, which may be corrupt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OfflineInspection;

impl OfflineInspection {
    /// Wraps a raw reader of a store in a decrypting reader, using the keyring in a folder. Returns
    /// the raw reader if the store is not encrypted.
    ///
    /// # Errors
    /// Returns [`SealError`] if the keyring and root key cannot decrypt the store.
    pub async fn reader(
        files: Arc<dyn Snapshot>,
        disk: Arc<dyn Disk>,
        folder: PathBuf,
        root: &dyn RootKey,
    ) -> Result<Arc<dyn Snapshot>, SealError> {
        let storage = KeyringFile { disk, folder, store: None };
        let keyring = match storage.read(&*files).await? {
            Some(kept) => Some(Keyring::unwrap(&kept.bytes, root, None).await?),
            None => None,
        };
        match (files.get(&marker_key()).await?, keyring) {
            (None, None) => Ok(files),
            (Some(_), None) => Err(SealError::KeyringMissing),
            (Some(marker), Some(keyring)) if marker != keyring.store[..] => {
                Err(SealError::KeyringForeign)
            }
            // The row that marks the store as encrypted is not required here, because it may itself
            // be corrupt.
            (_, Some(keyring)) => {
                // This reader never encrypts, so the nonces are unused.
                let nonces = Nonces::new(NoncePrefix::default());
                let sealer = Sealer::new(keyring.keys, &keyring.blinding, nonces);
                let (keys, damage) = (sealer.keys(), CorruptRowPolicy::Shown);
                let sealer = Arc::new(sealer);
                Ok(Arc::new(SealedSnapshot { inner: files, sealer, keys, damage }))
            }
        }
    }
}
