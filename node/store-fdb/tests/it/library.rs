//! Tests of loading the client library at run time. A program built with the feature starts without
//! the library, reports clearly that it is missing, and uses it if present. The tests build a
//! minimal fake library. Each case runs in its own process because a library can only be loaded
//! once.

use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use node_store_fdb::{Environment, FdbConfig, FdbError, FdbStore, stop_network};
use schema_env::fake::SeededRng;
use schema_env::real::RealClock;

/// The environment variable that tells the child process which case to run.
const CASE: &str = "MEDULLA_TEST_FDB_LIBRARY_CASE";

/// A minimal client library that reports its version and runs a network thread.
const FAKE: &str = r#"
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
static sem_t stopped;
/* Exit handlers that a library registers at run time run before those registered earlier. */
static const char *volatile said = "network ended\n";
static void take_down(void) { said = NULL; usleep(100000); }
int fdb_get_max_api_version(void) { return VERSION; }
const char *fdb_get_error(int code) { return code == 1515 ? "No cluster file found" : "?"; }
int fdb_select_api_version_impl(int runtime, int header) {
  return runtime == 730 && header == 730 ? 0 : 2203;
}
int fdb_setup_network(void) { return sem_init(&stopped, 0, 0); }
int fdb_run_network(void) {
  if (LATE) atexit(take_down);
  while (sem_trywait(&stopped)) { if (!*said) return 1; usleep(1000); }
  fputs(said, stderr);
  return 0;
}
int fdb_stop_network(void) { return sem_post(&stopped); }
int fdb_create_database(const char *file, void **out) { (void)file; (void)out; return 1515; }
"#;

fn build_fake(folder: &Path, version: u32, takes_down_late: bool) {
    let source = folder.join("fake.c");
    std::fs::write(&source, FAKE).unwrap();
    let built = Command::new("cc")
        .args(["-shared", "-fPIC", "-pthread", "-o"])
        .arg(folder.join("libfdb_c.so"))
        .arg(format!("-DVERSION={version}"))
        .arg(format!("-DLATE={}", u8::from(takes_down_late)))
        .arg(&source)
        .status();
    assert!(built.unwrap().success());
}

/// Runs a case in a child process and returns its stderr.
fn play(case: &str, variable: &str, value: &Path) -> String {
    let output = Command::new(std::env::current_exe().unwrap())
        .args(["--exact", "library::the_process_of_a_case", "--nocapture"])
        .env(CASE, case)
        .env_remove("FDB_LOCAL_CLIENT_LIBRARY_PATH")
        .env_remove("FDB_CLIENT_LIB_PATH")
        .env(variable, value)
        .output();
    let output = output.unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(output.status.success(), "{case}: {stderr}");
    stderr
}

fn open() -> Result<(), FdbError> {
    let clock = Arc::new(RealClock::new());
    let environment = Environment { clock, rng: Arc::new(SeededRng::new(1)) };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
    runtime.block_on(FdbStore::open(FdbConfig::default(), environment)).map(drop)
}

/// Does nothing unless a test below has started this process.
#[test]
fn the_process_of_a_case() {
    let Some(case) = std::env::var_os(CASE) else { return };
    let found = open();
    match case.to_str().unwrap() {
        "missing" => {
            let Err(FdbError::ClientLibraryMissing { reason, .. }) = &found else {
                panic!("{found:?}");
            };
            assert!(reason.contains("no such library.so"), "{reason}");
            // A missing library is not cached; the next attempt searches again.
            assert_eq!(open(), found);
        }
        "old" => assert_eq!(found, Err(FdbError::ClientLibraryTooOld { found: 710, needed: 730 })),
        "stopped" => {
            assert!(matches!(&found, Err(FdbError::Client { reason })
                if reason.contains("No cluster file found (1515)")));
            assert_eq!(open(), found);
            stop_network();
            stop_network();
            assert_eq!(open(), Err(FdbError::NetworkStopped));
        }
        "not stopped" => assert!(matches!(found, Err(FdbError::Client { .. }))),
        other => panic!("{other}"),
    }
}

#[test]
fn a_missing_library_is_reported_clearly() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("no such library.so");
    play("missing", "FDB_LOCAL_CLIENT_LIBRARY_PATH", &file);
}

#[test]
fn an_outdated_library_is_reported_clearly() {
    let folder = tempfile::tempdir().unwrap();
    build_fake(folder.path(), 710, false);
    play("old", "FDB_CLIENT_LIB_PATH", folder.path());
}

#[test]
fn the_network_runs_once_and_is_stopped() {
    let folder = tempfile::tempdir().unwrap();
    for takes_down_late in [false, true] {
        build_fake(folder.path(), 730, takes_down_late);
        let stderr = play("stopped", "FDB_CLIENT_LIB_PATH", folder.path());
        assert!(stderr.contains("network ended"), "{stderr}");
    }
}

#[test]
fn a_process_that_does_not_stop_the_network_exits_cleanly() {
    let folder = tempfile::tempdir().unwrap();
    build_fake(folder.path(), 740, false);
    let stderr =
        play("not stopped", "FDB_LOCAL_CLIENT_LIBRARY_PATH", &folder.path().join("libfdb_c.so"));
    assert!(stderr.contains("network ended"), "{stderr}");
}
