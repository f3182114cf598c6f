//! Moves the rows of a study to another patient. A row is encrypted with the key of the patient
//! whose ID ends the row key, so it must be cleared and rewritten (KEY-1). Readers select rows by
//! UIDs alone, so they never observe a move that spans several transactions.

use actors_runtime::{Runtime, SubmitError};
use actors_store::tuple::{Element, TupleWriter, element};
use actors_store::{KeyRange, Mutation, RangeQuery, Snapshot};
use bytes::Bytes;
use schema_types::ids::EntityId;

use super::{
    Address, BARRED, FORMER, INSTANCE, InstanceRecord, OUTDATED_STUDY, REJECTION, SERIES, STUDY,
    StudyRecord, UID, all_rows, corrupt_error, decode, index, lookup_keys, of, parse,
};
use crate::limits::{CONFLICT_RETRIES_MAX, ROWS_PER_TRANSACTION_MAX};

/// The rows of one transaction.
struct Batch<'a> {
    to: &'a EntityId,
    read: Vec<KeyRange>,
    rows: Vec<Mutation>,
}

impl Batch<'_> {
    /// Moves a row unless it already belongs to the target patient. Returns whether the row was
    /// moved.
    fn add(&mut self, key: &Bytes, value: Bytes) -> Result<bool, SubmitError> {
        let owner = of(TupleWriter::with_capacity(64), self.to);
        let moved = Bytes::from([without_owner(key)?, &owner].concat());
        if moved == key {
            return Ok(false);
        }
        self.read.extend([KeyRange::single(key), KeyRange::single(&moved)]);
        self.rows.extend([Mutation::clear(key.clone()), Mutation::set(moved, value)]);
        Ok(true)
    }

    /// Moves the rows that are keyed by a SOP Instance UID and belong to this study.
    async fn add_instance(
        &mut self,
        snapshot: &dyn Snapshot,
        study: &str,
        instance: &str,
    ) -> Result<(), SubmitError> {
        let prefix = |name| index(name, self.to.tenant()).text(instance).finish();
        let (by_uid, former) = (prefix(UID), prefix(FORMER));
        for (key, value) in all_rows(snapshot, &by_uid).await? {
            if decode::<(String, String)>(&value)?.0 == study {
                self.add(&key, value)?;
            }
        }
        for (key, value) in all_rows(snapshot, &former).await? {
            if decode::<(Address, InstanceRecord)>(&value)?.0.study == study {
                self.add(&key, value)?;
            }
        }
        Ok(())
    }
}

/// Returns a key without its last two elements, the entity kind and key of the patient.
fn without_owner(key: &[u8]) -> Result<&[u8], SubmitError> {
    let (mut starts, mut at) = ([0, 0], 0);
    while at < key.len() {
        starts = [starts[1], at];
        at = match element(key, at) {
            Element::Chars { end } | Element::Number { end, .. } => end,
            Element::Part => return Err(corrupt_error("image index key")),
        };
    }
    Ok(&key[..starts[0]])
}

/// Moves all rows of a study. The study's own row is moved last, so the move is unfinished as long
/// as that row refers to the previous patient.
pub(crate) async fn refile(
    runtime: &Runtime,
    study: &str,
    to: &EntityId,
) -> Result<(), SubmitError> {
    for name in [INSTANCE, SERIES, REJECTION, OUTDATED_STUDY, STUDY] {
        let prefix = index(name, to.tenant()).text(study).finish();
        let all = RangeQuery::forward(KeyRange::prefix(&prefix), ROWS_PER_TRANSACTION_MAX);
        let (mut next, mut conflicts) = (Some(all), 0);
        while let Some(query) = next.clone() {
            let snapshot = runtime.snapshot().await?;
            let page = snapshot.range(query.clone()).await?;
            let mut batch = Batch { to, read: Vec::new(), rows: Vec::new() };
            for (key, value) in &page.items {
                let rest = key.get(prefix.len()..).unwrap_or_default();
                let is_moved = batch.add(key, value.clone())?;
                if is_moved && name == INSTANCE {
                    let instance = parse(to.tenant(), rest, 2)?.0.pop().unwrap_or_default();
                    batch.add_instance(&*snapshot, study, &instance).await?;
                } else if is_moved && name == REJECTION {
                    let (texts, _) = parse(to.tenant(), rest, 2)?;
                    let instance = texts.into_iter().next().unwrap_or_default();
                    let barred = index(BARRED, to.tenant()).text(&instance).text(study).finish();
                    for (key, value) in all_rows(&*snapshot, &barred).await? {
                        batch.add(&key, value)?;
                    }
                } else if is_moved && name == STUDY {
                    let (_, from) = parse(to.tenant(), rest, 0)?;
                    for key in lookup_keys(&from, study, &decode::<StudyRecord>(value)?) {
                        batch.add(&key, Bytes::new())?;
                    }
                }
            }
            let Batch { read, rows, .. } = batch;
            if rows.is_empty() || runtime.write_if_unchanged(snapshot, &read, rows).await? {
                (next, conflicts) = (query.after(&page), 0);
            } else if conflicts == CONFLICT_RETRIES_MAX {
                return Err(SubmitError::OutcomeUnknown);
            } else {
                conflicts += 1;
            }
        }
    }
    Ok(())
}
