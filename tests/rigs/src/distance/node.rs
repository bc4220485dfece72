//! One node: runs accounts as a singleton and by key, and calls them at the orders of the driver.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use quorate::durable::Table;
use quorate::streams::{Events, Position, ReplyStream};
use quorate_regions::operating::HandOffTarget;
use quorate_regions::prelude::*;
use tokio::task::JoinSet;

use super::geography::REGIONS;
use super::history::chain;
use super::load::{Load, sample};
use super::protocol::{
    Holder, Holders, Method, Order, OrderId, Reply, Report, Sample, Target, request_id,
};
use super::readers::{Flow, Item, Subscribers};
use super::{Outcome, POLL_INTERVAL};
use crate::testbed::clock::now_ns;
use crate::testbed::protocol::Output;
use crate::testbed::stdio::{Orders, Reports, log_to_stderr, open_stdout};

/// The size of a usual state.
pub(super) const SMALL_BYTES: u32 = 500;
const LARGE_BYTES: u32 = 100_000;
/// The actors of keys that begin with `idle` end after this time without calls.
pub(super) const IDLE: Duration = Duration::from_secs(1);
/// The timeout of each call. It is longer than a fail-over.
pub(super) const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// The most samples or request ids in one line to the driver.
const BATCH_MAX: usize = 100;
/// The entries of one save that fills a table.
pub(super) const BATCH_ENTRIES: u64 = 500;
pub(super) const PAGE_ENTRIES: u64 = 50;
/// The number of first durable messages whose delays the receiver keeps in its log.
pub(super) const TIMED_SENDS: u64 = 20;

static LEDGER: Name<Account> = Name::new("ledger");
static ACCOUNTS: Name<Account> = Name::new("accounts");
static LINES: Table<u64, String> = Table::new("lines");
static EVENTS: Table<u64, Item> = Table::new("events");

#[message]
#[derive(Default)]
struct State {
    /// Makes each saved state differ from the one before. Each entry of a table counts as a save.
    saves: u64,
    padding: String,
    log: Vec<u64>,
    hash: u64,
}

impl State {
    fn fill(&mut self, bytes: u32) {
        self.saves += 1;
        self.padding = "x".repeat(bytes as usize);
    }

    fn reply(&self, node: &str) -> Reply {
        Reply {
            node: node.to_owned(),
            count: self.log.len() as u64,
            hash: self.hash,
        }
    }
}

#[actor]
struct Account {
    node: String,
    #[autosaved]
    state: State,
    started_ns: u64,
}

#[actor]
impl Account {
    #[init]
    fn open(node: String, #[autosaved] state: State) -> Self {
        Self {
            node,
            state,
            started_ns: now_ns(),
        }
    }

    pub fn look(&self) -> Reply {
        self.state.reply(&self.node)
    }

    pub fn put(&mut self, bytes: u32) -> Reply {
        self.state.fill(bytes);
        self.state.reply(&self.node)
    }

    pub fn append(&mut self, id: u64) -> Reply {
        self.state.log.push(id);
        self.state.hash = chain(self.state.hash, id);
        self.state.reply(&self.node)
    }

    pub fn log(&self) -> Vec<u64> {
        self.state.log.clone()
    }

    pub fn count(&self) -> Reply {
        Reply {
            count: self.state.saves,
            ..self.state.reply(&self.node)
        }
    }

    pub fn look_if_started(&self, since_ns: u64) -> Option<Reply> {
        (self.started_ns >= since_ns).then(|| self.state.reply(&self.node))
    }

    pub fn add(&mut self, entries: u64, cx: &mut Context<Self>) -> Reply {
        let keys = self.state.saves..self.state.saves + entries;
        self.state.saves = keys.end;
        keys.for_each(|key| cx.put(LINES, &key, &line(key)).stage());
        self.state.reply(&self.node)
    }

    pub async fn check_page(&self, page: u64, cx: &mut Context<Self>) -> Result<Reply, String> {
        let first = page % self.state.saves.div_ceil(PAGE_ENTRIES).max(1) * PAGE_ENTRIES;
        let range = cx.range(LINES, first..).limit(PAGE_ENTRIES as usize);
        let found = range.collect().await.map_err(|it| it.to_string())?;
        let keys = first..self.state.saves.min(first + PAGE_ENTRIES);
        if keys.map(|key| (key, line(key))).ne(found) {
            return Err(format!("the entries from {first} on are wrong"));
        }
        Ok(self.state.reply(&self.node))
    }

    pub fn pay(&mut self, to: ActorRef<Account>, cx: &mut Context<Self>) -> Reply {
        self.state.saves += 1;
        let message = to.credit(self.state.saves, now_ns());
        cx.send(message).stage();
        self.state.reply(&self.node)
    }

    pub fn credit(&mut self, number: u64, sent_ns: u64) {
        self.state.saves += 1;
        self.state.hash = chain(self.state.hash, number);
        if number <= TIMED_SENDS {
            self.state.log.push(now_ns() - sent_ns);
        }
    }

    pub fn items(&self, flow: Flow, cx: &mut Context<Self>) -> ReplyStream<Item> {
        let (sender, items) = cx.channel(64);
        // Without its task, the stream ends with an error.
        let _ = cx.spawn(flow.send(sender));
        items
    }

    pub fn publish(&mut self, cx: &mut Context<Self>) -> Reply {
        self.state.saves += 1;
        let event = Item {
            number: self.state.saves,
            start_ns: now_ns(),
            text: self.node.clone(),
        };
        cx.put(EVENTS, &event.number, &event).stage();
        self.state.reply(&self.node)
    }

    pub async fn events(&self, after: Position, cx: &mut Context<Self>) -> Events<Item> {
        cx.events(EVENTS, after, self.state.saves).await
    }
}

/// Returns the value of an entry, which has 100 bytes.
fn line(key: u64) -> String {
    format!("{:020}", chain(0, key)).repeat(5)
}

struct Node {
    cluster: Cluster,
    accounts: KeyedActors<Account>,
    reports: Reports<Report>,
    /// The id of the last [`Order::Stop`], which ends the loads of all earlier orders.
    stopped_at: AtomicU64,
}

/// Runs a node until the driver tells it to leave. All keys are those of `place`, if there is one.
pub(super) async fn run(file: &str, place: Option<&str>) -> Outcome {
    log_to_stderr();
    let config = Config::load(file)?;
    let name = format!("{}/{}", config.node.region, config.node.name);
    let builder = Cluster::builder(config).singleton(LEDGER, Account::spec(name.clone()));
    let builder = builder.keyed(ACCOUNTS, move |key| {
        let spec = Account::spec(name.clone());
        if key.starts_with("idle") {
            spec.stop_after_idle(IDLE)
        } else {
            spec
        }
    });
    let cluster = builder.join().await?;
    let accounts = match place {
        Some(place) => cluster.keyed(ACCOUNTS).at(place),
        None => cluster.keyed(ACCOUNTS),
    };
    let node = Arc::new(Node {
        cluster,
        accounts,
        reports: open_stdout().0,
        stopped_at: AtomicU64::new(0),
    });
    node.reports.send(Output::Ready).await?;
    let (mut orders, mut tasks) = (Orders::open(), JoinSet::new());
    while let Some((id, order)) = orders.next().await
        && !matches!(order, Order::Leave)
    {
        let node = Arc::clone(&node);
        tasks.spawn(async move {
            let report = match node.carry_out(id, order).await {
                Ok(()) => Output::Done(id),
                Err(error) => Output::Failed(error.to_string()),
            };
            drop(node.reports.send(report).await);
        });
        while tasks.try_join_next().is_some() {}
    }
    tasks.shutdown().await;
    let node = Arc::into_inner(node).ok_or("the node is still in use")?;
    Ok(node.cluster.leave().await?)
}

impl Node {
    async fn carry_out(&self, id: OrderId, order: Order) -> Outcome {
        match order {
            Order::Call(target, method, load) => self.run_load(id, &target, method, load).await?,
            Order::Stop | Order::Leave => self.stopped_at.store(id, Ordering::Relaxed),
            Order::Read(flow) => {
                let actor = self.cluster.singleton(LEDGER);
                let items = actor.items(flow).timeout(CALL_TIMEOUT).await?;
                self.report(id, &flow.read(items).await?).await?;
            }
            Order::Subscribe(count) => self.subscribe(id, count).await?,
            Order::Holders => self.send(Report::Holders(self.holders().await?)).await?,
            Order::Problems => {
                let status = self.cluster.status().await.ok_or("the node has stopped")?;
                self.send(Report::Problems(status.problems())).await?;
            }
            Order::HandOff(region) => {
                let target = HandOffTarget::Region(REGIONS[region].parse()?);
                if let Err(error) = self.cluster.hand_off("ledger", target).await {
                    tracing::warn!(%error, "the hand-off has failed; the driver tries again");
                }
            }
            Order::Log(target, index) => {
                let actor = self.actor(&target, index);
                let log = loop {
                    match actor.log().await {
                        Ok(log) => break log,
                        Err(error) => tracing::warn!(%error, "cannot read a log; trying again"),
                    }
                    tokio::time::sleep(POLL_INTERVAL).await;
                };
                for batch in log.chunks(BATCH_MAX) {
                    self.send(Report::Log(batch.to_vec())).await?;
                }
            }
        }
        Ok(())
    }

    /// Reports each call of a paced load at once, because this node may be killed. Other loads
    /// report at their end, so that the reports take no processor time from the calls.
    async fn run_load(&self, id: OrderId, target: &Target, method: Method, load: Load) -> Outcome {
        let calls = load.run(|index| {
            let (actor, reports) = (self.actor(target, index), self.reports.clone());
            let receiver = (method == Method::Send).then(|| self.cluster.singleton(LEDGER));
            (self.stopped_at.load(Ordering::Relaxed) < id).then_some(async move {
                let sample = sample(index, call(actor, receiver, method, id, index)).await;
                if load.pace.is_none() {
                    return Some(sample);
                }
                let report = Report::Samples(id, vec![sample]);
                drop(reports.send(Output::Report(report)).await);
                None
            })
        });
        let samples: Vec<_> = calls.await?.into_iter().flatten().collect();
        self.report(id, &samples).await
    }

    async fn subscribe(&self, order: OrderId, count: usize) -> Outcome {
        let subscribers = Arc::new(Subscribers {
            order,
            count,
            reports: self.reports.clone(),
            reached: Mutex::default(),
        });
        let subscribing = Load::counted(count, count as u64).run(|_| {
            let (system, room) = (
                self.cluster.system().clone(),
                self.cluster.singleton(LEDGER),
            );
            Some(async move {
                system
                    .subscribe(&room, Position::START, |room, after| room.events(after))
                    .await
            })
        });
        for events in subscribing.await? {
            tokio::spawn(Arc::clone(&subscribers).follow(events?));
        }
        Ok(())
    }

    async fn report(&self, id: OrderId, samples: &[Sample]) -> Outcome {
        for batch in samples.chunks(BATCH_MAX) {
            self.send(Report::Samples(id, batch.to_vec())).await?;
        }
        Ok(())
    }

    async fn send(&self, report: Report) -> Outcome {
        Ok(self.reports.send(Output::Report(report)).await?)
    }

    fn actor(&self, target: &Target, index: u64) -> ActorRef<Account> {
        match target {
            Target::Singleton => self.cluster.singleton(LEDGER),
            Target::Keys(prefix, count) => {
                self.accounts.get(&format!("{prefix}-{}", index % count))
            }
        }
    }

    async fn holders(&self) -> Outcome<Holders> {
        let status = self.cluster.status().await.ok_or("the node has stopped")?;
        let holders = status.singletons.into_iter().map(|singleton| {
            let holder = singleton.holder.filter(|it| it.is_running).and_then(|it| {
                Some(Holder {
                    node: format!("{}/{}", it.region?, it.node?),
                    epoch: it.epoch.to_string(),
                })
            });
            (singleton.resource.to_string(), holder)
        });
        Ok(holders.collect())
    }
}

async fn call(
    actor: ActorRef<Account>,
    receiver: Option<ActorRef<Account>>,
    method: Method,
    order: OrderId,
    index: u64,
) -> Outcome<Reply> {
    let id = request_id(order, index);
    // The idempotency key is as long and as random as a UUID.
    let key = || format!("{:016x}{:020}", chain(0, id), chain(1, id));
    let saved = match method {
        Method::Read => return Ok(actor.look().timeout(CALL_TIMEOUT).await?),
        Method::Save => actor.put(SMALL_BYTES).timeout(CALL_TIMEOUT).await?,
        Method::SaveOnce => {
            actor
                .put(SMALL_BYTES)
                .once(key())
                .timeout(CALL_TIMEOUT)
                .await?
        }
        Method::SaveLarge => actor.put(LARGE_BYTES).timeout(CALL_TIMEOUT).await?,
        Method::Append => actor.append(id).timeout(CALL_TIMEOUT).await?,
        Method::AppendOnce => actor.append(id).once(key()).timeout(CALL_TIMEOUT).await?,
        Method::SaveRepeated => actor.put(SMALL_BYTES).once("repeated").await?,
        Method::Count => return Ok(actor.count().timeout(CALL_TIMEOUT).await?),
        Method::Start => {
            let reply = actor
                .look_if_started(now_ns())
                .timeout(CALL_TIMEOUT)
                .await?;
            return Ok(reply.ok_or("the actor was still running")?);
        }
        Method::AddEntry => actor.add(1).timeout(CALL_TIMEOUT).await?,
        Method::AddBatch => actor.add(BATCH_ENTRIES).timeout(CALL_TIMEOUT).await?,
        Method::RandomPage => return Ok(actor.check_page(chain(0, id)).await??),
        Method::NextPage => return Ok(actor.check_page(index).timeout(CALL_TIMEOUT).await??),
        Method::Publish => actor.publish().timeout(CALL_TIMEOUT).await?,
        Method::Send => {
            let receiver = receiver.ok_or("a send needs a receiver")?;
            actor.pay(receiver).timeout(CALL_TIMEOUT).await?
        }
    };
    Ok(saved)
}
