//! Loads the input of the `tidy` checks: the files of the working tree, the workspace packages and
//! the golden files of the base commit.

mod rust_lines;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use anyhow::{Context, Result, bail};
use serde_json::Value;

pub(crate) use rust_lines::{Line, rust_lines};

/// The directory that contains the golden files of the wire formats.
pub(crate) const GOLDEN_FOLDER: &str = "schema/wire/golden";
const FOLDERS_SKIPPED: [&str; 4] = [".git", "target", "node_modules", "__pycache__"];

/// Returns the root of the repository that this tool was built from.
pub(crate) fn root() -> PathBuf {
    let own = Path::new(env!("CARGO_MANIFEST_DIR"));
    own.ancestors().nth(2).unwrap_or(own).to_path_buf()
}

/// The repository data available to the checks.
#[derive(Default)]
pub(crate) struct Repository {
    /// File contents, keyed by `/`-separated path relative to the root.
    pub(crate) files: BTreeMap<String, Vec<u8>>,
    /// The hand-written Rust files, line by line.
    pub(crate) rust: BTreeMap<String, Vec<Line>>,
    /// The members of the workspace.
    pub(crate) packages: Vec<Package>,
    /// The name and version of each third-party crate in the default build of `medulla`.
    pub(crate) shipped: BTreeSet<String>,
    /// Golden files of the base commit; `None` when there is no base to compare with.
    pub(crate) golden_before: Option<BTreeMap<String, Vec<u8>>>,
}

/// One member of the workspace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Package {
    pub(crate) name: String,
    /// Folder relative to the root.
    pub(crate) folder: String,
    pub(crate) dependencies: Vec<Dependency>,
}

/// A dependency declared in a manifest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Dependency {
    pub(crate) name: String,
    /// True for `[dev-dependencies]`.
    pub(crate) is_dev: bool,
    /// The features that the manifest enables.
    pub(crate) features: Vec<String>,
}

impl Repository {
    /// Reads the working tree at `root`, the packages from cargo and the base commit from git.
    ///
    /// # Errors
    /// Fails if a file is unreadable or cargo rejects the workspace. Missing git is not an error.
    pub(crate) fn read(root: &Path) -> Result<Self> {
        let mut repository = Self::from_files(read_all_files(root)?);
        repository.packages = packages(root)?;
        repository.shipped = shipped_crates(root)?;
        repository.golden_before = base_golden_files(root);
        Ok(repository)
    }

    /// Creates a repository from files alone, without package or git data.
    pub(crate) fn from_files(files: BTreeMap<String, Vec<u8>>) -> Self {
        let rust = files
            .iter()
            .filter(|(path, _)| path.ends_with(".rs") && !is_generated(path))
            .filter_map(|(path, bytes)| {
                let text = std::str::from_utf8(bytes).ok()?;
                Some((path.clone(), rust_lines(path, text)))
            })
            .collect();
        Self { files, rust, ..Self::default() }
    }

    /// Returns the text of a file, if it exists and is UTF-8.
    pub(crate) fn text(&self, path: &str) -> Option<&str> {
        self.files.get(path).and_then(|bytes| std::str::from_utf8(bytes).ok())
    }

    /// Returns the path and text of every UTF-8 file.
    pub(crate) fn texts(&self) -> impl Iterator<Item = (&str, &str)> {
        self.files.iter().filter_map(|(path, bytes)| {
            std::str::from_utf8(bytes).ok().map(|text| (path.as_str(), text))
        })
    }

    /// Returns whether `folder` contains a file, at any depth.
    pub(crate) fn has_folder(&self, folder: &str) -> bool {
        let prefix = format!("{folder}/");
        self.files.range(prefix.clone()..).next().is_some_and(|(path, _)| path.starts_with(&prefix))
    }
}

#[cfg(test)]
impl Repository {
    /// Creates an in-memory repository for testing the checks.
    pub(crate) fn in_memory(files: &[(&str, &str)]) -> Self {
        let owned = files.iter().map(|(path, text)| ((*path).to_owned(), text.as_bytes().to_vec()));
        Self::from_files(owned.collect())
    }
}

/// Reads all files under `folder`, excluding build output and downloaded dependencies.
///
/// # Errors
/// Fails if a file cannot be read.
pub(crate) fn read_all_files(folder: &Path) -> Result<BTreeMap<String, Vec<u8>>> {
    let mut files = BTreeMap::new();
    collect(folder, folder, &mut files)?;
    Ok(files)
}

/// Returns whether `path` is generated code, which is exempt from the rules for hand-written code.
pub(crate) fn is_generated(path: &str) -> bool {
    path.contains("/src/gen/")
}

fn collect(root: &Path, folder: &Path, files: &mut BTreeMap<String, Vec<u8>>) -> Result<()> {
    for entry in fs::read_dir(folder).with_context(|| format!("reading {}", folder.display()))? {
        let entry = entry?;
        let path = entry.path();
        let kind = entry.file_type()?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if kind.is_dir() {
            if !FOLDERS_SKIPPED.contains(&name.as_str()) {
                collect(root, &path, files)?;
            }
        } else if kind.is_file() {
            let relative = path.strip_prefix(root).unwrap_or(&path);
            let key = relative.to_string_lossy().replace('\\', "/");
            let bytes = fs::read(&path).with_context(|| format!("reading {key}"))?;
            files.insert(key, bytes);
        }
    }
    Ok(())
}

/// Returns the output of `cargo metadata` for the workspace.
pub(crate) fn metadata(root: &Path, options: &[&str]) -> Result<Value> {
    let output = Command::new("cargo")
        .args(["metadata", "--format-version", "1", "--offline"])
        .args(options)
        .current_dir(root)
        .output()
        .context("cargo metadata could not be started")?;
    if !output.status.success() {
        bail!("cargo metadata failed: {}", String::from_utf8_lossy(&output.stderr));
    }
    serde_json::from_slice(&output.stdout).context("cargo metadata")
}

fn shipped_crates(root: &Path) -> Result<BTreeSet<String>> {
    let output = Command::new("cargo")
        .args(["tree", "--locked", "--package", "node-medulla", "--edges", "normal"])
        .args(["--prefix", "none", "--format", "{p}"])
        .current_dir(root)
        .output()
        .context("cargo tree could not be started")?;
    if !output.status.success() {
        bail!("cargo tree failed: {}", String::from_utf8_lossy(&output.stderr));
    }
    // Workspace members are listed with a local path; skip them.
    let told = String::from_utf8_lossy(&output.stdout);
    let outside = told.lines().filter(|line| !line.is_empty() && !line.contains("(/"));
    Ok(outside.filter_map(|line| line.split(" (").next().map(str::to_owned)).collect())
}

fn packages(root: &Path) -> Result<Vec<Package>> {
    let metadata = metadata(root, &["--no-deps"])?;
    let listed = metadata["packages"].as_array().context("cargo metadata has no packages")?;
    listed.iter().map(|value| package(root, value)).collect()
}

fn package(root: &Path, value: &Value) -> Result<Package> {
    let name = value["name"].as_str().context("a package has no name")?.to_owned();
    let manifest =
        Path::new(value["manifest_path"].as_str().context("a package has no manifest path")?);
    let folder = manifest.parent().context("a manifest path has no parent directory")?;
    let relative =
        folder.strip_prefix(root).context("a workspace member is outside the repository")?;
    let listed = value["dependencies"].as_array().context("a package has no dependency list")?;
    let dependencies = listed.iter().map(|dependency| Dependency {
        name: dependency["name"].as_str().unwrap_or_default().to_owned(),
        is_dev: dependency["kind"].as_str() == Some("dev"),
        features: features(&dependency["features"]),
    });
    Ok(Package {
        name,
        folder: relative.to_string_lossy().replace('\\', "/"),
        dependencies: dependencies.collect(),
    })
}

fn features(listed: &Value) -> Vec<String> {
    let names = listed.as_array().into_iter().flatten().filter_map(Value::as_str);
    names.map(str::to_owned).collect()
}

/// Returns the golden files at the merge base with the upstream branch, falling back to the parent
/// commit.
fn base_golden_files(root: &Path) -> Option<BTreeMap<String, Vec<u8>>> {
    let base = ["origin/main", "origin/HEAD"]
        .iter()
        .find_map(|line| git_text(root, &["merge-base", "HEAD", line]))
        .filter(|base| Some(base) != git_text(root, &["rev-parse", "HEAD"]).as_ref())
        .or_else(|| git_text(root, &["rev-parse", "--verify", "--quiet", "HEAD~1"]))?;
    let listed = git_text(root, &["ls-tree", "-r", "--name-only", &base, GOLDEN_FOLDER])?;
    let mut golden = BTreeMap::new();
    for path in listed.lines() {
        let shown = git(root, &["show", &format!("{base}:{path}")])?;
        golden.insert(path.to_owned(), shown.stdout);
    }
    Some(golden)
}

fn git(root: &Path, arguments: &[&str]) -> Option<Output> {
    let output = Command::new("git").args(arguments).current_dir(root).output().ok()?;
    output.status.success().then_some(output)
}

fn git_text(root: &Path, arguments: &[&str]) -> Option<String> {
    let output = git(root, arguments)?;
    Some(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
