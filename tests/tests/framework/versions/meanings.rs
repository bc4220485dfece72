//! A change whose types still fit never gives stored data another meaning in silence.

use std::collections::BTreeSet;

use quorate::durable::{MemoryStore, StateStore as _, StoredState, Table};
use quorate::message::Message;
use quorate::prelude::*;
use quorate::testing::SchemaCheck;

macro_rules! messages {
    ($($item:item)*) => {$(#[message] #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)] $item)*};
}

messages! {
    struct First { limit: Option<u64> }
    struct Second { limit: Option<u64>, email: Option<String> }
    #[derive(Default)]
    struct Third { ceiling: Option<u64>, email: Option<String> }
    struct Draft { limit: Option<u64>, #[ignorable] email: Option<String> }
    struct Firsts { all: BTreeSet<First> }
    struct Drafts { all: BTreeSet<Draft> }
}

impl From<Second> for Third {
    fn from(Second { limit, email }: Second) -> Self {
        Self {
            ceiling: limit.or(Some(100)),
            email,
        }
    }
}

#[actor]
struct Account(#[autosaved(from = Second)] Third);

#[actor(name = "Account")]
impl Account {
    pub fn ceiling(&self, _address: Option<String>) -> Option<u64> {
        self.0.ceiling
    }
}

#[actor]
struct Keeper<T>(#[autosaved] Option<T>);

#[actor(name = "Keeper")]
impl<T: Message> Keeper<T> {
    #[init]
    fn open(#[autosaved] saved: Option<T>) -> Self {
        Self(saved)
    }
}

async fn store_with(state: impl Message) -> MemoryStore {
    let store = MemoryStore::default();
    store.save(Some(StoredState::of(&state))).await.unwrap();
    store
}

#[tokio::test]
async fn a_from_also_converts_an_earlier_value_that_the_present_type_could_read() {
    let spec = Account::spec().store(store_with(First { limit: None }).await);
    let account = System::new("bank").spawn(spec).await.unwrap();
    assert_eq!(account.ceiling(None).await, Ok(Some(100)));
}

#[test]
fn a_from_that_a_rollback_would_repeat_is_an_error_until_the_file_has_its_type() {
    let check = SchemaCheck::new().actor::<Account>();
    let first = check.compare("state Account {limit:option<u64>,email:option<string>}");
    assert!(first.errors.concat().contains("run twice"), "{first}");
    let later = check.compare(&first.updated);
    assert!(
        later.errors.is_empty() && later.notes.concat().contains("run twice"),
        "{later}"
    );
}

#[test]
fn an_argument_in_the_place_of_another_is_noted() {
    let file = "method Account.ceiling arguments{coupon:option<string>} option<u64>";
    let notes = SchemaCheck::new()
        .actor::<Account>()
        .compare(file)
        .notes
        .concat();
    assert!(notes.contains("`address` gets the values"), "{notes}");
}

#[tokio::test]
async fn a_set_loses_a_field_only_if_its_elements_still_differ() {
    for (limit, opens) in [(None, false), (Some(1), true)] {
        let drafts = [(None, "a"), (limit, "b")].map(|(limit, it)| Draft {
            limit,
            email: Some(it.into()),
        });
        let spec = Keeper::<Firsts>::spec().store(store_with(Drafts { all: drafts.into() }).await);
        assert_eq!(System::new("bank").spawn(spec).await.is_ok(), opens);
    }
}

#[test]
fn each_instance_of_a_generic_actor_keeps_its_own_line() {
    let second = || SchemaCheck::new().actor::<Keeper<Second>>();
    let twins = second().actor::<Keeper<Second>>().compare("").updated;
    assert_eq!(
        second()
            .actor::<Keeper<Second>>()
            .compare(&twins)
            .to_string(),
        ""
    );
    let changed = second().actor::<Keeper<First>>().compare(&twins);
    assert!(changed.errors.concat().contains("`.email`"), "{changed}");

    let similar = second().actor::<Keeper<Draft>>();
    assert_eq!(
        similar.compare(&similar.compare("").updated).to_string(),
        ""
    );
}

#[test]
fn a_key_may_only_become_wider_and_a_file_without_keys_still_passes() {
    let check =
        SchemaCheck::new().table::<Account>(Table::<(i32, (Vec<u8>, String)), u8>::new("cards"));
    let values = "table Account.cards u8\n";
    for (old, fits) in [
        ("tuple<i32,vec<u8>,string>", true),
        ("tuple<u16,array<4,u8>,string>", true),
        ("tuple<u32,vec<u8>,string>", false),
        ("tuple<i32,string,string>", false),
        ("i32", false),
    ] {
        let report = check.compare(&format!("{values}keys Account.cards {old}"));
        assert_eq!(report.errors.is_empty(), fits, "{old}: {report}");
    }
    let released = check.compare(values);
    assert!(released.errors.is_empty() && released.missing.is_empty());
    assert!(released.updated.contains("keys Account.cards"));
}
