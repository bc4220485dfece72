//! [`Reader`]: reads the frames of a session, and carries out the actions that follow from them.
//!
//! The reader never waits for an actor: [`Delivery`] queues the messages that find no room. If the
//! reader keeps reading for long without anything to send, it periodically tells the peer that this
//! node is alive.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use tokio::io::{AsyncReadExt, ReadHalf};

use super::busy_poll::BusyPoll;
use super::delivery::Delivery;
use super::open_session::OpenSession;
use super::watches;
use crate::actor::request::node_link::{Answer as _, ReplySender};
use crate::actor::request::{CallError, Failure, Refusal};
use crate::actor::system::System;
use crate::header::exit::ExitReason;
use crate::lease::fencing::FencingToken;
use crate::message::Body;
use crate::remote::protocol::action::{Action, Pulse};
use crate::remote::protocol::flow::{CREDIT_ID, Credit};
use crate::remote::transport::socket::Connection;
use crate::remote::wire::frame::{Frame, Outcome, Reply, RequestHead};
use crate::remote::wire::incoming::Incoming;
use crate::remote::wire::{code, convert};
use crate::remote::{CloseReason, streams, tick};

/// The reader yields after a read of at least this many bytes, so that the actors handle the
/// messages while they are still in the processor's cache.
const YIELD_AFTER: usize = 16 << 10;
/// How often the reader yields after a read that has filled a mailbox, and for how long at most.
const CATCH_UP_YIELDS: usize = 8;
const CATCH_UP_TIME: Duration = Duration::from_millis(1);
/// How much too early the heartbeat's timer may fire. An early wake-up costs less than setting a
/// new timer after each read.
const PULSE_EARLY_MAX: Duration = Duration::from_millis(400);

/// The reading half of a session.
pub(super) struct Reader {
    session: Arc<OpenSession>,
    system: System,
    incoming: Incoming,
    delivery: Delivery,
    /// The highest number of a call that was read.
    last_call: u64,
    /// Whether the present read had a call or a reply.
    had_call: bool,
}

impl Reader {
    pub(super) fn new(session: Arc<OpenSession>, system: System, incoming: Incoming) -> Self {
        Self {
            delivery: Delivery::new(Arc::clone(&session), system.clone()),
            session,
            system,
            incoming,
            last_call: 0,
            had_call: false,
        }
    }

    /// Passes on the messages that still wait for room, after the session has ended.
    pub(super) fn end(self) {
        self.delivery.end(self.session.has_ended_in_order());
    }

    /// Reads until the session or its system ends.
    pub(super) async fn read(&mut self, mut reading: ReadHalf<Connection>) -> ReadHalf<Connection> {
        let session = Arc::clone(&self.session);
        let mut changed = std::pin::pin!(session.changed.notified());
        let mut planned = self.next_deadline();
        let mut pulse = std::pin::pin!(sleep_until(planned));
        let (mut busy_poll, mut polls_until) = (BusyPoll::default(), None);
        while session.is_open() {
            // Checked between two frames, so that every call that was read gets an answer or a
            // refusal.
            if session.has_system_ended() {
                self.delivery.refuse_backlogs(&Refusal::Gone);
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
                    let frames = self.handle_frames();
                    self.delivery.use_rooms();
                    self.delivery.send_answers();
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
                    if self.delivery.take_has_parked() {
                        self.catch_up(now).await;
                    } else if (count >= YIELD_AFTER && frames > 0) || sign_of_life.is_some() {
                        // The writer too may be queued on this thread. Without a yield it would
                        // wait until all that has arrived is read.
                        tokio::task::yield_now().await;
                    }
                    // The deadline moves earlier when a ping is answered, because the next ping is
                    // due before the peer would have counted as dead. A timer that is much too
                    // early is replaced too. It is not reset, because tokio would then still wake
                    // the thread at the old time.
                    let deadline = self.next_deadline();
                    if deadline < planned || deadline > planned + PULSE_EARLY_MAX {
                        planned = deadline;
                        pulse.set(sleep_until(planned));
                    }
                }
                () = &mut changed => {
                    changed.set(session.changed.notified());
                    planned = self.next_deadline();
                    pulse.set(sleep_until(planned));
                }
                () = &mut pulse => {
                    self.check_heartbeat();
                    self.delivery.send_answers();
                    planned = self.next_deadline();
                    pulse.set(sleep_until(planned));
                }
                Some(room) = self.delivery.next_room(), if self.delivery.has_backlog() => {
                    self.delivery.use_room(room);
                    self.delivery.send_answers();
                }
                // Tokio runs the other tasks, and then polls the sockets without a sleep.
                () = tokio::task::yield_now(), if polls_until.is_some() => {
                    polls_until.take_if(|until| *until <= Instant::now());
                }
            }
        }
        reading
    }

    /// Gives actors with full mailboxes a moment to run before the next read. One read may contain
    /// more casts than fit into a mailbox, so even a fast actor's backlog would otherwise grow with
    /// each read.
    async fn catch_up(&mut self, since: Instant) {
        for _ in 0..CATCH_UP_YIELDS {
            tokio::task::yield_now().await;
            self.delivery.use_rooms();
            if !self.delivery.has_backlog() || since.elapsed() >= CATCH_UP_TIME {
                break;
            }
        }
        self.delivery.send_answers();
    }

    /// Handles the whole frames that have arrived, and returns their number. Requests, and replies
    /// that find their caller, skip the slower way through an [`Action`].
    fn handle_frames(&mut self) -> usize {
        let mut frames = 0;
        loop {
            match self.incoming.poll() {
                Ok(Some(Frame::Request { head, archive })) => self.handle_request(&head, archive),
                Ok(Some(Frame::Reply { head, archive })) => {
                    let caller = self.session.session().forget(head.request);
                    match caller {
                        Some(caller) => self.answer_caller(caller, &head, archive),
                        None => self.handle_frame(Frame::Reply { head, archive }),
                    }
                }
                Ok(Some(frame)) => self.handle_frame(frame),
                Ok(None) => return frames,
                Err(error) => {
                    self.session.close(CloseReason::Garbage(error));
                    return frames;
                }
            }
            frames += 1;
        }
    }

    #[inline]
    fn handle_request(&mut self, head: &RequestHead, archive: Bytes) {
        if head.id == CREDIT_ID && head.request == 0 {
            return match Credit::parse(head, &archive) {
                Some(credit) => self.session.handle_credit(credit),
                None => (self.session).close(CloseReason::Violation("a credit that is not valid")),
            };
        }
        self.last_call = self.last_call.max(head.request);
        self.had_call |= head.request > 0;
        if !self.session.is_open() {
            return;
        }
        if head.id == streams::ID {
            return streams::handle(&self.session, &self.system, head, &archive);
        }
        self.delivery.handle_request(head, &Body::new(archive));
    }

    fn answer_caller(&mut self, caller: ReplySender, head: &Reply, archive: Bytes) {
        self.had_call = true;
        let token = FencingToken {
            singleton: head.singleton,
            epoch: head.epoch,
        };
        let sender = self.session.guarded().cloned();
        let token = sender.as_ref().map_or(token, |it| it.token(token));
        let _ = caller.send(if self.system.highest().admit(token) {
            Ok((Body::new(archive), self.system.clone(), sender))
        } else {
            Err(Failure::Lost(CallError::LeaseExpired))
        });
    }

    fn next_deadline(&self) -> Instant {
        self.session.session().next_deadline()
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

    #[inline(never)]
    fn handle_frame(&mut self, frame: Frame) {
        // A peer with limited rights must not be able to advance the cluster's logical clock (the
        // tick).
        if let Some((told, own)) = tick::told_by(&frame).zip(self.system.nodes().tick.get())
            && (self.session.guarded()).is_none_or(|it| it.guard.is_trusted())
        {
            own.raise(told);
        }
        self.delivery.forget_target();
        let action = self.session.session().handle_frame(frame);
        match action {
            Action::None => {}
            Action::Send(frame) => self.session.send_frame(&frame),
            Action::Deliver { head, archive } => self.handle_request(&head, archive),
            Action::Resolve {
                lookup,
                name,
                actor,
            } => self.resolve(lookup, &name, &actor),
            Action::Watch {
                monitor,
                target,
                is_permit,
            } => {
                watches::watch(&self.session, &self.system, (monitor, target), is_permit);
            }
            Action::Unwatch { watch } => {
                watch.endpoint.demonitor(watch.id);
                if let Some(sender) = watch.sender {
                    self.delivery
                        .release_sender(watch.endpoint.number(), sender);
                }
            }
            Action::Reply {
                caller,
                head,
                archive,
            } => self.answer_caller(caller, &head, archive),
            Action::Refused { caller, refused } => {
                let _ = caller.send(Err(convert::failure(&refused)));
            }
            Action::DeadLetter(refused) => self.delivery.log_dead_letter(&refused),
            Action::Found { seeker, answer } => {
                let _ = seeker.send(answer.map_err(Some));
            }
            Action::Down { watcher, outcome } => self
                .delivery
                .handle_down(watcher.watcher, convert::reason(&outcome)),
            Action::RoundTrip(took) => self.session.metrics.round_trip.record(took),
            Action::Close(reason) => {
                for watcher in self.session.close_but_watchers(reason.goodbye(), reason) {
                    self.delivery.handle_down(watcher, ExitReason::NodeDown);
                }
            }
        }
    }

    fn resolve(&mut self, lookup: u64, name: &str, actor: &str) {
        let (target, code, detail) = match self.system.registry().endpoint(name) {
            None => (0, code::lookup::NOT_FOUND, String::new()),
            Some(endpoint) if endpoint.interface().name != actor => (
                0,
                code::lookup::OTHER_ACTOR,
                endpoint.interface().name.to_owned(),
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
}

/// Returns a timer for a deadline of the real clock, which the heartbeat uses. It sleeps for the
/// remaining duration, because tokio's paused clock may be far ahead of the real one, and a timer
/// set to the instant itself would then always be due.
fn sleep_until(deadline: Instant) -> tokio::time::Sleep {
    tokio::time::sleep(deadline.saturating_duration_since(Instant::now()))
}
