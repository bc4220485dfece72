//! [`Delivery`]: takes the requests of one session to their mailboxes, or refuses them.
//!
//! It never waits. A message that finds a full mailbox is *parked* in the [backlog](Backlogs) of
//! its actor, a queue in front of the mailbox. For each backlog, a task waits for a free place
//! (*room*) in the mailbox, in line with the senders of this node, and hands that place to the
//! session's reader. So only the reader delivers, and keeping the order needs no lock. Calls to an
//! actor that is being [opened by its key](by_key) wait in the same way.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::task::JoinSet;

use super::behind_casts::{BehindCasts, behind_session};
use super::open_session::OpenSession;
use super::schemas::{self, PeerSchemas};
use crate::actor::request::guard::{GuardedPeer, UntrustedSender};
use crate::actor::request::node_link::{Answer, Endpoint, MessageHead, RequestId, Reservation};
use crate::actor::request::reply::RemotePort;
use crate::actor::request::{Failure, Refusal, probe};
use crate::actor::system::System;
use crate::header::HeaderRef;
use crate::header::exit::ExitReason;
use crate::header::monitor::Watcher;
use crate::header::senders::Admitted;
use crate::lease::fencing::FencingToken;
use crate::message::Body;
use crate::message::schema::CallConversions;
use crate::metrics;
use crate::remote::CloseReason;
use crate::remote::by_key::{self, KeyAnswer, Promises};
use crate::remote::protocol::flow::{Backlogs, Parked, RefusedCasts};
use crate::remote::wire::convert;
use crate::remote::wire::frame::{Frame, Refused, RequestHead};
use crate::remote::wire::outgoing::OUTGOING_BYTES_MAX;
use crate::runtime::erased::erased;
use crate::runtime::log_limiter::LogLimiter;

/// The most messages that leave one backlog before the reader does anything else.
const MESSAGES_AT_ONCE_MAX: usize = 1_024;
/// While the send buffer has this many bytes, refusals of casts wait, to leave room for replies.
const REFUSALS_WAIT_FROM: usize = OUTGOING_BYTES_MAX / 2;

/// The result of a wait, which lets parked messages go on.
pub(super) enum FoundRoom {
    /// Room in the mailbox of an actor that has a backlog.
    Mailbox(Arc<dyn Endpoint>, Reservation),
    /// The answer to a request for a keyed actor, with the *promised number*: the number by which
    /// the peer has addressed that actor while it was starting.
    Key(u64, Option<KeyAnswer>),
}

/// The requests that one session has read.
pub(super) struct Delivery {
    session: Arc<OpenSession>,
    answer: Arc<dyn Answer>,
    guarded: Option<Arc<GuardedPeer>>,
    system: System,
    /// Caches the actor of the last request, because the next request is most often for the same
    /// actor. An actor with a backlog is not cached.
    last_target: Option<(u64, Arc<dyn Endpoint>)>,
    /// The conversions for that actor, if the peer has other types.
    last_conversions: Option<Arc<CallConversions>>,
    schemas: PeerSchemas,
    backlogs: Backlogs,
    /// The actor of each backlog. It is kept here because the node's table forgets ended actors.
    recipients: BTreeMap<u64, Arc<dyn Endpoint>>,
    promises: Promises,
    /// One task for each backlog, and for each open promise.
    waits: JoinSet<FoundRoom>,
    behind_casts: BehindCasts,
    has_parked: bool,
    refused: RefusedCasts,
    dead_letters: LogLimiter,
}

impl Delivery {
    pub(super) fn new(session: Arc<OpenSession>, system: System) -> Self {
        let (mut backlogs, mut waits) = (Backlogs::new(), JoinSet::new());
        let mut recipients = BTreeMap::new();
        for (target, delivered) in system.nodes().ended_sessions.backlogs_of(session.peer()) {
            if let Some(to) = system.nodes().exported(target) {
                backlogs.begin(target);
                recipients.insert(target, Arc::clone(&to));
                waits.spawn(erased(async move {
                    delivered.wait().await;
                    find_room(to).await
                }));
            }
        }
        Self {
            answer: Arc::clone(&session) as Arc<dyn Answer>,
            guarded: session.guarded().cloned(),
            session,
            system,
            last_target: None,
            last_conversions: None,
            schemas: PeerSchemas::default(),
            backlogs,
            recipients,
            promises: Promises::default(),
            waits,
            behind_casts: BehindCasts::default(),
            has_parked: false,
            refused: RefusedCasts::default(),
            dead_letters: LogLimiter::new(),
        }
    }

    /// Delivers, parks or refuses a request.
    #[inline]
    pub(super) fn handle_request(&mut self, head: &RequestHead, body: &Body) {
        if !self.handle_for_actor(head, body) {
            self.handle_for_session(head, body);
        }
    }

    #[cold]
    fn handle_for_session(&mut self, head: &RequestHead, body: &Body) {
        if (head.id, head.request) != (schemas::ID, 0) {
            self.handle_for_promise(head, body);
        } else if let Err(violation) = self.schemas.insert(head, body) {
            self.session.close(CloseReason::Violation(violation));
        }
    }

    /// Returns false if no actor has the number of the target.
    #[inline(always)]
    fn handle_for_actor(&mut self, head: &RequestHead, body: &Body) -> bool {
        if head.request == 0 {
            self.backlogs.count_cast(body.as_bytes().len());
            if self.system.highest().is_superseded(token_of(head)) {
                self.refuse(head, Refusal::Superseded);
                return true;
            }
        }
        if let Some(peer) = &self.guarded
            && let Err(refusal) = peer.check_request(&self.system, head, body)
        {
            self.refuse(head, refusal);
            return true;
        }
        if (self.last_target.as_ref()).is_none_or(|(target, _)| *target != head.target) {
            if self.backlogs.has(head.target) {
                self.handle_refusal(head, body, Refusal::Full);
                return true;
            }
            let to = self.system.nodes().exported(head.target);
            self.last_conversions = to
                .as_ref()
                .and_then(|to| self.schemas.conversions(to.interface()));
            self.last_target = to.map(|to| (head.target, to));
        }
        let delivered = match &self.last_target {
            Some((_, to)) => {
                self.deliver(&**to, self.last_conversions.as_deref(), head, body, None)
            }
            None => return false,
        };
        if let Err(refusal) = delivered {
            self.handle_refusal(head, body, refusal);
        }
        true
    }

    #[cold]
    fn handle_for_promise(&mut self, head: &RequestHead, body: &Body) {
        let promised = head.target;
        let handled = if head.id == by_key::ID {
            self.promises
                .begin((&self.system, self.guarded.as_deref()), head, body)
                .map(|opening| {
                    self.waits.spawn(erased(
                        async move { FoundRoom::Key(promised, opening.await) },
                    ));
                })
        } else {
            match self.promises.route(now(), head, body) {
                Ok(Some(target))
                    if !self.handle_for_actor(&RequestHead { target, ..*head }, body) =>
                {
                    Err(Refusal::Gone)
                }
                routed => routed.map(drop),
            }
        };
        if let Err(refusal) = handled {
            self.refuse(head, refusal);
        }
    }

    /// Fires a monitor, but only after the casts that are parked for the watching actor, or are on
    /// their way in another session, because the actor that has ended may have sent those casts.
    pub(super) fn handle_down(&mut self, mut watcher: Watcher, reason: ExitReason) {
        if watcher.recipient.is_some() && !watcher.is_barrier {
            let others = self.system.nodes().sessions_beside(&self.session);
            watcher = others.into_iter().fold(watcher, behind_session);
        }
        self.behind_casts.add_down(&self.backlogs, watcher, reason);
    }

    /// Drops a sender that has returned its permit, once its parked casts are in the mailbox.
    pub(super) fn release_sender(&mut self, target: u64, sender: Admitted<HeaderRef>) {
        self.behind_casts.add_sender(&self.backlogs, target, sender);
    }

    /// Lets go of the actor of the last request, which may have ended.
    pub(super) fn forget_target(&mut self) {
        self.last_target = None;
    }

    pub(super) fn has_backlog(&self) -> bool {
        !self.waits.is_empty()
    }

    /// Returns whether a message was parked since this was last asked.
    pub(super) fn take_has_parked(&mut self) -> bool {
        std::mem::take(&mut self.has_parked)
    }

    /// Waits for room for any backlog. `None` when there is no backlog.
    ///
    /// # Cancel safety
    /// May be dropped at any point.
    pub(super) async fn next_room(&mut self) -> Option<FoundRoom> {
        // A task fails only when its runtime ends.
        self.waits.join_next().await?.ok()
    }

    /// Serves the backlogs whose mailboxes have room now.
    pub(super) fn use_rooms(&mut self) {
        for _ in 0..self.waits.len() {
            let Some(Ok(found)) = self.waits.try_join_next() else {
                return;
            };
            self.use_room(found);
        }
    }

    /// Delivers the messages that have waited.
    pub(super) fn use_room(&mut self, found: FoundRoom) {
        match found {
            FoundRoom::Mailbox(to, room) => self.deliver_backlog(to, room),
            FoundRoom::Key(promised, answer) => {
                let ends = (&self.system, &*self.answer);
                for (head, body) in self.promises.settle(now(), ends, promised, answer) {
                    self.handle_for_promise(&head, &body);
                }
            }
        }
    }

    /// Delivers the backlog of an actor, until its mailbox is full again.
    fn deliver_backlog(&mut self, to: Arc<dyn Endpoint>, room: Reservation) {
        let (target, now, mut room) = (to.number(), now(), Some(room));
        let conversions = self.schemas.conversions(to.interface());
        for _ in 0..MESSAGES_AT_ONCE_MAX {
            let Some((head, archive)) = self.backlogs.first(now, target) else {
                self.backlogs.end(target);
                self.recipients.remove(&target);
                return self.behind_casts.advance(&self.backlogs, target);
            };
            let body = Body::from_buf(archive);
            let delivered = match head.timeout {
                Some(Duration::ZERO) => Err(Refusal::Expired),
                _ => self.deliver(
                    &*to,
                    conversions.as_deref(),
                    &head,
                    &body,
                    room.take().as_ref(),
                ),
            };
            match delivered {
                Ok(()) => {}
                Err(Refusal::Full) => break,
                Err(refusal) => self.refuse_parked(&*to, &head, &body, refusal),
            }
            self.backlogs.pop(now, target);
        }
        self.behind_casts.advance(&self.backlogs, target);
        self.wait_for_room(to);
    }

    /// Sends the credits and refusals that are due.
    pub(super) fn send_answers(&mut self) {
        if self.has_backlog() {
            for head in self.backlogs.expire(now()) {
                self.refuse(&head, Refusal::Expired);
            }
        }
        let credits = self.backlogs.take_credits();
        if !self.session.is_open() {
            return (self.refused.take()).for_each(|refused| self.log_untold(&refused));
        }
        for credit in credits {
            self.session.send_frame(&credit.to_frame());
        }
        if !self.refused.is_empty() && self.session.outgoing().waiting_bytes() < REFUSALS_WAIT_FROM
        {
            for refused in self.refused.take() {
                self.session.send_frame(&Frame::Refusal(refused));
            }
        }
    }

    /// Refuses all messages that wait.
    pub(super) fn refuse_backlogs(&mut self, refusal: &Refusal) {
        self.waits = JoinSet::new();
        for head in self.promises.take_all() {
            self.refuse(&head, Refusal::Gone);
        }
        let now = now();
        for (target, to) in std::mem::take(&mut self.recipients) {
            while let Some((head, archive)) = self.backlogs.first(now, target) {
                self.refuse_parked(&*to, &head, &Body::from_buf(archive), refusal.clone());
                self.backlogs.pop(now, target);
            }
            self.backlogs.end(target);
            self.behind_casts.advance(&self.backlogs, target);
        }
        // Discards the credit for these messages, so that the peer is not invited to send more.
        self.backlogs.take_credits();
        self.send_answers();
    }

    /// After an orderly end of the session, delivers its backlogs in a separate task. The backlogs
    /// of a lost session are dropped, because their senders may have continued over another
    /// session.
    pub(super) fn end(mut self, is_orderly: bool) {
        let (system, targets) = (self.system.clone(), self.backlogs.targets());
        let (ended, peer) = (&system.nodes().ended_sessions, self.session.peer());
        let kept = (is_orderly && !targets.is_empty())
            .then(|| ended.keep(peer, &targets, self.backlogs.bytes()));
        let Some(mut kept) = kept.flatten() else {
            return self.refuse_backlogs(&Refusal::Full);
        };
        // The permits have ended with the session, but the actors must still wait for these casts.
        for (target, to) in self.recipients.clone() {
            self.release_sender(target, Admitted::late(to.to_header()));
        }
        tokio::spawn(erased(system.receiving(async move {
            while let Some(found) = self.next_room().await {
                let FoundRoom::Mailbox(to, room) = found else {
                    continue;
                };
                let target = to.number();
                self.deliver_backlog(to, room);
                self.send_answers();
                if !self.backlogs.has(target) {
                    kept.delivered(target);
                }
            }
        })));
    }

    /// Logs casts that the peer has refused. Their senders do not wait, and so cannot be told.
    pub(super) fn log_dead_letter(&self, refused: &Refused) {
        self.log_lost(refused, "a cast to another node was not handled");
    }

    #[cold]
    fn handle_refusal(&mut self, head: &RequestHead, body: &Body, refusal: Refusal) {
        let answered = match refusal {
            // A probe enters no mailbox, so it does not wait behind a backlog.
            _ if head.id == probe::ID => self.answer_probe(head, body),
            Refusal::Full => self.park(head, body),
            refusal => Err(refusal),
        };
        if let Err(refusal) = answered {
            self.refuse(head, refusal);
        }
    }

    fn answer_probe(&self, head: &RequestHead, body: &Body) -> Result<(), Refusal> {
        let to = self.system.nodes().exported(head.target);
        let (actor, id) = (
            to.ok_or(Refusal::Gone)?.to_header(),
            RequestId(head.request),
        );
        probe::answer(actor, id, head.shape, head.timeout, body, &self.answer)
    }

    fn park(&mut self, head: &RequestHead, body: &Body) -> Result<(), Refusal> {
        let to = self.last_target.take();
        match (self.backlogs.park(now(), head, body.as_bytes()), to) {
            (Parked::No, _) => return Err(Refusal::Full),
            (Parked::First, Some((_, to))) => self.wait_for_room(to),
            _ => {}
        }
        self.has_parked = true;
        Ok(())
    }

    fn wait_for_room(&mut self, to: Arc<dyn Endpoint>) {
        metrics::found_full(to.interface().name);
        self.recipients.insert(to.number(), Arc::clone(&to));
        self.waits.spawn(erased(find_room(to)));
    }

    #[inline]
    fn deliver(
        &self,
        to: &dyn Endpoint,
        conversions: Option<&CallConversions>,
        head: &RequestHead,
        body: &Body,
        room: Option<&Reservation>,
    ) -> Result<(), Refusal> {
        let port = (head.request > 0)
            .then(|| RemotePort::new(Arc::clone(&self.answer), RequestId(head.request)));
        let mut head = MessageHead {
            target: head.target,
            id: head.id,
            shape: head.shape,
            token: token_of(head),
            deadline: head.timeout,
            has_short_wait: head.has_short_wait,
            trace: head.trace,
        };
        let _sender = self.guarded.as_ref().map(|peer| {
            head.token = peer.token(head.token);
            UntrustedSender::enter(Some(peer))
        });
        match conversions {
            None => to.deliver(&head, body, port, room),
            Some(conversions) => to.deliver_converted(&head, body, port, room, conversions),
        }
    }

    /// Refuses a parked message. A cast goes to the `#[undelivered]` hook, as it would from a
    /// mailbox.
    fn refuse_parked(&mut self, to: &dyn Endpoint, head: &RequestHead, body: &Body, why: Refusal) {
        if head.request == 0 {
            let system = self.system.clone();
            let conversions = self.schemas.conversions(to.interface()).unwrap_or_default();
            let _sender = UntrustedSender::enter(self.guarded.as_ref());
            system.receive(|| to.undelivered(head.id, head.shape, body, &conversions));
        }
        self.refuse(head, why);
    }

    /// Refuses a request. A call is answered at once, while refusals of casts are batched.
    fn refuse(&mut self, head: &RequestHead, refusal: Refusal) {
        let failure = Failure::Refused(refusal);
        let refused = convert::refused(head.request, head.target, head.id, &failure);
        if head.request == 0 {
            if !self.refused.add(&refused) {
                self.log_untold(&refused);
            }
        } else if self.session.is_open() {
            self.session.send_frame(&Frame::Refusal(refused));
        }
    }

    /// Reports casts of the peer whose refusal cannot be sent.
    fn log_untold(&self, refused: &Refused) {
        let message = "a cast from another node was not handled, and that node cannot be told";
        self.log_lost(refused, message);
    }

    fn log_lost(&self, refused: &Refused, message: &str) {
        let casts = RefusedCasts::count_of(refused);
        metrics::lost_many(metrics::REMOTE, convert::failure(refused).label(), casts);
        if let Some(last_10s) = self.dead_letters.count() {
            tracing::warn!(
                target: "quorate::dead_letter",
                last_10s,
                casts,
                peer = %self.session.peer(),
                actor = refused.target,
                message_id = format_args!("{:016x}", refused.id),
                why = convert::describe(refused),
                "{message}"
            );
        }
    }
}

#[inline]
fn token_of(head: &RequestHead) -> FencingToken {
    let RequestHead {
        singleton, epoch, ..
    } = *head;
    FencingToken { singleton, epoch }
}

async fn find_room(to: Arc<dyn Endpoint>) -> FoundRoom {
    let room = Arc::clone(&to).wait_for_room().await;
    FoundRoom::Mailbox(to, room)
}

/// Returns the time by tokio's clock, which the deadlines in mailboxes also use.
fn now() -> Instant {
    tokio::time::Instant::now().into_std()
}
