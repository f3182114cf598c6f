//! Mutual TLS between nodes. The cluster has one CA, and each node has a certificate whose subject
//! alternative name is the node id. Only TLS 1.3 is used, without resumption, so every session
//! authenticates both sides. The ALPN protocol name identifies the network, so a connection cannot
//! be accepted by a different network.

use std::net::SocketAddr;
use std::sync::Arc;

use node_auth::certificates::{self, CertificateClock};
use schema_env::{BoxedDuplex, BoxedStream, Clock};
use tokio_rustls::rustls::client::{Resumption, verify_server_name};
use tokio_rustls::rustls::crypto::{CryptoProvider, aws_lc_rs};
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use tokio_rustls::rustls::server::{
    NoServerSessionStorage, ParsedCertificate, WebPkiClientVerifier,
};
use tokio_rustls::rustls::{ClientConfig, CommonState, RootCertStore, ServerConfig, version};
use tokio_rustls::{TlsAcceptor, TlsConnector};
use webpki::EndEntityCert;

use super::config::{PeerSecurity, TlsFiles};
use super::error::PeerStartError;
use super::fault::PeerFault;
use super::id::{PeerId, STORE_CERTIFICATE_NAME};

/// The TLS exporter label used to derive the session secret.
const SECRET_LABEL: &[u8] = b"EXPORTER-medulla-peer-session";

/// The identity that a process presents in its certificate.
#[derive(Debug, Clone, Copy)]
pub(crate) enum CertificateRole {
    Node(PeerId),
    /// The server of the development store.
    Store,
}

impl CertificateRole {
    fn certificate_name(self) -> String {
        match self {
            Self::Node(peer) => peer.certificate_name(),
            Self::Store => STORE_CERTIFICATE_NAME.to_owned(),
        }
    }

    fn is_named_in(self, certificate: &CertificateDer<'_>) -> bool {
        match self {
            Self::Node(peer) => node_of(certificate) == Ok(peer),
            Self::Store => check_name(certificate, STORE_CERTIFICATE_NAME).is_ok(),
        }
    }
}

/// How the connections of a network are protected.
#[derive(Clone)]
pub(crate) enum Protection {
    /// Mutual TLS.
    Tls { acceptor: TlsAcceptor, connector: TlsConnector, protocol: &'static [u8] },
    /// No protection, for development on loopback addresses.
    Plaintext,
}

/// An established connection. The peer is authenticated unless the connection is plaintext.
pub(crate) struct Protected {
    pub(crate) stream: BoxedDuplex,
    /// A secret shared only by the two ends of this connection; all zeros for plaintext.
    pub(crate) secret: [u8; 32],
    /// The peer's certificate.
    certificate: Option<CertificateDer<'static>>,
}

impl Protected {
    /// Returns the authenticated peer node, or `None` for a plaintext connection.
    pub(crate) fn peer(&self) -> Result<Option<PeerId>, PeerFault> {
        self.certificate.as_ref().map(node_of).transpose()
    }

    /// Checks that the peer's certificate, if any, matches its claimed id.
    pub(crate) fn verify_peer(&self, peer: PeerId) -> Result<(), PeerFault> {
        match self.peer()? {
            Some(proven) if proven != peer => Err(PeerFault::WrongIdentity),
            Some(_) | None => Ok(()),
        }
    }
}

impl PeerSecurity {
    /// Returns the node named in the local certificate, or `None` if there is no certificate or it
    /// does not name a node.
    #[must_use]
    pub fn certified_peer_id(&self) -> Option<PeerId> {
        let Self::MutualTls(files) = self else { return None };
        let chain = certificates::chain(&files.certificate_chain_pem, "certificate").ok()?;
        node_of(chain.first()?).ok()
    }
}

/// Returns the single node that a certificate names. A certificate for several nodes is rejected
/// because it would allow impersonation.
fn node_of(certificate: &CertificateDer<'_>) -> Result<PeerId, PeerFault> {
    let parsed = EndEntityCert::try_from(certificate).map_err(|_| PeerFault::WrongIdentity)?;
    let mut nodes = parsed.valid_dns_names().filter_map(PeerId::from_certificate_name);
    match (nodes.next(), nodes.next()) {
        (Some(node), None) => Ok(node),
        (None, _) | (Some(_), Some(_)) => Err(PeerFault::WrongIdentity),
    }
}

fn check_name(certificate: &CertificateDer<'_>, name: &str) -> Result<(), PeerFault> {
    let parsed = ParsedCertificate::try_from(certificate).map_err(|_| PeerFault::WrongIdentity)?;
    verify_server_name(&parsed, &server_name(name)?).map_err(|_| PeerFault::WrongIdentity)
}

fn server_name(name: &str) -> Result<ServerName<'static>, PeerFault> {
    ServerName::try_from(name.to_owned()).map_err(|_| PeerFault::WrongIdentity)
}

impl Protection {
    pub(crate) fn new(
        security: &PeerSecurity,
        own: CertificateRole,
        protocol: &'static [u8],
        clock: &Arc<dyn Clock>,
    ) -> Result<Self, PeerStartError> {
        match security {
            PeerSecurity::InsecureDevelopment => Ok(Self::Plaintext),
            PeerSecurity::MutualTls(files) => mutual_tls_protection(files, own, protocol, clock),
        }
    }

    /// Checks that a plaintext connection has a loopback peer address.
    pub(crate) fn check_plaintext_peer(&self, other: SocketAddr) -> Result<(), PeerFault> {
        if matches!(self, Self::Plaintext) && !other.ip().is_loopback() {
            return Err(PeerFault::NotLoopback);
        }
        Ok(())
    }

    /// Encrypts an incoming connection.
    pub(crate) async fn accept(&self, stream: BoxedStream) -> Result<Protected, PeerFault> {
        match self {
            Self::Plaintext => Ok(plaintext_connection(stream)),
            Self::Tls { acceptor, protocol, .. } => {
                let stream = acceptor.accept(stream).await.map_err(|e| PeerFault::of_io(&e))?;
                let (_, session) = stream.get_ref();
                let secret = session.export_keying_material([0; 32], SECRET_LABEL, None);
                let proof = verify_handshake(session, protocol, secret.ok())?;
                Ok(Protected::new(Box::new(stream), proof))
            }
        }
    }

    /// Secures an outgoing connection and verifies that the peer's certificate matches `name`.
    pub(crate) async fn connect(
        &self,
        stream: BoxedStream,
        name: &str,
    ) -> Result<Protected, PeerFault> {
        match self {
            Self::Plaintext => Ok(plaintext_connection(stream)),
            Self::Tls { connector, protocol, .. } => {
                let connecting = connector.connect(server_name(name)?, stream);
                let stream = connecting.await.map_err(|e| PeerFault::of_io(&e))?;
                let (_, session) = stream.get_ref();
                let secret = session.export_keying_material([0; 32], SECRET_LABEL, None);
                let proof = verify_handshake(session, protocol, secret.ok())?;
                Ok(Protected::new(Box::new(stream), proof))
            }
        }
    }
}

fn plaintext_connection(stream: BoxedStream) -> Protected {
    Protected { stream, secret: [0; 32], certificate: None }
}

/// The session secret and peer certificate obtained from a handshake.
struct HandshakeProof {
    secret: [u8; 32],
    certificate: CertificateDer<'static>,
}

impl Protected {
    fn new(stream: BoxedDuplex, proof: HandshakeProof) -> Self {
        Self { stream, secret: proof.secret, certificate: Some(proof.certificate) }
    }
}

fn verify_handshake(
    session: &CommonState,
    protocol: &[u8],
    secret: Option<[u8; 32]>,
) -> Result<HandshakeProof, PeerFault> {
    // Check the protocol here, because the TLS handshake itself accepts a client that offers no
    // ALPN protocol.
    if session.alpn_protocol() != Some(protocol) {
        return Err(PeerFault::OtherNetwork);
    }
    let chain = session.peer_certificates();
    let certificate = chain.and_then(|chain| chain.first()).ok_or(PeerFault::NoCertificate)?;
    let secret = secret.ok_or(PeerFault::TlsFailed)?;
    Ok(HandshakeProof { secret, certificate: certificate.clone() })
}

fn mutual_tls_protection(
    files: &TlsFiles,
    own: CertificateRole,
    protocol: &'static [u8],
    clock: &Arc<dyn Clock>,
) -> Result<Protection, PeerStartError> {
    let failed = |what: &'static str| {
        move |error: &dyn std::fmt::Display| {
            PeerStartError::Certificates(format!("{what}: {error}"))
        }
    };
    let provider = Arc::new(aws_lc_rs::default_provider());
    let roots = certificates::authorities(&files.authorities_pem, "the CA certificates")
        .map_err(PeerStartError::Certificates)?;
    let chain = certificates::chain(&files.certificate_chain_pem, "the node certificate")
        .map_err(PeerStartError::Certificates)?;
    let key =
        certificates::private_key(&files.private_key_pem).map_err(PeerStartError::Certificates)?;
    if !chain.first().is_some_and(|leaf| own.is_named_in(leaf)) {
        let text = format!("the certificate must be issued for {} only", own.certificate_name());
        return Err(PeerStartError::Certificates(text));
    }
    let clock = Arc::new(CertificateClock(Arc::clone(clock)));
    let verifier =
        WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider))
            .build()
            .map_err(|error| failed("the CA certificates")(&error))?;
    let mut server = ServerConfig::builder_with_details(Arc::clone(&provider), clock.clone())
        .with_protocol_versions(&[&version::TLS13])
        .map_err(|error| failed("TLS 1.3")(&error))?
        .with_client_cert_verifier(verifier)
        .with_single_cert(chain.clone(), key.clone_key())
        .map_err(|error| failed("the node certificate")(&error))?;
    server.alpn_protocols = vec![protocol.to_vec()];
    server.send_tls13_tickets = 0;
    server.session_storage = Arc::new(NoServerSessionStorage {});
    let mut client = client(provider, clock, roots, chain, key)?;
    client.alpn_protocols = vec![protocol.to_vec()];
    let connector = TlsConnector::from(Arc::new(client));
    Ok(Protection::Tls { acceptor: TlsAcceptor::from(Arc::new(server)), connector, protocol })
}

fn client(
    provider: Arc<CryptoProvider>,
    clock: Arc<CertificateClock>,
    roots: Arc<RootCertStore>,
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> Result<ClientConfig, PeerStartError> {
    let failed = |error| PeerStartError::Certificates(format!("TLS client configuration: {error}"));
    let mut client = ClientConfig::builder_with_details(provider, clock)
        .with_protocol_versions(&[&version::TLS13])
        .map_err(failed)?
        .with_root_certificates(roots)
        .with_client_auth_cert(chain, key)
        .map_err(failed)?;
    client.resumption = Resumption::disabled();
    Ok(client)
}
