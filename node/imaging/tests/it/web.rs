//! Tests of DICOMweb as clients use it: instances are stored, searched, and retrieved as files,
//! frames and rendered images.

use std::path::Path;

use axum::Router;
use axum::body::Body;
use axum::http::{HeaderMap, Request};
use dicom_dictionary_std::tags;
use http_body_util::BodyExt;
use node_http::server::router;
use node_imaging::{Selection, web};
use node_rest::NodeStatus;
use schema_dicom::DicomFile;
use schema_types::audit::AuditOutcome;
use serde_json::{Value, json};
use tower::ServiceExt;

use super::world::{World, doctor, image};

pub(crate) const IMAGE: &str = "/dicom-web/studies/1.2.3/series/1.2.3.1/instances/1.2.3.1.1";
const PARTS: (&str, &str) =
    ("content-type", "multipart/related; type=\"application/dicom\"; boundary=b");

pub(crate) struct Answer {
    status: u16,
    headers: HeaderMap,
    pub(crate) bytes: Vec<u8>,
}

impl Answer {
    pub(crate) fn json(&self) -> Value {
        serde_json::from_slice(&self.bytes).unwrap_or(Value::Null)
    }

    pub(crate) fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", |value| value.to_str().unwrap())
    }

    #[track_caller]
    pub(crate) fn expect(self, status: u16) -> Self {
        let text = String::from_utf8_lossy(&self.bytes);
        assert_eq!(self.status, status, "{}", text.chars().take(2_000).collect::<String>());
        self
    }

    /// Returns the media type and bytes of each part of a multipart response.
    pub(crate) fn parts(&self) -> Vec<(String, Vec<u8>)> {
        let media_type = self.header("content-type");
        let (_, boundary) = media_type.split_once("boundary=").expect("an answer in parts");
        let (mut rest, mut parts) = (&self.bytes[..], Vec::new());
        let mark = format!("--{boundary}\r\nContent-Type: ");
        while let Some(after) = rest.strip_prefix(mark.as_bytes()) {
            let end = after.windows(4).position(|bytes| bytes == b"\r\n\r\n").unwrap();
            let head = std::str::from_utf8(&after[..end]).unwrap();
            let (kind, length) = head.split_once("\r\nContent-Length: ").unwrap();
            let (bytes, after) = after[end + 4..].split_at(length.parse().unwrap());
            parts.push((kind.to_owned(), bytes.to_vec()));
            rest = after.strip_prefix(b"\r\n").unwrap();
        }
        assert_eq!(rest, format!("--{boundary}--\r\n").as_bytes());
        parts
    }
}

pub(crate) struct Client(Router);

impl Client {
    pub(crate) fn new(world: &World) -> Self {
        let mut status = NodeStatus::new("test".to_owned(), world.gateway.runtime.now());
        status.more_paths.push(web::paths(world.archive.clone()));
        status.browser_apps = ["https://viewer.example".to_owned()].into();
        Self(router(world.gateway.clone(), status))
    }

    pub(crate) async fn send(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: impl Into<Body>,
    ) -> Answer {
        let mut request = Request::builder().method(method).uri(path).header("host", "node:1");
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let response = self.0.clone().oneshot(request.body(body.into()).unwrap()).await.unwrap();
        let (status, headers) = (response.status().as_u16(), response.headers().clone());
        let bytes = response.into_body().collect().await.unwrap().to_bytes().to_vec();
        Answer { status, headers, bytes }
    }

    pub(crate) async fn get(&self, path: &str, accept: &str) -> Answer {
        self.send("GET", path, &[("accept", accept)], Body::empty()).await
    }

    async fn store(&self, files: &[Vec<u8>]) -> Answer {
        self.send("POST", "/dicom-web/studies", &[PARTS], in_parts(files)).await
    }
}

fn in_parts(files: &[Vec<u8>]) -> Vec<u8> {
    let mut body = Vec::new();
    for file in files {
        body.extend_from_slice(b"--b\r\nContent-Type: application/dicom\r\n\r\n");
        body.extend_from_slice(file);
        body.extend_from_slice(b"\r\n");
    }
    body.extend_from_slice(b"--b--\r\n");
    body
}

/// Extends `image` with the attributes that are needed to decode its pixels.
fn whole_image(uid: &str, changes: &[(dicom_core::Tag, &str)]) -> Vec<u8> {
    let usual = [
        (tags::SERIES_NUMBER, "1"),
        (tags::INSTANCE_NUMBER, "1"),
        (tags::SAMPLES_PER_PIXEL, "1"),
        (tags::PHOTOMETRIC_INTERPRETATION, "MONOCHROME2"),
        (tags::ROWS, "1"),
        (tags::COLUMNS, "2"),
        (tags::BITS_ALLOCATED, "16"),
        (tags::BITS_STORED, "16"),
        (tags::HIGH_BIT, "15"),
        (tags::PIXEL_REPRESENTATION, "0"),
    ];
    image(uid, &usual.iter().chain(changes).copied().collect::<Vec<_>>())
}

#[tokio::test]
async fn stored_instances_can_be_searched_and_retrieved() {
    let world = World::new().await;
    let client = Client::new(&world);
    let files =
        [whole_image("1.2.3.1.1", &[]), whole_image("1.2.3.1.2", &[(tags::INSTANCE_NUMBER, "2")])];
    let stored = client.store(&files).await.expect(200).json();
    assert_eq!(stored["00081190"]["Value"][0], "http://node:1/dicom-web/studies/1.2.3");
    let references = stored["00081199"]["Value"].as_array().unwrap();
    assert_eq!(references.len(), 2);
    assert_eq!(references[0]["00081190"]["Value"][0], format!("http://node:1{IMAGE}"));

    let accept = "application/dicom+json";
    let studies = client.get("/dicom-web/studies?PatientName=ada%20canary", accept).await;
    let studies = studies.expect(200).json();
    assert_eq!(studies[0]["00100010"]["Value"][0]["Alphabetic"], "Canary^Ada");
    assert_eq!(studies[0]["00201208"], json!({ "vr": "IS", "Value": [2] }));
    assert_eq!(studies[0]["00080061"]["Value"], json!(["CT"]));
    assert_eq!(studies[0]["00080090"], json!({ "vr": "PN" }), "always returned");
    assert!(studies[0].get("0020000E").is_none() && studies[0].get("00081030").is_none());
    for (question, expected) in [
        ("ModalitiesInStudy=MR,CT", 1),
        ("StudyInstanceUID=1.9,1.2.3", 1),
        ("StudyDate=20261101-", 1),
        ("PatientName=Ada&fuzzymatching=false", 0),
        ("PatientName=Can*", 1),
        ("offset=1", 0),
    ] {
        let found = client.get(&format!("/dicom-web/studies?{question}"), accept).await.expect(200);
        assert_eq!(found.json().as_array().unwrap().len(), expected, "{question}");
    }
    let series = client.get("/dicom-web/studies/1.2.3/series", accept).await.expect(200).json();
    assert_eq!(series[0]["0020000E"]["Value"][0], "1.2.3.1");
    assert!(series[0].get("00100010").is_none(), "the path already identifies the patient");
    let instances = client.get("/dicom-web/instances?00200013=2&includefield=all", accept).await;
    let instances = instances.expect(200).json();
    assert_eq!(instances.as_array().unwrap().len(), 1);
    assert_eq!(instances[0]["00100020"]["Value"][0], "4711");

    let all = client
        .get("/dicom-web/studies/1.2.3", "multipart/related; type=\"application/dicom\"")
        .await;
    let all = all.expect(200).parts();
    assert_eq!(
        all.iter().map(|(_, bytes)| bytes).collect::<Vec<_>>(),
        files.iter().collect::<Vec<_>>()
    );
    let one = client.get(IMAGE, "application/dicom").await.expect(200);
    assert_eq!(one.bytes, files[0]);
    let told = client.get(&format!("{IMAGE}/metadata"), accept).await.expect(200).json();
    assert_eq!(told[0]["00280011"], json!({ "vr": "US", "Value": [2] }));
    let url = told[0]["7FE00010"]["BulkDataURI"].as_str().unwrap();
    let pixels = client.get(url.strip_prefix("http://node:1").unwrap(), "*/*").await.expect(200);
    assert_eq!(pixels.bytes, [1, 2, 3, 4]);
}

#[tokio::test]
async fn frames_and_rendered_images_have_the_requested_format() {
    let world = World::new().await;
    let client = Client::new(&world);
    client.store(&[whole_image("1.2.3.1.1", &[])]).await.expect(200);
    let viewer = "multipart/related; type=application/octet-stream; transfer-syntax=*";
    let frames = client.get(&format!("{IMAGE}/frames/1"), viewer).await.expect(200).parts();
    let plain = "application/octet-stream; transfer-syntax=1.2.840.10008.1.2.1".to_owned();
    assert_eq!(frames, [(plain, vec![1, 2, 3, 4])]);
    let png = client.get(&format!("{IMAGE}/rendered"), "image/png").await.expect(200);
    assert_eq!(png.header("content-type"), "image/png");
    assert!(png.bytes.starts_with(b"\x89PNG"));
    let jpeg = client.get(&format!("{IMAGE}/rendered?window=1000,10&quality=50"), "*/*").await;
    assert!(jpeg.expect(200).bytes.starts_with(b"\xFF\xD8"));
    client.get("/dicom-web/studies/1.2.3/thumbnail", "image/jpeg").await.expect(200);
    let by_uri =
        "/dicom-web/wado?requestType=WADO&studyUID=1.2.3&seriesUID=1.2.3.1&objectUID=1.2.3.1.1";
    let shown = client.get(by_uri, "*/*").await.expect(200);
    assert_eq!(shown.header("content-type"), "image/jpeg");
    let whole = client.get(&format!("{by_uri}&contentType=application/dicom"), "*/*").await;
    assert_eq!(whole.expect(200).header("content-type"), "application/dicom");
    let refused = [
        (format!("{IMAGE}/frames/2"), "*/*", 404),
        (format!("{IMAGE}/frames/0"), "*/*", 400),
        (format!("{IMAGE}/frames/1"), "image/jpeg", 406),
        (format!("{IMAGE}/rendered"), "image/gif", 406),
        (format!("{IMAGE}/rendered?annotation=patient"), "*/*", 400),
        (format!("{IMAGE}/bulkdata/00091001"), "*/*", 404),
        (format!("{IMAGE}9"), "*/*", 404),
        (IMAGE.to_owned(), "application/dicom; transfer-syntax=1.2.840.10008.1.2.4.50", 406),
        ("/dicom-web/studies".to_owned(), "application/dicom+xml", 406),
        ("/dicom-web/studies?PatientShoeSize=1".to_owned(), "*/*", 400),
        ("/dicom-web/studies?Rows=1".to_owned(), "*/*", 400),
        ("/dicom-web/studies?limit=many".to_owned(), "*/*", 400),
    ];
    for (path, accept, status) in refused {
        let answer = client.get(&path, accept).await;
        assert_eq!(answer.status, status, "{path} {accept}");
        assert!(answer.json()["error"]["code"].is_string(), "{path}");
    }
}

#[tokio::test]
async fn a_study_open_in_a_viewer_is_one_access() {
    let world = World::new().await;
    let client = Client::new(&world);
    client.store(&[whole_image("1.2.3.1.1", &[])]).await.expect(200);
    let study = Selection { study: "1.2.3".to_owned(), ..Selection::default() };
    let found = world.archive.instances(&doctor(), &[study]).await.unwrap();
    let patient = found[0].patient.clone();
    let before = world.trail(&patient).await.len();
    for _ in 0..3 {
        client.get("/dicom-web/studies/1.2.3/metadata", "*/*").await.expect(200);
        client.get("/dicom-web/studies/1.2.3/series", "*/*").await.expect(200);
        client.get(&format!("{IMAGE}/frames/1"), "*/*").await.expect(200);
    }
    assert_eq!(world.trail(&patient).await.len(), before + 1);
    let other = [("x-medulla-principal", "nurse")];
    client.send("GET", IMAGE, &other, Body::empty()).await.expect(200);
    assert_eq!(world.trail(&patient).await.len(), before + 2);
    let without = [("x-medulla-purpose", "")];
    client.send("GET", IMAGE, &without, Body::empty()).await.expect(403);
    let denied = |outcome: &AuditOutcome| matches!(outcome, AuditOutcome::Denied(_));
    let place = world.gateway.directory("ImagingStudy");
    let trail = world.trail(&place).await;
    assert_eq!(trail.iter().filter(|entry| denied(&entry.record.outcome)).count(), 1);
}

#[tokio::test]
async fn cors_allows_only_configured_origins() {
    let world = World::new().await;
    let client = Client::new(&world);
    let asked = [("origin", "https://viewer.example"), ("access-control-request-method", "GET")];
    let allowed = client.send("OPTIONS", "/dicom-web/studies", &asked, Body::empty()).await;
    assert_eq!(allowed.expect(204).header("access-control-allow-origin"), "https://viewer.example");
    let other = [("origin", "https://other.example"), ("access-control-request-method", "GET")];
    client.send("OPTIONS", "/dicom-web/studies", &other, Body::empty()).await.expect(403);
}

#[tokio::test]
async fn each_object_has_its_own_result() {
    let world = World::new().await;
    let client = Client::new(&world);
    let good = whole_image("1.2.3.1.1", &[]);
    let other = whole_image("1.9.1.1", &[(tags::STUDY_INSTANCE_UID, "1.9")]);
    let files = [good.clone(), b"MSH|^~\\&|".to_vec(), other.clone()];
    let stored = client
        .send("POST", "/dicom-web/studies/1.2.3", &[PARTS], in_parts(&files))
        .await
        .expect(202)
        .json();
    assert_eq!(stored["00081199"]["Value"].as_array().unwrap().len(), 1);
    let failed = &stored["00081198"]["Value"][0];
    assert_eq!(failed["00081155"]["Value"][0], "1.9.1.1");
    assert_eq!(failed["00081197"]["Value"][0], 0xA900);
    assert_eq!(stored["0008119A"]["Value"][0]["00081197"]["Value"][0], 0xC000);
    client.send("POST", "/dicom-web/studies/1.2.3", &[PARTS], in_parts(&[other])).await.expect(409);
    client.send("POST", "/dicom-web/studies/1.2.3", &[PARTS], in_parts(&[])).await.expect(400);
    client
        .send(
            "POST",
            "/dicom-web/studies/1.2.3",
            &[PARTS],
            in_parts(std::slice::from_ref(&good))[..200].to_vec(),
        )
        .await
        .expect(400);
    let single = [("content-type", "application/dicom")];
    client.send("POST", "/dicom-web/studies/1.2.3", &single, good.clone()).await.expect(200);
    client
        .send("POST", "/dicom-web/studies/1.2.3", &[("content-type", "application/json")], "{}")
        .await
        .expect(415);
}

#[tokio::test]
async fn an_object_may_be_described_in_json() {
    let world = World::new().await;
    let client = Client::new(&world);
    let file = whole_image("1.2.3.1.1", &[]);
    let file = DicomFile::open(&file).unwrap();
    let bulk = schema_dicom::json::BulkDataLocation { url: "bulk", inline_bytes_max: 1_000 };
    let described = schema_dicom::json::to_json(file.elements(), Some(bulk));
    let body = format!(
        "--b\r\nContent-Type: application/dicom+json\r\n\r\n[{described}]\r\n--b\r\nContent-Type: \
         application/octet-stream\r\nContent-Location: bulk/7FE00010\r\n\r\nabcd\r\n--b--"
    );
    let kind = ("content-type", "multipart/related; type=\"application/dicom+json\"; boundary=b");
    client.send("POST", "/dicom-web/studies", &[kind], body).await.expect(200);
    let frame = client.get(&format!("{IMAGE}/frames/1"), "application/octet-stream").await;
    assert_eq!(frame.expect(200).bytes, b"abcd");
}

/// Files that are rejected because their patient or instance cannot be identified. All others are
/// stored.
const REFUSED: [&str; 14] = [
    "DICOMDIR",
    "JPEGLSNearLossless_08.dcm",
    "JPEGLSNearLossless_16.dcm",
    "SC_jpeg_no_color_transform.dcm",
    "SC_jpeg_no_color_transform_2.dcm",
    "SC_rgb_jls_lossy_line.dcm",
    "SC_rgb_jls_lossy_sample.dcm",
    "SC_rgb_jpeg.dcm",
    "UN_sequence.dcm",
    "meta_missing_tsyntax.dcm",
    "no_meta.dcm",
    "no_meta_group_length.dcm",
    "priv_SQ.dcm",
    "test-SR.dcm",
];

fn files(folder: &Path, found: &mut Vec<std::path::PathBuf>) {
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() { files(&path, found) } else { found.push(path) }
    }
}

#[schema_testing::requires(corpus)]
#[tokio::test]
async fn every_corpus_file_is_stored_and_retrieved() {
    let corpus = std::env::var("MEDULLA_CORPUS").expect("MEDULLA_CORPUS is set");
    let (world, mut found) = (World::new().await, Vec::new());
    let client = Client::new(&world);
    files(&Path::new(&corpus).join("dicom/files"), &mut found);
    found.sort();
    let mut wrong = Vec::new();
    for path in found {
        let name = path.file_name().unwrap().to_str().unwrap();
        let file = std::fs::read(&path).unwrap();
        let stored = client.store(std::slice::from_ref(&file)).await;
        let expected = match name {
            _ if REFUSED.contains(&name) => 409,
            // The file is stored with a warning.
            "MR_truncated.dcm" => 202,
            _ => 200,
        };
        if stored.status != expected {
            wrong.push(format!("{name}: {} {}", stored.status, stored.json()));
        }
        let url = &stored.json()["00081199"]["Value"][0]["00081190"]["Value"][0];
        let Some(url) = url.as_str().and_then(|url| url.strip_prefix("http://node:1")) else {
            continue;
        };
        let told = client.get(&format!("{url}/metadata"), "application/dicom+json").await;
        if told.json()[0]["00080018"]["Value"][0].as_str() != url.rsplit('/').next() {
            wrong.push(format!("{name}: its metadata are another's"));
        }
        // An instance without pixel data cannot be rendered. The truncated file can be, because it
        // has the same UID as an intact file and the archive retains the intact one.
        let has_pixels = told.json()[0].get("7FE00010").is_some();
        let expected = if has_pixels { 200 } else { 406 };
        let shown = client.get(&format!("{url}/rendered"), "image/png").await;
        if shown.status != expected {
            wrong.push(format!("{name}: shown {} {}", shown.status, shown.json()));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}
