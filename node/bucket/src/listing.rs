//! Handles keys that S3 allows but `object_store` cannot address: those with an empty, `.` or `..`
//! segment, or a control character. A single such key would make the entire listing fail, so these
//! keys are marked in the response before it is parsed, and reported separately from the other
//! objects.

use object_store::path::Path;
use quick_xml::escape::{escape, unescape};

/// The marker for the unaddressable parts of a key. It is a Unicode noncharacter, so no real name
/// contains it.
const MARK: char = '\u{FDD0}';

/// Returns whether a listed name represents a key that cannot be addressed.
pub(crate) fn is_marked(name: &str) -> bool {
    name.contains(MARK)
}

/// Formats a marked name for display, with `?` at each invalid position.
pub(crate) fn to_display(name: &str) -> String {
    name.replace(MARK, "?")
}

/// Marks the unaddressable keys and prefixes in a `ListObjectsV2` response.
pub(crate) fn mark_keys(response: &str) -> String {
    mark_elements(&mark_elements(response, "<Key>", "</Key>"), "<Prefix>", "</Prefix>")
}

fn mark_elements(mut rest: &str, start: &str, end: &str) -> String {
    let mut marked = String::with_capacity(rest.len());
    while let Some((before, after)) = rest.split_once(start)
        && let Some((text, after)) = after.split_once(end)
    {
        marked.extend([before, start]);
        match unescape(text) {
            Ok(key) if Path::parse(&key).is_ok() && !key.starts_with('/') => marked.push_str(text),
            Ok(key) => marked.push_str(&escape(mark(&key))),
            Err(_) => marked.push_str(&escape(mark(text) + &MARK.to_string())),
        }
        marked.push_str(end);
        rest = after;
    }
    marked + rest
}

fn mark(key: &str) -> String {
    let segments = key.strip_suffix('/').unwrap_or(key).split('/').map(|segment| match segment {
        "" | "." | ".." => format!("{segment}{MARK}"),
        _ => segment.chars().map(|one| if one.is_ascii_control() { MARK } else { one }).collect(),
    });
    segments.collect::<Vec<_>>().join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loss_1_every_key_of_a_listing_can_be_parsed() {
        for key in ["lab//a", "lab//", "/a", "/", "lab/../a", "lab/.", "a&#10;b", "a\tb", "a&#0;b"]
        {
            let marked = mark_keys(&format!("<Key>{key}</Key>"));
            let name = unescape(&marked[5..marked.len() - 6]).unwrap();
            assert!(Path::parse(&name).is_ok() && is_marked(&name), "{key}");
        }
        let sound = "<Prefix></Prefix><Key>lab/a &amp; b.hl7</Key><Prefix>lab/sent/</Prefix>";
        assert_eq!(mark_keys(sound), sound);
    }
}
