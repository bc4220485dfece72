//! Sees each step of the actors on all nodes, as a database that they all write to would.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use quorate::testing::note;

thread_local! {
    static SEEN: RefCell<Seen> = RefCell::default();
}

#[derive(Default)]
struct Seen {
    /// The instances of each actor, in the order of their first steps.
    instances: BTreeMap<String, Vec<Instance>>,
    reminded: BTreeSet<u32>,
    violation: Option<String>,
}

/// One incarnation of an actor.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Instance {
    pub(crate) id: u64,
    pub(crate) process: u64,
    pub(crate) epoch: u64,
}

/// Makes any panic a violation. Tokio and supervisors would swallow it.
pub(crate) fn watch_panics() {
    let usual = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        violate(panic.to_string());
        usual(panic);
    }));
}

/// Notes a step of an instance. No earlier instance may take another, and epochs grow.
pub(crate) fn acts(actor: &str, own: Instance) {
    let broken = SEEN.with_borrow_mut(|seen| {
        let instances = seen.instances.entry(actor.to_owned()).or_default();
        let (last, is_known) = (instances.last().copied(), instances.contains(&own));
        instances.extend((!is_known).then_some(own));
        last.filter(|last| {
            let is_same_lease = (last.epoch, last.process) == (own.epoch, own.process);
            *last != own && (is_known || !(is_same_lease || own.epoch > last.epoch))
        })
    });
    if let Some(last) = broken {
        violate(format!(
            "two instances of {actor}: {own:?} acts after {last:?}"
        ));
    }
}

pub(crate) fn note_reminder(id: u32) {
    SEEN.with_borrow_mut(|seen| seen.reminded.insert(id));
}

pub(crate) fn was_reminded(id: u32) -> bool {
    SEEN.with_borrow(|seen| seen.reminded.contains(&id))
}

pub(crate) fn violate(promise: String) {
    note(format_args!("VIOLATION: {promise}"));
    SEEN.with_borrow_mut(|seen| seen.violation = seen.violation.take().or(Some(promise)));
}

/// Returns the first violation as an error.
pub(crate) fn check() -> Result<(), String> {
    SEEN.with_borrow(|seen| seen.violation.clone().map_or(Ok(()), Err))
}
