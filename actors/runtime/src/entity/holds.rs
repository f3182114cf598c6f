//! The local entities that are locked for atomic groups coordinated by other nodes. Each lock is
//! called a hold and has a unique name. The table is bounded (LIM-1). Duplicate or late requests
//! take effect at most once.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;

use crate::error::SubmitError;
use crate::limits::{
    GROUP_HOLD_NAME_BYTES_MAX, GROUP_HOLDS_MAX, GROUP_HOLDS_REMEMBERED_MAX, RETRY_AFTER_MS,
};

/// The limit name reported when a hold is rejected for overload.
pub(crate) const HELD_ENTITIES: &str = "entities held for groups";

/// Returns the error for a caller that would have to wait too long for a group.
pub(crate) fn held_too_long() -> SubmitError {
    SubmitError::Overloaded { what: HELD_ENTITIES, retry_after_ms: RETRY_AFTER_MS }
}

/// The outcome of a group, as reported to the nodes that hold its members.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Verdict {
    /// The group is durable.
    Committed,
    /// The group was aborted and can never take effect.
    GivenUp,
    /// The outcome is unknown and must be read from the store.
    Unknown,
}

enum Hold {
    /// The request was sent to the entity's actor, which has not decided yet.
    Requested,
    /// The entity waits for the verdict.
    Held(oneshot::Sender<Verdict>),
    /// This node is committing the group, which happens at most once.
    Committing(oneshot::Sender<Verdict>),
}

#[derive(Default)]
struct Table {
    holds: BTreeMap<String, Hold>,
    /// The names of finished holds, oldest first, and the same names as a set for lookup.
    over: VecDeque<String>,
    known_over: BTreeSet<String>,
}

impl Table {
    fn record_finished(&mut self, name: &str) {
        if !self.known_over.insert(name.to_owned()) {
            return;
        }
        self.over.push_back(name.to_owned());
        if self.over.len() > GROUP_HOLDS_REMEMBERED_MAX
            && let Some(oldest) = self.over.pop_front()
        {
            self.known_over.remove(&oldest);
        }
    }
}

/// The holds of this node.
#[derive(Default)]
pub(crate) struct Holds {
    table: Mutex<Table>,
}

/// A guard for a requested hold. Dropping it before the entity is held ends the hold.
pub(crate) struct PendingHold<'a> {
    holds: &'a Holds,
    name: &'a str,
    is_held: bool,
}

impl Holds {
    fn table(&self) -> MutexGuard<'_, Table> {
        // Poisoning can be ignored, because the table is consistent between statements.
        self.table.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the number of active and requested holds.
    #[cfg(test)]
    pub(crate) fn len(&self) -> usize {
        self.table().holds.len()
    }

    /// Starts a hold.
    ///
    /// # Errors
    /// Returns [`SubmitError::OutcomeUnknown`] if the name was used before, because the earlier
    /// call has the result. Returns [`SubmitError::Overloaded`] if too many entities are held.
    pub(crate) fn request_hold<'a>(
        &'a self,
        name: &'a str,
    ) -> Result<PendingHold<'a>, SubmitError> {
        if name.len() > GROUP_HOLD_NAME_BYTES_MAX {
            return Err(SubmitError::TooLarge { bytes: name.len() });
        }
        let mut table = self.table();
        if table.holds.contains_key(name) || table.known_over.contains(name) {
            return Err(SubmitError::OutcomeUnknown);
        }
        if table.holds.len() >= GROUP_HOLDS_MAX {
            return Err(held_too_long());
        }
        table.holds.insert(name.to_owned(), Hold::Requested);
        Ok(PendingHold { holds: self, name, is_held: false })
    }

    /// Ends a hold, even an unknown one, so that a call for it that is still in transit has no
    /// effect.
    pub(crate) fn settle(&self, name: &str, verdict: Verdict) {
        let mut table = self.table();
        table.record_finished(name);
        if let Some(Hold::Held(verdict_tx) | Hold::Committing(verdict_tx)) =
            table.holds.remove(name)
        {
            // An entity that has stopped waiting reads the outcome from the store.
            let _is_delivered = verdict_tx.send(verdict).is_ok();
        }
    }

    /// Ends a hold whose entity has stopped waiting.
    pub(crate) fn forget(&self, name: &str) {
        let mut table = self.table();
        table.holds.remove(name);
        table.record_finished(name);
    }

    /// Acquires the right to commit a held entity's group on this node. It is granted only once.
    pub(crate) fn begin_commit(&self, name: &str) -> bool {
        let mut table = self.table();
        match table.holds.remove(name) {
            Some(Hold::Held(verdict_tx)) => {
                table.holds.insert(name.to_owned(), Hold::Committing(verdict_tx));
                true
            }
            Some(other @ (Hold::Requested | Hold::Committing(_))) => {
                table.holds.insert(name.to_owned(), other);
                false
            }
            None => false,
        }
    }
}

impl PendingHold<'_> {
    /// Registers the entity to receive the verdict. Returns `false` if the verdict has already
    /// arrived.
    pub(crate) fn hold(mut self, verdict_tx: oneshot::Sender<Verdict>) -> bool {
        let mut table = self.holds.table();
        let Some(hold) = table.holds.get_mut(self.name) else {
            let _is_delivered = verdict_tx.send(Verdict::GivenUp).is_ok();
            return false;
        };
        *hold = Hold::Held(verdict_tx);
        self.is_held = true;
        true
    }
}

impl Drop for PendingHold<'_> {
    fn drop(&mut self) {
        if !self.is_held {
            self.holds.forget(self.name);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_verdict_is_sent_once_and_a_name_is_used_once_once_1() {
        let holds = Holds::default();
        let (verdict_tx, mut heard) = oneshot::channel();
        assert!(holds.request_hold("a:1:1").unwrap().hold(verdict_tx));
        assert_eq!(holds.request_hold("a:1:1").err(), Some(SubmitError::OutcomeUnknown));
        assert!(holds.begin_commit("a:1:1"));
        assert!(!holds.begin_commit("a:1:1"), "a group commits once");
        holds.settle("a:1:1", Verdict::Committed);
        holds.settle("a:1:1", Verdict::GivenUp);
        assert_eq!(heard.try_recv(), Ok(Verdict::Committed));
        assert_eq!(holds.request_hold("a:1:1").err(), Some(SubmitError::OutcomeUnknown));
        assert_eq!(holds.len(), 0);
    }

    #[test]
    fn a_hold_aborted_before_it_starts_is_never_held() {
        let holds = Holds::default();
        let requested = holds.request_hold("a:1:1").unwrap();
        holds.settle("a:1:1", Verdict::GivenUp);
        let (verdict_tx, mut heard) = oneshot::channel();
        assert!(!requested.hold(verdict_tx));
        assert_eq!(heard.try_recv(), Ok(Verdict::GivenUp));
        // The verdict arrives before the request.
        holds.settle("a:1:2", Verdict::GivenUp);
        assert_eq!(holds.request_hold("a:1:2").err(), Some(SubmitError::OutcomeUnknown));
        drop(holds.request_hold("a:1:3").unwrap());
        assert!(!holds.begin_commit("a:1:3"));
        assert_eq!(holds.len(), 0);
    }

    #[test]
    fn active_and_finished_holds_are_bounded_lim_1() {
        let holds = Holds::default();
        let names: Vec<_> = (0..GROUP_HOLDS_MAX).map(|number| format!("a:1:{number}")).collect();
        let mut heard = Vec::new();
        for name in &names {
            let (verdict_tx, hears) = oneshot::channel();
            assert!(holds.request_hold(name).unwrap().hold(verdict_tx));
            heard.push(hears);
        }
        assert!(matches!(holds.request_hold("b").err(), Some(SubmitError::Overloaded { .. })));
        holds.forget(&names[0]);
        assert!(holds.request_hold("b").is_ok());
        for number in 0..3 * GROUP_HOLDS_REMEMBERED_MAX {
            holds.settle(&format!("c:{number}"), Verdict::GivenUp);
        }
        let table = holds.table();
        assert_eq!(table.over.len(), GROUP_HOLDS_REMEMBERED_MAX);
        assert_eq!(table.known_over.len(), GROUP_HOLDS_REMEMBERED_MAX);
        drop(table);
        let long = "x".repeat(GROUP_HOLD_NAME_BYTES_MAX + 1);
        assert!(matches!(holds.request_hold(&long).err(), Some(SubmitError::TooLarge { .. })));
    }
}
