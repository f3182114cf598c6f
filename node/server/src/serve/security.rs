//! The `[tls]` and `[identity]` configuration sections: the node's certificate, its users and their
//! permissions. The files are reloaded while the node runs.

use std::io::{ErrorKind, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use node_app::{SecurityConfig, SecurityFiles, SecuritySource};
use node_auth::openid::ProviderClient;
use node_auth::security::Site;
use node_auth::{DEFAULT_POLICIES, Policies, ServerFiles};
use node_cli::directory_file::{read_directory, text};
use node_cli::environment;
use node_cli::failure::Failure;
use schema_env::Rng;
use schema_types::ids::TenantId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::key_sets::{KeySets, TokenEndpoints};

/// The default session key file of a standalone node, in the data directory.
const SESSION_KEY_FILE: &str = "session.key";

/// The `[tls]` section.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct TlsSection {
    /// PEM file with the server's certificate and its intermediates. If set, every listener uses
    /// TLS.
    pub(crate) certificate: String,
    /// PEM file with the certificate's private key.
    private_key: String,
    /// PEM file with the CA certificates that verify clients. HL7 v2 senders need a client
    /// certificate.
    client_authorities: String,
}

/// The `[identity]` section.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct IdentitySection {
    /// TOML file with accounts, clients, certificates and identity providers; `medulla account`
    /// edits it.
    pub(crate) directory: String,
    /// File of Cedar policies. If empty, the built-in policies are used.
    policies: String,
    /// File with the 32-byte key that signs sessions. All nodes need the same key. If empty,
    /// `session.key` in the data directory is used.
    session_key: String,
    /// Audience (`aud`) that clients must specify in their signed assertions.
    token_address: String,
}

impl Default for IdentitySection {
    fn default() -> Self {
        Self {
            directory: String::new(),
            policies: String::new(),
            session_key: String::new(),
            token_address: "medulla".to_owned(),
        }
    }
}

/// Loads the files that the sections reference.
struct Files {
    tls: TlsSection,
    directory: String,
    /// The policy file. If empty, the built-in policies are used.
    policies: String,
    key_sets: KeySets,
    /// The warnings of the previous read, so that each is logged once.
    warned: Mutex<Vec<String>>,
}

impl Files {
    fn warn(&self, warnings: Vec<String>) {
        let mut warned = self.warned.lock().unwrap_or_else(PoisonError::into_inner);
        for warning in warnings.iter().filter(|warning| !warned.contains(warning)) {
            tracing::warn!(file = %self.directory, "{warning}");
        }
        *warned = warnings;
    }
}

impl SecuritySource for Files {
    fn read(&self) -> Result<SecurityFiles, String> {
        let TlsSection { certificate, private_key, client_authorities } = &self.tls;
        let tls = ServerFiles {
            certificate_chain_pem: text(certificate)?,
            private_key_pem: text(private_key)?,
            client_authorities_pem: match client_authorities.as_str() {
                "" => String::new(),
                file => text(file)?,
            },
        };
        let policies = match self.policies.as_str() {
            "" => DEFAULT_POLICIES.to_owned(),
            file => text(file)?,
        };
        let mut directory = read_directory(&self.directory)?;
        self.warn(directory.warnings());
        self.key_sets.fill(&mut directory)?;
        Ok(SecurityFiles { tls, directory, policies })
    }

    fn provider_client(&self) -> Option<Arc<dyn ProviderClient>> {
        Some(Arc::new(TokenEndpoints::new()))
    }
}

/// Returns the errors in the files that the sections reference.
pub(super) fn unusable_files(tls: &TlsSection, identity: &IdentitySection) -> Vec<String> {
    let TlsSection { certificate, private_key, client_authorities } = tls;
    let plain = [certificate, private_key, client_authorities, &identity.session_key];
    let named = |file: &&&String| !file.is_empty();
    let mut problems: Vec<String> = plain
        .iter()
        .filter(named)
        .filter_map(|file| std::fs::metadata(file).err().map(|error| (file, error.kind())))
        .map(|(file, kind)| format!("{file:?}: {kind}"))
        .collect();
    if !identity.directory.is_empty() {
        let directory = read_directory(&identity.directory);
        problems.extend(directory.and_then(|directory| directory.check()).err());
    }
    if !identity.policies.is_empty() {
        let policies = text(&identity.policies).and_then(|text| {
            let wrong = |error| format!("{:?}: {error}", identity.policies);
            Policies::new(&text).map(drop).map_err(wrong)
        });
        problems.extend(policies.err());
    }
    problems
}

/// Converts the sections to the node's security configuration.
pub(crate) fn config(
    tls: &TlsSection,
    identity: &IdentitySection,
    data: &Path,
    tenant: TenantId,
) -> Result<SecurityConfig, Failure> {
    let IdentitySection { directory, policies, session_key, token_address } = identity.clone();
    let session_key = match session_key.as_str() {
        "" => session_key_at(&data.join(SESSION_KEY_FILE))?,
        file => read_key(Path::new(file))?.ok_or_else(|| {
            Failure::usage(format!("the session key file {file:?} does not exist"))
        })?,
    };
    let (key_sets, warned) = (KeySets::start(), Mutex::default());
    let source = Arc::new(Files { tls: tls.clone(), directory, policies, key_sets, warned });
    Ok(SecurityConfig { source, site: Site { session_key, token_address, tenant } })
}

fn read_key(path: &Path) -> Result<Option<[u8; 32]>, Failure> {
    let wrong = |what: &str| Failure::usage(format!("{}: {what}", path.display()));
    match std::fs::read(path) {
        Ok(bytes) => {
            bytes.try_into().map(Some).map_err(|_| wrong("a session key must have 32 bytes"))
        }
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(wrong(&error.kind().to_string())),
    }
}

/// Loads the session key of a standalone node, generating it on first start.
fn session_key_at(path: &Path) -> Result<[u8; 32], Failure> {
    if let Some(key) = read_key(path)? {
        return Ok(key);
    }
    let mut key = [0; 32];
    let rng: Arc<dyn Rng> = environment::real().rng;
    rng.fill(&mut key);
    let write = || {
        if let Some(folder) = path.parent() {
            std::fs::create_dir_all(folder)?;
        }
        let mut options = std::fs::OpenOptions::new();
        let mut file = options.write(true).create_new(true).mode(0o600).open(path)?;
        file.write_all(&key)?;
        file.sync_all()
    };
    let failed =
        |error: std::io::Error| Failure::failed(format!("{}: {}", path.display(), error.kind()));
    write().map_err(failed)?;
    Ok(key)
}
