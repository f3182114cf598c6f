//! A private FoundationDB cluster for the runner, using `fdbserver` and `fdbcli` from the PATH.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use anyhow::Result;
use serde_json::Value;

use crate::process::{tool, tool_output};
use crate::store::StoreProcess;

pub(crate) const SERVER: &str = "fdbserver";

pub(crate) fn is_available() -> bool {
    tool(SERVER, &["--version"]).is_ok()
}

/// A database, identified by its cluster file.
pub(crate) struct Database {
    file: String,
    /// The directory for files that faults must not affect.
    folder: PathBuf,
}

impl Database {
    /// Writes the cluster file without starting a server.
    pub(crate) fn new(coordinators: &[SocketAddr], folder: &Path) -> Result<Self> {
        let coordinators: Vec<String> = coordinators.iter().map(ToString::to_string).collect();
        let file = folder.join("fdb.cluster");
        std::fs::write(&file, format!("chaos:chaos@{}\n", coordinators.join(",")))?;
        Ok(Self { file: file.display().to_string(), folder: folder.to_path_buf() })
    }

    /// Starts the only server of a data centre.
    pub(crate) fn serve(
        &self,
        centre: &str,
        address: SocketAddr,
        data: &Path,
    ) -> Result<StoreProcess> {
        let (file, folder) = (&self.file, self.folder.display());
        let arguments = vec![
            format!("--cluster-file={file}"),
            format!("--public-address={address}"),
            format!("--datadir={}", data.display()),
            format!("--logdir={folder}"),
            format!("--locality-dcid={centre}"),
            format!("--locality-zoneid={centre}"),
        ];
        let options = vec![format!("--store=fdb:{file}"), format!("--root-key={folder}/root.key")];
        StoreProcess::start_program(Path::new(SERVER), arguments, &self.folder, address, options)
    }

    /// Creates the database with one replica per region. `more` contains extra arguments for
    /// `configure`.
    pub(crate) fn create(&self, more: &str) -> Result<()> {
        self.run_fdbcli(&format!("configure new single ssd {more}")).map(drop)
    }

    /// Returns the `cluster` section of the database's status report.
    pub(crate) fn status(&self) -> Result<Value> {
        let mut status: Value = serde_json::from_str(&self.run_fdbcli("status json")?)?;
        Ok(status["cluster"].take())
    }

    fn run_fdbcli(&self, command: &str) -> Result<String> {
        tool_output("fdbcli", &["-C", &self.file, "--timeout", "60", "--exec", command])
    }
}
