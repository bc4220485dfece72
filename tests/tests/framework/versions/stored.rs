//! States and reminders that another version has saved.

use quorate::durable::{MemoryStore, StateStore as _, StoredState};
use quorate::message::{Archive, Message};
use quorate::prelude::*;
use quorate::testing::{SchemaCheck, advance, run};

use super::{counted, marked, new, old, swapped, with_coupon};

/// Returns a state as the releases without schemas have saved it.
fn released<T: Message>(state: &T) -> StoredState {
    StoredState {
        bytes: Archive::of(state).as_bytes().to_vec(),
        ..StoredState::of(state)
    }
}

/// Starts an actor from a state. A start never changes what is stored.
async fn open<A: Actor>(
    spec: ChildSpec<A>,
    state: StoredState,
    file: &str,
) -> Result<ActorRef<A>, String> {
    let (store, system) = (
        MemoryStore::default(),
        System::builder("a").schemas(file).start(),
    );
    store.save(Some(state.clone())).await.unwrap();
    let started = system.spawn(spec.reminder_store(store.clone())).await;
    assert_eq!(store.load().await, Ok(Some(state)));
    started.map_err(|it| it.to_string())
}

fn updated<A: Actor>(file: &str) -> String {
    let report = SchemaCheck::new().actor::<A>().compare(file);
    assert_eq!(report.errors, [""; 0]);
    report.updated
}

#[test]
fn a_state_is_its_released_archive_behind_its_schema() {
    let state = StoredState::of(&old::paid("tea"));
    let schema = b"\xffQsc\x30\0\0\0{item:string,status:option<enum{Open{},Paid{}}>}";
    assert_eq!(
        state.bytes,
        [&schema[..], &[0; 8], &released(&old::paid("tea")).bytes].concat()
    );
    assert_eq!(
        state.to_json().unwrap(),
        r#"{"item":"tea","status":"Paid"}"#
    );
}

#[test]
fn a_state_opens_in_both_directions_until_it_uses_a_new_part() {
    run(async {
        let desk = open(
            new::Desk::spec(),
            StoredState::of(&vec![old::paid("tea")]),
            "",
        )
        .await;
        assert_eq!(desk.unwrap().orders().await, Ok(vec![new::paid("tea")]));

        let back = async |order| open(old::Desk::spec(), StoredState::of(&vec![order]), "").await;
        let desk = back(new::Order {
            visits: 3,
            ..new::paid("tea")
        })
        .await;
        assert_eq!(desk.unwrap().orders().await, Ok(vec![old::paid("tea")]));
        let error = back(with_coupon("tea")).await.unwrap_err();
        assert!(error.contains("`.coupon` is set"), "{error}");
        let status = Some(new::Status::Refunded(1));
        let error = back(new::Order {
            status,
            ..new::paid("tea")
        })
        .await
        .unwrap_err();
        assert!(error.contains("`.status::Refunded`"), "{error}");
    });
}

#[test]
fn the_numbers_of_variants_are_those_in_the_data_whatever_the_file_says() {
    run(async {
        let (state, file) = (
            StoredState::of(&vec![swapped::paid("tea")]),
            updated::<old::Desk>(""),
        );
        let desk = open(old::Desk::spec(), state.clone(), &file).await;
        assert_eq!(desk.unwrap().orders().await, Ok(vec![old::paid("tea")]));
        let desk = open(new::Desk::spec(), state, &file).await;
        assert_eq!(desk.unwrap().orders().await, Ok(vec![new::paid("tea")]));
    });
}

#[test]
fn the_file_explains_a_state_that_has_no_schema() {
    run(async {
        let state = released(&vec![old::paid("tea")]);
        let error = open(new::Desk::spec(), state.clone(), "")
            .await
            .unwrap_err();
        assert!(error.contains("schema file"), "{error}");
        let desk = open(new::Desk::spec(), state, &updated::<old::Desk>("")).await;
        assert_eq!(desk.unwrap().orders().await, Ok(vec![new::paid("tea")]));
    });
}

#[test]
fn a_field_can_go_only_after_a_version_of_its_own_actor_has_marked_it() {
    run(async {
        let (state, file) = (
            StoredState::of(&vec![counted::paid("tea")]),
            updated::<counted::Desk>(""),
        );
        let with_marks = updated::<old::Desk>(&updated::<marked::Desk>(&file));
        for file in [file, with_marks.replace("shop::Desk", "shop::Other")] {
            let error = open(old::Desk::spec(), state.clone(), &file)
                .await
                .unwrap_err();
            assert!(error.contains("`.visits`"), "{error}");
        }
        let desk = open(old::Desk::spec(), state, &with_marks).await;
        assert_eq!(desk.unwrap().orders().await, Ok(vec![old::paid("tea")]));
    });
}

#[message]
#[derive(Default)]
struct Items(Vec<String>);

impl From<Vec<new::Order>> for Items {
    fn from(orders: Vec<new::Order>) -> Self {
        Self(orders.into_iter().map(|it| it.item).collect())
    }
}

/// A version whose state has nothing in common with the earlier ones.
#[actor]
pub(super) struct Rewritten(#[autosaved(from = Vec<new::Order>)] Items);

#[actor(name = "shop::Desk")]
impl Rewritten {
    pub(super) fn items(&self) -> Vec<String> {
        self.0.0.clone()
    }
}

#[test]
fn a_from_also_reads_the_earlier_versions_of_its_type() {
    run(async {
        let desk = open(
            Rewritten::spec(),
            StoredState::of(&vec![old::paid("tea")]),
            "",
        )
        .await;
        assert_eq!(desk.unwrap().items().await.unwrap(), ["tea"]);
    });
}

#[message]
struct Euros {
    price: u64,
}

#[message]
struct EurosWithNote {
    price: u64,
    note: Option<String>,
}

#[message]
#[derive(Default)]
struct Cents {
    price: u64,
    currency: Option<String>,
}

impl From<EurosWithNote> for Cents {
    fn from(old: EurosWithNote) -> Self {
        Self {
            price: 100 * old.price,
            currency: None,
        }
    }
}

#[actor]
struct Till(#[autosaved(from = EurosWithNote)] Cents);

#[actor(name = "shop::Till")]
impl Till {}

#[test]
fn an_old_state_never_skips_a_from_that_it_also_fits() {
    let started = run(open(Till::spec(), StoredState::of(&Euros { price: 5 }), ""));
    assert!(started.unwrap_err().contains("fits several"));
    let report = SchemaCheck::new()
        .actor::<Till>()
        .compare("state shop::Till {price:u64}");
    assert!(report.errors[0].contains("fits several"), "{report}");
}

/// Runs a version of the desk for a while, and stops it.
async fn during<A: Actor, T>(
    spec: ChildSpec<A>,
    store: &MemoryStore,
    work: impl AsyncFnOnce(ActorRef<A>) -> T,
) -> T {
    let system = System::new("a");
    let desk = system
        .spawn(spec.reminder_store(store.clone()))
        .await
        .unwrap();
    advance(Duration::from_hours(2)).await;
    let result = work(desk).await;
    system.shutdown().await.unwrap();
    result
}

#[test]
fn a_reminder_runs_in_another_version_or_waits_for_one_that_reads_it() {
    run(async {
        let store = MemoryStore::default();
        during(swapped::Desk::spec(), &store, async |it| {
            it.take_later(swapped::paid("a")).await
        })
        .await
        .unwrap();
        during(old::Desk::spec(), &store, async |it| {
            it.take_later(old::paid("b")).await
        })
        .await
        .unwrap();
        during(new::Desk::spec(), &store, async |it| {
            it.take_later(new::paid("c")).await
        })
        .await
        .unwrap();
        let in_old = async || {
            during(old::Desk::spec(), &store, async |it| it.orders().await)
                .await
                .unwrap()
        };
        assert_eq!(in_old().await, ["a", "b", "c"].map(old::paid));

        during(new::Desk::spec(), &store, async |it| {
            it.take_later(with_coupon("d")).await
        })
        .await
        .unwrap();
        assert_eq!(in_old().await.len(), 3);
        let orders = during(new::Desk::spec(), &store, async |it| it.orders().await).await;
        assert_eq!(orders.unwrap()[3..], [with_coupon("d")]);
    });
}

#[tokio::test]
async fn a_state_without_a_schema_is_shown_by_the_present_type_or_by_the_file() {
    let system = System::builder("a")
        .schemas(&updated::<old::Desk>(""))
        .start();
    let state = released(&vec![old::paid("tea")]);
    let views = [
        old::Desk::spec().json_view().state_view(),
        new::Desk::spec().json_view().state_view(),
    ];
    for view in views {
        assert_eq!(
            view.unwrap().of(&system, &state).unwrap(),
            r#"[{"item":"tea","status":"Paid"}]"#
        );
    }
}
