//! Engines that answer SQL over the files of a lake, each a process of its own for one question:
//! what it told, and what that took.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use serde_json::{Value, json};

use crate::error::BenchError;
use crate::process::{Process, State};
use crate::report::{as_float, rounded};

/// What to do when there is no DuckDB.
pub(super) const INSTALL_DUCKDB: &str =
    "DuckDB was not found: `python3 -m pip install duckdb` lets it answer the same";
/// What to do when there is no warehouse.
pub(super) const INSTALL_WAREHOUSE: &str = "medulla-warehouse is not beside medulla-bench: build \
                                            node-warehouse with the same profile";
/// Threads of each engine.
const THREADS: &str = "2";
/// Memory for the question, megabytes.
const MEMORY_MB: &str = "1024";
/// Milliseconds between two looks at a process.
const LOOK_MS: u64 = 5;
/// Looks until a question counts as lost: half an hour.
const LOOKS_MAX: u32 = 360_000;
/// Two sums of many numbers in another order differ by less than this share.
const SAME_SHARE: f64 = 1e-9;

/// Asks DuckDB; its arguments are the files as SQL, and the question. After two seconds it would
/// draw its progress into the answer.
const PYTHON: &str = "
import sys
import duckdb

duckdb.execute(f\"SET threads TO {sys.argv[1]}\")
duckdb.execute(\"SET enable_progress_bar = false\")
duckdb.execute(\"SET TimeZone = 'UTC'\")
duckdb.execute(f\"CREATE VIEW observation AS SELECT * FROM read_parquet({sys.argv[2]})\")
print(','.join(str(value) for value in duckdb.execute(sys.argv[3]).fetchone()))
";

/// An engine.
pub(super) struct Engine {
    program: PathBuf,
    /// Those before the question.
    arguments: Vec<String>,
}

/// The numbers of the one row that was asked for.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Told(Vec<f64>);

impl Told {
    /// The numbers of the last line.
    fn read(text: &str) -> Option<Self> {
        let numbers = text.trim().lines().last()?.split(',');
        numbers.map(|number| number.trim().parse().ok()).collect::<Option<Vec<f64>>>().map(Self)
    }

    /// Whether both counted the same.
    pub(super) fn is_like(&self, other: &Self) -> bool {
        let is_near = |(a, b): (&f64, &f64)| (a - b).abs() <= SAME_SHARE * a.abs().max(b.abs());
        self.0.len() == other.0.len() && self.0.iter().zip(&other.0).all(is_near)
    }
}

/// What a question took.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Used {
    /// Processor time, microseconds.
    pub(super) cpu_micros: u64,
    /// The most memory that it held, bytes.
    memory_bytes: u64,
}

impl Used {
    /// That of the run in the middle, by processor time.
    pub(super) fn median(mut all: Vec<Self>) -> Option<Self> {
        all.sort();
        all.get(all.len() / 2).copied()
    }

    pub(super) fn into_value(self) -> Value {
        let megabytes = rounded(as_float(self.memory_bytes) / 1e6);
        json!({ "cpu_seconds": rounded(as_float(self.cpu_micros) / 1e6), "memory_mb": megabytes })
    }
}

impl Engine {
    /// The program beside this one; `None`: it is not there.
    pub(super) fn warehouse(bench: &Path, lake: &Path) -> Option<Self> {
        let program = Some(bench.with_file_name("medulla-warehouse")).filter(|at| at.exists())?;
        let lake = lake.display().to_string();
        let arguments =
            ["sql", "--csv", "--lake", &lake, "--threads", THREADS, "--memory-mb", MEMORY_MB];
        Some(Self { program, arguments: arguments.map(str::to_owned).to_vec() })
    }

    /// DuckDB as Python has it, over these files; `None`: Python does not have it.
    pub(super) fn duckdb(files: &[PathBuf]) -> Option<Self> {
        let found = Command::new("python3").args(["-c", "import duckdb"]).output();
        found.ok().filter(|found| found.status.success())?;
        let files = files.iter().map(|path| format!("'{}'", path.display()));
        let files = format!("[{}]", files.collect::<Vec<_>>().join(","));
        let arguments = ["-c", PYTHON, THREADS, &files].map(str::to_owned).to_vec();
        Some(Self { program: PathBuf::from("python3"), arguments })
    }

    /// Asks in a process of its own.
    ///
    /// # Errors
    /// [`BenchError::Outside`] when it cannot be started, fails, or tells no numbers.
    pub(super) async fn ask(
        &self,
        question: &str,
        folder: &Path,
    ) -> Result<(Told, Used), BenchError> {
        let failed = |error: std::io::Error| BenchError::outside("engine", error);
        let answer = folder.join("answer.csv");
        let mut child = Command::new(&self.program)
            .args(&self.arguments)
            .arg(question)
            .stdin(Stdio::null())
            .stdout(Stdio::from(File::create(&answer).map_err(failed)?))
            .stderr(Stdio::null())
            .spawn()
            .map_err(failed)?;
        let process = Process::Other(child.id());
        let mut memory_bytes = 0;
        for _ in 0..LOOKS_MAX {
            // One that ended keeps its figures until somebody waits for it.
            if process.state() != State::Running {
                break;
            }
            memory_bytes = process.memory_bytes_max().max(memory_bytes);
            tokio::time::sleep(Duration::from_millis(LOOK_MS)).await;
        }
        let used = Used { cpu_micros: process.cpu_micros(), memory_bytes };
        let status = child.wait().map_err(failed)?;
        let told = Told::read(&fs::read_to_string(&answer).map_err(failed)?);
        let told = told.filter(|_| status.success());
        let reason = || format!("{}: {status}", self.program.display());
        told.map(|told| (told, used)).ok_or_else(|| BenchError::outside("engine", reason()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_are_alike_when_only_the_last_digits_differ() {
        let own = Told::read("groups,measured\n720,1000.5\n").unwrap();
        assert_eq!(own, Told(vec![720.0, 1000.5]));
        assert!(own.is_like(&Told::read("720, 1000.5000000001").unwrap()));
        assert!(!own.is_like(&Told::read("720,1001.5").unwrap()));
        assert!(!own.is_like(&Told::read("720").unwrap()));
        assert_eq!(Told::read("groups\nnone\n"), None);
    }

    #[test]
    fn the_run_in_the_middle_counts() {
        let used = |cpu_micros| Used { cpu_micros, memory_bytes: 1 };
        assert_eq!(Used::median([9, 1, 5].map(used).to_vec()), Some(used(5)));
        assert_eq!(Used::median(Vec::new()), None);
    }
}
