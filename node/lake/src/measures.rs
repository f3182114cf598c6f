//! Population queries: clinical quality measures and disease registries, each defined by an SQL
//! file with a header.
//!
//! A definition specifies each of its populations with a `SELECT`. [`Definition::sql`] combines
//! them into one query that returns a row per person or encounter of the initial population. The
//! warehouse runs it when a query refers to `measure_NAME(period)` or `registry_NAME(period)`.

mod codes;
mod compose;
mod definition;
mod limits;
mod period;

use std::sync::LazyLock;

pub use codes::{CodeSet, code_sets};
pub use definition::{Counts, Definition, DefinitionError, Goal, Kind, Population, Section};
pub use period::{Period, PeriodError};

macro_rules! texts {
    ($folder:literal: $($name:literal),* $(,)?) => {
        [$(($name, include_str!(concat!("../", $folder, "/", $name, ".sql")))),*]
    };
}

const MEASURES: [(&str, &str); 13] = texts!("measures":
    "antithrombotic-at-discharge",
    "blood-pressure-controlled",
    "breast-cancer-screening",
    "cervical-cancer-screening",
    "childhood-immunisation",
    "colorectal-cancer-screening",
    "depression-screening",
    "follow-up-after-discharge",
    "hba1c-poorly-controlled",
    "influenza-immunisation",
    "kidney-health-evaluation",
    "readmission-within-30-days",
    "statin-at-discharge",
);

const REGISTRIES: [(&str, &str); 11] = texts!("registries":
    "asthma",
    "atrial-fibrillation",
    "cancer",
    "chronic-kidney-disease",
    "copd",
    "coronary-heart-disease",
    "dementia",
    "diabetes",
    "heart-failure",
    "hypertension",
    "stroke",
);

static BUILT_IN: LazyLock<Vec<Definition>> = LazyLock::new(|| {
    let measures = MEASURES.iter().map(|one| (Kind::Measure, one));
    let registries = REGISTRIES.iter().map(|one| (Kind::Registry, one));
    let read = |(kind, (name, text)): (Kind, &(&str, &str))| Definition::read(kind, name, text);
    // A test verifies that every built-in definition parses.
    measures.chain(registries).filter_map(|one| read(one).ok()).collect()
});

/// Returns the built-in definitions, sorted by name within each kind.
#[must_use]
pub fn built_in() -> &'static [Definition] {
    &BUILT_IN
}

/// Returns the definition behind a table function, such as `measure_statin_at_discharge`.
#[must_use]
pub fn of_function(function: &str) -> Option<&'static Definition> {
    built_in().iter().find(|one| one.function() == function)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_built_in_definition_can_be_queried() {
        assert_eq!(built_in().len(), MEASURES.len() + REGISTRIES.len());
        let period = Period::read("2026").unwrap();
        for definition in built_in() {
            let sql = definition.sql(period).unwrap();
            assert!(!sql.contains('{'), "{}: {sql}", definition.name);
            assert!(!definition.source.is_empty(), "{}", definition.name);
            assert_eq!(of_function(&definition.function()), Some(definition));
        }
    }
}
