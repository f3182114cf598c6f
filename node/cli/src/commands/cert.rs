//! `medulla cert`: certificates for a development cluster, issued by its own certificate authority
//! (CA).

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use chrono::{DateTime, Datelike, Days, NaiveDate};
use node_auth::{Authority, AuthorityError, CertificateUse, IssuedCertificate, ValidDays};
use serde_json::json;

use crate::environment;
use crate::failure::Failure;
use crate::files::{self, PRIVATE, PUBLIC};
use crate::screen::Screen;

/// The store's name in its certificate, as nodes expect it.
const STORE: &str = "medulla-store";
/// The prefix of a node's id in its certificate.
const NODE: &str = "medulla-node-";
/// The loopback names and addresses.
const LOOPBACK_NAMES: [&str; 3] = ["localhost", "127.0.0.1", "::1"];
/// Maximum number of node certificates per invocation.
const NODES_MAX: u64 = 1_000;
/// Validity of the CA certificate, in days.
const AUTHORITY_DAYS: u64 = 3_650;

/// Certificates for development
#[derive(Debug, Clone, clap::Subcommand)]
#[command(after_help = "Example:\n  medulla cert dev --nodes 3")]
pub enum CertCommand {
    /// Create a CA and certificates for a server, a store, nodes and clients; existing files are
    /// kept
    #[command(after_help = "Example:\n  medulla cert dev --out ./certificates --nodes 3 \
        --host node-a.example --client icu-gateway")]
    Dev {
        /// Output folder; created if missing
        #[arg(long, value_name = "DIR", default_value = "./certificates")]
        out: PathBuf,
        /// Create certificates for the nodes with ids 1 to N
        #[arg(long, value_name = "N", default_value_t = 1)]
        nodes: u64,
        /// An additional host name or address of the server
        #[arg(long, value_name = "NAME")]
        host: Vec<String>,
        /// The name of a client that authenticates with a certificate
        #[arg(long, value_name = "NAME")]
        client: Vec<String>,
        /// Validity in days; the CA certificate is valid for ten years
        #[arg(long, value_name = "DAYS", default_value_t = 365)]
        days: u64,
        /// Replace existing certificates; the CA is kept
        #[arg(long)]
        renew: bool,
    },
}

/// Creates certificates in a folder and tracks which ones it created.
struct CertificateWriter {
    folder: PathBuf,
    today: NaiveDate,
    days: u64,
    renews: bool,
    made: Vec<String>,
}

/// Runs the command.
///
/// # Errors
///
/// Fails if an argument is invalid or a certificate cannot be issued or written.
pub fn run(command: CertCommand, screen: Screen) -> Result<(), Failure> {
    let CertCommand::Dev { out, nodes, host, client, days, renew } = command;
    if nodes > NODES_MAX {
        return Err(Failure::usage(format!("--nodes is at most {NODES_MAX}")));
    }
    std::fs::create_dir_all(&out).map_err(|error| file_failure(&out, &error))?;
    let today = today();
    let mut shop = CertificateWriter { folder: out, today, days, renews: renew, made: Vec::new() };
    let authority = shop.authority()?;
    let server = LOOPBACK_NAMES.iter().map(|name| (*name).to_owned()).chain(host).collect();
    shop.issue(&authority, "server", server, CertificateUse::Server)?;
    shop.issue(&authority, "store", vec![STORE.to_owned()], CertificateUse::Peer)?;
    for id in 1..=nodes {
        let name = vec![format!("{NODE}{id}")];
        shop.issue(&authority, &format!("node-{id}"), name, CertificateUse::Peer)?;
    }
    for name in client {
        check_file_name(&name)?;
        let file = format!("client-{name}");
        shop.issue(&authority, &file, vec![name], CertificateUse::Client)?;
    }
    for name in &shop.made {
        screen.say(format!("{}.pem", shop.folder.join(name).display()));
    }
    screen.note(
        "for development only: anyone who has authority.key can impersonate every node and server",
    );
    screen.result(&json!({ "folder": shop.folder, "made": shop.made }));
    Ok(())
}

fn today() -> NaiveDate {
    let micros = environment::real().clock.wall_unix_micros();
    DateTime::from_timestamp_micros(micros).unwrap_or_default().date_naive()
}

/// Validates a client name, which becomes part of a file path.
fn check_file_name(name: &str) -> Result<(), Failure> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.');
    if name.is_empty() || name.starts_with('.') || !name.bytes().all(is_plain) {
        return Err(Failure::usage(
            "a client name may contain only letters, digits, dots, dashes and underscores, and \
             must not start with a dot",
        ));
    }
    Ok(())
}

impl CertificateWriter {
    fn valid(&self, days: u64) -> ValidDays {
        let day = |date: NaiveDate| {
            let part = |number: u32| u8::try_from(number).unwrap_or(1);
            (date.year(), part(date.month()), part(date.day()))
        };
        // Start a day early to allow for clock skew on other machines.
        let from = self.today.checked_sub_days(Days::new(1)).unwrap_or(self.today);
        let until = self.today.checked_add_days(Days::new(days)).unwrap_or(NaiveDate::MAX);
        ValidDays { from: day(from), until: day(until) }
    }

    fn authority(&mut self) -> Result<Authority, Failure> {
        let key = self.folder.join("authority.key");
        match std::fs::read_to_string(&key) {
            Ok(pem) => Authority::from_key(&pem).map_err(authority_failure),
            Err(error) if error.kind() == ErrorKind::NotFound => {
                let authority =
                    Authority::new(self.valid(AUTHORITY_DAYS)).map_err(authority_failure)?;
                let certificate = authority.certificate_pem().unwrap_or_default();
                write(&self.folder.join("authority.pem"), certificate, PUBLIC)?;
                write(&key, &authority.private_key_pem(), PRIVATE)?;
                self.made.push("authority".to_owned());
                Ok(authority)
            }
            Err(error) => Err(file_failure(&key, &error)),
        }
    }

    fn issue(
        &mut self,
        authority: &Authority,
        file: &str,
        names: Vec<String>,
        usage: CertificateUse,
    ) -> Result<(), Failure> {
        let certificate = self.folder.join(format!("{file}.pem"));
        if certificate.exists() && !self.renews {
            return Ok(());
        }
        let issued =
            authority.issue(&names, usage, self.valid(self.days)).map_err(authority_failure)?;
        let IssuedCertificate { certificate_pem, private_key_pem } = issued;
        // Write the key first, so that a server that reloads both files sees either the new pair or
        // the old certificate.
        write(&self.folder.join(format!("{file}.key")), &private_key_pem, PRIVATE)?;
        write(&certificate, &certificate_pem, PUBLIC)?;
        self.made.push(file.to_owned());
        Ok(())
    }
}

fn write(path: &Path, text: &str, mode: u32) -> Result<(), Failure> {
    files::replace(path, text.as_bytes(), mode).map_err(|error| file_failure(path, &error))
}

fn file_failure(path: &Path, error: &std::io::Error) -> Failure {
    Failure::failed(format!("{}: {}", path.display(), error.kind()))
}

fn authority_failure(error: AuthorityError) -> Failure {
    Failure::usage(error.to_string())
}
