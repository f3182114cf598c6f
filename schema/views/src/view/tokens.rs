//! A tokeniser for expressions that `Path::parse` has already accepted.

/// A token of an expression.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PathToken<'t> {
    /// An element name, a function name, a keyword operator or `$this`.
    Name(&'t str),
    /// A variable, without `%`.
    Variable(&'t str),
    /// A string literal.
    Text,
    Number(&'t str),
    /// A date or time, without `@`.
    Moment(&'t str),
    Sign(&'t str),
}

/// Two-character operators.
const PAIRS: [&str; 4] = ["!=", "!~", "<=", ">="];

/// Splits an expression into tokens.
pub(super) fn tokenize_path(text: &str) -> Vec<PathToken<'_>> {
    let (mut words, mut rest) = (Vec::new(), text);
    while let Some(first) = rest.chars().next() {
        if rest.starts_with("//") {
            rest = split_while(rest, |letter| !matches!(letter, '\r' | '\n')).1;
            continue;
        }
        if rest.starts_with("/*") {
            rest = rest.split_once("*/").map_or("", |(_, rest)| rest);
            continue;
        }
        let word;
        (word, rest) = match first {
            _ if first.is_whitespace() => {
                rest = rest.trim_start();
                continue;
            }
            '0'..='9' => number(rest),
            '\'' => (PathToken::Text, quoted(rest).1),
            '`' => name(rest, PathToken::Name),
            '%' => name(after(rest, 1).trim_start(), PathToken::Variable),
            '@' => moment(after(rest, 1)),
            _ if is_letter(first) => name(rest, PathToken::Name),
            _ => {
                let is_pair = PAIRS.iter().any(|pair| rest.starts_with(pair));
                let length = if is_pair { 2 } else { first.len_utf8() };
                (PathToken::Sign(rest.get(..length).unwrap_or_default()), after(rest, length))
            }
        };
        words.push(word);
    }
    words
}

fn is_letter(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || matches!(letter, '_' | '$')
}

fn after(text: &str, length: usize) -> &str {
    text.get(length..).unwrap_or_default()
}

/// Splits off the longest prefix whose characters all satisfy `fits`.
fn split_while(text: &str, fits: impl Fn(char) -> bool) -> (&str, &str) {
    text.split_at(text.find(|letter| !fits(letter)).unwrap_or(text.len()))
}

/// Reads a name, either bare or in either kind of quotes.
fn name<'t>(text: &'t str, make: fn(&'t str) -> PathToken<'t>) -> (PathToken<'t>, &'t str) {
    let is_quoted = text.starts_with(['`', '\'']);
    let (name, rest) = if is_quoted { quoted(text) } else { split_while(text, is_letter) };
    (make(name), rest)
}

/// Returns the content of the leading quoted text, and the rest. The first character is the quote.
fn quoted(text: &str) -> (&str, &str) {
    let quote = text.chars().next();
    let inner = after(text, 1);
    let mut is_escaped = false;
    let end = inner.find(|letter| {
        let is_end = !is_escaped && Some(letter) == quote;
        is_escaped = !is_escaped && letter == '\\';
        is_end
    });
    let end = end.unwrap_or(inner.len());
    (inner.get(..end).unwrap_or_default(), after(inner, end + 1))
}

fn number(text: &str) -> (PathToken<'_>, &str) {
    let is_digit = |letter: char| letter.is_ascii_digit();
    let mut length = split_while(text, is_digit).0.len();
    let decimals =
        after(text, length).strip_prefix('.').map_or("", |rest| split_while(rest, is_digit).0);
    if !decimals.is_empty() {
        length += 1 + decimals.len();
    }
    let rest = after(text, length);
    (
        PathToken::Number(text.get(..length).unwrap_or_default()),
        rest.strip_prefix('L').unwrap_or(rest),
    )
}

fn moment(text: &str) -> (PathToken<'_>, &str) {
    let is_part = |letter: char| {
        letter.is_ascii_digit() || matches!(letter, 'T' | 'Z' | ':' | '.' | '+' | '-')
    };
    let moment = split_while(text, is_part).0.trim_end_matches('.');
    (PathToken::Moment(moment), after(text, moment.len()))
}
