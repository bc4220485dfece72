//! The program behind the gateway, and behind the tests of `quorate call`.

use std::collections::HashMap;

use axum::extract::{FromRequestParts, Path};
use axum::http::request::Parts;
use axum::http::{StatusCode, header};
use quorate::durable::Table;
use quorate::streams::{Events, Position, ReplyStream};
use quorate_regions::gateway::{Gateway, Routes, Target};
use quorate_regions::prelude::*;
use quorate_regions::workflows::{Signal, Steps, Workflow};

pub(crate) static WALLETS: Name<Wallet> = Name::new("wallets");
pub(crate) static TREASURY: Name<Wallet> = Name::new("treasury");
pub(crate) static APPROVAL: Signal<bool> = Signal::new("approval");
pub(crate) static LOANS: Workflow<u64, Receipt> = Workflow::new("loans").signals(&[&APPROVAL]);
static PAYMENTS: Table<u64, Receipt> = Table::new("payments");

/// The proof of a payment.
///
/// Only the first paragraph is in the document.
#[message]
#[derive(Clone)]
pub struct Receipt {
    /// The sum of all payments.
    total: u64,
    payer: String,
    #[message(private)]
    margin: String,
}

#[message]
pub enum Declined {
    OverLimit { limit: u64 },
    Unsaved(SaveError),
}

#[actor]
pub(crate) struct Wallet(#[autosaved] u64);

#[actor(name = "tests::gateway::Wallet")]
impl Wallet {
    /// Takes a payment.
    pub fn pay(
        &mut self,
        payer: &str,
        cents: u64,
        cx: &mut Context<Self>,
    ) -> Result<Receipt, Declined> {
        match cents {
            13 => {
                return Err(Declined::Unsaved(SaveError::Failed(
                    "/secret/path".to_owned(),
                )));
            }
            1_000.. => return Err(Declined::OverLimit { limit: 999 }),
            _ => self.0 += cents,
        }
        let receipt = receipt(self.0, payer);
        cx.append(PAYMENTS, &receipt).stage();
        Ok(receipt)
    }

    pub(crate) fn total(&self, times: Option<u64>) -> u64 {
        self.0 * times.unwrap_or(1)
    }

    pub(crate) fn split(
        &mut self,
        shares: HashMap<String, u64>,
        on: Option<chrono::NaiveDate>,
    ) -> u64 {
        self.0 += shares.into_values().sum::<u64>() + u64::from(on.is_some());
        self.0
    }

    /// Fails with a status. After a plain call, the actor keeps any answer for its key.
    pub(crate) async fn fail(
        &mut self,
        status: u16,
        calls: bool,
        cx: &mut Context<Self>,
    ) -> Result<Result<(), u8>, HandlerError> {
        if calls {
            cx.singleton(TREASURY).total(None).await?;
        }
        match status {
            0 => panic!("a secret panic"),
            1 => tokio::time::sleep(Duration::from_secs(25)).await,
            2 => return Ok(Err(7)),
            _ => {}
        }
        Err(HandlerError::new(status, format!("a secret {status}")))
    }

    pub(crate) async fn payments(
        &self,
        after: Position,
        cx: &mut Context<Self>,
    ) -> Events<Receipt> {
        cx.events(PAYMENTS, after, cx.last_number(PAYMENTS)).await
    }

    pub(crate) fn count(
        &mut self,
        to: u8,
        cx: &mut Context<Self>,
    ) -> Result<ReplyStream<Result<u8, String>>, HandlerError> {
        if to == 0 {
            return Err(HandlerError::new(400, "count to more"));
        }
        let items = (1..=to).map(|it| (it < 3).then_some(it).ok_or("too far".to_owned()));
        Ok(cx.stream(futures_util::stream::iter(items)))
    }

    /// Streams for ever.
    pub(crate) fn tick(&mut self, cx: &mut Context<Self>) -> ReplyStream<u64> {
        cx.stream(futures_util::stream::repeat(self.0))
    }

    #[was = "top_up"]
    pub(crate) fn deposit(&mut self, cents: u64) -> u64 {
        self.0 += cents;
        self.0
    }

    /// Removes a payment, and returns a text of this length.
    pub(crate) fn prune(&mut self, number: u64, length: u32, cx: &mut Context<Self>) -> String {
        cx.remove(PAYMENTS, &number).stage();
        "x".repeat(length as usize)
    }

    pub(crate) fn swap(&self, other: ActorRef<Self>) -> ActorRef<Self> {
        other
    }

    pub(crate) fn refund(&mut self, receipt: Receipt) {
        self.0 -= receipt.total;
    }
}

fn receipt(total: u64, payer: &str) -> Receipt {
    let (payer, margin) = (payer.to_owned(), "a secret margin".to_owned());
    Receipt {
        total,
        payer,
        margin,
    }
}

async fn lend(w: Steps, cents: u64) -> Result<Receipt, String> {
    match w.wait("approval", APPROVAL, Duration::from_hours(1)).await {
        Some(true) => Ok(receipt(cents, "bank")),
        _ => Err("not approved".to_owned()),
    }
}

pub(crate) fn actors(node: ClusterBuilder) -> ClusterBuilder {
    node.keyed(WALLETS, |_| Wallet::spec())
        .singleton(TREASURY, Wallet::spec())
        .workflow(LOANS, lend)
}

/// A user, from a header such as `Authorization: ann` or `Authorization: ann@eu`.
pub(crate) struct User {
    pub(crate) name: String,
    place: Option<String>,
}

impl FromRequestParts<()> for User {
    type Rejection = (
        StatusCode,
        [(header::HeaderName, &'static str); 1],
        &'static str,
    );

    async fn from_request_parts(request: &mut Parts, (): &()) -> Result<Self, Self::Rejection> {
        let challenge = [(header::WWW_AUTHENTICATE, "Bearer")];
        let user = request.headers.get(header::AUTHORIZATION);
        match user.and_then(|it| it.to_str().ok()).unwrap_or_default() {
            "" => Err((StatusCode::UNAUTHORIZED, challenge, "sign in")),
            "outage" => Err((
                StatusCode::SERVICE_UNAVAILABLE,
                challenge,
                "a secret outage",
            )),
            "hasty" => Err((
                StatusCode::TOO_MANY_REQUESTS,
                [(header::RETRY_AFTER, "60")],
                "slow down",
            )),
            user => Ok(Self {
                name: user.split('@').next().unwrap_or(user).to_owned(),
                place: user.split_once('@').map(|it| it.1.to_owned()),
            }),
        }
    }
}

pub(crate) fn own_wallet(user: &User) -> Target {
    let target = Target::new(&user.name, [&user.name]);
    user.place.iter().fold(target, Target::at)
}

pub(crate) fn gateway() -> Gateway {
    let wallet = Routes::keyed(WALLETS, "/wallet", own_wallet)
        .get(|it| it.total)
        .post_once(|it| it.pay)
        .set("payer", |user| user.name.clone())
        .post_once(|it| it.split)
        .post_once(|it| it.fail)
        .post_once(|it| it.prune)
        .events(|it| it.payments)
        .stream(|it| it.count)
        .stream(|it| it.tick)
        .post_once(|it| it.deposit)
        .allow_missing_key();
    let plain = Routes::keyed(WALLETS, "/plain", own_wallet).post(|it| it.fail);
    let treasury = Routes::singleton(TREASURY, "/treasury", |it: &User| {
        Target::without_key(&it.name)
    })
    .post_once(|it| it.pay)
    .set("payer", |user| user.name.clone());
    let own_loan =
        |(user, Path(id)): &(User, Path<String>)| Target::new(&user.name, [&user.name, id]);
    let loans = Routes::workflows(LOANS, "/loans/{id}", own_loan);
    Gateway::new()
        .routes(wallet)
        .routes(plain)
        .routes(treasury)
        .routes(Routes::workflows(LOANS, "/staff/{id}", own_loan).status_with_steps())
        .routes(loans.start().signal(APPROVAL).cancel().status().outcome())
        .read("/reserve", async |bank: System, _: User| {
            Ok(bank.singleton(TREASURY).total(None).await?)
        })
        .write_once("/donate", |it: &User| it.name.clone(), donate)
        .write_once("/give", |it: &User| it.name.clone(), donate)
        .allow_missing_key()
        .write_once("/plainly", |it: &User| it.name.clone(), plainly)
}

/// Ignores its key.
async fn plainly(bank: System, _: User, _: String, way: String) -> Result<u64, HandlerError> {
    let treasury = bank.singleton(TREASURY);
    match way.as_str() {
        "call" => drop(treasury.pay("ann", 1).await),
        "cast" => drop(treasury.pay("ann", 1).cast()),
        "later" => drop(treasury.pay("ann", 1).after(Duration::ZERO)),
        _ => drop(bank.workflows(LOANS).get("loan").start(1).await??),
    }
    Ok(treasury.total(None).await?)
}

async fn donate(bank: System, user: User, key: String, cents: u64) -> Result<u64, HandlerError> {
    assert_ne!(cents, 0, "a secret panic");
    tokio::time::sleep(Duration::from_secs(1)).await;
    let paid = bank
        .singleton(TREASURY)
        .pay(user.name, cents)
        .once(key)
        .await?;
    let refused = |_| HandlerError::new(402, "too generous");
    paid.map(|it| it.total).map_err(refused)
}
