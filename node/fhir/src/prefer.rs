//! Parses the `Prefer` header (RFC 7240, FHIR R4 section 3.1.0.1.8). Unknown preferences are
//! ignored. See <https://www.rfc-editor.org/rfc/rfc7240>.

use axum::http::HeaderMap;
use node_repository::exchange::Prefer;

/// The preferences of a request.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Preferences {
    /// The requested response content for a write.
    pub(crate) returns: Option<Prefer>,
    /// Whether unknown parameters are ignored instead of rejected.
    pub(crate) is_lenient: bool,
    /// Whether the client prefers an asynchronous response.
    pub(crate) is_async: bool,
}

impl Preferences {
    /// Parses the preferences from the headers of a request.
    pub(crate) fn of(headers: &HeaderMap) -> Self {
        header(headers).map(|text| Self::read(&text)).unwrap_or_default()
    }

    /// Parses the preferences from a header value.
    pub(crate) fn read(text: &str) -> Self {
        let mut preferences = Self::default();
        for part in text.split([',', ';']) {
            let (name, value) = part.split_once('=').unwrap_or((part, ""));
            let (name, value) = (name.trim().to_ascii_lowercase(), value.trim().trim_matches('"'));
            match (name.as_str(), value) {
                ("return", "minimal") => preferences.returns = Some(Prefer::Minimal),
                ("return", "representation") => preferences.returns = Some(Prefer::Representation),
                ("return", "OperationOutcome") => preferences.returns = Some(Prefer::Outcome),
                ("handling", "lenient") => preferences.is_lenient = true,
                ("respond-async", _) => preferences.is_async = true,
                _ => {}
            }
        }
        preferences
    }
}

/// Joins all `Prefer` headers into one value.
pub(crate) fn header(headers: &HeaderMap) -> Option<String> {
    let texts = headers.get_all("prefer").iter().filter_map(|value| value.to_str().ok());
    let texts: Vec<&str> = texts.collect();
    (!texts.is_empty()).then(|| texts.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn preferences_are_parsed_leniently() {
        let all = Preferences::read("respond-async; wait=5, Return=\"minimal\", handling=lenient");
        let expected =
            Preferences { returns: Some(Prefer::Minimal), is_lenient: true, is_async: true };
        assert_eq!(all, expected);
        assert_eq!(Preferences::read("return=all, handling=strict"), Preferences::default());
    }
}
