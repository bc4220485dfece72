//! Writes the schema file of the ledgers: `QUORATE_SCHEMA=update program FILE`.

use std::time::Duration;

use quorate::testing::SchemaCheck;

#[path = "../ledgers.rs"]
pub mod ledgers;

/// Returns the check of all types of the ledgers.
pub fn check() -> SchemaCheck {
    quorate_regions::testing::schema_check(|node| ledgers::ledgers(node, Duration::ZERO))
}

fn main() {
    check().run(std::env::args().nth(1).expect("arguments: FILE"));
}
