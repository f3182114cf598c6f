//! Parses personal names into words and suffixes, and compares them. Name variants are listed in
//! `variants` and name frequencies in `frequent`.

use crate::agreement::Agreement;
use crate::text::{distance, folded, phonetic_code};
use crate::variants::variant_groups;

/// The normalised words of a name, in order.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Name {
    pub(crate) words: Vec<String>,
    /// The words without the spaces between them.
    pub(crate) joined: String,
    /// A bit set of the `variants` groups that contain the first word or the joined name.
    forms: u128,
}

/// A generational suffix, which distinguishes people with the same name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Suffix {
    Senior,
    Junior,
    Third,
    Fourth,
}

/// Words that are not names: placeholders for an unknown name, and titles.
const NON_NAME_WORDS: [&str; 28] = [
    "unknown",
    "unbekannt",
    "unk",
    "baby",
    "boy",
    "girl",
    "newborn",
    "infant",
    "male",
    "female",
    "nn",
    "none",
    "null",
    "vorname",
    "name",
    "mr",
    "mrs",
    "ms",
    "miss",
    "dr",
    "prof",
    "herr",
    "frau",
    "twin",
    "triplet",
    "bb",
    "bg",
    "neugeborenes",
];

/// Particles of family names, which are often omitted.
const PARTICLES: [&str; 22] = [
    "van", "von", "der", "den", "de", "del", "della", "di", "da", "la", "le", "el", "al", "bin",
    "ibn", "bint", "zu", "zur", "ter", "ten", "dos", "st",
];

impl Name {
    pub(crate) fn of(words: Vec<String>) -> Self {
        let joined = words.concat();
        let forms =
            variant_groups(&joined) | words.first().map_or(0, |first| variant_groups(first));
        Self { words, joined, forms }
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.joined.is_empty()
    }

    pub(crate) fn first(&self) -> &str {
        self.words.first().map_or("", String::as_str)
    }

    /// Returns the words that `other` does not have, excluding particles.
    pub(crate) fn without(&self, other: &Self) -> Self {
        let is_own =
            |word: &&String| !other.words.contains(word) && !PARTICLES.contains(&word.as_str());
        Self::of(self.words.iter().filter(is_own).cloned().collect())
    }

    /// Returns the significant words of the name, excluding particles and words of up to two
    /// letters.
    fn main_words(&self) -> impl Iterator<Item = &str> {
        let words = self.words.iter().map(String::as_str);
        words.filter(|word| word.len() > 2 && !PARTICLES.contains(word))
    }
}

/// Parses the family and given names and extracts the suffix from either.
pub(crate) fn read<'a>(
    family: &str,
    given: impl Iterator<Item = &'a str>,
) -> (Name, Name, Option<Suffix>) {
    let mut family = words(family);
    let mut given: Vec<String> = given.flat_map(words).collect();
    // The first word is always part of the name, even if it looks like a suffix.
    let take = |words: &mut Vec<String>| {
        let at = words.iter().skip(1).position(|word| suffix_of(word).is_some())?;
        suffix_of(&words.remove(at + 1))
    };
    let suffix = take(&mut family).or_else(|| take(&mut given));
    let name = |words: Vec<String>| {
        let is_name = |word: &String| !NON_NAME_WORDS.contains(&word.as_str());
        Name::of(
            words.iter().filter(|word| is_name(word)).map(|word| fix_ocr_digits(word)).collect(),
        )
    };
    (name(family), name(given), suffix)
}

fn words(text: &str) -> Vec<String> {
    folded(text).split_whitespace().map(str::to_owned).collect()
}

/// Parses the generational suffix from a name's suffix field, which may also contain degrees.
pub(crate) fn read_suffix(text: &str) -> Option<Suffix> {
    words(text).iter().find_map(|word| suffix_of(word))
}

fn suffix_of(word: &str) -> Option<Suffix> {
    Some(match word {
        "sr" | "senior" => Suffix::Senior,
        "jr" | "junior" | "jnr" | "ii" | "2nd" => Suffix::Junior,
        "iii" | "3rd" => Suffix::Third,
        "iv" | "4th" => Suffix::Fourth,
        _ => return None,
    })
}

/// Replaces digits with the letters that OCR commonly misreads as those digits.
fn fix_ocr_digits(word: &str) -> String {
    let letter = |letter: char| match letter {
        '0' => 'o',
        '1' => 'l',
        '5' => 's',
        '8' => 'b',
        '6' => 'g',
        '2' => 'z',
        other => other,
    };
    word.chars().map(letter).collect()
}

/// Compares two family names.
pub(crate) fn compare_family(a: &Name, b: &Name) -> Agreement {
    if a.is_empty() || b.is_empty() {
        return Agreement::Missing;
    }
    if a.joined == b.joined {
        return Agreement::Same;
    }
    // Accept one half of a double name, or the same names in a different order.
    let is_part = a.main_words().any(|word| b.main_words().any(|other| word == other));
    if is_part { Agreement::Variant } else { compare_spelling(&a.joined, &b.joined) }
}

/// Compares the given names of two people. The first given name matters most.
pub(crate) fn compare_given(a: &Name, b: &Name) -> Agreement {
    if a.is_empty() || b.is_empty() {
        return Agreement::Missing;
    }
    let (first, other) = (a.first(), b.first());
    if a.joined == b.joined || (first == other && first.len() > 1) {
        return Agreement::Same;
    }
    if a.forms & b.forms != 0 {
        return Agreement::Variant;
    }
    // The person may go by a middle name.
    let is_later = |name: &Name, called: &str| {
        called.len() > 2 && name.words.iter().skip(1).any(|word| word == called)
    };
    if is_later(a, other) || is_later(b, first) {
        return Agreement::Variant;
    }
    if first.chars().count() == 1 || other.chars().count() == 1 {
        let is_initial = first.chars().next() == other.chars().next();
        return if is_initial { Agreement::Part } else { Agreement::Different };
    }
    let all = compare_spelling(&a.joined, &b.joined);
    if a.words.len() + b.words.len() == 2 { all } else { all.min(compare_spelling(first, other)) }
}

/// Compares by typing errors and by sound.
fn compare_spelling(a: &str, b: &str) -> Agreement {
    let errors = distance(a, b);
    let lengths = [a, b].map(|word| word.chars().count());
    let (shorter, longer) = (lengths[0].min(lengths[1]), lengths[0].max(lengths[1]));
    let alike = 100 - 100 * errors.min(longer) / longer.max(1);
    if errors == 1 && shorter > 2 || alike >= 75 {
        Agreement::Close
    } else if alike >= 55 || (alike >= 40 && phonetic_code(a) == phonetic_code(b)) {
        Agreement::Similar
    } else {
        Agreement::Different
    }
}
