//! `medulla keys`, and the root key options that all commands share (KEY-1).

use std::path::{Path, PathBuf};
use std::sync::Arc;

use node_app::layout::STORE_FOLDER;
use node_app::offline::OfflineDirectory;
use node_app::sealing::{GivenRoot, RENEW_FILE, ROOT_KEY_FILE};
use serde_json::json;

use crate::client::vault::TransitKey;
use crate::environment;
use crate::failure::Failure;
use crate::screen::Screen;

/// Options that specify the root key of a store.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct RootKeyArguments {
    /// The root key that unlocks the store's keys: a file, or
    /// https://host:8200/v1/transit/keys/NAME in Vault [default: root.key in the data directory]
    #[arg(long, value_name = "FILE|URL")]
    pub root_key: Option<String>,
    /// File with the Vault token
    #[arg(long, value_name = "FILE")]
    pub root_key_token: Option<PathBuf>,
}

impl RootKeyArguments {
    /// Returns the root key of a data directory.
    ///
    /// # Errors
    ///
    /// Fails if a key service is specified with an invalid URL or without a readable token.
    pub fn root(&self, data: &Path) -> Result<GivenRoot, Failure> {
        root(self.root_key.as_deref(), self.root_key_token.as_deref(), data)
    }

    /// Returns a handle to a data directory that need not exist yet.
    ///
    /// # Errors
    ///
    /// Fails if a key service is specified with an invalid URL or without a readable token.
    pub fn new_directory(&self, data: &Path) -> Result<OfflineDirectory, Failure> {
        let root_key = self.root(data)?;
        let real = environment::real();
        Ok(OfflineDirectory {
            disk: real.disk,
            rng: real.rng,
            data: data.to_path_buf(),
            root_key,
            keyring: None,
        })
    }

    /// Returns a handle to an existing data directory that no node is using.
    ///
    /// # Errors
    ///
    /// Fails if the directory does not exist or the root key options are invalid.
    pub fn directory(&self, data: &Path) -> Result<OfflineDirectory, Failure> {
        if !data.is_dir() {
            return Err(Failure::usage(format!("there is no data directory {}", data.display())));
        }
        self.new_directory(data)
    }
}

fn file_root(path: &Path) -> GivenRoot {
    let real = environment::real();
    GivenRoot::file(real.disk, real.rng, path)
}

/// Returns the specified root key, or else the one in the data directory.
///
/// # Errors
///
/// Fails if a key service is specified with an invalid URL or without a readable token.
pub fn root(named: Option<&str>, token: Option<&Path>, data: &Path) -> Result<GivenRoot, Failure> {
    match named {
        Some(url) if url.contains("://") => {
            let token = token
                .ok_or_else(|| Failure::usage("a key service needs --root-key-token".to_owned()))?;
            let text = std::fs::read_to_string(token);
            let text = text.map_err(|error| {
                Failure::usage(format!("{}: {}", token.display(), error.kind()))
            })?;
            Ok(GivenRoot(Arc::new(TransitKey::new(url, &text)?)))
        }
        Some(path) => Ok(file_root(Path::new(path))),
        None => Ok(file_root(&data.join(ROOT_KEY_FILE))),
    }
}

/// Manage the data encryption keys
#[derive(Debug, Clone, clap::Subcommand)]
#[command(after_help = "Example:\n  medulla keys renew --data ./medulla-data")]
pub enum KeysCommand {
    /// Rotate all keys; the node or store that uses the directory does this while it keeps serving
    #[command(after_help = "Example:\n  medulla keys renew --data ./medulla-data")]
    Renew {
        /// The data directory of a running node or store
        #[arg(long, value_name = "DIR")]
        data: PathBuf,
    },
}

/// The consequences of a key rotation for existing backups.
const NOTE: &str = "the root key changes too: if it is a file, copy it again, and make a new \
    backup\nolder backups open only with the root key they were made with: keep it as long as you \
    keep them\n(deploy/docs/operations/back-up-and-restore.md)";

/// Runs the command.
///
/// # Errors
///
/// Fails if the path is not a data directory or the rotation request cannot be written.
pub fn run(command: &KeysCommand, screen: Screen) -> Result<(), Failure> {
    let KeysCommand::Renew { data } = command;
    if !data.join(STORE_FOLDER).is_dir() {
        return Err(Failure::usage(format!("{} is no data directory", data.display())));
    }
    let failed = |error: std::io::Error| Failure::failed(format!("{}: {error}", data.display()));
    std::fs::write(data.join(RENEW_FILE), b"").map_err(failed)?;
    screen.say(format!(
        "key rotation requested; when all rows are re-encrypted, the log reports it and \
         {RENEW_FILE} is removed"
    ));
    screen.say(NOTE);
    screen.result(&json!({ "asked": true }));
    Ok(())
}
