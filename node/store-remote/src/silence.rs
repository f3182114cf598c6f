//! Measures how long the peer has been silent. It counts local heartbeats instead of clock time, so
//! a pause of this process counts as a single heartbeat and is not mistaken for peer silence.

use crate::config::Liveness;

/// A heartbeat-based silence timer. The first heartbeat occurs immediately and is counted.
#[derive(Debug)]
pub(crate) struct SilenceTimer {
    liveness: Liveness,
    was_received: bool,
    silent_ms: u64,
}

impl SilenceTimer {
    pub(crate) fn new(liveness: Liveness) -> Self {
        Self { liveness, was_received: true, silent_ms: 0 }
    }

    /// Records that data was received, or that none could be because this side is not reading.
    pub(crate) fn record_activity(&mut self) {
        self.was_received = true;
    }

    /// Records a heartbeat, and returns whether the peer has been silent for too long.
    pub(crate) fn is_too_long(&mut self) -> bool {
        if self.was_received {
            self.was_received = false;
            self.silent_ms = 0;
        } else {
            self.silent_ms = self.silent_ms.saturating_add(self.liveness.heartbeat_ms.max(1));
        }
        self.silent_ms >= self.liveness.silence_ms_max
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_consecutive_heartbeats_without_data_count() {
        let mut silence = SilenceTimer::new(Liveness { heartbeat_ms: 500, silence_ms_max: 2_000 });
        for (step, (is_heard, expected)) in [
            (false, false),
            (false, false),
            (false, false),
            (false, false),
            (true, false),
            (false, false),
            (false, false),
            (false, false),
            (false, true),
        ]
        .into_iter()
        .enumerate()
        {
            if is_heard {
                silence.record_activity();
            }
            assert_eq!(silence.is_too_long(), expected, "step {step}");
        }
    }
}
