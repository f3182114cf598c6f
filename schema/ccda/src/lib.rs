//! Converts clinical documents (C-CDA R2.1 and R1.1, and plain CDA) and public health reports
//! (eICR, RR) to FHIR resources, following the mappings of [C-CDA on
//! FHIR](https://hl7.org/fhir/us/ccda/).
//!
//! | module | responsibility |
//! |---|---|
//! | `charset`, `xml` | decoding and XML parsing, with limits |
//! | `source` with `when`, `measure`, `contact` | CDA data types |
//! | `document` | the resources generated so far, each with its `DraftName` |
//! | `patient`, `people`, `header` | the patient, the authors and the document itself |
//! | `section`, `narrative`, `statement` | sections, narrative and entry classification |
//! | all others | one kind of entry each |

mod charset;
mod contact;
mod document;
mod element_path;
mod fuzz;
mod header;
pub mod limits;
mod measure;
mod narrative;
mod patient;
mod people;
mod section;
mod source;
mod statement;
mod when;
mod xml;

use schema_conversion::{ConversionContext, Part, Refusal, SkippedItem};
use schema_types::error_code::ErrorCode;

use crate::document::Document;
use crate::limits::DOCUMENT_BYTES_MAX;
use crate::source::{Source, id_name};
use crate::xml::Element;

#[doc(hidden)]
pub use fuzz::fuzz_entry;

const DOCUMENT: &str = "ClinicalDocument";
/// CDA header elements. Input with one of these as its root is rejected as a fragment.
const HEADERS: [&str; 7] = [
    "author",
    "componentOf",
    "custodian",
    "documentationOf",
    "participant",
    "performer",
    "recordTarget",
];

/// Converts a document to resources, returned as a single `Part` (one transaction). Uses about ten
/// times the document's size in memory.
///
/// # Errors
/// Fails if the input is not well-formed XML, is not a clinical document, or does not identify a
/// patient.
pub fn read(bytes: &[u8], reading: &ConversionContext<'_>) -> Result<Vec<Part>, Refusal> {
    if bytes.len() > DOCUMENT_BYTES_MAX {
        return Err(Refusal::new(ErrorCode::FileTooLarge, "", "the document is too large"));
    }
    let decoded = charset::decode(bytes)?;
    let root = xml::parse(&decoded.text)?;
    let role = find_patient_role(&root)?;
    let source = Source::new(&root, reading);
    let ids = patient::ids(role).into_iter().filter_map(id_name).collect();
    let mut document = Document::new(source, ids);
    patient::read(&mut document, role)?;
    let stated_at = document.source.stated_at(root.child("effectiveTime"));
    document.confidentiality = section::restriction(&root);
    let header = header::read(&mut document, &root);
    if let Some(body) = root.at("component/structuredBody") {
        let sections = section::read_all(&mut document, body);
        // The Composition and the DocumentReference contain the text of every section, so they get
        // the strictest confidentiality of any section.
        document.confidentiality = document.confidentiality.max(document.strictest_section);
        header::add_composition(&mut document, &root, &header, sections);
    }
    header::add_reference(&mut document, &root, bytes, &header);
    let mut part = document.finish(&root);
    part.stated_at = stated_at;
    if is_test(&root) {
        part.drafts.iter_mut().for_each(label_as_test);
    }
    part.left
        .extend(decoded.fault.map(|fault| SkippedItem::new(ErrorCode::FileValue, DOCUMENT, fault)));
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

fn label_as_test(draft: &mut schema_conversion::Draft) {
    let system = "http://terminology.hl7.org/CodeSystem/v3-ActReason";
    let mut resource = std::mem::take(&mut draft.resource).into_exposed();
    resource["meta"]["tag"] = serde_json::json!([{ "system": system, "code": "HTEST" }]);
    draft.resource = resource.into();
}

/// Returns the `patientRole` element of a document.
fn find_patient_role(root: &Element) -> Result<&Element, Refusal> {
    let refuse = |code, reason: &str| Err(Refusal::new(code, root.name.as_ref(), reason));
    if *root.name != *DOCUMENT {
        let is_statement = statement::is_part(&root.name);
        return match () {
            () if is_statement => refuse(
                ErrorCode::FilePerson,
                "the input is a document fragment that identifies no patient",
            ),
            () if HEADERS.contains(&&*root.name) => refuse(
                ErrorCode::FileMissing,
                "the input is a header fragment, not a complete document",
            ),
            () => {
                Err(Refusal::new(ErrorCode::FileKind, "", "the input is not a clinical document"))
            }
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
