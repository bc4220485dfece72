//! A program with new names and wider integers shares its data and its calls with the one before.

use quorate::durable::{Effect, GaveUp, MemoryStore, StoredState};
use quorate::prelude::*;
use quorate::testing::SchemaCheck;
use tokio::time::sleep;

use super::Server;

const MINUTE: Duration = Duration::from_mins(1);

static DOUBLE: Effect<u32, u32> = Effect::new("double");

mod old {
    use quorate::prelude::*;

    #[message]
    #[derive(Clone, Debug, PartialEq)]
    pub(super) enum Stage {
        Open,
        Payed { sum: u32 },
    }

    #[actor]
    #[derive(Default)]
    pub(super) struct Desk(#[autosaved] Vec<Stage>);

    #[actor(name = "shop::Desk")]
    impl Desk {
        pub(super) fn put(&mut self, stage: Stage) -> Vec<Stage> {
            self.0.push(stage);
            self.0.clone()
        }

        pub(super) async fn plan(&mut self, cx: &mut Context<Self>) {
            let reminding = cx.remind("later", |me| me.put(Stage::Open), super::MINUTE);
            reminding.await.unwrap();
        }
    }
}

#[message]
#[derive(Clone, Debug, PartialEq)]
enum Stage {
    Open,
    #[was = "Payed"]
    Paid {
        #[was = "sum"]
        cents: u64,
    },
}

#[actor]
#[derive(Default)]
struct Desk(#[autosaved] Vec<Stage>);

#[actor(name = "shop::Desk")]
impl Desk {
    #[was = "put"]
    pub fn add(&mut self, stage: Stage) -> Vec<Stage> {
        self.0.push(stage);
        self.0.clone()
    }

    /// Stays, because the schema check objects to a method that is gone.
    pub fn plan(&mut self) {}

    pub async fn double(&mut self, cx: &mut Context<Self>) {
        cx.run(DOUBLE.with(2).then(Self::r#yield)).await.unwrap();
    }

    #[was = "doubled"]
    pub fn r#yield(&mut self, cents: Result<u32, GaveUp>) {
        let cents = cents.unwrap().into();
        self.add(Stage::Paid { cents });
    }
}

#[tokio::test]
async fn each_version_calls_the_other_and_repeats_its_calls() {
    let store = MemoryStore::default();
    let (old_stage, stage) = (old::Stage::Payed { sum: 5 }, Stage::Paid { cents: 5 });
    let server = Server::start(old::Desk::spec(), &store).await;
    let desk = server.caller::<Desk>().await;
    assert_eq!(
        desk.add(stage.clone()).once("a").await,
        Ok(vec![stage.clone()])
    );
    let too_wide = desk.add(Stage::Paid { cents: 1 << 32 }).await;
    assert!(
        matches!(too_wide, Err(CallError::SchemaMismatch { .. })),
        "{too_wide:?}"
    );
    server.system.shutdown().await.unwrap();

    let server = Server::start(Desk::spec(), &store).await;
    let (old_desk, desk) = (
        server.caller::<old::Desk>().await,
        server.caller::<Desk>().await,
    );
    assert_eq!(
        old_desk.put(old_stage.clone()).once("a").await,
        Ok(vec![old_stage])
    );
    assert_eq!(
        desk.add(stage.clone()).once("a").await,
        Ok(vec![stage.clone()])
    );
    assert_eq!(desk.add(Stage::Open).await, Ok(vec![stage, Stage::Open]));
}

#[tokio::test(start_paused = true)]
async fn states_and_reminders_survive_an_upgrade_and_a_wider_integer_closes_the_way_back() {
    let (system, store) = (System::new("shop"), MemoryStore::default());
    let start_old = async || system.spawn(old::Desk::spec().store(store.clone())).await;
    let desk = start_old().await.unwrap();
    desk.put(old::Stage::Payed { sum: 5 }).await.unwrap();
    desk.plan().await.unwrap();
    system.terminate(&desk).await;

    let desk = system.spawn(Desk::spec().store(store.clone())).await;
    let desk = desk.unwrap();
    sleep(2 * MINUTE).await;
    let all = vec![Stage::Paid { cents: 5 }, Stage::Open, Stage::Open];
    assert_eq!(desk.add(Stage::Open).await, Ok(all));
    system.terminate(&desk).await;
    let error = start_old().await.unwrap_err().to_string();
    assert!(error.contains("`::Payed.sum` is too wide"), "{error}");
}

#[test]
fn the_old_program_reads_renamed_data() {
    #[message]
    enum Renamed {
        Open,
        #[was = "Payed"]
        Paid {
            #[was = "sum"]
            cents: u32,
        },
    }
    let read = read_as(&Renamed::Paid { cents: 5 });
    assert_eq!(read, Some(old::Stage::Payed { sum: 5 }));
}

#[tokio::test(start_paused = true)]
async fn a_renamed_method_gets_the_answers_of_effects() {
    let system = System::new("shop");
    system.effect(DOUBLE, async |_, number| Ok(2 * number));
    let desk = system
        .spawn(Desk::spec().store(MemoryStore::default()))
        .await
        .unwrap();
    desk.double().await.unwrap();
    sleep(MINUTE).await;
    assert_eq!(
        desk.add(Stage::Open).await.unwrap()[0],
        Stage::Paid { cents: 4 }
    );
}

#[test]
fn the_check_passes_renames_and_says_what_closes_the_way_back() {
    let file = SchemaCheck::new().actor::<old::Desk>().compare("").updated;
    let report = SchemaCheck::new().actor::<Desk>().compare(&file);
    assert_eq!(report.errors, [""; 0]);
    assert!(
        !report.notes.is_empty() && report.notes.iter().all(|it| it.contains("sum` is wider")),
        "{report}"
    );
    let errors = SchemaCheck::new()
        .actor::<old::Desk>()
        .compare(&report.updated)
        .errors;
    assert!(
        errors.iter().any(|it| it.contains("keep the wider type")),
        "{errors:?}"
    );
}

#[test]
fn the_check_knows_the_inputs_of_effects() {
    let file = SchemaCheck::new().effect(DOUBLE).compare("").updated;
    assert!(file.contains("effect double u32"), "{file}");
    for (check, finding) in [
        (
            SchemaCheck::new().effect(Effect::<String>::new("double")),
            "older inputs",
        ),
        (
            SchemaCheck::new().effect(Effect::<u32>::new("twice")),
            "effects are stuck",
        ),
    ] {
        assert!(check.compare(&file).errors[0].contains(finding));
    }
}

/// Reads a value as another type, as an actor reads its state.
fn read_as<Old: Message, New: Message>(value: &Old) -> Option<New> {
    let types = quorate::host::StoredTypes::of_children("test", &[New::SCHEMA]);
    types.adapt(StoredState::of(value)).ok()?.read()?.ok()
}

#[test]
fn a_stored_integer_is_only_widened() {
    assert_eq!(read_as(&-2_i8), Some(-2_i128));
    assert_eq!(read_as(&u32::MAX), Some(i64::from(u32::MAX)));
    assert_eq!(read_as(&vec![1_u8, 255]), Some(vec![1_u16, 255]));
    assert_eq!(read_as::<_, u32>(&1_u64), None);
    assert_eq!(read_as::<_, u64>(&1_i32), None);
    assert_eq!(read_as::<_, i32>(&1_u32), None);
}

#[message]
#[derive(Default)]
struct Euros {
    price: u32,
    note: Option<String>,
}

#[message]
#[derive(Default)]
struct Cents {
    price: u64,
}

impl From<Euros> for Cents {
    fn from(euros: Euros) -> Self {
        let price = 100 * u64::from(euros.price);
        Self { price }
    }
}

#[actor]
#[derive(Default)]
struct Till(#[autosaved(from = Euros)] Cents);

#[actor]
impl Till {
    pub fn cents(&self) -> u64 {
        self.0.price
    }
}

#[tokio::test]
async fn a_wider_integer_does_not_skip_a_from() {
    #[message]
    struct FirstEuros {
        price: u32,
    }
    let store = MemoryStore::default();
    let first = StoredState::of(&FirstEuros { price: 2 });
    quorate::durable::StateStore::save(&store, Some(first))
        .await
        .unwrap();
    let till = System::new("shop").spawn(Till::spec().store(store)).await;
    assert_eq!(till.unwrap().cents().await, Ok(200));
}

#[tokio::test]
async fn a_rollback_does_not_let_a_from_run_twice() {
    #[actor]
    #[derive(Default)]
    struct OldTill(#[autosaved] Euros);
    #[actor]
    impl OldTill {}

    let store = MemoryStore::default();
    let converted = StoredState::of(&Cents { price: 200 });
    let saved = quorate::durable::StateStore::save(&store, Some(converted));
    saved.await.unwrap();
    let started = System::new("shop")
        .spawn(OldTill::spec().store(store))
        .await;
    let error = started.expect_err("it takes cents for euros").to_string();
    assert!(error.contains("price` is too wide"), "{error}");
}

#[test]
fn a_wider_integer_does_not_hand_a_value_to_a_from_that_lacks_its_variant() {
    #[message]
    enum First {
        Sum(u32),
        Gone,
    }
    #[message]
    enum Second {
        Sum(u32),
        New,
    }
    #[message]
    enum Third {
        Sum(u64),
        New,
    }
    let types = quorate::host::StoredTypes::of_children("test", &[Third::SCHEMA, First::SCHEMA]);
    let adapted = types.adapt(StoredState::of(&Second::New)).unwrap();
    assert!(matches!(adapted.read(), Some(Ok(Third::New))));
}
