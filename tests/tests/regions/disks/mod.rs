//! Disks that are full, lost or restored from old copies, and the erasure of deleted keys.

pub mod erasure;
pub mod full;
pub mod lost_cluster;
pub mod lost_region;
pub mod restored;
