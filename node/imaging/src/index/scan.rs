//! Reads the index of all tenants page by page, for backups and for reconciliation.

use actors_runtime::SubmitError;
use actors_store::tuple::TupleReader;
use actors_store::{RangeQuery, Snapshot, keys};
use bytes::Bytes;
use schema_types::ids::TenantId;

use super::{
    Address, FORMER, INSTANCE, InstanceRecord, STUDY, corrupt_error, decode, is_hidden, rejections,
};
use crate::limits::ROWS_PER_TRANSACTION_MAX;

/// A cursor over an index. It remains valid across snapshots.
pub(crate) struct Scan {
    name: &'static str,
    next: Option<RangeQuery>,
}

/// A file that the index refers to.
pub(crate) struct IndexedFile {
    pub(crate) tenant: TenantId,
    pub(crate) at: Address,
    pub(crate) record: InstanceRecord,
    /// Whether clients can retrieve it: it is neither replaced nor rejected.
    pub(crate) is_current: bool,
}

impl Scan {
    fn new(name: &'static str) -> Self {
        let all = RangeQuery::forward(keys::index_range(name), ROWS_PER_TRANSACTION_MAX);
        Self { name, next: Some(all) }
    }

    /// Starts a scan of all studies, for [`Scan::next_studies`].
    pub(crate) fn studies() -> Self {
        Self::new(STUDY)
    }

    /// Starts a scan of the latest version of each instance, for [`Scan::next_files`].
    pub(crate) fn instances() -> Self {
        Self::new(INSTANCE)
    }

    /// Starts a scan of the replaced versions, for [`Scan::next_files`].
    pub(crate) fn replaced_instances() -> Self {
        Self::new(FORMER)
    }

    pub(crate) const fn is_done(&self) -> bool {
        self.next.is_none()
    }

    async fn page(&mut self, snapshot: &dyn Snapshot) -> Result<Vec<(Bytes, Bytes)>, SubmitError> {
        let Some(query) = self.next.clone() else { return Ok(Vec::new()) };
        let page = snapshot.range(query.clone()).await?;
        self.next = query.after(&page);
        Ok(page.items)
    }

    /// Returns the next page of Study Instance UIDs.
    pub(crate) async fn next_studies(
        &mut self,
        snapshot: &dyn Snapshot,
    ) -> Result<Vec<(TenantId, String)>, SubmitError> {
        let rows = self.page(snapshot).await?;
        rows.iter().map(|(key, _)| texts(key).map(|(tenant, [uid])| (tenant, uid))).collect()
    }

    /// Returns the next page of files.
    pub(crate) async fn next_files(
        &mut self,
        snapshot: &dyn Snapshot,
    ) -> Result<Vec<IndexedFile>, SubmitError> {
        let mut files = Vec::new();
        for (key, value) in self.page(snapshot).await? {
            if self.name == FORMER {
                let ((tenant, []), (at, record)) = (texts(&key)?, decode(&value)?);
                files.push(IndexedFile { tenant, at, record, is_current: false });
                continue;
            }
            let (tenant, [study, series, instance]) = texts(&key)?;
            let rejected = rejections(snapshot, &tenant, &study, Some(&instance)).await?;
            let is_current = !is_hidden(&rejected, &instance);
            let at = Address { study, series, instance };
            files.push(IndexedFile { tenant, at, record: decode(&value)?, is_current });
        }
        Ok(files)
    }
}

/// Parses an index key into its tenant and the `N` strings that follow.
pub(super) fn texts<const N: usize>(key: &[u8]) -> Result<(TenantId, [String; N]), SubmitError> {
    let mut reader = TupleReader::new(key);
    let mut next = || reader.text().map_err(|_| corrupt_error("image index key"));
    let (_family, _index, tenant) = (next()?, next()?, next()?);
    let mut texts = [const { String::new() }; N];
    for text in &mut texts {
        *text = next()?;
    }
    Ok((TenantId::new(tenant.as_str()), texts))
}
