//! A FoundationDB of the runner's own, made of `fdbserver` and `fdbcli` on the PATH.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use anyhow::Result;
use serde_json::Value;

use crate::process::{tool, tool_output};
use crate::store::StoreProcess;

pub(crate) const SERVER: &str = "fdbserver";

pub(crate) fn is_at_hand() -> bool {
    tool(SERVER, &["--version"]).is_ok()
}

/// A database, by its cluster file.
pub(crate) struct Database {
    file: String,
    /// For what no fault is to reach.
    folder: PathBuf,
}

impl Database {
    /// Writes the cluster file; no server runs yet.
    pub(crate) fn new(coordinators: &[SocketAddr], folder: &Path) -> Result<Self> {
        let coordinators: Vec<String> = coordinators.iter().map(ToString::to_string).collect();
        let file = folder.join("fdb.cluster");
        std::fs::write(&file, format!("chaos:chaos@{}\n", coordinators.join(",")))?;
        Ok(Self { file: file.display().to_string(), folder: folder.to_path_buf() })
    }

    /// Starts a server that is all of its data centre.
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
        StoreProcess::started(Path::new(SERVER), arguments, &self.folder, (address, options))
    }

    /// Makes the database, with one copy in each region; `more` are further words of `configure`.
    pub(crate) fn create(&self, more: &str) -> Result<()> {
        self.ask(&format!("configure new single ssd {more}")).map(drop)
    }

    /// What it says of itself.
    pub(crate) fn status(&self) -> Result<Value> {
        let mut status: Value = serde_json::from_str(&self.ask("status json")?)?;
        Ok(status["cluster"].take())
    }

    fn ask(&self, command: &str) -> Result<String> {
        tool_output("fdbcli", &["-C", &self.file, "--timeout", "60", "--exec", command])
    }
}
