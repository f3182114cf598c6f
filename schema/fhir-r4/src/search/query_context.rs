//! Binds a query to the current time and the server's base URL, which determine approximate dates,
//! ages and local references.

use chrono::{DateTime, Days, Months, NaiveDate};
use rust_decimal::Decimal;
use rust_decimal::prelude::ToPrimitive;

use super::condition::{Criterion, Prefix, QueryValue};
use super::parameters::parameter;
use super::query::Query;
use super::reference::resource_type;
use super::value::Period;

/// Maximum age in a query, in years.
const YEARS_MAX: u32 = 1_000;

impl Query {
    /// Binds the query to the time `now_micros` (since 1970, UTC) and the server at `base`.
    /// Absolute references to that server become relative, `ap` dates are widened by 10% of their
    /// distance from now, and ages become birth date ranges. Every query must be bound before use.
    #[must_use]
    pub fn bind_context(mut self, now_micros: i64, base: &str) -> Self {
        for condition in &mut self.conditions {
            condition.visit(&mut |criterion| {
                for requested in &mut criterion.values {
                    requested.bind_value(now_micros, base);
                }
                if criterion.parameter.code == "age" {
                    criterion.convert_age_to_birthdate(now_micros);
                }
            });
        }
        self
    }
}

impl QueryValue {
    fn bind_value(&mut self, now: i64, base: &str) {
        match self {
            Self::Date(Prefix::Approximately, period) => {
                let gap = period.begin.saturating_sub(now).max(now.saturating_sub(period.end));
                let near = gap.max(0) / 10;
                period.begin = period.begin.saturating_sub(near);
                period.end = period.end.saturating_add(near);
            }
            Self::Reference(reference) => {
                *reference = std::mem::take(reference).relative_to_server(base)
            }
            // A relative URL such as `_profile=StructureDefinition/x` refers to this server.
            Self::Uri(address) => {
                let of = address.split_once('/').and_then(|(of, _)| resource_type(of));
                if of.is_some() {
                    *address = format!("{}/{address}", base.trim_end_matches('/'));
                }
            }
            Self::Composite(parts) => parts.iter_mut().for_each(|part| part.bind_value(now, base)),
            Self::Number(..)
            | Self::Date(..)
            | Self::String(_)
            | Self::Token { .. }
            | Self::Quantity(..)
            | Self::Codes(_) => {}
        }
    }
}

impl Criterion {
    /// Converts an age criterion to a birth date criterion.
    fn convert_age_to_birthdate(&mut self, now: i64) {
        let today = DateTime::from_timestamp_micros(now).map(|now| now.date_naive());
        let (Some(birthdate), Some(today)) = (parameter("Patient", "birthdate"), today) else {
            return;
        };
        self.parameter = birthdate;
        // An invalid age matches no patient.
        self.values =
            self.values.iter().filter_map(|requested| birthdate_range(requested, today)).collect();
    }
}

/// Converts an age to the matching range of birth dates. Comparison prefixes are reversed, because
/// a greater age means an earlier birth.
fn birthdate_range(requested: &QueryValue, today: NaiveDate) -> Option<QueryValue> {
    let QueryValue::Number(prefix, age) = requested else { return None };
    let near =
        if *prefix == Prefix::Approximately { age.stated / Decimal::TEN } else { Decimal::ZERO };
    let years = |age: Decimal| age.floor().to_u32().filter(|years| *years <= YEARS_MAX);
    let (least, most) = (
        years(age.stated.saturating_sub(near).max(Decimal::ZERO))?,
        years(age.stated.saturating_add(near))?,
    );
    // The earliest matching birth date is one day after the birth date of a person who turns
    // `most + 1` today.
    let day_after = |years: u32| {
        let day = today.checked_sub_months(Months::new(years.checked_mul(12)?))?;
        let day = day.checked_add_days(Days::new(1))?.and_hms_opt(0, 0, 0)?;
        Some(day.and_utc().timestamp_micros())
    };
    let period = Period { begin: day_after(most.checked_add(1)?)?, end: day_after(least)? };
    let prefix = match prefix {
        Prefix::Greater => Prefix::Less,
        Prefix::Less => Prefix::Greater,
        Prefix::GreaterOrEqual => Prefix::LessOrEqual,
        Prefix::LessOrEqual => Prefix::GreaterOrEqual,
        Prefix::StartsAfter => Prefix::EndsBefore,
        Prefix::EndsBefore => Prefix::StartsAfter,
        same @ (Prefix::Equal
        | Prefix::NotEqual
        | Prefix::Approximately
        | Prefix::Overlaps
        | Prefix::Covers) => *same,
    };
    Some(QueryValue::Date(prefix, period))
}
