//! Tests of the single rules. The prefix of a test's name is the number of its rule in
//! `docs/internals/lease-protocol.md`: `l07_` is for L7.

mod candidates;
mod grants;
mod holders;
mod members;
mod names;
mod region;
mod regions;
mod replacement;
