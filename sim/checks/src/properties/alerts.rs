//! Critical results are alerted (LIVE-1). Every acknowledged result that is critical according to
//! the oracle's own table and scores has an alert in the journal. The on-call clinician is paged
//! within the time bound, measured from the acknowledgement or from healing, whichever is later. At
//! most one alert per condition is open at a time.

use std::collections::{BTreeMap, BTreeSet};

use schema_types::ids::{AlertId, EntityId};
use schema_types::measure::Measure;
use schema_types::patient::{AlertCondition, PatientEvent};
use schema_types::score::{Band, ScoreModel};
use schema_types::time::{MICROS_PER_DAY, Timestamp};

use crate::evidence::Evidence;
use crate::findings::{Findings, PropertyFindings};
use crate::history::{CommandKey, Micros, OperationKind, commands};
use crate::oracle::critical::is_critical;
use crate::oracle::scores::{ExpectedScore, MODELS, expected};
use crate::oracle::values::PatientValues;
use crate::properties::scores::has_values;
use crate::stored_rows::JournalRow;

/// The property's name.
pub const NAME: &str = "critical-is-alerted";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "LIVE-1";

/// Checks the property.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    let mut raised: Vec<(&EntityId, &AlertId, Micros)> = Vec::new();
    let told_at = acknowledgement_times(evidence);
    for (patient, rows) in evidence.durable.patients() {
        let before = raised.len();
        let mut watch = AlertReplay::default();
        for row in rows {
            watch.apply_row(&mut judge, patient, row);
            let (command_id, source) = (&row.command_id, &row.source);
            let key = CommandKey { command_id, source, entity: patient };
            if let Some(at) = told_at.get(&key) {
                raised.extend(raised_by(row).map(|alert| (patient, alert, *at)));
            }
        }
        if let Some(reason) = watch.values.unsupported_reason() {
            // Once a record is merged into another, the surviving record handles its alerts.
            raised.truncate(before);
            judge.skip(format!("a patient {reason}"));
        }
    }
    check_pages(&mut judge, evidence, &raised);
    judge.done()
}

/// Returns the acknowledgement time of each command that reported results.
fn acknowledgement_times(evidence: &Evidence) -> BTreeMap<CommandKey<'_>, Micros> {
    let commands = commands(&evidence.history).into_iter();
    let observed =
        commands.filter(|(_, one)| matches!(one.kind(), Some(OperationKind::Observe(_))));
    observed.filter_map(|(key, one)| Some((key, one.acknowledged_at()?))).collect()
}

fn raised_by(row: &JournalRow) -> impl Iterator<Item = &AlertId> {
    row.patient_events().iter().filter_map(|event| {
        let PatientEvent::AlertRaised { alert } = event else { return None };
        Some(&alert.id)
    })
}

/// The alert state of one patient during journal replay.
#[derive(Default)]
struct AlertReplay {
    values: PatientValues,
    open: BTreeSet<AlertCondition>,
    /// The models' results after the previous row.
    scores: [Option<ExpectedScore>; MODELS.len()],
}

impl AlertReplay {
    fn apply_row(&mut self, judge: &mut PropertyFindings, patient: &EntityId, row: &JournalRow) {
        let mut touched: BTreeSet<AlertCondition> = BTreeSet::new();
        let mut critical: BTreeSet<AlertCondition> = BTreeSet::new();
        row.patient_events().iter().for_each(|event| self.values.apply_event(event));
        for event in row.patient_events() {
            self.apply_alert_event(judge, patient, event, &mut touched);
            if let PatientEvent::ObservationRecorded { observation, .. } = event
                && let Some((measure, value)) = observation.measured
                && is_critical(measure, value, self.values.is_child(observation.effective_at))
                && self.is_timely(measure, observation.effective_at)
            {
                critical.insert(AlertCondition::CriticalValue(measure));
            }
        }
        if has_values(row) {
            let now = MODELS.map(|model| expected(model, &self.values));
            let before = std::mem::replace(&mut self.scores, now);
            for ((model, now), before) in MODELS.into_iter().zip(now).zip(before) {
                let needs = now.is_some_and(|now| needs_clinical_response(model, now.band));
                if needs && now != before {
                    critical.insert(AlertCondition::Score(model));
                }
            }
        }
        if self.values.unsupported_reason().is_some() {
            return;
        }
        for condition in critical.difference(&touched) {
            if !self.open.contains(condition) {
                let at = row.last_sequence();
                let detail = format!("{patient:?} at {at}: no alert for {condition:?}");
                judge.violate(INVARIANT, None, detail);
            }
        }
    }

    /// Returns whether a value is at most a day older than the latest value of its measure. Older
    /// values raise no alert.
    fn is_timely(&self, measure: Measure, at: Timestamp) -> bool {
        let newest = self.values.newest(measure, Timestamp::MAX);
        newest.is_some_and(|(newest, _)| newest.micros_since(at) <= MICROS_PER_DAY)
    }

    fn apply_alert_event(
        &mut self,
        judge: &mut PropertyFindings,
        patient: &EntityId,
        event: &PatientEvent,
        touched: &mut BTreeSet<AlertCondition>,
    ) {
        if let PatientEvent::AlertRaised { alert } = event {
            touched.insert(alert.condition.clone());
            if !self.open.insert(alert.condition.clone()) {
                let detail = format!("{patient:?}: two open alerts of {:?}", alert.condition);
                judge.violate(INVARIANT, None, detail);
            }
        } else if let PatientEvent::AlertSuppressed { condition, .. }
        | PatientEvent::AlertSeverityChanged { condition, .. } = event
        {
            touched.insert(condition.clone());
        } else if let PatientEvent::AlertResolved { condition, .. } = event {
            self.open.remove(condition);
        }
    }
}

/// Returns whether a band requires a clinical response according to its publication: NEWS2 from a
/// red score upwards, and the other models from their positive threshold.
const fn needs_clinical_response(model: ScoreModel, band: Band) -> bool {
    match model {
        ScoreModel::News2 => matches!(band, Band::LowMedium | Band::Medium | Band::High),
        ScoreModel::ShockIndex | ScoreModel::KdigoAki => matches!(band, Band::Medium | Band::High),
        ScoreModel::Qsofa | ScoreModel::Sirs => matches!(band, Band::High),
        ScoreModel::Mews => false,
    }
}

/// Checks that every alert raised by an acknowledged command was received in time.
fn check_pages(
    judge: &mut PropertyFindings,
    evidence: &Evidence,
    raised: &[(&EntityId, &AlertId, Micros)],
) {
    let Some(pages) = &evidence.pages else {
        if !raised.is_empty() {
            judge.skip("no client was subscribed to pages");
        }
        return;
    };
    let mut arrived: BTreeMap<(&EntityId, &AlertId), Micros> = BTreeMap::new();
    for page in pages {
        let known = arrived.entry((&page.entity, &page.alert)).or_insert(page.at);
        *known = page.at.min(*known);
    }
    let mut waits: Vec<Micros> = Vec::with_capacity(raised.len());
    let resolved = resolved_alerts(evidence);
    let mut resolved_unheard = 0;
    for (patient, alert, told_at) in raised {
        let owed_from = (*told_at).max(evidence.healed_at);
        let due = owed_from.saturating_add(evidence.bounds.alert_micros);
        match arrived.get(&(*patient, *alert)) {
            Some(at) if *at <= due => waits.push(at.saturating_sub(*told_at)),
            Some(at) => {
                let late = at - due;
                let detail = format!("{patient:?}: page {alert} came {late} us late");
                judge.violate(INVARIANT, *at, detail);
            }
            // The alert was resolved before any on-call client was connected to receive it.
            None if resolved.contains(&(*patient, *alert)) => resolved_unheard += 1,
            None if due <= evidence.ended_at => {
                judge.violate(INVARIANT, due, format!("{patient:?}: no page for {alert}"));
            }
            None => judge.skip(format!("the run ended before page {alert} was due")),
        }
    }
    judge.figure("resolved before a page", resolved_unheard);
    record_latency_figures(judge, waits);
}

/// Returns the alerts that have been resolved. A client that connects afterwards is not notified of
/// them.
fn resolved_alerts(evidence: &Evidence) -> BTreeSet<(&EntityId, &AlertId)> {
    let mut resolved = BTreeSet::new();
    for (patient, rows) in &evidence.durable.journals {
        let mut open: BTreeMap<&AlertCondition, &AlertId> = BTreeMap::new();
        for event in rows.iter().flat_map(JournalRow::patient_events) {
            if let PatientEvent::AlertRaised { alert } = event {
                open.insert(&alert.condition, &alert.id);
            } else if let PatientEvent::AlertResolved { condition, .. } = event
                && let Some(alert) = open.remove(condition)
            {
                resolved.insert((patient, alert));
            }
        }
    }
    resolved
}

/// Records the percentiles of the latency from acknowledgement to page.
fn record_latency_figures(judge: &mut PropertyFindings, mut waits: Vec<Micros>) {
    waits.sort_unstable();
    let at =
        |percent: usize| waits.get((waits.len() * percent / 100).min(waits.len() - 1)).copied();
    if waits.is_empty() {
        return;
    }
    judge.figure("pages", u64::try_from(waits.len()).unwrap_or(u64::MAX));
    for (name, percent) in
        [("to the page, p50, us", 50), ("to the page, p99, us", 99), ("to the page, max, us", 100)]
    {
        judge.figure(name, at(percent).unwrap_or(0));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{assert_no_violations, expect_violation, patient_rows_mut, valid_run};

    #[test]
    fn critical_value_without_an_alert_is_found_live_1() {
        let mut run = valid_run();
        let findings = check(&run);
        assert!(findings.figures.iter().any(|figure| figure.name == "pages" && figure.value > 0));
        assert_no_violations(findings);
        for row in patient_rows_mut(&mut run) {
            row.retain(|event| !matches!(event, PatientEvent::AlertRaised { .. }));
        }
        expect_violation(&check(&run), INVARIANT, "no alert for CriticalValue(HeartRate)");
        expect_violation(&check(&run), INVARIANT, "no alert for Score(News2)");
    }

    #[test]
    fn a_second_open_alert_is_found() {
        let mut run = valid_run();
        for row in patient_rows_mut(&mut run) {
            let raised =
                row.iter().filter(|event| matches!(event, PatientEvent::AlertRaised { .. }));
            let again: Vec<PatientEvent> = raised.cloned().collect();
            row.extend(again);
        }
        expect_violation(&check(&run), INVARIANT, "two open alerts");
    }

    #[test]
    fn pages_that_are_late_or_missing_are_found() {
        let mut late = valid_run();
        let bound = late.bounds.alert_micros;
        let pages = late.pages.as_mut().unwrap();
        pages.iter_mut().for_each(|page| page.at += 1 + bound);
        expect_violation(&check(&late), INVARIANT, "us late");
        let mut missing = valid_run();
        missing.pages = Some(Vec::new());
        expect_violation(&check(&missing), INVARIANT, "no page for");
        missing.ended_at = 0;
        assert!(check(&missing).unchecked.iter().any(|one| one.reason.contains("was due")));
    }
}
