//! Deduplicates access auditing for a page that one user has open on screen. Each record shown on
//! the page counts as one access with one audit record (AUD-1), regardless of how many queries the
//! page makes or how often it refreshes. Only code within the node can declare that queries belong
//! to the same page.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use schema_types::ids::{EntityId, EntityKind};
use tokio::sync::OwnedMutexGuard;

/// The maximum number of accesses that a page tracks. Further accesses are audited every time
/// (LIM-1).
const ACCESSES_MAX: usize = 10_000;

/// The accessed entity and the operation. All operations on a patient count as the same access.
type Access = (EntityId, String);

/// A page that a user has open, with one purpose of use and one set of permissions.
#[derive(Debug, Default)]
pub struct PageView {
    accesses: Mutex<BTreeMap<Access, Arc<tokio::sync::Mutex<bool>>>>,
}

/// One access within a page. Concurrent requests for the same access wait until the first one has
/// either been audited or failed.
#[derive(Debug)]
pub struct PageAccess {
    /// Whether the access has been audited.
    recorded: bool,
    first: Option<OwnedMutexGuard<bool>>,
}

impl PageAccess {
    /// Returns whether the access has already been audited.
    #[must_use]
    pub const fn is_recorded(&self) -> bool {
        self.recorded
    }

    /// Marks the access as audited. Call this once its audit record is durable.
    pub fn record(self) {
        if let Some(mut first) = self.first {
            *first = true;
        }
    }
}

fn access(entity: &EntityId, operation: &str) -> Access {
    let is_patient = entity.kind() == EntityKind::Patient;
    (entity.clone(), if is_patient { String::new() } else { operation.to_owned() })
}

impl PageView {
    /// Starts an access that will be allowed.
    pub async fn begin_access(&self, entity: &EntityId, operation: &str) -> PageAccess {
        self.at(access(entity, operation)).await
    }

    /// Starts an access that was denied.
    pub async fn begin_denied_access(&self, entity: &EntityId, operation: &str) -> PageAccess {
        self.at((entity.clone(), format!("refused {operation}"))).await
    }

    /// Returns whether the page has accessed the entity.
    #[must_use]
    pub fn shows(&self, entity: &EntityId) -> bool {
        let accesses = self.accesses.lock().unwrap_or_else(PoisonError::into_inner);
        let of_entity = accesses.range((entity.clone(), String::new())..);
        of_entity.take(1).any(|((known, _), _)| known == entity)
    }

    /// Returns those of `entities` whose access has not been audited yet.
    #[must_use]
    pub fn unseen(&self, entities: &[EntityId]) -> Vec<EntityId> {
        let accesses = self.accesses.lock().unwrap_or_else(PoisonError::into_inner);
        let is_seen = |entity: &EntityId| {
            let known = accesses.get(&access(entity, ""));
            known.is_some_and(|known| known.try_lock().is_ok_and(|recorded| *recorded))
        };
        entities.iter().filter(|entity| !is_seen(entity)).cloned().collect()
    }

    /// Marks the entities covered by one durable audit record as audited.
    pub fn mark_audited(&self, entities: &[EntityId]) {
        let mut accesses = self.accesses.lock().unwrap_or_else(PoisonError::into_inner);
        for entity in entities {
            if accesses.len() < ACCESSES_MAX {
                accesses.insert(access(entity, ""), Arc::new(tokio::sync::Mutex::new(true)));
            }
        }
    }

    async fn at(&self, access: Access) -> PageAccess {
        let known = {
            let mut accesses = self.accesses.lock().unwrap_or_else(PoisonError::into_inner);
            if accesses.len() >= ACCESSES_MAX && !accesses.contains_key(&access) {
                return PageAccess { recorded: false, first: None };
            }
            Arc::clone(accesses.entry(access).or_default())
        };
        let first = known.lock_owned().await;
        PageAccess { recorded: *first, first: (!*first).then_some(first) }
    }
}

#[cfg(test)]
mod tests {
    use schema_types::ids::TenantId;

    use super::*;

    fn entity(kind: EntityKind, key: &str) -> EntityId {
        EntityId::new(TenantId::new("default"), kind, key)
    }

    #[tokio::test]
    async fn a_patient_is_one_access_and_denied_or_failed_reads_do_not_count() {
        let (view, ada) = (PageView::default(), entity(EntityKind::Patient, "ada"));
        view.begin_denied_access(&ada, "show").await.record();
        // The first read fails, so it is not audited.
        drop(view.begin_access(&ada, "show").await);
        let first = view.begin_access(&ada, "show").await;
        assert!(!first.is_recorded());
        first.record();
        assert!(view.begin_access(&ada, "timeline").await.is_recorded());
        assert!(view.begin_denied_access(&ada, "show").await.is_recorded());
        let ben = entity(EntityKind::Patient, "ben");
        assert_eq!(view.unseen(&[ada, ben.clone()]), std::slice::from_ref(&ben));
        view.mark_audited(std::slice::from_ref(&ben));
        assert!(view.begin_access(&ben, "show").await.is_recorded());
        assert!(view.shows(&ben) && !view.shows(&entity(EntityKind::Patient, "bea")));
    }

    #[tokio::test]
    async fn other_entities_count_one_access_per_operation() {
        let (view, house) = (PageView::default(), entity(EntityKind::Facility, "north"));
        view.begin_access(&house, "census").await.record();
        assert!(!view.begin_access(&house, "quarantine").await.is_recorded());
    }

    #[tokio::test]
    async fn a_concurrent_access_waits_for_the_first() {
        let (view, ada) = (Arc::new(PageView::default()), entity(EntityKind::Patient, "ada"));
        let first = view.begin_access(&ada, "show").await;
        let other = tokio::spawn({
            let (view, ada) = (Arc::clone(&view), ada.clone());
            async move { view.begin_access(&ada, "explain").await.is_recorded() }
        });
        tokio::task::yield_now().await;
        first.record();
        assert!(other.await.unwrap());
    }
}
