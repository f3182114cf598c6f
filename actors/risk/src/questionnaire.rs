//! Scored questionnaires. Item, total and answer codes are from LOINC. Severity bands follow the
//! publications: PHQ-9 (Kroenke 2001), PHQ-2 (Kroenke 2003), GAD-7 (Spitzer 2006). A missing or
//! unrecognised answer is never treated as zero points.

use std::collections::BTreeMap;

use schema_types::Decimal;
use schema_types::measure::Measure;

/// Maximum score of one answer.
const POINTS_MAX: u32 = 3;
/// The ninth question of the PHQ-9: thoughts of being better off dead, or of hurting oneself.
pub const SELF_HARM: &str = "44260-8";

/// The measures that patients can take themselves. Level of consciousness is excluded because
/// another person must assess it.
const SELF_MEASURED: [Measure; 10] = [
    Measure::SystolicPressure,
    Measure::DiastolicPressure,
    Measure::HeartRate,
    Measure::BodyTemperature,
    Measure::OxygenSaturation,
    Measure::RespiratoryRate,
    Measure::BodyWeight,
    Measure::BodyHeight,
    Measure::Glucose,
    Measure::Inr,
];

/// A questionnaire in which each item scores 0 to 3 points.
#[derive(Debug)]
pub struct Scale {
    /// Display text of the total score.
    pub name: &'static str,
    /// LOINC code of the total score.
    pub total: &'static str,
    /// LOINC codes of the questions.
    pub items: &'static [&'static str],
    /// Number of leading items that also appear in other questionnaires.
    shared: usize,
    /// Severity bands, as pairs of minimum score and label.
    bands: &'static [(u32, &'static str)],
}

static SCALES: [Scale; 3] = [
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
    /// Returns whether a questionnaire uses this scale. It must contain one of the scale's
    /// questions other than the `shared` ones. A short scale such as the PHQ-2 does not apply if
    /// the questionnaire has further questions of a longer scale that includes it, such as the
    /// PHQ-9.
    fn applies(&self, questions: &[&str]) -> bool {
        let is_present = |code: &&str| questions.contains(code);
        let is_part = SCALES.iter().any(|other| {
            let mut additional = other.items.iter().filter(|code| !self.items.contains(code));
            self.items.iter().all(|code| other.items.contains(code)) && additional.any(is_present)
        });
        !is_part && self.items.iter().skip(self.shared).any(is_present)
    }
}

/// The result of one scale.
#[derive(Debug, Clone, Copy)]
pub struct Score {
    /// The scale that was scored.
    pub scale: &'static Scale,
    /// The number of questions with a recognised answer.
    pub answered: usize,
    /// The sum of the points of those answers.
    pub sum: u32,
}

impl Score {
    /// Returns the severity band, or `None` if an answer is missing and the sum is therefore not a
    /// valid total.
    #[must_use]
    pub fn band(&self) -> Option<&'static str> {
        let (_, label) = self.scale.bands.iter().rfind(|(from, _)| self.sum >= *from)?;
        (self.answered == self.scale.items.len()).then_some(*label)
    }
}

/// Scores each applicable scale that has at least one recognised answer. `questions` has the LOINC
/// codes of all questions, answered or not. `answers` has the points by LOINC code.
#[must_use]
pub fn score(questions: &[&str], answers: &BTreeMap<&str, Option<u32>>) -> Vec<Score> {
    let scores = SCALES.iter().filter(|scale| scale.applies(questions)).map(|scale| {
        let points = scale.items.iter().filter_map(|code| answers.get(*code).copied().flatten());
        Score { scale, answered: points.clone().count(), sum: points.sum() }
    });
    scores.filter(|score| score.answered > 0).collect()
}

/// Returns whether a LOINC code is a measure, or a question or total of a supported scale.
#[must_use]
pub fn is_supported_code(code: &str) -> bool {
    let is_scored = |scale: &Scale| scale.total == code || scale.items.contains(&code);
    Measure::from_loinc(code).is_some() || SCALES.iter().any(is_scored)
}

/// Returns whether an answer reports thoughts of self-harm, which need immediate attention.
#[must_use]
pub fn reports_self_harm(code: &str, points: Option<u32>) -> bool {
    code == SELF_HARM && points.is_some_and(|points| points > 0)
}

/// Returns whether an answer becomes an ordinary observation. `rule` is the questionnaire's own
/// extraction rule for the question. Without one, only self-measured values are extracted.
///
/// The self-harm question is excluded, so that a negative answer cannot supersede an earlier
/// positive one before a clinician has spoken with the patient.
#[must_use]
pub fn should_extract(code: &str, rule: Option<bool>, scores: &[Score]) -> bool {
    let measure = Measure::from_loinc(code);
    let is_total = scores.iter().any(|score| score.scale.total == code);
    let needs_clinician = measure.is_some_and(|measure| !SELF_MEASURED.contains(&measure));
    if code.is_empty() || code == SELF_HARM || is_total || needs_clinician {
        return false;
    }
    let is_scored = scores.iter().any(|score| score.scale.items.contains(&code));
    rule.unwrap_or(measure.is_some() && !is_scored)
}

/// Scores a numeric answer. Returns `None` unless it is an integer from 0 to 3.
#[must_use]
pub fn points_from_number(value: Decimal) -> Option<u32> {
    let is_natural = value.fract().is_zero() && !value.is_sign_negative();
    u32::try_from(value).ok().filter(|points| is_natural && *points <= POINTS_MAX)
}

/// Scores an answer given as a code from LOINC answer list LL358-3, as its display text, or as a
/// digit.
#[must_use]
pub fn points_from_text(text: &str) -> Option<u32> {
    const ANSWERS: [(&str, &str); 4] = [
        ("LA6568-5", "not at all"),
        ("LA6569-3", "several days"),
        ("LA6570-1", "more than half the days"),
        ("LA6571-9", "nearly every day"),
    ];
    let normalised = text.trim().replace(['-', '_'], " ").to_ascii_lowercase();
    let is_match = |(code, answer): &(&str, &str)| text.trim() == *code || normalised == *answer;
    let by_answer = ANSWERS.iter().position(is_match).and_then(|index| u32::try_from(index).ok());
    by_answer.or_else(|| normalised.parse().ok().filter(|points| *points <= POINTS_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Scores the first `questions` items of the PHQ-9, of which the leading ones are answered.
    fn phq(questions: usize, points: &[u32]) -> Vec<Score> {
        let codes = &SCALES[0].items[..questions];
        score(codes, &codes.iter().copied().zip(points.iter().copied().map(Some)).collect())
    }

    #[test]
    fn only_a_complete_scale_has_a_band() {
        assert_eq!(phq(9, &[1; 9])[0].band(), Some("mild"));
        assert_eq!(phq(9, &[2, 1, 1, 1, 1, 1, 1, 1, 1])[0].band(), Some("moderate"));
        let partial = phq(9, &[3; 8])[0];
        assert_eq!((partial.answered, partial.sum, partial.band()), (8, 24, None));
        assert!(phq(9, &[]).is_empty());
    }

    #[test]
    fn phq2_is_not_scored_as_part_of_a_phq9() {
        for (questions, total) in [(2, "55758-7"), (9, "44261-6")] {
            let scores = phq(questions, &[2, 1]);
            assert_eq!((scores.len(), scores[0].scale.total), (1, total));
        }
    }

    #[test]
    fn unrecognised_answers_have_no_points() {
        assert_eq!(points_from_text("Several-days"), Some(1));
        assert_eq!(points_from_text("sometimes"), None);
        for (tenths, points) in [(30, Some(3)), (40, None), (15, None), (-10, None)] {
            assert_eq!(points_from_number(Decimal::new(tenths, 1)), points);
        }
    }

    #[test]
    fn self_harm_needs_a_positive_answer() {
        assert!(reports_self_harm(SELF_HARM, Some(1)));
        assert!(!reports_self_harm(SELF_HARM, Some(0)));
        assert!(!reports_self_harm("44250-9", Some(3)));
    }

    #[test]
    fn extraction_rules_cannot_override_clinical_exclusions() {
        assert!(should_extract("8867-4", None, &[]));
        assert!(!should_extract("8867-4", Some(false), &[]));
        for code in [SELF_HARM, "44261-6", "9269-2"] {
            assert!(!should_extract(code, Some(true), &phq(9, &[1; 9])), "{code}");
        }
    }
}
