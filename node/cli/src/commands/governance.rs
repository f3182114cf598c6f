//! `medulla policy list|put|withdraw` and `medulla tenant`: cluster-wide policies and tenant
//! status.

use std::path::Path;

use schema_api::cluster::{Policy, Tenant};
use serde_json::json;

use super::typed::read;
use crate::client::remote::Remote;
use crate::failure::Failure;
use crate::screen::{Screen, Table};

const PURPOSE: &str = "HSYSADMIN";

/// List the tenants of a cluster and set their status
#[derive(Debug, Clone, clap::Subcommand)]
#[command(after_help = "Example:\n  medulla tenant list\n  medulla tenant set north suspended")]
pub enum TenantCommand {
    /// List every tenant whose status has been set
    #[command(after_help = "Example:\n  medulla tenant list --json")]
    List {
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Activate a tenant, or suspend or close it, which ends its users' sessions on all nodes
    #[command(after_help = "Example:\n  medulla tenant set north suspended")]
    Set {
        /// The tenant name, as in the identity directory
        name: String,
        /// The new status
        #[arg(value_parser = ["active", "suspended", "closed"])]
        standing: String,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
}

/// Runs `medulla tenant`.
///
/// # Errors
///
/// Fails if the node is unreachable, rejects a request or returns an unexpected response.
pub async fn tenant(command: TenantCommand, screen: Screen) -> Result<(), Failure> {
    match command {
        TenantCommand::List { remote } => {
            let tenants = remote.api(PURPOSE)?.list("/api/v1/tenants", &[], "tenants").await?;
            let mut table = Table::new(&["tenant", "standing", "revision"]);
            for tenant in &tenants {
                let Tenant { tenant, standing, revision } = read(tenant)?;
                table.row([tenant, standing, revision.to_string()]);
            }
            table.print(&screen);
            screen.result(&json!({ "tenants": tenants }));
            Ok(())
        }
        TenantCommand::Set { name, standing, remote } => {
            let body = json!({ "standing": standing });
            let path = format!("/api/v1/tenants/{name}");
            screen.result(&remote.api(PURPOSE)?.post(path, &body).await?);
            screen.say(format!("{name} is {standing}, on all nodes within seconds"));
            Ok(())
        }
    }
}

/// Runs `medulla policy list`.
pub(super) async fn list_policies(remote: Remote, screen: Screen) -> Result<(), Failure> {
    let policies = remote.api(PURPOSE)?.list("/api/v1/policies", &[], "policies").await?;
    let mut table = Table::new(&["name", "version", "withdrawn", "sha256"]);
    let mut is_empty = true;
    for policy in &policies {
        let Policy { name, version, withdrawn, sha256, .. } = read(policy)?;
        is_empty &= withdrawn;
        table.row([name, version.to_string(), withdrawn.to_string(), sha256]);
    }
    table.print(&screen);
    if is_empty {
        screen.say("the cluster stores no policies: each node uses those in its configuration");
    }
    screen.result(&json!({ "policies": policies }));
    Ok(())
}

/// Runs `medulla policy put` or, without a file, `medulla policy withdraw`.
pub(super) async fn put_policy(
    name: &str,
    file: Option<&Path>,
    remote: Remote,
    screen: Screen,
) -> Result<(), Failure> {
    let text = match file {
        None => String::new(),
        Some(file) => std::fs::read_to_string(file)
            .map_err(|error| Failure::usage(format!("{}: {}", file.display(), error.kind())))?,
    };
    let body = json!({ "text": text });
    let answer = remote.api(PURPOSE)?.post(format!("/api/v1/policies/{name}"), &body).await?;
    screen.say("in force on all nodes within seconds");
    screen.result(&answer);
    Ok(())
}
