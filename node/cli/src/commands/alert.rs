//! `medulla alert`: listing, acknowledging, resolving and watching alerts.

use schema_api::Time;
use schema_api::alert::MuteRequest;
use schema_api::calling::CallListRequest;
use serde_json::{Value, json};

use super::typed::{api, format_optional_time, parse_for_display, read};
use super::{calls, patient_view};
use crate::client::events::Events;
use crate::client::http::{percent_encode, with_query};
use crate::client::remote::Remote;
use crate::failure::Failure;
use crate::local_time;
use crate::screen::{self, Screen};

/// List, acknowledge, resolve and watch alerts
#[derive(Debug, Clone, clap::Subcommand)]
#[command(after_help = "Example:\n  medulla alert list\n  medulla alert watch")]
pub enum AlertCommand {
    /// List the open alerts of all patients
    #[command(after_help = "Example:\n  medulla alert list --to http://127.0.0.1:8080")]
    List {
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Acknowledge an alert, which stops its escalation
    #[command(after_help = "Example:\n  medulla alert ack NORTHGATE.N000012 news2-1")]
    Ack(AlertTarget),
    /// Mute an alert's calls for up to 4 hours; the mute ends early if the alert gets worse
    #[command(after_help = "Example:\n  \
        medulla alert mute NORTHGATE.N000012 news2-1 --minutes 30 'known, treated'")]
    Mute {
        /// The alert to change.
        #[command(flatten)]
        one: AlertTarget,
        /// The reason for muting
        reason: String,
        /// Duration in minutes
        #[arg(long, value_name = "N", required_unless_present = "until")]
        minutes: Option<u64>,
        /// The time at which the mute ends
        #[arg(long, value_name = "TIME", value_parser = local_time::argument)]
        #[arg(conflicts_with = "minutes")]
        until: Option<String>,
    },
    /// Unmute an alert, so that it needs acknowledgement again
    #[command(after_help = "Example:\n  medulla alert unmute NORTHGATE.N000012 news2-1")]
    Unmute(AlertTarget),
    /// Call the team now, by running the next escalation step immediately
    #[command(after_help = "Example:\n  medulla alert call NORTHGATE.N000012 news2-1")]
    Call(AlertTarget),
    /// Resolve an alert
    #[command(after_help = "Example:\n  medulla alert resolve NORTHGATE.N000012 news2-1")]
    Resolve(AlertTarget),
    /// Show each ward's number of alerts in the last seven days, and how many were acknowledged
    /// promptly
    #[command(after_help = "Example:\n  medulla alert load")]
    Load {
        /// Only this hospital
        #[arg(long, value_name = "ID")]
        facility: Option<String>,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Show each ward's call list: the people to call about an unacknowledged alert
    #[command(after_help = "Example:\n  medulla alert call-lists NORTHGATE")]
    CallLists {
        /// The hospital
        facility: String,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Set a ward's call list; without steps, the list is removed
    #[command(
        after_help = "A step is MINUTES=WHOM, or MINUTES=pager:WHOM to use the paging system.\n\n\
            Example:\n  medulla alert set-call-list NORTHGATE --ward ICU1 0=Sister '5=Doctor on \
            call'"
    )]
    SetCallList {
        /// The hospital
        facility: String,
        /// The ward [default: all wards without their own list]
        #[arg(long, value_name = "W")]
        ward: Option<String>,
        /// The escalation steps, in order of time
        #[arg(value_name = "STEP")]
        steps: Vec<String>,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Follow alerts as they change, until interrupted
    #[command(after_help = "Example:\n  medulla alert watch --limit 10")]
    Watch {
        /// Exit after this many changes
        #[arg(long, value_name = "N")]
        limit: Option<usize>,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
}

/// Identifies one alert of one patient.
#[derive(Debug, Clone, clap::Args)]
pub struct AlertTarget {
    /// The patient's record key or any identifier
    patient: String,
    /// The alert's id, as shown by `alert list`
    alert: String,
    #[command(flatten)]
    remote: Remote,
}

/// Runs the command.
///
/// # Errors
///
/// Fails if the node is unreachable, rejects a request or returns an unexpected response.
pub async fn run(command: AlertCommand, screen: Screen) -> Result<(), Failure> {
    match command {
        AlertCommand::List { remote } => {
            let alerts = remote.api("TREAT")?.list("/api/v1/alerts", &[], "alerts").await?;
            if alerts.is_empty() {
                screen.say("no open alerts");
            } else if !screen.is_json {
                patient_view::alerts(&screen, &alerts);
            }
            screen.result(&json!({ "alerts": alerts }));
        }
        AlertCommand::Ack(one) => change(one, "acknowledge", &Value::Null, &screen).await?,
        AlertCommand::Resolve(one) => change(one, "resolve", &Value::Null, &screen).await?,
        AlertCommand::Mute { one, reason, minutes, until } => {
            let body = MuteRequest { until: until.map(Time), minutes, reason };
            change(one, "mute", &json!(body), &screen).await?;
        }
        AlertCommand::Unmute(one) => change(one, "unmute", &Value::Null, &screen).await?,
        AlertCommand::Call(one) => change(one, "call", &Value::Null, &screen).await?,
        AlertCommand::Load { facility, remote } => {
            let path = with_query("/api/v1/alerts/load", &[("facility", facility)]);
            let answer = remote.api("TREAT")?.get(path).await?;
            calls::load(&screen, &read(&answer)?);
            screen.result(&answer);
        }
        AlertCommand::CallLists { facility, remote } => {
            let answer = remote.api("TREAT")?.get(calls::path(&facility)).await?;
            calls::lists(&screen, &read(&answer)?);
            screen.result(&answer);
        }
        AlertCommand::SetCallList { facility, ward, steps, remote } => {
            let steps = steps.iter().map(|step| calls::step(step)).collect::<Result<_, _>>()?;
            let body = json!(CallListRequest { ward, steps });
            let answer = remote.api("TREAT")?.post(calls::path(&facility), &body).await?;
            calls::lists(&screen, &read(&answer)?);
            screen.result(&answer);
        }
        AlertCommand::Watch { limit, remote } => watch(remote, limit, &screen).await?,
    }
    Ok(())
}

async fn change(
    one: AlertTarget,
    what: &str,
    body: &Value,
    screen: &Screen,
) -> Result<(), Failure> {
    let (patient, alert) = (percent_encode(&one.patient), percent_encode(&one.alert));
    let path = format!("/api/v1/alerts/{patient}/{alert}/{what}");
    let answer = one.remote.api("TREAT")?.post(path, body).await?;
    let changed = answer.get("alert").cloned().unwrap_or_default();
    screen.say(line(screen, &changed));
    screen.result(&json!({ "alerts": [changed] }));
    Ok(())
}

async fn watch(remote: Remote, limit: Option<usize>, screen: &Screen) -> Result<(), Failure> {
    let api = remote.api("TREAT")?;
    let mut events = Events::open(&api, "/api/v1/alerts/watch").await?;
    let mut alerts = Vec::new();
    let interrupted = tokio::signal::ctrl_c();
    tokio::pin!(interrupted);
    while limit.is_none_or(|limit| alerts.len() < limit) {
        let event = tokio::select! {
            event = events.next() => event,
            _ = &mut interrupted => break,
        };
        let Some(event) = event else {
            return Err(Failure::failed("the node closed the connection"));
        };
        if event.get("error").is_some() {
            let api::alert::WatchFailed { error } = read(&event)?;
            return Err(Failure::Failed { code: Some(error.code), message: error.message });
        }
        if event.get("lagged").is_some() {
            screen.note("some changes were missed; listing all open alerts again");
            continue;
        }
        screen.say(line(screen, &event));
        if screen::is_stdout_closed() {
            break;
        }
        // Collect the events for the final result only if there is a limit. Without one, the list
        // would use unbounded memory.
        if limit.is_some() {
            alerts.push(event);
        }
    }
    screen.result(&json!({ "alerts": alerts }));
    Ok(())
}

fn line(screen: &Screen, alert: &Value) -> String {
    if alert.is_null() {
        return "this was done before".to_owned();
    }
    let Some(alert) = parse_for_display::<api::alert::Alert>(screen, alert) else {
        return String::new();
    };
    format!(
        "{}  {}  {}  {}  {} ({})",
        format_optional_time(Some(&alert.observed_at)),
        alert.patient,
        alert.id,
        screen.paint_band(&alert.severity),
        patient_view::format_alert_status(&alert),
        alert.trigger,
    )
}
