//! Runs every `--help` example verbatim in a shell, against either one node with a few synthetic
//! patients or a cluster. A unit test of the command line parses all examples, including the few
//! that cannot be run here.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use crate::{Served, medulla, text};

/// Prefixes of the examples that are not run, each with the reason.
const UNTRIED: [(&str, &str); 27] = [
    ("medulla account end", "needs a logged-in user"),
    ("medulla account factor", "needs a logged-in user"),
    ("medulla account lock", "needs a logged-in user"),
    ("medulla account me", "needs a logged-in user"),
    ("medulla account password", "needs a logged-in user"),
    ("medulla account unlock", "needs a logged-in user"),
    ("medulla alert watch", "runs until interrupted"),
    ("medulla audit reviewed", "needs break-glass access by a logged-in user"),
    ("medulla backup --follow", "runs until interrupted"),
    ("medulla bench", "runs a separate program for minutes"),
    ("medulla correction move", "needs the id of a misfiled report"),
    ("medulla correction retract", "needs the id of a misfiled study"),
    ("medulla correction revert", "needs the id of a correction"),
    ("medulla correction split", "needs a record that an earlier release joined"),
    ("medulla demo", "simulates a full day; another test runs a short one"),
    ("medulla deidentify ./studies", "needs images; node-deidentify has some"),
    ("medulla emergency", "needs TLS and a logged-in user"),
    ("medulla ingest ./drop", "runs until interrupted"),
    ("medulla ingest s3://", "needs an object store"),
    ("medulla login", "needs TLS"),
    ("medulla patient message", "needs the digest of a message"),
    ("medulla receiver discard", "needs a message that a receiver rejected"),
    ("medulla receiver remove", "needs a receiver that is no longer configured"),
    ("medulla receiver send", "needs a message that a receiver rejected"),
    ("medulla shard cancel", "needs a shard that its owner is slow to release"),
    ("medulla store", "runs until interrupted"),
    ("medulla trend beds --ward", "needs a week of stays"),
];
/// Complete examples that run until they are stopped.
const NODES: [&str; 2] =
    ["medulla serve --insecure-dev", "medulla serve --insecure-dev --data ./medulla-data"];
/// Prefixes of the examples that need several nodes.
const CLUSTERED: [&str; 13] = [
    "medulla node drain",
    "medulla node join",
    "medulla node leave",
    "medulla node resume",
    "medulla policy list",
    "medulla policy put",
    "medulla policy withdraw",
    "medulla serve --insecure-dev --store",
    "medulla shard merge",
    "medulla shard move",
    "medulla shard split",
    "medulla tenant",
    "medulla upgrade",
];
/// Prefixes of the examples that need a data directory that no node is using.
const OFFLINE: [&str; 4] = [
    "medulla doctor --data",
    "medulla doctor --reconcile --dry-run --data",
    "medulla audit verify --data",
    "medulla audit export --format log",
];
/// Setup commands that run before particular examples, in addition to the files that [`prepare`]
/// writes. The backup example first waits for key renewal to finish, and the shard merge example
/// waits for shard moves to finish.
const BEFORE: [(&str, &str); 6] = [
    ("medulla quarantine try", COMMA),
    ("medulla quarantine repair", COMMA),
    ("medulla account add", "rm -f identities.toml"),
    (
        "medulla backup",
        "for n in $(seq 300); do [ -e medulla-data/renew-keys ] || break; sleep 0.2; done
        cp medulla-data/root.key root.key",
    ),
    ("medulla node leave", "medulla node drain b --for-good"),
    (
        "medulla shard",
        "for n in $(seq 300); do
            medulla shard list --json | grep -o '\"state\":\"[a-z]*' | grep -qv open || break
            sleep 0.2
        done",
    ),
];
/// Sends a new message that is rejected because its number has a decimal comma.
const COMMA: &str = "sed \"s/|C1|/|C$(date +%s%N)|/\" comma.hl7 > today.hl7
    medulla ingest today.hl7 --to mllp://127.0.0.1:2575; true";
/// Waits for the second node.
const BOTH_ARE_UP: &str = "for n in $(seq 300); do
        [ $(medulla node list --json | grep -o '\"state\":\"up' | wc -l) = 2 ] && exit 0
        sleep 0.2
    done; false";
const PATIENTS: usize = 120;

/// Collects the examples from the help of a command and of its subcommands.
fn read_help(path: &[&str], examples: &mut Vec<String>) {
    let help = text(&medulla(&[path, &["--help"]].concat()).stdout);
    let section = |title: &str| -> Vec<&str> {
        let lines = help.lines().skip_while(|line| !line.starts_with(title)).skip(1);
        lines.take_while(|line| line.starts_with("  ")).collect()
    };
    let mut is_open = false;
    for line in section("Example") {
        let part = line.trim().trim_end_matches('\\').trim_end();
        match examples.last_mut() {
            Some(last) if is_open => *last = format!("{last} {part}"),
            Some(_) | None if part.starts_with("medulla ") => examples.push(part.to_owned()),
            Some(_) | None => {}
        }
        is_open = line.ends_with('\\');
    }
    // The top-level help lists the commands under several headings.
    let groups = help.lines().skip_while(|line| !line.starts_with("Usage:"));
    let grouped = groups.take_while(|line| !line.starts_with("Options")).collect();
    for line in if path.is_empty() { grouped } else { section("Commands:") } {
        // Continuation lines of a long description are indented further.
        let name = line.strip_prefix("  ").filter(|rest| !rest.starts_with(' '));
        let name = name.and_then(|rest| rest.split_whitespace().next());
        if let Some(name) = name.filter(|name| *name != "help") {
            read_help(&[path, &[name]].concat(), examples);
        }
    }
}

fn message(control: &str, kind: &str, segments: &[String]) -> String {
    let time = "20260102030405+0000";
    let head = format!("MSH|^~\\&|WARDS|NORTHGATE|M|M|{time}||{kind}|{control}|P|2.5.1");
    format!("{head}\r{}\r", segments.join("\r"))
}

/// Builds admissions with vital signs that raise an alert, a duplicate record of one patient, and a
/// patient who is not in hospital and can be erased.
fn messages() -> String {
    let person = |record: &str, number: usize| {
        let (year, day) = (1930 + number % 60, 1 + number % 28);
        let name = format!("Fontaine{number}^Clara{number}");
        format!("PID|1||{record}^^^NORTHGATE^MR||{name}||{year}01{day:02}|F")
    };
    let event = |trigger: &str| format!("EVN|{trigger}|20260102030405+0000");
    let mut all = String::new();
    for number in (1..=PATIENTS).filter(|number| *number != 17) {
        let (record, bed) = (format!("N{number:06}"), format!("ICU1^R{number}^B1^NORTHGATE"));
        let person = person(&record, number);
        let stay = format!("PV1|1|I|{bed}");
        let values = [("9279-1", 30, "/min"), ("59408-5", 88, "%"), ("8867-4", 135, "/min")];
        let value = |(index, (code, value, unit)): (usize, &(&str, i32, &str))| {
            let what = format!("NM|{code}^x^LN||{value}|{unit}^{unit}^UCUM");
            format!("OBX|{}|{what}|||||F|||20260102030400+0000", index + 1)
        };
        let admitted = [event("A01"), person.clone(), stay];
        all += &message(&format!("A{number}"), "ADT^A01^ADT_A01", &admitted);
        let order = format!("OBR|1||F{number}|85353-1^Vital signs^LN|||20260102030400+0000");
        let mut measured = vec![person, order];
        measured.extend(values.iter().enumerate().map(value));
        all += &message(&format!("V{number}"), "ORU^R01^ORU_R01", &measured);
    }
    let second = [event("A28"), person("N900012", 12)];
    all += &message("S1", "ADT^A28^ADT_A05", &second);
    let known = [event("A28"), person("N000017", 17)];
    all + &message("S2", "ADT^A28^ADT_A05", &known)
}

/// Writes the files that the examples refer to.
fn prepare(folder: &Path) {
    let days = |from: u32| (from..29).map(move |day| format!("2026-02-{day:02},{}\n", 3 + day % 4));
    let beds: String = days(1).collect();
    std::fs::write(folder.join("beds.csv"), format!("date,patients\n{beds}")).unwrap();
    let cases = days(1).map(|row| row.replacen(',', ",North,", 1)).collect::<String>();
    std::fs::write(folder.join("cases.csv"), format!("date,district,cases\n{cases}")).unwrap();
    let columns = r#"[{ "column": [{ "name": "id", "path": "id" }] }]"#;
    let view = format!(r#"{{ "resource": "Patient", "status": "active", "select": {columns} }}"#);
    std::fs::write(folder.join("my-view.json"), view).unwrap();
    let write = |name: &str, content: &str| {
        let path = folder.join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, content).unwrap();
    };
    let resource = "{\"resourceType\":\"Patient\",\"id\":\"p1\",\"gender\":\"female\"}";
    let one = message("R1", "ADT^A28^ADT_A05", &["PID|1||N700001^^^NORTHGATE^MR".to_owned()]);
    write("messages/day.hl7", &messages());
    write("mixed/one.hl7", &one);
    write("mixed/two.json", resource);
    write("fhir/one.json", resource);
    write("result.hl7", &one);
    write("fixed.hl7", &one);
    let comma = [
        "PID|1||N000012^^^NORTHGATE^MR".to_owned(),
        "OBR|1||L9|24323-8^Metabolic panel^LN|||20260102030400+0000".to_owned(),
        "OBX|1|NM|2951-2^Sodium^LN||138|mmol/L|||||F".to_owned(),
        "OBX|2|NM|2157-6^Creatine kinase^LN||1.234,5|U/L|||||F".to_owned(),
    ];
    write("comma.hl7", &message("C1", "ORU^R01^ORU_R01", &comma));
    write("site.cedar", include_str!("../../../auth/policies.cedar"));
    // The examples use quarantine item 17, so create enough items.
    (0..20)
        .for_each(|number| write(&format!("broken/{number}.hl7"), &format!("PID|1||{number}\r")));
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_medulla"), folder.join("medulla")).unwrap();
}

/// A shell in a user's home folder.
struct Shell<'a> {
    folder: &'a Path,
    http: String,
    /// The addresses in the examples, each with the address that this test substitutes.
    places: Vec<(&'static str, String)>,
}

impl Shell<'_> {
    /// Runs an example and returns a description of the failure, if any.
    fn run(&self, example: &str) -> Option<String> {
        let before = BEFORE.iter().find(|(start, _)| example.starts_with(start));
        let line = format!("{}\n{example}", before.map_or(":", |(_, before)| before));
        let line =
            self.places.iter().fold(line, |line, (printed, real)| line.replace(printed, real));
        let path = format!("{}:/usr/bin:/bin", self.folder.display());
        let mut child = Command::new("sh")
            .args(["-c", &line])
            .current_dir(self.folder)
            .env("PATH", path)
            .env("HOME", self.folder)
            .env("MEDULLA_TO", &self.http)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        // Ignore write errors, because not every command reads a password.
        let _read = child.stdin.take().unwrap().write_all(b"Kiesel-Laterne-41-Moos\n");
        let output = child.wait_with_output().unwrap();
        let said = [text(&output.stdout), text(&output.stderr)].concat();
        let end: Vec<&str> = said.lines().rev().take(3).collect();
        (!output.status.success()).then(|| format!("{example}\n    {:?} {end:?}", output.status))
    }
}

fn starts(example: &str, all: &[&str]) -> bool {
    all.iter().any(|start| example.starts_with(start))
}

/// Returns the runnable examples: those for one node and those for a cluster.
fn examples() -> (Vec<String>, Vec<String>) {
    let mut examples = Vec::new();
    read_help(&[], &mut examples);
    assert!(examples.len() > 80, "{examples:#?}");
    let untried = UNTRIED.map(|(start, _)| start);
    for start in untried.iter().chain(&CLUSTERED).chain(&OFFLINE) {
        assert!(examples.iter().any(|example| example.starts_with(start)), "no example: {start}");
    }
    let mut seen = BTreeSet::new();
    examples.retain(|example| {
        let is_untried = starts(example, &untried) || NODES.contains(&example.as_str());
        seen.insert(example.clone()) && !is_untried
    });
    examples.into_iter().partition(|example| !starts(example, &CLUSTERED))
}

#[test]
fn every_example_runs_as_it_is_printed() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    prepare(folder);
    let node = Served::start(&folder.join("medulla-data"));
    let places =
        vec![("http://127.0.0.1:8080", node.http.clone()), ("127.0.0.1:2575", node.mllp.clone())];
    let shell = Shell { folder, http: node.http.clone(), places };
    let loaded = shell.run("medulla ingest ./messages --to mllp://127.0.0.1:2575");
    assert_eq!(loaded, None);
    assert!(shell.run("medulla ingest broken --to mllp://127.0.0.1:2575").is_some(), "all refused");
    assert_eq!(shell.run("medulla device associate NG-OX-N000012 N000012"), None);

    let (offline, live): (Vec<_>, Vec<_>) =
        examples().0.into_iter().partition(|example| starts(example, &OFFLINE));
    let mut wrong: Vec<String> = live.iter().filter_map(|example| shell.run(example)).collect();
    assert_eq!(node.stop(), Some(0));
    wrong.extend(offline.iter().filter_map(|example| shell.run(example)));
    assert!(wrong.is_empty(), "{} do not run:\n{}", wrong.len(), wrong.join("\n"));
}

/// A child process that is killed when it is dropped.
struct Ended(Child);

impl Drop for Ended {
    fn drop(&mut self) {
        // The process may already have exited.
        drop(self.0.kill());
        drop(self.0.wait());
    }
}

fn free_address() -> String {
    std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string()
}

#[test]
fn cluster_examples_run_in_a_cluster() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    prepare(folder);
    let printed =
        ["127.0.0.1:7400", "127.0.0.1:7101", "127.0.0.1:7201", "127.0.0.1:7102", "127.0.0.1:7202"];
    let mut places = printed.map(|printed| (printed, free_address())).to_vec();
    let [store, peer_a, raft_a, peer_b, raft_b] =
        std::array::from_fn(|index| places[index].1.clone());
    let start = |arguments: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_medulla"));
        command.args(arguments).current_dir(folder).stderr(Stdio::null());
        command
    };
    // Disable balancing, so that shards move only when an example moves them.
    std::fs::write(folder.join("still.toml"), "[cluster]\nbalances = false\n").unwrap();
    let mut shared = start(&["store", "--data", "shared-store", "--listen", &store]);
    let mut shared = Ended(shared.stdout(Stdio::piped()).spawn().unwrap());
    let mut line = String::new();
    BufReader::new(shared.0.stdout.take().unwrap()).read_line(&mut line).unwrap();
    assert!(line.starts_with("listening store="), "{line}");
    let store = format!("tcp://{store}");
    let node = |name: &str, [peer, raft]: [&str; 2], how: &[&str]| {
        let data = format!("node-{name}");
        let own = ["serve", "--insecure-dev", "--config", "still.toml", "--store", &store];
        let own = [&own[..], &["--name", name, "--data", &data]].concat();
        let places =
            ["--peer", peer, "--raft", raft, "--http", "127.0.0.1:0", "--mllp", "127.0.0.1:0"];
        Served::run(start(&[&own[..], &places, how].concat()))
    };
    let first = node("a", [&peer_a, &raft_a], &["--form"]);
    places.push(("http://127.0.0.1:8080", first.http.clone()));
    let shell = Shell { folder, http: first.http.clone(), places };

    let (mut joining, others): (Vec<_>, Vec<_>) =
        examples().1.into_iter().partition(|example| example.starts_with("medulla node join"));
    assert_eq!(joining.pop().and_then(|example| shell.run(&example)), None);
    let second = node("b", [&peer_b, &raft_b], &[]);
    assert_eq!(shell.run(BOTH_ARE_UP), None);
    let others = others.iter().filter(|example| !example.starts_with("medulla serve"));
    let wrong: Vec<String> = others.filter_map(|example| shell.run(example)).collect();
    assert!(wrong.is_empty(), "{} do not run:\n{}", wrong.len(), wrong.join("\n"));
    drop((second, first, shared));
}
