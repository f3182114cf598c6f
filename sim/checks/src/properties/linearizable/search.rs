//! The linearizability search. Calls and returns form a time-ordered linked list, and a call may be
//! linearized next if no return precedes it. Each set of linearized calls, together with its
//! resulting state, is memoised so that it is never explored twice. A call without a return may be
//! linearized at any point after its invocation, or not at all.

use std::collections::BTreeSet;

use crate::history::Micros;
use crate::limits::{LINEARIZABLE_COMMANDS_MAX, LINEARIZABLE_STEPS_MAX};

/// The sequential model that calls operate on.
pub(super) trait Model: Clone + Ord {
    /// A call with its response.
    type Call;

    /// Returns the state after the call, or `None` if its response is impossible in this state.
    fn step(&self, call: &Self::Call) -> Option<Self>;
}

/// A call with its invocation and return times.
#[derive(Debug, Clone)]
pub(super) struct Timed<C> {
    pub(super) call: C,
    pub(super) invoked_at: Micros,
    /// `None` if the call may have taken effect at any time after its invocation, or not at all.
    pub(super) returned_at: Option<Micros>,
}

/// The result of the search.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SearchVerdict {
    /// A valid order exists.
    Linearizable,
    /// No valid order exists. `longest` is the number of completed calls in the longest order
    /// tried.
    Violated { longest: usize },
    /// The search exceeded its step limit.
    GaveUp,
}

const WORDS: usize = LINEARIZABLE_COMMANDS_MAX.div_ceil(64);

/// The set of calls linearized so far.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
struct CallSet([u64; WORDS]);

impl CallSet {
    fn toggle(&mut self, call: usize) {
        if let Some(word) = self.0.get_mut(call / 64) {
            *word ^= 1 << (call % 64);
        }
    }
}

/// An index into the list. Index 0 is the head.
type ListIndex = usize;

#[derive(Debug, Clone, Copy)]
struct CallEntry {
    call: usize,
    /// The index of the call's return. `None` if this entry is itself a return, and the head if the
    /// call never returned.
    returns_at: Option<ListIndex>,
    before: ListIndex,
    after: ListIndex,
}

/// Calls and returns in time order, as a circular list with a head entry.
struct CallOrder(Vec<CallEntry>);

const HEAD: ListIndex = 0;

impl CallOrder {
    /// Builds the list. At equal times, calls precede returns, because the operations may overlap.
    fn of<C>(calls: &[Timed<C>]) -> Self {
        let mut moments: Vec<(Micros, bool, usize)> = Vec::with_capacity(calls.len() * 2);
        for (number, call) in calls.iter().enumerate() {
            moments.push((call.invoked_at, false, number));
            moments.extend(call.returned_at.map(|at| (at.max(call.invoked_at), true, number)));
        }
        moments.sort_unstable();
        let head =
            CallEntry { call: usize::MAX, returns_at: None, before: moments.len(), after: 1 };
        let mut entries = vec![head];
        let mut called_at = vec![HEAD; calls.len()];
        for (place, (_, is_return, call)) in (1..).zip(&moments) {
            let returns_at = (!is_return).then_some(HEAD);
            let after = if place == moments.len() { HEAD } else { place + 1 };
            entries.push(CallEntry { call: *call, returns_at, before: place - 1, after });
            if *is_return {
                entries[called_at[*call]].returns_at = Some(place);
            } else {
                called_at[*call] = place;
            }
        }
        entries[HEAD].after = if moments.is_empty() { HEAD } else { 1 };
        Self(entries)
    }

    fn first(&self) -> ListIndex {
        self.0[HEAD].after
    }

    fn unlink_entry(&mut self, place: ListIndex) {
        let CallEntry { before, after, .. } = self.0[place];
        self.0[before].after = after;
        self.0[after].before = before;
    }

    /// Undoes [`Self::unlink_entry`]. Entries must be restored in reverse order of removal.
    fn relink_entry(&mut self, place: ListIndex) {
        let CallEntry { before, after, .. } = self.0[place];
        self.0[before].after = place;
        self.0[after].before = place;
    }

    fn lift(&mut self, place: ListIndex) {
        self.unlink_entry(place);
        if let Some(returns) = self.0[place].returns_at.filter(|returns| *returns != HEAD) {
            self.unlink_entry(returns);
        }
    }

    fn unlift(&mut self, place: ListIndex) {
        if let Some(returns) = self.0[place].returns_at.filter(|returns| *returns != HEAD) {
            self.relink_entry(returns);
        }
        self.relink_entry(place);
    }
}

/// Searches for an order that explains the response of every completed call. Supports at most
/// [`LINEARIZABLE_COMMANDS_MAX`] calls.
pub(super) fn search<M: Model>(initial: M, calls: &[Timed<M::Call>]) -> SearchVerdict {
    let is_answered = |call: usize| calls[call].returned_at.is_some();
    let answered = calls.iter().filter(|call| call.returned_at.is_some()).count();
    let mut line = CallOrder::of(calls);
    let mut tried: BTreeSet<(CallSet, M)> = BTreeSet::new();
    let (mut state, mut put) = (initial, CallSet::default());
    let mut stack: Vec<(ListIndex, M)> = Vec::new();
    let (mut settled, mut longest) = (0, 0);
    let mut place = line.first();
    for _ in 0..LINEARIZABLE_STEPS_MAX {
        if settled == answered {
            return SearchVerdict::Linearizable;
        }
        let entry = line.0[place];
        if entry.returns_at.is_some() {
            let next = state.step(&calls[entry.call].call);
            let mut with = put;
            with.toggle(entry.call);
            if let Some(next) = next.filter(|next| tried.insert((with, next.clone()))) {
                stack.push((place, std::mem::replace(&mut state, next)));
                put = with;
                settled += usize::from(is_answered(entry.call));
                longest = longest.max(settled);
                line.lift(place);
                place = line.first();
            } else {
                place = entry.after;
            }
            continue;
        }
        // Reached the return of a call that is not yet linearized, or the end of the list, so
        // backtrack.
        let Some((last, before)) = stack.pop() else { return SearchVerdict::Violated { longest } };
        let entry = line.0[last];
        state = before;
        put.toggle(entry.call);
        settled -= usize::from(is_answered(entry.call));
        line.unlift(last);
        place = entry.after;
    }
    SearchVerdict::GaveUp
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// A register with unique writes.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
    struct Register(u64);

    #[derive(Debug, Clone, Copy)]
    enum Ask {
        Write(u64),
        Read(u64),
    }

    impl Model for Register {
        type Call = Ask;

        fn step(&self, call: &Ask) -> Option<Self> {
            match *call {
                Ask::Write(value) => Some(Self(value)),
                Ask::Read(value) => (value == self.0).then_some(*self),
            }
        }
    }

    fn timed(call: Ask, invoked_at: u64, returned_at: Option<u64>) -> Timed<Ask> {
        Timed { call, invoked_at, returned_at }
    }

    fn is_right(calls: &[Timed<Ask>]) -> bool {
        search(Register(0), calls) == SearchVerdict::Linearizable
    }

    /// Checks by brute force, trying every order that respects real time.
    fn is_linearizable_brute_force(state: Register, calls: &[Timed<Ask>]) -> bool {
        if calls.iter().all(|call| call.returned_at.is_none()) {
            return true;
        }
        let first_return = calls.iter().filter_map(|call| call.returned_at).min();
        (0..calls.len()).any(|next| {
            let mut rest = calls.to_vec();
            let call = rest.remove(next);
            first_return.is_none_or(|at| call.invoked_at <= at)
                && state
                    .step(&call.call)
                    .is_some_and(|state| is_linearizable_brute_force(state, &rest))
        })
    }

    #[test]
    fn known_histories() {
        use Ask::{Read, Write};
        let cases: [(&str, Vec<Timed<Ask>>, bool); 6] = [
            ("nothing", vec![], true),
            ("stale", vec![timed(Write(1), 0, Some(1)), timed(Read(0), 2, Some(3))], false),
            ("overlap", vec![timed(Write(1), 0, Some(3)), timed(Read(0), 1, Some(2))], true),
            ("unknown, seen", vec![timed(Write(1), 0, None), timed(Read(1), 5, Some(6))], true),
            ("unknown, not seen", vec![timed(Write(1), 0, None), timed(Read(0), 5, Some(6))], true),
            (
                "seen and gone",
                vec![
                    timed(Write(1), 0, None),
                    timed(Read(1), 5, Some(6)),
                    timed(Read(0), 7, Some(8)),
                ],
                false,
            ),
        ];
        for (name, calls, expected) in cases {
            assert_eq!(is_right(&calls), expected, "{name}");
            assert_eq!(is_linearizable_brute_force(Register(0), &calls), expected, "{name}");
        }
    }

    #[test]
    fn search_finishes_with_many_overlapping_calls() {
        let mut calls = Vec::new();
        for number in 0..100_u64 {
            calls.push(timed(Ask::Write(number + 1), number * 10, Some(number * 10 + 35)));
            calls.push(timed(Ask::Read(number + 1), number * 10 + 30, Some(number * 10 + 36)));
        }
        assert_ne!(search(Register(0), &calls), SearchVerdict::GaveUp);
    }

    proptest! {
        #[test]
        fn agrees_with_trying_every_order(
            drawn in proptest::collection::vec(
                (0..3_u64, any::<bool>(), 0..12_u64, 0..6_u64, 0..5_u8),
                0..7,
            )
        ) {
            let calls: Vec<Timed<Ask>> = drawn
                .into_iter()
                .map(|(value, is_read, at, lasts, fate)| {
                    let call = if is_read { Ask::Read(value) } else { Ask::Write(value) };
                    timed(call, at, (fate > 0 || is_read).then_some(at + lasts))
                })
                .collect();
            prop_assert_eq!(is_right(&calls), is_linearizable_brute_force(Register(0), &calls));
        }
    }
}
