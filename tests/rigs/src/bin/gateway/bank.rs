//! The program of a node: wallets and loans behind a gateway, and three of its routes by hand.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::num::NonZero;
use std::time::{Instant, SystemTime};

use axum::extract::{FromRequestParts, Path, State};
use axum::http::HeaderMap;
use axum::http::request::Parts;
use axum::routing::{get, post};
use axum::{Json, Router};
use quorate::durable::Table;
use quorate::streams::{Events, Position, ReplyStream};
use quorate_regions::gateway::{Gateway, Routes, Target};
use quorate_regions::prelude::*;
use quorate_regions::workflows::{Signal, Steps, Workflow};
use rigs::Outcome;
use serde::{Deserialize, Serialize};

use crate::versions::Version;

pub(crate) static WALLETS: Name<Wallet> = Name::new("wallets");
static PAYMENTS: Table<u64, Receipt> = Table::new("payments");
static APPROVAL: Signal<bool> = Signal::new("approval");
static LOANS: Workflow<u32, u32> = Workflow::new("loans").signals(&[&APPROVAL]);

const TIMEOUT: Duration = Duration::from_secs(20);
/// Keeps the deposits of a fuzzer from overflowing.
const TOTAL_MAX: u64 = 1 << 53;

/// The state of a wallet after a payment.
#[message]
#[derive(Clone, Default, Serialize)]
pub(crate) struct Receipt {
    /// The number of payments so far.
    pub(crate) number: u64,
    pub(crate) total: u64,
}

#[message]
#[derive(Serialize, Deserialize)]
pub(crate) struct Line {
    sku: String,
    count: u32,
    note: Option<String>,
}

#[message]
pub(crate) enum Declined {
    Empty,
    OverLimit { limit: u32 },
}

/// A value of each kind of type.
#[message]
pub(crate) struct Sample {
    numbers: (u8, i64, i128, NonZero<u16>),
    float: f64,
    letter: char,
    bytes: Vec<u8>,
    pair: [bool; 2],
    prices: BTreeMap<String, Line>,
    names: BTreeMap<u8, String>,
    tags: BTreeSet<String>,
    outcome: Box<Result<(), Declined>>,
    at: SystemTime,
    pause: Option<Duration>,
    address: Option<SocketAddr>,
}

#[actor]
pub(crate) struct Wallet(#[autosaved] Receipt);

#[actor]
impl Wallet {
    /// Takes a payment.
    pub(crate) fn pay(&mut self, cents: u32, cx: &mut Context<Self>) -> Result<Receipt, Declined> {
        match cents {
            0 => return Err(Declined::Empty),
            1_000_000.. => return Err(Declined::OverLimit { limit: 999_999 }),
            _ => self.0.total += u64::from(cents),
        }
        self.0.number += 1;
        cx.append(PAYMENTS, &self.0).stage();
        Ok(self.0.clone())
    }

    pub(crate) fn deposit(&mut self, cents: u64) -> Receipt {
        self.0.number += 1;
        self.0.total = self.0.total.saturating_add(cents).min(TOTAL_MAX);
        self.0.clone()
    }

    pub(crate) fn balance(&self) -> Receipt {
        self.0.clone()
    }

    pub(crate) fn is_due(&self, at: SystemTime, grace: Option<u8>, is_strict: bool) -> bool {
        is_strict && grace.is_none() && at > SystemTime::UNIX_EPOCH && self.0.number > 0
    }

    pub(crate) fn quote(&self, mut lines: Vec<Line>) -> Vec<Line> {
        lines.truncate(100 + self.0.number as usize);
        lines
    }

    #[expect(clippy::unused_self, reason = "each message has a receiver")]
    pub(crate) fn echo(&self, sample: Sample) -> Sample {
        sample
    }

    /// Takes 3 ms of the processor.
    pub(crate) fn audit(&mut self) {
        let began = Instant::now();
        while began.elapsed() < Duration::from_millis(3) {}
        self.0.number += 1;
    }

    /// Counts the elements of a list, slowly.
    pub(crate) async fn weigh(&self, list: serde_json::Value) -> u64 {
        tokio::time::sleep(Duration::from_millis(200)).await;
        list.as_array().map_or(self.0.number, |it| it.len() as u64)
    }

    /// Streams for ever.
    pub(crate) fn babble(&mut self, cx: &mut Context<Self>) -> ReplyStream<String> {
        cx.stream(futures_util::stream::repeat(format!(
            "{:10000}",
            self.0.number
        )))
    }

    pub(crate) async fn payments(
        &self,
        after: Position,
        cx: &mut Context<Self>,
    ) -> Events<Receipt> {
        cx.events(PAYMENTS, after, cx.last_number(PAYMENTS)).await
    }
}

async fn lend(w: Steps, cents: u32) -> Result<u32, String> {
    let approval = w.wait("approval", APPROVAL, Duration::from_hours(1)).await;
    (approval == Some(true))
        .then_some(cents)
        .ok_or("not approved".to_owned())
}

/// A user, whose token is their name. An `EventSource` has it in the query.
pub(crate) struct User(pub(crate) String);

impl<S: Sync> FromRequestParts<S> for User {
    type Rejection = HandlerError;

    async fn from_request_parts(request: &mut Parts, _: &S) -> Result<Self, HandlerError> {
        let header = request.headers.get("authorization");
        let token = header.and_then(|it| it.to_str().ok()?.strip_prefix("Bearer "));
        let mut parameters = request.uri.query().unwrap_or_default().split('&');
        let token = token.or_else(|| parameters.find_map(|it| it.strip_prefix("access_token=")));
        let user = token.map(|it| Self(it.to_owned()));
        user.ok_or_else(|| HandlerError::new(401, "sign in first"))
    }
}

pub(crate) fn gateway(version: Version) -> Gateway {
    let wallet = Routes::keyed(WALLETS, "/wallet", |it: &User| Target::new(&it.0, [&it.0]))
        .post_once(|it| it.pay)
        .get(|it| it.balance)
        .get(|it| it.is_due)
        .post(|it| it.quote)
        .post(|it| it.echo)
        .post(|it| it.weigh)
        .post_once(|it| it.audit)
        .stream(|it| it.babble)
        .events(|it| it.payments);
    let own_loan = |(user, Path(id)): &(User, Path<String>)| Target::new(&user.0, [&user.0, id]);
    let loans = Routes::workflows(LOANS, "/loans/{id}", own_loan);
    let loans = loans.start().signal(APPROVAL).cancel().status().outcome();
    version.add_route(Gateway::new().routes(wallet).routes(loans))
}

pub(crate) async fn serve(address: &str, version: Version) -> Outcome {
    tracing_subscriber::fmt().with_ansi(false).init();
    let node = Cluster::builder(Config::load("regions.toml")?).keyed(WALLETS, |_| Wallet::spec());
    let cluster = node.workflow(LOANS, lend).join().await?;
    let routes = (gateway(version).router(&cluster)?)
        .merge(by_hand().with_state(cluster.system().clone()))
        .route("/ready", get(async || "ready"));
    let server = axum::serve(tokio::net::TcpListener::bind(address).await?, routes);
    Ok(cluster
        .serve(|stopping| server.with_graceful_shutdown(stopping))
        .await?)
}

/// Returns the routes that a program would have without the gateway.
fn by_hand() -> Router<System> {
    type Answer<T> = Result<Json<T>, HandlerError>;

    #[derive(Deserialize)]
    struct Payment {
        cents: u32,
    }

    #[derive(Deserialize)]
    struct Quote {
        lines: Vec<Line>,
    }

    async fn balance(bank: State<System>, user: User) -> Answer<Receipt> {
        let wallet = bank.keyed(WALLETS).get(&user.0);
        Ok(Json(wallet.balance().timeout(TIMEOUT).await?))
    }

    async fn quote(bank: State<System>, user: User, Json(quote): Json<Quote>) -> Answer<Vec<Line>> {
        let wallet = bank.keyed(WALLETS).get(&user.0);
        Ok(Json(wallet.quote(quote.lines).timeout(TIMEOUT).await?))
    }

    async fn pay(
        bank: State<System>,
        user: User,
        headers: HeaderMap,
        payment: Json<Payment>,
    ) -> Answer<Receipt> {
        let key = headers.get("idempotency-key");
        let key = key.ok_or_else(|| HandlerError::new(400, "no key"))?;
        let wallet = bank.keyed(WALLETS).get(&user.0);
        let paid = wallet.pay(payment.cents).once(key.to_str()?).await?;
        paid.map(Json)
            .map_err(|_| HandlerError::new(409, "declined"))
    }

    Router::new()
        .route("/manual/balance", get(balance))
        .route("/manual/quote", post(quote))
        .route("/manual/pay", post(pay))
}
