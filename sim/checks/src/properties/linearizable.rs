//! Each patient's history is linearizable (OWN-1, ACK-1). Uses the search of Wing and Gong
//! (JPDC 1993) with Lowe's memoisation. Each patient is checked separately, because linearizability
//! is a local property (Herlihy and Wing 1990). The model consists of a version and the latest
//! value of each measure.

mod record;
mod search;

use std::collections::{BTreeMap, BTreeSet};

use record::{LatestRanks, RecordCall, RecordModel, ReportedValues, TimedValue};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind, ObservationId};
use schema_types::measure::Measure;
use schema_types::time::Timestamp;
use search::{SearchVerdict, Timed, search};

use crate::evidence::Evidence;
use crate::findings::{Findings, PropertyFindings};
use crate::history::{
    Certainty, CommandAttempts, Micros, OperationKind, Outcome, ReportedValue, commands,
};
use crate::limits::LINEARIZABLE_COMMANDS_MAX;
use crate::oracle::value_order::ValueOrder;

/// The property's name.
pub const NAME: &str = "linearizable";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "OWN-1";

/// Checks the property.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    let commands = commands(&evidence.history);
    let mut patients: BTreeMap<&EntityId, Vec<&CommandAttempts<'_>>> = BTreeMap::new();
    for (key, command) in &commands {
        if key.entity.kind() == EntityKind::Patient {
            patients.entry(key.entity).or_default().push(command);
        }
    }
    for (patient, commands) in patients {
        let places = ValueOrder::of(&evidence.durable, patient);
        let mut modelled = modelled_measures(&commands);
        modelled.retain(|measure| !places.is_order_ambiguous(*measure));
        let reported = ReportedValues::of(reported_values(&commands, &places));
        let known = RecordKnowledge { modelled: &modelled, reported: &reported, places: &places };
        let calls: Vec<Timed<RecordCall>> =
            commands.iter().flat_map(|command| calls_of(command, known)).collect();
        if calls.len() > LINEARIZABLE_COMMANDS_MAX {
            judge.skip("a patient has too many commands to search");
            continue;
        }
        match search(RecordModel::default(), &calls) {
            SearchVerdict::Linearizable => {}
            SearchVerdict::Violated { longest } => {
                let total = calls.iter().filter(|call| call.returned_at.is_some()).count();
                let detail = format!(
                    "{patient:?}: no order explains what clients saw; at most {longest} of {total}"
                );
                judge.violate(INVARIANT, None, detail);
            }
            SearchVerdict::GaveUp => judge.skip("the search of a patient took too long"),
        }
    }
    judge.done()
}

/// Returns the measures for which every value read was reported by a client in the history. Devices
/// and merged records write other values, at times that the history does not record.
fn modelled_measures(commands: &[&CommandAttempts<'_>]) -> BTreeSet<Measure> {
    let mut reported: BTreeSet<(Measure, &ObservationId)> = BTreeSet::new();
    for command in commands {
        if let Some(OperationKind::Observe(observed)) = command.kind() {
            reported.extend(observed.iter().map(|one| (one.measure, &one.observation)));
        }
    }
    let mut modelled: BTreeSet<Measure> = reported.iter().map(|(measure, _)| *measure).collect();
    let replies = commands.iter().flat_map(|command| &command.attempts);
    for seen in replies.filter_map(|attempt| attempt.reply()?.seen.as_ref()) {
        for (measure, (_, observation)) in &seen.newest {
            if !reported.contains(&(*measure, observation)) {
                modelled.remove(measure);
            }
        }
    }
    modelled
}

/// Returns every value that clients reported.
fn reported_values<'a>(
    commands: &[&CommandAttempts<'a>],
    places: &ValueOrder<'_>,
) -> impl Iterator<Item = (Measure, TimedValue<'a>)> {
    let observed = commands.iter().filter_map(|command| match command.kind() {
        Some(OperationKind::Observe(observed)) => Some(observed),
        _ => None,
    });
    observed.flatten().map(|one| reported_value(one, places))
}

fn reported_value<'a>(
    one: &'a ReportedValue,
    places: &ValueOrder<'_>,
) -> (Measure, TimedValue<'a>) {
    let place = places.reported_position(&one.observation, one.effective_at);
    (one.measure, (place, &one.observation))
}

/// The modelled measures, their reported values, and the order of those values in the record.
#[derive(Clone, Copy)]
struct RecordKnowledge<'a> {
    modelled: &'a BTreeSet<Measure>,
    reported: &'a ReportedValues<'a>,
    places: &'a ValueOrder<'a>,
}

/// Converts a command to model calls: one call for a write, and one per attempt for a read.
fn calls_of(command: &CommandAttempts<'_>, known: RecordKnowledge<'_>) -> Vec<Timed<RecordCall>> {
    let RecordKnowledge { modelled, reported, places } = known;
    if !command.is_change() {
        let reads = command.attempts.iter().filter_map(|attempt| {
            let requested = read_of(&attempt.outcome, known)?;
            Some(timed(requested, attempt.invoked_at, attempt.completed_at))
        });
        return reads.collect();
    }
    if command.certainty() == Certainty::Refused {
        return Vec::new();
    }
    let version = command.version();
    let requested = match command.kind() {
        Some(OperationKind::Observe(observed)) => {
            let observed = observed.iter().filter(|one| modelled.contains(&one.measure));
            let values = observed.map(|one| reported_value(one, places));
            RecordCall::Observe { version, newest: reported.newest(values) }
        }
        Some(
            OperationKind::Move { .. }
            | OperationKind::Part { .. }
            | OperationKind::Change
            | OperationKind::Read,
        )
        | None => RecordCall::Change { version },
    };
    vec![timed(requested, command.invoked_at(), command.acknowledged_at())]
}

/// Converts the outcome of a read to a model call. An unknown patient counts as a patient with no
/// values.
fn read_of(outcome: &Outcome, known: RecordKnowledge<'_>) -> Option<RecordCall> {
    let RecordKnowledge { modelled, reported, places } = known;
    match outcome {
        Outcome::Done(reply) => {
            let newest = reply.seen.as_ref().map(|seen| {
                let seen = seen.newest.iter().filter(|(measure, _)| modelled.contains(measure));
                let place = |at: &Timestamp, id| places.returned_position(id, *at);
                reported.newest(seen.map(|(measure, (at, id))| (*measure, (place(at, id), id))))
            });
            Some(RecordCall::Read { version: reply.version, newest })
        }
        Outcome::Refused { code: ErrorCode::PatientUnknown, is_judged: true } => {
            Some(RecordCall::Read { version: None, newest: Some(LatestRanks::default()) })
        }
        Outcome::Refused { .. } | Outcome::Unknown => None,
    }
}

const fn timed(
    requested: RecordCall,
    invoked_at: Micros,
    returned_at: Option<Micros>,
) -> Timed<RecordCall> {
    Timed { call: requested, invoked_at, returned_at }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{assert_no_violations, expect_violation, valid_run};

    #[test]
    fn a_stale_read_is_found() {
        let mut run = valid_run();
        assert_no_violations(check(&run));
        let read = run.history.iter_mut().rfind(|one| {
            one.reply().is_some_and(|reply| {
                reply.seen.as_ref().is_some_and(|seen| !seen.newest.is_empty())
            })
        });
        let Outcome::Done(reply) = &mut read.unwrap().outcome else { panic!("a read was done") };
        reply.seen.as_mut().unwrap().newest.clear();
        expect_violation(&check(&run), INVARIANT, "no order explains");
    }

    #[test]
    fn a_patient_who_is_suddenly_unknown_is_found() {
        let mut run = valid_run();
        let read = run.history.iter_mut().rfind(|one| {
            one.reply().is_some_and(|reply| {
                reply.seen.as_ref().is_some_and(|seen| !seen.newest.is_empty())
            })
        });
        read.unwrap().outcome =
            Outcome::Refused { code: ErrorCode::PatientUnknown, is_judged: true };
        expect_violation(&check(&run), INVARIANT, "no order explains");
    }

    #[test]
    fn a_version_that_goes_back_is_found() {
        let mut run = valid_run();
        let read = run.history.iter_mut().rfind(|one| !one.is_change()).unwrap();
        let Outcome::Done(reply) = &mut read.outcome else { panic!("a read was done") };
        reply.version = Some(0);
        expect_violation(&check(&run), INVARIANT, "no order explains");
    }

    #[test]
    fn too_many_commands_are_reported() {
        let mut run = valid_run();
        let template = run.history[0].clone();
        for number in 0..=LINEARIZABLE_COMMANDS_MAX {
            let mut one = template.clone();
            one.command_id = schema_types::ids::CommandId::new(format!("more-{number}"));
            one.outcome = Outcome::Unknown;
            run.history.push(one);
        }
        let findings = check(&run);
        assert_eq!((findings.violations.len(), findings.unchecked.len()), (0, 1));
    }

    #[test]
    fn value_from_another_source_excludes_its_measure() {
        let mut run = valid_run();
        let mut changed = 0;
        for one in &mut run.history {
            if let Outcome::Done(reply) = &mut one.outcome
                && let Some(seen) = &mut reply.seen
                && let Some((_, observation)) = seen.newest.get_mut(&Measure::HeartRate)
            {
                *observation = ObservationId::new("of-a-device");
                changed += 1;
            }
        }
        assert!(changed > 0);
        assert_no_violations(check(&run));
    }
}
