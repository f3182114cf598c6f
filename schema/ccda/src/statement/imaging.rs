//! Converts the imaging studies that a document lists from an image archive.

use std::collections::BTreeMap;

use schema_conversion::coding;
use serde_json::{Value, json};

use crate::document::Document;
use crate::source::{code, prune_empty};
use crate::statement::{Statement, parts};
use crate::xml::Element;

const DICOM: &str = "http://dicom.nema.org/resources/ontology/DCM";

/// Adds a study with its series.
pub(crate) fn study<'a>(document: &mut Document<'a>, statement: Statement<'a>) -> Vec<Value> {
    let element = statement.element;
    let mut series: BTreeMap<String, Value> = BTreeMap::new();
    let mut started = document.source.time(element.child("effectiveTime"));
    for part in parts(element).filter(|part| &*part.name == "act") {
        let Some(uid) = uid(part) else {
            document.source.fault(part, "the series has no valid UID");
            continue;
        };
        let mut instances = Vec::new();
        for instance in parts(part).filter(|one| &*one.name == "observation") {
            started = started.or_else(|| document.source.time(instance.child("effectiveTime")));
            instances.extend(read_instance(instance));
        }
        let modality = part.at("code/qualifier/value").map(code).filter(|code| !code.is_null());
        series.entry(uid.to_owned()).or_insert_with(|| {
            prune_empty(json!({
                "uid": uid,
                "modality": modality.unwrap_or_else(|| coding(DICOM, "OT", "Other")),
                "instance": instances,
            }))
        });
    }
    let number = uid(element)
        .map(|uid| json!({ "system": "urn:dicom:uid", "value": format!("urn:oid:{uid}") }));
    let resource = json!({
        "resourceType": "ImagingStudy",
        "identifier": [number],
        "status": "available",
        "subject": document.person,
        "started": started,
        "series": series.into_values().collect::<Vec<_>>(),
    });
    vec![document.add(element, resource)]
}

fn uid(element: &Element) -> Option<&str> {
    let uid = element.child("id")?.attribute("root")?;
    let is_uid = uid.len() <= 64 && uid.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    is_uid.then_some(uid)
}

fn read_instance(element: &Element) -> Option<Value> {
    let class = element.child("code")?.attribute("code")?;
    Some(json!({
        "uid": uid(element)?,
        "sopClass": { "system": "urn:ietf:rfc:3986", "code": format!("urn:oid:{class}") },
    }))
}
