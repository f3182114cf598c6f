//! BIN: the simulator without any hooks.

use std::process::ExitCode;

fn main() -> ExitCode {
    sim_runner::main(&[])
}
