//! Records in PostgreSQL. The page [`postgres`](crate::docs::postgres) is the manual.
//!
//! Each shard has one row with an owner, an epoch and a *turn*. Every write is one statement that
//! compares all three and raises the turn: a compare-and-swap. Opening the shard raises the turn
//! too. So the database refuses the writes of an older holder, and also a late write of this holder
//! once it has opened the shard again. A delete therefore needs no tombstone.
//!
//! The holder remembers the last confirmed turn. Its reads demand that turn, so a standby that lags
//! answers none of them, and a primary with a lower turn has lost commits.
//!
//! The entries of the actors of `shop/carts:17` are the records of a second shard,
//! `shop/carts+rows:17`, which belongs to the owner of the first.
//!
//! - `error`: the failures, by their effect on the data.
//! - `url`, `endpoint`, `connection`, `pool`: connections.
//! - `tls`, `verifier`, `certificate`: their encryption.
//! - `schema`, `statements`: the SQL.
//! - `rows`: the rows of one shard, with a method for each statement; `pages` reads many.
//! - `writer`: the task that opens a shard and writes its batches; `health` has its failures.
//! - `saves`: one statement for the batches of many shards.
//! - `shard`, `store`: the interfaces of `storage`.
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
