//! The program `saves` with the system's allocator.

fn main() -> std::process::ExitCode {
    rigs::saves::main()
}
