//! What people and programs see: tables and words for people, one JSON object as the last line of
//! standard output for programs. Colours only on a terminal, unless somebody says otherwise.

use std::io::{ErrorKind, IsTerminal, Write};
use std::sync::OnceLock;

use serde_json::Value;

use crate::failure::Failure;

/// The Unicode noncharacters that stand for colours until a line is printed, with their escape
/// sequences; the last one ends a colour. No escape character of the text itself is ever printed.
const MARKS: [(char, &str); 6] = [
    ('\u{fdd0}', "\u{1b}[31m"),
    ('\u{fdd1}', "\u{1b}[32m"),
    ('\u{fdd2}', "\u{1b}[33m"),
    ('\u{fdd3}', "\u{1b}[2m"),
    ('\u{fdd4}', "\u{1b}[1m"),
    ('\u{fdd5}', "\u{1b}[0m"),
];

/// Where output goes.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Screen {
    /// A program reads standard output; people read standard error.
    pub(crate) is_json: bool,
    has_colours: bool,
}

/// A colour of the terminal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Colour {
    Red,
    Green,
    Yellow,
    Faint,
    Bold,
}

/// When there are colours; `Auto`: on a terminal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Colours {
    Auto,
    Always,
    Never,
}

impl Colours {
    /// What holds where nobody says it: <https://no-color.org>, and terminals that know none.
    pub(crate) fn usual(variable: &dyn Fn(&str) -> Option<String>) -> Self {
        let is_unwanted = variable("NO_COLOR").is_some_and(|value| !value.is_empty());
        let is_plain = variable("TERM").as_deref() == Some("dumb");
        if is_unwanted || is_plain { Self::Never } else { Self::Auto }
    }

    /// Whether a stream gets colours.
    pub(crate) fn are_on(self, stream: &dyn IsTerminal) -> bool {
        match self {
            Self::Auto => stream.is_terminal(),
            Self::Always => true,
            Self::Never => false,
        }
    }
}

impl Screen {
    /// Without colours.
    #[cfg(test)]
    pub(crate) const fn new(is_json: bool) -> Self {
        Self { is_json, has_colours: false }
    }

    /// Colours as wanted on the stream that people read.
    pub(crate) fn coloured(is_json: bool, colours: Colours) -> Self {
        let has_colours = match is_json {
            true => colours.are_on(&std::io::stderr()),
            false => colours.are_on(&std::io::stdout()),
        };
        Self { is_json, has_colours }
    }

    /// A line for a person.
    pub(crate) fn say(&self, line: impl AsRef<str>) {
        if self.is_json { self.note(line) } else { write_line(&self.shown(line.as_ref())) }
    }

    /// A line that is about the work and not its result.
    pub(crate) fn note(&self, line: impl AsRef<str>) {
        // There is nobody else to tell.
        let _unheard = writeln!(std::io::stderr(), "{}", self.shown(line.as_ref()));
    }

    /// A line as it is printed: harmless, and with the colours of [`Screen::paint`].
    fn shown(self, line: &str) -> String {
        let line = harmless(line);
        let mut shown = String::with_capacity(line.len());
        for character in line.chars() {
            match MARKS.iter().find(|(mark, _)| *mark == character) {
                Some((_, sequence)) if self.has_colours => shown.push_str(sequence),
                Some(_) => {}
                None => shown.push(character),
            }
        }
        shown
    }

    /// The result for a program, if one reads; call it last.
    pub(crate) fn result(&self, value: &Value) {
        if self.is_json {
            output(&value.to_string());
        }
    }

    /// Text in a colour, for [`Screen::say`] and [`Screen::note`].
    pub(crate) fn paint(&self, colour: Colour, text: &str) -> String {
        if !self.has_colours {
            return text.to_owned();
        }
        let (mark, _) = match colour {
            Colour::Red => MARKS[0],
            Colour::Green => MARKS[1],
            Colour::Yellow => MARKS[2],
            Colour::Faint => MARKS[3],
            Colour::Bold => MARKS[4],
        };
        format!("{mark}{text}{}", MARKS[5].0)
    }

    /// The colour of a band or severity.
    pub(crate) fn paint_band(&self, band: &str) -> String {
        match band {
            "high" | "critical" => self.paint(Colour::Red, band),
            "medium" | "low-medium" | "warning" => self.paint(Colour::Yellow, band),
            _ => band.to_owned(),
        }
    }
}

/// Why standard output takes no more.
static BROKEN: OnceLock<ErrorKind> = OnceLock::new();

/// Text that cannot control a terminal. Control characters other than tab and line feed, and those
/// that reorder or break a line, are written as in JSON, so that JSON keeps its meaning.
fn harmless(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for character in text.chars() {
        let is_control = character.is_control() && !matches!(character, '\n' | '\t');
        if is_control || changes_layout(character) {
            shown.extend(["\\u".to_owned(), format!("{:04x}", u32::from(character))]);
        } else {
            shown.push(character);
        }
    }
    shown
}

/// The bidirectional controls of Unicode, and its line and paragraph separators.
const fn changes_layout(character: char) -> bool {
    matches!(
        character,
        '\u{061c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}'
    )
}

/// A line on standard output that is the result itself.
pub(crate) fn output(line: &str) {
    write_line(&harmless(line));
}

/// Bytes on standard output that are the result itself: unchanged for a file or a pipe, and as
/// harmless text for a terminal.
pub(crate) fn output_bytes(bytes: &[u8]) {
    if std::io::stdout().is_terminal() {
        let text = String::from_utf8_lossy(bytes).replace("\r\n", "\n").replace('\r', "\n");
        write(harmless(&text).as_bytes());
    } else {
        write(bytes);
    }
}

fn write_line(line: &str) {
    write(format!("{line}\n").as_bytes());
}

/// After a part could not be written nothing more is: a file with a hole in it would pass for a
/// whole one.
fn write(bytes: &[u8]) {
    if BROKEN.get().is_some() {
        return;
    }
    let mut stream = std::io::stdout();
    if let Err(error) = stream.write_all(bytes).and_then(|()| stream.flush()) {
        let _is_first = BROKEN.set(error.kind());
    }
}

/// Whether nobody reads any more (`medulla ... | head`): a command that only shows may end.
pub(crate) fn is_unread() -> bool {
    BROKEN.get().is_some()
}

/// Whether everything was written that should be. A reader that had enough is no failure.
///
/// # Errors
/// [`Failure::Failed`] when a part of it is missing, for example on a full disk.
pub(crate) fn finish_output() -> Result<(), Failure> {
    match BROKEN.get() {
        None | Some(ErrorKind::BrokenPipe) => Ok(()),
        Some(kind) => Err(Failure::failed(format!("standard output is not complete: {kind}"))),
    }
}

/// Rows under a head, columns as wide as their widest cell.
#[derive(Debug, Default)]
pub(crate) struct Table {
    rows: Vec<Vec<String>>,
}

impl Table {
    pub(crate) fn new(head: &[&str]) -> Self {
        Self { rows: vec![head.iter().map(|&name| name.to_owned()).collect()] }
    }

    /// Adds a row. Instants are shown in the person's zone.
    pub(crate) fn row(&mut self, cells: impl IntoIterator<Item = String>) {
        self.rows
            .push(cells.into_iter().map(|cell| harmless(&crate::when::shown(&cell))).collect());
    }

    /// The lines, numbers to the right.
    pub(crate) fn lines(&self) -> Vec<String> {
        let columns = self.rows.iter().map(Vec::len).max().unwrap_or(0);
        let cell = |row: &[String], column: usize| row.get(column).cloned().unwrap_or_default();
        let shape: Vec<(usize, bool)> = (0..columns)
            .map(|column| {
                let width = self.rows.iter().map(|row| visible(&cell(row, column))).max();
                let body = self.rows.iter().skip(1).map(|row| cell(row, column));
                let mut filled = body.filter(|text| !text.is_empty()).peekable();
                let is_number = filled.peek().is_some() && filled.all(|text| is_number(&text));
                (width.unwrap_or(0), is_number)
            })
            .collect();
        let line = |row: &Vec<String>| {
            let cells = shape.iter().enumerate().map(|(column, (width, to_the_right))| {
                let text = cell(row, column);
                let pad = " ".repeat(width.saturating_sub(visible(&text)));
                if *to_the_right { format!("{pad}{text}") } else { format!("{text}{pad}") }
            });
            cells.collect::<Vec<_>>().join("  ").trim_end().to_owned()
        };
        self.rows.iter().map(line).collect()
    }

    /// Shows the table to a person; a program gets the same as JSON.
    pub(crate) fn print(&self, screen: &Screen) {
        if !screen.is_json {
            self.lines().iter().for_each(|line| screen.say(line));
        }
    }
}

fn is_number(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit() || matches!(byte, b'.' | b'-' | b','))
}

/// Characters that take room: the marks of colours do not.
fn visible(text: &str) -> usize {
    text.chars().filter(|character| MARKS.iter().all(|(mark, _)| mark != character)).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn colours_are_for_terminals_and_for_who_asks() {
        let usual = |name: &str, value: &str| {
            Colours::usual(&|asked| (asked == name).then(|| value.to_owned()))
        };
        assert_eq!(usual("NO_COLOR", "1"), Colours::Never);
        assert_eq!(usual("TERM", "dumb"), Colours::Never);
        assert_eq!(usual("NO_COLOR", ""), Colours::Auto);
        let file = tempfile::tempfile().unwrap();
        assert_eq!([Colours::Auto, Colours::Always].map(|it| it.are_on(&file)), [false, true]);
    }

    #[test]
    fn columns_line_up_whatever_their_colours() {
        let screen = Screen { is_json: false, has_colours: true };
        let mut table = Table::new(&["ward", "note", "beds"]);
        table.row(["ICU1".to_owned(), screen.paint(Colour::Red, "full"), "4".to_owned()]);
        table.row(["MED1".to_owned(), String::new(), "120".to_owned()]);
        let lines: Vec<String> = table.lines().iter().map(|line| screen.shown(line)).collect();
        let full = "ICU1  \u{1b}[31mfull\u{1b}[0m     4";
        assert_eq!(lines, ["ward  note  beds", full, "MED1         120"]);
    }

    #[test]
    fn stored_text_cannot_control_the_terminal() {
        let screen = Screen { is_json: false, has_colours: true };
        let name = screen.paint(Colour::Bold, "A\u{1b}[31m\u{9b}2J\r\u{7}");
        assert_eq!(screen.shown(&name), "\u{1b}[1mA\\u001b[31m\\u009b2J\\u000d\\u0007\u{1b}[0m");
        assert_eq!(screen.shown("a\u{202e}b\u{2066}"), "a\\u202eb\\u2066");
        let value = Value::from("\u{9b}\u{7f}\u{1b}");
        let printed = harmless(&value.to_string());
        assert!(!printed.contains(char::is_control));
        assert_eq!(serde_json::from_str::<Value>(&printed).unwrap(), value);
    }
}
