//! HL7 v2 queries over MLLP for patient demographics, identifiers and vaccination histories.

use schema_types::audit::AuditAction;

use super::world::{Ack, World, adt, join, msh};

fn person(number: &str, name: &str, birth: &str) -> Vec<u8> {
    let pid = format!("PID|1||{number}^^^NORTH^MR~N{number}^^^&1.2.3&ISO^PI||{name}||{birth}|F");
    join(&[&msh("ADT^A28", &format!("R{number}")), "EVN|A28|20261120083000", &pid])
}

fn query(kind: &str, qpd: &str, more: &[&str]) -> Vec<u8> {
    let header = msh(kind, "Q1");
    join(&[&[header.as_str(), qpd], more].concat())
}

fn people(answer: &Ack) -> Vec<&str> {
    let lines = answer.0.split('\r').filter(|line| line.starts_with("PID|"));
    lines.map(|line| line.split('|').nth(5).unwrap()).collect()
}

async fn world() -> World {
    let world = World::new().await;
    let mut client = world.client().await;
    for (number, name, birth) in [
        ("1", "Finch^Ada", "19610504"),
        ("2", "Finch^Grace", "19700101"),
        ("3", "Finchley^Ada", "19800101"),
        ("4", "Wren^Ada", "19610504"),
    ] {
        assert_eq!(client.exchange(&person(number, name, birth)).await.msa().0, "AA");
    }
    world
}

#[tokio::test]
async fn patients_are_found_by_demographics() {
    let world = world().await;
    let mut client = world.client().await;
    let ask = |parameters: &str| {
        query("QBP^Q22^QBP_Q21", &format!("QPD|IHE PDQ Query|T1|{parameters}"), &["RCP|I"])
    };
    let answer = client.exchange(&ask("@PID.5.1^FINCH")).await;
    assert_eq!(answer.field("MSH", 8), "RSP^K22^RSP_K21");
    assert_eq!(answer.msa(), ("AA", "Q1"));
    assert_eq!((answer.field("QAK", 1), answer.field("QAK", 2)), ("T1", "OK"));
    assert_eq!(answer.field("QAK", 4), "2");
    assert_eq!(answer.field("QPD", 3), "@PID.5.1^FINCH", "the query is echoed");
    let mut found = people(&answer);
    found.sort_unstable();
    assert_eq!(found, ["Finch^Ada", "Finch^Grace"], "{}", answer.0);
    for (parameters, count) in [
        ("@PID.5.1^FINCH*", 3),
        ("@PID.5.1^Finch~@PID.5.2^Ada", 1),
        ("@PID.7^19610504", 2),
        ("@PID.7^19610504~@PID.8^F~@PID.5.1^wren", 1),
        ("@PID.3.1^N2", 1),
        ("@PID.3.1^2~@PID.3.4.1^NORTH", 1),
        ("@PID.3.1^2~@PID.3.4.1^SOUTH", 0),
        ("@PID.5.1^Nobody", 0),
    ] {
        let answer = client.exchange(&ask(parameters)).await;
        assert_eq!(people(&answer).len(), count, "{parameters}: {}", answer.0);
        let status = if count == 0 { "NF" } else { "OK" };
        assert_eq!((answer.msa().0, answer.field("QAK", 2)), ("AA", status), "{parameters}");
    }
    let only = client.exchange(&ask("@PID.5.1^FINCH|||||^^^&1.2.3&ISO")).await;
    assert_eq!(only.field("PID", 3), only.field("PID", 3).split('~').next().unwrap());
    assert!(only.field("PID", 3).ends_with("&1.2.3&ISO^PI"), "{}", only.0);
    assert!(people(&client.exchange(&ask("@PID.5.1^FINCH|||||^^^EAST")).await).is_empty());
    let looks = world.trail(&world.gateway.patient("NORTH.1")).await;
    let of_client = looks.iter().filter(|one| one.record.action == AuditAction::Read);
    assert!(of_client.count() >= 4, "each query is audited");
}

#[tokio::test]
async fn results_beyond_the_requested_count_are_paged() {
    let world = world().await;
    let mut client = world.client().await;
    let qpd = "QPD|IHE PDQ Query|T1|@PID.5.1^FINCH*";
    let (mut all, mut pointer) = (Vec::new(), String::new());
    for page in 0..3 {
        let after = format!("DSC|{pointer}|I");
        let more = if page == 0 { vec!["RCP|I|1^RD"] } else { vec!["RCP|I|1^RD", &after] };
        let answer = client.exchange(&query("QBP^Q22^QBP_Q21", qpd, &more)).await;
        all.extend(people(&answer).into_iter().map(str::to_owned));
        pointer = answer.field("DSC", 1).to_owned();
        assert_eq!(pointer.is_empty(), page == 2, "{}", answer.0);
    }
    all.sort_unstable();
    assert_eq!(all, ["Finch^Ada", "Finch^Grace", "Finchley^Ada"]);
    let ended = client.exchange(&join(&[&msh("QCN^J01", "Q2"), "QID|T1|IHE PDQ Query"])).await;
    assert_eq!(ended.msa(), ("AA", "Q2"));
}

#[tokio::test]
async fn any_identifier_of_a_patient_returns_the_same_identifiers() {
    let world = world().await;
    let mut client = world.client().await;
    let ask = |number: &str, wanted: &str| {
        query("QBP^Q23^QBP_Q21", &format!("QPD|IHE PIX Query|T1|{number}|{wanted}"), &["RCP|I"])
    };
    let answer = client.exchange(&ask("1^^^NORTH", "^^^&1.2.3&ISO")).await;
    assert_eq!((answer.field("MSH", 8), answer.msa().0), ("RSP^K23^RSP_K23", "AA"));
    assert_eq!(answer.field("PID", 3), "N1^^^&1.2.3&ISO^PI", "{}", answer.0);
    assert_eq!(answer.field("PID", 5), "~^^^^^^S", "names differ between authorities");
    let other = client.exchange(&ask("N1^^^&1.2.3&ISO", "")).await;
    assert_eq!(other.field("PID", 3), "1^^^NORTH^MR");
    let none = client.exchange(&ask("1^^^NORTH", "^^^SOUTH")).await;
    assert_eq!((none.msa().0, none.field("QAK", 2), none.field("PID", 3)), ("AA", "NF", ""));
    let unknown = client.exchange(&ask("77^^^NORTH", "")).await;
    assert_eq!((unknown.msa().0, unknown.field("QAK", 2)), ("AE", "AE"));
    assert_eq!(unknown.field("ERR", 2), "QPD^1^3^1^1");
    assert_eq!(unknown.field("ERR", 3), "204^Unknown key identifier^HL70357");
    let whole = query("QBP^Q21^QBP_Q21", "QPD|Q21^Get Person Demographics^HL7|T1|1^^^NORTH", &[]);
    let whole = client.exchange(&whole).await;
    assert_eq!(whole.field("MSH", 8), "RSP^K21^RSP_K21");
    assert_eq!((whole.field("PID", 7), whole.field("PID", 8)), ("19610504", "F"));
}

#[tokio::test]
async fn ward_query_returns_patients_with_their_encounter() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.exchange(&adt("A01", "1")).await;
    let ask = |ward: &str| {
        let qpd = format!("QPD|IHE PDVQ Query|T1|@PV1.3.1^{ward}");
        query("QBP^ZV1^QBP_Q21", &qpd, &["RCP|I"])
    };
    let there = client.exchange(&ask("W2")).await;
    assert_eq!(there.field("MSH", 8), "RSP^ZV2^RSP_ZV2");
    assert_eq!(there.field("PV1", 3), "W2^R4^B1^NORTH", "{}", there.0);
    assert_eq!(client.exchange(&ask("W9")).await.field("QAK", 2), "NF");
}

#[tokio::test]
async fn invalid_query_is_rejected_with_its_location_and_not_quarantined() {
    let world = world().await;
    let mut client = world.client().await;
    let refused = [
        (query("QBP^Q22", "QPD|IHE PDQ Query|T1|@PID.99^x", &[]), "AE", "QPD^1^3^1^1"),
        (query("QBP^Q22", "QPD|IHE PDQ Query|T1|", &[]), "AE", "QPD^1^3^1"),
        (query("QBP^Q22", "QPD|Q|T1|@PID.5.1^F", &["RCP|I|10^PG"]), "AE", "RCP^1^2^1"),
        (query("QBP^Q11", "QPD|Z44^Forecast^CDCPHINVS|T1|1^^^NORTH", &[]), "AR", "QPD^1^1^1^1"),
        (query("QBP^Q99", "QPD|Q99|T1|1", &[]), "AR", "MSH^1^9"),
        (query("QBP^Q23", "RCP|I", &[]), "AE", "QPD^1^^1"),
    ];
    for (message, code, place) in refused {
        let answer = client.exchange(&message).await;
        assert_eq!((answer.msa().0, answer.field("ERR", 2)), (code, place), "{}", answer.0);
    }
    assert!(world.quarantined().await.is_empty());
}

/// Stores vaccinations for a patient, in the format that a registry uses.
async fn vaccinate(world: &World, patient: &str) {
    use http_body_util::BodyExt as _;
    use tower::ServiceExt as _;

    let status = node_rest::NodeStatus::new("node-1", world.gateway.runtime.now());
    let router = node_http::server::router(world.gateway.clone(), status);
    for (id, code, at) in [("i2", "08", "2025-02-01"), ("i1", "03", "2024-01-01")] {
        let given = serde_json::json!({
            "resourceType": "Immunization", "id": id, "status": "completed",
            "vaccineCode": { "coding": [{ "system": "http://hl7.org/fhir/sid/cvx", "code": code,
                "display": "vaccine" }] },
            "patient": { "reference": format!("Patient/{patient}") },
            "occurrenceDateTime": at, "lotNumber": "L7", "primarySource": true,
            "doseQuantity": { "value": 0.5, "code": "mL" },
        });
        let request = axum::http::Request::put(format!("/fhir/Immunization/{id}"))
            .header("x-medulla-principal", "nurse:ada")
            .header("x-medulla-purpose", "TREAT")
            .body(axum::body::Body::from(given.to_string()))
            .unwrap();
        let answer = router.clone().oneshot(request).await.unwrap();
        let status = answer.status();
        let body = answer.into_body().collect().await.unwrap().to_bytes();
        assert_eq!(status, 201, "{}", String::from_utf8_lossy(&body));
    }
}

#[tokio::test]
async fn vaccination_query_returns_the_history_of_one_patient() {
    let world = world().await;
    vaccinate(&world, "NORTH.1").await;
    let mut client = world.client().await;
    let ask = |person: &str, count: &str| {
        let name = "Z34^Request Immunization History^CDCPHINVS";
        let qpd = format!("QPD|{name}|T1|{person}");
        query("QBP^Q11^QBP_Q11", &qpd, &[&format!("RCP|I|{count}^RD")])
    };
    for person in ["1^^^NORTH^MR", "|Finch^Ada^^^^^L||19610504|F"] {
        let answer = client.exchange(&ask(person, "5")).await;
        assert_eq!(answer.field("MSH", 8), "RSP^K11^RSP_K11", "{}", answer.0);
        assert_eq!((answer.field("MSH", 20), answer.field("QAK", 2)), ("Z32^CDCPHINVS", "OK"));
        assert_eq!(people(&answer), ["Finch^Ada"]);
        let given = answer.0.split('\r').filter(|line| line.starts_with("RXA"));
        let given: Vec<Vec<&str>> = given.map(|line| line.split('|').collect()).collect();
        let told = given.iter().map(|one| [one[3], one[5], one[6], one[15], one[20]]);
        assert_eq!(
            told.collect::<Vec<_>>(),
            [
                ["20240101", "03^vaccine^CVX", "0.5", "L7", "CP"],
                ["20250201", "08^vaccine^CVX", "0.5", "L7", "CP"],
            ]
        );
    }
    let choose = client.exchange(&ask("|Finch*", "5")).await;
    assert_eq!((choose.field("MSH", 20), people(&choose).len()), ("Z31^CDCPHINVS", 3));
    assert!(!choose.0.contains("RXA|"));
    for (person, count, status) in [("|Finch*", "2", "TM"), ("|Nobody", "5", "NF")] {
        let none = client.exchange(&ask(person, count)).await;
        assert_eq!((none.field("MSH", 20), none.field("QAK", 2)), ("Z33^CDCPHINVS", status));
        assert!(people(&none).is_empty());
    }
}
