//! Converts the sections of a document: entries to resources, and narrative to XHTML.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::document::{Document, target};
use crate::narrative;
use crate::source::{prune_empty, term};
use crate::statement::{self, Statement};
use crate::xml::Element;

/// The confidentiality codes that are stricter than normal.
const RESTRICTED: [&str; 2] = ["R", "V"];

/// Returns the confidentiality code of an element if it is stricter than normal.
pub(crate) fn restriction(element: &Element) -> Option<&str> {
    let code = element.child("confidentialityCode")?.attribute("code")?;
    RESTRICTED.contains(&code).then_some(code)
}

/// Converts the sections inside a body or a section.
pub(crate) fn read_all<'a>(document: &mut Document<'a>, body: &'a Element) -> Vec<Value> {
    let sections = body.children("component").filter_map(|component| component.child("section"));
    let mut read = Vec::new();
    for section in sections {
        read.push(read_one(document, section));
    }
    read.retain(|section| !section.is_null());
    read
}

fn read_one<'a>(document: &mut Document<'a>, section: &'a Element) -> Value {
    let outside = document.confidentiality;
    document.confidentiality = restriction(section).or(outside);
    document.strictest_section = document.strictest_section.max(restriction(section));
    let mut entries = Vec::new();
    for element in section.children("entry").flat_map(statement::child_statements) {
        let statement = Statement { element, parent: None, section: section.code(), depth: 0 };
        entries.extend(statement::read(document, statement));
    }
    let mut seen = BTreeSet::new();
    entries.retain(|entry| seen.insert(target(entry).to_owned()));
    let entries = document.with_trigger_flags(entries);
    let inner = read_all(document, section);
    document.confidentiality = outside;
    let text = section.child("text").and_then(narrative::div);
    if text.is_none() && entries.is_empty() && inner.is_empty() {
        return Value::Null;
    }
    let source = &document.source;
    let title = source.words(section.child("title"));
    let reason = section.attribute("nullFlavor").filter(|_| entries.is_empty());
    let reason = reason.map(|flavor| match flavor {
        "MSK" => term("list-empty-reason", "withheld", "Information Withheld"),
        "NASK" => term("list-empty-reason", "notasked", "Not Asked"),
        _ => term("list-empty-reason", "unavailable", "Unavailable"),
    });
    prune_empty(json!({
        "title": title,
        "code": source.concept(section.child("code")),
        "text": text.map(|div| json!({ "status": "additional", "div": div })),
        "entry": entries,
        "emptyReason": reason,
        "section": inner,
    }))
}
