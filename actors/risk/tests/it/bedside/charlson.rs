//! Tests of the Charlson index against another implementation and with real-world diagnosis code
//! formats.

use std::collections::BTreeMap;

use actors_risk::bedside::{
    self, Comorbidities, Comorbidity, Inputs, Points, WhyNotCounted, comorbidities,
};

use super::people::{adult, exact, total};

const WHO: &str = "http://hl7.org/fhir/sid/icd-10";
const GERMAN: &str = "http://fhir.de/CodeSystem/bfarm/icd-10-gm";
const CLINICAL: &str = "http://hl7.org/fhir/sid/icd-10-cm";

/// Each line has the expected points followed by random codes. The points come from `comorbidipy`
/// 0.5.0 with Quan's codes and Charlson's weights.
const VECTORS: &str = "\
4 M83.0 K70.4 Z95.9
4 F01.6 E14.0 C33.0 D28.9 S74.6
0 B71.2
5 K72.1 G81.8 F13.9
9 C03.1 H34.0 E10.6 I86.4 G83.1
6 C52.5 K71.5 E14.1 G04.1
8 N05.4 E13.7 I64.1 B18.5 C71.6
2 C97.8
5 K43.5 C53.1 I60.1 G82.9 O36.6
5 C56.5 J47.7 E13.7 E14.8 C75.1 C18.8
4 N70.4 Z49.1 C07.3
2 M35.1 E13.1
1 K71.7
3 M32.6 G83.4 Q79.0
3 R50.6 J41.7 G46.3 E10.8
6 N05.3 J40.0 K70.4 Z99.2
6 E10.8 M34.4 T46.7 C70.7 G83.0
2 N05.4
6 K27.8 I85.0 K76.5 Q38.1 E11.2 K70.0
2 R69.8 E12.1 K76.4
1 H25.8 I43.0
3 K76.4 N05.5 N05.7
4 J40.3 N03.7 I21.7
6 F00.1 G61.2 N03.5 C15.7 F00.2 J65.0
2 C58.2 C63.5
1 J67.0 J40.8
2 N24.3 E11.0 E14.0 K33.8 J67.0 L58.9
4 C81.2 C96.8 C45.2 M34.2 J61.8
2 C93.8
10 J42.8 K76.2 I27.8 B22.0 C56.5
2 T65.3 C51.8 C65.8 Q33.8 G57.2
4 C46.5 E14.0 E11.0 J62.2
3 C00.2 J70.3 H95.1 C70.2 H20.6 M43.6
2 F05.1 I42.5
3 C45.0 C92.9 H34.0
0 H13.1
2 K71.5 J66.6 I51.2
4 S63.5 Z95.9 F54.1 I42.0 E11.2
1 E12.0
1 J62.7
6 C79.6
2 I77.1 E13.9 F33.0
5 G83.0 I85.9
3 C81.2 I42.5
8 I42.5 C78.3 E14.6
4 C39.7 C14.8 E11.6 K25.2
5 B16.0 E10.4 Z95.8 C08.8
6 T31.4 K73.2 I22.4 N03.3 R41.3 G82.3
5 N03.6 C64.4 Z94.4
2 I25.2 F02.2
6 C14.0 E13.1 I85.0 E84.9
3 P19.4 M32.0 Q80.6 C83.2
1 S02.9 Z29.1 J68.4 J41.6 R06.0
3 E14.6 I22.7 Q68.1 I60.7 I65.4 E10.6
2 C55.7 C61.4
1 K76.9
2 N03.4
4 G80.1 J68.4 G46.7
2 D88.3 E14.2 E13.5
4 J60.8 F00.7 C54.1 O34.6";

fn read(system: &str, codes: &[&str]) -> Comorbidities {
    comorbidities(codes.iter().map(|code| (system, *code)))
}

fn points(comorbidities: Comorbidities) -> i32 {
    exact(&bedside::charlson(&Inputs { comorbidities: Some(comorbidities), ..adult() }))
}

#[test]
fn agrees_with_another_implementation() {
    for line in VECTORS.lines() {
        let (expected, codes) = line.split_once(' ').unwrap();
        let codes: Vec<&str> = codes.split(' ').collect();
        for system in [WHO, GERMAN, CLINICAL] {
            assert_eq!(points(read(system, &codes)).to_string(), expected, "{codes:?} {system}");
        }
    }
}

#[test]
fn code_format_variants_map_to_the_same_disease() {
    let german = [
        "E11.90",
        "E1190",
        "e11.90",
        " E11.9 ",
        "E11.9-",
        "E11.90G",
        "E11.90 G",
        "E11.90+",
        "E11.90+G",
        "E11.90!",
        "E11.90RG",
        "E11.90 Diabetes mellitus Typ 2",
        "E11.90 Zustand stabil",
    ];
    for code in german {
        let read = read(GERMAN, &[code]);
        let found: Vec<_> = read.found.into_iter().collect();
        assert_eq!(found, [(Comorbidity::Diabetes, code.trim().to_owned())], "{code}");
        assert!(read.not_counted.is_empty(), "{code}");
    }
    let systems = [
        WHO,
        GERMAN,
        CLINICAL,
        "I10",
        "i10",
        "ICD10",
        "ICD-10",
        "ICD-10-GM 2024",
        "ICD10GM",
        "I10C",
        "urn:oid:2.16.840.1.113883.6.3",
        "2.16.840.1.113883.6.90",
        "ICD-10-CM",
    ];
    for system in systems {
        assert!(
            read(system, &["I50.01"]).found.contains_key(&Comorbidity::HeartFailure),
            "{system}"
        );
    }
}

#[test]
fn one_string_may_contain_two_codes() {
    for text in ["E11.74+ I79.2*", "E11.74+I79.2*", "E11.74+,I79.2*G", "E11.74/I79.2"] {
        let found: Vec<_> = read(GERMAN, &[text]).found.into_keys().collect();
        let both = [Comorbidity::PeripheralVascular, Comorbidity::DiabetesWithComplications];
        assert_eq!(found, both, "{text}");
    }
}

#[test]
fn uncertain_diagnoses_are_skipped_and_reported() {
    let cases = [
        (GERMAN, "I50.01V", WhyNotCounted::Suspected),
        (GERMAN, "I50.01 V", WhyNotCounted::Suspected),
        (GERMAN, "I50.01 V.a.", WhyNotCounted::Suspected),
        (GERMAN, "I50.01A", WhyNotCounted::Excluded),
        (GERMAN, "C50.9Z", WhyNotCounted::Over),
        (GERMAN, "", WhyNotCounted::NotACode),
        (GERMAN, "heart failure", WhyNotCounted::NotACode),
        (GERMAN, "I5", WhyNotCounted::NotACode),
        ("http://snomed.info/sct", "84114007", WhyNotCounted::UnknownSystem),
        ("", "I50.0", WhyNotCounted::UnknownSystem),
        // Procedure codes that start like diagnosis codes.
        ("http://www.cms.gov/Medicare/Coding/ICD10", "B2000ZZ", WhyNotCounted::UnknownSystem),
        ("ICD-10-PCS", "B2000ZZ", WhyNotCounted::UnknownSystem),
    ];
    for (system, code, why) in cases {
        let read = read(system, &[code]);
        assert_eq!(read.found, BTreeMap::new(), "{code}");
        let reasons: Vec<_> = read.not_counted.iter().map(|left_out| left_out.why).collect();
        assert_eq!(reasons, [why], "{code}");
    }
    // For these diagnoses, the index counts a past history.
    for code in ["I21.9Z", "I64Z", "K25.9 Z"] {
        assert_eq!(points(read(GERMAN, &[code])), 1, "{code}");
    }
    // Letters in these positions are valid in the US code system (ICD-10-CM).
    assert_eq!(points(read(CLINICAL, &["I21.A1"])), 1);
    assert_eq!(points(read(CLINICAL, &["C4A.9"])), 0);
}

#[test]
fn only_the_worse_stage_counts_and_parts_name_the_code() {
    let stages = read(GERMAN, &["K74.6", "K72.9", "E11.90", "E11.20", "C50.9", "C78.7"]);
    assert_eq!(stages.found.len(), 6);
    let result = bedside::charlson(&Inputs { comorbidities: Some(stages), ..adult() });
    let parts: Vec<_> = result.parts.iter().map(|part| (part.name, part.shown.as_str())).collect();
    let expected = [
        ("diabetes-with-complications", "E11.20"),
        ("severe-liver", "K72.9"),
        ("metastatic-cancer", "C78.7"),
    ];
    assert_eq!(parts, expected);
    assert_eq!(result.points, Some(Points { low: 11, high: 11 }));
}

#[test]
fn without_diagnoses_every_total_is_possible() {
    let unknown = Inputs { comorbidities: None, ..adult() };
    assert_eq!(total(bedside::charlson, &unknown), Points { low: 0, high: 29 });
    assert_eq!(total(bedside::lace, &unknown), Points { low: 0, high: 5 });
}
