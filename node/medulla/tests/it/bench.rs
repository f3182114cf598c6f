//! Tests that `medulla bench` runs the benchmark program with the given arguments, or explains
//! where to get it.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use crate::text;

/// Runs `medulla` from a separate folder, so that the test controls which programs are next to it.
fn bench(folder: &Path, arguments: &[&str]) -> Output {
    let own = folder.join("medulla");
    if !own.exists() {
        std::fs::hard_link(env!("CARGO_BIN_EXE_medulla"), &own).unwrap();
    }
    let mut command = Command::new(own);
    command.env("PATH", folder.join("nowhere")).stdin(Stdio::null());
    command.args(arguments).output().unwrap()
}

#[test]
fn bench_delegates_to_a_separate_program() {
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let folder = folder.path();
    let alone = bench(folder, &["bench", "observe", "--in-process"]);
    let message = text(&alone.stderr);
    assert_eq!(alone.status.code(), Some(1), "{message}");
    assert!(message.contains("cargo install --locked --path node/bench"), "{message}");
    let help = bench(folder, &["bench", "--help"]);
    assert_eq!(help.status.code(), Some(0));
    assert!(text(&help.stdout).contains("medulla bench all --compare --quick"));

    let program = folder.join("medulla-bench");
    std::fs::write(&program, "#!/bin/sh\necho \"$@\"\nexit 7\n").unwrap();
    std::fs::set_permissions(&program, std::fs::Permissions::from_mode(0o755)).unwrap();
    let started = bench(folder, &["--json", "bench", "observe", "--to", "bench", "--patients=5"]);
    let own = folder.join("medulla");
    let expected = format!("--medulla {} --json observe --to bench --patients=5\n", own.display());
    assert_eq!((started.status.code(), text(&started.stdout)), (Some(7), expected));
}
