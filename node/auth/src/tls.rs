//! Server-side TLS for client connections. The handshake happens on the first read, so that an idle
//! client does not block the listener. Certificates are reloaded without a restart. The client side
//! is in `node/client::tls`, and TLS between nodes is in `node/rpc::peer`.

mod stream;

use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use schema_env::Clock;
use schema_env::net::{BoxedStream, Listener, NetFuture};
use stream::TlsStream;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::crypto::aws_lc_rs;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::{RootCertStore, ServerConfig, version};

use crate::certificates::{self, CertificateClock};

/// The handshake timeout, in milliseconds.
pub const HANDSHAKE_MS_MAX: u64 = 5_000;

/// The content of a server's TLS files, in PEM format.
#[derive(Clone, PartialEq, Eq)]
pub struct ServerFiles {
    /// The server's certificate, followed by any intermediate certificates.
    pub certificate_chain_pem: String,
    /// The server's private key.
    pub private_key_pem: String,
    /// The CAs trusted for client certificates. If empty, client certificates are not used.
    pub client_authorities_pem: String,
}

impl std::fmt::Debug for ServerFiles {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("ServerFiles(..)")
    }
}

/// Whether clients must present a certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClientCertificate {
    /// A certificate is optional. Clients without one authenticate by other means.
    Optional,
    /// A certificate is required.
    Required,
}

/// The ALPN protocols in order of preference (RFC 7301). HTTP/2 lets a browser keep any number of
/// pages open at once.
const WEB_PROTOCOLS: [&[u8]; 2] = [b"h2", b"http/1.1"];

/// An error for an unusable certificate or key. It identifies the file but never includes its
/// content.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("TLS: {0}")]
pub struct TlsError(String);

/// The current TLS configuration, shared by any number of listeners. Cheap to clone.
#[derive(Clone)]
pub struct ServerTls {
    current: Arc<RwLock<Configs>>,
    clock: Arc<dyn Clock>,
}

struct Configs {
    optional: Arc<ServerConfig>,
    /// Like `optional`, with the ALPN protocols for HTTP.
    web: Arc<ServerConfig>,
    required: Option<Arc<ServerConfig>>,
}

impl ServerTls {
    /// Creates a TLS 1.2 and 1.3 configuration from these files.
    ///
    /// # Errors
    /// Returns a [`TlsError`] if a certificate or key cannot be used.
    pub fn new(files: &ServerFiles, clock: Arc<dyn Clock>) -> Result<Self, TlsError> {
        let current = Arc::new(RwLock::new(configs(files, &clock)?));
        Ok(Self { current, clock })
    }

    /// Replaces the certificates and key for new connections.
    ///
    /// # Errors
    /// Returns a [`TlsError`] if the files cannot be used. The previous files then remain in use.
    pub fn replace(&self, files: &ServerFiles) -> Result<(), TlsError> {
        let configs = configs(files, &self.clock)?;
        *self.current.write().unwrap_or_else(PoisonError::into_inner) = configs;
        Ok(())
    }

    /// Wraps a listener in TLS.
    ///
    /// # Errors
    /// Returns a [`TlsError`] if client certificates are required but no client CA is configured.
    pub fn protect(
        &self,
        listener: Box<dyn Listener>,
        clients: ClientCertificate,
    ) -> Result<Box<dyn Listener>, TlsError> {
        self.config(clients)?;
        Ok(Box::new(TlsListener { listener, tls: self.clone(), clients: Some(clients) }))
    }

    /// Wraps an HTTP/1.1 and HTTP/2 listener in TLS. Client certificates are optional.
    #[must_use]
    pub fn protect_web(&self, listener: Box<dyn Listener>) -> Box<dyn Listener> {
        Box::new(TlsListener { listener, tls: self.clone(), clients: None })
    }

    fn web(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.current.read().unwrap_or_else(PoisonError::into_inner).web)
    }

    fn config(&self, clients: ClientCertificate) -> Result<Arc<ServerConfig>, TlsError> {
        let current = self.current.read().unwrap_or_else(PoisonError::into_inner);
        match clients {
            ClientCertificate::Optional => Ok(Arc::clone(&current.optional)),
            ClientCertificate::Required => current.required.clone().ok_or_else(|| {
                TlsError(
                    "client certificates are required, but no client CA is configured".to_owned(),
                )
            }),
        }
    }
}

struct TlsListener {
    listener: Box<dyn Listener>,
    tls: ServerTls,
    /// `None` for an HTTP listener.
    clients: Option<ClientCertificate>,
}

impl Listener for TlsListener {
    fn local_address(&self) -> io::Result<SocketAddr> {
        self.listener.local_address()
    }

    fn accept(&self) -> NetFuture<'_, BoxedStream> {
        Box::pin(async move {
            let stream = self.listener.accept().await?;
            let config = match self.clients {
                Some(clients) => self.tls.config(clients).map_err(io::Error::other)?,
                None => self.tls.web(),
            };
            let handshake_timeout = Duration::from_millis(HANDSHAKE_MS_MAX);
            let stream = TlsStream::new(stream, TlsAcceptor::from(config), handshake_timeout);
            Ok(Box::new(stream) as BoxedStream)
        })
    }
}

fn configs(files: &ServerFiles, clock: &Arc<dyn Clock>) -> Result<Configs, TlsError> {
    let authorities = match files.client_authorities_pem.as_str() {
        "" => None,
        pem => Some(certificates::authorities(pem, "the client authorities").map_err(TlsError)?),
    };
    let config = |clients| config(files, authorities.as_ref(), clients, clock).map(Arc::new);
    let required = match &authorities {
        Some(_) => Some(config(ClientCertificate::Required)?),
        None => None,
    };
    let optional = config(ClientCertificate::Optional)?;
    let mut web = ServerConfig::clone(&optional);
    web.alpn_protocols = WEB_PROTOCOLS.map(<[u8]>::to_vec).to_vec();
    Ok(Configs { optional, web: Arc::new(web), required })
}

fn config(
    files: &ServerFiles,
    authorities: Option<&Arc<RootCertStore>>,
    clients: ClientCertificate,
    clock: &Arc<dyn Clock>,
) -> Result<ServerConfig, TlsError> {
    let failed = |what: &str, error: &dyn std::fmt::Display| TlsError(format!("{what}: {error}"));
    let provider = Arc::new(aws_lc_rs::default_provider());
    let clock = Arc::new(CertificateClock(Arc::clone(clock)));
    let builder = ServerConfig::builder_with_details(Arc::clone(&provider), clock)
        .with_protocol_versions(&[&version::TLS13, &version::TLS12])
        .map_err(|error| failed("versions", &error))?;
    let builder = match authorities {
        None => builder.with_no_client_auth(),
        Some(roots) => {
            let verifier = WebPkiClientVerifier::builder_with_provider(Arc::clone(roots), provider);
            let verifier = match clients {
                ClientCertificate::Optional => verifier.allow_unauthenticated(),
                ClientCertificate::Required => verifier,
            };
            let verifier =
                verifier.build().map_err(|error| failed("client authorities", &error))?;
            builder.with_client_cert_verifier(verifier)
        }
    };
    let chain = &files.certificate_chain_pem;
    let chain = certificates::chain(chain, "the certificate of the server").map_err(TlsError)?;
    let key = certificates::private_key(&files.private_key_pem).map_err(TlsError)?;
    builder
        .with_single_cert(chain, key)
        .map_err(|error| failed("the certificate of the server", &error))
}

/// Returns the name of a client certificate, which is its first DNS name.
fn name_of(certificate: &CertificateDer<'_>) -> Option<String> {
    let parsed = webpki::EndEntityCert::try_from(certificate).ok()?;
    parsed.valid_dns_names().next().map(str::to_owned)
}

#[cfg(test)]
#[path = "tls_test.rs"]
mod tests;
