//! Parsing and display of the wards' call lists (alert escalation steps) and alert statistics.

use schema_api::calling::{AlertLoad, CallLists, CallStep};

use super::formatting::time;
use crate::client::http::percent_encode;
use crate::failure::Failure;
use crate::screen::{Screen, Table};

/// Returns the API path of a hospital's call lists.
pub(super) fn path(facility: &str) -> String {
    format!("/api/v1/facilities/{}/call-lists", percent_encode(facility))
}

/// Parses a step such as `5=Doctor on call` or `5=pager:Doctor on call`.
pub(super) fn step(text: &str) -> Result<CallStep, Failure> {
    let wrong = || Failure::usage(format!("{text}: write MINUTES=WHOM, as in '5=Doctor on call'"));
    let (minutes, whom) = text.split_once('=').ok_or_else(wrong)?;
    let after_minutes = minutes.trim().parse().map_err(|_| wrong())?;
    let (way, whom) = match whom.strip_prefix("pager:") {
        Some(whom) => ("pager", whom),
        None => ("screen", whom),
    };
    Ok(CallStep { after_minutes, whom: whom.trim().to_owned(), way: way.to_owned() })
}

pub(super) fn lists(screen: &Screen, known: &CallLists) {
    if known.lists.is_empty() {
        screen.say("no ward has a call list: alerts are on screens only");
        return;
    }
    let mut table = Table::new(&["ward", "after", "whom", "way", "changed", "by"]);
    for list in &known.lists {
        let ward = list.ward.as_deref().unwrap_or("all others");
        for step in &list.steps {
            table.row([
                ward.to_owned(),
                format!("{} min", step.after_minutes),
                step.whom.clone(),
                step.way.clone(),
                time(list.changed_at.as_str()),
                list.changed_by.clone(),
            ]);
        }
    }
    table.print(screen);
}

pub(super) fn load(screen: &Screen, load: &AlertLoad) {
    let columns = ["facility", "ward", "alerts", "per bed and day", "answered in 5 min"];
    let mut table = Table::new(&columns);
    for ward in &load.wards {
        table.row([
            ward.facility.clone(),
            ward.ward.clone(),
            ward.alerts.to_string(),
            ward.per_bed_day.as_ref().map(ToString::to_string).unwrap_or_default(),
            ward.answered_percent.map(|part| format!("{part} %")).unwrap_or_default(),
        ]);
    }
    table.print(screen);
    screen.say(format!("since {}", time(load.from.as_str())));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn step_is_parsed_into_delay_recipient_and_channel() {
        let read = |text: &str| {
            let CallStep { after_minutes, whom, way } = step(text).unwrap();
            (after_minutes, whom, way)
        };
        assert_eq!(read("0=Sister"), (0, "Sister".to_owned(), "screen".to_owned()));
        assert_eq!(read("10=pager:Team"), (10, "Team".to_owned(), "pager".to_owned()));
        assert!(step("Sister").is_err() && step("x=Sister").is_err());
    }
}
