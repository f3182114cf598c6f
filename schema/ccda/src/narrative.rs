//! Converts the narrative of a section to sanitised XHTML: text, lists and tables, without scripts,
//! images or links.

use quick_xml::escape::escape;

use crate::xml::{Element, Node};

/// The XHTML namespace.
const XHTML: &str = "http://www.w3.org/1999/xhtml";
/// Block elements, which cannot appear inside a paragraph.
const BLOCKS: [&str; 3] = ["table", "list", "paragraph"];

/// Converts a narrative to a `div`. Returns `None` if it has no text.
pub(crate) fn div(text: &Element) -> Option<String> {
    if text.words().is_empty() {
        return None;
    }
    let mut html = format!("<div xmlns=\"{XHTML}\">");
    inner(text, &mut html);
    html.push_str("</div>");
    Some(html)
}

/// Returns whether a narrative has markup beyond plain text.
pub(crate) fn has_markup(text: &Element) -> bool {
    text.elements().any(|child| &*child.name != "reference" && &*child.name != "br")
}

fn inner(element: &Element, html: &mut String) {
    for node in &element.content {
        match node {
            Node::Text(words) => html.push_str(&escape(words.as_str())),
            Node::Element(child) => write(child, html),
        }
    }
}

fn write(element: &Element, html: &mut String) {
    let tag = match &*element.name {
        "br" => return html.push_str("<br/>"),
        "list" => return list(element, html),
        "col" | "colgroup" | "renderMultiMedia" | "reference" => return,
        name @ ("table" | "thead" | "tbody" | "tfoot" | "tr" | "th" | "td" | "sub" | "sup") => name,
        "caption" => "b",
        "paragraph" if element.elements().any(|child| BLOCKS.contains(&&*child.name)) => "div",
        "paragraph" => "p",
        _ => match style(element) {
            Some(tag) => tag,
            None => return inner(element, html),
        },
    };
    html.push('<');
    html.push_str(tag);
    if matches!(tag, "td" | "th") {
        for name in ["colspan", "rowspan"] {
            let span = element.attribute(name).and_then(|span| span.parse::<u16>().ok());
            if let Some(span) = span.filter(|span| *span > 1) {
                html.push_str(&format!(" {name}=\"{span}\""));
            }
        }
    }
    html.push('>');
    if matches!(tag, "table" | "thead" | "tbody" | "tfoot" | "tr") {
        table(element, html);
    } else {
        inner(element, html);
    }
    html.push_str(&format!("</{tag}>"));
}

/// Writes the content of a table, including its caption, and drops the whitespace between its
/// elements.
fn table(element: &Element, html: &mut String) {
    for child in element.elements() {
        if &*child.name == "caption" {
            html.push_str("<caption>");
            inner(child, html);
            html.push_str("</caption>");
        } else {
            write(child, html);
        }
    }
}

fn list(element: &Element, html: &mut String) {
    for caption in element.children("caption") {
        write(caption, html);
    }
    if element.child("item").is_none() {
        return;
    }
    let tag = if element.attribute("listType") == Some("ordered") { "ol" } else { "ul" };
    html.push_str(&format!("<{tag}>"));
    for item in element.children("item") {
        html.push_str("<li>");
        inner(item, html);
        html.push_str("</li>");
    }
    html.push_str(&format!("</{tag}>"));
}

fn style(element: &Element) -> Option<&'static str> {
    let styles = element.attribute("styleCode").unwrap_or_default();
    let has = |style: &str| styles.split_whitespace().any(|one| one.eq_ignore_ascii_case(style));
    match () {
        () if has("bold") => Some("b"),
        () if has("italics") => Some("i"),
        () => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::xml::parse;

    #[test]
    fn unsafe_markup_is_removed_and_tables_are_preserved() {
        let text = "<text><table onclick='x()'><caption>A</caption><tr><td colspan='2' ID='a'>1\
                    \x20&lt; 2</td></tr></table><list listType='ordered'><item>b<br/></item></list>\
                    <script>alert(1)</script><linkHtml href='http://x'>c</linkHtml>\
                    <content styleCode='Bold'>d</content></text>";
        let html = div(&parse(text).ok().unwrap()).unwrap();
        let expected = "<table><caption>A</caption><tr><td colspan=\"2\">1 &lt; 2</td></tr></table>\
                        <ol><li>b<br/></li></ol>alert(1)c<b>d</b></div>";
        assert_eq!(html.split_once('>').unwrap().1, expected);
        assert_eq!(div(&parse("<text><br/> </text>").ok().unwrap()), None);
    }
}
