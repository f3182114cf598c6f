//! Small notes that all nodes of a store share, by kind and name: what an administrator decided and
//! every node has to know soon. A count that grows with each change tells cheaply whether there is
//! news. What is in a note is its keeper's matter.

use std::collections::BTreeMap;

use actors_store::tuple::TupleReader;
use actors_store::{CommitError, KeyRange, RangeQuery, Snapshot, Transaction, keys};
use bytes::Bytes;

use super::Runtime;
use crate::error::SubmitError;
use crate::limits::PAGE_ITEMS_MAX;

/// How often a change is tried while others change the same kind.
const ATTEMPTS_MAX: usize = 8;

/// The organisation of notes: they belong to the store, not to anybody's data.
const NOBODYS: &str = "";

fn count_key(kind: &str) -> Bytes {
    keys::meta(&format!("notes-{kind}"))
}

fn note_key(kind: &str, name: &str) -> Bytes {
    keys::index(kind, NOBODYS).text(name).finish()
}

fn count_of(row: Option<Bytes>) -> u64 {
    row.and_then(|row| <[u8; 8]>::try_from(&row[..]).ok()).map_or(0, u64::from_be_bytes)
}

/// How often notes of a kind were changed.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read.
pub async fn count(snapshot: &dyn Snapshot, kind: &str) -> Result<u64, SubmitError> {
    Ok(count_of(snapshot.get(&count_key(kind)).await?))
}

/// The note of a name, if there is one.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read.
pub async fn one(
    snapshot: &dyn Snapshot,
    (kind, name): (&str, &str),
) -> Result<Option<Bytes>, SubmitError> {
    Ok(snapshot.get(&note_key(kind, name)).await?)
}

/// All notes of a kind, by name.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read.
pub async fn all(
    snapshot: &dyn Snapshot,
    kind: &str,
) -> Result<BTreeMap<String, Bytes>, SubmitError> {
    let prefix = keys::index(kind, NOBODYS).finish();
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

/// Makes a note of the one before; `None` where there is none.
pub type Change<'a> =
    dyn Fn(Option<&[u8]>) -> Result<Option<Vec<u8>>, SubmitError> + Send + Sync + 'a;

impl Runtime {
    /// Changes the note of a name, which may not be there before or after. What decides is called
    /// again when somebody else changed one meanwhile.
    ///
    /// # Errors
    /// [`SubmitError`] when the store does not take it, or what decides refuses.
    pub async fn change_note(
        &self,
        (kind, name): (&str, &str),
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
