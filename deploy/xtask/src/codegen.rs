//! Regenerates the committed Cap'n Proto Rust code of `schema/wire`, or checks that it matches the
//! current schemas. Only this task needs the `capnp` tool; builds never do.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};

use anyhow::{Context, Result, bail};

const SCHEMA_FOLDER: &str = "schema/wire/schema";
const OUTPUT_FOLDER: &str = "schema/wire/src/gen";
/// The path of the generated modules' parent, relative to the root of `schema-wire`.
const PARENT_MODULE: &[&str] = &[];
/// The header of each generated module, which disables the lints that apply to hand-written code.
const HEADER: &str = "\
// Written by `cargo xtask gen` from the schema of the same name; do not edit.
#![allow(
    unsafe_code,
    missing_docs,
    unreachable_pub,
    unused_qualifications,
    unused_lifetimes,
    elided_lifetimes_in_paths,
    clippy::all,
    clippy::pedantic,
    clippy::restriction,
    reason = \"generated\"
)]
";
const TOOL_VERSION_COMMENT: &str = "// capnp binary version";
const EDITION: &str = "2024";

/// The text of each generated module, by file name.
type Generated = BTreeMap<String, String>;

/// Writes the generated code and removes files whose schema no longer exists.
///
/// # Errors
/// Fails if `capnp` is missing or rejects a schema, or if the output directory cannot be written.
pub(crate) fn write(root: &Path) -> Result<()> {
    let fresh = generate(root)?;
    let folder = root.join(OUTPUT_FOLDER);
    fs::create_dir_all(&folder).with_context(|| format!("creating {OUTPUT_FOLDER}"))?;
    let committed = read_committed_modules(root)?;
    for name in committed.keys().filter(|name| !fresh.contains_key(*name)) {
        fs::remove_file(folder.join(name)).with_context(|| format!("removing {name}"))?;
        println!("removed {OUTPUT_FOLDER}/{name}");
    }
    for (name, text) in &fresh {
        let word = if committed.get(name) == Some(text) { "unchanged" } else { "wrote" };
        if word == "wrote" {
            fs::write(folder.join(name), text).with_context(|| format!("writing {name}"))?;
        }
        println!("{word} {OUTPUT_FOLDER}/{name}");
    }
    Ok(())
}

/// Checks that the committed code matches the current schemas, without writing to the repository.
///
/// # Errors
/// Fails in the same cases as `write`, or if any file differs. The message lists each such file.
pub(crate) fn check(root: &Path) -> Result<()> {
    let fresh = generate(root)?;
    let differences = differences(&read_committed_modules(root)?, &fresh);
    if differences.is_empty() {
        println!("generated code is current: {} modules", fresh.len());
        return Ok(());
    }
    bail!(
        "the generated code does not match the schemas; run `cargo xtask gen` and commit:\n  {}",
        differences.join("\n  ")
    )
}

fn differences(committed: &Generated, fresh: &Generated) -> Vec<String> {
    let mut found = Vec::new();
    for (name, text) in fresh {
        match committed.get(name) {
            None => found.push(format!("{OUTPUT_FOLDER}/{name} is missing")),
            Some(old) if old == text => {}
            Some(old) => {
                let line = old.lines().zip(text.lines()).take_while(|(a, b)| a == b).count() + 1;
                found.push(format!("{OUTPUT_FOLDER}/{name} differs from line {line} on"));
            }
        }
    }
    for name in committed.keys().filter(|name| !fresh.contains_key(*name)) {
        found.push(format!("{OUTPUT_FOLDER}/{name} has no schema"));
    }
    found
}

fn read_committed_modules(root: &Path) -> Result<Generated> {
    let folder = root.join(OUTPUT_FOLDER);
    if !folder.is_dir() {
        return Ok(Generated::new());
    }
    read_modules(&folder)
}

fn read_modules(folder: &Path) -> Result<Generated> {
    let mut modules = Generated::new();
    for entry in fs::read_dir(folder).with_context(|| format!("reading {}", folder.display()))? {
        let path = entry?.path();
        let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default().to_owned();
        if name.ends_with("_capnp.rs") {
            let text = fs::read_to_string(&path).with_context(|| format!("reading {name}"))?;
            modules.insert(name, text);
        }
    }
    Ok(modules)
}

fn schemas(root: &Path) -> Result<Vec<PathBuf>> {
    let folder = root.join(SCHEMA_FOLDER);
    let mut found = Vec::new();
    for entry in fs::read_dir(&folder).with_context(|| format!("reading {SCHEMA_FOLDER}"))? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "capnp") {
            found.push(path);
        }
    }
    found.sort();
    if found.is_empty() {
        bail!("no .capnp file in {SCHEMA_FOLDER}");
    }
    Ok(found)
}

fn generate(root: &Path) -> Result<Generated> {
    need_tool("capnp", "install the Debian package capnproto or your system's equivalent")?;
    need_tool("rustfmt", "run `rustup component add rustfmt`")?;
    let scratch = Scratch::new(root)?;
    let request = compile(root)?;
    capnpc::codegen::CodeGenerationCommand::new()
        .output_directory(&scratch.0)
        .default_parent_module(PARENT_MODULE.iter().map(|&name| name.to_owned()).collect())
        .run(request.as_slice())
        .context("the Rust code could not be written")?;
    for (name, text) in read_modules(&scratch.0)? {
        let file = scratch.0.join(&name);
        fs::write(&file, postprocess_module(&text)).with_context(|| format!("writing {name}"))?;
        format_file(root, &file)?;
    }
    read_modules(&scratch.0)
}

/// Adds the header and removes the tool version, which differs between machines.
fn postprocess_module(text: &str) -> String {
    let kept = text.lines().filter(|line| !line.starts_with(TOOL_VERSION_COMMENT));
    let mut dressed = HEADER.to_owned();
    for line in kept {
        dressed.push_str(line);
        dressed.push('\n');
    }
    dressed
}

/// Runs `capnp` on the schemas and returns the code generator request that plugins read. Paths are
/// relative to the root, because they appear in the generated code.
fn compile(root: &Path) -> Result<Vec<u8>> {
    let mut command = Command::new("capnp");
    command.args(["compile", "--output=-", &format!("--src-prefix={SCHEMA_FOLDER}")]);
    for schema in schemas(root)? {
        let name = schema.file_name().context("a schema has a file name")?;
        command.arg(Path::new(SCHEMA_FOLDER).join(name));
    }
    // capnp warns if PWD differs from its working directory.
    let output = command
        .current_dir(root)
        .env_remove("PWD")
        .stderr(Stdio::inherit())
        .output()
        .context("capnp could not be started")?;
    if !output.status.success() {
        bail!("capnp rejected the schemas, see above");
    }
    Ok(output.stdout)
}

fn format_file(root: &Path, file: &Path) -> Result<()> {
    let status = Command::new("rustfmt")
        .args(["--edition", EDITION, "--config-path"])
        .arg(root.join("rustfmt.toml"))
        .arg(file)
        .status()
        .context("rustfmt could not be started")?;
    if !status.success() {
        bail!("rustfmt rejected {}", file.display());
    }
    Ok(())
}

fn need_tool(tool: &str, remedy: &str) -> Result<()> {
    let started = Command::new(tool)
        .arg("--version")
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .status()
        .is_ok_and(|status| status.success());
    if !started {
        bail!("`{tool}` is needed to regenerate the Cap'n Proto code and is missing: {remedy}");
    }
    Ok(())
}

/// A per-process directory in the system's temporary directory, removed when dropped.
struct Scratch(PathBuf);

impl Scratch {
    fn new(root: &Path) -> Result<Self> {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let count = COUNT.fetch_add(1, Ordering::Relaxed);
        let name = format!("medulla-xtask-gen-{}-{count}", std::process::id());
        let folder = std::env::temp_dir().join(name);
        if folder.starts_with(root) {
            bail!("the temporary directory is inside the repository; point TMPDIR elsewhere");
        }
        fs::create_dir_all(&folder).with_context(|| format!("creating {}", folder.display()))?;
        Ok(Self(folder))
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir_all(&self.0) {
            eprintln!("warning: could not remove {}: {error}", self.0.display());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn modules(pairs: &[(&str, &str)]) -> Generated {
        pairs.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned())).collect()
    }

    #[test]
    fn differences_are_reported() {
        let committed = modules(&[("a_capnp.rs", "x\ny\n"), ("old_capnp.rs", "")]);
        assert_eq!(differences(&committed, &committed), Vec::<String>::new());
        let fresh = modules(&[("a_capnp.rs", "x\nz\n"), ("new_capnp.rs", "")]);
        let found = differences(&committed, &fresh).join("; ");
        for part in ["a_capnp.rs differs from line 2", "new_capnp.rs is missing", "no schema"] {
            assert!(found.contains(part), "{part} not in {found}");
        }
    }

    #[test]
    fn missing_tool_is_reported_with_its_remedy() {
        let message = need_tool("medulla-no-such-tool", "install it").unwrap_err().to_string();
        assert!(message.contains("medulla-no-such-tool") && message.contains("install it"));
    }

    #[schema_testing::requires(capnp)]
    #[test]
    fn generation_is_stable_and_a_stale_file_is_caught() {
        let scratch = Scratch::new(Path::new("nowhere")).unwrap();
        let root = scratch.0.join("repository");
        fs::create_dir_all(root.join(SCHEMA_FOLDER)).unwrap();
        fs::write(root.join("rustfmt.toml"), "style_edition = \"2024\"\n").unwrap();
        let schema = root.join(SCHEMA_FOLDER).join("sample.capnp");
        let text = "@0xbf5147bb9ea6b2f1;\nstruct Sample { value @0 :UInt32; }\n";
        fs::write(&schema, text).unwrap();
        assert!(check(&root).unwrap_err().to_string().contains("sample_capnp.rs is missing"));
        write(&root).unwrap();
        check(&root).unwrap();
        let module = &read_committed_modules(&root).unwrap()["sample_capnp.rs"];
        assert!(module.starts_with(HEADER) && !module.contains(TOOL_VERSION_COMMENT));
        fs::write(&schema, text.replace("value", "other")).unwrap();
        assert!(check(&root).unwrap_err().to_string().contains("sample_capnp.rs differs"));
        fs::write(&schema, "struct").unwrap();
        assert!(check(&root).unwrap_err().to_string().contains("capnp rejected"));
    }
}
