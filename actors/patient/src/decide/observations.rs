//! Records, deduplicates, corrects and withdraws observations, then scores them together at the end
//! of the command. Future-dated values are tracked separately (PAT-4).

use std::collections::BTreeMap;

use actors_core::{Effect, IndexEntry, Notice};
use schema_types::clinical::{
    Code, Observation, ObservationStatus, ObservationValue, Provenance, ResourceKey, ResultDetails,
};
use schema_types::device::{DeviceNotice, SampleSummary, moved_observation_id};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, ObservationId};
use schema_types::measure::{LOINC_SYSTEM, Measure};
use schema_types::patient::{MeasuredValue, Registration};
use schema_types::privacy::AccessMarks;
use schema_types::time::Timestamp;

use super::pending_decision::PendingDecision;
use super::scores::{self, ChangedInputs};
use super::{
    CommandError, DecideResult, critical, devices, flagged, identity, links, person, resources,
    visit,
};
use crate::command::ObservationReport;
use crate::event::Event;
use crate::evolve::measures::measured_value;
use crate::evolve::scores::overtaken;
use crate::limits::{
    CLOCK_AHEAD_MICROS, FUTURE_TOLERANCE_MICROS, LATE_INSTANTS_MAX, OBSERVATIONS_MAX, RESOURCES_MAX,
};
use crate::matching::Intent;
use crate::search_index::by_code;
use crate::state::is_known;
use crate::view::{Timeline, WITHDRAWN_AT};

/// How observations arrived.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    /// In a message. Each observation becomes a resource of its own.
    Message,
    /// In FHIR resources, which are stored as sent.
    Fhir,
    /// From a device entity, which therefore does not need to be notified.
    Device,
    /// From a correction. The observations become resources, and their device is not notified
    /// again.
    Correction,
}

/// The observations of one command, collected until they are scored.
#[derive(Debug, Default)]
pub(super) struct Batch {
    touched: ChangedInputs,
    /// New values in the order of arrival.
    pub(super) gained: Vec<(Measure, MeasuredValue)>,
    /// The measures from which a value was removed.
    pub(super) lost: Vec<Measure>,
    /// The values to send to the surviving record, if this record is retired.
    outgoing: Vec<(Measure, MeasuredValue)>,
    seen: BTreeMap<EntityId, SampleSummary>,
    /// The results without a recognised measure, which are evaluated by their sender's abnormal
    /// flags.
    flagged: Vec<flagged::FlaggedResult>,
}

pub(super) fn decide_record_observations(
    draft: &mut PendingDecision<'_>,
    report: ObservationReport,
) -> DecideResult {
    let (batch, age_changed) = record_report(draft, report)?;
    finish(draft, batch, age_changed);
    Ok(())
}

/// Validates and records a report without scoring it. Returns the batch of its observations and
/// whether the patient's age changed.
pub(super) fn record_report(
    draft: &mut PendingDecision<'_>,
    report: ObservationReport,
) -> DecideResult<(Batch, bool)> {
    if !report.provisional && !is_known(draft.base) {
        return Err(CommandError::invalid(ErrorCode::PatientUnknown, "there is no such patient"));
    }
    let mut age_changed = false;
    if let Some((patch, stated_at)) = report.patch {
        identity::check(draft, &patch, Intent::Reference, stated_at)?;
        let patch = match draft.registration() {
            Registration::Registered => person::additions(draft.demographics(), patch),
            Registration::Unknown | Registration::Provisional => patch,
        };
        age_changed =
            person::record_demographics(draft, Registration::Provisional, patch, stated_at)?;
    }
    person::make_provisional(draft);
    if !report.labels.is_empty() {
        if draft.base.marks.len() + report.observations.len() > RESOURCES_MAX {
            return Err(CommandError::limit("too many results with a security label"));
        }
        for observation in &report.observations {
            let id = observation.id.as_str().to_owned();
            let key = ResourceKey { resource_type: "Observation".to_owned(), id };
            let marks = AccessMarks { labels: report.labels.clone(), consent: None };
            resources::record_access_marks(draft, &key, &marks);
        }
    }
    let mut observations = report.observations;
    for observation in &mut observations {
        use_existing_id(draft, observation, &report.other_names);
        if let Some(named) = observation.encounter.take() {
            let stay = visit::resolve_encounter(draft, named, report.visit.as_ref(), None);
            observation.encounter = Some(stay);
        }
    }
    let batch = record_all(draft, observations, Origin::Message)?;
    Ok((batch, age_changed))
}

/// Replaces a result's id with the id under which it is already stored. The stored result is found
/// by the result's other order numbers. If that fails and the result is a correction or withdrawal,
/// the match is the only stored value with the same source, measure and time.
fn use_existing_id(
    draft: &PendingDecision<'_>,
    observation: &mut Observation,
    other_names: &BTreeMap<ObservationId, Vec<ObservationId>>,
) {
    if draft.stored_value(&observation.id).is_some() {
        return;
    }
    let others = other_names.get(&observation.id).into_iter().flatten();
    if let Some(known) = others.into_iter().find(|other| draft.stored_value(other).is_some()) {
        observation.id = known.clone();
        return;
    }
    let corrects =
        matches!(observation.status, ObservationStatus::Corrected | ObservationStatus::Withdrawn);
    let code = &observation.code;
    let Some(measure) = Measure::from_code(&code.system, &code.code).filter(|_| corrects) else {
        return;
    };
    let view = draft.view(Timeline::Present);
    let mut candidates = view.own(measure).iter().filter(|value| {
        value.effective_at == observation.effective_at
            && value.provenance.source == observation.provenance.source
    });
    if let (Some(value), None) = (candidates.next(), candidates.next()) {
        observation.id = value.observation.clone();
    }
}

pub(super) fn on_device_observations(
    draft: &mut PendingDecision<'_>,
    device: &EntityId,
    observations: Vec<Observation>,
) -> DecideResult {
    person::make_provisional(draft);
    let named = |mut observation: Observation| {
        observation.device.get_or_insert_with(|| device.clone());
        observation
    };
    let mut observations: Vec<Observation> = observations.into_iter().map(named).collect();
    let mut withdrawn = Vec::new();
    for observation in &mut observations {
        // An observation that was moved to this record has a derived id. Use that id for a resend,
        // so that the resend is detected as a duplicate.
        let moved = moved_observation_id(&observation.id, draft.context.entity);
        if draft.stored_value(&moved).is_some() {
            observation.id = moved;
        }
        if observation.status == ObservationStatus::Withdrawn {
            withdrawn.push((observation.id.clone(), observation.effective_at));
        }
    }
    let batch = record_all(draft, observations, Origin::Device)?;
    finish(draft, batch, false);
    devices::end_misattributed_alerts(draft, &withdrawn);
    Ok(())
}

pub(super) fn record_all(
    draft: &mut PendingDecision<'_>,
    observations: Vec<Observation>,
    origin: Origin,
) -> DecideResult<Batch> {
    if observations.len() > OBSERVATIONS_MAX {
        return Err(CommandError::limit("too many observations in one command"));
    }
    let mut batch = Batch::default();
    for observation in observations {
        record(draft, &mut batch, observation, origin);
    }
    Ok(batch)
}

/// Records one observation. A duplicate changes nothing; different content with an existing id is a
/// correction.
pub(super) fn record(
    draft: &mut PendingDecision<'_>,
    batch: &mut Batch,
    mut observation: Observation,
    origin: Origin,
) {
    let now = draft.context.now;
    let held = draft.stored_value(&observation.id);
    let known = held.map(|(measure, value)| (measure, value.clone()));
    let future_dated = observation.effective_at > now.plus_micros(FUTURE_TOLERANCE_MICROS);
    if !future_dated {
        clamp_to_now(&mut observation, known.as_ref().map(|(_, value)| value), now);
    }
    if known.as_ref().is_some_and(|(_, value)| is_outdated_report(value, &observation)) {
        draft.changes().observations_repeated += 1;
        return;
    }
    if known.is_none() {
        replace_copies(draft, batch, &observation.id);
    }
    if observation.status == ObservationStatus::Withdrawn {
        observation.measured = None;
    } else if known.as_ref().is_some_and(|(measure, value)| {
        observation.measured == Some((*measure, value.value))
            && observation.details.bound == value.statement.bound
            && is_status_redundant(value, observation.status)
            && observation.effective_at == value.effective_at
    }) {
        draft.changes().observations_repeated += 1;
        return;
    } else if observation.status == ObservationStatus::Final
        && known
            .as_ref()
            .is_some_and(|(_, value)| value.statement.status != ObservationStatus::Preliminary)
    {
        observation.status = ObservationStatus::Corrected;
    }
    if future_dated && !observation.issues.contains(&ErrorCode::ClinicalFuture) {
        observation.issues.push(ErrorCode::ClinicalFuture);
    }
    let is_retired = draft.merged_into().is_some();
    let view = draft.view(Timeline::Present);
    for (measure, _) in overtaken(&view, &observation, now, future_dated) {
        batch.touched.record_removed(measure);
    }
    add_to_batch(batch, known, &observation, now, future_dated, is_retired);
    let as_resource = origin != Origin::Fhir;
    if as_resource {
        let id = observation.id.clone();
        draft.push_effect(Effect::PutIndex(IndexEntry::Observation { id }));
        draft.push_effect(Effect::PutIndex(IndexEntry::Found(by_code(&observation))));
    }
    if matches!(origin, Origin::Message | Origin::Fhir) {
        add_to_device_summary(batch, &observation, now);
    }
    batch.flagged.extend(flagged::FlaggedResult::of(&observation));
    let observation = Box::new(observation);
    draft.emit(Event::ObservationRecorded {
        observation,
        recorded_at: now,
        future_dated,
        as_resource,
    });
    draft.changes().observations_recorded += 1;
}

/// Clamps an effective time that is slightly in the future to the current time. Such a time comes
/// from a wrong clock or time zone at the source, and would hide later values.
fn clamp_to_now(observation: &mut Observation, known: Option<&MeasuredValue>, now: Timestamp) {
    let ahead_micros = observation.effective_at.micros_since(now);
    if ahead_micros <= CLOCK_AHEAD_MICROS {
        return;
    }
    // Retain the original time, which orders these values relative to values from other clocks.
    let details = &mut observation.details;
    details.stated_at = details.stated_at.max(observation.effective_at);
    let before = known.map(|value| value.effective_at).filter(|at| *at <= now);
    observation.effective_at = before.unwrap_or(now);
    if !observation.issues.contains(&ErrorCode::ClinicalFuture) {
        observation.issues.push(ErrorCode::ClinicalFuture);
    }
}

/// Withdraws a merged record's copy of a result that is now reported to this record, so that the
/// version reported here applies.
fn replace_copies(draft: &mut PendingDecision<'_>, batch: &mut Batch, id: &ObservationId) {
    let mut copies = Vec::new();
    for (from, link) in draft.links() {
        for (measure, values) in &link.contributions {
            let is_it = |value: &&MeasuredValue| {
                value.observation == *id && value.effective_at != WITHDRAWN_AT
            };
            let copy = values.iter().find(is_it);
            copies.extend(copy.map(|value| (from.clone(), *measure, value.clone())));
        }
    }
    for (from, measure, value) in copies {
        batch.touched.record_removed(measure);
        batch.lost.push(measure);
        let value = MeasuredValue { effective_at: WITHDRAWN_AT, ..value };
        draft.emit(Event::ContributionReceived { from, measure, value });
    }
}

/// Returns whether the stored value has a later source timestamp than this observation.
fn is_outdated_report(known: &MeasuredValue, observation: &Observation) -> bool {
    let stated_at = observation.details.stated_at;
    stated_at != Timestamp::default() && stated_at < known.stated_at()
}

/// Returns whether a resend with this status leaves the stored status unchanged. The status changes
/// only when a preliminary value is reported as no longer preliminary.
fn is_status_redundant(known: &MeasuredValue, status: ObservationStatus) -> bool {
    status == ObservationStatus::Preliminary
        || known.statement.status != ObservationStatus::Preliminary
}

/// Withdraws an observation by id. The state has only its measured value, so the rest of the
/// withdrawal is reconstructed from the measure.
pub(super) fn withdraw(draft: &mut PendingDecision<'_>, batch: &mut Batch, id: &ObservationId) {
    let Some((measure, value)) = draft.stored_value(id) else { return };
    let code = measure.loinc().map_or_else(Code::default, |code| Code {
        system: LOINC_SYSTEM.to_owned(),
        code: code.to_owned(),
        display: measure.label().to_owned(),
    });
    let observation = Observation {
        id: id.clone(),
        code,
        category: String::new(),
        value: ObservationValue::Absent("withdrawn".to_owned()),
        measured: None,
        effective_at: value.effective_at,
        status: ObservationStatus::Withdrawn,
        device: None,
        encounter: None,
        provenance: Provenance::from(&value.provenance),
        issues: Vec::new(),
        details: ResultDetails::default(),
    };
    record(draft, batch, observation, Origin::Fhir);
}

/// Returns the ids of the stored observations that belong to a FHIR resource.
pub(super) fn stored_ids_for(draft: &PendingDecision<'_>, key: &ResourceKey) -> Vec<ObservationId> {
    let view = draft.view(Timeline::Present);
    let is_another_resource = |id: &ObservationId| {
        let other = ResourceKey { id: id.as_str().to_owned(), ..key.clone() };
        other != *key && draft.resource(&other).is_some()
    };
    Measure::ALL
        .iter()
        .flat_map(|measure| view.own(*measure).iter())
        .map(|value| &value.observation)
        .filter(|id| crate::command::is_observation_of(&key.id, id) && !is_another_resource(id))
        .cloned()
        .collect()
}

/// Adds an observation to the batch, for scoring, alerting and forwarding to the surviving record.
fn add_to_batch(
    batch: &mut Batch,
    known: Option<(Measure, MeasuredValue)>,
    observation: &Observation,
    now: Timestamp,
    future_dated: bool,
    is_retired: bool,
) {
    if let Some((measure, mut value)) = known {
        batch.touched.record_removed(measure);
        batch.lost.push(measure);
        batch.gained.retain(|(_, earlier)| earlier.observation != observation.id);
        if is_retired && observation.measured.map(|(measure, _)| measure) != Some(measure) {
            value.effective_at = WITHDRAWN_AT;
            batch.outgoing.push((measure, value));
        }
    }
    if let Some((measure, value)) = measured_value(observation, now, future_dated) {
        batch.touched.record_added(measure, value.effective_at, future_dated);
        if is_retired {
            batch.outgoing.push((measure, value.clone()));
        }
        batch.gained.push((measure, value));
    }
}

fn add_to_device_summary(batch: &mut Batch, observation: &Observation, now: Timestamp) {
    let Some(device) = &observation.device else { return };
    let summary = batch.seen.entry(device.clone()).or_insert_with(|| SampleSummary {
        samples: 0,
        sequence: None,
        device_time: observation.effective_at,
        received_at: now,
        // These timestamps passed through other systems, so they do not reflect the device's own
        // clock.
        stored_and_forwarded: true,
        battery_percent: None,
        provenance: observation.provenance.clone(),
    });
    summary.samples = summary.samples.saturating_add(1);
    summary.device_time = summary.device_time.max(observation.effective_at);
}

/// Scores the recorded values, evaluates critical values and flags, and notifies the surviving
/// record and the devices.
pub(super) fn finish(draft: &mut PendingDecision<'_>, mut batch: Batch, age_changed: bool) {
    scores::rescore(draft, &batch.touched, LATE_INSTANTS_MAX);
    if age_changed {
        scores::reinterpret(draft);
    }
    critical::evaluate_values(draft, &mut batch);
    flagged::evaluate_flagged(draft, std::mem::take(&mut batch.flagged));
    if let Some((into, _)) = draft.merged_into().cloned() {
        links::contribute(draft, &into, batch.outgoing);
    }
    for (device, summary) in batch.seen {
        let patient = draft.context.entity.clone();
        let notice = DeviceNotice::SamplesSeen { patient, summary };
        draft.send(&device, Notice::Device(notice));
    }
}
