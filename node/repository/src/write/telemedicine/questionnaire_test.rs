//! Tests extraction of Observations from questionnaire answers: exact scores, measurements, and
//! answers that are ignored.

use schema_fhir::Resource;
use serde_json::{Value, json};

use super::questionnaire::{mark_entered_in_error, observations};

const SDC: &str = "http://hl7.org/fhir/uv/sdc/StructureDefinition";
const PHQ9: [&str; 9] = [
    "44250-9", "44255-8", "44259-0", "44254-1", "44251-7", "44258-2", "44252-5", "44253-3",
    "44260-8",
];
const GAD7: [&str; 7] =
    ["69725-0", "68509-9", "69733-4", "69734-2", "69735-9", "69689-8", "69736-7"];
const ANSWERS: [&str; 4] = ["LA6568-5", "LA6569-3", "LA6570-1", "LA6571-9"];

fn response(items: Vec<Value>) -> Value {
    json!({
        "resourceType": "QuestionnaireResponse",
        "id": "r1",
        "status": "completed",
        "subject": { "reference": "Patient/p" },
        "authored": "2026-03-02T08:00:00+01:00",
        "item": items,
    })
}

/// Builds an item with a LOINC form's link id and an answer from the LOINC answer list.
fn answered(code: &str, points: usize) -> Value {
    let coding = json!({ "system": "http://loinc.org", "code": ANSWERS[points] });
    json!({ "linkId": format!("/{code}"), "answer": [{ "valueCoding": coding }] })
}

fn all(codes: &[&str], points: &[usize]) -> Vec<Value> {
    codes.iter().zip(points).map(|(code, points)| answered(code, *points)).collect()
}

fn of<'a>(extracted: &'a [Value], code: &str) -> Vec<&'a Value> {
    extracted.iter().filter(|one| one["code"]["coding"][0]["code"] == code).collect()
}

fn checked(response: &Value, form: Option<&Value>) -> Vec<Value> {
    let extracted = observations(response, form);
    for one in &extracted {
        let resource = Resource::from_value(one.clone()).unwrap();
        assert_eq!(resource.validate(), [], "{one}");
        assert_eq!(one["derivedFrom"][0]["reference"], "QuestionnaireResponse/r1");
        assert_eq!(one["performer"][0]["reference"], "Patient/p", "the patient is the performer");
    }
    extracted
}

/// A test case: the item codes and their points, then the expected total code, sum and severity
/// band.
type Scored<'a> = (&'a [&'a str], &'a [usize], &'a str, i64, &'a str);

#[test]
fn scores_are_sums_of_all_answers() {
    let cases: [Scored<'_>; 6] = [
        (&PHQ9, &[0; 9], "44261-6", 0, "minimal"),
        (&PHQ9, &[3, 2, 1, 2, 1, 0, 1, 0, 0], "44261-6", 10, "moderate"),
        (&PHQ9, &[3; 9], "44261-6", 27, "severe"),
        (&GAD7, &[1, 1, 1, 1, 1, 2, 2], "70274-6", 9, "mild"),
        (&GAD7, &[3, 3, 3, 3, 3, 0, 0], "70274-6", 15, "severe"),
        (&PHQ9[..2], &[2, 1], "55758-7", 3, "positive"),
    ];
    for (items, points, total, sum, band) in cases {
        let extracted = checked(&response(all(items, points)), None);
        let scores: Vec<&Value> = of(&extracted, total);
        assert_eq!(scores.len(), 1, "{total}");
        assert_eq!(scores[0]["valueQuantity"]["value"], sum);
        assert_eq!(scores[0]["interpretation"][0]["text"], band);
        let others = extracted.len() - 1 - of(&extracted, "44260-8").len();
        assert_eq!(others, 0, "one score for one questionnaire");
    }
}

#[test]
fn a_missing_answer_is_not_scored_as_zero() {
    let mut items = all(&PHQ9, &[3, 3, 3, 3, 0, 0, 0, 0, 0]);
    items[4] = json!({ "linkId": "/44251-7" });
    let unknown = json!({ "valueCoding": { "code": "asked-declined", "display": "Rather not" } });
    items[5] = json!({ "linkId": "/44258-2", "answer": [unknown] });
    let extracted = checked(&response(items.clone()), None);
    let score = of(&extracted, "44261-6")[0];
    assert!(score.get("valueQuantity").is_none());
    assert_eq!(score["dataAbsentReason"]["coding"][0]["code"], "asked-unknown");
    assert_eq!(score["note"][0]["text"], "7 of 9 questions are answered, with 12 points.");
    items.truncate(8);
    let extracted = checked(&response(items), None);
    assert!(of(&extracted, "44261-6")[0].get("valueQuantity").is_none(), "a question is missing");
    assert!(observations(&response(Vec::new()), None).is_empty());
}

#[test]
fn self_harm_is_flagged_critical_only_when_reported() {
    for points in 0..4 {
        let extracted = checked(&response(all(&PHQ9, &[0, 0, 0, 0, 0, 0, 0, 0, points])), None);
        let harm = of(&extracted, "44260-8");
        assert_eq!(harm.len(), usize::from(points > 0), "{points}");
        for one in harm {
            assert_eq!(one["interpretation"][0]["coding"][0]["code"], "AA");
        }
    }
}

#[test]
fn answers_are_parsed_in_every_supported_format() {
    let of_answer = |answer: Value, form: Option<&Value>| {
        let mut items = all(&GAD7, &[0; 7]);
        items[0] = json!({ "linkId": "/69725-0", "answer": [answer] });
        let extracted = checked(&response(items), form);
        of(&extracted, "70274-6")[0]["valueQuantity"]["value"].as_i64()
    };
    let ordinal = "http://hl7.org/fhir/StructureDefinition/ordinalValue";
    let weight = json!([{ "url": ordinal, "valueDecimal": 2 }]);
    let cases = [
        (json!({ "valueInteger": 2 }), Some(2)),
        (json!({ "valueDecimal": 2.0 }), Some(2)),
        (json!({ "valueCoding": { "code": "a3", "extension": weight } }), Some(2)),
        (json!({ "valueCoding": { "code": "x", "display": "More than half the days" } }), Some(2)),
        (json!({ "valueCoding": { "code": "More-than-half-the-days" } }), Some(2)),
        (json!({ "valueString": "nearly every day" }), Some(3)),
        (json!({ "valueInteger": 4 }), None),
        (json!({ "valueInteger": -1 }), None),
        (json!({ "valueDecimal": 1.5 }), None),
        (json!({ "valueCoding": { "code": "sometimes" } }), None),
    ];
    for (answer, sum) in cases {
        assert_eq!(of_answer(answer.clone(), None), sum, "{answer}");
    }
    let option = json!({ "valueCoding": { "code": "sometimes" }, "extension": weight });
    let form = json!({ "item": [{ "linkId": "/69725-0", "answerOption": [option] }] });
    let answer = json!({ "valueCoding": { "code": "sometimes" } });
    assert_eq!(of_answer(answer, Some(&form)), Some(2));
}

#[test]
fn measurements_are_extracted_and_subjective_answers_are_not() {
    let number =
        |link: &str, value: i64| json!({ "linkId": link, "answer": [{ "valueInteger": value }] });
    let within =
        json!({ "linkId": "group", "item": [number("8480-6", 150), number("/8462-4", 90)] });
    let items = vec![within, number("9269-2", 15), number("1-2", 1), number("steps", 9_000)];
    let extracted = checked(&response(items.clone()), None);
    let codes: Vec<&Value> =
        extracted.iter().map(|one| &one["code"]["coding"][0]["code"]).collect();
    assert_eq!(codes, ["8480-6", "8462-4"], "a coma score cannot be self-reported");
    assert_eq!(extracted[0]["category"][0]["coding"][0]["code"], "vital-signs");
    let again = observations(&response(items), None);
    assert_eq!(again[0]["id"], extracted[0]["id"], "the same observation");
    assert_ne!(extracted[0]["id"], extracted[1]["id"]);
    assert_eq!(mark_entered_in_error(again[0].clone())["status"], "entered-in-error");
}

#[test]
fn the_questionnaire_controls_what_is_extracted() {
    let extract = |is: bool| {
        json!([{
            "url": format!("{SDC}/sdc-questionnaire-observationExtract"),
            "valueBoolean": is,
        }])
    };
    let question = |link: &str, code: &str, extension: Value| {
        let code = json!([{ "system": "http://loinc.org", "code": code }]);
        json!({ "linkId": link, "text": link, "code": code, "extension": extension })
    };
    let mut weight = question("q1", "29463-7", json!([]));
    weight["extension"] = json!([{
        "url": "http://hl7.org/fhir/StructureDefinition/questionnaire-unit",
        "valueCoding": { "system": "http://unitsofmeasure.org", "code": "kg" },
    }]);
    let form = json!({
        "resourceType": "Questionnaire",
        "extension": extract(true),
        "item": [
            weight,
            question("q2", "72514-3", json!([])),
            question("q3", "8867-4", extract(false)),
        ],
    });
    let number =
        |link: &str, value: f64| json!({ "linkId": link, "answer": [{ "valueDecimal": value }] });
    let answers = response(vec![number("q1", 80.5), number("q2", 4.0), number("q3", 70.0)]);
    let extracted = checked(&answers, Some(&form));
    assert_eq!(extracted.len(), 2);
    let weight = json!({
        "value": 80.5, "unit": "kg", "system": "http://unitsofmeasure.org", "code": "kg",
    });
    assert_eq!(extracted[0]["valueQuantity"], weight);
    assert_eq!(extracted[1]["code"]["text"], "q2");
    assert!(observations(&answers, None).is_empty(), "the codes are only in the form");
}

#[test]
fn only_finished_responses_are_extracted() {
    let mut answers = response(all(&PHQ9, &[1; 9]));
    for (status, observed) in [
        ("in-progress", None),
        ("stopped", None),
        ("entered-in-error", None),
        ("amended", Some("amended")),
        ("completed", Some("final")),
    ] {
        answers["status"] = json!(status);
        let extracted = observations(&answers, None);
        let status = extracted.first().and_then(|one| one["status"].as_str());
        assert_eq!(status, observed);
    }
}
