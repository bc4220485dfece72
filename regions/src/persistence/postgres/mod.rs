//! Records in PostgreSQL. Their manual is `docs/operate/postgres.md`.
//!
//! Each shard has one row in `quorate_shards`. The row has an *owner* (a random number that the
//! shard's marker also stores, P3), the epoch of the lease, and a *write counter* (the column
//! `turn`). Every write is one statement that compares all three and raises the counter: a
//! compare-and-swap. That comparison is the statement's *guard*. Opening the shard raises the
//! counter too. So the database refuses the writes of an older holder, and also a late write of
//! this holder once it has opened the shard again. A delete therefore needs no tombstone.
//!
//! The holder remembers the last write counter that the database has confirmed, and its reads
//! demand at least that value. So a standby that lags answers none of them, and a primary with a
//! lower counter is known to have lost commits. The marker passes the counter on to later holders.
//!
//! *Entries* are the rows that actors store apart from their states, such as those of tables. The
//! entries of the actors of `shop/carts:17` are the records of a second shard,
//! `shop/carts+rows:17`, which has the same owner as the first.
//!
//! A *shape* identifies the type of a saved value. A *view* is JSON that is saved beside a record
//! for users to query. A *pooler* is a proxy that shares server sessions among its clients.
//!
//! - `error`: the failures, by whether the data may have changed.
//! - `url`, `endpoint`, `connection`, `pool`: connections.
//! - `tls`, `verifier`, `certificate`: their encryption.
//! - `schema`, `statements`: the SQL.
//! - `rows`: the rows of one shard, with a method for each statement; `pages` reads many.
//! - `writer`: the task that opens a shard and writes its batches; `health` collects the failures
//!   of all shards.
//! - `saves`: one statement for the batches of many shards.
//! - `shard`, `store`: implement the store traits of `persistence`.
//! - `trial`: tries all of that for `quorate check-database`.

mod certificate;
mod connection;
mod endpoint;
mod error;
mod health;
mod pages;
mod pool;
mod rows;
mod saves;
mod schema;
mod shard;
mod statements;
mod store;
mod tls;
#[cfg(feature = "cli")]
mod trial;
mod url;
mod verifier;
mod writer;

pub(super) use store::Postgres;
#[cfg(feature = "cli")]
pub(crate) use trial::DatabaseTrial;
