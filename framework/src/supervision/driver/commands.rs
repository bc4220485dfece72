//! Carries out the commands of the state machine, and logs restarts, kills and stuck actors.

use std::sync::Arc;
use std::time::Duration;

use super::{ChildEntry, Deferred, Driver};
use crate::actor::start::child::{ReportTo, StuckActor};
use crate::actor::start::default_restart;
use crate::header::exit::log_failure;
use crate::header::policy::Shutdown;
use crate::header::signals::Signal;
use crate::metrics;
use crate::runtime::log_limiter::log_limited;
use crate::supervision::error::ChildError;
use crate::supervision::state::{ChildState, Command, Key};
use crate::supervision::{DEFAULT_INTENSITY, DEFAULT_PERIOD};

impl Driver {
    pub(super) fn carry_out(&mut self, command: Command<ChildEntry>) {
        match command {
            Command::Start(key) => {
                if let Some(entry) = self.state.entry(key) {
                    if let Some(ChildState::Starting(cause)) = self.state.child_state(key)
                        && cause.is_restart()
                    {
                        metrics::restarted(entry.child.header().type_name());
                        log_restart(entry);
                        default_restart::warn_if_stopped(&*entry.child);
                    }
                    Arc::clone(&entry.child).start(self.report_to.clone().into_report(key));
                }
            }
            Command::StartDormant(key) => {
                if let Some(entry) = self.state.entry(key) {
                    Arc::clone(&entry.child).start_dormant(self.report_to.clone().into_report(key));
                }
            }
            Command::Stop(key) => {
                if let Some(entry) = self.state.entry(key) {
                    entry.child.signal(Signal::Shutdown);
                }
            }
            Command::Kill(key) => {
                if let Some(entry) = self.state.entry(key) {
                    entry.child.signal(Signal::Kill);
                    let shutdown = entry.child.policy().shutdown;
                    if shutdown != Shutdown::Kill {
                        log_kill(entry, shutdown);
                        self.unclean_exits.add_killed(entry.child.header());
                    }
                }
            }
            Command::Retry(key) => self.retries.push_back(key),
            Command::Close(key) => {
                if let Some(entry) = self.state.entry_mut(key) {
                    self.deferred
                        .push(Deferred::Close(Arc::clone(&entry.child)));
                    self.deferred
                        .reply_to_all(entry.take_terminate_replies(), Ok(()));
                }
            }
            Command::Remove(_, entry) => self.remove(entry),
            Command::GiveUp(_, entry) => self.give_up(entry),
            Command::ReportPause(key, pause) => {
                if let Some(entry) = self.state.entry(key) {
                    log_pause(entry, pause);
                }
            }
            Command::ReportStuck(key) => self.report_stuck(key),
            Command::Booted => {
                if let Some(booted) = self.booted.take() {
                    let _ = booted.send(());
                }
            }
            Command::End(outcome) => self.outcome = Some(outcome),
        }
    }

    fn remove(&mut self, mut entry: ChildEntry) {
        self.deferred
            .reply_to_all(entry.take_terminate_replies(), Ok(()));
        if let Some(id) = entry.id() {
            self.ids.remove(id);
        }
        if entry.is_declared() {
            self.deferred.push(Deferred::Close(entry.child));
        } else {
            self.deferred.push(Deferred::CloseAndRemove(entry.child));
        }
    }

    #[cold]
    fn give_up(&mut self, entry: ChildEntry) {
        let header = entry.child.header_ref();
        self.remove(entry);
        let last_exit = header.last_exit().map(tracing::field::display);
        if header.lease().is_some() {
            log_failure!(
                &header,
                WARN,
                "an actor had too many restarts: the holder of its lease decides when and where it starts again",
                last_exit
            );
        } else if let ReportTo::Root(root) = &self.report_to {
            log_limited!(
                target: "quorate::exit", ERROR,
                "an actor is given up after too many restarts: its refs answer `Gone`. Restart the program, or spawn the actor again. A `backoff`, or a supervisor with a higher `intensity`, outlasts more failures",
                path = header.path(), actor = header.type_name(), last_exit,
                intensity = DEFAULT_INTENSITY, period = ?DEFAULT_PERIOD
            );
            self.deferred
                .push(Deferred::NotifyGivenUp(Arc::clone(root), header));
        }
    }

    fn report_stuck(&mut self, key: Key) {
        let Some(entry) = self.state.entry_mut(key) else {
            return;
        };
        let replies = entry.take_terminate_replies();
        let header = entry.child.header();
        let handler: Arc<str> = header.handling().into();
        log_limited!(
            target: "quorate::exit", ERROR,
            "an actor is stuck: its handler survived a kill, because it does not yield. Move blocking code to `spawn_blocking`",
            path = header.path(), actor = header.type_name(), handler = handler.to_string()
        );
        let stuck = StuckActor {
            header: entry.child.header_ref(),
            path: header.path(),
            handler: Arc::clone(&handler),
        };
        self.deferred
            .push(Deferred::GiveUp(entry.child.header_ref(), handler));
        self.deferred.reply_to_all(replies, Err(ChildError::Stuck));
        self.add_stuck(vec![stuck]);
    }
}

fn log_restart(entry: &ChildEntry) {
    let (header, policy) = (entry.child.header(), entry.child.policy());
    log_limited!(
        target: "quorate::supervision", INFO, "a child is restarted",
        path = header.path(), actor = header.type_name(), restarts = header.incarnation(),
        last_exit = header.last_exit().map(tracing::field::display),
        restart = ?policy.restart, shutdown = ?policy.shutdown
    );
}

#[cold]
fn log_pause(entry: &ChildEntry, pause: Duration) {
    log_limited!(
        target: "quorate::supervision", ERROR,
        "a pool had too many restarts: it lends no workers until a pause is over. A higher `intensity` on its spec outlasts more failures",
        path = entry.child.header().path(), ?pause
    );
}

fn log_kill(entry: &ChildEntry, shutdown: Shutdown) {
    let header = entry.child.header();
    log_limited!(
        target: "quorate::supervision", WARN,
        "a child is killed: it did not stop within its shutdown timeout, or its supervisor was killed",
        path = header.path(), actor = header.type_name(), ?shutdown
    );
}
