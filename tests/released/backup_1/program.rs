//! The actors whose data is in `backup.jsonl`, and the calls that have saved it.

use quorate::durable::{ReadError, Table};
use quorate_regions::prelude::*;
use quorate_regions::testing::TestNode;

static BANK: Name<Account> = Name::new("bank");
static ACCOUNTS: Name<Account> = Name::new("accounts");
pub(super) static LOANS: Name<ClusterSupervisor<Account, String>> = Name::new("loans");
static LINES: Table<u32, String> = Table::new("lines");

/// The delay of the reminders. Idempotency keys last much longer.
pub(super) const DELAY: Duration = Duration::from_hours(2);

#[message]
#[derive(Default)]
struct Journal {
    events: Vec<String>,
}

#[actor]
pub(super) struct Account {
    owner: String,
    #[autosaved]
    journal: Journal,
}

#[actor(name = "released::BackedUpAccount")]
impl Account {
    #[init]
    fn open(owner: String, #[autosaved] journal: Journal) -> Self {
        Self { owner, journal }
    }

    /// Returns the number of events.
    pub fn note(&mut self, event: String) -> Result<u64, SaveError> {
        self.journal.events.push(event);
        Ok(self.journal.events.len() as u64)
    }

    /// Saves entries, a reminder and a durable message.
    pub async fn fill(
        &mut self,
        count: u32,
        receiver: ActorRef<Account>,
        cx: &mut Context<Self>,
    ) -> Result<(), SaveError> {
        let mut saving = cx.send(receiver.note(self.owner.clone()));
        for (number, line) in lines(count) {
            saving = saving.put(LINES, &number, &line);
        }
        saving
            .remind("due", |me| me.note("reminded".to_owned()), DELAY)
            .await
    }

    pub fn owner(&self) -> String {
        self.owner.clone()
    }

    pub fn events(&self) -> Vec<String> {
        self.journal.events.clone()
    }

    pub async fn lines(&mut self, cx: &mut Context<Self>) -> Result<Vec<(u32, String)>, ReadError> {
        cx.range(LINES, ..).collect().await
    }
}

pub(super) fn program(node: ClusterBuilder) -> ClusterBuilder {
    node.singleton(BANK, Account::spec("bank".to_owned()))
        .keyed(ACCOUNTS, |key| Account::spec(key.to_owned()))
        .supervisor(LOANS, |_, owner| Account::spec(owner))
}

/// Returns each actor with its owner and the number of its entries. Twelve entries need rows.
pub(super) fn accounts(node: &TestNode) -> [(ActorRef<Account>, &'static str, u32); 4] {
    [
        (node.keyed(ACCOUNTS).get("ann"), "ann", 12),
        (node.singleton(BANK), "bank", 12),
        (node.supervisor(LOANS).get("house"), "carl", 1),
        (node.keyed(ACCOUNTS).get("zoë"), "zoë", 1),
    ]
}

pub(super) fn lines(count: u32) -> Vec<(u32, String)> {
    (0..count).map(|it| (it, format!("{it:.>400}"))).collect()
}

/// Saves the data. The messages stay unsent, because the child `later` does not run.
#[allow(dead_code, reason = "it has run once, before the backup")]
pub(super) async fn store(node: &TestNode) -> Result<(), Box<dyn std::error::Error>> {
    let loans = node.supervisor(LOANS);
    loans.start("house", "carl".to_owned()).await?;
    for (account, _, count) in accounts(node) {
        account.note("first".to_owned()).once("request").await??;
        account.note("second".to_owned()).await??;
        account.fill(count, loans.get("later")).await??;
    }
    Ok(())
}
