//! One patient: who it is beyond doubt, NEWS2 with its lanes, laboratory, what happened, alerts,
//! devices, the record, and who looked. With a moment in the address everything is as it was known
//! then.

use chrono::{DateTime, TimeDelta, Utc};
use maud::{Markup, html};
use schema_api::audit::PatientTrail;
use schema_api::explanation::Explanations;
use schema_api::quarantine::QuarantineList;
use schema_api::timeline::{Timeline, TimelineItem};
use schema_api::view::PatientView;

use super::alert_answers::{call, mute, take, unmute};
use super::alerts::{about, is_taken, urgency};
use super::chart::ChartWindow;
use super::record::RecordExtras;
use super::{home, strip};
use crate::address::encoded;
use crate::api::ApiFailure;
use crate::frame::{Page, UpdateTrigger};
use crate::limits::HISTORY_ITEMS_MAX;
use crate::parts::{blank, failed, outcome, panel, part, sign};
use crate::visit::Visit;
use crate::words::{self, instant};

/// Hours of a stay that are drawn at most: four weeks.
const HOURS_MAX: i64 = 24 * 28;
/// Measures that are vital signs, and so stand in the lanes.
pub(super) const VITAL: [&str; 13] = [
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

/// The history that the chart shows, with what happened in its last second.
fn history_path(base: &str, from: DateTime<Utc>, to: DateTime<Utc>) -> String {
    let (from, to) = (stamp(from), stamp(to + TimeDelta::seconds(1)));
    format!("{base}/timeline?of=chart&from={from}&to={to}&limit={HISTORY_ITEMS_MAX}")
}

/// The names of the lists that could not be read to their end.
fn incomplete(
    waiting: &Result<QuarantineList, ApiFailure>,
    history: &Result<Timeline, ApiFailure>,
) -> impl Iterator<Item = &'static str> + use<> {
    let has_more =
        waiting.as_ref().map_or_else(|error| !error.is_denied(), |list| list.next.is_some());
    let is_cut = history.as_ref().is_ok_and(|history| history.next.is_some());
    let history = is_cut.then_some("part of the history (choose a shorter time)");
    has_more.then_some("quarantined messages").into_iter().chain(history)
}

pub(crate) async fn page(visit: &Visit, id: &str) -> Result<Page, ApiFailure> {
    let moment = moment(visit);
    let at = moment.map(stamp);
    let mut then = at.as_ref().map_or_else(String::new, |at| format!("as-of={at}&known-at={at}&"));
    let base = format!("/api/v1/patients/{}", encoded(id));
    let mut view = visit.api.get::<PatientView>(&format!("{base}?{then}")).await;
    // What was true before the record began is known by now: an older system's history, for one.
    let is_hindsight = at.is_some() && view.as_ref().is_err_and(|trouble| trouble.status == 404);
    if let Some(at) = at.as_ref().filter(|_| is_hindsight) {
        then = format!("as-of={at}&{}", first_known(visit, &base, at).await);
        view = visit.api.get::<PatientView>(&format!("{base}?{then}")).await;
    }
    let view = match (view, moment) {
        (Ok(view), Some(at)) if is_hindsight && view.latest.is_empty() => {
            return Ok(nobody_yet(visit, at));
        }
        (Ok(view), _) => view,
        (Err(trouble), _) => return Err(trouble),
    };
    let window = window(visit, &view, moment);
    let history = history_path(&base, window.from, moment.unwrap_or(window.to));
    let explained = format!("{base}/explain?model=news2&{then}");
    let trail = format!("/api/v1/audit/patients/{}?limit=20", encoded(&view.patient));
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
    let (items, came_later) = known_at(all, moment.filter(|_| !is_hindsight));
    let late = came_later.iter().filter(|item| item.kind == "observation").count();
    let later = if visit.parameter("later").is_some() { &came_later[..] } else { &[] };
    let news2 = explained.ok().and_then(|found| found.explanations.into_iter().next());
    let chart = PatientPage { visit, view: &view, moment, items: &items, later, beside: &beside };
    let main = html! {
        (part("banner", chart.banner(&beside.allergies)))
        p.paper { (chart.printed()) }
        (outcome(visit))
        @if let Some(at) = moment { (chart.past(at, late, is_hindsight)) }
        div."cols chart" {
            div.stack {
                (part("news2", chart.news2(news2.as_ref(), &window)))
                (part("strip", bedside.strips))
                (part("laboratory", chart.laboratory(&waiting)))
                (part("history", match &history {
                    Ok(_) => chart.history(),
                    Err(trouble) => panel("What happened", html! {},
                        failed("The history", trouble)),
                }))
            }
            div.stack {
                (part("alerts", chart.alerts()))
                (part("home", bedside.home)) (part("apps", bedside.apps))
                (part("scores", chart.scores()))
                (part("trail", chart.trail(&trail)))
                (part("images", chart.images()))
                (part("devices", chart.devices()))
                (part("record", chart.record())) (super::corrections::link(&view.patient))
            }
        }
    };
    let follows = moment.map_or(UpdateTrigger::Patients, |_| UpdateTrigger::Nothing);
    let (title, above) = (place(&view), Some(("Wards", "/console/wards")));
    Ok(Page { title, above, at: "wards", main, follows })
}

/// What is true only now: curves of devices, what is expected at home, and the apps to launch.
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
            tokio::join!(strip::of_patient(visit, view), home::of_patient(visit, view));
        Self { strips, home, apps: crate::apps::of_chart(visit, &view.patient).await }
    }
}

/// The moment at which it was known here what was true then: later, more of it was let go. It is
/// that of the last thing that happened before.
async fn first_known(visit: &Visit, base: &str, at: &str) -> String {
    let last = format!("{base}/timeline?of=chart&order=newest&limit=1&to={at}");
    let last = visit.api.get::<Timeline>(&last).await.ok();
    let last = last.and_then(|last| last.items.into_iter().next());
    last.map_or_else(String::new, |last| {
        format!("known-at={}&", encoded(last.recorded_at.as_str()))
    })
}

/// The time that the lanes show: up to now while the moment lies in it, else up to the moment.
fn window(visit: &Visit, view: &PatientView, moment: Option<DateTime<Utc>>) -> ChartWindow {
    let now = visit.now.at;
    let stay = view.encounters.iter().filter(|stay| stay.status == "open");
    let begun = stay.filter_map(|stay| instant(stay.started_at.as_ref()?)).max();
    let hours = match visit.parameter("hours") {
        Some("stay") => begun.map_or(24, |begun| (now - begun).num_hours() + 1),
        Some(hours) => hours.parse().unwrap_or(24),
        None => 24,
    };
    let length = TimeDelta::hours(hours.clamp(1, HOURS_MAX));
    let to = moment.filter(|at| now - *at > length).unwrap_or(now);
    ChartWindow { from: to - length, to }
}

/// What was known at a moment, and what was told of the same time later.
fn known_at(
    items: Vec<TimelineItem>,
    moment: Option<DateTime<Utc>>,
) -> (Vec<TimelineItem>, Vec<TimelineItem>) {
    items.into_iter().partition(|item| {
        let recorded_at = instant(&item.recorded_at);
        moment.is_none_or(|moment| recorded_at.is_some_and(|at| at <= moment))
    })
}

/// Where a patient lies; the name stands below, in the banner, as long as it is.
fn place(view: &PatientView) -> String {
    let stay = view.encounters.iter().find(|stay| stay.status == "open");
    let place = stay.and_then(|stay| stay.location.as_ref());
    match place.filter(|place| !place.ward.is_empty()) {
        Some(place) => format!("{} {}", place.ward, super::ward::bed_name(&place.room, &place.bed))
            .trim()
            .to_owned(),
        None => "Patient".to_owned(),
    }
}

/// At some moment nothing was known of a patient who is known now.
fn nobody_yet(visit: &Visit, at: DateTime<Utc>) -> Page {
    let more = "What was true then may have been told later.";
    let title = format!("Nothing was known of this patient at {}", visit.now.clock(at));
    let back = html! { a.btn href={ "/console/" (visit.path) } { "Back to now" } };
    let main = panel("The past", back, blank("history", &title, more));
    let (title, follows) = ("The past".to_owned(), UpdateTrigger::Nothing);
    Page { title, above: Some(("Wards", "/console/wards")), at: "wards", main, follows }
}

fn stamp(at: DateTime<Utc>) -> String {
    at.format("%Y-%m-%dT%H:%M:%SZ").to_string()
}

/// The moment of the address: an instant, or minutes before now.
fn moment(visit: &Visit) -> Option<DateTime<Utc>> {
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
    /// What was known at the moment, of the time that is shown.
    pub(super) items: &'a [TimelineItem],
    /// What came later of the same time, where somebody wants to see it.
    pub(super) later: &'a [TimelineItem],
    pub(super) beside: &'a RecordExtras,
}

impl PatientPage<'_> {
    fn printed(&self) -> String {
        let at = self.visit.now.at.with_timezone(&self.visit.now.zone).format("%d-%b-%Y %H:%M");
        let by = self.visit.session.as_ref().map_or("nobody signed in", |session| &session.name);
        let site = &self.visit.shell.settings.site;
        format!("Printed {at} by {by}, {site}. Values change: look at the screen before you act.")
    }

    /// The frame of the past. `late`: how many values of this time came afterwards.
    fn past(&self, at: DateTime<Utc>, late: usize, is_hindsight: bool) -> Markup {
        let is_shown = self.visit.parameter("later").is_some();
        html! {
            div.past role="status" {
                (sign("history"))
                div.grow {
                    b { "You see the past: " (self.visit.now.clock(at)) ". " }
                    @match late {
                        _ if is_hindsight => "Nothing was known here then: this came later.",
                        0 => "As it was known then; nothing for this time came later.",
                        _ => {
                            "As it was known then; "
                            (words::count(late, "value", "values")) " for this time came later"
                            @if is_shown { ", in outline" } "."
                        },
                    }
                }
                @if late > 0 {
                    @if is_shown {
                        a.btn href=(self.visit.with("later", "")) { "Hide what came later" }
                    } @else {
                        a.btn href=(self.visit.with("later", "1")) { "Show what came later" }
                    }
                }
                a."btn main" href=(self.without_moment()) { "Back to now" }
            }
        }
    }

    fn alerts(&self) -> Markup {
        let now = &self.visit.now;
        let open = &self.view.alerts.open;
        if open.is_empty() {
            let last = self.view.alerts.recent.first();
            let more = last.map_or("There was none yet.".to_owned(), |alert| {
                format!("The last one was {}.", about(alert))
            });
            return panel("Alerts", html! {}, blank("ok", "No open alert", &more));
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
                                b { (about(alert)) } br;
                                small.dim {
                                    (now.age(&alert.raised_at))
                                    @if let Some(muted) = &alert.muted {
                                        ", muted until " (now.time(&muted.until)) " by "
                                        bdi { (muted.by) } ": " (muted.reason)
                                    } @else if let Some(by) = &alert.acknowledged_by {
                                        ", taken by " bdi { (by) }
                                    }
                                }
                                @if self.moment.is_none() {
                                    div."line no-print" {
                                        @if !is_taken(alert) { (take(self.visit, alert, "btn")) }
                                        (call(self.visit, alert))
                                        @if alert.muted.is_some() { (unmute(self.visit, alert)) }
                                        @else { (mute(self.visit, alert)) }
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
