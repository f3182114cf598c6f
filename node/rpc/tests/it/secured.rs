//! Tests of mutual TLS for Raft and the development store over real sockets: which clients are
//! accepted or rejected, and that rejected clients do not block others.

mod raft;
mod store;

use std::sync::Arc;

use node_rpc::peer::{PeerSecurity, TlsFiles};
use node_rpc::secured::SecuredConfig;
use schema_env::real::{RealClock, TcpNetwork};

use crate::peer::world::{Authority, soon, until};

fn config(files: TlsFiles) -> SecuredConfig {
    config_with(PeerSecurity::MutualTls(files))
}

fn plaintext() -> SecuredConfig {
    config_with(PeerSecurity::InsecureDevelopment)
}

fn config_with(security: PeerSecurity) -> SecuredConfig {
    SecuredConfig::new(security, Arc::new(RealClock::new()), Arc::new(TcpNetwork))
}

type Metrics = Arc<dyn Fn() -> Vec<(String, u64)> + Send + Sync>;

fn count(metrics: &Metrics, name: &str) -> u64 {
    metrics().into_iter().find(|(known, _)| known == name).unwrap().1
}

/// Waits until a network has counted a fault once.
async fn counted(metrics: &Metrics, network: &str, fault: &str) {
    let name = format!("medulla_{network}_fault_{fault}_total");
    until(&name, || count(metrics, &name) == 1).await;
}
