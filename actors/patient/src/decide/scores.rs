//! Recomputes scores when their inputs change, as of the latest value and as of each value that
//! arrived out of order. After every command, each current result equals its model's output for the
//! stored values (PAT-5).

use actors_risk::{Evaluation, Person};
use schema_types::measure::Measure;
use schema_types::patient::AlertCondition;
use schema_types::score::{ScoreModel, ScoreResult, Scores};
use schema_types::time::Timestamp;

use super::alerts::{self, AlertInput, ResultRecency};
use super::pending_decision::PendingDecision;
use crate::event::Event;
use crate::evolve::scores::record;
use crate::limits::{LATE_ALERT_MICROS_MAX, LATE_INSTANTS_MAX};
use crate::person::person_at;
use crate::view::{CachedView, Timeline};

/// The reason that scores are recomputed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Cause {
    /// A value was observed or corrected.
    NewValues,
    /// There is no new observation: records were merged or unmerged, or the patient's age changed.
    Reinterpreted,
}

/// The changes to model inputs: the affected measures, and the times of new values (present and
/// future-dated values separately).
#[derive(Debug, Default)]
pub(super) struct ChangedInputs {
    measures: Vec<Measure>,
    present: Vec<(Measure, Timestamp)>,
    future: Vec<Measure>,
    /// Whether any value was removed, in which case `evolve` may have dropped the result of any
    /// model.
    has_lost: bool,
}

impl ChangedInputs {
    /// Records that a value of this measure was removed.
    pub(super) fn record_removed(&mut self, measure: Measure) {
        self.has_lost = true;
        self.record_measure(measure);
    }

    /// Records that a value of this measure was added with the given time.
    pub(super) fn record_added(&mut self, measure: Measure, at: Timestamp, future_dated: bool) {
        self.record_measure(measure);
        if future_dated {
            self.future.push(measure);
        } else {
            self.present.push((measure, at));
        }
    }

    fn record_measure(&mut self, measure: Measure) {
        if !self.measures.contains(&measure) {
            self.measures.push(measure);
        }
    }

    fn touches(&self, model: ScoreModel) -> bool {
        self.has_lost || reads_any(model, &self.measures)
    }

    /// Returns the times before `newest` of the new values that a model reads, oldest first.
    fn instants_before(&self, model: ScoreModel, newest: Timestamp) -> Vec<Timestamp> {
        let reads = actors_risk::depends_on(model);
        let late =
            self.present.iter().filter(|(measure, at)| *at < newest && reads.contains(measure));
        let mut late: Vec<Timestamp> = late.map(|(_, at)| *at).collect();
        late.sort_unstable();
        late.dedup();
        late
    }
}

fn reads_any(model: ScoreModel, measures: &[Measure]) -> bool {
    let reads = actors_risk::depends_on(model);
    measures.iter().any(|measure| reads.contains(measure))
}

/// Recomputes every model as of the time of its latest input value.
pub(super) fn reinterpret(draft: &mut PendingDecision<'_>) {
    let mut run = Run::of(draft);
    for model in ScoreModel::ALL {
        run.evaluate_current(*model, Cause::Reinterpreted);
    }
    let found = run.found;
    apply_score_output(draft, found);
}

/// Recomputes the models that read a changed measure, each as of its latest input value and as of
/// up to `late_max` values that arrived out of order.
pub(super) fn rescore(draft: &mut PendingDecision<'_>, touched: &ChangedInputs, late_max: usize) {
    let mut models = ScoreModel::ALL.iter().copied().filter(|model| touched.touches(*model));
    // Return early if possible: looking up values is most of the cost, and many measures are not
    // used by any model.
    let Some(first) = models.next().filter(|_| !touched.measures.is_empty()) else { return };
    let mut run = Run::of(draft);
    for model in std::iter::once(first).chain(models) {
        run.evaluate_late(model, touched, late_max.min(LATE_INSTANTS_MAX));
        run.evaluate_current(model, Cause::NewValues);
        if reads_any(model, &touched.future) {
            run.evaluate_future(model);
        }
    }
    let found = run.found;
    apply_score_output(draft, found);
}

/// Resolves the alerts of models that no longer have a result.
pub(super) fn end_without_result(draft: &mut PendingDecision<'_>) {
    for model in ScoreModel::ALL {
        if !draft.scores().contains_key(model) {
            alerts::end(draft, &AlertCondition::Score(*model));
        }
    }
}

/// Records the results as one event, then updates the alerts.
fn apply_score_output(draft: &mut PendingDecision<'_>, found: ScoringOutput) {
    if !found.results.is_empty() {
        draft.emit(Event::ScoresRecorded { results: found.results });
    }
    for news in found.news {
        match news {
            AlertUpdate::Found(finding, standing) => {
                alerts::evaluate_alert(draft, finding, standing)
            }
            AlertUpdate::Gone(model) => alerts::end(draft, &AlertCondition::Score(model)),
        }
    }
}

/// The output of a scoring run.
struct ScoringOutput {
    /// The new results, in the order they were computed.
    results: Vec<ScoreResult>,
    /// The current results, including the new results.
    current: Scores,
    /// The updates to apply to alerts, in order.
    news: Vec<AlertUpdate>,
}

enum AlertUpdate {
    Found(AlertInput, ResultRecency),
    /// The values behind the alert were removed, and the model has no result any more.
    Gone(ScoreModel),
}

/// A scoring run over the values of a pending decision. It looks up each latest value only once.
struct Run<'a> {
    draft: &'a PendingDecision<'a>,
    newest: CachedView<'a>,
    /// The cached person attributes for the most recently requested instant, which is usually the
    /// same for all models.
    person: (Timestamp, Person),
    found: ScoringOutput,
}

impl<'a> Run<'a> {
    fn of(draft: &'a PendingDecision<'a>) -> Self {
        let found = ScoringOutput {
            results: Vec::new(),
            current: draft.scores().clone(),
            news: Vec::new(),
        };
        let newest = CachedView::of(draft.view(Timeline::Present));
        let person = (Timestamp::MIN, person_at(draft.demographics(), Timestamp::MIN));
        Self { draft, newest, person, found }
    }

    fn person(&mut self, at: Timestamp) -> Person {
        if self.person.0 != at {
            self.person = (at, person_at(self.draft.demographics(), at));
        }
        self.person.1
    }

    /// Evaluates a model as of each value that arrived out of order. These results are older than
    /// the previously current result and never replace it.
    fn evaluate_late(&mut self, model: ScoreModel, touched: &ChangedInputs, late_max: usize) {
        let Some(newest) = self.newest.trigger(model) else { return };
        let mut late = touched.instants_before(model, newest);
        if late.is_empty() {
            return;
        }
        let before = self.draft.view_before(Timeline::Present).newest_trigger(model);
        let Some(newest_before) = before else { return };
        late.retain(|at| *at < newest_before);
        late.drain(..late.len().saturating_sub(late_max));
        for at in late {
            let person = self.person(at);
            let Some(score) = actors_risk::evaluate(model, &self.newest, at, &person) else {
                continue;
            };
            let result = score.result(false);
            let finding = to_alert_input(&score, &result);
            self.found.push_result(result);
            if newest.micros_since(at) <= LATE_ALERT_MICROS_MAX {
                self.found.queue_alert_update(self.draft, finding, ResultRecency::Late);
            }
        }
    }

    fn evaluate_current(&mut self, model: ScoreModel, cause: Cause) {
        let standing = match cause {
            Cause::NewValues => ResultRecency::Newest,
            Cause::Reinterpreted => ResultRecency::Reinterpreted,
        };
        if let Some(at) = self.newest.trigger(model) {
            let person = self.person(at);
            if let Some(score) = actors_risk::evaluate(model, &self.newest, at, &person) {
                self.found.push_result_if_changed(self.draft, &score, standing);
                return;
            }
        }
        self.evaluate_future(model);
        let was_known = self.draft.base.scores.contains_key(&model);
        if was_known && !self.found.current.contains_key(&model) {
            self.found.news.push(AlertUpdate::Gone(model));
        }
    }

    /// Evaluates a model on future-dated values only (PAT-4). A result from present values takes
    /// precedence.
    fn evaluate_future(&mut self, model: ScoreModel) {
        let view = self.draft.view(Timeline::Future);
        let Some(at) = view.newest_trigger(model) else { return };
        let person = self.person(at);
        if let Some(score) = actors_risk::evaluate(model, &view, at, &person) {
            self.found.push_result_if_changed(self.draft, &score, ResultRecency::Future);
        }
    }
}

impl ScoringOutput {
    fn push_result(&mut self, result: ScoreResult) {
        record(&mut self.current, &result);
        self.results.push(result);
    }

    fn push_result_if_changed(
        &mut self,
        draft: &PendingDecision<'_>,
        score: &Evaluation<'_>,
        standing: ResultRecency,
    ) {
        let result = score.result(standing == ResultRecency::Future);
        let is_known = self.current.get(&result.model) == Some(&result)
            || self.results.last() == Some(&result);
        if is_known {
            return;
        }
        // `evolve` drops results that may depend on removed values, so a recomputed result may
        // equal the one from before this command. Such a result must not update the alert.
        let is_news = draft.base.scores.get(&result.model) != Some(&result);
        self.push_result(result);
        if is_news {
            self.queue_alert_update(draft, to_alert_input(score, &result), standing);
        }
    }

    fn queue_alert_update(
        &mut self,
        draft: &PendingDecision<'_>,
        finding: AlertInput,
        standing: ResultRecency,
    ) {
        // Skip the update if possible: most results neither raise an alert nor affect an open one.
        let matters =
            finding.severity.is_some() || !self.news.is_empty() || !draft.alerts().is_empty();
        if matters {
            self.news.push(AlertUpdate::Found(finding, standing));
        }
    }
}

/// Converts a score result into the input for its model's alert.
pub(super) fn to_alert_input(score: &Evaluation<'_>, result: &ScoreResult) -> AlertInput {
    AlertInput {
        condition: AlertCondition::Score(result.model),
        severity: actors_risk::alert_severity(result),
        observed_at: result.as_of,
        trigger: result.minimum,
        observation: score.newest_input().map(|input| input.value.observation.clone()),
    }
}
