//! Planted bugs for mutation testing of the simulator. Patches stored with the simulator insert
//! small, realistic bugs into a copy of the source under `target/`, from which one simulator
//! containing all of them is built. The real source contains none of them. A catalogue in
//! `sim/runner/mutations` describes each bug, and each simulator run selects which one is active.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};
use diffy::{DiffOptions, Patch};

use crate::repository::{metadata, read_all_files};

/// The directory of the patches. Each is stored under the path of the file that it changes.
pub(crate) const PATCHES: &str = "sim/runner/mutations/patches/";
const PATCH_SUFFIX: &str = ".patch";
const COPY: &str = "target/planted";
/// An unmodified copy of the source from which the patched copy was made.
const PRISTINE_COPY: &str = "target/planted-from";
const PROGRAM: &str = "sim-runner-planted";
/// The lock file, which Cargo rewrites in the copy.
const LOCK: &str = "Cargo.lock";
const CONTEXT_LINES: usize = 2;

type Files = BTreeMap<String, Vec<u8>>;

/// Returns the file that a patch changes, or `None` if `path` is not a patch.
pub(crate) fn target(path: &str) -> Option<&str> {
    path.strip_prefix(PATCHES)?.strip_suffix(PATCH_SUFFIX)
}

/// Applies a patch to a source text.
///
/// # Errors
/// Fails if the patch is invalid or does not apply to the source.
pub(crate) fn apply_patch(source: &str, patch: &str) -> Result<String> {
    let patch = Patch::from_str(patch).context("not a valid patch")?;
    if patch.hunks().is_empty() {
        bail!("not a valid patch");
    }
    diffy::apply(source, &patch).context("the source has changed where the bug was planted")
}

/// Builds the simulator with the planted bugs and prints its path.
///
/// # Errors
/// Fails if a patch does not apply or the patched source does not compile.
pub(crate) fn build(root: &Path, profile: &str) -> Result<()> {
    copy(root, |path, error| Err(error.context(path.to_owned())))?;
    let metadata = metadata(root, &["--no-deps"])?;
    let target =
        metadata["target_directory"].as_str().context("cargo metadata has no target directory")?;
    let status = Command::new("cargo")
        .args(["build", "--workspace", "--bin", PROGRAM, "--profile", profile])
        .args(["--target-dir", target])
        // Cargo caches artifacts separately when they are built with a rustc wrapper, so set a
        // wrapper that does nothing. Otherwise the artifacts of the patched copy would replace
        // those of the real source, and later changes to the real source would not trigger a
        // rebuild.
        .env("RUSTC_WORKSPACE_WRAPPER", "env")
        .current_dir(root.join(COPY))
        .status()
        .context("cargo could not be started")?;
    if !status.success() {
        bail!("the planted bugs do not compile: fix them in {COPY}, then run `planted save`");
    }
    let folder = if profile == "dev" { "debug" } else { profile };
    println!("{}", Path::new(target).join(folder).join(PROGRAM).display());
    Ok(())
}

/// Writes the patched copy for editing. A patch that no longer applies is merged into the current
/// file, using the last commit to which it applied as the base. Conflicts are left between conflict
/// markers.
///
/// # Errors
/// Fails if a patch applies to no commit or a file cannot be written.
pub(crate) fn edit(root: &Path) -> Result<()> {
    for path in copy(root, |path, error| merge_stale_patch(root, path).with_context(|| error))? {
        println!("{COPY}/{path}: the patch did not apply cleanly; review the merge");
    }
    println!("edit {COPY}, then run `cargo xtask planted save`");
    Ok(())
}

/// Regenerates the patches from the edited copy.
///
/// # Errors
/// Fails if there is no copy, the copy contains conflict markers, or a patch cannot be written.
pub(crate) fn save(root: &Path) -> Result<()> {
    let copy = read_all_files(&root.join(COPY)).context("run `cargo xtask planted edit` first")?;
    let source = read_all_files(&root.join(PRISTINE_COPY))?;
    let mut patches = Files::new();
    for (path, bytes) in &copy {
        let before = source.get(path).map_or(&[][..], Vec::as_slice);
        if path == LOCK || before == bytes.as_slice() || path.starts_with(PATCHES) {
            continue;
        }
        let (before, after) = (std::str::from_utf8(before)?, std::str::from_utf8(bytes)?);
        if after.contains("\n<<<<<<< ") {
            bail!("{COPY}/{path} contains merge conflict markers");
        }
        let mut options = DiffOptions::new();
        options.set_context_len(CONTEXT_LINES);
        let patch = options.create_patch(before, after).to_string();
        patches.insert(format!("{path}{PATCH_SUFFIX}"), patch.into_bytes());
    }
    println!("{} files have planted bugs", patches.len());
    write(&root.join(PATCHES), &patches)
}

/// Creates the copy with all patches applied. `otherwise` and the return value are as for
/// [`plant`].
fn copy(
    root: &Path,
    otherwise: impl Fn(&str, anyhow::Error) -> Result<String>,
) -> Result<Vec<String>> {
    let source = read_all_files(root)?;
    let mut files = source.clone();
    let misfits = plant(&mut files, otherwise)?;
    write(&root.join(PRISTINE_COPY), &source)?;
    write(&root.join(COPY), &files)?;
    Ok(misfits)
}

/// Applies all patches. For a file whose patch does not apply, `otherwise` supplies the content.
/// Returns the paths of those files.
fn plant(
    files: &mut Files,
    otherwise: impl Fn(&str, anyhow::Error) -> Result<String>,
) -> Result<Vec<String>> {
    let mut misfits = Vec::new();
    let mut changed = Files::new();
    for (name, patch) in files.iter() {
        let Some(path) = target(name) else { continue };
        let source = std::str::from_utf8(files.get(path).map_or(&[][..], Vec::as_slice))?;
        let text = match apply_patch(source, std::str::from_utf8(patch)?) {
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

/// Performs a three-way merge of the current file and its patch, based on the latest commit to
/// which the patch applies.
fn merge_stale_patch(root: &Path, path: &str) -> Result<String> {
    let patch = fs::read_to_string(root.join(format!("{PATCHES}{path}{PATCH_SUFFIX}")))?;
    let present = fs::read_to_string(root.join(path)).with_context(|| {
        format!("{path} no longer exists: move its patch to the code's new location")
    })?;
    // The output lists each commit, followed by the file's name in that commit.
    let names = ["log", "--follow", "--diff-merges=first-parent", "--name-only", "--format=%H"];
    let log = git(root, &[&names[..], &["--", path]].concat())?;
    let words: Vec<&str> = log.split_whitespace().collect();
    for commit in words.chunks_exact(2) {
        let Ok(before) = git(root, &["show", &commit.join(":")]) else { continue };
        if let Ok(planted) = apply_patch(&before, &patch) {
            // The result has conflict markers where both sides changed the same lines.
            return Ok(diffy::merge(&before, &present, &planted).unwrap_or_else(|marked| marked));
        }
    }
    bail!("the patch does not apply to {path} in any commit")
}

fn git(root: &Path, arguments: &[&str]) -> Result<String> {
    let output = Command::new("git").args(arguments).current_dir(root).output()?;
    if !output.status.success() {
        bail!("git {}: {}", arguments.join(" "), String::from_utf8_lossy(&output.stderr));
    }
    Ok(String::from_utf8(output.stdout)?)
}

/// Makes the directory contain exactly these files. Only changed files are written, so that the
/// next build is incremental.
fn write(folder: &Path, files: &Files) -> Result<()> {
    let known = if folder.is_dir() { read_all_files(folder)? } else { Files::new() };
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
    fn patch_applies_only_to_its_source() {
        let patch = diffy::create_patch(SOURCE, PLANTED).to_string();
        assert_eq!(apply_patch(SOURCE, &patch).unwrap(), PLANTED);
        assert_eq!(
            apply_patch(&format!("//! More.\n{SOURCE}"), &patch).unwrap().lines().count(),
            6
        );
        assert!(apply_patch(&SOURCE.replace("sync", "flush"), &patch).is_err());
        assert!(apply_patch(SOURCE, "no patch").is_err());
    }

    #[test]
    fn patches_are_applied_to_the_files_named_by_their_paths() {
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
