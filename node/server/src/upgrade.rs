//! `medulla upgrade`: the state of a rolling upgrade, and control over whether it can be rolled
//! back.

use node_cli::client::remote::{Api, Remote};
use node_cli::commands::typed::read;
use node_cli::failure::Failure;
use node_cli::screen::Screen;
use schema_api::cluster::{Control, Upgrade};
use serde_json::json;

use crate::cluster::{PURPOSE, ReasonArgument};

/// Cluster upgrades: show pending features, and keep rollback possible
#[derive(Debug, Clone, clap::Subcommand)]
#[command(after_help = "Example:\n  medulla upgrade status")]
pub enum UpgradeCommand {
    /// Show which features are pending, and which nodes they are waiting for
    #[command(after_help = "Example:\n  medulla upgrade status --json")]
    Status {
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Keep new features inactive, so that every node can roll back to the earlier release
    #[command(after_help = "Example:\n  medulla upgrade hold --reason 'a day on trial'")]
    Hold {
        /// The reason for the change.
        #[command(flatten)]
        why: ReasonArgument,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Activate the pending features; rollback is impossible afterwards
    #[command(after_help = "Example:\n  medulla upgrade finish")]
    Finish {
        /// The reason for the change.
        #[command(flatten)]
        why: ReasonArgument,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
}

/// Runs the command.
///
/// # Errors
///
/// Fails if the node is unreachable, rejects a request or returns an unexpected response.
pub async fn run(command: UpgradeCommand, screen: Screen) -> Result<(), Failure> {
    let (remote, step) = match command {
        UpgradeCommand::Status { remote } => (remote, None),
        UpgradeCommand::Hold { why, remote } => (remote, Some(("hold", why))),
        UpgradeCommand::Finish { why, remote } => (remote, Some(("finish", why))),
    };
    let api = remote.api(PURPOSE)?;
    let mut upgrade = status(&api).await?;
    if let Some((verb, why)) = step {
        let body = json!({ "reason": why.reason });
        api.post(format!("/api/v1/control/{verb}-upgrade"), &body).await?;
        upgrade = status(&api).await?;
    }
    status_lines(&upgrade).iter().for_each(|line| screen.say(line));
    screen.result(&json!(upgrade));
    Ok(())
}

async fn status(api: &Api) -> Result<Upgrade, Failure> {
    let control: Control = read(&api.get("/api/v1/control").await?)?;
    let older = "that node runs an earlier release: use --to to select an upgraded node";
    control.upgrade.ok_or_else(|| Failure::failed(older))
}

fn status_lines(Upgrade { waiting, lagging, held }: &Upgrade) -> Vec<String> {
    let mut lines = vec![match waiting.is_empty() {
        true => "all features are active: no earlier release can serve this cluster".to_owned(),
        false => format!("waiting: {}; rollback is still possible", waiting.join(", ")),
    }];
    if !lagging.is_empty() {
        lines.push(format!("an earlier release runs on {}", lagging.join(", ")));
    }
    lines.extend(
        match held {
            Some(true) => Some("held: new features wait for `medulla upgrade finish`"),
            Some(false) if waiting.is_empty() => None,
            Some(false) => Some("not held: they become active when the last node is upgraded"),
            None => Some("cannot determine from the store whether the upgrade is held"),
        }
        .map(str::to_owned),
    );
    lines
}
