//! Tracks batch sequence numbers: which batches are missing, and whether a batch is new, late or a
//! duplicate (DEV-2). This module does not decide what happens to a batch's observations.

use schema_types::device::SampleSummary;

use crate::command::BatchOrder;
use crate::limits::{GAPS_MAX, REPEAT_MICROS_MAX};
use crate::state::State;

/// Classifies a batch by sequence number, and returns how many sequence numbers were skipped
/// immediately before it.
#[must_use]
pub fn classify_batch(state: &State, summary: &SampleSummary) -> (BatchOrder, u64) {
    let (Some(sequence), Some(last)) = (summary.sequence, state.last_sequence) else {
        return (BatchOrder::Next, 0);
    };
    if sequence > last {
        return (BatchOrder::Next, sequence - last - 1);
    }
    if contains(&state.gaps, sequence) {
        return (BatchOrder::FilledGap, 0);
    }
    // A duplicate contains samples taken shortly before the last arrival. If a live batch reuses an
    // old sequence number for newer samples, the device restarted its counter. If the samples are
    // much older, its clock was reset as well.
    let taken_at = summary.device_time.plus_micros(state.clock_offset_micros.saturating_neg());
    let is_anew = state.last_received_at.is_none_or(|received_at| {
        taken_at > received_at || received_at.micros_since(taken_at) > REPEAT_MICROS_MAX
    });
    if is_anew && !summary.stored_and_forwarded {
        return (BatchOrder::Restarted, 0);
    }
    (BatchOrder::Repeated, 0)
}

/// Records a batch that is not late. Opens a gap if sequence numbers were skipped, or clears all
/// gaps if the device restarted its counter.
pub(crate) fn advance(state: &mut State, sequence: u64) {
    match state.last_sequence {
        Some(last) if sequence <= last => state.gaps.clear(),
        Some(last) if sequence > last + 1 => {
            state.gaps.push((last + 1, sequence - 1));
            drop_oldest_gaps(&mut state.gaps);
        }
        Some(_) | None => {}
    }
    state.last_sequence = Some(sequence);
}

/// Removes a sequence number from the gaps. Does nothing if no gap contains it.
pub(crate) fn fill(gaps: &mut Vec<(u64, u64)>, sequence: u64) {
    let Some(index) = gaps.iter().position(|gap| is_within(*gap, sequence)) else { return };
    let (first, last) = gaps.remove(index);
    if sequence < last {
        gaps.insert(index, (sequence + 1, last));
    }
    if first < sequence {
        gaps.insert(index, (first, sequence - 1));
    }
    drop_oldest_gaps(gaps);
}

/// Returns whether the gaps are ascending, disjoint and below the latest sequence number.
pub(crate) fn are_ordered(gaps: &[(u64, u64)], last_sequence: Option<u64>) -> bool {
    let are_ranges = gaps.iter().all(|(first, last)| first <= last);
    let are_apart = gaps.windows(2).all(|pair| matches!(pair, [one, next] if one.1 < next.0));
    let newest = gaps.last().map(|gap| gap.1);
    are_ranges && are_apart && newest.is_none_or(|end| last_sequence.is_some_and(|last| end < last))
}

fn contains(gaps: &[(u64, u64)], sequence: u64) -> bool {
    gaps.iter().any(|gap| is_within(*gap, sequence))
}

const fn is_within((first, last): (u64, u64), sequence: u64) -> bool {
    first <= sequence && sequence <= last
}

fn drop_oldest_gaps(gaps: &mut Vec<(u64, u64)>) {
    let excess = gaps.len().saturating_sub(GAPS_MAX);
    gaps.drain(..excess);
}
