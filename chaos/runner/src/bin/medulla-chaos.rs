//! `medulla-chaos`: injects faults into real nodes and reports on the resulting state.

fn main() -> std::process::ExitCode {
    chaos_runner::main()
}
