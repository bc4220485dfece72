//! The simulated *world* of a test: machines that one thread runs one after another, in virtual
//! time, with all randomness derived from one seed.
//!
//! ```text
//! hooks     replaces the functions of libc for the clock, random numbers and waiting
//! host      a machine, and the process that runs on it
//! stepper   runs the tokio runtime of a process until it is idle
//! network   the bytes on their way between machines
//! socket    the two ends of a connection, and a listener
//! trace     the events that two runs of one seed must have in common
//! ```
//! The world belongs to its thread. On any other thread, [`is_simulated`] is false.

pub mod hooks;
mod host;
mod network;
pub(crate) mod socket;
mod stepper;
mod trace;

use std::cell::RefCell;
use std::fmt;
use std::mem::ManuallyDrop;
use std::rc::Rc;
use std::task::Waker;
use std::time::Duration;

pub use self::hooks::{elapsed, is_simulated, random_below};
pub use self::host::{SimulatedHost, SimulatedProcess};
pub use self::network::{LinkQuality, delayed_bytes};
pub(crate) use self::stepper::has_started_thread;

use self::host::HostState;
use self::network::Network;
use self::stepper::Stepper;
use self::trace::EventTrace;

thread_local! {
    /// Never dropped, because the destructors of other thread-locals may still close sockets.
    static WORLD: RefCell<ManuallyDrop<World>> = RefCell::default();
}

#[derive(Default)]
struct World {
    hosts: Vec<HostState>,
    /// The machine whose code runs now.
    current: SimulatedHost,
    /// The runtimes of the processes that were killed during the present step of a machine. They
    /// are dropped when that step is over.
    killed: Vec<(SimulatedHost, Rc<Stepper>)>,
    network: Network,
    trace: EventTrace,
}

impl World {
    /// Returns the time at which the next packet arrives or the next frozen machine resumes.
    fn next_event(&self) -> Duration {
        let thaws = self.hosts.iter().map(|it| it.frozen_until);
        let thaws = thaws.filter(|it| *it > elapsed());
        let events = thaws.chain(self.network.next_arrival(&self.hosts));
        events.min().unwrap_or(Duration::MAX)
    }
}

/// Runs `change` on the world. Tasks are woken only after the borrow of the world has ended,
/// because a waker may drop a socket, which borrows the world again.
fn with<T>(change: impl FnOnce(&mut World) -> T) -> T {
    let (result, woken) = WORLD.with_borrow_mut(|it| (change(it), it.network.take_woken()));
    woken.into_iter().for_each(Waker::wake);
    result
}

/// Starts a world on this thread, and runs `test` on its first machine.
///
/// In each virtual millisecond, which is the resolution of tokio's timers, each machine that has
/// work gets one *step*: its runtime runs until it is idle. The time jumps over the milliseconds in
/// which all machines are idle, but never over a full second. `on_tick` runs whenever the time has
/// moved.
pub(crate) fn run<T>(seed: u64, test: impl Future<Output = T>, mut on_tick: impl FnMut()) -> T {
    let own = SimulatedHost::new("test");
    hooks::enable(seed);
    let (stepper, mut test) = (Stepper::new(), Box::pin(test));
    let (mut order, mut output) = (Vec::new(), None);
    let mut has_unreviewed_steps = false;
    loop {
        with(|world| {
            order.extend((order.len()..world.hosts.len()).map(SimulatedHost));
            world.network.deliver(&world.hosts);
        });
        for last in (1..order.len()).rev() {
            order.swap(last, random_below(last as u64 + 1) as usize);
        }
        // The earliest timer of the idle machines. It becomes `None` once any machine takes a step,
        // because that step may wake a machine that was already checked. The time must then not
        // jump.
        let mut next_timer = Some(Duration::MAX);
        let mut has_test_run = false;
        for &host in &order {
            let process = host.enter();
            let runtime = match &process {
                Some(process) => process,
                None if host == own && !host.is_frozen() => &stepper,
                None => continue,
            };
            if let Some(until) = runtime.idle_until() {
                next_timer = next_timer.map(|it| it.min(until));
                continue;
            }
            next_timer = None;
            has_test_run |= host == own;
            match process {
                Some(process) => process.step(),
                None => output = stepper.step_with(test.as_mut()),
            }
            while let Some((host, killed)) = WORLD.with_borrow_mut(|it| it.killed.pop()) {
                host.enter();
                drop(killed);
            }
        }
        if let Some(output) = output {
            return output;
        }
        // The test and a machine often poll each other's timers. Two other machines seldom share a
        // timer, so for them one review in a second is enough.
        has_unreviewed_steps |= next_timer.is_none();
        let is_full_second = elapsed().subsec_nanos() == 0;
        if has_test_run || (has_unreviewed_steps && is_full_second) {
            (has_unreviewed_steps, next_timer) = (false, None);
            let processes = order.iter().filter_map(|host| host.enter());
            processes.for_each(|it| it.review_timers());
        }
        if next_timer.is_none() && !own.is_frozen() {
            own.enter();
            stepper.review_timers();
        }
        hooks::AHEAD.take();
        let next = next_timer.map(|it| it.min(WORLD.with_borrow(|world| world.next_event())));
        hooks::advance_to(next_tick(next.unwrap_or_default()));
        on_tick();
    }
}

/// Returns the next virtual time: `event` rounded up to a full millisecond, but at least the next
/// millisecond and at most the next full second.
fn next_tick(event: Duration) -> Duration {
    let now = elapsed();
    let event = event.min(Duration::from_secs(now.as_secs() + 1));
    let millis = event.as_nanos().div_ceil(1_000_000);
    Duration::from_millis(millis.max(now.as_millis() + 1) as u64)
}

/// Starts recording the events by which two runs of one seed are compared.
pub(crate) fn record_trace() {
    with(|world| world.trace.enable());
}

/// Returns the events so far, one on each line.
pub(crate) fn take_trace() -> String {
    with(|world| world.trace.take())
}

/// Adds a line to the time line of a [`Simulation`](crate::testing::Simulation), with the virtual
/// time and the node whose code runs. Outside of a simulation it does nothing.
pub fn note(text: impl fmt::Display) {
    if let Some(host) = SimulatedHost::current() {
        host.note(text);
    }
}

/// Keeps the processor busy for `time`, like a handler that hashes a password.
///
/// In a [`Simulation`](crate::testing::Simulation), the time is virtual, and nothing else runs on
/// the node meanwhile. Anywhere else, this blocks its thread.
pub fn compute(time: Duration) {
    let Some(host) = SimulatedHost::current() else {
        return std::thread::sleep(time);
    };
    hooks::AHEAD.set(hooks::AHEAD.get() + time);
    host.freeze(hooks::AHEAD.get());
    stepper::end_step();
}

/// Returns a random time below `limit`.
pub fn random_time(limit: Duration) -> Duration {
    Duration::from_nanos(random_below(limit.as_nanos() as u64))
}

/// Waits for a simulated disk access, which is usually short and sometimes much longer.
pub async fn wait_for_disk() {
    let millis_max = if random_below(100) == 0 { 30 } else { 3 };
    let delay = WORLD.with_borrow(|world| world.hosts[world.current.0].disk_delay);
    tokio::time::sleep(delay + Duration::from_millis(random_below(millis_max))).await;
}
