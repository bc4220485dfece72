//! [`OnceCall`]: a call that repeats itself until it has an answer.

use std::fmt;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::time::{Duration, SystemTime};

use tokio::time::{Instant, timeout_at};

use super::sending::{is_transient, locate, send, unless_moved};
use super::{Attempt, SuppliedAttempt, kept_errors};
use crate::actor::refs::raw_ref::{RawRef, To};
use crate::actor::refs::redirect::{Passed, RedirectTarget, Waiter};
use crate::actor::request::guard::UntrustedSender;
use crate::actor::request::node_link::{ReceivedReply, archived};
use crate::actor::request::{
    CallError, Failure, HandlerError, LONGEST, Method, Refusal, Request, stored_name,
};
use crate::actor::{Actor, outputs};
use crate::admission::has_short_wait;
use crate::header::ref_name::RefName;
use crate::message::form::Form;
use crate::metrics;
use crate::runtime::log_limiter::LogLimiter;
use crate::storage::{IDEMPOTENCY_KEY_BYTES_MAX, SuppliedArguments, digest};

/// The default timeout of a call with an [idempotency key](Request::once). It is longer than a
/// fail-over takes.
pub const DEFAULT_ONCE_TIMEOUT: Duration = Duration::from_secs(30);

/// The pause before the second attempt. It doubles up to the maximum.
const PAUSE_MIN: Duration = Duration::from_millis(10);
const PAUSE_MAX: Duration = Duration::from_millis(500);
/// The pause after a second node has gone down during the attempts of one call. It is long, because
/// the call's method may be what crashes the nodes. The pause grows fourfold with each further lost
/// node.
const LOSS_PAUSE_MIN: Duration = Duration::from_secs(2);
/// The number of failed starts of the actor at which a call gives up. A start may fail because its
/// store is briefly unavailable, but repeated failures point to a mistake.
const FAILED_STARTS_MAX: u32 = 3;

const BUSY: Failure = Failure::Refused(Refusal::Busy);

impl<'a, M: Method> Request<'a, M> {
    /// Makes a call that changes the actor's saved state only once, however often the call is made
    /// with this idempotency key.
    ///
    /// The call repeats itself until its [deadline](Self::timeout) when the actor's node is lost,
    /// the actor moves, or a save is in doubt. The program may repeat it too, on any node. After a
    /// second lost node the call pauses for 2 s, and four times as long after each further one,
    /// because its method may be what takes the nodes down. After [`CallError::Busy`], only a
    /// limited share of the calls tries again, so that their retries do not add to the overload.
    ///
    /// - The actor saves the key in the same write as its state, and only then replies. It needs a
    ///   [store](crate::ChildSpec::store); the actors of a cluster have one.
    /// - A repetition gets the first reply, and the method does not run. This is also true if the
    ///   reply is an `Err`. The exception is a [`HandlerError`](crate::HandlerError) with the
    ///   status 503 or 429, provided that the method has saved nothing and has sent only calls with
    ///   a key.
    /// - **Only the saved state changes once.** The method runs again if its write was lost, so
    ///   anything else that it does needs an idempotency key of its own.
    /// - An actor keeps a key for 24 h, or as [its spec](crate::ChildSpec::keep_idempotency_keys)
    ///   says. A key has at most 256 bytes, and a reply of more than 256 KiB is not kept. With a
    ///   store of your own, an actor keeps at most 1,000 keys, and 256 KiB of replies together.
    /// - A repetition must call the same method, with arguments that encode to the same bytes. Two
    ///   equal `HashMap`s may encode differently. Another version of the program may repeat the
    ///   call. If its arguments have further fields, it must leave those fields empty.
    /// - A ref in the reply is read in the same way as a ref in a saved state.
    ///
    /// For an `#[actor(local)]`, a use of `once` fails the build, because the messages of such an
    /// actor cannot be saved.
    ///
    /// # Examples
    ///
    /// ```
    /// # use quorate::{durable::MemoryStore, prelude::*};
    /// #[actor]
    /// pub struct Account(#[autosaved] u64);
    ///
    /// #[actor]
    /// impl Account {
    ///     pub fn pay(&mut self, cents: u64) -> u64 {
    ///         self.0 += cents;
    ///         self.0
    ///     }
    /// }
    ///
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let spec = Account::spec().store(MemoryStore::default());
    /// # let account = System::new("bank").spawn(spec).await?;
    /// assert_eq!(account.pay(250).once("order-42").await?, 250);
    /// assert_eq!(account.pay(250).once("order-42").await?, 250);
    /// # Ok(())
    /// # }
    /// ```
    pub fn once(self, key: impl Into<String>) -> OnceCall<'a, M> {
        OnceCall {
            request: self.or_timeout(DEFAULT_ONCE_TIMEOUT),
            key: key.into(),
            earlier: Duration::ZERO,
            supplied: SuppliedArguments::default(),
        }
    }
}

/// A call with an idempotency key that has not been sent yet. [`Request::once`] returns it.
///
/// The error of the call says that it [may have been handled](CallError::may_have_been_handled) if
/// any of its attempts may have been handled. A deadlock ends in [`CallError::Timeout`].
///
/// # Cancel safety
/// May be dropped at any time. A later call with the same key learns the result.
#[must_use = "a request does nothing until it is awaited"]
pub struct OnceCall<'a, M: Method> {
    request: Request<'a, M>,
    key: String,
    /// The time that had passed since the request's first attempt when `first_attempt` was called.
    earlier: Duration,
    supplied: SuppliedArguments,
}

impl<M: Method> OnceCall<'_, M> {
    /// Sets the time for all attempts together, as [`Request::timeout`] does. It should be longer
    /// than a fail-over. The default is [`DEFAULT_ONCE_TIMEOUT`].
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.request = self.request.timeout(timeout);
        self
    }

    /// Sets the time at which the request was first made. Use this for a request that is repeated
    /// from a queue or a log.
    ///
    /// An actor keeps a key for a limited time, so it cannot tell whether an old request with an
    /// unknown key has run before. Such a request ends in [`CallError::TooOld`], and does not run.
    /// A request is old after 23 h, or after 23/24 of the time for which the spec keeps keys.
    /// Without `first_attempt`, each call counts as new.
    pub fn first_attempt(mut self, at: SystemTime) -> Self {
        self.earlier = at.elapsed().unwrap_or_default();
        self
    }

    /// Names the arguments that may differ in a repetition.
    #[doc(hidden)]
    pub fn supplied(mut self, supplied: SuppliedArguments) -> Self {
        self.supplied = supplied;
        self
    }

    async fn run(self) -> Result<M::Reply, CallError> {
        let wire = const {
            M::WIRE.expect("`once` saves the reply: remove `local` from `#[actor(local)]`")
        };
        if self.key.len() > IDEMPOTENCY_KEY_BYTES_MAX {
            return Err(CallError::KeyTooLong);
        }
        let (to, method, timeout) = self.request.into_parts();
        let first = pass_throttle(to, timeout).await?;
        let attempt = {
            let archive = |form: Form| form.scope(|| archived(|buf| (wire.encode)(&method, buf)));
            let archive = |form| archive(form).map_err(|error| CallError::not_encoded(&error));
            // The digest uses the saved form, in which a ref is only its name. The address in a ref
            // may change between two calls, which would make a repetition look different.
            let lasting = archive(Form::Saved)?;

            Attempt {
                key: self.key,
                age: self.earlier,
                digest: digest(stored_name(M::Actor::RENAMED, M::NAME), &lasting),
                id: wire.id,
                shape: wire.shape,
                arguments: archive(Form::Message)?.to_vec(),
            }
        };
        let supplied = self.supplied;
        let attempt = SuppliedAttempt { attempt, supplied };
        let decode = |(reply, system, sender): ReceivedReply| {
            let _sender = UntrustedSender::enter(sender.as_ref());
            let reply = system.read_saved(|| (wire.decode_reply)(&reply));
            reply.map_err(|_| CallError::Malformed)
        };
        let (again, timeout) = (
            kept_errors::are_wanted().then(|| attempt.clone()),
            timeout.min(LONGEST),
        );
        let reply = decode(repeat(to, first, M::NAME, attempt, timeout).await?)?;
        let Some(again) = again.filter(|_| asking_for_retry::<M>(&reply).is_some()) else {
            return Ok(reply);
        };
        let asking = repeat(
            to,
            FirstSend::default(),
            M::NAME,
            again.only_for_kept_reply(),
            timeout,
        );
        let Ok(kept) = asking.await.and_then(decode) else {
            return Ok(reply);
        };
        kept_errors::note(asking_for_retry::<M>(&kept));
        Ok(kept)
    }
}

impl<'a, M: Method> IntoFuture for OnceCall<'a, M> {
    type Output = Result<M::Reply, CallError>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send + 'a>>;

    fn into_future(self) -> Self::IntoFuture {
        let count = |error: &CallError| {
            metrics::call_failed(<M::Actor as Actor>::NAME, M::NAME, error.label());
        };
        Box::pin(async move {
            outputs::check_allowed();
            let mut call = pin!(self.run());
            let result = poll_fn(|task| {
                let _uncounted = outputs::pause();
                call.as_mut().poll(task)
            })
            .await;
            result.inspect_err(count)
        })
    }
}

impl<M: Method> fmt::Debug for OnceCall<'_, M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "OnceCall({}, {:?})", M::NAME, self.key)
    }
}

fn asking_for_retry<M: Method>(reply: &M::Reply) -> Option<&HandlerError> {
    M::find_error(reply)?.asking_for_retry()
}

/// Sends attempts until one has a final answer, or the time is over.
pub(super) async fn repeat<A: Actor>(
    to: &RawRef<A>,
    FirstSend { passed, is_delayed }: FirstSend,
    method: &'static str,
    mut call: SuppliedAttempt,
    timeout: Duration,
) -> Result<ReceivedReply, CallError> {
    let (began, earlier) = (Instant::now(), call.attempt.age);
    let target = match &to.to {
        To::Redirected(target) => Some(target),
        To::Local(_) | To::Remote(_) => None,
    };
    if target.is_some_and(|it| it.has_many_actors()) {
        return Err(CallError::AnyMember);
    }
    let (deadline, follows) = (began + timeout, target.is_some());
    if is_delayed {
        tokio::time::sleep(PAUSE_MAX).await;
    }
    if let Some(flushing) = outputs::once_call(to, method)? {
        let flushed = timeout_at(deadline, flushing).await;
        flushed
            .map_err(|_| CallError::Timeout)?
            .map_err(CallError::NotSaved)?;
    }
    // `outdated` is the version of the last location at which the actor was not found. `doubt` is
    // the last failure after which the method may have run.
    let (mut outdated, mut doubt, mut pause) = (0, None, PAUSE_MIN);
    let (mut failed_starts, mut lost_nodes) = (0, 0);
    loop {
        let located = timeout_at(deadline, locate(to, outdated, Waiter::of_call(deadline))).await;
        let failure = match located.map_err(|_| CallError::Timeout)? {
            Ok((at, version)) => {
                call.attempt.age = earlier.saturating_add(began.elapsed());
                let sending = unless_moved(to, async {
                    send(&at, call.request(), deadline, follows)?.await
                });
                let sent = timeout_at(deadline, sending).await;
                let failure = match sent.map_err(|_| CallError::Timeout)? {
                    Ok(reply) => {
                        if let Some(target) = target {
                            target.retries().note_answer();
                            target.throttle.note_answer(passed);
                        }
                        return Ok(reply);
                    }
                    Err(failure) => failure,
                };
                if failure.may_redirect() {
                    outdated = failure.outdated_version(version);
                } else if target.is_some_and(|it| it.has_failed()) {
                    failed_starts += 1;
                }
                failure
            }
            Err(failure) => {
                failed_starts += u32::from(failure != BUSY);
                failure
            }
        };
        let mut wait = pause;
        if failure == BUSY {
            wait = PAUSE_MAX;
            if let Some(target) = target {
                target.throttle.note_refusal(passed, deadline, &**target);
            }
        }
        if matches!(failure, Failure::Lost(CallError::NodeDown)) {
            lost_nodes += 1;
            if lost_nodes > 1 {
                wait = LOSS_PAUSE_MIN * 4u32.saturating_pow(lost_nodes - 2);
                log_lost_nodes(to, method, &call.attempt.key, lost_nodes);
            }
        }
        let goes_on = is_transient(&failure, follows)
            && failed_starts < FAILED_STARTS_MAX
            && Instant::now() + wait < deadline
            // A retry after `Busy` takes from the retry budget, unless an earlier attempt may have
            // been handled: then the caller must learn the result.
            && (failure != BUSY || doubt.is_some() || target.is_some_and(|it| may_retry(it)));
        if matches!(&failure, Failure::Lost(error) if error.may_have_been_handled()) {
            doubt = Some(failure.clone());
        }
        if !goes_on {
            return Err(doubt.unwrap_or(failure).into_error(A::NAME, method));
        }
        tokio::time::sleep(wait).await;
        pause = PAUSE_MAX.min(2 * pause);
    }
}

/// The throttle's decision on a call that is going to be sent.
#[derive(Clone, Copy, Default)]
pub(super) struct FirstSend {
    passed: Passed,
    /// Whether the throttle has refused the call, which therefore waits as for any retry.
    is_delayed: bool,
}

/// Fails if this node's throttle refuses the call, and the call cannot afford a retry. Further
/// attempts are not throttled.
pub(super) async fn pass_throttle<A: Actor>(
    to: &RawRef<A>,
    timeout: Duration,
) -> Result<FirstSend, CallError> {
    let To::Redirected(target) = &to.to else {
        return Ok(FirstSend::default());
    };
    let deadline = Instant::now() + timeout.min(LONGEST);
    let passed = target.throttle.pass(deadline, &**target);
    if passed.is_none() && !(PAUSE_MAX < timeout && may_retry(target)) {
        // Otherwise a caller that tries again at once would never yield.
        tokio::task::coop::consume_budget().await;
        return Err(CallError::Busy);
    }
    Ok(FirstSend {
        passed: passed.unwrap_or_default(),
        is_delayed: passed.is_none(),
    })
}

/// Takes the retry of a refused call from its budget. A call with a short wait has none, because
/// its client waits for a quick answer, and retries by itself (A10).
fn may_retry<A: Actor>(target: &RedirectTarget<A>) -> bool {
    !has_short_wait() && target.retries().take()
}

fn log_lost_nodes<A: Actor>(to: &RawRef<A>, method: &str, request: &str, lost_nodes: u32) {
    static LIMITER: LogLimiter = LogLimiter::new();
    let (To::Redirected(target), Some(last_10s)) = (&to.to, LIMITER.count()) else {
        return;
    };
    let (name, key) = target.name.get().map(RefName::parts).unzip();
    let is_shown = !name.is_some_and(crate::header::confined::hides_keys_of);
    let (key, request) = (key.filter(|_| is_shown), is_shown.then_some(request));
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
