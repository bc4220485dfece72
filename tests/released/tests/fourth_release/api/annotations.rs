//! `#[saved]` on a field, `#[was]`, and integers that become wider.
//!
//! The tests start only the actor of the stored data, because each started type takes seconds to
//! compile. That actor has `#[was]` on a field, a variant and a method.

use quorate::prelude::*;
use quorate::testing::SchemaCheck;
use quorate::{MemoryStore, StateStore, StoredState};

use crate::common::becomes;
use crate::stored::shops::{Books, Outside, PAY, Payment, Shop, local_system};

/// The state of a shop in an earlier version of its program.
#[message]
pub struct OldBooks {
    name: String,
    sales: u32,
    answered: u8,
}

/// The end of a payment in that version.
#[message]
pub enum OldPayment {
    Payed(u64),
    Declined(String),
}

#[tokio::test(start_paused = true)]
async fn a_state_with_old_names_and_narrow_integers_opens() {
    let (dir, store) = (tempfile::tempdir().unwrap(), MemoryStore::default());
    let outside = Outside::new(dir.path(), Duration::ZERO);
    let (name, sales, answered) = ("ann".to_owned(), 7, 5);
    let old = StoredState::of(&OldBooks {
        name,
        sales,
        answered,
    });
    store.save(Some(old)).await.unwrap();
    let system = local_system(&outside);
    let shop = system
        .spawn(Shop::spec(outside).store(store))
        .await
        .unwrap();
    let books = shop.report().await.unwrap().unwrap().books;
    assert_eq!((&*books.name, books.sold, books.answered), ("ann", 7, 5));

    let payment = StoredState::of(&OldPayment::Payed(9)).read::<Payment>();
    assert_eq!(payment.unwrap().unwrap(), Payment::Paid(9));
}

#[tokio::test(start_paused = true)]
async fn an_error_resets_the_saved_field_and_the_attempts_are_counted() {
    let dir = tempfile::tempdir().unwrap();
    let outside = Outside::new(dir.path(), Duration::ZERO);
    let system = local_system(&outside);
    let spec = Shop::spec(outside.clone()).store(MemoryStore::default());
    let shop = system.spawn(spec).await.unwrap();
    let report = async || shop.report().await.unwrap().unwrap();

    outside.set_outage(true);
    assert_eq!(shop.sell("ann".into(), 1).await, Ok(Ok(1)));
    becomes(2, async || Some(outside.journal("ann", "refused").len())).await;
    assert_eq!(report().await.books.answered, 0);

    outside.set_outage(false);
    becomes(1, async || Some(report().await.books.answered)).await;
    assert_eq!(report().await.answers[0].attempt, 3);
}

#[test]
fn a_schema_file_has_the_old_names_and_the_effects() {
    let check = SchemaCheck::new().actor::<Shop>().effect(PAY);
    let file = check.compare("").updated;
    for line in [
        "state released::Shop {name:string,sales:u64,answered:u64}\n",
        "method released::Shop.charged ",
        "effect pay {shop:string,number:u64}\n",
    ] {
        assert!(file.contains(line), "{file}");
    }
    assert!(!check.compare("effect pay string").errors.is_empty());
}

/// A state with a renamed field inside of a renamed variant.
#[message]
#[derive(Default)]
pub enum Stage {
    #[default]
    New,
    #[was = "Payed"]
    Paid {
        #[was = "sum"]
        cents: u64,
    },
}

impl From<u32> for Stage {
    fn from(cents: u32) -> Self {
        let cents = cents.into();
        Self::Paid { cents }
    }
}

/// An actor without `#[init]`, whose saved field has no name and converts an older type.
#[actor]
pub struct Invoice(#[saved(from = u32)] Stage);

#[actor]
impl Invoice {}

fn generated_items() {
    let _: ChildSpec<Invoice> = Invoice::spec();
    released::implements!(Invoice: quorate::Stateful<Stage>);
    released::implements!(Shop: quorate::Stateful<Books>);
}
