//! A wallet that must be opened, and a payer that credits wallets by durable messages.

use std::cell::RefCell;
use std::collections::BTreeMap;

use quorate::durable::NotFound;
use quorate::testing::random_below;
use quorate_regions::prelude::*;

pub(super) static WALLETS: Name<Wallet> = Name::new("wallets");
pub(super) static PAYERS: Name<Payer> = Name::new("payers");

thread_local! {
    /// The key of each run of a wallet's `#[init]`.
    pub(super) static INITS: RefCell<Vec<String>> = RefCell::default();
    pub(super) static UNDELIVERED: RefCell<Vec<u32>> = RefCell::default();
}

#[message]
#[derive(Debug, Default, PartialEq)]
pub(super) struct Book {
    /// The `#[init]` draws this number, which is never 0.
    pub(super) serial: u64,
    /// The ids of the credits.
    pub(super) credits: Vec<u32>,
}

#[message]
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Refused {
    NoWallet,
    BadPapers,
}

impl From<NotFound> for Refused {
    fn from(_: NotFound) -> Self {
        Self::NoWallet
    }
}

#[actor(stop_after_idle = "2s")]
pub(super) struct Wallet(#[autosaved] Book);

#[actor]
impl Wallet {
    #[init]
    fn load(cx: &mut Context<Self>) -> Result<Self, String> {
        let key = cx.key().unwrap_or_default().to_owned();
        INITS.with_borrow_mut(|it| it.push(key.clone()));
        if key == "broken" {
            return Err("it cannot start".to_owned());
        }
        cx.remind("statement", |me| me.credits(), Duration::from_hours(1))
            .stage();
        let serial = 1 + random_below(1 << 40);
        Ok(Self(Book {
            serial,
            credits: Vec::new(),
        }))
    }

    #[create]
    pub(super) fn open(&mut self, has_papers: bool) -> Result<u64, Refused> {
        has_papers
            .then_some(self.0.serial)
            .ok_or(Refused::BadPapers)
    }

    pub(super) fn credit(&mut self, id: u32) -> Result<(), Refused> {
        self.0.credits.push(id);
        Ok(())
    }

    pub(super) fn credits(&self) -> Vec<u32> {
        self.0.credits.clone()
    }

    /// Deletes the wallet, and leaves a durable call and a delayed cast behind.
    pub(super) fn close(&mut self, heir: ActorRef<Self>, cx: &mut Context<Self>) {
        cx.send(heir.credit(0).then(Self::bequeathed)).stage();
        cx.me().credit(1).after(Duration::from_secs(1));
        cx.forget().stage();
    }

    pub(super) fn bequeathed(&mut self, _reply: Result<(), Refused>) {
        self.0.credits.push(2);
    }

    #[undelivered]
    fn undelivered(message: WalletMessage) {
        if let WalletMessage::Credit { id } = message {
            UNDELIVERED.with_borrow_mut(|it| it.push(id));
        }
    }
}

/// Keeps the replies to its durable calls.
#[actor]
pub(super) struct Payer(#[autosaved] BTreeMap<u32, Result<(), Refused>>);

#[actor]
impl Payer {
    pub(super) fn open(&self, wallet: ActorRef<Wallet>, cx: &mut Context<Self>) {
        cx.send(wallet.open(true)).stage();
    }

    pub(super) fn send(&self, wallet: ActorRef<Wallet>, id: u32, cx: &mut Context<Self>) {
        cx.send(wallet.credit(id)).stage();
    }

    pub(super) fn call(&self, wallet: ActorRef<Wallet>, id: u32, cx: &mut Context<Self>) {
        cx.send(wallet.credit(id).then_with(id, Self::answered))
            .stage();
    }

    pub(super) fn answered(&mut self, id: u32, reply: Result<(), Refused>) {
        assert_eq!(self.0.insert(id, reply), None, "a call has two replies");
    }

    pub(super) fn reply(&self, id: u32) -> Option<Result<(), Refused>> {
        self.0.get(&id).copied()
    }
}

pub(super) fn program(node: ClusterBuilder) -> ClusterBuilder {
    node.keyed(WALLETS, |_| Wallet::spec())
        .keyed(PAYERS, |_| Payer::spec())
}
