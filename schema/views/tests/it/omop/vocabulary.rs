//! Tests of concept lookup in a site's vocabularies.

use schema_views::omop::{Athena, Concept, Standard, Vocabulary, VocabularyError};

use super::*;

/// Fictitious concepts in Athena's column layout.
const CONCEPTS: &str = "\
concept_id\tconcept_name\tdomain_id\tvocabulary_id\tconcept_class_id\tstandard_concept\t\
concept_code\tvalid_start_date\tvalid_end_date\tinvalid_reason
11\tA \"fever\tCondition\tSNOMED\tClinical Finding\tS\t100\t19700101\t20991231\t
12\tFever, old\tCondition\tICD10CM\t3-char\t\tR50\t19700101\t20991231\t
13\tTravel\tObservation\tSNOMED\tClinical Finding\tS\t101\t19700101\t20991231\t
14\tGone\tCondition\tICD10CM\t3-char\t\tX99\t19700101\t20991231\t
15\tmilligram\tUnit\tUCUM\tUnit\tS\tmg\t19700101\t20991231\t
";
const RELATIONSHIPS: &str = "\
concept_id_1\tconcept_id_2\trelationship_id\tvalid_start_date\tvalid_end_date\tinvalid_reason
12\t11\tMaps to\t19700101\t20991231\t
12\t13\tMaps to\t19700101\t20991231\t
12\t15\tIs a\t19700101\t20991231\t
14\t11\tMaps to\t19700101\t20200101\tD
";
const ICD: &str = "http://hl7.org/fhir/sid/icd-10-cm";

fn athena() -> Athena {
    Athena::read(CONCEPTS.as_bytes(), RELATIONSHIPS.as_bytes()).unwrap()
}

#[test]
fn codes_map_to_standard_concepts() {
    let standard = |concept_id, domain: &str| Standard { concept_id, domain: domain.into() };
    let fever = standard(11, "Condition");
    let own = Concept { concept_id: 11, standard: vec![fever.clone()] };
    assert_eq!(athena().concept("http://snomed.info/sct", "100"), Some(own));
    let both = Concept { concept_id: 12, standard: vec![fever, standard(13, "Observation")] };
    assert_eq!(athena().concept(ICD, "R50"), Some(both));
    let none = Concept { concept_id: 14, standard: Vec::new() };
    assert_eq!(athena().concept(ICD, "X99"), Some(none));
    assert_eq!(athena().concept(ICD, "R51"), None);
    assert_eq!(athena().concept("urn:of-the-house", "R50"), None);
}

#[test]
fn files_may_have_commas_or_other_line_ends() {
    let commas = |text: &str| text.replace('"', "\"\"").replace('\t', ",").replace('\n', "\r\n");
    let quoted = |text: &str, name: &str| text.replace(name, &format!("\"{name}\""));
    let concepts = quoted(&quoted(&commas(CONCEPTS), "A \"\"fever"), "Fever, old");
    let read = Athena::read(concepts.as_bytes(), commas(RELATIONSHIPS).as_bytes()).unwrap();
    assert_eq!(read.concept(ICD, "R50"), athena().concept(ICD, "R50"));
    let marked = format!("\u{feff}{CONCEPTS}");
    let read = Athena::read(marked.as_bytes(), RELATIONSHIPS.as_bytes()).unwrap();
    assert_eq!(read.concept(ICD, "R50"), athena().concept(ICD, "R50"));
}

#[test]
fn invalid_file_reports_the_fault() {
    let swapped = Athena::read(RELATIONSHIPS.as_bytes(), CONCEPTS.as_bytes()).unwrap_err();
    assert!(matches!(swapped, VocabularyError::NoColumn { column: "concept_id", .. }));
    let concepts = CONCEPTS.replace("\n13\t", "\n13x\t");
    let wrong = Athena::read(concepts.as_bytes(), RELATIONSHIPS.as_bytes()).unwrap_err();
    assert_eq!(wrong.to_string(), "CONCEPT.csv, line 4: concept_id is not a number");
}

#[test]
fn the_domain_decides_the_table() {
    let athena = athena();
    let context = Context { vocabulary: &athena, ..Context::default() };
    let condition = json!({
        "resourceType": "Condition", "id": "1", "onsetDateTime": "2024-03-01",
        "subject": { "reference": "Patient/1" },
        "code": { "coding": [
            { "system": "urn:of-the-house", "code": "7" }, { "system": ICD, "code": "R50" },
        ] },
    });
    let mapped = mapper().rows(&condition, &context);
    let [fever, travel] = &mapped.rows[..] else { panic!("{mapped:?}") };
    let names = ["condition_concept_id", "condition_source_concept_id", "condition_source_value"];
    let expected = json!([11, 12, "R50"]);
    assert_eq!((fever.table, fields(fever, names)), ("condition_occurrence", expected));
    let names = ["observation_concept_id", "observation_date"];
    let expected = json!([13, "2024-03-01"]);
    assert_eq!((travel.table, fields(travel, names)), ("observation", expected));
    let nameless = with(condition, &json!({ "id": null }));
    let mapped = mapper().rows(&nameless, &context);
    assert_eq!((mapped.rows.len(), mapped.left.len()), (0, 2));
}
