//! Converts the document header (authors, document type and replaced document) and stores the
//! original bytes.

use schema_conversion::{DraftName, Format, attachment, coding};
use serde_json::{Value, json};

use crate::document::Document;
use crate::measure::put_time;
use crate::source::{code, id_name, identifier, prune_empty, term};
use crate::statement::{care, visit};
use crate::xml::Element;

/// The role classes of the patient's relatives and other personal contacts, as opposed to staff.
const RELATED_PERSON_CLASSES: [&str; 8] =
    ["AGNT", "CAREGIVER", "CON", "ECON", "GUARD", "NOK", "PRS", "DEPEN"];
/// The confidentiality codes that FHIR supports.
const CONFIDENTIALITY: [&str; 6] = ["U", "L", "M", "N", "R", "V"];

/// The participants and the encounter of a document.
pub(crate) struct Header {
    authors: Vec<Value>,
    attesters: Vec<Value>,
    custodian: Value,
    encounter: Value,
}

/// Adds the participants and the encounter that the document is about.
pub(crate) fn read<'a>(document: &mut Document<'a>, root: &'a Element) -> Header {
    let mut authors = Vec::new();
    for author in root.children("author") {
        authors.push(document.party(author).any_actor());
    }
    authors.retain(|author| !author.is_null());
    let mut attesters = Vec::new();
    for (name, mode) in [("legalAuthenticator", "legal"), ("authenticator", "professional")] {
        for one in root.children(name) {
            let party = document.party(one).person_or_organization();
            let time = document.source.time(one.child("time"));
            attesters.push(prune_empty(json!({ "mode": mode, "time": time, "party": party })));
        }
    }
    let custodian = root.at("custodian/assignedCustodian/representedCustodianOrganization");
    let custodian = custodian.map(|one| document.organization(one)).unwrap_or_default();
    for informant in root.children("informant") {
        match informant.child("relatedEntity") {
            Some(relative) => document.relative(relative),
            None => document.party(informant).person,
        };
    }
    for participant in root.children("participant") {
        let Some(role) = participant.child("associatedEntity") else { continue };
        if role.attribute("classCode").is_some_and(|class| RELATED_PERSON_CLASSES.contains(&class))
        {
            document.relative(role);
        } else {
            document.party(participant);
        }
    }
    let encounter = root.at("componentOf/encompassingEncounter");
    let encounter = encounter.map(|one| visit::encompassing(document, one)).unwrap_or_default();
    for event in root.children("documentationOf").filter_map(|one| one.child("serviceEvent")) {
        care::add_header_team(document, event);
    }
    Header { authors, attesters, custodian, encounter }
}

/// Returns the key by which a resent document is recognised. All versions of the document share it.
fn name(document: &Document<'_>, root: &Element) -> DraftName {
    let replaced = root.children("relatedDocument");
    let replaced = replaced.filter(|one| one.attribute("typeCode") == Some("RPLC"));
    let replaced = replaced.filter_map(|one| one.child("parentDocument")).next();
    let set = |of: &Element| of.child("setId").and_then(id_name);
    let own = set(root).or_else(|| set(replaced?)).or_else(|| id_name(replaced?.child("id")?));
    let own = own.or_else(|| root.child("id").and_then(id_name)).unwrap_or_default();
    // Include the document type, because some senders use one identifier for all documents about a
    // patient.
    document.own_name(&format!("{own}/{}", root.code()))
}

fn relations(root: &Element) -> Vec<(&'static str, Value)> {
    let relations = root.children("relatedDocument").filter_map(|one| {
        let code = match one.attribute("typeCode")? {
            "RPLC" => "replaces",
            "APND" => "appends",
            "XFRM" => "transforms",
            _ => return None,
        };
        Some((code, identifier(one.at("parentDocument/id")?)?))
    });
    relations.collect()
}

/// Adds the `Composition` with its sections.
pub(crate) fn add_composition<'a>(
    document: &mut Document<'a>,
    root: &'a Element,
    header: &Header,
    sections: Vec<Value>,
) {
    let name = name(document, root);
    let source = &document.source;
    let events = root.children("documentationOf").filter_map(|one| one.child("serviceEvent"));
    let events = events.map(|event| {
        prune_empty(json!({
            "code": [source.concept(event.child("code"))],
            "period": source.period(event.child("effectiveTime")),
        }))
    });
    let events: Vec<Value> = events.collect();
    let relations = relations(root).into_iter();
    let relations = relations.map(|(code, id)| json!({ "code": code, "targetIdentifier": id }));
    let version = root.child("versionNumber").and_then(|version| version.attribute("value"));
    let url = "http://hl7.org/fhir/StructureDefinition/composition-clinicaldocument-versionNumber";
    let confidentiality = root.child("confidentialityCode").and_then(|code| code.attribute("code"));
    let authors = if header.authors.is_empty() {
        vec![crate::source::absent(None)]
    } else {
        header.authors.clone()
    };
    let time = root.child("effectiveTime");
    let mut resource = json!({
        "resourceType": "Composition",
        "extension": [version.map(|version| json!({ "url": url, "valueString": version }))],
        "identifier": root.child("setId").and_then(identifier)
            .or_else(|| root.child("id").and_then(identifier)),
        "status": "final",
        "type": source.concept_or_absent(root.child("code")),
        "subject": document.person,
        "encounter": header.encounter,
        "author": authors,
        "title": title(document, root),
        "confidentiality": confidentiality.filter(|code| CONFIDENTIALITY.contains(code)),
        "attester": header.attesters,
        "custodian": header.custodian,
        "relatesTo": relations.collect::<Vec<_>>(),
        "event": events,
        "section": sections,
    });
    put_time(&mut resource, "date", source.time(time), time);
    document.add_as(name, root, resource);
}

fn title(document: &Document<'_>, root: &Element) -> String {
    let code = root.child("code").and_then(|code| code.attribute("displayName"));
    let title = document.source.words(root.child("title"));
    title.or_else(|| code.map(str::to_owned)).unwrap_or_else(|| "Clinical document".to_owned())
}

/// Adds a `DocumentReference` that contains the original document.
pub(crate) fn add_reference<'a>(
    document: &mut Document<'a>,
    root: &'a Element,
    bytes: &[u8],
    header: &Header,
) {
    let name = name(document, root);
    let title = title(document, root);
    let file = attachment(Format::Cda.media_type(), bytes, &title);
    let version = if root.templates().next().is_none() {
        Value::Null
    } else {
        let is_newest =
            root.children("templateId").any(|id| id.attribute("extension") == Some("2015-08-01"));
        let body =
            if root.at("component/nonXMLBody").is_some() { "nonXMLBody" } else { "structuredBody" };
        let code =
            format!("urn:hl7-org:sdwg:ccda-{body}:{}", if is_newest { "2.1" } else { "1.1" });
        coding("http://terminology.hl7.org/CodeSystem/v3-HL7DocumentFormatCodes", &code, "")
    };
    let source = &document.source;
    let embedded = root.at("component/nonXMLBody/text").map(|text| source.attachment(text));
    let embedded =
        embedded.filter(|file| !file.is_null()).map(|file| json!({ "attachment": file }));
    let relations = relations(root).into_iter();
    let relations =
        relations.map(|(code, id)| json!({ "code": code, "target": { "identifier": id } }));
    let mut identifiers = source.identifiers(root);
    identifiers.extend(root.child("setId").and_then(identifier));
    let events = root.children("documentationOf").filter_map(|one| one.child("serviceEvent"));
    let period = events.map(|event| source.period(event.child("effectiveTime"))).next();
    let system = "http://hl7.org/fhir/us/core/CodeSystem/us-core-documentreference-category";
    let legal = header.attesters.iter().find(|attester| attester["mode"] == "legal");
    let confidentiality = root.child("confidentialityCode").map(code).unwrap_or_default();
    let confidentiality = confidentiality["code"].as_str().unwrap_or_default();
    let resource = json!({
        "resourceType": "DocumentReference",
        "masterIdentifier": root.child("id").and_then(identifier),
        "identifier": identifiers,
        "status": "current",
        "type": source.concept_or_absent(root.child("code")),
        "category": [{ "coding": [coding(system, "clinical-note", "Clinical Note")] }],
        "subject": document.person,
        "date": source.instant(root.child("effectiveTime")),
        "author": header.authors,
        "authenticator": legal.map(|attester| attester["party"].clone()),
        "custodian": header.custodian,
        "relatesTo": relations.collect::<Vec<_>>(),
        "description": title,
        "securityLabel": [(!confidentiality.is_empty())
            .then(|| term("v3-Confidentiality", confidentiality, ""))],
        "content": [embedded, { "attachment": file, "format": version }],
        "context": {
            "encounter": [header.encounter],
            "period": period,
            "related": document.triggers(),
        },
    });
    document.add_as(name, root, resource);
}
