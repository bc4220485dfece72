//! The manual: how to write, configure and deploy a program, how it behaves in failures, and the
//! specification of the lease protocol.
//!
//! Each page is a Markdown file in `regions/src/docs/`. The documentation tests compile its
//! programs.

#[doc = include_str!("program.md")]
pub mod program {}

#[doc = include_str!("service.md")]
pub mod service {}

#[doc = include_str!("choosing.md")]
pub mod choosing {}

#[doc = include_str!("beside.md")]
pub mod beside {}

#[doc = include_str!("saved_state.md")]
pub mod saved_state {}

#[doc = include_str!("keyed_actors.md")]
pub mod keyed_actors {}

#[doc = include_str!("reminders.md")]
pub mod reminders {}

#[doc = include_str!("cluster_supervisors.md")]
pub mod cluster_supervisors {}

#[doc = include_str!("groups.md")]
pub mod groups {}

#[doc = concat!(
    include_str!("postgres.md"),
    "\n```sql\n", include_str!("../storage/postgres/schema.sql"), "```"
)]
pub mod postgres {}

#[doc = include_str!("regions.md")]
pub mod regions {}

#[doc = include_str!("distance.md")]
pub mod distance {}

#[doc = include_str!("nodes.md")]
pub mod nodes {}

#[doc = include_str!("fencing.md")]
pub mod fencing {}

#[doc = include_str!("certificates.md")]
pub mod certificates {}

#[doc = include_str!("operating.md")]
pub mod operating {}

#[doc = include_str!("systemd.md")]
pub mod systemd {}

#[doc = include_str!("compose.md")]
pub mod compose {}

#[doc = include_str!("kubernetes.md")]
pub mod kubernetes {}

#[doc = include_str!("upgrades.md")]
pub mod upgrades {}

#[doc = include_str!("partitions.md")]
pub mod partitions {}

#[doc = include_str!("guarantees.md")]
pub mod guarantees {}

#[doc = include_str!("lease_protocol.md")]
pub mod lease_protocol {}

#[doc = include_str!("record_protocol.md")]
pub mod record_protocol {}

#[doc = include_str!("way_of_a_key.md")]
pub mod way_of_a_key {}

#[doc = include_str!("glossary.md")]
pub mod glossary {}
