//! The data of the formats 1 to 5, and of clusters that are behind their release.
//!
//! These tests are one program, because each further one takes long to link.

mod carts;
#[path = "../common/mod.rs"]
mod common;
#[path = "../common/files.rs"]
mod files;
mod format_1;
mod format_2;
mod format_3;
mod format_4;
mod format_5;
mod grow;
mod idempotency_keys;
mod schema_file;
#[path = "../../data/server.rs"]
#[allow(dead_code, reason = "only the newest format makes dumps")]
mod server;

/// The programs that stored the data. Their actors read them here.
#[allow(warnings, clippy::all, clippy::pedantic)]
#[path = "../../data"]
mod stored {
    pub mod carts;
    pub mod format_2;
    pub mod format_3;
    pub mod format_4;
    pub mod format_5;
    #[path = "schema_file/program.rs"]
    pub mod schema_file;
}
