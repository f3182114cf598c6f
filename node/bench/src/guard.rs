//! Security setup for a benchmark node with authentication: a CA, certificates and an identity
//! directory that exist only for the node's lifetime.

use std::sync::Arc;

use node_app::{SecurityConfig, SecurityFiles, SecuritySource};
use node_auth::directory::{CertificateHolder, Rights};
use node_auth::security::Site;
use node_auth::{
    Authority, CertificateUse, DEFAULT_POLICIES, Directory, Security, ServerFiles, ValidDays,
};
use node_client::tls::{TlsConfig, tls_config};
use node_client::{Credentials, TokenSource};
use schema_env::Rng;
use schema_types::ids::TenantId;

use crate::error::BenchError;
use crate::patient_commands::PRINCIPAL;
use crate::plan::NodeEndpoint;

/// The validity period of the certificates, which are discarded after the run.
const VALID: ValidDays = ValidDays { from: (2020, 1, 1), until: (2099, 1, 1) };
/// The callers' roles: `system` to write and `clinician` to read.
const ROLES: [&str; 2] = ["system", "clinician"];

/// Matching security settings for a node and its callers.
pub struct Guard {
    /// The node's security configuration.
    pub config: SecurityConfig,
    tls: Arc<TlsConfig>,
}

#[derive(Clone)]
struct Files(SecurityFiles);

impl SecuritySource for Files {
    fn read(&self) -> Result<SecurityFiles, String> {
        Ok(self.0.clone())
    }
}

/// A token source that issues a new token for each login.
struct Tokens(Arc<Security>);

impl TokenSource for Tokens {
    fn token(&self) -> String {
        // On failure, send an empty token and let the node report the error.
        self.0.token_of_certificate(PRINCIPAL, "").map(|one| one.token).unwrap_or_default()
    }
}

impl Guard {
    /// Creates new security settings for a node on the loopback interface.
    ///
    /// # Errors
    /// Returns [`BenchError::Outside`] if the certificates cannot be created.
    pub fn new(rng: &Arc<dyn Rng>, tenant: &str) -> Result<Self, BenchError> {
        let failed = |error: &dyn std::fmt::Display| BenchError::outside("certificates", error);
        let authority = Authority::new(VALID).map_err(|error| failed(&error))?;
        let own = authority.issue(&["127.0.0.1".to_owned()], CertificateUse::Server, VALID);
        let own = own.map_err(|error| failed(&error))?;
        let tls = tls_config(authority.certificate_pem().unwrap_or_default(), None);
        let tls = Arc::new(tls.map_err(|error| failed(&error))?);
        let rights = Rights { roles: ROLES.map(str::to_owned).to_vec(), ..Rights::default() };
        let certificate = vec![CertificateHolder { name: PRINCIPAL.to_owned(), rights }];
        let files = SecurityFiles {
            tls: ServerFiles {
                certificate_chain_pem: own.certificate_pem,
                private_key_pem: own.private_key_pem,
                client_authorities_pem: authority.certificate_pem().unwrap_or_default().to_owned(),
            },
            directory: Directory { certificate, ..Directory::default() },
            policies: DEFAULT_POLICIES.to_owned(),
        };
        let mut session_key = [0; 32];
        rng.fill(&mut session_key);
        let (token_address, tenant) = ("medulla".to_owned(), TenantId::new(tenant));
        let site = Site { session_key, token_address, tenant };
        Ok(Self { config: SecurityConfig { source: Arc::new(Files(files)), site }, tls })
    }

    /// Returns the connection settings for callers of the node at `address`. `security` issues
    /// their tokens.
    #[must_use]
    pub fn door(&self, address: String, security: &Arc<Security>) -> NodeEndpoint {
        let credentials = Credentials::Bearer(Arc::new(Tokens(Arc::clone(security))));
        NodeEndpoint { address, credentials, tls: Some(Arc::clone(&self.tls)) }
    }
}
