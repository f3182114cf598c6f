//! `medulla upgrade`: where a cluster stands between two releases, and the way back.

use schema_api::cluster::{Control, Upgrade};
use serde_json::json;

use super::cluster::{PURPOSE, Why};
use super::typed::read;
use crate::client::remote::{Api, Remote};
use crate::failure::Failure;
use crate::screen::Screen;

/// Upgrades of a cluster: what waits, and keeping the way back open
#[derive(Debug, Clone, clap::Subcommand)]
#[command(after_help = "Example:\n  medulla upgrade status")]
pub(crate) enum UpgradeCommand {
    /// Which features wait, and for whom
    #[command(after_help = "Example:\n  medulla upgrade status --json")]
    Status {
        #[command(flatten)]
        remote: Remote,
    },
    /// Keep new features waiting, so that every node can go back to the earlier release
    #[command(after_help = "Example:\n  medulla upgrade hold --reason 'a day on trial'")]
    Hold {
        #[command(flatten)]
        why: Why,
        #[command(flatten)]
        remote: Remote,
    },
    /// Activate the features that wait; there is no way back afterwards
    #[command(after_help = "Example:\n  medulla upgrade finish")]
    Finish {
        #[command(flatten)]
        why: Why,
        #[command(flatten)]
        remote: Remote,
    },
}

/// Runs the command.
pub(crate) async fn run(command: UpgradeCommand, screen: Screen) -> Result<(), Failure> {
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
    words(&upgrade).iter().for_each(|line| screen.say(line));
    screen.result(&json!(upgrade));
    Ok(())
}

async fn status(api: &Api) -> Result<Upgrade, Failure> {
    let control: Control = read(&api.get("/api/v1/control").await?)?;
    let older = "that node is of an earlier release: ask one that is upgraded (--to)";
    control.upgrade.ok_or_else(|| Failure::failed(older))
}

fn words(Upgrade { waiting, lagging, held }: &Upgrade) -> Vec<String> {
    let mut lines = vec![match waiting.is_empty() {
        true => "all features are active: no earlier release can serve this cluster".to_owned(),
        false => format!("waiting: {}; the way back is open", waiting.join(", ")),
    }];
    if !lagging.is_empty() {
        lines.push(format!("an earlier release runs on {}", lagging.join(", ")));
    }
    lines.extend(
        match held {
            Some(true) => Some("held: new features wait for `medulla upgrade finish`"),
            Some(false) if waiting.is_empty() => None,
            Some(false) => Some("not held: they become active when the last node is upgraded"),
            None => Some("the store does not say whether the upgrade is held"),
        }
        .map(str::to_owned),
    );
    lines
}
