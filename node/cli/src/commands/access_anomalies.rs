//! `medulla audit unusual` and `medulla audit emergencies`: access anomalies and break-glass
//! accesses that need review by another person.

use schema_api::review::EmergencyList;
use schema_api::unusual::UnusualList;

use super::typed::{format_optional_time, read};
use crate::client::http::with_query;
use crate::client::remote::Remote;
use crate::failure::Failure;
use crate::local_time;
use crate::screen::{Screen, Table};

const PURPOSE: &str = "HOPERAT";

/// Commands that list accesses awaiting review.
#[derive(Debug, Clone, clap::Subcommand)]
pub enum UnusualCommand {
    /// List a day's accesses that are unusual compared with each user's own last 90 days
    #[command(
        after_help = "Example:\n  medulla audit unusual\n  medulla audit unusual --at yesterday \
            --json\n\nUsers without a history are compared with thresholds that would be high for \
            anyone."
    )]
    Unusual {
        /// Any time on the day to check [default: now]
        #[arg(long, value_name = "T", value_parser = local_time::argument)]
        at: Option<String>,
        #[command(flatten)]
        remote: Remote,
    },
    /// List all unreviewed break-glass accesses, of any age; use `reviewed` to record a review
    #[command(after_help = "Example:\n  medulla audit emergencies")]
    Emergencies {
        #[command(flatten)]
        remote: Remote,
    },
}

/// Runs the command.
pub(super) async fn run(command: UnusualCommand, screen: Screen) -> Result<(), Failure> {
    match command {
        UnusualCommand::Unusual { at, remote } => {
            let path = with_query("/api/v1/audit/unusual", &[("at", at)]);
            let answer = remote.api(PURPOSE)?.get(path).await?;
            let found: UnusualList = read(&answer)?;
            let mut table = Table::new(&["principal", "what", "usually", "since"]);
            for one in found.findings {
                let usual = one.usual.map_or_else(|| "new user".to_owned(), |n| n.to_string());
                table.row([
                    one.principal,
                    one.words,
                    usual,
                    format_optional_time(Some(&one.since)),
                ]);
            }
            table.print(&screen);
            screen.say(format!("{} people and systems accessed data", found.people));
            warn_if_incomplete(&screen, found.complete);
            screen.result(&answer);
        }
        UnusualCommand::Emergencies { remote } => {
            let answer = remote.api(PURPOSE)?.get("/api/v1/audit/emergencies").await?;
            let found: EmergencyList = read(&answer)?;
            let mut table = Table::new(&["id", "principal", "at", "reason"]);
            for one in found.emergencies {
                table.row([one.id, one.principal, format_optional_time(Some(&one.at)), one.reason]);
            }
            table.print(&screen);
            warn_if_incomplete(&screen, found.complete);
            screen.result(&answer);
        }
    }
    Ok(())
}

fn warn_if_incomplete(screen: &Screen, is_complete: bool) {
    if !is_complete {
        screen.say("older records are still being read: more results may appear later");
    }
}
