//! Tests recovery from a mistake: a point-in-time restore from a continuous backup, followed by
//! copying one patient from it back into the running node.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use schema_env::Clock;
use schema_env::real::RealClock;
use serde_json::{Value, json};

use crate::{Served, last_json, medulla, text};

/// Starts `medulla backup --follow` and waits until it is following the node.
pub(crate) fn follow(data: &str, out: &str) -> Child {
    let mut command = Command::new(env!("CARGO_BIN_EXE_medulla"));
    command.args(["backup", "--follow", "--data", data, "--out", out]).stdout(Stdio::piped());
    let mut child = command.spawn().unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
    assert!(lines.any(|line| line.unwrap().starts_with("following ")));
    child
}

/// Stops the backup process, which polls once more before it exits.
pub(crate) fn end(mut follower: Child) {
    assert!(Command::new("kill").arg(follower.id().to_string()).status().unwrap().success());
    assert!(follower.wait().unwrap().success());
}

pub(crate) fn done(arguments: &[&str]) -> Value {
    let output = medulla(&[arguments, &["--json"]].concat());
    assert!(output.status.success(), "{arguments:?}: {}", text(&output.stderr));
    last_json(&output)
}

fn transact(node: &Served, folder: &Path, entries: &[Value]) {
    let file = folder.join("bundle.json");
    let bundle = json!({ "resourceType": "Bundle", "type": "transaction", "entry": entries });
    std::fs::write(&file, bundle.to_string()).unwrap();
    done(&["ingest", file.to_str().unwrap(), "--to", &format!("{}/fhir", node.http)]);
}

fn put(kind: &str, id: &str, mut resource: Value) -> Value {
    (resource["resourceType"], resource["id"]) = (kind.into(), id.into());
    json!({ "resource": resource, "request": { "method": "PUT", "url": format!("{kind}/{id}") } })
}

fn condition(id: &str, description: &str) -> Value {
    put(
        "Condition",
        id,
        json!({ "subject": { "reference": "Patient/ada" }, "code": { "text": description } }),
    )
}

/// Returns the text of each of Ada's Conditions.
fn conditions(node: &Served) -> Vec<String> {
    let copy = done(&["patient", "copy", "ada", "--purpose", "TREAT", "--to", &node.http]);
    let entries = copy["entry"].as_array().unwrap().iter();
    let mut texts: Vec<_> =
        entries.filter_map(|it| it["resource"]["code"]["text"].as_str()).collect();
    texts.sort_unstable();
    texts.into_iter().map(str::to_owned).collect()
}

#[test]
fn one_patient_is_restored_to_the_time_before_a_mistake_key_1() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let path = |name: &str| folder.join(name).to_str().unwrap().to_owned();
    let [data, backup, then, key, copy] =
        ["data", "backup", "then", "data/root.key", "ada.json"].map(path);
    let node = Served::start(data.as_ref());
    transact(&node, folder, &[put("Patient", "ada", json!({})), put("Patient", "bo", json!({}))]);
    let mut follower = follow(&data, &backup);
    transact(&node, folder, &[condition("c1", "asthma"), condition("c2", "gout")]);
    follower.kill().unwrap();
    follower.wait().unwrap();
    end(follow(&data, &backup));
    let before = chrono::DateTime::from_timestamp_micros(RealClock::new().wall_unix_micros());
    let before = before.unwrap().to_rfc3339();

    let follower = follow(&data, &backup);
    let deleted = json!({ "request": { "method": "DELETE", "url": "Condition/c1" } });
    transact(&node, folder, &[deleted, condition("c2", "no gout"), condition("c3", "later")]);
    let former = std::fs::read(&key).unwrap();
    done(&["erase", "bo", "--purpose", "PATRQT", "--to", &node.http]);
    let is_replaced = |_| {
        std::thread::park_timeout(Duration::from_millis(100));
        let present = std::fs::read(&key).unwrap();
        present != former && text(&present).lines().count() == 1
    };
    assert!((0..600).any(is_replaced));
    end(follower);

    let restore = ["restore", &backup, "--data", &then, "--root-key", &key];
    let too_early = medulla(&[&restore[..], &["--until", "2020-01-01"]].concat());
    assert!(text(&too_early.stderr).starts_with("MED-NODE-017"), "{}", text(&too_early.stderr));
    let restored = done(&[&restore[..], &["--until", &before]].concat());
    assert!(restored["log"]["next"].is_string(), "{restored}");
    std::fs::copy(&key, format!("{then}/root.key")).unwrap();
    let earlier = Served::start(then.as_ref());
    assert_eq!(conditions(&earlier), ["asthma", "gout"]);
    let erased = medulla(&["patient", "show", "bo", "--purpose", "TREAT", "--to", &earlier.http]);
    assert!(!erased.status.success(), "erasure also applies to earlier states");

    done(&["patient", "copy", "ada", "--purpose", "TREAT", "--to", &earlier.http, "--out", &copy]);
    let back = ["patient", "restore", &copy, "--purpose", "TREAT", "--to", &node.http];
    assert_eq!(done(&[&back[..], &["--try"]].concat())["restored"], json!(["Condition/c1"]));
    assert_eq!(conditions(&node), ["later", "no gout"]);
    assert_eq!(done(&back)["left"], json!(["Condition/c2"]));
    assert_eq!(conditions(&node), ["asthma", "later", "no gout"]);
    done(&[&back[..], &["--changed", "Condition/c2"]].concat());
    assert_eq!(conditions(&node), ["asthma", "gout", "later"]);
    assert_eq!(done(&back)["restored"], json!([]));
}
