//! Measures clusters with few and with many keys side by side, and checks that they lose no save.
//!
//! - `node`: one process, with carts of 500 bytes and the callers; `protocol` has its orders.
//! - `testbed`: the files and nodes of one cluster, and the saves that were confirmed.
//! - `run`: the measurements and the failures, in their order.
//! - `service`: planned stops, repeated requests and a large group, on the same nodes.
//! - `grow`: from one region to three and back, while nodes are killed.
//! - `backup`: restores a lost cluster, and measures backups and restores.

pub mod backup;
mod grow;
mod node;
mod protocol;
mod run;
mod service;
mod testbed;

pub use grow::grow;
pub use node::node;
pub use run::run;
pub use service::service;
