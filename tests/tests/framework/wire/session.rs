//! Two sessions connected in virtual time: the actions that each end reports, and that no caller
//! waits for ever.

use std::time::Instant;

use bytes::Bytes;
use quorate::remote::code;
use quorate::remote::frame::{Frame, RequestHead};
use quorate::remote::incoming::Incoming;
use quorate::remote::outgoing::Outgoing;
use quorate::remote::session::{Action, CloseReason, Handles, Heartbeat, Pulse, Session};
use rkyv::util::AlignedVec;
use tests::frames::{cast_head, feed, outcome, reply};

/// Handle types of the test's driver: plain names.
#[derive(Debug)]
struct NamedHandles;

impl Handles for NamedHandles {
    type Caller = &'static str;
    type Seeker = &'static str;
    type Watcher = &'static str;
    type Watch = &'static str;
}

/// Two sessions and the bytes between them.
struct Pair {
    now: Instant,
    ends: [End; 2],
}

/// Session, its buffers, and the actions that it has reported.
struct End {
    session: Session<NamedHandles>,
    outgoing: Outgoing,
    incoming: Incoming,
    actions: Vec<String>,
}

impl Pair {
    fn new() -> Self {
        let now = Instant::now();
        let end = || End {
            session: Session::new(now, Heartbeat::default()),
            outgoing: Outgoing::new(),
            incoming: Incoming::new(),
            actions: Vec::new(),
        };
        Self {
            now,
            ends: [end(), end()],
        }
    }

    fn send(&mut self, from: usize, frame: &Frame) {
        self.ends[from].outgoing.frame(frame).expect("room");
    }

    /// Moves bytes in both directions until none are left.
    ///
    /// Answers as a driver would whose node has one actor, `ledger`.
    fn drive(&mut self) {
        for _ in 0..100 {
            let mut moved = false;
            for (from, to) in [(0, 1), (1, 0)] {
                let batch = self.ends[from].outgoing.take(AlignedVec::new());
                self.ends[from].outgoing.written(batch.len());
                moved |= !batch.is_empty();
                let now = self.now;
                let end = &mut self.ends[to];
                if !batch.is_empty() {
                    end.session.handle_bytes(now);
                }
                feed(&mut end.incoming, &batch);
                while let Some(frame) = end.incoming.poll().expect("frames") {
                    end.handle(frame);
                }
            }
            if !moved {
                return;
            }
        }
        panic!("the two ends never come to rest");
    }

    fn take_actions(&mut self, end: usize) -> Vec<String> {
        std::mem::take(&mut self.ends[end].actions)
    }
}

impl End {
    fn handle(&mut self, frame: Frame) {
        match self.session.handle_frame(frame) {
            Action::None => {}
            Action::Send(frame) => self.outgoing.frame(&frame).expect("room"),
            Action::Resolve { lookup, name, .. } => {
                let found = name == "ledger";
                let code = if found {
                    code::lookup::FOUND
                } else {
                    code::lookup::NOT_FOUND
                };
                let answer = Frame::LookupAnswer {
                    lookup,
                    target: 7,
                    outcome: outcome(code, ""),
                };
                self.outgoing.frame(&answer).expect("room");
            }
            Action::Deliver { head, archive } => {
                self.actions
                    .push(format!("deliver {} {}", head.target, archive.len()));
                if head.request > 0 {
                    self.outgoing
                        .frame(&reply(head.request, archive))
                        .expect("room");
                }
            }
            Action::Watch {
                monitor, target, ..
            } => {
                self.session.watching(monitor, "watch").expect("open");
                self.actions.push(format!("watch {target}"));
            }
            Action::Close(reason) => {
                let left = self.session.close();
                self.actions.push(format!(
                    "close {reason:?} {:?} {:?}",
                    left.callers, left.watchers
                ));
            }
            other => self.actions.push(format!("{other:?}")),
        }
    }
}

#[test]
fn a_lookup_a_call_and_a_monitor_are_answered() {
    let mut pair = Pair::new();
    let lookup = pair.ends[0]
        .session
        .lookup("ledger", "shop::Ledger", "seeker")
        .expect("room");
    pair.send(0, &lookup);
    pair.drive();
    assert_eq!(
        pair.take_actions(0),
        ["Found { seeker: \"seeker\", answer: Ok(7) }"]
    );

    let request = pair.ends[0].session.call("caller").expect("room");
    let head = RequestHead {
        request,
        ..cast_head(7)
    };
    pair.send(
        0,
        &Frame::Request {
            head,
            archive: Bytes::from_static(b"abc"),
        },
    );
    pair.drive();
    assert_eq!(pair.take_actions(1), ["deliver 7 3"]);
    assert_eq!(
        pair.take_actions(0),
        [
            "Reply { caller: \"caller\", head: Reply { request: 2, singleton: 0, epoch: 0 }, archive: b\"abc\" }"
        ]
    );

    let monitor = 3;
    let frame = pair.ends[0]
        .session
        .monitor(monitor, 7, "watcher")
        .expect("room");
    pair.send(0, &frame);
    pair.drive();
    assert_eq!(pair.take_actions(1), ["watch 7"]);
    let down = pair.ends[1]
        .session
        .downed(monitor, outcome(code::exit::KILLED, ""))
        .expect("watched");
    pair.send(1, &down);
    pair.drive();
    assert!(pair.take_actions(0)[0].starts_with("Down { watcher: \"watcher\""));
    assert!(
        pair.ends[1]
            .session
            .downed(monitor, outcome(0, ""))
            .is_none(),
        "one monitor, one Down"
    );
}

#[test]
fn a_late_reply_is_ignored_and_a_reply_without_a_call_ends_the_session() {
    let mut pair = Pair::new();
    let request = pair.ends[0].session.call("caller").expect("room");
    assert_eq!(pair.ends[0].session.forget(request), Some("caller"));
    pair.send(1, &reply(request, Bytes::new()));
    pair.drive();
    assert!(pair.take_actions(0).is_empty());

    pair.ends[0].session.call("another").expect("room");
    pair.send(1, &reply(99, Bytes::new()));
    pair.drive();
    assert_eq!(
        pair.take_actions(0),
        ["close Violation(\"a reply to a call that was never made\") [\"another\"] []"]
    );
    pair.send(1, &Frame::Ping { nonce: 1 });
    pair.drive();
    assert!(
        pair.take_actions(0).is_empty(),
        "a closed session ignores frames"
    );
}

#[test]
fn a_silent_peer_is_pinged_and_then_declared_dead() {
    let mut pair = Pair::new();
    let start = pair.now;
    let Heartbeat {
        ping_after,
        dead_after,
    } = Heartbeat::default();
    let session = &mut pair.ends[0].session;
    assert_eq!(session.next_deadline(), start + ping_after);
    assert_eq!(session.handle_timeout(start + ping_after / 2), Pulse::Quiet);
    assert!(matches!(
        session.handle_timeout(start + ping_after),
        Pulse::Ping(_)
    ));
    assert_eq!(session.next_deadline(), start + dead_after);
    assert_eq!(
        session.handle_timeout(start + ping_after),
        Pulse::Quiet,
        "one ping for one silence"
    );
    assert_eq!(session.handle_timeout(start + dead_after), Pulse::Dead);
}

#[test]
fn a_peer_that_answers_pings_stays_connected() {
    let mut pair = Pair::new();
    let start = pair.now;
    for _ in 0..20 {
        pair.now = pair.ends[0].session.next_deadline();
        let now = pair.now;
        match pair.ends[0].session.handle_timeout(now) {
            Pulse::Ping(ping) => pair.send(0, &ping),
            other => panic!("expected a ping, got {other:?}"),
        }
        pair.drive();
    }
    assert_eq!(pair.now - start, Heartbeat::default().ping_after * 20);
}

#[test]
fn a_goodbye_ends_the_session_with_its_calls_and_monitors() {
    let mut pair = Pair::new();
    pair.ends[0].session.call("caller").expect("room");
    pair.ends[0].session.monitor(1, 1, "watcher").expect("room");
    let goodbye = CloseReason::Shutdown
        .goodbye()
        .expect("a shutdown is actions");
    pair.send(1, &Frame::Goodbye { outcome: goodbye });
    pair.drive();
    let actions = pair.take_actions(0);
    assert!(
        actions[0].ends_with("[\"caller\"] [\"watcher\"]"),
        "{actions:?}"
    );
}

#[test]
fn a_demonitor_that_crosses_its_down_has_no_effect() {
    let mut pair = Pair::new();
    let monitor = 3;
    let frame = pair.ends[0]
        .session
        .monitor(monitor, 7, "watcher")
        .expect("room");
    pair.send(0, &frame);
    pair.drive();
    pair.take_actions(1);
    let down = pair.ends[1]
        .session
        .downed(monitor, outcome(0, ""))
        .expect("watched");
    pair.send(1, &down);
    let (_, demonitor) = pair.ends[0].session.demonitor(monitor).expect("it is set");
    pair.send(0, &demonitor);
    pair.drive();
    assert!(pair.take_actions(0).is_empty() && pair.take_actions(1).is_empty());
}

#[test]
fn a_paused_reader_sends_pongs_and_does_not_count_the_pause_as_silence() {
    let mut pair = Pair::new();
    let start = pair.now;
    let Heartbeat {
        ping_after,
        dead_after,
    } = Heartbeat::default();
    let session = &mut pair.ends[0].session;
    assert_eq!(session.handle_pause(start + ping_after / 2), None);
    assert_eq!(
        session.handle_pause(start + ping_after),
        Some(Frame::Pong { nonce: 0 })
    );
    assert_eq!(session.handle_pause(start + ping_after), None);
    let late = start + dead_after * 3;
    assert!(session.handle_pause(late).is_some());
    assert_eq!(session.handle_timeout(late), Pulse::Quiet);
}
