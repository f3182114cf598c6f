//! Code systems that are defined by a grammar instead of a list: languages, MIME types and units.

/// The two-letter language codes of ISO 639, with the withdrawn codes at the end.
const LANGUAGES: &str = "aa ab ae af ak am an ar as av ay az ba be bg bi bm bn bo br bs ca ce ch \
    co cr cs cu cv cy da de dv dz ee el en eo es et eu fa ff fi fj fo fr fy ga gd gl gn gu gv ha \
    he hi ho hr ht hu hy hz ia id ie ig ii ik io is it iu ja jv ka kg ki kj kk kl km kn ko kr ks \
    ku kv kw ky la lb lg li ln lo lt lu lv mg mh mi mk ml mn mr ms mt my na nb nd ne ng nl nn no \
    nr nv ny oc oj om or os pa pi pl ps pt qu rm rn ro ru rw sa sc sd se sg si sk sl sm sn so sq \
    sr ss st su sv sw ta te tg th ti tk tl tn to tr ts tt tw ty ug uk ur uz ve vi vo wa wo xh yi \
    yo za zh zu bh in iw ji mo sh";
/// Grandfathered language tags that do not follow the BCP 47 grammar.
const GRANDFATHERED_TAGS: &str = "en-gb-oed i-ami i-bnn i-default i-enochian i-hak i-klingon i-lux \
    i-mingo i-navajo i-pwn i-tao i-tay i-tsu sgn-be-fr sgn-be-nl sgn-ch-de";
/// The short format names that FHIR accepts as MIME types.
const FORMATS: [&str; 3] = ["json", "ttl", "xml"];
/// Maximum length of a type, subtype or parameter name in a MIME type, in characters.
const MIME_NAME_CHARS_MAX: usize = 127;

/// A code system that is defined by a grammar.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Grammar {
    /// BCP 47.
    Language,
    /// BCP 13.
    MimeType,
    /// UCUM.
    Unit,
}

impl Grammar {
    /// Returns the grammar of a code system, if it has one.
    pub(super) fn of(system: &str) -> Option<Self> {
        match system {
            "urn:ietf:bcp:47" => Some(Self::Language),
            "urn:ietf:bcp:13" => Some(Self::MimeType),
            "http://unitsofmeasure.org" => Some(Self::Unit),
            _ => None,
        }
    }

    /// Returns the name of the code system.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Language => "IETF language tags",
            Self::MimeType => "MIME types",
            Self::Unit => "UCUM",
        }
    }

    /// Whether a code follows the grammar.
    pub(super) fn has(self, code: &str) -> bool {
        match self {
            Self::Language => is_language(code),
            Self::MimeType => is_mime_type(code),
            Self::Unit => octofhir_ucum::validate(code).is_ok(),
        }
    }

    /// Returns the display text of a code.
    pub(super) fn display(self, code: &str) -> Option<String> {
        match self {
            Self::Language | Self::MimeType => None,
            Self::Unit => octofhir_ucum::display_name(code).ok(),
        }
    }

    /// Returns whether a code's property has the given value, or `None` if the system has no such
    /// property.
    pub(super) fn has_property(self, code: &str, name: &str, value: &str) -> Option<bool> {
        match (self, name) {
            (Self::Unit, "canonical") => {
                Some(octofhir_ucum::is_comparable(code, value).unwrap_or(false))
            }
            _ => None,
        }
    }
}

/// Whether a text is a language tag of BCP 47.
fn is_language(code: &str) -> bool {
    let code = code.to_ascii_lowercase();
    if GRANDFATHERED_TAGS.split_whitespace().any(|old| old == code) {
        return true;
    }
    let mut parts = code.split('-').peekable();
    let is = |part: &str, lengths: std::ops::RangeInclusive<usize>, of: fn(&char) -> bool| {
        lengths.contains(&part.len()) && part.chars().all(|one| of(&one))
    };
    let letter: fn(&char) -> bool = char::is_ascii_alphabetic;
    let digit: fn(&char) -> bool = char::is_ascii_digit;
    let any: fn(&char) -> bool = char::is_ascii_alphanumeric;
    let language = parts.next().unwrap_or_default();
    if language != "x" {
        let is_known = match language.len() {
            2 => LANGUAGES.split_whitespace().any(|one| one == language),
            _ => is(language, 3..=3, letter),
        };
        if !is_known {
            return false;
        }
        for _ in 0..3 {
            parts.next_if(|part| is(part, 3..=3, letter));
        }
        parts.next_if(|part| is(part, 4..=4, letter));
        parts.next_if(|part| is(part, 2..=2, letter) || is(part, 3..=3, digit));
        let is_variant = |part: &&str| {
            is(part, 5..=8, any) || (is(part, 4..=4, any) && part.starts_with(|c| digit(&c)))
        };
        while parts.next_if(is_variant).is_some() {}
        while parts.next_if(|part| is(part, 1..=1, any) && *part != "x").is_some() {
            if parts.next_if(|part| is(part, 2..=8, any)).is_none() {
                return false;
            }
            while parts.next_if(|part| is(part, 2..=8, any)).is_some() {}
        }
        match parts.next() {
            None => return true,
            Some("x") => {}
            Some(_) => return false,
        }
    }
    parts.peek().is_some() && parts.all(|part| is(part, 1..=8, any))
}

/// Whether a text is a MIME type, with parameters or without.
fn is_mime_type(code: &str) -> bool {
    let is_name = |name: &str| {
        let is_allowed = |one: char| one.is_ascii_alphanumeric() || "!#$&-^_.+".contains(one);
        name.len() <= MIME_NAME_CHARS_MAX
            && name.starts_with(|first: char| first.is_ascii_alphanumeric())
            && name.chars().all(is_allowed)
    };
    let mut parts = code.split(';');
    let kind = parts.next().unwrap_or_default().trim_end();
    let is_kind = kind.split_once('/').is_some_and(|(kind, sub)| is_name(kind) && is_name(sub));
    let is_parameter = |part: &str| {
        let stated = part.trim().split_once('=');
        stated.is_some_and(|(name, value)| is_name(name) && !value.is_empty())
    };
    FORMATS.contains(&code) || (is_kind && parts.all(is_parameter))
}

/// Returns whether two language tags match, meaning that they are equal or one extends the other,
/// as with `de` and `de-AT`.
pub(super) fn is_matching_language(one: &str, other: &str) -> bool {
    let (one, other) = (one.to_ascii_lowercase(), other.to_ascii_lowercase());
    let is_under = |long: &str, short: &str| {
        long.strip_prefix(short).is_some_and(|rest| rest.is_empty() || rest.starts_with('-'))
    };
    is_under(&one, &other) || is_under(&other, &one)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn languages_follow_bcp_47() {
        for right in ["de", "de-CH", "zh-Hant-TW", "sl-rozaj-biske-1994", "es-419", "x-lab"] {
            assert!(Grammar::Language.has(right), "{right}");
        }
        for right in ["en-GB-oed", "i-klingon", "zh-min-nan", "en-a-bbb-x-a-ccc", "gsw", "EN-us"] {
            assert!(Grammar::Language.has(right), "{right}");
        }
        for wrong in ["", "xx", "english", "de_DE", "de-", "-de", "de-DE-DE", "en-a", "x", "d3"] {
            assert!(!Grammar::Language.has(wrong), "{wrong}");
        }
    }

    #[test]
    fn mime_types_follow_bcp_13() {
        for right in ["text/plain", "application/fhir+json; charset=utf-8", "image/jpeg", "json"] {
            assert!(Grammar::MimeType.has(right), "{right}");
        }
        for wrong in ["", "pdf", "text/", "/plain", "text/plain; charset", "te xt/plain", "a/b/c"] {
            assert!(!Grammar::MimeType.has(wrong), "{wrong}");
        }
    }

    #[test]
    fn units_are_ucum() {
        assert!(Grammar::Unit.has("mm[Hg]") && !Grammar::Unit.has("mmHg"));
        assert_eq!(Grammar::Unit.has_property("wk", "canonical", "a"), Some(true));
        assert_eq!(Grammar::Unit.has_property("kg", "canonical", "a"), Some(false));
    }
}
