//! The `patient_access` table: the inputs to the access decision for each record. Records without
//! consents or security labels share one decision per set of facilities. Every other record gets
//! its own decision. A row without a patient contains the labels of the Group with the same
//! `row_key`.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use actors_core::Entity as _;
use actors_core::access::Grant;
use actors_core::consent::{self, ConsentQuery};
use actors_patient::Patient;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, PrincipalId};
use schema_types::patient::PatientState;
use schema_types::privacy::{ConsentDecision, Provision};
use schema_types::time::Timestamp;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::{Parts, Restriction, RowFilter};
use crate::delta::{TableState, read_state};
use crate::error::LakeError;
use crate::files::Files;
use crate::parquet_file;
use crate::position::check_complete;
use crate::privacy::PRIVACY;
use crate::protection::Protection;
use crate::pseudonyms::Pseudonymiser;
use crate::read::{integer_cell, text};
use crate::rows::Cell;
use crate::shape::ColumnKind::{Text, Whole};
use crate::shape::{PATIENT_KEY, Period, ROW_KEY, Shape};

/// The name of the table.
pub const PATIENT_ACCESS: &str = "patient_access";
const RESEARCH: &str = "HRESCH";
const RESEARCHER: &str = "researcher";

/// Returns the schema of the table.
#[must_use]
pub fn shape() -> Shape {
    let columns = [
        ("patient_id", Text),
        ("facilities", Text),
        ("merged_into_key", Text),
        ("marks", Text),
        ("committed_version", Whole),
    ];
    Shape::new(PRIVACY, Protection::Internal, PATIENT_ACCESS, Period::Ever, &columns)
}

/// The consents and security labels of a record. They are used for research exports, which are made
/// without a node. Queries use the record's current state instead.
#[derive(Debug, Default, Serialize, Deserialize)]
struct AccessMarks {
    consents: Vec<Provision>,
    /// The restriction that results if all labelled data of the record is withheld.
    labelled: Option<Restriction>,
}

/// Returns the cells of a record, without `committed_version`.
pub(crate) fn cells(
    names: &Pseudonymiser,
    patient: &EntityId,
    state: &PatientState,
) -> Result<Vec<Cell>, LakeError> {
    let failed = |error: serde_json::Error| LakeError::Rows(error.to_string());
    // Ignore consents and labels inherited from merged records, which can change without an event
    // in this record.
    let mut state = Cow::Borrowed(state);
    if state.merge_marks.0.is_some() {
        state.to_mut().merge_marks.0 = None;
    }
    let state = &*state;
    let facts = Patient::facts(patient, state);
    let labelled = match facts.labels.is_empty() {
        true => {
            Restriction::of_labels(names, &names.entity(patient), state, &Patient::labels(state))
        }
        false => Some(Restriction::All),
    };
    let marks = AccessMarks { consents: facts.consents, labelled };
    let is_marked = !marks.consents.is_empty() || marks.labelled.is_some();
    let marks = is_marked.then(|| serde_json::to_string(&marks)).transpose().map_err(failed)?;
    let merged_into = state.merged_into.as_ref().map(|(into, _)| names.entity(into));
    Ok(vec![
        Cell::text(patient.key()),
        Cell::text(serde_json::to_string(&facts.facilities).map_err(failed)?),
        Cell::text(merged_into.as_deref().unwrap_or_default()),
        Cell::text(marks.unwrap_or_default()),
    ])
}

/// Returns the cells of a Group that has security labels and is stored outside patient records.
pub(crate) fn group_cells(labels: Vec<String>, version: i64) -> Vec<Cell> {
    let labels = Cell::text(serde_json::Value::from(labels).to_string());
    vec![Cell::Empty, Cell::Empty, Cell::Empty, labels, Cell::Whole(version)]
}

/// A row of the table.
pub(crate) struct Entry<'a> {
    row_key: i64,
    pub(crate) key: &'a str,
    pub(crate) id: &'a str,
    /// The record's facilities as text, which is a key of [`Index::facilities`].
    pub(crate) facilities: &'a str,
    merged_into: &'a str,
    marks: &'a str,
}

/// A record that has a consent or a security label, or is merged with such a record.
#[derive(Debug)]
pub(crate) struct MarkedRecord {
    pub(crate) key: String,
    pub(crate) id: String,
    marks: AccessMarks,
}

/// A summary of the table at one version. Its size depends on how many records are merged or have
/// consents or labels, not on the total number of patients.
#[derive(Debug)]
pub(crate) struct Index {
    files: Files,
    state: TableState,
    /// The distinct sets of facilities, by their text in the table.
    pub(crate) facilities: BTreeMap<String, Vec<String>>,
    pub(crate) marked: Vec<MarkedRecord>,
    /// For each security label, the row keys of the Groups outside patient records that have it.
    pub(crate) groups: BTreeMap<String, Vec<i64>>,
    /// Merges, in both directions.
    merges: BTreeMap<String, Vec<String>>,
}

fn parse<T: DeserializeOwned>(json: &str) -> Result<T, LakeError> {
    serde_json::from_str(json).map_err(|_| LakeError::corrupt(PATIENT_ACCESS, "a row is invalid"))
}

impl Index {
    /// Reads the latest version of the table. Returns `known` if it already is that version.
    pub(crate) fn read(lake: &Files, known: Option<Arc<Self>>) -> Result<Arc<Self>, LakeError> {
        check_complete(lake)?;
        let files = lake.within(&shape().folder());
        let state = read_state(&files, None)?.ok_or_else(|| LakeError::Resource {
            code: ErrorCode::Inconsistent,
            message: "the lake has no consents and labels yet: start a node to update it"
                .to_owned(),
        })?;
        // A rebuild may have emptied the table since the first check.
        check_complete(lake)?;
        if let Some(known) = known.filter(|known| known.state == state) {
            return Ok(known);
        }
        let (mut facilities, mut marked) = (BTreeMap::new(), Vec::new());
        let mut merges: BTreeMap<String, Vec<String>> = BTreeMap::new();
        let mut groups: BTreeMap<String, Vec<i64>> = BTreeMap::new();
        scan(&files, &state, |entry| {
            if entry.key.is_empty() {
                for label in parse::<Vec<String>>(entry.marks)? {
                    groups.entry(label).or_default().push(entry.row_key);
                }
                return Ok(());
            }
            if !facilities.contains_key(entry.facilities) {
                facilities.insert(entry.facilities.to_owned(), parse(entry.facilities)?);
            }
            if !entry.marks.is_empty() {
                let (key, id) = (entry.key.to_owned(), entry.id.to_owned());
                marked.push(MarkedRecord { key, id, marks: parse(entry.marks)? });
            }
            if !entry.merged_into.is_empty() {
                for (from, to) in [(entry.key, entry.merged_into), (entry.merged_into, entry.key)] {
                    merges.entry(from.to_owned()).or_default().push(to.to_owned());
                }
            }
            Ok(())
        })?;
        let mut index = Self { files, state, facilities, marked, groups, merges };
        let partners = index.unmarked_partners()?;
        index.marked.extend(partners);
        Ok(Arc::new(index))
    }

    /// Returns the records that have no consents or labels themselves, but are merged with a record
    /// that does.
    fn unmarked_partners(&self) -> Result<Vec<MarkedRecord>, LakeError> {
        let merged = self.marked.iter().filter(|record| self.merges.contains_key(&record.key));
        let keys: BTreeSet<&str> = merged.flat_map(|record| self.person(&record.key)).collect();
        let mut partners = Vec::new();
        if !keys.is_empty() {
            self.for_each(|entry| {
                if entry.marks.is_empty() && keys.contains(entry.key) {
                    let (key, id) = (entry.key.to_owned(), entry.id.to_owned());
                    partners.push(MarkedRecord { key, id, marks: AccessMarks::default() });
                }
            })?;
        }
        Ok(partners)
    }

    /// Visits the row of every record.
    pub(crate) fn for_each(&self, mut visit: impl FnMut(&Entry<'_>)) -> Result<(), LakeError> {
        scan(&self.files, &self.state, |entry| {
            if !entry.key.is_empty() {
                visit(entry);
            }
            Ok(())
        })
    }

    /// Returns a record and all records that are connected to it by merges.
    fn person<'a>(&'a self, key: &'a str) -> Vec<&'a str> {
        let (mut found, mut waiting) = (BTreeSet::from([key]), vec![key]);
        while let Some(next) = waiting.pop() {
            let others = self.merges.get(next).into_iter().flatten().map(String::as_str);
            waiting.extend(others.filter(|other| found.insert(*other)));
        }
        found.into_iter().collect()
    }

    /// Adds the restriction of a record to a filter, for every record of the same person.
    pub(crate) fn restrict(&self, filter: &mut RowFilter, key: &str, restriction: Restriction) {
        for other in self.person(key).into_iter().filter(|other| *other != key) {
            let shared = match &restriction {
                Restriction::All => Restriction::All,
                Restriction::Parts(parts) => Restriction::Parts(Parts {
                    contexts: parts.contexts.clone(),
                    ..Parts::default()
                }),
            };
            filter.restrict(other, shared);
        }
        filter.restrict(key, restriction);
    }
}

fn scan(
    files: &Files,
    state: &TableState,
    mut visit: impl FnMut(&Entry<'_>) -> Result<(), LakeError>,
) -> Result<(), LakeError> {
    let columns = [PATIENT_KEY, "patient_id", "facilities", "merged_into_key", "marks"];
    let read = [&[ROW_KEY][..], &columns].concat();
    for path in state.files.keys() {
        let missing = || LakeError::corrupt(PATIENT_ACCESS, "a file is missing");
        for rows in parquet_file::read(files.get(path)?.ok_or_else(missing)?, Some(&read))? {
            for at in 0..rows.num_rows() {
                let [key, id, facilities, merged_into, marks] =
                    columns.map(|column| text(&rows, column, at));
                let row_key = integer_cell(&rows, ROW_KEY, at).unwrap_or_default();
                visit(&Entry { row_key, key, id, facilities, merged_into, marks })?;
            }
        }
    }
    Ok(())
}

/// Returns the filter for an unspecified researcher. It withholds all labelled data. It also
/// withholds all data of a patient whose consent denies research use, whether in general, to the
/// role `researcher`, or to any specific actor.
///
/// # Errors
/// Returns [`LakeError`] if the table cannot be read.
pub fn research_filter(lake: &Files, now: Timestamp) -> Result<RowFilter, LakeError> {
    let index = Index::read(lake, None)?;
    let withheld_rows = index.groups.values().flatten().copied().collect();
    let mut filter = RowFilter { withheld_rows, hides_identity: true, ..RowFilter::default() };
    for MarkedRecord { key, marks, .. } in &index.marked {
        let mut roles = vec![RESEARCHER.to_owned()];
        refused_actors(&marks.consents, false, &mut roles);
        let look = ConsentQuery {
            principal: &PrincipalId::new(RESEARCHER),
            grant: &Grant { roles, ..Grant::default() },
            purpose: RESEARCH,
            labels: &[],
            resource_type: None,
            now,
        };
        let is_refused = consent::decide(&marks.consents, &look) == ConsentDecision::Deny;
        if let Some(restriction) =
            is_refused.then_some(Restriction::All).or_else(|| marks.labelled.clone())
        {
            index.restrict(&mut filter, key, restriction);
        }
    }
    Ok(filter)
}

/// Collects the actors to whom consent provisions explicitly deny research use.
fn refused_actors(provisions: &[Provision], is_research: bool, actors: &mut Vec<String>) {
    for provision in provisions {
        let is_research = is_research || provision.purposes.iter().any(|one| one == RESEARCH);
        if is_research && provision.stance == ConsentDecision::Deny {
            actors.extend(provision.actors.iter().cloned());
        }
        refused_actors(&provision.exceptions, is_research, actors);
    }
}
