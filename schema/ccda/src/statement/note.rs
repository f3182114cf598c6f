//! Converts notes and images that are embedded in a document.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use schema_conversion::coding;
use serde_json::{Value, json};

use crate::document::Document;
use crate::narrative;
use crate::source::{code, prune_empty};
use crate::statement::{Statement, inner};
use crate::xml::Element;

/// Adds a note.
pub(crate) fn read<'a>(document: &mut Document<'a>, statement: Statement<'a>) -> Vec<Value> {
    let element = statement.element;
    let authors: Vec<&'a Element> = element.children("author").collect();
    let mut writers = Vec::new();
    for author in &authors {
        writers.push(document.party(author).any_actor());
    }
    writers.retain(|writer| !writer.is_null());
    let source = &document.source;
    let Some(text) = element.child("text") else {
        source.fault(element, "the note has no text");
        return inner(document, statement);
    };
    let attachment = note_attachment(document, text);
    if attachment.is_null() {
        source.fault(text, "the note is empty");
        return inner(document, statement);
    }
    // Prefer the translations, because the primary code only identifies the entry as a note.
    let kind = element.child("code");
    let exact: Vec<Value> =
        kind.into_iter().flat_map(|kind| kind.children("translation")).map(code).collect();
    let exact: Vec<Value> = exact.into_iter().filter(|code| !code.is_null()).collect();
    let kind =
        if exact.is_empty() { source.concept_or_absent(kind) } else { json!({ "coding": exact }) };
    let date = authors.iter().find_map(|author| source.instant(author.child("time")));
    let system = "http://hl7.org/fhir/us/core/CodeSystem/us-core-documentreference-category";
    let resource = json!({
        "resourceType": "DocumentReference",
        "identifier": source.identifiers(element),
        "status": "current",
        "type": kind,
        "category": [{ "coding": [coding(system, "clinical-note", "Clinical Note")] }],
        "subject": document.person,
        "date": date,
        "author": writers,
        "content": [{ "attachment": attachment }],
        "context": { "period": source.period(element.child("effectiveTime")) },
    });
    let mut built = vec![document.add(element, resource)];
    built.extend(inner(document, statement));
    built
}

/// Returns the content of a note: an embedded file, or the referenced part of the narrative.
fn note_attachment(document: &Document<'_>, text: &Element) -> Value {
    let source = &document.source;
    if text.attribute("representation") == Some("B64") || !text.words().is_empty() {
        return source.attachment(text);
    }
    let Some(narrated) = source.anchor(text) else { return Value::Null };
    if !narrative::has_markup(narrated) {
        let words = narrated.words();
        let words = (!words.is_empty()).then(|| STANDARD.encode(words));
        return words
            .map(|words| json!({ "contentType": "text/plain", "data": words }))
            .unwrap_or_default();
    }
    let html = narrative::div(narrated).map(|html| STANDARD.encode(html));
    html.map(|html| json!({ "contentType": "application/xhtml+xml", "data": html }))
        .unwrap_or_default()
}

/// Adds an image as a `Media` resource.
pub(crate) fn add_image<'a>(document: &mut Document<'a>, statement: Statement<'a>) -> Vec<Value> {
    let element = statement.element;
    let source = &document.source;
    let file = element.child("value").map(|value| source.attachment(value)).unwrap_or_default();
    if file.is_null() {
        source.fault(element, "the media entry contains no image");
        return Vec::new();
    }
    let resource = prune_empty(json!({
        "resourceType": "Media",
        "identifier": source.identifiers(element),
        "status": "completed",
        "subject": document.person,
        "content": file,
    }));
    vec![document.add(element, resource)]
}
