//! Traffic charts for source systems, and detection of sources that need attention because they are
//! inactive or their latest messages were rejected.

use chrono::{DateTime, TimeDelta, Utc};
use maud::{Markup, html};
use schema_api::source::{Source, SourceList, Traffic};

use super::overview::Todo;
use crate::address::url_encode;
use crate::parts::{Urgency, panel};
use crate::visit::Visit;
use crate::words::{self, Now, count, grouped};

/// The width and height of a sparkline.
const SPARK: (u64, u64) = (84, 22);
/// The source name under which messages without an identified sender are counted.
const UNKNOWN: &str = "unknown";
/// The interval between time labels on the large chart, in minutes.
const MARK_MINUTES: usize = 60;
/// The period covered by a sparkline, in minutes.
const HOUR: u64 = 60;
/// The period covered by the large chart, in minutes.
const MINUTES: usize = 180;
/// The number of minutes per point on the large chart.
const POINT_MINUTES: usize = 2;

/// Returns the display name of a source: its application, or a fallback if it has none.
pub(crate) fn name(source: &Source) -> String {
    match source.application.split_once(':') {
        Some((_, client)) => client.to_owned(),
        None if source.name == UNKNOWN => "Unknown sender".to_owned(),
        None if source.application.is_empty() => source.facility.clone(),
        None => source.application.clone(),
    }
}

/// Returns the facility of a source, or its client type.
pub(crate) fn origin_label(source: &Source) -> &str {
    match source.name.split_once(':') {
        Some(("fhir", _)) => "FHIR client",
        Some(("rpc", _)) => "RPC client",
        Some(("api", _)) => "API client",
        Some(_) | None if source.name == UNKNOWN => "Sender not identified",
        Some(_) | None => &source.facility,
    }
}

/// Whether a source needs attention.
pub(crate) fn needs_attention(source: &Source) -> bool {
    matches!(source.arrivals.state.as_str(), "silent" | "refused")
}

/// Returns an action item for each inactive source.
pub(super) fn inactive_source_items(visit: &Visit, known: &SourceList) -> Vec<Todo> {
    let silent = known.sources.iter().filter(|source| source.arrivals.state == "silent");
    silent
        .map(|source| Todo {
            urgency: Urgency::Urgent,
            title: format!("No messages from {}", name(source)),
            more: match source.arrivals.usual_pause_seconds {
                Some(pause) => html! { "Normally sends every " (format_interval(pause)) },
                None => html! { "Inactivity threshold exceeded" },
            },
            since: source.arrivals.since.as_ref().map_or(html! {}, |since| visit.now.age(since)),
            button: ("View source", address(source)),
        })
        .collect()
}

/// Whether the latest messages of a source are quarantined.
pub(super) fn is_refused(known: Option<&SourceList>, name: &str) -> bool {
    let mut sources = known.into_iter().flat_map(|known| &known.sources);
    let source = sources.find(|source| source.name == name && name != UNKNOWN);
    source.is_some_and(|source| source.arrivals.state == "refused")
}

/// Returns the URL of a source's page.
pub(crate) fn address(source: &Source) -> String {
    format!("/console/sources?source={}", url_encode(&source.name))
}

/// Formats an interval to follow the word "every": `second`, `30 s`, `5 min`.
pub(crate) fn format_interval(seconds: u64) -> String {
    match seconds {
        0 | 1 => "second".to_owned(),
        few @ 2..60 => format!("{few}\u{a0}s"),
        more => words::span(i64::try_from(more).unwrap_or(i64::MAX)),
    }
}

/// Summarises inbound traffic as an urgency, a short label and detail text.
pub(crate) fn traffic_summary(known: &SourceList) -> (Option<Urgency>, String, String) {
    let of = |state: &str| {
        let named = known.sources.iter().filter(|source| source.name != UNKNOWN);
        named.filter(|source| source.arrivals.state == state).collect::<Vec<_>>()
    };
    let (silent, refused) = (of("silent"), of("refused"));
    let (state, words) = match (&silent[..], &refused[..]) {
        ([], []) => (None, "All interfaces active".to_owned()),
        ([one], []) => (Some(Urgency::Urgent), format!("{} inactive", name(one))),
        ([], [one]) => (Some(Urgency::Urgent), format!("{} rejected", name(one))),
        (some, []) => (Some(Urgency::Urgent), format!("{} sources inactive", some.len())),
        ([], some) => (Some(Urgency::Urgent), format!("{} sources rejected", some.len())),
        (some, more) => {
            (Some(Urgency::Urgent), format!("{} inactive, {} rejected", some.len(), more.len()))
        }
    };
    let healthy = of("sound").len();
    let total = healthy + silent.len() + refused.len();
    let rate = rate(known.traffic.last_minute);
    (state, words, format!("{rate}; {healthy} of {} healthy", count(total, "source", "sources")))
}

/// Formats a message rate: `24 per second`, or `3 in the last minute`.
pub(crate) fn rate(last_minute: u64) -> String {
    match last_minute {
        few @ 0..120 => format!("{few} in the last minute"),
        many => format!("{} per second", grouped((many + 30) / 60)),
    }
}

/// Renders a sparkline of the last hour, or of the part of it that has data.
pub(crate) fn spark(minutes: &[u64]) -> Markup {
    // The last minute is still incomplete, so it is not plotted.
    let (current, minutes) = minutes.split_last().unwrap_or((&0, &[]));
    let most = minutes.iter().copied().max().unwrap_or(0);
    if most == 0 || minutes.len() < 2 {
        let all = current + most;
        return html! { span.dim { @if all == 0 { "None" } @else { (grouped(all)) " so far" } } };
    }
    let (width, height) = SPARK;
    let steps = HOUR - 2;
    let first = (steps + 1).saturating_sub(u64::try_from(minutes.len()).unwrap_or(0));
    let points: Vec<String> = (first..)
        .zip(minutes)
        .map(|(place, count)| {
            let y = height - 2 - (height - 4) * count / most;
            format!("{},{y}", place * width / steps)
        })
        .collect();
    let all: u64 = minutes.iter().sum();
    let label = format!("{} messages in the last hour, at most {most} per minute", grouped(all));
    html! {
        svg.spark viewBox={ "0 0 " (width) " " (height) } role="img" aria-label=(label) {
            polyline.ln points=(points.join(" ")) {}
        }
    }
}

/// Renders the message rate of all sources over the last three hours.
pub(crate) fn chart(now: &Now, traffic: &Traffic) -> Markup {
    let both = traffic.taken.iter().zip(&traffic.refused).map(|(taken, refused)| taken + refused);
    let mut minutes: Vec<u64> = both.collect();
    // The last minute is still incomplete, so it is not plotted.
    minutes.pop();
    let points: Vec<u64> = minutes.rchunks(POINT_MINUTES).rev().map(mean_per_minute).collect();
    let most = points.iter().copied().max().unwrap_or(0);
    let title = "Messages per second";
    let over = html! { span.dim { "last 3 hours" } };
    if most == 0 || points.len() < 2 {
        let words = format!("{} so far", words::capitalised(&rate(traffic.last_minute)));
        return panel(title, over, html! { div."pad dim" { (words) } });
    }
    let top = scale(most);
    let label = format!(
        "Messages per second over the last three hours: at most {}",
        format_per_second(most)
    );
    let line = line(&points, top);
    let length = MINUTES - 1;
    let marks = (0..length).rev().step_by(MARK_MINUTES).map(|place| {
        let before = length - 1 - place;
        let at = now.at - TimeDelta::minutes(i64::try_from(before).unwrap_or(0));
        (place * 1_000 / length.max(1), before, at)
    });
    panel(
        title,
        over,
        html! {
            div.pad {
                svg.c height="140" role="img" aria-label=(label) {
                    @for part in 0..=2_u64 {
                        @let y = 30 + part * 85 / 2;
                        line x1="0" x2="100%" y1=(y) y2=(y) class="gr" {}
                    }
                    svg viewBox="0 0 1000 116" preserveAspectRatio="none" width="100%"
                        height="116" { polyline.ln points=(line) {} }
                    text x="0" y="26" { (format_per_second(top)) }
                    text x="0" y="68" { (format_per_second(top / 2)) }
                    @for (place, before, at) in marks { (mark(now, place, before, at)) }
                }
            }
        },
    )
}

fn mark(now: &Now, place: usize, before: usize, at: DateTime<Utc>) -> Markup {
    let x = if before == 0 { "100%".to_owned() } else { format!("{}.{}%", place / 10, place % 10) };
    let words = if before == 0 { "now".to_owned() } else { now.clock(at) };
    html! { text x=(x) y="134" class=(if before == 0 { "e" } else { "m" }) { (words) } }
}

/// Returns the mean number of messages per minute, rounded up.
fn mean_per_minute(minutes: &[u64]) -> u64 {
    let length = u64::try_from(minutes.len()).unwrap_or(1).max(1);
    minutes.iter().sum::<u64>().div_ceil(length)
}

/// Returns the axis maximum in messages per minute. It is chosen so that the equivalent rate per
/// second is 1, 2 or 5 times a power of ten.
fn scale(most: u64) -> u64 {
    let steps = (0..12).flat_map(|power| [1, 2, 5].map(|digit| digit * 10_u64.pow(power)));
    steps.map(|tenths| tenths * 6).find(|top| *top >= most).unwrap_or(most)
}

/// Formats a per-minute rate as a per-second rate.
fn format_per_second(a_minute: u64) -> String {
    let hundredths = (a_minute * 100).div_ceil(60);
    match (hundredths / 100, hundredths % 100) {
        (whole, 0) => grouped(whole),
        (whole @ 0..10, part) => format!("{whole}.{part:02}").trim_end_matches('0').to_owned(),
        (whole, _) => grouped(whole),
    }
}

/// Builds a polyline that ends at the present. The period before the first point is left blank.
fn line(points: &[u64], top: u64) -> String {
    let steps = (MINUTES - 1).div_ceil(POINT_MINUTES) - 1;
    let first = (steps + 1).saturating_sub(points.len());
    let place = |(place, count): (usize, &u64)| {
        format!("{},{}", place * 1_000 / steps, 115 - 85 * count / top.max(1))
    };
    (first..).zip(points).map(place).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn high_rates_are_shown_per_second() {
        assert_eq!((rate(3), rate(1_440)), ("3 in the last minute".into(), "24 per second".into()));
        assert_eq!(
            [6, 60, 90, 1_500, 66_000].map(format_per_second),
            ["0.1", "1", "1.5", "25", "1,100"]
        );
        assert_eq!([1, 7, 61, 1_300].map(scale), [6, 12, 120, 3_000]);
    }

    #[test]
    fn a_sparkline_stays_within_its_bounds() {
        let rendered = spark(&[0, 5, 10, 99]).into_string();
        assert!(rendered.contains(r#"points="81,20 82,11 84,2""#), "{rendered}");
        assert!(
            spark(&[0, 0, 7]).into_string().contains("7 so far"),
            "the current minute is incomplete"
        );
        assert!(spark(&[0, 0, 0]).into_string().contains("None"));
        assert_eq!(line(&[0, 60, 120], 120), "977,115 988,73 1000,30");
    }
}
