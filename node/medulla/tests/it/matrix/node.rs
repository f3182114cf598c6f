//! The secured node under test, with all listeners, a lake, and credentials for every caller.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use jsonwebtoken::jwk::Jwk;
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use node_auth::directory::{Account, CertificateHolder, Rights};
use node_auth::{DEFAULT_POLICIES, Directory};
use node_client::tls::{TlsConfig, tls_config};
use schema_env::Clock;
use schema_env::real::{RealClock, RealRng};
use serde_json::json;
use tokio_rustls::rustls::pki_types::PrivateKeyDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;

use super::callers::{CALLERS, Caller, Credentials, SCOPE, STUDY_POLICY};
use super::http::Client;
use super::markers::Patient;
use crate::secured::done;
use crate::{Served, medulla};

pub(super) const PASSWORD: &str = "correct horse battery";
/// The password's hash with minimal cost parameters. The defaults would add seconds to the test.
const PASSWORD_HASH: &str =
    "$argon2id$v=19$m=8,t=1,p=1$bWF0cml4c2FsdA$cffXH8vRfrC0F4xE3UdZ31NLjT1QG8yu/b+5W9OStCo";
/// The issuer of the tokens that the test signs. The node has its key, and never connects to it.
pub(super) const ISSUER: &str = "https://provider.example";
/// The certificates with which the test stores fixtures and inspects the node, by organisation.
pub(super) const INSPECTORS: [(&str, &str); 2] = [("inspector", ""), ("other-inspector", "other")];
const INSPECTOR_ROLES: &str = "system clinician labelled-records privacy-officer \
    records-manager auditor operator administrator";
/// Few shards make the test faster, because the lake and the subscriptions follow each shard's
/// audit log.
const RUNTIME: &str = "[runtime]\nshards = 2\n";

pub(super) fn now_micros() -> i64 {
    RealClock::new().wall_unix_micros()
}

pub(super) fn now_seconds() -> u64 {
    u64::try_from(now_micros() / 1_000_000).unwrap()
}

/// Retries `attempt` until it returns a result.
#[track_caller]
pub(super) fn poll<T>(what: &str, mut attempt: impl FnMut() -> Option<T>) -> T {
    for _ in 0..600 {
        if let Some(result) = attempt() {
            return result;
        }
        std::thread::park_timeout(Duration::from_millis(50));
    }
    panic!("timed out waiting for {what}")
}

pub(super) struct Node {
    served: Served,
    folder: PathBuf,
    directory: Directory,
    pub(super) dicom: String,
    /// The C-MOVE destination of each caller. Its AE title is the caller's name.
    pub(super) destinations: BTreeMap<&'static str, TcpListener>,
}

impl Node {
    pub(super) fn start(folder: &Path) -> Self {
        let directory = directory(folder);
        let listen = |caller: &Caller| (caller.name, TcpListener::bind("127.0.0.1:0").unwrap());
        let destinations: BTreeMap<_, _> = CALLERS.iter().map(listen).collect();
        let peers = destinations.iter().map(|(title, listener)| {
            format!("title={title} address={}", listener.local_addr().unwrap())
        });
        let (peers, any) = (peers.collect::<Vec<_>>(), "127.0.0.1:0");
        let config = json!({
            "data": "data", "http": any, "mllp": any, "rpc": any, "import_folder": "import",
            "tls": {
                "certificate": "server.pem", "private_key": "server.key",
                "client_authorities": "authority.pem",
            },
            "identity": { "directory": "identities.toml", "policies": "site.cedar" },
            "imaging": { "dicom": any, "peers": peers },
            "lake": { "write": "always", "omop": true },
        });
        std::fs::create_dir(folder.join("import")).unwrap();
        for (name, content) in [
            ("medulla.toml", toml::to_string(&config).unwrap() + RUNTIME),
            ("identities.toml", toml::to_string(&directory).unwrap()),
            ("site.cedar", format!("{DEFAULT_POLICIES}{STUDY_POLICY}")),
            ("import/a.ndjson", json!({ "resourceType": "Organization", "id": "a" }).to_string()),
        ] {
            std::fs::write(folder.join(name), content).unwrap();
        }
        let mut command = Command::new(env!("CARGO_BIN_EXE_medulla"));
        command.args(["serve", "--log", "warn", "--config", "medulla.toml"]).current_dir(folder);
        let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
        let mut line = String::new();
        BufReader::new(child.stdout.take().unwrap()).read_line(&mut line).unwrap();
        let address = |name: &str| {
            let address = line.split_whitespace().find_map(|word| word.strip_prefix(name));
            address.unwrap_or_else(|| panic!("the node did not start: {line}")).to_owned()
        };
        let (http, mllp, rpc) = (address("http="), address("mllp="), Some(address("rpc=")));
        let (served, folder) = (Served { child, mllp, http, rpc }, folder.to_owned());
        Self { served, folder, directory, dicom: address("dicom="), destinations }
    }

    pub(super) fn mllp(&self) -> &str {
        &self.served.mllp
    }

    pub(super) fn rpc(&self) -> &str {
        self.served.rpc.as_ref().unwrap()
    }

    pub(super) fn url(&self) -> String {
        format!("https://{}", self.served.http.replace("127.0.0.1", "localhost"))
    }

    pub(super) fn tls(&self, certificate: Option<&str>) -> Arc<TlsConfig> {
        let read = |name: &str| std::fs::read_to_string(self.folder.join(name)).unwrap();
        let own = certificate
            .map(|name| (read(&format!("client-{name}.pem")), read(&format!("client-{name}.key"))));
        Arc::new(tls_config(&read("authority.pem"), own).unwrap())
    }

    pub(super) fn client(&self, certificate: Option<&str>, purpose: &str) -> Client {
        Client::new(self.tls(certificate), &self.served.http, purpose)
    }

    /// A client with all rights in the organisation of a patient.
    pub(super) fn inspector(&self, patient: Patient, purpose: &str) -> Client {
        self.client(Some(INSPECTORS[usize::from(patient == Patient::Foreign)].0), purpose)
    }

    pub(super) fn one_time_code(&self, name: &str, unix_seconds: u64) -> String {
        let account = self.directory.account.iter().find(|account| account.name == name);
        account.unwrap().code_at(unix_seconds).unwrap()
    }

    /// A token of the identity provider with a narrow scope.
    pub(super) fn provider_token(&self, caller: &Caller) -> String {
        let claims = json!({
            "iss": ISSUER, "aud": "medulla", "sub": caller.name, "roles": caller.roles,
            "iat": now_seconds(), "exp": now_seconds() + 900,
            "scope": SCOPE, "patient": caller.own.map(Patient::key),
        });
        let header = Header::new(Algorithm::ES256);
        jsonwebtoken::encode(&header, &claims, &provider_key(&self.folder)).unwrap()
    }

    pub(super) fn stop(self) -> Option<i32> {
        self.served.stop()
    }
}

/// Returns the provider's signing key, which can be any P-256 key.
fn provider_key(folder: &Path) -> EncodingKey {
    let pem = std::fs::read(folder.join("client-inspector.key")).unwrap();
    EncodingKey::from_ec_der(PrivateKeyDer::from_pem_slice(&pem).unwrap().secret_der())
}

/// Creates the certificates and returns an identity directory that lists them.
fn directory(folder: &Path) -> Directory {
    let owned = |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect();
    let (mut accounts, mut certificates) = (Vec::new(), Vec::new());
    let template = Account {
        name: String::new(),
        password: PASSWORD_HASH.to_owned(),
        codes: String::new(),
        record: String::new(),
        practitioner: String::new(),
        rights: Rights::default(),
    }
    .with_new_totp_secret(&RealRng);
    for caller in CALLERS.iter().filter(|caller| caller.credentials == Credentials::Account) {
        let (roles, facilities) = (owned(caller.roles), owned(caller.facilities));
        let rights =
            Rights { roles, facilities, tenant: caller.tenant.to_owned(), ..Rights::default() };
        certificates.push(CertificateHolder { name: caller.certificate(), rights: rights.clone() });
        let record = caller.own.map(Patient::key).unwrap_or_default();
        accounts.push(Account { name: caller.name.to_owned(), record, rights, ..template.clone() });
    }
    for (name, tenant) in INSPECTORS {
        let roles = INSPECTOR_ROLES.split(' ').map(str::to_owned).collect();
        let rights = Rights { roles, tenant: tenant.to_owned(), ..Rights::default() };
        certificates.push(CertificateHolder { name: name.to_owned(), rights });
    }
    let mut arguments = vec!["cert", "dev", "--json", "--out", folder.to_str().unwrap()];
    arguments.extend(certificates.iter().flat_map(|holder| ["--client", &holder.name]));
    done(&medulla(&arguments));
    let key = Jwk::from_encoding_key(&provider_key(folder), Algorithm::ES256).unwrap();
    let rest = json!({
        "roles": ["study-nurse"],
        "provider": [{ "issuer": ISSUER, "audience": "medulla", "keys": { "keys": [key] } }],
        "app": [{
            "id": "app", "name": "An app", "scopes": "launch launch/patient patient/*.rs",
            "redirect_uris": ["https://app.example/"], "launch_url": "https://app.example/launch",
        }],
    });
    let rest = serde_json::from_value(rest).unwrap();
    Directory { account: accounts, certificate: certificates, ..rest }
}
