//! The connections and credentials of one caller, and the dispatch of a request to its interface.

use std::sync::Arc;
use std::time::Duration;

use node_client::tls::TlsConfig;
use serde_json::{Value, json};

use super::callers::{Caller, Credentials};
use super::entry::{Entry, Interface, Variables};
use super::http::{self, Client, Response};
use super::node::{ISSUER, Node, PASSWORD, now_seconds, poll};
use super::{dimse, rpc};

use crate::text;

/// A response of any interface.
pub(super) struct Reply {
    pub(super) is_success: bool,
    /// The HTTP status; 0 for other protocols.
    pub(super) status: u16,
    pub(super) bytes: Vec<u8>,
}

pub(super) struct Session<'a> {
    node: &'a Node,
    pub(super) caller: &'static Caller,
    pub(super) api: Client,
    browser: Client,
    /// The TLS configuration with the client certificate for MLLP and DIMSE.
    certificate: Arc<TlsConfig>,
    pub(super) variables: Variables,
}

impl<'a> Session<'a> {
    pub(super) fn log_in(node: &'a Node, caller: &'static Caller) -> Self {
        let (mut api, mut browser) =
            (node.client(None, caller.purpose), node.client(None, caller.purpose));
        let (name, now) = (caller.name, now_seconds());
        let (mut token, mut proof, mut certificate) = (String::new(), String::new(), None);
        match caller.credentials {
            Credentials::None => {}
            Credentials::Provider => token = node.provider_token(caller),
            Credentials::Account => {
                let code = node.one_time_code(name, now);
                let login = json!({ "name": name, "password": PASSWORD, "code": code });
                let issued = api.post("/auth/login", &login).json();
                issued["access_token"].as_str().unwrap().clone_into(&mut token);
                // A TOTP code can be used only once, so use the next period's code, which is also
                // accepted.
                proof = sign_in(&mut browser, caller, &node.one_time_code(name, now + 30));
                certificate = Some(caller.certificate());
            }
        }
        if !token.is_empty() {
            api.headers = format!("{}authorization: Bearer {token}\r\n", api.headers);
        }
        let variables = [("caller", name.to_owned()), ("token", token), ("proof", proof)].into();
        let certificate = node.tls(certificate.as_deref());
        Self { node, caller, api, browser, certificate, variables }
    }

    /// The caller's name in the audit log.
    pub(super) fn principal(&self, interface: Interface) -> String {
        if self.caller.credentials == Credentials::Provider {
            format!("{ISSUER}#{}", self.caller.name)
        } else if matches!(interface, Interface::Dimse | Interface::Hl7) {
            self.caller.certificate()
        } else {
            self.caller.name.to_owned()
        }
    }

    /// Subscribes to results by websocket, if the caller is allowed to.
    pub(super) fn subscribe(&mut self) {
        let guide = "http://hl7.org/fhir/uv/subscriptions-backport/StructureDefinition/backport";
        let filter = json!({
            "url": format!("{guide}-filter-criteria"), "valueString": "Observation?code=600-7",
        });
        let content =
            json!({ "url": format!("{guide}-payload-content"), "valueCode": "full-resource" });
        let subscription = json!({
            "resourceType": "Subscription", "status": "requested", "reason": "results",
            "criteria": "urn:medulla:topic:resource-created",
            "_criteria": { "extension": [filter] },
            "channel": {
                "type": "websocket", "payload": "application/fhir+json",
                "_payload": { "extension": [content] },
            },
        });
        let created = self.api.post("/fhir/Subscription", &subscription);
        let (mut id, mut token) = (Value::from("none"), Value::from("none"));
        if created.status == 201 {
            id = created.json()["id"].take();
            let path = format!("/fhir/Subscription/{}/$get-ws-binding-token", id.as_str().unwrap());
            let issued = self.api.get(&path);
            if issued.status == 200 {
                token = issued.json()["parameter"][0]["valueString"].take();
            }
        }
        let values = [("subscription", id), ("binding", token)];
        self.variables.extend(values.map(|(name, value)| (name, value.as_str().unwrap().into())));
    }

    /// Sends one request. The RPC connection is passed in `rpc` because it cannot move between
    /// threads with the session.
    pub(super) fn send(
        &mut self,
        entry: &Entry,
        target: &str,
        body: &str,
        rpc: &mut Option<rpc::Client>,
    ) -> Reply {
        let (node, wait) = (self.node, self.caller.stream_timeout());
        let (is_success, bytes) = match entry.interface {
            Interface::Http => return over_http(&mut self.api, entry, target, body, wait),
            Interface::Console => return over_http(&mut self.browser, entry, target, body, wait),
            Interface::Sql => {
                return reply(self.api.post("/api/v1/sql", &json!({ "query": target })));
            }
            Interface::Rpc => {
                let connect = || {
                    rpc::Client::connect(
                        &node.tls(None),
                        node.rpc(),
                        self.variables["token"].as_str(),
                        self.caller.purpose,
                    )
                };
                let method = entry.name.strip_prefix("RPC ").unwrap();
                let (is_success, results) =
                    rpc.get_or_insert_with(connect).call(method, target, wait);
                (is_success, results.into_bytes())
            }
            Interface::Dimse => {
                let stream = http::connect(&self.certificate, &node.dicom);
                let destination = &node.destinations[self.caller.name];
                let (status, received) = dimse::call(stream, destination, target, body);
                (status == Some(0), received)
            }
            Interface::Hl7 => {
                let response = http::mllp(&self.certificate, node.mllp(), body);
                (response.contains("MSA|AA"), response.into_bytes())
            }
        };
        Reply { is_success, status: 0, bytes }
    }
}

/// Signs in to the console and returns the CSRF token for its forms.
fn sign_in(browser: &mut Client, caller: &Caller, code: &str) -> String {
    let form = format!("name={}&password={}&code={code}", caller.name, PASSWORD.replace(' ', "+"));
    let media_type = "content-type: application/x-www-form-urlencoded\r\n";
    let response = browser.send("POST", "/console/sign-in", media_type, form.as_bytes());
    assert_eq!(response.status, 303, "{}: {}", caller.name, text(&response.body));
    let cookies = response.head.lines().filter_map(|line| line.strip_prefix("set-cookie: "));
    let mut cookies = cookies.map(|cookie| cookie.split(';').next().unwrap());
    let session = cookies.find(|cookie| cookie.starts_with("__Host-medulla=")).unwrap();
    let (headers, purpose) = (&browser.headers, caller.purpose);
    browser.headers = format!("{headers}cookie: {session}; medulla-purpose={purpose}\r\n");
    let page = text(&browser.get("/console/keys").body);
    let (_, rest) = page.split_once("name=\"proof\" value=\"").unwrap();
    rest.split('"').next().unwrap().to_owned()
}

fn over_http(
    client: &mut Client,
    entry: &Entry,
    target: &str,
    body: &str,
    wait: Duration,
) -> Reply {
    let content = if entry.headers.contains("application/dicom\r") {
        dimse::file(body)
    } else if entry.method() == "GET" {
        Vec::new()
    } else {
        body.as_bytes().to_vec()
    };
    let mut response = client.send(entry.method(), target, &entry.headers, &content);
    if response.status == 101 {
        client.send_frame(body);
    }
    if response.is_stream() {
        response.body = client.listen(entry.until, wait);
    } else if response.status == 202 && entry.headers.contains("respond-async") {
        let job;
        (job, response) = finish_job(client, &response);
        let manifest: Value = serde_json::from_slice(&response.body).unwrap();
        for file in manifest["output"].as_array().into_iter().flatten() {
            response.body.extend(client.get(path_of(file["url"].as_str().unwrap())).body);
        }
        client.send("DELETE", &job, "", b"");
    }
    reply(response)
}

fn path_of(url: &str) -> &str {
    &url[url.find("/fhir/").unwrap()..]
}

/// Waits for the job that a request started. Returns its path and its result.
pub(super) fn finish_job(client: &mut Client, accepted: &Response) -> (String, Response) {
    let job = path_of(accepted.header("content-location").unwrap());
    (job.to_owned(), poll(job, || Some(client.get(job)).filter(|result| result.status != 202)))
}

fn reply(response: Response) -> Reply {
    // The console reports a failure by redirecting to the sign-in page, or in a cookie.
    let is_sign_out = response.head.contains("set-cookie: __Host-medulla=");
    let is_failure = response.header("location").is_some_and(|to| to.contains("/sign-in"))
        && !is_sign_out
        || response.head.contains("medulla-said=") && !response.head.contains("=done.");
    let Response { status, head, body } = response;
    Reply { is_success: status < 400 && !is_failure, status, bytes: [head.into(), body].concat() }
}
