//! The per-entity indexes are complete. Every audit record is indexed under its entity, so that
//! neither a patient's access report nor a report on all patients omits anything (AUD-1). Every
//! timer is indexed, so that it can be postponed (LIVE-1). Indexes of entity state are checked by
//! the fold property.

use std::collections::{BTreeMap, BTreeSet};

use crate::durable::Durable;
use crate::evidence::Evidence;
use crate::findings::{Findings, PropertyFindings};
use crate::lookup::{Lookup, to_entity_id};

/// The property's name.
pub const NAME: &str = "lists-are-whole";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "AUD-1";
const INVARIANT_OF_TIMERS: &str = "LIVE-1";

/// Checks the property.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    if let Some(lookup) = &evidence.durable.lookup {
        check_audit(&mut judge, &evidence.durable, lookup);
        check_timers(&mut judge, &evidence.durable, lookup);
    }
    let records = evidence.durable.records().count();
    if let Some(reported) = evidence.durable.reported.filter(|reported| *reported != records) {
        let detail = format!("a report has {reported} of {records} audit records");
        judge.violate(INVARIANT, None, detail);
    }
    judge.done()
}

fn check_audit(judge: &mut PropertyFindings, durable: &Durable, lookup: &Lookup) {
    let records = durable.records();
    let kept: BTreeSet<_> =
        records.map(|(shard, index, record)| (record.entity.clone(), shard, index)).collect();
    for (entity, shard, index) in kept.difference(&lookup.audit) {
        let detail =
            format!("audit record {index} of shard {} is not listed with {entity:?}", shard.0);
        judge.violate(INVARIANT, None, detail);
    }
    // Compare only shard and index, because an audit record about several entities is indexed under
    // each of them but names only the first.
    let places: BTreeSet<_> = kept.iter().map(|(_, shard, index)| (*shard, *index)).collect();
    for (entity, shard, index) in &lookup.audit {
        if !places.contains(&(*shard, *index)) {
            let detail = format!("{entity:?} is listed with a record {index} that does not exist");
            judge.violate(INVARIANT, None, detail);
        }
    }
}

fn check_timers(judge: &mut PropertyFindings, durable: &Durable, lookup: &Lookup) {
    let mut set = BTreeMap::new();
    for timer in &durable.timers {
        let Ok(entity) = to_entity_id(&timer.entity) else { continue };
        if set.insert((entity.clone(), timer.name.clone()), timer.due_unix_micros).is_some() {
            let detail = format!("{entity:?} has the timer {} twice", timer.name);
            judge.violate(INVARIANT_OF_TIMERS, None, detail);
        }
    }
    let places: BTreeSet<_> = set.keys().chain(lookup.timers.keys()).collect();
    for place in places {
        if set.get(place) != lookup.timers.get(place) {
            let detail = format!("{:?}: the timer {} is not listed as it is set", place.0, place.1);
            judge.violate(INVARIANT_OF_TIMERS, None, detail);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{assert_no_violations, expect_violation, valid_run};

    fn spoiled(spoil: impl Fn(&mut Lookup)) -> Findings {
        let mut run = valid_run();
        spoil(run.durable.lookup.as_mut().unwrap());
        check(&run)
    }

    #[test]
    fn every_stored_row_is_indexed() {
        let run = valid_run();
        let lookup = run.durable.lookup.as_ref().unwrap();
        assert!(lookup.audit.len() > 50 && !lookup.timers.is_empty());
        assert_no_violations(check(&run));
        let mut run = run.clone();
        run.durable.reported = Some(run.durable.records().count());
        assert_no_violations(check(&run));
        run.durable.reported = Some(3);
        expect_violation(&check(&run), INVARIANT, "a report has 3 of");
    }

    #[test]
    fn unindexed_record_or_timer_is_found() {
        let short = spoiled(|lookup| drop(lookup.audit.pop_first()));
        expect_violation(&short, INVARIANT, "is not listed with");
        let short = spoiled(|lookup| drop(lookup.timers.pop_first()));
        expect_violation(&short, INVARIANT_OF_TIMERS, "is not listed");
        let late = spoiled(|lookup| *lookup.timers.values_mut().next().unwrap() += 1);
        expect_violation(&late, INVARIANT_OF_TIMERS, "is not listed");
    }
}
