//! Case and accent folding, so that names match however they are typed. Fuzzy name matching is not
//! handled here.

/// Converts text to lower case, removes accents and punctuation, and separates words with single
/// spaces.
#[must_use]
pub fn plain(text: &str) -> String {
    let mut letters = String::with_capacity(text.len());
    for letter in text.chars().flat_map(char::to_lowercase) {
        push_plain(&mut letters, letter);
    }
    letters.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Appends a lower-case character without its accent, or a space if the character is not
/// alphanumeric.
pub fn push_plain(plain: &mut String, letter: char) {
    let replaced = match letter {
        'à'..='å' | 'ā' | 'ă' | 'ą' | 'ǎ' | 'æ' | 'ạ'..='ặ' => "a",
        'ç' | 'ć' | 'ĉ' | 'ċ' | 'č' => "c",
        'ð' | 'ď' | 'đ' => "d",
        'è'..='ë' | 'ē' | 'ĕ' | 'ė' | 'ę' | 'ě' | 'ẹ'..='ệ' => "e",
        'ĝ' | 'ğ' | 'ġ' | 'ģ' => "g",
        'ĥ' | 'ħ' => "h",
        'ì'..='ï' | 'ĩ' | 'ī' | 'ĭ' | 'į' | 'ı' | 'ỉ' | 'ị' => "i",
        'ĵ' => "j",
        'ķ' => "k",
        'ĺ' | 'ļ' | 'ľ' | 'ł' => "l",
        'ñ' | 'ń' | 'ņ' | 'ň' => "n",
        'ò'..='ö' | 'ø' | 'ō' | 'ŏ' | 'ő' | 'œ' | 'ơ' | 'ọ'..='ợ' => "o",
        'ŕ' | 'ŗ' | 'ř' => "r",
        'ś' | 'ŝ' | 'ş' | 'š' | 'ș' => "s",
        'ß' => "ss",
        'ţ' | 'ť' | 'ŧ' | 'ț' => "t",
        'þ' => "th",
        'ù'..='ü' | 'ũ' | 'ū' | 'ŭ' | 'ů' | 'ű' | 'ų' | 'ư' | 'ụ'..='ự' => "u",
        'ŵ' => "w",
        'ý' | 'ÿ' | 'ŷ' | 'ỳ'..='ỹ' => "y",
        'ź' | 'ż' | 'ž' => "z",
        // Combining accents and apostrophes are dropped.
        '\u{300}'..='\u{36f}' | '\'' | '\u{2019}' | '\u{2018}' | '`' | '\u{b4}' => "",
        letter if letter.is_alphanumeric() => {
            plain.push(letter);
            return;
        }
        _ => " ",
    };
    plain.push_str(replaced);
}

#[cfg(test)]
mod tests {
    use super::plain;

    #[test]
    fn normalisation_removes_case_accents_and_punctuation() {
        let cases = [
            ("Müller", "muller"),
            ("  O\u{2019}BRIEN ", "obrien"),
            ("Smith-Jones", "smith jones"),
            ("Nguyễn", "nguyen"),
            ("Straße", "strasse"),
            ("Иванова", "иванова"),
            ("-", ""),
        ];
        for (text, letters) in cases {
            assert_eq!(plain(text), letters, "{text}");
        }
    }
}
