//! The `[cluster]` configuration section, and the request with which a new node joins a cluster.

use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::sync::Arc;

use futures::future::BoxFuture;
use node_app::cluster::{ClusterConfig, Join, JoinError, Membership, PeerSecurity, TlsFiles};
use node_app::{DirectoryKind, NodeConfig};
use node_cli::client::remote::Api;
use node_cli::failure::Failure;
use schema_env::real::RealDisk;
use schema_types::error_code::ErrorCode;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The id of the node that forms a cluster.
const FIRST_ID: u64 = 1;

/// The `[cluster]` section.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ClusterSection {
    /// Forms a new cluster, unless the data directory already belongs to one. Can be combined with
    /// `join` so that all nodes share one configuration: then only the node whose certificate is
    /// for ID 1 forms a cluster, and only if no cluster responds at the `join` URL.
    pub(crate) form: bool,
    /// URL of a node in the cluster to join, unless the data directory already belongs to a
    /// cluster. A node with a certificate waits to join until the node ID in that certificate is
    /// the next ID that the cluster will assign.
    pub(crate) join: String,
    /// Address for calls from other nodes, which must be able to reach it. If empty, the node is
    /// not in a cluster.
    pub(crate) peer: String,
    /// Address for Raft, which other nodes must be able to reach.
    pub(crate) raft: String,
    /// Host name or address at which other nodes reach `peer` and `raft`. It is resolved for each
    /// connection, so its IP address may change. If empty, the listen addresses are used.
    host: String,
    /// Failure domain, such as a rack, room or site. Shards are spread across zones.
    pub(crate) zone: String,
    /// PEM file with the cluster's CA certificates. If set, nodes use mutual TLS with each other
    /// and with the store.
    pub(crate) authorities: String,
    /// PEM file with this node's certificate and its intermediates.
    pub(crate) certificate: String,
    /// PEM file with the certificate's private key.
    pub(crate) private_key: String,
    /// Additional public keys (hexadecimal) whose signatures on audit heads are trusted. After a
    /// cluster is lost, list the `audit-signing.pub` of each of its nodes.
    trusted_audit_keys: Vec<String>,
    /// Target number of Raft voters.
    voters_max: usize,
    /// Moves, splits and merges shards to balance load.
    balances: bool,
    /// How long a stopping node waits for others to take over its shards, milliseconds.
    pub(super) drain_ms: u64,
    /// How long a node may fail to renew its lease before it loses its shards, milliseconds. Read
    /// when the cluster is formed.
    pub(super) lease_ms: u64,
    /// How long a hand-off step may take before the leader intervenes, milliseconds. Read when the
    /// cluster is formed.
    pub(super) step_patience_ms: u64,
}

impl Default for ClusterSection {
    fn default() -> Self {
        let unset = SocketAddr::from(([127, 0, 0, 1], 0));
        let cluster = ClusterConfig::new(Membership::Form, unset, unset);
        Self {
            form: false,
            join: String::new(),
            peer: String::new(),
            raft: String::new(),
            host: String::new(),
            zone: cluster.zone,
            authorities: String::new(),
            certificate: String::new(),
            private_key: String::new(),
            trusted_audit_keys: Vec::new(),
            voters_max: cluster.voters_max,
            balances: cluster.balances,
            drain_ms: cluster.drain_ms,
            lease_ms: cluster.timeouts.lease_ms,
            step_patience_ms: cluster.timeouts.step_patience_ms,
        }
    }
}

impl ClusterSection {
    /// Converts the section to the node's configuration. Returns `None` if the node is not in a
    /// cluster.
    pub(crate) fn config(&self) -> Result<Option<ClusterConfig>, Failure> {
        if self.peer.is_empty() && self.raft.is_empty() {
            let is_asked = self.form || !self.join.is_empty();
            let message = "--form and --join need --peer and --raft, the node's own addresses";
            return if is_asked { Err(Failure::usage(message)) } else { Ok(None) };
        }
        if !matches!(self.voters_max, 1 | 3 | 5) {
            return Err(Failure::usage("voters_max must be 1, 3 or 5"));
        }
        let security = peer_security([&self.authorities, &self.certificate, &self.private_key])?;
        let certified = security.certified_peer_id().map(|peer| peer.number());
        let membership = match (self.form, &self.join[..], certified) {
            (true, "", _) | (true, _, Some(FIRST_ID)) => Membership::Form,
            (false, "", _) => Membership::Join(Arc::new(NoJoinTarget)),
            (true, _, None) => {
                let message =
                    "use either --form or --join; using both requires a certificate in [cluster]";
                return Err(Failure::usage(message));
            }
            (_, url, _) => Membership::Join(Arc::new(HttpJoin { api: api(url)?, certified })),
        };
        let (peer, raft) = (fixed_address(&self.peer)?, fixed_address(&self.raft)?);
        let mut config = ClusterConfig::new(membership, peer, raft);
        config.host = self.host([peer, raft])?;
        config.zone.clone_from(&self.zone);
        config.security = security;
        config.voters_max = self.voters_max;
        config.balances = self.balances;
        config.drain_ms = self.drain_ms;
        config.timeouts.lease_ms = self.lease_ms;
        config.timeouts.step_patience_ms = self.step_patience_ms;
        Ok(Some(config))
    }
}

impl ClusterSection {
    fn host(&self, listening: [SocketAddr; 2]) -> Result<Option<String>, Failure> {
        if self.host.is_empty() {
            let is_everywhere = listening.iter().any(|address| address.ip().is_unspecified());
            let message = "other nodes cannot reach an address such as 0.0.0.0: set host in \
                [cluster] to a name or address at which they can reach this node";
            return if is_everywhere { Err(Failure::usage(message)) } else { Ok(None) };
        }
        let is_name =
            self.host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte));
        if is_name || self.host.parse::<IpAddr>().is_ok() {
            return Ok(Some(self.host.clone()));
        }
        Err(Failure::usage(format!(
            "[cluster] host must be a name or an IP address without a port: {}",
            self.host
        )))
    }

    /// Prevents a node from forming a second cluster if one already responds at `join`. The first
    /// node would otherwise do so after losing its disk.
    pub(crate) async fn check_is_first(&self, node: &NodeConfig) -> Result<(), Failure> {
        let forms =
            node.cluster.as_ref().is_some_and(|it| matches!(it.membership, Membership::Form));
        if !forms || self.join.is_empty() {
            return Ok(());
        }
        if matches!(DirectoryKind::of(&RealDisk, &node.data)?, DirectoryKind::Member { .. }) {
            return Ok(());
        }
        match api(&self.join)?.get("/health").await {
            Err(Failure::Failed { code: None, .. }) => Ok(()),
            Ok(_) | Err(_) => Err(Failure::Failed {
                code: Some(ErrorCode::ClusterRefused.as_str().to_owned()),
                message: format!(
                    "a cluster answers at {}, but this node's data directory is empty: join as a \
                     new node, with a certificate for the next id",
                    self.join
                ),
            }),
        }
    }

    /// Decodes the trusted audit keys.
    pub(crate) fn audit_keys(&self) -> Result<Vec<[u8; 32]>, Failure> {
        let wrong = |key: &String| {
            Failure::usage(format!("expected a key of 64 hexadecimal digits: {key}"))
        };
        let read = |key: &String| {
            let digits = |at: usize| u8::from_str_radix(key.get(at..at + 2)?, 16).ok();
            let bytes: Option<Vec<u8>> = (0..64).step_by(2).map(digits).collect();
            bytes.filter(|_| key.len() == 64).and_then(|bytes| bytes.try_into().ok())
        };
        self.trusted_audit_keys.iter().map(|key| read(key).ok_or_else(|| wrong(key))).collect()
    }
}

/// Configures mutual TLS from the CA, certificate and key files, or plaintext if all three are
/// empty.
pub(crate) fn peer_security(files: [&str; 3]) -> Result<PeerSecurity, Failure> {
    if files.iter().all(|file| file.is_empty()) {
        return Ok(PeerSecurity::InsecureDevelopment);
    }
    let read = |file: &str| {
        let wrong = |what: &dyn std::fmt::Display| Failure::usage(format!("{file:?}: {what}"));
        std::fs::read_to_string(file).map_err(|error| wrong(&error.kind()))
    };
    let [authorities, certificate, key] = files;
    Ok(PeerSecurity::MutualTls(TlsFiles {
        authorities_pem: read(authorities)?,
        certificate_chain_pem: read(certificate)?,
        private_key_pem: read(key)?,
    }))
}

/// Resolves an address that is advertised to other nodes and therefore needs a fixed port.
fn fixed_address(text: &str) -> Result<SocketAddr, Failure> {
    let address = text.to_socket_addrs().ok().and_then(|mut found| found.next());
    let address = address.ok_or_else(|| Failure::usage(format!("not an address: {text}")))?;
    if address.port() == 0 {
        return Err(Failure::usage(format!(
            "an address advertised to other nodes needs a fixed port: {text}"
        )));
    }
    Ok(address)
}

fn api(url: &str) -> Result<Api, Failure> {
    Api::new(url, Some("node".to_owned()), "HSYSADMIN".to_owned())
}

/// Sends the join request to a node's operator API.
struct HttpJoin {
    api: Api,
    /// The node ID in this node's certificate.
    certified: Option<u64>,
}

impl Join for HttpJoin {
    fn ask(&self, request: Value) -> BoxFuture<'_, Result<Value, JoinError>> {
        Box::pin(async move {
            if let Some(id) = self.certified {
                let nodes =
                    self.api.list("/api/v1/nodes", &[], "nodes").await.map_err(to_join_error)?;
                check_id_is_next(id, &request["spec"]["name"], &nodes)?;
            }
            self.api.post("/api/v1/nodes".to_owned(), &request).await.map_err(to_join_error)
        })
    }
}

/// Checks that the certificate's ID is the next one. IDs are assigned sequentially, and a node
/// cannot use an ID that differs from its certificate.
fn check_id_is_next(id: u64, name: &Value, nodes: &[Value]) -> Result<(), JoinError> {
    let newest = nodes.iter().filter_map(|node| node["id"].as_u64()).max().unwrap_or(0);
    // The node may already be registered if the response to an earlier join request was lost.
    let has_asked = nodes.iter().any(|node| node["id"] == id && node["node"] == *name);
    if id == newest + 1 || has_asked {
        return Ok(());
    }
    let reason = format!("the certificate is for node {id}, and the next id is {}", newest + 1);
    Err(JoinError { reason, may_repeat: id > newest })
}

fn to_join_error(failure: Failure) -> JoinError {
    match failure {
        Failure::Failed { code: Some(code), message } => {
            // A rejection is final. All other errors are retried.
            let may_repeat = code != "MED-CLUS-001" && code != "MED-NODE-013";
            JoinError { reason: format!("{code}: {message}"), may_repeat }
        }
        other @ (Failure::Usage { .. } | Failure::Failed { .. } | Failure::Checked) => {
            JoinError { reason: other.line().unwrap_or_default(), may_repeat: true }
        }
    }
}

/// The join method for a data directory that must already belong to a cluster. It always fails.
struct NoJoinTarget;

impl Join for NoJoinTarget {
    fn ask(&self, _request: Value) -> BoxFuture<'_, Result<Value, JoinError>> {
        let reason =
            "the data directory does not belong to a cluster: use --form or --join URL".to_owned();
        Box::pin(async move { Err(JoinError { reason, may_repeat: false }) })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn section(form: bool, join: &str, peer: &str) -> ClusterSection {
        let (join, peer) = (join.to_owned(), peer.to_owned());
        ClusterSection { form, join, raft: peer.clone(), peer, ..ClusterSection::default() }
    }

    #[test]
    fn cluster_requires_fixed_addresses() {
        let peer = "127.0.0.1:7001";
        assert!(section(false, "", "").config().unwrap().is_none());
        assert!(section(true, "", peer).config().unwrap().is_some());
        assert!(section(false, "http://127.0.0.1:1", peer).config().unwrap().is_some());
        assert!(section(false, "", peer).config().unwrap().is_some(), "already a cluster member");
        let wrong = [
            section(true, "", ""),
            section(true, "http://127.0.0.1:1", peer),
            section(true, "", "127.0.0.1:0"),
            section(true, "", "nowhere"),
            section(false, "ftp://x", peer),
            ClusterSection { voters_max: 2, ..section(true, "", peer) },
        ];
        for section in wrong {
            assert!(section.config().is_err(), "{section:?}");
        }
    }

    #[test]
    fn wildcard_listen_address_requires_a_host() {
        let host = |host: &str| {
            let section =
                ClusterSection { host: host.to_owned(), ..section(true, "", "0.0.0.0:7") };
            section.config().map(|config| config.unwrap().host)
        };
        for right in ["medulla-1.medulla-nodes", "10.0.0.1", "fd00::1"] {
            assert_eq!(host(right).unwrap().as_deref(), Some(right));
        }
        for wrong in ["", "a:7101", "https://a"] {
            assert!(host(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_node_joins_when_the_next_id_is_that_of_its_certificate() {
        let nodes = [json!({ "id": 1, "node": "a" }), json!({ "id": 2, "node": "b" })];
        let turn =
            |id, name: &str| check_id_is_next(id, &json!(name), &nodes).map_err(|it| it.may_repeat);
        assert_eq!(turn(3, "c"), Ok(()));
        assert_eq!(turn(4, "d"), Err(true), "it waits for the third");
        assert_eq!(turn(2, "b"), Ok(()), "the request is retried");
        assert_eq!(turn(2, "c"), Err(false), "node ids are never reused");
    }

    #[test]
    fn audit_keys_are_64_digits() {
        let section = |key: &str| ClusterSection {
            trusted_audit_keys: vec![key.to_owned()],
            ..ClusterSection::default()
        };
        assert_eq!(section(&"0a".repeat(32)).audit_keys().unwrap(), [[10; 32]]);
        for key in ["", "0a", &"0g".repeat(32), &"é".repeat(32)] {
            assert!(section(key).audit_keys().is_err(), "{key}");
        }
    }
}
