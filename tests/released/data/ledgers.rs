//! The actors of 0.1.2: ledgers with tables, idempotency keys and durable messages.
//!
//! They have stored the data of format 4, and they run in the upgrade from that release.

use quorate::durable::{ReadError, Table};
use quorate_regions::prelude::*;

/// Singletons.
pub static OFFICES: [Name<Ledger>; 3] = [
    Name::new("office-0"),
    Name::new("office-1"),
    Name::new("office-2"),
];
/// Keyed actors.
pub static LEDGERS: Name<Ledger> = Name::new("ledgers");

/// The lines that a ledger has posted, by receiver and number.
static POSTED: Table<(String, u64), Line> = Table::new("posted");
/// The lines that a ledger has received, in the order of arrival. A duplicate gets its own entry.
static RECEIVED: Table<u64, Line> = Table::new("received");

/// The lifetime of idempotency keys. No test sees it end.
const KEY_LIFETIME: Duration = Duration::from_hours(24 * 365 * 100);

/// A value in a table, and the argument of a durable message.
#[message]
#[derive(Clone, Debug, PartialEq)]
pub struct Line {
    /// The position among the lines of the sender, from 1.
    pub number: u64,
    /// The [`padded`] number.
    pub text: String,
}

/// Returns the line with this number.
pub fn line(number: u64) -> Line {
    let text = padded(number);
    Line { number, text }
}

/// Returns a number as 250 digits. Seventeen such texts exceed 4 KiB, beyond which entries and
/// idempotency keys leave the record of their actor for rows.
pub fn padded(number: u64) -> String {
    format!("{number:0250}")
}

/// The saved state of a ledger.
#[message]
#[derive(Default)]
pub struct Counts {
    posted: u64,
    received: u64,
}

/// Posts numbered lines to other ledgers.
#[actor]
pub struct Ledger {
    delay: Duration,
    #[autosaved]
    counts: Counts,
}

#[actor]
impl Ledger {
    #[init]
    fn open(delay: Duration, #[autosaved] counts: Counts) -> Self {
        Self { delay, counts }
    }

    /// Saves the next line, sends it durably, and returns its number.
    pub fn post(&mut self, to: String, cx: &mut Context<Self>) -> Result<u64, SaveError> {
        self.counts.posted += 1;
        let (number, receiver) = (self.counts.posted, find(cx.system(), &to));
        cx.put(POSTED, &(to, number), &line(number))
            .send(receiver.receive(line(number)))
            .stage();
        Ok(number)
    }

    /// Removes a posted line from its table. An idempotency key is saved without the reply.
    pub fn strike(
        &mut self,
        to: String,
        number: u64,
        cx: &mut Context<Self>,
    ) -> Result<(), SaveError> {
        cx.remove(POSTED, &(to, number)).stage();
        Ok(())
    }

    /// Saves a line, and delays the confirmation. The sender keeps the message meanwhile.
    pub async fn receive(&mut self, line: Line, cx: &mut Context<Self>) -> Result<(), SaveError> {
        self.counts.received += 1;
        let position = self.counts.received;
        cx.put(RECEIVED, &position, &line).stage();
        tokio::time::sleep(self.delay).await;
        Ok(())
    }

    /// Returns the lines that were posted to a receiver.
    pub async fn posted(
        &mut self,
        to: String,
        cx: &mut Context<Self>,
    ) -> Result<Vec<Line>, ReadError> {
        let keys = (to.clone(), 0)..(to, u64::MAX);
        let entries = cx.range(POSTED, keys).collect().await?;
        Ok(entries.into_iter().map(|it| it.1).collect())
    }

    /// Returns the received lines.
    pub async fn received(&mut self, cx: &mut Context<Self>) -> Result<Vec<Line>, ReadError> {
        let entries = cx.range(RECEIVED, ..).collect().await?;
        Ok(entries.into_iter().map(|it| it.1).collect())
    }
}

/// Returns the singleton with this name, or else the keyed actor with this key.
pub fn find(system: &System, name: &str) -> ActorRef<Ledger> {
    match OFFICES.into_iter().find(|it| it.as_str() == name) {
        Some(office) => system.singleton(office),
        None => system.keyed(LEDGERS).get(name),
    }
}

/// Returns the spec of a ledger that confirms each durable message after this delay.
pub fn ledger(delay: Duration) -> ChildSpec<Ledger> {
    Ledger::spec(delay).keep_idempotency_keys(KEY_LIFETIME)
}

/// Registers all ledgers.
pub fn ledgers(mut node: ClusterBuilder, delay: Duration) -> ClusterBuilder {
    for office in OFFICES {
        node = node.singleton(office, ledger(delay));
    }
    node.keyed(LEDGERS, move |_key| ledger(delay))
}
