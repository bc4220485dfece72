//! A chat that shows each line once and in order, whichever node or region dies.

mod http;
pub mod room;
mod socket;
mod upstream;

use quorate_regions::prelude::*;

pub use http::routes;
use room::{ROOMS, Room};
use upstream::{ANSWER, answer};

/// Registers the actors, for `main` and for the tests.
pub fn actors(node: ClusterBuilder) -> ClusterBuilder {
    node.schemas(include_str!("../quorate.schema"))
        .keyed(ROOMS, |_name| Room::spec())
        .streaming_effect(ANSWER, |_, text, words| answer(text, words))
}
