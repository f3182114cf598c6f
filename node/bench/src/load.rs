//! Load generation. In a closed loop, each caller sends its next request as soon as it has a
//! response. In an open loop, requests are scheduled at fixed times regardless of the node, and
//! latency is measured from the scheduled time, so that a stall is charged to every request that
//! waited behind it.

use std::future::Future;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use schema_env::Clock;

use crate::histogram::Observed;

/// The number of result recorders that the callers share. A histogram takes a few hundred
/// kilobytes, so one for each of thousands of callers would mainly measure the CPU caches.
const RECORDERS: usize = 16;

/// The results of a subset of the callers.
type SharedRecorder = Arc<Mutex<Observed>>;

/// A load-generating caller. It has at most one call in flight.
pub trait Caller: Send + 'static {
    /// Makes one call. Returns the number of operations in it, or the error code.
    fn call(&mut self) -> impl Future<Output = Result<u32, String>> + Send;
}

/// The arrival pattern of requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Pace {
    /// Closed loop: each caller sends its next request as soon as it has a response.
    Closed,
    /// Open loop: requests are sent at a fixed rate, regardless of the node's responses.
    Open {
        /// Requests per second.
        rate: u64,
    },
}

/// The duration of a measurement and of its warm-up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Span {
    /// The warm-up time, in microseconds.
    pub warm_up_micros: u64,
    /// The measured time, in microseconds.
    pub micros: u64,
}

/// The result of one load run.
#[derive(Debug)]
pub struct LoadResult<C, S> {
    /// The callers, for reuse.
    pub callers: Vec<C>,
    /// The latencies and errors observed during the measured time.
    pub observed: Observed,
    /// The actual measured time, in microseconds.
    pub micros: u64,
    /// The counter samples from the start and the end of the measured time.
    pub samples: (S, S),
}

/// Runs the callers and samples the counters before and after the measured time. A call is included
/// if it ends within that time.
pub async fn run<C: Caller, S>(
    callers: Vec<C>,
    clock: &Arc<dyn Clock>,
    pace: Pace,
    span: Span,
    sample: impl Fn() -> S,
) -> LoadResult<C, S> {
    let begin = clock.monotonic_micros();
    let from = begin + span.warm_up_micros;
    let schedule = Arc::new(Schedule {
        begin,
        from,
        until: from + span.micros,
        pace,
        next: AtomicU64::new(0),
    });
    let books: Vec<SharedRecorder> = (0..RECORDERS).map(|_| SharedRecorder::default()).collect();
    let tasks: Vec<_> = callers
        .into_iter()
        .zip(books.iter().cycle())
        .map(|(caller, book)| {
            tokio::spawn(drive(caller, Arc::clone(clock), Arc::clone(&schedule), Arc::clone(book)))
        })
        .collect();
    sleep_until(clock, from).await;
    let (started_at, before) = (clock.monotonic_micros(), sample());
    sleep_until(clock, schedule.until).await;
    let (ended_at, after) = (clock.monotonic_micros(), sample());
    let mut loaded = LoadResult {
        callers: Vec::new(),
        observed: Observed::default(),
        micros: ended_at.saturating_sub(started_at).max(1),
        samples: (before, after),
    };
    for task in tasks {
        match task.await {
            Ok(caller) => loaded.callers.push(caller),
            Err(_) => loaded.observed.failure("caller-failed"),
        }
    }
    for book in books {
        loaded.observed.merge(&book.lock().unwrap_or_else(PoisonError::into_inner));
    }
    loaded
}

async fn sleep_until(clock: &Arc<dyn Clock>, at: u64) {
    let now = clock.monotonic_micros();
    if at > now {
        tokio::time::sleep(Duration::from_micros(at - now)).await;
    }
}

/// The request schedule and the measured time window.
#[derive(Debug)]
struct Schedule {
    begin: u64,
    from: u64,
    until: u64,
    pace: Pace,
    next: AtomicU64,
}

impl Schedule {
    /// Returns the scheduled time of the next request for a caller that is free at `now`, or `None`
    /// at the end of the run.
    fn due(&self, now: u64) -> Option<u64> {
        let due = match self.pace {
            Pace::Closed => now,
            Pace::Open { rate } => {
                let number = self.next.fetch_add(1, Ordering::Relaxed);
                self.begin + number.saturating_mul(1_000_000) / rate.max(1)
            }
        };
        (due < self.until && now < self.until).then_some(due)
    }

    fn counts(&self, ended_at: u64) -> bool {
        (self.from..self.until).contains(&ended_at)
    }
}

async fn drive<C: Caller>(
    mut caller: C,
    clock: Arc<dyn Clock>,
    schedule: Arc<Schedule>,
    book: SharedRecorder,
) -> C {
    while let Some(due) = schedule.due(clock.monotonic_micros()) {
        if schedule.pace != Pace::Closed {
            sleep_until(&clock, due).await;
        }
        let made_at = clock.monotonic_micros();
        let result = caller.call().await;
        let ended_at = clock.monotonic_micros();
        if schedule.counts(ended_at) {
            let mut observed = book.lock().unwrap_or_else(PoisonError::into_inner);
            match result {
                Ok(operations) => {
                    let (due, made) = (due.min(ended_at), made_at.min(ended_at));
                    observed.success_of(operations, ended_at - due, ended_at - made);
                }
                Err(code) => observed.failure(&code),
            }
        }
    }
    caller
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    /// A clock that follows the paused test runtime.
    struct TestClock(Instant);

    impl Clock for TestClock {
        fn wall_unix_micros(&self) -> i64 {
            0
        }

        fn monotonic_micros(&self) -> u64 {
            u64::try_from(self.0.elapsed().as_micros()).unwrap()
        }
    }

    /// A caller that responds quickly, except that one call takes a tenth of a second and every
    /// hundredth call fails.
    struct Stalling {
        calls: u64,
    }

    impl Caller for Stalling {
        async fn call(&mut self) -> Result<u32, String> {
            self.calls += 1;
            let pause_ms = if self.calls == 500 { 100 } else { 1 };
            let pause = Duration::from_millis(pause_ms);
            assert!(tokio::time::timeout(pause, std::future::pending::<()>()).await.is_err());
            if self.calls.is_multiple_of(100) { Err("MED-1".to_owned()) } else { Ok(3) }
        }
    }

    async fn stalled(pace: Pace) -> LoadResult<Stalling, u64> {
        let clock: Arc<dyn Clock> = Arc::new(TestClock(Instant::now()));
        let span = Span { warm_up_micros: 200_000, micros: 1_000_000 };
        let sampled = Arc::clone(&clock);
        let sample = move || sampled.monotonic_micros();
        run(vec![Stalling { calls: 0 }], &clock, pace, span, sample).await
    }

    #[tokio::test(start_paused = true)]
    async fn an_open_loop_charges_a_stall_to_all_who_waited() {
        let closed = stalled(Pace::Closed).await.observed;
        assert!(closed.quantile(0.99) < 10_000, "one call was slow: {}", closed.quantile(0.99));
        // At 500 requests per second of 1 to 2 ms each, the stall delays fifty requests, each
        // slightly less than the one before.
        let open = stalled(Pace::Open { rate: 500 }).await.observed;
        assert!(open.quantile(0.5) < 10_000, "{}", open.quantile(0.5));
        assert!(open.quantile(0.95) > 50_000, "{}", open.quantile(0.95));
        assert!(open.longest() >= 98_000, "{}", open.longest());
    }

    #[tokio::test(start_paused = true)]
    async fn only_calls_that_end_within_the_span_are_counted() {
        let loaded = stalled(Pace::Open { rate: 500 }).await;
        let calls = loaded.callers[0].calls;
        assert!(calls >= 590, "the schedule is kept from the first request on: {calls}");
        let counted = loaded.observed.calls() + loaded.observed.failures();
        assert!((490..=510).contains(&counted), "{counted} of {calls}");
        assert_eq!(loaded.observed.operations, 3 * loaded.observed.calls());
        assert_eq!(loaded.observed.errors.keys().collect::<Vec<_>>(), ["MED-1"]);
        let (before, after) = loaded.samples;
        assert!(before >= 200_000 && after - before >= 1_000_000, "{before} {after}");
    }
}
