//! Runs nine nodes in three regions on this machine, with one `billing`, and kills, pauses and
//! restarts some of them.
//!
//! ```text
//! cargo run --example three_regions
//! cargo run --example three_regions -- --live
//! cargo run --example three_regions -- --report report.json
//! ```
//!
//! With `--live` it opens the live page of a node, and the cluster runs until Ctrl-C.
//!
//! The exit code is 0 when all promises were kept. Else it is 1, and stderr names the broken ones.
//! It takes about a minute. `tests/rigs/src/three_regions/` describes how it works.

use std::process::ExitCode;

fn main() -> ExitCode {
    rigs::three_regions::main()
}
