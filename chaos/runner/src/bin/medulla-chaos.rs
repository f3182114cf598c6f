//! `medulla-chaos`: hurts real nodes and says what was left.

fn main() -> std::process::ExitCode {
    chaos_runner::main()
}
