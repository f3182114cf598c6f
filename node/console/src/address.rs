//! Console URLs: percent-encoding, query parameters and protection against open redirects.

use axum::extract::Query;
use axum::http::Uri;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// Decodes the parameters of a query string or form body.
pub(crate) fn pairs(text: &str) -> Vec<(String, String)> {
    let uri = Uri::builder().path_and_query(format!("/?{text}")).build();
    let pairs = uri.ok().and_then(|uri| Query::<Vec<(String, String)>>::try_from_uri(&uri).ok());
    pairs.map(|Query(pairs)| pairs).unwrap_or_default()
}

/// The characters to percent-encode: all but the unreserved characters of RFC 3986.
const ENCODE_SET: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Percent-encodes text for a path or query string.
pub(crate) fn url_encode(text: &str) -> String {
    utf8_percent_encode(text, ENCODE_SET).to_string()
}

/// Percent-decodes text from a URL or cookie.
pub(crate) fn url_decode(text: &str) -> String {
    let pairs = pairs(&format!("x={}", text.replace('+', "%2B").replace('&', "%26")));
    pairs.into_iter().next().map_or_else(String::new, |(_, value)| value)
}

/// Builds the URL of a page with its query parameters.
pub(crate) fn address(path: &str, pairs: &[(String, String)]) -> String {
    let mut text = format!("/console/{path}");
    for (place, (name, value)) in pairs.iter().enumerate() {
        let mark = if place == 0 { '?' } else { '&' };
        text.push_str(&format!("{mark}{}={}", url_encode(name), url_encode(value)));
    }
    text
}

/// Returns `wanted` if it is a console URL, and the home page otherwise. This prevents open
/// redirects.
pub(crate) fn safe_redirect_target(wanted: &str) -> String {
    let is_plain = wanted.bytes().all(|byte| (0x21..0x7f).contains(&byte) && byte != b'\\');
    let is_ours = wanted.starts_with("/console/") && !wanted.contains("//") && is_plain;
    if is_ours { wanted.to_owned() } else { "/console/".to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redirects_stay_within_the_console() {
        for wanted in ["//evil.example", "https://evil.example/", "/console//evil", "/fhir", ""] {
            assert_eq!(safe_redirect_target(wanted), "/console/", "{wanted}");
        }
        assert_eq!(safe_redirect_target("/console/wards?ward=MED1"), "/console/wards?ward=MED1");
    }

    #[test]
    fn url_encoding_round_trips() {
        for name in ["N000012", "a/b", "a+b&c=d", "ÄÖ ü", "100%"] {
            assert_eq!(url_decode(&url_encode(name)), name);
        }
    }
}
