//! Text normalisation for search: case and accent folding, and canonical forms of system
//! identifiers and contact details.

/// Converts text to lower case, removes accents and punctuation, and separates words with single
/// spaces.
#[must_use]
pub fn normalise_search_text(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    let mut is_between = false;
    for letter in text.chars().flat_map(char::to_lowercase) {
        let Some(replaced) = fold_accent(letter) else {
            if letter.is_alphanumeric() {
                push_word(&mut plain, &mut is_between);
                plain.push(letter);
            } else {
                is_between = true;
            }
            continue;
        };
        if !replaced.is_empty() {
            push_word(&mut plain, &mut is_between);
            plain.push_str(replaced);
        }
    }
    plain
}

/// Appends a space if a new word is starting.
fn push_word(plain: &mut String, is_between: &mut bool) {
    if *is_between && !plain.is_empty() {
        plain.push(' ');
    }
    *is_between = false;
}

/// Returns the unaccented replacement for a character, if it has one. Combining accents and
/// apostrophes map to an empty string.
fn fold_accent(letter: char) -> Option<&'static str> {
    Some(match letter {
        'a'..='z' | '0'..='9' | ' ' => return None,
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
        '\u{300}'..='\u{36f}' | '\'' | '\u{2019}' | '\u{2018}' | '`' | '\u{b4}' => "",
        _ => return None,
    })
}

/// Returns the canonical form of a system. A bare OID such as `1.2.3` becomes `urn:oid:1.2.3`.
#[must_use]
pub(super) fn system_name(system: &str) -> String {
    let is_oid = system.contains('.')
        && system.starts_with(['0', '1', '2'])
        && system.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    if is_oid { format!("urn:oid:{system}") } else { system.to_owned() }
}

/// Normalises a contact point: removes formatting from a telephone number, or converts an e-mail
/// address to lower case.
#[must_use]
pub(super) fn contact(text: &str) -> String {
    let is_number =
        text.chars().all(|letter| letter.is_ascii_digit() || " ()-./+".contains(letter));
    let is_significant = |letter: &char| !is_number || letter.is_ascii_digit() || *letter == '+';
    text.trim().chars().filter(is_significant).flat_map(char::to_lowercase).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn normalisation_removes_case_accents_and_punctuation() {
        let cases = [
            ("Müller", "muller"),
            ("  O\u{2019}BRIEN ", "obrien"),
            ("Smith-Jones", "smith jones"),
            ("Nguyễn", "nguyen"),
            ("Jose\u{301}", "jose"),
            ("Straße 7", "strasse 7"),
            ("Иванова", "иванова"),
            ("-", ""),
        ];
        for (text, letters) in cases {
            assert_eq!(normalise_search_text(text), letters, "{text}");
        }
    }

    #[test]
    fn systems_and_contact_points_have_a_canonical_form() {
        assert_eq!(system_name("1.2.36.146"), "urn:oid:1.2.36.146");
        assert_eq!(system_name("urn:oid:1.2.36.146"), "urn:oid:1.2.36.146");
        assert_eq!(system_name("http://loinc.org"), "http://loinc.org");
        assert_eq!(contact("(03) 5555 6473"), "0355556473");
        assert_eq!(contact("+49 30/123-45"), "+493012345");
        assert_eq!(contact("Jim.Chalmers@Example.org"), "jim.chalmers@example.org");
    }
}
