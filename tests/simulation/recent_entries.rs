//! An actor reads an entry that it has read lately without its store, and never gets an old value.

use quorate::durable::{ReadError, Table};
use quorate::testing::Simulation;
use quorate_protocol::mutations::Mutation;
use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use tokio::time::{Instant, sleep};

use crate::Outcome;
use crate::planted::is_found;

static BOOKS: Name<Book> = Name::new("books");
static PAGES: Table<u64, String> = Table::new("pages");
const DISK_DELAY: Duration = Duration::from_millis(20);

#[actor]
struct Book(#[autosaved] u64);

#[actor]
impl Book {
    pub fn write(&mut self, text: Option<String>, cx: &mut Context<Self>) {
        self.0 += 1;
        match text {
            Some(text) => cx.put(PAGES, &1, &text).stage(),
            None => cx.remove(PAGES, &1).stage(),
        }
    }

    pub async fn read(&self, cx: &mut Context<Self>) -> Result<Option<String>, ReadError> {
        cx.get(PAGES, &1).await
    }
}

#[test]
fn a_second_read_waits_for_no_disk_and_a_read_after_a_change_has_the_new_value() {
    Simulation::new().seeds(1).replays(0).run(rewrites);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_entries_that_stay_in_the_cache() {
    is_found(Mutation::KeepsCachedEntries, rewrites, "an old value");
}

async fn rewrites() -> Outcome {
    let program = |node: ClusterBuilder| node.keyed(BOOKS, |_| Book::spec());
    let cluster = TestCluster::start(&[("east", 1)], program).await?;
    let node = cluster.node("east", 0);
    let book = node.keyed(BOOKS).get("book");
    node.set_disk_delay(DISK_DELAY);
    // Each text is too long to stay in the record.
    for text in [Some("a"), Some("b"), None, Some("c")] {
        let text = text.map(|it| it.repeat(10_000));
        book.write(text.clone()).await?;
        sleep(Duration::from_secs(3)).await;
        let mut waits = Vec::new();
        for _ in 0..2 {
            let began = Instant::now();
            assert!(book.read().await?? == text, "an old value was read");
            waits.push(began.elapsed() >= DISK_DELAY);
        }
        assert!(text.is_none() || waits == [true, false], "{waits:?}");
    }
    Ok(())
}
