//! Server of the suite, which logs what happens to it, and the functions that start it.

use std::time::Duration;

use quorate::StartError;
use quorate::prelude::*;
use quorate::sending::Delayed;
use quorate::testing::{ActorWatch, Log};

/// Behaviour of a server's start.
#[derive(Clone, Copy, Debug)]
pub(crate) enum StartMode {
    /// Starts at once.
    Ready,
    /// Starts after this time.
    After(Duration),
    /// Answers "ignore".
    Ignore,
    /// Fails.
    Fail,
    /// Starts, and stops before its first message.
    StopAtOnce,
    /// Starts, and waits this long for a first message.
    Timeout(Duration),
    /// Starts, and continues with work before its first message.
    Continue,
}

/// Serves the requests of all cases.
#[actor(restart = temporary, mailbox = 16)]
pub(crate) struct Server {
    log: Log,
    works_left: u32,
    work_takes: Duration,
    timeout: Option<Delayed>,
    /// Reply port that is never used.
    unused_reply: Option<ReplyPort<()>>,
}

#[actor(local)]
impl Server {
    #[init]
    async fn new(
        mode: StartMode,
        log: Log,
        cx: &mut Context<Self>,
    ) -> Result<Option<Self>, String> {
        let mut timeout = None;
        match mode {
            StartMode::Ready => {}
            StartMode::After(time) => tokio::time::sleep(time).await,
            StartMode::Ignore => return Ok(None),
            StartMode::Fail => return Err("stopped".to_owned()),
            StartMode::StopAtOnce => cx.stop_with(ExitReason::shutdown_with("not today")),
            StartMode::Timeout(time) => timeout = Some(cx.me().timed_out().after(time)),
            StartMode::Continue => cx.go_on(),
        }
        Ok(Some(Self {
            log,
            works_left: 0,
            work_takes: Duration::from_secs(1),
            timeout,
            unused_reply: None,
        }))
    }

    /// Answers, which shows that the server runs.
    pub fn started_p(&mut self) -> bool {
        true
    }

    /// Logs this number and returns it.
    pub fn note(&mut self, what: u64) -> u64 {
        self.log.add(format!("note {what}"));
        what
    }

    /// Answers after this time.
    pub async fn delayed_answer(&mut self, after: Duration) -> &'static str {
        tokio::time::sleep(after).await;
        "delayed"
    }

    /// Answers after this time, and handles other messages meanwhile.
    pub fn reply_later(&mut self, after: Duration, cx: &mut Context<Self>, reply: ReplyPort<u64>) {
        let replies = async move {
            tokio::time::sleep(after).await;
            reply.send(7);
        };
        cx.spawn(replies).unwrap();
    }

    /// Begins to wait for the next message, with this timeout.
    pub fn call_within(&mut self, time: Duration, cx: &mut Context<Self>) {
        self.timeout = Some(cx.me().timed_out().after(time));
    }

    /// Ends the wait. Returns whether the message came in time.
    pub fn next_call(&mut self) -> bool {
        self.timeout.take().is_some_and(|timeout| timeout.cancel())
    }

    /// Logs that no message came in time.
    pub fn timed_out(&mut self) {
        self.timeout = None;
        self.log.add("timed out");
    }

    /// Ends this incarnation with this reason, and answers.
    pub fn stop_with(&mut self, reason: ExitReason, cx: &mut Context<Self>) {
        cx.stop_with(reason);
    }

    /// Ends this incarnation with this reason, without an answer.
    pub fn exit_with(&mut self, reason: ExitReason, cx: &mut Context<Self>, reply: ReplyPort<()>) {
        cx.stop_with(reason);
        self.unused_reply = Some(reply);
    }

    /// Panics.
    pub fn crash(&mut self) {
        panic!("crashed");
    }

    /// Continues with this many further steps of work, one after another.
    pub fn work(&mut self, works: u32, cx: &mut Context<Self>) {
        self.works_left = works;
        cx.go_on();
        cx.go_on();
    }

    /// Continues with work, and stops.
    pub fn work_and_stop(&mut self, cx: &mut Context<Self>) {
        cx.go_on();
        cx.stop();
    }

    /// Calls itself.
    pub async fn calling_self(&mut self, cx: &mut Context<Self>) -> Result<bool, CallError> {
        cx.me().started_p().await
    }

    /// Calls another server.
    pub async fn call_other(&mut self, other: ActorRef<Server>) -> Result<bool, CallError> {
        other.started_p().await
    }

    /// Links to another server.
    pub fn link(&mut self, other: ActorRef<Server>, trap: bool, cx: &mut Context<Self>) {
        cx.trap_exits(trap);
        cx.link(&other).unwrap();
    }

    /// Monitors another server.
    pub fn monitor(&mut self, other: ActorRef<Server>, cx: &mut Context<Self>) {
        cx.monitor(&other);
    }

    #[continued]
    async fn continued(&mut self, cx: &mut Context<Self>) {
        tokio::time::sleep(self.work_takes).await;
        self.log.add(format!("work, {} left", self.works_left));
        if let Some(left) = self.works_left.checked_sub(1) {
            self.works_left = left;
            cx.go_on();
        }
    }

    #[info]
    fn info(&mut self, info: Info) {
        if let Info::Exit { reason, .. } = info {
            self.log.add(format!("info: it {reason}"));
        }
    }

    #[down]
    fn down(&mut self, down: Down) {
        self.log.add(format!("down: it {}", down.reason));
    }

    #[stopped]
    fn stopped(&mut self, reason: &ExitReason) {
        self.log.add(format!("stopped: {reason}"));
    }
}

pub(crate) async fn server_of(system: &System) -> (ActorRef<Server>, Log) {
    let log = Log::default();
    let spec = Server::spec(StartMode::Ready, log.clone());
    (system.spawn(spec).await.unwrap(), log)
}

pub(crate) async fn server() -> (ActorRef<Server>, Log) {
    server_of(&System::new("test")).await
}

pub(crate) async fn started(mode: StartMode) -> (Result<ActorRef<Server>, StartError>, Log) {
    let log = Log::default();
    let spec = Server::spec(mode, log.clone());
    (System::new("test").spawn(spec).await, log)
}

/// Returns the exit reason of the server. `action` must end it.
pub(crate) async fn exit_of(server: &ActorRef<Server>, action: impl IntoFuture) -> ExitReason {
    let watch = ActorWatch::of(server);
    let _ = action.await;
    watch.ended().await
}

pub(crate) const SECOND: Duration = Duration::from_secs(1);
pub(crate) static TO_STOP: Name<Server> = Name::new("to_stop");
