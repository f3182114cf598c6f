//! Tests that `medulla ingest` fails if it can send only part of a file, but does not fail because
//! of stray files (LOSS-1).

use serde_json::json;

use crate::{ADMISSION, Served, last_json, medulla, text};

fn archive(members: &[(&str, &str)]) -> Vec<u8> {
    let mut builder = tar::Builder::new(Vec::new());
    for (name, content) in members {
        let mut header = tar::Header::new_gnu();
        header.set_size(u64::try_from(content.len()).unwrap());
        builder.append_data(&mut header, name, content.as_bytes()).unwrap();
    }
    builder.into_inner().unwrap()
}

#[test]
fn a_file_that_is_sent_in_part_is_reported() {
    let folder = tempfile::tempdir().unwrap();
    let node = Served::start(&folder.path().join("data"));
    let (mllp, fhir) = (format!("mllp://{}", node.mllp), format!("{}/fhir", node.http));
    let patient = r#"{"resourceType":"Patient","id":"a"}"#;
    let batch = |count: u32| format!("BHS|^~\\&|\r{ADMISSION}\rBTS|{count}\r").into_bytes();
    let with_readme = archive(&[("a.json", patient), ("README.md", "Notes")]);
    let with_table = archive(&[("b.csv", "day,value\n")]);
    let cases = [
        ("a.ndjson", format!("{patient}\n{{\"id\":\"b\"}}\n").into_bytes(), Some("line 2")),
        ("joined.tar", [&with_readme[..], &with_table[..]].concat(), Some("b.csv")),
        ("readme.tar", with_readme, None),
        ("short.hl7", batch(3), Some("MED-HL7-012")),
        ("whole.hl7", batch(1), None),
    ];
    for (name, content, reason) in cases {
        let files = tempfile::tempdir().unwrap();
        std::fs::write(files.path().join(name), content).unwrap();
        std::fs::write(files.path().join("package.json"), "{}").unwrap();
        std::fs::write(files.path().join("index.csv"), "file,size\n").unwrap();
        let files = files.path().to_str().unwrap();
        let output = medulla(&["ingest", files, "--to", &mllp, "--to", &fhir, "--json"]);
        let (printed, count) = (text(&output.stderr), i32::from(reason.is_some()));
        assert_eq!(output.status.code(), Some(count), "{name}: {printed}");
        assert_eq!(last_json(&output)["files_incomplete"], json!(count), "{name}");
        assert!(printed.contains(reason.unwrap_or_default()), "{name}: {printed}");
    }
}
