//! Tests with FHIR resources from the personal health device and point-of-care device guides: each
//! file is valid, and its measurements are recognised for scoring by their IEEE 11073 codes.

use schema_fhir::{ExtractContext, Resource, extract};
use schema_fhir_r4::xml::from_xml;
use schema_types::ids::{SourceId, TenantId};

use super::*;

/// The expected measure values by file. Other files have none.
const MEASURED: [(&str, &[&str]); 3] = [
    (
        "compound-numeric-blood-pressure-no-mean.json",
        &["systolic-pressure 116", "diastolic-pressure 71"],
    ),
    ("numeric-spo2-alarm.json", &["oxygen-saturation 79.0"]),
    ("temperature-observation.json", &["body-temperature 36.5"]),
];

#[schema_testing::requires(corpus)]
#[test]
fn device_resources_are_valid_and_map_to_measures() {
    let folder = corpus();
    let context = ExtractContext {
        tenant: TenantId::new("test"),
        source: SourceId::new("hub"),
        message: Default::default(),
        received_at: Timestamp::from_unix_seconds(0),
    };
    let mut count = 0;
    for kind in ["phd", "pocd"] {
        for entry in std::fs::read_dir(folder.with_file_name("devices-fhir").join(kind)).unwrap() {
            let path = entry.unwrap().path();
            let bytes = std::fs::read(&path).unwrap();
            let name = path.file_name().unwrap().to_str().unwrap();
            let resource = match name.ends_with(".xml") {
                true => from_xml(&bytes).unwrap(),
                false => serde_json::from_slice(&bytes).unwrap(),
            };
            let issues = validate(&resource, &Validation::default());
            let errors = issues.iter().filter(|issue| issue.severity == Severity::Error);
            assert_eq!(
                errors.collect::<Vec<_>>(),
                Vec::<&schema_fhir_r4::validate::Issue>::new(),
                "{name}"
            );
            let resource = Resource::from_value(resource).unwrap();
            assert!(resource.validate().is_empty(), "{name}");
            let measured: Vec<String> = extract(&resource, &context)
                .observations
                .iter()
                .filter_map(|one| one.measured)
                .map(|(measure, value)| format!("{} {value}", measure.label()))
                .collect();
            let expected = MEASURED.iter().find(|(file, _)| *file == name);
            assert_eq!(measured, expected.map(|(_, values)| *values).unwrap_or_default(), "{name}");
            count += 1;
        }
    }
    assert_eq!(count, 20);
}
