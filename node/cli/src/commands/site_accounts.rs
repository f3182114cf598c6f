//! `medulla account ... --to URL`: accounts that a running node stores for its whole site. They are
//! in addition to the identity directory file, which `account` manages.

use schema_api::account::{Account, AccountChanged, Me};
use serde_json::{Value, json};

use super::typed::{format_optional_time, read};
use crate::client::http::percent_encode;
use crate::client::remote::{Api, Remote};
use crate::failure::Failure;
use crate::screen::{Screen, Table};
use crate::secret;

const PURPOSE: &str = "HSYSADMIN";

/// Account commands that a running node applies to all nodes of its site.
#[derive(Debug, Clone, clap::Subcommand)]
pub enum SiteAccountCommand {
    /// Lock an account; its sessions end within seconds
    #[command(after_help = "Example:\n  medulla account lock ada --to https://localhost:8443")]
    Lock {
        /// The account, or `ISSUER#sub` for a user of an identity provider
        name: String,
        #[command(flatten)]
        remote: Remote,
    },
    /// Unlock an account
    #[command(after_help = "Example:\n  medulla account unlock ada --to https://localhost:8443")]
    Unlock {
        /// The account, or `ISSUER#sub` for a user of an identity provider
        name: String,
        #[command(flatten)]
        remote: Remote,
    },
    /// End all sessions of an account, so that the user must log in again
    #[command(after_help = "Example:\n  medulla account end ada --to https://localhost:8443")]
    End {
        /// The account, or `ISSUER#sub` for a user of an identity provider
        name: String,
        #[command(flatten)]
        remote: Remote,
    },
    /// Replace a lost second factor; the new one is printed once
    #[command(after_help = "Example:\n  medulla account factor ada --to https://localhost:8443")]
    Factor {
        /// The account name
        name: String,
        #[command(flatten)]
        remote: Remote,
    },
    /// Change your own password; the current password, a one-time code and the new password are
    /// read from standard input
    #[command(after_help = "Example:\n  medulla account password --to https://localhost:8443")]
    Password {
        #[command(flatten)]
        remote: Remote,
    },
    /// Show your identity on a node, and when your session expires
    #[command(after_help = "Example:\n  medulla account me --to https://localhost:8443")]
    Me {
        #[command(flatten)]
        remote: Remote,
    },
}

fn path(name: &str, step: &str) -> String {
    format!("/api/v1/accounts/{}{step}", percent_encode(name))
}

/// Sends an account change and prints the result, including any new second factor, which is shown
/// only once.
async fn change(
    api: &Api,
    path: String,
    body: Value,
    screen: Screen,
    words: &str,
) -> Result<(), Failure> {
    let answer = api.post(path, &body).await?;
    let changed: AccountChanged = read(&answer)?;
    screen.say(format!("{}: {words}", changed.name));
    if let Some(address) = &changed.otpauth {
        screen.say(format!("second factor, shown only now: {address}"));
    }
    screen.result(&answer);
    Ok(())
}

/// Runs the command.
pub(super) async fn run(command: SiteAccountCommand, screen: Screen) -> Result<(), Failure> {
    let (remote, (route, body), words) = match command {
        SiteAccountCommand::Lock { name, remote } => {
            (remote, (path(&name, "/lock"), json!({ "locked": true })), "locked out")
        }
        SiteAccountCommand::Unlock { name, remote } => {
            (remote, (path(&name, "/lock"), json!({ "locked": false })), "unlocked")
        }
        SiteAccountCommand::End { name, remote } => {
            (remote, (path(&name, "/end-sessions"), json!({})), "has to log in again")
        }
        SiteAccountCommand::Factor { name, remote } => {
            (remote, (path(&name, "/second-factor"), json!({})), "has a new second factor")
        }
        SiteAccountCommand::Password { remote } => {
            let ask = |what| secret::ask(what, screen);
            let (password, code) = (ask("password")?, ask("one-time code")?);
            let body = json!({ "password": password, "code": code, "new": ask("new password")? });
            (remote, ("/api/v1/me/password".to_owned(), body), "password changed")
        }
        SiteAccountCommand::Me { remote } => return me(&remote.api(PURPOSE)?, screen).await,
    };
    change(&remote.api(PURPOSE)?, route, body, screen, words).await
}

async fn me(api: &Api, screen: Screen) -> Result<(), Failure> {
    let answer = api.get("/api/v1/me").await?;
    let Me { name, roles, facilities, idle_until, ends_at, .. } = read(&answer)?;
    let mut table = Table::new(&["name", "roles", "facilities", "until", "at the latest"]);
    let (until, end) =
        (format_optional_time(idle_until.as_ref()), format_optional_time(ends_at.as_ref()));
    table.row([name, roles.join(" "), facilities.join(" "), until, end]);
    table.print(&screen);
    screen.result(&answer);
    Ok(())
}

/// Runs `medulla account add --to URL`.
pub(super) async fn add(
    to: &str,
    name: &str,
    rights: Value,
    screen: Screen,
) -> Result<(), Failure> {
    let mut body = rights;
    body["password"] = Value::from(secret::ask("password", screen)?);
    let api = Api::new(to, None, PURPOSE.to_owned())?;
    change(&api, path(name, ""), body, screen, "added on all nodes").await
}

/// Runs `medulla account remove --to URL`.
pub(super) async fn remove(to: &str, name: &str, screen: Screen) -> Result<(), Failure> {
    let api = Api::new(to, None, PURPOSE.to_owned())?;
    change(&api, path(name, "/remove"), json!({}), screen, "removed").await
}

/// Runs `medulla account list --to URL`.
pub(super) async fn list(to: &str, screen: Screen) -> Result<(), Failure> {
    let api = Api::new(to, None, PURPOSE.to_owned())?;
    let accounts = api.list("/api/v1/accounts", &[], "accounts").await?;
    let mut table = Table::new(&["name", "proof", "roles", "facilities", "locked", "in file"]);
    for one in &accounts {
        let Account { name, proof, roles, facilities, locked, in_file, .. } = read(one)?;
        let (roles, facilities) = (roles.join(" "), facilities.join(" "));
        table.row([name, proof, roles, facilities, locked.to_string(), in_file.to_string()]);
    }
    table.print(&screen);
    screen.result(&json!({ "accounts": accounts }));
    Ok(())
}
