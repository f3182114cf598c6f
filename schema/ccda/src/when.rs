//! Converts times and periods.

use chrono::{DateTime, Datelike as _, Days, FixedOffset, Months, NaiveDate, NaiveTime};
use schema_conversion::{Moment, period};
use schema_types::time::Timestamp;
use serde_json::{Value, json};

use crate::source::Source;
use crate::xml::Element;

/// A time or a period, for a FHIR choice element that allows both.
pub(crate) enum When {
    At(String),
    During(Value),
}

impl When {
    /// Sets `{element}DateTime` or `{element}Period`, for example `effectiveDateTime`.
    pub(crate) fn put(self, resource: &mut Value, element: &str) {
        match self {
            Self::At(time) => resource[format!("{element}DateTime")] = json!(time),
            Self::During(period) => resource[format!("{element}Period")] = period,
        }
    }
}

impl Source<'_> {
    /// Returns the time in the element's own `value` attribute.
    fn own_moment(&self, element: &Element) -> Option<Moment> {
        let value = element.attribute("value")?;
        let moment =
            self.reading.parse_compact_time(value).filter(|moment| first_day(*moment).is_some());
        if moment.is_none() {
            self.fault(element, "the value is not a valid time");
        }
        moment
    }

    /// Returns a point in time. For a period, returns its start, falling back to its centre or end.
    pub(crate) fn moment(&self, element: Option<&Element>) -> Option<Moment> {
        let element = element?;
        self.own_moment(element).or_else(|| {
            let ends = ["low", "center", "high"].iter().filter_map(|name| element.child(name));
            ends.filter_map(|end| self.own_moment(end)).next()
        })
    }

    /// Returns the same time as `moment`, formatted as a FHIR `dateTime`.
    pub(crate) fn time(&self, element: Option<&Element>) -> Option<String> {
        self.moment(element).map(Moment::to_fhir)
    }

    /// Returns the start time. Never falls back to the end of a period.
    pub(crate) fn start_time(&self, time: Option<&Element>) -> Option<String> {
        let time = time?;
        let begin = time.child("low").and_then(|low| self.own_moment(low));
        begin.or_else(|| self.own_moment(time)).map(Moment::to_fhir)
    }

    /// Returns the time as a FHIR `instant`, or `None` if it is not precise enough.
    pub(crate) fn instant(&self, element: Option<&Element>) -> Option<String> {
        match self.moment(element)? {
            Moment::Instant(at) => Some(Moment::Instant(at).to_fhir()),
            Moment::Year(_) | Moment::Month(..) | Moment::Day(_) => None,
        }
    }

    /// Returns the start and end of a period, where known.
    pub(crate) fn ends(&self, element: &Element) -> (Option<Moment>, Option<Moment>) {
        let end = |name| element.child(name).and_then(|end| self.own_moment(end));
        let (low, high) = (end("low"), end("high"));
        if let (Some(low), Some(high)) = (low, high)
            && last_day(high) < first_day(low)
        {
            self.fault(element, "the period ends before it starts");
            return (Some(low), None);
        }
        (low, high)
    }

    /// Converts to a `Period`. A single time becomes the start.
    pub(crate) fn period(&self, element: Option<&Element>) -> Value {
        let Some(element) = element else { return Value::Null };
        let (low, high) = self.ends(element);
        let low = low.or_else(|| self.own_moment(element));
        let (low, high) = comparable(low, high);
        period(low, high).unwrap_or_default()
    }

    /// Converts to a time or a period, whichever the element specifies.
    pub(crate) fn when(&self, element: Option<&Element>) -> Option<When> {
        let element = element?;
        if let Some(at) = self.own_moment(element) {
            return Some(When::At(at.to_fhir()));
        }
        match self.ends(element) {
            (None, None) => self.time(element.child("center")).map(When::At),
            (low, high) if low == high => low.map(|at| When::At(at.to_fhir())),
            _ => Some(When::During(self.period(Some(element)))),
        }
    }

    /// Returns a time as a timestamp. It is used to order the versions of a document.
    pub(crate) fn stated_at(&self, element: Option<&Element>) -> Option<Timestamp> {
        let at = match self.moment(element)? {
            Moment::Instant(at) => at.timestamp_micros(),
            day @ (Moment::Year(_) | Moment::Month(..) | Moment::Day(_)) => {
                first_day(day)?.and_time(NaiveTime::MIN).and_utc().timestamp_micros()
            }
        };
        Some(Timestamp::from_unix_micros(at))
    }
}

/// Formats the bounds of a period so that FHIR can compare them. If one is a date and the other a
/// time on the same day, both become dates.
fn comparable(low: Option<Moment>, high: Option<Moment>) -> (Option<String>, Option<String>) {
    let is_exact = |moment| matches!(moment, Some(Moment::Instant(_)));
    let texts = (low.map(Moment::to_fhir), high.map(Moment::to_fhir));
    if is_exact(low) == is_exact(high) || low.is_none() || high.is_none() {
        return texts;
    }
    let days = (low.map(Moment::to_fhir_date), high.map(Moment::to_fhir_date));
    if days.0 == days.1 { days } else { texts }
}

/// Returns the first day that a possibly partial time covers, or `None` if the year is out of range
/// for FHIR.
fn first_day(moment: Moment) -> Option<NaiveDate> {
    let day = match moment {
        Moment::Year(year) => NaiveDate::from_ymd_opt(year, 1, 1),
        Moment::Month(year, month) => NaiveDate::from_ymd_opt(year, month, 1),
        Moment::Day(day) => Some(day),
        Moment::Instant(at) => Some(local_day(at)),
    };
    day.filter(|day| day.year() > 0)
}

/// Returns the last day that a possibly partial time covers.
fn last_day(moment: Moment) -> Option<NaiveDate> {
    let first = first_day(moment)?;
    let months = match moment {
        Moment::Year(_) => 12,
        Moment::Month(..) => 1,
        Moment::Day(_) | Moment::Instant(_) => return Some(first),
    };
    first.checked_add_months(Months::new(months))?.checked_sub_days(Days::new(1))
}

fn local_day(at: DateTime<FixedOffset>) -> NaiveDate {
    at.date_naive()
}
