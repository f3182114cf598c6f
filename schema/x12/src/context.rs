//! Transaction-wide context: the creation time, the currency and the interpretation of times.

use chrono::{NaiveTime, SecondsFormat};
use rust_decimal::Decimal;
use schema_conversion::{ConversionContext, Moment, period};
use schema_types::time::Timestamp;
use serde_json::{Number, Value, json};

use crate::envelope::Set;
use crate::find::{find, find_by_name};
use crate::segment::Segment;

/// The context of the transaction being read.
pub(crate) struct Context<'a> {
    pub(crate) reading: &'a ConversionContext<'a>,
    pub(crate) set: &'a Set<'a>,
    written: Option<Moment>,
    currency: String,
}

/// The date or date range in a segment.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Span {
    pub(crate) start: Moment,
    pub(crate) end: Option<Moment>,
}

impl<'a> Context<'a> {
    pub(crate) fn new(reading: &'a ConversionContext<'a>, set: &'a Set<'a>) -> Self {
        let at = |segment: Option<&Segment<'_>>, day, time| {
            segment
                .and_then(|segment| parse_date_and_time(reading, segment.at(day), segment.at(time)))
        };
        let written = at(find_by_name(set.segments, "BHT"), 4, 5)
            .or_else(|| at(find_by_name(set.segments, "BGN"), 3, 4))
            .or_else(|| at(set.gs, 4, 5))
            .or_else(|| at(Some(set.isa), 9, 10));
        let currency = find_by_name(set.segments.get(..20).unwrap_or(set.segments), "CUR");
        let currency = currency.map_or("", |segment| segment.at(2));
        let currency = if currency.len() == 3 { currency } else { "USD" }.to_owned();
        Self { reading, set, written, currency }
    }

    /// Returns the time at which the sender created the transaction.
    pub(crate) fn stated_at(&self) -> Option<Timestamp> {
        let at = match self.written? {
            Moment::Instant(at) => at,
            Moment::Day(day) => match self.reading.local(day.and_time(NaiveTime::MIN)) {
                Moment::Instant(at) => at,
                Moment::Day(_) | Moment::Month(..) | Moment::Year(_) => return None,
            },
            Moment::Month(..) | Moment::Year(_) => return None,
        };
        Some(Timestamp::from_unix_micros(at.timestamp_micros()))
    }

    /// Returns the creation time for the required `created` element, falling back to the time of
    /// receipt.
    pub(crate) fn created(&self) -> String {
        self.written.map_or_else(|| self.received(), Moment::to_fhir)
    }

    /// Returns the creation date, or else the date of receipt.
    pub(crate) fn created_day(&self) -> String {
        self.created().get(..10).map(str::to_owned).unwrap_or_else(|| self.created())
    }

    /// Returns the date of receipt.
    pub(crate) fn received_day(&self) -> String {
        self.received().get(..10).unwrap_or_default().to_owned()
    }

    fn received(&self) -> String {
        let micros = self.reading.received_at.unix_micros();
        let at = chrono::DateTime::from_timestamp_micros(micros).unwrap_or_default();
        at.to_rfc3339_opts(SecondsFormat::AutoSi, true)
    }

    /// A `Money`.
    pub(crate) fn money(&self, amount: Decimal) -> Value {
        json!({ "value": number(amount), "currency": self.currency })
    }

    /// Parses text to a `Money`, preserving its digits. Returns null if it is not a number.
    pub(crate) fn money_of(&self, text: &str) -> Value {
        amount(text).map_or(Value::Null, |amount| self.money(amount))
    }

    /// Parses the date or date range of a DTP or DTM segment.
    pub(crate) fn span(&self, segment: &Segment<'_>) -> Option<Span> {
        if segment.name() == "DTM" && !segment.at(2).is_empty() {
            return Some(Span { start: day(self.reading, segment.at(2))?, end: None });
        }
        let (format, text) = match segment.name() {
            "DTM" => (segment.at(5), segment.at(6)),
            _ => (segment.at(2), segment.at(3)),
        };
        self.span_of(format, text)
    }

    /// Parses a date or date range from a format qualifier and a value.
    pub(crate) fn span_of(&self, format: &str, text: &str) -> Option<Span> {
        if format == "TM" {
            return None;
        }
        let Some((start, end)) = text.split_once('-') else {
            return Some(Span { start: day(self.reading, text)?, end: None });
        };
        let start = day(self.reading, start)?;
        // An end before the start is a data entry error, so only the start is used.
        let end = day(self.reading, end).filter(|end| start.to_fhir_date() <= end.to_fhir_date());
        Some(Span { start, end })
    }

    /// Returns the date or date range of the first DTP or DTM with one of the given qualifiers.
    pub(crate) fn span_by_qualifier(
        &self,
        segments: &[Segment<'_>],
        qualifiers: &[&str],
    ) -> Option<Span> {
        qualifiers.iter().find_map(|qualifier| {
            let found =
                find(segments, "DTP", qualifier).or_else(|| find(segments, "DTM", qualifier));
            self.span(found?)
        })
    }
}

impl Span {
    /// Converts to a `Period` of dates.
    pub(crate) fn period(self) -> Value {
        let end = self.end.unwrap_or(self.start);
        period(Some(self.start.to_fhir_date()), Some(end.to_fhir_date())).unwrap_or_default()
    }

    /// Returns the last day of the span.
    pub(crate) fn last(self) -> String {
        self.end.unwrap_or(self.start).to_fhir_date()
    }

    /// Sets `{name}Date` or `{name}Period` on an element.
    pub(crate) fn put(self, name: &str, element: &mut Value) {
        match self.end.filter(|end| end.to_fhir_date() != self.start.to_fhir_date()) {
            Some(_) => element[format!("{name}Period")] = self.period(),
            None => element[format!("{name}Date")] = json!(self.start.to_fhir_date()),
        }
    }
}

/// Parses a date element and a time element. Some senders include seconds and fractions of a second
/// in the time.
fn parse_date_and_time(
    reading: &ConversionContext<'_>,
    day_text: &str,
    time: &str,
) -> Option<Moment> {
    let time = [6, 4].into_iter().find_map(|length| time.get(..length)).unwrap_or_default();
    let century = if day_text.len() == 6 { "20" } else { "" };
    let both = reading.parse_compact_time(&format!("{century}{day_text}{time}"));
    both.or_else(|| day(reading, day_text))
}

/// Parses a date with an optional time. Six-digit dates are in the years 1970 to 2069.
fn day(reading: &ConversionContext<'_>, text: &str) -> Option<Moment> {
    let text = text.trim();
    let moment = if text.len() == 6 {
        let century = if text.get(..2)? < "70" { "20" } else { "19" };
        reading.parse_compact_time(&format!("{century}{text}"))?
    } else {
        reading.parse_compact_time(text)?
    };
    // A bare year or month is not a valid claim date.
    matches!(moment, Moment::Day(_) | Moment::Instant(_)).then_some(moment)
}

/// Parses an amount, preserving its digits. Returns `None` if the text is not a number.
pub(crate) fn amount(text: &str) -> Option<Decimal> {
    let is_plain = |letter: char| letter.is_ascii_digit() || matches!(letter, '.' | '-' | '+');
    if !text.chars().all(is_plain) {
        return None;
    }
    text.parse().ok()
}

/// Converts an amount to a JSON number, preserving its digits.
pub(crate) fn number(amount: Decimal) -> Value {
    let number = serde_json::from_str::<Number>(&amount.to_string());
    number.map_or(Value::Null, Value::Number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_keep_their_digits() {
        let cases = [
            ("100", Some("100")),
            ("211366.97", Some("211366.97")),
            ("7.50", Some("7.50")),
            (".5", Some("0.5")),
            ("-1.27", Some("-1.27")),
            ("+3", Some("3")),
            ("1,000", None),
            ("1_0", None),
            ("", None),
            ("-", None),
        ];
        for (text, expected) in cases {
            let found = amount(text).map(|amount| number(amount).to_string());
            assert_eq!(found.as_deref(), expected, "{text}");
        }
    }
}
