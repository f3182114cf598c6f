//! `medulla store`: serves the embedded store to several nodes, for a development cluster without
//! FoundationDB.

use std::io::ErrorKind;
use std::net::ToSocketAddrs;
use std::path::PathBuf;
use std::sync::Arc;

use actors_store::Store;
use node_app::NodeError;
use node_app::layout::STORE_FOLDER;
use node_app::sealing::{self, maintain_keys};
use node_cli::commands::keys::RootKeyArguments;
use node_cli::environment;
use node_cli::failure::Failure;
use node_cli::screen::{Screen, output};
use node_rpc::peer::PeerStartError;
use node_rpc::secured::{SecuredConfig, StoreAcceptor};
use node_store_embedded::{EmbeddedStore, Environment, OpenError, Options};
use node_store_remote::{RemoteServer, ServedStore, ServerConfig};
use schema_types::error_code::ErrorCode;
use tokio::sync::watch;

use crate::serve::{Interrupts, peer_security};

/// Serve one embedded store to several nodes, for development; it is not highly available
#[derive(Debug, Clone, clap::Args)]
#[command(
    after_help = "Example:\n  medulla store --data ./shared-store --listen 127.0.0.1:7400\n  \
    medulla serve --insecure-dev --store tcp://127.0.0.1:7400 --form \\\n    \
    --peer 127.0.0.1:7101 --raft 127.0.0.1:7201"
)]
pub struct StoreArguments {
    /// Data directory; created when missing
    #[arg(long, value_name = "DIR")]
    data: PathBuf,
    #[command(flatten)]
    root_key: RootKeyArguments,
    /// The address to listen on for nodes; port 0 selects a free port
    #[arg(long, value_name = "ADDR", default_value = "127.0.0.1:7400")]
    listen: String,
    /// The cluster's CA certificates in PEM format; if set, nodes connect with mutual TLS
    #[arg(long, value_name = "FILE", requires = "certificate", default_value = "")]
    authorities: String,
    /// The certificate for the name medulla-store, with any intermediate certificates, in PEM
    /// format
    #[arg(long, value_name = "FILE", requires = "private_key", default_value = "")]
    certificate: String,
    /// The certificate's private key, in PEM format
    #[arg(long, value_name = "FILE", requires = "authorities", default_value = "")]
    private_key: String,
}

/// Runs the command.
///
/// # Errors
///
/// Fails if the TLS files, the store or its keys cannot be opened, or the address cannot be bound.
pub async fn run(arguments: StoreArguments, screen: Screen) -> Result<(), Failure> {
    let files = [&arguments.authorities, &arguments.certificate, &arguments.private_key];
    let security = peer_security(files.map(|file| &file[..]))?;
    let mut interrupts = Interrupts::new()?;
    let store = open(&arguments.data)?;
    let (files, root) =
        (Arc::clone(&store) as Arc<dyn Store>, arguments.root_key.root(&arguments.data)?);
    let node_app::Environment { disk, rng, .. } = environment::real();
    let rows = sealing::open(files, &disk, &rng, &arguments.data, Some(&root)).await;
    let rows = rows.map_err(|error| Failure::from(NodeError::from(error)))?;
    let stopping = watch::Sender::new(false);
    if let Some(sealed) = rows.sealed.clone() {
        let (data, stopped) = (arguments.data.clone(), stopping.subscribe());
        let looking = async move { maintain_keys(sealed, disk, rng, &data, stopped).await };
        tokio::spawn(looking);
    }
    let served = ServedStore::new(Arc::clone(&rows.port));
    let address = arguments.listen.to_socket_addrs().ok().and_then(|mut found| found.next());
    let address =
        address.ok_or_else(|| Failure::usage(format!("not an address: {}", arguments.listen)))?;
    let real = environment::real();
    let secured = SecuredConfig::new(security, real.clock, real.network);
    let acceptor = StoreAcceptor::bind(address, secured).await.map_err(listen_failure)?;
    screen.note(
        "warning: one process, one disk: if this store stops, the whole cluster stops; for \
         development only",
    );
    output(&format!("listening store={}", acceptor.local_address()));
    let server = RemoteServer::start(Arc::clone(&served), acceptor, ServerConfig::default());
    let stopped = tokio::select! {
        reason = served.until_stopped() => Some(reason),
        () = interrupts.wait() => None,
    };
    if !server.shut_down().await {
        tracing::warn!("not every session ended in time");
    }
    stopping.send_replace(true);
    store.close();
    match stopped {
        None => Ok(()),
        Some(message) => {
            let code = Some(ErrorCode::StoreStopped.as_str().to_owned());
            Err(Failure::Failed { code, message: format!("the store stopped: {message}") })
        }
    }
}

fn open(data: &std::path::Path) -> Result<Arc<EmbeddedStore>, Failure> {
    let real = environment::real();
    let failed = |error: OpenError| Failure::from(NodeError::from(error));
    real.disk.create_dir(data).map_err(|error| Failure::from(NodeError::from(error)))?;
    let outside = Environment {
        disk: real.disk,
        clock: real.clock,
        rng: real.rng,
        execution: real.execution,
    };
    let options = Options::new(data.join(STORE_FOLDER));
    Ok(Arc::new(EmbeddedStore::open(outside, &options).map_err(failed)?))
}

fn listen_failure(error: PeerStartError) -> Failure {
    let code = match &error {
        PeerStartError::NotLoopback(_) => Some(ErrorCode::TransportSecurityRequired),
        PeerStartError::Listen { source, .. } if source.kind() == ErrorKind::AddrInUse => {
            Some(ErrorCode::AddressInUse)
        }
        PeerStartError::Listen { .. }
        | PeerStartError::Config(_)
        | PeerStartError::Certificates(_)
        | PeerStartError::Gateway(_) => None,
    };
    let code = code.map(|code| code.as_str().to_owned());
    Failure::Failed { code, message: error.to_string() }
}
