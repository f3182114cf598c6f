//! Escaping in search values. `,`, `|` and `$` are separators unless preceded by a backslash.

use super::problem::SearchProblem;

/// Splits at each unescaped `separator`. Backslashes are left in the parts.
pub(super) fn split(text: &str, separator: char) -> Vec<&str> {
    let (mut parts, mut begin, mut is_escaped) = (Vec::new(), 0, false);
    for (at, letter) in text.char_indices() {
        if letter == separator && !is_escaped {
            parts.push(text.get(begin..at).unwrap_or_default());
            begin = at + letter.len_utf8();
        }
        is_escaped = letter == '\\' && !is_escaped;
    }
    parts.push(text.get(begin..).unwrap_or_default());
    parts
}

/// Removes escaping backslashes.
///
/// # Errors
/// Fails if a backslash is not followed by `,`, `|`, `$` or another backslash.
pub(super) fn unescape(parameter: &str, text: &str) -> Result<String, SearchProblem> {
    let mut plain = String::with_capacity(text.len());
    let mut letters = text.chars();
    while let Some(letter) = letters.next() {
        if letter != '\\' {
            plain.push(letter);
            continue;
        }
        match letters.next() {
            Some(escaped @ (',' | '|' | '$' | '\\')) => plain.push(escaped),
            _ => {
                let reason = r"a backslash stands only before one of , | $ \ in a value";
                return Err(SearchProblem::value(parameter, reason));
            }
        }
    }
    Ok(plain)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backslash_escapes_a_separator() {
        assert_eq!(split(r"a\,b,c\\,d", ','), [r"a\,b", r"c\\", "d"]);
        assert_eq!(split("", ','), [""]);
        assert_eq!(unescape("code", r"a\,b\\\$\|").unwrap(), r"a,b\$|");
        assert!(unescape("code", r"a\b").is_err());
        assert!(unescape("code", r"a\").is_err());
    }
}
