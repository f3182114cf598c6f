//! `medulla doctor --reconcile` on a stopped data directory and on a secured node.

use node_lake::delta::read_state;
use node_lake::files::Files;
use serde_json::json;

use crate::secured::{Site, done};
use crate::{last_json, medulla, text};

#[test]
fn a_stopped_directory_is_reported_and_repaired() {
    let folder = tempfile::tempdir().unwrap();
    let (data, page) = (folder.path().join("data"), folder.path().join("day.html"));
    let [data_path, page] = [&data, &page].map(|path| path.to_str().unwrap());
    let size = ["--hospital-hours", "1", "--patients", "3"];
    done(&medulla(&[&["demo", "--json", "--data", data_path, "--page", page][..], &size].concat()));
    let doctor = |more: &[&str]| {
        medulla(&[&["doctor", "--reconcile", "--json", "--data", data_path], more].concat())
    };
    let table = Files::new(std::sync::Arc::new(schema_env::real::RealDisk), data.join("lake"));
    let table = table.within("findings/view_condition");
    let file = read_state(&table, None).unwrap().unwrap().files.into_keys().next().unwrap();
    table.remove(&file).unwrap();
    let reported = doctor(&["--dry-run"]);
    assert_eq!(reported.status.code(), Some(1));
    let problem = format!("MED-NODE-019: lake: view_condition/{file}: 1 file-missing");
    assert_eq!(last_json(&reported)["problems"], json!([problem]));
    assert_eq!(done(&doctor(&[]))["components"][1]["repaired"], 1);
    for component in done(&doctor(&["--dry-run"]))["components"].as_array().unwrap() {
        assert!(component["found"] == 0 && component["checked"] != 0, "{component}");
    }
}

#[test]
fn only_an_operator_may_reconcile_a_running_node() {
    let folder = tempfile::tempdir().unwrap();
    let site = Site::start(folder.path());
    let denied = site.run(&site.log_in("ada"), &["doctor", "--reconcile"]);
    assert_eq!(denied.status.code(), Some(1));
    assert!(text(&denied.stderr).contains("no policy allows this"), "{}", text(&denied.stderr));
    let report = done(&site.run(&site.log_in("olga"), &["doctor", "--reconcile"]));
    assert_eq!(
        (&report["ok"], &report["components"][0]["name"]),
        (&json!(true), &json!("search-index"))
    );
}
