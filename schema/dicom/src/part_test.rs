//! Tests the mapping of files to resources, including every file of the corpus.

use std::path::{Path, PathBuf};

use schema_fhir_r4::validate::{Severity, Validation, validate};
use schema_types::time::Timestamp;
use serde_json::{Value, json};

use super::*;
use crate::attributes::AttributeValue;

fn reading() -> ConversionContext<'static> {
    ConversionContext {
        source: "test",
        received_at: Timestamp::from_unix_micros(0),
        east_seconds: &|_| 3_600,
    }
}

fn resources(part: &Part) -> Vec<Value> {
    part.drafts.iter().map(|draft| draft.resource.expose().clone()).collect()
}

/// Returns the validation errors of a resource, ignoring its references to other converted
/// resources that have no id yet.
fn errors(resource: &Value) -> Vec<String> {
    let mut resource = resource.clone();
    if resource.get("subject").is_some() {
        resource["subject"]["reference"] = json!("Patient/1");
    }
    let issues = validate(&resource, &Validation::default());
    let errors = issues.iter().filter(|issue| issue.severity == Severity::Error);
    errors.map(|issue| format!("{issue:?}")).collect()
}

#[test]
fn a_study_becomes_patient_and_imaging_study() {
    let mut attributes = Attributes::default();
    let mut issuer = Attributes::default();
    issuer.set(tags::UNIVERSAL_ENTITY_ID, "1.2.840.99.1");
    issuer.set(tags::UNIVERSAL_ENTITY_ID_TYPE, "ISO");
    let mut code = Attributes::default();
    code.set(tags::CODE_VALUE, "24627-2");
    code.set(tags::CODING_SCHEME_DESIGNATOR, "LN");
    code.set(tags::CODE_MEANING, "CT Chest");
    let qualifiers = tags::ISSUER_OF_PATIENT_ID_QUALIFIERS_SEQUENCE;
    attributes.put(qualifiers, AttributeValue::Items(vec![issuer]));
    attributes.put(tags::PROCEDURE_CODE_SEQUENCE, AttributeValue::Items(vec![code]));
    for (tag, text) in [
        (tags::PATIENT_ID, "4711"),
        (tags::PATIENT_NAME, "Canary^Ada^M^Dr^PhD=山田^太郎"),
        (tags::PATIENT_BIRTH_DATE, "1961.05.04"),
        (tags::PATIENT_SEX, "F"),
        (tags::STUDY_INSTANCE_UID, "1.2.3"),
        (tags::STUDY_DATE, "20260102"),
        (tags::STUDY_TIME, "090807.500"),
        (tags::ACCESSION_NUMBER, "A77"),
        (tags::REFERRING_PHYSICIAN_NAME, "Robin^Eva"),
    ] {
        attributes.set(tag, text);
    }
    let mut series = SeriesContent { instance_count: 1, ..SeriesContent::default() };
    for (tag, text) in [
        (tags::SERIES_INSTANCE_UID, "1.2.3.1"),
        (tags::SERIES_NUMBER, "2"),
        (tags::MODALITY, "CT"),
        (tags::BODY_PART_EXAMINED, "CHEST"),
    ] {
        series.attributes.set(tag, text);
    }
    let mut instance = Attributes::default();
    instance.set(tags::SOP_INSTANCE_UID, "1.2.3.1.1");
    instance.set(tags::SOP_CLASS_UID, uids::CT_IMAGE_STORAGE);
    instance.set(tags::INSTANCE_NUMBER, "-1");
    series.instances.push(instance);
    let part = study_part(&StudyContent { attributes, series: vec![series] }, &reading(), "");
    let [patient, study] = &resources(&part)[..] else { panic!("two resources") };
    let system = "urn:oid:1.2.840.99.1";
    assert_eq!(patient["identifier"], json!([{ "system": system, "value": "4711" }]));
    assert_eq!(patient["name"][0]["given"], json!(["Ada", "M"]));
    assert_eq!(patient["name"][0]["prefix"], json!(["Dr"]));
    assert_eq!(patient["name"][1]["family"], "山田");
    assert_eq!(patient["birthDate"], "1961-05-04");
    assert_eq!(study["started"], "2026-01-02T09:08:07.500+01:00");
    assert_eq!(study["identifier"][0]["value"], "urn:oid:1.2.3");
    assert_eq!(study["identifier"][1]["value"], "A77");
    assert_eq!(study["referrer"]["display"], "Eva Robin");
    assert_eq!(study["procedureCode"][0]["coding"][0]["system"], "http://loinc.org");
    assert_eq!(study["series"][0]["bodySite"]["code"], "816094009");
    assert_eq!(study["series"][0]["instance"][0].get("number"), None);
    assert_eq!((errors(patient), errors(study)), (Vec::new(), Vec::new()));
}

/// The corpus files that are rejected, with their error codes.
const REFUSED: [(&str, ErrorCode); 10] = [
    ("DICOMDIR", ErrorCode::FileKind),
    ("JPEGLSNearLossless_08.dcm", ErrorCode::FileMissing),
    ("JPEGLSNearLossless_16.dcm", ErrorCode::FileMissing),
    ("SC_rgb_jls_lossy_line.dcm", ErrorCode::FileMissing),
    ("SC_rgb_jls_lossy_sample.dcm", ErrorCode::FileMissing),
    ("UN_sequence.dcm", ErrorCode::FileMissing),
    ("meta_missing_tsyntax.dcm", ErrorCode::FileMissing),
    ("no_meta.dcm", ErrorCode::FileUnreadable),
    ("no_meta_group_length.dcm", ErrorCode::FileMissing),
    ("priv_SQ.dcm", ErrorCode::FileMissing),
];

fn files(folder: &Path, found: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() { files(&path, found) } else { found.push(path) }
    }
}

#[expect(clippy::disallowed_methods, reason = "an environment variable locates the corpus")]
fn corpus() -> PathBuf {
    let root = std::env::var("MEDULLA_CORPUS").expect("MEDULLA_CORPUS should be set");
    PathBuf::from(root).join("dicom")
}

#[schema_testing::requires(corpus)]
#[test]
fn every_corpus_file_is_read_or_rejected_as_expected() {
    let folder = corpus();
    let table = std::fs::read_to_string(folder.join("expected-headers.tsv")).unwrap();
    let mut found = Vec::new();
    files(&folder.join("files"), &mut found);
    assert_eq!(found.len(), table.lines().count() - 1);
    for path in found {
        let bytes = std::fs::read(&path).unwrap();
        let name = path.strip_prefix(folder.join("files")).unwrap().to_str().unwrap();
        let row = table.lines().find(|line| line.split('\t').next() == Some(name)).unwrap();
        let expected: Vec<&str> = row.split('\t').collect();
        let refused = REFUSED.iter().find(|(file, _)| name.ends_with(file)).map(|(_, code)| *code);
        let parts = read(&bytes, &reading());
        assert_eq!(parts.as_ref().err().map(|refusal| refusal.code), refused, "{name}");
        let Ok(parts) = parts else { continue };
        let is_cut = name == "MR_truncated.dcm";
        assert_eq!(parts[0].left.len(), usize::from(is_cut), "{name}: {:?}", parts[0].left);
        let [patient, study] = &resources(&parts[0])[..] else { panic!("two resources") };
        assert_eq!((errors(patient), errors(study)), (Vec::new(), Vec::new()), "{name}");
        let number = patient.pointer("/identifier/0/value").and_then(Value::as_str);
        assert_eq!(number.unwrap_or_default(), expected[4], "{name}");
        let uid = format!("urn:oid:{}", expected[6]);
        assert_eq!(study["identifier"][0]["value"], uid, "{name}");
        assert_eq!(study["series"][0]["uid"], expected[7], "{name}");
        assert_eq!(study["series"][0]["instance"][0]["uid"], expected[8], "{name}");
        let file = DicomFile::open(&bytes).unwrap();
        let all = Attributes::read(file.elements(), |tag| attribute_level(tag).is_some());
        let person = all.text(tags::PATIENT_NAME).trim_end_matches('=');
        assert_eq!(person, expected[5], "{name}");
        // Reading must not panic, wherever the file is truncated.
        for length in (0..bytes.len().min(4_000)).step_by(97) {
            drop(read(&bytes[..length], &reading()));
        }
    }
}
