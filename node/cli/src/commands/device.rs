//! `medulla device`: the state of a device and its association with a patient.

use serde_json::{Value, json};

use super::typed::{api, format_optional_time, read};
use crate::client::http::percent_encode;
use crate::client::remote::Remote;
use crate::failure::Failure;
use crate::local_time;
use crate::screen::Screen;

/// Devices: state and association
#[derive(Debug, Clone, clap::Subcommand)]
#[command(after_help = "Example:\n  medulla device show NG-OX-N000012")]
pub enum DeviceCommand {
    /// Show a device's patient, data gaps, clock offset, battery level and inactivity
    #[command(after_help = "Example:\n  medulla device show NG-OX-N000012")]
    Show {
        /// The device id
        id: String,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Associate a device with a patient, from now or from the time given by --at
    #[command(after_help = "Example:\n  medulla device associate NG-OX-N000012 N000012")]
    Associate {
        /// The device id
        id: String,
        /// The patient's record key or any identifier
        patient: String,
        /// Start of the association, for example '08:15' or '10 min ago'
        #[arg(long, value_name = "T", value_parser = local_time::argument)]
        at: Option<String>,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
}

const PURPOSE: &str = "TREAT";

/// Runs the command.
///
/// # Errors
///
/// Fails if the node is unreachable, rejects a request or returns an unexpected response.
pub async fn run(command: DeviceCommand, screen: Screen) -> Result<(), Failure> {
    let answer = match command {
        DeviceCommand::Show { id, remote } => {
            let path = format!("/api/v1/devices/{}", percent_encode(&id));
            let answer = remote.api(PURPOSE)?.get(path).await?;
            print(&screen, &read(&answer)?);
            answer
        }
        DeviceCommand::Associate { id, patient, at: since, remote } => {
            let path = format!("/api/v1/devices/{}/associate", percent_encode(&id));
            let mut body = json!({ "patient": patient });
            if let (Some(map), Some(since)) = (body.as_object_mut(), since) {
                map.insert("at".to_owned(), Value::from(since));
            }
            let answer = remote.api(PURPOSE)?.post(path, &body).await?;
            let joined: api::device::Associated = read(&answer)?;
            let description = format_association(joined.association.flatten().as_ref());
            screen.say(format!("{} measures {description}", joined.device));
            answer
        }
    };
    screen.result(&answer);
    Ok(())
}

fn format_association(association: Option<&api::device::Association>) -> String {
    let since = |one: &api::device::Association| {
        format!("{} since {}", one.patient, format_optional_time(Some(&one.since)))
    };
    association.map_or_else(|| "nobody".to_owned(), since)
}

fn print(screen: &Screen, device: &api::device::Device) {
    let gaps: Vec<String> =
        device.gaps.iter().map(|(first, last)| format!("[{first},{last}]")).collect();
    let battery = device.battery_percent.map(|percent| percent.to_string());
    let rows = [
        ("device", device.device.clone()),
        ("measures", format_association(device.association.as_ref())),
        ("samples", device.samples.to_string()),
        ("last arrival", format_optional_time(device.last_received_at.as_ref())),
        ("missed batches", device.missed.to_string()),
        ("open gaps", gaps.join(" ")),
        ("clock offset", format!("{} us", device.clock_offset_micros)),
        ("expected every", format!("{} s", device.interval_seconds)),
        ("silent since", format_optional_time(device.silent_since.as_ref())),
        ("battery", battery.unwrap_or_default()),
    ];
    for (name, value) in rows.iter().filter(|(_, value)| !value.is_empty()) {
        screen.say(format!("{name:<15} {value}"));
    }
}
