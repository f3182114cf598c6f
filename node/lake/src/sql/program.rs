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

/// The warehouse executable and its settings.
#[derive(Debug, Clone)]
pub struct InstalledProgram {
    /// The preferred path of the executable. If it does not exist, `PATH` is searched for its name.
    pub program: PathBuf,
    /// The folder of the lake.
    pub lake: PathBuf,
    /// The memory limit for queries, in megabytes.
    pub memory_mb: usize,
    /// The number of query threads.
    pub threads: usize,
}

/// Returns `preferred` if it exists, or else the first file with its name in the folders of `path`.
fn find(preferred: &Path, path: Option<&OsStr>) -> Option<PathBuf> {
    let name = preferred.file_name()?;
    let on_path = path.into_iter().flat_map(std::env::split_paths).map(|folder| folder.join(name));
    std::iter::once(preferred.to_path_buf()).chain(on_path).find(|program| program.is_file())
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
        // Search at every start, so that installing the program needs no restart of the node.
        let program = find(&self.program, std::env::var_os("PATH").as_deref());
        let mut child = Command::new(program.ok_or(io::ErrorKind::NotFound)?)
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn preferred_location_takes_precedence_over_path() {
        let (own, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let (preferred, path) = (own.path().join(PROGRAM), Some(other.path().as_os_str()));
        assert_eq!(find(&preferred, path), None);
        for installed in [other.path().join(PROGRAM), preferred.clone()] {
            std::fs::write(&installed, "").unwrap();
            assert_eq!(find(&preferred, path), Some(installed));
        }
    }
}
