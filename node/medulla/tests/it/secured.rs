//! Tests the built-in roles on a node set up as in `deploy/docs/operations/secure-a-node.md`. The
//! README's commands are run by the users and systems for which they are intended.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::sync::Arc;

use jsonwebtoken::jwk::{Jwk, JwkSet};
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use node_auth::Directory;
use node_auth::directory::{Account, CertificateHolder, Rights, SigningClient};
use node_client::tls::tls_config;
use schema_env::Clock;
use schema_env::real::RealClock;
use serde_json::{Value, json};
use tokio_rustls::rustls::pki_types::PrivateKeyDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::{ClientConnection, StreamOwned};

use crate::{Served, last_json, medulla, text};

pub(crate) const PASSWORD: &str = "correct horse battery";
const PEOPLE: [(&str, &str, &str); 7] = [
    ("ada", "clinician", "NORTH"),
    ("hans", "clinician", "SOUTH"),
    ("dora", "clinician", ""),
    ("petra", "privacy-officer", ""),
    ("olga", "operator", ""),
    ("udo", "auditor", ""),
    ("vera", "administrator", ""),
];

pub(crate) struct Site {
    node: Served,
    folder: PathBuf,
}

/// Runs a command with lines on its standard input.
fn run_with_input(arguments: &[&str], lines: &str) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_medulla"));
    // Unset the home directory, because logins would be saved there.
    command.env_remove("HOME").env_remove("XDG_CONFIG_HOME");
    command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    // A command that fails early does not read its input.
    let _read = child.stdin.take().unwrap().write_all(lines.as_bytes());
    child.wait_with_output().unwrap()
}

#[track_caller]
pub(crate) fn done(output: &Output) -> Value {
    assert_eq!(output.status.code(), Some(0), "{}", text(&output.stderr));
    last_json(output)
}

/// Seconds since 1970.
fn now() -> u64 {
    u64::try_from(RealClock::new().wall_unix_micros() / 1_000_000).unwrap()
}

/// Returns the signing key of the laboratory system.
fn lab_key(folder: &Path) -> EncodingKey {
    let pem = std::fs::read(folder.join("certificates/client-lab.key")).unwrap();
    EncodingKey::from_ec_der(PrivateKeyDer::from_pem_slice(&pem).unwrap().secret_der())
}

impl Site {
    pub(crate) fn start(folder: &Path) -> Self {
        let path = |name: &str| folder.join(name).to_str().unwrap().to_owned();
        let (certificates, directory) = (path("certificates"), path("identities.toml"));
        done(&medulla(&[
            "cert",
            "dev",
            "--out",
            &certificates,
            "--client",
            "gate",
            "--client",
            "lab",
            "--json",
        ]));
        for (name, role, facility) in PEOPLE {
            let mut arguments =
                vec!["account", "add", name, "--role", role, "--directory", &directory, "--json"];
            if !facility.is_empty() {
                arguments.extend(["--facility", facility]);
            }
            done(&run_with_input(&arguments, &format!("{PASSWORD}\n")));
        }
        let mut known: Directory =
            toml::from_str(&std::fs::read_to_string(&directory).unwrap()).unwrap();
        let rights = || Rights { roles: vec!["system".to_owned()], ..Rights::default() };
        known.certificate.push(CertificateHolder { name: "gate".to_owned(), rights: rights() });
        let key = Jwk::from_encoding_key(&lab_key(folder), Algorithm::ES256).unwrap();
        known.client.push(SigningClient {
            id: "lab".to_owned(),
            keys: JwkSet { keys: vec![key] },
            keys_url: String::new(),
            rights: rights(),
        });
        std::fs::write(&directory, toml::to_string(&known).unwrap()).unwrap();
        let config = format!(
            "data = {:?}\nhttp = \"127.0.0.1:0\"\nmllp = \"127.0.0.1:0\"\n[tls]\n\
             certificate = \"{certificates}/server.pem\"\n\
             private_key = \"{certificates}/server.key\"\n\
             client_authorities = \"{certificates}/authority.pem\"\n\
             [identity]\ndirectory = {directory:?}\n",
            path("data")
        );
        std::fs::write(folder.join("medulla.toml"), config).unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_medulla"));
        command.args(["serve", "--log", "warn", "--config", &path("medulla.toml")]);
        let mut node = Served::run(command);
        node.http = node.http.replace("http://", "https://");
        Self { node, folder: folder.to_owned() }
    }

    fn path(&self, name: &str) -> String {
        self.folder.join(name).to_str().unwrap().to_owned()
    }

    /// Runs a command with the token or certificate in the file `who`.
    pub(crate) fn run(&self, who: &str, arguments: &[&str]) -> Output {
        let (proof, authority) = (self.path(who), self.path("certificates/authority.pem"));
        let option = if who.ends_with(".pem") { "--identity" } else { "--token" };
        let common_options = [option, &proof, "--authority", &authority, "--json"];
        medulla(&[&common_options, arguments, &["--to", &self.node.http]].concat())
    }

    /// Sends a plain HTTP request and returns the status and body.
    fn ask(&self, method: &str, path: &str, body: &str) -> (u16, Value) {
        let (status, _, body) = self.exchange(method, path, "", body);
        (status, serde_json::from_str(&body).unwrap_or_else(|_| panic!("{body}")))
    }

    /// Sends a request without a body and leaves its connection open.
    pub(crate) fn open(&self, method: &str, path: &str, headers: &str) -> impl Read + use<> {
        self.sent(method, path, headers, "")
    }

    /// Sends a request with additional headers and returns the status, headers and body.
    pub(crate) fn exchange(
        &self,
        method: &str,
        path: &str,
        headers: &str,
        body: &str,
    ) -> (u16, String, String) {
        let mut stream = self.sent(method, path, &format!("{headers}connection: close\r\n"), body);
        let mut answer = Vec::new();
        let _closed = stream.read_to_end(&mut answer);
        let answer = text(&answer);
        let (head, body) = answer.split_once("\r\n\r\n").unwrap();
        let status = head.split(' ').nth(1).unwrap().parse().unwrap();
        (status, head.to_owned(), body.to_owned())
    }

    fn sent(
        &self,
        method: &str,
        path: &str,
        headers: &str,
        body: &str,
    ) -> StreamOwned<ClientConnection, TcpStream> {
        let authority = std::fs::read_to_string(self.path("certificates/authority.pem")).unwrap();
        let config = Arc::new(tls_config(&authority, None).unwrap());
        let address = self.node.http.strip_prefix("https://").unwrap();
        let tls = ClientConnection::new(config, "localhost".try_into().unwrap()).unwrap();
        let mut stream = StreamOwned::new(tls, TcpStream::connect(address).unwrap());
        let length = body.len();
        let kind = "application/x-www-form-urlencoded";
        let head = format!("{method} {path} HTTP/1.1\r\nhost: {}\r\n", self.name());
        let head = format!("{head}content-type: {kind}\r\ncontent-length: {length}\r\n");
        write!(stream, "{head}{headers}\r\n{body}").unwrap();
        stream
    }

    pub(crate) fn name(&self) -> String {
        self.node.http.replace("https://127.0.0.1", "localhost")
    }

    /// Returns the current TOTP code of an account.
    pub(crate) fn code(&self, name: &str) -> String {
        let directory = std::fs::read_to_string(self.folder.join("identities.toml")).unwrap();
        let directory: Directory = toml::from_str(&directory).unwrap();
        let account = directory.account.iter().find(|account| account.name == name).unwrap();
        account.code_at(now()).unwrap()
    }

    /// Returns the current TOTP code for a secret.
    pub(crate) fn code_of(&self, secret: &str) -> String {
        let directory = std::fs::read_to_string(self.folder.join("identities.toml")).unwrap();
        let directory: Directory = toml::from_str(&directory).unwrap();
        let account = directory.account.into_iter().next().unwrap();
        Account { codes: secret.to_owned(), ..account }.code_at(now()).unwrap()
    }

    /// Logs in through the API and returns the path of the token file.
    pub(crate) fn log_in(&self, name: &str) -> String {
        let code = self.code(name);
        let (out, authority) = (self.path(name), self.path("certificates/authority.pem"));
        let arguments = ["login", "--name", name, "--out", &out, "--authority", &authority];
        let arguments = [&arguments[..], &["--to", &self.node.http, "--json"]].concat();
        done(&run_with_input(&arguments, &format!("{PASSWORD}\n{code}\n")));
        out
    }

    /// Admits a patient to a ward, as the `gate` client.
    pub(crate) fn admit(&self, facility: &str, id: &str) {
        let stay = json!({
            "resourceType": "Encounter", "id": format!("{id}-stay"), "status": "in-progress",
            "class": { "code": "IMP" }, "period": { "start": "2026-01-02T08:00:00Z" },
            "subject": { "reference": format!("Patient/{id}") },
            "serviceProvider": { "reference": format!("Organization/{facility}") },
            "location": [{ "location": { "display": "W1" } }],
        });
        let lines = [json!({ "resourceType": "Patient", "id": id, "gender": "female" }), stay];
        let file = self.folder.join(format!("{id}.ndjson"));
        std::fs::write(&file, lines.map(|line| line.to_string()).join("\n")).unwrap();
        let fhir = format!("{}/fhir", self.node.http);
        let (gate, authority) =
            (self.path("certificates/client-gate.pem"), self.path("certificates/authority.pem"));
        let sent = medulla(&[
            "--identity",
            &gate,
            "--authority",
            &authority,
            "--json",
            "ingest",
            file.to_str().unwrap(),
            "--to",
            &fhir,
        ]);
        assert_eq!(done(&sent)["accepted"], json!(2), "{}", text(&sent.stderr));
    }
}

#[test]
fn built_in_roles_behave_as_the_readme_shows() {
    let folder = tempfile::tempdir().unwrap();
    let site = Site::start(folder.path());
    site.admit("NORTH", "n1");
    site.admit("SOUTH", "s1");
    PEOPLE.iter().for_each(|(name, ..)| drop(site.log_in(name)));

    // A live query returns only patients of the caller's own wards, even in counts.
    for (who, own) in [("ada", "n1"), ("hans", "s1")] {
        let query = ["query", "in_hospital", "--purpose", "TREAT"];
        let found = done(&site.run(who, &query));
        assert_eq!(found["rows"].as_array().map(Vec::len), Some(1), "{who}: {found}");
        assert_eq!((&found["rows"][0]["key"], &found["matched"]), (&json!(own), &json!(1)));
        let count = ["query", "select count(*) from patients", "--purpose", "TREAT"];
        let counted = done(&site.run(who, &count));
        assert!(counted["rows"][0].as_object().unwrap().values().all(|one| *one == 1), "{counted}");
    }

    // Callers see the beds of their own facility. Only clinicians without a facility restriction
    // see devices.
    let occupied = ["query", "select key, occupied from facilities", "--purpose", "HOPERAT"];
    assert_eq!(
        done(&site.run("ada", &occupied))["rows"],
        json!([{ "key": "NORTH", "occupied": 1 }])
    );
    let census = ["facility", "census", "NORTH", "--purpose", "HOPERAT"];
    assert_eq!(done(&site.run("ada", &census))["wards"]["W1"], json!(1));
    let devices = ["query", "from devices where silent or battery < 15", "--purpose", "HOPERAT"];
    for (who, status) in [("dora", 0), ("ada", 1), ("olga", 1)] {
        assert_eq!(site.run(who, &devices).status.code(), Some(status), "{who}");
    }

    // A patient's copy of the record is available to the roles that handle such requests.
    let copy = |id| ["patient", "copy", id, "--purpose", "PATRQT"];
    for (who, id, status) in
        [("petra", "n1", 0), ("ada", "n1", 0), ("hans", "n1", 1), ("olga", "n1", 1)]
    {
        let output = site.run(who, &copy(id));
        assert_eq!(output.status.code(), Some(status), "{who}: {}", text(&output.stderr));
        if status == 0 {
            let entries = last_json(&output)["entry"].as_array().unwrap().clone();
            let types = entries.iter().map(|one| one["resource"]["resourceType"].as_str().unwrap());
            let types: std::collections::BTreeSet<_> = types.collect();
            let wanted = ["AuditEvent", "Encounter", "Patient"];
            assert!(wanted.iter().all(|one| types.contains(one)), "{who}: {types:?}");
        }
    }

    // Break-glass access opens a record that is otherwise denied.
    let show = ["patient", "show", "n1", "--purpose", "ETREAT"];
    assert_eq!(site.run("hans", &show).status.code(), Some(1));
    let out = site.path("hans-emergency");
    done(&site.run("hans", &["emergency", "unconscious in our emergency room", "--out", &out]));
    assert_eq!(done(&site.run("hans-emergency", &show))["patient"], json!("n1"));
    assert_eq!(site.node.stop(), Some(0));
}

/// SMART backend services: discover, sign for the announced URL, get a token.
#[test]
fn signing_client_gets_a_token_from_the_announced_endpoint() {
    let folder = tempfile::tempdir().unwrap();
    let site = Site::start(folder.path());
    let (status, smart) = site.ask("GET", "/fhir/.well-known/smart-configuration", "");
    let endpoint = smart["token_endpoint"].as_str().unwrap();
    assert_eq!((status, endpoint), (200, &*format!("https://{}/auth/token", site.name())));
    let ask_for = |audience: &str, id: &str| {
        let claims =
            json!({ "iss": "lab", "sub": "lab", "aud": audience, "exp": now() + 240, "jti": id });
        let header = Header::new(Algorithm::ES256);
        let assertion = jsonwebtoken::encode(&header, &claims, &lab_key(folder.path())).unwrap();
        let form = "grant_type=client_credentials&scope=system%2F*.cu&client_assertion_type=\
                    urn%3Aietf%3Aparams%3Aoauth%3Aclient-assertion-type%3Ajwt-bearer";
        site.ask("POST", "/auth/token", &format!("{form}&client_assertion={assertion}"))
    };
    let (status, issued) = ask_for(endpoint, "1");
    assert_eq!((status, &issued["scope"]), (200, &json!("system/*.cu")), "{issued}");
    let (status, refused) = ask_for("https://elsewhere.example/auth/token", "2");
    assert_eq!((status, &refused["error"]), (401, &json!("invalid_client")), "{refused}");
    assert_eq!(site.node.stop(), Some(0));
}

#[test]
fn unknown_role_is_rejected_with_a_list_of_valid_roles() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("identities.toml");
    let directory = path.to_str().unwrap();
    for role in ["clinican", "doctor"] {
        let arguments = ["account", "add", "ada", "--role", role, "--directory", directory];
        let refused = run_with_input(&arguments, &format!("{PASSWORD}\n"));
        let message = text(&refused.stderr);
        assert_eq!(refused.status.code(), Some(2), "{message}");
        assert!(
            message.contains(role) && message.contains("clinician, labelled-records"),
            "{message}"
        );
    }
    std::fs::write(&path, "roles = [\"doctor\"]\n").unwrap();
    let arguments = ["account", "add", "ada", "--role", "doctor", "--directory", directory];
    assert_eq!(run_with_input(&arguments, &format!("{PASSWORD}\n")).status.code(), Some(0));
    let policy = folder.path().join("site.cedar");
    std::fs::write(
        &policy,
        "permit (principal, action, resource)\nwhen { context.purpos == \"\" };",
    )
    .unwrap();
    let checked =
        medulla(&["policy", "check", policy.to_str().unwrap(), "--directory", directory, "--json"]);
    let message = text(&checked.stderr);
    assert_eq!(checked.status.code(), Some(1), "{message}");
    assert!(message.contains("line 2") && message.contains("purpos"), "{message}");
    assert_eq!(last_json(&checked)["ok"], json!(false));
}
