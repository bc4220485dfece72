//! [`Reader`]: reads the frames of a session, and carries out the actions that follow from them.
//!
//! A full mailbox stops the reader for [`FULL_MAILBOX_TIMEOUT`], so that TCP slows the sender down.
//! Then the message is refused. Further messages for that actor are refused at once until one finds
//! room. So an actor that is stuck delays its session once, not for each message.
//!
//! The reader tells the peer once in a while that this node lives, however long it reads or waits
//! for room without an answer to send.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use tokio::io::{AsyncReadExt, ReadHalf};

use super::busy_poll::BusyPoll;
use super::frame::{Frame, Outcome, Refused, Reply, RequestHead};
use super::incoming::Incoming;
use super::open_session::{DriverHandles, OpenSession, PeerWatch};
use super::session::{Action, CloseReason, Pulse};
use super::socket::Connection;
use super::{code, convert};
use crate::actor::request::node_link::{Answer, Endpoint, MessageHead, ReplySender, RequestId};
use crate::actor::request::reply::RemotePort;
use crate::actor::request::{CallError, Failure, Refusal, probe};
use crate::actor::system::System;
use crate::header::exit::ExitReason;
use crate::header::monitor::{MonitorId, Watcher};
use crate::lease::fencing::FencingToken;
use crate::message::Body;
use crate::metrics;
use crate::runtime::log_limiter::LogLimiter;

/// How long a message waits for room in a full mailbox. Its session reads nothing meanwhile.
pub const FULL_MAILBOX_TIMEOUT: Duration = Duration::from_millis(100);

/// The reader yields after a read of so many bytes. So the actors handle their messages while
/// these are in the processor's cache.
const YIELD_AFTER: usize = 16 << 10;
/// How often the reader yields to let a full mailbox drain, before it sleeps.
const YIELDS: usize = 8;
/// The length of each sleep, after which the reader tries again.
const RETRY_EVERY: Duration = Duration::from_millis(1);
/// How much too early the heartbeat's timer may be. A new timer for each read would cost more.
const PULSE_EARLY_MAX: Duration = Duration::from_millis(400);
/// The least number of tries, however long they take. On a busy machine the timeout can pass before
/// the actor has run at all, and its messages must not be lost for that.
const TRIES_MIN: usize = 24;

/// The reading half of a session.
pub(super) struct Reader {
    session: Arc<OpenSession>,
    answer: Arc<dyn Answer>,
    system: System,
    incoming: Incoming,
    /// The actor of the last request, if that has found room: most often the next one is for the
    /// same actor, and needs no search.
    last_target: Option<(u64, Arc<dyn Endpoint>)>,
    /// The highest number of a call that was read.
    last_call: u64,
    /// Whether the present read had a call or a reply.
    had_call: bool,
    /// Actors whose last message found no room in time.
    full_targets: HashSet<u64>,
    dead_letters: LogLimiter,
}

impl Reader {
    pub(super) fn new(session: Arc<OpenSession>, system: System, incoming: Incoming) -> Self {
        Self {
            answer: Arc::clone(&session) as Arc<dyn Answer>,
            session,
            system,
            incoming,
            last_target: None,
            last_call: 0,
            had_call: false,
            full_targets: HashSet::new(),
            dead_letters: LogLimiter::new(),
        }
    }

    /// Reads until the session or its system ends.
    pub(super) async fn read(&mut self, mut reading: ReadHalf<Connection>) -> ReadHalf<Connection> {
        let session = Arc::clone(&self.session);
        let mut changed = std::pin::pin!(session.changed.notified());
        let mut pulse = std::pin::pin!(tokio::time::sleep_until(self.next_deadline()));
        let (mut busy_poll, mut polls_until) = (BusyPoll::default(), None);
        while session.is_open() {
            // Between two frames, so that each call that was read has its refusal.
            if session.has_system_ended() {
                let goodbye = CloseReason::goodbye_after(self.last_call);
                session.close_with(Some(goodbye), CloseReason::Shutdown);
                break;
            }
            tokio::select! {
                biased;
                read = reading.read(self.incoming.space()) => {
                    let Ok(count @ 1..) = read else {
                        let reason = match self.incoming.finish() {
                            Ok(()) => CloseReason::Disconnected,
                            Err(error) => CloseReason::Garbage(error),
                        };
                        self.session.close(reason);
                        return reading;
                    };
                    self.incoming.advance(count);
                    self.session.metrics.received.increment(count as u64);
                    self.session.session().handle_bytes(Instant::now());
                    let frames = self.handle_frames().await;
                    let now = Instant::now();
                    let (sign_of_life, has_calls) = {
                        let mut session = self.session.session();
                        (session.sign_of_life(now), session.waiting_calls() > 0)
                    };
                    self.session.writer.note_read(frames, has_calls);
                    let limit = self.system.nodes().busy_poll();
                    polls_until = busy_poll.handle_read(now, std::mem::take(&mut self.had_call), limit);
                    if let Some(frame) = &sign_of_life {
                        self.session.send_frame(frame);
                    }
                    // The writer too may be queued on this thread. Without a yield it would wait
                    // until the whole backlog is read.
                    if (count >= YIELD_AFTER && frames > 0) || sign_of_life.is_some() {
                        tokio::task::yield_now().await;
                    }
                    // An answered ping brings the next one forward. A timer that is much too early
                    // is replaced: after a reset, tokio would still wake the thread for it.
                    let (deadline, planned) = (self.next_deadline(), pulse.deadline());
                    if deadline < planned || deadline > planned + PULSE_EARLY_MAX {
                        pulse.set(tokio::time::sleep_until(deadline));
                    }
                }
                () = &mut changed => {
                    changed.set(session.changed.notified());
                    pulse.as_mut().reset(self.next_deadline());
                }
                () = &mut pulse => {
                    self.check_heartbeat();
                    pulse.as_mut().reset(self.next_deadline());
                }
                // Tokio runs the other tasks, and then polls the sockets without a sleep.
                () = tokio::task::yield_now(), if polls_until.is_some() => {
                    polls_until.take_if(|until| *until <= Instant::now());
                }
            }
        }
        reading
    }

    /// Handles the whole frames that have arrived, and returns their number.
    async fn handle_frames(&mut self) -> usize {
        let mut frames = 0;
        while let Some(frame) = self.deliver_directly(&mut frames) {
            self.last_target = None;
            let action = self.session.session().handle_frame(frame);
            // Few frames come this way, and the future would be a part of each session's task.
            Box::pin(self.act(action)).await;
        }
        frames
    }

    /// Delivers requests that find room, and replies that find their caller. Returns the first
    /// other frame, if one has arrived. That frame takes the slower way, through an [`Action`].
    fn deliver_directly(&mut self, frames: &mut usize) -> Option<Frame> {
        loop {
            match self.incoming.poll() {
                Ok(Some(Frame::Request { head, archive })) => {
                    *frames += 1;
                    let body = Body::new(archive);
                    if !self.deliver_now(&head, &body) {
                        let archive = body.into_bytes();
                        return Some(Frame::Request { head, archive });
                    }
                }
                Ok(Some(Frame::Reply { head, archive })) => {
                    *frames += 1;
                    let Some(caller) = self.session.session().forget(head.request) else {
                        return Some(Frame::Reply { head, archive });
                    };
                    self.answer_caller(caller, &head, archive);
                }
                Ok(other) => return other.inspect(|_| *frames += 1),
                Err(error) => {
                    self.session.close(CloseReason::Garbage(error));
                    return None;
                }
            }
        }
    }

    /// Returns whether the actor of a request has taken it.
    #[inline]
    fn deliver_now(&mut self, head: &RequestHead, body: &Body) -> bool {
        self.last_call = self.last_call.max(head.request);
        self.had_call |= head.request > 0;
        if (self.last_target.as_ref()).is_none_or(|(target, _)| *target != head.target) {
            // Left to `deliver`, which removes the actor from this set when there is room again.
            if self.full_targets.contains(&head.target) {
                return false;
            }
            let to = self.system.nodes().exported(head.target);
            self.last_target = to.map(|to| (head.target, to));
        }
        self.last_target.as_ref().is_some_and(|(_, to)| {
            self.session.is_open() && self.try_deliver(&**to, head, head.timeout, body).is_ok()
        })
    }

    fn answer_caller(&mut self, caller: ReplySender, head: &Reply, archive: Bytes) {
        self.had_call = true;
        let token = FencingToken {
            singleton: head.singleton,
            epoch: head.epoch,
        };
        let _ = caller.send(if self.system.highest().admit(token) {
            Ok((Body::new(archive), self.system.clone()))
        } else {
            Err(Failure::Lost(CallError::LeaseExpired))
        });
    }

    fn next_deadline(&self) -> tokio::time::Instant {
        self.session.session().next_deadline().into()
    }

    fn check_heartbeat(&mut self) {
        let (now, idle_pause) = (Instant::now(), self.system.nodes().idle_pause());
        let pulse = self.session.session().handle_timeout_with(now, idle_pause);
        match pulse {
            Pulse::Quiet => {}
            Pulse::Ping(frame) => self.session.send_frame(&frame),
            Pulse::Dead => self.session.close(CloseReason::Silent),
        }
    }

    async fn act(&mut self, action: Action<DriverHandles>) {
        match action {
            Action::None => {}
            Action::Send(frame) => self.session.send_frame(&frame),
            Action::Deliver { head, archive } => match self.system.nodes().exported(head.target) {
                Some(to) => self.deliver(to, head, archive).await,
                None => self.session.refuse(&head, &Failure::Refused(Refusal::Gone)),
            },
            Action::Resolve {
                lookup,
                name,
                actor,
            } => self.resolve(lookup, &name, &actor),
            Action::Watch { monitor, target } => self.watch(monitor, target),
            Action::Unwatch { watch } => watch.endpoint.demonitor(watch.id),
            Action::Reply {
                caller,
                head,
                archive,
            } => self.answer_caller(caller, &head, archive),
            Action::Refused { caller, refused } => {
                let _ = caller.send(Err(convert::failure(&refused)));
            }
            Action::DeadLetter(refused) => self.log_dead_letter(&refused),
            Action::Found { seeker, answer } => {
                let _ = seeker.send(answer.map_err(Some));
            }
            Action::Down { watcher, outcome } => watcher.watcher.fire(convert::reason(&outcome)),
            Action::RoundTrip(took) => self.session.metrics.round_trip.record(took),
            Action::Close(reason) => self.session.close(reason),
        }
    }

    async fn deliver(&mut self, to: Arc<dyn Endpoint>, head: RequestHead, archive: Bytes) {
        let body = Body::new(archive);
        let Err(refusal) = self.try_deliver(&*to, &head, head.timeout, &body) else {
            if !self.full_targets.is_empty() {
                self.full_targets.remove(&head.target);
            }
            return;
        };
        if refusal == Refusal::Full {
            metrics::found_full(to.wire_name());
        }
        let refusal = match refusal {
            Refusal::Full if !self.full_targets.contains(&head.target) => {
                match self.deliver_when_room(&*to, &head, &body).await {
                    Ok(()) => return,
                    Err(refusal) => refusal,
                }
            }
            Refusal::UnknownMessage if head.id == probe::ID => {
                let (actor, id) = (to.to_header(), RequestId(head.request));
                match probe::answer(actor, id, head.shape, head.timeout, &body, &self.answer) {
                    Ok(()) => return,
                    Err(refusal) => refusal,
                }
            }
            refusal => refusal,
        };
        if let Refusal::Full = refusal {
            self.full_targets.insert(head.target);
        }
        self.session.refuse(&head, &Failure::Refused(refusal));
    }

    /// Waits for room in the mailbox, for [`FULL_MAILBOX_TIMEOUT`] and within the caller's
    /// deadline.
    async fn deliver_when_room(
        &self,
        to: &dyn Endpoint,
        head: &RequestHead,
        body: &Body,
    ) -> Result<(), Refusal> {
        let arrived = tokio::time::Instant::now();
        for tries in 0.. {
            let waited = arrived.elapsed();
            let gives_up = waited >= FULL_MAILBOX_TIMEOUT && tries >= TRIES_MIN;
            let is_late = head.timeout.is_some_and(|timeout| waited >= timeout);
            if gives_up || is_late || !self.session.is_open() {
                break;
            }
            if tries < YIELDS {
                tokio::task::yield_now().await;
            } else {
                tokio::time::sleep(RETRY_EVERY).await;
            }
            let sign_of_life = self.session.session().handle_pause(Instant::now());
            if let Some(frame) = sign_of_life {
                self.session.send_frame(&frame);
            }
            let left = head
                .timeout
                .map(|timeout| timeout.saturating_sub(arrived.elapsed()));
            match self.try_deliver(to, head, left, body) {
                Err(Refusal::Full) => {}
                delivered_or_refused => return delivered_or_refused,
            }
        }
        Err(Refusal::Full)
    }

    fn try_deliver(
        &self,
        to: &dyn Endpoint,
        head: &RequestHead,
        left: Option<Duration>,
        body: &Body,
    ) -> Result<(), Refusal> {
        let RequestHead {
            target,
            id,
            shape,
            request,
            singleton,
            epoch,
            trace,
            ..
        } = *head;
        let port =
            (request > 0).then(|| RemotePort::new(Arc::clone(&self.answer), RequestId(request)));
        to.deliver(
            &MessageHead {
                target,
                id,
                shape,
                token: FencingToken { singleton, epoch },
                deadline: left,
                trace,
            },
            body,
            port,
        )
    }

    fn resolve(&mut self, lookup: u64, name: &str, actor: &str) {
        let (target, code, detail) = match self.system.registry().endpoint(name) {
            None => (0, code::lookup::NOT_FOUND, String::new()),
            Some(endpoint) if endpoint.wire_name() != actor => (
                0,
                code::lookup::OTHER_ACTOR,
                endpoint.wire_name().to_owned(),
            ),
            Some(endpoint) => {
                let target = self.system.nodes().export(&endpoint);
                (target, code::lookup::FOUND, String::new())
            }
        };
        self.session.send_frame(&Frame::LookupAnswer {
            lookup,
            target,
            outcome: Outcome { code, detail },
        });
    }

    fn watch(&self, monitor: u64, target: u64) {
        let Some(to) = self.system.nodes().exported(target) else {
            let outcome = convert::outcome(&ExitReason::Gone);
            return self.session.send_frame(&Frame::Down { monitor, outcome });
        };
        let id = MonitorId::next();
        let watch = PeerWatch {
            endpoint: Arc::clone(&to),
            id,
        };
        if self.session.session().watching(monitor, watch).is_ok() {
            let session = Arc::downgrade(&self.session);
            to.monitor(Watcher::new(id, move |reason| {
                if let Some(session) = session.upgrade() {
                    session.send_down(monitor, &reason);
                }
            }));
        }
    }

    /// Reports a cast that the peer did not handle: its sender went on when it was sent.
    fn log_dead_letter(&self, refused: &Refused) {
        metrics::lost(metrics::REMOTE, convert::failure(refused).label());
        if let Some(last_10s) = self.dead_letters.count() {
            tracing::warn!(
                target: "quorate::dead_letter",
                last_10s,
                peer = %self.session.peer(),
                actor = refused.target,
                message_id = format_args!("{:016x}", refused.id),
                why = convert::describe(refused),
                "a cast to another node was not handled"
            );
        }
    }
}
