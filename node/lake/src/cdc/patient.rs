//! Converts a patient's record to lake rows.

use std::collections::BTreeMap;
use std::sync::Arc;

use actors_patient::state::condition_label;
use rust_decimal::Decimal;
use rust_decimal::prelude::ToPrimitive as _;
use schema_types::clinical::{Location, Observation, ObservationStatus, ObservationValue};
use schema_types::ids::EntityId;
use schema_types::patient::{
    AdministrativeSex, Alert, AlertStatus, DECEASED_AT_UNKNOWN, EncounterStatus, MISFILED,
    PatientState, Registration, Severity,
};
use schema_types::score::ScoreResult;
use schema_types::time::Timestamp;
use serde_json::json;

use super::locations::{LocationHistory, is_deleted, visits};
use super::population::{birth_day, postal_code};
use super::records::MergedRecords;
use super::revision::Revision;
use crate::date::Day;
use crate::error::LakeError;
use crate::limits::MERGED_RECORDS_MAX;
use crate::privacy::index;
use crate::privacy::index::PATIENT_ACCESS;
use crate::pseudonyms::Pseudonymiser;
use crate::rejected::{Rejection, Source};
use crate::rows::{Cell, Row};
use crate::table::TableChange;
use crate::tables::LAKE_ERROR;

/// The changes of a batch, by table.
pub(crate) type Changes = BTreeMap<String, TableChange>;

/// Writes the rows of one patient.
pub(crate) struct Writer<'a> {
    pub(crate) names: &'a Pseudonymiser,
    pub(crate) whereabouts: &'a LocationHistory,
    /// The store version of the batch.
    pub(crate) version: i64,
    pub(crate) changes: &'a mut Changes,
}

pub(crate) fn number(value: Decimal) -> Cell {
    value.to_f64().map_or(Cell::Empty, Cell::Number)
}

/// Returns the id of the resource that an observation belongs to. A component's id is the resource
/// id followed by `.c` and a number.
pub(super) fn resource_of(observation: &str) -> &str {
    let is_number = |rest: &str| !rest.is_empty() && rest.bytes().all(|one| one.is_ascii_digit());
    match observation.rsplit_once(".c") {
        Some((resource, rest)) if is_number(rest) => resource,
        _ => observation,
    }
}

const fn sex(sex: AdministrativeSex) -> &'static str {
    match sex {
        AdministrativeSex::Female => "female",
        AdministrativeSex::Male => "male",
        AdministrativeSex::Other => "other",
        AdministrativeSex::Unknown => "unknown",
    }
}

const fn status(status: EncounterStatus) -> &'static str {
    match status {
        EncounterStatus::Planned => "planned",
        EncounterStatus::Open => "open",
        EncounterStatus::Discharged => "discharged",
        EncounterStatus::Cancelled => "cancelled",
    }
}

const fn finality(status: ObservationStatus) -> &'static str {
    match status {
        ObservationStatus::Preliminary => "preliminary",
        ObservationStatus::Final => "final",
        ObservationStatus::Corrected => "corrected",
        ObservationStatus::Withdrawn => "entered-in-error",
    }
}

/// Returns the row key of a record in the `person` table.
pub(crate) fn record_row(names: &Pseudonymiser, record: &str) -> i64 {
    names.owned_row(record, &["record"])
}

/// Returns the cells of an observation that was received at time `at`, without `committed_version`.
pub(super) fn observation_cells(
    names: &Pseudonymiser,
    one: &Observation,
    at: Timestamp,
    stay: Option<&str>,
    place: Option<&Location>,
) -> Vec<Cell> {
    let (value, text, unit) = match &one.value {
        ObservationValue::Quantity(of) => (number(of.value), of.value.to_string(), of.unit.clone()),
        ObservationValue::Coded(code) => {
            let text = if code.display.is_empty() { &code.code } else { &code.display };
            (Cell::Empty, text.clone(), String::new())
        }
        ObservationValue::Text(text) => (Cell::Empty, text.expose().clone(), String::new()),
        ObservationValue::Sampled { origin, .. } => {
            (Cell::Empty, String::new(), origin.unit.clone())
        }
        ObservationValue::Absent(_) => (Cell::Empty, String::new(), String::new()),
    };
    let device = one.device.as_ref().map(|device| names.entity(device));
    vec![
        Cell::text(stay.unwrap_or_default()),
        Cell::text(resource_of(one.id.as_str())),
        Cell::Instant(one.effective_at),
        Cell::Instant(at),
        Cell::text(one.code.system.as_str()),
        Cell::text(one.code.code.as_str()),
        Cell::text(one.code.display.as_str()),
        Cell::text(one.category.as_str()),
        Cell::text(finality(one.status)),
        value,
        Cell::text(text),
        Cell::text(unit),
        one.measured.map_or(Cell::Empty, |(measure, _)| Cell::text(measure.label())),
        one.measured.map_or(Cell::Empty, |(_, value)| number(value)),
        Cell::text(device.as_deref().unwrap_or_default()),
        Cell::text(one.provenance.source.as_str()),
        Cell::text(place.map(|place| place.facility.clone()).unwrap_or_default()),
        Cell::text(place.map(|place| place.ward.clone()).unwrap_or_default()),
    ]
}

impl Writer<'_> {
    fn table(&mut self, name: &str) -> &mut TableChange {
        if !self.changes.contains_key(name) {
            self.changes.insert(name.to_owned(), TableChange::default());
        }
        self.changes.entry(name.to_owned()).or_default()
    }

    fn push(&mut self, table: &str, day: Day, key: i64, order: u64, mut cells: Vec<Cell>) {
        cells.push(Cell::Whole(self.version));
        let patient = Arc::clone(&self.whereabouts.patient);
        self.table(table).rows.push(Row { day, key, order, patient, cells });
    }

    fn row_key(&self, parts: &[&str]) -> i64 {
        self.names.owned_row(&self.whereabouts.patient, parts)
    }

    /// Returns the pseudonymous key of an encounter.
    fn encounter_key(&self, encounter: &str) -> Arc<str> {
        self.names.encounter(&self.whereabouts.patient, encounter)
    }

    /// Writes the record's `patient_access` row, which contains the inputs to access decisions.
    pub(crate) fn access(
        &mut self,
        patient: &EntityId,
        state: &PatientState,
        order: u64,
    ) -> Result<(), LakeError> {
        let (key, cells) = (self.row_key(&["access"]), index::cells(self.names, patient, state)?);
        self.push(PATIENT_ACCESS, Day::default(), key, order, cells);
        Ok(())
    }

    /// Writes the patient's demographics.
    pub(crate) fn person(
        &mut self,
        patient: &EntityId,
        state: &PatientState,
        joined: &MergedRecords,
        order: u64,
    ) {
        let person = &state.demographics;
        let identifiers: Vec<_> = person
            .identifiers
            .iter()
            .map(|one| {
                let (system, value, kind) = (&one.system, one.value.expose(), &one.type_code);
                json!({ "system": system, "value": value, "type": kind })
            })
            .collect();
        let name = person.name.value.as_ref().map(|name| name.expose());
        let text = |value: Option<&String>| Cell::text(value.cloned().unwrap_or_default());
        let deceased_at = person.deceased_at.value;
        let merged_into = state.merged_into.as_ref().map(|(into, _)| self.names.entity(into));
        let registration = match state.registration {
            Registration::Unknown => "unknown",
            Registration::Provisional => "provisional",
            Registration::Registered => "registered",
        };
        let cells = vec![
            Cell::text(patient.key()),
            Cell::text(serde_json::Value::from(identifiers).to_string()),
            text(name.map(|name| &name.family)),
            Cell::text(name.map(|name| name.given.join(" ")).unwrap_or_default()),
            text(person.birth_date.value.as_ref().map(|date| date.expose())),
            person.sex.value.map_or(Cell::Empty, |of| Cell::text(sex(of))),
            text(person.address.value.as_ref().map(|address| address.expose())),
            text(person.phone.value.as_ref().map(|phone| phone.expose())),
            Cell::instant(deceased_at.filter(|at| *at != DECEASED_AT_UNKNOWN)),
            Cell::Flag(deceased_at.is_some()),
            Cell::text(registration),
            Cell::text(merged_into.as_deref().unwrap_or_default()),
        ];
        let key = self.row_key(&["person"]);
        self.push("patient", Day::default(), key, order, cells);
        self.records(state, joined, order);
        let (key, patient) = (self.row_key(&["merges"]), Arc::clone(&self.whereabouts.patient));
        if joined.is_truncated {
            let reason = format!("more than {MERGED_RECORDS_MAX} records are merged into this one");
            let rejection = Rejection::new("person", Source::Record, reason);
            let row = rejection.into_row(key, order, patient, self.version);
            self.table(LAKE_ERROR).rows.push(row);
        } else {
            self.table(LAKE_ERROR).gone.push((key, order));
        }
    }

    /// Writes the `person` rows: the patient's demographics without the name, and the records
    /// merged into this one.
    fn records(&mut self, state: &PatientState, joined: &MergedRecords, order: u64) {
        let person = &state.demographics;
        let birth_date = person.birth_date.value.as_ref().map(|date| birth_day(date.expose()));
        let address = person.address.value.as_ref();
        let postal_code = address.and_then(|address| postal_code(address.expose()));
        let deceased_at = person.deceased_at.value;
        let deceased_on = deceased_at.filter(|at| *at != DECEASED_AT_UNKNOWN).map(Day::of);
        let (names, version) = (self.names, self.version);
        let record = Arc::clone(&self.whereabouts.patient);
        let about = joined.into.as_ref().unwrap_or(&record);
        let row = |record: &Arc<str>, order, specific_cells: Vec<Cell>| {
            let cells = std::iter::once(Cell::text(&**record)).chain(specific_cells);
            let (key, patient) = (record_row(names, record), Arc::clone(about));
            Row { day: Day::default(), key, order, patient, cells: cells.collect() }
        };
        let specific_cells = vec![
            birth_date.unwrap_or(Cell::Empty),
            person.sex.value.map_or(Cell::Empty, |of| Cell::text(sex(of))),
            Cell::text(postal_code.unwrap_or_default()),
            deceased_on.map_or(Cell::Empty, Cell::Date),
            Cell::Flag(deceased_at.is_some()),
            Cell::Whole(version),
        ];
        let own = row(&record, order, specific_cells);
        // Among rows with the same key, the highest `order` wins. These rows use 0, so that a row
        // that a merged record writes for itself in the same batch replaces them.
        let others = joined.others.iter().map(|other| row(other, 0, Vec::new()));
        let others: Vec<Row> = others.collect();
        let rows = &mut self.table("person").rows;
        rows.push(own);
        for other in others {
            if !rows.iter().any(|row| (row.key, row.order) == (other.key, 0)) {
                rows.push(other);
            }
        }
    }

    /// Writes an encounter and its locations.
    pub(crate) fn write_encounter(&mut self, name: &str, state: &PatientState, order: u64) {
        let found = state.encounters.iter().find(|(id, _)| id.as_str() == name);
        let key = self.row_key(&["encounter", name]);
        let Some((id, stay)) = found.filter(|(_, stay)| !is_deleted(&stay.movements, state)) else {
            self.table("encounter").gone.push((key, order));
            self.table("stay").gone.push((key, order));
            return;
        };
        let places = visits(id, &stay.movements);
        let began_at = places.first().map(|visit| visit.from).or(stay.started_at);
        let named = stay.movements.iter().rev().find_map(|one| one.location.as_ref());
        let facility = named.map(|location| location.facility.clone()).unwrap_or_default();
        let first = stay.movements.iter().map(|one| one.at).min();
        let day = Day::of(stay.started_at.or(began_at).or(first).unwrap_or_default());
        let encounter = self.encounter_key(name);
        let cells = vec![
            Cell::text(&*encounter),
            Cell::text(stay.class.label()),
            Cell::text(status(stay.status)),
            Cell::text(facility),
            Cell::instant(stay.started_at.or(began_at)),
            Cell::instant(stay.ended_at),
        ];
        self.push("encounter", day, key, order, cells);
        let is_nowhere = places.is_empty();
        for visit in places {
            let place = visit.location;
            let texts = [place.facility, place.ward, place.room, place.bed];
            let mut cells = vec![Cell::text(&*encounter)];
            cells.extend(texts.map(Cell::text));
            cells.push(Cell::text(visit.class.label()));
            cells.extend([Cell::Instant(visit.from), Cell::instant(visit.to)]);
            self.push("stay", day, key, order, cells);
        }
        // A late message with an earlier start time can move the row to another day.
        self.table("encounter").moved.insert(key);
        let stays = self.table("stay");
        stays.moved.insert(key);
        if is_nowhere {
            stays.gone.push((key, order));
        }
    }

    /// Writes an observation with the keys of the encounters whose security labels apply to it.
    pub(crate) fn observation(
        &mut self,
        one: &Observation,
        at: Timestamp,
        order: u64,
        context: &str,
    ) {
        let whereabouts = self.whereabouts;
        let key = self.row_key(&[one.id.as_str()]);
        let is_misfiled = matches!(&one.value, ObservationValue::Absent(why) if why == MISFILED);
        if is_misfiled && one.status == ObservationStatus::Withdrawn {
            self.table("observation").gone.push((key, order));
            return;
        }
        let visit = whereabouts.at(one.effective_at, one.encounter.as_ref());
        let stay = one.encounter.as_ref().or_else(|| visit.map(|visit| &visit.encounter));
        let stay = stay.map(|stay| self.encounter_key(stay.as_str()));
        let place = visit.map(|visit| &visit.location);
        let mut cells = observation_cells(self.names, one, at, stay.as_deref(), place);
        cells.extend([Cell::Whole(self.version), Cell::text(context)]);
        let (day, patient) = (Day::of(one.effective_at), Arc::clone(&whereabouts.patient));
        self.table("observation").rows.push(Row { day, key, order, patient, cells });
        // If this observation can replace an earlier version, that version may be in another day's
        // partition.
        let may_move = match one.status {
            ObservationStatus::Corrected | ObservationStatus::Withdrawn => true,
            ObservationStatus::Preliminary | ObservationStatus::Final => {
                one.measured.is_none() || one.category == "laboratory"
            }
        };
        if may_move {
            self.table("observation").moved.insert(key);
        }
    }

    /// Applies a new version of an Observation resource: the values that it no longer has are
    /// removed, and the others may have moved to another day.
    pub(crate) fn revision(&mut self, revision: &Revision) {
        for id in &revision.removed {
            let key = self.row_key(&[id]);
            self.table("observation").gone.push((key, revision.order));
        }
        for id in &revision.retained {
            let key = self.row_key(&[id]);
            self.table("observation").moved.insert(key);
        }
    }

    /// Writes the result of a risk model.
    pub(crate) fn score(&mut self, score: &ScoreResult, order: u64, number_in: usize) {
        let place = self.whereabouts.at(score.as_of, None).map(|visit| &visit.location);
        let cells = vec![
            Cell::Instant(score.as_of),
            Cell::text(place.map(|place| place.facility.clone()).unwrap_or_default()),
            Cell::text(place.map(|place| place.ward.clone()).unwrap_or_default()),
            Cell::text(score.model.label()),
            Cell::Whole(score.model_version.into()),
            number(score.minimum),
            number(score.maximum),
            Cell::text(score.band.label()),
            Cell::Flag(score.complete),
        ];
        let which = format!("{order}.{number_in}");
        let key = self.row_key(&["score", &which]);
        self.push("fact_score", Day::of(score.as_of), key, order, cells);
    }

    /// Writes the current state of an alert.
    pub(crate) fn alert(&mut self, alert: &Alert, order: u64) {
        let place = alert.raised_in.clone().or_else(|| {
            self.whereabouts.at(alert.raised_at, None).map(|visit| visit.location.clone())
        });
        let place = place.unwrap_or_default();
        let severity = match alert.severity {
            Severity::Warning => "warning",
            Severity::Critical => "critical",
        };
        let resolved_at = (alert.status == AlertStatus::Resolved).then_some(alert.changed_at);
        let by = alert.acknowledged_by.as_ref().map(|by| by.as_str()).unwrap_or_default();
        let cells = vec![
            Cell::Instant(alert.raised_at),
            Cell::text(place.facility),
            Cell::text(place.ward),
            Cell::text(condition_label(&alert.condition)),
            Cell::text(severity),
            Cell::text(alert.standing()),
            number(alert.trigger),
            Cell::Instant(alert.observed_at),
            Cell::Instant(alert.raised_at),
            Cell::instant(alert.answered_at),
            Cell::instant(alert.acknowledged_at),
            Cell::text(by),
            Cell::instant(resolved_at),
            Cell::Whole(alert.escalations.into()),
            Cell::Whole(alert.suppressed.into()),
            Cell::count(alert.calls.len()),
        ];
        let key = self.row_key(&["alert", alert.id.as_str()]);
        self.push("fact_alert", Day::of(alert.raised_at), key, order, cells);
    }
}
