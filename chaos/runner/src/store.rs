//! The store of a cluster as a process: `medulla store`, or a server of FoundationDB.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};

use anyhow::{Context, Result, ensure};

use crate::foundationdb::{self, Database};
use crate::process::{free_address, log_to, tool};

/// A store that can be killed and started again.
pub(crate) struct StoreProcess {
    /// What its next start runs.
    pub(crate) binary: PathBuf,
    arguments: Vec<String>,
    log: PathBuf,
    pub(crate) address: SocketAddr,
    /// What `medulla serve` is told of it.
    pub(crate) options: Vec<String>,
    child: Option<Child>,
}

impl StoreProcess {
    /// Starts `medulla store`. `folder` is for what no fault is to reach.
    pub(crate) fn served(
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
        Self::started(binary, arguments, folder, (address, options))
    }

    /// Starts a FoundationDB of one server.
    pub(crate) fn foundationdb(data: &Path, folder: &Path) -> Result<Self> {
        let address = free_address()?;
        let database = Database::new(&[address], folder)?;
        let server = database.serve("only", address, data)?;
        database.create("")?;
        Ok(server)
    }

    /// Starts a program that listens at an address, which nodes reach with these options.
    pub(crate) fn started(
        binary: &Path,
        arguments: Vec<String>,
        folder: &Path,
        (address, options): (SocketAddr, Vec<String>),
    ) -> Result<Self> {
        let (binary, log) = (binary.to_path_buf(), folder.join("store.log"));
        let mut store = Self { binary, arguments, log, address, options, child: None };
        store.start()?;
        Ok(store)
    }

    /// Starts it; does not wait.
    pub(crate) fn start(&mut self) -> Result<()> {
        let mut command = Command::new(&self.binary);
        log_to(command.args(&self.arguments), &self.log)?;
        self.child = Some(command.spawn().context("the store could not be started")?);
        Ok(())
    }

    /// `medulla store` goes on by itself. `fdbserver` gives up its roles or ends at the first write
    /// that fails, and is started again.
    pub(crate) fn recover_from_full_disk(&mut self) -> Result<()> {
        if self.binary != Path::new(foundationdb::SERVER) {
            return Ok(());
        }
        self.kill()?;
        self.start()
    }

    /// kill -9.
    pub(crate) fn kill(&mut self) -> Result<()> {
        if let Some(mut child) = self.child.take() {
            child.kill()?;
            child.wait()?;
        }
        Ok(())
    }

    /// SIGTERM.
    pub(crate) fn terminate(&mut self) -> Result<()> {
        let mut child = self.child.take().context("the store does not run")?;
        tool("kill", &["-TERM", &child.id().to_string()])?;
        ensure!(child.wait()?.success(), "the store did not end cleanly");
        Ok(())
    }
}

impl Drop for StoreProcess {
    fn drop(&mut self) {
        if self.kill().is_err() {
            eprintln!("the store process could not be ended");
        }
    }
}
