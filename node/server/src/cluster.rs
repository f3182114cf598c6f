//! `medulla shard` and `medulla node`: inspecting and changing the placement of shards on nodes.

use node_cli::client::remote::{Api, Remote};
use node_cli::commands::formatting::{plain, time};
use node_cli::commands::typed::read;
use node_cli::environment;
use node_cli::failure::Failure;
use node_cli::screen::{Screen, Table};
use schema_api::cluster::{ClusterEvent, Control, Node, Shard, ShardEvent};
use serde_json::{Value, json};

use crate::serve::ServeArguments;

/// The reason for an operator action
#[derive(Debug, Clone, clap::Args)]
pub struct ReasonArgument {
    /// The reason, which is recorded in the audit trail
    #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true)]
    pub reason: String,
}

/// Inspect, move, split and merge shards
#[derive(Debug, Clone, clap::Subcommand)]
#[command(after_help = "Example:\n  medulla shard list\n  \
    medulla shard move 3 --node b --reason 'a is busy'")]
pub enum ShardCommand {
    /// List each shard with its owner, audit log size and what it is waiting for, and explain why
    /// no other shard is moving
    #[command(after_help = "Example:\n  medulla shard list --json")]
    List {
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Show one shard and its history
    #[command(after_help = "Example:\n  medulla shard show 3")]
    Show {
        /// The shard number
        shard: u16,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Move a shard to another node
    #[command(after_help = "Example:\n  medulla shard move 3 --node b --reason 'a is busy'")]
    Move {
        /// The shard number
        shard: u16,
        /// Name or id of the new owner
        #[arg(long, value_name = "NODE")]
        node: String,
        /// The reason for the change.
        #[command(flatten)]
        why: ReasonArgument,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Cancel a move, if the old owner has not yet released the shard
    #[command(after_help = "Example:\n  medulla shard cancel 3")]
    Cancel {
        /// The shard number
        shard: u16,
        /// The reason for the change.
        #[command(flatten)]
        why: ReasonArgument,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Split a shard in two
    #[command(after_help = "Example:\n  medulla shard split 3\n  \
        medulla shard split 3 --at 3400000000000000")]
    Split {
        /// The shard number
        shard: u16,
        /// First hash of the upper half, in hexadecimal; defaults to the midpoint
        #[arg(long, value_name = "HASH")]
        at: Option<String>,
        /// The reason for the change.
        #[command(flatten)]
        why: ReasonArgument,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Merge two adjacent shards that have the same owner
    #[command(after_help = "Example:\n  medulla shard merge 3 --with 17")]
    Merge {
        /// The shard with the lower hash range; the merged shard keeps its number
        shard: u16,
        /// The adjacent shard
        #[arg(long, value_name = "SHARD")]
        with: u16,
        /// The reason for the change.
        #[command(flatten)]
        why: ReasonArgument,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
}

/// List, add, drain and remove nodes
#[derive(Debug, Clone, clap::Subcommand)]
#[command(after_help = "Example:\n  medulla node list\n  medulla node drain b")]
pub enum NodeCommand {
    /// List each node with its shards and load
    #[command(after_help = "Example:\n  medulla node list --json")]
    List {
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Enrol a new node's data directory in a cluster; then start the node with `medulla serve`
    #[command(after_help = "Example:\n  \
        medulla node join --insecure-dev --join http://127.0.0.1:8080 \\\n    \
        --store tcp://127.0.0.1:7400 --data ./node-b --name b \\\n    \
        --peer 127.0.0.1:7102 --raft 127.0.0.1:7202")]
    Join {
        /// The configuration of the joining node.
        #[command(flatten)]
        serve: Box<ServeArguments>,
    },
    /// Move all shards of a node to other nodes, before it restarts or leaves
    #[command(after_help = "Example:\n  medulla node drain b\n  medulla node drain b --for-good")]
    Drain {
        /// Name or id
        node: String,
        /// Keep the node drained across restarts, until `medulla node resume`
        #[arg(long)]
        for_good: bool,
        /// Return immediately instead of waiting until the node has no shards
        #[arg(long)]
        no_wait: bool,
        /// The reason for the change.
        #[command(flatten)]
        why: ReasonArgument,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// End a drain
    #[command(after_help = "Example:\n  medulla node resume b")]
    Resume {
        /// Name or id
        node: String,
        /// The reason for the change.
        #[command(flatten)]
        why: ReasonArgument,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
    /// Permanently remove a node that is down or was drained with --for-good
    #[command(after_help = "Example:\n  medulla node leave b")]
    Leave {
        /// Name or id
        node: String,
        /// The reason for the change.
        #[command(flatten)]
        why: ReasonArgument,
        /// The connection to the node.
        #[command(flatten)]
        remote: Remote,
    },
}

pub(crate) const PURPOSE: &str = "HSYSADMIN";
/// The polling interval while waiting for a drain, in milliseconds.
const DRAIN_POLL_MS: u64 = 200;
/// Maximum time to wait for a drain, in seconds.
const DRAIN_SECONDS_MAX: u64 = 300;

/// Runs `medulla shard`.
///
/// # Errors
///
/// Fails if the node is unreachable, rejects a request or returns an unexpected response.
pub async fn shard(command: ShardCommand, screen: Screen) -> Result<(), Failure> {
    match command {
        ShardCommand::List { remote } => list_shards(&remote.api(PURPOSE)?, screen).await,
        ShardCommand::Show { shard, remote } => {
            let response = remote.api(PURPOSE)?.get(format!("/api/v1/shards/{shard}")).await?;
            show_shard(screen, &response)
        }
        ShardCommand::Move { shard, node, why, remote } => {
            let body = json!({ "to": node, "reason": why.reason });
            change(remote, &format!("shards/{shard}/move"), body, screen).await
        }
        ShardCommand::Cancel { shard, why, remote } => {
            let body = json!({ "reason": why.reason });
            change(remote, &format!("shards/{shard}/cancel"), body, screen).await
        }
        ShardCommand::Split { shard, at, why, remote } => {
            let body = json!({ "at": at.unwrap_or_default(), "reason": why.reason });
            change(remote, &format!("shards/{shard}/split"), body, screen).await
        }
        ShardCommand::Merge { shard, with, why, remote } => {
            let body = json!({ "with": with, "reason": why.reason });
            change(remote, &format!("shards/{shard}/merge"), body, screen).await
        }
    }
}

async fn list_shards(api: &Api, screen: Screen) -> Result<(), Failure> {
    let shards = api.list("/api/v1/shards", &[], "shards").await?;
    let mut table = Table::new(&[
        "shard",
        "owner",
        "epoch",
        "state",
        "waits for",
        "audit records",
        "commits/s",
        "awake",
    ]);
    for shard in &shards {
        let shard: Shard = read(shard)?;
        let load = shard.load.flatten();
        let awake = load.as_ref().map(|load| (load.patients + load.devices).to_string());
        let commits = load.map(|load| load.accesses_per_second.to_string());
        let known = |text: Option<String>| text.unwrap_or_default();
        table.row([
            shard.shard.to_string(),
            known(shard.owner),
            shard.epoch.to_string(),
            known(shard.state),
            known(shard.waits_for),
            shard.audit_records.to_string(),
            commits.unwrap_or_else(unknown),
            awake.unwrap_or_else(unknown),
        ]);
    }
    table.print(&screen);
    // A standalone node has no control plane, so ignore errors.
    let control = api.get("/api/v1/control").await.unwrap_or_default();
    let reasons = read::<Control>(&control).map(|control| control.reasons);
    reasons.unwrap_or_default().iter().for_each(|reason| screen.say(reason));
    screen.result(&json!({ "shards": shards, "control": control }));
    Ok(())
}

async fn change(remote: Remote, path: &str, body: Value, screen: Screen) -> Result<(), Failure> {
    let answer = remote.api(PURPOSE)?.post(format!("/api/v1/{path}"), &body).await?;
    print_fields(screen, &answer);
    Ok(())
}

fn print_fields(screen: Screen, answer: &Value) {
    let mut table = Table::new(&["", ""]);
    for (name, value) in answer.as_object().into_iter().flatten() {
        table.row([name.clone(), plain(value)]);
    }
    table.print(&screen);
    screen.result(answer);
}

/// Runs `medulla node`.
///
/// # Errors
///
/// Fails if a request to the cluster fails or the configuration of a joining node is invalid.
pub async fn node(command: NodeCommand, screen: Screen) -> Result<(), Failure> {
    match command {
        NodeCommand::List { remote } => list_nodes(&remote.api(PURPOSE)?, screen).await,
        NodeCommand::Join { serve } => {
            let config = serve.node()?;
            let node = node_app::enrol(&environment::real(), &config).await?;
            print_fields(screen, &json!({ "node": config.runtime.node, "id": node }));
            Ok(())
        }
        NodeCommand::Drain { node, for_good, no_wait, why, remote } => {
            let api = remote.api(PURPOSE)?;
            let body = json!({ "for_good": for_good, "reason": why.reason });
            let answer = api.post(format!("/api/v1/nodes/{node}/drain"), &body).await?;
            if !no_wait {
                wait_drained(&api, &node).await?;
            }
            print_fields(screen, &answer);
            Ok(())
        }
        NodeCommand::Resume { node, why, remote } => {
            let body = json!({ "reason": why.reason });
            change(remote, &format!("nodes/{node}/resume"), body, screen).await
        }
        NodeCommand::Leave { node, why, remote } => {
            let body = json!({ "reason": why.reason });
            change(remote, &format!("nodes/{node}/leave"), body, screen).await
        }
    }
}

/// Waits until the node owns no shards.
async fn wait_drained(api: &Api, node: &str) -> Result<(), Failure> {
    for _ in 0..DRAIN_SECONDS_MAX * 1_000 / DRAIN_POLL_MS {
        let nodes = api.list("/api/v1/nodes", &[], "nodes").await?;
        let nodes: Vec<Node> = nodes.iter().map(read).collect::<Result<_, _>>()?;
        let found = nodes.iter().find(|response| {
            response.node == node || response.id.is_some_and(|id| id.to_string() == node)
        });
        if found.is_none_or(|response| response.shards == Some(0)) {
            return Ok(());
        }
        tokio::time::sleep(std::time::Duration::from_millis(DRAIN_POLL_MS)).await;
    }
    Err(Failure::failed(format!(
        "node {node} still has shards after {DRAIN_SECONDS_MAX} s: `medulla shard list` says why"
    )))
}

/// Returns the placeholder for a figure from a node that does not respond.
fn unknown() -> String {
    "?".to_owned()
}

/// Number of recent cluster events printed after the node list.
const EVENTS_SHOWN_MAX: usize = 5;

async fn list_nodes(api: &Api, screen: Screen) -> Result<(), Failure> {
    let nodes = api.list("/api/v1/nodes", &[], "nodes").await?;
    let mut table = Table::new(&[
        "node",
        "id",
        "state",
        "shards",
        "zone",
        "version",
        "http",
        "load",
        "processor",
        "memory",
        "p99 commit",
        "group",
        "behind",
    ]);
    for node in &nodes {
        let Node { node, id, state, shards, zone, version, http, load, role, behind, .. } =
            read(node)?;
        let (id, shards) = (id.map(|id| id.to_string()), shards.map(|count| count.to_string()));
        let known = [id, state, shards, zone, Some(version), http].map(Option::unwrap_or_default);
        let load = load.flatten();
        let percent = |number: &Option<_>| number.as_ref().map(|number| format!("{number} %"));
        let work = load.map(|load| {
            let commit =
                load.commit.map_or("none".to_owned(), |time| format!("{} ms", time.p99_ms));
            let memory = load.memory_bytes.map(|bytes| format!("{} MiB", bytes >> 20));
            let share = percent(&load.share_percent);
            [share, percent(&load.processor_percent), memory, Some(commit)]
        });
        let group = [role.flatten(), behind.flatten().map(|behind| behind.to_string())];
        let work = work.unwrap_or_default().into_iter().chain(group);
        let work = work.map(|known| known.unwrap_or_else(unknown));
        table.row([node].into_iter().chain(known).chain(work));
    }
    table.print(&screen);
    let control = api.get("/api/v1/control").await.unwrap_or_default();
    let events = read::<Control>(&control).map(|control| control.events).unwrap_or_default();
    let first = events.len().saturating_sub(EVENTS_SHOWN_MAX);
    events.iter().skip(first).for_each(|event| screen.say(format_event(event)));
    screen.result(&json!({ "nodes": nodes, "events": events }));
    Ok(())
}

fn format_event(event: &ClusterEvent) -> String {
    let ClusterEvent { at, what, name, shards, why } = event;
    let shards = shards.map(|shards| shards.to_string());
    let more = [name.clone(), shards, why.clone()].into_iter().flatten();
    let more = more.collect::<Vec<_>>().join(", ");
    format!("{}  {}  {more}", time(at.as_str()), what.replace('-', " "))
}

fn show_shard(screen: Screen, response: &Value) -> Result<(), Failure> {
    let mut table = Table::new(&["", ""]);
    for (name, value) in
        response.as_object().into_iter().flatten().filter(|(name, _)| *name != "story")
    {
        let members = value.as_object().into_iter().flatten();
        let members =
            members.map(|(name, value)| format!("{} {}", name.replace('_', " "), plain(value)));
        let members = members.collect::<Vec<_>>().join(", ");
        table.row([name.clone(), if members.is_empty() { plain(value) } else { members }]);
    }
    table.print(&screen);
    let story = read::<Shard>(response)?.story.unwrap_or_default();
    if !story.is_empty() {
        let mut table = Table::new(&["at", "what", "node", "from", "why", "by", "reason"]);
        for ShardEvent { at, what, node, from, why, by, reason, .. } in story {
            let more = [node, from, why, by, reason].map(Option::unwrap_or_default);
            table.row([at.0, what].into_iter().chain(more));
        }
        table.print(&screen);
    }
    screen.result(response);
    Ok(())
}
