//! Parses PEM certificates and keys, and provides the clock for validating them. Used for TLS with
//! clients and between nodes. Error messages never include file content.

use std::sync::Arc;
use std::time::Duration;

use schema_env::Clock;
use tokio_rustls::rustls::RootCertStore;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use tokio_rustls::rustls::time_provider::TimeProvider;

/// Provides the node's clock for certificate validation.
pub struct CertificateClock(pub Arc<dyn Clock>);

impl std::fmt::Debug for CertificateClock {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("CertificateClock")
    }
}

impl TimeProvider for CertificateClock {
    fn current_time(&self) -> Option<UnixTime> {
        let micros = u64::try_from(self.0.wall_unix_micros()).ok()?;
        Some(UnixTime::since_unix_epoch(Duration::from_micros(micros)))
    }
}

/// Parses one or more PEM certificates. `what` describes them in error messages.
///
/// # Errors
/// Returns an error message if the text is malformed or contains no certificate.
pub fn chain(pem: &str, what: &str) -> Result<Vec<CertificateDer<'static>>, String> {
    let read: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
    match read {
        Ok(chain) if !chain.is_empty() => Ok(chain),
        Ok(_) => Err(format!("{what}: no certificate found")),
        Err(_) => Err(format!("{what} cannot be read")),
    }
}

/// Parses PEM CA certificates into a trust store. `what` describes them in error messages.
///
/// # Errors
/// Returns an error message if there is no certificate or any of them is unusable.
pub fn authorities(pem: &str, what: &str) -> Result<Arc<RootCertStore>, String> {
    let mut roots = RootCertStore::empty();
    for authority in chain(pem, what)? {
        roots
            .add(authority)
            .map_err(|error| format!("{what}: a certificate cannot be used: {error}"))?;
    }
    Ok(Arc::new(roots))
}

/// Parses a PEM private key.
///
/// # Errors
/// Returns an error message if the text contains no valid key.
pub fn private_key(pem: &str) -> Result<PrivateKeyDer<'static>, String> {
    let key = PrivateKeyDer::from_pem_slice(pem.as_bytes());
    key.map_err(|_| "the private key cannot be read".to_owned())
}
