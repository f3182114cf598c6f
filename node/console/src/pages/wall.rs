//! The wall display of a ward. It is readable from four metres and shows no names.

use maud::{Markup, html};
use schema_api::facility::{Bed, BedBoard};
use schema_api::ward::{Ward, WardPatient};

use super::ward::{self, bed_name, occupants};
use crate::api::ApiFailure;
use crate::frame::{Page, UpdateTrigger, WALL};
use crate::parts::{band, part, small_icon};
use crate::visit::Visit;
use crate::words;

pub(crate) async fn page(visit: &Visit) -> Result<Page, ApiFailure> {
    let facilities = ward::list_facilities(&visit.api, visit.parameter("facility")).await?;
    let facility = facilities.first().ok_or_else(|| ApiFailure::new(404, "No facilities yet"))?;
    let (wards, board) = ward::wards(&visit.api, facility).await?;
    let name = visit.parameter("ward").or_else(|| wards.keys().next().map(String::as_str));
    let name = name.ok_or_else(|| ApiFailure::new(404, "No wards yet"))?;
    let summary = wards.get(name).cloned().unwrap_or_default();
    let ward = ward::patients(&visit.api, facility, name, "order=risk").await?;
    let beds: Vec<&Bed> = board.beds.iter().filter(|bed| bed.ward == name).collect();
    let reserved = beds.iter().filter(|bed| bed.reserved_for.is_some()).count();
    let time = visit.now.at.with_timezone(&visit.now.zone);
    let main = part(
        "wall",
        html! {
            header {
                h1 { (name) }
                p { b.crit { (ward.high) } " high risk" }
                p { b { (ward.late) } " overdue observations" }
                p { b.calm { (summary.ready) } " beds ready" }
                @if reserved > 0 { p { b { (reserved) } " expected" } }
                time data-clock { (time.format("%H:%M")) }
            }
            ol { @for bed in beds { (bed_tile(visit, &board, bed, &ward)) } }
            footer {
                span.live { i {} span { "Live" } }
                span { "Large number: NEWS2. Heavy frame: unacknowledged alert. No names are \
                    shown." }
                span.grow {}
                span { (facility) ", " (time.format("%d-%b-%Y")) }
            }
        },
    );
    let (title, follows) = (name.to_owned(), UpdateTrigger::Patients);
    Ok(Page { title, above: Some(("Wards", "/console/wards")), at: WALL, main, follows })
}

/// Renders a bed. If two patients are recorded in it, the one with the higher score is shown.
fn bed_tile(visit: &Visit, board: &BedBoard, bed: &Bed, ward: &Ward) -> Markup {
    let name = bed_name(&bed.room, &bed.bed);
    let here = occupants(board, bed);
    let patients = ward.patients.iter().filter(|one| here.contains(&one.patient.as_str()));
    let worst =
        patients.max_by_key(|one| one.news2.as_ref().and_then(|news2| news2.minimum.as_u64()));
    let Some(one) = worst else {
        let (class, words) = match bed.state.as_str() {
            "ready" => ("free", "Ready".to_owned()),
            "blocked" | "closed" => ("shut", words::capitalised(&bed.state)),
            "conflict" => ("wait", "Bed conflict".to_owned()),
            "occupied" => ("", "Occupied".to_owned()),
            "reserved" => ("wait", "Reserved".to_owned()),
            state => ("wait", words::capitalised(state)),
        };
        return html! { li class=(class) { b { (name) } span {} small { (words) } } };
    };
    let is_called = one.unanswered_alerts > 0 && ward::band(one) == "high";
    let class = format!("{}{}", band(ward::band(one)).0, if is_called { " call" } else { "" });
    html! {
        li class=(class) {
            b { (name) }
            span { (ward::points(one).unwrap_or_else(|| "–".to_owned())) (arrow(one)) }
            small {
                @if bed.state == "conflict" {
                    (small_icon("warn")) " Bed conflict"
                } @else if let (true, Some(at)) = (is_called, &one.unanswered_since) {
                    (small_icon("alerts")) " " (visit.now.age(at))
                } @else if one.late {
                    (small_icon("clock")) @if one.news2.is_some() { " Overdue" } @else {
                        " Vitals due"
                    }
                } @else if one.open_alerts > 0 && one.unanswered_alerts == 0 {
                    (small_icon("ok")) " Acknowledged"
                }
            }
        }
    }
}

/// Renders a trend arrow for scores in the medium and high bands.
fn arrow(one: &WardPatient) -> Markup {
    let news2 = one.news2.as_ref().filter(|news2| matches!(&*news2.band, "high" | "medium"));
    let now = news2.and_then(|news2| news2.minimum.as_u64());
    let before = news2.and_then(|news2| news2.before);
    html! {
        @match now.zip(before) {
            Some((now, before)) if now > before => {
                (small_icon("up")) span.vh { " was " (before) }
            },
            Some((_, before)) => { (small_icon("down")) span.vh { " was " (before) } },
            None => {},
        }
    }
}
