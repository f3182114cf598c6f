//! A mock S3 server on a local port. It implements only the requests that buckets use, and supports
//! fault injection.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard};

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use percent_encoding::percent_decode_str;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

/// The number of keys in one page of a listing.
const PAGE: usize = 2;

/// A fault to inject into one request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fault {
    /// The request is handled normally.
    None,
    /// The server responds with this status without executing the request.
    Status(u16),
    /// The server executes the request but never responds.
    Late,
    /// The server executes the request, then drops the connection.
    Broken,
    /// Another client replaces the object with this path first.
    Replaced(&'static str),
}

#[derive(Debug, Default)]
pub(crate) struct ServerState {
    /// Object contents, by bucket and key.
    pub(crate) objects: BTreeMap<String, Bytes>,
    /// The parts of incomplete multipart uploads, by upload ID.
    pub(crate) uploads: BTreeMap<String, BTreeMap<u32, Bytes>>,
    pub(crate) faults: VecDeque<Fault>,
    /// The method and path of each request received.
    pub(crate) asked: Vec<String>,
    /// Whether versioning is enabled.
    pub(crate) keeps_former: bool,
}

/// The mock server. It stops when dropped.
pub(crate) struct StandIn {
    pub(crate) address: SocketAddr,
    kept: Arc<Mutex<ServerState>>,
    _serving: JoinSet<()>,
}

type Answer = Response<Full<Bytes>>;

impl StandIn {
    /// Starts a server with one bucket.
    pub(crate) async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let kept = Arc::new(Mutex::new(ServerState::default()));
        let (mut serving, known) = (JoinSet::new(), Arc::clone(&kept));
        serving.spawn(async move {
            let mut connections = JoinSet::new();
            loop {
                let (stream, _) = listener.accept().await.unwrap();
                let known = Arc::clone(&known);
                connections.spawn(async move {
                    let service = service_fn(move |request| answer(Arc::clone(&known), request));
                    drop(
                        http1::Builder::new().serve_connection(TokioIo::new(stream), service).await,
                    );
                });
            }
        });
        Self { address, kept, _serving: serving }
    }

    pub(crate) fn kept(&self) -> MutexGuard<'_, ServerState> {
        self.kept.lock().unwrap()
    }

    /// Queues faults for the next requests, one per request.
    pub(crate) fn fail(&self, faults: &[Fault]) {
        self.kept().faults.extend(faults);
    }
}

async fn answer(
    kept: Arc<Mutex<ServerState>>,
    request: Request<Incoming>,
) -> Result<Answer, std::io::Error> {
    let (parts, body) = request.into_parts();
    let body = body.collect().await.map_err(std::io::Error::other)?.to_bytes();
    let fault = {
        let mut kept = kept.lock().unwrap();
        kept.asked.push(format!("{} {}", parts.method, parts.uri.path()));
        kept.faults.pop_front()
    };
    if let Some(Fault::Status(status)) = fault {
        let body = "<Error><Code>SlowDown</Code><Message>canary</Message></Error>";
        return Ok(build_response(status, body));
    }
    if let Some(Fault::Replaced(path)) = fault {
        kept.lock().unwrap().objects.insert(path.to_owned(), Bytes::from("replaced"));
    }
    let answered = do_it(&mut kept.lock().unwrap(), &Request::from_parts(parts, body));
    match fault {
        Some(Fault::Late) => std::future::pending::<Result<Answer, std::io::Error>>().await,
        Some(Fault::Broken) => Err(std::io::Error::other("broken")),
        Some(Fault::Status(_) | Fault::Replaced(_) | Fault::None) | None => Ok(answered),
    }
}

fn build_response(status: u16, body: impl Into<Bytes>) -> Answer {
    let mut answer = Response::new(Full::new(body.into()));
    *answer.status_mut() = StatusCode::from_u16(status).unwrap();
    answer
}

fn error(status: u16, code: &str) -> Answer {
    build_response(status, format!("<Error><Code>{code}</Code></Error>"))
}

/// A request whose body has been read completely.
struct ReceivedRequest<'a> {
    request: &'a Request<Bytes>,
    /// The request path: the bucket and the key.
    name: String,
    query: BTreeMap<String, String>,
}

impl ReceivedRequest<'_> {
    fn header(&self, name: &str) -> Option<&str> {
        self.request.headers().get(name).and_then(|value| value.to_str().ok())
    }

    fn key(&self, name: &str) -> &str {
        self.query.get(name).map(String::as_str).unwrap_or_default()
    }
}

fn decoded(text: &str) -> String {
    percent_decode_str(text).decode_utf8().unwrap().into_owned()
}

fn do_it(kept: &mut ServerState, request: &Request<Bytes>) -> Answer {
    let query = request.uri().query().unwrap_or_default().split('&');
    let pairs = query.map(|pair| pair.split_once('=').unwrap_or((pair, "")));
    let query = pairs.map(|(key, value)| (key.to_owned(), decoded(value))).collect();
    let asked = ReceivedRequest { request, name: decoded(request.uri().path()), query };
    if !asked.header("authorization").is_some_and(|text| text.contains("Credential=ward/")) {
        return error(403, "InvalidAccessKeyId");
    }
    if !asked.name.starts_with("/drop") {
        return error(404, "NoSuchBucket");
    }
    if asked.query.contains_key("uploads") || asked.query.contains_key("uploadId") {
        return upload(kept, &asked);
    }
    let current = kept.objects.get(&asked.name).map(tag);
    if asked.header("if-match").is_some_and(|wanted| Some(wanted) != current.as_deref()) {
        return error(412, "PreconditionFailed");
    }
    match *request.method() {
        Method::PUT => put(kept, &asked),
        Method::DELETE => {
            kept.objects.remove(&asked.name);
            build_response(204, "")
        }
        _ if asked.query.contains_key("list-type") => list(kept, &asked),
        _ => match kept.objects.get(&asked.name) {
            Some(bytes) => get(bytes, asked.header("range")),
            None => error(404, "NoSuchKey"),
        },
    }
}

/// Returns the ETag of an object, built from its length and first byte.
fn tag(bytes: &Bytes) -> String {
    format!("\"{}-{}\"", bytes.len(), bytes.first().copied().unwrap_or_default())
}

fn put(kept: &mut ServerState, asked: &ReceivedRequest<'_>) -> Answer {
    if asked.header("if-none-match") == Some("*") && kept.objects.contains_key(&asked.name) {
        return error(412, "PreconditionFailed");
    }
    let source = asked.header("x-amz-copy-source").map(|source| format!("/{}", decoded(source)));
    let bytes = match &source {
        Some(source) => match kept.objects.get(source) {
            Some(bytes) => bytes.clone(),
            None => return error(404, "NoSuchKey"),
        },
        None => asked.request.body().clone(),
    };
    if asked.header("x-amz-copy-source-if-match").is_some_and(|wanted| wanted != tag(&bytes)) {
        return error(412, "PreconditionFailed");
    }
    let (tag, keeps_former) = (tag(&bytes), kept.keeps_former);
    kept.objects.insert(asked.name.clone(), bytes);
    let body = source.map(|_| format!("<CopyObjectResult><ETag>{tag}</ETag></CopyObjectResult>"));
    let mut answer = build_response(200, body.unwrap_or_default());
    answer.headers_mut().insert("etag", tag.parse().unwrap());
    if keeps_former {
        answer.headers_mut().insert("x-amz-version-id", "v1".parse().unwrap());
    }
    answer
}

fn get(bytes: &Bytes, range: Option<&str>) -> Answer {
    let (mut status, mut part, mut place) = (200, bytes.clone(), None);
    if let Some((from, to)) = range.and_then(|range| range.strip_prefix("bytes=")?.split_once('-'))
    {
        let (from, to): (usize, usize) = (from.parse().unwrap(), to.parse().unwrap());
        if from >= bytes.len() {
            return error(416, "InvalidRange");
        }
        let end = (to + 1).min(bytes.len());
        (status, part) = (206, bytes.slice(from..end));
        place = Some(format!("bytes {from}-{}/{}", end - 1, bytes.len()));
    }
    let mut answer = build_response(status, part);
    let headers = answer.headers_mut();
    headers.insert("etag", tag(bytes).parse().unwrap());
    headers.insert("last-modified", "Mon, 23 Nov 2026 00:00:00 GMT".parse().unwrap());
    if let Some(place) = place {
        headers.insert("content-range", place.parse().unwrap());
    }
    answer
}

fn list(kept: &ServerState, asked: &ReceivedRequest<'_>) -> Answer {
    let (prefix, delimiter) = (asked.key("prefix").replace('+', " "), asked.key("delimiter"));
    let before: usize = asked.key("continuation-token").parse().unwrap_or(0);
    let names = kept.objects.iter().filter_map(|(path, bytes)| {
        let name = path.strip_prefix("/drop/")?;
        name.starts_with(&prefix).then_some((name, bytes))
    });
    let entries = names.map(|(name, bytes)| {
        let folder = name[prefix.len()..].find('/').filter(|_| !delimiter.is_empty());
        if let Some(at) = folder {
            let folder = &name[..=prefix.len() + at];
            return format!("<CommonPrefixes><Prefix>{folder}</Prefix></CommonPrefixes>");
        }
        let (name, tag) = (name.replace('&', "&amp;"), tag(bytes).replace('"', "&quot;"));
        format!(
            "<Contents><Key>{name}</Key><Size>{}</Size><ETag>{tag}</ETag>\
             <LastModified>2026-11-23T00:00:00.000Z</LastModified></Contents>",
            bytes.len(),
        )
    });
    let rest: Vec<String> = entries.skip(before).collect();
    let listed = rest.iter().take(PAGE).map(String::as_str).collect::<String>();
    let more = match rest.len() > PAGE {
        true => format!("<NextContinuationToken>{}</NextContinuationToken>", before + PAGE),
        false => String::new(),
    };
    build_response(200, format!("<ListBucketResult>{listed}{more}</ListBucketResult>"))
}

fn upload(kept: &mut ServerState, asked: &ReceivedRequest<'_>) -> Answer {
    let id = asked.key("uploadId").to_owned();
    match *asked.request.method() {
        Method::POST if id.is_empty() => {
            let id = format!("upload-{}", kept.asked.len());
            kept.uploads.insert(id.clone(), BTreeMap::new());
            let result_tag = "InitiateMultipartUploadResult";
            build_response(200, format!("<{result_tag}><UploadId>{id}</UploadId></{result_tag}>"))
        }
        Method::POST => {
            let Some(parts) = kept.uploads.remove(&id) else { return error(404, "NoSuchUpload") };
            let whole = parts.values().map(AsRef::as_ref).collect::<Vec<&[u8]>>().concat();
            kept.objects.insert(asked.name.clone(), Bytes::from(whole));
            let result_tag = "CompleteMultipartUploadResult";
            build_response(200, format!("<{result_tag}><ETag>\"whole\"</ETag></{result_tag}>"))
        }
        Method::DELETE => {
            kept.uploads.remove(&id);
            build_response(204, "")
        }
        _ => {
            let number: u32 = asked.key("partNumber").parse().unwrap();
            let body = asked.request.body().clone();
            let tag = tag(&body);
            let Some(parts) = kept.uploads.get_mut(&id) else { return error(404, "NoSuchUpload") };
            parts.insert(number, body);
            let mut answer = build_response(200, "");
            answer.headers_mut().insert("etag", tag.parse().unwrap());
            answer
        }
    }
}
