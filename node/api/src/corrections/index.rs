//! Index rows for finding the source record of a correction (the patient record in which the data
//! was misfiled), by correction ID and by time. Each row key ends with that record's ID, so the
//! rows are encrypted with the record's encryption key and become unreadable when the record is
//! erased (KEY-1).

use actors_runtime::{Precondition, SubmitError};
use actors_store::tuple::{TupleReader, TupleWriter};
use actors_store::{KeyRange, Mutation, RangeQuery, keys};
use bytes::Bytes;
use node_gateway::context::Gateway;
use schema_types::ids::{EntityId, MessageDigest};
use schema_types::time::Timestamp;

fn by_id(gateway: &Gateway, id: &str) -> TupleWriter {
    keys::index("correction", gateway.tenant.as_str()).text(id)
}

fn by_time(gateway: &Gateway) -> TupleWriter {
    keys::index("correction-time", gateway.tenant.as_str())
}

fn owned_by(key: TupleWriter, patient: &EntityId) -> Bytes {
    key.unsigned(u64::from(patient.kind().number())).text(patient.key()).finish()
}

fn corrupt<E>(_: E) -> SubmitError {
    SubmitError::Damaged { place: "correction index row".to_owned() }
}

fn read_owner(gateway: &Gateway, reader: &mut TupleReader<'_>) -> Result<EntityId, SubmitError> {
    reader.unsigned().map_err(corrupt)?;
    Ok(gateway.patient(&reader.text().map_err(corrupt)?))
}

/// Returns the rows of a new correction, and the precondition that its ID is unused.
pub(super) fn rows(
    gateway: &Gateway,
    id: &str,
    content: MessageDigest,
    patient: &EntityId,
    at: Timestamp,
) -> ([Mutation; 2], Precondition) {
    let key = owned_by(by_id(gateway, id), patient);
    let timed = owned_by(by_time(gateway).signed(at.unix_micros()).text(id), patient);
    let rows = [Mutation::set(key.clone(), content.0.to_vec()), Mutation::set(timed, Vec::new())];
    (rows, Precondition::Absent(key))
}

/// Returns the source record of a correction, and the digest of the request that made it.
pub(crate) async fn find(
    gateway: &Gateway,
    id: &str,
) -> Result<Option<(EntityId, MessageDigest)>, SubmitError> {
    let (snapshot, prefix) = (gateway.runtime.snapshot().await?, by_id(gateway, id).finish());
    let rows = RangeQuery::forward(KeyRange::prefix(&prefix), 1).read(&*snapshot).await?;
    let Some((key, value)) = rows.first() else { return Ok(None) };
    let patient = read_owner(gateway, &mut TupleReader::new(&key[prefix.len()..]))?;
    Ok(Some((patient, MessageDigest(value[..].try_into().map_err(corrupt)?))))
}

/// Returns a page of correction IDs with their source records, latest first, and the position of
/// the next page.
pub(crate) async fn page(
    gateway: &Gateway,
    after: Option<Bytes>,
    limit: usize,
) -> Result<(Vec<(String, EntityId)>, Option<Bytes>), SubmitError> {
    let (snapshot, prefix) = (gateway.runtime.snapshot().await?, by_time(gateway).finish());
    let mut range = KeyRange::prefix(&prefix);
    range.end = after.unwrap_or(range.end);
    let rows = snapshot.range(RangeQuery::backward(range, limit)).await?;
    let mut found = Vec::new();
    for (key, _) in &rows.items {
        let mut reader = TupleReader::new(&key[prefix.len()..]);
        reader.signed().map_err(corrupt)?;
        found.push((reader.text().map_err(corrupt)?, read_owner(gateway, &mut reader)?));
    }
    let next = rows.items.last().filter(|_| rows.more).map(|(key, _)| key.clone());
    Ok((found, next))
}
