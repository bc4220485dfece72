//! The parts of `tests/rigs` that an example may use: a DNS server, and a cluster of nine nodes.

pub use rigs::{dns, three_regions};
