//! Formats times, ages, numbers, units and names for display. An unknown value is shown as text,
//! never as zero.

use chrono::{DateTime, Datelike, NaiveDate, NaiveDateTime, Utc};
use chrono_tz::Tz;
use maud::{Markup, html};
use schema_api::Time;
use schema_api::view::{Demographics, PersonName};

/// The time at which a page is rendered, and the display time zone.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Now {
    pub(crate) at: DateTime<Utc>,
    pub(crate) zone: Tz,
}

/// Parses a timestamp from the API.
pub(crate) fn instant(time: &Time) -> Option<DateTime<Utc>> {
    DateTime::parse_from_rfc3339(time.as_str()).ok().map(|at| at.with_timezone(&Utc))
}

impl Now {
    /// Formats a time as `14:32` for today, as `20-Dec 19:40` for this year, and with the year
    /// otherwise.
    pub(crate) fn clock(&self, at: DateTime<Utc>) -> String {
        let (local, today) = (at.with_timezone(&self.zone), self.at.with_timezone(&self.zone));
        let form = match local.date_naive() {
            date if date == today.date_naive() => "%H:%M",
            date if date.year() == today.year() => "%d-%b %H:%M",
            _ => "%d-%b-%Y %H:%M",
        };
        local.format(form).to_string()
    }

    /// Formats a time as `14:32:08` for today, and like [`Self::clock`] otherwise.
    pub(crate) fn clock_with_seconds(&self, at: DateTime<Utc>) -> String {
        let (local, today) = (at.with_timezone(&self.zone), self.at.with_timezone(&self.zone));
        if local.date_naive() == today.date_naive() {
            return local.format("%H:%M:%S").to_string();
        }
        self.clock(at)
    }

    /// Renders a time, with the full timestamp as a tooltip.
    pub(crate) fn time(&self, time: &Time) -> Markup {
        let Some(at) = instant(time) else { return html! { (time) } };
        let full = at.with_timezone(&self.zone).format("%d-%b-%Y %H:%M:%S %Z").to_string();
        html! { time.nowrap datetime=(time) title=(full) { (self.clock(at)) } }
    }

    /// Renders the time elapsed since `time`. The page's script keeps it up to date.
    pub(crate) fn age(&self, time: &Time) -> Markup {
        let Some(at) = instant(time) else { return html! { (time) } };
        let full = at.with_timezone(&self.zone).format("%d-%b-%Y %H:%M:%S %Z").to_string();
        let seconds = (self.at - at).num_seconds();
        let words = if seconds.abs() < 86_400 { span(seconds) } else { self.clock(at) };
        html! { time.nowrap datetime=(time) title=(full) data-age { (words) } }
    }

    /// Renders the age of `time` at the as-of time `moment`, or its current age if `moment` is
    /// `None`.
    pub(crate) fn age_at(&self, moment: Option<DateTime<Utc>>, time: &Time) -> Markup {
        let Some((moment, at)) = moment.zip(instant(time)) else { return self.age(time) };
        let full = at.with_timezone(&self.zone).format("%d-%b-%Y %H:%M:%S %Z").to_string();
        html! {
            time.nowrap datetime=(time) title=(full) { (span((moment - at).num_seconds())) }
        }
    }

    /// Formats an age in completed years, or in days or weeks for infants.
    pub(crate) fn years(&self, born: &str) -> Option<String> {
        let today = self.at.with_timezone(&self.zone).date_naive();
        let date = NaiveDate::parse_from_str(born, "%Y-%m-%d").ok()?;
        let years = today.years_since(date)?;
        let days = (today - date).num_days();
        Some(match (years, days) {
            (0, days) if days < 28 => format!("{days} d"),
            (0, days) if days < 366 => format!("{} w", days / 7),
            (years, _) => format!("{years} y"),
        })
    }
}

/// Replaces the UTC timestamp at the end of a message from the node with the local time of day.
pub(crate) fn local_minute(sentence: &str, zone: Tz) -> String {
    let minute_at = sentence.len().checked_sub("2026-01-31 08:05 UTC".len());
    let parts = minute_at.and_then(|at| sentence.split_at_checked(at));
    let read = parts.and_then(|(words, minute)| {
        let at = NaiveDateTime::parse_from_str(minute, "%Y-%m-%d %H:%M UTC").ok()?;
        Some(format!("{words}{}", at.and_utc().with_timezone(&zone).format("%H:%M")))
    });
    read.unwrap_or_else(|| sentence.to_owned())
}

/// Formats a duration: `now`, `40 s`, `11 min`, `3 h 12 min`, `2 d 4 h`.
pub(crate) fn span(seconds: i64) -> String {
    let (sign, seconds) = if seconds < -5 { ("in ", -seconds) } else { ("", seconds.max(0)) };
    let (minutes, hours) = (seconds / 60, seconds / 3_600);
    let words = match seconds {
        0..=5 => return "now".to_owned(),
        6..=59 => format!("{seconds}\u{a0}s"),
        60..=3_599 => format!("{minutes}\u{a0}min"),
        3_600..=86_399 if minutes % 60 == 0 => format!("{hours}\u{a0}h"),
        3_600..=86_399 => format!("{hours}\u{a0}h\u{a0}{}\u{a0}min", minutes % 60),
        _ => format!("{}\u{a0}d\u{a0}{}\u{a0}h", hours / 24, hours % 24),
    };
    format!("{sign}{words}")
}

/// Formats a full or partial date, for example `14-Mar-1948`.
pub(crate) fn date(text: &str) -> String {
    let form = match text.len() {
        10 => NaiveDate::parse_from_str(text, "%Y-%m-%d").map(|date| date.format("%d-%b-%Y")),
        7 => {
            NaiveDate::parse_from_str(&format!("{text}-01"), "%Y-%m-%d").map(|d| d.format("%b-%Y"))
        }
        _ => return text.to_owned(),
    };
    form.map_or_else(|_| text.to_owned(), |formatted| formatted.to_string())
}

/// Renders a name as `FAMILY, Given (Title)`, isolated so that it keeps its own text direction.
pub(crate) fn name(name: Option<&PersonName>) -> Markup {
    let Some(name) = name.filter(|name| !name.family.is_empty() || !name.given.is_empty()) else {
        return html! { bdi { b { "Name unknown" } } };
    };
    let given = name.given.join(" ");
    html! {
        bdi {
            b { (name.family.to_uppercase()) }
            @if !given.is_empty() { ", " (given) }
            @if !name.prefix.is_empty() { " (" (name.prefix) ")" }
        }
    }
}

/// Formats a name as plain text, for titles.
pub(crate) fn plain_name(name: Option<&PersonName>) -> String {
    name.map_or_else(
        || "Name unknown".to_owned(),
        |name| format!("{}, {}", name.family.to_uppercase(), name.given.join(" ")),
    )
}

/// Formats age and sex, for example `78 y, Female`.
pub(crate) fn age_and_sex(now: &Now, person: &Demographics) -> String {
    let years = person.birth_date.as_deref().and_then(|born| now.years(born));
    let years = years.unwrap_or_else(|| "Age unknown".to_owned());
    format!("{years}, {}", sex(person.sex.as_deref()))
}

pub(crate) fn sex(sex: Option<&str>) -> &'static str {
    match sex {
        Some("female") => "Female",
        Some("male") => "Male",
        Some("other") => "Other",
        Some(_) | None => "Sex unknown",
    }
}

/// Returns the clinical display name for a measure label such as `heart-rate`.
pub(crate) fn measure(label: &str) -> String {
    let known = match label.replace('_', "-").as_str() {
        "respiratory-rate" => "Respiratory rate",
        "heart-rate" => "Pulse",
        "oxygen-flow" | "supplemental-oxygen" => "Air or oxygen",
        "body-temperature" => "Temperature",
        "urine-output-hourly" => "Hourly urine output",
        "inr" => "INR",
        "news2" => "NEWS2",
        "mews" => "MEWS",
        "qsofa" => "qSOFA",
        "sirs" => "SIRS",
        "kdigo-aki" => "Kidney injury",
        other => return capitalised(&other.replace('-', " ")),
    };
    known.to_owned()
}

/// Capitalises the first letter.
pub(crate) fn capitalised(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map_or_else(String::new, |first| first.to_uppercase().chain(letters).collect())
}

/// Formats a UCUM unit as it is written on charts. Dimensionless units give an empty string.
pub(crate) fn unit(code: &str) -> String {
    match code {
        "mm[Hg]" => "mmHg".to_owned(),
        "Cel" => "°C".to_owned(),
        "1" | "{code}" | "{score}" | "{INR}" => String::new(),
        other => match other.strip_prefix("10*") {
            Some(rest) => format!("×10{}", rest.replacen('9', "⁹", 1)),
            None => other.replacen('u', "µ", usize::from(other.starts_with("umol"))),
        },
    }
}

/// Formats a value and its unit, separated by a non-breaking space.
pub(crate) fn value(label: &str, number: &str, code: &str) -> String {
    if label == "consciousness" {
        return consciousness(number).to_owned();
    }
    let unit = unit(code);
    if unit.is_empty() { number.to_owned() } else { format!("{number}\u{a0}{unit}") }
}

/// Returns the label of a consciousness level (ACVPU).
fn consciousness(level: &str) -> &'static str {
    match level.trim_end_matches(".0") {
        "0" => "Alert",
        "1" => "New confusion",
        "2" => "Responds to voice",
        "3" => "Responds to pain",
        "4" => "Unresponsive",
        _ => "Unknown",
    }
}

/// Formats an integer with thousands separators.
pub(crate) fn grouped(number: u64) -> String {
    let digits = number.to_string();
    let mut formatted = String::new();
    for (place, digit) in digits.chars().enumerate() {
        if place > 0 && (digits.len() - place).is_multiple_of(3) {
            formatted.push(',');
        }
        formatted.push(digit);
    }
    formatted
}

/// Formats a count with a singular or plural noun: `1 bed`, `3 beds`.
pub(crate) fn count(number: usize, one: &str, more: &str) -> String {
    let word = if number == 1 { one } else { more };
    format!("{}\u{a0}{word}", grouped(u64::try_from(number).unwrap_or(u64::MAX)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn now() -> Now {
        let at = DateTime::parse_from_rfc3339("2026-12-22T14:32:08Z").unwrap();
        Now { at: at.with_timezone(&Utc), zone: Tz::Europe__Berlin }
    }

    #[test]
    fn times_use_the_shortest_unambiguous_format() {
        let clock = |text: &str| now().clock(instant(&Time(text.to_owned())).unwrap());
        assert_eq!(clock("2026-12-22T13:32:00Z"), "14:32");
        assert_eq!(clock("2026-12-21T23:30:00Z"), "00:30", "today in Berlin");
        assert_eq!(clock("2026-12-20T18:40:00Z"), "20-Dec 19:40");
        assert_eq!(clock("2025-07-01T10:00:00Z"), "01-Jul-2025 12:00");
    }

    #[test]
    fn a_trailing_utc_time_is_converted_to_local_time() {
        let message = "ada acknowledged it at 2026-12-22 13:31 UTC";
        assert_eq!(local_minute(message, Tz::Europe__Berlin), "ada acknowledged it at 14:31");
        assert_eq!(local_minute("no such alert", Tz::UTC), "no such alert");
    }

    #[test]
    fn durations_have_units() {
        let spans = [
            (2, "now"),
            (40, "40 s"),
            (660, "11 min"),
            (7_200, "2 h"),
            (11_520, "3 h 12 min"),
            (100_000, "1 d 3 h"),
            (-600, "in 10 min"),
        ];
        for (seconds, words) in spans {
            assert_eq!(span(seconds).replace('\u{a0}', " "), words);
        }
    }

    #[test]
    fn infant_ages_and_partial_dates_are_formatted() {
        assert_eq!(now().years("1948-03-14").as_deref(), Some("78 y"));
        assert_eq!(now().years("2026-12-20").as_deref(), Some("2 d"));
        assert_eq!(now().years("2026-06-22").as_deref(), Some("26 w"));
        assert_eq!(now().years("1948"), None);
        assert_eq!(
            (date("1948-03-14"), date("1948-03")),
            ("14-Mar-1948".into(), "Mar-1948".into())
        );
    }

    #[test]
    fn values_are_formatted_with_their_units() {
        let formatted = |label, number, unit| value(label, number, unit).replace('\u{a0}', " ");
        assert_eq!(formatted("systolic-pressure", "104", "mm[Hg]"), "104 mmHg");
        assert_eq!(formatted("white-cells", "9.1", "10*9/L"), "9.1 ×10⁹/L");
        assert_eq!(formatted("consciousness", "1", "{code}"), "New confusion");
        assert_eq!(formatted("inr", "1.2", "{INR}"), "1.2");
        assert_eq!(grouped(1_840_551), "1,840,551");
    }

    #[test]
    fn names_are_html_escaped() {
        let person = PersonName {
            family: "<script>alert(1)</script>".to_owned(),
            given: vec!["Bobby".to_owned()],
            prefix: String::new(),
            suffix: String::new(),
        };
        let formatted = name(Some(&person)).into_string();
        assert!(
            formatted.contains("&lt;SCRIPT&gt;") && !formatted.contains("<script"),
            "{formatted}"
        );
    }
}
