//! Content negotiation: parses the `Accept` header, or the `accept` query parameter for clients
//! that cannot set headers (PS3.18 8.3.3.1).

use node_gateway::error::ApiError;
use node_rest::RequestHead;
use schema_types::error_code::ErrorCode;

use super::limits::MEDIA_RANGES_MAX;

/// A media range that a client accepts.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct MediaRange {
    /// The media type of the body, or of each part of a multipart body. May contain wildcards.
    pub(super) kind: String,
    /// Whether the response must be multipart, or `None` if either form is accepted.
    pub(super) in_parts: Option<bool>,
    /// The transfer syntax, or `*`.
    pub(super) syntax: Option<String>,
    weight: f32,
}

impl MediaRange {
    /// Returns whether a media type matches this range.
    pub(super) fn accepts_type(&self, media_type: &str) -> bool {
        let (kind, _) = media_type.split_once('/').unwrap_or((media_type, ""));
        let all = self.kind.strip_suffix("/*");
        self.kind == media_type || all.is_some_and(|wanted| wanted == "*" || wanted == kind)
    }
}

/// Returns the media ranges that a client accepts, most preferred first.
pub(super) fn accepted_ranges(request: &RequestHead) -> Vec<MediaRange> {
    let stated = request.pairs.iter().find(|(name, _)| name == "accept").map(|(_, value)| value);
    let headers = request.headers.get_all("accept").iter().filter_map(|value| value.to_str().ok());
    let texts: Vec<&str> = match stated {
        Some(stated) => vec![stated],
        None => headers.collect(),
    };
    ranges(&texts)
}

/// Parses the media ranges in `Accept` values.
pub(super) fn ranges(texts: &[&str]) -> Vec<MediaRange> {
    let ranges = texts.iter().flat_map(|text| split(text, ',')).take(MEDIA_RANGES_MAX);
    let mut wanted: Vec<MediaRange> = ranges.filter_map(range).collect();
    if wanted.is_empty() {
        wanted.extend(range("*/*"));
    }
    wanted.sort_by(|one, other| other.weight.total_cmp(&one.weight));
    wanted
}

fn range(text: &str) -> Option<MediaRange> {
    let mut parts = split(text, ';').into_iter();
    let mut kind = parts.next()?.trim().to_ascii_lowercase();
    let (mut syntax, mut weight, mut inner) = (None, 1.0, None);
    for parameter in parts {
        let (name, value) = parameter.split_once('=')?;
        let value = value.trim().trim_matches('"');
        match name.trim().to_ascii_lowercase().as_str() {
            "type" => inner = Some(value.to_ascii_lowercase()),
            "transfer-syntax" => syntax = Some(value.to_owned()),
            "q" => weight = value.parse().ok()?,
            _ => {}
        }
    }
    let in_parts = match kind.as_str() {
        "" => return None,
        "*/*" | "multipart/*" => None,
        "multipart/related" => Some(true),
        _ => Some(false),
    };
    if in_parts == Some(true) || kind == "multipart/*" {
        kind = inner.unwrap_or_else(|| "*/*".to_owned());
    }
    (weight > 0.0).then_some(MediaRange { kind, in_parts, syntax, weight })
}

/// Splits a string at a separator, except within quotes.
pub(super) fn split(text: &str, at: char) -> Vec<&str> {
    let mut is_quoted = false;
    let is_end = |letter: char| {
        is_quoted ^= letter == '"';
        letter == at && !is_quoted
    };
    text.split(is_end).filter(|part| !part.trim().is_empty()).collect()
}

/// Rejects a request that does not accept JSON.
pub(super) fn check_json(request: &RequestHead) -> Result<(), ApiError> {
    let takes = |wanted: &MediaRange| {
        wanted.accepts_type("application/dicom+json") || wanted.accepts_type("application/json")
    };
    if accepted_ranges(request).iter().any(takes) {
        return Ok(());
    }
    Err(not_acceptable("this resource is only available as application/dicom+json"))
}

/// Returns the 406 error for a resource that is not available in any format that the client
/// accepts.
pub(super) fn not_acceptable(reason: impl Into<String>) -> ApiError {
    ApiError::new(ErrorCode::FhirMediaType, reason).with_status(406)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn media_ranges_sent_by_viewers_are_parsed() {
        let one = |text: &str| range(text).map(|one| (one.kind, one.in_parts, one.syntax));
        let (octets, any) = ("application/octet-stream".to_owned(), "*/*".to_owned());
        let cases = [
            (
                "multipart/related; type=application/octet-stream; transfer-syntax=*",
                Some((octets.clone(), Some(true), Some("*".to_owned()))),
            ),
            (
                "multipart/related; type=\"application/octet-stream\";transfer-syntax=1.2",
                Some((octets, Some(true), Some("1.2".to_owned()))),
            ),
            ("*/*;q=0.1", Some((any.clone(), None, None))),
            ("multipart/related", Some((any, Some(true), None))),
            ("image/jpeg;q=0", None),
            ("", None),
        ];
        for (text, expected) in cases {
            assert_eq!(one(text), expected, "{text}");
        }
        assert_eq!(split("a;t=\"b,c\",d", ','), ["a;t=\"b,c\"", "d"]);
        assert!(range("image/*").unwrap().accepts_type("image/png"));
        assert!(!range("image/*").unwrap().accepts_type("video/mp4"));
    }
}
