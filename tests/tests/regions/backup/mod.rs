//! The commands `backup`, `verify`, `export` and `restore` (B1 to B17).
//!
//! `cart` is the actor, and `world` the cluster. `files` and `fuzz` read `sample.jsonl`, a backup
//! of a child with a table, a reminder, an idempotency key and an unsent message.

mod archive;
mod cart;
mod files;
mod fuzz;
mod given_up;
mod hold;
mod large;
mod lost_cluster;
mod moment;
mod names;
mod output;
mod pause;
mod pending_work;
mod refusals;
mod replacing;
mod selections;
mod types;
mod world;
