//! Measures and checks a cluster whose regions are far apart. Without arguments, prints its usage.

fn main() -> std::process::ExitCode {
    rigs::distance::main()
}
