//! `medulla facility`: hospitals, their current and past census, and the bed board.

use serde_json::Value;

use super::typed::{api, format_optional_time, points, quantity, read};
use crate::client::http::{percent_encode, with_query};
use crate::client::remote::Remote;
use crate::failure::Failure;
use crate::local_time;
use crate::screen::{Colour, Screen, Table};

/// Hospitals: census and beds
#[derive(Debug, Clone, clap::Subcommand)]
#[command(after_help = "Example:\n  medulla facility census NORTHGATE")]
pub enum FacilityCommand {
    /// List all facilities that appear in messages
    #[command(after_help = "Example:\n  medulla facility list")]
    List {
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Count the inpatients in beds, per ward
    #[command(after_help = "Example:\n  \
        medulla facility census NORTHGATE --at 2026-01-31T08:00:00Z")]
    Census {
        /// The facility
        id: String,
        /// The time of the census, for example '08:00' or yesterday; defaults to the latest known
        /// state
        #[arg(long, value_name = "T", value_parser = local_time::argument)]
        at: Option<String>,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// List a ward's patients in order of priority, with their NEWS2 over the last day
    #[command(after_help = "Example:\n  medulla facility ward NORTHGATE MED1 --late")]
    Ward {
        /// The facility
        id: String,
        /// The ward
        ward: String,
        /// Sort by risk, highest first, or by bed
        #[arg(long, value_name = "ORDER", default_value = "risk", value_parser = ["risk", "bed"])]
        order: String,
        /// Only patients whose observations are due
        #[arg(long)]
        late: bool,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Show bed occupancy over the last day, and a forecast for the next hours based on previous
    /// weeks
    #[command(after_help = "Example:\n  medulla facility forecast NORTHGATE --ward MED1")]
    Forecast {
        /// The facility
        id: String,
        /// Only this ward
        #[arg(long)]
        ward: Option<String>,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// List every bed and its occupant
    #[command(after_help = "Example:\n  medulla facility beds NORTHGATE")]
    Beds {
        /// The facility
        id: String,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
}

const PURPOSE: &str = "HOPERAT";

/// Runs the command.
///
/// # Errors
///
/// Fails if the node is unreachable, rejects a request or returns an unexpected response.
pub async fn run(command: FacilityCommand, screen: Screen) -> Result<(), Failure> {
    let answer: Value = match command {
        FacilityCommand::List { remote } => {
            let answer = remote.api(PURPOSE)?.get("/api/v1/facilities").await?;
            let known: api::facility::FacilityList = read(&answer)?;
            known.facilities.iter().for_each(|facility| screen.say(facility));
            answer
        }
        FacilityCommand::Census { id, at, remote } => {
            let path = format!("/api/v1/facilities/{}/census", percent_encode(&id));
            let answer = remote.api(PURPOSE)?.get(with_query(&path, &[("at", at)])).await?;
            census(&screen, &read(&answer)?);
            answer
        }
        FacilityCommand::Ward { id, ward, order, late, remote } => {
            let path = format!(
                "/api/v1/facilities/{}/wards/{}",
                percent_encode(&id),
                percent_encode(&ward)
            );
            let late = late.then(|| "true".to_owned());
            let path = with_query(&path, &[("order", Some(order)), ("late", late)]);
            let answer = remote.api("TREAT")?.get(path).await?;
            patients(&screen, &read(&answer)?);
            answer
        }
        FacilityCommand::Forecast { id, ward, remote } => {
            let path = format!("/api/v1/facilities/{}/forecast", percent_encode(&id));
            let answer = remote.api(PURPOSE)?.get(with_query(&path, &[("ward", ward)])).await?;
            forecast(&screen, &read(&answer)?);
            answer
        }
        FacilityCommand::Beds { id, remote } => {
            let path = format!("/api/v1/facilities/{}/beds", percent_encode(&id));
            let answer = remote.api(PURPOSE)?.get(path).await?;
            beds(&screen, &read(&answer)?);
            answer
        }
    };
    screen.result(&answer);
    Ok(())
}

fn census(screen: &Screen, census: &api::facility::Census) {
    let mut table = Table::new(&["ward", "patients"]);
    for (ward, count) in &census.wards {
        table.row([ward.clone(), count.to_string()]);
    }
    table.print(screen);
}

fn patients(screen: &Screen, ward: &api::ward::Ward) {
    let mut table =
        Table::new(&["bed", "patient", "news2", "", "band", "scoring values", "observed"]);
    for one in &ward.patients {
        let news2 = one.news2.as_ref();
        let before = news2.and_then(|news2| news2.before);
        let scoring = news2.map(|news2| news2.scoring.as_slice()).unwrap_or_default();
        let scoring: Vec<String> = scoring
            .iter()
            .map(|part| format!("{} {}", part.measure, quantity(&part.value, &part.unit)))
            .collect();
        let observed = format_optional_time(one.observed_at.as_ref());
        table.row([
            format!("{} {}", one.room, one.bed).trim().to_owned(),
            one.patient.clone(),
            news2.map(|news2| points(&news2.minimum, &news2.maximum)).unwrap_or_default(),
            before.map(|before| format!("was {before}")).unwrap_or_default(),
            news2.map(|news2| screen.paint_band(&news2.band)).unwrap_or_default(),
            scoring.join(", "),
            if one.late {
                screen.paint(Colour::Yellow, &format!("late {observed}"))
            } else {
                observed
            },
        ]);
    }
    table.print(screen);
    let api::ward::Ward { total, high, late, .. } = ward;
    screen.say(format!("{total} patients, {high} at high risk, observations of {late} are due"));
}

fn forecast(screen: &Screen, forecast: &api::facility::Forecast) {
    let mut table = Table::new(&["at", "patients", "from", "to"]);
    for one in &forecast.taken {
        table.row([
            format_optional_time(Some(&one.at)),
            one.patients.to_string(),
            String::new(),
            String::new(),
        ]);
    }
    for one in &forecast.expected {
        let likely = format!("{} expected", one.likely);
        table.row([
            format_optional_time(Some(&one.at)),
            likely,
            one.least.to_string(),
            one.most.to_string(),
        ]);
    }
    table.print(screen);
    let api::facility::Forecast { weeks, weeks_needed, beds, .. } = forecast;
    screen.say(if forecast.expected.is_empty() {
        format!("{beds} beds; not enough history yet: {weeks} of {weeks_needed} weeks")
    } else {
        format!("{beds} beds; forecast based on the same hours of {weeks} weeks")
    });
}

fn beds(screen: &Screen, board: &api::facility::BedBoard) {
    let mut table = Table::new(&["ward", "room", "bed", "state", "patient", "since"]);
    for one in &board.beds {
        let api::facility::Bed { ward, room, bed, state, patient, since, .. } = one.clone();
        let since = format_optional_time(since.flatten().as_ref());
        table.row([ward, room, bed, state, patient.unwrap_or_default(), since]);
    }
    table.print(screen);
    for api::facility::BedConflict { ward, room, bed, .. } in &board.conflicts {
        screen.say(format!("conflict: more than one patient in {ward} / {room} / {bed}"));
    }
}
