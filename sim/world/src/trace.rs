//! The event trace: a hash that must be identical for two runs of the same seed, and optional
//! human-readable lines. Lines never contain message contents, only lengths and checksums.

use std::sync::{Mutex, PoisonError};

use serde::Serialize;

/// The number of events between checkpoints of the cumulative hash.
const MARK_EVENTS: u64 = 1_000;
/// Maximum number of lines retained. Later events only contribute to the hash.
pub const LINES_MAX: usize = 400_000;

/// One trace event.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Line {
    /// The time of the event, in simulated microseconds.
    pub at_micros: u64,
    /// The host, or `None` for an event of the world itself.
    pub host: Option<u8>,
    /// The kind of event, such as `boot`, `send` or `fault`.
    pub kind: &'static str,
    /// Details, consisting of numbers and names but no patient data.
    pub text: String,
}

#[derive(Debug, Default)]
struct TraceState {
    hash: u64,
    events: u64,
    marks: Vec<u64>,
    lines: Vec<Line>,
}

/// The trace of a run.
#[derive(Debug)]
pub struct Trace {
    keeps_lines: bool,
    kept: Mutex<TraceState>,
}

/// The summary of a run's trace.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct TraceSummary {
    /// Hash over all events in order.
    pub hash: u64,
    /// Number of events.
    pub events: u64,
    /// The hash after every thousand events, used to locate where two runs diverge.
    pub marks: Vec<u64>,
}

impl Trace {
    /// Creates an empty trace that either retains its lines or only hashes the events.
    #[must_use]
    pub fn new(keeps_lines: bool) -> Self {
        Self { keeps_lines, kept: Mutex::new(TraceState::default()) }
    }

    /// Returns whether lines are retained, so that callers can skip expensive formatting.
    #[must_use]
    pub const fn keeps_lines(&self) -> bool {
        self.keeps_lines
    }

    /// Records an event, identified by `numbers`. `text` is called only if lines are retained.
    pub fn note(
        &self,
        at_micros: u64,
        host: Option<u8>,
        kind: &'static str,
        numbers: &[u64],
        text: impl FnOnce() -> String,
    ) {
        let mut kept = self.kept.lock().unwrap_or_else(PoisonError::into_inner);
        let place = host.map_or(u64::MAX, u64::from);
        let mut hash = mix(kept.hash, at_micros);
        hash = mix(hash, place);
        hash = mix(hash, u64::from(crc32c::crc32c(kind.as_bytes())));
        hash = numbers.iter().fold(hash, |hash, number| mix(hash, *number));
        kept.hash = hash;
        kept.events += 1;
        if kept.events.is_multiple_of(MARK_EVENTS) {
            kept.marks.push(hash);
        }
        if self.keeps_lines && kept.lines.len() < LINES_MAX {
            kept.lines.push(Line { at_micros, host, kind, text: text() });
        }
    }

    /// Returns the summary of the events so far.
    #[must_use]
    pub fn summary(&self) -> TraceSummary {
        let kept = self.kept.lock().unwrap_or_else(PoisonError::into_inner);
        TraceSummary { hash: kept.hash, events: kept.events, marks: kept.marks.clone() }
    }

    /// Removes and returns the retained lines.
    #[must_use]
    pub fn take_lines(&self) -> Vec<Line> {
        std::mem::take(&mut self.kept.lock().unwrap_or_else(PoisonError::into_inner).lines)
    }
}

fn mix(hash: u64, number: u64) -> u64 {
    let mixed = (hash.rotate_left(5) ^ number).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    mixed ^ (mixed >> 29)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hash_depends_on_order_host_and_kind() {
        let hash = |events: &[(u64, Option<u8>, &'static str)]| {
            let trace = Trace::new(false);
            for (at, host, kind) in events {
                trace.note(*at, *host, kind, &[], String::new);
            }
            trace.summary().hash
        };
        let first = hash(&[(1, None, "boot"), (2, Some(1), "send")]);
        assert_eq!(first, hash(&[(1, None, "boot"), (2, Some(1), "send")]));
        assert_ne!(first, hash(&[(2, Some(1), "send"), (1, None, "boot")]));
        assert_ne!(first, hash(&[(1, None, "boot"), (2, Some(2), "send")]));
        assert_ne!(first, hash(&[(1, None, "halt"), (2, Some(1), "send")]));
    }
}
