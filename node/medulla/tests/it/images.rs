//! Images in an encrypted store: backups, restores and erasure.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use crate::restoring::{done, end, follow};
use crate::{Served, last_json, medulla, text};

/// Sends a request and returns the response's status and body.
fn request(node: &Served, line: &str, media_type: &str, body: &[u8]) -> (u16, String) {
    let address = node.http.strip_prefix("http://").unwrap();
    let mut stream = TcpStream::connect(address).unwrap();
    let length = body.len();
    let headers = format!("content-type: {media_type}\r\ncontent-length: {length}\r\n");
    write!(stream, "{line} HTTP/1.0\r\nhost: {address}\r\n{headers}\r\n").unwrap();
    stream.write_all(body).unwrap();
    let mut response = Vec::new();
    stream.read_to_end(&mut response).unwrap();
    let response = text(&response);
    (response[9..12].parse().unwrap(), response.split_once("\r\n\r\n").unwrap().1.to_owned())
}

fn get(node: &Served, path: &str) -> (u16, String) {
    request(node, &format!("GET {path}"), "text/plain", b"")
}

/// Stores a study with one instance. Each study has its own patient.
fn store(node: &Served, study: u8) {
    let elements = [
        ([0x08, 0, 0x16, 0], "UI", "1.2.840.10008.5.1.4.1.1.7\0".to_owned()),
        ([0x08, 0, 0x18, 0], "UI", format!("1.{study}.1.1\0")),
        ([0x10, 0, 0x10, 0], "PN", format!("Plover{study}^Al")),
        ([0x10, 0, 0x20, 0], "LO", format!("P{study}")),
        ([0x20, 0, 0x0D, 0], "UI", format!("1.{study}\0")),
        ([0x20, 0, 0x0E, 0], "UI", format!("1.{study}.1\0")),
    ];
    let encode = |(tag, vr, value): ([u8; 4], &str, String)| {
        let length = u16::try_from(value.len()).unwrap().to_le_bytes();
        [&tag[..], vr.as_bytes(), &length, value.as_bytes()].concat()
    };
    let file: Vec<u8> = elements.into_iter().flat_map(encode).collect();
    assert_eq!(request(node, "POST /dicom-web/studies", "application/dicom", &file).0, 200);
}

/// Retrieves a study's file as text. Returns `None` if it cannot be retrieved.
fn retrieve(node: &Served, study: u8) -> Option<String> {
    let path = format!("/dicom-web/studies/1.{study}/series/1.{study}.1/instances/1.{study}.1.1");
    let (status, body) = get(node, &path);
    (status == 200).then_some(body)
}

fn files(images: &Path) -> Vec<PathBuf> {
    let entries = |folder: &Path| std::fs::read_dir(folder).unwrap().map(|it| it.unwrap().path());
    entries(images).flat_map(|folder| entries(&folder)).collect()
}

#[test]
fn backups_include_images_and_fail_without_them_loss_1() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    let [data, images, plain, followed, new] =
        ["data", "elsewhere", "plain", "followed", "new"].map(path);
    let mut serve = Command::new(env!("CARGO_BIN_EXE_medulla"));
    serve.args(["serve", "--insecure-dev", "--mllp", "127.0.0.1:0", "--http", "127.0.0.1:0"]);
    serve.args(["--data", &data]).env("MEDULLA_SERVE_IMAGING_FOLDER", &images);
    serve.stderr(Stdio::null());
    let node = Served::run(serve);
    store(&node, 1);
    assert_eq!(done(&["backup", "--data", &data, "--out", &plain])["images"]["files"], 1);
    let follower = follow(&data, &followed);
    store(&node, 2);
    end(follower);
    let key = path("data/root.key");
    let restored = done(&["restore", &followed, "--data", &new, "--root-key", &key]);
    assert_eq!(restored["images"]["files"], 2);
    std::fs::copy(&key, path("new/root.key")).unwrap();
    assert!(retrieve(&Served::start(new.as_ref()), 2).unwrap().contains("Plover2"));

    let missing = |arguments: &[&str]| {
        let output = medulla(&[arguments, &["--json"]].concat());
        assert_eq!(output.status.code(), Some(1), "{}", text(&output.stderr));
        last_json(&output)["images"]["missing"].clone()
    };
    std::fs::write(&files(path("plain/images").as_ref())[0], b"corrupt").unwrap();
    let trial = path("trial");
    assert_eq!(missing(&["restore", &plain, "--data", &trial, "--root-key", &key, "--try"]), 1);
    std::fs::remove_file(&files(images.as_ref())[0]).unwrap();
    assert_eq!(missing(&["backup", "--data", &data, "--out", &path("incomplete")]), 1);
    let excluded = done(&["backup", "--data", &data, "--out", &path("bare"), "--without-images"]);
    assert_eq!(excluded["images"], Value::Null);
}

#[test]
fn a_moved_study_is_erased_with_its_new_patient_only_key_1() {
    let folder = tempfile::tempdir().unwrap();
    let node = Served::start(folder.path());
    for study in 1..=4 {
        store(&node, study);
    }
    let resource = |study: u8| {
        let (_, body) = get(&node, &format!("/fhir/ImagingStudy?identifier=urn:oid:1.{study}"));
        serde_json::from_str::<Value>(&body).unwrap()["entry"][0]["resource"].take()
    };
    for (study, to) in [(1, 2), (3, 4)] {
        let mut moved = resource(study);
        moved["subject"] = json!({ "reference": resource(to)["subject"]["reference"] });
        let line = format!("PUT /fhir/ImagingStudy/{}", moved["id"].as_str().unwrap());
        let body = moved.to_string();
        assert_eq!(request(&node, &line, "application/fhir+json", body.as_bytes()).0 / 100, 2);
    }
    for patient in ["P1", "P4"] {
        done(&["erase", patient, "--purpose", "PATRQT", "--to", &node.http]);
    }
    assert!(retrieve(&node, 1).unwrap().contains("Plover2"));
    assert_eq!([retrieve(&node, 3), retrieve(&node, 4)], [None, None]);
    assert!(get(&node, "/dicom-web/studies?PatientID=P2").1.contains("\"1.1\""));
}

#[test]
fn a_study_is_moved_retracted_and_reverted_with_its_images() {
    let folder = tempfile::tempdir().unwrap();
    let node = Served::start(folder.path());
    store(&node, 1);
    store(&node, 2);
    let (_, body) = get(&node, "/fhir/ImagingStudy?identifier=urn:oid:1.1");
    let found: Value = serde_json::from_str(&body).unwrap();
    let study = format!("ImagingStudy/{}", found["entry"][0]["resource"]["id"].as_str().unwrap());
    let correct = |arguments: &[&str]| {
        let common = ["--reason", "Misfiled", "--purpose", "TREAT", "--to", &node.http];
        done(&[&["correction"], arguments, &common].concat())["id"].as_str().unwrap().to_owned()
    };
    let listed = |patient: &str| {
        get(&node, &format!("/dicom-web/studies?PatientID={patient}")).1.contains("\"1.1\"")
    };
    let original = retrieve(&node, 1).unwrap();

    let moved = correct(&["move", &study, "--patient", "P1", "--target", "P2"]);
    assert_eq!((listed("P1"), listed("P2")), (false, true));
    assert!(retrieve(&node, 1).unwrap().contains("Plover2"));
    correct(&["revert", &moved]);
    assert_eq!((listed("P1"), listed("P2")), (true, false));

    let retracted = correct(&["retract", &study, "--patient", "P1"]);
    assert_eq!((listed("P1"), retrieve(&node, 1)), (false, None));
    correct(&["revert", &retracted]);
    assert_eq!((listed("P1"), retrieve(&node, 1)), (true, Some(original)));
}
