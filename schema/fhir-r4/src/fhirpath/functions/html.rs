//! The `htmlChecks()` function: checks that a narrative has only basic HTML markup and no scripts,
//! as FHIR requires.

/// Allowed elements for text, lists, tables and images.
const ELEMENTS: [&str; 55] = [
    "a",
    "abbr",
    "acronym",
    "address",
    "b",
    "bdo",
    "big",
    "blockquote",
    "br",
    "caption",
    "center",
    "cite",
    "code",
    "col",
    "colgroup",
    "dd",
    "del",
    "dfn",
    "div",
    "dl",
    "dt",
    "em",
    "font",
    "h1",
    "h2",
    "h3",
    "h4",
    "h5",
    "h6",
    "hr",
    "i",
    "img",
    "ins",
    "kbd",
    "li",
    "ol",
    "p",
    "pre",
    "q",
    "samp",
    "small",
    "span",
    "strike",
    "strong",
    "sub",
    "sup",
    "table",
    "tbody",
    "td",
    "tfoot",
    "th",
    "thead",
    "tr",
    "tt",
    "ul",
];
const MORE_ELEMENTS: [&str; 4] = ["u", "var", "map", "area"];

/// Returns whether the text is a non-empty `div` with only allowed markup.
pub(super) fn is_narrative(text: &str) -> bool {
    let text = text.trim();
    let is_div = text.strip_prefix("<div").is_some_and(|rest| {
        rest.starts_with(|letter: char| letter.is_whitespace() || matches!(letter, '>' | '/'))
    });
    is_div && has_content(text)
}

/// Scans the tags. Returns `false` if one is not allowed, or if there is neither text nor an image.
fn has_content(text: &str) -> bool {
    let (mut rest, mut has_content) = (text, false);
    while let Some((before, after)) = rest.split_once('<') {
        has_content |= !before.trim().is_empty();
        if let Some(comment) = after.strip_prefix("!--") {
            let Some((_, behind)) = comment.split_once("-->") else { return false };
            rest = behind;
            continue;
        }
        let Some((tag, behind)) = split_tag(after) else { return false };
        let tag = tag.trim_end_matches('/');
        let name = tag.trim_start_matches('/');
        let end = name.find(char::is_whitespace).unwrap_or(name.len());
        let (name, attributes) = name.split_at(end);
        let is_known = ELEMENTS.contains(&name) || MORE_ELEMENTS.contains(&name);
        if !is_known || !are_harmless(attributes) {
            return false;
        }
        has_content |= name == "img";
        rest = behind;
    }
    has_content || !rest.trim().is_empty()
}

/// Splits the input at the `>` that ends a tag, ignoring any inside quotes.
fn split_tag(text: &str) -> Option<(&str, &str)> {
    let mut quote = None;
    for (place, letter) in text.char_indices() {
        match (quote, letter) {
            (None, '>') => return text.get(..place).zip(text.get(place + 1..)),
            (None, '"' | '\'') => quote = Some(letter),
            (Some(open), letter) if open == letter => quote = None,
            _ => {}
        }
    }
    None
}

/// Returns whether the attributes are free of scripts.
fn are_harmless(attributes: &str) -> bool {
    let mut rest = attributes.trim();
    while let Some((name, after)) = rest.split_once('=') {
        let after = after.trim_start();
        let Some(quote) = after.chars().next().filter(|letter| matches!(letter, '"' | '\'')) else {
            return false;
        };
        let Some((value, behind)) = after.get(1..).and_then(|after| after.split_once(quote)) else {
            return false;
        };
        let (name, value) = (name.trim().to_ascii_lowercase(), value.trim().to_ascii_lowercase());
        if name.starts_with("on") || value.starts_with("javascript:") {
            return false;
        }
        rest = behind.trim_start();
    }
    rest.is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_basic_markup_is_allowed() {
        let allowed = [
            "<div xmlns=\"http://www.w3.org/1999/xhtml\"><p>A &gt; b</p></div>",
            "<div><img src=\"#a\" alt=\"x > y\"/></div>",
            "<div><!-- <script> --> text</div>",
        ];
        assert!(allowed.into_iter().all(is_narrative));
        let refused = [
            "text",
            "<div> <br/> </div>",
            "<div><script>run()</script></div>",
            "<div onclick=\"run()\">a</div>",
            "<div><a href=\"javascript:run()\">a</a></div>",
            "<p>a</p>",
        ];
        assert!(!refused.into_iter().any(is_narrative));
    }
}
