//! Paged reads of an entire key range.

use actors_store::{KeyRange, RangeQuery, Snapshot};
use bytes::Bytes;

use crate::error::SubmitError;
use crate::limits::PAGE_ITEMS_MAX;

/// A cursor that reads a key range page by page.
pub(crate) struct Pages(Option<RangeQuery>);

impl Pages {
    pub(crate) fn new(range: KeyRange) -> Self {
        Self(Some(RangeQuery::forward(range, PAGE_ITEMS_MAX)))
    }

    /// Creates a cursor that reads in reverse order, with at most `most` rows per page.
    pub(crate) fn backward(range: KeyRange, most: usize) -> Self {
        Self(Some(RangeQuery::backward(range, most.clamp(1, PAGE_ITEMS_MAX))))
    }

    /// Returns the rows of the next page, or `None` at the end.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the store cannot be read.
    pub(crate) async fn next(
        &mut self,
        snapshot: &dyn Snapshot,
    ) -> Result<Option<Vec<(Bytes, Bytes)>>, SubmitError> {
        let Some(query) = self.0.take() else { return Ok(None) };
        let page = snapshot.range(query.clone()).await?;
        self.0 = query.after(&page);
        Ok(Some(page.items))
    }
}
