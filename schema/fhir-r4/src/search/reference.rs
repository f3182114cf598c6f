//! Parses references for indexing and determines their target types.

use serde_json::Value;

use super::expression::{ElementRef, items};
use super::value::{ReferenceValue, Token};
use crate::definitions::{TypeKind, type_definition};

/// Maximum length of a resource id, in bytes.
const ID_BYTES_MAX: usize = 64;

impl ReferenceValue {
    /// Parses `Patient/1`, `http://elsewhere/Patient/1/_history/2`, `urn:uuid:...`, `#contained`,
    /// or a versioned canonical URL such as `http://...|1.0`.
    #[must_use]
    pub fn read(text: &str) -> Self {
        let (address, version) =
            match text.split_once('|').or_else(|| text.split_once("/_history/")) {
                Some((address, version)) => (address, version),
                None => (text, ""),
            };
        let mut read = Self { version: version.to_owned(), ..Self::default() };
        if is_id(address) {
            address.clone_into(&mut read.id);
            return read;
        }
        if let Some((base, resource_type, id)) = split_resource_url(address) {
            (read.resource_type, read.id) = (resource_type.to_owned(), id.to_owned());
            if base.is_empty() {
                return read;
            }
        }
        address.clone_into(&mut read.url);
        read
    }

    /// Makes the reference relative if it points to the server at `base`.
    #[must_use]
    pub fn relative_to_server(mut self, base: &str) -> Self {
        let own = self.url.strip_prefix(base.trim_end_matches('/'));
        let local = own.and_then(|path| path.strip_prefix('/')).and_then(split_resource_url);
        if local.is_some_and(|(rest, ..)| rest.is_empty()) {
            self.url.clear();
        }
        self
    }
}

/// Splits `http://base/Patient/1` into base URL, type and id.
fn split_resource_url(address: &str) -> Option<(&str, &'static str, &str)> {
    let (head, id) = address.rsplit_once('/')?;
    let (base, name) = head.rsplit_once('/').unwrap_or(("", head));
    let resource_type = resource_type(name)?;
    let is_complete = base.is_empty() || base.contains("://");
    (is_complete && is_id(id)).then_some((base, resource_type, id))
}

/// Returns `name` as a static string if it is a resource type.
pub(super) fn resource_type(name: &str) -> Option<&'static str> {
    let definition = type_definition(name)?;
    (definition.kind == TypeKind::Resource).then_some(definition.name)
}

/// Returns whether the text is a valid resource id.
pub(super) fn is_id(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'.';
    (1..=ID_BYTES_MAX).contains(&text.len()) && text.bytes().all(is_allowed)
}

/// Returns the target of a Reference, a canonical URL or a nested resource.
pub(super) fn extract_reference(place: ElementRef<'_>) -> Option<ReferenceValue> {
    let text = |name: &str| place.value.get(name).and_then(Value::as_str);
    match place.of {
        "canonical" | "uri" | "url" | "oid" | "uuid" => {
            place.value.as_str().map(ReferenceValue::read)
        }
        "Reference" => {
            let identifier = place.value.get("identifier").map(super::token::identifier);
            let mut read = match text("reference") {
                Some(reference) => ReferenceValue::read(reference),
                None => ReferenceValue::default(),
            };
            if read.resource_type.is_empty() {
                declared_target_type(place).unwrap_or_default().clone_into(&mut read.resource_type);
            }
            read.identifier = identifier.filter(|one| *one != Token::default());
            let is_something = read.identifier.is_some() || text("reference").is_some();
            is_something.then_some(read)
        }
        // A nested resource, such as the `MessageHeader` of a Bundle, is its own target.
        _ => Some(ReferenceValue {
            resource_type: text("resourceType")?.to_owned(),
            id: text("id").unwrap_or_default().to_owned(),
            ..ReferenceValue::default()
        }),
    }
}

/// Returns the target type of a `Reference` whose URL does not include one, from its `type` or from
/// the contained resource.
fn declared_target_type<'a>(place: ElementRef<'a>) -> Option<&'a str> {
    let text = |value: &'a Value, name: &str| value.get(name).and_then(Value::as_str);
    let contained =
        text(place.value, "reference").and_then(|reference| reference.strip_prefix('#'));
    let Some(id) = contained else { return text(place.value, "type") };
    if id.is_empty() {
        return text(place.resource, "resourceType");
    }
    let mut all = place.resource.get("contained").map(items).into_iter().flatten();
    all.find(|one| text(one, "id") == Some(id)).and_then(|one| text(one, "resourceType"))
}

/// Returns whether a reference is known to target the given type. A `urn:uuid:...` or an identifier
/// alone does not reveal the type.
pub(super) fn refers_to(place: ElementRef<'_>, name: &str) -> bool {
    let address = place.value.get("reference").and_then(Value::as_str);
    let by_address = address.and_then(|address| {
        let address = address.split_once("/_history/").map_or(address, |(address, _)| address);
        split_resource_url(address).map(|(_, resource_type, _)| resource_type)
    });
    by_address.or_else(|| declared_target_type(place)).is_some_and(|known| known == name)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn reference_urls_are_parsed_into_their_parts() {
        let cases = [
            ("Patient/1", ("Patient", "1", "", "")),
            ("Patient/1/_history/3", ("Patient", "1", "", "3")),
            ("http://a/fhir/Patient/1", ("Patient", "1", "http://a/fhir/Patient/1", "")),
            ("urn:uuid:0c3", ("", "", "urn:uuid:0c3", "")),
            ("http://a/ValueSet/x|2", ("ValueSet", "x", "http://a/ValueSet/x", "2")),
            ("#p", ("", "", "#p", "")),
            ("Nothing/1", ("", "", "Nothing/1", "")),
        ];
        for (text, (resource_type, id, url, version)) in cases {
            let read = ReferenceValue::read(text);
            let of = (&*read.resource_type, &*read.id, &*read.url, &*read.version);
            assert_eq!(of, (resource_type, id, url, version), "{text}");
        }
        let own =
            ReferenceValue::read("http://a/fhir/Patient/1").relative_to_server("http://a/fhir/");
        assert!(own == ReferenceValue::read("Patient/1"));
        let other =
            ReferenceValue::read("http://a/fhir/x/Patient/1").relative_to_server("http://a/fhir");
        assert_eq!(other.url, "http://a/fhir/x/Patient/1");
    }

    #[test]
    fn the_target_type_is_known_only_when_specified() {
        let resource = json!({ "resourceType": "Observation",
            "contained": [{ "resourceType": "Patient", "id": "p" }] });
        let leads = |reference: Value, name| {
            refers_to(ElementRef { resource: &resource, value: &reference, of: "Reference" }, name)
        };
        assert!(leads(json!({ "reference": "#p" }), "Patient"));
        assert!(!leads(json!({ "reference": "#p" }), "Group"));
        assert!(!leads(json!({ "reference": "Group/1" }), "Patient"));
        assert!(!leads(json!({ "type": "Group", "identifier": { "value": "1" } }), "Patient"));
        assert!(leads(json!({ "type": "Patient", "reference": "urn:uuid:1" }), "Patient"));
        assert!(!leads(json!({ "reference": "urn:uuid:1" }), "Patient"));
    }
}
