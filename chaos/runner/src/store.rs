//! Runs a cluster's store as a child process: either `medulla store` or a FoundationDB server.

pub(crate) mod foundationdb;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};

use anyhow::{Context, Result, ensure};

use crate::process::{free_address, log_to, tool};
use crate::store::foundationdb::Database;

/// A store process that can be killed and restarted.
pub(crate) struct StoreProcess {
    /// The binary to run at the next start.
    pub(crate) binary: PathBuf,
    arguments: Vec<String>,
    log: PathBuf,
    pub(crate) address: SocketAddr,
    /// The options that `medulla serve` needs to connect to this store.
    pub(crate) options: Vec<String>,
    child: Option<Child>,
}

impl StoreProcess {
    /// Starts `medulla store`. `folder` is for its log, which injected disk faults must not affect.
    pub(crate) fn start_medulla_store(
        binary: &Path,
        data: &Path,
        folder: &Path,
        more: Vec<String>,
    ) -> Result<Self> {
        let address = free_address()?;
        let own = [
            "store".to_owned(),
            format!("--data={}", data.display()),
            format!("--listen={address}"),
        ];
        let arguments = own.into_iter().chain(more).collect();
        let options = vec![format!("--store=tcp://{address}")];
        Self::start_program(binary, arguments, folder, address, options)
    }

    /// Starts a single-server FoundationDB.
    pub(crate) fn foundationdb(data: &Path, folder: &Path) -> Result<Self> {
        let address = free_address()?;
        let database = Database::new(&[address], folder)?;
        let server = database.serve("only", address, data)?;
        database.create("")?;
        Ok(server)
    }

    /// Starts a store program that listens on `address`. Nodes connect to it using `options`.
    pub(crate) fn start_program(
        binary: &Path,
        arguments: Vec<String>,
        folder: &Path,
        address: SocketAddr,
        options: Vec<String>,
    ) -> Result<Self> {
        let (binary, log) = (binary.to_path_buf(), folder.join("store.log"));
        let mut store = Self { binary, arguments, log, address, options, child: None };
        store.start()?;
        Ok(store)
    }

    /// Starts the process without waiting for it to become ready.
    pub(crate) fn start(&mut self) -> Result<()> {
        let mut command = Command::new(&self.binary);
        log_to(command.args(&self.arguments), &self.log)?;
        self.child = Some(command.spawn().context("the store could not be started")?);
        Ok(())
    }

    /// Restarts `fdbserver`, which gives up its roles or exits after the first failed write.
    /// `medulla store` recovers without a restart.
    pub(crate) fn recover_from_full_disk(&mut self) -> Result<()> {
        if self.binary != Path::new(foundationdb::SERVER) {
            return Ok(());
        }
        self.kill()?;
        self.start()
    }

    /// Kills the store with SIGKILL, if it is running.
    pub(crate) fn kill(&mut self) -> Result<()> {
        if let Some(mut child) = self.child.take() {
            child.kill()?;
            child.wait()?;
        }
        Ok(())
    }

    /// Sends SIGTERM and waits for a clean exit.
    pub(crate) fn terminate(&mut self) -> Result<()> {
        let mut child = self.child.take().context("the store is not running")?;
        tool("kill", &["-TERM", &child.id().to_string()])?;
        ensure!(child.wait()?.success(), "the store did not exit cleanly");
        Ok(())
    }
}

impl Drop for StoreProcess {
    fn drop(&mut self) {
        if self.kill().is_err() {
            eprintln!("the store process could not be killed");
        }
    }
}
