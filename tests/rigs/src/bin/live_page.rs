//! Checks the live page of a node in Chromium, while a region is lost, and takes pictures of it.
//!
//! ```text
//! cargo run -F rigs --bin live_page -- target/pictures
//! ```
//!
//! To renew the README's pictures, copy `readme-light.png` to `docs/diagrams/live-page-light.png`,
//! and the dark one likewise.
//!
//! It needs Debian's packages `chromium` and `chromium-driver`. The exit code is 0 when the page
//! shows what it must, 1 when not, and 2 when it could not be tried.

#[path = "../../../../examples/examples/three_regions/main.rs"]
mod three_regions;

use std::process::ExitCode;

fn main() -> ExitCode {
    rigs::live_page::main(three_regions::main)
}
