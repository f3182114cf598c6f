//! `medulla doctor`: diagnoses a data directory that no node is using, and suggests remedies.
//! `--reconcile` also checks derived data, and works on a running node too.

mod reconcile;

use std::path::PathBuf;

use node_app::{NodeError, offline};
use node_cli::commands::audit;
use node_cli::commands::keys::RootKeyArguments;
use node_cli::failure::Failure;
use node_cli::screen::{Colour, Screen};
use schema_types::error_code::ErrorCode;
use serde_json::json;

/// Check a stopped data directory, or reconcile search index, lake and images with the journal
#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Example:\n  medulla doctor --data ./medulla-data\n  \
    medulla doctor --reconcile --to http://127.0.0.1:8080\n  \
    medulla doctor --reconcile --dry-run --data ./medulla-data\n\n\
    Exits with 0 if no problem remains, and with 1 if one does or a check could not be completed.")]
pub struct DoctorArguments {
    /// The data directory of a node that is not running
    #[arg(long, value_name = "DIR", required_unless_present = "reconcile")]
    data: Option<PathBuf>,
    #[command(flatten)]
    root_key: RootKeyArguments,
    #[command(flatten)]
    options: reconcile::ReconcileArguments,
}

/// Runs the command.
///
/// # Errors
///
/// Fails if the checks cannot be run or find a problem.
pub async fn run(arguments: DoctorArguments, screen: Screen) -> Result<(), Failure> {
    let data = match arguments.data {
        Some(data) if !arguments.options.reconcile => data,
        data => {
            return Box::pin(reconcile::run(arguments.options, data, arguments.root_key, screen))
                .await;
        }
    };
    let checked = offline::check(&arguments.root_key.directory(&data)?).await;
    let (mut problems, mut advice) = (Vec::new(), Vec::new());
    let (mut report, mut folder) = (None, String::new());
    match checked {
        Err(error) => {
            problems.push(format!("{}: {error}", error.code()));
            advice.push(advice_for(&error));
        }
        Ok(found) => {
            for problem in &found.problems {
                problems.push(format!("{}: {problem}", ErrorCode::DataDamaged));
            }
            if !found.problems.is_empty() {
                advice.push(runbook_advice(ErrorCode::DataDamaged));
            }
            let broken = found.shards.iter().filter(|shard| !shard.ok);
            for shard in broken.clone() {
                let first = shard.first_bad.map(|index| format!(", first bad record {index}"));
                let (code, first) = (ErrorCode::AuditBroken, first.unwrap_or_default());
                let why = shard.findings.first().map(|finding| format!(": {}", finding.detail));
                let (shard, why) = (shard.shard.0, why.unwrap_or_default());
                problems.push(format!("{code}: audit log of shard {shard}{first}{why}"));
            }
            if broken.count() > 0 {
                advice.push(runbook_advice(ErrorCode::AuditBroken));
            }
            folder = match found.without_logs() {
                Some(what) => format!("; {what}"),
                None => format!("; {} audit records, every one verifies", found.records()),
            };
            report = Some(audit::offline_json(&found));
        }
    }
    problems.iter().for_each(|problem| screen.say(screen.paint(Colour::Red, problem)));
    advice.iter().for_each(|line| screen.say(line));
    let is_sound = problems.is_empty();
    if is_sound {
        screen.say(format!("{}: no problem found{folder}", data.display()));
    }
    screen.result(&json!({
        "ok": is_sound,
        "problems": problems,
        "advice": advice,
        "audit": report,
    }));
    if is_sound { Ok(()) } else { Err(Failure::Checked) }
}

fn runbook_advice(code: ErrorCode) -> String {
    format!("copy the directory before anything else, then do what `medulla explain {code}` says")
}

fn advice_for(error: &NodeError) -> String {
    match error {
        NodeError::SigningKey => {
            "there is no readable audit key: either no node ever ran here, or audit-signing.key \
             was lost; restore it from the backup before starting a node here"
                .to_owned()
        }
        NodeError::Store(_)
        | NodeError::Runtime(_)
        | NodeError::Disk(_)
        | NodeError::Sealed(_)
        | NodeError::RemoteStore(_)
        | NodeError::Starts(_)
        | NodeError::Fdb(_)
        | NodeError::Cluster(_)
        | NodeError::AddressInUse { .. }
        | NodeError::Security { .. }
        | NodeError::Backup { .. }
        | NodeError::NoStore { .. }
        | NodeError::KeysChanged
        | NodeError::Images(_)
        | NodeError::Listen { .. }
        | NodeError::ObjectStore(_) => runbook_advice(error.code()),
    }
}
