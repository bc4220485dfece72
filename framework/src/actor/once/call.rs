//! [`OnceCall`]: a call that repeats itself until it has an answer.

use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};

use super::{Attempt, AttemptAnswer, ID};
use crate::actor::Actor;
use crate::actor::pipeline;
use crate::actor::raw_ref::{RawRef, To};
use crate::actor::request::node_link::{
    Answer, Encode, MessageHead, ReceivedReply, ReplySender, RequestId, SendError, SentCall,
    archived,
};
use crate::actor::request::reply::RemotePort;
use crate::actor::request::{CallError, Failure, LONGEST, Method, Refusal, Request};
use crate::actor::saved::{REQUEST_KEY_BYTES_MAX, SaveError, digest};
use crate::actor::system::System;
use crate::header::current;
use crate::header::exit::ExitReason;
use crate::header::ref_name::RefName;
use crate::id::NodeId;
use crate::lease::fencing::FencingToken;
use crate::message::form::Form;
use crate::message::{Body, Message, decode_reply, encode};
use crate::metrics;
use crate::runtime::log_limiter::LogLimiter;
use crate::runtime::sync::{Mutex, lock};
use crate::trace;

/// The timeout of a call with a [key](Request::once) that sets none. It outlasts a fail-over.
pub const DEFAULT_ONCE_TIMEOUT: Duration = Duration::from_secs(30);

/// The pause before the second attempt. It doubles up to the maximum.
const PAUSE_MIN: Duration = Duration::from_millis(10);
const PAUSE_MAX: Duration = Duration::from_millis(500);
/// The pause after the second attempt that was lost with its node, as the method may be what takes
/// the nodes down. It grows fourfold.
const LOSS_PAUSE_MIN: Duration = Duration::from_secs(2);
/// A start may fail because its store is away for a moment. More failures mean a mistake.
const FAILED_STARTS_MAX: u32 = 3;

impl<'a, M: Method> Request<'a, M> {
    /// Makes a call that has its effect once, however often it is made with this key.
    ///
    /// The call repeats itself until its [deadline](Self::timeout) when the actor's node is lost,
    /// the actor moves, or a save is in doubt. The program may repeat it too, on any node. After
    /// a second lost node the call pauses for 2 s, and four times as long after each further one,
    /// because its method may be what takes the nodes down.
    ///
    /// - The actor saves the key in the same write as its state, and only then replies. It needs a
    ///   [store](crate::ChildSpec::store); the actors of a cluster have one.
    /// - A repetition gets the first reply, and the method does not run. After a plain
    ///   [`save`](crate::Context::save) it gets [`CallError::AlreadyHandled`]; use
    ///   [`save_with_reply`](crate::Context::save_with_reply) or `#[pipelined]`. A reply that is an
    ///   `Err` counts too.
    /// - **Only the saved state changes once.** The method runs again if its write was lost, so its
    ///   other effects need keys of their own.
    /// - An actor keeps a key for 24 h. It keeps at most 1,000, and refuses further ones. A key has
    ///   at most 256 bytes. Replies beyond 256 KiB together are not kept.
    /// - The same key needs the same method, and arguments with the same archive. Two equal
    ///   `HashMap`s may have different ones. Another version of the program may repeat the call, if
    ///   it leaves the fields empty that the first attempt did not have.
    /// - A ref in the reply is read as one in a saved state.
    ///
    /// The messages of an `#[actor(local)]` cannot be saved, and the build fails.
    ///
    /// # Examples
    ///
    /// ```
    /// # use quorate::{MemoryStore, prelude::*};
    /// #[message]
    /// #[derive(Default)]
    /// pub struct Balance {
    ///     cents: u64,
    /// }
    ///
    /// #[actor]
    /// pub struct Account(Balance);
    ///
    /// #[actor]
    /// impl Account {
    ///     #[init]
    ///     fn open(#[saved] saved: Option<Balance>) -> Self {
    ///         Self(saved.unwrap_or_default())
    ///     }
    ///
    ///     pub async fn pay(&mut self, n: u64, cx: &mut Context<Self>) -> Result<u64, SaveError> {
    ///         self.0.cents += n;
    ///         cx.save_with_reply(&self.0).await?;
    ///         Ok(self.0.cents)
    ///     }
    /// }
    ///
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let spec = Account::spec().store(MemoryStore::default());
    /// # let account = System::new("bank").spawn(spec).await?;
    /// assert_eq!(account.pay(250).once("order-42").await??, 250);
    /// assert_eq!(account.pay(250).once("order-42").await??, 250);
    /// # Ok(())
    /// # }
    /// ```
    pub fn once(self, key: impl Into<String>) -> OnceCall<'a, M> {
        OnceCall {
            request: self.or_timeout(DEFAULT_ONCE_TIMEOUT),
            key: key.into(),
            earlier: Duration::ZERO,
        }
    }
}

/// A call with a key, not sent yet. [`Request::once`] returns it.
///
/// Its error [may have been handled](CallError::may_have_been_handled) if any attempt may have
/// been. A deadlock ends in [`CallError::Timeout`].
///
/// # Cancel safety
/// May be dropped at any time. A later call with the same key learns the result.
#[must_use = "a request does nothing until it is awaited"]
pub struct OnceCall<'a, M: Method> {
    request: Request<'a, M>,
    key: String,
    /// The time from the first attempt to this call.
    earlier: Duration,
}

impl<M: Method> OnceCall<'_, M> {
    /// Sets the time for all attempts together, as [`Request::timeout`] does. It should be longer
    /// than a fail-over. The default is [`DEFAULT_ONCE_TIMEOUT`].
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.request = self.request.timeout(timeout);
        self
    }

    /// Says when the request was first made, for one that is repeated from a queue or a log.
    ///
    /// After 23 h, the actor may soon have dropped the key. A request whose key it lacks then ends
    /// in [`CallError::TooOld`], and does not run. Without this, each call counts as new.
    pub fn first_attempt(mut self, at: SystemTime) -> Self {
        self.earlier = at.elapsed().unwrap_or_default();
        self
    }

    async fn run(self) -> Result<M::Reply, CallError> {
        let wire = const {
            M::WIRE.expect("`once` saves the reply: remove `local` from `#[actor(local)]`")
        };
        if self.key.len() > REQUEST_KEY_BYTES_MAX {
            return Err(CallError::KeyTooLong);
        }
        let (to, method, timeout) = self.request.into_parts();
        let attempt = {
            let archive = |form: Form| form.scope(|| archived(|buf| (wire.encode)(&method, buf)));
            let archive = |form| archive(form).map_err(|error| CallError::not_encoded(&error));
            // The address in a ref may change between two calls, and its name does not.
            let lasting = archive(Form::Saved)?;

            Attempt {
                key: self.key,
                age: self.earlier,
                digest: digest(M::NAME, &lasting),
                id: wire.id,
                shape: wire.shape,
                arguments: archive(Form::Message)?.to_vec(),
            }
        };
        let (reply, system) = repeat(to, M::NAME, attempt, timeout.min(LONGEST)).await?;
        let reply = system.read_saved(|| (wire.decode_reply)(&reply));
        reply.map_err(|_| CallError::Malformed)
    }
}

impl<'a, M: Method> IntoFuture for OnceCall<'a, M> {
    type Output = Result<M::Reply, CallError>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send + 'a>>;

    fn into_future(self) -> Self::IntoFuture {
        let count = |error: &CallError| {
            metrics::call_failed(<M::Actor as Actor>::NAME, M::NAME, error.label());
        };
        Box::pin(async move { self.run().await.inspect_err(count) })
    }
}

impl<M: Method> fmt::Debug for OnceCall<'_, M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "OnceCall({}, {:?})", M::NAME, self.key)
    }
}

/// Sends attempts until one has a final answer, or the time is over.
async fn repeat<A: Actor>(
    to: &RawRef<A>,
    method: &'static str,
    mut attempt: Attempt,
    timeout: Duration,
) -> Result<ReceivedReply, CallError> {
    let (began, earlier) = (Instant::now(), attempt.age);
    let (deadline, mut to) = (began + timeout, to.clone());
    if let Some(flushing) = pipeline::flush() {
        let flushed = timeout_at(deadline, flushing).await;
        flushed
            .map_err(|_| CallError::Timeout)?
            .map_err(CallError::NotSaved)?;
    }
    // The version of the last location that has no actor, and the last error that leaves doubt.
    let (mut outdated, mut doubt, mut pause) = (0, None, PAUSE_MIN);
    let (mut failed_starts, mut lost_nodes) = (0, 0);
    loop {
        let follows = matches!(to.to, To::Redirected(_));
        let located = timeout_at(deadline, locate(&to, outdated)).await;
        let failure = match located.map_err(|_| CallError::Timeout)? {
            Ok((at, version)) => {
                attempt.age = earlier.saturating_add(began.elapsed());
                let sending = unless_moved(&to, send(&at, &attempt, deadline, follows));
                let sent = timeout_at(deadline, sending).await;
                let failure = match sent.map_err(|_| CallError::Timeout)?.and_then(unpack) {
                    Ok(reply) => return Ok(reply),
                    Err(failure) => failure,
                };
                if failure.may_redirect() {
                    outdated = failure.outdated_version(version);
                } else if matches!(&to.to, To::Redirected(it) if it.has_many_actors()) {
                    // Only this actor may have the key.
                    to = at;
                } else if matches!(&to.to, To::Redirected(it) if it.has_failed()) {
                    failed_starts += 1;
                }
                failure
            }
            Err(failure) => {
                failed_starts += 1;
                failure
            }
        };
        let mut wait = pause;
        if matches!(failure, Failure::Lost(CallError::NodeDown)) {
            lost_nodes += 1;
            if lost_nodes > 1 {
                wait = LOSS_PAUSE_MIN * 4u32.saturating_pow(lost_nodes - 2);
                log_lost_nodes(&to, method, &attempt.key, lost_nodes);
            }
        }
        let goes_on = is_transient(&failure, matches!(to.to, To::Redirected(_)))
            && failed_starts < FAILED_STARTS_MAX
            && Instant::now() + wait < deadline;
        let is_refused = matches!(failure, Failure::Refused(_));
        let error = failure.into_error(A::NAME, method);
        if !is_refused && error.may_have_been_handled() {
            doubt = Some(error.clone());
        }
        if !goes_on {
            return Err(doubt.unwrap_or(error));
        }
        tokio::time::sleep(wait).await;
        pause = PAUSE_MAX.min(2 * pause);
    }
}

/// Gives an attempt up when its actor has a successor. The key makes it safe to ask that one.
async fn unless_moved<A: Actor>(
    to: &RawRef<A>,
    sending: impl Future<Output = Result<ReceivedReply, Failure>>,
) -> Result<ReceivedReply, Failure> {
    match &to.to {
        To::Redirected(target) if !target.has_many_actors() => tokio::select! {
            biased;
            sent = sending => sent,
            () = target.moved_on() => Err(Failure::Lost(CallError::NodeDown)),
        },
        _ => sending.await,
    }
}

fn log_lost_nodes<A: Actor>(to: &RawRef<A>, method: &str, request: &str, lost_nodes: u32) {
    static LIMITER: LogLimiter = LogLimiter::new();
    let (To::Redirected(target), Some(last_10s)) = (&to.to, LIMITER.count()) else {
        return;
    };
    let (name, key) = target.name.get().map(RefName::parts).unzip();
    tracing::warn!(
        last_10s,
        name,
        key,
        actor = A::NAME,
        method,
        request,
        lost_nodes,
        "a call has lost one node after another; check whether its method takes the process down"
    );
}

/// Returns whether a further attempt may succeed. `follows` says that the ref is redirected.
fn is_transient(failure: &Failure, follows: bool) -> bool {
    match failure {
        Failure::Refused(Refusal::Full | Refusal::Exited(_))
        | Failure::Lost(CallError::Overloaded | CallError::NotSaved(SaveError::InDoubt)) => true,
        Failure::Refused(Refusal::Gone | Refusal::LeaseExpired)
        | Failure::Lost(CallError::NodeDown | CallError::LeaseExpired) => {
            follows && current::may_act()
        }
        // A method that has panicked or failed would do so again, until its supervisor gives up.
        Failure::Lost(CallError::Exited(reason)) => matches!(
            reason,
            ExitReason::Shutdown | ExitReason::Killed | ExitReason::LeaseExpired
        ),
        _ => false,
    }
}

/// Returns the present location of a ref, and its version.
async fn locate<A: Actor>(to: &RawRef<A>, outdated: u64) -> Result<(RawRef<A>, u64), Failure> {
    let To::Redirected(target) = &to.to else {
        return Ok((to.clone(), 0));
    };
    let located = Arc::clone(target).next_for_call(outdated).await;
    let failed = || Failure::Refused(located.failure.map_or(Refusal::Gone, Refusal::Exited));
    Ok((located.raw.ok_or_else(failed)?, located.version))
}

async fn send<A: Actor>(
    to: &RawRef<A>,
    attempt: &Attempt,
    deadline: Instant,
    follows: bool,
) -> Result<ReceivedReply, Failure> {
    let gone = Failure::Refused(Refusal::Gone);
    let not_encoded = |error| Failure::Lost(CallError::not_encoded(&error));
    let token = current::token_for_effect();
    let mut head = MessageHead {
        target: 0,
        id: ID,
        shape: Attempt::SHAPE,
        token: token.map_err(|_| Failure::Refused(Refusal::LeaseExpired))?,
        deadline: Some(deadline.saturating_duration_since(Instant::now())),
        trace: trace::current(),
    };
    let (sender, reply) = oneshot::channel();
    let _sent = match &to.to {
        To::Local(cell) if current::is(cell.header.id) => {
            return Err(Failure::Lost(CallError::SelfCall));
        }
        To::Local(cell) if to.may_reach(cell) => {
            let body = Body::from_buf(archived(|buf| encode(attempt, buf)).map_err(not_encoded)?);
            let caller = LocalCaller(cell.system().clone(), Mutex::new(Some(sender)));
            let port = RemotePort::new(Arc::new(caller), RequestId(0));
            let deliver = || cell.deliver_attempt(&head, &body, port, to.incarnation);
            let delivered = cell.system().clone().receive(deliver);
            delivered.map_err(Failure::Refused)?;
            None
        }
        To::Remote(remote) => {
            head.target = remote.target;
            let link = &*remote.link;
            match link.send(head, &mut |buf| encode(attempt, buf), Some(sender)) {
                Ok(id) => id.map(|id| SentCall(link, id)),
                Err(SendError::Full) => return Err(Failure::Refused(Refusal::Full)),
                Err(SendError::Overloaded) => return Err(Failure::Lost(CallError::Overloaded)),
                Err(SendError::Encode(error)) => return Err(not_encoded(error)),
                Err(SendError::Down) if !follows => return Err(Failure::Lost(CallError::NodeDown)),
                Err(SendError::Down | SendError::Gone) => return Err(gone),
            }
        }
        To::Local(_) | To::Redirected(_) => return Err(gone),
    };
    reply
        .await
        .map_err(|_| Failure::Lost(CallError::NodeDown))?
}

/// Takes the reply out of the answer to an attempt.
fn unpack((body, system): ReceivedReply) -> Result<ReceivedReply, Failure> {
    let answer = decode_reply::<AttemptAnswer>(&body).map_err(|_| CallError::Malformed);
    let reply = answer.and_then(AttemptAnswer::into_reply);
    Ok((Body::new(reply.map_err(Failure::Lost)?.into()), system))
}

/// Stands for the session, when the caller is in the actor's process.
struct LocalCaller(System, Mutex<Option<ReplySender>>);

impl LocalCaller {
    fn answer(&self, answer: Result<Body, Failure>) {
        if let Some(caller) = lock(&self.1).take() {
            drop(caller.send(answer.map(|body| (body, self.0.clone()))));
        }
    }
}

impl Answer for LocalCaller {
    fn node(&self) -> Option<&NodeId> {
        None
    }

    fn reply(&self, _: RequestId, _: FencingToken, encode: Encode<'_>) {
        let not_encoded = |error| Failure::Lost(CallError::reply_not_encoded(&error));
        self.answer(archived(encode).map(Body::from_buf).map_err(not_encoded));
    }

    fn fail(&self, _: RequestId, failure: Failure) {
        self.answer(Err(failure));
    }
}
