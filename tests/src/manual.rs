//! The pages with Rust blocks, which rustdoc compiles and runs as documentation tests.

#[doc = include_str!("../../README.md")]
mod readme {}

#[doc = include_str!("../../macros/docs/actor.md")]
mod actor {}

#[doc = include_str!("../../macros/docs/message.md")]
mod message {}

#[doc = include_str!("../../macros/docs/supervisor.md")]
mod supervisor {}

#[doc = include_str!("../../docs/start/coming-from.md")]
mod coming_from {}

#[doc = include_str!("../../docs/concepts/actors.md")]
mod actors {}

#[doc = include_str!("../../docs/concepts/failing-methods.md")]
mod failing_methods {}

#[doc = include_str!("../../docs/concepts/supervision.md")]
mod supervision {}

#[doc = include_str!("../../docs/how-to/changing-types.md")]
mod changing_types {}

#[doc = include_str!("../../docs/how-to/cluster-supervisors.md")]
mod cluster_supervisors {}

#[doc = include_str!("../../docs/how-to/distance.md")]
mod distance {}

#[doc = include_str!("../../docs/how-to/effects.md")]
mod effects {}

#[doc = include_str!("../../docs/how-to/gateway.md")]
mod gateway {}

#[doc = include_str!("../../docs/how-to/workflows.md")]
mod workflows {}

#[doc = include_str!("../../docs/how-to/indexes.md")]
mod indexes {}

#[doc = include_str!("../../docs/how-to/fencing.md")]
mod fencing {}

#[doc = include_str!("../../docs/how-to/groups.md")]
mod groups {}

#[doc = include_str!("../../docs/how-to/idempotent-calls.md")]
mod idempotent_calls {}

#[doc = include_str!("../../docs/how-to/keyed-actors.md")]
mod keyed_actors {}

#[doc = include_str!("../../docs/how-to/libraries.md")]
mod libraries {}

#[doc = include_str!("../../docs/how-to/program.md")]
mod program {}

#[doc = include_str!("../../docs/how-to/reminders.md")]
mod reminders {}

#[doc = include_str!("../../docs/how-to/sockets.md")]
mod sockets {}

#[doc = include_str!("../../docs/how-to/streams.md")]
mod streams {}

#[doc = include_str!("../../docs/how-to/subscriptions.md")]
mod subscriptions {}

#[doc = include_str!("../../docs/how-to/tables.md")]
mod tables {}

#[doc = include_str!("../../docs/how-to/durable-sends.md")]
mod durable_sends {}

#[doc = include_str!("../../docs/how-to/saved-state.md")]
mod saved_state {}

#[doc = include_str!("../../docs/how-to/service.md")]
mod service {}

#[doc = include_str!("../../docs/how-to/simulation.md")]
mod simulation {}

#[doc = include_str!("../../docs/how-to/testing.md")]
mod testing {}

#[doc = include_str!("../../docs/how-to/traces.md")]
mod traces {}

#[doc = include_str!("../../docs/operate/nodes.md")]
mod nodes {}

#[doc = include_str!("../../docs/operate/postgres.md")]
mod postgres {}

#[doc = include_str!("../../docs/operate/residency.md")]
mod residency {}
