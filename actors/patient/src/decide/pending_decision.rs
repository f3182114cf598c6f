//! The pending decision for a command: the events emitted so far, folded into copies of only the
//! parts of the state that they change, and the resulting effects. It is discarded if the command
//! is rejected.

use std::collections::{BTreeMap, BTreeSet};

use actors_core::{Context, Effect, IndexEntry, LoadCount, Notice, RecordFormat};
use schema_types::clinical::{
    EncounterClass, Location, Movement, Observation, ResourceKey, ResourceMeta,
};
use schema_types::facility::{FacilityNotice, Stay};
use schema_types::history::{Series, insert_arriving, is_last};
use schema_types::ids::{EncounterId, EntityId, EntityKind, ObservationId};
use schema_types::measure::Measure;
use schema_types::patient::{
    Alert, AlertCondition, AlertStatus, Demographics, Encounter, EncounterStatus, KeptPlan, Link,
    MeasuredValue,
};
use schema_types::privacy::AccessMarks;
use schema_types::score::Scores;
use schema_types::time::{MICROS_PER_DAY, Timestamp};

use super::merged_parts;
use crate::command::Changes;
use crate::escalation::{escalation_timeout, is_waiting};
use crate::event::Event;
use crate::evolve::measures::{enforce_history_limits, measured_value, surplus};
use crate::evolve::monitoring::{expects_code, record_expected_result};
use crate::evolve::{ScoreBasis, build_encounter, evolve_part};
use crate::state::{State, is_known, timer_name};
use crate::view::{SeriesChange, Timeline, View};

pub(super) struct PendingDecision<'a> {
    pub(super) base: &'a State,
    pub(super) context: &'a Context<'a>,
    /// The record format version that may be written (UPG-1).
    pub(super) form: RecordFormat,
    /// Copies of the state fields changed so far. Fields are copied on first write, so they must be
    /// read through the accessors, which fall back to `base`.
    work: State,
    copied: CopiedParts,
    measures: Vec<(Measure, SeriesChange)>,
    pub(super) stays_touched: BTreeSet<EncounterId>,
    alerts_touched: BTreeSet<AlertCondition>,
    events: Vec<Event>,
    effects: Vec<Effect>,
    changes: Changes,
}

/// Which state fields have been copied into `work`, and so override those in `base`.
#[derive(Debug, Clone, Copy, Default)]
struct CopiedParts {
    demographics: bool,
    alerts: bool,
    devices: bool,
    links: bool,
    plans: bool,
}

impl<'a> PendingDecision<'a> {
    pub(super) fn new(base: &'a State, context: &'a Context<'a>, form: RecordFormat) -> Self {
        let work = State {
            registration: base.registration,
            observations_total: base.observations_total,
            scores: base.scores.clone(),
            alerts_total: base.alerts_total,
            merged_into: base.merged_into.clone(),
            ..State::default()
        };
        Self {
            base,
            context,
            form,
            work,
            copied: CopiedParts::default(),
            measures: Vec::new(),
            stays_touched: BTreeSet::new(),
            alerts_touched: BTreeSet::new(),
            events: Vec::new(),
            effects: Vec::new(),
            changes: Changes::default(),
        }
    }

    pub(super) const fn registration(&self) -> schema_types::patient::Registration {
        self.work.registration
    }

    pub(super) const fn merged_into(&self) -> Option<&(EntityId, Timestamp)> {
        self.work.merged_into.as_ref()
    }

    pub(super) const fn scores(&self) -> &Scores {
        &self.work.scores
    }

    pub(super) const fn alerts_total(&self) -> u64 {
        self.work.alerts_total
    }

    pub(super) const fn demographics(&self) -> &Demographics {
        if self.copied.demographics { &self.work.demographics } else { &self.base.demographics }
    }

    pub(super) const fn alerts(&self) -> &BTreeMap<AlertCondition, Alert> {
        if self.copied.alerts { &self.work.alerts } else { &self.base.alerts }
    }

    pub(super) const fn devices(&self) -> &BTreeMap<EntityId, Timestamp> {
        if self.copied.devices { &self.work.devices } else { &self.base.devices }
    }

    pub(super) const fn links(&self) -> &BTreeMap<EntityId, Link> {
        if self.copied.links { &self.work.links } else { &self.base.links }
    }

    pub(super) const fn plans(&self) -> &BTreeMap<ResourceKey, KeptPlan> {
        if self.copied.plans { &self.work.plans } else { &self.base.plans }
    }

    pub(super) const fn changes(&mut self) -> &mut Changes {
        &mut self.changes
    }

    pub(super) fn push_effect(&mut self, effect: Effect) {
        self.effects.push(effect);
    }

    pub(super) fn send(&mut self, to: &EntityId, notice: Notice) {
        self.effects.push(Effect::Send { to: to.clone(), notice });
    }

    /// Adds an event and folds it.
    pub(super) fn emit(&mut self, event: Event) {
        let basis = ScoreBasis {
            present: self.view(Timeline::Present),
            future: self.view(Timeline::Future),
            links: self.links(),
            demographics: self.demographics(),
            scores: &self.work.scores,
        };
        for model in basis.invalidated_by(&event) {
            self.work.scores.remove(model);
        }
        self.touch(&event);
        if let Event::ObservationRecorded { observation, recorded_at, future_dated, .. } = &event {
            self.fold_observation(observation, *recorded_at, *future_dated);
        } else {
            evolve_part(&mut self.work, &event);
        }
        if let Event::ScoresRecorded { results } = &event {
            self.changes.scores.extend(results);
        }
        self.events.push(event);
    }

    /// Copies the state fields that the event is about to change into `work`.
    fn touch(&mut self, event: &Event) {
        match event {
            Event::MovementRecorded { encounter, .. } => self.touch_encounter(encounter),
            Event::CorrectionRecorded { correction, .. } => {
                correction.encounters.iter().for_each(|id| self.touch_encounter(id));
                self.copy_demographics();
            }
            Event::AlertRaised { alert } => self.touch_alert(&alert.condition),
            Event::AlertSuppressed { condition, .. }
            | Event::AlertSeverityChanged { condition, .. }
            | Event::AlertCalmed { condition, .. }
            | Event::AlertAcknowledged { condition, .. }
            | Event::AlertEscalated { condition, .. }
            | Event::AlertHandled { condition, .. }
            | Event::AlertResolved { condition, .. } => self.touch_alert(condition),
            Event::LinkAdded { .. }
            | Event::LinkRemoved { .. }
            | Event::ContributionReceived { .. }
            | Event::PartsReceived { .. } => self.copy_links(),
            Event::MonitoringStated { .. } => self.copy_plans(),
            Event::DemographicsStated { .. } => self.copy_demographics(),
            Event::DeviceAssociated { .. } | Event::DeviceDissociated { .. } => {
                if !std::mem::replace(&mut self.copied.devices, true) {
                    self.work.devices = self.base.devices.clone();
                }
            }
            Event::ObservationRecorded { .. }
            | Event::ScoreRecorded { .. }
            | Event::ScoresRecorded { .. }
            | Event::ResourceStored { .. }
            | Event::ResourceMarked { .. } => {}
        }
    }

    fn touch_encounter(&mut self, id: &EncounterId) {
        if let Some(stay) = self.base.encounters.get(id) {
            self.work.encounters.entry(id.clone()).or_insert_with(|| stay.clone());
        }
        self.stays_touched.insert(id.clone());
    }

    fn copy_demographics(&mut self) {
        if !std::mem::replace(&mut self.copied.demographics, true) {
            self.work.demographics = self.base.demographics.clone();
        }
    }

    fn copy_links(&mut self) {
        if !std::mem::replace(&mut self.copied.links, true) {
            self.work.links = self.base.links.clone();
        }
    }

    fn copy_plans(&mut self) {
        if !std::mem::replace(&mut self.copied.plans, true) {
            self.work.plans = self.base.plans.clone();
        }
    }

    fn touch_alert(&mut self, condition: &AlertCondition) {
        if !std::mem::replace(&mut self.copied.alerts, true) {
            self.work.alerts = self.base.alerts.clone();
        }
        self.alerts_touched.insert(condition.clone());
    }

    /// Updates the measure histories as `evolve` does, but without copying a history when the value
    /// is only appended.
    fn fold_observation(
        &mut self,
        observation: &Observation,
        recorded_at: Timestamp,
        future_dated: bool,
    ) {
        self.work.observations_total = self.work.observations_total.saturating_add(1);
        let joined = self.links().values().flat_map(|link| link.plans.values());
        let mut plans = self.plans().values().chain(joined);
        if plans.any(|kept| expects_code(&kept.plan, &observation.code.code)) {
            self.copy_plans();
            self.copy_links();
            record_expected_result(&mut self.work, observation);
        }
        if let Some((measure, _)) = self.view(Timeline::Present).find_own(&observation.id) {
            self.copy_measure(measure).retain(|value| value.observation != observation.id);
        }
        let Some((measure, value)) = measured_value(observation, recorded_at, future_dated) else {
            return;
        };
        let is_untouched = self.measures.iter().all(|(one, _)| *one != measure);
        match self.base.measures.get(&measure) {
            None if is_untouched => {
                self.measures.push((measure, SeriesChange::Appended { left: 0, value }));
            }
            Some(series) if is_untouched && self.is_appended(series, &value) => {
                let left = surplus(series, &value, series.len() + 1);
                self.measures.push((measure, SeriesChange::Appended { left, value }));
            }
            Some(_) | None => {
                let series = self.copy_measure(measure);
                insert_arriving(series, value);
                enforce_history_limits(series, |_| {});
            }
        }
    }

    /// Returns whether a value can simply be appended: it sorts after all others, and no value is
    /// future-dated.
    fn is_appended(&self, series: &Series, value: &MeasuredValue) -> bool {
        !value.future_dated && !self.base.measures.has_future_dated() && is_last(series, value)
    }

    /// Returns a mutable copy of a measure's history, including the changes made so far.
    fn copy_measure(&mut self, measure: Measure) -> &mut Series {
        let place = self.measures.iter().position(|(one, _)| *one == measure);
        let place = place.unwrap_or_else(|| {
            self.measures.push((measure, self.copied_values(measure)));
            self.measures.len() - 1
        });
        if let (_, SeriesChange::Appended { .. }) = self.measures[place] {
            self.measures[place].1 = self.copied_values(measure);
        }
        match &mut self.measures[place].1 {
            SeriesChange::Replaced(series) => series,
            SeriesChange::Appended { .. } => unreachable!("replaced above"),
        }
    }

    fn copied_values(&self, measure: Measure) -> SeriesChange {
        SeriesChange::Replaced(self.view(Timeline::Present).own(measure).iter().cloned().collect())
    }

    /// Returns the values, including the changes made so far.
    pub(super) fn view(&self, timeline: Timeline) -> View<'_> {
        View::of_changed(self.base, &self.measures, self.links(), timeline)
    }

    /// Returns the values as they were before this decision.
    pub(super) const fn view_before(&self, timeline: Timeline) -> View<'a> {
        View::of(self.base, timeline)
    }

    pub(super) fn encounter(&self, id: &EncounterId) -> Option<&Encounter> {
        let stay = self.work.encounters.get(id).or_else(|| self.base.encounters.get(id));
        stay.map(Box::as_ref)
    }

    /// Returns every encounter, including the changes made so far.
    pub(super) fn encounters(&self) -> Vec<(&EncounterId, &Encounter)> {
        let is_changed = |id: &&EncounterId| self.work.encounters.contains_key(*id);
        let kept = self.base.encounters.iter().filter(|(id, _)| !is_changed(id));
        kept.chain(&self.work.encounters).map(|(id, stay)| (id, &**stay)).collect()
    }

    /// Returns whether this decision changes the device associations.
    pub(super) const fn changes_devices(&self) -> bool {
        self.copied.devices
    }

    /// Returns the events emitted so far.
    pub(super) fn events(&self) -> &[Event] {
        &self.events
    }

    /// Returns whether this decision changes the home monitoring plans.
    pub(super) const fn changes_plans(&self) -> bool {
        self.copied.plans
    }

    /// Returns the number of encounters, counting `id` even if it does not exist yet.
    pub(super) fn encounters_with(&self, id: &EncounterId) -> usize {
        let added = |one: &&EncounterId| !self.base.encounters.contains_key(*one);
        let new = self.work.encounters.keys().filter(added).count();
        let is_new = self.encounter(id).is_none();
        self.base.encounters.len() + new + usize::from(is_new)
    }

    pub(super) fn resource(&self, key: &ResourceKey) -> Option<&ResourceMeta> {
        self.work.resources.get(key).or_else(|| self.base.resources.get(key))
    }

    /// Returns a resource's current `AccessMarks` (security labels and consent), or `None` if it
    /// has none.
    pub(super) fn marks(&self, key: &ResourceKey) -> Option<&AccessMarks> {
        self.work.marks.get(key).or_else(|| self.base.marks.get(key))
    }

    /// Returns the value of an observation stored in this record.
    pub(super) fn stored_value(&self, id: &ObservationId) -> Option<(Measure, &MeasuredValue)> {
        self.view(Timeline::Present).find_own(id)
    }

    /// Returns the patient's location in the hospital, if any. An inpatient encounter takes
    /// precedence over other open encounters.
    pub(super) fn current_location(&self) -> Option<Location> {
        let stays = self.encounters();
        let open = stays.iter().filter(|(_, stay)| stay.status == EncounterStatus::Open);
        let newest =
            open.max_by_key(|(_, stay)| (stay.class == EncounterClass::Inpatient, stay.started_at));
        if let Some((_, stay)) = newest {
            return stay.location.clone();
        }
        // The encounters of a retired record belong to its survivor, so look for an open encounter
        // in the merged records too.
        let joined = self.links().values().flat_map(|link| link.stays.values());
        let joined = joined.map(|movements| build_encounter(movements.clone()));
        joined.filter(|stay| stay.status == EncounterStatus::Open).find_map(|stay| stay.location)
    }

    /// Returns the journal sequence number of the next event.
    pub(super) fn next_sequence(&self) -> u64 {
        let count = u64::try_from(self.events.len()).unwrap_or(u64::MAX);
        self.context.sequence.saturating_add(count).saturating_add(1)
    }

    /// Returns the events, effects and changes, after adding the effects implied by the state
    /// changes.
    pub(super) fn finish(mut self) -> (Vec<Event>, Vec<Effect>, Changes) {
        self.update_index_rows();
        merged_parts::notify_survivor(&mut self);
        self.notify_facilities();
        self.sync_alert_index_and_timers();
        self.index_pending_calls();
        let resolved = std::mem::take(&mut self.work.resolved_alerts);
        let ended = |condition: &AlertCondition| {
            resolved.iter().rfind(|alert| alert.condition == *condition)
        };
        for condition in &self.alerts_touched {
            let alert = self.alerts().get(condition).or_else(|| ended(condition));
            self.changes.alerts.extend(alert.cloned());
        }
        (self.events, self.effects, self.changes)
    }

    fn update_index_rows(&mut self) {
        match (is_known(self.base), self.is_known()) {
            (false, true) => self.effects.push(Effect::PutIndex(IndexEntry::Known)),
            (true, false) => self.effects.push(Effect::ClearIndex(IndexEntry::Known)),
            (true, true) | (false, false) => {}
        }
        if !self.copied.demographics {
            return;
        }
        let (before, now) = (&self.base.demographics, &self.work.demographics);
        self.effects.extend(crate::matching::changed_rows(before, now));
        self.effects.extend(crate::search_index::changed_rows(before, now));
        self.effects.extend(crate::search_index::changed_identifier_rows(before, now));
    }

    fn is_known(&self) -> bool {
        is_known(&self.work) || !self.links().is_empty()
    }

    /// Notifies every facility that a changed encounter refers to. Each notice contains the
    /// complete encounter, so reordered and duplicate notices are harmless.
    fn notify_facilities(&mut self) {
        let revision = self.next_sequence().saturating_sub(1);
        for id in std::mem::take(&mut self.stays_touched) {
            let Some(stay) = self.work.encounters.get(&id) else { continue };
            let movements = stay.movements.clone();
            let mut facilities = BTreeSet::new();
            // Include the previous ADT events too: a rewritten event may have been the only one to
            // refer to a location whose facility must be notified.
            let before = self.base.encounters.get(&id).map_or(&[][..], |stay| &stay.movements);
            for location in movements.iter().chain(before).flat_map(locations) {
                if !location.facility.is_empty() {
                    facilities.insert(location.facility.clone());
                }
            }
            for facility in facilities {
                let tenant = self.context.entity.tenant().clone();
                let to = EntityId::new(tenant, EntityKind::Facility, &facility);
                let patient = self.context.entity.clone();
                let stay = Stay { patient, revision, movements: movements.clone() };
                let notice = FacilityNotice::StayChanged { encounter: id.clone(), stay };
                self.effects.push(Effect::Send { to, notice: Notice::Facility(notice) });
            }
        }
    }

    /// Adds the index row that makes the paging task check this record. This is needed for a new
    /// alert, which may need a call list, and for a call not yet delivered to the paging system.
    fn index_pending_calls(&mut self) {
        let raises = |event: &Event| matches!(event, Event::AlertRaised { .. });
        let touched = self.alerts_touched.iter().filter_map(|one| self.alerts().get(one));
        let waits = touched.flat_map(|alert| &alert.calls).any(is_waiting);
        if self.work.merged_into.is_none() && (waits || self.events.iter().any(raises)) {
            self.effects.push(Effect::PutIndex(IndexEntry::Calls));
        }
    }

    /// Increments a daily alert counter of the ward where the alert was raised.
    pub(super) fn count(&mut self, alert: &Alert, count: LoadCount) {
        let Some(place) = alert.raised_in.as_ref().filter(|place| !place.ward.is_empty()) else {
            return;
        };
        let day = alert.raised_at.unix_micros().div_euclid(MICROS_PER_DAY);
        self.effects.push(Effect::PutIndex(IndexEntry::Load {
            facility: place.facility.clone(),
            ward: place.ward.clone(),
            day: u64::try_from(day).unwrap_or(0),
            alert: alert.id.clone(),
            count,
        }));
    }

    /// Updates the open-alerts index and the alert timers. The alerts of a retired record page no
    /// one (PAT-7), and resume if the record is unmerged.
    fn sync_alert_index_and_timers(&mut self) {
        let pages = self.work.merged_into.is_none();
        let paged = self.base.merged_into.is_none();
        let is_listed = pages && !self.alerts().is_empty();
        let was_listed = paged && !self.base.alerts.is_empty();
        match (was_listed, is_listed) {
            (false, true) => self.effects.push(Effect::PutIndex(IndexEntry::OpenAlerts)),
            (true, false) => self.effects.push(Effect::ClearIndex(IndexEntry::OpenAlerts)),
            (true, true) | (false, false) => {}
        }
        if pages == paged {
            return;
        }
        let open = if self.copied.alerts { &self.work.alerts } else { &self.base.alerts };
        for alert in open.values() {
            let name = timer_name(&alert.condition);
            if !pages {
                self.effects.push(Effect::CancelTimer { name });
            } else if let Some(mute) = &alert.muted {
                self.effects.push(Effect::SetTimer { name, due: mute.until });
            } else if alert.status != AlertStatus::Acknowledged {
                let waits = escalation_timeout(alert, alert.severity, alert.escalations);
                let due = waits.map(|micros| self.context.now.plus_micros(micros));
                self.effects.extend(due.map(|due| Effect::SetTimer { name, due }));
            }
        }
    }
}

fn locations(movement: &Movement) -> impl Iterator<Item = &Location> {
    movement.location.iter().chain(&movement.prior_location)
}
