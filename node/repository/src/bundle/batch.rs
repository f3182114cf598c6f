//! Stores the writes of a batch or collection independently. The entries of one owning entity
//! retain their order, and are combined into shared commands as long as none is rejected. Different
//! entities are processed concurrently.

use std::collections::{BTreeMap, BTreeSet};

use actors_runtime::SubmitError;
use futures::StreamExt;
use node_gateway::error::ApiError;
use schema_fhir::BundlePlan;
use schema_types::clinical::ResourceKey;
use schema_types::ids::EntityId;

use super::references::ResolvedEntries;
use super::{EntryPlan, entry_at, plan_entry};
use crate::exchange::Exchange;
use crate::limits::{BATCH_OWNERS_AT_ONCE_MAX, BATCH_WRITES_MAX};
use crate::write::conditional_create::{CONFLICT_ATTEMPTS_MAX, is_lost_race};
use crate::write::plan::PlannedWrite;
use crate::write::store::{StoredWrite, store};

/// The index and outcome of an entry. `None` if there was nothing to delete.
pub(crate) type EntryOutcome = (usize, Result<Option<StoredWrite>, ApiError>);

type EntryWrite = (usize, Result<StoredWrite, SubmitError>);

/// The entries of a batch with their assigned IDs.
pub(crate) struct BatchWrites<'a> {
    pub(crate) exchange: &'a Exchange,
    pub(crate) bundle: &'a BundlePlan,
    pub(crate) names: &'a ResolvedEntries,
}

impl BatchWrites<'_> {
    /// Stores the planned writes. Returns `None` if a concurrent request created the resource of a
    /// conditional entry first. In that case `before` contains the resources created so far, and
    /// nothing that may refer to them has been stored yet.
    pub(crate) async fn store(
        &self,
        planned: Vec<PlannedWrite>,
        before: &mut Vec<StoredWrite>,
    ) -> Option<Vec<EntryOutcome>> {
        let (claimed, others): (Vec<_>, Vec<_>) =
            planned.into_iter().partition(|plan| plan.is_claimed);
        let mut results = Vec::new();
        let mut has_raced = false;
        for (index, result) in self.store_by_owner(claimed).await {
            match result {
                Ok(stored) => before.push(stored),
                Err(error) if is_lost_race(&error) => has_raced = true,
                Err(error) => results.push((index, Err(error.into()))),
            }
        }
        if has_raced {
            return None;
        }
        // A write that changes a resource's owner, or a resource that is addressed to two owners,
        // locks two entities. Store these last, one at a time, in the order sent.
        let contested = multi_owner_resources(&others);
        let (alone, together): (Vec<_>, Vec<_>) = others
            .into_iter()
            .partition(|plan| plan.has_others() || contested.contains(&plan.write.key));
        for (index, result) in self.store_by_owner(together).await {
            results.push((index, result.map(Some).map_err(ApiError::from)));
        }
        for plan in alone {
            results.push((plan.index, self.replan_and_store(plan.index).await));
        }
        Some(results)
    }

    async fn store_by_owner(&self, planned: Vec<PlannedWrite>) -> Vec<EntryWrite> {
        let mut by_owner: BTreeMap<EntityId, Vec<PlannedWrite>> = BTreeMap::new();
        for plan in planned {
            by_owner.entry(plan.owner.clone()).or_default().push(plan);
        }
        let owners = by_owner.into_values().map(|plans| self.store_for_owner(plans));
        let results = futures::stream::iter(owners).buffer_unordered(BATCH_OWNERS_AT_ONCE_MAX);
        results.collect::<Vec<_>>().await.into_iter().flatten().collect()
    }

    async fn store_for_owner(&self, plans: Vec<PlannedWrite>) -> Vec<EntryWrite> {
        let mut results = Vec::with_capacity(plans.len());
        let mut plans = plans.into_iter().peekable();
        while plans.peek().is_some() {
            let chunk: Vec<PlannedWrite> = plans.by_ref().take(BATCH_WRITES_MAX).collect();
            if chunk.len() == 1 {
                for plan in chunk {
                    results.push(self.store_single_entry(plan).await);
                }
                continue;
            }
            let indexes: Vec<usize> = chunk.iter().map(|plan| plan.index).collect();
            let part = format!("#{}-{}", indexes[0], indexes[indexes.len() - 1]);
            match self.store_with_backoff(&chunk, &part).await {
                Ok(stored) => results.extend(stored.into_iter().map(|one| (one.index, Ok(one)))),
                Err(error) if is_entry_specific_error(&error) => {
                    for plan in chunk {
                        results.push(self.store_single_entry(plan).await);
                    }
                }
                Err(error) => {
                    results.extend(indexes.into_iter().map(|index| (index, Err(error.clone()))));
                }
            }
        }
        results
    }

    /// Stores a single entry. If it loses a race, it is planned again, unless it is a conditional
    /// create.
    async fn store_single_entry(&self, plan: PlannedWrite) -> EntryWrite {
        let (index, is_claimed, is_rebased) = (plan.index, plan.is_claimed, plan.is_rebased);
        let mut result = self.one(plan).await;
        for _ in 0..CONFLICT_ATTEMPTS_MAX {
            let is_outrun =
                |error: &SubmitError| PlannedWrite::is_retryable_conflict(is_rebased, error);
            if is_claimed || !result.as_ref().is_err_and(is_outrun) {
                break;
            }
            match self.replan_entry(index).await {
                Ok(Some(plan)) => result = self.one(plan).await,
                // Planning the retry failed or produced no write, so return the result of the
                // previous attempt.
                Ok(None) | Err(_) => break,
            }
        }
        (index, result)
    }

    /// Plans an entry again from the current state and stores it.
    async fn replan_and_store(&self, index: usize) -> Result<Option<StoredWrite>, ApiError> {
        match self.replan_entry(index).await? {
            Some(plan) => self.store_single_entry(plan).await.1.map(Some).map_err(ApiError::from),
            None => Ok(None),
        }
    }

    async fn replan_entry(&self, index: usize) -> Result<Option<PlannedWrite>, ApiError> {
        let Some(entry) = entry_at(self.bundle, index) else { return Ok(None) };
        let snapshot = self.exchange.gateway.runtime.snapshot().await?;
        match plan_entry(self.exchange, &*snapshot, entry, self.names).await? {
            EntryPlan::Write(plan) => Ok(Some(*plan)),
            EntryPlan::Found(_) | EntryPlan::Nothing => Ok(None),
        }
    }

    async fn one(&self, plan: PlannedWrite) -> Result<StoredWrite, SubmitError> {
        let part = format!("#{}", plan.index);
        let stored = self.store_with_backoff(&[plan], &part).await?;
        stored.into_iter().next().ok_or(SubmitError::OutcomeUnknown)
    }

    async fn store_with_backoff(
        &self,
        planned: &[PlannedWrite],
        part: &str,
    ) -> Result<Vec<StoredWrite>, SubmitError> {
        let exchange = self.exchange;
        let work = || Box::pin(store(exchange, "fhir-batch", planned.to_vec(), part));
        exchange.backoff.retry_while_overloaded(work).await
    }
}

/// Returns the resources that entries address to more than one owner.
fn multi_owner_resources(planned: &[PlannedWrite]) -> BTreeSet<ResourceKey> {
    let mut owners: BTreeMap<&ResourceKey, &EntityId> = BTreeMap::new();
    let mut contested = BTreeSet::new();
    for plan in planned {
        let first = *owners.entry(&plan.write.key).or_insert(&plan.owner);
        if *first != plan.owner {
            contested.insert(plan.write.key.clone());
        }
    }
    contested
}

/// Returns whether a single entry may have caused the error, so that the others can be stored
/// without it.
fn is_entry_specific_error(error: &SubmitError) -> bool {
    is_lost_race(error)
        || matches!(
            error,
            SubmitError::Rejected(_) | SubmitError::CommandIdReused | SubmitError::TooLarge { .. }
        )
}
