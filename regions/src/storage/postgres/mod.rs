//! Records in PostgreSQL. The page [`postgres`](crate::docs::postgres) is the manual.
//!
//! Each shard has one row with an owner, an epoch and a *turn*. Every write is one statement that
//! compares all three and raises the turn: a compare-and-swap. Opening the shard raises the turn
//! too. So the database refuses the writes of an older holder, and also a late write of this holder
//! once it has opened the shard again. A delete therefore needs no tombstone.
//!
//! - `error`: the failures, by their effect on the data.
//! - `tls`, `endpoint`, `pool`: connections.
//! - `schema`, `statements`: the SQL.
//! - `rows`: the rows of one shard, with a method for each statement.
//! - `writer`: the task that opens a shard and writes its batches; `health` has its failures.
//! - `shard`, `store`: the interfaces of `storage`.

mod endpoint;
mod error;
mod health;
mod pool;
mod rows;
mod schema;
mod shard;
mod statements;
mod store;
mod tls;
mod writer;

pub(super) use store::Postgres;
