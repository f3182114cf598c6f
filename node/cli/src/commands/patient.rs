//! `medulla patient`: a patient's current state, history and score explanations, and merging and
//! unmerging records.

use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use schema_api::patient::{Merged, OriginalMessage};
use schema_api::quarantine::QuarantineList;
use schema_api::timeline::Timeline;
use serde_json::{Value, json};

use super::duplicates::{self, Duplicates};
use super::formatting::{list, plain};
use super::restore_patient::{self, RestorePatient};
use super::typed::{format_optional_time, parse_for_display, quantity, read};
use super::{bedside, explanation, patient_view};
use crate::client::http::{percent_encode, with_query};
use crate::client::remote::RemoteWithPurpose;
use crate::failure::Failure;
use crate::screen::{self, Screen, Table};
use crate::{files, local_time};

/// One patient: live state, history, explanations, merges
#[derive(Debug, Clone, clap::Subcommand)]
#[command(after_help = "Example:\n  medulla patient show NORTHGATE.N000012 --purpose TREAT\n  \
    medulla patient explain NORTHGATE.N000012 --model news2 --purpose TREAT")]
pub enum PatientCommand {
    /// Show demographics, location, the latest values with their age and source, scores and alerts
    #[command(after_help = "Example:\n  medulla patient show N000012 --purpose TREAT")]
    Show(PatientArguments),
    /// Show everything that was recorded, ordered by clinical time
    #[command(after_help = "Example:\n  \
        medulla patient timeline N000012 --since 2026-01-31T08:00:00Z --purpose TREAT")]
    Timeline {
        /// The patient and the time to query.
        #[command(flatten)]
        selection: PatientArguments,
        /// Only events from this time onwards
        #[arg(long, value_name = "T", value_parser = local_time::argument)]
        since: Option<String>,
    },
    /// Explain each score: its exact inputs, with their ages and sources
    #[command(after_help = "Example:\n  \
        medulla patient explain N000012 --model news2 --purpose TREAT")]
    Explain {
        /// The patient and the time to query.
        #[command(flatten)]
        selection: PatientArguments,
        /// Only this model, for example news2
        #[arg(long, value_name = "M")]
        model: Option<String>,
    },
    /// Calculate on-demand scores: SOFA, CURB-65, MELD, Charlson, LACE and others
    #[command(after_help = "Example:\n  medulla patient scores N000012 --purpose TREAT")]
    Scores {
        /// The patient's record key or any identifier
        id: String,
        /// Assume that the patient has no organ support by machine or drug, as on wards that cannot
        /// provide it
        #[arg(long)]
        no_organ_support: bool,
        /// The connection to the node.
        #[command(flatten)]
        remote: RemoteWithPurpose,
    },
    /// Export a patient's complete record as a FHIR Bundle, including the list of accesses
    #[command(after_help = "Examples:\n  \
        medulla patient copy N000012 --purpose PATRQT --out N000012.json\n  \
        medulla patient copy N000012 --purpose PATRQT > copy.json")]
    Copy {
        /// The patient's record key or any identifier
        id: String,
        /// Write atomically to this file, readable only by you, instead of to standard output
        #[arg(long, value_name = "FILE")]
        out: Option<PathBuf>,
        /// The connection to the node.
        #[command(flatten)]
        remote: RemoteWithPurpose,
    },
    /// Restore resources that an earlier copy of a patient contains but the node has lost
    #[command(after_help = "Example:\n  \
        medulla patient copy N000012 --purpose HOPERAT --out then.json\n  \
        medulla patient restore then.json --try --purpose HOPERAT")]
    Restore(RestorePatient),
    /// Print an original message as it was received; the timeline shows each item's message digest
    #[command(
        after_help = "Example:\n  medulla patient timeline N000012 --purpose TREAT --json\n  \
        medulla patient message N000012 9f86d081...0a08 --purpose TREAT"
    )]
    Message {
        /// The patient's record key or any identifier
        id: String,
        /// SHA-256 of the message
        message: String,
        /// Write to this file, readable only by you, instead of to standard output
        #[arg(long, value_name = "FILE")]
        out: Option<PathBuf>,
        /// The connection to the node.
        #[command(flatten)]
        remote: RemoteWithPurpose,
    },
    /// List a patient's quarantined messages, with the reasons
    #[command(after_help = "Example:\n  medulla patient waiting N000012 --purpose TREAT")]
    Waiting {
        /// The patient's record key or any identifier
        id: String,
        /// The connection to the node.
        #[command(flatten)]
        remote: RemoteWithPurpose,
    },
    /// List possible duplicate records with the evidence; merge a pair, or mark it as two people
    #[command(after_help = "Example:\n  medulla patient duplicates --purpose TREAT\n  \
        medulla patient duplicates --join N000012 N900012 --purpose TREAT")]
    Duplicates(Duplicates),
    /// Merge another record into this one
    #[command(after_help = "Example:\n  \
        medulla patient merge N000012 --retired N900012 --purpose HOPERAT")]
    Merge(MergeArguments),
    /// Undo a merge
    #[command(after_help = "Example:\n  \
        medulla patient unmerge N000012 --retired N900012 --purpose HOPERAT")]
    Unmerge(MergeArguments),
}

/// Selects a patient and a point in time.
#[derive(Debug, Clone, clap::Args)]
pub struct PatientArguments {
    /// The patient's record key or any identifier
    id: String,
    /// Show the state at this clinical time, for example '2026-01-31 08:00' or '2h ago'
    #[arg(long, value_name = "T", value_parser = local_time::argument)]
    as_of: Option<String>,
    /// Use only the data that had been received by this time
    #[arg(long, value_name = "T", value_parser = local_time::argument)]
    known_at: Option<String>,
    #[command(flatten)]
    remote: RemoteWithPurpose,
}

/// The two records of a merge.
#[derive(Debug, Clone, clap::Args)]
pub struct MergeArguments {
    /// The surviving record
    id: String,
    /// The record that is merged into the surviving one
    #[arg(long, value_name = "ID")]
    retired: String,
    #[command(flatten)]
    remote: RemoteWithPurpose,
}

/// Runs the command.
///
/// # Errors
///
/// Fails if the node is unreachable, rejects a request or returns an unexpected response.
pub async fn run(command: PatientCommand, screen: Screen) -> Result<(), Failure> {
    match command {
        PatientCommand::Show(selection) => {
            let parameters = [("as-of", selection.as_of), ("known-at", selection.known_at)];
            let path = with_query(&path(&selection.id, ""), &parameters);
            let view = selection.remote.api()?.get(path).await?;
            finish(&screen, &view, || patient_view::print(&screen, &view));
        }
        PatientCommand::Timeline { selection, since } => {
            let parameters =
                [("from", since), ("to", selection.as_of), ("known-at", selection.known_at)];
            let path = with_query(&path(&selection.id, "/timeline"), &parameters);
            let view = selection.remote.api()?.get(path).await?;
            finish(&screen, &view, || timeline(&screen, &view));
        }
        PatientCommand::Explain { selection, model } => {
            let parameters =
                [("model", model), ("as-of", selection.as_of), ("known-at", selection.known_at)];
            let path = with_query(&path(&selection.id, "/explain"), &parameters);
            let view = selection.remote.api()?.get(path).await?;
            finish(&screen, &view, || explanation::print(&screen, &view));
        }
        PatientCommand::Scores { id, no_organ_support, remote } => {
            let support = no_organ_support.then(|| "none".to_owned());
            let path = with_query(&path(&id, "/scores"), &[("organ-support", support)]);
            let view = remote.api()?.get(path).await?;
            finish(&screen, &view, || bedside::print(&screen, &view));
        }
        PatientCommand::Copy { id, out, remote } => {
            let copy = remote.api()?.get(path(&id, "/copy")).await?;
            write_copy(&copy, out.as_deref(), &screen)?;
        }
        PatientCommand::Restore(wanted) => restore_patient::run(wanted, &screen).await?,
        PatientCommand::Message { id, message, out, remote } => {
            let path = path(&id, &format!("/messages/{}", percent_encode(&message)));
            let found: OriginalMessage = read(&remote.api()?.get(path).await?)?;
            let bytes = STANDARD.decode(&found.raw_base64);
            let bytes = bytes.map_err(|_| Failure::failed("the node's response is corrupt"))?;
            match out {
                None => screen::output_bytes(&bytes),
                Some(out) => files::replace(&out, &bytes, files::PRIVATE).map_err(|error| {
                    Failure::failed(format!("{}: {}", out.display(), error.kind()))
                })?,
            }
        }
        PatientCommand::Waiting { id, remote } => {
            let found = remote.api()?.get(path(&id, "/waiting")).await?;
            finish(&screen, &found, || print_quarantined(&screen, &found));
        }
        PatientCommand::Duplicates(wanted) => duplicates::run(wanted, &screen).await?,
        PatientCommand::Merge(joined) => merge_or_unmerge(joined, "/merge", &screen).await?,
        PatientCommand::Unmerge(joined) => merge_or_unmerge(joined, "/unmerge", &screen).await?,
    }
    Ok(())
}

fn print_quarantined(screen: &Screen, found: &Value) {
    let Some(list) = parse_for_display::<QuarantineList>(screen, found) else { return };
    let mut table = Table::new(&["came", "from", "code", "reason"]);
    for item in &list.items {
        let came = format_optional_time(Some(&item.received_at));
        table.row([came, item.source.clone(), item.code.clone(), item.reason.clone()]);
    }
    table.print(screen);
    screen.say(format!("{} messages in quarantine", list.items.len()));
}

/// Writes a patient copy to a file or to standard output. On standard output it is the only output,
/// with or without `--json`.
fn write_copy(copy: &Value, out: Option<&Path>, screen: &Screen) -> Result<(), Failure> {
    let entries = list(copy, "/entry").len();
    if entries == 0 {
        return Err(Failure::failed("the node returned an empty copy"));
    }
    let Some(out) = out else {
        screen::output(&copy.to_string());
        return Ok(());
    };
    files::replace(out, copy.to_string().as_bytes(), files::PRIVATE)
        .map_err(|error| Failure::failed(format!("{}: {}", out.display(), error.kind())))?;
    screen.say(format!("{}: {entries} resources", out.display()));
    screen.result(&json!({ "file": out, "resources": entries }));
    Ok(())
}

fn path(id: &str, what: &str) -> String {
    format!("/api/v1/patients/{}{what}", percent_encode(id))
}

fn finish(screen: &Screen, view: &Value, print: impl FnOnce()) {
    if screen.is_json { screen.result(view) } else { print() }
}

async fn merge_or_unmerge(
    joined: MergeArguments,
    what: &str,
    screen: &Screen,
) -> Result<(), Failure> {
    let body = json!({ "retired": joined.retired });
    let answer = joined.remote.api()?.post(path(&joined.id, what), &body).await?;
    let words = if what == "/merge" { "was retired into" } else { "was separated from" };
    finish(screen, &answer, || {
        let Some(done) = parse_for_display::<Merged>(screen, &answer) else { return };
        screen.say(format!("record {} {words} {}", done.retired, done.patient));
    });
    Ok(())
}

fn timeline(screen: &Screen, view: &Value) {
    let Some(view) = parse_for_display::<Timeline>(screen, view) else { return };
    screen.say(format!("timeline of {}", view.patient));
    let mut table = Table::new(&["at", "kind", "what", "source"]);
    for item in view.items {
        let text = item.text;
        let value = item.value.as_ref().map(plain).unwrap_or_default();
        let is_in_text = text.contains(&value);
        let value = quantity(&value, item.unit.as_deref().unwrap_or_default());
        let what = if value.is_empty() || is_in_text { text } else { format!("{text} {value}") };
        let source = format!("{} {}", item.source, item.position);
        table.row([
            format_optional_time(Some(&item.at)),
            item.kind,
            what,
            source.trim().to_owned(),
        ]);
    }
    table.print(screen);
    if view.truncated {
        screen.say("older items were left out");
    }
}
