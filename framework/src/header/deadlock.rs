//! The wait-for graph of calls, and the search for a deadlock in it.
//!
//! A call that makes an actor's turn wait adds an edge from that actor to the called one. It
//! removes the edge when it ends or is dropped. A call that is answered without a wait adds none.
//! The graph is read only at a deadline: when a path leads from the called actor back to the
//! caller, the caller is told of a deadlock, not of a timeout. Each edge of the path is then
//! checked again. If all edges still exist, they all existed at one moment, so the cycle is real.
//!
//! A cycle through other nodes is not visible in this graph. To find it, a
//! [probe](crate::actor::request::probe) follows the waiting calls shortly before the deadline.
//!
//! The search does not see calls made by an actor's tasks, or calls that are kept for a later turn.
//! Nor does it follow a reply port that was passed on.

use std::any::Any;
use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::header::exit::log_failure;
use crate::header::{Header, HeaderRef};
use crate::id::ActorId;
use crate::runtime::lock::Mutex;

/// The most edges from one actor. Further calls get no edge, and so report a timeout even in a
/// deadlock.
const EDGES_MAX: usize = 64;

/// The most actors that one search visits.
pub(crate) const VISITED_MAX: usize = 256;

/// One step in the cycle of a deadlock: a called actor, and the method.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct WaitStep {
    /// The called actor, by its id in its own process.
    pub actor: ActorId,
    /// The actor's registered name, its id under its supervisor, or the name of its type. A keyed
    /// actor has its name and its key, as in `carts["ann"]`.
    pub name: Arc<str>,
    /// The called method.
    pub method: &'static str,
}

impl fmt::Display for WaitStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}{}.{}`", self.name, self.actor, self.method)
    }
}

/// An edge of the graph: a call that an actor's turn waits for.
#[derive(Clone)]
pub(crate) struct Edge {
    /// Unique among the edges from one incarnation.
    number: u64,
    pub(crate) target: Callee,
    pub(crate) method: &'static str,
}

impl Edge {
    /// Returns whether the actor still waits for this call.
    pub(crate) fn is_open(&self, from: &Header) -> bool {
        open_edges(from).iter().any(|now| now.number == self.number)
    }

    fn local_target(&self) -> Option<&HeaderRef> {
        match &self.target {
            Callee::Local(header) => Some(header),
            Callee::Remote(..) => None,
        }
    }
}

/// The actor that an edge leads to.
#[derive(Clone)]
pub(crate) enum Callee {
    Local(HeaderRef),
    /// An actor on another node, with its `RemoteActor`. Only a probe reads that address.
    Remote(ActorId, Arc<dyn Any + Send + Sync>),
}

#[derive(Default)]
struct Edges {
    open: Vec<Edge>,
    next_number: u64,
}

/// The edges from one actor: the calls that its turn waits for now.
#[derive(Default)]
pub(crate) struct WaitEdges(Mutex<Edges>);

impl Header {
    /// The calls that the current handler waits for, if any handler ever waited for one.
    pub(crate) fn waits(&self) -> Option<&WaitEdges> {
        self.rare.get().map(|rare| &rare.waits)
    }

    /// Returns the calls that the handler waits for, so that the thread running it can add one.
    pub(crate) fn note_waits(&self) -> &WaitEdges {
        self.has_waited.store(true, Ordering::Relaxed);
        &self.rare().waits
    }
}

impl WaitEdges {
    /// Removes all edges, because the turn is over. The actor may keep unfinished calls for a later
    /// turn, but does not wait for them now.
    pub(crate) fn clear(&self) {
        self.0.lock().open.clear();
    }
}

/// Keeps an edge in the graph. Dropping this removes the edge.
pub(crate) struct WaitEdge {
    pub(crate) from: HeaderRef,
    number: u64,
    pub(crate) target: ActorId,
}

impl WaitEdge {
    /// Adds an edge from an actor whose turn waits for `target`. `None` when the actor has too
    /// many.
    pub(crate) fn new(from: HeaderRef, target: Callee, method: &'static str) -> Option<Self> {
        let id = match &target {
            Callee::Local(header) => header.id,
            Callee::Remote(id, _) => *id,
        };
        let mut edges = from.note_waits().0.lock();
        if edges.open.len() >= EDGES_MAX {
            return None;
        }
        let number = edges.next_number;
        edges.next_number += 1;
        edges.open.push(Edge {
            number,
            target,
            method,
        });
        drop(edges);
        Some(Self {
            from,
            number,
            target: id,
        })
    }

    /// Returns the edge, unless the turn that made the call is over.
    pub(crate) fn edge(&self) -> Option<Edge> {
        let mut open = open_edges(&self.from).into_iter();
        open.find(|edge| edge.number == self.number)
    }

    /// Returns the shortest cycle in this process that begins with this edge, if there is one.
    pub(crate) fn cycle(&self) -> Option<Arc<[WaitStep]>> {
        let path = self.search()?;
        let mut from = &self.from;
        let mut steps = Vec::new();
        for edge in &path {
            from = edge.local_target().filter(|_| edge.is_open(from))?;
            steps.push(WaitStep {
                actor: from.id,
                name: step_name(from),
                method: edge.method,
            });
        }
        Some(steps.into())
    }

    /// Logs the cycle that has ended this call, because the error may otherwise go unseen: a
    /// reminder has no caller to return it to, and a handler may drop it.
    #[cold]
    pub(crate) fn log_cycle(&self, cycle: &[WaitStep]) {
        let steps: Vec<_> = cycle.iter().map(WaitStep::to_string).collect();
        let circle = steps.join(" -> ");
        log_failure!(
            &self.from,
            WARN,
            "a call has timed out in a circle of actors that wait for each other; make one of \
             these calls a cast",
            circle
        );
    }

    /// Searches breadth first for a path back to where this edge begins. Holds one lock at a time.
    fn search(&self) -> Option<Vec<Edge>> {
        let mut visited = vec![self.target];
        let mut paths = VecDeque::from([vec![self.edge()?]]);
        while let Some(path) = paths.pop_front() {
            let last = path.last().filter(|_| visited.len() <= VISITED_MAX)?;
            let last = last.local_target()?;
            if last.id == self.from.id {
                return Some(path);
            }
            for edge in open_edges(last) {
                if let Some(target) = edge.local_target()
                    && !visited.contains(&target.id)
                {
                    visited.push(target.id);
                    let mut longer = path.clone();
                    longer.push(edge);
                    paths.push_back(longer);
                }
            }
        }
        None
    }
}

/// Returns the [name](WaitStep::name) of an actor in a cycle.
pub(crate) fn step_name(actor: &Header) -> Arc<str> {
    let log = actor.lease().and_then(|lease| lease.log.as_deref());
    match log.and_then(|log| Some((log.shared.name(), log.key.as_deref()?))) {
        Some((name, _)) if super::confined::hides_keys_of(name) => name.into(),
        Some((name, key)) => format!("{name}[{key:?}]").into(),
        None => actor.shared_name(),
    }
}

/// Returns the edges from an actor.
pub(crate) fn open_edges(from: &Header) -> Vec<Edge> {
    from.waits()
        .map_or_else(Vec::new, |edges| edges.0.lock().open.clone())
}

impl Drop for WaitEdge {
    fn drop(&mut self) {
        let removed = {
            let Some(edges) = self.from.waits() else {
                return;
            };
            let mut edges = edges.0.lock();
            let at = edges
                .open
                .iter()
                .position(|edge| edge.number == self.number);
            at.map(|at| edges.open.swap_remove(at))
        };
        // The edge is dropped after the lock is released, because it may hold the last reference to
        // an actor's cell.
        drop(removed);
    }
}
