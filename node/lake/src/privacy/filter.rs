//! The rows that a query or a research export may read: the outcome of the access decisions,
//! expressed in the lake's pseudonymous keys.

use std::collections::{BTreeMap, BTreeSet};

use actors_patient::Withheld;
use actors_patient::evolve::encounter_resource;
use arrow_array::cast::AsArray as _;
use arrow_array::types::Int64Type;
use arrow_array::{Array as _, ArrayRef, BooleanArray, RecordBatch};
use schema_types::clinical::ResourceKey;
use schema_types::ids::EntityKind;
use schema_types::patient::PatientState;
use serde::{Deserialize, Serialize};

use crate::error::LakeError;
use crate::protection::Protection;
use crate::pseudonyms::Pseudonymiser;
use crate::shape::{CONTEXT_KEYS, PATIENT_KEY, ROW_KEY};

const OBSERVATION_ID: &str = "observation_id";
const ENCOUNTER_KEY: &str = "encounter_key";

/// The rows, observations and encounters that are withheld from one patient record.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Parts {
    /// Values of `row_key`.
    pub rows: BTreeSet<i64>,
    /// Values of `observation_id`.
    pub observations: BTreeSet<String>,
    /// Values of `encounter_key`, and entries of `_context_keys`.
    pub contexts: BTreeSet<String>,
}

/// The data that is withheld from one record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Restriction {
    /// Everything.
    All,
    /// The listed rows, observations and encounters, and every row that may depend on them.
    Parts(Parts),
}

impl Restriction {
    /// Returns the restriction that results from withholding data with the given security labels.
    /// `patient` is the pseudonymous key of the record.
    pub(crate) fn of_labels(
        names: &Pseudonymiser,
        patient: &str,
        state: &PatientState,
        labels: &[String],
    ) -> Option<Self> {
        if labels.is_empty() {
            return None;
        }
        let (withheld, mut parts) = (Withheld::of(state, labels), Parts::default());
        let mut encounters = BTreeSet::new();
        let keys = state.marks.keys().filter(|key| withheld.hides(key));
        for ResourceKey { resource_type, id } in keys {
            let owner = EntityKind::Patient.name();
            parts.rows.insert(names.owned_row(patient, &[owner, resource_type, id]));
            parts.contexts.insert(names.context(resource_type, id).to_string());
            match resource_type.as_str() {
                "Patient" => return Some(Self::All),
                "Observation" => {
                    parts.rows.insert(names.owned_row(patient, &[id]));
                    parts.observations.insert(id.clone());
                }
                "Encounter" => drop(encounters.insert(id.as_str())),
                _ => {}
            }
        }
        // An encounter in the record can have a different id from the Encounter resources that
        // describe it.
        let mut stays = encounters.clone();
        for (id, stay) in &state.encounters {
            let mut resources = stay.movements.iter().filter_map(encounter_resource);
            if withheld.hides_encounter(id) || resources.any(|one| encounters.contains(one)) {
                stays.insert(id.as_str());
            }
        }
        for id in stays {
            let keys = [names.encounter(patient, id), names.context("Encounter", id)];
            parts.contexts.extend(keys.map(|key| key.to_string()));
        }
        Some(Self::Parts(parts))
    }
}

/// The rows that may be read. The default withholds nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RowFilter {
    /// If present, the only patients that may be read.
    pub only: Option<BTreeSet<String>>,
    /// The restriction for each patient whose data is partly or fully withheld.
    pub restrictions: BTreeMap<String, Restriction>,
    /// Values of `row_key` that are withheld regardless of patient: those of Groups with security
    /// labels.
    pub withheld_rows: BTreeSet<i64>,
    /// Whether patient identities are hidden, because the purpose of use does not need them.
    pub hides_identity: bool,
}

impl RowFilter {
    /// The columns that [`RowFilter::mask`] needs, if the table has them.
    pub const COLUMNS: [&str; 5] =
        [ROW_KEY, PATIENT_KEY, OBSERVATION_ID, ENCOUNTER_KEY, CONTEXT_KEYS];

    /// Whether any row of a table may be withheld.
    #[must_use]
    pub fn affects(&self, protection: Protection) -> bool {
        protection.is_per_patient()
            && (self.only.is_some()
                || !self.restrictions.is_empty()
                || !self.withheld_rows.is_empty())
    }

    /// Adds to the restriction of a record.
    pub(crate) fn restrict(&mut self, record: &str, restriction: Restriction) {
        let known = self.restrictions.entry(record.to_owned());
        match (known.or_insert_with(|| Restriction::Parts(Parts::default())), restriction) {
            (Restriction::Parts(known), Restriction::Parts(parts)) => {
                known.rows.extend(parts.rows);
                known.observations.extend(parts.observations);
                known.contexts.extend(parts.contexts);
            }
            (known, _) => *known = Restriction::All,
        }
    }

    fn restriction(&self, patient: &str) -> Option<&Restriction> {
        if self.only.as_ref().is_some_and(|only| !only.contains(patient)) {
            return Some(&Restriction::All);
        }
        self.restrictions.get(patient)
    }

    /// Returns, for each row, whether it may be read.
    ///
    /// # Errors
    /// Returns [`LakeError::Rows`] if the rows lack `row_key` or `patient_key`.
    pub fn mask(
        &self,
        protection: Protection,
        rows: &RecordBatch,
    ) -> Result<BooleanArray, LakeError> {
        let missing = || LakeError::Rows("a protected table lacks its keys".to_owned());
        let keys = rows.column_by_name(ROW_KEY).and_then(|one| one.as_primitive_opt::<Int64Type>());
        let keys = keys.ok_or_else(missing)?;
        let patients = rows.column_by_name(PATIENT_KEY).filter(|column| {
            column.as_string_view_opt().is_some() || column.as_string_opt::<i32>().is_some()
        });
        let patients = patients.ok_or_else(missing)?;
        let [observations, stays, contexts] =
            [OBSERVATION_ID, ENCOUNTER_KEY, CONTEXT_KEYS].map(|name| rows.column_by_name(name));
        let is_in = |column: Option<&ArrayRef>, at, set: &BTreeSet<String>| {
            column.and_then(|column| text(column, at)).is_some_and(|value| set.contains(value))
        };
        // Files are sorted by patient, so cache the last lookup.
        let mut last: Option<(&str, Option<&Restriction>)> = None;
        let mut visibility = Vec::with_capacity(rows.num_rows());
        for at in 0..rows.num_rows() {
            let restriction = text(patients, at).and_then(|patient| {
                let known = last.filter(|(key, _)| *key == patient);
                last.insert(known.unwrap_or_else(|| (patient, self.restriction(patient)))).1
            });
            visibility.push(match restriction {
                _ if self.withheld_rows.contains(&keys.value(at)) => false,
                None => true,
                Some(Restriction::All) => false,
                Some(Restriction::Parts(parts)) => {
                    let context = contexts.and_then(|column| text(column, at)).unwrap_or_default();
                    protection != Protection::Record
                        && !parts.rows.contains(&keys.value(at))
                        && !is_in(observations, at, &parts.observations)
                        && !is_in(stays, at, &parts.contexts)
                        && !context.split(' ').any(|key| parts.contexts.contains(key))
                }
            });
        }
        Ok(visibility.into())
    }
}

fn text(column: &ArrayRef, at: usize) -> Option<&str> {
    if column.is_null(at) {
        return None;
    }
    let view = column.as_string_view_opt().map(|column| column.value(at));
    view.or_else(|| column.as_string_opt::<i32>().map(|column| column.value(at)))
}
