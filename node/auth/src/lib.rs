//! Authentication and authorisation: certificates, TLS for clients, accounts, tokens and policies.
//! The gateways call this crate. It opens no listeners and contains no clinical logic.

pub mod apps;
pub mod authority;
pub mod certificates;
pub mod check;
mod claims;
mod defaults;
pub mod directory;
pub mod keys;
pub mod lifetimes;
pub mod openid;
pub mod policy;
pub mod refusal;
pub mod replay;
pub mod scope;
pub mod security;
pub mod site_names;
pub mod stored_entries;
pub mod tls;
pub mod token;
mod url;

pub use authority::{Authority, AuthorityError, CertificateUse, IssuedCertificate, ValidDays};
pub use directory::Directory;
pub use policy::{DEFAULT_POLICIES, Policies, PolicyError};
pub use refusal::Refusal;
pub use security::{Identity, Security};
pub use tls::{ClientCertificate, ServerFiles, ServerTls, TlsError};
