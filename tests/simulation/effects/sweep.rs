//! Under all faults, each purchase is charged once and gets one answer, and the feed misses none.
//! Its entry in a table expires on time.

use std::cell::{Cell, RefCell};

use futures_util::future::{join_all, try_join_all};
use quorate::host::ActorMutation;
use quorate::testing::{Simulation, SimulationError, note, random_below};
use quorate_regions::cli::Exit;
use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use tokio::time::sleep;

use super::customer::{Books, Customer, Purchase, has_recent};
use super::outside::{MISBEHAVES, OUTSIDE, Outside};
use super::{CUSTOMERS, with_effects, with_keys};
use crate::planted::is_found;
use crate::sweeps::{REGIONS, pause, run_command, set_distances, some_faults};
use crate::{Outcome, observer, one_of};

/// The customer 0 is a singleton. The others are all keys, or all children.
static FIRST: Name<Customer> = Name::new("first");
static CHILDREN: Name<ClusterSupervisor<Customer, ()>> = Name::new("customers");
const COUNT: u32 = 8;

#[test]
#[ignore = "slow: .ci/run sweeps"]
fn purchases_are_charged_and_fed_once() {
    Simulation::new().seeds(4).run(purchases);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_an_effect_before_its_save() {
    is_found(
        ActorMutation::SendsEarly,
        purchases,
        "under two keys | was never saved | was charged after all | , and not [",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_failed_effect_that_is_dropped() {
    is_found(
        ActorMutation::DropsFailed,
        purchases,
        "has no answer | the feed of",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_an_answer_that_outlives_its_save() {
    is_found(ActorMutation::TurnKeepsReminder, purchases, "counts twice");
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_loaded_effect_without_doubt() {
    is_found(
        ActorMutation::TrustsLoadedEffects,
        purchases,
        "was charged after all",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_numbers_that_follow_only_the_clock() {
    is_found(ActorMutation::NumbersByClock, purchases, "the feed of");
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_an_answer_after_a_forget() {
    is_found(
        ActorMutation::AnswersForgotten,
        purchases,
        "a state without it",
    );
}

struct Market {
    cluster: TestCluster,
    has_children: bool,
    last_id: Cell<u32>,
    confirmed: RefCell<Vec<Purchase>>,
}

async fn purchases() -> Outcome {
    let sizes = one_of(&[&[1][..], &[3], &[1, 1, 1], &[1, 1, 1], &[2, 1, 1]]);
    let market = Market::start(sizes, random_below(4) == 0).await?;
    MISBEHAVES.set(true);
    let faults = market.cluster.disturb(some_faults());
    let caller = async |_| loop {
        market.step().await;
        pause(2).await;
    };
    tokio::select! {
        _ = join_all((0..5).map(caller)) => {}
        () = sleep(Duration::from_secs(40)) => {}
    }
    faults.end().await?;
    MISBEHAVES.set(false);
    note(format_args!(
        "checks {} purchases",
        market.confirmed.borrow().len()
    ));
    let mut open = Ok(());
    for _ in 0..60 {
        sleep(Duration::from_secs(10)).await;
        open = market.check().await;
        observer::check()?;
        if open.is_ok() {
            break;
        }
    }
    open?;
    market.check_removals().await
}

/// Only these customers are ever forgotten, so the books of all others are complete.
fn is_forgetful(customer: u32) -> bool {
    customer % 4 == 1
}

impl Market {
    async fn start(sizes: &[usize], has_children: bool) -> Result<Self, SimulationError> {
        observer::watch_panics();
        note(format_args!(
            "starts regions of {sizes:?} nodes; children: {has_children}"
        ));
        let program = move |node: ClusterBuilder| {
            let spec = || Customer::spec().restart(Restart::Permanent);
            let node = node.singleton(FIRST, spec());
            if has_children {
                with_effects(node).supervisor(CHILDREN, move |_, ()| spec())
            } else {
                with_keys(node)
            }
        };
        let regions: Vec<_> = REGIONS.into_iter().zip(sizes.iter().copied()).collect();
        let cluster =
            TestCluster::start_with(&regions, |it| it.set("timings.lease_max", "3s"), program)
                .await?;
        cluster.settle().await?;
        if has_children {
            let children = cluster.node("east", 0).supervisor(CHILDREN);
            try_join_all((1..COUNT).map(async |it| children.start(&it.to_string(), ()).await))
                .await?;
        }
        set_distances(&cluster, &REGIONS[..sizes.len()]);
        Ok(Self {
            cluster,
            has_children,
            last_id: Cell::new(0),
            confirmed: RefCell::default(),
        })
    }

    async fn step(&self) {
        let number = random_below(COUNT.into()) as u32;
        let customer = self.customer(number).await;
        match random_below(9) {
            0 | 1 if is_forgetful(number) => drop(customer.clear().await),
            2 if number > 0 && !self.has_children => drop(customer.leave().await),
            3 => drop(join_all((0..5).map(|_| self.buy(number))).await),
            4 => drop(customer.check_recent().await),
            _ => self.buy(number).await,
        }
    }

    async fn buy(&self, number: u32) {
        self.last_id.update(|it| it + 1);
        let id = self.last_id.get();
        let (purchase, customer) = (
            Purchase {
                id,
                customer: number,
            },
            self.customer(number).await,
        );
        let bought = customer.buy(purchase).once(id.to_string()).await;
        (self.confirmed.borrow_mut()).extend((bought == Ok(())).then_some(purchase));
    }

    /// Waits until no customer has an entry any more, or a reminder to remove one.
    async fn check_removals(&self) -> Outcome {
        let node = self.cluster.any_node().await;
        let all = try_join_all((1..COUNT).map(async |it| self.customer(it).await.books().await));
        let all = all.await?;
        self.cluster.pass(Duration::from_mins(5)).await;
        for (number, books) in (1..).zip(all) {
            let words = format!("state customers {number}");
            let is_done = async || {
                let (exit, state) = run_command(node, &words).await;
                // The command fails for a customer without any saved data.
                (exit == Exit::Well || books.bought.is_empty()) && !has_recent(&state)
            };
            let removed = self.cluster.until(is_done).await;
            removed.map_err(|_| format!("the customer {number} keeps expired entries"))?;
        }
        Ok(observer::check()?)
    }

    /// Compares the books with the outside systems. An error may pass.
    async fn check(&self) -> Result<(), String> {
        let books = join_all((0..COUNT).map(async |it| self.customer(it).await.books().await));
        let books: Result<Vec<_>, _> = books.await.into_iter().collect();
        let books = books.map_err(|error| format!("a customer does not answer: {error}"))?;
        OUTSIDE.with_borrow(|outside| {
            for Purchase { id, customer } in self.confirmed.borrow().iter() {
                let is_bought = books[*customer as usize].bought.contains(id);
                assert!(
                    is_bought || is_forgetful(*customer),
                    "the purchase {id} was lost"
                );
                if !outside
                    .feeds
                    .get(customer)
                    .is_some_and(|it| it.1.contains(id))
                {
                    return Err(format!("the feed of {customer} lacks {id}"));
                }
            }
            (0..)
                .zip(&books)
                .try_for_each(|(customer, books)| compare(customer, books, outside))
        })
    }

    async fn customer(&self, number: u32) -> ActorRef<Customer> {
        let node = self.cluster.any_node().await;
        match number {
            0 => node.singleton(FIRST),
            _ if self.has_children => node.supervisor(CHILDREN).get(&number.to_string()),
            _ => node.keyed(CUSTOMERS).get(&number.to_string()),
        }
    }
}

fn compare(customer: u32, books: &Books, outside: &Outside) -> Result<(), String> {
    for id in &books.bought {
        match (books.answers.get(id), outside.charged.contains(id)) {
            (None, _) => return Err(format!("the purchase {id} has no answer")),
            (Some(Ok(_)), false) => panic!("the purchase {id} was not charged"),
            (Some(Err(gave_up)), true) => {
                assert!(gave_up.may_have_happened(), "{id} was charged after all");
            }
            (Some(_), _) => {}
        }
    }
    let fed = outside.feeds.get(&customer).map_or(&[][..], |it| &it.1);
    match fed.strip_suffix(&books.bought[..]) {
        Some([]) => Ok(()),
        Some(_) if is_forgetful(customer) => Ok(()),
        Some(lost) => Err(format!("{lost:?} of {customer} was never saved")),
        None => Err(format!(
            "the feed of {customer} is {fed:?}, and not {:?}",
            books.bought
        )),
    }
}
