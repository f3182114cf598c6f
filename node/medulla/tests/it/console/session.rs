//! Tests of sign-in and sessions: all sign-in failures get the same response, the session's expiry
//! is visible to the user, and partial credentials grant no access.

use std::io::Read;

use percent_encoding::{NON_ALPHANUMERIC, percent_encode};

use crate::secured::{PASSWORD, Site};

/// A browser user.
pub(super) struct Visitor<'a> {
    pub(super) site: &'a Site,
    /// The `Cookie` header with the browser's cookies.
    pub(super) cookies: String,
}

/// Returns the cookies that a response sets.
fn cookies(head: &str) -> Vec<String> {
    let set = head.lines().filter_map(|line| line.strip_prefix("set-cookie: "));
    set.filter_map(|cookie| cookie.split(';').next()).map(str::to_owned).collect()
}

fn encoded(text: &str) -> String {
    percent_encode(text.as_bytes(), NON_ALPHANUMERIC).to_string()
}

/// Submits the sign-in form.
pub(super) fn submit_sign_in(
    site: &Site,
    name: &str,
    password: &str,
    code: &str,
) -> (u16, String, String) {
    let [name, password, code] = [name, password, code].map(encoded);
    let form = format!("name={name}&password={password}&code={code}&to=%2Fconsole%2Fkeys%3Fa%3D1");
    site.exchange("POST", "/console/sign-in", &origin(site), &form)
}

fn origin(site: &Site) -> String {
    format!("origin: https://{}\r\n", site.name())
}

impl<'a> Visitor<'a> {
    pub(super) fn sign_in(site: &'a Site, name: &str) -> Self {
        Self::with(site, name, PASSWORD, &site.code(name))
    }

    pub(super) fn with(site: &'a Site, name: &str, password: &str, code: &str) -> Self {
        let (status, head, body) = submit_sign_in(site, name, password, code);
        assert_eq!(status, 303, "{body}");
        Self { site, cookies: format!("cookie: {}\r\n", cookies(&head).join("; ")) }
    }

    pub(super) fn get(&self, path: &str) -> (u16, String, String) {
        self.site.exchange("GET", path, &self.cookies, "")
    }

    /// Submits a form with the page's CSRF token.
    pub(super) fn send(&self, path: &str, fields: &[(&str, &str)]) -> (u16, String, String) {
        let (_, _, page) = self.get("/console/keys");
        let proof = after(&page, "name=\"proof\" value=\"");
        let fields = [&[("proof", proof.as_str())], fields].concat();
        let form: Vec<String> =
            fields.iter().map(|(name, value)| format!("{name}={}", encoded(value))).collect();
        let headers = format!("{}{}", self.cookies, origin(self.site));
        self.site.exchange("POST", path, &headers, &form.join("&"))
    }
}

/// Returns the text between `prefix` and the next quotation mark.
pub(super) fn after(page: &str, prefix: &str) -> String {
    let (_, rest) = page.split_once(prefix).unwrap_or_else(|| panic!("no {prefix}: {page}"));
    rest.split('"').next().unwrap().to_owned()
}

#[test]
fn sign_in_failures_look_the_same_and_a_pasted_code_is_accepted() {
    let folder = tempfile::tempdir().unwrap();
    let site = Site::start(folder.path());
    let code = site.code("ada");
    let pasted = format!("{} {}", &code[..3], &code[3..]);
    let (status, head, _) = submit_sign_in(&site, "ada", PASSWORD, &pasted);
    assert_eq!(status, 303, "{head}");
    assert!(head.contains("location: /console/keys?a=1\r"), "redirects to the target: {head}");
    let wrong = "not the right horse";
    let failures =
        [("nobody", PASSWORD, "000000"), ("ada", wrong, "000000"), ("ada", PASSWORD, &*code)];
    let responses = failures.map(|(name, password, code)| {
        let (status, head, body) = submit_sign_in(&site, name, password, code);
        assert!(cookies(&head).is_empty(), "{head}");
        (status, body)
    });
    assert_eq!(responses[0].0, 401);
    assert!(responses.iter().all(|response| *response == responses[0]), "{responses:?}");
}

#[test]
fn partial_credentials_grant_no_access() {
    let folder = tempfile::tempdir().unwrap();
    let site = Site::start(folder.path());
    let ada = Visitor::sign_in(&site, "ada");
    // An API token is not valid as a console session.
    let token = std::fs::read_to_string(site.log_in("petra")).unwrap();
    let forged = format!("cookie: __Host-medulla={}\r\n", token.trim());
    let (status, head, _) = site.exchange("GET", "/console/keys", &forged, "");
    assert_eq!(status, 303);
    assert!(head.contains("/console/sign-in?to="), "{head}");

    let change = "purpose=HOPERAT&to=/console/";
    let without = site.exchange("POST", "/console/purpose", &ada.cookies, change);
    assert_eq!(without.0, 403, "a form requires a CSRF token");
    let page = ada.get("/console/keys").2;
    let proof = after(&page, "name=\"proof\" value=\"");
    let elsewhere = format!("{}origin: https://elsewhere.example\r\n", ada.cookies);
    let form = format!("{change}&proof={proof}");
    assert_eq!(site.exchange("POST", "/console/purpose", &elsewhere, &form).0, 403);
    assert_eq!(ada.send("/console/purpose", &[("purpose", "HOPERAT")]).0, 303);
}

#[test]
fn session_shows_its_expiry_can_be_renewed_and_ends_on_sign_out() {
    let folder = tempfile::tempdir().unwrap();
    let site = Site::start(folder.path());
    let ada = Visitor::sign_in(&site, "ada");
    let page = ada.get("/console/keys").2;
    let number = |name: &str| after(&page, &format!("{name}=\"")).parse::<i64>().unwrap();
    let left = number("data-ends") - number("data-now");
    assert!((880_000..=900_000).contains(&left), "the idle timeout is 15 minutes: {left}");
    let (status, head, until) = ada.send("/console/stay", &[]);
    assert_eq!(status, 200, "{until}");
    let until: i64 =
        until.lines().find_map(|line| line.parse().ok().filter(|n| *n > 1_000_000)).unwrap();
    assert!(until >= number("data-ends"));
    let renewed = format!("cookie: {}\r\n", cookies(&head).join("; "));
    // A form from a page loaded before the renewal is still valid.
    assert_eq!(ada.send("/console/purpose", &[("purpose", "HOPERAT")]).0, 303);

    assert_eq!(ada.send("/console/sign-out", &[]).0, 303);
    for cookie_header in [&ada.cookies, &renewed] {
        let (status, ..) = site.exchange("GET", "/console/keys", cookie_header, "");
        assert_eq!(status, 303, "sign-out invalidates every copy of the cookie");
    }
}

#[test]
fn locking_an_account_ends_its_session() {
    let folder = tempfile::tempdir().unwrap();
    let site = Site::start(folder.path());
    let (ada, vera) = (Visitor::sign_in(&site, "ada"), Visitor::sign_in(&site, "vera"));
    // One stream delivers live page updates. The other only monitors the session.
    let pages = [("/console/alerts", "parts"), ("/console/session", "beat")];
    let mut streams = pages.map(|(address, first)| {
        let path = format!("/console/live?at={}", encoded(address));
        let mut stream = site.open("GET", &path, &ada.cookies);
        read_until(&mut stream, &format!("event: {first}"));
        stream
    });
    let done = vera.send("/console/do/lock-account", &[("name", "ada")]);
    assert!(done.1.contains("=done."), "{}", done.1);
    streams.iter_mut().for_each(|stream| read_until(stream, "event: ended\ndata: "));
    assert_eq!(ada.get("/console/alerts").0, 303);
    vera.send("/console/do/unlock-account", &[("name", "ada")]);
    assert_eq!(ada.get("/console/alerts").0, 303, "unlocking does not restore the session");
}

/// Reads from the stream until `word` appears.
fn read_until(stream: &mut impl Read, word: &str) {
    let mut received = Vec::new();
    while !String::from_utf8_lossy(&received).contains(word) {
        let mut piece = [0; 4_096];
        let read = stream.read(&mut piece).unwrap();
        assert!(read > 0, "the stream ended without {word}");
        received.extend_from_slice(&piece[..read]);
    }
}
