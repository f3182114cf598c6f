//! Child processes, such as a node or a writer that a benchmark kills. They are killed when their
//! handle is dropped.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use schema_env::Clock;

use crate::error::BenchError;
use crate::http::{self, Connection};

/// The timeout for a process to print its next line, in seconds.
const LINE_SECONDS_MAX: u64 = 3_600;
/// The maximum length of an output line, in bytes.
const LINE_BYTES_MAX: u64 = 64 * 1024;
/// The maximum number of attempts, one millisecond apart, to get a response from a starting node.
const READY_TRIES_MAX: u32 = 120_000;

/// A child process.
pub struct Process {
    child: Child,
    output: Option<BufReader<ChildStdout>>,
    /// The start time on the monotonic clock.
    pub started_at: u64,
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}

impl Process {
    /// Starts a program with arguments.
    ///
    /// # Errors
    /// Returns [`BenchError::Outside`] if the program cannot be started.
    pub fn start(
        program: &Path,
        arguments: &[String],
        clock: &Arc<dyn Clock>,
    ) -> Result<Self, BenchError> {
        let started_at = clock.monotonic_micros();
        let child = Command::new(program)
            .args(arguments)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn();
        let mut child = child.map_err(|error| BenchError::outside("child process", error))?;
        let output = child.stdout.take().map(BufReader::new);
        Ok(Self { child, output, started_at })
    }

    /// The process id.
    #[must_use]
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Sends SIGKILL and waits for the process to exit.
    pub fn kill(&mut self) {
        // The process may already have exited.
        drop(self.child.kill());
        drop(self.child.wait());
    }

    /// Waits for the process to exit by itself.
    ///
    /// # Errors
    /// Returns [`BenchError::Outside`] if the process failed.
    pub async fn ended(&mut self) -> Result<(), BenchError> {
        // Its output closes when it exits.
        while self.line().await.is_ok() {}
        match self.child.wait() {
            Ok(status) if status.success() => Ok(()),
            Ok(status) => Err(BenchError::outside("child process", status)),
            Err(error) => Err(BenchError::outside("child process", error)),
        }
    }

    /// Reads the next line that the process prints.
    ///
    /// # Errors
    /// Returns [`BenchError::Outside`] if the process exits or prints nothing before the timeout.
    pub async fn line(&mut self) -> Result<String, BenchError> {
        let failed = |reason: &str| BenchError::outside("child process", reason);
        let mut output = self.output.take().ok_or_else(|| failed("its output is closed"))?;
        let reading = tokio::task::spawn_blocking(move || {
            let mut line = String::new();
            let result = (&mut output).take(LINE_BYTES_MAX).read_line(&mut line);
            (output, result.map(|_| line))
        });
        let patience = Duration::from_secs(LINE_SECONDS_MAX);
        let read = tokio::time::timeout(patience, reading).await;
        let (output, line) = read
            .map_err(|_| failed("timed out waiting for output"))?
            .map_err(|error| BenchError::outside("child process", error))?;
        self.output = Some(output);
        let line = line.map_err(|error| BenchError::outside("child process", error))?;
        if line.is_empty() { Err(failed("it exited")) } else { Ok(line.trim_end().to_owned()) }
    }
}

/// A node that runs as a child process.
pub struct ServedNode {
    /// The process.
    pub process: Process,
    /// The listen addresses, by protocol name.
    pub addresses: BTreeMap<String, String>,
    /// The time from process start until the node reported ready, in microseconds.
    pub ready_micros: u64,
}

impl ServedNode {
    /// Starts `serve` on a data directory and waits until `/ready` succeeds. The `addresses` of an
    /// earlier node are reused.
    ///
    /// # Errors
    /// Returns [`BenchError::Outside`] if the node does not start or become ready.
    pub async fn start(
        program: &Path,
        data: &Path,
        clock: &Arc<dyn Clock>,
        addresses: &BTreeMap<String, String>,
    ) -> Result<Self, BenchError> {
        let address =
            |name: &str| addresses.get(name).cloned().unwrap_or_else(|| "127.0.0.1:0".to_owned());
        let data = data.display().to_string();
        let (mllp, http) = (address("mllp"), address("http"));
        let arguments =
            ["serve", "--insecure-dev", "--data", &data, "--mllp", &mllp, "--http", &http];
        let mut process = Process::start(program, &arguments.map(str::to_owned), clock)?;
        let line = process.line().await?;
        let words = line.split_whitespace().filter_map(|word| word.split_once('='));
        let addresses = words.map(|(name, at)| (name.to_owned(), at.to_owned())).collect();
        let mut node = Self { process, addresses, ready_micros: 0 };
        node.get_until_ok("/ready").await?;
        node.ready_micros = clock.monotonic_micros().saturating_sub(node.process.started_at);
        Ok(node)
    }

    /// Returns the listen address for a protocol.
    ///
    /// # Errors
    /// Returns [`BenchError::Outside`] if the node has no such listener.
    pub fn address(&self, name: &str) -> Result<&str, BenchError> {
        let address = self.addresses.get(name).map(String::as_str);
        address.ok_or_else(|| {
            BenchError::outside("child process", "it has no listener for this protocol")
        })
    }

    /// Retries a GET request until the status is 200, and returns the body.
    ///
    /// # Errors
    /// Returns [`BenchError::Outside`] if no attempt succeeds.
    pub async fn get_until_ok(&self, path: &str) -> Result<Vec<u8>, BenchError> {
        let address = self.address("http")?;
        let mut last = "no response".to_owned();
        for _ in 0..READY_TRIES_MAX {
            let work = async { Connection::open(address).await?.exchange(&http::get(path)).await };
            match work.await {
                Ok(answer) if answer.status == 200 => return Ok(answer.body),
                Ok(answer) => last = answer.code(),
                Err(error) => last = error.to_string(),
            }
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        Err(BenchError::outside("node", last))
    }
}
