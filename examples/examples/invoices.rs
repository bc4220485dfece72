//! Numbers for invoices, without gaps and duplicates, also after a crash. Here the state is in a
//! file; a singleton in several regions needs no `store`. `cargo run --example invoices`.

use quorate::prelude::*;

/// The saved state of the invoices.
#[message]
#[derive(Default)]
struct Series {
    last: u64,
}

#[actor]
struct Invoices(#[autosaved] Series);

#[actor]
impl Invoices {
    /// Returns the next number, which is saved before the caller hears it.
    pub fn number(&mut self) -> u64 {
        self.0.last += 1;
        self.0.last
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let dir = tempfile::tempdir()?;
    for order in [71, 72, 72, 73] {
        let system = System::new("shop"); // as if the program was started again
        let store = quorate::durable::FileStore::new(dir.path().join("invoices"));
        let invoices = system.spawn(Invoices::spec().store(store)).await?;
        let number = invoices.number().once(order.to_string()).await?; // one for each order
        println!("order {order}: invoice {number}");
        system.shutdown().await?;
    }
    Ok(())
}
