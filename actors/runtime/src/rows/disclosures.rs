//! How a disclosure of many patients is stored (AUD-1).
//!
//! The patients are listed in the audit record itself, so the signed tree head covers them. A large
//! set is split over several records. A patient's trail finds a record by an index row: one per
//! patient for a small set, and one per bucket of the hash space for a large one. A million
//! patients therefore take a few hundred records and index rows.

use std::collections::BTreeSet;

use schema_types::ids::{EntityId, EntityKind};
use schema_wire::patient_set::ENTRY_OVERHEAD_BYTES;

use crate::limits::{BUCKET_PATIENTS_MIN, PATIENT_SET_BYTES_MAX, TOUCHED_MAX};

/// Returns the bucket of an entity, which is the first byte of its hash. This is part of the
/// storage format.
fn bucket_number(entity: &EntityId) -> u8 {
    entity.hash().to_be_bytes()[0]
}

/// Returns the synthetic entity id under which the audit records of a patient's hash bucket are
/// indexed.
pub(crate) fn bucket_of(patient: &EntityId) -> EntityId {
    let name = format!("disclosed.{}", bucket_number(patient));
    EntityId::new(patient.tenant().clone(), EntityKind::Facility, &name)
}

/// Splits entities into chunks that fit into one audit record each. The chunks are in hash order,
/// so each spans few buckets. There is always at least one chunk.
pub(crate) fn parts(entities: &[EntityId]) -> Vec<Vec<EntityId>> {
    let mut sorted: Vec<&EntityId> = entities.iter().collect();
    sorted.sort_unstable_by_key(|entity| (entity.hash(), *entity));
    sorted.dedup();
    let (mut parts, mut part, mut bytes) = (Vec::new(), Vec::new(), 0);
    for entity in sorted {
        let size = entity.key().len() + ENTRY_OVERHEAD_BYTES;
        if part.len() >= TOUCHED_MAX || bytes + size > PATIENT_SET_BYTES_MAX {
            parts.push(std::mem::take(&mut part));
            bytes = 0;
        }
        part.push(entity.clone());
        bytes += size;
    }
    parts.push(part);
    parts
}

/// Returns the entities that get an index row for a record that lists these patients.
pub(crate) fn indexed_under(patients: Vec<EntityId>) -> Vec<EntityId> {
    let mut numbers = BTreeSet::new();
    let firsts: Vec<&EntityId> =
        patients.iter().filter(|patient| numbers.insert(bucket_number(patient))).collect();
    if patients.len() < BUCKET_PATIENTS_MIN * firsts.len() {
        return patients;
    }
    firsts.into_iter().map(bucket_of).collect()
}
