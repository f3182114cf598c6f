//! `medulla receiver`: the systems to which HL7 v2 messages are sent, and the messages that they
//! rejected.

use schema_api::receiver::{MessageRefusal, Receiver, ReceiverList, ReceiverStep};
use serde_json::json;

use super::formatting::time;
use super::typed::{format_optional_time, read};
use crate::client::http::percent_encode;
use crate::client::remote::Remote;
use crate::failure::Failure;
use crate::screen::{Colour, Screen, Table};

/// Outbound HL7 v2 receivers: their queued and rejected messages
#[derive(Debug, Clone, clap::Subcommand)]
#[command(after_help = "Example:\n  medulla receiver list\n  medulla receiver send lab 4711")]
pub enum ReceiverCommand {
    /// List every receiver with its queue and the messages that it rejected
    #[command(after_help = "Example:\n  medulla receiver list")]
    List {
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Resend a rejected message
    #[command(after_help = "Example:\n  medulla receiver send lab 4711")]
    Send {
        /// The receiver's name
        name: String,
        /// The number of the message
        number: u64,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Discard a rejected message; it is never delivered to the receiver
    #[command(after_help = "Example:\n  medulla receiver discard lab 4711")]
    Discard {
        /// The receiver's name
        name: String,
        /// The number of the message
        number: u64,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Remove a receiver that is no longer configured, together with its queued messages
    #[command(after_help = "Example:\n  medulla receiver remove lab")]
    Remove {
        /// The receiver's name
        name: String,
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
pub async fn run(command: ReceiverCommand, screen: Screen) -> Result<(), Failure> {
    let (remote, path, confirmation) = match command {
        ReceiverCommand::List { remote } => {
            let answer = remote.api(PURPOSE)?.get("/api/v1/receivers").await?;
            let known: ReceiverList = read(&answer)?;
            print(&screen, &known.receivers);
            screen.result(&answer);
            return Ok(());
        }
        ReceiverCommand::Send { name, number, remote } => {
            (remote, format!("{}/{number}/send", percent_encode(&name)), "will be resent")
        }
        ReceiverCommand::Discard { name, number, remote } => {
            (remote, format!("{}/{number}/discard", percent_encode(&name)), "was discarded")
        }
        ReceiverCommand::Remove { name, remote } => {
            (remote, format!("{}/remove", percent_encode(&name)), "was removed")
        }
    };
    let path = format!("/api/v1/receivers/{path}");
    let answer = remote.api(PURPOSE)?.post(path, &json!({})).await?;
    let step: ReceiverStep = read(&answer)?;
    let what = step.number.map_or_else(String::new, |number| format!("message {number} for "));
    screen.say(format!("{what}{} {confirmation}", step.receiver));
    screen.result(&answer);
    Ok(())
}

fn print(screen: &Screen, receivers: &[Receiver]) {
    if receivers.is_empty() {
        screen.say("the configuration has no receivers: see [[outbound]]");
        return;
    }
    let head = ["receiver", "address", "state", "waiting", "refused", "last accepted", "trouble"];
    let mut table = Table::new(&head);
    for receiver in receivers {
        let state = match receiver.state.as_str() {
            "sound" => receiver.state.clone(),
            other => screen.paint(Colour::Yellow, other),
        };
        table.row([
            receiver.name.clone(),
            receiver.address.clone().unwrap_or_default(),
            state,
            receiver.waiting.to_string(),
            receiver.refused.len().to_string(),
            format_optional_time(receiver.accepted_at.as_ref()),
            format_problems(receiver),
        ]);
    }
    table.print(screen);
    for receiver in receivers.iter().filter(|receiver| !receiver.refused.is_empty()) {
        screen.say(format!("refused by {}:", receiver.name));
        let mut table = Table::new(&["message", "about", "at", "answer", "times"]);
        for message in &receiver.refused {
            table.row([
                message.refusal.number.to_string(),
                message.kind.clone(),
                format_optional_time(message.happened_at.as_ref()),
                format_rejection(&message.refusal),
                message.refusal.times.to_string(),
            ]);
        }
        table.print(screen);
    }
}

fn format_rejection(refusal: &MessageRefusal) -> String {
    format!("{} {}", refusal.answer, refusal.reason).trim_end().to_owned()
}

fn format_problems(receiver: &Receiver) -> String {
    let lost = (receiver.lost > 0).then(|| format!("{} messages lost", receiver.lost));
    let withheld = format!("{} messages withheld by policies or consents", receiver.withheld);
    let withheld = (receiver.withheld > 0).then_some(withheld);
    let error = Some(receiver.error.clone()).filter(|error| !error.is_empty());
    let refusing = receiver.refusal.as_ref().filter(|_| receiver.state == "refusing");
    let refusing = refusing.map(format_rejection);
    let again = receiver.again_at.as_ref().filter(|_| receiver.state != "sound");
    let again = again.map(|at| format!("next try {}", time(at.as_str())));
    [lost, withheld, error, refusing, again].into_iter().flatten().collect::<Vec<_>>().join("; ")
}
