//! Starts the warehouse program, which runs queries in a separate process so that its failure does
//! not affect the node.

use std::ffi::OsStr;
use std::io;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::unix::pipe;

/// The name of the executable.
pub const PROGRAM: &str = "medulla-warehouse";

/// A running warehouse program, which is terminated when this value is dropped.
pub struct RunningProgram {
    /// The pipe to which queries are written.
    pub questions: Box<dyn AsyncWrite + Send + Unpin>,
    /// The pipe from which results are read.
    pub answers: Box<dyn AsyncRead + Send + Unpin>,
    /// A guard that terminates the process when dropped.
    pub process: Box<dyn Send>,
}

/// Starts the warehouse program. A simulated node has no implementation.
pub trait StartWarehouse: Send + Sync + 'static {
    /// Starts the program. Called on the async executor.
    ///
    /// # Errors
    /// Fails if the program is not installed or cannot be started.
    fn start(&self) -> io::Result<RunningProgram>;
}

/// The installed warehouse executable and its settings.
#[derive(Debug, Clone)]
pub struct InstalledProgram {
    /// The path of the executable.
    pub program: PathBuf,
    /// The folder of the lake.
    pub lake: PathBuf,
    /// The memory limit for queries, in megabytes.
    pub memory_mb: usize,
    /// The number of query threads.
    pub threads: usize,
}

/// Searches for the program in the folder of the running executable, then in the folders of `PATH`.
#[must_use]
pub fn find(running: Option<&Path>, path: Option<&OsStr>) -> Option<PathBuf> {
    let beside = running.and_then(Path::parent).map(Path::to_path_buf);
    let folders = path.map(|path| std::env::split_paths(path).collect::<Vec<_>>());
    let places = beside.into_iter().chain(folders.unwrap_or_default());
    places.map(|folder| folder.join(PROGRAM)).find(|program| program.is_file())
}

/// A child process that is killed when dropped.
struct KillOnDrop(Child);

impl Drop for KillOnDrop {
    fn drop(&mut self) {
        let ended = self.0.kill().and_then(|()| self.0.wait());
        if let Err(error) = ended {
            tracing::warn!(%error, "cannot terminate the warehouse program");
        }
    }
}

impl StartWarehouse for InstalledProgram {
    fn start(&self) -> io::Result<RunningProgram> {
        let mut child = Command::new(&self.program)
            .arg("serve")
            .arg("--lake")
            .arg(&self.lake)
            .args(["--memory-mb", &self.memory_mb.to_string()])
            .args(["--threads", &self.threads.to_string()])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()?;
        let (questions, answers) = (child.stdin.take(), child.stdout.take());
        let process = KillOnDrop(child);
        let broken = || io::Error::other("the program has no pipes");
        let questions = OwnedFd::from(questions.ok_or_else(broken)?);
        let answers = OwnedFd::from(answers.ok_or_else(broken)?);
        Ok(RunningProgram {
            questions: Box::new(pipe::Sender::from_owned_fd(questions)?),
            answers: Box::new(pipe::Receiver::from_owned_fd(answers)?),
            process: Box::new(process),
        })
    }
}
