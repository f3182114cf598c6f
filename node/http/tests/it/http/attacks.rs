//! Resistance to HTTP attacks: denial of service, injection through paths and names, and cross-site
//! request forgery.

use std::net::SocketAddr;
use std::time::Duration;

use axum::body::Body;
use axum::http::Request;
use http_body_util::BodyExt;
use hyper::client::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo};
use node_http::server::serve;
use node_rest::limits::{BODY_PAUSE_MS_MAX, HEAD_BYTES_MAX, HEAD_MS_MAX};
use schema_env::Network;
use schema_env::real::TcpNetwork;
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::world::{Node, TREATS, patient};

async fn serving(node: &Node) -> SocketAddr {
    let listener = TcpNetwork.listen("127.0.0.1:0").await.unwrap();
    let address = listener.local_address().unwrap();
    tokio::spawn(serve(listener, node.router.clone(), std::future::pending()));
    address
}

/// Connects and sends the given bytes, leaving the connection open.
async fn begin(address: SocketAddr, bytes: &[u8]) -> TcpStream {
    let mut stream = TcpStream::connect(address).await.unwrap();
    stream.write_all(bytes).await.unwrap();
    stream
}

async fn rest(mut stream: TcpStream) -> String {
    let mut answer = Vec::new();
    // A connection reset is an acceptable outcome.
    drop(stream.read_to_end(&mut answer).await);
    String::from_utf8_lossy(&answer).into_owned()
}

#[tokio::test]
async fn unfinished_requests_time_out_while_others_are_served() {
    let node = Node::new().await;
    let address = serving(&node).await;
    let slow_head = begin(address, b"GET /health HTTP/1.1\r\nhost: x\r\nx-slow: ").await;
    let slow_body = begin(
        address,
        b"POST /fhir HTTP/1.1\r\nhost: x\r\ncontent-type: application/fhir+json\r\n\
          content-length: 100\r\n\r\n{",
    )
    .await;
    let other = begin(address, b"GET /health HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n");
    assert!(rest(other.await).await.starts_with("HTTP/1.1 200"));
    // From here on, time advances automatically whenever all tasks are idle.
    tokio::time::pause();
    let began = tokio::time::Instant::now();
    assert!(rest(slow_body).await.starts_with("HTTP/1.1 408"));
    assert!(!rest(slow_head).await.starts_with("HTTP/1.1 200"));
    let limit = Duration::from_millis(HEAD_MS_MAX.max(BODY_PAUSE_MS_MAX) * 2);
    assert!(began.elapsed() <= limit, "{:?}", began.elapsed());
}

#[tokio::test]
async fn oversized_request_head_is_rejected() {
    let node = Node::new().await;
    let address = serving(&node).await;
    let head = format!("GET /health HTTP/1.1\r\nhost: x\r\nx: {}", "x".repeat(2 * HEAD_BYTES_MAX));
    let mut stream = TcpStream::connect(address).await.unwrap();
    // The server may close the connection before everything is written.
    drop(stream.write_all(head.as_bytes()).await);
    let answer = rest(stream).await;
    assert!(answer.is_empty() || answer.starts_with("HTTP/1.1 431"), "{answer:.80}");
}

#[tokio::test]
async fn paths_cannot_inject_commands() {
    let node = Node::new().await;
    node.register("p1").await;
    for id in ["..%2f..%2fetc%2fpasswd", "p1%0d%0aset-cookie:%20a=b", "p1%00", "p1%27%20or%201=1"] {
        for path in [format!("/fhir/Patient/{id}"), format!("/api/v1/patients/{id}")] {
            let answer = node.send("GET", &path, TREATS, Body::empty()).await;
            assert!(answer.status.is_client_error(), "{path}: {}", answer.status);
            assert_eq!(answer.header("set-cookie"), "", "{path}");
            assert!(!answer.text.contains("root:"), "{path}");
        }
    }
}

#[tokio::test]
async fn hostile_name_is_returned_as_data_and_never_as_html() {
    let node = Node::new().await;
    let name = "<script>alert(document.domain)</script>";
    let mut resource = patient("p1");
    resource["name"] = json!([{ "family": name }]);
    node.put("/fhir/Patient/p1", &resource).await.expect(201);
    for path in ["/fhir/Patient/p1", "/api/v1/patients/p1", "/fhir/Patient?family=%3Cscript%3E"] {
        let answer = node.send("GET", path, TREATS, Body::empty()).await.expect(200);
        assert!(answer.header("content-type").contains("json"), "{path}");
        assert_eq!(answer.header("x-content-type-options"), "nosniff", "{path}");
        assert!(answer.header("content-security-policy").contains("default-src 'none'"), "{path}");
        assert_eq!(answer.header("cache-control"), "no-store", "{path}");
    }
}

#[tokio::test]
async fn cross_origin_page_cannot_make_authenticated_requests() {
    let node = Node::new().await.guarded(node_auth::Directory::default());
    // Credentials that a browser sends automatically, such as cookies, do not authenticate.
    let headers = [
        ("origin", "https://evil.example"),
        ("cookie", "access_token=abc; session=abc"),
        ("content-type", "text/plain"),
    ];
    for (method, path) in [("POST", "/fhir/Patient"), ("POST", "/auth/revoke"), ("GET", "/fhir")] {
        let answer = node.send(method, path, &headers, "{}").await;
        let allowed = answer.header("access-control-allow-origin");
        assert_eq!((answer.status.as_u16(), allowed), (401, ""), "{path}");
    }
    let asked = [("origin", "https://evil.example"), ("access-control-request-method", "PUT")];
    let answer = node.send("OPTIONS", "/fhir/Patient/p1", &asked, Body::empty()).await;
    assert!(
        answer.status.is_client_error() && answer.header("access-control-allow-origin").is_empty()
    );
}

#[tokio::test]
async fn many_requests_share_one_http_2_connection() {
    let node = Node::new().await;
    let address = serving(&node).await;
    let stream = TokioIo::new(TcpStream::connect(address).await.unwrap());
    let (sender, connection) = http2::handshake(TokioExecutor::new(), stream).await.unwrap();
    tokio::spawn(connection);
    let ask = |path: &str| {
        let request = Request::get(format!("http://{address}{path}")).body(Body::empty()).unwrap();
        sender.clone().send_request(request)
    };
    // A watch request runs concurrently.
    let watched = ask("/api/v1/alerts/watch");
    let (watched, health, metadata) = tokio::join!(watched, ask("/health"), ask("/fhir/metadata"));
    assert_eq!(watched.unwrap().status(), 403, "without a purpose");
    assert_eq!(health.unwrap().status(), 200);
    let body = metadata.unwrap().into_body().collect().await.unwrap().to_bytes();
    let text = String::from_utf8_lossy(&body);
    assert!(text.contains(&format!("http://{address}/fhir")), "the address that was used: {text}");
}
