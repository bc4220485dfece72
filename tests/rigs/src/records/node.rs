//! One node: runs carts, and calls them at the orders of the driver.

use std::io::{BufWriter, Stdout, Write};
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, LazyLock, Mutex};
use std::time::{Instant, SystemTime};

use quorate::durable::{ReadError, Table};
use quorate_regions::ClusterSupervisor;
use quorate_regions::operating::Role;
use quorate_regions::prelude::*;
use tokio::task::JoinSet;

use super::protocol::{Calls, Contents, Order, Report};
use crate::Outcome;
use crate::testbed::process::die_with_the_parent;
use crate::testbed::protocol::{Output, encode};
use crate::testbed::stdio::Orders;

/// The size of a cart's archive.
pub(super) const STATE_BYTES: usize = 500;
/// The time after which a cart without calls ends.
const IDLE: Duration = Duration::from_secs(30);
const FLUSH_EVERY: Duration = Duration::from_millis(20);
const RETRY_PAUSE: Duration = Duration::from_millis(20);
const READERS: u64 = 256;
/// The most log entries by which a voter lags. While calls go on, some are always on their way.
const UNAPPLIED_MAX: u64 = 100;
const NUDGE_EVERY: Duration = Duration::from_secs(5);
/// The time limit of a call that only `once` repeats.
const PATIENCE: Duration = Duration::from_mins(5);
/// The only region whose actors take durable messages. Elsewhere those stay unsent.
pub(super) const NEW_REGION: &str = "north";

static LINES: Table<u64, String> = Table::new("lines");
static TAKES_MESSAGES: AtomicBool = AtomicBool::new(false);
static CARTS: Name<Cart> = Name::new("carts");
static TILL: Name<Cart> = Name::new("till");
static IMPORTS: Name<ClusterSupervisor<Cart, u8>> = Name::new("imports");
/// Whether the key 0 is the singleton, the key 1 a child, and all actors report when they act.
static HAS_ALL_KINDS: AtomicBool = AtomicBool::new(false);
static LISTENERS: GroupName<Listener> = GroupName::new("listeners");
/// A buffer, so that the reports cost the measured calls no system calls.
static STDOUT: LazyLock<Mutex<BufWriter<Stdout>>> =
    LazyLock::new(|| Mutex::new(BufWriter::new(std::io::stdout())));

/// The state of a cart: the number of its saves, and bytes that stand for items.
#[message]
struct Items {
    count: u32,
    filling: Vec<u8>,
}

impl Default for Items {
    fn default() -> Self {
        let filling = vec![7; STATE_BYTES - 12];
        Self { count: 0, filling }
    }
}

#[actor]
struct Cart(#[autosaved] Items);

#[actor]
impl Cart {
    /// Counts a call, and saves.
    pub fn add(
        &mut self,
        key: u64,
        sleeps: bool,
        remind_at: Option<u64>,
        cx: &mut Context<Self>,
    ) -> Result<u32, SaveError> {
        self.0.count += 1;
        let at = now().as_micros() as u64;
        if HAS_ALL_KINDS.load(Ordering::Relaxed) && cx.may_act() {
            report(&Report::Acted(key, cx.epoch().unwrap_or_default(), at));
        }
        if let Some(at) = remind_at.map(|it| SystemTime::UNIX_EPOCH + Duration::from_millis(it)) {
            cx.remind_at("nudge", |me| me.nudge(key), at).stage();
        }
        if sleeps {
            cx.stop();
        }
        Ok(self.0.count)
    }

    /// Saves entries, a reminder and a durable message.
    pub async fn stock(
        &mut self,
        key: u64,
        receiver: ActorRef<Cart>,
        cx: &mut Context<Self>,
    ) -> Result<(), SaveError> {
        let mut saving = cx.send(receiver.receive(key));
        for (number, line) in lines(key) {
            saving = saving.put(LINES, &number, &line);
        }
        saving
            .remind_every("nudge", NUDGE_EVERY, |me| me.nudge(key))
            .await
    }

    #[allow(clippy::unused_self, reason = "a durable message is a method")]
    pub fn receive(&mut self, sender: u64) -> Result<(), String> {
        if !TAKES_MESSAGES.load(Ordering::Relaxed) {
            return Err("the message is to stay unsent".to_owned());
        }
        report(&Report::Delivered(sender));
        Ok(())
    }

    /// Returns the epoch, the count and the entries.
    pub async fn contents(
        &mut self,
        cx: &mut Context<Self>,
    ) -> Result<(u64, u32, Vec<(u64, String)>), ReadError> {
        let lines = cx.range(LINES, ..).collect().await?;
        Ok((cx.epoch().unwrap_or_default(), self.0.count, lines))
    }

    #[allow(clippy::unused_self, reason = "a reminder is a method")]
    pub fn nudge(&mut self, key: u64) {
        report(&Report::Reminded(key));
        // A killed node must not take the report along, after the reminder is removed.
        if HAS_ALL_KINDS.load(Ordering::Relaxed) {
            drop(STDOUT.lock().map(|mut it| it.flush()));
        }
    }
}

/// A member of the group, with the number of members on its node and of their messages.
#[actor]
struct Listener(u64, Arc<AtomicU64>);

#[actor]
impl Listener {
    #[init]
    fn new(members: u64, heard: Arc<AtomicU64>) -> Self {
        Self(members, heard)
    }

    pub fn hear(&mut self, sent_at: Duration) {
        if (self.1.fetch_add(1, Ordering::Relaxed) + 1).is_multiple_of(self.0) {
            report(&Report::Heard(
                now().saturating_sub(sent_at).as_micros() as u64
            ));
        }
    }
}

/// Runs a node until the driver ends.
pub async fn node(file: &Path, has_all_kinds: bool) -> Outcome {
    HAS_ALL_KINDS.store(has_all_kinds, Ordering::Relaxed);
    die_with_the_parent()?;
    tokio::spawn(async {
        while STDOUT.lock().is_ok_and(|mut it| it.flush().is_ok()) {
            tokio::time::sleep(FLUSH_EVERY).await;
        }
    });
    let config = Config::load(file)?;
    TAKES_MESSAGES.store(config.node.region.as_str() == NEW_REGION, Ordering::Relaxed);
    let builder = Cluster::builder(config);
    let mut builder = builder.keyed(CARTS, |_| Cart::spec().stop_after_idle(IDLE));
    if has_all_kinds {
        builder = builder.singleton(TILL, Cart::spec());
        builder = builder.supervisor(IMPORTS, |_, _| Cart::spec());
    }
    let cluster = builder.join().await?;
    let others = has_all_kinds.then(|| {
        [
            cluster.singleton(TILL),
            cluster.supervisor(IMPORTS).get("1"),
        ]
    });
    let carts = cluster.keyed(CARTS);
    let actor = |key| actor_of(&carts, others.as_ref(), key);
    write(&Output::Ready);
    let (mut orders, stops) = (Orders::open(), Arc::default());
    let mut callers = JoinSet::new();
    while let Some((id, order)) = orders.next().await {
        match order {
            Order::Call(calls) => {
                for caller in 0..calls.callers {
                    let actors = (carts.clone(), others.clone());
                    callers.spawn(call(actors, calls, caller, Arc::clone(&stops)));
                }
                while !calls.repeats && callers.join_next().await.is_some() {}
            }
            Order::StartChild => drop(cluster.supervisor(IMPORTS).start("1", 0).await?),
            Order::Run => return Ok(cluster.run().await?),
            Order::Stop => {
                stops.store(true, Ordering::Relaxed);
                while callers.join_next().await.is_some() {}
                stops.store(false, Ordering::Relaxed);
            }
            Order::Read(keys) => read(&carts, keys).await?,
            Order::Vote => {
                while !votes(&cluster).await {
                    tokio::time::sleep(RETRY_PAUSE).await;
                }
            }
            Order::Leave => {
                cluster.leave().await?;
                write(&Output::Done(id));
                return Ok(STDOUT.lock().map_err(|it| it.to_string())?.flush()?);
            }
            Order::Request { keys, each } => {
                let callers = (0..READERS).map(|first| request(carts.clone(), first, keys, each));
                let ends = callers.collect::<JoinSet<_>>().join_all().await;
                ends.into_iter().collect::<Result<(), _>>()?;
            }
            Order::Stock(keys) => {
                for key in 0..keys {
                    actor(key)
                        .stock(key, actor(keys - 1))
                        .once("stock")
                        .timeout(PATIENCE)
                        .await??;
                }
            }
            Order::Count(keys) => {
                let request = now().as_nanos().to_string();
                for key in 0..keys {
                    actor(key)
                        .add(key, false, None)
                        .once(&request)
                        .timeout(PATIENCE)
                        .await??;
                }
            }
            Order::Inspect(keys) => {
                for key in 0..keys {
                    inspect(&actor(key), key).await?;
                }
            }
            Order::Join(members) => {
                let spec = Listener::spec(members, Arc::default()).group(LISTENERS);
                for _ in 0..members {
                    cluster.system().spawn(spec.clone()).await?;
                }
            }
            Order::Broadcast(members) => {
                let group = cluster.group(LISTENERS);
                while group.len() as u64 != members {
                    tokio::time::sleep(RETRY_PAUSE).await;
                }
                let sent_at = now();
                group.cast_all(|it| it.hear(sent_at));
            }
        }
        write(&Output::Done(id));
    }
    Ok(())
}

async fn call(
    (carts, others): (KeyedActors<Cart>, Option<[ActorRef<Cart>; 2]>),
    calls: Calls,
    caller: u64,
    stops: Arc<AtomicBool>,
) {
    let own = (caller..calls.keys).step_by(calls.callers as usize);
    let rounds = if calls.repeats { usize::MAX } else { 1 };
    for index in std::iter::repeat_n(own, rounds).flatten() {
        let (key, begun) = (calls.first + index * calls.step, Instant::now());
        let cart = actor_of(&carts, others.as_ref(), key);
        let count = loop {
            match cart.add(key, calls.sleeps, calls.remind_at).await {
                Ok(Ok(count)) => break count,
                failed => report(&Report::Failed(format!("{failed:?}"))),
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        };
        let micros = begun.elapsed().as_micros() as u64;
        report(&Report::Saved(key, count.into(), micros));
        if stops.load(Ordering::Relaxed) {
            return;
        }
    }
}

fn actor_of(
    carts: &KeyedActors<Cart>,
    others: Option<&[ActorRef<Cart>; 2]>,
    key: u64,
) -> ActorRef<Cart> {
    let other = others.and_then(|it| it.get(key as usize)).cloned();
    other.unwrap_or_else(|| carts.get(&name(key)))
}

async fn inspect(cart: &ActorRef<Cart>, key: u64) -> Outcome {
    let request = cart.add(key, false, None).once("inspect");
    let reply = request.timeout(PATIENCE).await??;
    let (epoch, count, lines) = cart.contents().timeout(PATIENCE).await??;
    let contents = Contents {
        reply,
        count,
        lines,
    };
    report(&Report::Inspected(key, epoch, contents));
    Ok(())
}

/// Returns the entries of a key. The first keys have so many that those leave the record for rows.
pub(super) fn lines(key: u64) -> Vec<(u64, String)> {
    let numbers = 0..if key < 6 { 100 } else { 2 };
    numbers.map(|it| (it, format!("{key:50}{it:50}"))).collect()
}

/// Makes the requests to a part of the carts. Only `once` repeats a call.
async fn request(carts: KeyedActors<Cart>, first: u64, keys: u64, each: u64) -> Result<(), String> {
    for number in 1..=each {
        for key in (first..keys).step_by(READERS as usize) {
            let cart = carts.get(&name(key));
            let added = cart.add(key, false, None).once(number.to_string());
            match added.timeout(PATIENCE).await {
                Ok(Ok(count)) => report(&Report::Answered(key, number, count.into())),
                failed => return Err(format!("the request {number} of {key}: {failed:?}")),
            }
        }
    }
    Ok(())
}

async fn read(carts: &KeyedActors<Cart>, keys: u64) -> Outcome {
    let (mut cursor, mut listed) = (carts.keys_after(""), 0);
    while cursor.next().await?.is_some() {
        listed += 1;
    }
    report(&Report::Listed(listed));
    let mut readers = JoinSet::new();
    for reader in 0..READERS {
        let carts = carts.clone();
        readers.spawn(async move {
            for key in (reader..keys).step_by(READERS as usize) {
                let items = carts.saved::<Items>(&name(key)).await?;
                report(&Report::Read(key, items.map_or(0, |it| it.count.into())));
            }
            Ok::<_, quorate_regions::keyed::ReadError>(())
        });
    }
    Ok(readers
        .join_all()
        .await
        .into_iter()
        .collect::<Result<(), _>>()?)
}

/// The role alone would not do: a node has it while the change still needs the former voters.
async fn votes(cluster: &Cluster) -> bool {
    cluster.status().await.is_some_and(|status| {
        let own = status
            .regions
            .iter()
            .filter(|it| it.region == status.region);
        own.flat_map(|it| &it.voters)
            .any(|it| it.node == status.node && it.answers)
            && status.unapplied <= UNAPPLIED_MAX
            && matches!(status.role, Some(Role::Leader | Role::Follower { .. }))
    })
}

/// Returns the text of a key. Neighbouring numbers lie far apart on the disks.
pub(super) fn name(key: u64) -> String {
    format!("{:016x}", key.wrapping_mul(0x9e37_79b9_7f4a_7c15))
}

/// Returns the time since 1970. All nodes are on one machine.
fn now() -> Duration {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default()
}

fn report(report: &Report) {
    write(&Output::Report(report));
}

fn write(line: &Output<&Report>) {
    if let Ok(mut stdout) = STDOUT.lock() {
        // Without a driver, this process is about to be killed.
        let _ = stdout.write_all(encode(line).as_bytes());
    }
}
