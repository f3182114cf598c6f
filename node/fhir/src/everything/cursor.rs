//! Iteration over patient records for `$everything`, and the cursor at which a page ends.

use actors_runtime::query::{self, ResourceCursor};
use bytes::Bytes;
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_gateway::limits::MERGED_RECORDS_MAX;
use node_gateway::page_token::invalid_page_token;
use node_repository::patient_reference;
use node_repository::read::search::{Searcher, retired_into, too_many};
use schema_types::ids::{EntityId, EntityKind};
use schema_types::time::Timestamp;
use serde::{Deserialize, Serialize};

/// The position at which a page ended.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct PageCursor {
    /// The time of the request for the first page.
    at: i64,
    /// The index of the current record among one patient's records. When reading all patients, the
    /// current record is the one after the key `row`.
    record: usize,
    row: Vec<u8>,
    /// The last resource returned from the current record: whether it is an observation stored only
    /// in the journal, then its type and its id.
    last: Option<(bool, String, String)>,
}

impl PageCursor {
    pub(super) const fn begin(now: Timestamp) -> Self {
        Self { at: now.unix_micros(), record: 0, row: Vec::new(), last: None }
    }

    pub(super) const fn at(&self) -> Timestamp {
        Timestamp::from_unix_micros(self.at)
    }

    pub(super) fn behind(&self) -> Option<ResourceCursor> {
        let (is_recorded, resource_type, id) = self.last.clone()?;
        Some(ResourceCursor { is_recorded, resource_type, id })
    }

    /// Returns the position after the Patient and before all other resources of a record.
    pub(super) const fn person() -> ResourceCursor {
        ResourceCursor { is_recorded: false, resource_type: String::new(), id: String::new() }
    }

    pub(super) fn to_bytes(&self) -> Vec<u8> {
        // Serialising numbers and strings cannot fail.
        serde_json::to_vec(self).unwrap_or_default()
    }

    pub(super) fn from_bytes(bytes: &[u8]) -> Result<Self, ApiError> {
        serde_json::from_slice(bytes).map_err(|_| invalid_page_token())
    }
}

/// An ordered iterator over patient records.
pub(super) enum Records {
    /// The records of one patient: their own and those merged into it.
    Joined { all: Vec<EntityId>, number: usize },
    /// The records of all patients.
    All { ready: Option<(EntityId, Bytes)>, row: Vec<u8>, is_over: bool },
}

impl Records {
    pub(super) async fn open(
        searcher: &Searcher<'_>,
        id: Option<&str>,
        place: PageCursor,
    ) -> Result<Self, ApiError> {
        let Some(id) = id else {
            return Ok(Self::All { ready: None, row: place.row, is_over: false });
        };
        let mut all = vec![patient_reference::resolve_patient_id(searcher.gateway, id).await?];
        let mut looked_at = 0;
        while let Some(record) = all.get(looked_at) {
            for retired in retired_into(searcher.gateway, record).await? {
                if !all.contains(&retired) {
                    all.push(retired);
                }
            }
            looked_at += 1;
            if all.len() > MERGED_RECORDS_MAX {
                return Err(too_many());
            }
        }
        Ok(Self::Joined { all, number: place.record })
    }

    /// Returns the current record and whether its Patient resource belongs in the response.
    pub(super) async fn current(
        &mut self,
        gateway: &Gateway,
    ) -> Result<Option<(EntityId, bool)>, ApiError> {
        match self {
            Self::Joined { all, number } => {
                Ok(all.get(*number).map(|record| (record.clone(), *number == 0)))
            }
            Self::All { ready, row, is_over } => {
                if ready.is_none() && !*is_over {
                    let snapshot = gateway.runtime.snapshot().await?;
                    let after = (!row.is_empty()).then(|| Bytes::from(row.clone()));
                    let kind = EntityKind::Patient;
                    let page = query::entities_of_kind(&*snapshot, &gateway.tenant, kind, after, 1)
                        .await?;
                    *is_over = page.next.is_none();
                    let next = page.next.unwrap_or_default();
                    *ready = page.entities.into_iter().next().map(|record| (record, next));
                }
                Ok(ready.as_ref().map(|(record, _)| (record.clone(), true)))
            }
        }
    }

    /// Advances to the next record.
    pub(super) fn take(&mut self) {
        match self {
            Self::Joined { number, .. } => *number += 1,
            Self::All { ready, row, .. } => {
                if let Some((_, next)) = ready.take() {
                    *row = next.to_vec();
                }
            }
        }
    }

    /// Returns the cursor after the resource `last` of the current record.
    pub(super) fn place(&self, at: Timestamp, last: Option<ResourceCursor>) -> PageCursor {
        let last = last.map(|last| (last.is_recorded, last.resource_type, last.id));
        let (record, row) = match self {
            Self::Joined { number, .. } => (*number, Vec::new()),
            Self::All { row, .. } => (0, row.clone()),
        };
        PageCursor { at: at.unix_micros(), record, row, last }
    }
}
