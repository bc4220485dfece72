//! Actor at either end of a link, which logs the signals that it receives.

use std::time::Duration;

use quorate::lifecycle::ExitError;
use quorate::prelude::*;
use quorate::testing::Log;

/// Logs its messages, its signals and its end.
#[actor(restart = temporary, mailbox = 4)]
pub(crate) struct Side {
    log: Log,
}

#[actor(local)]
impl Side {
    #[init]
    fn new(log: Log, traps: bool, cx: &mut Context<Self>) -> Self {
        cx.trap_exits(traps);
        Self { log }
    }

    /// Links to the other side.
    pub fn link(&mut self, other: ActorRef<Side>, cx: &mut Context<Self>) -> Result<(), LinkError> {
        cx.link(&other)
    }

    /// Sleeps, then removes the link to the other side.
    pub async fn unlink(&mut self, other: ActorRef<Side>, after: Duration, cx: &mut Context<Self>) {
        tokio::time::sleep(after).await;
        cx.unlink(&other);
    }

    /// Logs this number.
    pub fn note(&mut self, what: u64) {
        self.log.add(format!("note {what}"));
    }

    /// Ends this incarnation with this reason.
    pub fn end(&mut self, reason: ExitReason, cx: &mut Context<Self>) {
        cx.stop_with(reason);
    }

    /// Sends three messages to the other side, then fails.
    pub fn send_and_end(&mut self, other: ActorRef<Side>, cx: &mut Context<Self>) {
        for n in 0..3 {
            other.note(n).cast().unwrap();
        }
        cx.fail("sent all");
    }

    /// Sends an exit signal to the other side.
    pub fn send_exit(
        &mut self,
        other: ActorRef<Side>,
        reason: ExitReason,
    ) -> Result<(), ExitError> {
        ActorRef::exit(&other, reason)
    }

    /// Keeps the handler waiting for this long.
    pub async fn sleep(&mut self, time: Duration) {
        tokio::time::sleep(time).await;
    }

    /// Traps exit signals from now on, or no longer.
    pub fn trap(&mut self, trap: bool, cx: &mut Context<Self>) {
        cx.trap_exits(trap);
    }

    #[info]
    fn info(&mut self, info: Info) {
        if let Info::Exit { actor, reason } = info {
            self.log.add(format!("{actor} {reason}"));
        }
    }

    #[stopped]
    fn stopped(&mut self, reason: &ExitReason) {
        self.log.add(format!("stopped: {reason}"));
    }
}

/// Side of a link, and its log.
pub(crate) type Logged = (ActorRef<Side>, Log);

pub(crate) async fn side(system: &System, traps: bool) -> Logged {
    let log = Log::default();
    let spec = Side::spec(log.clone(), traps);
    (system.spawn(spec).await.unwrap(), log)
}

/// Starts two linked sides. `traps` says whether the second one traps exit signals.
pub(crate) async fn linked(system: &System, traps: bool) -> (Logged, Logged) {
    let (one, other) = (side(system, false).await, side(system, traps).await);
    assert_eq!(one.0.link(other.0.clone()).await, Ok(Ok(())));
    (one, other)
}
