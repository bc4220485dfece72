//! One node of a program for the second release: `released_bank FILE NUMBER FIRST_ROUND`.
//!
//! It builds with that release too. Until SIGTERM, it works in rounds. In each, it makes a deposit
//! in its own accounts, wherever they run, and sends casts and calls to every node. Then it prints
//! the number of the round, and the names of the nodes that have answered.
//!
//! A call may fail while its actor moves; the round is then repeated. A wrong answer is a panic.

use std::collections::HashMap;
use std::error::Error;

use quorate_regions::prelude::*;
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::JoinSet;
use tokio::time::sleep;

#[allow(warnings, clippy::all, clippy::pedantic)]
#[path = "../../data/accounts.rs"]
mod accounts;

use accounts::{ACCOUNTS, Account, LOANS, TILLS};

type Outcome<T = ()> = Result<T, Box<dyn Error + Send + Sync>>;

/// An inbox with room for a burst of each node, so that no release may drop a cast.
static WIDE: Name<Inbox> = Name::new("wide");
/// An inbox whose mailbox is full during a burst.
static NARROW: Name<Inbox> = Name::new("narrow");

/// The number of keyed actors of each node. They are spread over all nodes.
const KEYS: usize = 8;
/// The number of casts in a burst.
const BURST: u64 = 300;
/// The number of latest deposits that need not be booked yet. So reminders wait at each move.
const UNBOOKED: u64 = 2;
/// The pause before something is tried again.
const PAUSE: Duration = Duration::from_millis(100);

/// Collects the numbers that each sender casts.
#[actor]
#[derive(Default)]
struct Inbox(HashMap<String, Vec<u64>>);

#[actor]
impl Inbox {
    /// Adds a number.
    pub fn put(&mut self, sender: &str, number: u64) {
        self.0.entry(sender.to_owned()).or_default().push(number);
    }

    /// Removes and returns the numbers of a sender.
    pub fn take(&mut self, sender: &str) -> Vec<u64> {
        self.0.remove(sender).unwrap_or_default()
    }
}

#[tokio::main]
async fn main() -> Outcome {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [file, own, round] = &arguments[..] else {
        return Err("usage: released_bank FILE NUMBER FIRST_ROUND".into());
    };
    let (own, first_round) = (own.parse()?, round.parse()?);
    let mut terminate = signal(SignalKind::terminate())?;
    let cluster = accounts::accounts(Cluster::builder(Config::load(file)?))
        .spawn(Inbox::spec().name(WIDE))
        .spawn(Inbox::spec().name(NARROW).mailbox(4))
        .join()
        .await?;
    tokio::select! {
        _ = terminate.recv() => {}
        () = work(&cluster, own, first_round) => {}
    }
    Ok(cluster.leave().await?)
}

async fn work(cluster: &Cluster, own: usize, mut round: u64) {
    for attempt in 0_u64.. {
        if let Err(error) = use_accounts(cluster, own, round).await {
            eprintln!("n{own}, round {round}: {error}");
            sleep(PAUSE).await;
            continue;
        }
        // Casts of an attempt that has failed must not count for a later one.
        let sender = format!("process {}, attempt {attempt}", std::process::id());
        let mut answered = Vec::new();
        for member in cluster.members().await {
            let node = (member.region.as_str(), member.node.as_str());
            match send_bursts(cluster, node, &sender).await {
                Ok(()) => answered.push(member.node.to_string()),
                Err(error) => eprintln!("n{own} to {}: {error}", member.node),
            }
        }
        println!("{round} {}", answered.join(" "));
        round += 1;
    }
}

/// Uses the singleton, the child and the keyed actors that belong to this node.
async fn use_accounts(cluster: &Cluster, own: usize, round: u64) -> Outcome {
    let (loans, id) = (cluster.supervisor(LOANS), format!("n{own}"));
    let loan = loans.start_or_get(&id, id.clone()).await?;
    let keyed = (0..KEYS).map(|key| cluster.keyed(ACCOUNTS).get(&format!("{id}-{key}")));
    let all = keyed.chain([loan, cluster.singleton(TILLS[own])]);
    let uses: JoinSet<_> = all.map(|account| use_account(account, round)).collect();
    uses.join_all().await.into_iter().collect()
}

/// Makes the deposit of this round, and checks that each earlier one has had its effects once.
async fn use_account(account: ActorRef<Account>, round: u64) -> Outcome {
    // The keys of earlier rounds may have been saved by another release.
    for number in [round, round.div_ceil(2), 1] {
        let reply = account.deposit(1).once(number.to_string()).await??;
        assert_eq!(reply, number, "a deposit is lost, or was made twice");
    }
    account.note(round.to_string()).cast_when_room().await?;
    loop {
        let mut balance = account.balance().await?;
        if balance.note != round.to_string() {
            return Err("a cast was lost, which only a move may cause".into());
        }
        balance.booked.sort_unstable();
        let booked = balance.booked;
        assert!(booked.is_sorted_by(|a, b| a < b), "twice: {booked:?}");
        if (1..=round.saturating_sub(UNBOOKED)).all(|number| booked.contains(&number)) {
            return Ok(());
        }
        sleep(PAUSE).await;
    }
}

/// Sends a burst of casts to each inbox of a node, and asks which have arrived.
async fn send_bursts(cluster: &Cluster, node: (&str, &str), sender: &str) -> Outcome {
    let wide = cluster.lookup(node, WIDE).await?;
    for number in 0..BURST {
        wide.put(sender, number).cast_when_room().await?;
    }
    let arrived = wide.take(sender).await?;
    assert_eq!(arrived, Vec::from_iter(0..BURST), "casts to {node:?}");

    // Casts to a full mailbox may be refused, but the others keep their order.
    let narrow = cluster.lookup(node, NARROW).await?;
    let accepted = (0..BURST).filter(|number| narrow.put(sender, *number).cast().is_ok());
    let accepted: Vec<_> = accepted.collect();
    let arrived = narrow.take(sender).await?;
    let mut rest = accepted.iter();
    let is_in_order = arrived.iter().all(|it| rest.any(|sent| sent == it));
    assert!(is_in_order, "casts to {node:?}: {arrived:?}");
    if arrived.is_empty() {
        return Err("no cast has reached the narrow inbox".into());
    }
    Ok(())
}
