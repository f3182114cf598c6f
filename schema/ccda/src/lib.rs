//! Clinical documents (C-CDA R2.1 and R1.1, and plain CDA) and public-health reports (eICR, RR) as
//! FHIR resources, by the maps of "C-CDA on FHIR".
//!
//! | module | what it reads |
//! |---|---|
//! | `charset`, `xml` | bytes to a tree, with limits |
//! | `source` with `when`, `measure`, `contact` | data types of CDA |
//! | `document` | the resources made so far, and their names |
//! | `patient`, `people`, `header` | of whom a document speaks, who wrote it, the document itself |
//! | `section`, `narrative`, `statement` | sections, their words, and what each entry is |
//! | all others | one kind of entry each |

mod allergy;
mod care;
mod charset;
mod condition;
mod contact;
mod coverage;
mod device;
mod directive;
mod document;
mod dosage;
mod fuzz;
mod header;
mod imaging;
mod immunization;
pub mod limits;
mod measure;
mod medication;
mod narrative;
mod note;
mod observation;
mod panel;
mod patient;
mod people;
mod places;
mod plan;
mod procedure;
mod report;
mod section;
mod source;
mod statement;
mod visit;
mod when;
mod xml;

use schema_drafts::{LeftOut, Part, Reading, Refusal};
use schema_types::error_code::ErrorCode;

use crate::document::Document;
use crate::limits::DOCUMENT_BYTES_MAX;
use crate::source::{Source, id_name};
use crate::xml::Element;

#[doc(hidden)]
pub use fuzz::fuzz_entry;

const DOCUMENT: &str = "ClinicalDocument";
/// Pieces of a header, which say nothing without their document.
const HEADERS: [&str; 7] = [
    "author",
    "componentOf",
    "custodian",
    "documentationOf",
    "participant",
    "performer",
    "recordTarget",
];

/// The resources of a document: one part. Costs memory of some ten times its size.
///
/// # Errors
/// When the bytes are no XML that can be read, no clinical document, or do not say of whom they
/// speak.
pub fn read(bytes: &[u8], reading: &Reading<'_>) -> Result<Vec<Part>, Refusal> {
    if bytes.len() > DOCUMENT_BYTES_MAX {
        return Err(Refusal::new(ErrorCode::FileTooLarge, "", "the document is too large"));
    }
    let decoded = charset::decode(bytes)?;
    let root = xml::parse(&decoded.text)?;
    let role = whom(&root)?;
    let source = Source::new(&root, reading);
    let ids = patient::ids(role).into_iter().filter_map(id_name).collect();
    let mut document = Document::new(source, ids);
    patient::read(&mut document, role)?;
    let stated_at = document.source.stated_at(root.child("effectiveTime"));
    document.confidentiality = section::restriction(&root);
    let header = header::read(&mut document, &root);
    if let Some(body) = root.at("component/structuredBody") {
        let sections = section::read_all(&mut document, body);
        // The Composition and the DocumentReference contain the text of every section.
        document.confidentiality = document.confidentiality.max(document.strictest_section);
        header::add_composition(&mut document, &root, (&header, sections));
    }
    header::add_reference(&mut document, (&root, bytes), &header);
    let mut part = document.finish(&root);
    part.stated_at = stated_at;
    if is_test(&root) {
        part.drafts.iter_mut().for_each(label_as_test);
    }
    part.left
        .extend(decoded.fault.map(|fault| LeftOut::new(ErrorCode::FileValue, DOCUMENT, fault)));
    Ok(vec![part])
}

/// Whether a document is marked as test data: by the security label `HTEST`, or by the processing
/// code of HL7 v3, which some senders copy from the message wrapper into the header.
fn is_test(root: &Element) -> bool {
    let has = |name: &'static str, codes: &[&str]| {
        let mut found = root.children(name).filter_map(|element| element.attribute("code"));
        found.any(|code| codes.contains(&code))
    };
    has("confidentialityCode", &["HTEST"]) || has("processingCode", &["T", "D"])
}

fn label_as_test(draft: &mut schema_drafts::Draft) {
    let system = "http://terminology.hl7.org/CodeSystem/v3-ActReason";
    let mut resource = std::mem::take(&mut draft.resource).into_exposed();
    resource["meta"]["tag"] = serde_json::json!([{ "system": system, "code": "HTEST" }]);
    draft.resource = resource.into();
}

/// The role of the patient in a document.
fn whom(root: &Element) -> Result<&Element, Refusal> {
    let refuse = |code, reason: &str| Err(Refusal::new(code, root.name.as_ref(), reason));
    if *root.name != *DOCUMENT {
        let is_statement = statement::is_part(&root.name);
        return match () {
            () if is_statement => {
                refuse(ErrorCode::FilePerson, "this is a piece of a document that names no patient")
            }
            () if HEADERS.contains(&&*root.name) => {
                refuse(ErrorCode::FileMissing, "this is a piece of a header without its document")
            }
            () => Err(Refusal::new(ErrorCode::FileKind, "", "this is no clinical document")),
        };
    }
    let mut patients = root.children("recordTarget").filter_map(|one| one.child("patientRole"));
    match (patients.next(), patients.next()) {
        (Some(patient), None) => Ok(patient),
        (Some(_), Some(_)) => {
            refuse(ErrorCode::FilePerson, "the document is about several patients")
        }
        (None, _) => refuse(ErrorCode::FilePerson, "the document names no patient"),
    }
}
