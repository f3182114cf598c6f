//! SQL engines for the files of a lake. Each query runs in its own process, and yields a result and
//! its resource use.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use serde_json::{Value, json};

use crate::error::BenchError;
use crate::process::{Process, State};
use crate::report::{as_float, rounded};

/// The advice shown if DuckDB is missing.
pub(super) const INSTALL_DUCKDB: &str =
    "DuckDB was not found: run `python3 -m pip install duckdb` to include it in the comparison";
/// The advice shown if the warehouse program is missing.
pub(super) const INSTALL_WAREHOUSE: &str = "medulla-warehouse was not found next to \
    medulla-bench: build node-warehouse with the same profile";
/// The number of threads for each engine.
const THREADS: &str = "2";
/// The memory limit of a query, in megabytes.
const MEMORY_MB: &str = "1024";
/// The interval between polls of the process, in milliseconds.
const POLL_INTERVAL_MS: u64 = 5;
/// The maximum number of polls for one query (half an hour).
const POLLS_MAX: u32 = 360_000;
/// The relative tolerance for sums, which may differ with the order of addition.
const RELATIVE_TOLERANCE: f64 = 1e-9;

/// A script that runs a query in DuckDB. Its arguments are the thread count, the files as an SQL
/// list, and the query. It disables the progress bar, which would appear in the output after two
/// seconds.
const PYTHON: &str = "
import sys
import duckdb

duckdb.execute(f\"SET threads TO {sys.argv[1]}\")
duckdb.execute(\"SET enable_progress_bar = false\")
duckdb.execute(\"SET TimeZone = 'UTC'\")
duckdb.execute(f\"CREATE VIEW observation AS SELECT * FROM read_parquet({sys.argv[2]})\")
print(','.join(str(value) for value in duckdb.execute(sys.argv[3]).fetchone()))
";

/// A query engine.
pub(super) struct Engine {
    program: PathBuf,
    /// The arguments that precede the query.
    arguments: Vec<String>,
}

/// The numbers in the single result row of a query.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct ResultRow(Vec<f64>);

impl ResultRow {
    /// Parses the numbers on the last line.
    fn read(text: &str) -> Option<Self> {
        let numbers = text.trim().lines().last()?.split(',');
        numbers.map(|number| number.trim().parse().ok()).collect::<Option<Vec<f64>>>().map(Self)
    }

    /// Returns whether both results are equal within the tolerance.
    pub(super) fn is_like(&self, other: &Self) -> bool {
        let is_near =
            |(a, b): (&f64, &f64)| (a - b).abs() <= RELATIVE_TOLERANCE * a.abs().max(b.abs());
        self.0.len() == other.0.len() && self.0.iter().zip(&other.0).all(is_near)
    }
}

/// The resources that a query used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ResourceUse {
    /// The CPU time, in microseconds.
    pub(super) cpu_micros: u64,
    /// The peak memory, in bytes.
    memory_bytes: u64,
}

impl ResourceUse {
    /// Returns the run with the median CPU time.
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
    /// Returns the warehouse program next to `bench`, or `None` if it is missing.
    pub(super) fn warehouse(bench: &Path, lake: &Path) -> Option<Self> {
        let program = Some(bench.with_file_name("medulla-warehouse")).filter(|at| at.exists())?;
        let lake = lake.display().to_string();
        let arguments =
            ["sql", "--csv", "--lake", &lake, "--threads", THREADS, "--memory-mb", MEMORY_MB];
        Some(Self { program, arguments: arguments.map(str::to_owned).to_vec() })
    }

    /// Returns DuckDB over these files, run through Python, or `None` if the Python package is
    /// missing.
    pub(super) fn duckdb(files: &[PathBuf]) -> Option<Self> {
        let found = Command::new("python3").args(["-c", "import duckdb"]).output();
        found.ok().filter(|found| found.status.success())?;
        let files = files.iter().map(|path| format!("'{}'", path.display()));
        let files = format!("[{}]", files.collect::<Vec<_>>().join(","));
        let arguments = ["-c", PYTHON, THREADS, &files].map(str::to_owned).to_vec();
        Some(Self { program: PathBuf::from("python3"), arguments })
    }

    /// Runs a query in a new process.
    ///
    /// # Errors
    /// Returns [`BenchError::Outside`] if the process cannot be started, fails or prints no
    /// numbers.
    pub(super) async fn run_query(
        &self,
        question: &str,
        folder: &Path,
    ) -> Result<(ResultRow, ResourceUse), BenchError> {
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
        for _ in 0..POLLS_MAX {
            // The statistics of an exited process remain readable until it is reaped.
            if process.state() != State::Running {
                break;
            }
            memory_bytes = process.memory_bytes_max().max(memory_bytes);
            tokio::time::sleep(Duration::from_millis(POLL_INTERVAL_MS)).await;
        }
        let used = ResourceUse { cpu_micros: process.cpu_micros(), memory_bytes };
        let status = child.wait().map_err(failed)?;
        let result_row = ResultRow::read(&fs::read_to_string(&answer).map_err(failed)?);
        let result_row = result_row.filter(|_| status.success());
        let reason = || format!("{}: {status}", self.program.display());
        result_row
            .map(|result_row| (result_row, used))
            .ok_or_else(|| BenchError::outside("engine", reason()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_match_when_only_the_last_digits_differ() {
        let own = ResultRow::read("groups,measured\n720,1000.5\n").unwrap();
        assert_eq!(own, ResultRow(vec![720.0, 1000.5]));
        assert!(own.is_like(&ResultRow::read("720, 1000.5000000001").unwrap()));
        assert!(!own.is_like(&ResultRow::read("720,1001.5").unwrap()));
        assert!(!own.is_like(&ResultRow::read("720").unwrap()));
        assert_eq!(ResultRow::read("groups\nnone\n"), None);
    }

    #[test]
    fn median_run_is_reported() {
        let used = |cpu_micros| ResourceUse { cpu_micros, memory_bytes: 1 };
        assert_eq!(ResourceUse::median([9, 1, 5].map(used).to_vec()), Some(used(5)));
        assert_eq!(ResourceUse::median(Vec::new()), None);
    }
}
