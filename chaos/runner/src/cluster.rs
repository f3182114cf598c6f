//! A cluster of node processes that share one store.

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

/// The store process and the node processes, which are named `n1`, `n2` and so on.
pub(crate) struct Cluster {
    pub(crate) nodes: Vec<NodeProcess>,
    pub(crate) store: StoreProcess,
    /// The peer and Raft addresses of each node.
    pub(crate) inner: Vec<[SocketAddr; 2]>,
    folder: tempfile::TempDir,
}

impl Cluster {
    /// Starts a cluster and waits until every node is ready and has shards.
    pub(crate) fn start(binary: &Path, count: usize, is_tls: bool) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let path = folder.path().to_path_buf();
        let certificates = is_tls.then(|| Certificates::make(binary, &path, count)).transpose()?;
        let options = certificates.iter().flat_map(Certificates::store_tls_options).collect();
        let store = StoreProcess::start_medulla_store(binary, &path.join("store"), &path, options)?;
        let mut cluster = Self::with_store(store, folder);
        for _ in 0..count {
            cluster.add(binary, &path)?;
        }
        for (at, node) in cluster.nodes.iter_mut().enumerate() {
            if let Some(certificates) = &certificates {
                // A certificate names a node id, so join first to have the cluster assign the id.
                // The first node has id 1.
                let id = if at == 0 { 1 } else { node.join()? };
                node.add_option(format!("--config={}", certificates.config(id)?));
            }
            node.start()?;
            if certificates.is_some() {
                node.wait_ready()?;
            }
        }
        cluster.wait_until_balanced()?;
        Ok(cluster)
    }

    /// Creates a cluster without nodes. Logs are written to `folder`.
    pub(crate) const fn with_store(store: StoreProcess, folder: tempfile::TempDir) -> Self {
        Self { nodes: Vec::new(), store, inner: Vec::new(), folder }
    }

    /// Adds a node with its data directory in `folder`, without starting it.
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
        self.nodes.push(node.with_options(options).with_log_file(log));
        self.inner.push([peer, raft]);
        Ok(())
    }

    /// Drains, stops and restarts a node, following the upgrade runbook.
    pub(crate) fn restart(&mut self, at: usize) -> Result<()> {
        let (node, name) = (&mut self.nodes[at], format!("n{}", at + 1));
        node.run_json_command(&[
            "node",
            "drain",
            &name,
            "--to",
            &format!("http://{}", node.http),
            "--json",
        ])?;
        ensure!(node.terminate()?.success(), "{name} did not exit cleanly");
        node.start()?;
        self.wait_until_balanced()
    }

    /// Waits until every node is ready and owns its share of the shards, and no shard is moving. A
    /// fault on a node with almost no shards would prove nothing.
    pub(crate) fn wait_until_balanced(&mut self) -> Result<()> {
        for node in &mut self.nodes {
            node.wait_ready()?;
        }
        self.wait_until("the shards were not balanced across the nodes", |cluster| {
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

    /// Polls until a condition is true. On timeout, fails with `what` as the message.
    pub(crate) fn wait_until(
        &self,
        what: &str,
        is_so: impl Fn(&Self) -> Result<bool>,
    ) -> Result<()> {
        let begin = now();
        while begin.elapsed() < Duration::from_secs(READY_SECONDS_MAX) {
            if is_so(self).unwrap_or(false) {
                return Ok(());
            }
            pause(Duration::from_millis(50));
        }
        bail!("{what} within {READY_SECONDS_MAX} s")
    }

    /// Sends a GET request to each node in turn and returns the first successful response.
    fn get_from_any_node(&self, path: &str) -> Result<Value> {
        for node in &self.nodes {
            if let Ok(response) = http::get(node.http, path)
                && response.status == 200
            {
                return response.json();
            }
        }
        bail!("no node responded successfully to {path}")
    }

    /// Lists the `nodes` or `shards` of the cluster.
    pub(crate) fn list(&self, what: &str) -> Result<Vec<Value>> {
        let body = self.get_from_any_node(&format!("/api/v1/{what}"))?;
        body[what]
            .as_array()
            .cloned()
            .with_context(|| format!("the response has no list of {what}"))
    }

    /// Posts a cluster change request to the node at index `at`.
    pub(crate) fn change(&self, at: usize, path: &str, body: &Value) -> Result<Value> {
        let body = body.to_string();
        let path = format!("/api/v1/{path}");
        let response = http::request(self.nodes[at].http, "POST", &path, &[], Some(&body))?;
        let answer = response.json()?;
        ensure!(response.status == 200, "{path}: {answer}");
        Ok(answer)
    }

    /// Moves a shard to another node.
    pub(crate) fn move_shard(&self, at: usize, shard: u64, to: &str) -> Result<()> {
        self.change(at, &format!("shards/{shard}/move"), &json!({ "to": to })).map(|_| ())
    }

    /// Returns the MLLP addresses of all nodes.
    pub(crate) fn mllp(&self) -> Vec<SocketAddr> {
        self.nodes.iter().map(|node| node.mllp).collect()
    }

    /// Verifies the audit logs of all shards through a running node (AUD-2).
    pub(crate) fn audit_ok(&self) -> Result<bool> {
        let url = format!("http://{}", self.nodes[0].http);
        let verdict =
            self.nodes[0].run_json_command(&["audit", "verify", "--to", &url, "--json"])?;
        Ok(verdict["ok"] == true)
    }
}

/// The directory of a development CA and its certificates.
struct Certificates(PathBuf);

impl Certificates {
    fn make(binary: &Path, folder: &Path, nodes: usize) -> Result<Self> {
        let out = folder.join("certificates");
        let mut command = Command::new(binary);
        command.args(["cert", "dev", "--nodes", &nodes.to_string(), "--out"]).arg(&out);
        let output = command.output()?;
        let stderr_text = String::from_utf8_lossy(&output.stderr).into_owned();
        ensure!(output.status.success(), "could not generate certificates: {stderr_text}");
        Ok(Self(out))
    }

    /// Returns the paths of the CA certificate and of the named certificate and its private key.
    fn files(&self, name: &str) -> [String; 3] {
        let file = |name: String| self.0.join(name).display().to_string();
        [file("authority.pem".to_owned()), file(format!("{name}.pem")), file(format!("{name}.key"))]
    }

    fn store_tls_options(&self) -> Vec<String> {
        let options = ["authorities", "certificate", "private-key"].into_iter();
        options
            .zip(self.files("store"))
            .map(|(option, file)| format!("--{option}={file}"))
            .collect()
    }

    /// Writes a configuration file for the node with this id and returns its path.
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
