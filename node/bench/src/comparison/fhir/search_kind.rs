//! The searches of the `fhir` benchmark, with new parameter values on each run. Each returns at
//! most a page of twenty results, and returns as many results in a large store as in a small one.

use super::population::{self, Draws, IDENTIFIER_SYSTEM, Population};

/// A kind of search.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SearchKind {
    /// Observations by code, across all patients.
    Code,
    /// Observations by patient and code, latest first.
    PatientAndCode,
    /// Patients by name.
    Family,
    /// A patient by identifier.
    Identifier,
    /// Encounters by status and earliest date.
    StatusAndDate,
    /// Observations by patient identifier (a chained search).
    Chain,
    /// Observations by code, including their patients.
    Include,
}

/// The parameter values of one search.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SearchValues {
    /// The patient's number.
    pub patient: u64,
    /// The observation code.
    pub code: &'static str,
    /// The earliest date.
    pub day: String,
}

impl SearchValues {
    /// Picks random values for a store with the given number of patients.
    pub fn draw(patients: u64, draws: &mut Draws) -> Self {
        let patient = draws.below(patients);
        Self { patient, code: population::code(draws), day: population::day(draws) }
    }
}

impl SearchKind {
    /// All kinds of search.
    pub const ALL: [Self; 7] = [
        Self::Code,
        Self::PatientAndCode,
        Self::Family,
        Self::Identifier,
        Self::StatusAndDate,
        Self::Chain,
        Self::Include,
    ];

    /// Returns the search's name in reports.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Code => "code",
            Self::PatientAndCode => "patient_and_code",
            Self::Family => "family",
            Self::Identifier => "identifier",
            Self::StatusAndDate => "status_and_date",
            Self::Chain => "chain",
            Self::Include => "include",
        }
    }

    /// Returns the search URL, relative to the FHIR base.
    #[must_use]
    pub fn query(self, population: Population, wanted: &SearchValues) -> String {
        let SearchValues { patient, code, day } = wanted;
        let number = format!("{IDENTIFIER_SYSTEM}%7C{}", population::identifier(*patient));
        match self {
            Self::Code => format!("Observation?code={code}&_count=20"),
            Self::PatientAndCode => {
                let patient = population::patient_id(*patient);
                format!("Observation?patient={patient}&code={code}&_sort=-date")
            }
            Self::Family => format!("Patient?family={}", population.family(*patient)),
            Self::Identifier => format!("Patient?identifier={number}"),
            Self::StatusAndDate => {
                format!("Encounter?date=ge{day}&status=cancelled&_count=20")
            }
            Self::Chain => format!("Observation?patient.identifier={number}&_count=20"),
            Self::Include => {
                format!("Observation?code={code}&_count=20&_include=Observation:subject")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn search_urls_use_standard_fhir_syntax() {
        let wanted = SearchValues { patient: 12, code: "8867-4", day: "2025-02-03".to_owned() };
        let query = |question: SearchKind| question.query(Population { seed: 1 }, &wanted);
        assert_eq!(
            query(SearchKind::PatientAndCode),
            "Observation?patient=bench-00000012&code=8867-4&_sort=-date"
        );
        assert_eq!(
            query(SearchKind::Identifier),
            "Patient?identifier=urn:oid:2.16.840.1.113883.19.5.99%7C00000012"
        );
        assert_eq!(
            query(SearchKind::StatusAndDate),
            "Encounter?date=ge2025-02-03&status=cancelled&_count=20"
        );
    }
}
