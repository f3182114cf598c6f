//! The OMOP vocabularies that a site loads: the concept of each code, and the standard concepts
//! that it maps to.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read};
use std::sync::Arc;

use csv::{ReaderBuilder, StringRecord};

/// FHIR code systems and the OMOP vocabularies that contain their codes.
const SYSTEMS: [(&str, &[&str]); 21] = [
    ("http://snomed.info/sct", &["SNOMED"]),
    ("http://loinc.org", &["LOINC"]),
    ("http://www.nlm.nih.gov/research/umls/rxnorm", &["RxNorm", "RxNorm Extension"]),
    ("http://unitsofmeasure.org", &["UCUM"]),
    ("http://hl7.org/fhir/sid/icd-10-cm", &["ICD10CM"]),
    ("http://hl7.org/fhir/sid/icd-10", &["ICD10"]),
    ("http://hl7.org/fhir/sid/icd-9-cm", &["ICD9CM", "ICD9Proc"]),
    ("http://hl7.org/fhir/sid/icd-10-pcs", &["ICD10PCS"]),
    ("http://www.cms.gov/Medicare/Coding/ICD10", &["ICD10PCS"]),
    ("http://fhir.de/CodeSystem/bfarm/icd-10-gm", &["ICD10GM"]),
    ("http://fhir.de/CodeSystem/bfarm/ops", &["OPS"]),
    ("http://www.ama-assn.org/go/cpt", &["CPT4"]),
    ("http://www.cms.gov/Medicare/Coding/HCPCSReleaseCodeSets", &["HCPCS"]),
    ("urn:oid:2.16.840.1.113883.6.285", &["HCPCS"]),
    ("http://hl7.org/fhir/sid/ndc", &["NDC"]),
    ("http://hl7.org/fhir/sid/cvx", &["CVX"]),
    ("http://www.whocc.no/atc", &["ATC"]),
    ("http://nucc.org/provider-taxonomy", &["NUCC"]),
    ("http://hl7.org/fhir/sid/icd-o-3", &["ICDO3"]),
    ("http://terminology.hl7.org/CodeSystem/icd-o-3", &["ICDO3"]),
    ("http://www.orpha.net", &["Orphanet"]),
];

/// Finds concepts for codes.
pub trait Vocabulary {
    /// Returns the concept for a code in a FHIR code system, or `None` if the vocabularies do not
    /// contain it.
    fn concept(&self, system: &str, code: &str) -> Option<Concept>;
}

/// The concept of a code.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Concept {
    /// Its own id, standard or not.
    pub concept_id: i64,
    /// The standard concepts that represent it: itself, those that it maps to, or none.
    pub standard: Vec<Standard>,
}

/// A standard concept.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Standard {
    /// Its id.
    pub concept_id: i64,
    /// Its domain, as in `Condition`, which decides the table of a row.
    pub domain: Arc<str>,
}

/// An empty vocabulary: concepts are 0, and codes are kept only as source values.
pub(super) struct NoVocabulary;

impl Vocabulary for NoVocabulary {
    fn concept(&self, _system: &str, _code: &str) -> Option<Concept> {
        None
    }
}

/// Vocabularies downloaded from OHDSI's Athena. Each concept uses about 100 bytes of memory.
#[derive(Debug, Default)]
pub struct Athena {
    /// Concept ids by vocabulary and code.
    codes: BTreeMap<Arc<str>, BTreeMap<Box<str>, i64>>,
    /// Domains of the standard concepts.
    domains: BTreeMap<i64, Arc<str>>,
    maps_to: BTreeMap<i64, Vec<i64>>,
}

/// Why a vocabulary cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum VocabularyError {
    /// The file cannot be parsed as CSV.
    #[error("the vocabulary cannot be read")]
    Unreadable(#[from] csv::Error),
    /// The header line lacks a required column.
    #[error("{file} has no column {column} in its first line")]
    NoColumn {
        /// `CONCEPT.csv` or `CONCEPT_RELATIONSHIP.csv`.
        file: &'static str,
        /// The column.
        column: &'static str,
    },
    /// An id is not a number.
    #[error("{file}, line {line}: {column} is not a number")]
    NoNumber {
        /// `CONCEPT.csv` or `CONCEPT_RELATIONSHIP.csv`.
        file: &'static str,
        /// The line, from 1.
        line: u64,
        /// The column.
        column: &'static str,
    },
}

impl Athena {
    /// Reads `CONCEPT.csv` and `CONCEPT_RELATIONSHIP.csv`, either tab-separated as Athena writes
    /// them or comma-separated. Mappings that are no longer valid are skipped. An obsolete code can
    /// still map to a valid concept.
    ///
    /// # Errors
    /// Fails if a column is missing or an id is not a number.
    pub fn read(concepts: impl Read, relationships: impl Read) -> Result<Self, VocabularyError> {
        let mut athena = Self::default();
        let columns =
            ["concept_id", "domain_id", "vocabulary_id", "standard_concept", "concept_code"];
        let mut names: BTreeMap<String, Arc<str>> = BTreeMap::new();
        let mut shared = |name: &str| match names.get(name) {
            Some(known) => Arc::clone(known),
            None => Arc::clone(names.entry(name.to_owned()).or_insert_with(|| Arc::from(name))),
        };
        each("CONCEPT.csv", columns, concepts, |cells| {
            let id = cells.number(0)?;
            let [_, domain, vocabulary, standard, code] = cells.texts;
            if standard == "S" {
                athena.domains.insert(id, shared(domain));
            }
            // If two concepts share a code, the standard one wins, because the other was replaced.
            let codes = athena.codes.entry(shared(vocabulary)).or_default();
            if standard == "S" || !codes.contains_key(code) {
                codes.insert(code.into(), id);
            }
            Ok(())
        })?;
        let columns = ["concept_id_1", "concept_id_2", "relationship_id", "invalid_reason"];
        each("CONCEPT_RELATIONSHIP.csv", columns, relationships, |cells| {
            let [_, _, relationship, invalid] = cells.texts;
            if relationship == "Maps to" && invalid.is_empty() {
                athena.maps_to.entry(cells.number(0)?).or_default().push(cells.number(1)?);
            }
            Ok(())
        })?;
        Ok(athena)
    }
}

impl Vocabulary for Athena {
    fn concept(&self, system: &str, code: &str) -> Option<Concept> {
        let (_, vocabularies) = SYSTEMS.iter().find(|(known, _)| *known == system)?;
        let mut codes = vocabularies.iter().filter_map(|name| self.codes.get(*name));
        let concept_id = codes.find_map(|codes| codes.get(code)).copied()?;
        let itself = [concept_id];
        let targets = match self.maps_to.get(&concept_id) {
            Some(targets) if !self.domains.contains_key(&concept_id) => &targets[..],
            _ => &itself[..],
        };
        let standard = targets.iter().filter_map(|id| {
            Some(Standard { concept_id: *id, domain: Arc::clone(self.domains.get(id)?) })
        });
        Some(Concept { concept_id, standard: standard.collect() })
    }
}

struct Cells<'a, const N: usize> {
    file: &'static str,
    line: u64,
    columns: [&'static str; N],
    texts: [&'a str; N],
}

impl<const N: usize> Cells<'_, N> {
    fn number(&self, place: usize) -> Result<i64, VocabularyError> {
        let (file, line, column) = (self.file, self.line, self.columns[place]);
        let number = self.texts[place].parse();
        number.map_err(|_| VocabularyError::NoNumber { file, line, column })
    }
}

fn each<const N: usize>(
    file: &'static str,
    columns: [&'static str; N],
    source: impl Read,
    mut take: impl FnMut(Cells<'_, N>) -> Result<(), VocabularyError>,
) -> Result<(), VocabularyError> {
    let mut source = BufReader::with_capacity(1 << 16, source);
    let start = source.fill_buf().map_err(csv::Error::from)?;
    let has_tabs = start.iter().take_while(|byte| **byte != b'\n').any(|byte| *byte == b'\t');
    // Athena's concept names contain literal quotation marks, so quoting is disabled for its
    // tab-separated files.
    let delimiter = if has_tabs { b'\t' } else { b',' };
    let mut reader =
        ReaderBuilder::new().delimiter(delimiter).quoting(!has_tabs).from_reader(source);
    let header = reader.headers()?.clone();
    let mut places = [0; N];
    for (place, column) in places.iter_mut().zip(columns) {
        let is_it =
            |name: &str| name.trim_matches(['\u{feff}', ' ', '"']).eq_ignore_ascii_case(column);
        let found = header.iter().position(is_it);
        *place = found.ok_or(VocabularyError::NoColumn { file, column })?;
    }
    let mut record = StringRecord::new();
    while reader.read_record(&mut record)? {
        let texts = places.map(|place| record.get(place).unwrap_or_default().trim());
        let line = record.position().map_or(0, csv::Position::line);
        take(Cells { file, line, columns, texts })?;
    }
    Ok(())
}
