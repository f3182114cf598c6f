//! Splits X12 text into segments and elements, using the delimiters that each interchange declares.

use std::borrow::Cow;

use schema_budget::Budget;
use schema_conversion::Refusal;
use schema_types::error_code::ErrorCode;

use crate::dictionary;
use crate::limits::SEGMENT_BYTES_MAX;

/// The number of elements in an ISA segment.
const ISA_ELEMENTS: usize = 16;

/// Estimated memory use of one segment, in bytes, in the segment list and in its loops.
const SEGMENT_MEMORY_BYTES: usize = 128;

/// The delimiters of an interchange.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Delimiters {
    pub(crate) element: char,
    pub(crate) component: char,
    pub(crate) repetition: Option<char>,
    pub(crate) terminator: char,
}

/// One segment.
#[derive(Clone)]
pub(crate) struct Segment<'a> {
    text: Cow<'a, str>,
    pub(crate) marks: Delimiters,
    /// The position in the transaction, where ST is 1. Envelope segments are counted from the start
    /// of the file.
    pub(crate) number: usize,
}

impl Segment<'_> {
    /// Returns the segment identifier.
    pub(crate) fn name(&self) -> &str {
        self.at(0)
    }

    /// Returns the raw segment text, without its terminator.
    pub(crate) fn text(&self) -> &str {
        &self.text
    }

    /// Returns an element with surrounding whitespace trimmed, or an empty string if it is absent.
    pub(crate) fn at(&self, position: usize) -> &str {
        self.raw(position).unwrap_or_default().trim()
    }

    /// Returns an element without trimming it.
    pub(crate) fn raw(&self, position: usize) -> Option<&str> {
        self.text.split(self.marks.element).nth(position)
    }

    /// Returns the number of elements.
    pub(crate) fn length(&self) -> usize {
        self.text.split(self.marks.element).count().saturating_sub(1)
    }

    /// Returns a component of an element, by 1-based index.
    pub(crate) fn part(&self, position: usize, component: usize) -> &str {
        self.parts(position).nth(component.saturating_sub(1)).unwrap_or_default()
    }

    /// Returns the components of an element.
    pub(crate) fn parts(&self, position: usize) -> impl Iterator<Item = &str> {
        self.at(position).split(self.marks.component).map(str::trim)
    }

    /// Returns the repetitions of an element.
    pub(crate) fn repeats(&self, position: usize) -> impl Iterator<Item = &str> {
        let repetition = self.marks.repetition;
        let values = self.at(position).split(move |letter| Some(letter) == repetition);
        values.map(str::trim).filter(|value| !value.is_empty())
    }

    /// Returns whether the segment has the given name and qualifier (first element).
    pub(crate) fn is(&self, name: &str, qualifier: &str) -> bool {
        self.name() == name && self.at(1) == qualifier
    }
}

/// Splits a file into its segments, in order.
///
/// # Errors
/// Fails if the file has no readable ISA, a segment is too long, or there are too many segments for
/// the file's size.
pub(crate) fn segments(text: &str) -> Result<Vec<Segment<'_>>, Refusal> {
    let mut rest = skip_gaps(text);
    let mut found: Vec<Segment<'_>> = Vec::new();
    let (mut layout, mut number, mut begin) = (None, 0, 0);
    let mut budget = Budget::for_input(text.len());
    while !rest.is_empty() {
        if is_isa(rest) {
            fix_component_separator(found.get_mut(begin..).unwrap_or_default());
            begin = found.len();
            layout = Some((Delimiters::from_isa(rest)?, is_wrapped(rest)));
        }
        let Some((marks, is_wrapped)) = layout else {
            let reason = "the file does not begin with an ISA segment";
            return Err(Refusal::new(ErrorCode::FileUnreadable, "ISA", reason));
        };
        let (segment, after) = split_first_segment(rest, marks, is_wrapped);
        if segment.len() > SEGMENT_BYTES_MAX {
            let reason = format!("the segment has more than {SEGMENT_BYTES_MAX} bytes");
            let place = format!("segment[{}]", found.len() + 1);
            return Err(Refusal::new(ErrorCode::FileTooLarge, place, reason));
        }
        rest = skip_gaps(after);
        let segment = Segment { text: without_breaks(segment), marks, number: 0 };
        if segment.text.trim().is_empty() {
            continue;
        }
        number = if segment.name() == "ST" { 1 } else { number + 1 };
        budget.charge(SEGMENT_MEMORY_BYTES)?;
        found.push(Segment { number, ..segment });
    }
    fix_component_separator(found.get_mut(begin..).unwrap_or_default());
    Ok(found)
}

/// Skips the whitespace, control characters and byte order marks that editors, email and legacy
/// systems insert between segments.
fn skip_gaps(text: &str) -> &str {
    text.trim_start_matches(|letter: char| {
        letter.is_whitespace() || letter.is_control() || letter == '\u{FEFF}'
    })
}

fn is_isa(rest: &str) -> bool {
    let next = rest.strip_prefix("ISA").and_then(|rest| rest.chars().next());
    next.is_some_and(|mark| !mark.is_alphanumeric() && !mark.is_whitespace())
}

/// Returns whether the text is hard-wrapped at a fixed line length.
fn is_wrapped(isa: &str) -> bool {
    const SHORTEST: usize = 60;
    let mut lines = isa.lines().map(|line| line.trim_end_matches('\r').len());
    matches!((lines.next(), lines.next()), (Some(one), Some(two)) if one == two && one >= SHORTEST)
}

/// Returns the first segment and the remaining text. If a terminator is missing, a line that starts
/// with a segment identifier starts a new segment.
fn split_first_segment(rest: &str, marks: Delimiters, is_wrapped: bool) -> (&str, &str) {
    let is_mark = |letter: char| letter == marks.terminator || (letter == '\n' && !is_wrapped);
    for (at, mark) in rest.match_indices(is_mark) {
        let (segment, after) = (rest.get(..at), rest.get(at + mark.len()..));
        let (Some(segment), Some(after)) = (segment, after) else { continue };
        if mark.starts_with(marks.terminator) || begins_segment(after, marks) {
            return (segment, after);
        }
    }
    (rest, "")
}

fn begins_segment(text: &str, marks: Delimiters) -> bool {
    let name = skip_gaps(text).split(marks.element).next().unwrap_or_default();
    dictionary::elements(name).is_some()
}

fn without_breaks(segment: &str) -> Cow<'_, str> {
    if segment.contains(char::is_control) {
        return Cow::Owned(segment.chars().filter(|letter| !letter.is_control()).collect());
    }
    Cow::Borrowed(segment)
}

impl Delimiters {
    /// Detects the delimiters of an ISA. Counts elements instead of using fixed offsets, because
    /// editors trim the padding.
    fn from_isa(isa: &str) -> Result<Self, Refusal> {
        let refuse =
            |reason: &str| Err(Refusal::new(ErrorCode::FileUnreadable, "ISA", reason.to_owned()));
        let Some(element) = isa.chars().nth(3) else {
            return refuse("the ISA segment is truncated");
        };
        let last = isa.match_indices(element).nth(ISA_ELEMENTS - 1);
        let (head, tail) = match last {
            Some((at, mark)) => (isa.get(..at), isa.get(at + mark.len()..)),
            None => (None, None),
        };
        let (Some(head), Some(tail)) = (head, tail) else {
            return refuse("the ISA segment has fewer than 16 elements");
        };
        if head.contains(&format!("GS{element}")) {
            return refuse("the ISA segment has fewer than 16 elements");
        }
        let mut letters = tail.chars();
        let first = letters.next().unwrap_or('\n');
        let second = letters.find(|letter| *letter != ' ').unwrap_or('\n');
        let line = tail.lines().nth(1).unwrap_or_default();
        let is_left_out = first.is_whitespace()
            || second.is_alphanumeric()
            || (second.is_whitespace() && line.trim_end().ends_with(first));
        let (component, terminator) = if is_left_out { (':', first) } else { (first, second) };
        let terminator = if terminator == '\r' { '\n' } else { terminator };
        let mut repetition = head.split(element).nth(11).unwrap_or_default().trim().chars();
        let repetition = repetition.next().filter(|mark| !mark.is_alphanumeric());
        let repetition = repetition.filter(|mark| ![element, component].contains(mark));
        if component.is_alphanumeric() || terminator.is_alphanumeric() {
            return refuse("the delimiters are missing or alphanumeric");
        }
        Ok(Self { element, component, repetition, terminator })
    }
}

/// Corrects the component separator, because some senders do not use the one declared in ISA16. The
/// actual separator is taken from the first composite of qualifier and code.
fn fix_component_separator(interchange: &mut [Segment<'_>]) {
    const COMPOSITE_ELEMENTS: [(&str, usize); 5] =
        [("HI", 1), ("SV1", 1), ("SV2", 2), ("SV3", 1), ("SVC", 1)];
    const COMMON_SEPARATORS: [char; 5] = [':', '>', '<', '|', '^'];
    let used = interchange.iter().find_map(|segment| {
        let (_, position) = COMPOSITE_ELEMENTS.iter().find(|(name, _)| *name == segment.name())?;
        let mark = segment.at(*position).chars().find(|letter| !letter.is_alphanumeric())?;
        Some(mark)
    });
    let Some(used) = used.filter(|mark| COMMON_SEPARATORS.contains(mark)) else { return };
    for segment in interchange {
        if segment.marks.component != used && segment.marks.repetition != Some(used) {
            segment.marks.component = used;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ISA: &str = "ISA*00*          *00*          *ZZ*A              *ZZ*B              \
                       *261224*1200*^*00501*000000001*0*T*:~";

    fn read(text: &str) -> Vec<Vec<String>> {
        let segments = segments(text).unwrap();
        let elements = |segment: &Segment<'_>| {
            segment.text().split(segment.marks.element).map(|text| text.trim().to_owned()).collect()
        };
        segments.iter().map(elements).collect()
    }

    #[test]
    fn any_layout_gives_the_same_segments() {
        let plain = format!("{ISA}GS*HC*A*B~HI*BK:0340~IEA*1*000000001~");
        let expected = read(&plain);
        assert_eq!(expected.len(), 4);
        let trimmed: String = plain.replace("          ", "").replace("    ", "");
        let wrapped: Vec<String> =
            plain.as_bytes().chunks(70).map(|line| String::from_utf8_lossy(line).into()).collect();
        let variants = [
            plain.replace('~', "~\r\n"),
            plain.replace('~', " ~ \n\n"),
            plain.replace('~', "\n"),
            plain.replace('~', "\r\n"),
            plain.replace('*', "|"),
            trimmed.clone(),
            trimmed.replace('~', "~\n").replace("*T*:~", "*T*~"),
            trimmed.replace("*T*:~", "*T*~"),
            wrapped.join("\r\n"),
            format!("\u{FEFF}\n {plain}\u{1A}"),
            plain.replace('~', "~\n").replace("A*B~", "A*B"),
        ];
        for variant in variants {
            let found = read(&variant);
            let without_isa =
                |list: &[Vec<String>]| list.iter().skip(1).cloned().collect::<Vec<_>>();
            assert_eq!(without_isa(&found), without_isa(&expected), "{variant}");
        }
    }

    #[test]
    fn elements_are_counted_from_one() {
        let text = format!("{ISA}EB*1**1^33*HC:99213:25~");
        let found = segments(&text).unwrap();
        let segment = &found[1];
        assert_eq!(segment.name(), "EB");
        assert_eq!((segment.at(1), segment.at(2), segment.at(9)), ("1", "", ""));
        assert_eq!(segment.repeats(3).collect::<Vec<_>>(), ["1", "33"]);
        assert_eq!(
            (segment.part(4, 2), segment.part(4, 3), segment.part(4, 4)),
            ("99213", "25", "")
        );
        assert_eq!(segment.length(), 4);
    }

    #[test]
    fn component_separator_is_detected_from_codes() {
        let text = format!("{ISA}ST*837*1~CLM*1*5***11>B>1~HI*BK>0340~");
        assert_eq!(segments(&text).unwrap()[2].part(5, 3), "1");
    }

    #[test]
    fn non_x12_input_is_rejected() {
        for text in
            ["", "GS*HC~", "ISA*00*~", "ISABELLA", "ISA*1*2~GS*1*2*3*4*5*6*7*8*9*0*1*2*3*4*5~"]
        {
            let refused = segments(text).map(|found| found.len());
            assert!(matches!(refused, Ok(0) | Err(_)), "{text}");
        }
    }
}
