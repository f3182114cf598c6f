//! Planted bugs: patches beside the simulator that put small realistic mistakes into a copy of the
//! source, below `target/`, where one simulator is built that has them all. The source itself has
//! none. What each bug is stands in the catalogue; which one a run has, the simulator is told.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};
use diffy::{DiffOptions, Patch};

use crate::repository::{files_of, metadata};

/// Where the patches are: each under the path of the file that it changes.
pub(crate) const PATCHES: &str = "sim/runner/mutations/patches/";
const ENDING: &str = ".patch";
const COPY: &str = "target/planted";
/// The source from which the copy was made.
const MADE_FROM: &str = "target/planted-from";
const PROGRAM: &str = "sim-runner-planted";
/// Cargo writes it anew in the copy.
const LOCK: &str = "Cargo.lock";
const CONTEXT_LINES: usize = 2;

type Files = BTreeMap<String, Vec<u8>>;

/// The file that a patch changes, if the path is one of a patch.
pub(crate) fn target(path: &str) -> Option<&str> {
    path.strip_prefix(PATCHES)?.strip_suffix(ENDING)
}

/// A file as its patch wants it.
///
/// # Errors
/// No patch, or one for another text.
pub(crate) fn patched(source: &str, patch: &str) -> Result<String> {
    let patch = Patch::from_str(patch).context("this is no patch")?;
    if patch.hunks().is_empty() {
        bail!("this is no patch");
    }
    diffy::apply(source, &patch).context("the source has changed where the bug was planted")
}

/// Builds the simulator that has the bugs and prints where it is.
///
/// # Errors
/// A patch that does not fit, or bugs that do not compile.
pub(crate) fn build(root: &Path, profile: &str) -> Result<()> {
    copy(root, |path, error| Err(error.context(path.to_owned())))?;
    let metadata = metadata(root, &["--no-deps"])?;
    let target = metadata["target_directory"].as_str().context("cargo has a target directory")?;
    let status = Command::new("cargo")
        .args(["build", "--workspace", "--bin", PROGRAM, "--profile", profile])
        .args(["--target-dir", target])
        // Cargo keeps apart what a wrapper built. Without one the copy's crates would replace
        // the source's, and a later change of the source would not be built.
        .env("RUSTC_WORKSPACE_WRAPPER", "env")
        .current_dir(root.join(COPY))
        .status()
        .context("cargo could not be started")?;
    if !status.success() {
        bail!("the planted bugs do not compile: mend them in {COPY}, then `planted save`");
    }
    let folder = if profile == "dev" { "debug" } else { profile };
    println!("{}", Path::new(target).join(folder).join(PROGRAM).display());
    Ok(())
}

/// Writes the copy for somebody to change. Where a patch does not fit any longer it is merged from
/// the last commit that it fitted; what merging leaves open stands there between markers.
///
/// # Errors
/// A patch that never fitted, or files that cannot be written.
pub(crate) fn edit(root: &Path) -> Result<()> {
    for path in copy(root, |path, error| merged(root, path).with_context(|| error))? {
        println!("{COPY}/{path}: did not fit, look at it");
    }
    println!("change {COPY}, then `cargo xtask planted save`");
    Ok(())
}

/// Makes the patches anew from the copy.
///
/// # Errors
/// There is no copy, somebody left markers of a merge in it, or patches cannot be written.
pub(crate) fn save(root: &Path) -> Result<()> {
    let copy = files_of(&root.join(COPY)).context("first `cargo xtask planted edit`")?;
    let source = files_of(&root.join(MADE_FROM))?;
    let mut patches = Files::new();
    for (path, bytes) in &copy {
        let before = source.get(path).map_or(&[][..], Vec::as_slice);
        if path == LOCK || before == bytes.as_slice() || path.starts_with(PATCHES) {
            continue;
        }
        let (before, after) = (std::str::from_utf8(before)?, std::str::from_utf8(bytes)?);
        if after.contains("\n<<<<<<< ") {
            bail!("{COPY}/{path} has markers of a merge");
        }
        let mut options = DiffOptions::new();
        options.set_context_len(CONTEXT_LINES);
        let patch = options.create_patch(before, after).to_string();
        patches.insert(format!("{path}{ENDING}"), patch.into_bytes());
    }
    println!("{} files have planted bugs", patches.len());
    write(&root.join(PATCHES), &patches)
}

/// Makes the copy with all patches. Arguments and answer are those of [`plant`].
fn copy(
    root: &Path,
    otherwise: impl Fn(&str, anyhow::Error) -> Result<String>,
) -> Result<Vec<String>> {
    let source = files_of(root)?;
    let mut files = source.clone();
    let misfits = plant(&mut files, otherwise)?;
    write(&root.join(MADE_FROM), &source)?;
    write(&root.join(COPY), &files)?;
    Ok(misfits)
}

/// Applies all patches; `otherwise` says what becomes of a file whose patch does not fit. Gives the
/// files for which it was asked.
fn plant(
    files: &mut Files,
    otherwise: impl Fn(&str, anyhow::Error) -> Result<String>,
) -> Result<Vec<String>> {
    let mut misfits = Vec::new();
    let mut changed = Files::new();
    for (name, patch) in files.iter() {
        let Some(path) = target(name) else { continue };
        let source = std::str::from_utf8(files.get(path).map_or(&[][..], Vec::as_slice))?;
        let text = match patched(source, std::str::from_utf8(patch)?) {
            Ok(text) => text,
            Err(error) => {
                misfits.push(path.to_owned());
                otherwise(path, error)?
            }
        };
        changed.insert(path.to_owned(), text.into_bytes());
    }
    files.append(&mut changed);
    Ok(misfits)
}

/// The file as it is with the patch as it was, by the newest commit in which both fitted.
fn merged(root: &Path, path: &str) -> Result<String> {
    let patch = fs::read_to_string(root.join(format!("{PATCHES}{path}{ENDING}")))?;
    let present = fs::read_to_string(root.join(path))
        .with_context(|| format!("{path} is gone: move its patch to where the code went"))?;
    // Each commit, and below it the name that the file had then.
    let names = ["log", "--follow", "--diff-merges=first-parent", "--name-only", "--format=%H"];
    let log = git(root, &[&names[..], &["--", path]].concat())?;
    let words: Vec<&str> = log.split_whitespace().collect();
    for commit in words.chunks_exact(2) {
        let Ok(before) = git(root, &["show", &commit.join(":")]) else { continue };
        if let Ok(planted) = patched(&before, &patch) {
            // With markers where both changed the same lines.
            return Ok(diffy::merge(&before, &present, &planted).unwrap_or_else(|marked| marked));
        }
    }
    bail!("no commit has a {path} that the patch fits")
}

fn git(root: &Path, arguments: &[&str]) -> Result<String> {
    let output = Command::new("git").args(arguments).current_dir(root).output()?;
    if !output.status.success() {
        bail!("git {}: {}", arguments.join(" "), String::from_utf8_lossy(&output.stderr));
    }
    Ok(String::from_utf8(output.stdout)?)
}

/// Makes the folder hold these files. Writes what differs, so that a build afterwards does only
/// what has to be done.
fn write(folder: &Path, files: &Files) -> Result<()> {
    let known = if folder.is_dir() { files_of(folder)? } else { Files::new() };
    for (path, bytes) in files {
        if known.get(path) != Some(bytes) {
            let file: PathBuf = folder.join(path);
            fs::create_dir_all(file.parent().unwrap_or(folder))?;
            fs::write(&file, bytes).with_context(|| file.display().to_string())?;
        }
    }
    for path in known.keys().filter(|path| !files.contains_key(*path)) {
        fs::remove_file(folder.join(path))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOURCE: &str = "fn f() {\n    sync();\n}\n";
    const PLANTED: &str = "fn f() {\n    if !planted!(\"x\") {\n        sync();\n    }\n}\n";

    #[test]
    fn a_patch_fits_its_source_and_no_other() {
        let patch = diffy::create_patch(SOURCE, PLANTED).to_string();
        assert_eq!(patched(SOURCE, &patch).unwrap(), PLANTED);
        assert_eq!(patched(&format!("//! More.\n{SOURCE}"), &patch).unwrap().lines().count(), 6);
        assert!(patched(&SOURCE.replace("sync", "flush"), &patch).is_err());
        assert!(patched(SOURCE, "no patch").is_err());
    }

    #[test]
    fn patches_are_applied_where_their_path_says() {
        let patch = diffy::create_patch(SOURCE, PLANTED).to_string();
        let mut files = Files::from([
            ("a/src/b.rs".to_owned(), SOURCE.as_bytes().to_vec()),
            (format!("{PATCHES}a/src/b.rs.patch"), patch.into_bytes()),
        ]);
        let misfits = plant(&mut files, |_, error| Err(error)).unwrap();
        assert!(misfits.is_empty());
        assert_eq!(files["a/src/b.rs"], PLANTED.as_bytes());
    }
}
