//! The right that each method of an internal actor needs (Z2). Pure code.
//!
//! Only nodes may call a method that is not listed here. The inspector is the actor that answers
//! operators. Its commands are listed with `Right::Locate`, which every role has, and the handler
//! of each command checks the right that is really needed. Only the handler knows what a request
//! does and to which object.

use super::role::Right;

/// The beginning of the wire name of each internal actor.
const INTERNAL: &str = "quorate-regions::";

/// Returns the name of an internal actor's type; `None` for an actor of the program, such as the
/// one that runs a workflow.
pub(super) fn internal_type(wire_name: &str) -> Option<&str> {
    let name = wire_name.strip_prefix(INTERNAL)?;
    (name != "Workflow").then_some(name)
}

pub(super) fn right_of(actor: &str, method: &str) -> Right {
    match (actor, method) {
        ("Directory", "members" | "locate" | "votes")
        | (
            "Inspector",
            "keys" | "state" | "request_state" | "unsent" | "workflows" | "drain" | "force_drain"
            | "hand_off" | "retire" | "move_records" | "change_regions" | "set_scope"
            | "accept_loss" | "act_on_key" | "unrevoke" | "methods" | "call",
        ) => Right::Locate,
        ("DiskReporter", "problems")
        | ("Founder", "obstacle")
        | ("Inspector", "status" | "moves" | "plan" | "metrics" | "records") => Right::View,
        ("Inspector", "tree") => Right::SeeKeys,
        ("Inspector", "backup") | ("Shard", "record" | "keys") => Right::Read,
        ("Shard", "forget") | ("Founder", "form") => Right::Change,
        // An actor in the client's process needs `mark` and `release` for its durable messages.
        (
            "Shard",
            "open"
            | "open_for_actor"
            | "start_child"
            | "stop_child_with_shape"
            | "list"
            | "index_rows"
            | "index_page"
            | "mark"
            | "release",
        ) => Right::Call,
        _ => Right::Node,
    }
}
