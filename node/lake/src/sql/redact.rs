//! Redacts a query for the audit log, removing anything that could identify a person (PHI-1).

#![expect(
    clippy::wildcard_enum_match_arm,
    reason = "the parser's enums gain variants in new releases"
)]

use sqlparser::dialect::PostgreSqlDialect;
use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::{Token, Tokenizer};

use super::limits::AUDIT_TEXT_BYTES_MAX;
use crate::shape::{PATIENT_KEY, ROW_KEY};
use crate::tables;

/// Returns the query without literals, comments and unknown identifiers, truncated to a maximum
/// length.
pub(super) fn without_literals(text: &str) -> String {
    let Ok(tokens) = Tokenizer::new(&PostgreSqlDialect {}, text).tokenize() else {
        return "?".to_owned();
    };
    let mut redacted = String::new();
    for (at, token) in tokens.iter().enumerate() {
        let is_called = matches!(tokens.get(at + 1), Some(Token::LParen));
        let piece = match token {
            Token::Whitespace(_) => " ".to_owned(),
            Token::Word(word) => {
                let name = word.value.to_lowercase();
                let is_known =
                    word.keyword != Keyword::NoKeyword || is_called || is_schema_name(&name);
                if is_known && word.quote_style.is_none() { name } else { "?".to_owned() }
            }
            other => {
                let sign = other.to_string();
                let is_plain = sign.chars().all(|one| one.is_ascii_punctuation())
                    && !sign.contains(['\'', '"']);
                if is_plain { sign } else { "?".to_owned() }
            }
        };
        if redacted.len() + piece.len() > AUDIT_TEXT_BYTES_MAX {
            redacted.push_str("...");
            break;
        }
        if piece != " " || !redacted.ends_with(' ') {
            redacted.push_str(&piece);
        }
    }
    redacted.trim().to_owned()
}

fn is_schema_name(name: &str) -> bool {
    let has = |shape: &crate::shape::Shape| {
        shape.name == name || shape.columns.iter().any(|column| column.name == name)
    };
    [PATIENT_KEY, ROW_KEY, crate::shape::DAY].contains(&name) || tables::all().iter().any(has)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn personal_data_is_redacted() {
        for (text, kept) in [
            (
                "SELECT unit, count(*)\n FROM stay WHERE unit = 'A' AND day > '2026-01-01' -- Ada",
                "select unit, count(*) from stay where unit = ? and day > ?",
            ),
            ("SELECT \"Canary\", Canary, 4711 FROM patient", "select ?, ?, ? from patient"),
            ("SELECT 'open", "?"),
        ] {
            assert_eq!(without_literals(text), kept);
        }
    }
}
