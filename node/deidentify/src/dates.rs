//! De-identification of dates, by reducing them to the year or by shifting them.

use chrono::{Datelike, Days, NaiveDate};
use serde_json::{Map, Value, json};

use crate::Mode;

/// Ages above this are aggregated into one group, per 164.514(b)(2)(i)(C).
pub(crate) const AGE_MAX: i32 = 89;

/// The rules for de-identifying the dates of one resource.
pub(crate) struct Dates {
    pub(crate) mode: Mode,
    pub(crate) today: NaiveDate,
    /// The date shift in days. It is never positive, so that no date moves into the future.
    pub(crate) shift_days: i64,
}

impl Dates {
    /// De-identifies a date or timestamp. Very old dates are removed because, like a birth date,
    /// they reveal an age over the limit.
    pub(crate) fn value(&self, value: &Value) -> Option<Value> {
        let text = value.as_str()?;
        let year = year(text)?;
        if !self.may_show(year) {
            return None;
        }
        match self.mode {
            Mode::SafeHarbor => Some(json!(format!("{year:04}"))),
            Mode::ShiftedDates => self.shift_text(text),
        }
    }

    /// Whether a year is recent enough not to reveal an age over the limit.
    pub(crate) fn may_show(&self, year: i32) -> bool {
        // This year's birthday may already have passed, so assume the higher age.
        self.today.year() - year <= AGE_MAX
    }

    fn shift_text(&self, text: &str) -> Option<Value> {
        let (day, rest) = (text.get(..10)?, text.get(10..)?);
        let moved = self.shift_day(day.parse().ok()?)?;
        Some(json!(format!("{moved}{rest}")))
    }

    pub(crate) fn shift_day(&self, day: NaiveDate) -> Option<NaiveDate> {
        day.checked_sub_days(Days::new(self.shift_days.unsigned_abs()))
    }
}

/// Whether a quantity is an age above [`AGE_MAX`]. The UCUM code for years is `a`.
pub(crate) fn is_age_over_limit(quantity: &Map<String, Value>) -> bool {
    let unit = ["code", "unit"].iter().find_map(|name| quantity.get(*name)?.as_str());
    let is_years = unit.is_some_and(|unit| ["a", "years", "year", "yr"].contains(&unit));
    let years = quantity.get("value").and_then(Value::as_f64);
    is_years && years.is_some_and(|years| years > f64::from(AGE_MAX))
}

fn year(text: &str) -> Option<i32> {
    let digits = text.get(..4)?;
    let ends = text.len() == 4 || text.as_bytes().get(4) == Some(&b'-');
    if ends && digits.bytes().all(|byte| byte.is_ascii_digit()) {
        digits.parse().ok()
    } else {
        None
    }
}
