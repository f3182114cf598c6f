//! Ward lists ordered by risk with 24-hour trends, bed forecasts from previous weeks, and results
//! with reference ranges. Patients arrive by HL7 v2, as in a hospital.

use axum::body::Body;
use node_gateway::context::Caller;
use serde_json::{Value, json};

use super::world::Node;

/// Sends an HL7 message about a patient. `at` is an HL7 timestamp: a date such as `20261122`,
/// followed by the time.
async fn tell(node: &Node, kind: &str, patient: &str, at: &str, rest: &[String]) {
    let id = format!("{kind}{patient}{at}{}", rest.len());
    let mut segments = vec![
        format!("MSH|^~\\&|APP|NORTH|MED|NORTH|{at}+0000||{kind}|{id}|P|2.5.1"),
        format!("PID|1||{patient}^^^NORTH^MR||Canary^Ada||19610504|F"),
    ];
    segments.extend_from_slice(rest);
    let message = segments.join("\r").into_bytes();
    let caller = Caller::unproven("tester", "TREAT");
    let taken = node_hl7::message::receive(&node.gateway, &caller, &message, "file").await;
    let reply = String::from_utf8(taken.reply.clone()).unwrap();
    assert!(reply.contains("MSA|AA"), "{reply}");
}

async fn admit(node: &Node, patient: &str, bed: &str, at: &str) {
    let stay = format!("PV1|1|I|MED1^1^{bed}^NORTH||||||||||||||||V{patient}^^^NORTH^VN");
    tell(node, "ADT^A01", patient, at, &[stay]).await;
}

/// Sends all NEWS2 parameters. All except the pulse are normal.
async fn observe(node: &Node, patient: &str, pulse: &str, at: &str) {
    let value = |number: usize, code: &str, value: &str, unit: &str| {
        format!("OBX|{number}|NM|{code}^x^LN||{value}|{unit}|||||F|||{at}+0000")
    };
    let obr = format!("OBR|1||{patient}{at}|85353-1^Vital signs^LN|||{at}+0000");
    let values = vec![
        obr,
        value(1, "9279-1", "16", "/min"),
        value(2, "2708-6", "97", "%"),
        value(3, "3151-8", "0", "L/min"),
        value(4, "8480-6", "120", "mm[Hg]"),
        value(5, "8867-4", pulse, "/min"),
        value(6, "8310-5", "37.0", "Cel"),
        format!("OBX|7|ST|67775-7^AVPU^LN||Alert||||||F|||{at}+0000"),
    ];
    tell(node, "ORU^R01", patient, at, &values).await;
}

#[tokio::test]
async fn ward_list_is_ordered_by_risk_with_24_hour_trend() {
    let node = Node::new().await;
    for (patient, bed) in [("a", "10"), ("b", "2"), ("c", "3")] {
        admit(&node, patient, bed, "20261122120000").await;
    }
    observe(&node, "a", "80", "20261122130000").await;
    observe(&node, "b", "80", "20261122130000").await;
    observe(&node, "b", "120", "20261122200000").await;
    observe(&node, "b", "135", "20261122235000").await;
    let path = "/api/v1/facilities/NORTH/wards/MED1";
    let ward = node.get(path).await.expect(200);
    let order: Vec<&Value> = ward.list("/patients").iter().map(|one| &one["bed"]).collect();
    assert_eq!(order, ["3", "2", "10"], "the patient in bed 3 has no data");
    assert_eq!((ward.at("/total"), ward.at("/late")), (&json!(3), &json!(1)));
    let news2 = ward.at("/patients/1/news2");
    assert_eq!((&news2["minimum"], &news2["band"]), (&json!(3), &json!("low-medium")));
    assert_eq!(
        (&news2["before"], &news2["same_since"]),
        (&json!(2), &json!("2026-11-22T23:00:00Z"))
    );
    let hours: Vec<_> =
        news2["hours"].as_array().unwrap().iter().map(|one| &one["minimum"]).collect();
    assert_eq!(hours, [&json!(0), &json!(2), &json!(3)]);
    let scoring = &news2["scoring"][0];
    assert_eq!((&scoring["measure"], &scoring["value"]), (&json!("heart-rate"), &json!(135)));
    assert_eq!(ward.at("/patients/0/news2"), &Value::Null);

    let by_bed = node.get(&format!("{path}?order=bed&limit=2")).await.expect(200);
    let order: Vec<&Value> = by_bed.list("/patients").iter().map(|one| &one["bed"]).collect();
    assert_eq!(order, ["2", "3"]);
    let next = by_bed.at("/next").as_str().unwrap();
    let rest = node.get(&format!("{path}?order=bed&limit=2&after={next}")).await.expect(200);
    assert_eq!((rest.at("/patients/0/bed"), rest.at("/next")), (&json!("10"), &Value::Null));
    let late = node.get(&format!("{path}?late=true")).await.expect(200);
    assert_eq!((late.list("/patients").len(), late.at("/patients/0/bed")), (1, &json!("3")));
    node.get(&format!("{path}?order=name")).await.refused(400, "MED-NODE-013");
    let nameless = [("x-medulla-principal", "clerk:eve")];
    node.send("GET", path, &nameless, Body::empty()).await.refused(403, "MED-AUTH-001");
}

#[tokio::test]
async fn score_from_an_erroneous_value_is_excluded_from_the_trend() {
    let node = Node::new().await;
    admit(&node, "a", "1", "20261122120000").await;
    observe(&node, "a", "80", "20261122130000").await;
    observe(&node, "a", "135", "20261122180000").await;
    observe(&node, "a", "80", "20261122230000").await;
    let query = "/api/v1/query?q=select%20news2_hours%20from%20patients";
    assert_eq!(node.get(query).await.expect(200).at("/rows/0/news2_hours"), "0,,,,,3,,,,,0");
    let at = "20261122180000";
    let obr = format!("OBR|1||a{at}|85353-1^Vital signs^LN|||{at}+0000");
    let wrong = format!("OBX|5|NM|8867-4^x^LN||135|/min|||||W|||{at}+0000");
    tell(&node, "ORU^R01", "a", "20261122234000", &[obr, wrong]).await;
    assert_eq!(node.get(query).await.expect(200).at("/rows/0/news2_hours"), "0,,,,,,,,,,0");
}

#[tokio::test]
async fn bed_forecast_requires_weeks_of_history() {
    let node = Node::new().await;
    admit(&node, "a", "1", "20261122120000").await;
    let path = "/api/v1/facilities/NORTH/forecast";
    let young = node.until(path, |answer| answer.at("/beds") == &json!(1)).await;
    assert_eq!((young.at("/weeks"), young.at("/weeks_needed")), (&json!(0), &json!(3)));
    assert!(young.list("/expected").is_empty(), "{}", young.text);
    assert_eq!((young.list("/taken").len(), young.at("/taken/24/patients")), (25, &json!(1)));
    // Every Monday, a patient is admitted at 03:00 and discharged the next evening.
    for (week, day) in ["1026", "1102", "1109", "1116"].into_iter().enumerate() {
        let patient = format!("w{week}");
        admit(&node, &patient, "2", &format!("2026{day}030000")).await;
        let next: u32 = day.parse::<u32>().unwrap() + 1;
        let stay = format!("PV1|1|I|MED1^1^2^NORTH||||||||||||||||V{patient}^^^NORTH^VN");
        tell(&node, "ADT^A03", &patient, &format!("2026{next:04}200000"), &[stay]).await;
    }
    let known = node.until(path, |answer| answer.at("/weeks") == &json!(3)).await;
    let likely = |hour: usize| known.at(&format!("/expected/{hour}/likely")).clone();
    assert_eq!(
        (likely(1), likely(2), likely(11)),
        (json!(1), json!(2), json!(2)),
        "{}",
        known.text
    );
    let other = node.get(&format!("{path}?ward=ICU1")).await.expect(200);
    assert_eq!((other.at("/beds"), other.at("/expected/5/most")), (&json!(0), &json!(0)));
}

#[tokio::test]
async fn results_include_their_reference_range() {
    let node = Node::new().await;
    let at = "20261122130000";
    let obr = format!("OBR|1||lab1|24323-8^Metabolic panel^LN|||{at}+0000");
    let result = |number: usize, code: &str, rest: &str| {
        format!("OBX|{number}|NM|{code}^x^LN||{rest}|||F|||{at}+0000")
    };
    let results = [
        obr,
        result(1, "2823-3", "5.9|mmol/L|3.5-5.1|"),
        result(2, "2951-2", "138|mmol/L|133-146|N"),
        // The value is in millimoles, but the range is in milligrams.
        result(3, "2345-7", "5.2|mmol/L|70-99|"),
    ];
    tell(&node, "ORU^R01", "a", at, &results).await;
    let creatinine = json!({
        "resourceType": "Observation", "status": "final",
        "code": { "coding": [{ "system": "http://loinc.org", "code": "2160-0" }] },
        "subject": { "reference": "Patient/NORTH.a" },
        "effectiveDateTime": "2026-11-22T14:00:00Z",
        "valueQuantity": {
            "value": 148, "unit": "µmol/L", "code": "umol/L",
            "system": "http://unitsofmeasure.org",
        },
        "referenceRange": [{
            "low": { "value": 0.5, "unit": "mg/dL" }, "high": { "value": 0.95, "unit": "mg/dL" },
        }],
    });
    node.post("/fhir/Observation", &creatinine).await.expect(201);
    let view = node.get("/api/v1/patients/NORTH.a").await.expect(200);
    let of = |measure: &str| {
        let found = view.list("/latest").iter().find(|one| one["measure"] == measure).unwrap();
        (found["meaning"].clone(), found["usual"].clone())
    };
    assert_eq!(of("potassium"), (json!("high"), json!({ "low": 3.5, "high": 5.1 })));
    assert_eq!(of("sodium"), (json!("usual"), json!({ "low": 133, "high": 146 })));
    assert_eq!(of("glucose"), (Value::Null, Value::Null), "the range is not in the unit");
    let (meaning, usual) = of("creatinine");
    assert_eq!(meaning, "high");
    assert!(usual["high"].as_f64().is_some_and(|high| (0.94..0.96).contains(&high)), "{usual}");
    let timeline = node.get("/api/v1/patients/NORTH.a/timeline").await.expect(200);
    let items = timeline.list("/items").iter();
    let potassium = items.clone().find(|one| one["measure"] == "potassium").unwrap();
    assert_eq!((&potassium["meaning"], &potassium["usual"]["low"]), (&json!("high"), &json!(3.5)));
}
