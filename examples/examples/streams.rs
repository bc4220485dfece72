//! A ticker replies with a stream of prices. A reader that falls behind delays nobody, and gets an
//! error instead of a silent gap. `cargo run --example streams`.

use quorate::prelude::*;
use quorate::streams::{ReplyStream, StreamError, StreamSender};

#[actor]
#[derive(Default)]
struct Ticker {
    senders: Vec<StreamSender<u64>>,
}

#[actor]
impl Ticker {
    /// Returns a stream of the coming prices, in which at most two unread prices wait.
    pub fn watch(&mut self, cx: &mut Context<Self>) -> ReplyStream<u64> {
        let (sender, prices) = cx.channel(2);
        self.senders.push(sender);
        prices
    }

    /// Sends a price to all readers. A full stream is dropped, because waiting for its reader would
    /// block the actor.
    pub fn publish(&mut self, price: u64) {
        self.senders.retain(|it| it.try_send(price).is_ok());
    }

    /// Ends the streams as complete. Without `finish`, their readers would get an error.
    pub fn close(&mut self) {
        for sender in self.senders.drain(..) {
            sender.finish();
        }
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let system = System::new("market");
    let ticker = system.spawn(Ticker::spec()).await?;
    let mut fast = ticker.watch().await?;
    let mut slow = ticker.watch().await?;

    for price in [101, 102, 103] {
        ticker.publish(price).await?;
        let received = fast.next().await.ok_or("the stream has ended")??;
        println!("fast reader: {received}");
        assert_eq!(received, price);
    }
    ticker.close().await?;
    assert_eq!(fast.next().await, None);
    println!("fast reader: the stream is complete");

    // The slow reader begins only now, so its stream had no room for the third price.
    let mut items = Vec::new();
    while let Some(item) = slow.next().await {
        match &item {
            Ok(price) => println!("slow reader: {price}"),
            Err(error) => println!("slow reader: {error}"),
        }
        items.push(item);
    }
    assert_eq!(items, [Ok(101), Ok(102), Err(StreamError::Abandoned)]);
    system.shutdown().await?;
    Ok(())
}
