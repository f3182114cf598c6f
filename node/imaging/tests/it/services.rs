//! Tests of the DIMSE services over real sockets, with `dicom-ul` as the peer.

use std::net::SocketAddr;
use std::sync::Arc;

use dicom_dictionary_std::{tags, uids};
use node_auth::Directory;
use node_auth::directory::{CertificateHolder, Rights};
use node_imaging::dimse::{self, Peer, Peers, Services};
use schema_dicom::{AttributeValue, Attributes, StoredFile, recode, syntaxes};
use schema_env::Network;
use schema_env::real::TcpNetwork;
use serde_json::json;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use super::scu::{Answer, Scu, in_thread};
use super::world::{World, image};

const FIND: &str = uids::STUDY_ROOT_QUERY_RETRIEVE_INFORMATION_MODEL_FIND;
const MOVE: &str = uids::STUDY_ROOT_QUERY_RETRIEVE_INFORMATION_MODEL_MOVE;
const GET: &str = uids::STUDY_ROOT_QUERY_RETRIEVE_INFORMATION_MODEL_GET;
const WORKLIST: &str = uids::MODALITY_WORKLIST_INFORMATION_MODEL_FIND;
const COMMITMENT: &str = uids::STORAGE_COMMITMENT_PUSH_MODEL;
const STEP: &str = uids::MODALITY_PERFORMED_PROCEDURE_STEP;
const CT: &str = uids::CT_IMAGE_STORAGE;
const IMPLICIT: &str = syntaxes::IMPLICIT_LITTLE;
const EXPLICIT: &str = syntaxes::EXPLICIT_LITTLE;

pub(crate) struct Node {
    pub(crate) world: World,
    address: SocketAddr,
    stop: Option<oneshot::Sender<()>>,
    served: Option<JoinHandle<()>>,
}

impl Node {
    pub(crate) async fn new(known: Vec<Peer>) -> Self {
        Self::over(World::new().await, known).await
    }

    async fn over(world: World, known: Vec<Peer>) -> Self {
        let listener = TcpNetwork.listen("127.0.0.1:0").await.unwrap();
        let address = listener.local_address().unwrap();
        let peers = Peers { title: "MEDULLA".to_owned(), known, checks_title: false };
        let (archive, network) = (world.archive.clone(), Arc::new(TcpNetwork));
        let services = Services { archive, peers: Arc::new(peers), network };
        let (stop, stopped) = oneshot::channel();
        let shutdown = async move { drop(stopped.await) };
        let served = tokio::spawn(dimse::serve(listener, services, shutdown));
        Self { world, address, stop: Some(stop), served: Some(served) }
    }

    pub(crate) async fn ask<T: Send + 'static>(
        &self,
        contexts: &'static [(&'static str, &'static str)],
        work: impl FnOnce(Scu) -> T + Send + 'static,
    ) -> T {
        let address = self.address;
        in_thread(move || work(Scu::connect(address, contexts))).await
    }

    async fn stop(&mut self) {
        self.stop.take().unwrap().send(()).unwrap();
        self.served.take().unwrap().await.unwrap();
    }
}

pub(crate) fn keys(keys: &[(dicom_core::Tag, &str)]) -> Attributes {
    let mut attributes = Attributes::default();
    keys.iter().for_each(|(tag, text)| attributes.set(*tag, *text));
    attributes
}

pub(crate) fn statuses(answers: &[Answer]) -> Vec<u16> {
    answers.iter().map(|answer| answer.status).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn objects_are_stored_found_and_sent_back() {
    let mut node = Node::new(Vec::new()).await;
    let contexts: &'static [_] =
        &[(uids::VERIFICATION, IMPLICIT), (CT, IMPLICIT), (FIND, IMPLICIT), (GET, IMPLICIT)];
    let answers = node.ask(contexts, |mut scu| {
        assert_eq!(scu.echo(), 0);
        assert_eq!(scu.store(&image("1.2.3.1.1", &[])), 0);
        assert_eq!(scu.store(&image("1.2.3.1.2", &[])), 0);
        assert_eq!(scu.store(&image("1.2.3.1.2", &[])), 0, "a duplicate is accepted");
        let question = [
            (tags::QUERY_RETRIEVE_LEVEL, "STUDY"),
            (tags::PATIENT_NAME, "can*"),
            (tags::STUDY_DATE, "20261101-20261130"),
            (tags::STUDY_INSTANCE_UID, ""),
            (tags::NUMBER_OF_STUDY_RELATED_INSTANCES, ""),
        ];
        let found = scu.ask(FIND, 0x20, &keys(&question), &[]);
        let got = scu.get(
            GET,
            &keys(&[(tags::QUERY_RETRIEVE_LEVEL, "STUDY"), (tags::STUDY_INSTANCE_UID, "1.2.3")]),
        );
        scu.release();
        (found, got)
    });
    let (found, (got, objects)) = answers.await;
    assert_eq!(statuses(&found), [0xFF00, 0]);
    let study = found[0].data.as_ref().unwrap();
    assert_eq!(study.text(tags::STUDY_INSTANCE_UID), "1.2.3");
    assert_eq!(study.text(tags::NUMBER_OF_STUDY_RELATED_INSTANCES), "2");
    assert_eq!(study.text(tags::RETRIEVE_AE_TITLE), "MEDULLA");
    assert_eq!(study.text(tags::PATIENT_NAME), "Canary^Ada");
    assert_eq!(statuses(&got), [0xFF00, 0xFF00, 0]);
    assert_eq!(got[2].command.text(tags::NUMBER_OF_COMPLETED_SUBOPERATIONS), "2");
    let file = image("1.2.3.1.1", &[]);
    let known = schema_dicom::DicomFile::open(&file).unwrap();
    assert!(objects.contains(&recode(&known, IMPLICIT).unwrap()), "in the encoding agreed on");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_requests_are_rejected_with_a_reason() {
    let node = Node::new(Vec::new()).await;
    let contexts: &'static [_] = &[(CT, EXPLICIT), (FIND, EXPLICIT), (MOVE, EXPLICIT)];
    node.ask(contexts, |mut scu| {
        assert_eq!(scu.store(&image("1.2.3.1.1", &[])), 0);
        assert_eq!(scu.store(&image("1.2.3.1.2", &[(tags::PATIENT_ID, "4712")])), 0xC000);
        assert_eq!(scu.store(&image("1.2.3.1.3", &[(tags::SERIES_INSTANCE_UID, "")])), 0xC000);
        // The study root model has no patient level.
        let question = keys(&[(tags::QUERY_RETRIEVE_LEVEL, "PATIENT")]);
        assert_eq!(statuses(&scu.ask(FIND, 0x20, &question, &[])), [0xA900]);
        let question =
            keys(&[(tags::QUERY_RETRIEVE_LEVEL, "STUDY"), (tags::STUDY_INSTANCE_UID, "1.2.3")]);
        let to = [(tags::MOVE_DESTINATION, "NOBODY")];
        assert_eq!(statuses(&scu.ask(MOVE, 0x21, &question, &to)), [0xA801]);
        scu.release();
    })
    .await;
    assert_eq!(node.world.quarantined().await.len(), 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn objects_are_moved_to_another_system() {
    let other = Node::new(Vec::new()).await;
    let address = other.address.to_string();
    let peer = Peer { title: "OTHER".to_owned(), address, ..Peer::default() };
    let node = Node::new(vec![peer]).await;
    let contexts: &'static [_] =
        &[(CT, syntaxes::EXPLICIT_LITTLE), (MOVE, syntaxes::EXPLICIT_LITTLE)];
    let answers = node.ask(contexts, |mut scu| {
        assert_eq!(scu.store(&image("1.2.3.1.1", &[])), 0);
        assert_eq!(scu.store(&image("1.2.3.1.2", &[])), 0);
        let question = keys(&[
            (tags::QUERY_RETRIEVE_LEVEL, "IMAGE"),
            (tags::STUDY_INSTANCE_UID, "1.2.3"),
            (tags::SERIES_INSTANCE_UID, "1.2.3.1"),
            (tags::SOP_INSTANCE_UID, "1.2.3.1.2"),
        ]);
        let answers = scu.ask(MOVE, 0x21, &question, &[(tags::MOVE_DESTINATION, "OTHER")]);
        scu.release();
        answers
    });
    assert_eq!(statuses(&answers.await), [0xFF00, 0]);
    let selection = node_imaging::Selection { study: "1.2.3".to_owned(), ..Default::default() };
    let caller = super::world::doctor();
    let there = other.world.archive.instances(&caller, &[selection]).await.unwrap();
    assert_eq!(there.len(), 1);
    let bytes = other.world.archive.read(&there[0]).await.unwrap();
    let stored = StoredFile::read(bytes.expose()).unwrap();
    assert_eq!(stored.attributes.text(tags::SOP_INSTANCE_UID), "1.2.3.1.2");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn storage_commitment_reports_durable_instances() {
    let node = Node::new(Vec::new()).await;
    let contexts: &'static [_] =
        &[(CT, syntaxes::EXPLICIT_LITTLE), (COMMITMENT, syntaxes::EXPLICIT_LITTLE)];
    let report = node.ask(contexts, |mut scu| {
        assert_eq!(scu.store(&image("1.2.3.1.1", &[])), 0);
        let object = |uid: &str| {
            keys(&[(tags::REFERENCED_SOP_CLASS_UID, CT), (tags::REFERENCED_SOP_INSTANCE_UID, uid)])
        };
        let mut asked = keys(&[(tags::TRANSACTION_UID, "1.2.9")]);
        // Reference more instances than the node can read from a list in one call.
        let missing: Vec<String> = (2..=200).map(|number| format!("1.2.3.9.{number}")).collect();
        let objects = missing.iter().map(|uid| object(uid.as_str()));
        let objects = [object("1.2.3.1.1")].into_iter().chain(objects).collect();
        asked.put(tags::REFERENCED_SOP_SEQUENCE, AttributeValue::Items(objects));
        let answers = scu.ask(COMMITMENT, 0x130, &asked, &[(tags::ACTION_TYPE_ID, "1")]);
        assert_eq!(statuses(&answers), [0]);
        let report = scu.next_request();
        scu.release();
        report
    });
    let report = report.await;
    assert_eq!(report.command.text(tags::EVENT_TYPE_ID), "2");
    let data = report.data.unwrap();
    assert_eq!(data.text(tags::TRANSACTION_UID), "1.2.9");
    let kept = data.items(tags::REFERENCED_SOP_SEQUENCE);
    assert_eq!((kept.len(), kept[0].text(tags::REFERENCED_SOP_INSTANCE_UID)), (1, "1.2.3.1.1"));
    let failed = data.items(tags::FAILED_SOP_SEQUENCE);
    assert_eq!((failed.len(), failed[0].text(tags::FAILURE_REASON)), (199, "274"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn orders_appear_on_the_modality_worklist() {
    let node = Node::new(Vec::new()).await;
    let put = async |path: &str, resource: serde_json::Value| {
        assert!(node.world.put(path, &resource).await < 300, "{path}");
    };
    let patient = json!({
        "resourceType": "Patient", "id": "ada",
        "identifier": [{ "system": "urn:oid:1.2.3", "value": "4711" }],
        "name": [{ "family": "Canary", "given": ["Ada"] }],
    });
    put("Patient/ada", patient).await;
    let order = |id: &str, text: &str, at: &str| {
        json!({
            "resourceType": "ServiceRequest", "id": id, "status": "active", "intent": "order",
            "identifier": [
                { "type": { "coding": [{ "code": "ACSN" }] }, "value": format!("A-{id}") },
            ],
            "code": { "text": text }, "subject": { "reference": "Patient/ada" },
            "occurrenceDateTime": at,
        })
    };
    put("ServiceRequest/o1", order("o1", "CT Chest", "2026-11-23T08:00:00Z")).await;
    put("ServiceRequest/o2", order("o2", "Hemoglobin", "2026-11-23T08:00:00Z")).await;
    put("ServiceRequest/o3", order("o3", "CT Head", "2026-12-01T08:00:00Z")).await;
    let found = node.ask(&[(WORKLIST, syntaxes::EXPLICIT_LITTLE)], |mut scu| {
        let step = keys(&[
            (tags::MODALITY, "CT"),
            (tags::SCHEDULED_STATION_AE_TITLE, "SCU"),
            (tags::SCHEDULED_PROCEDURE_STEP_START_DATE, "20261123"),
            (tags::SCHEDULED_PROCEDURE_STEP_DESCRIPTION, ""),
        ]);
        let mut asked = keys(&[(tags::PATIENT_NAME, ""), (tags::ACCESSION_NUMBER, "")]);
        asked.put(tags::SCHEDULED_PROCEDURE_STEP_SEQUENCE, AttributeValue::Items(vec![step]));
        let found = scu.ask(WORKLIST, 0x20, &asked, &[]);
        scu.release();
        found
    });
    let found = found.await;
    assert_eq!(statuses(&found), [0xFF00, 0]);
    let step = found[0].data.as_ref().unwrap();
    assert_eq!(step.text(tags::ACCESSION_NUMBER), "A-o1");
    assert_eq!(step.text(tags::PATIENT_NAME), "Canary^Ada");
    let item = &step.items(tags::SCHEDULED_PROCEDURE_STEP_SEQUENCE)[0];
    assert_eq!(item.text(tags::SCHEDULED_PROCEDURE_STEP_DESCRIPTION), "CT Chest");
    assert_eq!(item.text(tags::SCHEDULED_STATION_AE_TITLE), "SCU");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn protocol_violation_closes_only_its_own_connection() {
    use std::io::{Read, Write};

    let node = Node::new(Vec::new()).await;
    let address = node.address;
    in_thread(move || {
        for bytes in [
            &b"GET / HTTP/1.1\r\n\r\n"[..],
            b"\x01\0\xFF\xFF\xFF\xFF",
            b"\x04\0\0\0\0\x08\0\0\0\x04\x01\x03\0\0",
            b"\x01\0\0\0\0\x04\0\x01\0\0",
        ] {
            let mut stream = std::net::TcpStream::connect(address).unwrap();
            stream.write_all(bytes).unwrap();
            stream.shutdown(std::net::Shutdown::Write).unwrap();
            drop(stream.read_to_end(&mut Vec::new()));
        }
    })
    .await;
    let echoed = node.ask(&[(uids::VERIFICATION, syntaxes::IMPLICIT_LITTLE)], |mut scu| scu.echo());
    assert_eq!(echoed.await, 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn device_stores_under_its_account_and_cannot_read() {
    let rights = Rights { roles: vec!["system".to_owned()], ..Rights::default() };
    let certificate = vec![CertificateHolder { name: "ct1".to_owned(), rights }];
    let directory = Directory { certificate, ..Directory::default() };
    let world = World::with(Some(directory)).await;
    let from = |address: &str, account: &str| Peer {
        title: "SCU".to_owned(),
        calls_from: vec![address.parse().unwrap()],
        account: account.to_owned(),
        ..Peer::default()
    };
    let node = Node::over(world, vec![from("127.0.0.1", "ct1")]).await;
    let contexts: &'static [_] = &[(CT, EXPLICIT), (FIND, EXPLICIT), (STEP, EXPLICIT)];
    node.ask(contexts, |mut scu| {
        assert_eq!(scu.store(&image("1.2.3.1.1", &[])), 0);
        let begun = [
            (tags::PERFORMED_PROCEDURE_STEP_STATUS, "IN PROGRESS"),
            (tags::PATIENT_ID, "4711"),
            (tags::PATIENT_NAME, "Canary^Ada"),
        ];
        let named = [(tags::AFFECTED_SOP_INSTANCE_UID, "1.2.9.1")];
        assert_eq!(statuses(&scu.ask(STEP, 0x140, &keys(&begun), &named)), [0]);
        let named =
            [(tags::REQUESTED_SOP_CLASS_UID, STEP), (tags::REQUESTED_SOP_INSTANCE_UID, "1.2.9.1")];
        let ended = keys(&[(tags::PERFORMED_PROCEDURE_STEP_STATUS, "COMPLETED")]);
        assert_eq!(statuses(&scu.ask(STEP, 0x120, &ended, &named)), [0]);
        let question = keys(&[(tags::QUERY_RETRIEVE_LEVEL, "STUDY")]);
        assert_eq!(statuses(&scu.ask(FIND, 0x20, &question, &[])), [0x0124]);
        scu.release();
    })
    .await;
    let stored =
        [("SCU", "10.0.0.1", "ct1"), ("SCU", "127.0.0.1", ""), ("OTHER", "127.0.0.1", "ct1")];
    for (title, address, account) in stored {
        let peer = Peer { title: title.to_owned(), ..from(address, account) };
        let world = World { archive: node.world.archive.clone(), ..World::new().await };
        let stranger = Node::over(world, vec![peer]).await;
        let at = stranger.address;
        assert!(in_thread(move || Scu::is_refused(at)).await, "{title} {address} {account}");
    }
}
