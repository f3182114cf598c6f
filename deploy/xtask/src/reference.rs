//! Generated reference documentation: the OpenAPI document, the API reference and the configuration
//! file reference. This tool links no product crate, so it runs the programs that print these
//! documents.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, bail};

/// The program that generates a document, with its argument.
#[derive(Clone, Copy)]
enum Generator {
    /// The `write-reference` example of `schema/api`.
    Api(&'static str),
    /// `medulla serve --describe-config`.
    Node,
}

/// The committed files and their generators.
const GENERATED_FILES: [(&str, Generator); 3] = [
    ("schema/api/openapi.json", Generator::Api("openapi")),
    ("deploy/docs/reference/http-api.md", Generator::Api("markdown")),
    ("deploy/docs/reference/configuration.md", Generator::Node),
];

/// Regenerates the reference files.
///
/// # Errors
/// Fails if a generator does not build or a file cannot be written.
pub(crate) fn write(root: &Path) -> Result<()> {
    for (file, generator) in GENERATED_FILES {
        fs::write(root.join(file), run_generator(root, generator)?)
            .with_context(|| format!("writing {file}"))?;
        println!("wrote {file}");
    }
    Ok(())
}

/// Compares the committed files with freshly generated output.
///
/// # Errors
/// Fails if a generator does not build, or a file cannot be read or is out of date.
pub(crate) fn check(root: &Path) -> Result<()> {
    for (file, generator) in GENERATED_FILES {
        let committed = fs::read(root.join(file)).with_context(|| format!("reading {file}"))?;
        if committed != run_generator(root, generator)? {
            bail!("{file} is out of date; run `cargo xtask gen` and commit");
        }
    }
    println!("the API and configuration references are up to date");
    Ok(())
}

fn run_generator(root: &Path, generator: Generator) -> Result<Vec<u8>> {
    // Build with `--workspace`, so that Cargo enables the same features as in the test build and
    // reuses its artifacts.
    let build = |target: [&str; 2]| {
        let arguments = ["build", "--quiet", "--workspace"];
        capture_stdout(Command::new("cargo").args(arguments).args(target).current_dir(root))
    };
    let xtask = std::env::current_exe()?;
    match generator {
        Generator::Api(format) => {
            build(["--example", "write-reference"])?;
            let program = xtask.with_file_name("examples").join("write-reference");
            capture_stdout(Command::new(program).arg(format))
        }
        Generator::Node => {
            build(["--bin", "medulla"])?;
            let program = xtask.with_file_name("medulla");
            capture_stdout(Command::new(program).args(["serve", "--describe-config"]))
        }
    }
}

fn capture_stdout(command: &mut Command) -> Result<Vec<u8>> {
    let output = command.output().with_context(|| format!("{command:?} could not be started"))?;
    if !output.status.success() {
        bail!("{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    }
    Ok(output.stdout)
}
