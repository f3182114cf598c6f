//! The wards page: counts for all wards, and the selected ward's patients by risk, bed board and
//! occupancy forecast.

use std::collections::{BTreeMap, BTreeSet};

use maud::{Markup, html};
use schema_api::Time;
use schema_api::facility::{BedBoard, Forecast};
use schema_api::ward::{Ward, WardPatient, WardScore};

use super::beds::{BedBoardView, forecast};
use super::people::People;
use super::ward::{self, WardSummary, bed_name, occupants};
use crate::address::url_encode;
use crate::api::ApiFailure;
use crate::frame::{Page, UpdateTrigger};
use crate::parts::{
    bar, empty_state, outcome, panel, part, score_badge, scroll, sign, small_icon, spark, tabs, tag,
};
use crate::visit::Visit;
use crate::words::instant;

pub(crate) async fn page(visit: &Visit) -> Result<Page, ApiFailure> {
    let facilities = ward::list_facilities(&visit.api, visit.parameter("facility")).await?;
    let title = "Wards".to_owned();
    let Some(facility) = facilities.first() else {
        let main =
            panel("Wards", html! {}, empty_state("wards", "No facilities yet", NO_WARDS_HINT));
        let follows = UpdateTrigger::Patients;
        return Ok(Page { title, above: None, at: "wards", main, follows });
    };
    let (wards, board) = ward::wards(&visit.api, facility).await?;
    let chosen = visit.parameter("ward").filter(|ward| wards.contains_key(*ward));
    let sickest = wards.iter().max_by_key(|(_, ward)| (ward.high, ward.patients));
    let chosen = chosen.or_else(|| sickest.map(|(name, _)| name.as_str())).unwrap_or_default();
    let order = visit.parameter("order").unwrap_or("risk");
    let sorted = if order == "bed" { "order=bed" } else { "order=risk" };
    let after = visit.parameter("after").map(url_encode).unwrap_or_default();
    let after = if after.is_empty() { after } else { format!("&after={after}") };
    let late = if order == "late" { "&late=true" } else { "" };
    let ahead =
        format!("/api/v1/facilities/{}/forecast?ward={}", url_encode(facility), url_encode(chosen));
    let wanted = format!("{sorted}{late}{after}");
    let (ward, ahead) = tokio::join!(
        ward::patients(&visit.api, facility, chosen, &wanted),
        visit.api.get::<Forecast>(&ahead),
    );
    let ward = ward?;
    // The bed board always needs the highest-risk patients, which a filtered or paged list may
    // omit.
    let is_part = order == "late" || !after.is_empty() || order == "bed" && ward.next.is_some();
    let all = match is_part {
        true => Some(ward::patients(&visit.api, facility, chosen, "order=risk").await?),
        false => None,
    };
    let clash = board.beds.iter().filter(|bed| {
        bed.ward == chosen && Some(bed_name(&bed.room, &bed.bed).as_str()) == visit.parameter("bed")
    });
    let named = ward.patients.iter().map(|one| one.patient.as_str());
    let named = named.chain(clash.flat_map(|bed| occupants(&board, bed)));
    let people = People::of(&visit.api, named).await?;
    let list = PatientList { visit, facility, board: &board, ward: &ward, people: &people, order };
    let all = all.as_ref().unwrap_or(&ward);
    let beds = BedBoardView { visit, facility, board: &board, ward: all, people: &people };
    let main = html! {
        (outcome(visit))
        @if facilities.len() > 1 { (hospitals(visit, &facilities)) }
        (part("wards", ward_tiles(visit, &wards, chosen)))
        div.cols {
            (part("patients", list.patients()))
            div.stack {
                (part("beds", beds.render_board()))
                (part("forecast", forecast(visit, &ahead)))
            }
        }
    };
    Ok(Page { title, above: None, at: "wards", main, follows: UpdateTrigger::Patients })
}

const NO_WARDS_HINT: &str = "Wards appear when the first admission is received.";

fn hospitals(visit: &Visit, facilities: &[String]) -> Markup {
    let mut names: Vec<&String> = facilities.iter().collect();
    names.sort();
    let items: Vec<(&str, String, bool)> = names
        .into_iter()
        .map(|name| (name.as_str(), visit.with("facility", name), Some(name) == facilities.first()))
        .collect();
    html! { div.line { (tabs(&items)) } }
}

fn ward_tiles(visit: &Visit, wards: &BTreeMap<String, WardSummary>, chosen: &str) -> Markup {
    let facility = visit.parameter("facility").unwrap_or_default();
    let address = |name: &str| {
        format!("/console/wards?facility={}&ward={}", url_encode(facility), url_encode(name))
    };
    html! {
        nav.wards aria-label="Wards" {
            @for (name, ward) in wards {
                a href=(address(name)) aria-current=[(name == chosen).then_some("true")] {
                    span.line { b { (name) } span.soft { (ward.patients) " / " (ward.beds) } }
                    (bar(ward.taken, ward.beds,
                        &format!("{} of {} beds occupied", ward.taken, ward.beds)))
                    span."line small" {
                        @if ward.high > 0 {
                            span.crit { b { (ward.high) } " high" span.vh { " risk" } }
                        } @else {
                            span.dim { "No high risk" }
                        }
                        span.dim { (ward.ready) " ready" }
                    }
                }
            }
        }
    }
}

struct PatientList<'a> {
    visit: &'a Visit,
    facility: &'a str,
    board: &'a BedBoard,
    ward: &'a Ward,
    people: &'a People,
    order: &'a str,
}

impl PatientList<'_> {
    fn choices(&self) -> Markup {
        let (visit, order, ward) = (self.visit, self.order, self.ward);
        let late = format!("Overdue observations {}", ward.late);
        let base = format!(
            "/console/wards?facility={}&ward={}",
            url_encode(self.facility),
            url_encode(&ward.ward)
        );
        let wall = base.replacen("/wards?", "/wall?", 1);
        debug_assert!(visit.path == "wards", "only this page has the list");
        tabs(&[
            ("Risk", base.clone(), !matches!(order, "bed" | "late")),
            ("Bed", format!("{base}&order=bed"), order == "bed"),
            (&late, format!("{base}&order=late"), order == "late"),
            ("Wall display", wall, false),
        ])
    }

    fn patients(&self) -> Markup {
        let (name, shown) = (&self.ward.ward, &self.ward.patients);
        let title = match self.order {
            "bed" => format!("{name}, by bed"),
            "late" => format!("{name}, overdue observations"),
            _ => format!("{name}, highest risk first"),
        };
        if shown.is_empty() {
            let empty = empty_state("ok", "No patients", "This list is up to date.");
            return panel(&title, self.choices(), empty);
        }
        let doubled = self.patients_in_conflict();
        let table = html! {
            table {
                thead {
                    tr {
                        th scope="col" { "Bed" }
                        th scope="col" { "Patient" }
                        th scope="col" { "NEWS2" }
                        th.wide scope="col" { "24 hours" }
                        th scope="col" { "Scoring parameters" }
                        th.num scope="col" { "Observed" }
                    }
                }
                tbody data-rows { @for one in shown { (self.row(one, &doubled)) } }
            }
        };
        panel(
            &title,
            self.choices(),
            html! { (scroll(&format!("Patients of {name}"), table)) (self.footer()) },
        )
    }

    fn footer(&self) -> Markup {
        let total = if self.order == "late" { self.ward.late } else { self.ward.total };
        let is_later = self.visit.parameter("after").is_some();
        html! {
            @if is_later || self.ward.next.is_some() {
                footer {
                    (self.ward.patients.len()) " of " (total) ". "
                    @if is_later { a href=(self.visit.with("after", "")) { "First page" } " " }
                    @if let Some(next) = &self.ward.next {
                        a href=(self.visit.with("after", next)) { "Next page" }
                    }
                }
            }
        }
    }

    /// Returns the patients who are recorded in the same bed as another patient.
    fn patients_in_conflict(&self) -> BTreeSet<&str> {
        let conflicts = self.board.conflicts.iter().filter(|bed| bed.ward == self.ward.ward);
        conflicts.flat_map(|bed| &bed.patients).filter_map(|one| one.patient.as_deref()).collect()
    }

    fn row(&self, one: &WardPatient, doubled: &BTreeSet<&str>) -> Markup {
        let now = &self.visit.now;
        let (band, points) = (ward::band(one), ward::points(one));
        let bed = bed_name(&one.room, &one.bed);
        html! {
            tr data-row=(one.patient) class=(if band == "normal" { "low" } else { band }) {
                td.nowrap { b { (bed) } }
                td.person { (self.people.chart_link(now, &one.patient)) }
                td.nowrap {
                    (score_badge(points.as_deref().unwrap_or("–"), band))
                    @if let Some(news2) = &one.news2 { " " (self.trend(news2)) }
                }
                td.wide { @if let Some(news2) = &one.news2 { (self.day(news2)) } }
                td."soft why" {
                    (self.reasons(one))
                    @if let Some(at) = one.unanswered_since.as_ref().filter(|_| {
                        one.unanswered_alerts > 0
                    }) {
                        br;
                        a.who href={ "/console/alerts?patient=" (url_encode(&one.patient)) } {
                            span class=(if band == "high" { "tag full" } else { "tag warn" }) {
                                (sign("alerts")) "Unacknowledged, " (now.age(at))
                            }
                        }
                    } @else if one.open_alerts > 0 {
                        br; (tag("", "alerts", "Acknowledged"))
                    }
                    @if doubled.contains(one.patient.as_str()) {
                        br; (tag("crit", "warn", &format!("Two patients in bed {bed}")))
                    }
                }
                td.num { (self.last_observed_cell(one)) }
            }
        }
    }

    /// Renders whether the score rose or fell, and its previous value.
    fn trend(&self, news2: &WardScore) -> Markup {
        let points = news2.minimum.as_u64().unwrap_or_default();
        let same = || {
            let since = news2.same_since.as_ref().and_then(instant)?;
            Some(match (self.visit.now.at - since).num_hours() {
                ..1 => return None,
                23.. => "for a day".to_owned(),
                hours => format!("for {hours}\u{a0}h"),
            })
        };
        // A rise within the low band needs no action, so it is not highlighted.
        let rise =
            if matches!(&*news2.band, "high" | "medium" | "low-medium") { "crit" } else { "dim" };
        html! {
            @match news2.before {
                Some(before) if before < points => {
                    span class={ "nowrap " (rise) } { (small_icon("up")) " was " (before) }
                },
                Some(before) => span."nowrap dim" { (small_icon("down")) " was " (before) },
                None => @if let Some(same) = same() {
                    span."nowrap dim" { (small_icon("flat")) " " (same) }
                },
            }
        }
    }

    fn day(&self, news2: &WardScore) -> Markup {
        let now = self.visit.now.at;
        let hours = news2.hours.iter().filter_map(|hour| {
            let back = (now - instant(&hour.at)?).num_minutes();
            Some((back, u32::try_from(hour.minimum).ok()?))
        });
        spark(&hours.collect::<Vec<_>>())
    }

    fn reasons(&self, one: &WardPatient) -> Markup {
        let now = &self.visit.now;
        let arrived = |at: &Time| html! { "Arrived " (now.age(at)) " ago" };
        html! {
            @match &one.news2 {
                _ if one.child => "No score under 16 years",
                None => @match &one.admitted_at {
                    Some(at) => (arrived(at)),
                    None => "No observations",
                },
                Some(news2) if !news2.scoring.is_empty() => (ward::scoring(&news2.scoring)),
                Some(news2) if news2.minimum.as_u64() == Some(0) => "None",
                Some(_) => {},
            }
        }
    }

    fn last_observed_cell(&self, one: &WardPatient) -> Markup {
        let now = &self.visit.now;
        html! {
            @match &one.observed_at {
                None if one.late => b."warn nowrap" { (small_icon("clock")) " None" },
                None => "None",
                Some(at) if one.late => {
                    b."warn nowrap" {
                        (small_icon("clock")) span.vh { " Overdue," } " " (now.age(at))
                    }
                },
                Some(at) => (now.age(at)),
            }
        }
    }
}
