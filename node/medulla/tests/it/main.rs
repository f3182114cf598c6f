//! End-to-end tests of the `medulla` binary: exit codes, error messages, JSON on the last line of
//! standard output, and the complete path from an ingested file to a query result.

#![expect(clippy::unwrap_used, reason = "test helpers may panic")]

mod bench;
mod canary;
mod console;
mod examples;
mod images;
mod live;
mod matrix;
mod metrics;
mod paging;
mod partial_files;
mod populations;
mod reconcile;
mod restoring;
mod secured;

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Output, Stdio};

use serde_json::{Value, json};

fn medulla(arguments: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_medulla"));
    // Ignore the developer's own settings for this program.
    command.env_remove("HOME").env_remove("XDG_CONFIG_HOME");
    command.args(arguments).stdin(Stdio::null()).output().unwrap()
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn last_json(output: &Output) -> Value {
    let stdout = text(&output.stdout);
    serde_json::from_str(stdout.lines().last().unwrap_or_default())
        .unwrap_or_else(|_| panic!("no JSON: {stdout}\n{}", text(&output.stderr)))
}

/// A node on free ports, stopped when dropped.
struct Served {
    child: Child,
    mllp: String,
    http: String,
    /// The RPC address, if RPC is enabled.
    rpc: Option<String>,
}

impl Served {
    fn start(data: &Path) -> Self {
        let mut command = Command::new(env!("CARGO_BIN_EXE_medulla"));
        command
            .args(["serve", "--insecure-dev", "--mllp", "127.0.0.1:0", "--http", "127.0.0.1:0"])
            .args(["--log", "warn", "--data"])
            .arg(data)
            .stderr(Stdio::null());
        Self::run(command)
    }

    /// Runs a command that eventually executes a node.
    fn run(mut command: Command) -> Self {
        let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
        let mut line = String::new();
        BufReader::new(child.stdout.take().unwrap()).read_line(&mut line).unwrap();
        let address = |name: &str| {
            let mut words = line.split_whitespace();
            words.find_map(|word| word.strip_prefix(name)).map(str::to_owned)
        };
        assert!(line.starts_with("listening "), "{line}");
        let http = format!("http://{}", address("http=").unwrap());
        Self { mllp: address("mllp=").unwrap(), http, rpc: address("rpc="), child }
    }

    /// Sends a signal that terminates the node and waits for it to exit.
    fn signal(mut self, name: &str) -> ExitStatus {
        let id = self.child.id().to_string();
        assert!(Command::new("kill").args([&format!("-{name}"), &id]).status().unwrap().success());
        self.child.wait().unwrap()
    }

    /// Stops the node gracefully and returns its exit code.
    fn stop(self) -> Option<i32> {
        self.signal("TERM").code()
    }
}

impl Drop for Served {
    fn drop(&mut self) {
        // The process has already exited if the test stopped it.
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

#[test]
fn a_small_demo_is_exact_and_verified() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let data = data.to_str().unwrap();
    let output =
        medulla(&["demo", "--hospital-hours", "2", "--patients", "15", "--data", data, "--json"]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output.stderr));
    let result = last_json(&output);
    assert_eq!((&result["census_exact"], &result["audit_verified"]), (&json!(true), &json!(true)));
    assert!(result["observations"].as_u64().unwrap() > 50, "{result}");
    assert!(text(&output.stderr).contains("census exact"), "the text output has it too");
    let again = medulla(&["demo", "--data", data]);
    assert_eq!(again.status.code(), Some(2), "a used directory is refused");

    let verified = medulla(&["audit", "verify", "--data", data, "--json"]);
    assert_eq!(verified.status.code(), Some(0));
    assert_eq!(last_json(&verified)["records"], result["audit_records"]);
    let doctor = medulla(&["doctor", "--data", data, "--json"]);
    assert_eq!((doctor.status.code(), &last_json(&doctor)["ok"]), (Some(0), &json!(true)));
}

#[test]
fn test_restore_is_timed_and_leaves_no_files() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    let (data, copy, tried) = (path("data"), path("copy"), path("tried"));
    let made = medulla(&["demo", "--hospital-hours", "1", "--patients", "3", "--data", &data]);
    assert_eq!(made.status.code(), Some(0), "{}", text(&made.stderr));
    let saved = medulla(&["backup", "--data", &data, "--out", &copy, "--json"]);
    let key = format!("{data}/root.key");
    let restore =
        || medulla(&["restore", &copy, "--data", &tried, "--root-key", &key, "--try", "--json"]);
    let (saved, restored) = (last_json(&saved), restore());
    assert_eq!(restored.status.code(), Some(0), "{}", text(&restored.stderr));
    let restored = last_json(&restored);
    assert_eq!((&restored["ok"], &restored["audit"]), (&json!(true), &saved["audit"]));
    assert!(restored["seconds"].as_u64() > Some(0), "{restored}");
    assert!(!Path::new(&tried).exists(), "it held patients");

    std::fs::create_dir(&tried).unwrap();
    assert_eq!(restore().status.code(), Some(2), "existing files are not deleted");
    std::fs::remove_dir(&tried).unwrap();
    let manifest = format!("{copy}/store/MANIFEST");
    std::fs::write(&manifest, std::fs::read(&manifest).unwrap().split_last().unwrap().1).unwrap();
    let refused = restore();
    assert_eq!(refused.status.code(), Some(1), "{}", text(&refused.stderr));
    assert!(!Path::new(&tried).exists(), "nor does a bad backup leave any of them");
}

#[test]
fn invalid_usage_reports_the_reason_and_exits_with_code_2() {
    let alone = ["serve", "--insecure-dev", "--form", "--peer", "[::1]:71", "--raft", "[::1]:72"];
    let cases: [(&[&str], &str); 9] = [
        (&["serve"], "MED-NODE-009"),
        (&["serve", "--insecure-dev", "--http", "0.0.0.0:0"], "MED-NODE-009"),
        (&["serve", "--config", "/nowhere/medulla.toml"], "not found"),
        (&["serve", "--insecure-dev", "--form"], "need --peer and --raft"),
        (&alone, "nodes of a cluster need a shared store"),
        (&["demo", "--nodes", "10"], "10 is not in 1..=9"),
        (&["audit", "verify", "--data", "/nowhere/data"], "no data directory"),
        (&["ingest", "/nowhere", "--to", "mllp://127.0.0.1:1"], "not found"),
        (&["heal"], "unrecognized subcommand"),
    ];
    for (arguments, expected) in cases {
        let output = medulla(arguments);
        let message = text(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{arguments:?}: {message}");
        assert!(message.contains(expected), "{arguments:?}: {message}");
    }
    let unreachable = medulla(&["alert", "list", "--to", "http://127.0.0.1:1"]);
    assert_eq!(unreachable.status.code(), Some(1));
    let dumped = medulla(&["serve", "--dump-config", "--data", "d"]);
    assert!(text(&dumped.stdout).contains("data = \"d\""));
}

const ADMISSION: &str = "MSH|^~\\&|A|F1|||20260102030405+0000||ADT^A01|1|P|2.5.1\r\
    EVN|A01|20260102030405+0000\rPID|1||77^^^F1^MR||Fontaine^Clara||19500101|F\r\
    PV1|1|I|W1^R1^B1^F1\r";

#[test]
fn ingested_file_can_be_queried() {
    let folder = tempfile::tempdir().unwrap();
    let files = folder.path().join("files");
    std::fs::create_dir(&files).unwrap();
    std::fs::write(files.join("a.hl7"), ADMISSION).unwrap();
    std::fs::write(files.join("b.hl7"), "PID|1||78\r").unwrap();
    std::fs::write(files.join("readme.txt"), "Nothing to send").unwrap();
    let lines = "{\"resourceType\":\"Patient\",\"id\":\"p1\"}\n{\"resourceType\":\"Patient\"\n";
    std::fs::write(files.join("c.ndjson"), lines).unwrap();
    let node = Served::start(&folder.path().join("data"));
    let (mllp, fhir) = (format!("mllp://{}", node.mllp), format!("{}/fhir", node.http));
    let files = files.to_str().unwrap();

    let first = medulla(&["ingest", files, "--to", &mllp, "--to", &fhir, "--json"]);
    assert_eq!(first.status.code(), Some(1), "two are quarantined: {}", text(&first.stderr));
    let counts = last_json(&first);
    let expected = [
        ("files", 3),
        ("messages", 4),
        ("accepted", 2),
        ("duplicate", 0),
        ("quarantined", 2),
        ("failed", 0),
        ("skipped", 1),
    ];
    for (key, value) in expected {
        assert_eq!(counts[key], json!(value), "{key}: {counts}");
    }
    let again = last_json(&medulla(&["ingest", files, "--to", &mllp, "--to", &fhir, "--json"]));
    assert_eq!((&again["accepted"], &again["duplicate"]), (&json!(0), &json!(2)), "{again}");

    let ask = |arguments: &[&str]| {
        let output = medulla(&[arguments, &["--to", &node.http, "--json"]].concat());
        assert_eq!(output.status.code(), Some(0), "{arguments:?}: {}", text(&output.stderr));
        last_json(&output)
    };
    let patient = ask(&["patient", "show", "77", "--purpose", "TREAT"]);
    assert_eq!(patient["patient"], json!("F1.77"));
    assert_eq!(patient["demographics"]["name"]["family"], json!("Fontaine"));
    let census = ask(&["facility", "census", "F1"]);
    assert_eq!(census["wards"]["W1"], json!(1));
    let quarantine = ask(&["quarantine", "list"]);
    assert!(quarantine["items"].as_array().unwrap().len() >= 2);
    assert_eq!(ask(&["audit", "verify"])["ok"], json!(true));
    assert_eq!(ask(&["audit", "prove", "0", "--shard", &shard_of(&ask)])["ok"], json!(true));

    let second = medulla(
        &["serve", "--insecure-dev", "--mllp", "127.0.0.1:0", "--http"]
            .iter()
            .chain(&["127.0.0.1:0", "--data", folder.path().join("data").to_str().unwrap()])
            .copied()
            .collect::<Vec<_>>(),
    );
    assert_eq!(second.status.code(), Some(1));
    assert!(text(&second.stderr).contains("MED-NODE-005: data directory"));
    assert_eq!(node.stop(), Some(0), "a graceful stop is a success");
}

/// Returns a shard that has audit records.
fn shard_of(ask: &impl Fn(&[&str]) -> Value) -> String {
    let shards = ask(&["shard", "list"]);
    let shards = shards["shards"].as_array().unwrap();
    let used = shards.iter().find(|shard| shard["audit_records"].as_u64() > Some(0));
    used.unwrap()["shard"].to_string()
}

#[test]
fn pretty_printed_resources_are_ingested() {
    let folder = tempfile::tempdir().unwrap();
    let node = Served::start(&folder.path().join("data"));
    let fhir = format!("{}/fhir", node.http);
    let person = |id: &str| json!({ "resourceType": "Patient", "id": id, "gender": "female" });
    let pretty = |value: &Value| serde_json::to_string_pretty(value).unwrap();
    let list = json!([person("c"), person("d")]);
    let cases = [
        ("printed.ndjson", format!("{}\n{}", pretty(&person("a")), pretty(&person("b"))), 2, 0),
        ("list.json", pretty(&list), 2, 0),
        ("windows.json", format!("\u{feff}{}\r\n\r\n", pretty(&person("e"))), 1, 0),
        ("commas.ndjson", format!("{},\n{},\n", person("f"), person("g")), 0, 1),
        ("comma.json", "{\"resourceType\": \"Patient\",\n}".to_owned(), 0, 1),
    ];
    for (name, content, accepted, status) in cases {
        let path = folder.path().join(name);
        std::fs::write(&path, content).unwrap();
        let output = medulla(&["ingest", path.to_str().unwrap(), "--to", &fhir, "--json"]);
        assert_eq!(output.status.code(), Some(status), "{name}: {}", text(&output.stderr));
        assert_eq!(last_json(&output)["accepted"], json!(accepted), "{name}");
        assert_eq!(text(&output.stderr).contains("comma"), status == 1, "{name}");
    }
}

#[test]
fn output_and_input_failures_set_the_exit_code() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("a.hl7");
    std::fs::write(&file, ADMISSION).unwrap();
    let node = Served::start(&folder.path().join("data"));
    let mllp = format!("mllp://{}", node.mllp);
    assert!(medulla(&["ingest", file.to_str().unwrap(), "--to", &mllp]).status.success());
    let shell = |line: &str| {
        let line = line.replace("medulla", env!("CARGO_BIN_EXE_medulla"));
        let mut command = Command::new("bash");
        command.args(["-o", "pipefail", "-c", &line]).env_remove("HOME");
        command.env("MEDULLA_TO", &node.http).env("MEDULLA_PURPOSE", "TREAT");
        let output = command.current_dir(&folder).stdin(Stdio::null()).output().unwrap();
        (output.status.code(), text(&output.stdout), text(&output.stderr))
    };
    let (code, copy, _) = shell("medulla patient copy 77");
    let copy: Value = serde_json::from_str(&copy).unwrap();
    assert_eq!((code, &copy["resourceType"]), (Some(0), &json!("Bundle")));
    let (code, _, message) = shell("medulla patient copy 77 > /dev/full");
    assert!(code == Some(1) && message.contains("not complete"), "{code:?} {message}");
    assert_eq!(shell("medulla patient copy 78 --out none.json").0, Some(1));
    assert!(!folder.path().join("none.json").exists(), "no file, and no empty one");
    let (code, printed, message) = shell("medulla audit export | head -n 1");
    assert_eq!((code, printed.lines().count()), (Some(0), 1), "{message}");
    assert!(!message.contains("panic") && !message.contains("error"), "{message}");
    let (code, printed, _) = shell("TZ=Europe/Berlin medulla patient timeline 77");
    assert!(code == Some(0) && printed.contains("2026-01-02 04:04:05+01:00"), "{printed}");
    let (code, _, message) =
        shell("unset MEDULLA_PURPOSE; HOME=$PWD medulla patient show 77 --profile tset");
    assert!(code == Some(2) && message.contains("profiles.toml"), "{message}");
    let (code, _, message) = shell("medulla patient show 77 --as-of soon");
    assert!(code == Some(2) && message.contains("'2026-01-31 08:00'"), "{message}");
}

#[test]
fn undeliverable_files_fail_the_command() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("c.ndjson.gz"), b"not compressed").unwrap();
    let folder = folder.path().to_str().unwrap();
    let output = medulla(&["ingest", folder, "--to", "http://127.0.0.1:1/fhir", "--json"]);
    assert_eq!(output.status.code(), Some(1), "{}", text(&output.stderr));
    assert_eq!(last_json(&output)["failed"], json!(1));
}
