//! An actor with five methods, three `#[message]` types and a saved state.

use quorate::prelude::*;

#[message]
#[derive(Clone)]
pub struct Entry {
    name: String,
    count: u64,
}

#[message]
pub enum Taken {
    Left(u64),
    TooFew { missing: u64 },
}

#[message]
#[derive(Default)]
pub struct State {
    total: u64,
    names: Vec<Entry>,
}

#[actor]
pub struct Stock(#[autosaved] State);

#[actor]
impl Stock {
    pub fn add(&mut self, n: u64) -> u64 {
        self.0.total += n;
        self.0.total
    }

    pub fn total(&self) -> u64 {
        self.0.total
    }

    pub fn note(&mut self, entry: Entry) {
        self.0.names.push(entry);
    }

    pub fn names(&self) -> Vec<Entry> {
        self.0.names.clone()
    }

    pub fn take(&mut self, n: u64) -> Taken {
        if n > self.0.total {
            return Taken::TooFew {
                missing: n - self.0.total,
            };
        }
        self.0.total -= n;
        Taken::Left(self.0.total)
    }
}

pub async fn call(stock: ActorRef<Stock>) -> Result<u64, Box<dyn std::error::Error>> {
    let entry = Entry {
        name: String::from("x"),
        count: 1,
    };
    stock.note(entry).cast().map_err(|_| "cast")?;
    let sum = stock.add(2).await? + stock.total().await? + stock.names().await?.len() as u64;
    let (Taken::Left(n) | Taken::TooFew { missing: n }) = stock.take(1).await?;
    Ok(sum + n)
}

pub async fn run() -> Result<u64, Box<dyn std::error::Error>> {
    let spec = Stock::spec().store(quorate::durable::MemoryStore::default());
    call(System::new("saved").spawn(spec).await?).await
}
