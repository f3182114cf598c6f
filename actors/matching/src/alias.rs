//! Recognises the temporary names of unidentified patients ("Trauma^Lima", "Doe^John") and newborns
//! ("Ferreby^WendysGirlA"). Several people can share such a name, and it is replaced later.

use crate::birth::Birth;

/// The kind of a name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NameKind {
    /// A person's own name, or no name.
    Real,
    /// A real family name with a temporary given name, and the birth order if the name has one.
    Newborn(Option<u8>),
    /// An alias for a patient whose identity is unknown.
    Unidentified,
}

/// Prefixes of words that mark an alias wherever they appear.
const ALIAS_PREFIXES: [&str; 6] =
    ["trauma", "unident", "anonym", "disaster", "casualty", "notfall"];

/// Family names that mark an alias.
const ALIAS_FAMILY_NAMES: [&str; 11] = [
    "unknown",
    "unbekannt",
    "inconnu",
    "desconocido",
    "onbekend",
    "unk",
    "unnamed",
    "noname",
    "anon",
    "nn",
    "emergency",
];

/// Words used in aliases that are also real names: the spelling alphabet and "John Doe". A name
/// made of these words is an alias only if the birth date is estimated or missing.
const CODE_WORDS: &str = "alpha alfa bravo charlie delta echo foxtrot golf hotel india juliet \
    juliett kilo lima mike november oscar papa quebec romeo sierra tango uniform victor whiskey \
    whisky xray yankee zulu doe john jane male female man woman";

/// Words that stand in for the given name of a newborn.
const NEWBORN_WORDS: &str = "baby babyboy babygirl boy girl newborn infant neonate twin triplet \
    bb bg nb neugeborenes säugling zwilling";

/// Suffixes that turn the mother's given name into a newborn's temporary name.
const POSSESSIVES: [&str; 3] = ["sgirl", "sboy", "sbaby"];

/// Classifies a name. `birth` is the birth date in the same record.
pub(crate) fn classify(family: &str, given: &str, birth: Option<&Birth>) -> NameKind {
    let (family, given) = (words(family), words(given));
    let all = || family.iter().chain(&given).map(|word| stem(word)).filter(|word| !word.is_empty());
    let is_code = |word: &str| CODE_WORDS.split(' ').any(|code| code == word);
    let is_alias = all().any(|word| ALIAS_PREFIXES.iter().any(|prefix| word.starts_with(prefix)))
        || family.first().is_some_and(|word| ALIAS_FAMILY_NAMES.contains(&stem(word)))
        || (all().count() > 1 && all().all(is_code) && birth.is_none_or(Birth::is_estimated));
    if is_alias {
        return NameKind::Unidentified;
    }
    let is_baby_of = |words: &[String]| {
        let is_mark = |pair: &[String]| pair == ["b", "o"] || pair == ["baby", "of"];
        words.len() > 2 && words.windows(2).any(is_mark)
    };
    if is_baby_of(&family) || is_baby_of(&given) && given.first().is_some_and(|word| word == "b") {
        return NameKind::Newborn(None);
    }
    // The marker can also be in the family name, as in "Hale Twin A^Girl".
    let marked =
        family.iter().skip(1).skip_while(|word| !matches!(&***word, "twin" | "triplet" | "baby"));
    let words: Vec<&String> = given.iter().chain(marked).collect();
    if !words.iter().any(|word| newborn_word(word).is_some()) {
        return NameKind::Real;
    }
    let order = |word: &String| birth_order(newborn_word(word).unwrap_or(word));
    NameKind::Newborn(words.into_iter().find_map(order))
}

/// Extracts the mother's given name from a newborn's temporary name: `wendy` from `WendysGirlA`.
pub(crate) fn mother(given: &str) -> Option<String> {
    words(given).iter().find_map(|word| {
        let (name, _) = POSSESSIVES.iter().find_map(|end| stem(word).rsplit_once(end))?;
        (!name.is_empty()).then(|| name.to_owned())
    })
}

fn words(text: &str) -> Vec<String> {
    let words = text.split(|letter: char| !letter.is_alphanumeric());
    words.filter(|word| !word.is_empty()).map(str::to_lowercase).collect()
}

/// Strips a leading or trailing serial number from a word.
fn stem(word: &str) -> &str {
    word.trim_matches(|letter: char| letter.is_ascii_digit())
}

/// If the word is a newborn's temporary name, returns its birth order marker, which may be empty:
/// `a` for `wendysgirla`, `2` for `2wendysboy`.
fn newborn_word(word: &str) -> Option<&str> {
    let is_newborn = |word: &str| {
        NEWBORN_WORDS.split(' ').any(|known| known == word)
            || POSSESSIVES.iter().any(|end| word.ends_with(end))
    };
    if is_newborn(stem(word)) {
        return Some(word.trim_matches(char::is_alphabetic));
    }
    let (rest, marker) = word.split_at_checked(word.len().checked_sub(1)?)?;
    // If a word ends in a birth order marker, require a longer stem before the marker. Otherwise
    // real names such as "Boyd" and "Twina" would be read as "boy" or "twin" plus a marker.
    let is_marked = rest.len() > 4 && is_newborn(rest) || matches!(rest, "bb" | "bg");
    (is_marked && birth_order(marker).is_some()).then_some(marker)
}

fn birth_order(marker: &str) -> Option<u8> {
    Some(match marker {
        "a" | "1" | "one" | "i" => 1,
        "b" | "2" | "two" | "ii" => 2,
        "c" | "3" | "three" | "iii" => 3,
        "d" | "4" | "four" => 4,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::NameKind::{Newborn, Real, Unidentified};
    use super::*;

    #[test]
    fn temporary_names_are_recognised_and_real_ones_are_not() {
        for (family, given, born, kind) in [
            ("Trauma17", "Kilo", "1975-06-02", Unidentified),
            ("UNKNOWN", "MALE", "", Unidentified),
            ("Doe", "Jane", "1970-01-01", Unidentified),
            ("Sierra", "Tango 4", "1900-01-01", Unidentified),
            ("Doe", "Jane", "1970-05-21", Real),
            ("Lima", "Victor", "1982-09-14", Real),
            ("Hale", "Unknown", "", Real),
            ("Hale", "Boyd", "", Real),
            ("Hale", "Baby Girl", "2026-03-02", Newborn(None)),
            ("Hale", "NORASGIRLB", "2026-03-02", Newborn(Some(2))),
            ("Hale", "1Norasboy", "2026-03-02", Newborn(Some(1))),
            ("Hale", "Twin Two", "2026-03-02", Newborn(Some(2))),
        ] {
            assert_eq!(classify(family, given, Birth::read(born).as_ref()), kind, "{given}");
        }
    }
}
