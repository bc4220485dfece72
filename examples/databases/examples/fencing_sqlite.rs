//! A singleton that keeps its data in SQLite. The database refuses the write of an old instance,
//! which was paused and has been replaced. `cargo run -F databases --example fencing_sqlite`.

mod stock_error;

use quorate::prelude::*;
use quorate_regions::{Cluster, MainError};
use rigs::fencing::{Node, Role};
use rusqlite::{Connection, Transaction, TransactionBehavior};
use stock_error::StockError;

static STOCK: Name<Stock> = Name::new("stock");

const TABLES: &str = "
    CREATE TABLE epochs (singleton TEXT PRIMARY KEY, highest INTEGER NOT NULL);
    CREATE TABLE stock (items INTEGER NOT NULL);
    INSERT INTO stock VALUES (100)";

/// Changes no row if the database has seen a higher epoch.
const ADMIT: &str = "
    INSERT INTO epochs VALUES (?1, ?2)
    ON CONFLICT (singleton) DO UPDATE SET highest = excluded.highest
    WHERE epochs.highest <= excluded.highest";

/// Begins a transaction, unless a newer instance has begun one before. An instance reads and writes
/// its data in such transactions only.
fn begin(database: &mut Connection, epoch: i64) -> Result<Transaction<'_>, StockError> {
    let tx = database.transaction_with_behavior(TransactionBehavior::Immediate)?;
    match tx.execute(ADMIT, (STOCK.as_str(), epoch))? {
        0 => Err(StockError::Replaced),
        _ => Ok(tx),
    }
}

fn load(database: &Connection) -> Result<i64, StockError> {
    Ok(database.query_row("SELECT items FROM stock", (), |row| row.get(0))?)
}

fn store(database: &mut Connection, epoch: i64, items: i64) -> Result<(), StockError> {
    let tx = begin(database, epoch)?;
    tx.execute("UPDATE stock SET items = ?1", [items])?;
    Ok(tx.commit()?)
}

/// The stock of a shop. It loads the number of items when it starts, and stores each change.
#[actor]
struct Stock {
    node: Node,
    epoch: i64,
    database: Connection,
    items: i64,
}

#[actor]
impl Stock {
    #[init]
    fn open(node: Node, cx: &mut Context<Self>) -> Result<Self, StockError> {
        let epoch = cx.epoch().expect("a singleton has one").cast_signed();
        let mut database = Connection::open(node.dir().join("shop.db"))?;
        let tx = begin(&mut database, epoch)?; // from here on, no older instance can write
        let items = load(&tx)?;
        tx.commit()?;
        Ok(Self {
            node,
            epoch,
            database,
            items,
        })
    }

    /// Sells an item, and returns how many are left.
    pub async fn sell(&mut self, cx: &mut Context<Self>) -> Result<i64, StockError> {
        let items = self.items - 1;
        let stored = async { store(&mut self.database, self.epoch, items) };
        // Only the example needs `Node::write`: it pauses this process before the first write.
        let stored = self.node.write(self.epoch, items, stored).await;
        // After an error, the actor starts again and loads the number.
        stored.inspect_err(|error| cx.fail(error))?;
        self.items = items;
        Ok(items)
    }
}

#[tokio::main]
async fn main() -> Result<(), MainError> {
    match Role::of_this_process()? {
        Role::Driver(driver) => {
            let database = Connection::open(driver.dir().join("shop.db"))?;
            database.execute_batch(TABLES)?;
            driver.run(async || load(&database)).await
        }
        Role::Node(node) => {
            let builder = Cluster::builder(node.config()?);
            let stock = Stock::spec(node.clone());
            let cluster = builder.singleton(STOCK, stock).join().await?;
            let stock = cluster.singleton(STOCK);
            Ok(node.run(cluster, async || stock.sell().await).await?)
        }
    }
}
