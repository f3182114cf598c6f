//! Tests which connections a TLS listener accepts, and under which client name.

use schema_env::Network;
use schema_env::real::{RealClock, TcpNetwork};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::ClientConfig;
use tokio_rustls::rustls::pki_types::ServerName;

use super::*;
use crate::authority::{Authority, CertificateUse, IssuedCertificate, ValidDays};

const VALID: ValidDays = ValidDays { from: (2020, 1, 1), until: (2099, 1, 1) };

struct Site(Authority);

impl Site {
    fn new() -> Self {
        Self(Authority::new(VALID).unwrap())
    }

    fn issue(&self, name: &str, usage: CertificateUse) -> IssuedCertificate {
        self.0.issue(&[name.to_owned()], usage, VALID).unwrap()
    }

    fn files(&self, name: &str) -> ServerFiles {
        let IssuedCertificate { certificate_pem, private_key_pem } =
            self.issue(name, CertificateUse::Server);
        ServerFiles {
            certificate_chain_pem: certificate_pem,
            private_key_pem,
            client_authorities_pem: self.0.certificate_pem().unwrap().to_owned(),
        }
    }

    fn tls(&self) -> ServerTls {
        ServerTls::new(&self.files("localhost"), Arc::new(RealClock::new())).unwrap()
    }

    fn client(&self, name: Option<&str>) -> TlsConnector {
        let roots =
            certificates::authorities(self.0.certificate_pem().unwrap(), "authorities").unwrap();
        let provider = Arc::new(aws_lc_rs::default_provider());
        let builder = ClientConfig::builder_with_provider(provider);
        let builder = builder.with_safe_default_protocol_versions().unwrap();
        let builder = builder.with_root_certificates(roots);
        let Some(name) = name else { return Arc::new(builder.with_no_client_auth()).into() };
        let IssuedCertificate { certificate_pem, private_key_pem } =
            self.issue(name, CertificateUse::Client);
        let chain = certificates::chain(&certificate_pem, "the client's certificate").unwrap();
        let key = certificates::private_key(&private_key_pem).unwrap();
        Arc::new(builder.with_client_auth_cert(chain, key).unwrap()).into()
    }
}

/// Echoes one connection and returns the authenticated client name.
async fn serve_one(listener: Box<dyn Listener>) -> (io::Result<()>, Option<String>) {
    let stream = listener.accept().await.unwrap().detach().unwrap().attach().unwrap();
    let proven = stream.proven_name().unwrap();
    let (mut reader, mut writer) = stream.split();
    let echoed = async {
        let mut bytes = [0; 4];
        reader.read_exact(&mut bytes).await?;
        writer.write_all(&bytes).await?;
        writer.shutdown().await
    };
    (echoed.await, proven.get().cloned())
}

async fn listen(tls: &ServerTls, clients: ClientCertificate) -> (Box<dyn Listener>, String) {
    let listener = TcpNetwork.listen("127.0.0.1:0").await.unwrap();
    let address = listener.local_address().unwrap().to_string();
    (tls.protect(listener, clients).unwrap(), address)
}

async fn exchange(connector: &TlsConnector, address: &str, name: &str) -> io::Result<[u8; 4]> {
    let stream = TcpNetwork.connect(address).await?;
    let name = ServerName::try_from(name.to_owned()).unwrap();
    let mut stream = connector.connect(name, stream).await?;
    stream.write_all(b"ping").await?;
    let mut answer = [0; 4];
    stream.read_exact(&mut answer).await?;
    Ok(answer)
}

#[tokio::test]
async fn client_certificate_identifies_the_client_and_can_be_required() {
    let site = Site::new();
    let tls = site.tls();
    for (clients, shown, is_in) in [
        (ClientCertificate::Optional, None, true),
        (ClientCertificate::Optional, Some("icu-gateway"), true),
        (ClientCertificate::Required, Some("icu-gateway"), true),
        (ClientCertificate::Required, None, false),
    ] {
        let (listener, address) = listen(&tls, clients).await;
        let connector = site.client(shown);
        let (served, answer) =
            tokio::join!(serve_one(listener), exchange(&connector, &address, "localhost"));
        assert_eq!((served.0.is_ok(), answer.is_ok()), (is_in, is_in), "{clients:?} {shown:?}");
        assert_eq!(served.1.as_deref(), shown.filter(|_| is_in));
    }
}

#[tokio::test]
async fn untrusted_and_plaintext_clients_are_rejected() {
    let (site, stranger) = (Site::new(), Site::new());
    let tls = site.tls();
    let (listener, address) = listen(&tls, ClientCertificate::Optional).await;
    let connector = stranger.client(None);
    let (served, answer) =
        tokio::join!(serve_one(listener), exchange(&connector, &address, "localhost"));
    assert!(served.0.is_err() && answer.is_err(), "a server of another authority is not believed");
    let (listener, address) = listen(&tls, ClientCertificate::Optional).await;
    let plain = async {
        let mut stream = TcpNetwork.connect(&address).await.unwrap();
        stream.write_all(b"GET / HTTP/1.1\r\n\r\n").await.unwrap();
        let mut answer = Vec::new();
        // A connection reset is also acceptable.
        drop(stream.read_to_end(&mut answer).await);
        answer
    };
    let (served, answer) = tokio::join!(serve_one(listener), plain);
    assert!(served.0.is_err() && answer.len() < 16, "an alert at most");
}

/// Returns the ClientHello of a client that supports at most TLS 1.`minor` (RFC 5246, 7.4.1.2).
fn client_hello(minor: u8) -> Vec<u8> {
    let length = |bytes: &[u8]| u8::try_from(bytes.len()).unwrap();
    let suites = [0xc0, 0x2b, 0xc0, 0x2f, 0xc0, 0x13];
    // Groups, signature algorithms and point formats that any server accepts.
    let extensions = [
        &[0x00, 0x0a, 0, 4, 0, 2, 0x00, 0x1d][..],
        &[0x00, 0x0d, 0, 6, 0, 4, 0x04, 0x03, 0x08, 0x04],
        &[0x00, 0x0b, 0, 2, 1, 0],
    ]
    .concat();
    let mut hello = vec![0x03, minor + 1];
    hello.extend([7; 32]);
    hello.extend([0, 0, length(&suites)]);
    hello.extend(suites);
    hello.extend([1, 0, 0, length(&extensions)]);
    hello.extend(extensions);
    let mut handshake = vec![1, 0, 0, length(&hello)];
    handshake.extend(hello);
    let mut record = vec![0x16, 0x03, 0x01, 0, length(&handshake)];
    record.extend(handshake);
    record
}

#[tokio::test]
async fn downgrade_to_tls_1_1_is_rejected() {
    for (minor, wanted) in [(1, [0x15, 2, 70]), (2, [0x16, 2, 0])] {
        let (listener, address) = listen(&Site::new().tls(), ClientCertificate::Optional).await;
        let greeting = async {
            let mut stream = TcpNetwork.connect(&address).await.unwrap();
            stream.write_all(&client_hello(minor)).await.unwrap();
            let mut answer = [0; 7];
            stream.read_exact(&mut answer).await.unwrap();
            answer
        };
        let (served, answer) = tokio::join!(serve_one(listener), greeting);
        assert!(served.0.is_err(), "no handshake completed");
        // Expect either a fatal protocol_version alert (70) or the ServerHello.
        assert_eq!([answer[0], answer[5], answer[6]], wanted, "TLS 1.{minor}: {answer:?}");
    }
}

#[tokio::test]
async fn new_certificate_takes_effect_without_a_restart() {
    let site = Site::new();
    let tls = site.tls();
    let connector = site.client(None);
    tls.replace(&site.files("node-b")).unwrap();
    let (listener, address) = listen(&tls, ClientCertificate::Optional).await;
    let (_, answer) = tokio::join!(serve_one(listener), exchange(&connector, &address, "node-b"));
    assert_eq!(answer.unwrap(), *b"ping");
    let broken = ServerFiles { private_key_pem: "none".to_owned(), ..site.files("node-c") };
    assert!(tls.replace(&broken).is_err(), "and one that is none leaves the last in use");
}
