//! `medulla policy`: validating policies, simulating their effect, and activating them.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};

use node_auth::check::{PolicyWarning, check};
use node_auth::replay::{AccessChange, PastAccess, PolicyReplay, replay};
use node_auth::{DEFAULT_POLICIES, Policies};
use serde_json::{Value, json};

use super::governance::{list_policies, put_policy};
use crate::client::remote::Remote;
use crate::directory_file::read_directory;
use crate::failure::Failure;
use crate::screen::{Screen, Table};

/// Check Cedar policies, and simulate them against past accesses
#[derive(Debug, Clone, clap::Subcommand)]
#[command(after_help = "Example:\n  medulla policy check site.cedar")]
pub enum PolicyCommand {
    /// Check that a policy file parses and refers only to names that exist
    #[command(after_help = "Example:\n  medulla policy check site.cedar\n\nExits with 1 if an \
            attribute, an action, an entity type or a desk is misspelt. To use your own\nroles, \
            list them in `roles` at the top of the directory file.")]
    Check {
        /// The Cedar policy file
        file: PathBuf,
        /// The identity directory, with role assignments and your own role names
        #[arg(long, value_name = "FILE", default_value = "./identities.toml")]
        directory: PathBuf,
    },
    /// Show who would lose or gain access, based on the accesses in the audit log
    #[command(
        after_help = "Example:\n  medulla audit export > events.ndjson\n  medulla policy simulate \
            site.cedar --events events.ndjson --directory identities.toml\n\nThe audit log does \
            not record patients' facilities. An allowed access is assumed to be within\nthe \
            principal's facilities, and a denied one outside them if that explains the denial."
    )]
    Simulate {
        /// The new policies, in Cedar
        file: PathBuf,
        /// Audit records as FHIR AuditEvents, one per line
        #[arg(long, value_name = "FILE")]
        events: PathBuf,
        /// The identity directory, with role assignments
        #[arg(long, value_name = "FILE", default_value = "./identities.toml")]
        directory: PathBuf,
        /// The current policies; defaults to the built-in ones
        #[arg(long, value_name = "FILE")]
        now: Option<PathBuf>,
    },
    /// List the policies stored in a cluster
    #[command(after_help = "Example:\n  medulla policy list --json")]
    List {
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Activate policies on all nodes of a cluster, replacing those in the nodes' own files
    #[command(
        after_help = "Example:\n  medulla policy put site site.cedar\n\nAll stored policies apply \
            together. Policies that would prevent you from changing them again\nare rejected."
    )]
    Put {
        /// The name under which to store the policies
        name: String,
        /// The Cedar policy file
        file: PathBuf,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Withdraw policies from a cluster; if none remain, each node's own policies apply again
    #[command(after_help = "Example:\n  medulla policy withdraw site")]
    Withdraw {
        /// The name under which the policies are stored
        name: String,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
}

/// Runs the command.
///
/// # Errors
///
/// Fails if a file is unreadable or invalid, or a request to the node fails.
pub async fn run(command: PolicyCommand, screen: Screen) -> Result<(), Failure> {
    match command {
        PolicyCommand::List { remote } => list_policies(remote, screen).await,
        PolicyCommand::Put { name, file, remote } => {
            put_policy(&name, Some(&file), remote, screen).await
        }
        PolicyCommand::Withdraw { name, remote } => put_policy(&name, None, remote, screen).await,
        PolicyCommand::Check { file, directory } => check_file(&file, &directory, screen),
        PolicyCommand::Simulate { file, events, directory, now } => {
            let (new, old) = (policies(&file)?, now.as_deref().map(policies).transpose()?);
            let old =
                old.map_or_else(|| Policies::new(DEFAULT_POLICIES).map_err(usage_failure), Ok)?;
            let directory =
                read_directory(&directory.display().to_string()).map_err(Failure::usage)?;
            let replay = replay(&old, &new, &directory, accesses(&events)?);
            show(&replay, screen);
            Ok(())
        }
    }
}

fn check_file(file: &Path, directory: &Path, screen: Screen) -> Result<(), Failure> {
    let own = match directory.exists() {
        true => read_directory(&directory.display().to_string()).map_err(Failure::usage)?.roles,
        false => Vec::new(),
    };
    let text = text_of(file)?;
    let count = Policies::new(&text).map_err(|error| in_file(file, error))?.count();
    let findings =
        check(&text, &own.into_iter().collect()).map_err(|error| in_file(file, error))?;
    for finding in &findings {
        let word = if finding.is_wrong { "wrong" } else { "warning" };
        screen.note(format!("{}: {word}: {finding}", file.display()));
    }
    let wrong = findings.iter().filter(|finding| finding.is_wrong).count();
    let describe = |finding: &PolicyWarning| {
        let PolicyWarning { line, column, text, is_wrong } = finding;
        json!({ "line": line, "column": column, "text": text, "wrong": is_wrong })
    };
    screen.say(format!("{count} policies parsed; anything that no policy permits is denied"));
    let findings: Vec<Value> = findings.iter().map(describe).collect();
    screen.result(&json!({ "ok": wrong == 0, "policies": count, "findings": findings }));
    match wrong {
        0 => Ok(()),
        wrong => Err(Failure::failed(format!("unknown names: {wrong}"))),
    }
}

fn in_file(file: &Path, error: impl std::fmt::Display) -> Failure {
    Failure::usage(format!("{}: {error}", file.display()))
}

fn usage_failure(error: impl ToString) -> Failure {
    Failure::usage(error.to_string())
}

fn text_of(file: &Path) -> Result<String, Failure> {
    std::fs::read_to_string(file).map_err(|error| in_file(file, error.kind()))
}

fn policies(file: &Path) -> Result<Policies, Failure> {
    Policies::new(&text_of(file)?).map_err(|error| in_file(file, error))
}

fn accesses(file: &Path) -> Result<Vec<PastAccess>, Failure> {
    let unreadable = |what: String| Failure::usage(format!("{}: {what}", file.display()));
    let input = File::open(file).map_err(|error| unreadable(error.kind().to_string()))?;
    let lines = BufReader::new(input).lines().enumerate();
    let access = |(number, line): (usize, std::io::Result<String>)| {
        let line = line.map_err(|error| unreadable(error.kind().to_string()))?;
        let event: Option<Value> = serde_json::from_str(&line).ok();
        let access = event.as_ref().and_then(access_of);
        access.ok_or_else(|| {
            unreadable(format!("line {} is not an AuditEvent exported by Medulla", number + 1))
        })
    };
    lines.map(access).collect()
}

fn access_of(event: &Value) -> Option<PastAccess> {
    let text = |path: &str| event.pointer(path).and_then(Value::as_str);
    let kind = text("/entity/0/what/identifier/system")?.strip_prefix("urn:medulla:")?;
    let purpose = text("/agent/0/purposeOfUse/0/coding/0/code").unwrap_or_default();
    PastAccess::new(
        text("/agent/0/who/identifier/value")?,
        purpose,
        // A search has the AuditEvent action code `E` (execute), but policies treat it as a read.
        if text("/subtype/0/code") == Some("search-type") { "R" } else { text("/action")? },
        kind,
        text("/entity/0/what/identifier/value")?,
        text("/outcome")? != "8",
    )
}

fn show(replay: &PolicyReplay, screen: Screen) {
    let PolicyReplay { changes, same, strangers, unexplained } = replay;
    let mut table = Table::new(&["", "who", "action", "what", "purpose", "times"]);
    let row = |(change, times): (&AccessChange, &u64)| {
        let AccessChange { gains, principal, action, resource, purpose } = change;
        let word = if *gains { "gains" } else { "loses" };
        [word, principal, action, resource, purpose, &times.to_string()].map(str::to_owned)
    };
    changes.iter().for_each(|change| table.row(row(change)));
    if !changes.is_empty() {
        table.print(&screen);
    }
    screen.say(format!("{same} accesses would have the same outcome"));
    if *strangers > 0 {
        screen.say(format!("{strangers} are by principals who are not in the directory"));
    }
    if *unexplained > 0 {
        screen
            .say(format!("{unexplained} had an outcome that the current policies do not explain"));
    }
    let change = |(change, times): (&AccessChange, &u64)| {
        let AccessChange { gains, principal, action, resource, purpose } = change;
        json!({ "gains": gains, "principal": principal, "action": action, "resource": resource,
            "purpose": purpose, "times": times })
    };
    screen.result(&json!({ "changes": changes.iter().map(change).collect::<Vec<_>>(),
        "same": same, "strangers": strangers, "unexplained": unexplained }));
}
