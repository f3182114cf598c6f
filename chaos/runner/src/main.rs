//! `chaos-runner`: the same program as `medulla-chaos`.

fn main() -> std::process::ExitCode {
    chaos_runner::main()
}
