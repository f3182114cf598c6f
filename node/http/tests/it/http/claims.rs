//! Unpaid claims: the patient, the payer, the age and the reason.

use axum::body::Body;
use serde_json::{Value, json};

use super::world::{Answer, Node};

const PAYS: &[(&str, &str)] =
    &[("x-medulla-principal", "office:kim"), ("x-medulla-purpose", "HPAYMT")];

fn claim(id: &str, patient: &str, insurer: &str, created: &str, amount: &str) -> Value {
    let amount: serde_json::Number = amount.parse().unwrap();
    json!({
        "resourceType": "Claim",
        "id": id,
        "identifier": [{ "system": "urn:medulla:claim-number", "value": id.to_uppercase() }],
        "status": "active",
        "type": { "coding": [{
            "system": "http://terminology.hl7.org/CodeSystem/claim-type", "code": "professional",
        }] },
        "use": "claim",
        "patient": { "reference": format!("Patient/{patient}") },
        "created": created,
        "insurer": { "display": insurer },
        "provider": { "display": "North" },
        "priority": { "coding": [{ "code": "normal" }] },
        "insurance": [{ "sequence": 1, "focal": true, "coverage": { "display": "Policy" } }],
        "total": { "value": amount, "currency": "USD" },
    })
}

/// A partial payment of a claim for 40, of which the patient owes 5.
fn payment() -> Value {
    let money = |value: u32| json!({ "value": value, "currency": "USD" });
    let reason = |code: &str, text: &str, value: u32| {
        json!({
            "category": { "coding": [{ "code": code }] },
            "reason": { "text": text },
            "amount": money(value),
        })
    };
    json!({
        "resourceType": "ExplanationOfBenefit",
        "status": "active",
        "type": { "coding": [{
            "system": "http://terminology.hl7.org/CodeSystem/claim-type", "code": "professional",
        }] },
        "use": "claim",
        "patient": { "reference": "Patient/p1" },
        "created": "2026-11-20",
        "insurer": { "display": "Payer" },
        "provider": { "display": "North" },
        "claim": { "reference": "Claim/c2" },
        "outcome": "complete",
        "insurance": [{ "focal": true, "coverage": { "display": "Policy" } }],
        "adjudication": [
            reason("noncovered", "Not covered", 10),
            reason("copay", "Co-payment", 5),
        ],
        "total": [{ "category": { "coding": [{ "code": "benefit" }] }, "amount": money(25) }],
    })
}

async fn office() -> Node {
    let node = Node::new().await;
    node.register("p1").await;
    node.register("p2").await;
    for one in [
        claim("c1", "p1", "Payer", "2026-08-01", "10.50"),
        claim("c2", "p1", "Payer", "2026-11-01", "40"),
        claim("c3", "p2", "Other", "2026-11-22", "100"),
        claim("c4", "p2", "Other", "2025-01-01", "7"),
    ] {
        let path = format!("/fhir/Claim/{}", one["id"].as_str().unwrap());
        node.put(&path, &one).await.expect(201);
    }
    node.post("/fhir/ExplanationOfBenefit", &payment()).await.expect(201);
    node
}

async fn unpaid(node: &Node, query: &str) -> Answer {
    let path = format!("/api/v1/claims/unpaid{query}");
    node.send("GET", &path, PAYS, Body::empty()).await
}

fn told(answer: &Answer) -> Vec<String> {
    let one = |one: &Value| {
        let text = |name: &str| one[name].to_string().replace('"', "");
        format!("{} {} {} {}", text("number"), text("patient"), text("why"), text("amount"))
    };
    answer.list("/unpaid").iter().map(one).collect()
}

#[tokio::test]
async fn unpaid_claims_are_listed_with_reasons_and_totals() {
    let node = office().await;
    let all = unpaid(&node, "").await.expect(200);
    let expected = [
        "C1 p1 never-answered 10.50",
        "C2 p1 partly-paid 10",
        "C2 p1 patient-owes 5",
        "C3 p2 never-answered 100",
    ];
    assert_eq!(told(&all), expected, "{}", all.text);
    assert_eq!(all.at("/unpaid/1/reasons"), &json!(["Not covered"]));
    assert_eq!(
        (all.at("/unpaid/0/days"), all.at("/unpaid/0/currency")),
        (&json!(114), &json!("USD"))
    );
    let insurers = json!([
        { "name": "Other", "currency": "USD", "count": 1, "amount": 100 },
        { "name": "Payer", "currency": "USD", "count": 3, "amount": 25.50 },
    ]);
    assert_eq!(all.at("/by_insurer").to_string(), insurers.to_string().replace("25.5", "25.50"));
    let ages: Vec<&Value> = all.list("/by_age").iter().map(|sum| &sum["name"]).collect();
    assert_eq!(ages, ["to-30-days", "older"]);
    let older = unpaid(&node, "?from=2024-12-01&age=older").await.expect(200);
    assert_eq!(told(&older), ["C4 p2 never-answered 7", "C1 p1 never-answered 10.50"]);
    let owed = unpaid(&node, "?why=patient-owes&insurer=Payer").await.expect(200);
    assert_eq!(told(&owed), ["C2 p1 patient-owes 5"]);
    unpaid(&node, "?why=late").await.refused(400, "MED-NODE-013");
}

#[tokio::test]
async fn unpaid_claims_are_paged_and_each_listed_patient_is_audited() {
    let node = office().await;
    let first = unpaid(&node, "?limit=3").await.expect(200);
    assert_eq!((told(&first).len(), first.list("/by_why").len()), (3, 3), "{}", first.text);
    let trail = |patient: &str| format!("/api/v1/audit/patients/{patient}");
    let seen = |trail: &Answer| trail.text.matches("office:kim").count();
    assert_eq!(seen(&node.get(&trail("p1")).await), 1);
    assert_eq!(seen(&node.get(&trail("p2")).await), 0, "p2 is on the next page");
    let after = first.at("/next").as_str().unwrap();
    let rest = unpaid(&node, &format!("?limit=3&after={after}")).await.expect(200);
    assert_eq!(told(&rest), ["C3 p2 never-answered 100"]);
    assert_eq!((rest.at("/next"), seen(&node.get(&trail("p2")).await)), (&Value::Null, 1));
    let nobody = node.send("GET", "/api/v1/claims/unpaid", &[], Body::empty()).await;
    nobody.refused(403, "MED-AUTH-001");
}
