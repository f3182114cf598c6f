//! Client-side TLS: trusted CAs and client certificates.

use std::io;
use std::sync::Arc;

use schema_env::net::{BoxedDuplex, BoxedStream};
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::client::WantsClientCert;
use tokio_rustls::rustls::crypto::aws_lc_rs;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use tokio_rustls::rustls::{ConfigBuilder, RootCertStore, version};

pub use tokio_rustls::rustls::ClientConfig as TlsConfig;

/// An unusable certificate or key. The message identifies the item but never includes its contents.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("TLS: {0}")]
pub struct TlsError(String);

/// Builds a TLS 1.2 and 1.3 configuration that trusts the given CAs and optionally presents a
/// client certificate and key. All inputs are PEM.
///
/// # Errors
/// Returns [`TlsError`] if a certificate or the key is missing or invalid.
pub fn tls_config(
    authorities_pem: &str,
    own: Option<(String, String)>,
) -> Result<TlsConfig, TlsError> {
    let mut roots = RootCertStore::empty();
    // System CA bundles can contain unusable certificates, which are skipped.
    roots.add_parsable_certificates(certificates(authorities_pem, "the CA certificates")?);
    let Some((chain, key)) = own else {
        return Ok(builder_with_roots(roots).with_no_client_auth());
    };
    let chain = certificates(&chain, "the client's certificate")?;
    let key = PrivateKeyDer::from_pem_slice(key.as_bytes())
        .map_err(|_| TlsError("the client's key cannot be read".to_owned()))?;
    let config = builder_with_roots(roots).with_client_auth_cert(chain, key);
    config.map_err(|error| TlsError(format!("the client's certificate: {error}")))
}

/// Returns a configuration that trusts no server.
#[must_use]
pub fn believes_nobody() -> TlsConfig {
    builder_with_roots(RootCertStore::empty()).with_no_client_auth()
}

/// Performs the TLS handshake with the server at `host:port` over an open stream.
///
/// # Errors
/// Fails on a network error or if the server's certificate is not accepted.
pub async fn shake_hands(
    config: &Arc<TlsConfig>,
    address: &str,
    stream: BoxedStream,
) -> io::Result<BoxedDuplex> {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned());
    let name = name.map_err(io::Error::other)?;
    Ok(Box::new(TlsConnector::from(Arc::clone(config)).connect(name, stream).await?))
}

fn certificates(pem: &str, what: &str) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let read: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
    let chain = read.map_err(|_| TlsError(format!("{what} cannot be read")))?;
    if chain.is_empty() {
        Err(TlsError(format!("{what}: no certificate found")))
    } else {
        Ok(chain)
    }
}

fn builder_with_roots(roots: RootCertStore) -> ConfigBuilder<TlsConfig, WantsClientCert> {
    let builder = TlsConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()));
    let builder = builder.with_protocol_versions(&[&version::TLS13, &version::TLS12]);
    #[expect(clippy::expect_used, reason = "the built-in provider supports both versions")]
    let builder = builder.expect("TLS 1.2 and 1.3");
    builder.with_root_certificates(roots)
}
