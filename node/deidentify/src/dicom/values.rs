//! De-identification of individual values: dates, ages, numbers and code strings.

use std::collections::BTreeSet;

use chrono::NaiveDate;
use dicom_core::VR;
use dicom_core::value::{C, PrimitiveValue};
use dicom_dictionary_std::tags;
use dicom_object::InMemDicomObject;

use super::{Element, text};
use crate::Mode;
use crate::dates::{AGE_MAX, Dates};

/// The maximum length of a code string (VR CS) or decimal string (VR DS).
const WORD_LENGTH_MAX: usize = 16;
/// The maximum length of a label (VR LO).
const LABEL_LENGTH_MAX: usize = 64;

/// Name parts shorter than this are ignored, because they also occur as ordinary words.
const NAME_PART_LENGTH_MIN: usize = 3;

/// Public coding schemes. A site's local codes may contain identifiers of people.
const PUBLIC_CODES: [&str; 20] = [
    "C4", "C5", "DCM", "FMA", "I10", "I10P", "I9", "I9C", "IBSI", "LN", "MDC", "NCIt", "RADLEX",
    "SCT", "SNM3", "SRT", "99SDM", "UCUM", "UMLS", "UBERON",
];

/// The parts of the person names and of the patient ID in a file. A code string or label that
/// contains one of these parts is removed too, because it means that identifying data was entered
/// in the wrong attribute.
pub(super) struct IdentifyingTerms(BTreeSet<String>);

impl IdentifyingTerms {
    pub(super) fn of(object: &InMemDicomObject) -> Self {
        let is_person =
            |element: &&Element| element.vr() == VR::PN || element.header().tag == tags::PATIENT_ID;
        let texts = object.iter().filter(is_person).filter_map(|element| element.to_str().ok());
        Self(texts.flat_map(|text| parts(&text).collect::<Vec<_>>()).collect())
    }

    fn occurs_in(&self, text: &str) -> bool {
        parts(text).any(|part| self.0.contains(&part))
    }
}

fn parts(text: &str) -> impl Iterator<Item = String> {
    let parts = text.split(|character: char| !character.is_alphanumeric());
    parts.filter(|part| part.len() >= NAME_PART_LENGTH_MIN).map(str::to_uppercase)
}

/// Applies `change` to each value of an element, which replaces or removes it.
pub(super) fn map_values(
    element: &Element,
    mut change: impl FnMut(&str) -> Option<String>,
) -> PrimitiveValue {
    let Ok(values) = element.value().to_multi_str() else { return PrimitiveValue::Empty };
    let values = values.iter().map(|value| value.trim_matches(['\0', ' ']));
    // The position of a value in a multi-valued element is significant, so a removed value is
    // replaced by an empty one.
    let mut changed = |value: &str| if value.is_empty() { None } else { change(value) };
    let values: C<String> = values.map(|value| changed(value).unwrap_or_default()).collect();
    if values.iter().all(String::is_empty) {
        return PrimitiveValue::Empty;
    }
    PrimitiveValue::Strs(values)
}

/// De-identifies a date or date-time. If the VR requires a full date, a year is written as 1
/// January.
pub(super) fn date(dates: &Dates, vr: VR, text: &str) -> Option<String> {
    // Files from before 1993 have dots between the parts.
    let text = if vr == VR::DA { text.replace('.', "") } else { text.to_owned() };
    let (day, rest) = (text.get(..8).unwrap_or(&text), text.get(8..).unwrap_or_default());
    if !day.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let year = day.get(..4)?.parse().ok().filter(|year| dates.may_show(*year))?;
    match dates.mode {
        Mode::SafeHarbor if vr == VR::DT => Some(format!("{year:04}")),
        Mode::SafeHarbor => Some(format!("{year:04}0101")),
        Mode::ShiftedDates => {
            let moved = dates.shift_day(NaiveDate::parse_from_str(day, "%Y%m%d").ok()?)?;
            let is_time = rest.bytes().all(|byte| byte.is_ascii_digit() || b".+-".contains(&byte));
            Some(format!("{}{}", moved.format("%Y%m%d"), if is_time { rest } else { "" }))
        }
    }
}

/// De-identifies a time of day. Safe Harbor removes it, as a date element more precise than the
/// year.
pub(super) fn time(dates: &Dates, text: &str) -> Option<String> {
    let (whole, part) = text.split_once('.').unwrap_or((text, ""));
    let is_number = |text: &str| text.len() <= 6 && text.bytes().all(|byte| byte.is_ascii_digit());
    let stays = dates.mode == Mode::ShiftedDates && is_number(whole) && is_number(part);
    stays.then(|| text.to_owned())
}

/// De-identifies an age such as `034Y`. All ages over the limit map to a single value.
pub(super) fn age(text: &str) -> Option<String> {
    let (number, unit) = (text.get(..3)?, text.get(3..)?);
    let number: i32 = number.parse().ok().filter(|number| *number >= 0)?;
    match unit {
        "Y" if number > AGE_MAX => Some(format!("{:03}Y", AGE_MAX + 1)),
        "Y" | "M" | "W" | "D" => Some(text.to_owned()),
        _ => None,
    }
}

/// Keeps the text if it is a valid number.
pub(super) fn number(text: &str) -> Option<String> {
    let is_number = text.len() <= WORD_LENGTH_MAX && text.parse::<f64>().is_ok_and(f64::is_finite);
    is_number.then(|| text.to_owned())
}

/// Keeps the text if it is a valid code string without identifying terms.
pub(super) fn word(own: &IdentifyingTerms, text: &str) -> Option<String> {
    let is_part =
        |byte: u8| byte.is_ascii_uppercase() || byte.is_ascii_digit() || b" _".contains(&byte);
    (text.len() <= WORD_LENGTH_MAX && text.bytes().all(is_part) && !own.occurs_in(text))
        .then(|| text.to_owned())
}

/// Keeps a manufacturer's label if it is printable ASCII without identifying terms.
pub(super) fn label(own: &IdentifyingTerms, text: &str) -> Option<String> {
    let is_plain = text.bytes().all(|byte| byte.is_ascii_graphic() || byte == b' ');
    (text.len() <= LABEL_LENGTH_MAX && is_plain && !own.occurs_in(text)).then(|| text.to_owned())
}

/// The Code Value of a code sequence item, if its coding scheme is public.
pub(super) struct Codes(Option<String>);

impl Codes {
    pub(super) fn of(item: &InMemDicomObject) -> Self {
        let system = text(item, tags::CODING_SCHEME_DESIGNATOR);
        let is_public = system.is_some_and(|system| PUBLIC_CODES.contains(&system.as_str()));
        Self(text(item, tags::CODE_VALUE).filter(|_| is_public))
    }

    /// Keeps a code's value, scheme or version if the scheme is public.
    pub(super) fn part(&self, text: &str) -> Option<String> {
        let is_plain = text.bytes().all(|byte| byte.is_ascii_graphic());
        let stays = self.0.is_some() && is_plain && text.len() <= WORD_LENGTH_MAX;
        stays.then(|| text.to_owned())
    }

    pub(super) fn value(&self) -> Option<String> {
        self.0.as_deref().and_then(|value| self.part(value))
    }
}
