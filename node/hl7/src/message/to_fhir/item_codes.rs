//! Compares the codes of a received and a stored item (an order, prescription, allergy and so on),
//! such as the ordered service, the drug or the allergen.

use std::collections::BTreeSet;

use serde_json::Value;

/// Catch-all codes for concepts without a specific code, which only their text identifies. The
/// numeric ones are SNOMED CT "substance", "drug or medicament", "allergy to substance", "other"
/// and "unknown", and CVX "unknown vaccine".
const CATCH_ALL: [&str; 20] = [
    "OTH",
    "OTHER",
    "UNK",
    "UNKNOWN",
    "NI",
    "NA",
    "MISC",
    "NOS",
    "FT",
    "TEXT",
    "FREETEXT",
    "NF",
    "NONFORM",
    "UNCODED",
    "105590001",
    "410942007",
    "419199007",
    "74964007",
    "261665006",
    "999",
];
/// Units, which are part of a drug's strength and not of its name.
const UNITS: [&str; 10] = ["g", "iu", "mcg", "meq", "mg", "ml", "mmol", "ug", "unit", "units"];
/// Minimum length of a word that counts as a variant of a longer word starting with it.
const STEM_CHARACTERS: usize = 5;

/// How the code of a received item relates to that of a stored one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CodeMatch {
    Same,
    /// The same local code with an unrelated text.
    Reworded,
    /// One of the items has no code.
    Unknown,
    /// Different codes from different code systems.
    Incomparable,
    Different,
}

fn text<'a>(value: &'a Value, name: &str) -> &'a str {
    value[name].as_str().unwrap_or_default()
}

fn codings(concept: &Value) -> Vec<&Value> {
    let all = concept["coding"].as_array().into_iter().flatten();
    all.filter(|one| !text(one, "system").ends_with("/data-absent-reason")).collect()
}

/// Returns the words of a concept's text or first display, in lower case.
fn words(concept: &Value) -> BTreeSet<String> {
    let displays = codings(concept).into_iter().map(|one| text(one, "display"));
    let label = std::iter::once(text(concept, "text")).chain(displays).find(|one| !one.is_empty());
    let words = label.unwrap_or_default().split(|one: char| !one.is_alphanumeric());
    words.filter(|word| !word.is_empty()).map(str::to_lowercase).collect()
}

/// Returns whether each word of `part` occurs in `whole`, allowing variants as in "Penicillins" and
/// "Penicillin G".
fn is_within(part: &BTreeSet<String>, whole: &BTreeSet<String>) -> bool {
    let extends =
        |long: &str, short: &str| short.len() >= STEM_CHARACTERS && long.starts_with(short);
    part.iter()
        .all(|one| whole.iter().any(|two| one == two || extends(one, two) || extends(two, one)))
}

/// Returns whether two concepts name the same drug, ignoring its strength and extra words in one of
/// the texts.
pub(super) fn is_same_drug(one: &Value, other: &Value) -> bool {
    let [one, other] = [one, other].map(|concept| {
        let mut name = words(concept);
        name.retain(|word| !word.starts_with(char::is_numeric) && !UNITS.contains(&word.as_str()));
        name
    });
    !one.is_empty() && !other.is_empty() && (is_within(&one, &other) || is_within(&other, &one))
}

fn is_catch_all(coding: &Value) -> bool {
    let code = text(coding, "code");
    let is_filler = |digit: char| code.chars().all(|one| one == digit);
    CATCH_ALL.iter().any(|one| one.eq_ignore_ascii_case(code))
        || is_filler('0')
        || code.len() > 3 && is_filler('9')
}

fn is_standard(coding: &Value) -> bool {
    let system = text(coding, "system");
    !system.is_empty() && !system.starts_with("urn:medulla:")
}

/// Compares two `CodeableConcept`s. `aliases` are additional codes of the received item, such as
/// the ordered drug of a pharmacy-encoded order (RXE).
pub(super) fn compare(sent: &Value, aliases: &[String], stored: &Value) -> CodeMatch {
    let (ours, theirs) = (codings(sent), codings(stored));
    let (our_words, their_words) = (words(sent), words(stored));
    if ours.is_empty() && our_words.is_empty() || theirs.is_empty() && their_words.is_empty() {
        return CodeMatch::Unknown;
    }
    let has = |all: &[&Value], code: &str| all.iter().any(|one| text(one, "code") == code);
    let is_alias = aliases.iter().any(|alias| !has(&ours, alias) && has(&theirs, alias));
    let has_same_words = our_words == their_words;
    if is_alias || has_same_words && !our_words.is_empty() {
        return CodeMatch::Same;
    }
    let pairs = || ours.iter().flat_map(|one| theirs.iter().map(move |two| (*one, *two)));
    let has_same = |name: &str, (one, two): (&Value, &Value)| {
        text(one, name).eq_ignore_ascii_case(text(two, name))
    };
    let shared: Vec<(&Value, &Value)> = pairs().filter(|pair| has_same("code", *pair)).collect();
    let is_related = is_within(&our_words, &their_words) || is_within(&their_words, &our_words);
    match shared.iter().find(|(one, _)| !is_catch_all(one)) {
        Some(pair) if is_related || is_standard(pair.0) && has_same("system", *pair) => {
            CodeMatch::Same
        }
        Some(_) => CodeMatch::Reworded,
        None if !shared.is_empty() && (our_words.is_empty() || their_words.is_empty()) => {
            if has_same_words {
                CodeMatch::Same
            } else {
                CodeMatch::Unknown
            }
        }
        None if !shared.is_empty() || pairs().any(|pair| has_same("system", pair)) => {
            CodeMatch::Different
        }
        None if ours.is_empty() && theirs.is_empty() => CodeMatch::Different,
        None => CodeMatch::Incomparable,
    }
}
