//! Production security of a node: TLS on every listener, authentication and policies. Certificates
//! and the identity directory are reloaded at run time. A session revoked on one node is revoked on
//! all nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use actors_store::{CommitError, KeyRange, Store, Transaction, keys};
use node_auth::check;
use node_auth::openid::ProviderClient;
use node_auth::security::Site;
use node_auth::{ClientCertificate, Directory, Policies, Security, ServerFiles, ServerTls};
use schema_env::Listener;
use tokio::sync::watch;

use crate::cluster::Governance;
use crate::environment::Environment;
use crate::error::NodeError;

/// The interval between polls of the security files and other nodes' revocations, in milliseconds.
/// A revocation reaches all nodes within two intervals.
const POLL_INTERVAL_MS: u64 = 1_000;
/// The time within which a revocation takes effect on all nodes, including open streams.
const REVOKED_WITHIN_MS: u64 = 5_000;
const _: () = assert!(2 * POLL_INTERVAL_MS < REVOKED_WITHIN_MS);
/// The interval at which a starting node polls for its cluster's policies, in milliseconds.
const STARTUP_POLL_MS: u64 = 20;
/// The key of the row that lists revoked principals and sessions with their revocation times.
const REVOKED: &str = "ended";
/// The maximum number of attempts to update the revocation row.
const TRIES_MAX: usize = 8;

/// The security settings that an administrator can change while the node runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SecurityFiles {
    /// The server's certificate and the CAs trusted for client certificates.
    pub tls: ServerFiles,
    /// The identity directory.
    pub directory: Directory,
    /// The Cedar policies that apply while the cluster has none.
    pub policies: String,
}

/// A source of security settings.
pub trait SecuritySource: Send + Sync + 'static {
    /// Reads the current settings.
    ///
    /// # Errors
    /// Returns an error message for the administrator if they cannot be read.
    fn read(&self) -> Result<SecurityFiles, String>;

    /// Returns the client for logins through identity providers. Without a client, these logins
    /// fail.
    fn provider_client(&self) -> Option<Arc<dyn ProviderClient>> {
        None
    }
}

/// The configuration of client authentication.
#[derive(Clone)]
pub struct SecurityConfig {
    /// The source of the certificates, identity directory and policies.
    pub source: Arc<dyn SecuritySource>,
    /// The settings shared by all nodes of the site.
    pub site: Site,
}

impl std::fmt::Debug for SecurityConfig {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("SecurityConfig(..)")
    }
}

/// Warns the administrator about unknown names in policies. The policies remain in force.
fn warn_of_unknown_names(policies: &str, roles: &BTreeSet<String>) {
    for finding in check::check(policies, roles).unwrap_or_default() {
        tracing::warn!(finding = %finding, "a policy may not work as intended");
    }
}

/// The TLS, authentication and policy state of a running node.
pub(crate) struct Guard {
    pub(crate) security: Arc<Security>,
    pub(crate) policies: Arc<Policies>,
    tls: ServerTls,
    source: Arc<dyn SecuritySource>,
    files: SecurityFiles,
    /// The source of the cluster-wide settings. `None` on a standalone node.
    governance: Option<GovernanceSource>,
    /// The cluster-wide settings currently in force.
    governed: Governance,
    /// Whether the node is in a cluster, whose policies may refer to additional roles.
    is_in_cluster: bool,
}

/// A function that returns the cluster-wide settings, or `None` until the node has received them.
pub(crate) type GovernanceSource = Box<dyn Fn() -> Option<Governance> + Send + Sync>;

fn security_error(reason: impl std::fmt::Display) -> NodeError {
    NodeError::Security { reason: reason.to_string() }
}

impl Guard {
    /// Creates the guard of a node, or returns `None` in development mode.
    pub(crate) fn of(
        environment: &Environment,
        security: Option<&SecurityConfig>,
        is_in_cluster: bool,
    ) -> Result<Option<Self>, NodeError> {
        security.map(|security| Self::new(environment, security, is_in_cluster)).transpose()
    }

    fn new(
        environment: &Environment,
        config: &SecurityConfig,
        is_in_cluster: bool,
    ) -> Result<Self, NodeError> {
        let files = config.source.read().map_err(security_error)?;
        let (clock, rng) = (&environment.clock, &environment.rng);
        let security = Security::new(
            files.directory.clone(),
            config.site.clone(),
            Arc::clone(clock),
            Arc::clone(rng),
        );
        let guard = Self {
            security: Arc::new(security.map_err(security_error)?),
            policies: Arc::new(Policies::new(&files.policies).map_err(security_error)?),
            tls: ServerTls::new(&files.tls, Arc::clone(clock)).map_err(security_error)?,
            source: Arc::clone(&config.source),
            files,
            governance: None,
            governed: Governance::default(),
            is_in_cluster,
        };
        guard.check_roles(&guard.files).map_err(security_error)?;
        if let Some(client) = config.source.provider_client() {
            guard.security.set_provider_client(client);
        }
        guard.security.set_server_certificate(&guard.files.tls);
        warn_of_unknown_names(&guard.files.policies, &guard.security.known_roles());
        Ok(guard)
    }

    /// Rejects roles that no policy mentions, and passes the valid roles to the token issuer. In a
    /// cluster, unknown roles only cause a warning, because later cluster policies may mention
    /// them.
    fn check_roles(&self, files: &SecurityFiles) -> Result<(), String> {
        let mut named = self.policies.roles();
        if let Ok(own) = Policies::new(&files.policies) {
            named.extend(own.roles());
        }
        let known = files.directory.known_roles(&named);
        let checked = files.directory.check_roles(&known);
        match checked {
            Err(error) if !self.is_in_cluster => return Err(error),
            Err(error) => tracing::warn!(error, "an identity has a role that no policy mentions"),
            Ok(()) => {}
        }
        self.security.set_known_roles(known);
        Ok(())
    }

    /// Switches to the cluster's policies. All access is denied until they have been received.
    pub(crate) fn govern_by(&mut self, source: GovernanceSource) -> Result<(), NodeError> {
        self.governance = Some(source);
        self.policies.replace("").map_err(security_error)?;
        self.refresh_governance();
        Ok(())
    }

    /// Applies the cluster-wide settings if they have changed. Returns `false` if they have not
    /// been received yet.
    fn refresh_governance(&mut self) -> bool {
        let Some(source) = &self.governance else { return true };
        let Some(governance) = source() else { return false };
        if self.policies.count() > 0 && governance == self.governed {
            return true;
        }
        self.governed = governance;
        self.enforce();
        true
    }

    /// Applies the cluster's policies, or those from the files if the cluster has none.
    fn enforce(&self) {
        let Governance { policies, suspended } = &self.governed;
        self.security.suspend(suspended.clone());
        // Invalid policies grant no additional access: the previous policies remain in force.
        let text = policies.as_ref().unwrap_or(&self.files.policies);
        match self.policies.replace(text) {
            Ok(()) => {
                tracing::info!(count = self.policies.count(), "policies came into force");
                if let Err(error) = self.check_roles(&self.files) {
                    tracing::warn!(error, "an identity has a role that no policy mentions");
                }
                warn_of_unknown_names(text, &self.security.known_roles());
            }
            Err(error) => tracing::warn!(error = %error, "policies cannot be used"),
        }
    }

    /// Wraps a listener in TLS.
    pub(crate) fn protect(
        &self,
        listener: Box<dyn Listener>,
        clients: ClientCertificate,
    ) -> Result<Box<dyn Listener>, NodeError> {
        self.tls.protect(listener, clients).map_err(security_error)
    }

    /// Wraps an HTTP listener in TLS.
    pub(crate) fn protect_web(&self, listener: Box<dyn Listener>) -> Box<dyn Listener> {
        self.tls.protect_web(listener)
    }

    /// Keeps the certificates, identity directory and revoked sessions up to date until the node
    /// stops.
    pub(crate) async fn watch(
        mut self,
        store: Arc<dyn Store>,
        mut stopping: watch::Receiver<bool>,
    ) {
        let (step, soon) =
            (Duration::from_millis(POLL_INTERVAL_MS), Duration::from_millis(STARTUP_POLL_MS));
        let mut is_governed = self.refresh_governance();
        while !is_governed
            && tokio::time::timeout(soon, stopping.wait_for(|stop| *stop)).await.is_err()
        {
            is_governed = self.refresh_governance();
        }
        while tokio::time::timeout(step, stopping.wait_for(|stop| *stop)).await.is_err() {
            self.reload_files();
            self.refresh_governance();
            // A failure is retried at the next poll.
            if let Err(error) = self.share_revoked(&store).await {
                tracing::debug!(error = %error, "revoked sessions were not synchronised with the \
                    store");
            }
        }
    }

    fn reload_files(&mut self) {
        let files = match self.source.read() {
            Ok(files) if files == self.files => return,
            Ok(files) => files,
            Err(error) => {
                tracing::warn!(error = %error, "reload failed; keeping the previous certificates \
                    and directory");
                return;
            }
        };
        let taken = self.tls.replace(&files.tls).map_err(|error| error.to_string());
        if taken.is_ok() {
            self.security.set_server_certificate(&files.tls);
        }
        let taken = taken.and_then(|()| self.check_roles(&files));
        match taken.and_then(|()| self.security.replace(files.directory.clone())) {
            Ok(()) => tracing::info!("certificates and directory were reloaded"),
            Err(error) => {
                tracing::warn!(error = %error, "certificates or directory cannot be used");
            }
        }
        let is_ruled_anew = files.policies != self.files.policies;
        // Remember even invalid files, so that the warning is logged only once.
        self.files = files;
        if is_ruled_anew && self.governed.policies.is_none() {
            self.enforce();
        }
    }

    /// Writes this node's revocations to the store and applies those of other nodes.
    async fn share_revoked(&self, store: &Arc<dyn Store>) -> Result<(), String> {
        let key = keys::meta(REVOKED);
        for _ in 0..TRIES_MAX {
            let snapshot = store.begin().await.map_err(|error| error.to_string())?;
            let stored = snapshot.get(&key).await.map_err(|error| error.to_string())?;
            let stored: BTreeMap<String, u64> = match &stored {
                Some(bytes) => serde_json::from_slice(bytes).map_err(|error| error.to_string())?,
                None => BTreeMap::new(),
            };
            for (name, at) in &stored {
                if !self.security.apply_revocation(name, *at) {
                    return Err("the list of revoked sessions is full".to_owned());
                }
            }
            let all = self.security.revoked();
            // Write only if this node has a revocation that the store lacks. Expired entries alone
            // cause no write; they are removed with the next one.
            if all.iter().all(|(name, at)| stored.get(name) == Some(at)) {
                return Ok(());
            }
            let mut transaction = Transaction::at(store, snapshot);
            transaction.add_read_conflict(KeyRange::single(&key));
            let row = serde_json::to_vec(&all).map_err(|error| error.to_string())?;
            transaction.set(key.clone(), row);
            match store.commit(transaction.into_request()).await {
                Ok(_) => return Ok(()),
                Err(CommitError::Conflict | CommitError::TooOld) => {}
                Err(error) => return Err(error.to_string()),
            }
        }
        Err("too many conflicts with concurrent updates".to_owned())
    }
}
