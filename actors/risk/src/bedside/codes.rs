//! Parses diagnosis codes as hospitals write them: with or without the dot, in either case, and
//! with the markers of the German modification, including diagnostic certainty.

use std::collections::BTreeMap;

use serde::Serialize;

use super::groups::{Comorbidity, diseases};

/// The comorbidities found in diagnosis codes, and the codes that could not be counted.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize)]
pub struct Comorbidities {
    /// Each disease, with the first code that indicates it, as written.
    pub found: BTreeMap<Comorbidity, String>,
    /// The skipped codes, with the reason. Valid codes that indicate no listed disease are not
    /// included.
    pub not_counted: Vec<NotCounted>,
}

impl Comorbidities {
    /// Returns the diseases that add points, excluding those superseded by a more severe disease.
    pub fn counted(&self) -> impl Iterator<Item = Comorbidity> {
        let is_included = |disease: &Comorbidity| {
            disease.included_in().is_some_and(|worse| self.found.contains_key(&worse))
        };
        self.found.keys().copied().filter(move |disease| !is_included(disease))
    }

    pub(super) fn add(&mut self, system: &str, text: &str) {
        let mut leave_out = |code: &str, why| {
            let (system, code) = (system.to_owned(), code.to_owned());
            self.not_counted.push(NotCounted { system, code, why });
        };
        let Some(edition) = Edition::of(system) else {
            return leave_out(text, WhyNotCounted::UnknownSystem);
        };
        let written = parse_codes(edition, text);
        if written.is_empty() {
            leave_out(text, WhyNotCounted::NotACode);
        }
        for ParsedCode { text, code, certainty } in written {
            match certainty {
                Certainty::Suspected => leave_out(text, WhyNotCounted::Suspected),
                Certainty::Excluded => leave_out(text, WhyNotCounted::Excluded),
                Certainty::Certain | Certainty::Over => {
                    for disease in diseases(&code) {
                        if certainty == Certainty::Certain || disease.counts_as_history() {
                            self.found.entry(disease).or_insert_with(|| text.to_owned());
                        } else {
                            leave_out(text, WhyNotCounted::Over);
                        }
                    }
                }
            }
        }
    }
}

/// A skipped code.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct NotCounted {
    /// The code system as it was given.
    pub system: String,
    /// The code as it was written.
    pub code: String,
    /// The reason the code was skipped.
    pub why: WhyNotCounted,
}

/// The reason a code was skipped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum WhyNotCounted {
    /// The code system is not an edition of ICD-10.
    UnknownSystem,
    /// The text is not a valid ICD-10 code.
    NotACode,
    /// The diagnosis is only suspected (V).
    Suspected,
    /// The diagnosis was ruled out (A).
    Excluded,
    /// A past diagnosis (Z) of a disease that counts only while it is active.
    Over,
}

/// An edition of ICD-10. Editions differ in the meaning of trailing letters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Edition {
    /// WHO ICD-10 and the German modification: trailing letters are markers.
    Who,
    /// US ICD-10-CM: trailing letters are part of the code.
    Clinical,
}

/// Substrings that identify procedure code systems, whose names resemble those of ICD-10.
const PROCEDURES: &[&str] = &["pcs", "cmsgov", "i10p"];
/// Object identifiers, matched against the end of a name such as `urn:oid:2.16.840.1.113883.6.3`.
const OID_WHO: &str = "2.16.840.1.113883.6.3";
const OID_CLINICAL: &str = "2.16.840.1.113883.6.90";

impl Edition {
    fn of(system: &str) -> Option<Self> {
        let system = system.trim();
        let letters = system.chars().filter(char::is_ascii_alphanumeric);
        let name: String = letters.map(|letter| letter.to_ascii_lowercase()).collect();
        if name.contains("icd10cm") || name == "i10c" || system.ends_with(OID_CLINICAL) {
            Some(Self::Clinical)
        } else if PROCEDURES.iter().any(|procedures| name.contains(procedures)) {
            None
        } else if name.contains("icd10") || name == "i10" || system.ends_with(OID_WHO) {
            Some(Self::Who)
        } else {
            None
        }
    }
}

/// The certainty of a diagnosis.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Certainty {
    Certain,
    Suspected,
    Excluded,
    Over,
}

/// One code parsed from a text.
#[derive(Debug)]
struct ParsedCode<'a> {
    text: &'a str,
    /// The code in upper case, without the dot.
    code: String,
    certainty: Certainty,
}

/// Parses all codes in a text. Related codes are often written as a pair: `E11.74+ I79.2*`.
fn parse_codes(edition: Edition, text: &str) -> Vec<ParsedCode<'_>> {
    let is_letter = |at: usize| text.as_bytes().get(at).is_some_and(u8::is_ascii_alphabetic);
    let is_digit = |at: usize| text.as_bytes().get(at).is_some_and(u8::is_ascii_digit);
    let is_inside = |at: usize| {
        let before = at.checked_sub(1).and_then(|before| text.as_bytes().get(before));
        before.is_some_and(|byte| byte.is_ascii_alphanumeric() || *byte == b'.')
    };
    let starts: Vec<usize> = (0..text.len())
        .filter(|at| is_letter(*at) && is_digit(at + 1) && !is_inside(*at))
        .collect();
    let ends = starts.iter().copied().skip(1).chain([text.len()]);
    let pieces = starts.iter().zip(ends).filter_map(|(start, end)| text.get(*start..end));
    pieces.filter_map(|piece| parse_single_code(edition, piece)).collect()
}

/// The shortest code is a category, such as `I50`.
const CATEGORY_CHARS: usize = 3;

fn parse_single_code(edition: Edition, text: &str) -> Option<ParsedCode<'_>> {
    let is_code = |letter: char| letter.is_ascii_alphanumeric() || letter == '.';
    let end = text.find(|letter| !is_code(letter)).unwrap_or(text.len());
    let (code, marks) = text.split_at(end);
    let mut code = code.replace('.', "").to_ascii_uppercase();
    let mut marks = marks.to_ascii_uppercase();
    if edition == Edition::Who {
        let digits = code.trim_end_matches(|letter: char| letter.is_ascii_alphabetic()).len();
        marks.insert_str(0, &code.split_off(digits));
    }
    let certainty = match edition {
        Edition::Who => certainty(&marks),
        Edition::Clinical => Certainty::Certain,
    };
    let text = text.trim();
    (code.len() >= CATEGORY_CHARS).then_some(ParsedCode { text, code, certainty })
}

/// Markers are single letters, with laterality first: `RG` is a confirmed diagnosis on the right
/// side. Longer words are free text after the code.
const MARK_CHARS_MAX: usize = 2;

fn certainty(marks: &str) -> Certainty {
    let words = marks.split(|letter: char| !letter.is_alphabetic());
    let letters = words.filter(|word| word.len() <= MARK_CHARS_MAX).flat_map(str::chars);
    let mut stated = letters.filter_map(|mark| match mark {
        'G' => Some(Certainty::Certain),
        'V' => Some(Certainty::Suspected),
        'A' => Some(Certainty::Excluded),
        'Z' => Some(Certainty::Over),
        _ => None,
    });
    stated.next().unwrap_or(Certainty::Certain)
}
