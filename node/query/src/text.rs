//! Parses query text into clauses, using `sqlparser` for tokens and expressions. Also removes
//! literals from the text for the audit log, because a literal can be patient data (PHI-1).

#![expect(
    clippy::wildcard_enum_match_arm,
    reason = "the parser's enums gain variants between releases"
)]

use sqlparser::ast::{Expr, Ident, ObjectName, OrderByExpr, Spanned};
use sqlparser::dialect::Dialect;
use sqlparser::keywords::Keyword;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::{Location, Token, Tokenizer, Word};

use crate::error::QueryError;
use crate::limits::{AUDIT_TEXT_BYTES_MAX, PARSE_DEPTH_MAX, TEXT_BYTES_MAX};
use crate::names;

/// The SQL dialect of queries. Identifiers are unquoted, and double quotes delimit a string; see
/// [`crate::compile`].
#[derive(Debug)]
struct QueryDialect;

impl Dialect for QueryDialect {
    fn is_identifier_start(&self, character: char) -> bool {
        character.is_ascii_alphabetic() || character == '_'
    }

    fn is_identifier_part(&self, character: char) -> bool {
        character.is_ascii_alphanumeric() || character == '_'
    }
}

/// A selected expression and its optional alias.
pub(crate) type SelectedItem = (Expr, Option<Ident>);

/// The clauses of a query.
#[derive(Debug, Default)]
pub(crate) struct Clauses {
    /// The selected items. `None` selects the default columns.
    pub(crate) items: Option<Vec<SelectedItem>>,
    pub(crate) from: Option<Ident>,
    pub(crate) filter: Option<Expr>,
    pub(crate) group_by: Vec<Expr>,
    pub(crate) having: Option<Expr>,
    pub(crate) order_by: Vec<OrderByExpr>,
    pub(crate) limit: Option<Expr>,
}

/// The query text, used to compute error positions.
#[derive(Debug, Clone, Copy)]
pub(crate) struct QueryText<'a>(pub(crate) &'a str);

/// A syntax element with a start position in the text.
pub(crate) trait Located {
    /// Returns the start position.
    fn begin(&self) -> Location;
}

impl Located for Ident {
    fn begin(&self) -> Location {
        self.span.start
    }
}

impl Located for Expr {
    fn begin(&self) -> Location {
        self.span().start
    }
}

impl Located for ObjectName {
    fn begin(&self) -> Location {
        self.span().start
    }
}

impl QueryText<'_> {
    /// Converts a line and column to a one-based character position.
    fn char_position(self, location: Location) -> usize {
        let number = |number: u64| usize::try_from(number).unwrap_or(0);
        let (line, column) = (number(location.line), number(location.column));
        if line == 0 {
            return self.0.chars().count() + 1;
        }
        let before = self.0.split_inclusive('\n').take(line - 1).map(|line| line.chars().count());
        before.sum::<usize>() + column
    }

    pub(crate) fn error(self, reason: impl Into<String>, placed: &impl Located) -> QueryError {
        QueryError::text(reason, self.char_position(placed.begin()))
    }
}

/// Parses query text into its clauses.
pub(crate) fn parse(text: &str) -> Result<Clauses, QueryError> {
    let source = QueryText(text);
    if text.len() > TEXT_BYTES_MAX {
        return Err(QueryError::Limit { what: "bytes of text", max: TEXT_BYTES_MAX });
    }
    let tokens = Tokenizer::new(&QueryDialect, text).tokenize_with_location().map_err(|error| {
        let is_open = ["Unterminated", "Expected close delimiter"];
        let reason = if is_open.iter().any(|begin| error.message.starts_with(begin)) {
            "a text or comment is not closed"
        } else {
            "invalid syntax"
        };
        QueryError::text(reason, source.char_position(error.location))
    })?;
    let mut parser = Parser::new(&QueryDialect)
        .with_recursion_limit(PARSE_DEPTH_MAX)
        .with_tokens_with_locations(tokens);
    clauses(&mut parser).map_err(|error| match error {
        ParserError::RecursionLimitExceeded => {
            QueryError::Limit { what: "levels of parentheses", max: PARSE_DEPTH_MAX }
        }
        ParserError::ParserError(message) | ParserError::TokenizerError(message) => {
            let place = source.char_position(parser.peek_token().span.start);
            QueryError::text(expectation(&message), place_in(&message, source).unwrap_or(place))
        }
    })
}

fn clauses(parser: &mut Parser<'_>) -> Result<Clauses, ParserError> {
    let mut clauses = Clauses::default();
    if parser.parse_keyword(Keyword::SELECT) {
        if !parser.consume_token(&Token::Mul) {
            clauses.items = Some(parser.parse_comma_separated(item)?);
        }
        parser.expect_keyword(Keyword::FROM)?;
        clauses.from = Some(parser.parse_identifier()?);
    } else if parser.parse_keyword(Keyword::FROM) {
        clauses.from = Some(parser.parse_identifier()?);
    } else {
        clauses.filter = Some(parser.parse_expr()?);
    }
    if clauses.from.is_some() && parser.parse_keyword(Keyword::WHERE) {
        clauses.filter = Some(parser.parse_expr()?);
    }
    if parser.parse_keywords(&[Keyword::GROUP, Keyword::BY]) {
        clauses.group_by = parser.parse_comma_separated(Parser::parse_expr)?;
    }
    if parser.parse_keyword(Keyword::HAVING) {
        clauses.having = Some(parser.parse_expr()?);
    }
    if parser.parse_keywords(&[Keyword::ORDER, Keyword::BY]) {
        clauses.order_by = parser.parse_comma_separated(Parser::parse_order_by_expr)?;
    }
    if parser.parse_keyword(Keyword::LIMIT) {
        clauses.limit = Some(parser.parse_expr()?);
    }
    let _optional = parser.consume_token(&Token::SemiColon);
    let rest = parser.peek_token();
    if rest.token == Token::EOF { Ok(clauses) } else { parser.expected("end of the query", rest) }
}

fn item(parser: &mut Parser<'_>) -> Result<SelectedItem, ParserError> {
    let expression = parser.parse_expr()?;
    let is_named = parser.parse_keyword(Keyword::AS);
    let alias = if is_named { Some(parser.parse_identifier()?) } else { None };
    Ok((expression, alias))
}

/// Extracts what the parser expected from its error message. The token that it found is omitted,
/// because that is the caller's text.
fn expectation(message: &str) -> String {
    let expected = message.strip_prefix("Expected: ").and_then(|rest| rest.split(", found").next());
    match expected {
        Some(expected) => format!("expected {expected}"),
        None => "invalid syntax".to_owned(),
    }
}

/// Extracts the position from the end of the parser's error message.
fn place_in(message: &str, source: QueryText<'_>) -> Option<usize> {
    let (_, place) = message.rsplit_once(" at Line: ")?;
    let (line, column) = place.split_once(", Column: ")?;
    Some(source.char_position(Location { line: line.parse().ok()?, column: column.parse().ok()? }))
}

/// Returns the text in lower case, without literals, comments and unknown names, and limited in
/// length.
pub(crate) fn without_literals(text: &str) -> String {
    let text = text.get(..text.floor_char_boundary(TEXT_BYTES_MAX)).unwrap_or_default();
    let Ok(tokens) = Tokenizer::new(&QueryDialect, text).tokenize() else {
        return "?".to_owned();
    };
    let mut redacted = String::new();
    for token in &tokens {
        let piece = match token {
            Token::Whitespace(_) => " ".to_owned(),
            Token::Word(word) => known_word(word),
            Token::Number(..) => "?".to_owned(),
            other => {
                let punctuation = other.to_string();
                let is_plain = punctuation.chars().all(|one| one.is_ascii_punctuation())
                    && !punctuation.contains(['\'', '"']);
                if is_plain { punctuation } else { "?".to_owned() }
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

fn known_word(word: &Word) -> String {
    let name = word.value.to_ascii_lowercase();
    let is_keyword = word.keyword != Keyword::NoKeyword;
    let is_known = is_keyword || names::is_known(&name) || is_known(&name);
    if word.quote_style.is_none() && is_known { name } else { "?".to_owned() }
}

/// Returns whether `name` is the name of a function.
pub(crate) fn is_known(name: &str) -> bool {
    NAMES.contains(&name)
}

pub(crate) const NAMES: [&str; 11] = [
    "avg",
    "coalesce",
    "count",
    "days_since",
    "hours_since",
    "max",
    "min",
    "minutes_since",
    "now",
    "round",
    "sum",
];
