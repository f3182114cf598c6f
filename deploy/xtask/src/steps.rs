//! The `verify` and `fix` tasks: selects, orders and times their steps. The steps themselves are
//! implemented by cargo, `codegen` and `tidy`.

use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};

use crate::{codegen, definitions, reference, repository, tidy};

/// A step of `verify`. Fast steps run first, so that simple mistakes are reported early.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Step {
    Format,
    Tidy,
    Generated,
    Clippy,
    Test,
    Documentation,
}

const STEPS: [(&str, Step); 6] = [
    ("fmt", Step::Format),
    ("tidy", Step::Tidy),
    ("gen", Step::Generated),
    ("clippy", Step::Clippy),
    ("test", Step::Test),
    ("doc", Step::Documentation),
];

/// Returns the named steps in execution order, or all steps if `names` is empty.
///
/// # Errors
/// Fails if a name is not a known step.
pub(crate) fn select(names: &[&str]) -> Result<Vec<(&'static str, Step)>> {
    for name in names {
        if !STEPS.iter().any(|(known, _)| known == name) {
            let known = STEPS.map(|(known, _)| known).join(", ");
            bail!("`{name}` is not a step of verify; the steps are {known}");
        }
    }
    Ok(STEPS.into_iter().filter(|(known, _)| names.is_empty() || names.contains(known)).collect())
}

/// Runs all selected steps, continuing after a failure, and reports all failures at the end.
///
/// # Errors
/// Fails if any step fails.
pub(crate) fn verify(selected: &[(&'static str, Step)]) -> Result<()> {
    let mut table = Vec::new();
    let mut failed = Vec::new();
    for (name, step) in selected {
        println!("== verify {name}");
        let (outcome, elapsed) = timed(|| run(*step));
        if let Err(error) = &outcome {
            println!("verify {name} failed: {error:#}");
            failed.push(*name);
        }
        table.push((*name, outcome.is_ok(), elapsed));
    }
    println!("\nstep      result   seconds");
    for (name, passed, elapsed) in table {
        let word = if passed { "passed" } else { "FAILED" };
        println!("{name:<9} {word:<8} {:>7.1}", elapsed.as_secs_f64());
    }
    if failed.is_empty() {
        return Ok(());
    }
    bail!("failed: {}; rerun with `cargo xtask verify {}`", failed.join(", "), failed.join(" "))
}

/// Applies all automatic fixes, with formatting last.
///
/// # Errors
/// Returns the error of the first command that fails.
pub(crate) fn fix() -> Result<()> {
    generate()?;
    cargo(
        "clippy --fix --workspace --all-targets --allow-dirty --allow-staged -- -D warnings",
        &[],
    )?;
    cargo("fmt --all", &[])
}

fn run(step: Step) -> Result<()> {
    let root = repository::root();
    match step {
        Step::Format => cargo("fmt --all -- --check", &[]),
        Step::Tidy => tidy::run(&root),
        Step::Generated => compare_generated(),
        Step::Clippy => cargo("clippy --workspace --all-targets --locked -- -D warnings", &[]),
        Step::Test => cargo("test --workspace --locked", &[]),
        Step::Documentation => {
            cargo("doc --workspace --no-deps --locked", &[("RUSTDOCFLAGS", "-D warnings")])
        }
    }
}

/// Regenerates all generated files.
///
/// # Errors
/// Returns the errors of `codegen::write`, `definitions::write` and `reference::write`.
pub(crate) fn generate() -> Result<()> {
    let root = repository::root();
    codegen::write(&root)?;
    definitions::write(&root)?;
    reference::write(&root)
}

/// Checks that all committed generated files are up to date.
///
/// # Errors
/// Returns the errors of `codegen::check`, `definitions::check` and `reference::check`.
pub(crate) fn compare_generated() -> Result<()> {
    let root = repository::root();
    codegen::check(&root)?;
    definitions::check(&root)?;
    reference::check(&root)
}

fn cargo(arguments: &str, environment: &[(&str, &str)]) -> Result<()> {
    println!("$ cargo {arguments}");
    let status = Command::new("cargo")
        .args(arguments.split_whitespace())
        .envs(environment.iter().copied())
        .current_dir(repository::root())
        .status()
        .context("cargo could not be started")?;
    if !status.success() {
        bail!("`cargo {arguments}` failed with {status}");
    }
    Ok(())
}

#[expect(clippy::disallowed_methods, reason = "a build tool measures its own steps")]
fn timed(work: impl FnOnce() -> Result<()>) -> (Result<()>, Duration) {
    let started = Instant::now();
    let outcome = work();
    (outcome, started.elapsed())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_select_steps_in_the_order_of_verify() {
        let all = select(&[]).unwrap();
        assert_eq!(all.len(), STEPS.len());
        let some = select(&["clippy", "fmt"]).unwrap();
        assert_eq!(some, vec![("fmt", Step::Format), ("clippy", Step::Clippy)]);
        let wrong = select(&["fmt", "lint"]).unwrap_err().to_string();
        assert!(wrong.contains("`lint`") && wrong.contains("clippy"), "{wrong}");
    }
}
