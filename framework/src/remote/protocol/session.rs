//! The session between two nodes: which answers each end waits for, and what each frame means.
//!
//! ```text
//!            handle_frame(frame) -> Action            handle_timeout(now) -> Pulse
//!   open ----------------- Action::Close | Pulse::Dead -----------------> close() -> closed
//!                                                                           |
//!                                                                           `-> Leftovers
//! ```
//!
//! `Action` and `Pulse` are instructions to the *driver*, the code that owns the socket.
//! `Leftovers` are the callers, lookups and monitors that still waited when the session closed.
//!
//! The rules that both ends keep are W15 to W38 of the wire format.
//! This module applies them: it numbers requests, matches answers with their callers, and ends the
//! session after a violation. Each table has a bound with a name.
//!
//! Each caller watches its own deadline, and calls [`Session::forget`] when it has passed. The
//! session tracks only the deadlines of the heartbeat.
//!
//! Pure: takes `now`, sends nothing and finds no actors. Callers and watchers belong to the driver,
//! see [`Handles`].

use std::collections::HashMap;
use std::time::{Duration, Instant};

pub use super::action::{Action, CloseReason, Leftovers, Pulse};
use super::liveness::{Liveness, Silence};
use super::number_map::NumberMap;
use crate::remote::wire::code;
use crate::remote::wire::frame::{Frame, Outcome, Refused};

/// Calls of one end that may wait for their replies in one session.
pub const CALLS_MAX: usize = 65_536;
/// Lookups of one end that may wait for their answers in one session.
pub const LOOKUPS_MAX: usize = 1024;
/// Monitors that one end may hold over one session.
pub const MONITORS_MAX: usize = 65_536;

/// The values that the driver keeps in a session. The session never looks into them.
pub trait Handles {
    /// Waits for a call's reply.
    type Caller;
    /// Waits for the answer to a lookup, or to a request for a permit.
    type Seeker;
    /// Watches an actor of the peer.
    type Watcher;
    /// Watches a local actor for the peer.
    type Watch;
}

/// The intervals after which a silent session is checked, and ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Heartbeat {
    /// A ping is sent at the latest after this long without a byte from the peer. Also, an end that
    /// has written nothing for this long tells the peer that it is alive.
    pub ping_after: Duration,
    /// The session ends after so long without a byte from the peer.
    pub dead_after: Duration,
}

impl Default for Heartbeat {
    /// Pings after 1 s of silence, and ends the session after 5 s.
    fn default() -> Self {
        Self {
            ping_after: Duration::from_secs(1),
            dead_after: Duration::from_secs(5),
        }
    }
}

/// The reason why a call, a lookup or a monitor could not be added to the session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotEntered {
    /// The table has reached its bound.
    Full,
    /// The session has ended.
    Closed,
}

/// One end of a session.
#[derive(Debug)]
pub struct Session<H: Handles> {
    liveness: Liveness,
    /// The number of the last ping and the time when it was sent, until its pong comes.
    last_ping: Option<(u64, Instant)>,
    closed: bool,
    /// The last number that a call, a lookup or a ping was given. 0 is no number.
    last_number: u64,
    callers: NumberMap<H::Caller>,
    seekers: HashMap<u64, H::Seeker>,
    /// The requests for permits with their targets, by the numbers of their pings.
    permit_seekers: HashMap<u64, (H::Seeker, u64)>,
    watchers: HashMap<u64, H::Watcher>,
    watches: HashMap<u64, H::Watch>,
}

impl<H: Handles> Session<H> {
    /// Creates a session whose handshake ended at `now`.
    pub fn new(now: Instant, heartbeat: Heartbeat) -> Self {
        Self {
            liveness: Liveness::new(now, heartbeat),
            last_ping: None,
            closed: false,
            last_number: 0,
            callers: NumberMap::default(),
            seekers: HashMap::new(),
            permit_seekers: HashMap::new(),
            watchers: HashMap::new(),
            watches: HashMap::new(),
        }
    }

    /// Returns true after [`Session::close`].
    pub fn is_closed(&self) -> bool {
        self.closed
    }

    /// Returns a number for a call. Send the request next, or [`Session::forget`] the call.
    ///
    /// # Errors
    /// [`NotEntered`] and the caller, when [`CALLS_MAX`] calls wait or the session has ended.
    pub fn call(&mut self, caller: H::Caller) -> Result<u64, (NotEntered, H::Caller)> {
        match self.room(self.callers.len(), CALLS_MAX) {
            Ok(()) => {
                let number = self.number();
                self.callers.insert(number, caller);
                Ok(number)
            }
            Err(why) => Err((why, caller)),
        }
    }

    /// Returns the number of calls that wait for their replies.
    pub(crate) fn waiting_calls(&self) -> usize {
        self.callers.len()
    }

    /// Removes a call whose caller has gone on. A late reply will be ignored.
    pub fn forget(&mut self, request: u64) -> Option<H::Caller> {
        self.callers.remove(&request)
    }

    /// Enters a lookup. Send the frame next.
    ///
    /// # Errors
    /// [`NotEntered`] when [`LOOKUPS_MAX`] lookups wait or the session has ended.
    pub fn lookup(
        &mut self,
        name: &str,
        actor: &str,
        seeker: H::Seeker,
    ) -> Result<Frame, NotEntered> {
        self.room(self.seekers.len(), LOOKUPS_MAX)?;
        let lookup = self.number();
        self.seekers.insert(lookup, seeker);
        Ok(Frame::Lookup {
            lookup,
            name: name.to_owned(),
            actor: actor.to_owned(),
        })
    }

    /// Enters a monitor of the peer's `target` under a number that this end has not used in this
    /// session. Send the frame next.
    ///
    /// # Errors
    /// [`NotEntered`] and the watcher, when this end holds [`MONITORS_MAX`] monitors or the session
    /// has ended.
    pub fn monitor(
        &mut self,
        monitor: u64,
        target: u64,
        watcher: H::Watcher,
    ) -> Result<Frame, (NotEntered, H::Watcher)> {
        if let Err(why) = self.room(self.watchers.len(), MONITORS_MAX) {
            return Err((why, watcher));
        }
        self.watchers.insert(monitor, watcher);
        Ok(Frame::Monitor {
            monitor,
            target,
            is_permit: false,
        })
    }

    /// Enters a monitor that is a permit to cast (rule W63). Send the frames next. `seeker` is
    /// answered when the peer has read them, and so after the `Down` of a refusal.
    ///
    /// # Errors
    /// As for [`monitor`](Self::monitor).
    pub(crate) fn ask_for_permit(
        &mut self,
        monitor: u64,
        target: u64,
        watcher: H::Watcher,
        seeker: H::Seeker,
    ) -> Result<[Frame; 2], (NotEntered, H::Watcher)> {
        self.monitor(monitor, target, watcher)?;
        let nonce = self.number();
        self.permit_seekers.insert(nonce, (seeker, target));
        Ok([
            Frame::Monitor {
                monitor,
                target,
                is_permit: true,
            },
            Frame::Ping { nonce },
        ])
    }

    /// Returns whether less than a quarter of the monitors are set. Permits are kept only then, to
    /// leave the rest to the program.
    pub(crate) fn has_room_for_permit(&self) -> bool {
        self.watchers.len() < MONITORS_MAX / 4
    }

    /// Removes a monitor. Returns its watcher and the frame to send next, or `None` when the `Down`
    /// came first.
    pub fn demonitor(&mut self, monitor: u64) -> Option<(H::Watcher, Frame)> {
        self.watchers
            .remove(&monitor)
            .map(|watcher| (watcher, Frame::Demonitor { monitor }))
    }

    /// Records the watch for a monitor of the peer. Call this before watching the actor itself, or
    /// the actor's end could be reported before the session knows the monitor.
    ///
    /// # Errors
    /// The watch, when the session has ended.
    pub fn watching(&mut self, monitor: u64, watch: H::Watch) -> Result<(), H::Watch> {
        if self.closed {
            return Err(watch);
        }
        self.watches.insert(monitor, watch);
        Ok(())
    }

    /// Ends the watch of an actor that has ended. Returns the `Down` to send, or `None` when the
    /// peer has withdrawn the monitor.
    pub fn downed(&mut self, monitor: u64, outcome: Outcome) -> Option<Frame> {
        self.watches
            .remove(&monitor)
            .map(|_| Frame::Down { monitor, outcome })
    }

    /// Notes that bytes arrived from the peer. They prove that it lives, whole frames or not.
    pub fn handle_bytes(&mut self, now: Instant) {
        self.liveness.handle_bytes(now);
    }

    /// Notes that the driver is not reading for a while, so that the silence is not blamed on the
    /// peer. Returns a sign of life if one is due.
    #[cfg(feature = "mutations")]
    pub fn handle_pause(&mut self, now: Instant) -> Option<Frame> {
        self.handle_bytes(now);
        self.sign_of_life(now)
    }

    /// Returns a frame to send when this end has written nothing for [`Heartbeat::ping_after`]
    /// (rule W36).
    ///
    /// Call this after each read. Otherwise an end that only reads, because it is working through a
    /// backlog of casts, would seem dead to its peer.
    pub fn sign_of_life(&mut self, now: Instant) -> Option<Frame> {
        let is_due = self.liveness.take_sign_of_life(now);
        is_due.then_some(Frame::Pong { nonce: 0 })
    }

    /// Notes that bytes were written to the peer.
    pub fn handle_written(&mut self, now: Instant) {
        self.liveness.handle_written(now);
    }

    /// Returns what the driver must do for a frame of the peer. The heartbeat does not count
    /// frames: report their bytes with [`Session::handle_bytes`].
    pub fn handle_frame(&mut self, frame: Frame) -> Action<H> {
        if self.closed {
            return Action::None;
        }
        match frame {
            Frame::Request { head, archive } => Action::Deliver { head, archive },
            Frame::Reply { head, archive } => match self.callers.remove(&head.request) {
                Some(caller) => Action::Reply {
                    caller,
                    head,
                    archive,
                },
                None => self.was_numbered(head.request, "a reply to a call that was never made"),
            },
            Frame::Refusal(refused) => self.on_refusal(refused),
            Frame::Lookup {
                lookup,
                name,
                actor,
            } => Action::Resolve {
                lookup,
                name,
                actor,
            },
            Frame::LookupAnswer {
                lookup,
                target,
                outcome,
            } => {
                let answer = if outcome.code == code::lookup::FOUND {
                    Ok(target)
                } else {
                    Err(outcome)
                };
                match self.seekers.remove(&lookup) {
                    Some(seeker) => Action::Found { seeker, answer },
                    None => self.was_numbered(lookup, "an answer to a lookup that was never made"),
                }
            }
            Frame::Monitor {
                monitor,
                target,
                is_permit,
            } => self.on_monitor(monitor, target, is_permit),
            Frame::Demonitor { monitor } => match self.watches.remove(&monitor) {
                Some(watch) => Action::Unwatch { watch },
                None => Action::None, // The `Demonitor` crossed the `Down` on the way.
            },
            Frame::Down { monitor, outcome } => match self.watchers.remove(&monitor) {
                Some(watcher) => Action::Down { watcher, outcome },
                None => Action::None, // The `Down` crossed the `Demonitor` on the way.
            },
            Frame::Ping { nonce } => {
                self.liveness.handle_ping();
                Action::Send(Frame::Pong { nonce })
            }
            Frame::Pong { nonce } => self.on_pong(nonce),
            Frame::Goodbye { outcome } => Action::Close(CloseReason::Goodbye(outcome)),
            Frame::Hello { .. } => {
                Action::Close(CloseReason::Violation("a hello within a session"))
            }
        }
    }

    /// Returns what the driver must do at `now` for the heartbeat.
    #[cfg(feature = "mutations")]
    pub fn handle_timeout(&mut self, now: Instant) -> Pulse {
        self.handle_timeout_with(now, None)
    }

    /// As [`handle_timeout`](Self::handle_timeout). While nothing waits for the peer, pings are
    /// put off by `idle_pause` (rule W47).
    pub(crate) fn handle_timeout_with(
        &mut self,
        now: Instant,
        idle_pause: Option<Duration>,
    ) -> Pulse {
        if self.closed {
            return Pulse::Quiet;
        }
        let waits = self.callers.len() + self.seekers.len() + self.watchers.len() > 0;
        match self
            .liveness
            .handle_timeout(now, idle_pause.filter(|_| !waits))
        {
            Silence::Harmless => Pulse::Quiet,
            Silence::Fatal => Pulse::Dead,
            Silence::NeedsPing => {
                let nonce = self.number();
                self.last_ping = Some((nonce, now));
                Pulse::Ping(Frame::Ping { nonce })
            }
        }
    }

    /// Returns the time for the next [`Session::handle_timeout`].
    pub fn next_deadline(&self) -> Instant {
        self.liveness.next_deadline()
    }

    /// Whether pings are put off. The next write then brings the deadline forward.
    pub(crate) fn is_idle(&self) -> bool {
        self.liveness.is_idle()
    }

    /// See [`Liveness::align_pings`].
    pub(crate) fn align_pings(&mut self, origin: Instant) {
        self.liveness.align_pings(origin);
    }

    /// Removes the calls with a higher number than `last_call`, and returns them in their order.
    pub(crate) fn take_unread(&mut self, last_call: u64) -> Vec<H::Caller> {
        let unread = self.callers.extract_if(|number, _| *number > last_call);
        let unread = in_order(&mut unread.collect::<NumberMap<_>>());
        unread.map(|(_, caller)| caller).collect()
    }

    /// Ends the session and returns all that waited in it. Frames are ignored from now on.
    pub fn close(&mut self) -> Leftovers<H> {
        self.closed = true;
        Leftovers {
            callers: in_order(&mut self.callers)
                .map(|(_, caller)| caller)
                .collect(),
            seekers: in_order(&mut self.seekers)
                .map(|(_, seeker)| seeker)
                .chain(in_order(&mut self.permit_seekers).map(|(_, (seeker, _))| seeker))
                .collect(),
            watchers: in_order(&mut self.watchers)
                .map(|(_, watcher)| watcher)
                .collect(),
            watches: in_order(&mut self.watches)
                .map(|(_, watch)| watch)
                .collect(),
        }
    }

    fn on_refusal(&mut self, refused: Refused) -> Action<H> {
        if refused.request == 0 {
            return Action::DeadLetter(refused);
        }
        match self.callers.remove(&refused.request) {
            Some(caller) => Action::Refused { caller, refused },
            None => self.was_numbered(refused.request, "a refusal of a call that was never made"),
        }
    }

    fn on_pong(&mut self, nonce: u64) -> Action<H> {
        if let Some((seeker, target)) = self.permit_seekers.remove(&nonce) {
            let answer = Ok(target);
            return Action::Found { seeker, answer };
        }
        match self.last_ping.take_if(|(ping, _)| *ping == nonce) {
            Some((_, at)) => {
                Action::RoundTrip(self.liveness.heard_at().saturating_duration_since(at))
            }
            None => Action::None,
        }
    }

    fn on_monitor(&mut self, monitor: u64, target: u64, is_permit: bool) -> Action<H> {
        if self.watches.contains_key(&monitor) {
            return Action::Close(CloseReason::Violation("two monitors of one number"));
        }
        if self.watches.len() < MONITORS_MAX {
            return Action::Watch {
                monitor,
                target,
                is_permit,
            };
        }
        // Rule W31. No violation: a `Demonitor` that makes room may still be on its way.
        let outcome = Outcome {
            code: code::exit::MONITORS_FULL,
            detail: String::new(),
        };
        Action::Send(Frame::Down { monitor, outcome })
    }

    /// Handles an answer that no caller waits for (rule W16). That is harmless if the caller has
    /// given up, but an answer with a number that was never used is a violation.
    fn was_numbered(&self, number: u64, violation: &'static str) -> Action<H> {
        if number == 0 || number > self.last_number {
            Action::Close(CloseReason::Violation(violation))
        } else {
            Action::None
        }
    }

    fn room(&self, length: usize, length_max: usize) -> Result<(), NotEntered> {
        if self.closed {
            Err(NotEntered::Closed)
        } else if length >= length_max {
            Err(NotEntered::Full)
        } else {
            Ok(())
        }
    }

    fn number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }
}

/// Empties a table, its entries in the order in which they were made.
fn in_order<T, S: Default>(table: &mut HashMap<u64, T, S>) -> std::vec::IntoIter<(u64, T)> {
    let mut entries: Vec<(u64, T)> = std::mem::take(table).into_iter().collect();
    entries.sort_unstable_by_key(|(number, _)| *number);
    entries.into_iter()
}
