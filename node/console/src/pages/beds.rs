//! A ward's bed board, the form for setting the status of an empty bed, and the occupancy forecast.

use maud::{Markup, html};
use schema_api::facility::{Bed, BedBoard, Forecast};
use schema_api::ward::Ward;

use super::people::{People, chart_url};
use super::ward::{self, bed_name, occupants};
use crate::api::ApiFailure;
use crate::parts::{empty_state, error_state, panel};
use crate::visit::Visit;
use crate::words::{self, instant};

/// The height of the chart and of its plot area, in pixels.
const HEIGHT: (u32, f64) = (130, 110.0);
/// The maximum number of beds on a board. No real ward has more.
const BEDS_MAX: usize = 120;
/// The maximum number of bed conflicts listed below the board.
const CONFLICTS_MAX: usize = 4;

/// The beds of a ward and their occupants.
pub(super) struct BedBoardView<'a> {
    pub(super) visit: &'a Visit,
    pub(super) facility: &'a str,
    pub(super) board: &'a BedBoard,
    pub(super) ward: &'a Ward,
    pub(super) people: &'a People,
}

impl BedBoardView<'_> {
    pub(super) fn render_board(&self) -> Markup {
        let beds = self.board.beds.iter().filter(|bed| bed.ward == self.ward.ward);
        let beds: Vec<&Bed> = beds.collect();
        let ready = beds.iter().filter(|bed| bed.state == "ready").count();
        let expected = beds.iter().filter(|bed| bed.reserved_for.is_some()).count();
        let more = html! { span.dim { (ready) " ready, " (expected) " expected" } };
        let chosen = self.visit.parameter("bed");
        let chosen = beds.iter().find(|bed| Some(bed_name(&bed.room, &bed.bed).as_str()) == chosen);
        panel(
            "Beds",
            more,
            html! {
                @if beds.is_empty() {
                    (empty_state("wards", "No beds \
                        yet", "Beds appear here when they are first referenced."))
                }
                div.pad { ol.beds { @for bed in beds.iter().take(BEDS_MAX) { (self.bed(bed)) } } }
                @if beds.len() > BEDS_MAX {
                    footer { "Showing the first " (BEDS_MAX) " of " (beds.len()) " beds." }
                }
                @if let Some(bed) = chosen { (self.selected_bed(bed)) }
                (self.footer(&beds))
            },
        )
    }

    fn footer(&self, beds: &[&Bed]) -> Markup {
        let clashes: Vec<&&Bed> = beds.iter().filter(|bed| bed.state == "conflict").collect();
        let without = self.board.without_bed.get(&self.ward.ward).map_or(0, Vec::len);
        html! {
            @if !clashes.is_empty() || without > 0 {
                footer {
                    @for bed in clashes.iter().take(CONFLICTS_MAX) {
                        @let name = bed_name(&bed.room, &bed.bed);
                        "Bed " (name) " has more than one patient recorded: "
                        a href=(self.visit.with("bed", &name)) { "view patients" } ". "
                    }
                    @if without > 0 {
                        (words::count(without, "patient", "patients")) " without a bed."
                    }
                }
            }
        }
    }

    fn bed(&self, bed: &Bed) -> Markup {
        let name = bed_name(&bed.room, &bed.bed);
        let occupant =
            self.ward.patients.iter().find(|one| Some(&one.patient) == bed.patient.as_ref());
        let (class, words, is_score) = match (bed.state.as_str(), occupant) {
            ("conflict", _) => ("clash", "Conflict".to_owned(), false),
            ("occupied", Some(one)) => match ward::points(one) {
                Some(points) => (crate::parts::band(ward::band(one)).0, points, true),
                None if one.child => ("", "Child".to_owned(), false),
                None => ("", "New".to_owned(), false),
            },
            ("occupied", None) => ("", "Occupied".to_owned(), false),
            ("ready", _) => ("free", "Ready".to_owned(), false),
            ("blocked" | "closed", _) => ("shut", words::capitalised(&bed.state), false),
            ("reserved", _) => ("wait", "Reserved".to_owned(), false),
            (state, _) => ("wait", words::capitalised(state), false),
        };
        let address = match &bed.patient {
            Some(patient) if bed.state == "occupied" => chart_url(patient),
            Some(_) | None => self.visit.with("bed", &name),
        };
        let is_long = name.chars().count() > 4;
        html! {
            li class=(class) {
                a.long[is_long] href=(address) {
                    (name)
                    small { @if is_score { span.vh { "NEWS2 " } } (words) }
                }
            }
        }
    }

    /// Renders the selected bed: its occupants if it has a conflict, otherwise the status form.
    fn selected_bed(&self, bed: &Bed) -> Markup {
        if bed.state != "conflict" {
            return self.status_form(bed);
        }
        html! {
            div."pad stack" {
                b { "Bed " (bed_name(&bed.room, &bed.bed)) " has these patients recorded:" }
                ul {
                    @for patient in occupants(self.board, bed) {
                        li { (self.people.chart_link(&self.visit.now, patient)) }
                    }
                }
                p.soft {
                    "Patient locations come from the hospital's source system. "
                    "Correct them there and this board will update."
                }
                div { a."btn bare" href=(self.visit.with("bed", "")) { "Close" } }
            }
        }
    }

    /// Renders the form that sets an empty bed to ready, reserved, dirty, cleaning, blocked or
    /// closed.
    fn status_form(&self, bed: &Bed) -> Markup {
        let states = ["ready", "reserved", "dirty", "cleaning", "blocked", "closed"];
        html! {
            form."pad line" method="post" action="/console/do/set-bed" {
                (self.visit.csrf_field())
                input type="hidden" name="to" value=(self.visit.with("bed", ""));
                input type="hidden" name="facility" value=(self.facility);
                input type="hidden" name="ward" value=(bed.ward);
                input type="hidden" name="room" value=(bed.room);
                input type="hidden" name="bed" value=(bed.bed);
                label {
                    "Bed " (bed_name(&bed.room, &bed.bed)) " is"
                    select name="status" {
                        @for state in states {
                            option value=(state) selected[state == bed.state] {
                                (words::capitalised(state))
                            }
                        }
                    }
                }
                button."btn main" { "Save" }
                a."btn bare" href=(self.visit.with("bed", "")) { "Cancel" }
            }
        }
    }
}

/// Renders the occupancy of the last 24 hours and the forecast.
pub(super) fn forecast(visit: &Visit, forecast: &Result<Forecast, ApiFailure>) -> Markup {
    let title = "Occupancy and forecast";
    match forecast {
        Ok(forecast) => panel(title, html! {}, forecast_chart(visit, forecast)),
        Err(error) => panel(title, html! {}, error_state("Occupancy", error)),
    }
}

/// The axes of a stretchable chart. The x axis runs from 0 (24 hours ago) to 1000 (the last
/// forecast hour).
struct ForecastAxis {
    past: usize,
    hours: usize,
    top: f64,
    bottom: f64,
}

impl ForecastAxis {
    fn of(forecast: &Forecast) -> Self {
        let past = forecast.taken.len().saturating_sub(1);
        let taken = forecast.taken.iter().map(|one| one.patients);
        let least = taken.clone().chain(forecast.expected.iter().map(|one| one.least)).min();
        let most = taken.chain(forecast.expected.iter().map(|one| one.most)).max();
        let (least, most) = (f64::from(least.unwrap_or(0)), f64::from(most.unwrap_or(0)));
        let beds = u32::try_from(forecast.beds).map_or(0.0, f64::from);
        let top = most.max(beds);
        let hours = past + forecast.expected.len();
        // Span at least six beds, so that one more patient does not look like a large change.
        Self { past, hours: hours.max(1), top, bottom: least.min(top - 6.0).max(0.0) }
    }

    fn x(&self, hour: usize) -> f64 {
        let place = |hour: usize| u32::try_from(hour).map_or(0.0, f64::from);
        place(hour) * 1_000.0 / place(self.hours)
    }

    /// Returns the y coordinate, leaving space for a line of text above the highest value.
    fn y(&self, patients: f64) -> f64 {
        let part = (patients - self.bottom) / (self.top - self.bottom).max(1.0);
        HEIGHT.1 - 6.0 - part * (HEIGHT.1 - 24.0)
    }

    fn line(&self, points: impl Iterator<Item = (usize, u32)>) -> String {
        let point = |(hour, patients): (usize, u32)| {
            format!("{:.0},{:.1}", self.x(hour), self.y(f64::from(patients)))
        };
        points.map(point).collect::<Vec<_>>().join(" ")
    }
}

fn forecast_chart(visit: &Visit, forecast: &Forecast) -> Markup {
    let plan = ForecastAxis::of(forecast);
    let now = forecast.taken.last().map_or(0, |one| one.patients);
    let begin = (plan.past, now);
    let ahead = || (plan.past + 1..).zip(&forecast.expected);
    let likely =
        plan.line([begin].into_iter().chain(ahead().map(|(hour, one)| (hour, one.likely))));
    let upper = ahead().map(|(hour, one)| (hour, one.most));
    let lower: Vec<(usize, u32)> = ahead().map(|(hour, one)| (hour, one.least)).collect();
    let band = plan.line([begin].into_iter().chain(upper).chain(lower.into_iter().rev()));
    let taken =
        plan.line(forecast.taken.iter().enumerate().map(|(hour, one)| (hour, one.patients)));
    let at = format!("{:.1}%", plan.x(plan.past) / 10.0);
    let beds = plan.y(u32::try_from(forecast.beds).map_or(0.0, f64::from));
    let last = forecast.expected.last();
    let until = last.and_then(|one| instant(&one.at)).map(|at| visit.now.clock(at));
    html! {
        div.pad {
            svg.c height=(HEIGHT.0) role="img" aria-label=(label(forecast, until.as_deref())) {
                line x1="0" x2="100%" y1=(format!("{beds:.1}")) y2=(format!("{beds:.1}"))
                    class="ev" {}
                svg viewBox=(format!("0 0 1000 {}", HEIGHT.1)) preserveAspectRatio="none"
                    width="100%" height=(HEIGHT.1) {
                    @if last.is_some() { polygon.ar points=(band) {} }
                    polyline.ln points=(taken) {}
                    @if last.is_some() { polyline."ln x" points=(likely) {} }
                }
                line x1=(at) x2=(at) y1="8" y2=(HEIGHT.1) class="gr" {}
                text x="0" y=(format!("{:.1}", beds - 5.0)) {
                    (words::count(forecast.beds, "bed", "beds"))
                }
                text x="0" y="126" { "24 h ago" }
                @match &until {
                    Some(until) => {
                        text.m x=(at) y="126" { "now" } text.e x="100%" y="126" { (until) }
                    },
                    None => text.e x="100%" y="126" { "now" },
                }
            }
        }
        footer {
            @if last.is_some() {
                "Forecast based on arrivals and departures in the same hours of the last "
                (forecast.weeks) " weeks."
            } @else {
                "Not enough history for a forecast: " (forecast.weeks) " of "
                (forecast.weeks_needed) " weeks."
            }
        }
    }
}

fn label(forecast: &Forecast, until: Option<&str>) -> String {
    let first = forecast.taken.first().map_or(0, |one| one.patients);
    let now = forecast.taken.last().map_or(0, |one| one.patients);
    let expected = forecast.expected.last().zip(until).map_or_else(String::new, |(last, until)| {
        format!(", between {} and {} expected at {until}", last.least, last.most)
    });
    format!("Occupied beds: {first} a day ago, {now} now{expected}")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn forecast_of(taken: &[u32], expected: &[(u32, u32, u32)]) -> Forecast {
        let at = "2026-12-22T12:00:00Z";
        let taken: Vec<_> =
            taken.iter().map(|patients| json!({ "at": at, "patients": patients })).collect();
        let expected: Vec<_> = expected
            .iter()
            .map(|(least, likely, most)| {
                json!({ "at": at, "least": least, "likely": likely, "most": most })
            })
            .collect();
        let forecast = json!({
            "facility": "NORTH", "ward": null, "beds": 44, "taken": taken, "expected": expected,
            "weeks": 4, "weeks_needed": 3,
        });
        serde_json::from_value(forecast).unwrap()
    }

    #[test]
    fn the_present_lies_between_history_and_forecast() {
        let forecast = forecast_of(&[38, 40, 40], &[(38, 40, 42), (36, 41, 44)]);
        let plan = ForecastAxis::of(&forecast);
        assert_eq!((plan.x(plan.past), plan.x(plan.hours)), (500.0, 1_000.0));
        assert!(
            plan.y(44.0) < plan.y(40.0) && plan.y(36.0) <= HEIGHT.1,
            "a larger value is drawn higher"
        );
        assert_eq!(
            label(&forecast, Some("20:00")),
            "Occupied beds: 38 a day ago, 40 now, between 36 and 44 expected at 20:00"
        );
        assert_eq!(ForecastAxis::of(&forecast_of(&[], &[])).hours, 1, "there is no data");
    }
}
