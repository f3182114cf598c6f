//! Ends a patient's device associations on discharge, death or a cancelled admission (PAT-14). The
//! device entity owns the association: it ends the association when notified, and confirms with a
//! `Notice` to the patient.
//!
//! The survivor of a merge decides for all merged records, because only the survivor has all their
//! encounters.

use std::collections::BTreeMap;

use actors_core::Notice;
use schema_types::clinical::EncounterClass;
use schema_types::device::DeviceNotice;
use schema_types::ids::EntityId;
use schema_types::patient::{DECEASED_AT_UNKNOWN, Encounter, EncounterStatus, Link};
use schema_types::time::{MICROS_PER_DAY, MICROS_PER_MINUTE, Timestamp};

use super::pending_decision::PendingDecision;
use crate::evolve::build_encounter;
use crate::limits::{CLOCK_AHEAD_MICROS, DEVICE_LEAD_MICROS_MAX, ENCOUNTER_GAP_MICROS_MAX};

/// The encounter fields that determine when device associations end.
#[derive(Clone, Copy, PartialEq, Eq)]
struct EncounterSpan {
    status: EncounterStatus,
    class: EncounterClass,
    started_at: Option<Timestamp>,
    ended_at: Option<Timestamp>,
}

impl EncounterSpan {
    const fn of(stay: &Encounter) -> Self {
        let Encounter { status, class, started_at, ended_at, .. } = *stay;
        Self { status, class, started_at, ended_at }
    }

    /// Returns whether a device that was associated at `since` belongs to this encounter.
    fn includes(&self, since: Timestamp) -> bool {
        let lead_micros = match self.class {
            EncounterClass::Inpatient | EncounterClass::Emergency | EncounterClass::Unknown => {
                DEVICE_LEAD_MICROS_MAX
            }
            EncounterClass::Outpatient => ENCOUNTER_GAP_MICROS_MAX,
            EncounterClass::PreAdmission | EncounterClass::Virtual => return false,
        };
        self.started_at.is_none_or(|start| start.micros_since(since) <= lead_micros)
    }

    /// Returns whether the patient is still in hospital under this encounter after `other` ended at
    /// `at`.
    fn continues(&self, other: &Self, at: Timestamp) -> bool {
        let is_later = match self.status {
            EncounterStatus::Open => true,
            EncounterStatus::Discharged => self.ended_at.is_some_and(|end| end > at),
            EncounterStatus::Planned | EncounterStatus::Cancelled => false,
        };
        let is_in_hospital = match self.class {
            // An earlier inpatient encounter that is still open after a new admission is missing
            // its discharge event, so it does not count as a continuation if it started more than a
            // day earlier.
            EncounterClass::Inpatient => {
                let lead = other.started_at.zip(self.started_at);
                other.class != EncounterClass::Inpatient
                    || lead.is_none_or(|(later, own)| later.micros_since(own) <= MICROS_PER_DAY)
            }
            // Emergency visits are often left open after the admission that followed them, so they
            // never count as continuing an inpatient encounter.
            EncounterClass::Emergency => other.class != EncounterClass::Inpatient,
            EncounterClass::Unknown
            | EncounterClass::Outpatient
            | EncounterClass::PreAdmission
            | EncounterClass::Virtual => false,
        };
        let follows = |start: Timestamp| start.micros_since(at) <= ENCOUNTER_GAP_MICROS_MAX;
        is_later && is_in_hospital && self.started_at.is_some_and(follows)
    }
}

fn encounter_spans<'a>(
    own: impl Iterator<Item = &'a Encounter>,
    links: &BTreeMap<EntityId, Link>,
) -> Vec<EncounterSpan> {
    let merged = links.values().flat_map(|link| link.stays.values());
    own.map(EncounterSpan::of)
        .chain(merged.map(|movements| EncounterSpan::of(&build_encounter(movements.clone()))))
        .collect()
}

/// Returns the latest instant that a time of death can represent. A date without a time is stored
/// as midnight in the sender's zone, so a time on the hour or half hour may represent the entire
/// following day.
const fn latest_death(at: Timestamp, now: Timestamp) -> Timestamp {
    if at.unix_micros() == DECEASED_AT_UNKNOWN.unix_micros() {
        return now;
    }
    let may_be_date = at.unix_micros() % (30 * MICROS_PER_MINUTE) == 0;
    if may_be_date { at.plus_micros(MICROS_PER_DAY) } else { at }
}

/// Returns whether a command cancelled the open encounter that a device belongs to, and no other
/// encounter continues it.
fn is_encounter_cancelled(
    before: &[EncounterSpan],
    after: &[EncounterSpan],
    since: Timestamp,
    now: Timestamp,
) -> bool {
    let is_cancellation =
        |stay: &EncounterSpan| stay.status == EncounterStatus::Cancelled && !before.contains(stay);
    let is_over = |stay: &EncounterSpan| {
        stay.status == EncounterStatus::Open
            && stay.includes(since)
            && !after.iter().any(|other| other == stay || other.continues(stay, now))
    };
    after.iter().any(is_cancellation) && before.iter().any(is_over)
}

/// Notifies each device whose association ends because of this command: a discharge, a death, an
/// association entered after either of those, or a cancelled admission.
pub(super) fn end_associations(draft: &mut PendingDecision<'_>) {
    let (this, base) = (draft.context.entity, draft.base);
    let own = draft.devices().iter().map(|(device, since)| (this, device, *since));
    let merged = draft.links().iter().flat_map(|(record, link)| {
        link.devices.iter().map(move |(device, since)| (record, device, *since))
    });
    let associations: Vec<_> = own.chain(merged).collect();
    if associations.is_empty() {
        return;
    }
    let before = encounter_spans(base.encounters.values().map(Box::as_ref), &base.links);
    let stays =
        encounter_spans(draft.encounters().into_iter().map(|(_, stay)| stay), draft.links());
    let died_at = draft.demographics().deceased_at.value;
    let is_death_new = died_at != base.demographics.deceased_at.value;
    let now = draft.context.now;
    let mut notices = Vec::new();
    for (patient, device, since) in associations {
        let devices = base.links.get(patient).map_or(&base.devices, |link| &link.devices);
        let is_new = devices.get(device) != Some(&since);
        let discharges = stays.iter().filter_map(|stay| {
            let at = stay.ended_at.filter(|_| stay.status == EncounterStatus::Discharged)?;
            // ADT times are often rounded down to the minute, so a new discharge also applies to an
            // association that started shortly after it.
            let applies = match before.contains(stay) {
                true => is_new && at > since,
                false => since.micros_since(at) <= CLOCK_AHEAD_MICROS,
            };
            let is_continued = || stays.iter().any(|other| other.continues(stay, at));
            (applies && stay.includes(since) && !is_continued()).then_some(at)
        });
        let death = died_at.filter(|at| is_death_new || is_new && *at > since);
        let death = death.map(|at| latest_death(at, now));
        let cancellation = is_encounter_cancelled(&before, &stays, since, now).then_some(now);
        if let Some(at) = discharges.chain(death).chain(cancellation).min() {
            let (patient, at) = (patient.clone(), at.min(now));
            notices.push((device.clone(), DeviceNotice::AssociationEnded { patient, since, at }));
        }
    }
    for (device, notice) in notices {
        draft.send(&device, Notice::Device(notice));
    }
}
