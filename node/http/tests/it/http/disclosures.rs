//! Responses about several patients: each entry is authorised, the audit log lists the patients,
//! and the log is searchable as AuditEvents.

use std::collections::BTreeSet;

use actors_store::{Mutation, keys};
use node_gateway::context::{Caller, Origin};
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::ids::{CommandId, MessageDigest, SourceId};
use serde_json::{Value, json};

use crate::http::access_control::Ward;
use crate::http::world::{Answer, Node};

async fn breach_list(ward: &Ward, auditor: &str, query: &str) -> (Vec<String>, Answer) {
    let path = format!("/api/v1/audit/principals/{query}");
    let answer = ward.ask(auditor, "HOPERAT", "GET", &path).await.expect(200);
    let patients = answer.list("/patients").iter();
    (patients.map(|one| one["patient"].as_str().unwrap().to_owned()).collect(), answer)
}

#[tokio::test]
async fn list_entries_are_authorised_and_appear_in_the_breach_list() {
    let paths = [
        "/api/v1/patients",
        "/api/v1/facilities/NORTH/beds",
        "/api/v1/facilities/NORTH/wards/W2",
        "/api/v1/query?q=select%20key,count(*)%20from%20patients%20group%20by%20key",
    ];
    for path in paths {
        let ward = Ward::new().await;
        let (ada, hans) = (ward.token("ada").await, ward.token("hans").await);
        let udo = ward.token("udo").await;
        while !ward.get(&ada, path).await.expect(200).text.contains("NORTH.4711") {
            tokio::task::yield_now().await;
        }
        assert!(!ward.get(&hans, path).await.text.contains("NORTH.4711"), "{path}");
        for (name, is_listed) in [("ada", true), ("hans", false)] {
            let (patients, answer) = breach_list(&ward, &udo, name).await;
            assert_eq!(patients.contains(&"NORTH.4711".to_owned()), is_listed, "{path} {name}");
            assert_eq!(answer.at("/complete"), true, "{path} {name}");
        }
        let trail = ward.ask(&udo, "HOPERAT", "GET", "/api/v1/audit/patients/NORTH.4711").await;
        assert!(trail.list("/records").iter().any(|one| one["principal"] == "ada"), "{path}");
    }
}

#[tokio::test]
async fn a_large_disclosure_is_paged_proven_and_accounted_for() {
    let ward = Ward::new().await;
    let (gateway, udo) = (&ward.node.gateway, ward.token("udo").await);
    let all: Vec<_> = (0..6_000).map(|n| gateway.patient(&format!("NORTH.{n}"))).collect();
    let draft = draft(&ward.node, "HRESCH", "fhir-export [1 resources]");
    gateway.runtime.record_touching(draft, &all).await.unwrap();
    let (mut listed, page) = breach_list(&ward, &udo, "rita?limit=4000").await;
    let next = page.at("/next").as_str().unwrap();
    let (rest, page) = breach_list(&ward, &udo, &format!("rita?limit=4000&after={next}")).await;
    listed.extend(rest);
    assert!(page.at("/next").is_null() && listed.is_sorted() && listed.len() == all.len());
    let get = async |path: &str| ward.ask(&udo, "HOPERAT", "GET", path).await.expect(200);
    let accounting = get("/api/v1/audit/patients/NORTH.4711/disclosures").await;
    assert_eq!(accounting.at("/disclosures/0/principal"), "rita");
    assert_eq!(accounting.at("/disclosures/0/times"), 1);
    let found = get("/fhir/AuditEvent?patient=NORTH.4711&agent=rita").await;
    assert!(found.at("/total") == 1 && found.text.contains("Patient/NORTH.4711"));
    assert!(found.text.contains("patients-omitted"));
    let id = found.at("/entry/0/resource/id").as_str().unwrap();
    let proven = get(&format!("/api/v1/audit/records/{}", id.replace('.', "/"))).await;
    assert!(proven.list("/patients").contains(&json!("NORTH.4711")));
    assert_eq!(get("/api/v1/audit/verify").await.at("/ok"), true);
}

pub(super) fn draft(
    node: &Node,
    purpose: &str,
    operation: &str,
) -> schema_types::audit::AuditDraft {
    let origin = Origin {
        source: SourceId::new("api"),
        command_id: CommandId::new("c1"),
        content: MessageDigest::default(),
        message: None,
    };
    let (caller, desk) = (Caller::unproven("rita", purpose), node.gateway.facility("query"));
    node.gateway.draft(&caller, &origin, desk, AuditAction::Read, operation, AuditOutcome::Done)
}

#[tokio::test]
async fn records_of_earlier_releases_are_resolved_or_make_the_list_incomplete() {
    let ward = Ward::new().await;
    let (gateway, udo) = (&ward.node.gateway, ward.token("udo").await);
    let old = draft(&ward.node, "TREAT", "query unit = ? [matched 1 of 1, returned 1]");
    gateway.runtime.record(old.clone(), Vec::new()).await.unwrap();
    let snapshot = gateway.runtime.snapshot().await.unwrap();
    let entry = actors_runtime::trail::of_entity(&*snapshot, &old.entity, 1).await.unwrap();
    let patient = gateway.patient("p1");
    let patient = actors_runtime::entity_ref(&patient);
    let pointer = keys::audit_by_entity(patient, entry[0].shard, entry[0].index);
    gateway.runtime.write_counts(vec![Mutation::set(pointer, bytes::Bytes::new())]).await.unwrap();
    let (patients, answer) = breach_list(&ward, &udo, "rita").await;
    assert!(patients == ["p1"] && answer.at("/complete") == true, "{}", answer.text);
    gateway.runtime.record(draft(&ward.node, "TREAT", "list-patients"), Vec::new()).await.unwrap();
    assert_eq!(breach_list(&ward, &udo, "rita").await.1.at("/complete"), false);
}

/// Collects the AuditEvents from all pages of a search.
async fn events(node: &Node, query: &str) -> Vec<Value> {
    let (mut all, mut next) = (Vec::new(), Some(format!("/fhir/AuditEvent?{query}")));
    while let Some(path) = next {
        let page = node.get(&path).await.expect(200);
        all.extend(page.list("/entry").iter().map(|entry| entry["resource"].clone()));
        let link = page.list("/link").iter().find(|link| link["relation"] == "next");
        let url = link.map(|link| link["url"].as_str().unwrap());
        next = url.map(|url| url[url.find("/fhir").unwrap()..].to_owned());
    }
    all
}

#[tokio::test]
async fn audit_events_are_searched_and_paged_with_the_stored_ones() {
    let node = Node::new().await;
    node.register("p1").await;
    let stored = json!({
        "resourceType": "AuditEvent", "id": "kept", "action": "R",
        "type": { "code": "rest" }, "recorded": "2020-01-01T00:00:00Z",
        "agent": [{ "requestor": true, "name": "rita" }],
        "source": { "observer": { "display": "elsewhere" } },
    });
    node.put("/fhir/AuditEvent/kept", &stored).await.expect(201);
    for _ in 0..7 {
        node.advance_seconds(40_000);
        let patients = [node.gateway.patient("p1")];
        let record = draft(&node, "TREAT", "show");
        node.gateway.runtime.record_touching(record, &patients).await.unwrap();
    }
    let text = |all: &[Value], name: &str| -> Vec<String> {
        all.iter().map(|one| one[name].as_str().unwrap().to_owned()).collect()
    };
    for order in ["", "&_sort=date", "&_sort=-date"] {
        let all = events(&node, &format!("agent-name=rita&_count=3{order}")).await;
        let (ids, mut times) = (text(&all, "id"), text(&all, "recorded"));
        assert_eq!((ids.len(), BTreeSet::from_iter(&ids).len()), (8, 8), "{order}");
        if order == "&_sort=-date" {
            times.reverse();
        }
        assert!(if order.is_empty() { ids[0] == "kept" } else { times.is_sorted() }, "{order}");
    }
    let times = text(&events(&node, "agent=rita&_sort=date").await, "recorded");
    for (query, count) in [
        ("agent:identifier=urn:medulla:principal|rita&patient=p1".to_owned(), 7),
        ("agent=rita&entity=Patient/p1&action=R".to_owned(), 7),
        ("agent=rita&action=D".to_owned(), 0),
        ("agent=rita&patient=p2".to_owned(), 0),
        (format!("agent=rita&date=ge{}&date=lt{}", times[2], times[5]).replace('+', "%2B"), 3),
        ("date=lt2021".to_owned(), 1),
    ] {
        assert_eq!(events(&node, &query).await.len(), count, "{query}");
    }
    let counted = node.get("/fhir/AuditEvent?agent=rita&_summary=count").await.expect(200);
    assert_eq!(counted.at("/total"), 7);
    let one = events(&node, "agent=rita").await.remove(0);
    let read = node.get(&format!("/fhir/AuditEvent/{}", one["id"].as_str().unwrap())).await;
    assert_eq!(read.expect(200).at("/recorded"), &one["recorded"]);
    node.get("/fhir/AuditEvent?_sort=action").await.expect(400);
}

#[tokio::test]
async fn audit_events_are_found_only_by_users_who_may_read_the_log() {
    let ward = Ward::new().await;
    let (ada, udo) = (ward.token("ada").await, ward.token("udo").await);
    let found = ward.ask(&udo, "HOPERAT", "GET", "/fhir/AuditEvent").await.expect(200);
    let id = found.at("/entry/0/resource/id").as_str().unwrap();
    let stored = ward.get(&ada, "/fhir/AuditEvent").await.expect(200);
    assert!(stored.list("/entry").len() == 1 && stored.text.contains("only stored AuditEvent"));
    assert_eq!(stored.at("/entry/0/search/mode"), "outcome");
    ward.get(&ada, &format!("/fhir/AuditEvent/{id}")).await.expect(404);
}
