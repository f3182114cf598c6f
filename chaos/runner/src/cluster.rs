//! Several nodes as processes over one store.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use serde_json::{Value, json};

use crate::http;
use crate::process::{NodeProcess, free_address, now, pause};
use crate::store::StoreProcess;

const READY_SECONDS_MAX: u64 = 60;

/// The store's process and the nodes, named `n1`, `n2` and so on.
pub(crate) struct Cluster {
    pub(crate) nodes: Vec<NodeProcess>,
    pub(crate) store: StoreProcess,
    /// Where each node listens for the others.
    pub(crate) inner: Vec<[SocketAddr; 2]>,
    folder: tempfile::TempDir,
}

impl Cluster {
    /// Starts a cluster and waits until every node is ready and has shards.
    pub(crate) fn start(binary: &Path, count: usize, is_tls: bool) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let path = folder.path().to_path_buf();
        let certificates = is_tls.then(|| Certificates::make(binary, &path, count)).transpose()?;
        let options = certificates.iter().flat_map(Certificates::options_of_store).collect();
        let store = StoreProcess::served(binary, &path.join("store"), &path, options)?;
        let mut cluster = Self::over(store, folder);
        for _ in 0..count {
            cluster.add(binary, &path)?;
        }
        for (at, node) in cluster.nodes.iter_mut().enumerate() {
            if let Some(certificates) = &certificates {
                // A certificate is for one id, and the cluster gives them; the first node has 1.
                let id = if at == 0 { 1 } else { node.join()? };
                node.add_option(format!("--config={}", certificates.config(id)?));
            }
            node.start()?;
            if certificates.is_some() {
                node.wait_ready()?;
            }
        }
        cluster.settle()?;
        Ok(cluster)
    }

    /// A cluster without nodes; `folder` is for logs.
    pub(crate) const fn over(store: StoreProcess, folder: tempfile::TempDir) -> Self {
        Self { nodes: Vec::new(), store, inner: Vec::new(), folder }
    }

    /// A further node that does not run yet, with its data directory in a folder.
    pub(crate) fn add(&mut self, binary: &Path, folder: &Path) -> Result<()> {
        let name = format!("n{}", self.nodes.len() + 1);
        let [peer, raft] = [free_address()?, free_address()?];
        let mut options = self.store.options.clone();
        options.extend([
            format!("--name={name}"),
            format!("--peer={peer}"),
            format!("--raft={raft}"),
        ]);
        options.push(match self.nodes.first() {
            None => "--form".to_owned(),
            Some(first) => format!("--join=http://{}", first.http),
        });
        let node = NodeProcess::new(binary.to_path_buf(), &folder.join(&name), Vec::new())?;
        let log = self.folder.path().join(format!("{name}.log"));
        self.nodes.push(node.with_options(options).logging_to(log));
        self.inner.push([peer, raft]);
        Ok(())
    }

    /// Drains a node, ends it and starts it again, as the runbook of upgrades has it.
    pub(crate) fn restart(&mut self, at: usize) -> Result<()> {
        let (node, name) = (&mut self.nodes[at], format!("n{}", at + 1));
        node.ask(&["node", "drain", &name, "--to", &format!("http://{}", node.http), "--json"])?;
        ensure!(node.terminate()?.success(), "{name} did not end cleanly");
        node.start()?;
        self.settle()
    }

    /// Waits until every node is ready and owns its share, and no shard is on its way: a fault of a
    /// node that owns next to nothing would show nothing.
    pub(crate) fn settle(&mut self) -> Result<()> {
        for node in &mut self.nodes {
            node.wait_ready()?;
        }
        self.until("the shards were not spread over the nodes", |cluster| {
            let nodes = cluster.list("nodes")?;
            let up = nodes.iter().filter(|node| node["state"] == "up");
            let owned: Vec<u64> = up.filter_map(|node| node["shards"].as_u64()).collect();
            let even = owned.iter().sum::<u64>() / owned.len().max(1) as u64;
            let is_even = owned.iter().all(|shards| shards * 2 >= even);
            let is_open = |shard: &Value| shard["state"] == "open";
            Ok(owned.len() == cluster.nodes.len()
                && is_even
                && cluster.list("shards")?.iter().all(is_open))
        })
    }

    /// Waits until something is so.
    pub(crate) fn until(&self, what: &str, is_so: impl Fn(&Self) -> Result<bool>) -> Result<()> {
        let begin = now();
        while begin.elapsed() < Duration::from_secs(READY_SECONDS_MAX) {
            if is_so(self).unwrap_or(false) {
                return Ok(());
            }
            pause(Duration::from_millis(50));
        }
        bail!("{what} within {READY_SECONDS_MAX} s")
    }

    /// The first node that answers.
    fn ask(&self, path: &str) -> Result<Value> {
        for node in &self.nodes {
            if let Ok(response) = http::get(node.http, path)
                && response.status == 200
            {
                return response.json();
            }
        }
        bail!("no node answers {path}")
    }

    /// `nodes` or `shards`.
    pub(crate) fn list(&self, what: &str) -> Result<Vec<Value>> {
        let body = self.ask(&format!("/api/v1/{what}"))?;
        body[what].as_array().cloned().with_context(|| format!("no list of {what}"))
    }

    /// Asks a node for a change of the cluster.
    pub(crate) fn change(&self, at: usize, path: &str, body: &Value) -> Result<Value> {
        let body = body.to_string();
        let path = format!("/api/v1/{path}");
        let response = http::request(self.nodes[at].http, "POST", &path, &[], Some(&body))?;
        let answer = response.json()?;
        ensure!(response.status == 200, "{path}: {answer}");
        Ok(answer)
    }

    /// Gives a shard to a node.
    pub(crate) fn move_shard(&self, at: usize, shard: u64, to: &str) -> Result<()> {
        self.change(at, &format!("shards/{shard}/move"), &json!({ "to": to })).map(|_| ())
    }

    /// Where MLLP clients go.
    pub(crate) fn mllp(&self) -> Vec<SocketAddr> {
        self.nodes.iter().map(|node| node.mllp).collect()
    }

    /// Whether the audit logs of all shards verify, by a node (AUD-2).
    pub(crate) fn audit_ok(&self) -> Result<bool> {
        let url = format!("http://{}", self.nodes[0].http);
        let verdict = self.nodes[0].ask(&["audit", "verify", "--to", &url, "--json"])?;
        Ok(verdict["ok"] == true)
    }
}

/// The files of a development authority.
struct Certificates(PathBuf);

impl Certificates {
    fn make(binary: &Path, folder: &Path, nodes: usize) -> Result<Self> {
        let out = folder.join("certificates");
        let mut command = Command::new(binary);
        command.args(["cert", "dev", "--nodes", &nodes.to_string(), "--out"]).arg(&out);
        let output = command.output()?;
        let said = String::from_utf8_lossy(&output.stderr).into_owned();
        ensure!(output.status.success(), "no certificates: {said}");
        Ok(Self(out))
    }

    /// Paths of the authority, of a certificate and of its key.
    fn files(&self, name: &str) -> [String; 3] {
        let file = |name: String| self.0.join(name).display().to_string();
        [file("authority.pem".to_owned()), file(format!("{name}.pem")), file(format!("{name}.key"))]
    }

    fn options_of_store(&self) -> Vec<String> {
        let options = ["authorities", "certificate", "private-key"].into_iter();
        options
            .zip(self.files("store"))
            .map(|(option, file)| format!("--{option}={file}"))
            .collect()
    }

    /// A configuration file for the node with this id.
    fn config(&self, id: u64) -> Result<String> {
        let [authorities, certificate, key] = self.files(&format!("node-{id}"));
        let text = format!(
            "[cluster]\nauthorities = {authorities:?}\ncertificate = {certificate:?}\n\
             private_key = {key:?}\n"
        );
        let path = self.0.join(format!("node-{id}.toml"));
        std::fs::write(&path, text)?;
        Ok(path.display().to_string())
    }
}
