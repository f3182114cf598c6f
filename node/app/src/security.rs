//! Security of a node outside development: TLS on every listener, authentication, and policies.
//! Certificates and the directory are reloaded while the node runs; a session that is revoked at
//! one node ends at all.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use actors_store::{CommitError, KeyRange, Store, Transaction, keys};
use node_auth::check;
use node_auth::openid::ProviderClient;
use node_auth::security::Site;
use node_auth::{ClientCertificate, Directory, Policies, Security, ServerFiles, ServerTls};
use node_env::Listener;
use tokio::sync::watch;

use crate::cluster::Governance;
use crate::environment::Environment;
use crate::error::NodeError;

/// How often files and other nodes' revocations are looked at, milliseconds. All nodes know about a
/// revoked session within two such times.
const LOOK_MS: u64 = 1_000;
/// By when whoever is out at one node is out at all, in open streams too.
const OUT_WITHIN_MS: u64 = 5_000;
const _: () = assert!(2 * LOOK_MS < OUT_WITHIN_MS);
/// How often a node that starts looks whether it knows what its cluster decided, milliseconds.
const LOOK_SOON_MS: u64 = 20;
/// The row with the names of what was ended, and when.
const REVOKED: &str = "ended";
/// Tries to add to it.
const TRIES_MAX: usize = 8;

/// What an administrator may change while the node runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SecurityFiles {
    /// The server's certificate, and whose certificates clients may show.
    pub tls: ServerFiles,
    /// Who is known.
    pub directory: Directory,
    /// Policies in Cedar, for as long as the cluster keeps none.
    pub policies: String,
}

/// Where these come from.
pub trait SecuritySource: Send + Sync + 'static {
    /// Reads them.
    ///
    /// # Errors
    /// In words for the administrator.
    fn read(&self) -> Result<SecurityFiles, String>;

    /// The client for logins at identity providers; without one they fail.
    fn provider_client(&self) -> Option<Arc<dyn ProviderClient>> {
        None
    }
}

/// How clients authenticate.
#[derive(Clone)]
pub struct SecurityConfig {
    /// Certificates, the directory and policies.
    pub source: Arc<dyn SecuritySource>,
    /// What all nodes of the site share.
    pub site: Site,
}

impl std::fmt::Debug for SecurityConfig {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("SecurityConfig(..)")
    }
}

/// Policies with unknown names stay in force; the administrator is warned.
fn warn_of_names(policies: &str, roles: &BTreeSet<String>) {
    for finding in check::check(policies, roles).unwrap_or_default() {
        tracing::warn!(finding = %finding, "a policy may not do what it is meant to");
    }
}

/// The guard of a running node.
pub(crate) struct Guard {
    pub(crate) security: Arc<Security>,
    pub(crate) policies: Arc<Policies>,
    tls: ServerTls,
    source: Arc<dyn SecuritySource>,
    files: SecurityFiles,
    /// What the cluster decided, as far as the node knows; `None` where there is no cluster.
    governance: Option<GovernanceSource>,
    /// What is in force.
    governed: Governance,
    /// Whether a cluster may have policies that speak of further roles.
    is_in_cluster: bool,
}

/// Gives what the cluster decided; nothing until the node knows.
pub(crate) type GovernanceSource = Box<dyn Fn() -> Option<Governance> + Send + Sync>;

fn refused(reason: impl std::fmt::Display) -> NodeError {
    NodeError::Security { reason: reason.to_string() }
}

impl Guard {
    /// The guard of a node; none for development.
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
        let files = config.source.read().map_err(refused)?;
        let (clock, rng) = (&environment.clock, &environment.rng);
        let outside = (Arc::clone(clock), Arc::clone(rng));
        let security = Security::new(files.directory.clone(), config.site.clone(), outside);
        let guard = Self {
            security: Arc::new(security.map_err(refused)?),
            policies: Arc::new(Policies::new(&files.policies).map_err(refused)?),
            tls: ServerTls::new(&files.tls, Arc::clone(clock)).map_err(refused)?,
            source: Arc::clone(&config.source),
            files,
            governance: None,
            governed: Governance::default(),
            is_in_cluster,
        };
        guard.check_roles(&guard.files).map_err(refused)?;
        if let Some(client) = config.source.provider_client() {
            guard.security.set_provider_client(client);
        }
        guard.security.know_certificate(&guard.files.tls);
        warn_of_names(&guard.files.policies, &guard.security.known_roles());
        Ok(guard)
    }

    /// Refuses roles that no policy speaks of, and tells who gives tokens which ones count. What a
    /// cluster decides later may speak of more: there they are told to the administrator only.
    fn check_roles(&self, files: &SecurityFiles) -> Result<(), String> {
        let mut named = self.policies.roles();
        if let Ok(own) = Policies::new(&files.policies) {
            named.extend(own.roles());
        }
        let known = files.directory.known_roles(&named);
        let checked = files.directory.check_roles(&known);
        match checked {
            Err(error) if !self.is_in_cluster => return Err(error),
            Err(error) => tracing::warn!(error, "somebody has a role that no policy speaks of"),
            Ok(()) => {}
        }
        self.security.know_roles(known);
        Ok(())
    }

    /// From now on the cluster's policies hold, and until they are known none allows anything.
    pub(crate) fn govern_by(&mut self, source: GovernanceSource) -> Result<(), NodeError> {
        self.governance = Some(source);
        self.policies.replace("").map_err(refused)?;
        self.take_governance();
        Ok(())
    }

    /// Whether the cluster has been heard.
    fn take_governance(&mut self) -> bool {
        let Some(source) = &self.governance else { return true };
        let Some(governance) = source() else { return false };
        if self.policies.count() > 0 && governance == self.governed {
            return true;
        }
        self.governed = governance;
        self.enforce();
        true
    }

    /// Puts the policies into force that hold by files and cluster.
    fn enforce(&self) {
        let Governance { policies, suspended } = &self.governed;
        self.security.suspend(suspended.clone());
        // What cannot be read allows nobody more: the policies of before stay.
        let text = policies.as_ref().unwrap_or(&self.files.policies);
        match self.policies.replace(text) {
            Ok(()) => {
                tracing::info!(count = self.policies.count(), "policies came into force");
                if let Err(error) = self.check_roles(&self.files) {
                    tracing::warn!(error, "somebody has a role that no policy speaks of");
                }
                warn_of_names(text, &self.security.known_roles());
            }
            Err(error) => tracing::warn!(error = %error, "policies cannot be used"),
        }
    }

    /// Puts TLS in front of a listener.
    pub(crate) fn protect(
        &self,
        listener: Box<dyn Listener>,
        clients: ClientCertificate,
    ) -> Result<Box<dyn Listener>, NodeError> {
        self.tls.protect(listener, clients).map_err(refused)
    }

    /// Puts TLS in front of a listener for HTTP.
    pub(crate) fn protect_web(&self, listener: Box<dyn Listener>) -> Box<dyn Listener> {
        self.tls.protect_web(listener)
    }

    /// Keeps certificates, directory and ended sessions fresh until the node stops.
    pub(crate) async fn watch(
        mut self,
        store: Arc<dyn Store>,
        mut stopping: watch::Receiver<bool>,
    ) {
        let (step, soon) = (Duration::from_millis(LOOK_MS), Duration::from_millis(LOOK_SOON_MS));
        let mut is_governed = self.take_governance();
        while !is_governed
            && tokio::time::timeout(soon, stopping.wait_for(|stop| *stop)).await.is_err()
        {
            is_governed = self.take_governance();
        }
        while tokio::time::timeout(step, stopping.wait_for(|stop| *stop)).await.is_err() {
            self.take_files();
            self.take_governance();
            // The next look tries again.
            if let Err(error) = self.share_revoked(&store).await {
                tracing::debug!(error = %error, "ended sessions were not compared with the store");
            }
        }
    }

    fn take_files(&mut self) {
        let files = match self.source.read() {
            Ok(files) if files == self.files => return,
            Ok(files) => files,
            Err(error) => {
                tracing::warn!(error = %error, "certificates and directory stay as they were");
                return;
            }
        };
        let taken = self.tls.replace(&files.tls).map_err(|error| error.to_string());
        if taken.is_ok() {
            self.security.know_certificate(&files.tls);
        }
        let taken = taken.and_then(|()| self.check_roles(&files));
        match taken.and_then(|()| self.security.replace(files.directory.clone())) {
            Ok(()) => tracing::info!("certificates and directory were taken anew"),
            Err(error) => {
                tracing::warn!(error = %error, "certificates or directory cannot be used");
            }
        }
        let is_ruled_anew = files.policies != self.files.policies;
        // What cannot be used is said once.
        self.files = files;
        if is_ruled_anew && self.governed.policies.is_none() {
            self.enforce();
        }
    }

    /// Tells the store what was ended here, and takes over what was ended elsewhere.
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
                if !self.security.note_revoked(name, *at) {
                    return Err("no room for more ended sessions".to_owned());
                }
            }
            let all = self.security.revoked();
            // What is over goes with the next change.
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
        Err("others change it all the time".to_owned())
    }
}
