//! Levels of consciousness (ACVPU), with their codes and text synonyms.
//!
//! Sources: LOINC answer list LL1845-8 of 67775-7; CareConnect-ACVPU of HL7 UK for SNOMED CT.

use rust_decimal::Decimal;

use super::check_digit;

/// Levels of consciousness as values of [`super::Measure::Consciousness`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Acvpu {
    /// Alert.
    Alert,
    /// New confusion.
    Confusion,
    /// Responds to voice.
    Voice,
    /// Responds to pain.
    Pain,
    /// Unresponsive.
    Unresponsive,
}

use Acvpu::{Alert, Confusion, Pain, Unresponsive, Voice};

/// SNOMED CT findings.
const FINDINGS: [(&str, Acvpu); 6] = [
    ("248234008", Alert),
    ("130987000", Confusion),
    ("300202002", Voice),
    ("450847001", Pain),
    ("422768004", Unresponsive),
    // Earlier releases used this code for the same level.
    ("422107003", Unresponsive),
];

const _: () = {
    let mut place = 0;
    while place < FINDINGS.len() {
        assert!(check_digit::is_snomed(FINDINGS[place].0), "a SNOMED CT code is mistyped");
        place += 1;
    }
};

/// LOINC answers.
const ANSWERS: [(&str, Acvpu); 5] = [
    ("la9340-6", Alert),
    ("la6560-2", Confusion),
    ("la17108-4", Voice),
    ("la17107-6", Pain),
    ("la9343-0", Unresponsive),
];

const WORDS: [(&str, Acvpu); 24] = [
    ("a", Alert),
    ("alert", Alert),
    ("conscious", Alert),
    ("mentally alert", Alert),
    ("c", Confusion),
    ("confusion", Confusion),
    ("new confusion", Confusion),
    ("acute confusion", Confusion),
    ("confused", Confusion),
    ("v", Voice),
    ("voice", Voice),
    ("verbal", Voice),
    ("responds to voice", Voice),
    ("responds to verbal", Voice),
    ("responsive to voice", Voice),
    ("p", Pain),
    ("pain", Pain),
    ("painful", Pain),
    ("responds to pain", Pain),
    ("responsive to pain", Pain),
    ("u", Unresponsive),
    ("unresponsive", Unresponsive),
    ("unconscious", Unresponsive),
    ("not responsive", Unresponsive),
];

impl Acvpu {
    /// The number used as a measure's value.
    #[must_use]
    pub const fn number(self) -> i64 {
        match self {
            Self::Alert => 0,
            Self::Confusion => 1,
            Self::Voice => 2,
            Self::Pain => 3,
            Self::Unresponsive => 4,
        }
    }

    /// Returns the level for a measure value.
    #[must_use]
    pub fn from_value(value: Decimal) -> Option<Self> {
        [Self::Alert, Self::Confusion, Self::Voice, Self::Pain, Self::Unresponsive]
            .into_iter()
            .find(|level| Decimal::from(level.number()) == value)
    }

    /// Parses a level from its letter, a LOINC or SNOMED CT answer code, or a text synonym,
    /// ignoring case.
    #[must_use]
    pub fn from_text(text: &str) -> Option<Self> {
        let text = text.trim();
        let known = FINDINGS.iter().chain(&ANSWERS).chain(&WORDS);
        known.copied().find_map(|(name, level)| name.eq_ignore_ascii_case(text).then_some(level))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_levels_from_codes_and_synonyms() {
        let cases = [
            ("422768004", Some(Unresponsive)),
            ("LA9343-0", Some(Unresponsive)),
            ("LA6560-2", Some(Confusion)),
            (" Responds to Voice ", Some(Voice)),
            ("P", Some(Pain)),
            // "Incomprehensible words" is a Glasgow coma scale answer, not an ACVPU level.
            ("LA6558-6", None),
            ("drowsy", None),
            ("", None),
        ];
        for (text, level) in cases {
            assert_eq!(Acvpu::from_text(text), level, "{text}");
        }
        for level in [Alert, Confusion, Voice, Pain, Unresponsive] {
            assert_eq!(Acvpu::from_value(Decimal::from(level.number())), Some(level));
        }
    }
}
