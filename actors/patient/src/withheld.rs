//! What of a record somebody may not see: resources with security labels, the values that they
//! hold, and what models and alerts made of these. An alert about a danger to life is always shown:
//! also 42 CFR 2.51 lets those know who can help. And what a purpose can do without: findings for
//! who pays, names for research. The labels `R` and `V` on the Patient withhold the whole record.

use std::collections::BTreeSet;

use actors_core::purpose::Needless;
use schema_types::clinical::ResourceKey;
use schema_types::history::Series;
use schema_types::ids::{EncounterId, ObservationId};
use schema_types::patient::{
    Alert, AlertCondition, Demographics, KeptPlan, MeasuredValue, Severity, Trend,
};

use crate::command::{Command, ResourceWrite, is_observation_of};
use crate::event::Event;
use crate::privacy::{MERGED_PART, all_labels, merged_labels, own_labels, restricts_record};
use crate::state::State;
use crate::view::replayed;

/// Resources that tell who pays what was done and why; all others are findings.
const BUSINESS: [&str; 17] = [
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
/// Resources that are about who somebody is, or may say it anywhere.
const PERSONAL: [&str; 10] = [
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

/// What is not shown.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Withheld {
    resources: BTreeSet<ResourceKey>,
    needless: Option<Needless>,
    /// Whether the patient is restricted, and with it everything in the record.
    is_whole: bool,
    /// Whether the record's own Patient resource is withheld.
    hides_person: bool,
    /// The conditions of critical alerts, whose changes are shown although resources are withheld.
    critical: BTreeSet<AlertCondition>,
}

/// Every label that applies to a record or a part of it.
#[must_use]
pub fn labels(state: &State) -> BTreeSet<&str> {
    all_labels(state).map(|(_, label)| label.as_str()).collect()
}

/// The labels of the resources that a command replaces or deletes.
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

/// A write leaves a resource the labels that its writer may not see: otherwise whoever rewrites or
/// deletes what is withheld could read its earlier versions.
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
    /// All resources in these parts. A part is named by its label, with a prefix if the label is in
    /// another record of the merge.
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
        withheld.needless = labels.iter().find_map(|label| Needless::labelled(label.as_ref()));
        withheld
    }

    /// The labelled resources of the record itself, or of its whole merge, except for the Patient:
    /// for rows that are read only by those who may see the patient.
    pub(crate) fn of_parts(state: &State, is_of_merge: bool) -> Self {
        let labels: Vec<(&ResourceKey, &String)> =
            if is_of_merge { all_labels(state).collect() } else { own_labels(state).collect() };
        let parts = labels.into_iter().filter(|(key, _)| key.resource_type != "Patient");
        Self { resources: parts.map(|(key, _)| key.clone()).collect(), ..Self::default() }
    }

    /// Whether the patient's name and other demographics are not shown.
    #[must_use]
    pub fn hides_identity(&self) -> bool {
        self.is_whole || self.hides_person || self.needless == Some(Needless::Identity)
    }

    /// Whether everything may be seen.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.resources.is_empty() && self.needless.is_none()
    }

    /// Whether a resource is not shown.
    #[must_use]
    pub fn hides(&self, key: &ResourceKey) -> bool {
        let resource_type = key.resource_type.as_str();
        let is_needless = match self.needless {
            None => false,
            Some(Needless::Findings) => !BUSINESS.contains(&resource_type),
            Some(Needless::Identity) => PERSONAL.contains(&resource_type),
        };
        self.is_whole || is_needless || self.resources.contains(key)
    }

    /// Whether a command would change or delete something that is not shown. Adding something new
    /// is no such change, and a merge or unmerge concerns everything in the record.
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
                self.hides_identity() || report.movement.iter().any(|(id, _)| self.hides_stay(id))
            }
            Command::RecordObservations(report) => {
                // Only the labelled results are known to exist.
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
            // A correction is checked for both of its records before it is submitted.
            Command::Correct(_)
            | Command::Erase
            | Command::ListCalls { .. }
            | Command::NoteCall { .. }
            | Command::Notice(_)
            | Command::Timer(_)
            | Command::Read(_) => false,
        }
    }

    /// What the purpose can do without.
    #[must_use]
    pub const fn needless(&self) -> Option<Needless> {
        self.needless
    }

    fn hides_observation(&self, id: &ObservationId) -> bool {
        if self.is_whole || self.needless == Some(Needless::Findings) {
            return true;
        }
        // A value from a chain of merges has the records that it passed in front of its id.
        let contributed = id.as_str().rsplit_once('/').map(|(_, own)| ObservationId::new(own));
        let is_of = |key: &ResourceKey| {
            std::iter::once(id).chain(&contributed).any(|id| is_observation_of(&key.id, id))
        };
        self.resources.iter().filter(|key| key.resource_type == "Observation").any(is_of)
    }

    /// Whether nobody is told of a stay: where somebody lies may say what for.
    #[must_use]
    pub fn hides_stay(&self, id: &EncounterId) -> bool {
        let encounters = self.resources.iter().filter(|key| key.resource_type == "Encounter");
        self.is_whole || encounters.into_iter().any(|key| key.id == id.as_str())
    }

    /// Whether an event tells what is not shown. Of what models made of values then, nothing can be
    /// told apart any more.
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
                    || stays.iter().any(|(id, _)| self.hides_stay(id))
                    || plans.iter().flatten().any(|(key, _)| self.hides(key))
            }
            Event::ContributionReceived { value, .. } => self.hides_observation(&value.observation),
            Event::ScoreRecorded { .. } | Event::ScoresRecorded { .. } => {
                self.needless == Some(Needless::Findings) || !self.resources.is_empty()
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
                self.needless == Some(Needless::Findings)
                    || !(self.resources.is_empty() || self.critical.contains(condition))
            }
            Event::MovementRecorded { encounter, .. } => self.hides_stay(encounter),
            Event::DeviceAssociated { .. }
            | Event::DeviceDissociated { .. }
            | Event::CorrectionRecorded { .. }
            | Event::LinkAdded { .. }
            | Event::LinkRemoved { .. } => self.is_whole,
        }
    }

    /// Whether an alert is shown that stands on what is, or may not.
    fn shows_alert(&self, alert: &Alert, is_of_shown: bool) -> bool {
        // Who pays helps nobody in danger.
        let is_needed = self.needless != Some(Needless::Findings);
        is_needed && (is_of_shown && !self.is_whole || alert.severity == Severity::Critical)
    }

    /// The record as if what is not shown had never been heard of.
    #[must_use]
    pub fn without(&self, state: &State) -> State {
        if self.is_empty() {
            return state.clone();
        }
        let is_shown = |value: &&MeasuredValue| !self.hides_observation(&value.observation);
        let shown = |series: &Series| series.iter().filter(is_shown).cloned().collect::<Series>();
        let mut clean = state.clone();
        let measures = state.measures.iter().map(|(measure, series)| (*measure, shown(series)));
        clean.measures = measures.filter(|(_, series)| !series.is_empty()).collect();
        for link in clean.links.values_mut() {
            link.contributions.values_mut().for_each(|series| *series = shown(series));
            link.contributions.retain(|_, series| !series.is_empty());
            link.stays.retain(|id, _| !self.hides_stay(id));
            link.plans.retain(|key, _| !self.hides(key));
        }
        clean.encounters.retain(|id, _| !self.hides_stay(id));
        clean.resources.retain(|key, _| !self.hides(key));
        clean.marks.retain(|key, _| !self.hides(key));
        clean.plans.retain(|key, _| !self.hides(key));
        let models: Vec<_> = state.scores.values().copied().collect();
        for result in models {
            if replayed(&clean, &result).is_none() {
                clean.scores.remove(result.model);
            }
        }
        if self.needless == Some(Needless::Findings) || !self.resources.is_empty() {
            clean.trend = Trend::default();
        }
        let (scores, plans) = (clean.scores.clone(), clean.plans.clone());
        let joined = clean.links.values().flat_map(|link| link.plans.values()).cloned();
        let plans: Vec<KeptPlan> = plans.into_values().chain(joined).collect();
        let is_shown = |alert: &Alert| {
            let has_shown_trigger =
                alert.observation.as_ref().is_none_or(|id| !self.hides_observation(id));
            let is_of_shown = match &alert.condition {
                AlertCondition::Score(model) => scores.contains_key(model) && has_shown_trigger,
                AlertCondition::CriticalValue(_) | AlertCondition::FlaggedResult(_) => {
                    has_shown_trigger
                }
                AlertCondition::DeviceSilent(_) => true,
                AlertCondition::OverdueResult(label) => {
                    let mut expected = plans.iter().flat_map(|kept| &kept.plan.expected);
                    expected.any(|expected| expected.what.label() == label)
                }
                AlertCondition::PersonalLimit(measure) => {
                    let mut limits = plans.iter().flat_map(|kept| &kept.plan.limits);
                    limits.any(|limit| limit.measure == *measure) && has_shown_trigger
                }
            };
            self.shows_alert(alert, is_of_shown)
        };
        clean.alerts.retain(|_, alert| is_shown(alert));
        clean.resolved_alerts.retain(|alert| is_shown(alert));
        if self.hides_identity() {
            let sex = clean.demographics.sex.clone();
            clean.demographics = Demographics { sex, ..Demographics::default() };
        }
        clean
    }
}
