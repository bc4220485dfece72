//! Runs a group with a framework: starts actors and callers, takes the time, and compares the
//! counts.

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use tokio::sync::{mpsc, oneshot};
use tokio::task::yield_now;
use tokio::time::timeout;

use crate::framework::{Counter, Framework, Node};
use crate::groups::{Group, Work};
use crate::host::Host;
use crate::tally::Progress;

/// How long the last message may take to be counted after all callers are done. In a ring, the
/// tokens travel during this time.
const LOST_AFTER: Duration = Duration::from_mins(2);

/// A framework, with the actors that one group needs.
pub struct GroupRunner<M: Framework> {
    group: Group,
    host: M::Host,
    framework: M,
    counters: Vec<M::Counter>,
    nodes: Vec<M::Node>,
    progress: Progress,
    last: mpsc::UnboundedReceiver<Instant>,
}

impl<M: Framework> GroupRunner<M> {
    /// Starts the host and the actors.
    pub fn open(group: Group) -> Self {
        Self::open_with(group, M::open)
    }

    /// As [`open`](Self::open), with another way to prepare the framework.
    pub fn open_with(group: Group, open: impl FnOnce(&M::Host) -> M) -> Self {
        let (counters, nodes) = match group.work {
            Work::Cast { actors, .. } => (actors, 0),
            Work::Call { .. } | Work::CallAsync => (1, 0),
            Work::Ring { actors, .. } => (0, actors),
            Work::SpawnStop | Work::SpawnStopInMain => (0, 0),
        };
        let host = M::Host::open(group.threads);
        let framework = open(&host);
        let (progress, last) = Progress::new();
        let (starting, shared, threads) = (framework.clone(), progress.clone(), group.threads);
        let (counters, nodes) = on(&host, 0, async move {
            let mut ring = Vec::with_capacity(nodes);
            for i in 0..nodes {
                ring.push(starting.node(i * threads / nodes, shared.clone()).await);
            }
            for (node, next) in ring.iter().zip(ring.iter().cycle().skip(1)) {
                node.link_to(next.clone()).await;
            }
            let mut counting = Vec::with_capacity(counters);
            for i in 0..counters {
                counting.push(
                    starting
                        .counter(i * threads / counters, shared.clone())
                        .await,
                );
            }
            (counting, ring)
        });
        Self {
            group,
            host,
            framework,
            counters,
            nodes,
            progress,
            last,
        }
    }

    /// Does the work of the group with this many messages, or starts and stops. Returns the time
    /// that it took.
    ///
    /// # Panics
    ///
    /// The actors have counted another number of messages.
    pub fn run(&mut self, messages: u64) -> Duration {
        match self.group.work {
            Work::Cast { producers, .. } => self.cast(messages, producers),
            Work::Call { callers } => self.call::<Plain>(messages, callers),
            Work::CallAsync => self.call::<Async>(messages, 1),
            Work::Ring { tokens, .. } => self.ring(messages, tokens),
            Work::SpawnStop | Work::SpawnStopInMain => self.spawn_stop(messages),
        }
    }

    /// Stops the framework and the host.
    pub fn close(self) {
        drop((self.counters, self.nodes));
        self.framework.close(&self.host);
        self.host.close();
    }

    fn cast(&mut self, messages: u64, producers: usize) -> Duration {
        let mut expected = vec![0; self.counters.len()];
        for sent in shares(messages, producers) {
            for (expected, share) in expected.iter_mut().zip(shares(sent, self.counters.len())) {
                *expected += share;
            }
        }
        let before = self.expect(&expected);
        let finishing = expected.iter().filter(|expected| **expected > 0).count();
        self.progress.expect_parts(finishing as u64);
        let tasks: Vec<_> = shares(messages, producers)
            .map(|sent| {
                let counters = self.counters.clone();
                async move {
                    let start = Instant::now();
                    for (counter, n) in counters.iter().cycle().zip(0..sent) {
                        counter.cast(n).await;
                    }
                    start
                }
            })
            .collect();
        let took = self.time(tasks);
        self.assert_counted(&before, &expected);
        took
    }

    fn call<C: Calling>(&mut self, messages: u64, callers: usize) -> Duration {
        // The callers take the time, and not the actor: a call ends when its caller has the reply.
        let before = self.expect(&[0]);
        self.progress.expect_parts(callers as u64);
        let tasks: Vec<_> = shares(messages, callers)
            .map(|calls| {
                let (counter, progress) = (self.counters[0].clone(), self.progress.clone());
                async move {
                    let start = Instant::now();
                    for n in 0..calls {
                        C::call(&counter, n).await;
                    }
                    progress.finish();
                    start
                }
            })
            .collect();
        let took = self.time(tasks);
        self.assert_counted(&before, &[messages]);
        took
    }

    fn ring(&mut self, messages: u64, tokens: usize) -> Duration {
        let before = self.passed();
        let passes: Vec<u64> = shares(messages, tokens)
            .filter(|passes| *passes > 0)
            .collect();
        self.progress.expect_parts(passes.len() as u64);
        let nodes = self.nodes.clone();
        let took = self.time(vec![async move {
            let start = Instant::now();
            for (i, passes) in passes.iter().enumerate() {
                nodes[i * nodes.len() / tokens].pass_on(passes - 1).await;
            }
            start
        }]);
        assert_eq!(
            self.passed() - before,
            messages,
            "every token was at every actor on its way"
        );
        took
    }

    fn spawn_stop(&mut self, actors: u64) -> Duration {
        let before = self.progress.ended();
        self.progress.expect_parts(1);
        let (framework, progress) = (self.framework.clone(), self.progress.clone());
        let work = async move {
            let start = Instant::now();
            for _ in 0..actors {
                framework.start_and_stop(progress.clone()).await;
            }
            // Some frameworks drop the state of an actor shortly after they report its end.
            while progress.ended() - before < actors {
                yield_now().await;
            }
            progress.finish();
            start
        };
        let took = if matches!(self.group.work, Work::SpawnStopInMain) {
            let start = self.host.block_on(work);
            self.last.try_recv().expect("the work has finished") - start
        } else {
            self.time(vec![work])
        };
        assert_eq!(
            self.progress.ended() - before,
            actors,
            "every actor has ended"
        );
        took
    }

    /// Runs the tasks until all parts of the run have finished. The clock starts with the first
    /// task.
    fn time(&mut self, tasks: Vec<impl Future<Output = Instant> + Send + 'static>) -> Duration {
        let threads = self.group.threads;
        let tasks: Vec<oneshot::Receiver<Instant>> = tasks
            .into_iter()
            .enumerate()
            .map(|(i, task)| self.host.spawn(threads - 1 - i % threads, task))
            .collect();
        let starts = tasks
            .into_iter()
            .map(|task| async move { task.await.expect("a caller does not panic") });
        let last = &mut self.last;
        let (start, end) = self.host.block_on(async move {
            let starts = join_all(starts).await;
            // Without a timeout, a lost message or a panic of an actor would block the benchmark
            // for ever.
            let end = timeout(LOST_AFTER, last.recv()).await;
            (starts.into_iter().min(), end.expect("no message is lost"))
        });
        end.expect("the runner holds the progress") - start.expect("there is a caller")
    }

    /// Announces to each counter the messages that follow, and returns the counts so far.
    fn expect(&self, messages: &[u64]) -> Vec<u64> {
        let asked = self.counters.clone().into_iter().zip(messages.to_vec());
        on(&self.host, 0, async move {
            join_all(
                asked.map(|(counter, messages)| async move { counter.announce(messages).await }),
            )
            .await
        })
    }

    fn assert_counted(&self, before: &[u64], expected: &[u64]) {
        let counters = self.counters.clone();
        let after = on(&self.host, 0, async move {
            join_all(counters.iter().map(Counter::counted)).await
        });
        let counted: Vec<u64> = after
            .iter()
            .zip(before)
            .map(|(after, before)| after - before)
            .collect();
        assert_eq!(
            counted, expected,
            "every actor has counted what was sent to it"
        );
    }

    fn passed(&self) -> u64 {
        let nodes = self.nodes.clone();
        on(&self.host, 0, async move {
            join_all(nodes.iter().map(Node::counted)).await.iter().sum()
        })
    }
}

/// Selects one of the two handlers of a counter.
trait Calling {
    fn call<C: Counter>(counter: &C, n: u64) -> impl Future<Output = u64> + Send;
}

struct Plain;
struct Async;

impl Calling for Plain {
    fn call<C: Counter>(counter: &C, n: u64) -> impl Future<Output = u64> + Send {
        counter.call(n)
    }
}

impl Calling for Async {
    fn call<C: Counter>(counter: &C, n: u64) -> impl Future<Output = u64> + Send {
        counter.call_async(n)
    }
}

/// Runs a task on the host and waits for it.
fn on<H: Host, T: Send + 'static>(
    host: &H,
    thread: usize,
    task: impl Future<Output = T> + Send + 'static,
) -> T {
    let answer = host.spawn(thread, task);
    host.block_on(answer).expect("the task does not panic")
}

/// Splits a number into parts that differ by at most one. The larger parts come first.
fn shares(whole: u64, parts: usize) -> impl Iterator<Item = u64> {
    let parts = parts as u64;
    (0..parts).map(move |part| whole / parts + u64::from(part < whole % parts))
}
