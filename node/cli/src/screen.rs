//! Command output: tables and text for users, and one JSON object on the last line of standard
//! output for programs. By default, colours are used only on a terminal.

use std::io::{ErrorKind, IsTerminal, Write};
use std::sync::OnceLock;

use serde_json::Value;

use crate::failure::Failure;

/// The Unicode noncharacters that represent colours until a line is printed, with their escape
/// sequences. The last entry resets the colour. Escape characters in the text itself are never
/// printed.
const MARKS: [(char, &str); 6] = [
    ('\u{fdd0}', "\u{1b}[31m"),
    ('\u{fdd1}', "\u{1b}[32m"),
    ('\u{fdd2}', "\u{1b}[33m"),
    ('\u{fdd3}', "\u{1b}[2m"),
    ('\u{fdd4}', "\u{1b}[1m"),
    ('\u{fdd5}', "\u{1b}[0m"),
];

/// The output settings of a command.
#[derive(Debug, Clone, Copy)]
pub struct Screen {
    /// Whether standard output is reserved for JSON. Human-readable text then goes to standard
    /// error.
    pub(crate) is_json: bool,
    has_colours: bool,
}

/// A terminal colour.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Colour {
    /// Red text.
    Red,
    /// Green text.
    Green,
    /// Yellow text.
    Yellow,
    /// Dimmed text.
    Faint,
    /// Bold text.
    Bold,
}

/// When to use colours. `Auto` uses them only on a terminal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Colours {
    /// Only on a terminal.
    Auto,
    /// Even if the output is redirected.
    Always,
    /// Plain text only.
    Never,
}

impl Colours {
    /// Returns the default setting, which honours <https://no-color.org> and `TERM=dumb`.
    pub fn from_environment(variable: &dyn Fn(&str) -> Option<String>) -> Self {
        let is_unwanted = variable("NO_COLOR").is_some_and(|value| !value.is_empty());
        let is_plain = variable("TERM").as_deref() == Some("dumb");
        if is_unwanted || is_plain { Self::Never } else { Self::Auto }
    }

    /// Returns whether to use colours on a stream.
    pub fn are_on(self, stream: &dyn IsTerminal) -> bool {
        match self {
            Self::Auto => stream.is_terminal(),
            Self::Always => true,
            Self::Never => false,
        }
    }
}

impl Screen {
    /// Creates a screen without colours.
    #[cfg(test)]
    pub const fn new(is_json: bool) -> Self {
        Self { is_json, has_colours: false }
    }

    /// Creates a screen that applies the colour setting to the human-readable stream.
    pub fn coloured(is_json: bool, colours: Colours) -> Self {
        let has_colours = match is_json {
            true => colours.are_on(&std::io::stderr()),
            false => colours.are_on(&std::io::stdout()),
        };
        Self { is_json, has_colours }
    }

    /// Prints a human-readable line.
    pub fn say(&self, line: impl AsRef<str>) {
        if self.is_json { self.note(line) } else { write_line(&self.render_line(line.as_ref())) }
    }

    /// Prints a status or diagnostic line to standard error.
    pub fn note(&self, line: impl AsRef<str>) {
        // A failure to write to standard error cannot be reported anywhere.
        let _unheard = writeln!(std::io::stderr(), "{}", self.render_line(line.as_ref()));
    }

    /// Escapes control characters in a line and applies the colours from [`Screen::paint`].
    fn render_line(self, line: &str) -> String {
        let line = escape_controls(line);
        let mut rendered = String::with_capacity(line.len());
        for character in line.chars() {
            match MARKS.iter().find(|(mark, _)| *mark == character) {
                Some((_, sequence)) if self.has_colours => rendered.push_str(sequence),
                Some(_) => {}
                None => rendered.push(character),
            }
        }
        rendered
    }

    /// Prints the result as JSON if JSON output is enabled. Call this last.
    pub fn result(&self, value: &Value) {
        if self.is_json {
            output(&value.to_string());
        }
    }

    /// Marks text with a colour for [`Screen::say`] and [`Screen::note`].
    pub fn paint(&self, colour: Colour, text: &str) -> String {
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

    /// Colours the name of a score band or severity.
    pub fn paint_band(&self, band: &str) -> String {
        match band {
            "high" | "critical" => self.paint(Colour::Red, band),
            "medium" | "low-medium" | "warning" => self.paint(Colour::Yellow, band),
            _ => band.to_owned(),
        }
    }
}

/// The first error that occurred while writing to standard output.
static STDOUT_ERROR: OnceLock<ErrorKind> = OnceLock::new();

/// Escapes text so that it cannot control a terminal. Control characters other than tab and line
/// feed, and characters that reorder or break a line, are written as JSON escapes, so JSON text
/// keeps its meaning.
fn escape_controls(text: &str) -> String {
    let mut rendered = String::with_capacity(text.len());
    for character in text.chars() {
        let is_control = character.is_control() && !matches!(character, '\n' | '\t');
        if is_control || changes_layout(character) {
            rendered.extend(["\\u".to_owned(), format!("{:04x}", u32::from(character))]);
        } else {
            rendered.push(character);
        }
    }
    rendered
}

/// Returns whether the character is a Unicode bidirectional control, line separator or paragraph
/// separator.
const fn changes_layout(character: char) -> bool {
    matches!(
        character,
        '\u{061c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}'
    )
}

/// Writes a line of the command's result to standard output.
pub fn output(line: &str) {
    write_line(&escape_controls(line));
}

/// Writes bytes of the command's result to standard output: unchanged for a file or pipe, and with
/// control characters escaped for a terminal.
pub(crate) fn output_bytes(bytes: &[u8]) {
    if std::io::stdout().is_terminal() {
        let text = String::from_utf8_lossy(bytes).replace("\r\n", "\n").replace('\r', "\n");
        write(escape_controls(&text).as_bytes());
    } else {
        write(bytes);
    }
}

fn write_line(line: &str) {
    write(format!("{line}\n").as_bytes());
}

/// Writes to standard output. After a failed write nothing more is written, because output with a
/// gap could be mistaken for complete output.
fn write(bytes: &[u8]) {
    if STDOUT_ERROR.get().is_some() {
        return;
    }
    let mut stream = std::io::stdout();
    if let Err(error) = stream.write_all(bytes).and_then(|()| stream.flush()) {
        let _is_first = STDOUT_ERROR.set(error.kind());
    }
}

/// Returns whether standard output is closed (`medulla ... | head`), in which case a read-only
/// command may stop.
pub(crate) fn is_stdout_closed() -> bool {
    STDOUT_ERROR.get().is_some()
}

/// Checks that all output was written. A pipe closed by its reader is not an error.
///
/// # Errors
/// Returns [`Failure::Failed`] if some output was lost, for example because the disk is full.
pub fn finish_output() -> Result<(), Failure> {
    match STDOUT_ERROR.get() {
        None | Some(ErrorKind::BrokenPipe) => Ok(()),
        Some(kind) => Err(Failure::failed(format!("standard output is not complete: {kind}"))),
    }
}

/// A table with a header row. Each column is as wide as its widest cell.
#[derive(Debug, Default)]
pub struct Table {
    rows: Vec<Vec<String>>,
}

impl Table {
    /// Creates a table with a header row.
    pub fn new(head: &[&str]) -> Self {
        Self { rows: vec![head.iter().map(|&name| name.to_owned()).collect()] }
    }

    /// Adds a row. Timestamps are displayed in the user's time zone.
    pub fn row(&mut self, cells: impl IntoIterator<Item = String>) {
        self.rows.push(
            cells
                .into_iter()
                .map(|cell| escape_controls(&crate::local_time::format_local(&cell)))
                .collect(),
        );
    }

    /// Formats the table as lines, with numeric columns right-aligned.
    pub fn lines(&self) -> Vec<String> {
        let columns = self.rows.iter().map(Vec::len).max().unwrap_or(0);
        let cell = |row: &[String], column: usize| row.get(column).cloned().unwrap_or_default();
        let shape: Vec<(usize, bool)> = (0..columns)
            .map(|column| {
                let width = self.rows.iter().map(|row| visible_width(&cell(row, column))).max();
                let body = self.rows.iter().skip(1).map(|row| cell(row, column));
                let mut filled = body.filter(|text| !text.is_empty()).peekable();
                let is_number = filled.peek().is_some() && filled.all(|text| is_number(&text));
                (width.unwrap_or(0), is_number)
            })
            .collect();
        let line = |row: &Vec<String>| {
            let cells = shape.iter().enumerate().map(|(column, (width, to_the_right))| {
                let text = cell(row, column);
                let pad = " ".repeat(width.saturating_sub(visible_width(&text)));
                if *to_the_right { format!("{pad}{text}") } else { format!("{text}{pad}") }
            });
            cells.collect::<Vec<_>>().join("  ").trim_end().to_owned()
        };
        self.rows.iter().map(line).collect()
    }

    /// Prints the table, unless JSON output is enabled.
    pub fn print(&self, screen: &Screen) {
        if !screen.is_json {
            self.lines().iter().for_each(|line| screen.say(line));
        }
    }
}

fn is_number(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit() || matches!(byte, b'.' | b'-' | b','))
}

/// Returns the number of visible characters, excluding colour markers.
fn visible_width(text: &str) -> usize {
    text.chars().filter(|character| MARKS.iter().all(|(mark, _)| mark != character)).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn colours_are_used_on_terminals_or_on_request() {
        let usual = |name: &str, value: &str| {
            Colours::from_environment(&|requested| (requested == name).then(|| value.to_owned()))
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
        let lines: Vec<String> =
            table.lines().iter().map(|line| screen.render_line(line)).collect();
        let full = "ICU1  \u{1b}[31mfull\u{1b}[0m     4";
        assert_eq!(lines, ["ward  note  beds", full, "MED1         120"]);
    }

    #[test]
    fn stored_text_cannot_control_the_terminal() {
        let screen = Screen { is_json: false, has_colours: true };
        let name = screen.paint(Colour::Bold, "A\u{1b}[31m\u{9b}2J\r\u{7}");
        assert_eq!(
            screen.render_line(&name),
            "\u{1b}[1mA\\u001b[31m\\u009b2J\\u000d\\u0007\u{1b}[0m"
        );
        assert_eq!(screen.render_line("a\u{202e}b\u{2066}"), "a\\u202eb\\u2066");
        let value = Value::from("\u{9b}\u{7f}\u{1b}");
        let printed = escape_controls(&value.to_string());
        assert!(!printed.contains(char::is_control));
        assert_eq!(serde_json::from_str::<Value>(&printed).unwrap(), value);
    }
}
