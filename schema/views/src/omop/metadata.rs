//! Rows that do not come from a single resource: observation periods and the description of the
//! data source.

use std::collections::BTreeMap;

use chrono::NaiveDate;
use serde_json::Value;

use super::concepts::fixed_concept;
use super::row::{OmopRow, OmopRowBuilder, SkippedRow};
use super::tables::{Kind, table};

/// Builds a person's observation period. There is one per person, so it uses the person's id.
///
/// # Errors
/// Never fails, because both dates are given. The return type matches that of the other row
/// builders.
pub fn observation_period(
    person_id: i64,
    first: NaiveDate,
    last: NaiveDate,
) -> Result<OmopRow, SkippedRow> {
    period(person_id, &first.to_string(), &last.to_string())
}

fn period(person_id: i64, first: &str, last: &str) -> Result<OmopRow, SkippedRow> {
    let mut draft = OmopRowBuilder::new("observation_period");
    draft.set("observation_period_id", person_id).set("person_id", person_id);
    draft.set("observation_period_start_date", first).set("observation_period_end_date", last);
    draft.set("period_type_concept_id", fixed_concept("type", "algorithm"));
    draft.finish()
}

/// The first and last date in each person's rows. OMOP derives observation periods from these when
/// the source has none. A caller that already has the dates, such as a lake query, needs only
/// [`observation_period`].
#[derive(Debug, Default)]
pub struct Periods(BTreeMap<i64, (String, String)>);

impl Periods {
    /// Records the dates of a row: start dates, dates of findings and visit end dates.
    pub fn record_dates(&mut self, row: &OmopRow) {
        let Some(person) = row.get("person_id").as_i64() else { return };
        if matches!(row.table, "person" | "death" | "observation_period") {
            return;
        }
        let fields = table(row.table).map(|table| &table.fields[..]).unwrap_or_default();
        for (field, value) in fields.iter().zip(&row.values) {
            let is_end = field.name.ends_with("_end_date") && !field.name.starts_with("visit");
            let Value::String(date) = value else { continue };
            if field.kind != Kind::Date || is_end {
                continue;
            }
            let (first, last) =
                self.0.entry(person).or_insert_with(|| (date.clone(), date.clone()));
            if *date < *first {
                first.clone_from(date);
            } else if *date > *last {
                last.clone_from(date);
            }
        }
    }

    /// The rows of `observation_period`.
    pub fn rows(&self) -> impl Iterator<Item = OmopRow> {
        self.0.iter().filter_map(|(person, (first, last))| period(*person, first, last).ok())
    }
}

/// The description of the data in `cdm_source`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Source {
    /// The name of the data, up to 255 characters.
    pub name: String,
    /// Its abbreviation, up to 25 characters.
    pub abbreviation: String,
    /// The holder of the data.
    pub holder: String,
    /// A description of the data.
    pub description: Option<String>,
    /// The date on which the data was extracted from its source.
    pub extracted_on: NaiveDate,
    /// The date on which the tables were generated.
    pub released_on: NaiveDate,
    /// The vocabulary version, such as `v5.0 30-AUG-24`, or `None` if no vocabularies are loaded.
    pub vocabulary_version: Option<String>,
}

/// Builds the single row of `cdm_source`.
///
/// # Errors
/// Fails if a required text field is empty.
pub fn cdm_source(source: &Source) -> Result<OmopRow, SkippedRow> {
    let mut draft = OmopRowBuilder::new("cdm_source");
    draft.set("cdm_source_name", source.name.clone());
    draft.set("cdm_source_abbreviation", source.abbreviation.clone());
    draft.set("cdm_holder", source.holder.clone());
    draft.set("source_description", source.description.clone());
    draft.set("source_release_date", source.extracted_on.to_string());
    draft.set("cdm_release_date", source.released_on.to_string());
    draft.set("cdm_version", "5.4").set("cdm_version_concept_id", fixed_concept("cdm", "5.4"));
    let version = source.vocabulary_version.clone();
    draft.set("vocabulary_version", version.unwrap_or_else(|| "none".to_owned()));
    draft.finish()
}
