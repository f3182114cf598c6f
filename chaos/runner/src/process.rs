//! Runs a node as a child process that can be killed and restarted with the same data and ports.

use std::fs::OpenOptions;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicU16, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use chrono::{DateTime, Utc};

use crate::http;

const READY_SECONDS_MAX: u64 = 60;

/// A node process that can be killed and restarted.
pub(crate) struct NodeProcess {
    /// The binary to run at the next start.
    pub(crate) binary: PathBuf,
    wrapper: Vec<String>,
    /// Extra options for `serve`.
    options: Vec<String>,
    /// Environment variables for the process.
    pub(crate) variables: Vec<(&'static str, String)>,
    /// The group id of the process, which lets firewall rules identify its packets.
    pub(crate) group: Option<u32>,
    pub(crate) data: PathBuf,
    log: PathBuf,
    pub(crate) mllp: SocketAddr,
    pub(crate) http: SocketAddr,
    child: Option<Child>,
}

/// Returns the binary under test: the given path, or `medulla` in this program's directory.
pub(crate) fn binary(given: Option<&Path>) -> Result<PathBuf> {
    let path = match given {
        Some(path) => path.to_path_buf(),
        None => std::env::current_exe()?.with_file_name("medulla"),
    };
    if !path.is_file() {
        bail!("{} is missing: cargo build --release -p node-medulla", path.display());
    }
    Ok(path)
}

/// Returns a loopback address with a free port below the ephemeral range. An ephemeral port could
/// be assigned to a connection before the node binds it.
pub(crate) fn free_address() -> Result<SocketAddr> {
    static NEXT: AtomicU16 = AtomicU16::new(0);
    let first = u16::try_from(std::process::id() % 9_000)?;
    for _ in 0..1_000 {
        let port = 20_000 + (first + NEXT.fetch_add(1, Ordering::Relaxed)) % 12_000;
        if let Ok(listener) = TcpListener::bind((Ipv4Addr::LOCALHOST, port)) {
            return Ok(listener.local_addr()?);
        }
    }
    bail!("no free port")
}

#[expect(clippy::disallowed_methods, reason = "chaos tests measure real processes in real time")]
pub(crate) fn now() -> Instant {
    Instant::now()
}

#[expect(clippy::disallowed_methods, reason = "chaos tests wait for real processes")]
pub(crate) fn pause(duration: Duration) {
    std::thread::sleep(duration);
}

#[expect(
    clippy::disallowed_methods,
    reason = "real nodes evaluate samples against wall-clock time"
)]
pub(crate) fn wall_time() -> DateTime<Utc> {
    Utc::now()
}

#[expect(clippy::disallowed_methods, reason = "chaos tests run real clients in real threads")]
pub(crate) fn spawn<T: Send + 'static>(body: impl FnOnce() -> T + Send + 'static) -> JoinHandle<T> {
    std::thread::spawn(body)
}

/// Appends the command's stdout and stderr to a file.
pub(crate) fn log_to(command: &mut Command, path: &Path) -> Result<()> {
    let log = OpenOptions::new().create(true).append(true).open(path)?;
    command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
    Ok(())
}

/// Runs a system tool to completion.
pub(crate) fn tool(name: &str, arguments: &[&str]) -> Result<()> {
    tool_output(name, arguments).map(drop)
}

/// Runs a system tool to completion and returns its standard output.
pub(crate) fn tool_output(name: &str, arguments: &[&str]) -> Result<String> {
    let output = Command::new(name).args(arguments).stdin(Stdio::null()).output();
    let output = output.with_context(|| format!("could not run {name}"))?;
    let output_text = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{name} {}: {}", arguments.join(" "), output_text.trim());
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

impl NodeProcess {
    /// Creates a node without starting it. `wrapper` is a command prefix, such as `strace ...`.
    pub(crate) fn new(binary: PathBuf, data: &Path, wrapper: Vec<String>) -> Result<Self> {
        let (log, variables, group) = (data.with_extension("log"), Vec::new(), None);
        let (mllp, http) = (free_address()?, free_address()?);
        let (options, data, child) = (Vec::new(), data.to_path_buf(), None);
        Ok(Self { binary, wrapper, options, variables, group, data, log, mllp, http, child })
    }

    /// Sets the log file, which by default is next to the data directory.
    pub(crate) fn with_log_file(mut self, log: PathBuf) -> Self {
        self.log = log;
        self
    }

    /// Adds options for `serve`.
    pub(crate) fn with_options(mut self, options: Vec<String>) -> Self {
        self.options.extend(options);
        self
    }

    /// Adds an option that takes effect at the next start.
    pub(crate) fn add_option(&mut self, option: String) {
        self.options.push(option);
    }

    /// Starts the node without waiting for it to become ready.
    pub(crate) fn start(&mut self) -> Result<()> {
        let mut words = self.wrapper.clone();
        words.push(self.binary.display().to_string());
        let mut command = Command::new(&words[0]);
        command.args(&words[1..]).arg("serve").args(self.arguments());
        command.envs(self.variables.iter().cloned());
        if let Some(group) = self.group {
            command.gid(group);
        }
        log_to(&mut command, &self.log)?;
        self.child = Some(command.spawn().context("the node could not be started")?);
        Ok(())
    }

    /// Returns the arguments for `serve` and `node join`.
    fn arguments(&self) -> Vec<String> {
        let mut arguments = vec![
            "--insecure-dev".to_owned(),
            format!("--data={}", self.data.display()),
            format!("--mllp={}", self.mllp),
            format!("--http={}", self.http),
        ];
        arguments.extend(self.options.iter().cloned());
        arguments
    }

    /// Registers the node's data directory with its cluster and returns the node id.
    pub(crate) fn join(&self) -> Result<u64> {
        let mut words = vec!["node".to_owned(), "join".to_owned(), "--json".to_owned()];
        words.extend(self.arguments());
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        self.run_json_command(&words)?["id"]
            .as_u64()
            .context("the node was not admitted to the cluster")
    }

    /// Waits until the node reports that it is ready, and returns the elapsed time.
    pub(crate) fn wait_ready(&mut self) -> Result<Duration> {
        let begin = now();
        while begin.elapsed() < Duration::from_secs(READY_SECONDS_MAX) {
            if http::get(self.http, "/ready").is_ok_and(|response| response.status == 200) {
                return Ok(begin.elapsed());
            }
            if let Some(child) = &mut self.child
                && let Some(status) = child.try_wait()?
            {
                let output_text = self.last_line();
                bail!("the node exited during startup: {status}: {output_text}");
            }
            pause(Duration::from_millis(5));
        }
        bail!("the node was not ready within {READY_SECONDS_MAX} s")
    }

    /// Returns the last line of the node's log.
    fn last_line(&self) -> String {
        let text = std::fs::read_to_string(&self.log);
        let output_text = text.ok().and_then(|text| text.lines().last().map(str::to_owned));
        output_text.unwrap_or_else(|| "the log is empty".to_owned())
    }

    /// Kills the node with SIGKILL, if it is running.
    pub(crate) fn kill(&mut self) -> Result<()> {
        if let Some(mut child) = self.child.take() {
            child.kill()?;
            child.wait()?;
        }
        Ok(())
    }

    /// Sends a signal, for example `STOP`.
    pub(crate) fn signal(&self, name: &str) -> Result<()> {
        let child = self.child.as_ref().context("the node is not running")?;
        let target = node_process_id(child.id(), !self.wrapper.is_empty()).to_string();
        Command::new("kill").args([&format!("-{name}"), &target]).status()?;
        Ok(())
    }

    /// Sends SIGTERM, waits for the node to exit and returns its exit status.
    pub(crate) fn terminate(&mut self) -> Result<ExitStatus> {
        self.signal("TERM")?;
        let child = self.child.as_mut().context("the node is not running")?;
        let status = child.wait()?;
        self.child = None;
        Ok(status)
    }

    /// Returns whether the process is still running.
    pub(crate) fn is_running(&mut self) -> Result<bool> {
        match &mut self.child {
            Some(child) => Ok(child.try_wait()?.is_none()),
            None => Ok(false),
        }
    }

    /// Runs a subcommand of the binary and parses the last line of its output as JSON.
    pub(crate) fn run_json_command(&self, arguments: &[&str]) -> Result<serde_json::Value> {
        let output = Command::new(&self.binary).args(arguments).output()?;
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        let last = text.lines().last().context("no output")?;
        serde_json::from_str(last).context("last line is not JSON")
    }
}

/// Returns the node's process id. With a wrapper, the node is the wrapper's only child.
fn node_process_id(process: u32, is_wrapped: bool) -> u32 {
    if !is_wrapped {
        return process;
    }
    let path = format!("/proc/{process}/task/{process}/children");
    let children = std::fs::read_to_string(path).unwrap_or_default();
    children.split_whitespace().next().and_then(|id| id.parse().ok()).unwrap_or(process)
}

impl Drop for NodeProcess {
    fn drop(&mut self) {
        if self.kill().is_err() {
            eprintln!("a node process could not be killed");
        }
    }
}
