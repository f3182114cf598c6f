//! Renders a quarantined message as text, with the error highlighted. Until the user asks to see
//! it, patient data is replaced by a fixed-length placeholder, because even the length of a name
//! reveals information.

use std::collections::BTreeMap;

use maud::{Markup, html};
use serde_json::Value;

use crate::parts::truncation_note;

/// The maximum number of message lines shown.
const LINES_MAX: usize = 500;
/// The HL7 v2 segments that identify a person, each with the fields that are safe to show.
const IDENTIFYING_SEGMENTS: [(&str, &[usize]); 8] = [
    ("PID", &[1]),
    ("PD1", &[]),
    ("NK1", &[1]),
    ("MRG", &[]),
    ("IN1", &[1]),
    ("IN2", &[]),
    ("GT1", &[1]),
    ("ACC", &[]),
];
/// The FHIR elements that identify a person.
const IDENTIFYING_ELEMENTS: [&str; 11] = [
    "identifier",
    "name",
    "telecom",
    "address",
    "birthDate",
    "contact",
    "photo",
    "display",
    "div",
    "deceasedDateTime",
    "subject",
];

/// Renders the placeholder for hidden patient data.
fn hidden() -> Markup {
    html! { span.hide title="Patient data, hidden" { "xxxxxxxx" } }
}

/// A raw message and the location of its error.
pub(crate) struct RawMessage<'a> {
    pub(crate) text: &'a str,
    pub(crate) location: &'a str,
    /// Whether patient data is shown.
    pub(crate) is_open: bool,
}

/// A parsed location such as `OBX[3]-5.1`.
struct FaultLocation<'a> {
    segment: &'a str,
    number: usize,
    field: usize,
}

impl<'a> FaultLocation<'a> {
    fn of(location: &'a str) -> Option<Self> {
        let (segment, field) = location.split_once('-').unwrap_or((location, "0"));
        let field = field.split('.').next()?.parse().ok()?;
        let (segment, number) = match segment.split_once('[') {
            Some((name, number)) => (name, number.trim_end_matches(']').parse().ok()?),
            None => (segment, 1),
        };
        Some(Self { segment, number, field })
    }
}

impl RawMessage<'_> {
    pub(crate) fn is_json(&self) -> bool {
        self.text.trim_start().starts_with(['{', '['])
    }

    /// Whether the error is in a field that identifies a person.
    pub(crate) fn is_error_identifying(&self) -> bool {
        if self.is_json() {
            let mut names = self.location.split(['.', '[']);
            return names.any(|name| IDENTIFYING_ELEMENTS.contains(&name));
        }
        FaultLocation::of(self.location)
            .is_some_and(|marked| is_hidden(marked.segment, marked.field))
    }

    /// Describes the error location, for example `Line 5, field OBX-5`.
    pub(crate) fn describe_location(&self) -> Option<String> {
        if self.is_json() {
            return Some(self.location.to_owned()).filter(|place| !place.is_empty());
        }
        let marked = FaultLocation::of(self.location)?;
        let mut number = 0;
        let line = self.lines().position(|line| {
            number += usize::from(line.starts_with(marked.segment));
            number == marked.number
        })?;
        let line = format!("Line {}", line + 1);
        Some(match marked.field {
            0 => format!("{line}, {}", marked.segment),
            field => format!("{line}, field {}-{field}", marked.segment),
        })
    }

    fn lines(&self) -> impl Iterator<Item = &str> {
        self.text.split(['\r', '\n']).filter(|line| !line.trim().is_empty())
    }

    pub(crate) fn render_message(&self) -> Markup {
        if !self.is_json() {
            return html! { (self.segments()) (truncation_note(LINES_MAX, self.lines().count())) };
        }
        let Ok(value) = schema_budget::json::parse(self.text.as_bytes()) else {
            return html! {
                @if self.is_open {
                    ol.raw { @for line in self.lines().take(LINES_MAX) { li { (line) } } }
                    (truncation_note(LINES_MAX, self.lines().count()))
                } @else {
                    div."pad soft" {
                        "The message is not valid JSON, so it cannot be shown with patient data \
                         hidden."
                    }
                }
            };
        };
        let mut lines = Lines { raw: self, rendered: Vec::new() };
        let root = value.get("resourceType").and_then(Value::as_str).unwrap_or_default();
        lines.add(&value, root, "", "", 0);
        let is_cut = lines.rendered.len() >= LINES_MAX;
        html! {
            ol."raw json" { @for line in lines.rendered { (line) } }
            @if is_cut { footer { "Showing the first " (LINES_MAX) " lines." } }
        }
    }

    fn segments(&self) -> Markup {
        let separator = self.text.chars().nth(3).filter(|one| !one.is_alphanumeric());
        let separator = separator.unwrap_or('|');
        let marked = FaultLocation::of(self.location);
        let mut counts = BTreeMap::<String, usize>::new();
        let mut is_marked = |name: &str| {
            let count = counts.entry(name.to_owned()).or_insert(0);
            *count += 1;
            marked.as_ref().filter(|one| one.segment == name && one.number == *count)
        };
        html! {
            ol.raw {
                @for line in self.lines().take(LINES_MAX) {
                    @let name: String = line.chars().take(3).collect();
                    @let marked = is_marked(&name);
                    li.bad[marked.is_some()] {
                        @for (place, field) in line.split(separator).enumerate() {
                            // MSH-1 is the separator itself.
                            @let number = if name == "MSH" { place + 1 } else { place };
                            @if place == 0 { b { (field) } } @else {
                                (separator)
                                @let field = self.field(&name, number, field);
                                @if marked.is_some_and(|one| one.field == number) {
                                    mark { (field) }
                                } @else { (field) }
                            }
                        }
                    }
                }
            }
        }
    }

    fn field(&self, segment: &str, number: usize, field: &str) -> Markup {
        let is_hidden = is_hidden(segment, number) && !self.is_open && !field.is_empty();
        html! { @if is_hidden { (hidden()) } @else { (field) } }
    }
}

fn is_hidden(segment: &str, number: usize) -> bool {
    let of_persons = IDENTIFYING_SEGMENTS.iter().find(|(name, _)| *name == segment);
    // The content of site-defined Z segments is unknown, so they are hidden.
    of_persons.map_or(segment.starts_with('Z'), |(_, open)| !open.contains(&number))
}

/// Renders JSON line by line.
struct Lines<'a> {
    raw: &'a RawMessage<'a>,
    rendered: Vec<Markup>,
}

impl Lines<'_> {
    /// Adds a value, preceded by its name and followed by `end` (a comma or nothing).
    fn add(&mut self, value: &Value, path: &str, name: &str, end: &str, depth: usize) {
        if self.rendered.len() >= LINES_MAX {
            return;
        }
        let begin = html! {
            ("\u{a0}\u{a0}".repeat(depth))
            @if !name.is_empty() { b { (name) } ": " }
        };
        let is_bad = path == self.raw.location;
        let is_person = IDENTIFYING_ELEMENTS.contains(&name) && !self.raw.is_open;
        let one = |content: Markup| html! { li.bad[is_bad] { (begin) (content) } };
        if is_person {
            self.rendered.push(one(html! { (hidden()) (end) }));
            return;
        }
        // A missing element is marked where it should appear.
        let missing = self.raw.location.rsplit_once('.').filter(|(owner, _)| *owner == path);
        let missing = missing.filter(|(_, name)| {
            value.is_object() && value.get(name.split('[').next().unwrap_or_default()).is_none()
        });
        let Some((signs, members)) = members(value, path) else {
            let text = value.to_string();
            let text = html! { @if is_bad { mark { (text) } } @else { (text) } (end) };
            self.rendered.push(one(text));
            return;
        };
        self.rendered.push(one(html! { (signs[0]) }));
        if let Some((_, name)) = missing {
            let indent = "\u{a0}\u{a0}".repeat(depth + 1);
            self.rendered.push(html! { li.bad { (indent) mark { (name) " is missing" } } });
        }
        let last = members.len() - 1;
        for (at, (name, path, value)) in members.iter().enumerate() {
            let end = if at == last { "" } else { "," };
            self.add(value, path, name, end, depth + 1);
        }
        self.rendered.push(html! { li { ("\u{a0}\u{a0}".repeat(depth)) (signs[1]) (end) } });
    }
}

/// A child value with its name and path.
type JsonMember<'a> = (String, String, &'a Value);

/// Returns the brackets and children of an object or array, or `None` if the value has no children.
fn members<'a>(value: &'a Value, path: &str) -> Option<([&'static str; 2], Vec<JsonMember<'a>>)> {
    if let Some(members) = value.as_object().filter(|members| !members.is_empty()) {
        let named =
            |(name, value): (&String, &'a Value)| (name.clone(), format!("{path}.{name}"), value);
        return Some((["{", "}"], members.iter().map(named).collect()));
    }
    let items = value.as_array().filter(|items| !items.is_empty())?;
    let placed = |(at, value): (usize, &'a Value)| (String::new(), format!("{path}[{at}]"), value);
    Some((["[", "]"], items.iter().enumerate().map(placed).collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    const RAW: &str = "MSH|^~\\&|LAB|N|M|H|2026||ORU^R01|7|P|2.5.1\rPID|1||4711^^^N^MR||Brook^Ada\r\
        OBX|1|NM|a||1\rOBX|2|NM|b||4,9\rZPD|Brook";

    fn raw<'a>(text: &'a str, location: &'a str) -> RawMessage<'a> {
        RawMessage { text, location, is_open: false }
    }

    #[test]
    fn the_error_is_marked_and_patient_data_is_hidden() {
        let message = raw(RAW, "OBX[2]-5");
        let rendered = message.render_message().into_string();
        assert!(rendered.contains("<mark>4,9</mark>"), "{rendered}");
        assert!(!rendered.contains("4711") && !rendered.contains("Brook"), "{rendered}");
        assert_eq!(message.describe_location().as_deref(), Some("Line 4, field OBX-5"));
        let open = RawMessage { is_open: true, ..raw(RAW, "") };
        assert!(open.render_message().into_string().contains("Brook^Ada"));
        assert!(raw(RAW, "MSH-12").render_message().into_string().contains("<mark>2.5.1</mark>"));
        assert!(
            raw(RAW, "PID-7").is_error_identifying() && !raw(RAW, "OBX-5").is_error_identifying()
        );
    }

    #[test]
    fn invalid_and_missing_fhir_elements_are_marked() {
        let text = r#"{"resourceType":"Patient","name":[{"family":"Brook"}],"gender":"F"}"#;
        let rendered = raw(text, "Patient.gender").render_message().into_string();
        assert!(
            rendered.contains("<mark>&quot;F&quot;</mark>") && !rendered.contains("Brook"),
            "{rendered}"
        );
        let text = r#"{"resourceType":"Bundle","entry":[{"resource":{"status":"final"}}]}"#;
        let rendered = raw(text, "Bundle.entry[0].resource.code").render_message().into_string();
        assert!(rendered.contains("<mark>code is missing</mark>"), "{rendered}");
        let broken = raw(r#"{"name":"Brook"#, "").render_message().into_string();
        assert!(!broken.contains("Brook"), "{broken}");
    }
}
