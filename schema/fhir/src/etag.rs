//! Weak entity tags, which FHIR uses for versions in `ETag` and `If-Match`.

/// Formats a version as an entity tag, for example `W/"3"` for version 3.
#[must_use]
pub fn render(version: u64) -> String {
    format!("W/\"{version}\"")
}

/// Parses the version from `W/"3"` or `"3"`. Returns `None` for anything else.
#[must_use]
pub fn parse(text: &str) -> Option<u64> {
    let text = text.trim();
    let quoted = text.strip_prefix("W/").unwrap_or(text);
    let digits = quoted.strip_prefix('"')?.strip_suffix('"')?;
    digits.bytes().all(|byte| byte.is_ascii_digit()).then(|| digits.parse().ok())?
}

#[cfg(test)]
mod tests {
    #[test]
    fn entity_tags_round_trip() {
        assert_eq!(super::parse(&super::render(7)), Some(7));
        assert_eq!(super::parse("\"7\""), Some(7));
        for text in ["7", "W/7", "W/\"\"", "W/\"-1\"", "W/\"+1\"", "*", "W/\"1\", W/\"2\""] {
            assert_eq!(super::parse(text), None, "{text}");
        }
    }
}
