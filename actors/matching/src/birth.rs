//! Parses dates of birth of any precision and compares them, allowing for common entry errors.

use crate::agreement::Agreement;
use crate::text::distance;

/// Birth dates more than this many years apart may belong to a parent and a child.
const GENERATION_YEARS: u16 = 12;

/// A full or partial date of birth.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Birth {
    /// `YYYY`, `YYYYMM` or `YYYYMMDD`.
    digits: String,
}

impl Birth {
    /// Parses `YYYY`, `YYYY-MM`, `YYYY-MM-DD` or `YYYYMMDD`, optionally followed by a time. Returns
    /// `None` for placeholder dates that systems use to mean "unknown".
    pub(crate) fn read(text: &str) -> Option<Self> {
        let day = text.trim().split(['T', ' ']).next().unwrap_or_default();
        let mut digits: String = day.chars().filter(char::is_ascii_digit).take(8).collect();
        let is_date = day.chars().all(|letter| letter.is_ascii_digit() || letter == '-');
        if !is_date || digits.len() < 4 {
            return None;
        }
        while digits.len() % 2 == 1 || digits.len() > 4 && digits.ends_with("00") {
            digits.truncate(if digits.len() % 2 == 1 {
                digits.len() - 1
            } else {
                digits.len() - 2
            });
        }
        // The placeholder dates include the zero dates of .NET, SQL Server, VMS and OLE.
        let fillers = "0000 9999 19000101 18000101 18500101 0001 1753 18581117 18991230 18991231";
        let is_filler = fillers.split(' ').any(|filler| digits.starts_with(filler));
        (!is_filler).then_some(Self { digits })
    }

    pub(crate) fn year(&self) -> &str {
        &self.digits[..4]
    }

    /// Returns the month and day, if both are present.
    pub(crate) fn month_and_day(&self) -> Option<(&str, &str)> {
        (self.digits.len() == 8).then(|| (&self.digits[4..6], &self.digits[6..]))
    }

    /// Returns the full date, if present.
    pub(crate) fn full_date(&self) -> Option<&str> {
        (self.digits.len() == 8).then_some(&self.digits)
    }

    /// Returns whether the date looks like an estimate from apparent age: a date without a day, or
    /// 1 January.
    pub(crate) fn is_estimated(&self) -> bool {
        self.month_and_day().is_none_or(|date| date == ("01", "01"))
    }

    /// Like [`Birth::compare`], but years a generation apart are not treated as a typing error,
    /// unless only the century is wrong.
    pub(crate) fn verify(&self, other: &Self) -> Agreement {
        let year = |one: &Self| one.year().parse::<u16>().unwrap_or_default();
        let years = year(self).abs_diff(year(other));
        if years == 100 && self.digits[2..] == other.digits[2..] {
            Agreement::Close
        } else if years > GENERATION_YEARS {
            Agreement::Different
        } else {
            Self::compare(Some(self), Some(other))
        }
    }

    /// Compares two dates at the precision that both have.
    pub(crate) fn compare(a: Option<&Self>, b: Option<&Self>) -> Agreement {
        let (Some(a), Some(b)) = (a, b) else { return Agreement::Missing };
        let (Some((month, day)), Some((other_month, other_day))) =
            (a.month_and_day(), b.month_and_day())
        else {
            let known = a.digits.len().min(b.digits.len());
            let is_same = a.digits[..known] == b.digits[..known];
            return if is_same { Agreement::Part } else { Agreement::Different };
        };
        if a == b {
            return Agreement::Same;
        }
        if a.year() == b.year() && month == other_day && day == other_month {
            return Agreement::Variant;
        }
        if distance(&a.digits, &b.digits) == 1 {
            return Agreement::Close;
        }
        let same = [a.year() == b.year(), month == other_month, day == other_day];
        let parts = same.into_iter().filter(|is_same| *is_same).count();
        if parts == 2 { Agreement::Similar } else { Agreement::Different }
    }
}
