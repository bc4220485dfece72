//! The actors of the second release: accounts as singletons, keyed actors and supervised children.
//!
//! They have stored the data of format 3, and they run in the upgrade from that release.

use quorate_regions::prelude::*;

/// Singletons.
pub static TILLS: [Name<Account>; 3] = [
    Name::new("till-0"),
    Name::new("till-1"),
    Name::new("till-2"),
];
/// Keyed actors. Their records have lifetimes.
pub static ACCOUNTS: Name<Account> = Name::new("accounts");
/// Children of a cluster supervisor. Their argument is the name of the owner.
pub static LOANS: Name<ClusterSupervisor<Account, String>> = Name::new("loans");

/// The key whose lifetime is [`SOON`].
pub const GUEST: &str = "guest";
/// The time of reminders and lifetimes that have ended when stored data are opened.
pub const SOON: Duration = Duration::from_mins(3);
/// The time of reminders and lifetimes that no test sees end.
pub const NEVER: Duration = Duration::from_hours(24 * 365 * 200);

/// The saved state of an account.
#[message]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Balance {
    /// The number of deposits.
    pub deposits: u64,
    /// The deposits whose reminders have come.
    pub booked: Vec<u64>,
    /// A text.
    pub note: String,
}

/// Counts deposits, and books each of them later.
#[actor]
pub struct Account {
    owner: String,
    #[autosaved]
    balance: Balance,
}

#[actor]
impl Account {
    #[init]
    fn open(owner: String, #[autosaved] balance: Balance) -> Self {
        Self { owner, balance }
    }

    /// Returns the number of a new deposit. The reminder `book-NUMBER` books it after some seconds.
    pub fn deposit(&mut self, seconds: u64, cx: &mut Context<Self>) -> Result<u64, SaveError> {
        self.balance.deposits += 1;
        let (number, after) = (self.balance.deposits, Duration::from_secs(seconds));
        cx.remind(&format!("book-{number}"), |me| me.book(number), after)
            .stage();
        Ok(number)
    }

    /// Books a deposit.
    pub fn book(&mut self, number: u64) -> Result<(), SaveError> {
        self.balance.booked.push(number);
        Ok(())
    }

    /// Replaces the note. An idempotency key is saved without the reply.
    pub fn note(&mut self, text: String) -> Result<(), SaveError> {
        self.balance.note = text;
        Ok(())
    }

    /// Returns the argument of the actor's start.
    pub fn owner(&mut self) -> String {
        self.owner.clone()
    }

    /// Returns the state.
    pub fn balance(&mut self) -> Balance {
        self.balance.clone()
    }
}

/// Registers all accounts.
pub fn accounts(mut node: ClusterBuilder) -> ClusterBuilder {
    for till in TILLS {
        node = node.singleton(till, Account::spec(till.as_str().to_owned()));
    }
    node.supervisor(LOANS, |_id, owner| Account::spec(owner))
        .keyed(ACCOUNTS, |key| {
            let lifetime = if key == GUEST { SOON } else { NEVER };
            Account::spec(key.to_owned()).forget_after(lifetime)
        })
}
