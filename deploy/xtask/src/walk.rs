//! `cargo xtask walk`: tests a documentation page by running its commands in an empty directory,
//! using the `medulla` on the PATH. Other reader actions, such as typing a password, are described
//! by HTML comments before a code block; see [`page`].

pub(crate) mod page;
mod script;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, bail};
use page::Page;

use crate::repository;

/// The walkthroughs, as (name, page). Each is a task that a new user can complete from the page
/// alone. `.ci/run` runs all of them.
pub(crate) const WALKS: [(&str, &str); 5] = [
    ("first-patient", "deploy/docs/tutorial.md"),
    ("secured-node", "deploy/docs/operations/secure-a-node.md"),
    ("tls-cluster", "deploy/docs/operations/form-a-cluster.md"),
    ("restored-backup", "deploy/docs/operations/back-up-and-restore.md"),
    ("development-cluster", "deploy/docs/operations/run-a-development-cluster.md"),
];

/// Runs the walkthrough with this name, or the page at this path.
///
/// # Errors
/// Fails with the page and line of the first command that fails.
pub(crate) fn run(name: &str) -> Result<()> {
    let known = WALKS.iter().find(|(known, _)| *known == name);
    let path = known.map_or(name, |(_, path)| *path);
    let names = || WALKS.map(|(name, _)| name).join(", ");
    let text = fs::read_to_string(repository::root().join(path)).with_context(|| {
        format!("no walkthrough or page named {name}; the walkthroughs are {}", names())
    })?;
    let page = Page::read(path, &text)?;
    let folder = Folder::new(name)?;
    let lines = script::lines(&page, &folder.0);
    let file = folder.0.join(".walk");
    fs::write(&file, script::text(&lines)).context("the script could not be written")?;
    let status = Command::new("bash")
        .arg(&file)
        .current_dir(&folder.0)
        .env("REPOSITORY", repository::root())
        .stdin(Stdio::null())
        .status()
        .context("bash could not be started")?;
    if status.success() {
        println!("walked {path}: {} blocks", page.blocks_run());
        return Ok(());
    }
    // The script's ERR trap records the number of the failed line.
    let failed = fs::read_to_string(folder.0.join(".walk-failed")).unwrap_or_default();
    let line = failed.trim().parse::<usize>().ok().and_then(|line| lines.get(line.checked_sub(1)?));
    match line {
        Some(line) => bail!("{path}:{}: failed: {}", line.at, line.text.trim()),
        None => bail!("{path}: the walkthrough failed with {status}"),
    }
}

/// A temporary directory that is removed on drop.
struct Folder(PathBuf);

impl Folder {
    fn new(name: &str) -> Result<Self> {
        let name = name.replace(|letter: char| !letter.is_ascii_alphanumeric(), "-");
        let folder =
            std::env::temp_dir().join(format!("medulla-walk-{name}-{}", std::process::id()));
        fs::create_dir(&folder).with_context(|| format!("creating {}", folder.display()))?;
        Ok(Self(folder))
    }
}

impl AsRef<Path> for Folder {
    fn as_ref(&self) -> &Path {
        &self.0
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir_all(&self.0) {
            println!("could not remove {}: {error}", self.0.display());
        }
    }
}
