//! Tests the warehouse program through the line-based protocol that a node uses.

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdin, Command, Stdio};

use node_lake::sql::protocol::{Question, Reply, Request};
use schema_types::error_code::ErrorCode;
use serde_json::json;

use crate::ward::{filled, question};

const PROGRAM: &str = env!("CARGO_BIN_EXE_medulla-warehouse");

fn say(to: &mut ChildStdin, request: &Request) {
    let mut line = serde_json::to_vec(request).unwrap();
    line.push(b'\n');
    to.write_all(&line).unwrap();
}

fn start(lake: &std::path::Path, memory_mb: &str) -> Child {
    Command::new(PROGRAM)
        .args(["serve", "--threads", "2", "--memory-mb", memory_mb, "--lake"])
        .arg(lake)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap()
}

#[test]
fn an_expensive_query_fails_and_the_next_one_succeeds() {
    let lake = filled();
    let mut program = start(lake.path(), "16");
    let mut to = program.stdin.take().unwrap();
    let mut replies = BufReader::new(program.stdout.take().unwrap()).lines();
    let mut next = || serde_json::from_str::<Reply>(&replies.next().unwrap().unwrap()).unwrap();
    let heavy = "SELECT a.value * 7919 % 50000017, count(*) \
                 FROM generate_series(1, 50000000) a GROUP BY 1";
    say(&mut to, &Request::Ask(Question { id: 1, ..question(heavy) }));
    let Reply::Refused(refusal) = next() else { panic!("this cannot fit") };
    assert_eq!((refusal.id, refusal.code), (1, ErrorCode::QueryLimit), "{}", refusal.message);
    say(&mut to, &Request::Ask(Question { id: 2, ..question("SELECT count(*) FROM stay") }));
    let Reply::Answer(answer) = next() else { panic!("the program keeps running") };
    assert_eq!((answer.id, answer.rows), (2, vec![vec![json!(8)]]));
    let endless = "SELECT count(*) FROM generate_series(1, 100000000000) a WHERE a.value % 7 = 3";
    say(&mut to, &Request::Ask(Question { id: 3, ..question(endless) }));
    say(&mut to, &Request::Cancel(3));
    let Reply::Refused(refusal) = next() else { panic!("the query was cancelled") };
    assert_eq!((refusal.id, refusal.code), (3, ErrorCode::CallCancelled));
    say(&mut to, &Request::Ask(Question { id: 4, seconds_max: 1, ..question(endless) }));
    let Reply::Refused(refusal) = next() else { panic!("the query timed out") };
    assert_eq!((refusal.id, refusal.code), (4, ErrorCode::QueryTooLong));
    to.write_all(b"{\"ask\": 1}\n").unwrap();
    let Reply::Refused(refusal) = next() else { panic!("the request is invalid") };
    assert_eq!(refusal.code, ErrorCode::BadRequest);
    drop(to);
    assert!(program.wait().unwrap().success());
}

#[test]
fn queries_run_from_the_command_line() {
    let lake = filled();
    let run_sql = |arguments: &[&str]| {
        let output = Command::new(PROGRAM).arg("sql").args(arguments).output().unwrap();
        (output.status.success(), output.stdout, String::from_utf8(output.stderr).unwrap())
    };
    let folder = lake.path().to_str().unwrap();
    let query = "SELECT unit, count(*) AS stays FROM stay GROUP BY unit ORDER BY unit";
    let (is_fine, printed, notes) = run_sql(&["--lake", folder, "--at", "100", query]);
    assert!(is_fine, "{notes}");
    assert_eq!(printed, b"unit  stays\n----  -----\nA         6\nB         2\n");
    assert_eq!(notes, "version 100\n");
    let (is_fine, _, notes) = run_sql(&["--lake", "/nowhere/at/all", query]);
    assert!(!is_fine);
    assert_eq!(notes, "medulla-warehouse: there is no lake in /nowhere/at/all\n");
}
