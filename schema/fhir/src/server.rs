//! Base URL handling: detects references to this server and derives local ids for resources on
//! other servers. Nothing is fetched.

use schema_types::ids::MessageDigest;
use serde_json::Value;

use crate::reference::Reference;
use crate::resource::Resource;

/// Prefix of the local ids derived for resources on other servers.
const EXTERNAL_ID_PREFIX: &str = "elsewhere-";
/// Number of hexadecimal digits in a derived id. 192 bits make collisions negligible.
const DIGITS: usize = 48;
/// Loopback host names.
const LOOPBACK: [&str; 3] = ["localhost", "127.0.0.1", "[::1]"];

/// Returns whether two base URLs identify the same server. The scheme, the case of the host and a
/// default port are ignored. The path is significant.
#[must_use]
pub fn is_same_server(one: &str, other: &str) -> bool {
    canonical(one) == canonical(other)
}

/// Returns the local id for resource `id` of the server at `base`. The result is deterministic and
/// does not collide with the ids of local resources or of any other server's resources.
#[must_use]
pub fn local_id_for_external(base: &str, id: &str) -> String {
    let digest = MessageDigest::of(format!("{}\n{id}", canonical(base)).as_bytes()).to_hex();
    format!("{EXTERNAL_ID_PREFIX}{}", &digest[..DIGITS])
}

/// Normalises a base URL to host, port and path.
fn canonical(base: &str) -> String {
    let (scheme, rest) = base.split_once("://").unwrap_or(("", base));
    let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
    let authority = authority.to_ascii_lowercase();
    let default_port = if scheme.eq_ignore_ascii_case("https") { ":443" } else { ":80" };
    let authority = authority.strip_suffix(default_port).unwrap_or(&authority);
    let (host, port) = match authority.rsplit_once(':') {
        Some((host, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => (host, port),
        Some(_) | None => (authority, ""),
    };
    let host = if LOOPBACK.contains(&host) { LOOPBACK[0] } else { host };
    format!("{host}:{port}/{}", path.trim_matches('/'))
}

impl Reference {
    /// Converts an absolute reference to a local one if it points to the server at `base`.
    #[must_use]
    pub fn relative_to_server(self, base: &str) -> Self {
        if let Self::Absolute { base: stated, resource_type, id } = &self
            && is_same_server(stated, base)
        {
            return Self::Local { resource_type, id: id.clone() };
        }
        self
    }

    /// Converts an absolute reference to the local id under which its target is stored. That id is
    /// derived from both the base URL and the remote id.
    #[must_use]
    pub fn into_local_reference(self) -> Self {
        if let Self::Absolute { base, resource_type, id } = &self {
            return Self::Local { resource_type, id: local_id_for_external(base, id) };
        }
        self
    }
}

impl Resource {
    /// Makes absolute references to the server at `base` relative, so that they remain valid if the
    /// server's URL changes.
    pub fn localise_references(&mut self, base: &str) {
        if has_url(self.value()) {
            self.change(|map| {
                map.values_mut().for_each(|value| make_references_relative(value, base))
            });
        }
    }
}

fn has_url(value: &Value) -> bool {
    match value {
        Value::Object(map) => map.iter().any(|(name, value)| match value.as_str() {
            Some(text) => name == "reference" && text.contains("://"),
            None => has_url(value),
        }),
        Value::Array(items) => items.iter().any(has_url),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => false,
    }
}

fn make_references_relative(value: &mut Value, base: &str) {
    if let Some(map) = value.as_object_mut() {
        for (name, value) in map.iter_mut() {
            if let (Value::String(text), "reference") = (&mut *value, name.as_str()) {
                strip_base_url(text, base);
            } else {
                make_references_relative(value, base);
            }
        }
    } else if let Some(items) = value.as_array_mut() {
        items.iter_mut().for_each(|item| make_references_relative(item, base));
    }
}

fn strip_base_url(text: &mut String, base: &str) {
    if let Reference::Absolute { base: stated, .. } = Reference::from_text(text)
        && is_same_server(&stated, base)
    {
        text.drain(..=stated.len());
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::primitive::is_id;

    #[test]
    fn equivalent_base_urls_are_the_same_server() {
        let same = [
            ("http://a.org/fhir", "https://A.org:443/fhir/"),
            ("http://a.org:80/fhir", "http://a.org/fhir"),
            ("http://localhost:8080/fhir", "http://127.0.0.1:8080/fhir"),
            ("http://[::1]:8080/fhir", "http://localhost:8080/fhir"),
        ];
        for (one, other) in same {
            assert!(is_same_server(one, other), "{one} {other}");
        }
        let different = [
            ("http://a.org/fhir", "http://b.org/fhir"),
            ("http://a.org/fhir", "http://a.org/FHIR"),
            ("http://a.org:8080/fhir", "http://a.org/fhir"),
            ("http://a.org/one/fhir", "http://a.org/two/fhir"),
            ("http://localhost:8080/fhir", "http://localhost:8081/fhir"),
        ];
        for (one, other) in different {
            assert!(!is_same_server(one, other), "{one} {other}");
        }
    }

    #[test]
    fn same_id_on_two_servers_gets_distinct_local_ids() {
        let name =
            |text: &str| Reference::from_text(text).into_local_reference().id().unwrap().to_owned();
        let one = name("http://a/fhir/Patient/17");
        assert!(is_id(&one), "{one}");
        assert_eq!(
            one,
            name("https://a/fhir/Patient/17/_history/3"),
            "the version does not affect the id"
        );
        for other in ["http://b/fhir/Patient/17", "http://a/fhir/Patient/18", "Patient/17"] {
            assert_ne!(one, name(other), "{other}");
        }
        let own = Reference::from_text("http://us:1/fhir/Patient/17");
        assert_eq!(
            own.relative_to_server("http://us:1/fhir").into_local_reference().id(),
            Some("17")
        );
    }

    #[test]
    fn only_references_to_this_server_become_relative() {
        let mut resource = Resource::from_value(json!({
            "resourceType": "Observation",
            "subject": { "reference": "http://us/fhir/Patient/1/_history/2" },
            "performer": [{ "reference": "http://them/fhir/Practitioner/1" }],
            "note": [{ "text": "http://us/fhir/Patient/1" }],
        }))
        .unwrap();
        resource.localise_references("https://us/fhir");
        let value = resource.value();
        assert_eq!(value["subject"]["reference"], "Patient/1/_history/2");
        assert_eq!(value["performer"][0]["reference"], "http://them/fhir/Practitioner/1");
        assert_eq!(value["note"][0]["text"], "http://us/fhir/Patient/1");
    }
}
