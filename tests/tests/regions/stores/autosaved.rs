//! An actor whose state saves itself has the same transactions in every store.

use futures_util::future::join_all;
use quorate::durable::Table;
use quorate::prelude::*;
use tests::PATIENCE;

use super::room::Probe;
use super::site::{Resident, Site};

static NAMES: Table<u32, String> = Table::new("names");

#[actor]
pub(crate) struct GuestBook(#[autosaved] u32);

#[actor]
impl GuestBook {
    /// Returns the number of the entry. An empty name is refused after the changes.
    pub fn sign(&mut self, name: String, cx: &mut Context<Self>) -> Result<u32, String> {
        self.0 += 1;
        cx.put(NAMES, &self.0, &name).stage();
        (!name.is_empty()).then_some(self.0).ok_or(name)
    }

    /// Returns the count in the state, and the number of entries.
    pub async fn counts(&self, cx: &mut Context<Self>) -> (u32, u32) {
        let names = cx.range(NAMES, ..).collect().await.unwrap();
        (self.0, names.len() as u32)
    }
}

impl Resident for GuestBook {
    fn with(_: Probe) -> ChildSpec<Self> {
        Self::spec()
    }

    async fn answers(book: &ActorRef<Self>) -> bool {
        book.counts().await.is_ok()
    }
}

pub(crate) async fn each_turn_outlives_a_crash_whole_or_not_at_all(site: &Site<GuestBook>) {
    let sign_all = async || {
        let book = site.room().await;
        // Every third name is empty, and the others are long enough to need rows.
        let signs = (0..30).map(|it| {
            let sign = book.sign("x".repeat(it % 3 * 500)).timeout(PATIENCE);
            sign.once(it.to_string()).into_future()
        });
        let replies = join_all(signs).await;
        assert_eq!(book.counts().await, Ok((20, 20)));
        replies.into_iter().map(Result::unwrap).collect::<Vec<_>>()
    };
    let first = sign_all().await;
    site.crash(Duration::ZERO).await;
    assert_eq!(site.room().await.counts().await, Ok((20, 20)));
    assert_eq!(sign_all().await, first);
}
