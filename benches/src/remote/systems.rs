//! [`TwoSystems`]: an actor at the far end, and a ref to it at the near end.

use std::net::SocketAddr;
use std::time::Instant;

use futures_util::future::join_all;
use quorate::prelude::*;
use quorate::remote::{ConnectOptions, ListenOptions, Listener, Peer};
use tokio::runtime::Runtime;

use super::{END_WORKERS, LONG_BYTES, Load, Transfer, share_calls, timed};
use crate::runtime;

/// The bound of the accounts' mailbox.
const MAILBOX: usize = 65_536;

static ACCOUNTS: Name<Accounts> = Name::new("accounts");
static BANK: Name<Bank> = Name::new("bank");

/// Counts messages, which it reads in the receive buffer.
#[actor]
#[derive(Default)]
pub(super) struct Accounts {
    count: u64,
    total: u64,
}

#[actor]
impl Accounts {
    /// Adds a transfer and returns the total.
    pub fn post(&mut self, transfer: &Archived<Transfer>) -> u64 {
        self.count += 1;
        self.total = self.total.wrapping_add(transfer.amount.to_native());
        self.total
    }

    /// Adds one byte in 64, as the raw end does.
    pub fn file(&mut self, document: &[u8]) {
        self.count += 1;
        let sum: u64 = document.iter().step_by(64).copied().map(u64::from).sum();
        self.total = self.total.wrapping_add(sum);
    }

    /// Returns the number of messages so far.
    pub fn count(&mut self) -> u64 {
        self.count
    }
}

/// Opens further accounts at the far end.
#[actor]
#[derive(Default)]
struct Bank;

#[actor]
impl Bank {
    /// Starts an actor, and returns its ref.
    pub async fn open(&mut self, cx: &mut Context<Self>) -> ActorRef<Accounts> {
        let spawned = cx.system().spawn(Accounts::spec()).await;
        spawned.expect("accounts start")
    }
}

/// Two systems with a session between them.
pub struct TwoSystems {
    near: Runtime,
    far: Runtime,
    systems: [System; 2],
    _listener: Listener,
    peer: Peer,
    accounts: ActorRef<Accounts>,
}

impl TwoSystems {
    /// Starts both ends without TLS.
    pub fn open() -> Self {
        Self::open_with(|listen, connect| (listen, connect))
    }

    /// Starts both ends without TLS, and with sessions that never poll.
    pub fn open_sleeping() -> Self {
        let opened = Self::open();
        for system in &opened.systems {
            system.set_busy_poll(Duration::ZERO);
        }
        opened
    }

    /// Starts both ends with the options that `adapt` returns.
    pub fn open_with(
        adapt: impl FnOnce(ListenOptions, ConnectOptions) -> (ListenOptions, ConnectOptions),
    ) -> Self {
        let (listen, connect) = adapt(ListenOptions::default(), ConnectOptions::new("", "far"));
        let (near, far) = (runtime(END_WORKERS), runtime(END_WORKERS));
        let (far_system, listener) = far.block_on(async {
            let system = System::new("far");
            let spec = Accounts::spec().name(ACCOUNTS).mailbox(MAILBOX);
            system.spawn(spec).await.expect("accounts start");
            let bank = system.spawn(Bank::spec().name(BANK)).await;
            bank.expect("the bank starts");
            let listener = Listener::bind_with(SocketAddr::from(([127, 0, 0, 1], 0)), listen)
                .await
                .expect("a port is free");
            listener.serve("far", &system).expect("the label is free");
            (system, listener)
        });
        let addr = listener.local_addr();
        let (near_system, peer, accounts) = near.block_on(async {
            let system = System::new("near");
            let peer = system.connect(addr, connect).await.expect("far listens");
            let accounts = peer.lookup(ACCOUNTS).await.expect("accounts are there");
            (system, peer, accounts)
        });
        Self {
            near,
            far,
            systems: [near_system, far_system],
            _listener: listener,
            peer,
            accounts,
        }
    }

    /// Sends this many messages, and returns the time until the last one was counted.
    pub fn run(&self, load: Load, messages: u64) -> Duration {
        let (accounts, peer) = (self.accounts.clone(), self.peer.clone());
        timed(&self.near, async move {
            let before = count(&accounts, &peer).await;
            let start = Instant::now();
            match load {
                Load::Casts => cast(&accounts, &peer, messages).await,
                Load::LongCasts => cast_long(&accounts, &peer, messages).await,
                Load::Calls { callers } => {
                    share_calls(messages, callers, |_, calls| call(accounts.clone(), calls)).await;
                }
            }
            let after = count(&accounts, &peer).await;
            let took = start.elapsed();
            assert_eq!(after - before, messages, "every message is counted");
            took
        })
    }

    /// Starts an actor for each of so many callers. Returns a function that lets them share a
    /// number of calls, and returns the time for all.
    pub fn with_own_actors(&self, callers: u64) -> impl Fn(u64) -> Duration {
        let accounts = self.near.block_on(async {
            let bank = self.peer.lookup(BANK).await.expect("the bank is there");
            let opened = (0..callers).map(async |_| bank.open().await.expect("the bank answers"));
            join_all(opened).await
        });
        move |calls| timed(&self.near, call_each(accounts.clone(), calls))
    }

    /// Stops both systems.
    pub fn close(self) {
        let [near, far] = self.systems;
        self.near.block_on(near.shutdown()).expect("near stops");
        self.far.block_on(far.shutdown()).expect("far stops");
    }
}

async fn cast(accounts: &ActorRef<Accounts>, peer: &Peer, messages: u64) {
    for id in 0..messages {
        while let Err(error) = accounts.post(Transfer::new(id)).cast() {
            wait_after(error, peer).await;
        }
    }
}

async fn cast_long(accounts: &ActorRef<Accounts>, peer: &Peer, messages: u64) {
    let document = quorate::__private::Bytes::from(vec![1; LONG_BYTES]);
    for _ in 0..messages {
        while let Err(error) = accounts.file(document.clone()).cast() {
            wait_after(error, peer).await;
        }
    }
}

/// Waits until a cast that has found no room can be repeated.
async fn wait_after(error: CastError<AccountsMessage>, peer: &Peer) {
    match error {
        CastError::Overloaded(_) => peer.ready().await,
        CastError::Full(_) => tokio::task::yield_now().await,
        error => panic!("the accounts take casts: {error}"),
    }
}

/// Lets one caller for each actor share the calls, and returns the time for all.
pub(super) async fn call_each(accounts: Vec<ActorRef<Accounts>>, calls: u64) -> Duration {
    let ask = async |it: &ActorRef<Accounts>| it.count().timeout(Duration::from_mins(1)).await;
    let count = async || -> u64 {
        let counts = join_all(accounts.iter().map(ask)).await.into_iter();
        counts.map(|it| it.expect("the accounts start")).sum()
    };
    let before = count().await;
    let start = Instant::now();
    let caller = |number, calls| call(accounts[number as usize].clone(), calls);
    share_calls(calls, accounts.len() as u64, caller).await;
    let took = start.elapsed();
    assert_eq!(count().await - before, calls, "every call is counted");
    took
}

async fn call(accounts: ActorRef<Accounts>, calls: u64) {
    for id in 0..calls {
        let total = accounts.post(Transfer::new(id)).await;
        total.expect("the accounts answer");
    }
}

/// Asks for the count, also if the last cast has filled the outgoing buffer.
async fn count(accounts: &ActorRef<Accounts>, peer: &Peer) -> u64 {
    loop {
        match accounts.count().timeout(Duration::from_mins(1)).await {
            Err(CallError::Overloaded) => peer.ready().await,
            counted => return counted.expect("the accounts live"),
        }
    }
}
