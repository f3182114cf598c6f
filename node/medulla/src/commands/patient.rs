//! `medulla patient`: what is known of a patient, what happened, why scores are what they are, and
//! joining and separating of records.

use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use schema_api::patient::{Merged, OriginalMessage};
use schema_api::quarantine::QuarantineList;
use schema_api::timeline::Timeline;
use serde_json::{Value, json};

use super::duplicates::{self, Duplicates};
use super::restore_patient::{self, RestorePatient};
use super::typed::{moment, quantity, read, shown};
use super::words::{list, plain};
use super::{bedside, explanation, patient_view};
use crate::client::http::{encoded, with_query};
use crate::client::remote::RemoteWithPurpose;
use crate::failure::Failure;
use crate::screen::{self, Screen, Table};
use crate::{files, when};

/// One patient: live state, history, explanations, merges
#[derive(Debug, Clone, clap::Subcommand)]
#[command(after_help = "Example:\n  medulla patient show NORTHGATE.N000012 --purpose TREAT\n  \
    medulla patient explain NORTHGATE.N000012 --model news2 --purpose TREAT")]
pub(crate) enum PatientCommand {
    /// Who, where, newest values with their age and source, scores and alerts
    #[command(after_help = "Example:\n  medulla patient show N000012 --purpose TREAT")]
    Show(Asked),
    /// Everything that was recorded, in the order in which it was true
    #[command(after_help = "Example:\n  \
        medulla patient timeline N000012 --since 2026-01-31T08:00:00Z --purpose TREAT")]
    Timeline {
        #[command(flatten)]
        asked: Asked,
        /// From this time on
        #[arg(long, value_name = "T", value_parser = when::argument)]
        since: Option<String>,
    },
    /// Why each score is what it is: exact inputs, ages, origins
    #[command(after_help = "Example:\n  \
        medulla patient explain N000012 --model news2 --purpose TREAT")]
    Explain {
        #[command(flatten)]
        asked: Asked,
        /// Only this model, for example news2
        #[arg(long, value_name = "M")]
        model: Option<String>,
    },
    /// SOFA, CURB-65, MELD, Charlson, LACE and other scores that are calculated when asked for
    #[command(after_help = "Example:\n  medulla patient scores N000012 --purpose TREAT")]
    Scores {
        /// The patient's key or any identifier
        id: String,
        /// No machine and no drug supports an organ: true of wards that cannot do it
        #[arg(long)]
        no_organ_support: bool,
        #[command(flatten)]
        remote: RemoteWithPurpose,
    },
    /// All that is kept of a patient as a FHIR Bundle, with everybody who had access
    #[command(after_help = "Examples:\n  \
        medulla patient copy N000012 --purpose PATRQT --out N000012.json\n  \
        medulla patient copy N000012 --purpose PATRQT > copy.json")]
    Copy {
        /// The patient's key or any identifier
        id: String,
        /// Write a file that only you may read, whole or not at all, and not standard output
        #[arg(long, value_name = "FILE")]
        out: Option<PathBuf>,
        #[command(flatten)]
        remote: RemoteWithPurpose,
    },
    /// Bring back what an earlier copy of a patient has and the node has lost
    #[command(after_help = "Example:\n  \
        medulla patient copy N000012 --purpose HOPERAT --out then.json\n  \
        medulla patient restore then.json --try --purpose HOPERAT")]
    Restore(RestorePatient),
    /// The message that a fact came from, as it was sent: the timeline names it
    #[command(
        after_help = "Example:\n  medulla patient timeline N000012 --purpose TREAT --json\n  \
        medulla patient message N000012 9f86d081...0a08 --purpose TREAT"
    )]
    Message {
        /// The patient's key or any identifier
        id: String,
        /// SHA-256 of the message
        message: String,
        /// Write a file that only you may read, and not standard output
        #[arg(long, value_name = "FILE")]
        out: Option<PathBuf>,
        #[command(flatten)]
        remote: RemoteWithPurpose,
    },
    /// Messages about a patient that wait in quarantine: what did not arrive, and why
    #[command(after_help = "Example:\n  medulla patient waiting N000012 --purpose TREAT")]
    Waiting {
        /// The patient's key or any identifier
        id: String,
        #[command(flatten)]
        remote: RemoteWithPurpose,
    },
    /// Records that may be one person, with why; join two, or say that they are two people
    #[command(after_help = "Example:\n  medulla patient duplicates --purpose TREAT\n  \
        medulla patient duplicates --join N000012 N900012 --purpose TREAT")]
    Duplicates(Duplicates),
    /// Retire another record into this one
    #[command(after_help = "Example:\n  \
        medulla patient merge N000012 --retired N900012 --purpose HOPERAT")]
    Merge(Joined),
    /// Undo a merge
    #[command(after_help = "Example:\n  \
        medulla patient unmerge N000012 --retired N900012 --purpose HOPERAT")]
    Unmerge(Joined),
}

/// Which patient, and as of when.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct Asked {
    /// The patient's key or any identifier
    id: String,
    /// What was true at this time, for example '2026-01-31 08:00' or '2h ago'
    #[arg(long, value_name = "T", value_parser = when::argument)]
    as_of: Option<String>,
    /// What was known at this time
    #[arg(long, value_name = "T", value_parser = when::argument)]
    known_at: Option<String>,
    #[command(flatten)]
    remote: RemoteWithPurpose,
}

/// Two records.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct Joined {
    /// The record that stays in use
    id: String,
    /// The other record
    #[arg(long, value_name = "ID")]
    retired: String,
    #[command(flatten)]
    remote: RemoteWithPurpose,
}

/// Runs the command.
pub(crate) async fn run(command: PatientCommand, screen: Screen) -> Result<(), Failure> {
    match command {
        PatientCommand::Show(asked) => {
            let parameters = [("as-of", asked.as_of), ("known-at", asked.known_at)];
            let path = with_query(&path(&asked.id, ""), &parameters);
            let view = asked.remote.api()?.get(path).await?;
            finish(&screen, &view, || patient_view::print(&screen, &view));
        }
        PatientCommand::Timeline { asked, since } => {
            let parameters = [("from", since), ("to", asked.as_of), ("known-at", asked.known_at)];
            let path = with_query(&path(&asked.id, "/timeline"), &parameters);
            let view = asked.remote.api()?.get(path).await?;
            finish(&screen, &view, || timeline(&screen, &view));
        }
        PatientCommand::Explain { asked, model } => {
            let parameters =
                [("model", model), ("as-of", asked.as_of), ("known-at", asked.known_at)];
            let path = with_query(&path(&asked.id, "/explain"), &parameters);
            let view = asked.remote.api()?.get(path).await?;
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
            keep(&copy, out.as_deref(), &screen)?;
        }
        PatientCommand::Restore(wanted) => restore_patient::run(wanted, &screen).await?,
        PatientCommand::Message { id, message, out, remote } => {
            let path = path(&id, &format!("/messages/{}", encoded(&message)));
            let found: OriginalMessage = read(&remote.api()?.get(path).await?)?;
            let bytes = STANDARD.decode(&found.raw_base64);
            let bytes = bytes.map_err(|_| Failure::failed("the node's answer is damaged"))?;
            match out {
                None => screen::output_bytes(&bytes),
                Some(out) => files::replace(&out, &bytes, files::PRIVATE).map_err(|error| {
                    Failure::failed(format!("{}: {}", out.display(), error.kind()))
                })?,
            }
        }
        PatientCommand::Waiting { id, remote } => {
            let found = remote.api()?.get(path(&id, "/waiting")).await?;
            finish(&screen, &found, || waiting(&screen, &found));
        }
        PatientCommand::Duplicates(wanted) => duplicates::run(wanted, &screen).await?,
        PatientCommand::Merge(joined) => join(joined, "/merge", &screen).await?,
        PatientCommand::Unmerge(joined) => join(joined, "/unmerge", &screen).await?,
    }
    Ok(())
}

fn waiting(screen: &Screen, found: &Value) {
    let Some(list) = shown::<QuarantineList>(screen, found) else { return };
    let mut table = Table::new(&["came", "from", "code", "why it waits"]);
    for item in &list.items {
        let came = moment(Some(&item.received_at));
        table.row([came, item.source.clone(), item.code.clone(), item.reason.clone()]);
    }
    table.print(screen);
    screen.say(format!("{} messages wait", list.items.len()));
}

/// Gives away a copy: the one thing that this command prints, for people and programs alike.
fn keep(copy: &Value, out: Option<&Path>, screen: &Screen) -> Result<(), Failure> {
    let entries = list(copy, "/entry").len();
    if entries == 0 {
        return Err(Failure::failed("the node gave a copy with nothing in it"));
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
    format!("/api/v1/patients/{}{what}", encoded(id))
}

fn finish(screen: &Screen, view: &Value, print: impl FnOnce()) {
    if screen.is_json { screen.result(view) } else { print() }
}

async fn join(joined: Joined, what: &str, screen: &Screen) -> Result<(), Failure> {
    let body = json!({ "retired": joined.retired });
    let answer = joined.remote.api()?.post(path(&joined.id, what), &body).await?;
    let words = if what == "/merge" { "was retired into" } else { "was separated from" };
    finish(screen, &answer, || {
        let Some(done) = shown::<Merged>(screen, &answer) else { return };
        screen.say(format!("record {} {words} {}", done.retired, done.patient));
    });
    Ok(())
}

fn timeline(screen: &Screen, view: &Value) {
    let Some(view) = shown::<Timeline>(screen, view) else { return };
    screen.say(format!("timeline of {}", view.patient));
    let mut table = Table::new(&["at", "kind", "what", "source"]);
    for item in view.items {
        let text = item.text;
        let value = item.value.as_ref().map(plain).unwrap_or_default();
        let is_told = text.contains(&value);
        let value = quantity(&value, item.unit.as_deref().unwrap_or_default());
        let what = if value.is_empty() || is_told { text } else { format!("{text} {value}") };
        let source = format!("{} {}", item.source, item.position);
        table.row([moment(Some(&item.at)), item.kind, what, source.trim().to_owned()]);
    }
    table.print(screen);
    if view.truncated {
        screen.say("older items were left out");
    }
}
