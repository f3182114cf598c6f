//! `medulla correction`: moves and retracts misfiled data, and finds and splits records that
//! contain more than one person.

use schema_api::correction::{
    Correction, CorrectionResult, MoveItemsRequest, Overlay, PersonSummary, RetractItemsRequest,
    RevertRequest, SplitRecordRequest,
};
use serde_json::{Value, json};

use super::typed::read;
use crate::client::http::percent_encode;
use crate::client::remote::{Api, Remote};
use crate::failure::Failure;
use crate::local_time;
use crate::screen::{Screen, Table};

const PATH: &str = "/api/v1/corrections";
/// Health care operations (HL7 v3 PurposeOfUse).
const DEFAULT_PURPOSE: &str = "HOPERAT";

/// Misfiled data: move or retract results, documents and studies, and split records
#[derive(Debug, Clone, clap::Subcommand)]
#[command(after_help = "Examples:\n  medulla correction list\n  medulla correction overlays")]
pub enum CorrectionCommand {
    /// Move results, documents or studies to the right patient
    #[command(after_help = "Example:\n  medulla correction move DiagnosticReport/r1 \
        --patient N000012 --target N000013 --reason 'Specimen was mislabelled'")]
    Move {
        /// The items to correct.
        #[command(flatten)]
        selection: Selection,
        /// The patient to whom the items belong
        #[arg(long, value_name = "ID")]
        target: String,
        /// The options common to all corrections.
        #[command(flatten)]
        change: Change,
    },
    /// Remove results, documents or studies from a record
    #[command(after_help = "Example:\n  medulla correction retract ImagingStudy/s1 \
        --patient N000012 --reason 'Wrong patient'")]
    Retract {
        /// The items to correct.
        #[command(flatten)]
        selection: Selection,
        /// The options common to all corrections.
        #[command(flatten)]
        change: Change,
    },
    /// Split off a person who was wrongly merged into another patient's record
    #[command(after_help = "Example:\n  medulla correction split N000012 --person 2 \
        --reason 'Two people' --dry-run")]
    Split(SplitArguments),
    /// Undo a move, retraction or split
    #[command(after_help = "Example:\n  medulla correction revert 5d41402abc4b2a76 \
        --reason 'The label was right'")]
    Revert {
        /// The id of the correction
        id: String,
        /// The options common to all corrections.
        #[command(flatten)]
        change: Change,
    },
    /// List corrections, latest first
    #[command(after_help = "Example:\n  medulla correction list --patient N000012")]
    List(ListArguments),
    /// List records that may contain more than one person, with each person's source messages
    #[command(after_help = "Reads the journal of every record unless --patient is given.\n\n\
        Example:\n  medulla correction overlays")]
    Overlays(ListArguments),
}

/// The items that a correction applies to.
#[derive(Debug, Clone, clap::Args)]
pub struct Selection {
    /// FHIR references, such as DiagnosticReport/r1. A report includes its results, a document
    /// its entries
    #[arg(value_name = "ITEM", required_unless_present = "messages")]
    items: Vec<String>,
    /// All items that this source message created; can be repeated
    #[arg(long = "message", value_name = "SHA256")]
    messages: Vec<String>,
    /// The patient in whose record the items are filed
    #[arg(long, value_name = "ID")]
    patient: String,
}

/// The options common to all corrections: the reason, dry run and node.
#[derive(Debug, Clone, clap::Args)]
pub struct Change {
    /// The reason; it is stored with the correction
    #[arg(long, value_name = "TEXT")]
    reason: String,
    /// Show the result without changing anything
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    remote: Remote,
}

/// The arguments for splitting a record.
#[derive(Debug, Clone, clap::Args)]
pub struct SplitArguments {
    /// The record to split
    patient: String,
    /// All messages of this person, as numbered by `medulla correction overlays`
    #[arg(long, value_name = "N", required_unless_present = "messages")]
    person: Option<u32>,
    /// A source message of the person to split off; can be repeated
    #[arg(long = "message", value_name = "SHA256")]
    messages: Vec<String>,
    /// An existing record of that person [default: a new record]
    #[arg(long, value_name = "ID")]
    target: Option<String>,
    #[command(flatten)]
    change: Change,
}

/// The arguments for listing corrections.
#[derive(Debug, Clone, clap::Args)]
pub struct ListArguments {
    /// Only this patient's record
    #[arg(long, value_name = "ID")]
    patient: Option<String>,
    #[command(flatten)]
    remote: Remote,
}

/// Runs the command.
///
/// # Errors
///
/// Fails if the node is unreachable, rejects a request or returns an unexpected response.
pub async fn run(command: CorrectionCommand, screen: Screen) -> Result<(), Failure> {
    let (path, body, remote) = match command {
        CorrectionCommand::Move { selection, target, change } => {
            let (Selection { items, messages, patient }, Change { reason, dry_run, remote }) =
                (selection, change);
            let body = MoveItemsRequest { patient, target, items, messages, reason, dry_run };
            ("move".to_owned(), json!(body), remote)
        }
        CorrectionCommand::Retract { selection, change } => {
            let (Selection { items, messages, patient }, Change { reason, dry_run, remote }) =
                (selection, change);
            let body = RetractItemsRequest { patient, items, messages, reason, dry_run };
            ("retract".to_owned(), json!(body), remote)
        }
        CorrectionCommand::Split(SplitArguments { patient, person, messages, target, change }) => {
            let Change { reason, dry_run, remote } = change;
            let body = SplitRecordRequest { patient, person, messages, target, reason, dry_run };
            ("split".to_owned(), json!(body), remote)
        }
        CorrectionCommand::Revert { id, change: Change { reason, dry_run, remote } } => (
            format!("{}/revert", percent_encode(&id)),
            json!(RevertRequest { reason, dry_run }),
            remote,
        ),
        CorrectionCommand::List(arguments) => return list(arguments, &screen).await,
        CorrectionCommand::Overlays(arguments) => return overlays(arguments, &screen).await,
    };
    let answer = remote.api(DEFAULT_PURPOSE)?.post(format!("{PATH}/{path}"), &body).await?;
    if !screen.is_json {
        print_result(&read(&answer)?, &screen);
    }
    screen.result(&answer);
    Ok(())
}

fn describe(person: &PersonSummary) -> String {
    let details = [&person.name, &person.birth_date, &person.sex].into_iter().flatten();
    details.chain(&person.identifiers).cloned().collect::<Vec<_>>().join("  ")
}

fn print_result(result: &CorrectionResult, screen: &Screen) {
    for record in &result.records {
        screen.say(format!("{}: {}", record.patient, describe(&record.person)));
        let lists = [
            ("removed", &record.removed),
            ("replaced", &record.replaced),
            ("added", &record.added),
        ];
        for (change, items) in lists {
            items.iter().for_each(|item| screen.say(format!("  {change:<9}{item}")));
        }
    }
    screen.say(match (result.dry_run, result.kind.as_str()) {
        (true, _) => "dry run: nothing was changed".to_owned(),
        (false, "revert") => format!("correction {} is reverted", result.id),
        (false, _) => format!("correction {}; `medulla correction revert` undoes it", result.id),
    });
}

async fn fetch(arguments: ListArguments, path: &str, name: &str) -> Result<Value, Failure> {
    let api: Api = arguments.remote.api(DEFAULT_PURPOSE)?;
    Ok(Value::Array(api.list(path, &[("patient", arguments.patient)], name).await?))
}

async fn list(arguments: ListArguments, screen: &Screen) -> Result<(), Failure> {
    let all = fetch(arguments, PATH, "corrections").await?;
    if !screen.is_json {
        let head = ["id", "at", "kind", "patient", "target", "items", "by", "reverted", "reason"];
        let mut table = Table::new(&head);
        for one in read::<Vec<Correction>>(&all)? {
            let reverted = one.reverted.map(|revert| local_time::format_local(revert.at.as_str()));
            table.row([
                one.id,
                local_time::format_local(one.made.at.as_str()),
                one.kind,
                one.patient,
                one.target.unwrap_or_default(),
                one.items.len().to_string(),
                one.made.by,
                reverted.unwrap_or_default(),
                one.made.reason.unwrap_or_default(),
            ]);
        }
        table.print(screen);
    }
    screen.result(&json!({ "corrections": all }));
    Ok(())
}

async fn overlays(arguments: ListArguments, screen: &Screen) -> Result<(), Failure> {
    let all = fetch(arguments, "/api/v1/overlays", "overlays").await?;
    if !screen.is_json {
        let overlays: Vec<Overlay> = read(&all)?;
        overlays.iter().for_each(|overlay| print_overlay(overlay, screen));
        screen.say(format!("records that may contain more than one person: {}", overlays.len()));
    }
    screen.result(&json!({ "overlays": all }));
    Ok(())
}

fn print_overlay(overlay: &Overlay, screen: &Screen) {
    screen.say(&overlay.patient);
    for one in &overlay.people {
        screen.say(format!("  person {}: {}", one.number, describe(&one.person)));
        if let Some(reason) = &one.reason {
            screen.say(format!("    differs from person 1: {reason}"));
        }
        for message in &one.messages {
            let at = local_time::format_local(message.received_at.as_str());
            let note = if message.inferred { "  (inferred)" } else { "" };
            screen.say(format!("    {}  {at}  {}{note}", message.message, message.source));
        }
        let (listed, total) = (one.messages.len(), one.messages_total);
        if u64::try_from(listed).is_ok_and(|listed| listed < total) {
            screen.say(format!("    {listed} of {total} messages are listed; see --patient"));
        }
    }
    screen.say("");
}
