//! The alerts page: unacknowledged, acknowledged and snoozed alerts.

use std::collections::{BTreeMap, BTreeSet};

use maud::{Markup, html};
use schema_api::alert::{Alert, AlertList, Call};
use serde_json::{Map, Value};

use super::alert_actions::{
    acknowledge_button, acknowledge_with_shortcut, cancel_snooze_button, escalate_button,
    snooze_form,
};
use super::people::People;
use super::ward::{self, bed_name};
use super::{alert_detail, alert_load};
use crate::address::url_encode;
use crate::api::ApiFailure;
use crate::frame::{Page, UpdateTrigger};
use crate::parts::{Urgency, empty_state, outcome, part, sign};
use crate::visit::Visit;
use crate::words;

/// The maximum number of API pages fetched for one alert list.
const PAGES_MAX: usize = 10;

/// Loads the open alerts, up to the limit. Also returns whether there are more.
pub(crate) async fn load_open_alerts(visit: &Visit) -> Result<(Vec<Alert>, bool), ApiFailure> {
    let mut alerts = Vec::new();
    let mut after = String::new();
    for _ in 0..PAGES_MAX {
        let path = format!("/api/v1/alerts?limit=100{after}");
        let page: AlertList = visit.api.get(&path).await?;
        alerts.extend(page.alerts);
        match page.next {
            Some(next) => after = format!("&after={}", url_encode(&next)),
            None => return Ok((alerts, false)),
        }
    }
    Ok((alerts, true))
}

/// Whether the alert is acknowledged or snoozed.
pub(crate) fn is_handled(alert: &Alert) -> bool {
    matches!(alert.status.as_str(), "acknowledged" | "muted")
}

pub(crate) fn urgency(alert: &Alert) -> Urgency {
    if alert.severity == "critical" { Urgency::Urgent } else { Urgency::Soon }
}

/// Returns the title of an alert, including the value that triggered it.
pub(crate) fn alert_title(alert: &Alert) -> String {
    let subject = &alert.about;
    match subject.kind.as_str() {
        "score" => {
            let model = subject.model.as_deref().unwrap_or_default();
            format!("{} {}", words::measure(model), alert.trigger)
        }
        "critical-value" => {
            let measure = subject.measure.as_deref().unwrap_or_default();
            format!("{} {}", words::measure(measure), alert.trigger)
        }
        "overdue-result" => {
            let what = subject.measure.as_deref().map(words::measure);
            let code = subject.code.clone().unwrap_or_default();
            format!("Home reading overdue: {}", what.unwrap_or(code))
        }
        "personal-limit" => {
            let measure = subject.measure.as_deref().unwrap_or_default();
            format!("{} {}, outside patient-specific limit", words::measure(measure), alert.trigger)
        }
        "device-silent" => {
            format!("No data from device {}", subject.device.as_deref().unwrap_or_default())
        }
        _ => match subject.code.as_deref().unwrap_or_default() {
            "44260-8" => "Thoughts of self-harm (PHQ-9)".to_owned(),
            code => format!("Critical result: {code}"),
        },
    }
}

/// Returns the URL of the alerts page with this alert selected.
pub(crate) fn address(alert: &Alert) -> String {
    format!("/console/alerts?alert={}&of={}", url_encode(&alert.id), url_encode(&alert.patient))
}

/// The ward and bed of each patient with an open alert, by patient key.
pub(super) struct PatientLocations(BTreeMap<String, (String, String)>);

impl PatientLocations {
    /// Loads all locations with one query. A user who may not run queries instead sees the location
    /// that the patient had when the alert was raised.
    async fn of(visit: &Visit) -> Self {
        let question = "select key, unit, room, bed from patients where open_alerts > 0 limit 1000";
        let answer = ward::run_live_query(&visit.api, question).await;
        let rows = answer.map(|answer| answer.rows).unwrap_or_default();
        let place = |row: &Map<String, Value>| {
            let bed = bed_name(&ward::text(row, "room"), &ward::text(row, "bed"));
            (ward::text(row, "key"), (ward::text(row, "unit"), bed))
        };
        Self(rows.iter().map(place).collect())
    }

    fn ward(&self, alert: &Alert) -> String {
        self.ward_and_bed(alert).map_or_else(String::new, |(ward, _)| ward)
    }

    fn ward_and_bed(&self, alert: &Alert) -> Option<(String, String)> {
        let then = alert.raised_in.as_ref();
        let then = then.map(|place| (place.ward.clone(), bed_name(&place.room, &place.bed)));
        self.0.get(&alert.patient).cloned().or(then)
    }

    /// Renders the location, for example `MED1, bed 14`.
    pub(super) fn render_location(&self, alert: &Alert) -> Markup {
        let place = self.ward_and_bed(alert).filter(|(ward, _)| !ward.is_empty());
        html! {
            @if let Some((ward, bed)) = place {
                " " small."dim nowrap" { (ward) @if !bed.is_empty() { ", bed " (bed) } }
            }
        }
    }
}

pub(crate) async fn page(visit: &Visit) -> Result<Page, ApiFailure> {
    let (mut alerts, is_cut) = load_open_alerts(visit).await?;
    if let Some(patient) = visit.parameter("patient") {
        alerts.retain(|alert| alert.patient == patient);
    }
    let places = PatientLocations::of(visit).await;
    let wards: BTreeSet<String> = alerts.iter().map(|alert| places.ward(alert)).collect();
    let wanted = visit.parameter("ward");
    alerts.retain(|alert| wanted.is_none_or(|wanted| wanted == places.ward(alert)));
    alerts.sort_by(|one, other| {
        (urgency(one), &one.raised_at).cmp(&(urgency(other), &other.raised_at))
    });
    let people = People::of(&visit.api, alerts.iter().map(|one| one.patient.as_str())).await?;
    let chosen = visit.parameter("alert").and_then(|id| {
        let patient = visit.parameter("of")?;
        alerts.iter().find(|alert| alert.id == id && alert.patient == patient)
    });
    // Default to the longest-waiting alert, so that later alerts do not change the selection.
    let chosen = chosen.or_else(|| alerts.iter().find(|alert| !is_handled(alert)));
    let detail = match chosen {
        Some(alert) => alert_detail::panel(visit, alert, &people, &places).await,
        None => html! {},
    };
    let (muted, rest): (Vec<&Alert>, Vec<&Alert>) =
        alerts.iter().partition(|alert| alert.status == "muted");
    let (handled, waiting): (Vec<&Alert>, Vec<&Alert>) =
        rest.into_iter().partition(|a| is_handled(a));
    let list = AlertView { visit, people: &people, places: &places, chosen };
    let main = html! {
        (outcome(visit))
        div."cols half" {
            div.stack {
                (part("waiting", list.unacknowledged_panel(&waiting, is_cut, &wards)))
                (part("taken", list.handled_panel("Acknowledged", &handled)))
                (part("muted", list.handled_panel("Snoozed", &muted)))
            }
            div.stack {
                (part("story", detail))
                (part("load", alert_load::panel(visit).await))
                (alert_load::call_lists(visit).await)
            }
        }
    };
    let (title, follows) = ("Alerts".to_owned(), UpdateTrigger::Everybody);
    Ok(Page { title, above: None, at: "alerts", main, follows })
}

struct AlertView<'a> {
    visit: &'a Visit,
    people: &'a People,
    places: &'a PatientLocations,
    chosen: Option<&'a Alert>,
}

impl AlertView<'_> {
    fn unacknowledged_panel(
        &self,
        alerts: &[&Alert],
        is_cut: bool,
        wards: &BTreeSet<String>,
    ) -> Markup {
        html! {
            section."panel alarms" {
                header {
                    h2 { "Unacknowledged" }
                    span.dim { (alerts.len()) @if is_cut { " and more" } }
                    (self.ward_filter(wards))
                }
                @if alerts.is_empty() {
                    (empty_state("ok", "All alerts \
                        acknowledged", "New alerts appear here automatically."))
                }
                ul data-rows="top" { @for alert in alerts { (self.row(alert)) } }
            }
        }
    }

    /// Renders a ward filter that lists the wards with alerts.
    fn ward_filter(&self, wards: &BTreeSet<String>) -> Markup {
        let chosen = self.visit.parameter("ward");
        let names = wards.iter().map(String::as_str).filter(|name| !name.is_empty());
        let names: BTreeSet<&str> = names.chain(chosen).collect();
        html! {
            @if names.len() > 1 || chosen.is_some() {
                form.no-print action="/console/alerts" {
                    select name="ward" aria-label="Ward" data-send {
                        option value="" { "All wards" }
                        @for name in names {
                            option value=(name) selected[Some(name) == chosen] { (name) }
                        }
                    }
                    noscript { button.btn { "Show" } }
                }
            }
        }
    }

    fn handled_panel(&self, title: &str, alerts: &[&Alert]) -> Markup {
        let is_muted = title == "Snoozed";
        html! {
            section."panel alarms" {
                header {
                    h2 { (title) }
                    span.dim {
                        (alerts.len()) @if is_muted && !alerts.is_empty() { ", each for a limited \
                            time" }
                    }
                }
                @if alerts.is_empty() { div."pad dim" { "None" } }
                ul data-rows { @for alert in alerts { (self.row(alert)) } }
            }
        }
    }

    fn row(&self, alert: &Alert) -> Markup {
        let (visit, now) = (self.visit, &self.visit.now);
        let is_chosen =
            self.chosen.is_some_and(|one| one.id == alert.id && one.patient == alert.patient);
        html! {
            li.on[is_chosen] data-row={ (alert.patient) " " (alert.id) } {
                (urgency(alert).sign())
                a.row href={ (address(alert)) "#story" } {
                    b { (alert_title(alert)) } " "
                    span."dim nowrap" {
                        @match &alert.muted {
                            Some(muted) => { "snoozed until " (now.time(&muted.until)) },
                            None if is_handled(alert) => { "since " (now.time(&alert.raised_at)) },
                            None => (now.age(&alert.raised_at)),
                        }
                    }
                    br;
                    (self.people.name(&alert.patient))
                    (self.places.render_location(alert))
                }
                @match alert.status.as_str() {
                    "muted" => (cancel_snooze_button(visit, alert)),
                    "acknowledged" => span {},
                    _ => (acknowledge_button(visit, alert, if is_chosen { "btn main" }
                        else { "btn" })),
                }
                small.dim { (self.status_line(alert)) }
            }
        }
    }

    /// Renders who acknowledged or snoozed the alert, or else who was notified and who is next.
    fn status_line(&self, alert: &Alert) -> Markup {
        let now = &self.visit.now;
        html! {
            @if let Some(muted) = &alert.muted {
                bdi { (muted.by) } ": " (muted.reason) ". "
                "Snoozed until " (now.time(&muted.until)) ", or until the patient deteriorates."
            } @else if let Some(by) = &alert.acknowledged_by {
                bdi { (by) } ", "
                (now.time(alert.acknowledged_at.as_ref().unwrap_or(&alert.changed_at))) ". "
                @if alert.suppressed > 0 { (further_results(alert.suppressed)) " added." }
            } @else {
                (calls(&alert.calls))
                @if let Some(next) = &alert.next {
                    @match &next.whom {
                        Some(whom) => (whom),
                        None if alert.calls.is_empty() => "Shown again",
                        None => "Next reminder",
                    }
                    " at " (now.time(&next.at)) "."
                }
            }
        }
    }
}

/// Summarises notifications, for example `Sister notified twice, Doctor on call notified.`
fn calls(calls: &[Call]) -> String {
    let mut notified: BTreeMap<&str, (usize, usize)> = BTreeMap::new();
    for (place, call) in calls.iter().enumerate() {
        notified.entry(call.whom.as_deref().unwrap_or("")).or_insert((place, 0)).1 += 1;
    }
    let mut notified: Vec<(&str, (usize, usize))> = notified.into_iter().collect();
    notified.sort_by_key(|(_, (place, _))| *place);
    let words = notified.into_iter().map(|(whom, (_, times))| {
        let notified =
            if whom.is_empty() { "Shown again".to_owned() } else { format!("{whom} notified") };
        match times {
            1 => notified,
            2 => format!("{notified} twice"),
            times => format!("{notified} {times} times"),
        }
    });
    let words: Vec<String> = words.collect();
    if words.is_empty() { String::new() } else { format!("{}. ", words.join(", ")) }
}

pub(super) fn times(number: u32) -> String {
    words::count(usize::try_from(number).unwrap_or(usize::MAX), "time", "times")
}

fn further_results(number: u32) -> String {
    words::count(usize::try_from(number).unwrap_or(usize::MAX), "further result", "further results")
}

/// Renders the action buttons for the alert's detail view.
pub(crate) fn action_buttons(visit: &Visit, alert: &Alert) -> Markup {
    html! {
        div."line no-print" {
            @if !is_handled(alert) { (acknowledge_with_shortcut(visit, alert)) }
            (escalate_button(visit, alert))
            @if alert.status == "muted" { (cancel_snooze_button(visit, alert)) } @else {
                (snooze_form(visit, alert))
            }
        }
        @if !alert.has_call_list && alert.status != "acknowledged" {
            p."dim small" {
                (sign("info"))
                " This ward has no escalation policy, so the alert appears only on screens that \
                 show alerts."
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use schema_api::Time;

    use super::*;

    #[test]
    fn notifications_are_summarised_in_one_sentence() {
        let call = |whom: Option<&str>| Call {
            at: Time("2026-12-22T14:32:08Z".to_owned()),
            whom: whom.map(str::to_owned),
            way: "screen".to_owned(),
            by: None,
            outcome: "delivered".to_owned(),
        };
        let some = [Some("Sister"), Some("Sister"), Some("Doctor on call")].map(call);
        assert_eq!(calls(&some), "Sister notified twice, Doctor on call notified. ");
        assert_eq!(calls(&[call(None)]), "Shown again. ");
        assert_eq!(calls(&[]), "");
    }
}
