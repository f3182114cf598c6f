//! Parses media types and selects the format that a client prefers.

/// The serialisation format of a resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Syntax {
    Json,
    Xml,
}

const JSON: [&str; 4] = ["application/fhir+json", "application/json", "text/json", "json"];
const XML: [&str; 4] = ["application/fhir+xml", "application/xml", "text/xml", "xml"];

/// Returns whether a media type denotes XML.
pub(crate) fn is_xml(media_type: &str) -> bool {
    syntax_of_media_type(media_type) == Some(Syntax::Xml)
}

/// Returns whether an `Accept` header allows any resource format.
pub(crate) fn is_acceptable(header: &str) -> bool {
    preferred_syntax(header).is_some()
}

/// Returns the format that a media type or its short name denotes.
pub(crate) fn syntax_of_media_type(media_type: &str) -> Option<Syntax> {
    let mut parts = media_type.split(';');
    // An unencoded plus sign in a query is decoded as a space.
    let name = parts.next()?.trim().to_ascii_lowercase().replace(' ', "+");
    let version = parts.find_map(|part| part.trim().strip_prefix("fhirVersion="));
    if version.is_some_and(|version| !version.trim_matches('"').starts_with("4.0")) {
        return None;
    }
    if JSON.contains(&name.as_str()) {
        Some(Syntax::Json)
    } else {
        XML.contains(&name.as_str()).then_some(Syntax::Xml)
    }
}

/// Returns the format that an `Accept` header prefers, or `None` if it allows neither JSON nor XML.
pub(crate) fn preferred_syntax(header: &str) -> Option<Syntax> {
    let ranges: Vec<(&str, u32)> = header.split(',').map(range).collect();
    // A client that accepts HTML is a browser. Browsers list XML for web pages rather than for
    // resources, so their generic XML media types are ignored.
    let is_browser = ranges.iter().any(|(name, _)| name.starts_with("text/html"));
    let liked = |syntax: Syntax| {
        let fits = ranges.iter().enumerate().filter_map(|(place, (name, quality))| {
            let plain = name.split(';').next().unwrap_or_default().trim();
            let closeness = match plain {
                "*/*" | "*" => 0,
                "application/*" | "text/*" => 1,
                _ if is_browser && syntax == Syntax::Xml && !plain.contains("fhir") => return None,
                _ if syntax_of_media_type(name) == Some(syntax) => 2,
                _ => return None,
            };
            Some((closeness, *quality, usize::MAX - place))
        });
        // The most specific media range determines the quality value.
        let (closeness, quality, place) = fits.max()?;
        (quality > 0).then_some((quality, closeness, place))
    };
    match (liked(Syntax::Json), liked(Syntax::Xml)) {
        (None, None) => None,
        (json, xml) if xml > json => Some(Syntax::Xml),
        _ => Some(Syntax::Json),
    }
}

/// Returns an element of an `Accept` header with its quality value in thousandths.
pub(crate) fn range(part: &str) -> (&str, u32) {
    let quality = part.split(';').find_map(|one| one.trim().strip_prefix("q="));
    (part.trim(), quality.map_or(1_000, |text| thousandths(text.trim())))
}

/// Parses a quality value, from 0 to 1 with at most three decimals (RFC 9110 section 12.4.2), into
/// thousandths.
fn thousandths(text: &str) -> u32 {
    let (whole, decimals) = text.split_once('.').unwrap_or((text, ""));
    let digits = format!("{decimals:0<3}");
    let decimals = digits.get(..3).and_then(|digits| digits.parse::<u32>().ok());
    let whole = whole.parse::<u32>().ok().map(|whole| whole.min(1) * 1_000);
    whole.zip(decimals).map_or(0, |(whole, decimals)| (whole + decimals).min(1_000))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn preferred_format_is_selected() {
        let cases = [
            ("application/fhir+xml", Some(Syntax::Xml)),
            ("application/fhir+xml;q=0.5, application/fhir+json", Some(Syntax::Json)),
            ("application/fhir+json;q=0.2, text/xml;q=0.3", Some(Syntax::Xml)),
            ("application/fhir+xml, */*;q=0.1", Some(Syntax::Xml)),
            ("application/xml, application/json", Some(Syntax::Xml)),
            ("*/*", Some(Syntax::Json)),
            ("application/fhir+json;q=0, */*", Some(Syntax::Xml)),
            ("text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8", Some(Syntax::Json)),
            ("image/png", None),
            ("application/fhir+json; fhirVersion=5.0", None),
            ("application/fhir+json; fhirVersion=4.0", Some(Syntax::Json)),
        ];
        for (header, expected) in cases {
            assert_eq!(preferred_syntax(header), expected, "{header}");
        }
        assert_eq!(syntax_of_media_type("application/fhir xml"), Some(Syntax::Xml));
        assert_eq!(syntax_of_media_type("html"), None);
    }
}
