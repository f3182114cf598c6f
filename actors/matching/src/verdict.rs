//! What follows from a score: the named thresholds, the rules that stand above it, and how probable
//! it makes one person.

/// What is thought of two records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    /// Two people.
    Different,
    /// Somebody should look.
    Review,
    /// One person.
    Same,
}

impl Verdict {
    /// The name for answers and tables.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Different => "different",
            Self::Review => "review",
            Self::Same => "same",
        }
    }
}

/// What decides without a score, or bounds what a score can say.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rule {
    /// The same number and birth date, and what is known of the names agrees: one person.
    NumberBirthAndName,
    /// The same number, but another given name, or another family name and birth date: somebody
    /// should look, whatever the score.
    SharedNumber,
    /// `JR` and `SR` without a number in common: two people.
    Suffixes,
    /// One name and address, but another birth date and no number in common, as with father and
    /// son: somebody should look only when more speaks for one person than against it.
    Generations,
    /// Another birth date, another family or given name, and no number in common: two people,
    /// however many live at one address or share the beginning of a telephone number.
    NeitherBirthNorName,
    /// One birth date and one name, but the other name differs and no number is in common: the
    /// same.
    Twins,
    /// Different positions in a multiple birth: two people.
    BirthOrder,
    /// A multiple birth, and nothing shows that it is the same child: at most a review.
    MultipleBirth,
    /// Different numbers of one national register: at most a review.
    NationalNumbers,
    /// The temporary name of an unidentified patient or a newborn: at most a review.
    TemporaryName,
}

impl Rule {
    /// The name for answers and tables.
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

    /// The verdict under this rule for a score that alone says `scored`.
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

/// From which score on two records are one person, and from which on somebody should look: in
/// hundredths of a bit of the odds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Thresholds {
    /// One person: odds of 250 to one unless said otherwise.
    pub same: i32,
    /// Somebody should look: odds of one to eight unless said otherwise, since a record that is
    /// missed costs more than a look.
    pub review: i32,
}

impl Default for Thresholds {
    fn default() -> Self {
        Self { same: 800, review: -300 }
    }
}

impl Thresholds {
    /// What a score means.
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

/// How probable one person is at a score, in thousandths; never 0 or 1000, since no score is proof.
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
