//! Refusal records: files that were received under a SOP Instance UID but not stored. A storage
//! commitment request contains only that UID, so it cannot distinguish such a file from a stored
//! one. Like a quarantine item, a refusal record belongs to the tenant, because its patient is
//! unknown.

use actors_runtime::SubmitError;
use actors_store::{Mutation, Snapshot};
use bytes::Bytes;
use schema_types::ids::TenantId;
use serde::{Deserialize, Serialize};

use super::{REFUSED, all_rows, decode, index, set};

/// A file that was not stored.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct RefusedFile {
    /// SHA-256 of the file.
    pub(crate) digest: [u8; 32],
    /// The sending system.
    pub(crate) source: String,
    /// The file's quarantine item, or `None` if the file was too large for quarantine.
    pub(crate) quarantine: Option<u64>,
}

/// Builds the row of a refusal record.
pub(crate) fn refusal_row(
    tenant: &TenantId,
    instance: &str,
    file: &RefusedFile,
) -> Result<Mutation, SubmitError> {
    set(index(REFUSED, tenant).text(instance).bytes(&file.digest).finish(), file)
}

/// Reads the refusal records for a UID, with their keys.
pub(crate) async fn refusals(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    instance: &str,
) -> Result<Vec<(Bytes, RefusedFile)>, SubmitError> {
    let rows = all_rows(snapshot, &index(REFUSED, tenant).text(instance).finish()).await?;
    rows.into_iter().map(|(key, value)| Ok((key, decode(&value)?))).collect()
}
