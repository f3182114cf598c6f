//! Scored questionnaires. Item, total and answer codes are from LOINC. Severity bands follow the
//! publications: PHQ-9 (Kroenke 2001), PHQ-2 (Kroenke 2003), GAD-7 (Spitzer 2006).

use schema_types::Decimal;
use serde_json::Value;

use super::form::{FormItem, ordinal};
use crate::extract::{decimal, text};

/// Maximum score of one answer.
const POINTS_MAX: u32 = 3;
/// The ninth question of the PHQ-9: thoughts of being better off dead, or of hurting oneself.
pub(super) const SELF_HARM: &str = "44260-8";

/// A questionnaire in which each item scores 0 to 3 points.
pub(super) struct Scale {
    pub(super) name: &'static str,
    /// LOINC code of the total score.
    pub(super) total: &'static str,
    /// LOINC codes of the questions.
    pub(super) items: &'static [&'static str],
    /// Number of leading items that also appear in other questionnaires.
    pub(super) shared: usize,
    /// Severity bands, as pairs of minimum score and label.
    bands: &'static [(u32, &'static str)],
}

pub(super) const SCALES: [Scale; 3] = [
    Scale {
        name: "PHQ-9 total score",
        total: "44261-6",
        items: &[
            "44250-9", "44255-8", "44259-0", "44254-1", "44251-7", "44258-2", "44252-5", "44253-3",
            SELF_HARM,
        ],
        shared: 2,
        bands: &[
            (0, "minimal"),
            (5, "mild"),
            (10, "moderate"),
            (15, "moderately severe"),
            (20, "severe"),
        ],
    },
    Scale {
        name: "PHQ-2 total score",
        total: "55758-7",
        items: &["44250-9", "44255-8"],
        shared: 0,
        bands: &[(0, "negative"), (3, "positive")],
    },
    Scale {
        name: "GAD-7 total score",
        total: "70274-6",
        items: &["69725-0", "68509-9", "69733-4", "69734-2", "69735-9", "69689-8", "69736-7"],
        // The first two items form the GAD-2, which is also part of the PHQ-4.
        shared: 2,
        bands: &[(0, "minimal"), (5, "mild"), (10, "moderate"), (15, "severe")],
    },
];

impl Scale {
    /// Returns the label of the severity band for a total score.
    pub(super) fn band(&self, sum: u32) -> &'static str {
        let reached = self.bands.iter().rfind(|(from, _)| sum >= *from);
        reached.map_or("", |(_, word)| word)
    }
}

/// Returns the score of an answer, or `None` if the answer is not recognised. `None` must not be
/// treated as zero points.
pub(super) fn points(answer: &Value, asked: Option<&FormItem>) -> Option<u32> {
    let number = |value: Decimal| {
        let whole = value.fract().is_zero() && !value.is_sign_negative();
        u32::try_from(value).ok().filter(|points| whole && *points <= POINTS_MAX)
    };
    if let Some(value) = answer.get("valueInteger").or_else(|| answer.get("valueDecimal")) {
        return decimal(value).and_then(number);
    }
    let Some(coding) = answer.get("valueCoding") else {
        return points_from_text(answer.get("valueString")?.as_str()?);
    };
    let code = text(coding, "code");
    let stated = ordinal(coding).or_else(|| ordinal(answer));
    let stated = stated.or_else(|| asked?.points.get(code).copied());
    match stated {
        Some(value) => number(value),
        None => points_from_text(code).or_else(|| points_from_text(text(coding, "display"))),
    }
}

/// Scores an answer given as a code from LOINC answer list LL358-3, as its display text, or as a
/// digit.
fn points_from_text(words: &str) -> Option<u32> {
    const ANSWERS: [(&str, &str); 4] = [
        ("LA6568-5", "not at all"),
        ("LA6569-3", "several days"),
        ("LA6570-1", "more than half the days"),
        ("LA6571-9", "nearly every day"),
    ];
    let plain = words.trim().replace(['-', '_'], " ").to_ascii_lowercase();
    let is_it = |(code, answer): &(&str, &str)| words.trim() == *code || plain == *answer;
    let by_answer = ANSWERS.iter().position(is_it).and_then(|place| u32::try_from(place).ok());
    by_answer.or_else(|| plain.parse().ok().filter(|points| *points <= POINTS_MAX))
}
