//! Three distant regions with the accounts, their customers, and the checks of each backup.

use std::cell::{Cell, RefCell};
use std::path::PathBuf;
use std::time::SystemTime;

use futures_util::future::join_all;
use quorate::CallError;
use quorate::testing::{SimulationError, random_below};
use quorate_regions::config::ConfigBuilder;
use quorate_regions::prelude::*;
use quorate_regions::testing::{TestCluster, TestNode};

use super::account::{ACCOUNTS, Account, Saved};
use super::command;
use super::export::Export;
use crate::observer;
use crate::sweeps::{REGIONS, pause};

/// The account 0 is a singleton, and the others are keys.
static FIRST: Name<Account> = Name::new("first");
pub(super) static KEYS: Name<Account> = Name::new("accounts");
const CUSTOMERS: usize = 8;
const ROUND_TRIPS: [(&str, &str, Duration); 3] = [
    ("east", "south", Duration::from_millis(60)),
    ("east", "west", Duration::from_millis(90)),
    ("south", "west", Duration::from_millis(150)),
];

pub(super) struct Bank {
    pub(super) cluster: TestCluster,
    /// Until the first fault, no call may fail, and the cash keeps its sum.
    pub(super) is_faultless: Cell<bool>,
    /// The only node that the customers use, by its region and its number.
    pub(super) door: Cell<Option<(&'static str, usize)>>,
    /// The last exact backup that has money under way.
    pub(super) restorable: RefCell<Option<PathBuf>>,
    /// The time, the account and the stamp of each confirmed save.
    confirmed: RefCell<Vec<(SystemTime, u8, u32)>>,
}

impl Bank {
    pub(super) async fn start(
        sizes: &[usize],
        configure: impl FnOnce(ConfigBuilder) -> ConfigBuilder,
    ) -> Result<Self, SimulationError> {
        let program = |node: ClusterBuilder| {
            command::note_runtime(&node);
            node.singleton(FIRST, Account::spec(0)).keyed(KEYS, |key| {
                Account::spec(key.parse().unwrap_or_default())
                    .stop_after_idle(Duration::from_secs(1))
            })
        };
        let regions: Vec<_> = REGIONS.into_iter().zip(sizes.iter().copied()).collect();
        let configure = |it| configure(it).set("timings.lease_max", "3s");
        Ok(Self {
            cluster: TestCluster::start_apart(&regions, &ROUND_TRIPS, configure, program).await?,
            is_faultless: Cell::new(true),
            door: Cell::new(None),
            restorable: RefCell::default(),
            confirmed: RefCell::default(),
        })
    }

    /// Lets each account save once, so that all backups must have it.
    pub(super) async fn open_accounts(&self) {
        let node = self.cluster.any_node().await;
        let open = async |it| self.note_reply(it, account(node, it).write_notes().await);
        join_all((0..ACCOUNTS as u8).map(open)).await;
    }

    /// Lets the customers call until the work has ended, and waits for their last replies.
    pub(super) async fn during<T>(&self, work: impl Future<Output = T>) -> T {
        let is_done = Cell::new(false);
        let customer = async |_| {
            while !is_done.get() {
                self.call().await;
                pause(1).await;
            }
        };
        let work = async { (work.await, is_done.set(true)).0 };
        tokio::join!(work, join_all((0..CUSTOMERS).map(customer))).0
    }

    /// Notes that a restore has taken confirmed saves back.
    pub(super) fn forget_saves(&self) {
        self.confirmed.take();
    }

    /// Returns the stamp of the last save of each account that was confirmed before a time.
    pub(super) fn confirmed_before(&self, time: SystemTime) -> [u32; ACCOUNTS] {
        let mut stamps = [0; ACCOUNTS];
        for (_, number, stamp) in self.confirmed.borrow().iter().filter(|it| it.0 < time) {
            stamps[usize::from(*number)] = stamps[usize::from(*number)].max(*stamp);
        }
        stamps
    }

    /// Takes a backup of any moments. A wrong one panics, and the error is the output of a failed
    /// one.
    pub(super) async fn backup(&self, node: &TestNode) -> Result<Export, String> {
        Ok(self
            .take(node, "backup --any-moment", Duration::ZERO)
            .await?
            .1)
    }

    /// As [`backup`](Self::backup), for one moment (B4).
    pub(super) async fn exact_backup(&self, node: &TestNode) -> Result<Export, String> {
        Ok(self.check_moment(self.take(node, "backup", Duration::ZERO).await?))
    }

    /// As [`exact_backup`](Self::exact_backup), by a pause, in which no handler runs (B17).
    pub(super) async fn paused_backup(
        &self,
        node: &TestNode,
        stall: Duration,
    ) -> Result<Export, String> {
        let export = self.check_moment(self.take(node, "backup --pause-limit 2s", stall).await?);
        if self.is_faultless.get() {
            let cash: i32 = export.books.iter().map(|it| it.cash).sum();
            assert_eq!(cash, 0, "an exact backup has a wrong sum of cash");
        }
        Ok(export)
    }

    fn check_moment(&self, (file, export): (PathBuf, Export)) -> Export {
        let cents: i32 = export.final_cents().iter().sum();
        assert_eq!(cents, 0, "an exact backup has a wrong sum of cents");
        if export.under_way().next().is_some() {
            self.restorable.replace(Some(file));
        }
        export
    }

    async fn take(
        &self,
        node: &TestNode,
        words: &str,
        stall: Duration,
    ) -> Result<(PathBuf, Export), String> {
        let file = node
            .config_file()
            .with_file_name(format!("{}.jsonl", random_below(u64::MAX)));
        let confirmed = self.confirmed_before(SystemTime::now());
        command::run(node, words, &file, stall).await?;
        let export = Export::of(&file).await;
        for (books, stamp) in export.books.iter().zip(confirmed) {
            assert!(
                books.stamp >= stamp,
                "the save {stamp} was confirmed before a backup that has {books:?}"
            );
        }
        Ok((file, export))
    }

    async fn call(&self) {
        let [from, to] = [(); 2].map(|()| random_below(ACCOUNTS as u64) as u8);
        let node = match self.door.get() {
            Some((region, number)) => self.cluster.node(region, number),
            None => self.cluster.any_node().await,
        };
        let (payer, payee) = (account(node, from), account(node, to));
        let reply = match random_below(16) {
            0 => payer.clear().await,
            1..4 => payer.pay(payee, to).await,
            4..6 => {
                let pay = async || payer.pay(payee.clone(), to).await;
                for reply in join_all([pay(), pay(), pay()]).await {
                    self.note_reply(from, reply);
                }
                return;
            }
            // Calls go only to higher numbers, because a cycle would be a deadlock.
            6..13 if from < to => payer.pay_cash(payee).await,
            _ => payer.write_notes().await,
        };
        self.note_reply(from, reply);
    }

    fn note_reply(&self, number: u8, reply: Result<Saved, CallError>) {
        match reply {
            Ok(Ok(stamp)) => (self.confirmed.borrow_mut()).push((SystemTime::now(), number, stamp)),
            failed if self.is_faultless.get() => observer::violate(format!(
                "a call to the account {number} has failed without a fault: {failed:?}"
            )),
            _ => {}
        }
    }
}

pub(super) fn account(node: &TestNode, number: u8) -> ActorRef<Account> {
    match number {
        0 => node.singleton(FIRST),
        _ => node.keyed(KEYS).get(&number.to_string()),
    }
}
