//! `medulla audit disclosures|disclosed`: the accounting of disclosures (45 CFR 164.528), and
//! recording disclosures that were made outside this node.

use serde_json::json;

use super::typed::{api as types, format_optional_time, read};
use crate::client::http::{percent_encode, with_query};
use crate::client::remote::{Api, Remote};
use crate::failure::Failure;
use crate::screen::{Screen, Table};
use crate::{local_time, settings};

const PURPOSE: &str = "HOPERAT";

/// Disclosures of one patient's data.
#[derive(Debug, Clone, clap::Subcommand)]
pub enum DisclosureCommand {
    /// Accounting of disclosures (45 CFR 164.528): when, to whom, what and why; covers the last six
    /// years by default
    #[command(after_help = "Example:\n  medulla audit disclosures N000012 \
        --from 2026-01-01 --to 2026-07-01 --to http://127.0.0.1:8080")]
    Disclosures {
        /// The patient's record key or any identifier
        id: String,
        /// Start of the period
        #[arg(long, value_name = "T", value_parser = local_time::argument)]
        from: Option<String>,
        /// End of the period; give the option a second time, with a URL, to set the node's address
        #[arg(long, value_name = "T|URL", value_parser = time_or_node)]
        to: Vec<String>,
        /// Purpose of use; it is audited [env: MEDULLA_PURPOSE] [default: HOPERAT]
        #[arg(long, value_name = "P")]
        purpose: Option<String>,
        /// The caller's name; it is audited
        #[arg(long, value_name = "NAME")]
        principal: Option<String>,
    },
    /// Record a disclosure made on paper, by telephone or by another system, for the accounting
    #[command(after_help = "Example:\n  medulla audit disclosed N000012 \
        --recipient 'County Health Department' --address '2 Main Street' \
        --what 'a positive test for measles' --why 'report that the law asks for' --at 2026-03-01")]
    Disclosed {
        /// The patient's record key or any identifier
        id: String,
        /// The recipient of the data
        #[arg(long, value_name = "NAME")]
        recipient: String,
        /// The recipient's address, if known
        #[arg(long, value_name = "TEXT")]
        address: Option<String>,
        /// A short description of the disclosed data
        #[arg(long, value_name = "TEXT", required_unless_present = "suspended_until")]
        what: Option<String>,
        /// The purpose of the disclosure, or the request that it fulfilled
        #[arg(long, value_name = "TEXT")]
        why: String,
        /// The time of the disclosure [default: now]
        #[arg(long, value_name = "T", value_parser = local_time::argument)]
        at: Option<String>,
        /// Instead of recording a disclosure, omit this recipient from the accounting until this
        /// time, at the request of a law enforcement or oversight agency
        #[arg(long, value_name = "T", conflicts_with_all = ["what", "at", "address"])]
        #[arg(value_parser = local_time::argument)]
        suspended_until: Option<String>,
        #[command(flatten)]
        remote: Remote,
    },
}

/// Parses `--to`, which is either a time or a node URL in this command.
fn time_or_node(text: &str) -> Result<String, String> {
    if text.contains("://") { Ok(text.to_owned()) } else { local_time::argument(text) }
}

/// Runs the command.
pub(super) async fn run(command: DisclosureCommand, screen: Screen) -> Result<(), Failure> {
    let path = |id: &str| format!("/api/v1/audit/patients/{}/disclosures", percent_encode(id));
    match command {
        DisclosureCommand::Disclosures { id, from, to, purpose, principal } => {
            let (urls, times): (Vec<String>, Vec<String>) =
                to.into_iter().partition(|text| text.contains("://"));
            if urls.len() > 1 || times.len() > 1 {
                return Err(Failure::usage("--to takes one time and one address"));
            }
            let url = urls.into_iter().next().unwrap_or_else(settings::node);
            let purpose = purpose.unwrap_or_else(|| settings::purpose(PURPOSE));
            let api = Api::new(&url, principal, purpose)?;
            let parameters = [("from", from), ("to", times.first().cloned())];
            let answer = api.get(with_query(&path(&id), &parameters)).await?;
            let columns = ["first", "last", "times", "recipient", "address", "what", "why"];
            let mut table = Table::new(&columns);
            let accounting: types::audit::Accounting = read(&answer)?;
            for row in accounting.disclosures {
                let (first, last) =
                    (format_optional_time(Some(&row.first)), format_optional_time(Some(&row.last)));
                let (times, what) = (row.times.to_string(), row.what.join(", "));
                table.row([first, last, times, row.recipient, row.address, what, row.why]);
            }
            table.print(&screen);
            if !accounting.complete {
                screen.say(
                    "the result is incomplete because there are too many records: request \
                    a shorter period",
                );
            }
            screen.result(&answer);
        }
        DisclosureCommand::Disclosed {
            id,
            recipient,
            address,
            what,
            why,
            at,
            suspended_until,
            remote,
        } => {
            let note = json!({
                "recipient": recipient,
                "address": address,
                "what": what,
                "why": why,
                "at": at,
                "suspended_until": suspended_until,
            });
            let answer = remote.api(PURPOSE)?.post(path(&id), &note).await?;
            screen.say(format!("{id}: noted"));
            screen.result(&answer);
        }
    }
    Ok(())
}
