//! The root of a system: the supervisor of all spawned actors.
//!
//! Spawned actors do not depend on each other, so the restarts of each are counted separately. An
//! actor with too many restarts ends alone, and its refs answer `Gone`. At a shutdown the actors
//! stop in the reverse order of their spawns, and each stops the children that it owns.
//!
//! Unlike a [declared supervisor](super::server), the root has no request queue. Its
//! [driver](super::driver) is protected by a lock, and the threads that spawn or end an actor run
//! the driver themselves. A task handles the rest: deadlines, retries and the shutdown. The driver
//! is dropped with that task, so nothing of the system is left when its runtime is dropped.
//!
//! Children are started and signalled while the lock is held, so that starts and signals stay in
//! order. User code runs only after the lock is released.

use std::any::Any;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use tokio::runtime::Handle;
use tokio::sync::{Notify, broadcast, oneshot, watch};
use tokio::time::Instant;

use super::Flags;
use super::child_info::ListedChild;
use super::driver::{Driver, Ended};
use super::given_up::{GIVEN_UP_MAX, GivenUp};
use super::request::{ChildReply, ChildSelector, StartReply};
use super::server::{next_signal, wait_until};
use super::state::{Key, SupervisorKind};
use super::unclean_exits::{ShutdownReport, UncleanExits};
use crate::actor::start::child::{Child, Event, ReportTo, RootSupervisor};
use crate::actor::system::System;
use crate::header::exit::ExitReason;
use crate::header::label::Label;
use crate::header::signals::Signal;
use crate::header::{Begun, Header, HeaderRef, Parent, current};
use crate::id::ActorType;
use crate::runtime::erased::{BoxFuture, erased};
use crate::runtime::lock::Mutex;

const ROOT: &ActorType = &ActorType {
    name: "quorate::Root",
    methods: &[],
};

pub(crate) struct Root {
    pub(crate) header: HeaderRef,
    runtime: Handle,
    parent: Arc<Parent>,
    guarded: Mutex<GuardedDriver>,
    has_ended: AtomicBool,
    shutdown_began: OnceLock<Instant>,
    /// Wakes the root's task when there is an earlier deadline, a retry, or the root's end to
    /// handle.
    changed: Notify,
    pub(super) given_up: broadcast::Sender<Box<GivenUp>>,
    pub(super) unclean_exits: Arc<UncleanExits>,
    /// The shutdown report. It is sent once, when the root has ended.
    report: watch::Receiver<ShutdownReport>,
}

#[derive(Default)]
struct GuardedDriver {
    /// `None` when the root has ended.
    driver: Option<Driver>,
    /// The deadline that the root's task is sleeping until. An earlier deadline must wake the task.
    task_wakes_at: Option<Instant>,
}

impl Root {
    /// Starts a root on the runtime.
    pub(crate) fn start(runtime: &Handle) -> Arc<Self> {
        let (ended, report) = watch::channel(ShutdownReport::default());
        let header = HeaderRef::new(Arc::new(Header::new(ROOT, Some(Label::Name("root")), None)));
        let _begun = header.begin(0);
        header.life.run();
        let parent = Parent::new(&header, true);
        let root = Arc::new(Self {
            header,
            runtime: runtime.clone(),
            parent: Arc::clone(&parent),
            guarded: Mutex::default(),
            has_ended: AtomicBool::new(false),
            shutdown_began: OnceLock::new(),
            changed: Notify::new(),
            given_up: broadcast::Sender::new(GIVEN_UP_MAX),
            unclean_exits: Arc::default(),
            report,
        });
        let mut driver = Driver::new(
            parent,
            Arc::clone(&root.unclean_exits),
            Flags::DEFAULT,
            SupervisorKind::Root,
            &[],
            None,
            ReportTo::Root(Arc::clone(&root) as _),
        );
        driver.step().run();
        root.guarded.lock().driver = Some(driver);
        let task = RootTask(Arc::clone(&root));
        runtime.spawn(erased(async move {
            let Ended { outcome, stuck } = task.run().await;
            task.0.header.end(&outcome.exit_reason());
            task.0.header.close();
            for actor in &stuck {
                task.0.unclean_exits.add_stuck(actor);
            }
            ended.send_replace(task.0.unclean_exits.report());
        }));
        root
    }

    /// Returns the root of a system.
    pub(crate) fn of(system: &System) -> &Self {
        let root: &dyn Any = system.root();
        root.downcast_ref().expect("the only root supervisor")
    }

    /// Stops all children: see [`System::shutdown_report`].
    pub(crate) async fn shut_down(&self) -> ShutdownReport {
        self.unclean_exits.start_recording();
        self.shutdown_began.get_or_init(Instant::now);
        self.header.signal(Signal::Shutdown);
        if let Some(actor) = self.current_actor() {
            return ShutdownReport::of_caller(&actor);
        }
        let mut report = self.report.clone();
        match report.changed().await {
            Ok(()) => report.borrow().clone(),
            // The root was dropped with its runtime, so it has ended, too.
            Err(_) => self.unclean_exits.report(),
        }
    }

    /// Stops a child. `reply` receives a message when the child has ended. If the root has already
    /// ended, `reply` is dropped.
    pub(crate) fn terminate(&self, header: HeaderRef, reply: ChildReply) {
        let waiting = current::lineage();
        self.update(|driver| driver.terminate(&ChildSelector::Header(header), &waiting, reply));
    }

    /// Returns the actor whose method is calling this, if that actor is a descendant of this root.
    pub(crate) fn current_actor(&self) -> Option<HeaderRef> {
        let lineage = current::lineage();
        let is_below = self.has_child(lineage.last()?);
        lineage.into_iter().next().filter(|_| is_below)
    }

    pub(crate) fn has_child(&self, child: &Header) -> bool {
        let driver = &self.guarded.lock().driver;
        (driver.as_ref()).is_some_and(|it| it.find_by_header(child).is_some())
    }

    /// Lists the children in start order.
    pub(crate) fn list(&self) -> Vec<ListedChild> {
        let guarded = self.guarded.lock();
        let driver = guarded.driver.as_ref();
        driver.map(Driver::list).unwrap_or_default()
    }

    /// Applies `change` to the driver, and carries out the resulting commands. Does nothing when
    /// the root has ended.
    fn update(&self, change: impl FnOnce(&mut Driver)) {
        let deferred = {
            let mut guarded = self.guarded.lock();
            let GuardedDriver {
                driver,
                task_wakes_at,
            } = &mut *guarded;
            let Some(driver) = driver else { return };
            change(driver);
            let deferred = driver.step();
            let is_due_sooner = driver
                .next_deadline()
                .is_some_and(|due| task_wakes_at.is_none_or(|wakes_at| due < wakes_at));
            if is_due_sooner || driver.has_retries() || driver.outcome().is_some() {
                self.changed.notify_one();
            }
            deferred
        };
        deferred.run();
    }
}

impl RootSupervisor for Root {
    fn header(&self) -> &HeaderRef {
        &self.header
    }

    fn add(&self, child: Arc<dyn Child>, reply: StartReply) {
        self.update(|driver| driver.add(None, child, false, Some(reply)));
    }

    fn add_owned(&self, child: Arc<dyn Child>, owner: &Arc<Parent>, reply: StartReply) {
        self.update(|driver| driver.add_owned(child, owner, reply));
    }

    fn stop_owned(&self, children: &[HeaderRef], signal: Signal) -> BoxFuture<'static, ()> {
        let mut ends = Vec::with_capacity(children.len());
        self.update(|driver| {
            for child in children {
                if signal == Signal::Kill {
                    driver.kill(child);
                }
                let (reply, end) = oneshot::channel();
                driver.terminate(&ChildSelector::Header(child.clone()), &[], reply);
                ends.push(end);
            }
        });
        erased(async {
            for end in ends {
                let _ = end.await;
            }
        })
    }

    fn shutdown_began(&self) -> Option<Instant> {
        self.shutdown_began.get().copied()
    }

    fn add_begun(&self, child: Arc<dyn Child>) -> Option<(Key, Begun)> {
        self.guarded.lock().driver.as_mut()?.add_begun(child)
    }

    fn mark_started(&self, key: Key) {
        if let Some(driver) = &mut self.guarded.lock().driver {
            driver.mark_started(key);
        }
    }

    fn reply_to_start(&self, key: Key, reply: StartReply) {
        self.update(|driver| driver.reply_to_start(key, reply));
    }

    fn handle_event(&self, event: Event) {
        self.update(|driver| driver.handle_event(event));
    }

    fn runtime(&self) -> &Handle {
        &self.runtime
    }

    fn has_ended(&self) -> bool {
        self.has_ended.load(Ordering::Acquire)
    }

    fn remove_exited(&self, key: Key, child: &Header, reason: &ExitReason) -> bool {
        let driver = &mut self.guarded.lock().driver;
        driver
            .as_mut()
            .is_some_and(|driver| driver.remove_exited(key, child, reason))
    }

    fn notify_given_up(&self, actor: &Header) {
        // An error means that the program does not watch.
        let _ = self.given_up.send(Box::new(GivenUp::of(actor)));
    }
}

/// The task of a root. Dropping it early, with its runtime, ends everything below the root.
struct RootTask(Arc<Root>);

impl RootTask {
    /// Runs until the root has been shut down and all children have ended.
    async fn run(&self) -> Ended {
        let root = &*self.0;
        let mut last_signal = None;
        loop {
            let (deadline, has_retries) = {
                let mut guarded = root.guarded.lock();
                let ended = guarded.driver.take_if(|driver| driver.outcome().is_some());
                if let Some(driver) = ended {
                    drop(guarded);
                    root.has_ended.store(true, Ordering::Release);
                    return driver.end();
                }
                let driver = guarded.driver.as_ref();
                let deadline = driver.and_then(Driver::next_deadline);
                let has_retries = driver.is_some_and(Driver::has_retries);
                guarded.task_wakes_at = deadline;
                (deadline, has_retries)
            };
            tokio::select! {
                biased;
                signal = next_signal(&root.header, last_signal) => {
                    last_signal = Some(signal);
                    root.update(|driver| driver.handle_signal(signal));
                }
                () = root.changed.notified() => {}
                () = root.parent.lease_expired.notified() => root.update(Driver::handle_lease_expired),
                () = wait_until(deadline) => root.update(Driver::handle_deadline),
                // A retry has the lowest priority, and lets other tasks run first, so that a
                // restart loop cannot starve them.
                () = tokio::task::yield_now(), if has_retries => root.update(Driver::handle_retry),
            }
        }
    }
}

impl Drop for RootTask {
    fn drop(&mut self) {
        let driver = self.0.guarded.lock().driver.take();
        self.0.has_ended.store(true, Ordering::Release);
        // Dropping the driver runs user code, so it must happen after the lock is released.
        drop(driver);
    }
}
