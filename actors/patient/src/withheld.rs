//! Filters out the parts of a record that a caller may not see: resources with security labels,
//! their values, and the scores and alerts derived from them. An alert about a danger to life is
//! always shown, as 42 CFR 2.51 also permits disclosure in a medical emergency. Data that the
//! purpose of use does not need is also withheld: clinical data for payment, and identity for
//! research. The labels `R` and `V` on the Patient withhold the entire record.

use std::collections::BTreeSet;

use actors_core::purpose::WithheldData;
use schema_types::clinical::ResourceKey;
use schema_types::history::Series;
use schema_types::ids::{EncounterId, ObservationId};
use schema_types::patient::MeasuredValue;
use schema_types::patient::{Alert, AlertCondition, Demographics, KeptPlan, Severity, Trend};

use crate::command::{Command, is_observation_of};
use crate::event::Event;
use crate::privacy::{MERGED_PART, all_labels, merged_labels, own_labels, restricts_record};
use crate::resource_write::ResourceWrite;
use crate::state::State;
use crate::view::recompute_score;

/// The resource types that tell a payer what was done and why. All other types count as clinical
/// data.
const PAYMENT_TYPES: [&str; 17] = [
    "Account",
    "ChargeItem",
    "Claim",
    "ClaimResponse",
    "Condition",
    "Consent",
    "Coverage",
    "CoverageEligibilityRequest",
    "CoverageEligibilityResponse",
    "Encounter",
    "ExplanationOfBenefit",
    "Invoice",
    "Patient",
    "PaymentNotice",
    "PaymentReconciliation",
    "Procedure",
    "RelatedPerson",
];
/// The resource types that describe a person's identity or may contain it anywhere in their
/// content.
const IDENTIFYING_TYPES: [&str; 10] = [
    "Binary",
    "Bundle",
    "Communication",
    "Composition",
    "Consent",
    "Coverage",
    "DocumentReference",
    "Patient",
    "Person",
    "RelatedPerson",
];

/// The parts of a record that are withheld from a caller.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Withheld {
    resources: BTreeSet<ResourceKey>,
    needless: Option<WithheldData>,
    /// Whether the patient is restricted, which withholds the entire record.
    is_whole: bool,
    /// Whether the record's own Patient resource is withheld.
    hides_person: bool,
    /// The conditions of critical alerts, whose changes are shown even when resources are withheld.
    critical: BTreeSet<AlertCondition>,
}

/// Returns every label that applies to a record or a part of it.
#[must_use]
pub fn labels(state: &State) -> BTreeSet<&str> {
    all_labels(state).map(|(_, label)| label.as_str()).collect()
}

/// Returns the labels of the resources that a command replaces or deletes.
pub(crate) fn labels_written(state: &State, command: &Command) -> Vec<String> {
    let (Command::StoreResources { writes, .. } | Command::ReportWithResources { writes, .. }) =
        command
    else {
        return Vec::new();
    };
    let marks = writes.iter().filter_map(|write| state.marks.get(&write.key));
    let labels: BTreeSet<&String> = marks.flat_map(|marks| &marks.labels).collect();
    labels.into_iter().cloned().collect()
}

/// Makes each write keep the resource's existing security labels that are in `labels`, which the
/// caller is not cleared for. Otherwise the caller could drop a label by rewriting or deleting the
/// resource, and then read its earlier versions.
pub(crate) fn with_labels_kept(state: &State, mut command: Command, labels: &[String]) -> Command {
    let (Command::StoreResources { writes, .. } | Command::ReportWithResources { writes, .. }) =
        &mut command
    else {
        return command;
    };
    for write in writes {
        let known = state.marks.get(&write.key).map_or(&[][..], |marks| &marks.labels);
        let kept = &mut write.marks.labels;
        kept.extend(known.iter().filter(|label| labels.contains(label)).cloned());
        kept.sort_unstable();
        kept.dedup();
    }
    command
}

impl Withheld {
    /// Withholds all resources that carry one of the given security labels. A label that is in
    /// another merged record is given with the prefix `MERGED_PART`.
    #[must_use]
    pub fn of<T: AsRef<str>>(state: &State, labels: &[T]) -> Self {
        let is_one = |prefix: &str, label: &str| {
            labels.iter().any(|one| one.as_ref().strip_prefix(prefix) == Some(label))
        };
        let own = own_labels(state).filter(|(_, label)| is_one("", label));
        let merged = merged_labels(state).filter(|(_, _, label)| is_one(MERGED_PART, label));
        let mut withheld = Self::default();
        for (key, label) in own.chain(merged.map(|(_, key, label)| (key, label))) {
            withheld.is_whole |= restricts_record(key, label);
            withheld.hides_person |=
                key.resource_type == "Patient" && state.marks.contains_key(key);
            withheld.resources.insert(key.clone());
        }
        if !withheld.resources.is_empty() {
            let alerts = state.alerts.values().chain(&state.resolved_alerts);
            let critical = alerts.filter(|alert| alert.severity == Severity::Critical);
            withheld.critical = critical.map(|alert| alert.condition.clone()).collect();
        }
        withheld.needless =
            labels.iter().find_map(|label| WithheldData::from_label(label.as_ref()));
        withheld
    }

    /// Withholds the labelled resources of the record, or of all its merged records, except the
    /// Patient. Used for live query rows, which are read only by callers who may see the patient.
    pub(crate) fn of_parts(state: &State, is_of_merge: bool) -> Self {
        let labels: Vec<(&ResourceKey, &String)> =
            if is_of_merge { all_labels(state).collect() } else { own_labels(state).collect() };
        let parts = labels.into_iter().filter(|(key, _)| key.resource_type != "Patient");
        Self { resources: parts.map(|(key, _)| key.clone()).collect(), ..Self::default() }
    }

    /// Returns whether the patient's name and other demographics are withheld.
    #[must_use]
    pub fn hides_identity(&self) -> bool {
        self.is_whole || self.hides_person || self.needless == Some(WithheldData::Identity)
    }

    /// Returns whether nothing is withheld.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.resources.is_empty() && self.needless.is_none()
    }

    /// Returns whether a resource is withheld.
    #[must_use]
    pub fn hides(&self, key: &ResourceKey) -> bool {
        let resource_type = key.resource_type.as_str();
        let is_needless = match self.needless {
            None => false,
            Some(WithheldData::Findings) => !PAYMENT_TYPES.contains(&resource_type),
            Some(WithheldData::Identity) => IDENTIFYING_TYPES.contains(&resource_type),
        };
        self.is_whole || is_needless || self.resources.contains(key)
    }

    /// Returns whether a command would change or delete withheld data. Adding new data does not
    /// count, and a merge or unmerge affects everything in the record.
    pub(crate) fn is_changed_by(&self, state: &State, command: &Command) -> bool {
        let replaces = |write: &ResourceWrite| {
            let exists = state.resources.contains_key(&write.key)
                || self.resources.contains(&write.key)
                || write.follows.is_some();
            (exists && self.hides(&write.key))
                || (write.demographics.is_some() && self.hides_identity())
        };
        match command {
            Command::StoreResources { writes, .. } => writes.iter().any(replaces),
            Command::ReportWithResources { report, writes } => {
                self.is_changed_by(state, report) || writes.iter().any(replaces)
            }
            Command::ApplyAdt(report) => {
                self.hides_identity()
                    || report.movement.iter().any(|(id, _)| self.hides_encounter(id))
            }
            Command::RecordObservations(report) => {
                // Adding a result is allowed even if the entire record is withheld. Only a result
                // with its own security label is known to exist already, so only such a result
                // counts as changed.
                let labelled = Self { is_whole: false, ..self.clone() };
                report.observations.iter().any(|one| labelled.hides_observation(&one.id))
            }
            Command::Merge { .. } | Command::Unmerge { .. } => !self.is_empty(),
            Command::TellApart { .. } => self.is_whole,
            Command::AcknowledgeAlert { alert }
            | Command::ResolveAlert { alert }
            | Command::MuteAlert { alert, .. }
            | Command::UnmuteAlert { alert }
            | Command::CallTeam { alert } => {
                let is_open = |state: &State| state.alerts.values().any(|one| one.id == *alert);
                is_open(state) && !is_open(&self.without(state))
            }
            // A correction is not checked here, because access to both of its records is checked
            // before it is submitted.
            Command::Correct(_)
            | Command::Erase
            | Command::ListCalls { .. }
            | Command::NoteCall { .. }
            | Command::Notice(_)
            | Command::Timer(_)
            | Command::Read(_) => false,
        }
    }

    /// Returns the data withheld because the purpose of use does not need it.
    #[must_use]
    pub const fn withheld_by_purpose(&self) -> Option<WithheldData> {
        self.needless
    }

    fn hides_observation(&self, id: &ObservationId) -> bool {
        if self.is_whole || self.needless == Some(WithheldData::Findings) {
            return true;
        }
        // The id of a value from a chain of merges is prefixed with the records that it passed
        // through.
        let contributed = id.as_str().rsplit_once('/').map(|(_, own)| ObservationId::new(own));
        let is_of = |key: &ResourceKey| {
            std::iter::once(id).chain(&contributed).any(|id| is_observation_of(&key.id, id))
        };
        self.resources.iter().filter(|key| key.resource_type == "Observation").any(is_of)
    }

    /// Returns whether an encounter is withheld. The ward alone can reveal the diagnosis.
    #[must_use]
    pub fn hides_encounter(&self, id: &EncounterId) -> bool {
        let encounters = self.resources.iter().filter(|key| key.resource_type == "Encounter");
        self.is_whole || encounters.into_iter().any(|key| key.id == id.as_str())
    }

    /// Returns whether an event reveals withheld data. If any resource is withheld, all score
    /// events are too, because their past inputs can no longer be determined.
    #[must_use]
    pub fn hides_event(&self, event: &Event) -> bool {
        if self.is_empty() {
            return false;
        }
        match event {
            Event::ObservationRecorded { observation, .. } => {
                self.hides_observation(&observation.id)
            }
            Event::ResourceStored { meta } => self.hides(&meta.key),
            Event::ResourceMarked { resource, .. } | Event::MonitoringStated { resource, .. } => {
                self.hides(resource)
            }
            Event::PartsReceived { stays, plans, .. } => {
                self.is_whole
                    || stays.iter().any(|(id, _)| self.hides_encounter(id))
                    || plans.iter().flatten().any(|(key, _)| self.hides(key))
            }
            Event::ContributionReceived { value, .. } => self.hides_observation(&value.observation),
            Event::ScoreRecorded { .. } | Event::ScoresRecorded { .. } => {
                self.needless == Some(WithheldData::Findings) || !self.resources.is_empty()
            }
            Event::AlertRaised { alert } => !self.shows_alert(alert, self.resources.is_empty()),
            Event::DemographicsStated { .. } => self.hides_identity(),
            Event::AlertSuppressed { condition, .. }
            | Event::AlertSeverityChanged { condition, .. }
            | Event::AlertCalmed { condition, .. }
            | Event::AlertAcknowledged { condition, .. }
            | Event::AlertEscalated { condition, .. }
            | Event::AlertHandled { condition, .. }
            | Event::AlertResolved { condition, .. } => {
                self.needless == Some(WithheldData::Findings)
                    || !(self.resources.is_empty() || self.critical.contains(condition))
            }
            Event::MovementRecorded { encounter, .. } => self.hides_encounter(encounter),
            Event::DeviceAssociated { .. }
            | Event::DeviceDissociated { .. }
            | Event::CorrectionRecorded { .. }
            | Event::LinkAdded { .. }
            | Event::LinkRemoved { .. } => self.is_whole,
        }
    }

    /// Returns whether an alert is shown. `is_of_visible` is whether it is based only on visible
    /// data.
    fn shows_alert(&self, alert: &Alert, is_of_visible: bool) -> bool {
        // A payer provides no emergency care, so does not see even critical alerts.
        let is_needed = self.needless != Some(WithheldData::Findings);
        is_needed && (is_of_visible && !self.is_whole || alert.severity == Severity::Critical)
    }

    /// Returns the record as if the withheld data had never been received.
    #[must_use]
    pub fn without(&self, state: &State) -> State {
        if self.is_empty() {
            return state.clone();
        }
        let is_visible = |value: &&MeasuredValue| !self.hides_observation(&value.observation);
        let shown = |series: &Series| series.iter().filter(is_visible).cloned().collect::<Series>();
        let mut clean = state.clone();
        let measures = state.measures.iter().map(|(measure, series)| (*measure, shown(series)));
        clean.measures = measures.filter(|(_, series)| !series.is_empty()).collect();
        for link in clean.links.values_mut() {
            link.contributions.values_mut().for_each(|series| *series = shown(series));
            link.contributions.retain(|_, series| !series.is_empty());
            link.stays.retain(|id, _| !self.hides_encounter(id));
            link.plans.retain(|key, _| !self.hides(key));
        }
        clean.encounters.retain(|id, _| !self.hides_encounter(id));
        clean.resources.retain(|key, _| !self.hides(key));
        clean.marks.retain(|key, _| !self.hides(key));
        clean.plans.retain(|key, _| !self.hides(key));
        let models: Vec<_> = state.scores.values().copied().collect();
        for result in models {
            if recompute_score(&clean, &result).is_none() {
                clean.scores.remove(result.model);
            }
        }
        if self.needless == Some(WithheldData::Findings) || !self.resources.is_empty() {
            clean.trend = Trend::default();
        }
        let (scores, plans) = (clean.scores.clone(), clean.plans.clone());
        let joined = clean.links.values().flat_map(|link| link.plans.values()).cloned();
        let plans: Vec<KeptPlan> = plans.into_values().chain(joined).collect();
        let is_visible = |alert: &Alert| {
            let has_visible_trigger =
                alert.observation.as_ref().is_none_or(|id| !self.hides_observation(id));
            let is_of_visible = match &alert.condition {
                AlertCondition::Score(model) => scores.contains_key(model) && has_visible_trigger,
                AlertCondition::CriticalValue(_) | AlertCondition::FlaggedResult(_) => {
                    has_visible_trigger
                }
                AlertCondition::DeviceSilent(_) => true,
                AlertCondition::OverdueResult(label) => {
                    let mut expected = plans.iter().flat_map(|kept| &kept.plan.expected);
                    expected.any(|expected| expected.what.label() == label)
                }
                AlertCondition::PersonalLimit(measure) => {
                    let mut limits = plans.iter().flat_map(|kept| &kept.plan.limits);
                    limits.any(|limit| limit.measure == *measure) && has_visible_trigger
                }
            };
            self.shows_alert(alert, is_of_visible)
        };
        clean.alerts.retain(|_, alert| is_visible(alert));
        clean.resolved_alerts.retain(|alert| is_visible(alert));
        if self.hides_identity() {
            let sex = clean.demographics.sex.clone();
            clean.demographics = Demographics { sex, ..Demographics::default() };
        }
        clean
    }
}
