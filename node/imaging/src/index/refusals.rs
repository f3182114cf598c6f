//! Refusals: files that were received under a SOP Instance UID and not stored. Storage commitment
//! names only that UID, so it cannot tell such a file from a stored one. Like a quarantine item, a
//! refusal belongs to the tenant, because its patient is not known.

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
    /// Its quarantine item; `None` if it was too large for quarantine.
    pub(crate) quarantine: Option<u64>,
}

/// The row of a refusal.
pub(crate) fn refusal_row(
    tenant: &TenantId,
    instance: &str,
    file: &RefusedFile,
) -> Result<Mutation, SubmitError> {
    set(index(REFUSED, tenant).text(instance).bytes(&file.digest).finish(), file)
}

/// The refusals under a UID, with their keys.
pub(crate) async fn refusals(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    instance: &str,
) -> Result<Vec<(Bytes, RefusedFile)>, SubmitError> {
    let rows = all_rows(snapshot, &index(REFUSED, tenant).text(instance).finish()).await?;
    rows.into_iter().map(|(key, value)| Ok((key, decode(&value)?))).collect()
}
