//! The command `quorate`. It builds with 0.1.2 too.

fn main() -> std::process::ExitCode {
    quorate_regions::cli::main()
}
