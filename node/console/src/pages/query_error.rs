//! Query errors: underlines the position of the error and offers suggested corrections.

use maud::{Markup, html};

use crate::api::ApiFailure;
use crate::parts::sign;
use crate::visit::Visit;
use crate::words;

/// The keywords of both query languages, for syntax highlighting.
const KEYWORDS: [&str; 43] = [
    "select",
    "distinct",
    "from",
    "where",
    "group",
    "by",
    "having",
    "order",
    "asc",
    "desc",
    "limit",
    "offset",
    "and",
    "or",
    "not",
    "between",
    "in",
    "like",
    "ilike",
    "is",
    "null",
    "as",
    "with",
    "join",
    "left",
    "full",
    "cross",
    "on",
    "using",
    "union",
    "all",
    "case",
    "when",
    "then",
    "else",
    "end",
    "interval",
    "over",
    "true",
    "false",
    "patients",
    "devices",
    "facilities",
];

/// Renders a query error with the query text and a button for each suggested correction.
pub(super) fn render_query_error(visit: &Visit, query: &str, error: &ApiFailure) -> Markup {
    let (reason, place) = locate_error(&error.message, query);
    let (before, wrong, after) = split(query, place);
    html! {
        div.code { (highlight_syntax(before)) u { (wrong) } (highlight_syntax(after)) }
        p."pad crit" role="alert" {
            (sign("warn")) " " (words::capitalised(reason))
            @if !error.code.is_empty() { " " span."mono dim" { (error.code) } }
        }
        @let nearest = suggested_names(reason);
        @if !nearest.is_empty() && !wrong.is_empty() {
            div."pad line" {
                @for name in nearest {
                    a.btn href=(visit.with("q", &format!("{before}{name}{after}"))) {
                        "Run with " span.mono { (name) }
                    }
                }
            }
        }
    }
}

/// Returns the reason in an error message and the 1-based character position in the query that it
/// refers to.
fn locate_error<'a>(message: &'a str, query: &str) -> (&'a str, Option<usize>) {
    if let Some((reason, place)) = message.rsplit_once(", at position ") {
        return (reason, place.parse().ok());
    }
    // Matches `at line 1, column 8` and the parser's own format, `at Line: 1, Column: 8`.
    let lower = message.to_ascii_lowercase();
    let place = lower.rsplit_once(" at line").and_then(|(_, rest)| {
        let mut numbers = rest.split(|letter: char| !letter.is_ascii_digit());
        let mut number = || numbers.find(|text| !text.is_empty())?.parse::<usize>().ok();
        let (line, column) = (number()?, number()?);
        let before = query.split_inclusive('\n').take(line.saturating_sub(1));
        Some(before.map(|line| line.chars().count()).sum::<usize>().saturating_add(column))
    });
    (message, place)
}

/// Extracts the suggested names from an error message.
fn suggested_names(reason: &str) -> Vec<&str> {
    let Some((_, names)) = reason.split_once("did you mean ") else { return Vec::new() };
    let names: Vec<&str> = names.trim_end_matches('?').split(" or ").collect();
    let is_name = |name: &&str| !name.is_empty() && !name.contains(' ');
    if names.iter().all(is_name) { names } else { Vec::new() }
}

/// Splits text into the parts before, at and after the word at a 1-based character position.
fn split(text: &str, place: Option<usize>) -> (&str, &str, &str) {
    let Some(place) = place else { return (text, "", "") };
    let begin = text.char_indices().nth(place.saturating_sub(1)).map_or(text.len(), |(at, _)| at);
    let (before, rest) = text.split_at(begin);
    let is_word = |letter: char| letter.is_alphanumeric() || letter == '_';
    let first = rest.chars().next().map_or(0, char::len_utf8);
    let length = rest.find(|letter| !is_word(letter)).unwrap_or(rest.len()).max(first);
    let (wrong, after) = rest.split_at(length);
    (before, wrong, after)
}

/// Highlights the keywords and numbers in a query.
fn highlight_syntax(text: &str) -> Markup {
    let mut rest = text;
    let mut pieces: Vec<(char, &str)> = Vec::new();
    while let Some(first) = rest.chars().next() {
        let is_word = |letter: char| letter.is_alphanumeric() || letter == '_';
        let length = match is_word(first) {
            true => rest.find(|letter| !is_word(letter)).unwrap_or(rest.len()),
            false => rest.find(is_word).unwrap_or(rest.len()),
        };
        let (piece, behind) = rest.split_at(length);
        let kind = match piece {
            _ if first.is_ascii_digit() => 'n',
            word if KEYWORDS.iter().any(|known| known.eq_ignore_ascii_case(word)) => 'k',
            _ => ' ',
        };
        pieces.push((kind, piece));
        rest = behind;
    }
    html! {
        @for (kind, piece) in pieces {
            @match kind { 'n' => i { (piece) }, 'k' => b { (piece) }, _ => (piece) }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_entire_word_at_an_error_is_underlined() {
        assert_eq!(split("news >= 5", Some(1)), ("", "news", " >= 5"));
        assert_eq!(split("ä > 1 and hart", Some(11)), ("ä > 1 and ", "hart", ""));
        assert_eq!(split("a )", Some(3)), ("a ", ")", ""));
        assert_eq!(split("a", Some(9)), ("a", "", ""));
        assert_eq!(split("a", None), ("a", "", ""));
    }

    #[test]
    fn error_positions_are_parsed_in_every_format() {
        let query = "SELECT\n  famly\nFROM patient";
        for message in [
            "there is no column famly at line 2, column 3; did you mean family?",
            "this cannot be read: Expected: an expression, found: famly at Line: 2, Column: 3",
        ] {
            let (reason, place) = locate_error(message, query);
            assert_eq!((reason, split(query, place).1), (message, "famly"));
        }
        assert_eq!(
            locate_error("there is no news, at position 1", "news"),
            ("there is no news", Some(1))
        );
        assert_eq!(locate_error("it failed", query), ("it failed", None));
    }

    #[test]
    fn every_suggested_name_is_offered() {
        assert_eq!(suggested_names("no unt; did you mean unit or units?"), ["unit", "units"]);
        assert_eq!(suggested_names("did you mean to ask something?"), [""; 0]);
        assert_eq!(suggested_names("no"), [""; 0]);
    }

    #[test]
    fn query_text_is_html_escaped() {
        let rendered = highlight_syntax("news2 >= 5 and <script>").into_string();
        assert!(rendered.contains("<i>5</i>"), "{rendered}");
        assert!(rendered.contains("<b>and</b>"), "{rendered}");
        assert!(rendered.contains("&lt;script&gt;"), "{rendered}");
    }
}
