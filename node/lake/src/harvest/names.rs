//! Names that only this organisation can make: a digest with a secret. Who has the files but not
//! the secret cannot find a person in them by their number.

use std::sync::Arc;

use actors_runtime::{SubmitError, secrets};
use aws_lc_rs::hmac::{HMAC_SHA256, Key, sign};
use node_ingest::gateway::Gateway;
use schema_types::ids::EntityId;

/// The name of the secret with which an organisation makes the names in its lake.
const SECRET: &str = "lake";
/// Bytes of a key of a person that are shown.
const SHOWN_BYTES: usize = 12;

/// The leading bits of a row key that identify the partition of the row's owner.
const PARTITION_BITS: u32 = 10;
/// The number of partitions.
pub(crate) const PARTITIONS: u16 = 1 << PARTITION_BITS;

/// The partition of an entity, from its name in the lake.
pub(crate) fn partition(owner: &str) -> u16 {
    let leading = owner.get(..4).and_then(|digits| u16::from_str_radix(digits, 16).ok());
    leading.unwrap_or(0) >> (u16::BITS - PARTITION_BITS)
}

/// The partition of a key from [`Names::owned_row`].
pub(crate) fn partition_of_row(key: i64) -> u16 {
    u16::try_from(key.cast_unsigned() >> (u64::BITS - PARTITION_BITS)).unwrap_or(0)
}

/// Makes names.
#[derive(Clone)]
pub(crate) struct Names(Key);

impl std::fmt::Debug for Names {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Names")
    }
}

impl Names {
    pub(crate) fn new(secret: &[u8]) -> Self {
        Self(Key::new(HMAC_SHA256, secret))
    }

    /// The names of an organisation's lake.
    pub(crate) async fn of(gateway: &Gateway) -> Result<Self, SubmitError> {
        let secret = secrets::shared(&gateway.runtime, &*gateway.rng, (&gateway.tenant, SECRET));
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

    /// A secret for names of another kind.
    pub(crate) fn secret(&self, what: &str) -> [u8; 16] {
        *self.digest(&["secret", what]).first_chunk().unwrap_or(&[0; 16])
    }

    /// The name of a row.
    pub(crate) fn row(&self, parts: &[&str]) -> i64 {
        let digest = self.digest(parts);
        i64::from_le_bytes(*digest.first_chunk().unwrap_or(&[0; 8]))
    }

    /// The key of a row that is derived from the journal of `owner`, a name from
    /// [`Names::entity`]. It starts with the owner's partition, so that reconciliation can compare
    /// the lake one partition at a time.
    pub(crate) fn owned_row(&self, owner: &str, parts: &[&str]) -> i64 {
        let low = self.row(&[&[owner], parts].concat()).cast_unsigned() >> PARTITION_BITS;
        (u64::from(partition(owner)) << (u64::BITS - PARTITION_BITS) | low).cast_signed()
    }

    /// The key under which a person, a device or a stay is known.
    pub(crate) fn key(&self, parts: &[&str]) -> Arc<str> {
        hex::encode(&self.digest(parts)[..SHOWN_BYTES]).into()
    }

    /// The key of a stay of the patient with a key.
    pub(crate) fn encounter(&self, patient: &str, encounter: &str) -> Arc<str> {
        self.key(&[patient, "encounter", encounter])
    }

    /// The key of a resource in [`crate::shape::CONTEXT_KEYS`]. It does not depend on the patient,
    /// because a reference can lead to another record of a merge.
    pub(crate) fn context(&self, resource_type: &str, id: &str) -> Arc<str> {
        self.key(&["context", resource_type, id])
    }

    pub(crate) fn entity(&self, entity: &EntityId) -> Arc<str> {
        self.key(&[entity.tenant().as_str(), entity.key()])
    }
}
