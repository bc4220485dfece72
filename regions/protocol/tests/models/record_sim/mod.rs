//! Simulation of the protocol of records, with the real
//! holder, region and controller. Leases are left out: any holder may be replaced at any step.
//!
//! - `world`: holders and the network; `region`: one region; `lineage`: checks the invariants.
//! - `schedules`: directed runs, each with its deliberate fault; `walk`: random ones.
//! - `changes`: both kinds of runs, while regions are added and removed.
//! - `page_calls`: the requests for many keys; `pages` has their schedules and costs.
//! - `costs`: the messages that requests take, and work that needs several pages.
//! - `entry_order`: a region orders its entries while they change.
//!
//! `RECORD_SEEDS=17..18` replaces the default seeds, to repeat a failed one or to run many more.

mod changes;
mod costs;
mod entry_order;
mod lineage;
mod page_calls;
mod pages;
mod region;
mod schedules;
mod walk;
mod world;
