//! X12 syntax rules: required segments and elements, and element formats.

use chrono::NaiveDate;

use super::fault::{ElementFault, Fault};
use crate::context::amount;
use crate::dictionary::{Element, Kind, elements, has_qualifier, segments_of};
use crate::envelope::Set;
use crate::limits::FAULTS_MAX;
use crate::segment::Segment;

/// A segment that a loop requires.
struct Required {
    transaction: &'static str,
    /// The segment that starts the loop, with the element position and code that identify it.
    begins: (&'static str, usize, &'static str),
    /// The required segment, as `NAME` or `NAME*CODE`. `|` separates alternatives.
    expected: &'static str,
    /// The segments that may precede it in the loop.
    before: &'static str,
}

const fn required(
    transaction: &'static str,
    begins: (&'static str, usize, &'static str),
    expected: &'static str,
    before: &'static str,
) -> Required {
    Required { transaction, begins, expected, before }
}

const CLAIM_HEAD: &str = "DTP CL1 DN1 DN2 PWK CN1 AMT REF K3 NTE CR1 CR2 CRC";

const REQUIRED: [Required; 20] = [
    required("837", ("HL", 3, "20"), "NM1*85", "PRV CUR"),
    required("837", ("HL", 3, "22"), "SBR", ""),
    required("837", ("HL", 3, "22"), "NM1*IL", "SBR PAT"),
    required("837", ("HL", 3, "23"), "PAT", ""),
    required("837", ("HL", 3, "23"), "NM1*QC", "PAT"),
    required("837", ("CLM", 0, "CLM"), "HI", CLAIM_HEAD),
    required("837", ("CLM", 0, "CLM"), "LX", ""),
    required("837", ("LX", 0, "LX"), "SV1|SV2|SV3", ""),
    required("835", ("BPR", 0, "BPR"), "TRN", ""),
    required("835", ("BPR", 0, "BPR"), "N1*PR", "TRN CUR REF DTM"),
    required("835", ("BPR", 0, "BPR"), "N1*PE", "TRN CUR REF DTM N1 N3 N4 PER"),
    required("835", ("CLP", 0, "CLP"), "NM1*QC", "CAS"),
    required("834", ("BGN", 0, "BGN"), "N1*P5", "REF DTP AMT QTY"),
    required("834", ("BGN", 0, "BGN"), "N1*IN", "REF DTP AMT QTY N1"),
    required("834", ("INS", 0, "INS"), "REF*0F", "REF"),
    required("834", ("INS", 0, "INS"), "NM1*IL|NM1*74", "REF DTP"),
    required("270", ("HL", 3, "20"), "NM1", ""),
    required("271", ("HL", 3, "20"), "NM1", "AAA"),
    required("276", ("HL", 3, "20"), "NM1", ""),
    required("277", ("HL", 3, "20"), "NM1", ""),
];

/// The allowed codes by segment and element position.
const CODES: [(&str, usize, &[&str]); 9] = [
    ("NM1", 2, &["1", "2", "3", "4", "5", "6", "7", "8"]),
    ("HL", 4, &["0", "1"]),
    ("SBR", 1, &["A", "B", "C", "D", "E", "F", "G", "H", "P", "S", "T", "U"]),
    ("INS", 1, &["Y", "N"]),
    ("BPR", 3, &["C", "D"]),
    ("CAS", 1, &["CO", "CR", "OA", "PI", "PR"]),
    ("DMG", 3, &["F", "M", "U", "A", "B", "C", "I", "K", "N", "X"]),
    (
        "CLP",
        2,
        &[
            "1", "2", "3", "4", "5", "10", "13", "15", "16", "17", "19", "20", "21", "22", "23",
            "25", "27",
        ],
    ),
    ("EB", 11, &["Y", "N", "U"]),
];

/// Segments with a date format qualifier, and its position. The next element is a date in that
/// format.
const DATED: [(&str, usize); 4] = [("DTP", 2), ("DMG", 1), ("PAT", 5), ("INS", 11)];

/// Returns the segment errors of a transaction.
pub(super) fn faults(set: &Set<'_>) -> Vec<Fault> {
    let Some(names) = segments_of(set.kind()) else { return Vec::new() };
    let names: Vec<&str> = names.collect();
    let mut found = missing(set);
    for segment in set.segments.iter().skip(1) {
        if found.len() >= FAULTS_MAX {
            break;
        }
        let name = segment.name();
        let wrong = match () {
            () if elements(name).is_none() => Some(("1", vec![])),
            () if !names.contains(&name) => Some(("6", vec![])),
            () => Some(("8", element_faults(set, segment))).filter(|(_, wrong)| !wrong.is_empty()),
        };
        if let Some((code, elements)) = wrong {
            let (segment, number) = (short_name(name), segment.number);
            found.push(Fault { segment, number, code, elements });
        }
    }
    found.sort_by_key(|fault| fault.number);
    found
}

/// Fits a segment name to the two or three characters that an acknowledgement allows.
fn short_name(name: &str) -> String {
    let plain: String = name.chars().filter(char::is_ascii_alphanumeric).take(3).collect();
    format!("{plain:X<2}")
}

/// Returns errors for the required segments that are missing from their loops.
fn missing(set: &Set<'_>) -> Vec<Fault> {
    // Diagnoses are required from version 5010, except in dental claims.
    let needs_diagnosis = ["X222", "X223"].iter().any(|guide| set.guide().contains(guide));
    let rules: Vec<&Required> = REQUIRED
        .iter()
        .filter(|rule| rule.transaction == set.kind())
        .filter(|rule| rule.expected != "HI" || needs_diagnosis)
        .collect();
    let mut found = Vec::new();
    for (at, begin) in set.segments.iter().enumerate() {
        let mut own = None;
        for rule in &rules {
            let (name, position, code) = rule.begins;
            if begin.name() != name || begin.at(position) != code || found.len() >= FAULTS_MAX {
                continue;
            }
            let own: &[Segment<'_>] = own.get_or_insert_with(|| {
                let rest = set.segments.get(at + 1..).unwrap_or_default();
                let length = rest.iter().take_while(|next| !ends(name, next)).count();
                rest.get(..length).unwrap_or_default()
            });
            if rule.expected.split('|').any(|one| has(own, one)) {
                continue;
            }
            let is_before =
                |one: &&Segment<'_>| rule.before.split(' ').any(|name| name == one.name());
            // A missing `LX` has no fixed position in the loop, so it is reported at the loop's
            // end.
            let before = match rule.expected {
                "LX" => own.len(),
                _ => own.iter().take_while(is_before).count(),
            };
            let segment = rule.expected.split(['*', '|']).next().unwrap_or_default().to_owned();
            found.push(Fault {
                segment,
                number: begin.number + before + 1,
                code: "3",
                elements: vec![],
            });
        }
    }
    found
}

/// Returns whether `next` ends the loop that the segment `begin` started.
fn ends(begin: &str, next: &Segment<'_>) -> bool {
    let ends: &[&str] = match begin {
        "HL" => &["HL", "CLM"],
        "CLM" => &["CLM", "HL"],
        "LX" => &["LX", "CLM", "HL"],
        "BPR" => &["LX", "CLP", "PLB"],
        "CLP" => &["CLP", "LX", "PLB"],
        _ => &["INS"],
    };
    ends.contains(&next.name())
}

fn has(segments: &[Segment<'_>], expected: &str) -> bool {
    let (name, code) = expected.split_once('*').unwrap_or((expected, ""));
    segments.iter().any(|one| one.name() == name && (code.is_empty() || one.at(1) == code))
}

fn element_faults(set: &Set<'_>, segment: &Segment<'_>) -> Vec<ElementFault> {
    let known = elements(segment.name()).unwrap_or_default();
    let length = segment.length();
    let mut found = Vec::new();
    for (at, element) in known.iter().enumerate() {
        let position = at + 1;
        let value = segment.raw(position).unwrap_or_default();
        let is_qualifier = position == 1 && !value.is_empty();
        let is_known = !is_qualifier || has_qualifier(set.kind(), segment.name(), value.trim());
        let code = element_error_code(segment, position, element);
        if let Some(code) = code.or_else(|| (!is_known).then_some("7")) {
            found.push(ElementFault { position, code, value: value.to_owned() });
        }
    }
    if length > known.len() {
        let position = known.len() + 1;
        let value = segment.raw(position).unwrap_or_default().to_owned();
        found.push(ElementFault { position, code: "3", value });
    }
    found
}

/// Returns the error code for an element, if it is invalid.
fn element_error_code(
    segment: &Segment<'_>,
    position: usize,
    element: &Element,
) -> Option<&'static str> {
    let (raw, value) = (segment.raw(position).unwrap_or_default(), segment.at(position));
    if value.is_empty() {
        return element.is_required.then_some("1");
    }
    let is_sign = |letter: &char| matches!(letter, '-' | '.' | '+');
    // The length limit applies to each repetition separately.
    let longest = segment.repeats(position).map(|one| one.chars().count()).max();
    let length = match element.kind {
        Kind::Composite => return None,
        Kind::Number => value.chars().filter(|letter| !is_sign(letter)).count(),
        // Trailing spaces are ignored in text, but count towards the length of a code.
        Kind::Code if segment.repeats(position).count() > 1 => longest.unwrap_or_default(),
        Kind::Code => raw.chars().count(),
        Kind::Text | Kind::Date | Kind::Time => value.chars().count(),
    };
    if length > element.longest {
        return Some("5");
    }
    if length < element.shortest {
        return Some("4");
    }
    let codes = CODES.iter().find(|(name, at, _)| *name == segment.name() && *at == position);
    if codes.is_some_and(|(_, _, codes)| !codes.contains(&value)) {
        return Some("7");
    }
    let format = DATED.iter().find(|(name, at)| *name == segment.name() && at + 1 == position);
    if let Some((_, at)) = format
        && !fits_format(segment.at(*at), value)
    {
        return Some("8");
    }
    match element.kind {
        Kind::Number => amount(value).is_none().then_some("6"),
        Kind::Date => (!is_date(value)).then_some("8"),
        Kind::Time => (!is_time(value)).then_some("9"),
        Kind::Text | Kind::Code | Kind::Composite => None,
    }
}

/// Returns whether a value matches the format that a date format qualifier specifies.
fn fits_format(format: &str, value: &str) -> bool {
    match format {
        "D8" => value.len() == 8 && is_date(value),
        "D6" => value.len() == 6 && is_date(value),
        "DT" => {
            value.len() == 12
                && value
                    .split_at_checked(8)
                    .is_some_and(|(day, time)| is_date(day) && is_time(time))
        }
        "TM" => is_time(value),
        "RD8" => value
            .split_once('-')
            .is_some_and(|(from, to)| fits_format("D8", from) && fits_format("D8", to)),
        _ => true,
    }
}

fn is_date(text: &str) -> bool {
    let long = if text.len() == 6 { format!("20{text}") } else { text.to_owned() };
    long.len() == 8 && NaiveDate::parse_from_str(&long, "%Y%m%d").is_ok()
}

/// Returns whether text is `HHMM`, optionally followed by seconds and fractions of a second.
fn is_time(text: &str) -> bool {
    let pair = |from: usize| text.get(from..from + 2).and_then(|pair| pair.parse::<u8>().ok());
    let is_plain = text.bytes().all(|byte| byte.is_ascii_digit());
    is_plain
        && matches!(text.len(), 4 | 6 | 7 | 8)
        && pair(0).is_some_and(|hour| hour < 24)
        && pair(2).is_some_and(|minute| minute < 60)
        && (text.len() == 4 || pair(4).is_some_and(|second| second < 60))
}
