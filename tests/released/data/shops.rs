//! The actors of 0.1.3: shops with effects, indexes and entries that expire.
//!
//! They have stored the data of format 5, and they run in the upgrade from that release.

use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use quorate::durable::{Effect, EffectAttempt, EffectError, GaveUp, ReadError, Table};
use quorate_regions::keyed::Index;
use quorate_regions::prelude::*;

/// Singletons.
pub static STALLS: [Name<Shop>; 3] = [
    Name::new("stall-0"),
    Name::new("stall-1"),
    Name::new("stall-2"),
];
/// Keyed actors.
pub static SHOPS: Name<Shop> = Name::new("shops");

/// Answers with the number of the order, and the idempotency key of its payment.
pub static PAY: Effect<Order, (u64, String)> = Effect::new("pay");
/// Tells a consumer of each order.
pub static FEED: Effect<Order> = Effect::new("feed").in_order();

/// Has a row for each shop, with the numbers of its orders and of its answers.
pub static BY_SOLD: Index<u64, u64> = Index::new("by-sold");
/// Has a row for each letter in the name of a shop that has sold an odd number of orders.
pub static ODD: Index<String> = Index::new("odd").version(2);

/// The answers in the order of arrival, so a duplicate gets its own entry. They outlast all tests.
static ANSWERS: Table<u64, Answer> =
    Table::new("answers").keep_for(Duration::from_hours(24 * 365 * 100));
/// A text for each order. Nine of them exceed 4 KiB, beyond which an actor gets rows.
static OFFERS: Table<u64, String> = Table::new("offers").keep_for(Duration::from_millis(500));

/// The input of both effects.
#[message]
#[derive(Clone)]
pub struct Order {
    shop: String,
    number: u64,
}

/// The saved state of a shop.
#[message]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Books {
    /// The name of the singleton, or the key.
    pub name: String,
    /// The number of the last order.
    #[was = "sales"]
    pub sold: u64,
    /// The number of answers to payments.
    pub answered: u64,
}

/// The end of a payment.
#[message]
#[derive(Debug, PartialEq)]
pub enum Payment {
    /// The order with this number is paid.
    #[was = "Payed"]
    Paid(u64),
    /// The effect was given up for this reason.
    Declined(String),
}

/// An answer that a shop has saved.
#[message]
#[derive(Debug)]
pub struct Answer {
    /// The idempotency key of the payment.
    pub key: String,
    /// The end of the payment.
    pub payment: Payment,
    /// The attempt in which the method has saved the answer.
    pub attempt: u32,
}

/// All saved data of a shop.
#[message]
#[derive(Debug)]
pub struct Report {
    /// The state.
    pub books: Books,
    /// The answers, in the order of their arrival.
    pub answers: Vec<Answer>,
    /// The orders whose offers have not expired.
    pub offers: Vec<u64>,
}

/// Sells numbered orders, each with a payment, an item of the feed and an offer.
#[actor]
pub struct Shop {
    outside: Arc<Outside>,
    #[autosaved]
    books: Books,
}

#[actor]
impl Shop {
    #[init]
    fn open(outside: Arc<Outside>, #[autosaved] books: Books) -> Self {
        Self { outside, books }
    }

    /// Sells an order if it is the next one, and returns the number of the last order.
    pub fn sell(
        &mut self,
        shop: String,
        number: u64,
        cx: &mut Context<Self>,
    ) -> Result<u64, SaveError> {
        if number == self.books.sold + 1 {
            (self.books.name, self.books.sold) = (shop.clone(), number);
            let order = Order { shop, number };
            cx.put(OFFERS, &number, &format!("{number:0450}"))
                .run(PAY.with(order.clone()).then(Self::paid))
                .run(FEED.with(order))
                .stage();
        }
        Ok(self.books.sold)
    }

    /// Saves an answer. During an outage it fails, and relies on the reset of the saved field.
    #[was = "charged"]
    pub fn paid(
        &mut self,
        receipt: Result<(u64, String), GaveUp>,
        cx: &mut Context<Self>,
    ) -> Result<(), SaveError> {
        self.books.answered += 1;
        let (key, payment) = match receipt {
            Ok((number, key)) => (key, Payment::Paid(number)),
            Err(it) => (it.key().into(), Payment::Declined(it.reason().into())),
        };
        let attempt = cx.attempt();
        if self.outside.has_outage() {
            let shop = &self.books.name;
            let noted = self.outside.note(shop, "refused", attempt.into(), &key);
            noted.expect("the journal can be written");
            return Err(SaveError::Failed("the printer has no paper".to_owned()));
        }
        let answer = Answer {
            key,
            payment,
            attempt,
        };
        cx.put(ANSWERS, &self.books.answered, &answer).stage();
        Ok(())
    }

    /// Saves a name, without any effect.
    pub fn rename(&mut self, name: String) -> Result<(), SaveError> {
        self.books.name = name;
        Ok(())
    }

    /// Removes the answers before this position.
    pub async fn prune(&mut self, first: u64, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.remove_range(ANSWERS, ..first).await
    }

    /// Returns the state and both tables.
    pub async fn report(&self, cx: &mut Context<Self>) -> Result<Report, ReadError> {
        let answers = cx.range(ANSWERS, ..).collect().await?;
        let offers = cx.range(OFFERS, ..).collect().await?;
        Ok(Report {
            books: self.books.clone(),
            answers: answers.into_iter().map(|it| it.1).collect(),
            offers: offers.into_iter().map(|it| it.0).collect(),
        })
    }
}

/// The provider of payments and the consumer of the feed. They keep a journal for each shop in a
/// file, which several processes can share.
pub struct Outside {
    dir: PathBuf,
    delay: Duration,
    outage: AtomicBool,
}

impl Outside {
    /// Keeps the journals in the folder `journals` of `dir`, and answers after this delay.
    pub fn new(dir: &Path, delay: Duration) -> Arc<Self> {
        let (dir, outage) = (dir.join("journals"), AtomicBool::new(false));
        fs::create_dir_all(&dir).expect("a folder can be created");
        Arc::new(Self { dir, delay, outage })
    }

    /// Begins or ends an outage, in which the feed, each third payment and all answers fail.
    pub fn set_outage(&self, outage: bool) {
        self.outage.store(outage, Ordering::Relaxed);
    }

    /// Returns the number and the text of each line of this kind in the journal of a shop.
    pub fn journal(&self, shop: &str, kind: &str) -> Vec<(u64, String)> {
        let text = fs::read_to_string(self.dir.join(shop)).unwrap_or_default();
        let lines = text.lines().filter_map(|line| {
            let line = line.strip_prefix(kind)?.strip_suffix('.')?;
            let (number, text) = line.trim_start().split_once(' ')?;
            Some((number.parse().ok()?, text.to_owned()))
        });
        lines.collect()
    }

    /// Returns whether the first `orders` orders of a shop are answered and in the feed, and their
    /// offers have expired. Panics if anything has happened twice or out of order.
    pub fn is_settled(&self, report: &Report, orders: u64) -> bool {
        let Books { name, sold, .. } = &report.books;
        assert!(*sold >= orders, "{name} has {sold} of {orders} orders");
        let answers = BTreeMap::from_iter(report.answers.iter().map(|it| (&it.key, &it.payment)));
        assert_eq!(answers.len(), report.answers.len(), "{report:?}");
        assert_eq!(answers.len() as u64, report.books.answered, "{report:?}");

        let mut keys = BTreeMap::new();
        for (number, key) in self.journal(name, "pay") {
            let first = keys.entry(number).or_insert_with(|| key.clone());
            assert_eq!(*first, key, "{name} has paid the order {number} twice");
        }
        let is_answered = |number| {
            let answer = keys.get(&number).and_then(|key| answers.get(key));
            answer
                .inspect(|it| assert_eq!(***it, payment(number), "{name}"))
                .is_some()
        };

        // The consumer ignores an item unless its sequence number is the highest so far.
        let (mut highest, mut fed) = (0, 0);
        for (sequence, order) in self.journal(name, "feed") {
            if sequence > highest {
                (highest, fed) = (sequence, fed + 1);
                assert_eq!(order, fed.to_string(), "in the feed of {name}");
            }
        }
        (1..=orders).all(is_answered)
            && fed >= orders
            && report.offers.iter().all(|it| *it > orders)
    }

    /// The function of [`PAY`]. It notes each attempt, also one that fails.
    pub async fn pay(
        self: Arc<Self>,
        attempt: EffectAttempt,
        Order { shop, number }: Order,
    ) -> Result<(u64, String), EffectError> {
        self.note(&shop, "pay", number, attempt.key())?;
        tokio::time::sleep(self.delay).await;
        match payment(number) {
            Payment::Declined(why) => Err(EffectError::permanent(why).without_effect()),
            _ if self.has_outage() && number % 3 == 0 => Err(EffectError::transient("an outage")),
            _ => Ok((number, attempt.key().to_owned())),
        }
    }

    /// The function of [`FEED`].
    pub async fn feed(
        self: Arc<Self>,
        batch: Vec<(EffectAttempt, Order)>,
    ) -> Result<(), EffectError> {
        if self.has_outage() {
            return Err(EffectError::transient("an outage"));
        }
        for (attempt, Order { shop, number }) in batch {
            self.note(&shop, "feed", attempt.number(), &number.to_string())?;
        }
        tokio::time::sleep(self.delay).await;
        Ok(())
    }

    fn has_outage(&self) -> bool {
        self.outage.load(Ordering::Relaxed)
    }

    /// Appends a line. Its full stop shows that no kill has cut the line short.
    fn note(&self, shop: &str, kind: &str, number: u64, text: &str) -> io::Result<()> {
        let path = self.dir.join(shop);
        let mut file = OpenOptions::new().create(true).append(true).open(path)?;
        file.write_all(format!("\n{kind} {number} {text}.").as_bytes())
    }
}

/// Returns how the payment of an order ends.
pub fn payment(number: u64) -> Payment {
    match number % 3 {
        2 => Payment::Declined(format!("no credit for the order {number}")),
        _ => Payment::Paid(number),
    }
}

/// Returns the singleton with this name, or else the keyed actor with this key.
pub fn find(system: &System, name: &str) -> ActorRef<Shop> {
    match STALLS.into_iter().find(|it| it.as_str() == name) {
        Some(stall) => system.singleton(stall),
        None => system.keyed(SHOPS).get(name),
    }
}

/// Returns a system without a cluster that runs both effects.
pub fn local_system(outside: &Arc<Outside>) -> System {
    let (system, provider, consumer) = (System::new("local"), outside.clone(), outside.clone());
    system.effect(PAY, |attempt, order| provider.pay(attempt, order));
    system.effect_batches(FEED, 100, |batch| consumer.feed(batch));
    system
}

/// Registers all shops, effects and indexes. `on_rows` sees each state whose rows are computed.
pub fn shops(
    mut node: ClusterBuilder,
    outside: &Arc<Outside>,
    on_rows: fn(&Books),
) -> ClusterBuilder {
    for stall in STALLS {
        node = node.singleton(stall, Shop::spec(outside.clone()));
    }
    let (shared, provider, consumer) = (outside.clone(), outside.clone(), outside.clone());
    node.keyed(SHOPS, move |_key| Shop::spec(shared.clone()))
        .effect(PAY, |attempt, order| provider.pay(attempt, order))
        .effect_batches(FEED, 100, |batch| consumer.feed(batch))
        .index(SHOPS, BY_SOLD, move |books: &Books| {
            on_rows(books);
            [(books.sold, books.answered)]
        })
        .index(SHOPS, ODD, |books: &Books| {
            let letters = books.name.chars().filter(|_| books.sold % 2 == 1);
            Vec::from_iter(letters.map(|it| (it.to_string(), ())))
        })
}
