//! `medulla account` and `medulla login`: managing a node's accounts, and obtaining a token.

use std::collections::BTreeSet;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use node_auth::Directory;
use node_auth::directory::{Account, Rights};
use node_auth::site_names::format_role_list;
use serde_json::json;

use super::site_accounts::{self, SiteAccountCommand};
use crate::client::remote::Api;
use crate::directory_file::read_directory;
use crate::failure::Failure;
use crate::screen::{Screen, Table};
use crate::{environment, secret};

/// Local accounts, for people who do not log in through an identity provider
#[derive(Debug, Clone, clap::Subcommand)]
#[command(
    after_help = "Example:\n  medulla account add ada --role clinician --directory identities.toml"
)]
pub enum AccountCommand {
    /// Add an account; the password is read from standard input, and the second factor (TOTP) is
    /// printed once
    #[command(
        after_help = "Example:\n  medulla account add ada --role clinician --facility H1\n\nWith \
            --to, a running node stores the account for its whole site, in addition to the \
            accounts in the file."
    )]
    Add {
        /// The account name, as shown in the audit log
        name: String,
        /// A role used by the policies: clinician, labelled-records, operator, auditor,
        /// administrator, privacy-officer, records-manager, receiver, system, researcher, billing,
        /// patient
        #[arg(long, value_name = "ROLE", required = true)]
        role: Vec<String>,
        /// A facility where the person works; if omitted, the account is not restricted to a
        /// facility
        #[arg(long, value_name = "FACILITY")]
        facility: Vec<String>,
        /// The tenant whose data the person may access; defaults to the site's own
        #[arg(long, value_name = "NAME", default_value = "", hide_default_value = true)]
        tenant: String,
        /// The record key of the person's own patient record; required for the role patient
        #[arg(long, value_name = "PATIENT", required_if_eq("role", "patient"))]
        record: Option<String>,
        /// The id of the FHIR Practitioner that describes the person, for SMART apps
        #[arg(long, value_name = "ID")]
        practitioner: Option<String>,
        /// The directory file or node that stores the accounts.
        #[command(flatten)]
        file: DirectoryFile,
    },
    /// Remove an account; running nodes end its sessions within seconds
    #[command(after_help = "Example:\n  medulla account remove ada")]
    Remove {
        /// The account name
        name: String,
        /// The directory file or node that stores the accounts.
        #[command(flatten)]
        file: DirectoryFile,
    },
    /// List all identities, without their secrets
    #[command(after_help = "Example:\n  medulla account list")]
    List {
        /// The directory file or node that stores the accounts.
        #[command(flatten)]
        file: DirectoryFile,
    },
    /// The account commands that need a running node.
    #[command(flatten)]
    AtNode(SiteAccountCommand),
}

/// Where accounts are stored.
#[derive(Debug, Clone, clap::Args)]
pub struct DirectoryFile {
    /// The file that is configured as `directory` in `[identity]`
    #[arg(long, value_name = "FILE", default_value = "./identities.toml")]
    directory: PathBuf,
    /// Use the accounts stored by this running node instead; they apply to all nodes of its site
    #[arg(long, value_name = "URL")]
    to: Option<String>,
}

/// Get a token from a node
#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Example:\n  medulla login --name ada --to https://localhost:8080 \\\n    \
    --authority certificates/authority.pem\n  \
    medulla patient show N000012 --purpose TREAT")]
pub struct LoginArguments {
    /// The account name; the password and one-time code are read from standard input, one per line
    #[arg(long, value_name = "NAME")]
    name: String,
    /// Address of the node
    #[arg(long, value_name = "URL", default_value = "https://127.0.0.1:8080")]
    to: String,
    /// The file to write the token to, for use with `--token`
    #[arg(long, value_name = "FILE", default_value = "./medulla-token")]
    out: PathBuf,
}

/// Rejects unknown roles, which would grant nothing.
fn check_roles(directory: &Directory, roles: &[String]) -> Result<(), Failure> {
    let known = directory.known_roles(&BTreeSet::new());
    let Some(role) = roles.iter().find(|role| !known.contains(*role)) else { return Ok(()) };
    Err(Failure::usage(format!(
        "there is no role {role:?}; known are {}. To use a role from your own policies, add it to \
         `roles` at the top of the directory file",
        format_role_list(&known)
    )))
}

/// Runs `medulla account`.
///
/// # Errors
///
/// Fails if the account change is invalid, or the directory file or the node cannot be accessed.
pub async fn run(command: AccountCommand, screen: Screen) -> Result<(), Failure> {
    match command {
        AccountCommand::AtNode(command) => site_accounts::run(command, screen).await,
        AccountCommand::Add { name, role, facility, tenant, record, practitioner, file } => {
            let (record, practitioner) =
                (record.unwrap_or_default(), practitioner.unwrap_or_default());
            let Some(to) = file.to else {
                let rights =
                    Rights { roles: role, facilities: facility, tenant, ..Rights::default() };
                return add(&file.directory, name, rights, record, practitioner, screen);
            };
            let rights = json!({
                "roles": role, "facilities": facility, "tenant": tenant,
                "record": record, "practitioner": practitioner,
            });
            site_accounts::add(&to, &name, rights, screen).await
        }
        AccountCommand::Remove { name, file } => match file.to {
            Some(to) => site_accounts::remove(&to, &name, screen).await,
            None => remove(&file.directory, &name, screen),
        },
        AccountCommand::List { file } => match file.to {
            Some(to) => site_accounts::list(&to, screen).await,
            None => list(&file.directory, screen),
        },
    }
}

fn add(
    file: &Path,
    name: String,
    rights: Rights,
    record: String,
    practitioner: String,
    screen: Screen,
) -> Result<(), Failure> {
    let mut directory = read(file)?;
    check_roles(&directory, &rights.roles)?;
    let password = secret::ask("password", screen)?;
    let rng = environment::real().rng;
    let account = Account::new(name, &password, rights, &*rng).map_err(Failure::usage)?;
    let (name, codes) = (account.name.clone(), account.codes.clone());
    directory.account.push(Account { record, practitioner, ..account });
    write(file, &directory)?;
    let address = format!("otpauth://totp/medulla:{name}?secret={codes}&issuer=medulla");
    screen.say(format!("second factor, shown only now: {address}"));
    screen.result(&json!({ "name": name, "otpauth": address }));
    Ok(())
}

fn remove(file: &Path, name: &str, screen: Screen) -> Result<(), Failure> {
    let mut directory = read(file)?;
    let before = directory.account.len();
    directory.account.retain(|account| account.name != name);
    if directory.account.len() == before {
        return Err(Failure::failed(format!("there is no account {name}")));
    }
    write(file, &directory)?;
    screen.result(&json!({ "removed": name }));
    Ok(())
}

fn list(file: &Path, screen: Screen) -> Result<(), Failure> {
    let directory = read(file)?;
    let people = directory.account.iter().map(|one| ("account", &one.name, &one.rights));
    let clients = directory.client.iter().map(|one| ("client", &one.id, &one.rights));
    let systems = directory.certificate.iter();
    let systems = systems.map(|one| ("certificate", &one.name, &one.rights));
    let mut table = Table::new(&["kind", "name", "roles", "facilities"]);
    let mut entries = Vec::new();
    for (kind, name, rights) in people.chain(clients).chain(systems) {
        let (roles, facilities) = (rights.roles.join(" "), rights.facilities.join(" "));
        table.row([kind.to_owned(), name.clone(), roles, facilities]);
        entries.push(json!({ "kind": kind, "name": name, "roles": rights.roles,
                           "facilities": rights.facilities }));
    }
    table.print(&screen);
    screen.result(&json!({ "identities": entries }));
    Ok(())
}

/// Reads the directory file. A missing file is treated as empty.
fn read(path: &Path) -> Result<Directory, Failure> {
    if !path.exists() {
        return Ok(Directory::default());
    }
    read_directory(&path.display().to_string()).map_err(Failure::usage)
}

fn write(path: &Path, directory: &Directory) -> Result<(), Failure> {
    directory.check().map_err(Failure::usage)?;
    let text = toml::to_string(directory).map_err(|error| Failure::failed(error.to_string()))?;
    write_secret(path, &text)
}

/// Atomically replaces a file, making it readable only by its owner.
pub(super) fn write_secret(path: &Path, text: &str) -> Result<(), Failure> {
    let fresh = path.with_extension("new");
    let written = || {
        let mut options = std::fs::OpenOptions::new();
        let mut file = options.write(true).create(true).truncate(true).mode(0o600).open(&fresh)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        std::fs::rename(&fresh, path)
    };
    written().map_err(|error| Failure::failed(format!("{}: {}", path.display(), error.kind())))
}

/// Runs `medulla login`.
///
/// # Errors
///
/// Fails if the credentials cannot be read, the login fails or the token cannot be saved.
pub async fn log_in(arguments: LoginArguments, screen: Screen) -> Result<(), Failure> {
    let LoginArguments { name, to, out } = arguments;
    let (password, code) =
        (secret::ask("password", screen)?, secret::ask("one-time code", screen)?);
    let api = Api::new(&to, None, String::new())?;
    let body = json!({ "name": name, "password": password, "code": code });
    let issued = api.post("/auth/login".to_owned(), &body).await?;
    let token = issued["access_token"].as_str();
    let token =
        token.ok_or_else(|| Failure::failed("the node's response contains no token".to_owned()))?;
    write_secret(&out, token)?;
    crate::login::remember_login(&to, &out)?;
    let seconds = issued["expires_in"].as_u64().unwrap_or_default();
    screen.say(format!("{}: token for {name}, valid for {seconds} s", out.display()));
    screen.result(&json!({ "token": out, "expires_in": seconds }));
    Ok(())
}
