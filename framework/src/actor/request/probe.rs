//! The search for a deadlock through several nodes, by edge chasing (Chandy, Misra and Haas, 1983).
//!
//! A probe follows the edges of the [wait-for graph](crate::header::deadlock) depth first, over the
//! sessions that the calls have taken (rule W42). If the probe reaches the caller that began the
//! search, it has found a cycle. On its way back, it collects the steps and checks each edge again.
//! This proves that all edges existed at the moment when the probe reached the caller.
//!
//! A node that refuses the probe, or is late with it, ends this branch of the search.

use std::collections::BTreeSet;
use std::pin::Pin;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use tokio::sync::{Semaphore, oneshot};
use tokio::time::{Instant, timeout_at};

use super::Refusal;
use crate::actor::request::node_link::{Answer, MessageHead, RemoteActor, RequestId};
use crate::header::deadlock::{Callee, Edge, VISITED_MAX, WaitStep, open_edges, step_name};
use crate::header::{Header, HeaderRef};
use crate::id::{ActorId, random};
use crate::lease::fencing::FencingToken;
use crate::message::{Body, FrameBuf, Message, decode_reply, encode, shape};
use crate::runtime::erased::erased;
use crate::runtime::lock::Mutex;

/// The message id of a probe. It cannot clash with a method's id, because no method can have this
/// name.
pub(crate) const ID: u64 = shape::message_id("quorate", "wait-for probe");
/// The longest time for one search.
pub(super) const SEARCH_MAX: Duration = Duration::from_secs(1);
/// The most probes from other nodes that this process follows at one time. Further probes are
/// refused.
const PROBES_MAX: usize = 1_024;
/// The longest archive of a probe that is read, in bytes.
const PROBE_BYTES_MAX: usize = 64 << 10;
/// The most method names from other nodes that this process keeps, and the greatest length of such
/// a name in bytes.
const METHODS_MAX: usize = 1_024;
const METHOD_BYTES_MAX: usize = 128;

/// An actor in any process: a random number of the process, and the actor's id there.
type Vertex = (u64, u64);

/// The state of a search. The same type is sent as the request and as the reply.
#[quorate::message]
struct WaitProbe {
    caller: Vertex,
    /// The method of the edge that the probe follows.
    method: String,
    visited: Vec<Vertex>,
    /// Id, name and called method of each actor, from the caller backwards. Empty without a cycle.
    steps: Vec<(u64, String, String)>,
    /// Whether the steps pass through a session.
    has_travelled: bool,
}

/// Searches for a cycle that begins with this edge of the caller, and passes through a session.
/// Cycles within this process are left to the search at the deadline, whose result is exact.
pub(super) async fn search(
    caller: HeaderRef,
    edge: Edge,
    deadline: Instant,
) -> Option<Arc<[WaitStep]>> {
    let mut probe = WaitProbe {
        caller: vertex(&caller),
        method: String::new(),
        visited: Vec::new(),
        steps: Vec::new(),
        has_travelled: false,
    };
    let is_found = probe.follow(&caller, &edge, deadline).await && probe.has_travelled;
    let steps = probe.steps.into_iter().rev();
    let steps = steps.map(|(id, name, method)| WaitStep {
        actor: ActorId::remote(id),
        name: name.into(),
        method: intern(method),
    });
    is_found.then(|| steps.collect())
}

/// Continues another node's probe from this actor, and then sends the result back.
pub(crate) fn answer(
    actor: HeaderRef,
    id: RequestId,
    shape: u64,
    timeout: Option<Duration>,
    body: &Body,
    session: &Arc<dyn Answer>,
) -> Result<(), Refusal> {
    static RUNNING: Semaphore = Semaphore::const_new(PROBES_MAX);
    if shape != WaitProbe::SHAPE {
        return Err(Refusal::SchemaMismatch);
    }
    let probe = WaitProbe::read(body).filter(|probe| id.0 > 0 && probe.steps.is_empty());
    let mut probe = probe.ok_or(Refusal::Malformed)?;
    let permit = RUNNING.try_acquire().map_err(|_| Refusal::Expired)?;
    let deadline = Instant::now() + timeout.unwrap_or_default().min(SEARCH_MAX);
    let session = Arc::clone(session);
    tokio::spawn(erased(async move {
        probe.visit(&actor, deadline).await;
        session.reply(id, FencingToken::NONE, &mut |buf| encode(&probe, buf));
        drop(permit);
    }));
    Ok(())
}

impl WaitProbe {
    fn read(body: &Body) -> Option<Self> {
        let fits = body.as_bytes().len() <= PROBE_BYTES_MAX;
        fits.then(|| decode_reply(body).ok())?
    }

    /// Returns whether an edge leads to the caller.
    async fn follow(&mut self, from: &Header, edge: &Edge, deadline: Instant) -> bool {
        edge.method.clone_into(&mut self.method);
        match &edge.target {
            Callee::Local(actor) => self.visit(actor, deadline).await,
            Callee::Remote(_, address) => {
                let actor = address
                    .downcast_ref()
                    .expect("`note_wait` has made the edge");
                if let Some(back) = self.send(actor, deadline).await {
                    (self.visited, self.steps) = (back.visited, back.steps);
                    self.has_travelled = !self.steps.is_empty();
                }
            }
        }
        if !edge.is_open(from) {
            self.steps.clear();
        }
        !self.steps.is_empty()
    }

    /// Adds the steps from this actor to the caller, if there is a path.
    fn visit<'a>(
        &'a mut self,
        actor: &'a Header,
        deadline: Instant,
    ) -> Pin<Box<dyn Future<Output = ()> + Send + 'a>> {
        Box::pin(async move {
            if self.visited.len() >= VISITED_MAX || self.visited.contains(&vertex(actor)) {
                return;
            }
            self.visited.push(vertex(actor));
            let method = std::mem::take(&mut self.method);
            let mut is_found = vertex(actor) == self.caller;
            let mut edges = open_edges(actor).into_iter();
            while !is_found
                && Instant::now() < deadline
                && let Some(edge) = edges.next()
            {
                is_found = self.follow(actor, &edge, deadline).await;
            }
            if is_found {
                let name = step_name(actor).to_string();
                self.steps.push((actor.id.as_u64(), name, method));
            }
        })
    }

    /// Lets the node of an actor go on with the search, and returns its result.
    async fn send(&self, to: &RemoteActor, deadline: Instant) -> Option<Self> {
        let head = MessageHead {
            target: to.target,
            id: ID,
            shape: Self::SHAPE,
            token: FencingToken::NONE,
            deadline: Some(deadline.saturating_duration_since(Instant::now())),
            has_short_wait: false,
            trace: None,
        };
        let (sender, reply) = oneshot::channel();
        let mut write = |buf: &mut FrameBuf<'_>| encode(self, buf);
        let _sent = Sent(to, to.link.send(head, &mut write, Some(sender)).ok()??);
        match timeout_at(deadline, reply).await {
            Ok(Ok(Ok((body, ..)))) => Self::read(&body),
            _ => None,
        }
    }
}

/// A probe on its way. Dropping this frees its place among the calls of the session.
struct Sent<'a>(&'a RemoteActor, RequestId);

impl Drop for Sent<'_> {
    fn drop(&mut self) {
        self.0.link.forget(self.1);
    }
}

/// Returns the vertex of an actor. It uses the actor's id and not the number by which peers address
/// it, because anyone who read that number could send messages to the actor.
fn vertex(actor: &Header) -> Vertex {
    static PROCESS: LazyLock<u64> = LazyLock::new(random);
    (*PROCESS, actor.id.as_u64())
}

/// Leaks the name of a method, because [`WaitStep::method`] is a `&'static str`.
fn intern(method: String) -> &'static str {
    static KNOWN: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());
    let mut known = KNOWN.lock();
    if let Some(known) = known.get(method.as_str()) {
        return known;
    }
    if known.len() >= METHODS_MAX || method.len() > METHOD_BYTES_MAX {
        return "?";
    }
    let method = &*method.leak();
    known.insert(method);
    method
}
