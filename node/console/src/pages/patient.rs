//! The patient chart: banner, NEWS2 and vital signs, results, timeline, alerts, devices, record
//! summary and access log. With an as-of time in the URL, the chart shows the data that had been
//! received by that time.

use chrono::{DateTime, TimeDelta, Utc};
use maud::{Markup, html};
use schema_api::audit::PatientTrail;
use schema_api::explanation::Explanations;
use schema_api::quarantine::QuarantineList;
use schema_api::timeline::{Timeline, TimelineItem};
use schema_api::view::PatientView;

use super::alert_actions::{
    acknowledge_button, cancel_snooze_button, escalate_button, snooze_form,
};
use super::alerts::{alert_title, is_handled, urgency};
use super::chart::ChartWindow;
use super::record::RecordExtras;
use super::{home, strip};
use crate::address::url_encode;
use crate::api::ApiFailure;
use crate::frame::{Page, UpdateTrigger};
use crate::limits::HISTORY_ITEMS_MAX;
use crate::parts::{empty_state, error_state, outcome, panel, part, sign};
use crate::visit::Visit;
use crate::words::{self, instant};

/// The maximum length of the chart window, in hours (four weeks).
const HOURS_MAX: i64 = 24 * 28;
/// The measures that are vital signs. They appear in the NEWS2 lanes and not under results.
pub(super) const VITAL_SIGNS: [&str; 13] = [
    "respiratory-rate",
    "oxygen-saturation",
    "oxygen-flow",
    "inspired-oxygen",
    "systolic-pressure",
    "diastolic-pressure",
    "mean-pressure",
    "heart-rate",
    "body-temperature",
    "consciousness",
    "glasgow-coma-scale",
    "oxygen-scale",
    "urine-output-hourly",
];

/// Returns the API path of the timeline for the chart window, including its last second.
fn history_path(base: &str, from: DateTime<Utc>, to: DateTime<Utc>) -> String {
    let (from, to) = (stamp(from), stamp(to + TimeDelta::seconds(1)));
    format!("{base}/timeline?of=chart&from={from}&to={to}&limit={HISTORY_ITEMS_MAX}")
}

/// Returns the names of the lists that could not be loaded completely.
fn incomplete(
    waiting: &Result<QuarantineList, ApiFailure>,
    history: &Result<Timeline, ApiFailure>,
) -> impl Iterator<Item = &'static str> + use<> {
    let has_more =
        waiting.as_ref().map_or_else(|error| !error.is_denied(), |list| list.next.is_some());
    let is_cut = history.as_ref().is_ok_and(|history| history.next.is_some());
    let history = is_cut.then_some("part of the timeline (choose a shorter period)");
    has_more.then_some("messages in the error queue").into_iter().chain(history)
}

pub(crate) async fn page(visit: &Visit, id: &str) -> Result<Page, ApiFailure> {
    let moment = as_of_time(visit);
    let at = moment.map(stamp);
    let mut then = at.as_ref().map_or_else(String::new, |at| format!("as-of={at}&known-at={at}&"));
    let base = format!("/api/v1/patients/{}", url_encode(id));
    let mut view = visit.api.get::<PatientView>(&format!("{base}?{then}")).await;
    // The record may not have existed at the as-of time. Fall back to data that was received later,
    // such as history migrated from a legacy system.
    let is_hindsight = at.is_some() && view.as_ref().is_err_and(|failure| failure.status == 404);
    if let Some(at) = at.as_ref().filter(|_| is_hindsight) {
        then = format!("as-of={at}&{}", earliest_known_at(visit, &base, at).await);
        view = visit.api.get::<PatientView>(&format!("{base}?{then}")).await;
    }
    let view = match (view, moment) {
        (Ok(view), Some(at)) if is_hindsight && view.latest.is_empty() => {
            return Ok(no_data_page(visit, at));
        }
        (Ok(view), _) => view,
        (Err(failure), _) => return Err(failure),
    };
    let window = window(visit, &view, moment);
    let history = history_path(&base, window.from, moment.unwrap_or(window.to));
    let explained = format!("{base}/explain?model=news2&{then}");
    let trail = format!("/api/v1/audit/patients/{}?limit=20", url_encode(&view.patient));
    let waiting = format!("{base}/waiting");
    let (history, explained, trail, mut beside, waiting, bedside) = tokio::join!(
        visit.api.get::<Timeline>(&history),
        visit.api.get::<Explanations>(&explained),
        visit.api.get::<PatientTrail>(&trail),
        RecordExtras::of(visit, &view),
        visit.api.get::<QuarantineList>(&waiting),
        Box::pin(Bedside::of(visit, &view, moment)),
    );
    beside.unavailable.extend(incomplete(&waiting, &history));
    let waiting = waiting.map(|found| found.items).unwrap_or_default();
    let all = history.as_ref().map_or_else(|_| Vec::new(), |history| history.items.clone());
    let (items, came_later) = split_by_recorded_at(all, moment.filter(|_| !is_hindsight));
    let late = came_later.iter().filter(|item| item.kind == "observation").count();
    let later = if visit.parameter("later").is_some() { &came_later[..] } else { &[] };
    let news2 = explained.ok().and_then(|found| found.explanations.into_iter().next());
    let chart = PatientPage { visit, view: &view, moment, items: &items, later, beside: &beside };
    let main = html! {
        (part("banner", chart.banner(&beside.allergies)))
        p.paper { (chart.print_notice()) }
        (outcome(visit))
        @if let Some(at) = moment { (chart.historical_notice(at, late, is_hindsight)) }
        div."cols chart" {
            div.stack {
                (part("news2", chart.news2(news2.as_ref(), &window)))
                (part("strip", bedside.strips))
                (part("laboratory", chart.laboratory(&waiting)))
                (part("history", match &history {
                    Ok(_) => chart.history(),
                    Err(failure) => panel("Timeline", html! {},
                        error_state("The timeline", failure)),
                }))
            }
            div.stack {
                (part("alerts", chart.alerts()))
                (part("home", bedside.home)) (part("apps", bedside.apps))
                (part("scores", chart.scores()))
                (part("trail", chart.access_log_panel(&trail)))
                (part("images", chart.images()))
                (part("devices", chart.devices()))
                (part("record", chart.record())) (super::corrections::link(&view.patient))
            }
        }
    };
    let follows = moment.map_or(UpdateTrigger::Patients, |_| UpdateTrigger::Nothing);
    let (title, above) = (location_title(&view), Some(("Wards", "/console/wards")));
    Ok(Page { title, above, at: "wards", main, follows })
}

/// The panels shown only in the current view: waveforms, remote monitoring and launchable apps.
#[derive(Default)]
struct Bedside {
    strips: Markup,
    home: Markup,
    apps: Markup,
}

impl Bedside {
    async fn of(visit: &Visit, view: &PatientView, moment: Option<DateTime<Utc>>) -> Self {
        if moment.is_some() {
            return Self::default();
        }
        let (strips, home) =
            tokio::join!(strip::waveform_panels(visit, view), home::monitoring_panel(visit, view));
        Self { strips, home, apps: crate::pages::apps::chart_panel(visit, &view.patient).await }
    }
}

/// Returns the `known-at` query parameter for viewing a time `at` whose data was only received
/// afterwards, as in a migration. Its value is the time at which the last event before `at` was
/// recorded. A later value would show less, because newer data evicts older data from the patient's
/// state.
async fn earliest_known_at(visit: &Visit, base: &str, at: &str) -> String {
    let last = format!("{base}/timeline?of=chart&order=newest&limit=1&to={at}");
    let last = visit.api.get::<Timeline>(&last).await.ok();
    let last = last.and_then(|last| last.items.into_iter().next());
    last.map_or_else(String::new, |last| {
        format!("known-at={}&", url_encode(last.recorded_at.as_str()))
    })
}

/// Returns the chart window. It ends at the current time, unless the as-of time would then be
/// before its start. In that case it ends at the as-of time.
fn window(visit: &Visit, view: &PatientView, moment: Option<DateTime<Utc>>) -> ChartWindow {
    let now = visit.now.at;
    let stay = view.encounters.iter().filter(|stay| stay.status == "open");
    let started_at = stay.filter_map(|stay| instant(stay.started_at.as_ref()?)).max();
    let hours = match visit.parameter("hours") {
        Some("stay") => started_at.map_or(24, |started_at| (now - started_at).num_hours() + 1),
        Some(hours) => hours.parse().unwrap_or(24),
        None => 24,
    };
    let length = TimeDelta::hours(hours.clamp(1, HOURS_MAX));
    let to = moment.filter(|at| now - *at > length).unwrap_or(now);
    ChartWindow { from: to - length, to }
}

/// Splits items into those recorded by the as-of time and those recorded later.
fn split_by_recorded_at(
    items: Vec<TimelineItem>,
    moment: Option<DateTime<Utc>>,
) -> (Vec<TimelineItem>, Vec<TimelineItem>) {
    items.into_iter().partition(|item| {
        let recorded_at = instant(&item.recorded_at);
        moment.is_none_or(|moment| recorded_at.is_some_and(|at| at <= moment))
    })
}

/// Returns the patient's location as the page title. The name is in the banner below, where it is
/// never truncated.
fn location_title(view: &PatientView) -> String {
    let stay = view.encounters.iter().find(|stay| stay.status == "open");
    let place = stay.and_then(|stay| stay.location.as_ref());
    match place.filter(|place| !place.ward.is_empty()) {
        Some(place) => format!("{} {}", place.ward, super::ward::bed_name(&place.room, &place.bed))
            .trim()
            .to_owned(),
        None => "Patient".to_owned(),
    }
}

/// Renders the page for an as-of time at which the patient had no data yet.
fn no_data_page(visit: &Visit, at: DateTime<Utc>) -> Page {
    let more = "Data for this time may have been received later.";
    let title = format!("No data recorded as of {}", visit.now.clock(at));
    let back = html! { a.btn href={ "/console/" (visit.path) } { "Return to current view" } };
    let main = panel("Historical view", back, empty_state("history", &title, more));
    let (title, follows) = ("Historical view".to_owned(), UpdateTrigger::Nothing);
    Page { title, above: Some(("Wards", "/console/wards")), at: "wards", main, follows }
}

fn stamp(at: DateTime<Utc>) -> String {
    at.format("%Y-%m-%dT%H:%M:%SZ").to_string()
}

/// Returns the as-of time from the URL, given as a timestamp or as minutes before now.
fn as_of_time(visit: &Visit) -> Option<DateTime<Utc>> {
    if let Some(minutes) = visit.parameter("back").and_then(|text| text.parse::<i64>().ok()) {
        return (minutes > 0).then(|| visit.now.at - TimeDelta::minutes(minutes.min(1_000_000)));
    }
    let text = visit.parameter("as-of")?;
    let local = chrono::NaiveDateTime::parse_from_str(text, "%Y-%m-%dT%H:%M");
    match local {
        Ok(local) => {
            let there = local.and_local_timezone(visit.now.zone).earliest();
            there.map(|at| at.with_timezone(&Utc))
        }
        Err(_) => instant(&schema_api::Time(text.to_owned())),
    }
}

pub(super) struct PatientPage<'a> {
    pub(super) visit: &'a Visit,
    pub(super) view: &'a PatientView,
    pub(super) moment: Option<DateTime<Utc>>,
    /// The items in the chart window that had been recorded by the as-of time.
    pub(super) items: &'a [TimelineItem],
    /// The items in the window that were received later, if the user chose to show them.
    pub(super) later: &'a [TimelineItem],
    pub(super) beside: &'a RecordExtras,
}

impl PatientPage<'_> {
    fn print_notice(&self) -> String {
        let at = self.visit.now.at.with_timezone(&self.visit.now.zone).format("%d-%b-%Y %H:%M");
        let by = self.visit.session.as_ref().map_or("an anonymous user", |session| &session.name);
        let site = &self.visit.shell.settings.site;
        format!(
            "Printed {at} by {by}, {site}. Values may have changed. Check the live chart before \
             acting."
        )
    }

    /// Renders the notice of the historical view. `late` is the number of values for this period
    /// that were received later.
    fn historical_notice(&self, at: DateTime<Utc>, late: usize, is_hindsight: bool) -> Markup {
        let is_shown = self.visit.parameter("later").is_some();
        html! {
            div.past role="status" {
                (sign("history"))
                div.grow {
                    b { "Historical view as of: " (self.visit.now.clock(at)) ". " }
                    @match late {
                        _ if is_hindsight => "No data had been received by then. The data shown \
                            was received later.",
                        0 => "Data as recorded at that time. No data for this period was received \
                            later.",
                        _ => {
                            "Data as recorded at that time. "
                            (words::count(late, "value", "values")) " for this period arrived later"
                            @if is_shown { " (shown in outline)" } "."
                        },
                    }
                }
                @if late > 0 {
                    @if is_shown {
                        a.btn href=(self.visit.with("later", "")) { "Hide data received later" }
                    } @else {
                        a.btn href=(self.visit.with("later", "1")) { "Show data received later" }
                    }
                }
                a."btn main" href=(self.current_view_url()) { "Return to current view" }
            }
        }
    }

    fn alerts(&self) -> Markup {
        let now = &self.visit.now;
        let open = &self.view.alerts.open;
        if open.is_empty() {
            let last = self.view.alerts.recent.first();
            let more = last.map_or("No previous alerts.".to_owned(), |alert| {
                format!("Last alert: {}.", alert_title(alert))
            });
            return panel("Alerts", html! {}, empty_state("ok", "No open alerts", &more));
        }
        panel(
            "Alerts",
            html! { span.dim { (open.len()) } },
            html! {
                ul.seen {
                    @for alert in open {
                        li {
                            (urgency(alert).sign())
                            span.grow {
                                b { (alert_title(alert)) } br;
                                small.dim {
                                    (now.age(&alert.raised_at))
                                    @if let Some(muted) = &alert.muted {
                                        ", snoozed until " (now.time(&muted.until)) " by "
                                        bdi { (muted.by) } ": " (muted.reason)
                                    } @else if let Some(by) = &alert.acknowledged_by {
                                        ", acknowledged by " bdi { (by) }
                                    }
                                }
                                @if self.moment.is_none() {
                                    div."line no-print" {
                                        @if !is_handled(alert) {
                                            (acknowledge_button(self.visit, alert, "btn"))
                                        }
                                        (escalate_button(self.visit, alert))
                                        @if alert.muted.is_some() {
                                            (cancel_snooze_button(self.visit, alert))
                                        }
                                        @else { (snooze_form(self.visit, alert)) }
                                    }
                                }
                            }
                        }
                    }
                }
            },
        )
    }
}
