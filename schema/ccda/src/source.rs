//! Converts the basic CDA data types (codes, identifiers and text) to FHIR. All parts of the
//! conversion use these helpers.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

use schema_conversion::{ConversionContext, coding, oid_system, strip_empty_json};
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use crate::limits::{FAULTS_MAX, NARRATIVE_COPIED_MAX};
use crate::xml::Element;

/// The URL of the data-absent-reason extension.
const ABSENT: &str = "http://hl7.org/fhir/StructureDefinition/data-absent-reason";
/// The system of identifiers whose value is a URI.
const URI_SYSTEM: &str = "urn:ietf:rfc:3986";
/// The OID of [`URI_SYSTEM`].
const URI_SYSTEM_OID: &str = "2.16.840.1.113883.4.873";

/// Conversion errors, keyed by the element's index in document order and by the message.
pub(crate) type Faults = BTreeMap<(u32, &'static str), ErrorCode>;

/// The source document of a conversion.
pub(crate) struct Source<'a> {
    pub(crate) reading: &'a ConversionContext<'a>,
    /// The narrative elements that entries can reference, by `ID`.
    anchors: BTreeMap<&'a str, &'a Element>,
    /// The faults found so far.
    faults: RefCell<Faults>,
    /// The amount of narrative that has been copied by reference so far.
    repeated: Cell<usize>,
}

impl<'a> Source<'a> {
    pub(crate) fn new(root: &'a Element, reading: &'a ConversionContext<'a>) -> Self {
        let mut anchors = BTreeMap::new();
        gather_anchors(root, &mut anchors);
        Self { reading, anchors, faults: RefCell::default(), repeated: Cell::new(0) }
    }

    /// Records that a value in an element could not be converted.
    pub(crate) fn fault(&self, element: &Element, reason: &'static str) {
        self.note((element.serial, reason), ErrorCode::FileValue);
    }

    /// Records that an element exceeds a limit.
    pub(crate) fn limit_exceeded(&self, element: &Element, reason: &'static str) {
        self.note((element.serial, reason), ErrorCode::FileTooLarge);
    }

    fn note(&self, fault: (u32, &'static str), code: ErrorCode) {
        let mut faults = self.faults.borrow_mut();
        match faults.len() {
            FAULTS_MAX => {
                let reason = "too many faults; further faults are not listed";
                faults.insert((fault.0, reason), ErrorCode::FileTooLarge);
            }
            listed if listed < FAULTS_MAX => {
                faults.insert(fault, code);
            }
            _ => {}
        }
    }

    pub(crate) fn into_faults(self) -> Faults {
        self.faults.into_inner()
    }

    /// Returns the narrative element that an element references.
    pub(crate) fn anchor(&self, element: &Element) -> Option<&'a Element> {
        let reference = element.child("reference")?;
        let value = reference.attribute("value")?;
        let found = self.anchors.get(value.trim_start_matches('#')).copied()?;
        let left = NARRATIVE_COPIED_MAX.saturating_sub(self.repeated.get());
        let Some(size) = size(found, left) else {
            self.limit_exceeded(reference, "the entries repeat too much of the narrative");
            self.repeated.set(NARRATIVE_COPIED_MAX);
            return None;
        };
        self.repeated.set(self.repeated.get() + size);
        Some(found)
    }

    /// Returns the text of an element, falling back to the narrative that it references.
    pub(crate) fn words(&self, element: Option<&Element>) -> Option<String> {
        let element = element?;
        let own = element.words();
        let words = if own.is_empty() { self.anchor(element)?.words() } else { own };
        Some(words).filter(|words| !words.is_empty())
    }

    /// Converts a code and its translations to a `CodeableConcept`. Returns null if it is empty.
    pub(crate) fn concept(&self, element: Option<&Element>) -> Value {
        let Some(element) = element else { return Value::Null };
        let mut codings = Vec::new();
        for one in std::iter::once(element).chain(element.children("translation")) {
            let coding = code(one);
            if !coding.is_null() && !codings.contains(&coding) {
                codings.push(coding);
            }
        }
        let mut text = self.words(element.child("originalText"));
        if codings.is_empty() && text.is_none() {
            text = element.attribute("displayName").map(str::to_owned);
        }
        prune_empty(json!({ "coding": codings, "text": text }))
    }

    /// Converts a required code, using a data-absent-reason extension if it is missing.
    pub(crate) fn concept_or_absent(&self, element: Option<&Element>) -> Value {
        let concept = self.concept(element);
        if concept.is_null() { absent(element) } else { concept }
    }

    /// Returns the identifiers of an element.
    pub(crate) fn identifiers(&self, element: &Element) -> Vec<Value> {
        let mut all: Vec<Value> = Vec::new();
        for id in element.children("id") {
            all.extend(identifier(id).filter(|one| !all.contains(one)));
        }
        all
    }
}

fn gather_anchors<'a>(element: &'a Element, anchors: &mut BTreeMap<&'a str, &'a Element>) {
    if let Some(id) = element.attribute("ID") {
        anchors.entry(id).or_insert(element);
    }
    element.elements().for_each(|child| gather_anchors(child, anchors));
}

/// Counts the nodes and text bytes of an element. Returns `None` if the count exceeds `left`.
fn size(element: &Element, left: usize) -> Option<usize> {
    let mut all = 1_usize;
    for node in &element.content {
        all += match node {
            crate::xml::Node::Element(child) => size(child, left.checked_sub(all)?)?,
            crate::xml::Node::Text(text) => text.len(),
        };
    }
    (all <= left).then_some(all)
}

/// Removes null and empty fields from a value. Returns null if nothing remains.
pub(crate) fn prune_empty(value: Value) -> Value {
    let value = strip_empty_json(value);
    let is_empty = value.as_object().is_some_and(serde_json::Map::is_empty);
    if is_empty { Value::Null } else { value }
}

/// Converts a code, without its translations, to a `Coding`. Returns null if there is no code.
pub(crate) fn code(element: &Element) -> Value {
    let Some(code) = element.attribute("code") else { return Value::Null };
    let code = code.split_whitespace().collect::<Vec<_>>().join(" ");
    let system = element.attribute("codeSystem").map(system).unwrap_or_default();
    let display = element.attribute("displayName").unwrap_or_default();
    coding(&system, &code, display)
}

/// Returns the system URI for a root or code system. Returns an empty string if it is not an OID,
/// UUID or URI.
pub(crate) fn system(name: &str) -> String {
    let is_oid =
        name.contains('.') && name.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    let table =
        name.strip_prefix("2.16.840.1.113883.12.").and_then(|table| table.parse::<u16>().ok());
    match (name, table) {
        ("1.0.3166.1", _) => "urn:iso:std:iso:3166".to_owned(),
        // The HL7 v2 tables, except table 0292 (vaccine codes).
        (_, Some(table)) if table != 292 => {
            format!("http://terminology.hl7.org/CodeSystem/v2-{table:04}")
        }
        _ if is_oid => oid_system(name),
        _ if is_uuid(name) => format!("urn:uuid:{}", name.to_ascii_lowercase()),
        _ if name.contains("://") || name.starts_with("urn:") => name.replace(' ', "%20"),
        _ => String::new(),
    }
}

fn is_uuid(text: &str) -> bool {
    let is_form = |(at, byte): (usize, u8)| match at {
        8 | 13 | 18 | 23 => byte == b'-',
        _ => byte.is_ascii_hexdigit(),
    };
    text.len() == 36 && text.bytes().enumerate().all(is_form)
}

/// Returns the root and extension of an `II`, unless it identifies nothing.
pub(crate) fn id_parts(id: &Element) -> Option<(&str, &str)> {
    let root = id.attribute("root").unwrap_or_default();
    let extension = id.attribute("extension").unwrap_or_default();
    if extension.is_empty() {
        // The root of a well-known identifier system, such as social security numbers, is not an
        // identifier by itself.
        let is_number = id.attribute("nullFlavor").is_none() && system(root).starts_with("urn:");
        return is_number.then_some((root, ""));
    }
    Some((root, extension))
}

/// Formats an `II` as the globally unique string `root^extension`, or `root` if it has no
/// extension.
pub(crate) fn id_name(id: &Element) -> Option<String> {
    let (root, extension) = id_parts(id)?;
    let root = root.to_ascii_lowercase();
    Some(if extension.is_empty() { root } else { format!("{root}^{extension}") })
}

/// Converts an `II` to an `Identifier`.
pub(crate) fn identifier(id: &Element) -> Option<Value> {
    let (root, extension) = id_parts(id)?;
    let (system, value) = match (root, extension) {
        (root, "") => (URI_SYSTEM.to_owned(), system(root)),
        (URI_SYSTEM_OID, address) => match address.rsplit_once(['/', ':']) {
            Some((system, value)) if !value.is_empty() => (system.to_owned(), value.to_owned()),
            Some(_) | None => (URI_SYSTEM.to_owned(), address.to_owned()),
        },
        (root, extension) => (system(root), extension.to_owned()),
    };
    let assigner = id.attribute("assigningAuthorityName").map(|name| json!({ "display": name }));
    Some(prune_empty(json!({ "system": system, "value": value, "assigner": assigner })))
}

/// Builds an element that contains only a data-absent-reason extension.
pub(crate) fn absent(element: Option<&Element>) -> Value {
    let flavor = element.and_then(|element| element.attribute("nullFlavor"));
    json!({ "extension": [{ "url": ABSENT, "valueCode": absent_reason(flavor) }] })
}

/// Maps a `nullFlavor` to a FHIR data absent reason.
pub(crate) fn absent_reason(flavor: Option<&str>) -> &'static str {
    match flavor.unwrap_or_default() {
        "OTH" | "TRC" => "unsupported",
        "NINF" => "negative-infinity",
        "PINF" => "positive-infinity",
        "MSK" => "masked",
        "NA" => "not-applicable",
        "ASKU" => "asked-unknown",
        "NAV" => "temp-unknown",
        "NASK" => "not-asked",
        _ => "unknown",
    }
}

/// Builds a "none known" concept from the International Patient Summary code system.
pub(crate) fn no_known(code: &str, display: &str) -> Value {
    let system = "http://hl7.org/fhir/uv/ips/CodeSystem/absent-unknown-uv-ips";
    json!({ "coding": [coding(system, code, display)] })
}

/// Returns whether a negated entry has no code or only a generic one, which means that the patient
/// has none at all, as in "no known medications".
pub(crate) fn negates_all(element: &Element, coded_value: &Value) -> bool {
    /// The generic SNOMED CT codes for medication, procedure and vaccine.
    const KINDS: [&str; 3] = ["410942007", "71388002", "787859002"];
    let code = coded_value["coding"][0]["code"].as_str();
    let is_any = coded_value.is_null() || code.is_some_and(|code| KINDS.contains(&code));
    is_any && element.attribute("negationInd") == Some("true")
}

/// Builds a `CodeableConcept` with one coding from an HL7 terminology code system.
pub(crate) fn term(system: &str, code: &str, display: &str) -> Value {
    let system = format!("http://terminology.hl7.org/CodeSystem/{system}");
    json!({ "coding": [coding(&system, code, display)] })
}
