//! Entries for DICOMweb and the DIMSE services.

use crate::matrix::dimse::{IMAGE, IMAGE_CLASS};
use crate::matrix::entry::{Entry, Interface, entry, get, http, post};
use crate::matrix::markers::Kind::{Image, Name};

const STUDY: &str = "/dicom-web/studies/{study}";
const SERIES: &str = "/dicom-web/studies/{study}/series/{series}";
const INSTANCE: &str = "/dicom-web/studies/{study}/series/{series}/instances/{instance}";
pub(super) const OPEN_STUDY: &str =
    "an open study is one access for ten minutes (deploy/docs/guides/dicom.md)";

pub(super) fn entries() -> Vec<Entry> {
    [searches(), retrievals(), services(), writes()].concat()
}

/// Another instance of the patient's study.
pub(super) fn new_image() -> String {
    IMAGE.replace("<instance>", "<instance>.2")
}

fn searches() -> Vec<Entry> {
    let routes = [
        "/dicom-web/studies".to_owned(),
        "/dicom-web/series".to_owned(),
        "/dicom-web/instances".to_owned(),
        format!("{STUDY}/series"),
    ];
    let search = |route: String| get(&route).query("includefield=all").shows(Name);
    let in_study = [STUDY, SERIES]
        .map(|level| search(format!("{level}/instances")).audited_earlier(OPEN_STUDY));
    routes.map(search).into_iter().chain(in_study).collect()
}

fn retrievals() -> Vec<Entry> {
    let within = |path: &str, filled: &str| {
        let entry = get(&format!("{INSTANCE}/{path}"));
        let target = format!("{}/{filled}", get(INSTANCE).target);
        entry.at(&target)
    };
    let by_uri = "requestType=WADO&studyUID=<study>&seriesUID=<series>&objectUID=<instance>&\
        contentType=application/dicom";
    let mut entries = vec![
        get("/dicom-web/wado").query(by_uri).shows(Name),
        within("frames/{frames}", "frames/1").implies(Image),
        within("frames/{frames}/rendered", "frames/1/rendered").implies(Image),
        within("frames/{frames}/thumbnail", "frames/1/thumbnail").implies(Image),
        within("rendered", "rendered").implies(Image),
        within("bulkdata/{*path}", "bulkdata/7FE00010").implies(Image),
    ];
    for level in [STUDY, SERIES, INSTANCE] {
        entries.extend([
            get(level).shows(Name),
            get(&format!("{level}/metadata")).shows(Name),
            get(&format!("{level}/thumbnail")).implies(Image),
            get(&format!("{level}/rejected")).implies(Image),
        ]);
    }
    entries.into_iter().map(|entry| entry.audited_earlier(OPEN_STUDY)).collect()
}

fn services() -> Vec<Entry> {
    let service = |name: &str, class: &str, (field, elements): (u16, &str)| {
        let entry = entry(Interface::Dimse, &format!("DIMSE {name}"));
        entry.at(&format!("1.2.840.10008.{class}")).body(&format!("00000100#{field}|{elements}"))
    };
    let find = |root: &str| format!("Find {root}_ROOT_QUERY_RETRIEVE_INFORMATION_MODEL_FIND");
    let step = |operation: &str| format!("{operation} MODALITY_PERFORMED_PROCEDURE_STEP");
    let study = "00080052=STUDY|0020000D=<study>";
    let patients = "00080052=PATIENT|00100010=|00100020=";
    let studies = "00080052=STUDY|00081030=|00100010=|0020000D=";
    let worklist = "00080050=|00100010=|00100020=";
    let commitment = format!(
        "00001001=1.2.840.10008.1.20.1.1|00001008#1|00081195=2.25.1|\
         00081199[00081150={IMAGE_CLASS};00081155=<instance>"
    );
    let begin = "00001000=2.25.2<number>|00100010=<name>^Ines|00100020=<mrn>|\
        00100021=urn:example:mrn|00400244=20260102|00400245=080000|00400252=IN PROGRESS|\
        00400270[00080050=A<number>";
    let change = "00001001=2.25.2<number>|00400254=Chest";
    let store = format!("00001000=<instance>.2|{}", new_image());
    vec![
        service("Echo", "1.1", (0x30, "00000700#0")),
        service(&find("PATIENT"), "5.1.4.1.2.1.1", (0x20, patients)).shows(Name),
        service(&find("STUDY"), "5.1.4.1.2.2.1", (0x20, studies)).shows(Image),
        service("Find MODALITY_WORKLIST_INFORMATION_MODEL_FIND", "5.1.4.31", (0x20, worklist))
            .shows(Name),
        service("Get", "5.1.4.1.2.2.3", (0x10, study)).shows(Name),
        service("Move", "5.1.4.1.2.2.2", (0x21, &format!("00000600=<caller>|{study}"))).shows(Name),
        service("Action STORAGE_COMMITMENT_PUSH_MODEL", "1.20.1", (0x130, &commitment)),
        service("Store", "5.1.4.1.1.7", (0x01, &store)).writes(),
        service(&step("Create"), "3.1.2.3.3", (0x140, begin)).writes(),
        service(&step("Set"), "3.1.2.3.3", (0x120, change)).writes(),
    ]
}

fn writes() -> Vec<Entry> {
    let store = |route: &str| post(route, &new_image()).header("content-type: application/dicom");
    let mut entries = vec![store("/dicom-web/studies"), store(STUDY)];
    for level in [STUDY, SERIES, INSTANCE] {
        entries.extend([http("DELETE", level), post(&format!("{level}/restore"), "")]);
    }
    entries.into_iter().map(Entry::writes).collect()
}
