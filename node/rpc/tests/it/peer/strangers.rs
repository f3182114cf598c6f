//! Tests that untrusted clients are rejected and counted by cause, and that the node keeps running.

use std::net::SocketAddr;
use std::sync::Arc;

use node_rpc::peer::{PeerFault, PeerId, PeerLimits, PeerState, TlsFiles};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::crypto::aws_lc_rs;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use tokio_rustls::rustls::{ClientConfig, RootCertStore, version};

use super::world::{Authority, LONG, Node, config, connect, soon, until};

/// Connects with a TLS client that trusts the CA in `trusted` and presents the certificate in
/// `presented`, if any.
async fn shake_hands(
    address: SocketAddr,
    trusted: &TlsFiles,
    presented: Option<&TlsFiles>,
) -> std::io::Result<TlsStream<TcpStream>> {
    shake_hands_as(address, trusted, presented, "medulla-node-1", Some("medulla-peer/1")).await
}

/// Like `shake_hands`, with a given server name and ALPN protocol.
pub(crate) async fn shake_hands_as(
    address: SocketAddr,
    trusted: &TlsFiles,
    presented: Option<&TlsFiles>,
    name: &'static str,
    protocol: Option<&str>,
) -> std::io::Result<TlsStream<TcpStream>> {
    let mut roots = RootCertStore::empty();
    let authority = CertificateDer::from_pem_slice(trusted.authorities_pem.as_bytes()).unwrap();
    roots.add(authority).unwrap();
    let builder = ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
        .with_protocol_versions(&[&version::TLS13])
        .unwrap()
        .with_root_certificates(roots);
    let mut config = match presented {
        None => builder.with_no_client_auth(),
        Some(files) => {
            let pem = files.certificate_chain_pem.as_bytes();
            let chain = CertificateDer::pem_slice_iter(pem).map(Result::unwrap).collect();
            let key = PrivateKeyDer::from_pem_slice(files.private_key_pem.as_bytes()).unwrap();
            builder.with_client_auth_cert(chain, key).unwrap()
        }
    };
    config.alpn_protocols = protocol.iter().map(|name| name.as_bytes().to_vec()).collect();
    let stream = TcpStream::connect(address).await?;
    let name = ServerName::try_from(name).unwrap();
    TlsConnector::from(Arc::new(config)).connect(name, stream).await
}

/// Builds a node's greeting according to the documented wire layout.
fn offer(from: u64, to: u64) -> Vec<u8> {
    let mut body = Vec::new();
    for number in [from, to, 11, 12] {
        body.extend_from_slice(&u64::to_le_bytes(number));
    }
    body.extend_from_slice(&[13; 16]);
    for number in [8_u32, 1 << 20, 1 << 20] {
        body.extend_from_slice(&number.to_le_bytes());
    }
    body.extend_from_slice(b"test");
    let mut bytes = b"MDPR\x01\x00\x01".to_vec();
    bytes.push(u8::try_from(body.len()).unwrap());
    bytes.extend_from_slice(&body);
    bytes
}

/// Starts node 1, configured with an unreachable node 2.
async fn lonely(authority: &Authority) -> Node {
    let mut quick = config(1, authority.files(1));
    quick.times.handshake_ms_max = 1_000;
    quick.limits = PeerLimits { handshakes_max: 4, ..quick.limits };
    let node = Node::start(quick).await;
    node.network.set_peers(&[(PeerId::new(2), "127.0.0.1:1".to_owned())].into());
    node
}

/// Waits until the other side has closed.
pub(crate) async fn closed(stream: &mut (impl AsyncReadExt + Unpin)) {
    let mut bytes = [0; 1_024];
    soon(async { while let Ok(1..) = stream.read(&mut bytes).await {} }).await;
}

async fn counted(node: &Node, fault: &str) {
    until(fault, || node.counter(&format!("fault_{fault}")) >= 1).await;
    assert_eq!(node.counter("requests"), 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn untrusted_certificates_are_rejected() {
    let authority = Authority::new();
    let foreign = Authority::new();
    let trusted = authority.files(1);
    let cases = [
        (None, "no_certificate"),
        (Some(foreign.files(2)), "foreign_authority"),
        (Some(authority.files_until(2, 2002)), "expired"),
        // A node of this cluster that claims another node's id.
        (Some(authority.files(3)), "wrong_identity"),
        // A certificate that names two nodes, and one that names no node.
        (Some(authority.files_for(&["medulla-node-2", "medulla-node-3"], 2099)), "wrong_identity"),
        (Some(authority.files_for(&["medulla-store"], 2099)), "wrong_identity"),
    ];
    for (presented, fault) in cases {
        let node = lonely(&authority).await;
        let address = node.network.address();
        if let Ok(mut stream) = shake_hands(address, &trusted, presented.as_ref()).await {
            drop(stream.write_all(&offer(2, 1)).await);
            closed(&mut stream).await;
        }
        counted(&node, fault).await;
        assert!(!node.is_connected_to(PeerId::new(2)));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_unlisted_node_of_the_same_ca_is_rejected_and_notified() {
    let authority = Authority::new();
    let node = lonely(&authority).await;
    let files = authority.files(3);
    let mut stream = shake_hands(node.network.address(), &files, Some(&files)).await.unwrap();
    stream.write_all(&offer(3, 1)).await.unwrap();
    let mut answer = Vec::new();
    drop(soon(stream.read_to_end(&mut answer)).await);
    assert_eq!(answer, b"MDPR\x01\x00\x03\x01\x02");
    counted(&node, "unknown_peer").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_greeting_for_another_recipient_is_rejected() {
    let authority = Authority::new();
    let node = lonely(&authority).await;
    let files = authority.files(2);
    let mut stream = shake_hands(node.network.address(), &files, Some(&files)).await.unwrap();
    stream.write_all(&offer(2, 5)).await.unwrap();
    closed(&mut stream).await;
    counted(&node, "other_network").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wrong_or_missing_alpn_protocol_is_rejected() {
    let authority = Authority::new();
    let files = authority.files(2);
    for (protocol, fault) in [(None, "other_network"), (Some("medulla-raft/1"), "tls_failed")] {
        let node = lonely(&authority).await;
        if let Ok(mut stream) =
            shake_hands_as(node.network.address(), &files, Some(&files), "medulla-node-1", protocol)
                .await
        {
            drop(stream.write_all(&offer(2, 1)).await);
            closed(&mut stream).await;
        }
        counted(&node, fault).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn non_tls_and_malformed_greetings_are_rejected() {
    let authority = Authority::new();
    let node = lonely(&authority).await;
    let files = authority.files(2);
    let mut plain = TcpStream::connect(node.network.address()).await.unwrap();
    plain.write_all(&offer(2, 1)).await.unwrap();
    closed(&mut plain).await;
    counted(&node, "not_tls").await;
    let mut stream = shake_hands(node.network.address(), &files, Some(&files)).await.unwrap();
    stream.write_all(b"GET / HTTP/1.1\r\nHost: x\r\n\r\n").await.unwrap();
    closed(&mut stream).await;
    counted(&node, "malformed_hello").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_authenticated_peer_that_breaks_framing_is_disconnected() {
    let authority = Authority::new();
    let files = authority.files(2);
    let oversized = (1_u64 << 40).to_be_bytes();
    let garbage = [&3_u64.to_be_bytes()[..], b"\x55\x55\x55"].concat();
    for (bytes, fault) in [(&oversized[..], "oversized_frame"), (&garbage, "malformed_frame")] {
        let node = lonely(&authority).await;
        let mut stream = shake_hands(node.network.address(), &files, Some(&files)).await.unwrap();
        stream.write_all(&[&offer(2, 1), bytes].concat()).await.unwrap();
        closed(&mut stream).await;
        counted(&node, fault).await;
        assert!(!node.is_connected_to(PeerId::new(2)));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_clients_are_closed_and_do_not_block_peers() {
    let authority = Authority::new();
    let node = lonely(&authority).await;
    let files = authority.files(2);
    let address = node.network.address();
    let mut silent = TcpStream::connect(address).await.unwrap();
    let mut mute = shake_hands(address, &files, Some(&files)).await.unwrap();
    let mut half = shake_hands(address, &files, Some(&files)).await.unwrap();
    half.write_all(&offer(2, 1)[..20]).await.unwrap();
    // These three stalled clients occupy three of the four handshake slots; a peer can still
    // connect.
    let two = Node::start(config(2, authority.files(2))).await;
    two.network.set_peers(&[(node.id, address.to_string())].into());
    until("the peer is in", || two.is_connected_to(node.id)).await;
    closed(&mut silent).await;
    closed(&mut mute).await;
    closed(&mut half).await;
    until("three timeouts", || node.counter("fault_timeout") == 3).await;
    assert_eq!(soon(two.network.call(node.id, b"who", LONG)).await, Ok(b"n2".to_vec()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn excess_handshakes_evict_the_oldest_so_a_peer_can_connect() {
    let authority = Authority::new();
    let mut patient = config(1, authority.files(1));
    patient.limits = PeerLimits { handshakes_max: 4, ..patient.limits };
    // The timeout is long enough that only eviction can free a slot.
    patient.times.handshake_ms_max = 60_000;
    let node = Node::start(patient).await;
    node.network.set_peers(&[(PeerId::new(2), "127.0.0.1:1".to_owned())].into());
    let mut crowd = Vec::new();
    for _ in 0..6 {
        crowd.push(TcpStream::connect(node.network.address()).await.unwrap());
    }
    until("node 2 had no capacity", || node.counter("fault_no_room") == 2).await;
    let two = Node::start(config(2, authority.files(2))).await;
    two.network.set_peers(&[(node.id, node.network.address().to_string())].into());
    until("the peer is in", || two.is_connected_to(node.id)).await;
    assert_eq!(node.counter("fault_timeout"), 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_server_with_the_wrong_identity_is_rejected() {
    let (authority, foreign) = (Authority::new(), Authority::new());
    let one = Node::start(config(1, authority.files(1))).await;
    let cases = [
        (config(3, authority.files(3)), PeerFault::WrongIdentity),
        (config(2, foreign.files(2)), PeerFault::ForeignAuthority),
    ];
    for (server, fault) in cases {
        let server = Node::start(server).await;
        let two = PeerId::new(2);
        one.network.set_peers(&[(two, server.network.address().to_string())].into());
        until("refused", || {
            matches!(one.state_of(two), PeerState::Disconnected { reason, .. } if reason == fault)
        })
        .await;
        one.network.set_peers(&[].into());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn peers_still_connect_after_rejected_connections() {
    let authority = Authority::new();
    let node = lonely(&authority).await;
    let trusted = authority.files(1);
    for _ in 0..3 {
        if let Ok(mut stream) = shake_hands(node.network.address(), &trusted, None).await {
            closed(&mut stream).await;
        }
    }
    let two = Node::start(config(2, authority.files(2))).await;
    connect(&[&node, &two]).await;
    assert_eq!(soon(node.network.call(two.id, b"who", LONG)).await, Ok(b"n1".to_vec()));
}
