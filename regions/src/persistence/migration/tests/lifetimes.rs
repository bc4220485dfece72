//! Tests the expiry of records under holders whose clocks differ. No task deletes records in the
//! background.

use super::*;

const END: WallTime = WallTime(IMPORT_TIME.0 + LIFETIME.as_millis() as u64);

/// Opens the shard for the next holder, which knows that this time has passed.
pub(super) fn take_over(
    world: &Arc<Mutex<World>>,
    passed: WallTime,
) -> (Holder, Arc<ShardRecords>) {
    let mut holder = Holder {
        world: Arc::clone(world),
        epoch: 0,
        store: 0,
        rows: rows::unused(),
        passed,
        problems: no_problems(),
        permits: Arc::new(Semaphore::new(2)),
    };
    let epoch = holder.world.lock().epoch + 1;
    holder.world.lock().epoch = epoch;
    holder.epoch = epoch;
    let records = Run::open(&holder);
    (holder, records)
}

/// Returns a world in which the records of these keys expire at [`END`].
async fn world_with(keys: &[&str]) -> Arc<Mutex<World>> {
    let world = Arc::default();
    let (_, records) = take_over(&world, IMPORT_TIME);
    for key in keys {
        let record = record_of(Some(StoredState::of(&7_u8)), None);
        let saved = records.save(key, record, Some(LIFETIME)).await;
        assert_eq!(saved, Ok(Some(END)));
    }
    world
}

async fn has(records: &ShardRecords, key: &str) -> Result<bool, SaveError> {
    Ok(records.load(key).await?.record.is_some())
}

async fn list(records: &ShardRecords) -> Vec<String> {
    let (mut keys, mut next) = (Vec::new(), Some(String::new()));
    while let Some(from) = next {
        let page = records.keys(&from, 3).await.expect("no fault");
        keys.extend(page.keys);
        next = page.next;
    }
    keys
}

#[tokio::test(start_paused = true)]
async fn a_state_that_was_absent_does_not_return_under_a_holder_whose_clock_is_behind() {
    let world = world_with(&["a", "b", "c", "loaded", "started"]).await;
    let (_, ahead) = take_over(&world, END);
    assert_eq!(has(&ahead, "loaded").await, Ok(false));
    let (started, _) = ahead
        .load_for_start(&"started".into())
        .await
        .expect("no fault");
    assert_eq!(started.record, None);
    let (_, behind) = take_over(&world, IMPORT_TIME);
    assert_eq!(list(&behind).await, ["a", "b", "c"]);

    assert_eq!(list(&take_over(&world, END).1).await, [""; 0]);
    assert_eq!(list(&take_over(&world, IMPORT_TIME).1).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_state_is_not_reported_absent_while_its_delete_is_in_doubt() {
    let world = world_with(&["a"]).await;
    let (holder, records) = take_over(&world, END);
    records.opened().await;
    let delete = holder.world.lock().steps + 2;
    holder.world.lock().fault = Some(Fault {
        step: delete,
        is_applied: false,
        ends_lease: false,
    });
    assert_eq!(has(&records, "a").await, Err(SaveError::InDoubt));
    assert_eq!(has(&records, "a").await, Ok(false));
}

#[tokio::test(start_paused = true)]
async fn a_state_that_expires_during_a_move_does_not_return_from_the_source() {
    let keys = ["a", "b", "c", "d", "e", "f"];
    let world = world_with(&keys).await;
    let (_, records) = take_over(&world, END);
    let begun = records
        .move_to(&Postgres.into(), false)
        .await
        .expect("no fault");
    assert_eq!(begun.source, Some(StoreName::Regions));
    assert_eq!(has(&records, "f").await, Ok(false));
    assert_eq!(list(&records).await, [""; 0]);
    let (_, behind) = take_over(&world, IMPORT_TIME);
    for key in keys {
        assert_eq!(has(&behind, key).await, Ok(false), "{key}");
    }
}
