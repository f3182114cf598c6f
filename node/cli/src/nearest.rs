//! "Did you mean" suggestions for misspelled words.

use strsim::levenshtein;

/// The maximum edit distance of a suggestion.
const DISTANCE_MAX: usize = 3;

/// Returns the candidate closest to `word`, if any is close enough.
pub fn nearest<'a>(word: &str, known: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let word = word.to_ascii_lowercase();
    let measured = known.map(|one| (levenshtein(&word, &one.to_ascii_lowercase()), one));
    let near = measured.filter(|(distance, one)| *distance <= DISTANCE_MAX.min(one.len() / 2));
    near.min().map(|(_, one)| one)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggests_the_closest_word_but_no_distant_word() {
        let known = ["http", "mllp", "insecure_dev", "data"];
        let cases = [("htp", Some("http")), ("insecure-dev", Some("insecure_dev")), ("x", None)];
        for (word, expected) in cases {
            assert_eq!(nearest(word, known.into_iter()), expected, "{word}");
        }
    }
}
