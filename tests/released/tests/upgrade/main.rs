//! Real nodes of earlier releases beside those of the present crates. Each node is a process of one
//! of the programs in `src/bin`, which check their own answers.
//!
//! `.ci/upgrade` builds these programs, and runs the tests.

mod backups;
#[path = "../common/mod.rs"]
mod common;
#[allow(dead_code, reason = "these tests copy no stored data")]
#[path = "../common/files.rs"]
mod files;
mod leader;
mod outages;
mod process;
mod refusal;
mod rolling;
