//! Pairs of records that matched the identifiers of the same message. They are listed as possible
//! duplicates.

use actors_runtime::SubmitError;
use actors_store::tuple::{TupleReader, TupleWriter};
use actors_store::{KeyRange, Mutation, RangeQuery, Snapshot, keys};
use bytes::Bytes;
use schema_types::ids::{EntityId, EntityKind};

/// The maximum number of suspected duplicates compared with one patient. The remaining pairs are
/// listed under the other record.
const SUSPECTS_MAX: usize = 50;

/// Returns the rows recording that a message identified two records as the same person.
pub fn suspect_rows(one: &EntityId, other: &EntityId) -> [Mutation; 2] {
    [(one, other), (other, one)].map(|(first, second)| {
        let key = suspects_of(first).text(second.key()).finish();
        Mutation::set(key, Bytes::new())
    })
}

fn suspects_of(patient: &EntityId) -> TupleWriter {
    keys::index("patient-suspects", patient.tenant().as_str()).text(patient.key())
}

/// Returns the records that messages identified as the same person as this patient.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub(crate) async fn suspects(
    snapshot: &dyn Snapshot,
    patient: &EntityId,
) -> Result<Vec<EntityId>, SubmitError> {
    let prefix = suspects_of(patient).finish();
    let rows = RangeQuery::forward(KeyRange::prefix(&prefix), SUSPECTS_MAX);
    let mut found = Vec::new();
    for (key, _) in snapshot.range(rows).await?.items {
        let name = TupleReader::new(&key[prefix.len()..]).text();
        let name = name.map_err(|_| SubmitError::Damaged { place: "index row".to_owned() })?;
        found.push(EntityId::new(patient.tenant().clone(), EntityKind::Patient, &name));
    }
    Ok(found)
}
