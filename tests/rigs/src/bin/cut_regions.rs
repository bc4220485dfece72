//! Runs nine nodes in three regions, each node in its own network, and cuts these networks.
//!
//! ```text
//! cargo run -F rigs --bin cut_regions
//! ```
//!
//! It needs Linux, root, iproute2 and util-linux for network namespaces, and bind9 and dnsmasq-base
//! for their DNS servers. All traffic stays in these namespaces, and the kernel removes them with
//! the last process.
//!
//! The exit code is 0 when all promises were kept, 1 when one was broken, and 2 when networks
//! cannot be cut here, so that nothing was tried. stderr has the reason.
//! `tests/rigs/src/cut_regions/` describes how it works.

#[path = "../../../../examples/examples/three_regions/main.rs"]
mod three_regions;

use std::process::ExitCode;

fn main() -> ExitCode {
    rigs::cut_regions::main(three_regions::main)
}
