//! The in-memory queue of committed outbox messages awaiting delivery, divided into lanes. It is
//! bounded (LIM-1) and may drop any message, because all of them are also stored. A sweep of the
//! store finds the dropped messages, and newer messages never overtake them (ORD-1).

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use schema_env::squeezed;
use tokio::sync::{Notify, mpsc};

use crate::commit::unit::OutboxSend;
use crate::limits::{OUTBOX_LANE_MAX, OUTBOX_LANES};

/// The handle through which the committer queues messages once their transaction is durable.
#[derive(Clone)]
pub(crate) struct OutboxQueue {
    lanes: Arc<Vec<Lane>>,
    overflowed: Arc<AtomicBool>,
    requested: Arc<Notify>,
}

/// One of the parallel delivery queues, and whether it has dropped any messages. If it has, new
/// messages are also left for the next store scan (sweep), so that they do not overtake the dropped
/// ones (ORD-1).
struct Lane {
    sender: mpsc::Sender<OutboxSend>,
    behind: Mutex<Behind>,
}

#[derive(Default)]
struct Behind {
    is_behind: bool,
    /// Incremented for each dropped message and each sweep request. The lane has caught up only if
    /// this does not change during a sweep.
    missed: u64,
}

impl Lane {
    fn behind(&self) -> MutexGuard<'_, Behind> {
        self.behind.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn fall_behind(&self) {
        let mut behind = self.behind();
        *behind = Behind { is_behind: true, missed: behind.missed + 1 };
    }

    /// Queues a new message, unless the lane has missed older messages or is full.
    fn try_enqueue(&self, send: OutboxSend) -> bool {
        let mut behind = self.behind();
        let is_taken = !behind.is_behind && self.sender.try_send(send).is_ok();
        if !is_taken {
            *behind = Behind { is_behind: true, missed: behind.missed + 1 };
        }
        is_taken
    }

    /// Records that a sweep, started when the counter was `missed`, queued everything it found.
    /// Returns whether the lane has caught up.
    fn caught_up(&self, missed: u64) -> bool {
        let mut behind = self.behind();
        behind.is_behind &= behind.missed != missed;
        !behind.is_behind
    }
}

/// The receivers of the lanes.
pub(crate) struct OutboxLanes(pub(crate) Vec<mpsc::Receiver<OutboxSend>>);

/// Creates the lanes and the handle that feeds them.
pub(crate) fn lanes() -> (OutboxQueue, OutboxLanes) {
    let (senders, receivers) = (0..OUTBOX_LANES)
        .map(|_| {
            let (sender, receiver) = mpsc::channel(squeezed("outbox-lane", OUTBOX_LANE_MAX, 16));
            (Lane { sender, behind: Mutex::default() }, receiver)
        })
        .unzip();
    let handle = OutboxQueue {
        lanes: Arc::new(senders),
        overflowed: Arc::new(AtomicBool::new(false)),
        requested: Arc::default(),
    };
    (handle, OutboxLanes(receivers))
}

impl OutboxQueue {
    /// Returns the number of messages queued in memory.
    pub(crate) fn waiting(&self) -> usize {
        self.lanes.iter().map(|lane| lane.sender.max_capacity() - lane.sender.capacity()).sum()
    }

    /// Requests a sweep of the store. Another node may have left messages there, and they must be
    /// delivered before any new ones.
    pub(crate) fn sweep(&self) {
        self.lanes.iter().for_each(Lane::fall_behind);
        self.sweep_soon();
    }

    /// Waits until a sweep is requested.
    pub(crate) async fn sweep_requested(&self) {
        self.requested.notified().await;
    }

    /// Returns whether a sweep is needed, and clears the flag.
    pub(crate) fn take_overflow(&self) -> bool {
        self.overflowed.swap(false, Ordering::AcqRel)
    }

    /// Records that some messages are only in the store.
    pub(crate) fn set_overflowed(&self) {
        self.overflowed.store(true, Ordering::Release);
    }

    fn sweep_soon(&self) {
        self.set_overflowed();
        self.requested.notify_one();
    }

    /// Queues a message. If the lane is full, the message is not lost, because a sweep finds it in
    /// the store.
    pub(crate) fn offer(&self, send: OutboxSend) {
        let is_taken = self.lanes[self.lane_of(&send)].try_enqueue(send);
        if !is_taken {
            self.set_overflowed();
        }
    }

    fn lane_of(&self, send: &OutboxSend) -> usize {
        let lanes = u64::try_from(self.lanes.len()).unwrap_or(1);
        usize::try_from(send.sender.hash() % lanes).unwrap_or(0)
    }
}

/// A scan of the store for messages that could not be queued in a lane.
pub(crate) struct Sweep<'a> {
    outbox: &'a OutboxQueue,
    /// The value of each lane's `missed` counter when the sweep started.
    missed: Vec<u64>,
    /// The lanes that filled up. Their remaining messages must wait for the next sweep to stay in
    /// order.
    full: Vec<bool>,
}

impl<'a> Sweep<'a> {
    /// Starts a sweep. Call this before reading the store, because messages missed after this point
    /// may not be found.
    pub(crate) fn new(outbox: &'a OutboxQueue) -> Self {
        let missed = outbox.lanes.iter().map(|lane| lane.behind().missed).collect();
        Self { outbox, missed, full: vec![false; outbox.lanes.len()] }
    }

    /// Queues a stored message. Messages from one sender arrive in sequence order.
    pub(crate) fn offer(&mut self, send: OutboxSend) {
        let lane = self.outbox.lane_of(&send);
        if !self.full[lane] {
            self.full[lane] |= self.outbox.lanes[lane].sender.try_send(send).is_err();
        }
    }

    /// Completes a sweep that found all stored messages. Lanes that have caught up accept new
    /// messages again.
    pub(crate) fn finish(self) {
        for ((lane, missed), is_full) in self.outbox.lanes.iter().zip(self.missed).zip(self.full) {
            if is_full {
                self.outbox.set_overflowed();
            } else if !lane.caught_up(missed) {
                self.outbox.sweep_soon();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use actors_store::keys;
    use bytes::Bytes;
    use schema_types::ids::{EntityId, EntityKind, TenantId};

    use super::*;
    use crate::rows::entity_ref;

    fn send(sequence: u64) -> OutboxSend {
        let sender = EntityId::new(TenantId::new("t"), EntityKind::Patient, "p");
        OutboxSend {
            key: keys::outbox(entity_ref(&sender), sequence),
            sender,
            record: Bytes::new(),
        }
    }

    fn taken(lanes: &mut OutboxLanes, outbox: &OutboxQueue) -> Vec<Bytes> {
        let lane = &mut lanes.0[outbox.lane_of(&send(0))];
        std::iter::from_fn(|| lane.try_recv().ok()).map(|send| send.key).collect()
    }

    fn sent(sequences: impl Iterator<Item = u64>) -> Vec<Bytes> {
        sequences.map(|sequence| send(sequence).key).collect()
    }

    #[test]
    fn new_messages_do_not_overtake_overflowed_ones_ord_1() {
        let (outbox, mut lanes) = lanes();
        let most = OUTBOX_LANE_MAX as u64;
        (0..=most).for_each(|sequence| outbox.offer(send(sequence)));
        assert_eq!(taken(&mut lanes, &outbox), sent(0..most));
        outbox.offer(send(most + 1));
        assert_eq!(taken(&mut lanes, &outbox), sent(0..0), "the one before is in the store only");
        let mut sweep = Sweep::new(&outbox);
        sweep.offer(send(most));
        outbox.offer(send(most + 2));
        sweep.offer(send(most + 1));
        sweep.finish();
        outbox.offer(send(most + 3));
        assert_eq!(taken(&mut lanes, &outbox), sent(most..most + 2), "not all of it was found");
        assert!(outbox.overflowed.load(Ordering::Acquire), "another scan is requested");
        let mut sweep = Sweep::new(&outbox);
        (most + 2..most + 4).for_each(|sequence| sweep.offer(send(sequence)));
        sweep.finish();
        outbox.offer(send(most + 4));
        assert_eq!(taken(&mut lanes, &outbox), sent(most + 2..most + 5));
    }

    #[test]
    fn a_sweep_leaves_no_gap_in_a_full_lane_ord_1() {
        let (outbox, mut lanes) = lanes();
        let most = OUTBOX_LANE_MAX as u64;
        outbox.sweep();
        let mut sweep = Sweep::new(&outbox);
        (0..=most).for_each(|sequence| sweep.offer(send(sequence)));
        assert_eq!(taken(&mut lanes, &outbox), sent(0..most));
        sweep.offer(send(most + 1));
        sweep.finish();
        outbox.offer(send(most + 2));
        assert_eq!(taken(&mut lanes, &outbox), sent(0..0));
    }

    #[test]
    fn messages_left_by_a_previous_owner_come_first_ord_1() {
        let (outbox, mut lanes) = lanes();
        outbox.sweep();
        outbox.offer(send(9));
        assert_eq!(taken(&mut lanes, &outbox), sent(0..0));
    }
}
