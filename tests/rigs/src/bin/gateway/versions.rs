//! Three versions of the route `/deposit`, as the nodes have them during two deploys. The clients
//! are generated from the present one.

use quorate::message::Encodable;
use quorate_regions::gateway::Gateway;
use quorate_regions::prelude::*;

use crate::bank::{Receipt, User, WALLETS};

#[derive(Clone, Copy)]
pub(crate) enum Version {
    Older,
    Present,
    Newer,
}

#[message]
struct OlderDeposit {
    cents: u64,
}

#[message]
struct Deposit {
    cents: u64,
    note: Option<String>,
}

#[message]
struct NewerDeposit {
    cents: u64,
    note: Option<String>,
    #[ignorable]
    is_gift: bool,
}

/// The older version replies with a `Receipt`.
#[message]
struct Balance {
    number: u64,
    total: u64,
    #[ignorable]
    average: f64,
}

#[message]
struct NewerBalance {
    number: u64,
    total: u64,
    #[ignorable]
    average: f64,
    #[ignorable]
    currency: String,
}

impl Version {
    pub(crate) fn of_region(region: &str) -> Self {
        match region {
            "south" => Self::Older,
            "west" => Self::Newer,
            _ => Self::Present,
        }
    }

    pub(crate) fn add_route(self, gateway: Gateway) -> Gateway {
        let average = |it: &Receipt| it.total as f64 / it.number as f64;
        match self {
            Self::Older => with_deposit(gateway, |it: OlderDeposit| it.cents, |it| it),
            Self::Present => with_deposit(
                gateway,
                |it: Deposit| it.cents,
                move |it| Balance {
                    number: it.number,
                    total: it.total,
                    average: average(&it),
                },
            ),
            Self::Newer => with_deposit(
                gateway,
                |it: NewerDeposit| it.cents,
                move |it| NewerBalance {
                    number: it.number,
                    total: it.total,
                    average: average(&it),
                    currency: "EUR".to_owned(),
                },
            ),
        }
    }
}

fn with_deposit<B: Encodable, R: Encodable>(
    gateway: Gateway,
    cents: fn(B) -> u64,
    reply: impl Fn(Receipt) -> R + Copy + Send + Sync + 'static,
) -> Gateway {
    let deposit = move |bank: System, user: User, key: String, body: B| {
        let (wallet, cents) = (bank.keyed(WALLETS).get(&user.0), cents(body));
        async move { Ok(reply(wallet.deposit(cents).once(key).await?)) }
    };
    gateway.write_once("/deposit", |it: &User| it.0.clone(), deposit)
}
