//! Parses single-line addresses into a house number, a postcode and words, in any order. No
//! country-specific address format is assumed.

use crate::agreement::Agreement;
use crate::limits::ADDRESS_CHARS_MAX;
use crate::text::{distance, folded, overlap, sorted_bigrams};

/// An address normalised for comparison.
#[derive(Clone, Default)]
pub(crate) struct Address {
    pub(crate) house: Option<String>,
    pub(crate) postcode: Option<String>,
    /// The character bigrams of the words, so that word order and spacing do not matter.
    pub(crate) words: Vec<[char; 2]>,
    /// The longest word, which is usually part of the street name.
    pub(crate) longest: String,
}

/// Minimum number of digits in a postcode. A house number has fewer.
const POSTCODE_DIGITS_MIN: usize = 4;

impl Address {
    pub(crate) fn read(text: &str) -> Self {
        let text: String = text.chars().take(ADDRESS_CHARS_MAX).collect();
        let folded = folded(&text);
        let mut words: Vec<&str> = folded.split_whitespace().collect();
        let mut address = Self { postcode: take_postcode(&mut words), ..Self::default() };
        let number =
            words.iter().position(|word| word.starts_with(|one: char| one.is_ascii_digit()));
        address.house = number.map(|at| words.remove(at).to_owned());
        let is_word = |word: &&&str| word.chars().all(char::is_alphabetic);
        let longest = words.iter().filter(is_word).max_by_key(|word| word.chars().count());
        address.longest = longest.map(|word| (*word).to_owned()).unwrap_or_default();
        address.words = sorted_bigrams(&words.concat());
        address
    }

    /// Compares the house number, words and postcode of two addresses.
    pub(crate) fn compare(&self, other: &Self) -> [Agreement; 3] {
        let house = compare_digits(self.house.as_deref(), other.house.as_deref());
        let postcode = compare_digits(self.postcode.as_deref(), other.postcode.as_deref());
        let words = if self.words.is_empty() || other.words.is_empty() {
            Agreement::Missing
        } else {
            match overlap(&self.words, &other.words) {
                95.. => Agreement::Same,
                80..95 => Agreement::Variant,
                65..80 => Agreement::Close,
                45..65 => Agreement::Similar,
                0..45 => Agreement::Different,
            }
        };
        [house, words, postcode]
    }
}

/// Removes and returns the postcode: the last number that is long enough or, failing that, the last
/// two adjacent words that both mix letters and digits, as in `SW1A 1AA`.
fn take_postcode(words: &mut Vec<&str>) -> Option<String> {
    let digits = |word: &str| word.chars().filter(char::is_ascii_digit).count();
    let is_number =
        |word: &&str| digits(word) >= POSTCODE_DIGITS_MIN && digits(word) == word.chars().count();
    if let Some(at) = words.iter().rposition(is_number) {
        return Some(words.remove(at).to_owned());
    }
    let is_mixed = |word: &str| {
        let length = word.chars().count();
        (2..=7).contains(&length) && digits(word) > 0 && digits(word) < length
    };
    let at = words.windows(2).rposition(|pair| is_mixed(pair[0]) && is_mixed(pair[1]))?;
    let second = words.remove(at + 1);
    Some(format!("{}{second}", words.remove(at)))
}

fn compare_digits(a: Option<&str>, b: Option<&str>) -> Agreement {
    let (Some(a), Some(b)) = (a, b) else { return Agreement::Missing };
    match distance(a, b) {
        0 => Agreement::Same,
        1 if a.len().min(b.len()) > 1 => Agreement::Close,
        _ => Agreement::Different,
    }
}
