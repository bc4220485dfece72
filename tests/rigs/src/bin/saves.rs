//! Measures what a save costs, and what a node does with too much work. Without arguments, prints
//! its usage.

fn main() -> std::process::ExitCode {
    rigs::saves::main()
}
