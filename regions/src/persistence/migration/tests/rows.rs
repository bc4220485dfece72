//! Tests moves of rows while reads and writes run. Each test run injects a fault at another step.
//!
//! Only every seventh step gets a fault, unless the environment variable `ALL_STEPS` is set.

use std::sync::Weak;

use ::bytes::Bytes;
use quorate::host::{RowRange, SpaceId};

use crate::id::{ResourceId, Scope};

use super::lifetimes::take_over;
use super::*;

const SPACE: SpaceId = SpaceId(7);
const ROWS: u8 = 9;

pub(super) fn unused() -> Arc<LeaseRows> {
    let (scope, name) = (Scope::Global, "carts.shard-0".parse().expect("a name"));
    let clock = ClusterTime::new(["east".parse().expect("a name")], watch::Sender::default());
    let shard = ResourceId { scope, name };
    Arc::new(LeaseRows::new(
        Weak::new(),
        shard,
        clock,
        no_problems(),
        None,
    ))
}

pub(super) fn page_of(all: &BTreeMap<String, Record>, range: KeyRange) -> RecordPage {
    let records = all.range(range.from..range.to);
    let mut records: Vec<_> = records.map(|(key, it)| (key.clone(), it.clone())).collect();
    if range.is_reversed {
        records.reverse();
    }
    records.truncate(PAGE_KEYS);
    RecordPage {
        last: records.get(PAGE_KEYS - 1).map(|it| it.0.clone()),
        records,
        is_everywhere: true,
    }
}

/// An actor that writes its changes again until they are confirmed, as the row writer does.
struct Owner {
    entries: BTreeMap<Bytes, Bytes>,
    tail: BTreeMap<Bytes, Option<Bytes>>,
}

impl Owner {
    fn set(&mut self, key: u8, value: Option<u64>) {
        let (key, value) = (
            Bytes::from(vec![key]),
            value.map(|it| it.to_string().into()),
        );
        self.entries.remove(&key);
        self.entries.extend(Some(key.clone()).zip(value.clone()));
        self.tail.insert(key, value);
    }

    async fn act(&mut self, holder: &Holder, records: &Arc<ShardRecords>) -> Result<(), SaveError> {
        let rows = records.rows_of("a");
        let value = (holder.random(2) == 0).then(|| holder.random(1_000));
        // Only the mover touches the odd keys.
        self.set(holder.random(ROWS.into()) as u8 & !1, value);
        let changes = self
            .tail
            .iter()
            .map(|(key, it)| ((SPACE, key.clone()), it.clone()));
        rows.write(changes.collect()).await?;
        self.tail.clear();
        let keys = (0..ROWS).map(|it| (SPACE, vec![it].into())).collect();
        assert!(
            rows.get(keys)
                .await?
                .iter()
                .flatten()
                .eq(self.entries.values())
        );
        let (from, to, is_reversed) = (Bytes::new(), vec![ROWS].into(), holder.random(2) == 0);
        let (mut read, mut rest) = (
            Vec::new(),
            Some(RowRange {
                from,
                to,
                is_reversed,
                limit: 2,
            }),
        );
        while let Some(range) = rest {
            let page = rows.range(SPACE, range.clone()).await?;
            read.extend(page.rows);
            rest = page.last.and_then(|last| range.after(&last));
        }
        if is_reversed {
            read.reverse();
        }
        assert_eq!(read, Vec::from_iter(self.entries.clone()));
        Ok(())
    }
}

/// Moves three times, and writes the first rows during the first move. Returns the number of steps.
async fn play(seed: u64, fault: Option<Fault>) -> u64 {
    let world = Arc::new(Mutex::new(World {
        seed,
        fault,
        ..World::default()
    }));
    let (mut holder, mut records) = take_over(&world, IMPORT_TIME);
    let mut owner = Owner {
        entries: BTreeMap::new(),
        tail: BTreeMap::new(),
    };
    (0..ROWS).for_each(|key| owner.set(key, Some(0)));
    drop(records.move_to(&Postgres.into(), false).await);
    for (to, from) in [
        (Postgres, Regions),
        (Regions, Postgres),
        (Postgres, Regions),
    ] {
        let target = &to.into();
        for round in 0.. {
            assert!(round < 1_000, "the move does not end");
            if !holder.is_lease_valid() {
                records.close();
                (holder, records) = take_over(&world, IMPORT_TIME);
            }
            let acting = tokio::time::timeout(LIFETIME, owner.act(&holder, &records));
            let (progress, acted) = tokio::join!(records.move_to(target, false), acting);
            if acted == Ok(Ok(())) && progress.is_ok_and(|it| it.is_settled_in(target)) {
                break;
            }
            sleep(Duration::from_millis(1)).await;
        }
        let counts = [to, from].map(|it| holder.world.lock().stores[2 + it as usize].len());
        assert_eq!(counts, [owner.entries.len(), 0], "{fault:?}");
    }
    records.close();
    holder.world.lock().steps
}

#[tokio::test(start_paused = true)]
async fn a_move_loses_and_revives_no_row_whichever_step_is_in_doubt_or_the_last_of_its_holder() {
    let kinds = [(false, false), (false, true), (true, false), (true, true)];
    let stride = std::env::var_os("ALL_STEPS").map_or(7, |_| 1);
    for (seed, (is_applied, ends_lease)) in (0..).zip(kinds) {
        for step in (1..=play(seed, None).await).step_by(stride) {
            play(
                seed,
                Some(Fault {
                    step,
                    is_applied,
                    ends_lease,
                }),
            )
            .await;
        }
    }
}
