//! Text primitives for comparison: normalisation, edit distance and phonetic codes. Nothing here is
//! specific to names or addresses.

use schema_types::letters::push_plain;

use crate::limits::WORD_CHARS_MAX;

/// Normalises text to lower case without accents, replacing other characters with spaces. Umlauts
/// and their two-letter spellings are unified: `Müller`, `Mueller` and `Muller` all become
/// `muller`.
pub(crate) fn folded(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    for letter in text.chars().flat_map(char::to_lowercase) {
        push_plain(&mut plain, letter);
    }
    let mut folded = String::with_capacity(plain.len());
    for letter in plain.chars() {
        let is_umlaut =
            letter == 'e' && matches!(folded.chars().next_back(), Some('a' | 'o' | 'u'));
        if !is_umlaut {
            folded.push(letter);
        }
    }
    folded
}

/// Returns the edit distance between two words, counting insertions, deletions, substitutions and
/// adjacent transpositions.
pub(crate) fn distance(a: &str, b: &str) -> usize {
    if a == b {
        return 0;
    }
    let (mut left, mut right) = (['\0'; WORD_CHARS_MAX], ['\0'; WORD_CHARS_MAX]);
    let (a, b) = (letters(a, &mut left), letters(b, &mut right));
    let mut rows = [[0; WORD_CHARS_MAX + 1]; 3];
    for (at, cell) in rows[0].iter_mut().enumerate() {
        *cell = at;
    }
    for (i, letter) in a.iter().enumerate() {
        let (this, last, before) = ((i + 1) % 3, i % 3, (i + 2) % 3);
        rows[this][0] = i + 1;
        for (j, other) in b.iter().enumerate() {
            let replaced = rows[last][j] + usize::from(letter != other);
            let mut best = replaced.min(rows[last][j + 1] + 1).min(rows[this][j] + 1);
            if i > 0 && j > 0 && *letter == b[j - 1] && a[i - 1] == *other {
                best = best.min(rows[before][j - 1] + 1);
            }
            rows[this][j + 1] = best;
        }
    }
    rows[a.len() % 3][b.len()]
}

fn letters<'a>(word: &str, into: &'a mut [char; WORD_CHARS_MAX]) -> &'a [char] {
    let mut length = 0;
    for (cell, letter) in into.iter_mut().zip(word.chars()) {
        *cell = letter;
        length += 1;
    }
    &into[..length]
}

/// Returns the bigram similarity (Dice coefficient) of two texts in percent, regardless of word
/// order.
pub(crate) fn overlap(a: &[[char; 2]], b: &[[char; 2]]) -> usize {
    let (mut i, mut j, mut shared) = (0, 0, 0);
    while i < a.len() && j < b.len() {
        match a[i].cmp(&b[j]) {
            std::cmp::Ordering::Less => i += 1,
            std::cmp::Ordering::Greater => j += 1,
            std::cmp::Ordering::Equal => {
                shared += 1;
                i += 1;
                j += 1;
            }
        }
    }
    if a.is_empty() && b.is_empty() { 0 } else { 200 * shared / (a.len() + b.len()) }
}

/// Returns the sorted character bigrams of a text, ignoring spaces.
pub(crate) fn sorted_bigrams(text: &str) -> Vec<[char; 2]> {
    let letters: Vec<char> = text.chars().filter(|letter| *letter != ' ').collect();
    let mut pieces: Vec<[char; 2]> = letters.windows(2).map(|pair| [pair[0], pair[1]]).collect();
    pieces.sort_unstable();
    pieces
}

/// Returns a phonetic code for a normalised word, suited to most Latin-script languages: the first
/// sound and the next three consonants. Names that were misheard or misread by OCR get the same
/// code.
pub(crate) fn phonetic_code(word: &str) -> String {
    const ALIKE: [(&str, &str); 7] = [
        ("ph", "f"),
        ("ck", "k"),
        ("sch", "s"),
        ("wr", "r"),
        ("rn", "m"),
        ("cl", "d"),
        ("vv", "w"),
    ];
    let word = ALIKE.into_iter().fold(word.to_owned(), |word, (a, b)| word.replace(a, b));
    let mut code = String::new();
    let mut last = ' ';
    for letter in word.chars() {
        let class = match letter {
            'b' | 'p' => 'b',
            'f' | 'v' | 'w' => 'f',
            'c' | 'k' | 'q' | 'g' | 'x' => 'k',
            'j' | 'y' => 'j',
            'd' | 't' => 't',
            's' | 'z' => 's',
            'm' | 'n' => 'n',
            'l' => 'l',
            'r' => 'r',
            'a' | 'e' | 'i' | 'o' | 'u' => 'a',
            'h' | ' ' => continue,
            other => other,
        };
        let is_vowel = class == 'a' || class == 'j';
        if class != last && (code.is_empty() || !is_vowel) {
            code.push(class);
        }
        last = class;
        if code.chars().count() == 4 {
            break;
        }
    }
    code
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accents_and_umlauts_fold() {
        for (written, plain) in [
            ("Müller", "muller"),
            ("MUELLER", "muller"),
            ("Mu\u{308}ller", "muller"),
            ("Strauß", "strauss"),
            ("O'Brien", "obrien"),
            ("García-Lorca", "garcia lorca"),
            ("Łukasz", "lukasz"),
            ("Søren", "soren"),
            ("李", "李"),
        ] {
            assert_eq!(folded(written), plain);
        }
    }

    #[test]
    fn typing_errors_are_counted() {
        for (a, b, errors) in [
            ("berry", "berry", 0),
            ("wilkins", "wilikns", 1),
            ("green", "greenp", 1),
            ("", "ab", 2),
        ] {
            assert_eq!(distance(a, b), errors, "{a} {b}");
        }
        assert_eq!(overlap(&sorted_bigrams("lea place"), &sorted_bigrams("place lea")), 85);
    }

    #[test]
    fn misheard_names_sound_alike() {
        for (a, b) in [("meyer", "maier"), ("philip", "filip"), ("katherine", "catharina")] {
            assert_eq!(phonetic_code(a), phonetic_code(b), "{a} {b}");
        }
        assert_ne!(phonetic_code("smith"), phonetic_code("jones"));
    }
}
