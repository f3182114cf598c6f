//! Notes: small values shared by all nodes of a store, keyed by kind and name. They carry
//! administrative data, such as user accounts, that every node must learn promptly. A change
//! counter per kind makes polling cheap. The content of a note is opaque to this module.

use std::collections::BTreeMap;

use actors_store::tuple::TupleReader;
use actors_store::{CommitError, KeyRange, RangeQuery, Snapshot, Transaction, keys};
use bytes::Bytes;

use super::Runtime;
use crate::error::SubmitError;
use crate::limits::PAGE_ITEMS_MAX;

/// The maximum number of attempts at a change that conflicts with other changes of the same kind.
const ATTEMPTS_MAX: usize = 8;

/// The tenant of notes. It is empty, because notes belong to the store rather than to a tenant.
const NO_TENANT: &str = "";

fn count_key(kind: &str) -> Bytes {
    keys::meta(&format!("notes-{kind}"))
}

fn note_key(kind: &str, name: &str) -> Bytes {
    keys::index(kind, NO_TENANT).text(name).finish()
}

fn count_of(row: Option<Bytes>) -> u64 {
    row.and_then(|row| <[u8; 8]>::try_from(&row[..]).ok()).map_or(0, u64::from_be_bytes)
}

/// Returns the number of changes made to notes of a kind.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn count(snapshot: &dyn Snapshot, kind: &str) -> Result<u64, SubmitError> {
    Ok(count_of(snapshot.get(&count_key(kind)).await?))
}

/// Returns the note with the given kind and name, if it exists.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn read_note(
    snapshot: &dyn Snapshot,
    kind: &str,
    name: &str,
) -> Result<Option<Bytes>, SubmitError> {
    Ok(snapshot.get(&note_key(kind, name)).await?)
}

/// Returns all notes of a kind, keyed by name.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn all(
    snapshot: &dyn Snapshot,
    kind: &str,
) -> Result<BTreeMap<String, Bytes>, SubmitError> {
    let prefix = keys::index(kind, NO_TENANT).finish();
    let mut query = Some(RangeQuery::forward(KeyRange::prefix(&prefix), PAGE_ITEMS_MAX));
    let mut notes = BTreeMap::new();
    while let Some(asked) = query.take() {
        let page = snapshot.range(asked.clone()).await?;
        for (key, note) in &page.items {
            let name = TupleReader::new(&key[prefix.len()..]).text();
            let name = name.map_err(|_| SubmitError::Damaged { place: "a note".to_owned() })?;
            notes.insert(name.to_string(), note.clone());
        }
        query = asked.after(&page);
    }
    Ok(notes)
}

/// A function that computes a note's new value from its current value. `None` means that the note
/// does not exist.
pub type Change<'a> =
    dyn Fn(Option<&[u8]>) -> Result<Option<Vec<u8>>, SubmitError> + Send + Sync + 'a;

impl Runtime {
    /// Creates, updates or deletes a note. `change` is called again if a concurrent change causes a
    /// conflict.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the commit fails or `change` returns an error.
    pub async fn change_note(
        &self,
        kind: &str,
        name: &str,
        change: &Change<'_>,
    ) -> Result<(), SubmitError> {
        for _ in 0..ATTEMPTS_MAX {
            let mut transaction = Transaction::begin(&self.node.core.store).await?;
            let (key, count) = (note_key(kind, name), count_key(kind));
            let before = transaction.get(&key).await?;
            let changes = count_of(transaction.get(&count).await?) + 1;
            match change(before.as_deref())? {
                Some(note) => transaction.set(key, note),
                None => transaction.clear(key),
            }
            transaction.set(count, changes.to_be_bytes().to_vec());
            match self.node.core.store.commit(transaction.into_request()).await {
                Ok(_) => return Ok(()),
                Err(CommitError::Conflict | CommitError::TooOld) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Err(SubmitError::OutcomeUnknown)
    }
}
