//! Preserves the arrival order of commands from one source to one entity (ORD-1), even while the
//! entity's shard moves and each command is retried until it reaches an owner. A command that is
//! not yet in a mailbox blocks later commands. A command in a local actor's mailbox does not,
//! because the actor processes its mailbox in order. A command returned from a mailbox is retried
//! only if no later command has taken effect in the meantime.
//!
//! Used only by nodes that forward commands. A standalone node rejects commands for shards that it
//! does not serve.

use std::collections::{BTreeMap, VecDeque};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use schema_types::ids::{EntityId, SourceId};
use tokio::sync::Notify;

use crate::error::SubmitError;
use crate::limits::{ORDER_QUEUE_MAX, ORDER_TABLES, RETRY_AFTER_MS};

/// The destination of a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CommandDestination {
    /// The mailbox of a local actor.
    Here,
    /// Another node.
    There,
}

struct QueuedCommand {
    number: u64,
    /// Whether the command is in a local mailbox.
    is_handed: bool,
    turn: Option<Arc<Notify>>,
}

/// The unfinished commands from one source to one entity, oldest first.
#[derive(Default)]
struct CommandQueue {
    waiting: VecDeque<QueuedCommand>,
    next: u64,
    /// The number of the latest command that may have taken effect on this node.
    newest_effect: Option<u64>,
}

impl CommandQueue {
    /// Wakes the first command that is not in a mailbox. No other command can have been unblocked.
    fn wake(&self) {
        let first = self.waiting.iter().find(|one| !one.is_handed);
        if let Some(turn) = first.and_then(|one| one.turn.as_ref()) {
            turn.notify_one();
        }
    }

    fn find(&mut self, number: u64) -> Option<&mut QueuedCommand> {
        self.waiting.iter_mut().find(|one| one.number == number)
    }
}

type Table = BTreeMap<u64, CommandQueue>;

/// All command queues of a node. If two queues have the same hash, the only effect is that their
/// commands wait for each other.
pub(crate) struct Order {
    tables: Vec<Mutex<Table>>,
}

impl Default for Order {
    fn default() -> Self {
        Self { tables: (0..ORDER_TABLES).map(|_| Mutex::default()).collect() }
    }
}

impl Order {
    fn table(&self, key: u64) -> MutexGuard<'_, Table> {
        let count = u64::try_from(self.tables.len()).unwrap_or(1);
        let place = usize::try_from(key % count).unwrap_or(0);
        // Poisoning can be ignored, because a table is consistent between statements.
        self.tables[place].lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Queues a command behind the unfinished commands from the same source to the same entity. A
    /// command without effects (`once` is false) is queued only if there are unfinished commands
    /// ahead of it.
    ///
    /// # Errors
    /// Returns [`SubmitError::Overloaded`] if the queue is full (LIM-1).
    pub(crate) fn enter(
        self: &Arc<Self>,
        source: &SourceId,
        entity: &EntityId,
        once: bool,
    ) -> Result<Option<Ticket>, SubmitError> {
        let mut hasher = DefaultHasher::new();
        source.as_str().hash(&mut hasher);
        hasher.write_u64(entity.hash());
        let key = hasher.finish();
        let mut table = self.table(key);
        if !once && !table.contains_key(&key) {
            return Ok(None);
        }
        let line = table.entry(key).or_default();
        if line.waiting.len() >= ORDER_QUEUE_MAX {
            let what = "commands of one source to one entity";
            return Err(SubmitError::Overloaded { what, retry_after_ms: RETRY_AFTER_MS });
        }
        let number = line.next;
        line.next += 1;
        line.waiting.push_back(QueuedCommand { number, is_handed: false, turn: None });
        drop(table);
        Ok(Some(Ticket { order: Arc::clone(self), key, number }))
    }
}

/// A command's position in its queue. It is dropped when the command finishes.
pub(crate) struct Ticket {
    order: Arc<Order>,
    key: u64,
    number: u64,
}

impl Ticket {
    /// Returns `Ok` if the command may proceed. Otherwise returns a notifier that signals when to
    /// check again.
    pub(crate) fn turn(&self, way: CommandDestination) -> Result<(), Arc<Notify>> {
        let mut table = self.order.table(self.key);
        let Some(line) = table.get_mut(&self.key) else { return Ok(()) };
        let mut ahead = line.waiting.iter().take_while(|one| one.number != self.number);
        let is_next = match way {
            // A command in a mailbox may be returned if the shard is lost, so a command is
            // forwarded only after all earlier commands have finished.
            CommandDestination::There => ahead.next().is_none(),
            CommandDestination::Here => ahead.all(|one| one.is_handed),
        };
        // Later commands may have entered the mailbox before this command was returned from it.
        // This command must wait for their outcome.
        let mut behind = line.waiting.iter().filter(|one| one.number > self.number);
        let may_go = is_next && !behind.any(|one| one.is_handed);
        match line.find(self.number) {
            Some(own) if !may_go => Err(Arc::clone(own.turn.get_or_insert_default())),
            Some(_) | None => Ok(()),
        }
    }

    /// Records that the command may have taken effect on this node.
    pub(crate) fn record_effect(&self) {
        let mut table = self.order.table(self.key);
        if let Some(line) = table.get_mut(&self.key) {
            line.newest_effect = line.newest_effect.max(Some(self.number));
        }
    }

    /// Returns whether a later command may have taken effect, in which case a retry would be out of
    /// order.
    pub(crate) fn is_overtaken(&self) -> bool {
        let table = self.order.table(self.key);
        let newest = table.get(&self.key).and_then(|line| line.newest_effect);
        newest > Some(self.number)
    }

    /// Records that the command has entered a mailbox or has been returned from one.
    pub(crate) fn set_in_mailbox(&self, is_handed: bool) {
        let mut table = self.order.table(self.key);
        let Some(line) = table.get_mut(&self.key) else { return };
        if let Some(own) = line.find(self.number) {
            own.is_handed = is_handed;
        }
        line.wake();
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        let mut table = self.order.table(self.key);
        let Some(line) = table.get_mut(&self.key) else { return };
        line.waiting.retain(|one| one.number != self.number);
        if line.waiting.is_empty() {
            table.remove(&self.key);
        } else {
            line.wake();
        }
    }
}

#[cfg(test)]
mod tests {
    use schema_types::ids::{EntityKind, TenantId};

    use super::*;

    fn names() -> (SourceId, EntityId) {
        (SourceId::new("s"), EntityId::new(TenantId::new("t"), EntityKind::Patient, "p"))
    }

    #[test]
    fn commands_in_a_mailbox_do_not_block_local_commands_ord_1() {
        let (order, (source, entity)) = (Arc::new(Order::default()), names());
        let enter = |once| order.enter(&source, &entity, once).unwrap();
        assert!(enter(false).is_none(), "a lone read does not wait");
        let (first, second, read) = (enter(true).unwrap(), enter(true).unwrap(), enter(false));
        assert!(
            first.turn(CommandDestination::There).is_ok()
                && first.turn(CommandDestination::Here).is_ok()
        );
        assert!(second.turn(CommandDestination::Here).is_err());
        first.set_in_mailbox(true);
        assert!(second.turn(CommandDestination::Here).is_ok());
        assert!(
            second.turn(CommandDestination::There).is_err(),
            "the first command may be resubmitted"
        );
        assert!(read.as_ref().unwrap().turn(CommandDestination::Here).is_err());
        first.set_in_mailbox(false);
        assert!(second.turn(CommandDestination::Here).is_err());
        drop(first);
        assert!(second.turn(CommandDestination::There).is_ok());
        drop((second, read));
        assert!(order.tables.iter().all(|table| table.lock().unwrap().is_empty()));
    }

    #[test]
    fn a_returned_command_waits_for_later_ones_and_detects_effects_ord_1() {
        let (order, (source, entity)) = (Arc::new(Order::default()), names());
        let enter = || order.enter(&source, &entity, true).unwrap().unwrap();
        let (first, second, third) = (enter(), enter(), enter());
        for one in [&first, &second, &third] {
            one.set_in_mailbox(true);
        }
        first.set_in_mailbox(false);
        assert!(first.turn(CommandDestination::Here).is_err(), "two are still in the mailbox");
        second.set_in_mailbox(false);
        assert!(first.turn(CommandDestination::Here).is_err() && !first.is_overtaken());
        third.record_effect();
        drop(third);
        assert!(
            first.turn(CommandDestination::Here).is_ok()
                && first.is_overtaken()
                && second.is_overtaken()
        );
        assert!(!enter().is_overtaken());
    }

    #[test]
    fn a_command_queue_is_bounded_lim_1() {
        let (order, (source, entity)) = (Arc::new(Order::default()), names());
        let enter = || order.enter(&source, &entity, true);
        let full: Vec<_> = (0..ORDER_QUEUE_MAX).map(|_| enter().unwrap()).collect();
        assert!(matches!(enter(), Err(SubmitError::Overloaded { retry_after_ms: 1.., .. })));
        drop(full);
        assert!(enter().is_ok());
    }
}
