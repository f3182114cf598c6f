//! Prints the patient view: demographics, location, latest values, scores and alerts.

use std::collections::BTreeMap;

use schema_api::alert::Alert;
use schema_api::view::{Encounter, Measured, PatientView, Records, Score, Usual};
use serde_json::Value;

use super::formatting::{age, time};
use super::typed::{format_optional_time, parse_for_display, points, quantity};
use crate::screen::{Colour, Screen, Table};

/// Prints the view.
pub(crate) fn print(screen: &Screen, view: &Value) {
    let Some(view) = parse_for_display::<PatientView>(screen, view) else { return };
    screen.say(format_header(screen, &view));
    if let Some(into) = &view.merged_into {
        screen.say(format!("this record was retired into {}", into.patient));
    }
    for link in &view.links {
        screen.say(format!("record {} was retired into this one", link.retired));
    }
    view.encounters.iter().for_each(|stay| screen.say(format_encounter(stay)));
    for device in &view.devices {
        screen.say(format!("device {} since {}", device.device, time(device.since.as_str())));
    }
    values(screen, &view.latest);
    scores(screen, &view.scores);
    table(screen, &view.alerts.open);
    records(screen, &view.records);
}

fn format_header(screen: &Screen, view: &PatientView) -> String {
    let person = &view.demographics;
    let name = person.name.as_ref();
    let name = name.map(|name| format!("{}, {}", name.family, name.given.join(" ")));
    let name = name.filter(|name| name != ", ").unwrap_or_else(|| "(no name)".to_owned());
    let known = |text: &Option<String>| text.clone().unwrap_or_default();
    let mut parts = vec![screen.paint(Colour::Bold, &name), known(&person.sex)];
    parts.extend([known(&person.birth_date), view.patient.clone(), view.registration.clone()]);
    parts.push(match (&view.as_of, &view.known_at) {
        (None, None) => String::new(),
        (true_at, None) => format!("as of {}", format_optional_time(true_at.as_ref())),
        (true_at, known_at) => {
            format!(
                "as of {}, as known at {}",
                format_optional_time(true_at.as_ref()),
                format_optional_time(known_at.as_ref())
            )
        }
    });
    parts.retain(|part| !part.is_empty());
    parts.join("  ")
}

fn format_encounter(stay: &Encounter) -> String {
    let mut words = format!("{} {}", stay.status, stay.class);
    if let Some(location) = &stay.location {
        let parts = [&location.ward, &location.room, &location.bed];
        let parts: Vec<&str> =
            parts.into_iter().map(String::as_str).filter(|part| !part.is_empty()).collect();
        if !parts.is_empty() || !location.facility.is_empty() {
            words.push_str(&format!(": {} at {}", parts.join(" / "), location.facility));
        }
    }
    for (name, at) in [("since", &stay.started_at), ("until", &stay.ended_at)] {
        if at.is_some() {
            words.push_str(&format!(", {name} {}", format_optional_time(at.as_ref())));
        }
    }
    words
}

fn values(screen: &Screen, values: &[Measured]) {
    if values.is_empty() {
        return;
    }
    screen.say("");
    // Omit the `meaning` (interpretation) and `usual` (reference range) columns unless a value has
    // an interpretation. Vital signs have no reference ranges, so they have no interpretation.
    let has_meaning = values.iter().any(|one| one.meaning.is_some());
    let mut table = Table::new(match has_meaning {
        true => &["latest value", "", "meaning", "usual", "age", "source", ""],
        false => &["latest value", "", "age", "source", ""],
    });
    for one in values {
        let note =
            if one.future_dated { screen.paint(Colour::Yellow, "future") } else { String::new() };
        let value = quantity(&one.value, &one.unit);
        let value = format!("{}{value}", one.comparator.as_deref().unwrap_or_default());
        let details = [
            meaning(screen, one),
            one.usual.as_ref().map(format_reference_range).unwrap_or_default(),
        ];
        let details = details.into_iter().filter(|_| has_meaning);
        let rest = [age(one.age_seconds), one.source.clone(), note];
        table.row([one.measure.clone(), value].into_iter().chain(details).chain(rest));
    }
    table.print(screen);
}

fn meaning(screen: &Screen, one: &Measured) -> String {
    match one.meaning.as_deref() {
        None | Some("usual") => one.meaning.clone().unwrap_or_default(),
        Some(word) if word.starts_with("critically") => screen.paint(Colour::Red, word),
        Some(word) => screen.paint(Colour::Yellow, word),
    }
}

/// Formats a reference range: `3.5 to 5.1`, `up to 5`, `from 60`.
fn format_reference_range(usual: &Usual) -> String {
    match (&usual.low, &usual.high) {
        (Some(low), Some(high)) => format!("{low} to {high}"),
        (Some(low), None) => format!("from {low}"),
        (None, Some(high)) => format!("up to {high}"),
        (None, None) => String::new(),
    }
}

fn scores(screen: &Screen, scores: &[Score]) {
    if scores.is_empty() {
        return;
    }
    screen.say("");
    let mut table = Table::new(&["score", "points", "band", "as of", "missing"]);
    for score in scores {
        let missing: Vec<String> = score
            .missing
            .iter()
            .map(|part| format!("{} ({})", part.parameter, part.missing))
            .collect();
        table.row([
            score.model.clone(),
            points(&score.minimum, &score.maximum),
            screen.paint_band(&score.band),
            time(score.as_of.as_str()),
            missing.join(", "),
        ]);
    }
    table.print(screen);
}

/// Prints a table of alerts.
pub(crate) fn alerts(screen: &Screen, alerts: &[Value]) {
    let alerts: Option<Vec<Alert>> =
        alerts.iter().map(|alert| parse_for_display(screen, alert)).collect();
    table(screen, &alerts.unwrap_or_default());
}

/// Formats the status of an alert, with the user who muted or acknowledged it.
pub(crate) fn format_alert_status(alert: &Alert) -> String {
    match (&alert.muted, &alert.acknowledged_by) {
        (Some(muted), _) => format!("muted until {} by {}", time(muted.until.as_str()), muted.by),
        (None, Some(by)) => format!("{} by {by}", alert.status),
        (None, None) => alert.status.clone(),
    }
}

fn table(screen: &Screen, alerts: &[Alert]) {
    if alerts.is_empty() {
        return;
    }
    screen.say("");
    let mut table =
        Table::new(&["patient", "alert", "trigger", "severity", "status", "observed", "raised"]);
    for alert in alerts {
        table.row([
            alert.patient.clone(),
            alert.id.clone(),
            alert.trigger.to_string(),
            screen.paint_band(&alert.severity),
            format_alert_status(alert),
            time(alert.observed_at.as_str()),
            time(alert.raised_at.as_str()),
        ]);
    }
    table.print(screen);
}

fn records(screen: &Screen, records: &BTreeMap<String, Records>) {
    if records.is_empty() {
        return;
    }
    screen.say("");
    for (kind, records) in records {
        let names = records.items.iter().filter_map(|item| item.display.as_deref());
        let named: Vec<&str> = names.filter(|name| !name.is_empty()).take(3).collect();
        let named =
            if named.is_empty() { String::new() } else { format!(": {}", named.join(", ")) };
        screen.say(format!("{kind} {}{named}", records.total));
    }
}
