//! A singleton that keeps its data in PostgreSQL. The database refuses the write of an old
//! instance, which was paused and has been replaced. It replaces the schema `fencing_example`.
//! Set `DATABASE_URL=postgres://user:password@localhost/test`, and run
//! `cargo run -F databases --example fencing_postgres`.

mod stock_error;

use quorate::prelude::*;
use quorate_regions::{Cluster, MainError};
use rigs::fencing::{Node, Role};
use stock_error::StockError;
use tokio_postgres::{Client, GenericClient, NoTls, Transaction};

static STOCK: Name<Stock> = Name::new("stock");

const TABLES: &str = "
    DROP SCHEMA IF EXISTS fencing_example CASCADE;
    CREATE SCHEMA fencing_example;
    CREATE TABLE epochs (singleton TEXT PRIMARY KEY, highest BIGINT NOT NULL);
    CREATE TABLE stock (items BIGINT NOT NULL);
    INSERT INTO stock VALUES (100)";

/// Changes no row if the database has seen a higher epoch. While the transaction of another
/// instance is open, this waits for its end.
const ADMIT: &str = "
    INSERT INTO epochs VALUES ($1, $2)
    ON CONFLICT (singleton) DO UPDATE SET highest = excluded.highest
    WHERE epochs.highest <= excluded.highest";

/// The timeout ends the transaction of a paused process, for which a new instance would wait.
const SESSION: &str = "
    SET search_path = fencing_example;
    SET idle_in_transaction_session_timeout = '1s'";

async fn connect(url: &str) -> Result<Client, StockError> {
    let (database, connection) = tokio_postgres::connect(url, NoTls).await?;
    tokio::spawn(connection);
    database.batch_execute(SESSION).await?;
    Ok(database)
}

/// Begins a transaction, unless a newer instance has begun one before. An instance reads and writes
/// its data in such transactions only.
async fn begin(database: &mut Client, epoch: i64) -> Result<Transaction<'_>, StockError> {
    let tx = database.transaction().await?;
    match tx.execute(ADMIT, &[&STOCK.as_str(), &epoch]).await? {
        0 => Err(StockError::Replaced),
        _ => Ok(tx),
    }
}

async fn load(database: &impl GenericClient) -> Result<i64, StockError> {
    let row = database.query_one("SELECT items FROM stock", &[]).await?;
    Ok(row.get(0))
}

async fn store(database: &mut Client, epoch: i64, items: i64) -> Result<(), StockError> {
    let tx = begin(database, epoch).await?;
    tx.execute("UPDATE stock SET items = $1", &[&items]).await?;
    Ok(tx.commit().await?)
}

/// The stock of a shop. It loads the number of items when it starts, and stores each change.
#[actor]
struct Stock {
    node: Node,
    epoch: i64,
    database: Client,
    items: i64,
}

#[actor]
impl Stock {
    #[init]
    async fn open(node: Node, url: String, cx: &mut Context<Self>) -> Result<Self, StockError> {
        let epoch = cx.epoch().expect("a singleton has one").cast_signed();
        let mut database = connect(&url).await?;
        let tx = begin(&mut database, epoch).await?; // from here on, no older instance can write
        let items = load(&tx).await?;
        tx.commit().await?;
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
        let stored = store(&mut self.database, self.epoch, items);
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
    let url = std::env::var("DATABASE_URL").map_err(|_| {
        "set DATABASE_URL to a PostgreSQL database, as in postgres://user:password@localhost/test"
    })?;
    match Role::of_this_process()? {
        Role::Driver(driver) => {
            let database = connect(&url).await?;
            let created = database.batch_execute(TABLES).await;
            created.map_err(StockError::from)?;
            driver.run(async || load(&database).await).await
        }
        Role::Node(node) => {
            let builder = Cluster::builder(node.config()?);
            let stock = Stock::spec(node.clone(), url);
            let cluster = builder.singleton(STOCK, stock).join().await?;
            let stock = cluster.singleton(STOCK);
            Ok(node.run(cluster, async || stock.sell().await).await?)
        }
    }
}
