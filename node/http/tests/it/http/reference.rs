//! The server matches its API reference: every route is documented and vice versa, accepts the
//! documented parameters, and returns responses that conform to its schema.

use std::collections::BTreeSet;

use axum::body::Body;
use schema_api::operation::{self, Method, Operation, operations};
use schema_api::source::Rehearsal;
use schema_types::ids::MessageDigest;
use serde_json::{Value, json};

use super::world::{Answer, Node, TREATS, vital};

const ROUTES: &str = include_str!("../../../../api/src/v1.rs");
/// The paths that only a cluster serves.
const CLUSTER_ONLY_PATHS: [&str; 3] = ["/api/v1/control", "/api/v1/policies", "/api/v1/tenants"];
/// The routes of `node-lake`, which only a node with a lake has.
const LAKE_ONLY_ROUTES: [(&str, Method); 3] = [
    ("/api/v1/sql", Method::Post),
    ("/api/v1/sql/tables", Method::Get),
    ("/api/v1/day", Method::Get),
];

#[test]
fn reference_lists_exactly_the_routes_of_the_server() {
    let mut served = BTreeSet::new();
    let texts: Vec<&str> = ROUTES.split('"').skip(1).collect();
    for route in texts.chunks_exact(2).filter(|route| route[0].starts_with("/api/v1")) {
        let (path, handlers) = (route[0], route[1]);
        for (method, call) in [(Method::Get, "get("), (Method::Post, "post(")] {
            if handlers.contains(call) {
                served.insert((path, method));
            }
        }
    }
    served.extend(LAKE_ONLY_ROUTES);
    let told: BTreeSet<(&str, Method)> =
        operations().map(|operation| (operation.path, operation.method)).collect();
    assert!(served.len() > 50);
    assert_eq!(served, told);
}

#[tokio::test]
async fn node_without_a_lake_explains_how_to_enable_it() {
    let node = Node::new().await;
    for (path, method) in LAKE_ONLY_ROUTES {
        let tested_operations = node.send(method.name(), path, TREATS, "{}").await;
        let refused = tested_operations.refused(501, "MED-NODE-014");
        assert!(refused.text.contains("[lake]"), "{}", refused.text);
    }
    node.get("/api/v1/days").await.refused(404, "MED-NODE-013");
}

fn pulse() -> Value {
    vital("p1", "8867-4", "190.50", "/min", "2026-11-22T23:50:00Z")
}

/// Creates a node with data of every kind.
async fn full_node() -> (Node, String) {
    let node = Node::new().await;
    node.register("p1").await;
    node.register("p2").await;
    let joined = json!({ "patient": "p1", "at": "2026-11-22T12:00:00Z" });
    node.post("/api/v1/devices/mon-1/associate", &joined).await.expect(200);
    node.post("/api/v1/devices/mon-1/dissociate", &json!({})).await.expect(200);
    node.post("/api/v1/devices/mon-1/associate", &json!({ "patient": "p1" })).await.expect(200);
    node.post("/fhir/Observation", &pulse()).await.expect(201);
    node.post("/api/v1/patients/p1/oxygen-scale", &json!({ "scale": 2 })).await.expect(200);
    let stay = json!({
        "resourceType": "Encounter",
        "id": "e1",
        "status": "in-progress",
        "class": { "code": "IMP" },
        "subject": { "reference": "Patient/p1" },
        "period": { "start": "2026-11-22T20:00:00Z" },
    });
    node.put("/fhir/Encounter/e1", &stay).await.expect(201);
    let bed = json!({ "ward": "W1", "bed": "1", "status": "cleaning" });
    node.post("/api/v1/facilities/NORTH/beds", &bed).await.expect(200);
    let zone = json!({ "profile": { "time_zone": "Europe/Berlin" } });
    node.post("/api/v1/sources/LAB%7CNORTH", &zone).await.expect(200);
    let names = json!({ "name": "NORTH", "same_as": "urn:oid:1.2.3" });
    node.post("/api/v1/authorities", &names).await.expect(200);
    let look = [("x-medulla-principal", "lab:kim"), ("x-medulla-purpose", "HRESCH")];
    node.send("GET", "/api/v1/patients/p1", &look, Body::empty()).await.expect(200);
    let refused = json!({ "resourceType": "Observation", "status": "no-such-status" });
    let refused = node.post("/fhir/Observation", &refused).await.expect(422);
    let item = refused.header("x-medulla-quarantine").to_owned();
    (node, item)
}

fn address(one: &Operation, item: &str) -> String {
    let sent = MessageDigest::of(pulse().to_string().as_bytes());
    let parts = [
        ("{id}", "p1"),
        ("{facility}", "NORTH"),
        ("{device}", "mon-1"),
        ("{item}", item),
        ("{digest}", &hex::encode(sent.0)),
        ("{source}", "LAB%7CNORTH"),
        ("{shard}", "0"),
        ("{index}", "0"),
        ("{principal}", "nurse:ada"),
    ];
    let path = parts.iter().fold(one.path.to_owned(), |path, (name, is)| path.replace(name, is));
    let needed = one.parameters.iter().filter_map(|one| Some((one.name, one.needed?)));
    let needed: Vec<String> = needed.map(|(name, value)| format!("{name}={value}")).collect();
    format!("{path}?{}", needed.join("&"))
}

fn tested_operations() -> impl Iterator<Item = &'static Operation> {
    operations().filter(|one| {
        let is_stream = matches!(one.answer, operation::Answer::Events(_));
        let is_of_a_lake = LAKE_ONLY_ROUTES.iter().any(|(path, _)| *path == one.path);
        let is_elsewhere = CLUSTER_ONLY_PATHS.contains(&one.path) || is_of_a_lake;
        one.method == Method::Get && !is_stream && !is_elsewhere
    })
}

#[tokio::test]
async fn every_response_conforms_to_its_type_and_schema() {
    let (node, item) = full_node().await;
    let document: Value = serde_json::from_str(schema_api::OPENAPI).unwrap();
    for one in tested_operations() {
        let answer = node.get(&address(one, &item)).await.expect(200);
        let operation::Answer::Json(form) = one.answer else { continue };
        let again = form.again.unwrap()(&answer.text);
        let again = again.unwrap_or_else(|error| panic!("{}: {error}: {}", one.id, answer.text));
        let again: Value = serde_json::from_str(&again).unwrap();
        assert_eq!(again, answer.json, "{}: a client loses something", one.id);
        let path = one.path.replace('/', "~1");
        let content = "get/responses/200/content/application~1json/schema";
        let schema = document.pointer(&format!("/paths/{path}/{content}")).unwrap();
        let problem = problem(&document, schema, &answer.json);
        assert_eq!(problem, None, "{}: {}", one.id, answer.text);
    }
}

#[tokio::test]
async fn dry_run_response_conforms_to_its_type() {
    let (node, _) = full_node().await;
    let result = "MSH|^~\\&|LAB|NORTH|MED|HERE|20261123080000||ORU^R01|1|P|2.5.1\r\
        PID|1||MRN-p1\rOBR|1||F1|85353-1^Vital signs^LN|||20261123080000\r\
        OBX|1|NM|8867-4^Heart rate^LN||190|/min|||||F\r";
    for message in [result, "MSH|^~\\&|LAB|NORTH"] {
        let tried = node.send("POST", "/api/v1/sources/try", TREATS, message).await.expect(200);
        let read: Rehearsal = serde_json::from_str(&tried.text).unwrap();
        assert_eq!(serde_json::to_value(&read).unwrap(), tried.json);
        assert_eq!(read.would_be_taken, message == result);
    }
}

/// Returns a schema violation in a value, if any. Supports only the keywords that the document
/// uses.
fn problem(document: &Value, schema: &Value, value: &Value) -> Option<String> {
    if let Some(place) = schema["$ref"].as_str() {
        return problem(document, document.pointer(&place[1..]).unwrap(), value);
    }
    if let Some(any) = schema["anyOf"].as_array() {
        let all: Option<Vec<String>> =
            any.iter().map(|one| problem(document, one, value)).collect();
        return all.map(|problems| problems.join("; or "));
    }
    if let Some(words) = schema["enum"].as_array().filter(|words| !words.contains(value)) {
        return Some(format!("{value} is not one of {words:?}"));
    }
    let kind = match value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(number) if number.is_i64() || number.is_u64() => "integer",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    };
    let is_kind = |one: &Value| one == kind || (one == "number" && kind == "integer");
    let is_right = match schema["type"].as_array() {
        Some(kinds) => kinds.iter().any(is_kind),
        None => schema["type"].is_null() || is_kind(&schema["type"]),
    };
    if !is_right {
        return Some(format!("{value} is no {}", schema["type"]));
    }
    match value {
        Value::Array(items) => {
            let of = |at: usize| schema["prefixItems"].get(at).unwrap_or(&schema["items"]);
            items.iter().enumerate().find_map(|(at, item)| problem(document, of(at), item))
        }
        Value::Object(members) => {
            let required = schema["required"].as_array().into_iter().flatten();
            let missing =
                required.filter_map(Value::as_str).find(|one| !members.contains_key(*one));
            let of = |name: &str| match schema["properties"].get(name) {
                Some(known) => known,
                None => &schema["additionalProperties"],
            };
            let wrong = |(name, value): (&String, &Value)| {
                problem(document, of(name), value).map(|problem| format!("{name}: {problem}"))
            };
            missing.map(|name| format!("no {name}")).or_else(|| members.iter().find_map(wrong))
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => None,
    }
}

fn paged() -> impl Iterator<Item = &'static Operation> {
    tested_operations()
        .filter(|one| one.parameters.iter().any(|parameter| parameter.name == "after"))
}

#[tokio::test]
async fn listings_reject_page_tokens_they_did_not_issue() {
    let (node, item) = full_node().await;
    let page = node.get("/api/v1/patients?limit=1").await.expect(200);
    let of_another = page.at("/next").as_str().unwrap().to_owned();
    assert!(paged().count() > 12);
    for one in paged().filter(|one| one.id != "listPatients") {
        for after in ["0", "00", "3.17", "1795392000000000", "zz", &of_another] {
            let refused = node.get(&format!("{}&after={after}", address(one, &item))).await;
            refused.refused(400, "MED-NODE-013");
        }
    }
}

/// The listings that do not grow when they are read.
const STILL: [(&str, &str); 4] = [
    ("/api/v1/patients?", "/patients"),
    ("/api/v1/facilities?", "/facilities"),
    ("/api/v1/sources?", "/sources"),
    ("/api/v1/quarantine?state=all", "/items"),
];

#[tokio::test]
async fn pages_of_one_item_add_up_to_the_full_list() {
    let (node, _) = full_node().await;
    let more = json!({ "profile": { "is_test": true } });
    node.post("/api/v1/sources/KIS%7CNORTH", &more).await.expect(200);
    let bed = json!({ "ward": "W1", "bed": "1", "status": "ready" });
    node.post("/api/v1/facilities/SOUTH/beds", &bed).await.expect(200);
    node.post("/fhir/Observation", &json!({ "resourceType": "Observation" })).await.expect(422);
    for (path, list) in STILL {
        let whole = node.get(path).await.expect(200);
        assert!(whole.list(list).len() > 1, "{path}");
        let (mut found, mut after) = (Vec::new(), String::new());
        loop {
            let page = node.get(&format!("{path}&limit=1{after}")).await.expect(200);
            assert_eq!(page.list(list).len(), 1, "{path}");
            found.extend(page.list(list).iter().cloned());
            let Some(next) = page.at("/next").as_str() else { break };
            after = format!("&after={next}");
        }
        assert_eq!(found, whole.list(list), "{path}");
    }
}

/// Extracts the supported parameters from the error for an unknown parameter.
fn known(answer: &Answer) -> BTreeSet<String> {
    let message = answer.at("/error/message").as_str().unwrap();
    let (_, known) = message.rsplit_once("supported parameters: ").unwrap();
    known.split(", ").filter(|name| *name != "none").map(str::to_owned).collect()
}

#[tokio::test]
async fn unknown_parameter_error_lists_the_supported_parameters() {
    let (node, item) = full_node().await;
    for one in tested_operations().filter(|one| one.path != "/api/v1/openapi.json") {
        let address = address(one, &item);
        let path = address.split('?').next().unwrap();
        let refused = node.get(&format!("{path}?no-such=CANARY")).await;
        let refused = refused.refused(400, "MED-NODE-013");
        assert!(refused.text.contains("no-such") && !refused.text.contains("CANARY"), "{}", one.id);
        let told: BTreeSet<String> =
            one.parameters.iter().map(|parameter| parameter.name.to_owned()).collect();
        assert_eq!(known(&refused), told, "{}", one.id);
    }
    let refused = node.get("/api/v1/patients?Ada%20Canary=1").await.refused(400, "MED-NODE-013");
    assert!(!refused.text.contains("Ada"), "PHI-1: a name may be anybody's");
}

#[tokio::test]
async fn parameter_names_accept_hyphens_and_underscores() {
    let (node, _) = full_node().await;
    let past = "2026-11-22T00:00:00Z";
    for name in ["known-at", "known_at"] {
        let path = format!("/api/v1/patients/p1?{name}={past}");
        node.get(&path).await.refused(404, "MED-PAT-001");
    }
}

#[tokio::test]
async fn openapi_document_needs_no_authentication() {
    let node = Node::new().await.guarded(node_auth::Directory::default());
    let answer = node.send("GET", "/api/v1/openapi.json", &[], Body::empty()).await.expect(200);
    assert_eq!(answer.header("content-type"), "application/json");
    assert_eq!(answer.at("/openapi"), "3.1.0");
    let denied = node.send("GET", "/api/v1/patients", TREATS, Body::empty()).await;
    denied.expect(401);
}
