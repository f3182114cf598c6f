//! Compares personal identifiers and telephone numbers. A person has at most one number per
//! national register, so different values are evidence against a match. Other kinds of identifier,
//! such as record numbers, can have several values for one person.

use schema_types::patient::Identifier;

use crate::agreement::Agreement;
use crate::placeholder::{is_secondary_placeholder, normalize};
use crate::text::distance;

/// A normalised personal identifier.
#[derive(Clone)]
pub(crate) struct Number {
    /// Whether a person has at most one such number.
    pub(crate) is_personal: bool,
    /// The issuer: the name of a national register, or the assigning authority reduced to
    /// lower-case letters and digits.
    pub(crate) authority: String,
    pub(crate) value: String,
}

/// Registers that issue one number per person, with their HL7 table 0203 types and substrings of
/// their authorities' names.
const REGISTERS: [(&str, &[&str], &[&str]); 5] = [
    (
        "social-security",
        &["SS", "SSN"],
        &["ssn", "socsec", "socialsec", "sozialvers", "216840111388341"],
    ),
    (
        "national-health",
        &["NH", "NHS", "JHN"],
        &["nhsnumber", "healthnumber", "ihi", "2168401113883214"],
    ),
    ("health-card", &["HC", "MC", "SB"], &["healthcard", "medicare", "usmbi"]),
    ("national", &["NI", "NNX"], &["nationalid", "citizen", "personnummer"]),
    ("tax", &["TAX"], &["taxid"]),
];

/// Identifier types that do not identify a person.
const NON_PERSON_TYPES: [&str; 8] = ["AN", "VN", "ANON", "ANC", "VS", "BA", "AM", "DI"];

/// The number of trailing digits of a telephone number that are compared. This excludes the country
/// and trunk prefixes.
const PHONE_DIGITS: usize = 8;

impl Number {
    /// Normalises an identifier. Returns `None` if it does not identify a person or is a
    /// placeholder such as `999999999`.
    pub(crate) fn read(identifier: &Identifier) -> Option<Self> {
        let type_code = identifier.type_code.trim().to_uppercase();
        let value = normalize(identifier.value.expose());
        if NON_PERSON_TYPES.contains(&type_code.as_str()) || is_filler(&value) {
            return None;
        }
        let system = normalize(&identifier.system);
        let register = register_of(&type_code, &system);
        if register.is_some() && is_secondary_placeholder(&value) {
            return None;
        }
        let authority = register.map_or(system, str::to_owned);
        Some(Self { is_personal: register.is_some(), authority, value })
    }
}

/// Returns the national register of an identifier, given its upper-case type and its normalised
/// authority.
pub(crate) fn register_of(type_code: &str, system: &str) -> Option<&'static str> {
    // Table 0203 defines NNxxx, where xxx is the country code.
    let type_code =
        if type_code.len() == 5 && type_code.starts_with("NN") { "NNX" } else { type_code };
    let type_code = if type_code.is_empty() && system == "nhs" { "NH" } else { type_code };
    let by_type = REGISTERS.iter().find(|(_, types, _)| types.contains(&type_code));
    let is_named = |names: &[&str]| names.iter().any(|name| system.contains(name));
    let register = by_type.or_else(|| REGISTERS.iter().find(|(_, _, names)| is_named(names)));
    register.map(|(name, _, _)| *name)
}

fn is_filler(value: &str) -> bool {
    let mut letters = value.chars();
    let first = letters.next();
    value.len() < 4 || letters.all(|letter| Some(letter) == first) || value == "123456789"
}

/// Compares national register numbers. The result is `Different` if both people have numbers from
/// one register and share none. Twins have consecutive numbers, so similar numbers also count as
/// different.
pub(crate) fn compare_personal(a: &[Number], b: &[Number]) -> Agreement {
    let of_register = |one: &Number, other: &Number| one.authority == other.authority;
    let mut found = Agreement::Missing;
    for one in a.iter().filter(|one| one.is_personal) {
        if !b.iter().any(|other| of_register(one, other)) {
            continue;
        }
        let is_common = |own: &Number| {
            of_register(one, own)
                && b.iter().any(|other| of_register(own, other) && own.value == other.value)
        };
        if !a.iter().any(is_common) {
            return Agreement::Different;
        }
        found = Agreement::Same;
    }
    found
}

/// Returns the trailing digits of a telephone number, which do not depend on the dialling prefix.
pub(crate) fn read_phone(text: &str) -> Option<String> {
    let digits: Vec<char> = text.chars().filter(char::is_ascii_digit).collect();
    let phone: String = digits[digits.len().saturating_sub(PHONE_DIGITS)..].iter().collect();
    (!is_filler(&phone) && phone.len() >= 5).then_some(phone)
}

/// Compares all identifiers of two people and returns the best agreement: one equal pair outweighs
/// any that differ.
pub(crate) fn compare(a: &[Number], b: &[Number]) -> Agreement {
    let mut best = Agreement::Missing;
    for one in a {
        for other in b.iter().filter(|other| one.authority == other.authority) {
            let found = match distance(&one.value, &other.value) {
                0 => return Agreement::Same,
                _ if !one.is_personal => Agreement::Missing,
                1 => Agreement::Close,
                2 if one.value.len() > 6 => Agreement::Similar,
                _ => Agreement::Different,
            };
            best = best.min(found);
        }
    }
    best
}

/// Compares all telephone numbers of two people and returns the best agreement.
pub(crate) fn compare_phones(a: &[String], b: &[String]) -> Agreement {
    let pairs = a.iter().flat_map(|one| b.iter().map(move |other| (one, other)));
    let found = pairs.map(|(one, other)| match distance(one, other) {
        0 => Agreement::Same,
        1 => Agreement::Close,
        _ => Agreement::Different,
    });
    found.min().unwrap_or(Agreement::Missing)
}
