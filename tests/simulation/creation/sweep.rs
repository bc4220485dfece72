//! Wallets are opened and credited in every way while machines fail.
//!
//! Nobody tries to open the key 0, and each attempt at the key 1 fails. All others are open in the
//! end. A credit counts once if it was confirmed, and never if its sender was told "not found".

use std::cell::RefCell;

use futures_util::future::join_all;
use quorate::host::ActorMutation;
use quorate::testing::{Simulation, SimulationError, random_below};
use quorate_regions::prelude::*;
use quorate_regions::testing::{TestCluster, TestNode};
use tokio::time::sleep;

use super::wallet::{Book, INITS, PAYERS, Refused, WALLETS, program};
use crate::planted::is_found;
use crate::sweeps::{REGIONS, pause, set_distances, some_faults};
use crate::{Outcome, one_of};

const KEYS: u64 = 24;
const FIRST_OPENED: u64 = 2;

#[test]
#[ignore = "slow: .ci/run sweeps"]
fn only_opened_wallets_exist_and_each_credit_counts_as_its_sender_was_told() {
    Simulation::new().seeds(4).run(credits);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_an_init_of_a_key_that_nobody_creates() {
    is_found(ActorMutation::InitsAbsent, credits, "has run its init");
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_key_that_a_failed_creation_leaves() {
    is_found(
        ActorMutation::CreatesDespiteUndo,
        credits,
        "was never opened",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_durable_message_that_an_absent_key_swallows() {
    is_found(ActorMutation::DropsForAbsent, credits, "is lost");
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Way {
    Call,
    Once,
    DurableSend,
    DurableCall,
}

#[derive(Clone, Copy, Debug)]
struct Credit {
    id: u32,
    key: u64,
    way: Way,
    /// Whether the credit must count. `None` if its call has ended in doubt.
    counts: Option<bool>,
}

async fn credits() -> Outcome {
    let sizes = one_of(&[&[3][..], &[1, 1, 1]]);
    let regions: Vec<_> = REGIONS.into_iter().zip(sizes.iter().copied()).collect();
    let cluster =
        TestCluster::start_with(&regions, |it| it.set("timings.lease_max", "3s"), program).await?;
    cluster.settle().await?;
    set_distances(&cluster, &REGIONS[..sizes.len()]);
    let sent = RefCell::new(Vec::new());
    let caller = async |_| loop {
        step(cluster.any_node().await, &sent).await;
        pause(1).await;
    };
    let faults = cluster.disturb(some_faults());
    let _ = tokio::time::timeout(Duration::from_secs(40), join_all((0..6).map(caller))).await;
    faults.end().await?;
    let node = cluster.any_node().await;
    for key in FIRST_OPENED..KEYS {
        let wallet = node.keyed(WALLETS).get(&key.to_string());
        wallet
            .open(true)
            .once("last")
            .await?
            .expect("it has papers");
    }
    let (sent, mut open) = (sent.take(), Ok(()));
    for _ in 0..30 {
        sleep(Duration::from_secs(10)).await;
        open = check(node, &sent).await;
        if open.is_ok() {
            break;
        }
    }
    open
}

async fn step(node: &TestNode, sent: &RefCell<Vec<Credit>>) {
    let key = random_below(KEYS);
    let wallet = node.keyed(WALLETS).get(&key.to_string());
    if key > 0 && random_below(4) == 0 {
        let has_papers = key >= FIRST_OPENED && random_below(2) == 0;
        return drop(wallet.open(has_papers).await);
    }
    let way = one_of(&[Way::Call, Way::Once, Way::DurableSend, Way::DurableCall]);
    let index = sent.borrow().len();
    let id = index as u32;
    sent.borrow_mut().push(Credit {
        id,
        key,
        way,
        counts: None,
    });
    // Each message has its own payer, so that one which waits holds up no other.
    let payer = node.keyed(PAYERS).get(&id.to_string());
    let answer = match way {
        Way::Call => wallet.credit(id).await.map(drop),
        Way::Once => wallet.credit(id).once(id.to_string()).await.map(drop),
        Way::DurableSend if key < FIRST_OPENED => return,
        Way::DurableSend => payer.send(wallet, id).await,
        Way::DurableCall => payer.call(wallet, id).await,
    };
    sent.borrow_mut()[index].counts = match answer {
        Ok(()) => Some(true),
        Err(CallError::NotFound) => Some(false),
        Err(_) => None,
    };
}

/// Compares the wallets with what the senders were told. An error may pass.
async fn check(node: &TestNode, sent: &[Credit]) -> Result<(), SimulationError> {
    let has_started = INITS.with_borrow(|it| it.iter().any(|key| key == "0"));
    assert!(!has_started, "the key 0 has run its init");
    let mut books = Vec::new();
    for key in 0..KEYS {
        let book = node.keyed(WALLETS).saved::<Book>(&key.to_string()).await?;
        assert!(
            book.is_none() || key >= FIRST_OPENED,
            "the key {key} was never opened, and exists"
        );
        books.push(book.unwrap_or_default());
    }
    for credit in sent {
        let mut counts = credit.counts;
        if credit.way == Way::DurableCall {
            let payer = node.keyed(PAYERS).get(&credit.id.to_string());
            counts = match (payer.reply(credit.id).await?, counts) {
                (None, Some(_)) => return Err(format!("{credit:?} gets no reply").into()),
                (reply, _) => reply.map(|it| it != Err(Refused::NoWallet)),
            };
        }
        let ids = &books[credit.key as usize].credits;
        let count = ids.iter().filter(|it| **it == credit.id).count();
        let most = usize::from(counts != Some(false));
        assert!(count <= most, "{credit:?} counts {count} times");
        if counts == Some(true) && count == 0 {
            return Err(format!("{credit:?} is lost").into());
        }
    }
    Ok(())
}
