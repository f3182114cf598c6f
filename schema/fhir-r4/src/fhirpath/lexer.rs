//! The lexer: splits an expression into identifiers, symbols and literals.

use super::{Date, DateTime, Item, PathError, PathFault, Time};

/// A token of an expression.
#[derive(Debug, Clone)]
pub(super) enum Token<'t> {
    /// An identifier or keyword.
    Word(&'t str),
    /// An identifier delimited by backticks.
    Name(String),
    /// A string literal.
    Text(String),
    Number(&'t str),
    /// A date or time.
    Moment(Item<'static>),
    /// `$this`, without the dollar.
    Special(&'t str),
    Sign(&'static str),
}

/// Operators and punctuation, longest first.
const SIGNS: [&str; 24] = [
    "!=", "!~", "<=", ">=", "=", "~", "<", ">", "|", "+", "-", "&", "*", "/", "(", ")", "[", "]",
    "{", "}", ".", ",", "%", ":",
];

struct Lexer<'t> {
    text: &'t str,
    at: usize,
}

/// Tokenises an expression. Each token is paired with its byte offset.
pub(super) fn tokens(text: &str) -> Result<Vec<(Token<'_>, u32)>, PathError> {
    let mut lexer = Lexer { text, at: 0 };
    let mut tokens = Vec::new();
    loop {
        lexer.skip_space()?;
        let at = lexer.position();
        match lexer.next()? {
            Some(token) => tokens.push((token, at)),
            None => return Ok(tokens),
        }
    }
}

impl<'t> Lexer<'t> {
    fn position(&self) -> u32 {
        u32::try_from(self.at).unwrap_or(u32::MAX)
    }

    fn rest(&self) -> &'t str {
        self.text.get(self.at..).unwrap_or_default()
    }

    fn fault(&self, words: &'static str) -> PathError {
        PathFault::Syntax(words).at(self.position())
    }

    /// Consumes the longest prefix whose characters all satisfy `fits`.
    fn take(&mut self, fits: impl Fn(char) -> bool) -> &'t str {
        let rest = self.rest();
        let length = rest.find(|letter| !fits(letter)).unwrap_or(rest.len());
        self.at += length;
        rest.get(..length).unwrap_or_default()
    }

    fn skip_space(&mut self) -> Result<(), PathError> {
        loop {
            self.take(|letter| matches!(letter, ' ' | '\t' | '\r' | '\n'));
            let rest = self.rest();
            if rest.starts_with("//") {
                self.take(|letter| !matches!(letter, '\r' | '\n'));
            } else if rest.starts_with("/*") {
                let end = rest.find("*/").ok_or_else(|| self.fault("unterminated comment"))?;
                self.at += end + 2;
            } else {
                return Ok(());
            }
        }
    }

    fn next(&mut self) -> Result<Option<Token<'t>>, PathError> {
        let Some(first) = self.rest().chars().next() else { return Ok(None) };
        let is_word = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
        let token = match first {
            'a'..='z' | 'A'..='Z' | '_' => Token::Word(self.take(is_word)),
            '0'..='9' => Token::Number(self.number()),
            '\'' => Token::Text(self.quoted('\'')?),
            '`' => Token::Name(self.quoted('`')?),
            '@' => self.moment()?,
            '$' => {
                self.at += 1;
                Token::Special(self.take(is_word))
            }
            _ => {
                let sign = SIGNS.iter().find(|sign| self.rest().starts_with(**sign));
                let sign = sign.ok_or_else(|| self.fault("unexpected character"))?;
                self.at += sign.len();
                Token::Sign(sign)
            }
        };
        Ok(Some(token))
    }

    /// Consumes a number. A decimal point is included only if a digit follows it.
    fn number(&mut self) -> &'t str {
        let start = self.at;
        self.take(|letter| letter.is_ascii_digit());
        let rest = self.rest().as_bytes();
        if rest.first() == Some(&b'.') && rest.get(1).is_some_and(u8::is_ascii_digit) {
            self.at += 1;
            self.take(|letter| letter.is_ascii_digit());
        } else if rest.first() == Some(&b'L') {
            self.at += 1;
        }
        self.text.get(start..self.at).unwrap_or_default()
    }

    fn quoted(&mut self, quote: char) -> Result<String, PathError> {
        let start = self.at;
        self.at += 1;
        let mut text = String::new();
        loop {
            text.push_str(self.take(|letter| letter != quote && letter != '\\'));
            let mut rest = self.rest().chars();
            match rest.next() {
                Some('\\') => {
                    self.at += 1;
                    self.escape(&mut text)?;
                }
                Some(_) => {
                    self.at += 1;
                    return Ok(text);
                }
                None => {
                    self.at = start;
                    return Err(self.fault("unterminated string"));
                }
            }
        }
    }

    /// Decodes the escape sequence after a backslash.
    fn escape(&mut self, text: &mut String) -> Result<(), PathError> {
        let Some(letter) = self.rest().chars().next() else { return Ok(()) };
        self.at += letter.len_utf8();
        match letter {
            'r' => text.push('\r'),
            'n' => text.push('\n'),
            't' => text.push('\t'),
            'f' => text.push('\u{c}'),
            'u' => match self.code_unit() {
                Some(first) => {
                    let mut units = vec![first];
                    if (0xd800..0xdc00).contains(&first) && self.rest().starts_with("\\u") {
                        self.at += 2;
                        units.extend(self.code_unit());
                    }
                    let read = String::from_utf16(&units);
                    text.push_str(
                        &read.map_err(|_| self.fault("unpaired surrogate in a Unicode escape"))?,
                    );
                }
                None => text.push('u'),
            },
            other => text.push(other),
        }
        Ok(())
    }

    fn code_unit(&mut self) -> Option<u16> {
        let digits = self.rest().get(..4)?;
        let is_hex = digits.bytes().all(|byte| byte.is_ascii_hexdigit());
        let unit = is_hex.then(|| u16::from_str_radix(digits, 16).ok()).flatten()?;
        self.at += 4;
        Some(unit)
    }

    /// Consumes a date or time literal that starts with `@`.
    fn moment(&mut self) -> Result<Token<'t>, PathError> {
        let rest = self.rest().get(1..).unwrap_or_default();
        let item = if let Some(time) = rest.strip_prefix('T') {
            let length = time_length(time);
            self.at += 2 + length;
            time.get(..length).and_then(Time::parse).map(Item::Time)
        } else {
            let mut length = shape(rest, "dddd");
            for _ in 0..2 {
                length += shape(rest.get(length..).unwrap_or_default(), "-dd");
            }
            let behind = rest.get(length..).unwrap_or_default();
            if let Some(time) = behind.strip_prefix('T') {
                length += 1 + time_length(time);
                let zone = rest.get(length..).unwrap_or_default();
                length += usize::from(zone.starts_with('Z'));
                length += shape(zone, "+dd:dd").max(shape(zone, "-dd:dd"));
                self.at += 1 + length;
                rest.get(..length).and_then(DateTime::parse).map(Item::DateTime)
            } else {
                self.at += 1 + length;
                rest.get(..length).and_then(Date::parse).map(Item::Date)
            }
        };
        item.map(Token::Moment).ok_or_else(|| self.fault("invalid date or time literal"))
    }
}

/// Returns the length of `shape` if `text` starts with that pattern, and otherwise 0. In the
/// pattern, `d` matches a digit.
fn shape(text: &str, shape: &str) -> usize {
    let fits = |(byte, expected): (u8, u8)| {
        if expected == b'd' { byte.is_ascii_digit() } else { byte == expected }
    };
    let has_shape = text.len() >= shape.len() && text.bytes().zip(shape.bytes()).all(fits);
    if has_shape { shape.len() } else { 0 }
}

/// Returns the length of the time of day at the start of `text`.
fn time_length(text: &str) -> usize {
    let mut length = shape(text, "dd");
    for _ in 0..2 {
        length += shape(text.get(length..).unwrap_or_default(), ":dd");
    }
    let rest = text.get(length..).unwrap_or_default();
    if length == 8 && shape(rest, ".d") > 0 {
        let decimals = rest.bytes().skip(1).take_while(u8::is_ascii_digit).count();
        length += 1 + decimals;
    }
    length
}
