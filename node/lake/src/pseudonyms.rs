//! Pseudonymous keys, derived by HMAC with a per-tenant secret. Without the secret, a reader of the
//! files cannot find a patient by identifier.

use std::sync::Arc;

use actors_runtime::{SubmitError, secrets};
use aws_lc_rs::hmac::{HMAC_SHA256, Key, sign};
use node_gateway::context::Gateway;
use schema_types::ids::EntityId;

/// The name of the tenant secret from which the lake's keys are derived.
const SECRET: &str = "lake";
/// The length of a pseudonymous key in bytes, before hex encoding.
const PSEUDONYM_BYTES: usize = 12;

/// The number of leading bits of a row key that contain the hash partition of the entity that the
/// row comes from. Reconciliation uses these partitions; they are unrelated to a table's date
/// partitions.
const PARTITION_BITS: u32 = 10;
/// The number of partitions.
pub(crate) const PARTITIONS: u16 = 1 << PARTITION_BITS;

/// Returns the partition of an entity, given its pseudonymous key.
pub(crate) fn partition(owner: &str) -> u16 {
    let leading = owner.get(..4).and_then(|digits| u16::from_str_radix(digits, 16).ok());
    leading.unwrap_or(0) >> (u16::BITS - PARTITION_BITS)
}

/// Returns the partition of a key from [`Pseudonymiser::owned_row`].
pub(crate) fn partition_of_row(key: i64) -> u16 {
    u16::try_from(key.cast_unsigned() >> (u64::BITS - PARTITION_BITS)).unwrap_or(0)
}

/// Derives pseudonymous keys and row keys.
#[derive(Clone)]
pub(crate) struct Pseudonymiser(Key);

impl std::fmt::Debug for Pseudonymiser {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Names")
    }
}

impl Pseudonymiser {
    pub(crate) fn new(secret: &[u8]) -> Self {
        Self(Key::new(HMAC_SHA256, secret))
    }

    /// Creates the key deriver for the gateway's tenant.
    pub(crate) async fn of(gateway: &Gateway) -> Result<Self, SubmitError> {
        let secret = secrets::shared(&gateway.runtime, &*gateway.rng, &gateway.tenant, SECRET);
        Ok(Self::new(&secret.await?))
    }

    fn digest(&self, parts: &[&str]) -> [u8; 32] {
        let mut whole = Vec::with_capacity(parts.iter().map(|part| part.len() + 1).sum());
        for part in parts {
            whole.extend_from_slice(part.as_bytes());
            whole.push(0);
        }
        let mut digest = [0; 32];
        digest.copy_from_slice(sign(&self.0, &whole).as_ref());
        digest
    }

    /// Derives a separate secret for the purpose `what`.
    pub(crate) fn secret(&self, what: &str) -> [u8; 16] {
        *self.digest(&["secret", what]).first_chunk().unwrap_or(&[0; 16])
    }

    /// Derives a row key.
    pub(crate) fn row(&self, parts: &[&str]) -> i64 {
        let digest = self.digest(parts);
        i64::from_le_bytes(*digest.first_chunk().unwrap_or(&[0; 8]))
    }

    /// Derives the key of a row that comes from the journal of `owner`, a key from
    /// [`Pseudonymiser::entity`]. The row key starts with the owner's partition, so that
    /// reconciliation can compare the lake one partition at a time.
    pub(crate) fn owned_row(&self, owner: &str, parts: &[&str]) -> i64 {
        let low = self.row(&[&[owner], parts].concat()).cast_unsigned() >> PARTITION_BITS;
        (u64::from(partition(owner)) << (u64::BITS - PARTITION_BITS) | low).cast_signed()
    }

    /// Derives the pseudonymous key of a patient, a device or an encounter.
    pub(crate) fn key(&self, parts: &[&str]) -> Arc<str> {
        hex::encode(&self.digest(parts)[..PSEUDONYM_BYTES]).into()
    }

    /// Derives the key of an encounter, given the patient's pseudonymous key.
    pub(crate) fn encounter(&self, patient: &str, encounter: &str) -> Arc<str> {
        self.key(&[patient, "encounter", encounter])
    }

    /// Derives the key of a resource in [`crate::shape::CONTEXT_KEYS`]. The key does not depend on
    /// the patient, because after a merge a reference can point to a resource in another record of
    /// the same person.
    pub(crate) fn context(&self, resource_type: &str, id: &str) -> Arc<str> {
        self.key(&["context", resource_type, id])
    }

    pub(crate) fn entity(&self, entity: &EntityId) -> Arc<str> {
        self.key(&[entity.tenant().as_str(), entity.key()])
    }
}
