//! The testbed of all rigs: starts processes, gives them orders, signals them, and waits for their
//! reports. A rig adds its cluster files, its orders and its checks, as a [`Rig`].
//!
//! ```text
//! process               one process and its signals
//! protocol, stdio       the lines between the driver and a process, and the process's side
//! cluster_file, ports   the files and the addresses of nodes
//! clock                 the clock that all processes share
//! ```

pub mod clock;
pub mod cluster_file;
pub mod ports;
pub mod process;
pub mod protocol;
pub mod stdio;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::fs::File;
use std::ops::{Deref, DerefMut};
use std::path::PathBuf;
use std::pin::pin;
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::io::BufReader;
use tokio::process::Command;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout_at};

use self::process::Process;
use self::protocol::{OrderId, Output};
use crate::Outcome;

/// The bound on lines that wait for the driver. Processes wait for room.
const EVENTS_MAX: usize = 16 * 1024;

/// The state of one rig, which takes the reports of the rig's processes.
pub trait Rig {
    /// An order to a process.
    type Order: Serialize;
    /// A report of a process.
    type Report: DeserializeOwned + Send + 'static;

    /// Takes a report. An error ends the run.
    fn note(&mut self, process: &str, report: Self::Report) -> Result<(), String>;
}

/// The rig of processes that take no orders and make no reports.
impl Rig for () {
    type Order = ();
    type Report = ();

    fn note(&mut self, _: &str, (): ()) -> Result<(), String> {
        Ok(())
    }
}

/// The processes of a run, each under a name or a number. Dropping the testbed kills them.
///
/// The testbed dereferences to its rig. It reads reports only while it waits, so a driver with
/// busy processes must use [`pass`](Self::pass) and [`during`](Self::during) for its own waits.
/// After the first failure of a process or of the rig's checks, each wait returns that failure.
pub struct Testbed<R: Rig> {
    rig: R,
    patience: Duration,
    processes: BTreeMap<String, Started>,
    last_order: OrderId,
    /// The process whose line or end has caused the first failure, and the error.
    failure: Option<(String, String)>,
    sender: mpsc::Sender<Event<R::Report>>,
    events: mpsc::Receiver<Event<R::Report>>,
}

/// The name of a process, and its line; `None` when its stdout has ended.
type Event<R> = (String, Option<Output<R>>);

struct Started {
    process: Process,
    /// The end of each error about the process, which names its log.
    hint: String,
    is_ready: bool,
    may_end: bool,
    has_ended: bool,
    open_orders: BTreeSet<OrderId>,
}

impl<R: Rig> Testbed<R> {
    /// Returns a testbed without processes, in which a wait fails after `patience`.
    pub fn with_rig(rig: R, patience: Duration) -> Self {
        let (sender, events) = mpsc::channel(EVENTS_MAX);
        Self {
            rig,
            patience,
            processes: BTreeMap::new(),
            last_order: 0,
            failure: None,
            sender,
            events,
        }
    }

    /// Starts a process, and appends its stderr to `log`, if there is one. Call this on the thread
    /// that lives as long as the driver: the kernel kills the process when that thread ends.
    pub fn spawn(
        &mut self,
        name: impl Display,
        command: &mut Command,
        log: Option<PathBuf>,
    ) -> Outcome {
        let name = name.to_string();
        if self.processes.contains_key(&name) {
            return Err(format!("process {name} is started twice").into());
        }
        if let Some(log) = &log {
            command.stderr(File::options().create(true).append(true).open(log)?);
        }
        let (process, stdout) =
            Process::start(command).map_err(|it| format!("process {name} does not start: {it}"))?;
        let started = Started {
            process,
            hint: log.map_or_else(String::new, |it| format!("; see {}", it.display())),
            is_ready: false,
            may_end: false,
            has_ended: false,
            open_orders: BTreeSet::new(),
        };
        self.processes.insert(name.clone(), started);
        let (mut stdout, events) = (BufReader::new(stdout), self.sender.clone());
        tokio::spawn(async move {
            while let Some(line) = protocol::read(&mut stdout).await {
                let line = line.unwrap_or_else(Output::Failed);
                drop(events.send((name.clone(), Some(line))).await);
            }
            drop(events.send((name, None)).await);
        });
        Ok(())
    }

    /// Returns a process, from its start until the driver has waited for its end.
    pub fn process(&self, name: impl Display) -> Option<&Process> {
        self.started(name).map(|it| &it.process)
    }

    /// Returns whether a process has said that it is ready, since its last start.
    pub fn is_ready(&self, name: impl Display) -> bool {
        self.started(name).is_some_and(|it| it.is_ready)
    }

    /// Returns whether the last line of a process has been read.
    pub fn has_ended(&self, name: impl Display) -> bool {
        self.started(name).is_none_or(|it| it.has_ended)
    }

    /// Returns whether all processes have carried out all their orders.
    pub fn is_idle(&self) -> bool {
        self.processes.values().all(|it| it.open_orders.is_empty())
    }

    /// Returns the process whose log explains the first failure.
    pub fn suspect(&self) -> Option<&str> {
        self.failure.as_ref().map(|(process, _)| process.as_str())
    }

    /// Gives a process an order, and does not wait for it.
    pub async fn send(&mut self, name: impl Display, order: R::Order) -> Outcome<OrderId> {
        let started = self.processes.get_mut(&name.to_string());
        let started = started.ok_or_else(|| format!("process {name} does not run"))?;
        self.last_order += 1;
        let sent = started.process.write(&(self.last_order, order)).await;
        sent.map_err(|it| format!("process {name} takes no orders: {it}{}", started.hint))?;
        started.open_orders.insert(self.last_order);
        Ok(self.last_order)
    }

    /// Gives a process an order, and waits until the process has carried it out.
    pub async fn order(&mut self, name: impl Display, order: R::Order) -> Outcome<OrderId> {
        let id = self.send(&name, order).await?;
        let is_done = |it: &Started| !it.open_orders.contains(&id);
        self.until_process(name, "answer", is_done).await?;
        Ok(id)
    }

    /// Waits until these processes are ready.
    pub async fn until_ready(&mut self, names: impl IntoIterator<Item: Display>) -> Outcome {
        for name in names {
            self.until_process(name, "readiness", |it| it.is_ready)
                .await?;
        }
        Ok(())
    }

    /// Lets a process end by itself. Otherwise such an end is a failure.
    pub fn allow_end(&mut self, name: impl Display) {
        if let Some(started) = self.processes.get_mut(&name.to_string()) {
            started.may_end = true;
        }
    }

    /// Sends SIGKILL to those of these processes that run, and waits for their ends. Returns the
    /// time of the first signal.
    pub async fn kill(&mut self, names: &[impl Display]) -> Outcome<u64> {
        let signalled = names.iter().filter_map(|it| self.process(it));
        let first_ns = signalled.map(Process::kill).min();
        self.until_ended(names).await?;
        Ok(first_ns.unwrap_or_default())
    }

    /// Kills all processes that still run.
    pub async fn kill_all(&mut self) -> Outcome {
        let names: Vec<_> = self.processes.keys().cloned().collect();
        self.kill(&names).await.map(drop)
    }

    /// Kills a guarded node, and waits until its guard has ended. Returns the time of the signal.
    pub async fn crash(&mut self, name: impl Display) -> Outcome<u64> {
        let signal_ns = self.process(&name).map(Process::crash);
        self.until_ended(&[name]).await?;
        Ok(signal_ns.unwrap_or_default())
    }

    /// Waits until these processes are gone and their last lines are read, even after a failure.
    /// Each of the processes can then be started again.
    pub async fn until_ended(&mut self, names: &[impl Display]) -> Outcome {
        for name in names {
            self.allow_end(name);
        }
        let deadline = Instant::now() + self.patience;
        for name in names {
            if !self.read_until(deadline, |it| it.has_ended(name)).await {
                return Err(format!("process {name} does not end").into());
            }
            if let Some(started) = self.processes.remove(&name.to_string()) {
                started.process.gone().await?;
            }
        }
        self.check()
    }

    /// Reads reports until a condition holds.
    pub async fn until(&mut self, awaited: &str, holds: impl Fn(&Self) -> bool) -> Outcome {
        self.until_within(self.patience, awaited, holds).await
    }

    /// As [`until`](Self::until), with another time limit.
    pub async fn until_within(
        &mut self,
        limit: Duration,
        awaited: &str,
        holds: impl Fn(&Self) -> bool,
    ) -> Outcome {
        if self.holds_within(limit, holds).await? {
            return Ok(());
        }
        Err(format!("timed out waiting for {awaited}").into())
    }

    /// Reads reports until a condition holds, for at most `limit`. Returns whether it holds.
    pub async fn holds_within(
        &mut self,
        limit: Duration,
        holds: impl Fn(&Self) -> bool,
    ) -> Outcome<bool> {
        let is_over = |it: &Self| it.failure.is_some() || holds(it);
        let has_held = self.read_until(Instant::now() + limit, is_over).await;
        self.check().map(|()| has_held)
    }

    /// Reads reports for this time, even after a failure.
    pub async fn pass(&mut self, time: Duration) -> Outcome {
        self.during(sleep(time)).await
    }

    /// Reads reports until a future has ended, even after a failure.
    pub async fn during<T>(&mut self, future: impl Future<Output = T>) -> Outcome<T> {
        let mut future = pin!(future);
        loop {
            tokio::select! {
                output = &mut future => return self.check().map(|()| output),
                Some(event) = self.events.recv() => self.take_with_backlog(event),
            }
        }
    }

    /// Waits for a state of a process, and fails if the process ends without reaching that state.
    async fn until_process(
        &mut self,
        name: impl Display,
        awaited: &str,
        holds: impl Fn(&Started) -> bool,
    ) -> Outcome {
        let holds = |it: &Self| it.started(&name).is_some_and(&holds);
        self.holds_within(self.patience, |it| holds(it) || it.has_ended(&name))
            .await?;
        if holds(self) {
            return Ok(());
        }
        let hint = self.started(&name).map_or("", |it| &it.hint);
        Err(format!("process {name} has ended or is stuck before its {awaited}{hint}").into())
    }

    async fn read_until(&mut self, deadline: Instant, holds: impl Fn(&Self) -> bool) -> bool {
        while !holds(self) {
            // The testbed keeps a sender, so the channel never ends.
            let Ok(Some(event)) = timeout_at(deadline, self.events.recv()).await else {
                return false;
            };
            self.take_with_backlog(event);
        }
        true
    }

    /// Takes an event and those that wait behind it, so that the driver does not see an old state.
    fn take_with_backlog(&mut self, event: Event<R::Report>) {
        self.take(event);
        for _ in 0..self.events.len() {
            if let Ok(event) = self.events.try_recv() {
                self.take(event);
            }
        }
    }

    fn take(&mut self, (name, line): Event<R::Report>) {
        let started = self.processes.get_mut(&name);
        let started = started.expect("a process is removed only after its last event");
        let mut error = None;
        match line {
            Some(Output::Ready) => started.is_ready = true,
            Some(Output::Done(id)) => drop(started.open_orders.remove(&id)),
            Some(Output::Failed(why)) => {
                error = Some(format!("process {name}: {why}{}", started.hint));
            }
            Some(Output::Report(report)) => error = self.rig.note(&name, report).err(),
            None => {
                started.has_ended = true;
                let text = format!("process {name} ended by itself{}", started.hint);
                error = (!started.may_end).then_some(text);
            }
        }
        // Keeps the first failure only: it is the cause of the others.
        if self.failure.is_none() {
            self.failure = error.map(|it| (name, it));
        }
    }

    fn check(&self) -> Outcome {
        let failure = self.failure.as_ref();
        failure.map_or(Ok(()), |(_, error)| Err(error.as_str().into()))
    }

    fn started(&self, name: impl Display) -> Option<&Started> {
        self.processes.get(&name.to_string())
    }
}

impl<R: Rig> Deref for Testbed<R> {
    type Target = R;

    fn deref(&self) -> &R {
        &self.rig
    }
}

impl<R: Rig> DerefMut for Testbed<R> {
    fn deref_mut(&mut self) -> &mut R {
        &mut self.rig
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a testbed in which the process `a` runs this script.
    fn shell(script: &str) -> Testbed<()> {
        let mut testbed = Testbed::with_rig((), Duration::from_mins(1));
        let spawned = testbed.spawn("a", Command::new("sh").args(["-c", script]), None);
        spawned.map(|()| testbed).unwrap()
    }

    #[tokio::test]
    async fn an_end_or_an_unreadable_line_is_a_failure_and_the_first_one_is_kept() {
        for (script, error) in [
            (r#"echo '"Ready"'"#, "a ended by itself"),
            (r#"echo '{"Failed":"no port"}'"#, "a: no port"),
            ("echo nonsense", "cannot read the line"),
        ] {
            let mut testbed = shell(script);
            let first = testbed.until("a failure", |_| false).await.unwrap_err();
            assert!(first.to_string().contains(error), "{first}");
            let later = testbed.kill_all().await.unwrap_err();
            assert_eq!(later.to_string(), first.to_string());
            assert_eq!(testbed.suspect(), Some("a"));
        }
    }

    #[tokio::test]
    async fn a_killed_process_may_end_in_the_middle_of_a_line() {
        let mut testbed = shell(r#"printf '"Ready"\n{"Do'; read order"#);
        testbed.until_ready(["a"]).await.unwrap();
        testbed.kill(&["a"]).await.unwrap();
        assert!(testbed.process("a").is_none());
    }

    #[tokio::test]
    async fn an_order_fails_if_its_process_ends_even_if_that_is_allowed() {
        let mut testbed = shell(r#"read order; echo '{"Done":1}'; read order"#);
        testbed.allow_end("a");
        testbed.order("a", ()).await.unwrap();
        testbed.order("a", ()).await.unwrap_err();
    }
}
