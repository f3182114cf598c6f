//! Tests `medulla-bench` as `medulla bench` starts it: its exit codes, and the JSON object on the
//! last line.

use std::process::{Command, Output, Stdio};

use serde_json::Value;

fn bench(arguments: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_medulla-bench"));
    command.args(arguments).stdin(Stdio::null()).output().unwrap()
}

#[test]
fn json_output_contains_the_results() {
    // Global options of `medulla` may appear before or after the workload.
    let options = ["--medulla", "/nowhere", "--utc", "--json", "observe", "--in-process"];
    let sizes = ["--patients", "20", "--seconds", "1", "--durability", "none", "--color", "never"];
    let output = bench(&[&options[..], &sizes].concat());
    let (stdout_text, stderr_text) =
        (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert_eq!(output.status.code(), Some(0), "{stderr_text}");
    let report: Value = serde_json::from_str(stdout_text.lines().last().unwrap()).unwrap();
    assert_eq!((&report["workload"], &report["errors"]), (&"observe".into(), &0.into()));
    assert!(report["operations"].as_u64() > Some(0), "{report}");
}

#[test]
fn bad_usage_exits_with_2_and_an_unreachable_node_with_1() {
    let cases: [(&[&str], i32); 8] = [
        (&[], 2),
        (&["heal"], 2),
        (&["observe", "--concurrency", "0"], 2),
        (&["observe", "--to", "127.0.0.1:1"], 2),
        (&["observe", "--store", "paper"], 2),
        (&["fhir", "--resources", "2000,1000"], 2),
        (&["fhir", "--in-process"], 2),
        (&["observe", "--to", "rpc://127.0.0.1:1", "--patients", "1", "--seconds", "1"], 1),
    ];
    for (arguments, code) in cases {
        let output = bench(arguments);
        let stderr_text = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(code), "{arguments:?}: {stderr_text}");
    }
}
