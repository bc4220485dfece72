//! One wallet pays another. The money arrives exactly once, although the node is killed right after
//! the payment. `cargo run -F test-util --example durable_sends`.

use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;

static WALLETS: Name<Wallet> = Name::new("wallets");

#[actor]
struct Wallet {
    #[autosaved]
    cents: u64,
}

#[actor]
impl Wallet {
    /// Pays another wallet. One write saves the new balance and the message, so a crash cannot
    /// keep the debit and lose the credit.
    pub fn pay(
        &mut self,
        to: &str,
        cents: u64,
        cx: &mut Context<Self>,
    ) -> Result<(), HandlerError> {
        let rest = self.cents.checked_sub(cents);
        self.cents = rest.ok_or_else(|| HandlerError::new(409, "not enough money"))?;
        let receiver = cx.keyed(WALLETS).get(to);
        cx.send(receiver.credit(cents)).stage();
        Ok(())
    }

    /// Adds money. One write saves the balance and the delivery, so a repetition adds nothing.
    pub fn credit(&mut self, cents: u64) {
        self.cents += cents;
    }

    /// Returns the balance in cents.
    pub fn balance(&self) -> u64 {
        self.cents
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let cluster = TestCluster::start(&[("home", 1)], |node| {
        node.keyed(WALLETS, |_owner| Wallet::spec())
    });
    let cluster = cluster.await?;
    cluster.settle().await?;
    let node = cluster.node("home", 0);
    let wallet = |owner: &str| node.keyed(WALLETS).get(owner);

    wallet("ann").credit(100).await?;
    wallet("ann").pay("ben", 30).await??;
    println!("ann has 100 cents and pays 30 to ben");

    // The reply of `pay` says that the message is saved. It may not have been delivered yet.
    node.kill().await;
    println!("the node is killed, and starts again");
    node.restart().await?;
    cluster.settle().await?;

    let is_paid = async || wallet("ben").balance().await.is_ok_and(|it| it > 0);
    cluster.until(is_paid).await?;
    let ann = wallet("ann").balance().await?;
    let ben = wallet("ben").balance().await?;
    println!("ann has {ann} cents, and ben has {ben}");
    assert_eq!((ann, ben), (70, 30));
    node.leave().await?;
    Ok(())
}
