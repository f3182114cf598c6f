//! RPC authentication: logins and the rights that they grant. One implementation requires a token.
//! The other trusts the caller and is for development.

use std::sync::Arc;

use actors_core::purpose;
use node_auth::{Identity, Refusal, Security};
use schema_types::error_code::ErrorCode;
use schema_types::ids::PrincipalId;

use crate::failure::Failure;

/// The maximum length of a principal's name, in bytes.
const PRINCIPAL_BYTES_MAX: usize = 256;

/// The credentials that a client presents at login.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Credentials {
    /// An unauthenticated name.
    Development {
        /// The claimed principal.
        principal: String,
        /// Purpose of use.
        purpose: String,
    },
    /// A session token or a token from an identity provider.
    Bearer {
        /// The token.
        token: Token,
        /// Purpose of use.
        purpose: String,
    },
}

impl Credentials {
    /// Returns the requested purpose of use.
    pub(crate) const fn purpose(&self) -> &String {
        let (Self::Development { purpose, .. } | Self::Bearer { purpose, .. }) = self;
        purpose
    }

    /// Returns the claimed principal. A token's principal is unknown until the token is verified,
    /// so a placeholder is returned.
    pub(crate) fn claimed_principal(&self) -> &str {
        match self {
            Self::Development { principal, .. } => principal,
            Self::Bearer { .. } => "unproven",
        }
    }
}

/// A bearer token. Anyone who obtains it can use it.
#[derive(Clone, PartialEq, Eq)]
pub struct Token(pub String);

impl std::fmt::Debug for Token {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Token(..)")
    }
}

/// The rights granted to a principal at login. No capability of the session can exceed them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Grants {
    /// The principal, as recorded in the audit log.
    pub principal: PrincipalId,
    /// The permitted purposes of use. The first is the session's, and the others can be selected by
    /// restricting a capability.
    pub purposes: Vec<String>,
    /// Whether writes are forbidden.
    pub read_only: bool,
    /// The visible fields, or `None` for all fields.
    pub fields: Option<Vec<u16>>,
    /// Whether administrative calls are allowed.
    pub admin: bool,
    /// The authenticated identity, if any; policies then authorise each call.
    pub identity: Option<Arc<Identity>>,
}

/// Maps credentials to a principal and its grants. Called once per login, on an RPC thread: it
/// must not block.
pub trait Authenticator: Send + Sync + 'static {
    /// Verifies the credentials and returns their grants.
    ///
    /// # Errors
    /// Returns `MED-AUTH-002` if the credentials are rejected, or `MED-AUTH-001` if the purpose of
    /// use is invalid.
    fn login(&self, credentials: &Credentials) -> Result<Grants, Failure>;
}

/// Trusts every caller. Used only by nodes started with `--insecure-dev`, on loopback.
#[derive(Debug, Clone, Copy, Default)]
pub struct DevelopmentAuthenticator;

impl Authenticator for DevelopmentAuthenticator {
    fn login(&self, credentials: &Credentials) -> Result<Grants, Failure> {
        let Credentials::Development { principal, purpose: requested } = credentials else {
            let reason = "this node runs with --insecure-dev and does not accept tokens";
            return Err(Failure::new(ErrorCode::LoginRefused, reason));
        };
        if principal.is_empty() || principal.len() > PRINCIPAL_BYTES_MAX {
            let reason = "the principal's name must have 1 to 256 bytes";
            return Err(Failure::new(ErrorCode::LoginRefused, reason));
        }
        grants(PrincipalId::new(principal.as_str()), requested, None)
    }
}

/// Validates the requested purpose and grants all rights for it. Other purposes can be selected by
/// restriction.
fn grants(
    principal: PrincipalId,
    requested: &String,
    identity: Option<Arc<Identity>>,
) -> Result<Grants, Failure> {
    purpose::check(requested).map_err(|_| {
        let reason = "the purpose of use is missing or not accepted";
        Failure::new(ErrorCode::PurposeRefused, reason)
    })?;
    let others = purpose::PURPOSES_OF_USE.iter().filter(|other| *other != requested);
    let purposes = std::iter::once(requested.clone()).chain(others.map(|one| (*one).to_owned()));
    let purposes = purposes.collect();
    Ok(Grants { principal, purposes, read_only: false, fields: None, admin: true, identity })
}

/// Accepts any valid token. Policies then authorise each call.
pub struct TokenAuthenticator(pub Arc<Security>);

impl Authenticator for TokenAuthenticator {
    fn login(&self, credentials: &Credentials) -> Result<Grants, Failure> {
        let Credentials::Bearer { token, purpose } = credentials else {
            let reason = "this node requires a token";
            return Err(Failure::new(ErrorCode::LoginRefused, reason));
        };
        let refused = |refusal: Refusal| Failure {
            code: refusal.code(),
            message: refusal.to_string().into(),
            retry_after_ms: 0,
        };
        let identity = Arc::new(self.0.authenticate_token(&token.0).map_err(refused)?);
        grants(identity.principal.clone(), purpose, Some(identity))
    }
}
