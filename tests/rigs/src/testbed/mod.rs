//! The parts that all rigs share.

pub mod clock;
pub mod cluster_file;
pub mod ports;
pub mod process;
pub mod stdio;
