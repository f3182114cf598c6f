//! `medulla bench`: launches the separate benchmark program `medulla-bench`. This binary contains
//! no benchmark code.

use std::ffi::OsString;
use std::io::ErrorKind;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Command;

use node_cli::failure::Failure;

/// The name of the benchmark executable.
const PROGRAM: &str = "medulla-bench";

/// Benchmark a node: throughput, latency and resource usage
#[derive(Debug, Clone, clap::Args)]
#[command(disable_help_flag = true)]
#[command(
    after_help = "Examples:\n  medulla bench observe --in-process --concurrency 1024\n  medulla \
        bench all --compare --quick\n\nThis runs the program medulla-bench. To install it on the \
        PATH, run `cargo install --locked\n--path node/bench` in the Medulla source tree. \
        `medulla bench --help` then lists all options."
)]
pub(crate) struct BenchArguments {
    /// The benchmark and its options, passed to medulla-bench
    #[arg(trailing_var_arg = true, allow_hyphen_values = true, value_name = "ARGUMENTS")]
    arguments: Vec<OsString>,
}

/// Replaces this process with the benchmark program. Returns only if that program cannot be
/// started.
pub(crate) fn run(bench: &BenchArguments, mut command: clap::Command) -> Result<(), Failure> {
    let own = std::env::current_exe()
        .map_err(|error| Failure::failed(format!("this program: {}", error.kind())))?;
    let beside = own.with_file_name(PROGRAM);
    let program = if beside.exists() { beside } else { PathBuf::from(PROGRAM) };
    let error = Command::new(program).arg("--medulla").arg(own).args(forwarded_arguments()).exec();
    if error.kind() != ErrorKind::NotFound {
        return Err(Failure::failed(format!("{PROGRAM}: {}", error.kind())));
    }
    if bench.arguments.iter().any(|word| word == "--help" || word == "-h") {
        command.build();
        let help = command.find_subcommand_mut("bench").map(clap::Command::render_help);
        node_cli::screen::output(&help.map(|help| help.to_string()).unwrap_or_default());
        return Ok(());
    }
    Err(Failure::failed(format!(
        "benchmarks are run by {PROGRAM}, which is neither in this program's folder nor on the \
         PATH; in the Medulla source tree, `cargo install --locked --path node/bench` installs it \
         on the PATH, and `cargo build --release -p node-bench` builds it next to a release build \
         of `medulla`"
    )))
}

/// Returns this program's arguments without the subcommand name `bench`.
fn forwarded_arguments() -> impl Iterator<Item = OsString> {
    let mut is_before = true;
    std::env::args_os().skip(1).filter(move |word| {
        let is_command = is_before && word == "bench";
        is_before &= !is_command;
        !is_command
    })
}
