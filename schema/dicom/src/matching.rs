//! Attribute matching for C-FIND and QIDO-RS (PS3.4 C.2.2.2): single values, lists, wildcards,
//! ranges, person names and sequences.

use dicom_core::{Tag, VR};

use crate::attributes::{AttributeValue, Attributes};
use crate::levels::{Level, attribute_level};
use crate::vr_of;

/// A C-FIND or QIDO-RS query.
#[derive(Debug, Clone)]
pub struct Query {
    /// The query level: patients, studies, series or instances.
    pub level: Level,
    /// The matching keys. An attribute without a value is only a return key.
    pub keys: Attributes,
    /// Whether names are matched by word prefixes (fuzzy matching).
    pub is_fuzzy: bool,
}

impl Query {
    /// Returns whether the keys of one level match the attributes of an object.
    #[must_use]
    pub fn matches(&self, level: Level, held: &Attributes) -> bool {
        let of_level = self.keys.iter().filter(|(tag, _)| attribute_level(*tag) == Some(level));
        of_level.into_iter().all(|(tag, requested)| self.key_matches(tag, requested, held.get(tag)))
    }

    /// Returns whether the keys match an object that has attributes of all levels. Keys for
    /// attributes that the object lacks are ignored.
    #[must_use]
    pub fn matches_all(&self, held: &Attributes) -> bool {
        let known = self.keys.iter().filter_map(|(tag, key)| Some((tag, key, held.get(tag)?)));
        known.into_iter().all(|(tag, requested, held)| self.key_matches(tag, requested, Some(held)))
    }

    /// Returns whether the query filters on any attribute of the given level.
    #[must_use]
    pub fn narrows(&self, level: Level) -> bool {
        self.keys
            .iter()
            .any(|(tag, requested)| attribute_level(tag) == Some(level) && !is_universal(requested))
    }

    /// Returns the exact values of a single-value or list key. Returns an empty list if the key is
    /// empty or contains wildcards.
    #[must_use]
    pub fn values(&self, tag: Tag) -> Vec<&str> {
        let text = self.keys.text(tag);
        if text.contains(['*', '?']) {
            return Vec::new();
        }
        text.split('\\').map(str::trim).filter(|value| !value.is_empty()).collect()
    }

    /// Returns the first and last day of a date range or single date, as `YYYYMMDD`.
    #[must_use]
    pub fn days(&self, tag: Tag) -> Option<(String, String)> {
        let text = self.keys.text(tag).replace('.', "");
        if text.is_empty() || text.contains('\\') {
            return None;
        }
        let (first, last) = text.split_once('-').unwrap_or((&text, &text));
        Some((first.trim().to_owned(), last.trim().to_owned()))
    }

    fn key_matches(
        &self,
        tag: Tag,
        requested: &AttributeValue,
        held: Option<&AttributeValue>,
    ) -> bool {
        if is_universal(requested) {
            return true;
        }
        match (requested, held) {
            (AttributeValue::Text(requested), Some(AttributeValue::Text(held))) => {
                self.text_matches(tag, requested, held)
            }
            (AttributeValue::Items(requested), Some(AttributeValue::Items(held))) => {
                let Some(requested) = requested.first() else { return true };
                held.iter().any(|held| {
                    requested.iter().all(|(tag, value)| self.key_matches(tag, value, held.get(tag)))
                })
            }
            (AttributeValue::Text(_) | AttributeValue::Items(_), _) => false,
        }
    }

    fn text_matches(&self, tag: Tag, requested: &str, held: &str) -> bool {
        let vr = vr_of(tag);
        let held: Vec<&str> = held.split('\\').collect();
        let any = |one: &dyn Fn(&str) -> bool| held.iter().any(|held| one(held));
        if matches!(vr, VR::DA | VR::TM | VR::DT) {
            return any(&|held| in_range(vr, requested, held));
        }
        if vr == VR::PN {
            return any(&|held| self.name_matches(requested, held));
        }
        if matches!(vr, VR::LT | VR::ST | VR::UT) {
            return like(requested.trim_end(), &held.join("\\"));
        }
        let is_literal = matches!(vr, VR::UI | VR::AS | VR::AT | VR::DS | VR::IS)
            || matches!(vr, VR::US | VR::SS | VR::UL | VR::SL | VR::FL | VR::FD);
        requested.split('\\').map(str::trim).any(|requested| {
            any(&|held| {
                let is_same = requested == held.trim() || same_number(vr, requested, held);
                is_same || (!is_literal && like(requested, held.trim()))
            })
        })
    }

    /// Matches names case-insensitively, by component group: alphabetic, ideographic and phonetic.
    fn name_matches(&self, requested: &str, held: &str) -> bool {
        let (requested, held) = (requested.to_lowercase(), held.to_lowercase());
        if self.is_fuzzy {
            let words = |text: &str| -> Vec<String> {
                let words = text.split(['^', '=', ' ', ',', '*', '-']);
                words.filter(|word| !word.is_empty()).map(str::to_owned).collect()
            };
            let held = words(&held);
            return words(&requested)
                .iter()
                .all(|word| held.iter().any(|one| one.starts_with(word)));
        }
        let plain = |group: &str| group.trim_end_matches(['^', ' ']).to_owned();
        if requested.contains('=') {
            let mut held = held.split('=');
            return requested.split('=').all(|requested| {
                let held = held.next().unwrap_or_default();
                plain(requested).is_empty() || like(&plain(requested), &plain(held))
            });
        }
        held.split('=').any(|held| like(&plain(&requested), &plain(held)))
    }
}

/// Whether a key matches everything.
fn is_universal(requested: &AttributeValue) -> bool {
    match requested {
        AttributeValue::Text(text) => text.trim().is_empty() || text.trim() == "*",
        AttributeValue::Items(items) => {
            let all = |item: &Attributes| item.iter().all(|(_, value)| is_universal(value));
            items.iter().all(all)
        }
    }
}

/// Compares integer strings numerically, so that `007` equals `7`.
fn same_number(vr: VR, requested: &str, held: &str) -> bool {
    let number = |text: &str| text.trim().parse::<i64>().ok();
    vr == VR::IS && number(requested).is_some_and(|requested| number(held) == Some(requested))
}

/// Matches a text against a pattern in which `*` matches any text and `?` one character. The cost
/// is at most the product of their lengths, which are bounded.
fn like(pattern: &str, text: &str) -> bool {
    let (pattern, text): (Vec<char>, Vec<char>) =
        (pattern.chars().collect(), text.chars().collect());
    let (mut at, mut in_text, mut star) = (0, 0, None);
    while in_text < text.len() {
        match pattern.get(at) {
            Some('*') => {
                star = Some((at, in_text));
                at += 1;
            }
            Some(requested) if *requested == '?' || text.get(in_text) == Some(requested) => {
                at += 1;
                in_text += 1;
            }
            Some(_) | None => {
                let Some((star_at, taken)) = star else { return false };
                star = Some((star_at, taken + 1));
                (at, in_text) = (star_at + 1, taken + 1);
            }
        }
    }
    pattern.get(at..).unwrap_or_default().iter().all(|rest| *rest == '*')
}

/// Returns whether a date or time matches a single value or a range. A less precise value covers
/// its entire period.
fn in_range(vr: VR, requested: &str, held: &str) -> bool {
    let digits = |text: &str| -> String {
        let text = text.trim();
        // The time zone of a date-time is ignored, because both values come from the same site.
        let text = if vr == VR::DT { text.split(['+', '-']).next().unwrap_or(text) } else { text };
        text.chars().filter(char::is_ascii_digit).collect()
    };
    let held = digits(held);
    if held.is_empty() {
        return false;
    }
    requested.split('\\').any(|requested| {
        let requested = requested.trim();
        match requested.split_once('-') {
            Some((first, last)) => {
                let (first, last) = (digits(first), digits(last));
                let is_after = first.is_empty() || pad(&held, '0') >= pad(&first, '0');
                is_after && (last.is_empty() || pad(&held, '0') <= pad(&last, '9'))
            }
            None => {
                let requested = digits(requested);
                !requested.is_empty()
                    && (held.starts_with(&requested) || same_time(&requested, &held))
            }
        }
    })
}

/// Compares times of different precision, so that `093000` equals `0930`.
fn same_time(requested: &str, held: &str) -> bool {
    requested.len() > held.len()
        && requested == pad(held, '0').get(..requested.len()).unwrap_or_default()
}

fn pad(digits: &str, with: char) -> String {
    let missing = 20_usize.saturating_sub(digits.len());
    digits.chars().chain(std::iter::repeat_n(with, missing)).collect()
}

#[cfg(test)]
mod tests {
    use dicom_dictionary_std::tags;

    use super::*;

    fn holds(tag: Tag, requested: &str, held: &str) -> bool {
        let (mut keys, mut attributes) = (Attributes::default(), Attributes::default());
        keys.set(tag, requested);
        attributes.set(tag, held);
        let level = attribute_level(tag).unwrap();
        Query { level, keys, is_fuzzy: false }.matches(level, &attributes)
    }

    #[test]
    fn keys_match_as_the_standard_specifies() {
        let name = tags::PATIENT_NAME;
        let (date, time) = (tags::STUDY_DATE, tags::STUDY_TIME);
        let cases = [
            (name, "", "Buc^Jérôme", true),
            (name, "buc^*", "Buc^Jérôme", true),
            (name, "BUC^JÉRÔME", "Buc^Jérôme", true),
            (name, "B?c^*", "Buc^Jérôme", true),
            (name, "Buc", "Buc^Jérôme", false),
            (name, "OB", "OB^^^^", true),
            (name, "山田*", "Yamada^Tarou=山田^太郎=やまだ^たろう", true),
            (name, "Yamada*=山田*", "Yamada^Tarou=山田^太郎=やまだ^たろう", true),
            (name, "Yamada*=佐藤*", "Yamada^Tarou=山田^太郎=やまだ^たろう", false),
            (tags::PATIENT_ID, "4mr1", "4MR1", false),
            (tags::PATIENT_ID, "4*1", "4MR1", true),
            (tags::PATIENT_ID, "*", "", true),
            (tags::PATIENT_ID, "?", "", false),
            (tags::STUDY_INSTANCE_UID, "1.2\\1.3", "1.3", true),
            (tags::STUDY_INSTANCE_UID, "1.*", "1.3", false),
            (tags::MODALITIES_IN_STUDY, "CT", "MR\\CT", true),
            (tags::MODALITIES_IN_STUDY, "PT\\CT", "MR\\CT", true),
            (tags::MODALITIES_IN_STUDY, "PT", "MR\\CT", false),
            (tags::SERIES_NUMBER, "7", "007", true),
            (date, "20040826", "20040826", true),
            (date, "20040826", "2004.08.26", true),
            (date, "20040801-20040831", "20040826", true),
            (date, "-20040825", "20040826", false),
            (date, "20040826-", "20040826", true),
            (date, "20040826-", "", false),
            (time, "0900-1200", "120059.5", true),
            (time, "0900-1200", "1201", false),
            (time, "185059", "185059.000000", true),
            (time, "090000", "0900", true),
        ];
        for (tag, requested, held, expected) in cases {
            assert_eq!(holds(tag, requested, held), expected, "{tag} {requested} {held}");
        }
    }

    #[test]
    fn a_sequence_matches_by_one_item() {
        let item = |code: &str| {
            let mut item = Attributes::default();
            item.set(tags::CODE_VALUE, code);
            item
        };
        let sequence = |codes: &[&str]| {
            let mut attributes = Attributes::default();
            let items = codes.iter().map(|code| item(code)).collect();
            attributes.put(tags::PROCEDURE_CODE_SEQUENCE, AttributeValue::Items(items));
            attributes
        };
        let query = |codes| Query { level: Level::Study, keys: sequence(codes), is_fuzzy: false };
        assert!(query(&["B"]).matches(Level::Study, &sequence(&["A", "B"])));
        assert!(!query(&["C"]).matches(Level::Study, &sequence(&["A", "B"])));
        assert!(query(&[""]).matches(Level::Study, &sequence(&[])));
        assert!(query(&["C"]).narrows(Level::Study) && !query(&[""]).narrows(Level::Study));
    }

    #[test]
    fn fuzzy_names_match_by_word_prefix() {
        let mut keys = Attributes::default();
        keys.set(tags::PATIENT_NAME, "tar yam");
        let query = Query { level: Level::Patient, keys, is_fuzzy: true };
        let mut held = Attributes::default();
        held.set(tags::PATIENT_NAME, "Yamada^Tarou");
        assert!(query.matches(Level::Patient, &held));
        held.set(tags::PATIENT_NAME, "Yamada^Hanako");
        assert!(!query.matches(Level::Patient, &held));
    }

    #[test]
    fn wildcard_matching_does_not_take_exponential_time() {
        let (pattern, text) = ("*a".repeat(30) + "b", "a".repeat(4_000));
        assert!(!like(&pattern, &text));
    }
}
