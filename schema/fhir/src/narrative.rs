//! Validates the XHTML of a narrative: only basic formatting is allowed, and no active content
//! (`txt-1`).
//!
//! Applications insert narratives into HTML pages, so markup that is inert as XML but that an HTML
//! parser would read differently is rejected too.

use quick_xml::Reader;
use quick_xml::events::{BytesStart, Event};

/// The error message for a rejected narrative.
pub(crate) const NOT_A_NARRATIVE: &str = "txt-1: not an XHTML div, or contains active content";
const XHTML: &str = "http://www.w3.org/1999/xhtml";
/// The formatting elements of HTML 4.0 chapters 7 to 11 and 15, links and images.
const ELEMENTS: &str = "a abbr acronym address area b bdo big blockquote br caption center cite \
    code col colgroup dd del dfn div dl dt em font h1 h2 h3 h4 h5 h6 hr i img ins kbd li map ol p \
    pre q s samp small span strike strong sub sup table tbody td tfoot th thead tr tt u ul var";
/// Attributes whose value is a URL.
const URL_ATTRIBUTES: [&str; 9] =
    ["background", "cite", "dynsrc", "href", "longdesc", "lowsrc", "src", "srcset", "usemap"];
const SCRIPT_SCHEMES: [&str; 3] = ["javascript:", "vbscript:", "livescript:"];
/// Style constructs that can run code, plus escapes and comments, which could hide them.
const ACTIVE_STYLES: [&str; 6] = ["expression(", "behavior:", "binding:", "@import", "\\", "/*"];

/// Whether a text is a `div` without active content.
pub(crate) fn is_narrative(text: &str) -> bool {
    let text = text.trim();
    if !text.starts_with("<div") || !(text.ends_with("</div>") || text.ends_with("/>")) {
        return false;
    }
    let mut reader = Reader::from_str(text);
    let config = reader.config_mut();
    (config.check_end_names, config.allow_unmatched_ends) = (false, true);
    config.allow_dangling_amp = true;
    loop {
        let is_inert = match reader.read_event() {
            Ok(Event::Eof) => return true,
            Ok(Event::Start(tag) | Event::Empty(tag)) => is_inert_tag(&tag),
            Ok(Event::End(tag)) => is_element(tag.name().as_ref()),
            Ok(Event::Text(_) | Event::GeneralRef(_)) => true,
            Ok(Event::Comment(comment)) => !ends_early_in_html(&comment),
            // HTML parsers end a CDATA section at the first `>`.
            Ok(Event::CData(data)) => !has_tag_after_bracket(&data),
            Ok(Event::PI(_) | Event::Decl(_) | Event::DocType(_)) | Err(_) => false,
        };
        if !is_inert {
            return false;
        }
    }
}

fn is_element(name: &[u8]) -> bool {
    ELEMENTS.split(' ').any(|known| known.as_bytes().eq_ignore_ascii_case(name))
}

fn ends_early_in_html(comment: &[u8]) -> bool {
    comment.starts_with(b">")
        || comment.starts_with(b"->")
        || comment.windows(4).any(|window| window == b"--!>")
}

fn has_tag_after_bracket(data: &[u8]) -> bool {
    data.iter().skip_while(|byte| **byte != b'>').any(|byte| *byte == b'<')
}

fn is_inert_tag(tag: &BytesStart<'_>) -> bool {
    let mut attributes = tag.attributes();
    attributes.with_checks(false);
    is_element(tag.name().as_ref())
        && attributes.all(|attribute| {
            attribute.is_ok_and(|attribute| {
                let name = String::from_utf8_lossy(attribute.key.as_ref()).to_ascii_lowercase();
                is_inert_attribute(&name, &String::from_utf8_lossy(&attribute.value))
            })
        })
}

fn is_inert_attribute(name: &str, value: &str) -> bool {
    if name == "xmlns" {
        return value == XHTML;
    }
    if name.starts_with("xmlns:") || matches!(name, "xml:lang" | "xml:space") {
        return name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b':');
    }
    let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    if !is_plain || name.starts_with("on") {
        return false;
    }
    if name == "style" {
        let style = normalized(value);
        return !ACTIVE_STYLES.iter().chain(&SCRIPT_SCHEMES).any(|word| style.contains(word));
    }
    if !URL_ATTRIBUTES.contains(&name) {
        return true;
    }
    let url = normalized(value);
    let is_image = name == "src" && url.starts_with("data:image/");
    is_image || !SCRIPT_SCHEMES.iter().chain(&["data:"]).any(|scheme| url.starts_with(scheme))
}

/// Normalises an attribute value as a browser would: resolves character references, converts to
/// lower case, and removes white space and control characters.
fn normalized(value: &str) -> String {
    let mut parts = value.split('&');
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (character, rest) = character_reference(part).unwrap_or(('&', part));
        text.push(character);
        text.push_str(rest);
    }
    text.retain(|character| !character.is_whitespace() && !character.is_control());
    text.to_ascii_lowercase()
}

/// Parses the character reference after an ampersand and returns the character and the remaining
/// text. HTML allows numeric references without the final semicolon. Only the named references that
/// can spell active content are recognised.
fn character_reference(text: &str) -> Option<(char, &str)> {
    const NAMED: [(&str, char); 9] = [
        ("colon;", ':'),
        ("Tab;", '\t'),
        ("NewLine;", '\n'),
        ("lpar;", '('),
        ("bsol;", '\\'),
        ("sol;", '/'),
        ("ast;", '*'),
        ("midast;", '*'),
        ("commat;", '@'),
    ];
    let Some(number) = text.strip_prefix('#') else {
        return NAMED.iter().find_map(|(name, one)| Some((*one, text.strip_prefix(name)?)));
    };
    let (number, radix) = number.strip_prefix(['x', 'X']).map_or((number, 10), |hex| (hex, 16));
    let end = number.find(|digit: char| !digit.is_digit(radix)).unwrap_or(number.len());
    let (digits, rest) = number.split_at(end);
    let character = char::from_u32(u32::from_str_radix(digits, radix).ok()?)?;
    Some((character, rest.strip_prefix(';').unwrap_or(rest)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn div(content: &str) -> String {
        format!("<div xmlns=\"{XHTML}\">{content}</div>")
    }

    #[test]
    fn formatting_is_accepted() {
        for content in [
            "<p class=\"a\" style=\"color: red; background: url(a.png)\">A &gt; b&nbsp;</p>",
            "<a href=\"https://example.org/?q=javascript:&amp;a=1\">onset = today</a>",
            "<img src=\"data:image/png;base64,AAAA\" alt=\"x > y\"/>",
            "<!-- <script> --> R&D <![CDATA[a < b]]>",
            "<table border='1'><tr><td title=\"javascript: a book\">1</td></tr></table>",
        ] {
            assert!(is_narrative(&div(content)), "{content}");
        }
    }

    #[test]
    fn active_content_is_rejected() {
        for content in [
            "<script>run()</script>",
            "<img src=\"a\" OnError = 'run()'/>",
            "<img src=\"a\"onerror=\"run()\"/>",
            "<img src=a onerror=run()>",
            "<img/onerror=\"run()\">",
            "<a href=\" Java&#x09;Script&colon;run()\">a</a>",
            "<a href=\"&#106avascript:run()\">a</a>",
            "<a href=\"data:text/html,a\">a</a>",
            "<a xmlns:l=\"http://www.w3.org/1999/xlink\" l:href=\"a\">a</a>",
            "<a xmlns=\"http://www.w3.org/2000/svg\">a</a>",
            "<p style=\"width: expression (run())\">a</p>",
            "<svg><circle/></svg>",
            "<style>p {}</style>",
            "<meta http-equiv=\"refresh\" content=\"0\"/>",
            "<input autofocus=\"\"/>",
            "<![CDATA[><script>run()</script>]]>",
            "<!-- --!><script>run()</script> -->",
            "<?a ><script>run()</script>?>",
        ] {
            assert!(!is_narrative(&div(content)), "{content}");
        }
    }
}
