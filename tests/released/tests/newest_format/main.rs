//! The data of the newest format, 6, as the release 0.1.4 has stored it.
//!
//! These tests are one program, because each further one takes long to link.

mod archive;
#[path = "../common/mod.rs"]
mod common;
mod databases;
#[path = "../common/files.rs"]
mod files;
mod revocations;
mod site;
/// The program that stored the data of format 6. Its actors and workflows read them here.
#[path = "../../data/format_6.rs"]
mod stored;
mod workflows;
