//! An actor with five methods, whose arguments are types of the standard library.

use quorate::prelude::*;

#[actor]
#[derive(Default)]
pub struct Stock {
    total: u64,
    names: Vec<String>,
}

#[actor]
impl Stock {
    pub fn add(&mut self, n: u64) -> u64 {
        self.total += n;
        self.total
    }

    pub fn total(&self) -> u64 {
        self.total
    }

    pub fn note(&mut self, name: String) {
        self.names.push(name);
    }

    pub async fn names(&mut self) -> Vec<String> {
        self.names.clone()
    }

    pub async fn take(&mut self, n: u64) -> Result<u64, String> {
        let left = self.total.checked_sub(n);
        self.total = left.ok_or_else(|| String::from("too few"))?;
        Ok(self.total)
    }
}

pub async fn run() -> Result<u64, Box<dyn std::error::Error>> {
    let stock = System::new("plain").spawn(Stock::spec()).await?;
    stock.note(String::from("x")).cast().map_err(|_| "cast")?;
    let sum = stock.add(2).await? + stock.total().await? + stock.names().await?.len() as u64;
    Ok(sum + stock.take(1).await??)
}
