//! Admission control: limits the number of commands in flight on a node (LIM-1). Capacity is
//! reserved for alarms and interactive requests. Bulk work is limited to what the node can process
//! in a short time, so that admitted commands complete quickly.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use schema_env::Clock;
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;

use crate::commit::lifecycle::Lifecycle;
use crate::error::SubmitError;
use crate::limits::{
    ADMISSION_BULK_FLOOR, ADMISSION_INTERVAL_MS, ADMISSION_QUEUE_TARGET_MS, RETRY_AFTER_MS,
    RETRY_AFTER_MS_MAX,
};

/// The priority of a command. It determines which commands are rejected first when the node is
/// overloaded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub enum Urgency {
    /// Observations and imports, which the sender will retry.
    Bulk,
    /// ADT events, and interactive reads and writes.
    #[default]
    Routine,
    /// Alerts and responses to them.
    Alarm,
}

/// The state of admission control.
#[derive(Debug)]
pub(crate) struct Admission {
    most: usize,
    in_flight: AtomicUsize,
    /// The number of commands completed since startup.
    settled: AtomicU64,
    /// Bulk work is admitted only while fewer commands than this are in flight. The limit adapts to
    /// the throughput.
    bulk_most: AtomicUsize,
    /// The smoothed number of commands completed per second.
    rate: AtomicU64,
    emptied: Notify,
}

/// An admission permit for one command. It is released on drop.
#[derive(Debug)]
pub(crate) struct Permit(Arc<Admission>);

impl Drop for Permit {
    fn drop(&mut self) {
        self.0.settled.fetch_add(1, Ordering::Relaxed);
        if self.0.in_flight.fetch_sub(1, Ordering::AcqRel) == 1 {
            self.0.emptied.notify_waiters();
        }
    }
}

impl Admission {
    pub(crate) fn new(most: usize) -> Self {
        Self {
            most,
            in_flight: AtomicUsize::new(0),
            settled: AtomicU64::new(0),
            bulk_most: AtomicUsize::new(share(most, Urgency::Bulk)),
            rate: AtomicU64::new(0),
            emptied: Notify::new(),
        }
    }

    /// Returns the maximum number of commands in flight.
    pub(crate) const fn max_in_flight(&self) -> usize {
        self.most
    }

    /// Returns the number of commands in flight.
    pub(crate) fn in_flight(&self) -> usize {
        self.in_flight.load(Ordering::Acquire)
    }

    /// Returns the in-flight limit below which a command of this urgency is admitted.
    fn limit_for(&self, urgency: Urgency) -> usize {
        match urgency {
            Urgency::Bulk => self.bulk_most.load(Ordering::Acquire),
            Urgency::Routine | Urgency::Alarm => share(self.most, urgency),
        }
    }

    /// Checks whether a permit is available, without acquiring it. The error includes a retry
    /// delay.
    pub(crate) fn check_capacity(&self, urgency: Urgency) -> Result<(), SubmitError> {
        let in_flight = self.in_flight();
        if in_flight < self.limit_for(urgency) { Ok(()) } else { Err(self.overloaded(in_flight)) }
    }

    /// Acquires a permit, or returns an error with a retry delay.
    pub(crate) fn enter(self: &Arc<Self>, urgency: Urgency) -> Result<Permit, SubmitError> {
        let most = self.limit_for(urgency);
        let before = self.in_flight.fetch_add(1, Ordering::AcqRel);
        if before < most {
            return Ok(Permit(Arc::clone(self)));
        }
        self.in_flight.fetch_sub(1, Ordering::AcqRel);
        Err(self.overloaded(before))
    }

    fn overloaded(&self, in_flight: usize) -> SubmitError {
        let retry_after_ms = self.retry_after_ms(in_flight);
        SubmitError::Overloaded { what: "commands of the node", retry_after_ms }
    }

    /// Estimates the retry delay as the time needed to complete the commands in flight.
    fn retry_after_ms(&self, in_flight: usize) -> u64 {
        let rate = self.rate.load(Ordering::Relaxed).max(1);
        let in_flight = u64::try_from(in_flight).unwrap_or(u64::MAX);
        let wait_ms = in_flight.saturating_mul(1_000) / rate;
        wait_ms.clamp(RETRY_AFTER_MS, RETRY_AFTER_MS_MAX)
    }

    /// Adjusts the bulk limit to the throughput of the last `elapsed_ms`. By Little's law, this
    /// bounds the time from admission to response. An idle node keeps its last estimate. The limit
    /// never falls below a minimum, so that the node can discover that it can handle more.
    pub(crate) fn adapt(&self, settled_before: u64, elapsed_ms: u64) -> u64 {
        let settled = self.settled.load(Ordering::Relaxed);
        let is_busy = self.in_flight() >= self.bulk_most.load(Ordering::Acquire) / 2;
        let now = settled.saturating_sub(settled_before).saturating_mul(1_000) / elapsed_ms.max(1);
        let smooth = self.rate.load(Ordering::Relaxed);
        if is_busy || now > smooth {
            let rate = if smooth == 0 { now } else { (smooth.saturating_mul(3) + now) / 4 };
            self.rate.store(rate, Ordering::Relaxed);
            let fits = rate.saturating_mul(ADMISSION_QUEUE_TARGET_MS) / 1_000;
            let fits = usize::try_from(fits).unwrap_or(usize::MAX).max(ADMISSION_BULK_FLOOR);
            self.bulk_most.store(fits.min(share(self.most, Urgency::Bulk)), Ordering::Release);
        }
        settled
    }

    /// Waits until no command is in flight.
    pub(crate) async fn emptied(&self) {
        loop {
            let emptied = self.emptied.notified();
            if self.in_flight() == 0 {
                return;
            }
            emptied.await;
        }
    }
}

/// Returns the limit for an urgency class. The last eighth of the capacity is reserved for alarms,
/// and the eighth before it for routine work.
const fn share(most: usize, urgency: Urgency) -> usize {
    match urgency {
        Urgency::Bulk => most - most / 4,
        Urgency::Routine => most - most / 8,
        Urgency::Alarm => most,
    }
}

/// Periodically adjusts the bulk limit to the node's throughput, until shutdown.
pub(crate) async fn adapt_to_throughput(
    admission: Arc<Admission>,
    clock: Arc<dyn Clock>,
    lifecycle: Arc<Lifecycle>,
) {
    let mut settled = 0;
    let mut before = clock.monotonic_micros();
    while lifecycle.wait_ms(ADMISSION_INTERVAL_MS).await {
        let now = clock.monotonic_micros();
        settled = admission.adapt(settled, now.saturating_sub(before) / 1_000);
        before = now;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn alarms_are_admitted_when_bulk_and_routine_are_not_lim_1() {
        let admission = Arc::new(Admission::new(16));
        let mut held = Vec::new();
        for (urgency, most) in [(Urgency::Bulk, 12), (Urgency::Routine, 14), (Urgency::Alarm, 16)] {
            while let Ok(permit) = admission.enter(urgency) {
                held.push(permit);
            }
            assert_eq!(held.len(), most, "{urgency:?}");
            assert!(admission.check_capacity(urgency).is_err(), "{urgency:?}");
        }
        assert!(matches!(
            admission.enter(Urgency::Alarm),
            Err(SubmitError::Overloaded { retry_after_ms, .. }) if retry_after_ms > 0
        ));
        held.clear();
        assert_eq!(admission.check_capacity(Urgency::Bulk), Ok(()));
        assert_eq!(admission.in_flight(), 0);
    }

    #[test]
    fn the_bulk_limit_is_the_throughput_within_the_target_time() {
        let admission = Arc::new(Admission::new(16_384));
        let before = admission.adapt(0, 100);
        for _ in 0..400 {
            drop(admission.enter(Urgency::Bulk).unwrap());
        }
        // 400 commands in 100 ms is 4,000 per second, or 400 within the 100 ms target.
        let before = admission.adapt(before, 100);
        assert_eq!(admission.bulk_most.load(Ordering::Relaxed), ADMISSION_BULK_FLOOR.max(400));
        for _ in 0..10_000 {
            drop(admission.enter(Urgency::Bulk).unwrap());
        }
        let before = admission.adapt(before, 100);
        let risen = admission.bulk_most.load(Ordering::Relaxed);
        assert!(risen > ADMISSION_BULK_FLOOR, "{risen}");
        admission.adapt(before, 100);
        assert_eq!(admission.bulk_most.load(Ordering::Relaxed), risen, "an idle node keeps it");
    }
}
