//! `medulla serve`: runs a node until it receives a stop signal or its store fails.

mod audit_feed;
mod check;
mod cluster;
mod config;
mod imaging;
mod key_sets;
mod lake;
mod mqtt;
mod object_store;
mod outbound;
mod paging;
mod reference;
mod security;
mod subscriptions;
mod telemetry;
mod variables;
mod web;

use std::net::ToSocketAddrs;
use std::path::PathBuf;

use check::Draft;
use config::ServeConfig;
use node_app::{Node, NodeConfig, assemble};
use node_cli::commands::keys::RootKeyArguments;
use node_cli::environment;
use node_cli::failure::Failure;
use node_cli::screen::Screen;
use schema_types::error_code::ErrorCode;
use serde_json::json;
use tokio::signal::unix::{Signal, SignalKind, signal};

pub(crate) use cluster::peer_security;

/// Run a node
#[derive(Debug, Clone, Default, clap::Args)]
#[command(after_help = "Example:\n  medulla serve --insecure-dev --data ./medulla-data\n  \
    medulla serve --insecure-dev --dump-config > medulla.toml\n  \
    medulla serve --config medulla.toml --check-config\n  \
    medulla serve --insecure-dev --store tcp://127.0.0.1:7400 --name a --form \\\n    \
    --peer 127.0.0.1:7101 --raft 127.0.0.1:7201")]
pub struct ServeArguments {
    /// Configuration file (TOML); MEDULLA_SERVE_* variables override it, and command-line options
    /// override both
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Data directory; created when missing [default: ./medulla-data]
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Address for HL7 v2 over MLLP; port 0 selects a free port [default: 127.0.0.1:2575]
    #[arg(long, value_name = "ADDR")]
    mllp: Option<String>,
    /// Address for HTTP; port 0 selects a free port [default: 127.0.0.1:8080]
    #[arg(long, value_name = "ADDR")]
    http: Option<String>,
    /// Address for Cap'n Proto RPC; port 0 selects a free port [default: no RPC]
    #[arg(long, value_name = "ADDR")]
    rpc: Option<String>,
    /// Address for DICOM; port 0 selects a free port [default: no DICOM]
    #[arg(long, value_name = "ADDR")]
    dicom: Option<String>,
    /// Storage backend: `embedded` (in the data directory), `tcp://host:port` (a `medulla store`
    /// server), `fdb` or `fdb:/path/of/cluster.file` [default: embedded]
    #[arg(long, value_name = "STORE")]
    store: Option<String>,
    #[command(flatten)]
    root_key: RootKeyArguments,
    /// The node's name, unique in its cluster [default: node-1]
    #[arg(long, value_name = "NAME")]
    name: Option<String>,
    /// Address at which other nodes reach this node's entities; enables cluster mode
    #[arg(long, value_name = "ADDR")]
    peer: Option<String>,
    /// Address at which other nodes reach this node's Raft log
    #[arg(long, value_name = "ADDR")]
    raft: Option<String>,
    /// Failure domain of this node, such as a rack, room or site
    #[arg(long, value_name = "ZONE")]
    zone: Option<String>,
    /// Form a new cluster with this node, unless its data directory already belongs to a cluster
    #[arg(long)]
    form: bool,
    /// Join the cluster of the node at this HTTP address, unless the data directory already belongs
    /// to a cluster
    #[arg(long, value_name = "URL")]
    join: Option<String>,
    /// Address of an OpenTelemetry collector (OTLP over HTTP) for traces of requests, without
    /// patient data, for example http://127.0.0.1:4318 [default: no traces]
    #[arg(long, value_name = "URL")]
    otlp: Option<String>,
    /// Number of requests traced per million [default: 10000]
    #[arg(long, value_name = "N")]
    traces_per_million: Option<u32>,
    /// Disable TLS and authentication, on loopback addresses only; never use with real patient data
    #[arg(long)]
    insecure_dev: bool,
    /// Print the effective configuration and exit
    #[arg(long)]
    dump_config: bool,
    /// Report all configuration errors and exit; the exit status is 0 if there are none
    #[arg(long, conflicts_with = "dump_config")]
    check_config: bool,
    /// Print the configuration reference (Markdown) and exit
    #[arg(long, conflicts_with_all = ["dump_config", "check_config"])]
    describe_config: bool,
}

impl ServeArguments {
    fn draft(self) -> Result<Draft, Failure> {
        let mut draft = match &self.config {
            Some(path) => Draft::open(path)?,
            None => Draft::default(),
        };
        draft.apply_variables(variables::from_process_env());
        let mut config = std::mem::take(&mut draft.config);
        config.data = self.data.unwrap_or(config.data);
        config.mllp = self.mllp.unwrap_or(config.mllp);
        config.http = self.http.unwrap_or(config.http);
        config.rpc = self.rpc.unwrap_or(config.rpc);
        config.imaging.dicom = self.dicom.unwrap_or(config.imaging.dicom);
        config.store = self.store.unwrap_or(config.store);
        config.root_key = self.root_key.root_key.unwrap_or(config.root_key);
        config.root_key_token = self.root_key.root_key_token.unwrap_or(config.root_key_token);
        config.runtime.node = self.name.unwrap_or(config.runtime.node);
        config.cluster.peer = self.peer.unwrap_or(config.cluster.peer);
        config.cluster.raft = self.raft.unwrap_or(config.cluster.raft);
        config.cluster.zone = self.zone.unwrap_or(config.cluster.zone);
        config.cluster.form |= self.form;
        config.cluster.join = self.join.unwrap_or(config.cluster.join);
        config.telemetry.otlp = self.otlp.unwrap_or(config.telemetry.otlp);
        if let Some(traces_per_million) = self.traces_per_million {
            config.telemetry.traces_per_million = traces_per_million;
        }
        config.insecure_dev |= self.insecure_dev;
        draft.config = config;
        Ok(draft)
    }

    /// Loads and validates the configuration.
    fn load_validated(self) -> Result<ServeConfig, Failure> {
        let mut draft = self.draft()?;
        draft.check();
        draft.finish()
    }

    /// Returns the node configuration without starting the node.
    ///
    /// # Errors
    ///
    /// Fails if the configuration cannot be loaded or is invalid.
    pub fn node(self) -> Result<NodeConfig, Failure> {
        self.load_validated()?.node()
    }
}

/// Reads `[imaging] folder` and `[object_store]` from a configuration file.
pub(crate) fn image_settings(
    path: &std::path::Path,
) -> Result<(PathBuf, Option<node_bucket::StoreConfig>), Failure> {
    let mut draft = Draft::open(path)?;
    draft.apply_variables(variables::from_process_env());
    let config = draft.finish()?;
    Ok((config.imaging.folder, config.object_store.config(config.insecure_dev)?))
}

/// Loads the configuration of a stopped node from its file and the overriding options.
pub(crate) fn stopped_node(
    file: PathBuf,
    data: Option<PathBuf>,
    root_key: RootKeyArguments,
) -> Result<NodeConfig, Failure> {
    let arguments = ServeArguments { config: Some(file), data, root_key, ..Default::default() };
    let mut config = arguments.draft()?.finish()?;
    // Without TLS, the node can only have been started with --insecure-dev.
    config.insecure_dev |= config.tls.certificate.is_empty();
    config.node()
}

/// Runs the command.
///
/// # Errors
///
/// Fails if the configuration is invalid, start-up fails or is interrupted, or the store fails.
pub async fn run(arguments: ServeArguments, screen: Screen) -> Result<(), Failure> {
    if arguments.describe_config {
        node_cli::screen::output(reference::text().trim_end());
        return Ok(());
    }
    if arguments.dump_config {
        node_cli::screen::output(arguments.draft()?.finish()?.render()?.trim_end());
        return Ok(());
    }
    if arguments.check_config {
        return report_config_problems(arguments.draft()?, screen);
    }
    let config = arguments.load_validated()?;
    if config.insecure_dev {
        screen.note(
            "warning: --insecure-dev: no TLS and no authentication; any client that can reach \
             these loopback addresses can read and write all data",
        );
    }
    let mut interrupts = Interrupts::new()?;
    let outside = environment::real();
    let scheme = if config.insecure_dev { "http" } else { "https" };
    let (tracer, telemetry) = config.telemetry.start(&outside, &config.runtime.node)?;
    let cluster = config.cluster.clone();
    let node = NodeConfig { tracer, ..config.node()? };
    cluster.check_is_first(&node).await?;
    // Joining a cluster can take a long time, so startup must be interruptible.
    let node = tokio::select! {
        node = Box::pin(assemble(outside, node)) => node?,
        () = interrupts.wait() => return Err(Failure::failed("interrupted")),
    };
    node_cli::screen::output(&format!("listening {}", addresses(&node)));
    if let Some(address) = node.http_address() {
        screen.note(format!("console {scheme}://{address}/console/"));
    }
    let failed = tokio::select! {
        reason = node.failed() => Some(reason),
        () = interrupts.wait() => None,
    };
    let is_drained = node.stop().await;
    if let Some(telemetry) = telemetry {
        telemetry.finish().await;
    }
    if !is_drained {
        tracing::warn!("work in flight was not finished in time");
    }
    match failed {
        None => Ok(()),
        Some(message) => {
            let code = Some(ErrorCode::StoreStopped.as_str().to_owned());
            Err(Failure::Failed { code, message: format!("the node had to stop: {message}") })
        }
    }
}

fn report_config_problems(mut draft: Draft, screen: Screen) -> Result<(), Failure> {
    draft.check();
    let problems = draft.problems();
    problems.iter().for_each(|problem| screen.say(problem));
    if problems.is_empty() {
        screen.say("the configuration is valid");
    }
    screen.result(&json!({ "ok": problems.is_empty(), "problems": problems }));
    if problems.is_empty() { Ok(()) } else { Err(Failure::Checked) }
}

/// Formats a node's listen addresses in machine-readable form.
pub fn addresses(node: &Node) -> String {
    let named = [
        ("mllp", node.mllp_address()),
        ("http", node.http_address()),
        ("rpc", node.rpc_address()),
        ("dicom", node.dicom_address()),
    ];
    let formatted =
        named.iter().filter_map(|(name, address)| Some(format!("{name}={}", (*address)?)));
    formatted.collect::<Vec<_>>().join(" ")
}

/// Requires TLS and authentication, except with `--insecure-dev`, which requires loopback
/// addresses.
fn check_transport(config: &ServeConfig) -> Result<(), Failure> {
    let code = Some(ErrorCode::TransportSecurityRequired);
    if !config.insecure_dev {
        let is_clustered = !config.cluster.peer.is_empty();
        let missing = [
            (config.tls.certificate.is_empty(), "`certificate` in `[tls]`"),
            (config.identity.directory.is_empty(), "`directory` in `[identity]`"),
            (is_clustered && config.cluster.authorities.is_empty(), "`authorities` in `[cluster]`"),
        ];
        let missing = missing.into_iter().find_map(|(is_missing, what)| is_missing.then_some(what));
        return missing.map_or(Ok(()), |what| {
            let message = format!(
                "a node needs TLS and user accounts: {what} is missing (create them with `medulla \
                 cert dev` and `medulla account add`); --insecure-dev runs without them, on \
                 loopback only"
            );
            Err(Failure::Usage { code, message })
        });
    }
    let rpc = (!config.rpc.is_empty()).then_some(&config.rpc);
    let others = [&config.cluster.peer, &config.cluster.raft, &config.imaging.dicom];
    let cluster = others.into_iter().filter(|address| !address.is_empty());
    for address in [&config.mllp, &config.http].into_iter().chain(rpc).chain(cluster) {
        let resolved = address.to_socket_addrs();
        let mut resolved =
            resolved.map_err(|_| Failure::usage(format!("not an address: {address}")))?;
        if !resolved.all(|address| address.ip().is_loopback()) {
            let message = format!("--insecure-dev listens on loopback only, not on {address}");
            return Err(Failure::Usage { code, message });
        }
    }
    Ok(())
}

/// The signals that request a shutdown.
pub struct Interrupts {
    terminate: Signal,
    interrupt: Signal,
}

impl Interrupts {
    /// Installs the handlers for SIGTERM and SIGINT.
    ///
    /// # Errors
    ///
    /// Fails if a signal handler cannot be installed.
    pub fn new() -> Result<Self, Failure> {
        let failed = |error: std::io::Error| Failure::failed(format!("signals: {error}"));
        let terminate = signal(SignalKind::terminate()).map_err(failed)?;
        let interrupt = signal(SignalKind::interrupt()).map_err(failed)?;
        Ok(Self { terminate, interrupt })
    }

    /// Waits for SIGTERM or SIGINT.
    pub async fn wait(&mut self) {
        tokio::select! {
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn checked(insecure_dev: bool, mllp: &str, http: &str) -> Option<Option<ErrorCode>> {
        let config = ServeConfig {
            insecure_dev,
            mllp: mllp.to_owned(),
            http: http.to_owned(),
            ..ServeConfig::default()
        };
        match check_transport(&config) {
            Ok(()) => None,
            Err(Failure::Usage { code, .. }) => Some(code),
            Err(other) => panic!("not a usage error: {other:?}"),
        }
    }

    #[test]
    fn plain_text_needs_the_flag_and_loopback() {
        let required = Some(Some(ErrorCode::TransportSecurityRequired));
        assert_eq!(checked(true, "127.0.0.1:0", "[::1]:0"), None);
        assert_eq!(checked(false, "127.0.0.1:0", "127.0.0.1:0"), required);
        assert_eq!(checked(true, "0.0.0.0:0", "127.0.0.1:0"), required);
        assert_eq!(checked(true, "127.0.0.1:0", "192.0.2.1:80"), required);
        assert_eq!(checked(true, "127.0.0.1", "127.0.0.1:0"), Some(None));
        let config = ServeConfig {
            insecure_dev: true,
            rpc: "0.0.0.0:0".to_owned(),
            ..ServeConfig::default()
        };
        assert!(check_transport(&config).is_err(), "RPC on loopback only, too");
    }
}
