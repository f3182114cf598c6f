//! A resource that moves to another patient keeps its history and its version numbering.

use serde_json::{Value, json};

use super::world::{Answer, Node, TREATS};

const PATH: &str = "/fhir/Task/t1";

async fn put(node: &Node, patient: Option<&str>, if_match: Option<u64>) -> Answer {
    let mut task =
        json!({ "resourceType": "Task", "id": "t1", "status": "ready", "intent": "order" });
    if let Some(patient) = patient {
        task["for"] = json!({ "reference": format!("Patient/{patient}") });
    }
    let tag = if_match.map(|version| format!("W/\"{version}\""));
    let mut headers = TREATS.to_vec();
    headers.extend(tag.as_deref().map(|tag| ("if-match", tag)));
    node.send("PUT", PATH, &headers, task.to_string()).await
}

#[tokio::test]
async fn versions_continue_across_owners() {
    let node = Node::new().await;
    node.register("p1").await;
    node.register("p2").await;
    let owners = [None, Some("p1"), Some("p2"), Some("p1"), None];
    for (version, owner) in (1..).zip(owners) {
        let expected = (version % 2 == 0).then(|| version - 1);
        let answer = put(&node, owner, expected).await.expect(if version == 1 { 201 } else { 200 });
        assert_eq!(answer.header("etag"), format!("W/\"{version}\""));
        put(&node, Some("p2"), Some(version - 1)).await.refused(412, "MED-FHIR-005");
    }
    for (version, owner) in (1..).zip(owners) {
        let read = node.get(&format!("{PATH}/_history/{version}")).await.expect(200);
        assert_eq!(read.at("/for/reference"), &json!(owner.map(|id| format!("Patient/{id}"))));
    }
    for path in [format!("{PATH}/_history"), "/fhir/Task/_history".to_owned()] {
        let history = node.get(&path).await.expect(200);
        let version = |entry: &Value| entry["resource"]["meta"]["versionId"].to_string();
        let mut versions: Vec<String> = history.list("/entry").iter().map(version).collect();
        versions.sort();
        assert_eq!(versions.concat().replace('"', ""), "12345", "{path}");
    }
}

#[tokio::test]
async fn deleted_resource_keeps_its_history_at_another_patient() {
    let node = Node::new().await;
    put(&node, Some("p1"), None).await.expect(201);
    assert!(node.send("DELETE", PATH, TREATS, "").await.status.is_success());
    assert_eq!(put(&node, Some("p2"), None).await.expect(201).header("etag"), "W/\"3\"");
    assert_eq!(node.get(&format!("{PATH}/_history")).await.at("/total"), 3);
}
