//! A cart reminds its customer a day after the last item, although its node was killed meanwhile.
//! `cargo run -F test-util --example reminders`.

use quorate::prelude::*;
use quorate_regions::testing::TestCluster;
use tokio::sync::mpsc;

static CARTS: Name<Cart> = Name::new("carts");
const DAY: Duration = Duration::from_hours(24);

/// The saved state of a cart.
#[message]
#[derive(Default)]
struct Contents {
    items: Vec<String>,
}

#[actor]
struct Cart {
    #[autosaved]
    contents: Contents,
    mail: mpsc::Sender<String>,
}

#[actor]
impl Cart {
    #[init]
    fn open(mail: mpsc::Sender<String>, #[autosaved] contents: Contents) -> Self {
        Self { contents, mail }
    }

    /// Adds an item. The same write replaces the reminder, so the day begins again.
    pub fn add(&mut self, item: &str, cx: &mut Context<Self>) {
        self.contents.items.push(item.to_owned());
        cx.remind("abandoned", |me| me.nudge(), DAY).stage();
    }

    /// Writes to the customer. After an `Err` the reminder comes again.
    pub(crate) async fn nudge(&self, cx: &mut Context<Self>) -> Result<(), String> {
        let customer = cx.key().unwrap_or("customer");
        let items = self.contents.items.join(" and ");
        let text = format!("Dear {customer}, your cart still has {items}.");
        self.mail.send(text).await.map_err(|it| it.to_string())
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let (mail, mut inbox) = mpsc::channel(16);
    let cluster = TestCluster::start(&[("home", 1)], move |node| {
        let mail = mail.clone();
        node.keyed(CARTS, move |_| Cart::spec(mail.clone()))
    });
    let cluster = cluster.await?;
    cluster.settle().await?;
    let node = cluster.node("home", 0);
    for item in ["tea", "cups"] {
        node.keyed(CARTS).get("ann").add(item).await?;
    }

    println!("ann leaves her cart, the node is killed, and a day passes");
    node.kill().await;
    cluster.pass(DAY).await;
    node.restart().await?;

    // Nobody calls the cart: the node starts it for its reminder.
    let text = tokio::time::timeout(Duration::from_mins(1), inbox.recv()).await?;
    println!("{}", text.ok_or("no mail")?);
    node.leave().await?;
    Ok(())
}
