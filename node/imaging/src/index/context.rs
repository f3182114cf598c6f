//! The study and series attributes of each instance. The rows of a study and of its series are
//! derived from them, so that they never describe an instance that is hidden.

use actors_runtime::{Runtime, SubmitError};
use actors_store::KeyRange;
use bytes::Bytes;
use schema_dicom::{Attributes, Level, StoredFile};
use schema_types::ids::EntityId;
use serde::{Deserialize, Serialize};

use super::{Address, InstanceRow, corrupt_error, decode, instance_keys, set, stored_instances};

/// Study and series attributes, stored after the `InstanceRecord` in an instance row. Rows written
/// by earlier releases do not have them.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Context {
    /// Whether the instance replaced an earlier version.
    pub(crate) is_correction: bool,
    pub(crate) study: Attributes,
    pub(crate) series: Attributes,
}

impl Context {
    pub(crate) fn of(file: &StoredFile, is_correction: bool) -> Self {
        Self { is_correction, study: file.of(&[Level::Study]), series: file.of(&[Level::Series]) }
    }
}

impl InstanceRow {
    pub(super) fn decode(owner: EntityId, at: Address, value: &Bytes) -> Result<Self, SubmitError> {
        let (record, rest) =
            postcard::take_from_bytes(value).map_err(|_| corrupt_error("image index row"))?;
        Ok(Self { owner, at, record, context: value.slice_ref(rest) })
    }

    pub(crate) fn context(&self) -> Result<Option<Context>, SubmitError> {
        (!self.context.is_empty()).then(|| decode(&self.context)).transpose()
    }

    /// Adds the context to a row of an earlier release, unless the row has changed.
    pub(crate) async fn add_context(
        &self,
        runtime: &Runtime,
        context: &Context,
    ) -> Result<(), SubmitError> {
        let snapshot = runtime.snapshot().await?;
        let now = stored_instances(&*snapshot, self.owner.tenant(), self.at.uids()).await?;
        if now.iter().any(|row| row.owner == self.owner && row.context.is_empty()) {
            let [key, _] = instance_keys(&self.owner, &self.at);
            let read = [KeyRange::single(&key)];
            let rows = vec![set(key, &(&self.record, context))?];
            if !runtime.write_if_unchanged(snapshot, &read, rows).await? {
                return Err(SubmitError::OutcomeUnknown);
            }
        }
        Ok(())
    }
}
