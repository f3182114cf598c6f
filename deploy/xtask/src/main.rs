//! The workspace's task runner: `verify` (read-only), `fix`, `gen` and `tidy`. It contains no
//! product logic. The code structure rules are in `tidy` and also run as tests of this crate, so
//! `cargo test --workspace` enforces them.
#![expect(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a command-line tool prints to its standard streams"
)]

mod build_budget;
mod codegen;
mod definitions;
mod planted;
mod reference;
mod repository;
mod sbom;
mod steps;
mod tidy;
mod walk;

use std::process::ExitCode;

use anyhow::Result;

const USAGE: &str = "usage: cargo xtask <command>

  verify [STEP...]   run all CI checks without changing tracked files
                     steps: fmt tidy gen clippy test doc
  fix                apply all automatic fixes: generated code, clippy suggestions, formatting
  gen [--check]      regenerate the Cap'n Proto code, the API and configuration references, and
                     the FHIR R4 tables; with --check only compare (needs `capnp` and `npm`)
  gen definitions    regenerate only the FHIR R4 tables
  tidy               check only the repository conventions
  planted build [PROFILE]
                     build a simulator with the planted bugs and print its path
  planted edit|save  edit the planted bugs in a copy of the source; save the edits as patches
  build-budget       build the demo from scratch and fail if it exceeds the CPU time budget
                     for a first build (needs Linux)
  sbom               print the software bill of materials as CycloneDX JSON
  walk NAME|PAGE     run the steps of a documentation page with the `medulla` on the PATH
                     names: first-patient secured-node tls-cluster restored-backup
                     development-cluster

example: cargo xtask verify fmt clippy";

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let outcome = match words.as_slice() {
        ["verify", names @ ..] => match steps::select(names) {
            Ok(selected) => steps::verify(&selected),
            Err(error) => return usage(&format!("{error:#}")),
        },
        ["fix"] => steps::fix(),
        ["gen"] => steps::generate(),
        ["gen", "definitions"] => definitions::write(&repository::root()),
        ["gen", "--check"] => steps::compare_generated(),
        ["tidy"] => tidy::run(&repository::root()),
        ["planted", "build"] => planted::build(&repository::root(), "dev"),
        ["planted", "build", profile] => planted::build(&repository::root(), profile),
        ["planted", "edit"] => planted::edit(&repository::root()),
        ["planted", "save"] => planted::save(&repository::root()),
        ["walk", name] => walk::run(name),
        ["build-budget"] => build_budget::check(&repository::root()),
        ["sbom"] => sbom::print(&repository::root()),
        ["help" | "--help" | "-h"] => {
            println!("{USAGE}");
            Ok(())
        }
        [] => return usage("a command is missing"),
        [other, ..] => return usage(&format!("`{other}` with these arguments is not a command")),
    };
    report(outcome)
}

fn report(outcome: Result<()>) -> ExitCode {
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn usage(problem: &str) -> ExitCode {
    eprintln!("error: {problem}\n\n{USAGE}");
    ExitCode::from(2)
}
