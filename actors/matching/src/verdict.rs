//! Interprets a match score: the thresholds, the deterministic rules that override the score, and
//! the match probability.

/// The match decision for two records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    /// Different people.
    Different,
    /// A possible match that needs manual review.
    Review,
    /// The same person.
    Same,
}

impl Verdict {
    /// Returns the name used in API responses and tables.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Different => "different",
            Self::Review => "review",
            Self::Same => "same",
        }
    }
}

/// A deterministic rule that decides the verdict regardless of the score, or limits the verdict.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rule {
    /// The identifier and birth date are equal, and the available names agree: the same person.
    NumberBirthAndName,
    /// The identifier is equal, but the given name differs, or both the family name and birth date
    /// differ: needs review regardless of the score.
    SharedNumber,
    /// Different suffixes, such as `JR` and `SR`, and no shared identifier: different people.
    Suffixes,
    /// Matching names but different birth dates and no shared identifier, as with a father and son:
    /// at most a review, and different people if the score is negative.
    Generations,
    /// Different birth dates, a different family or given name, and no shared identifier: different
    /// people, even if the address or telephone number agrees.
    NeitherBirthNorName,
    /// The birth date and one name agree, but the other name differs and no identifier is shared:
    /// at most a review, and different people if the score is negative.
    Twins,
    /// Different birth orders in a multiple birth: different people.
    BirthOrder,
    /// A multiple birth with no evidence that the records are for the same child: at most a review.
    MultipleBirth,
    /// Different numbers from the same national register: at most a review.
    NationalNumbers,
    /// The temporary name of an unidentified patient or a newborn: at most a review.
    TemporaryName,
}

impl Rule {
    /// Returns the name used in API responses and tables.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::NumberBirthAndName => "number-birth-and-name",
            Self::Suffixes => "suffixes",
            Self::Generations => "generations",
            Self::SharedNumber => "shared-number",
            Self::NeitherBirthNorName => "neither-birth-nor-name",
            Self::Twins => "twins",
            Self::BirthOrder => "birth-order",
            Self::MultipleBirth => "multiple-birth",
            Self::NationalNumbers => "national-numbers",
            Self::TemporaryName => "temporary-name",
        }
    }

    /// Applies this rule to `scored`, the verdict from the score alone.
    pub(crate) fn bound(self, score: i32, scored: Verdict) -> Verdict {
        match self {
            Self::NumberBirthAndName => Verdict::Same,
            Self::SharedNumber => Verdict::Review,
            Self::Suffixes | Self::NeitherBirthNorName | Self::BirthOrder => Verdict::Different,
            Self::MultipleBirth | Self::NationalNumbers | Self::TemporaryName => {
                scored.min(Verdict::Review)
            }
            Self::Generations | Self::Twins if score < 0 => Verdict::Different,
            Self::Generations | Self::Twins => scored.min(Verdict::Review),
        }
    }
}

/// The minimum scores for a match and for manual review, as log odds in hundredths of a bit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Thresholds {
    /// The minimum score for a match. The default is odds of 250 to one.
    pub same: i32,
    /// The minimum score for manual review. The default is odds of one to eight, because a missed
    /// duplicate costs more than a review.
    pub review: i32,
}

impl Default for Thresholds {
    fn default() -> Self {
        Self { same: 800, review: -300 }
    }
}

impl Thresholds {
    /// Returns the verdict for a score.
    #[must_use]
    pub const fn verdict(self, score: i32) -> Verdict {
        if score >= self.same {
            Verdict::Same
        } else if score >= self.review {
            Verdict::Review
        } else {
            Verdict::Different
        }
    }
}

/// Returns the match probability for a score, in thousandths. It is never 0 or 1000, because no
/// score gives certainty.
#[must_use]
pub fn probability_permille(score: i32) -> u32 {
    /// `1 / (1 + 2^-x)` in thousandths for x = 0, 1, 2 ...
    const HALF: [i32; 11] = [500, 667, 800, 889, 941, 970, 985, 992, 996, 998, 999];
    let bits = score.unsigned_abs();
    let last = HALF.len() - 1;
    let at = usize::try_from(bits / 100).unwrap_or(last);
    let part = i32::try_from(bits % 100).unwrap_or(0);
    let likely = match (HALF.get(at), HALF.get(at + 1)) {
        (Some(low), Some(high)) => low + (high - low) * part / 100,
        _ => HALF[last],
    };
    u32::try_from(if score < 0 { 1000 - likely } else { likely }).unwrap_or(0)
}
