//! A region gives the same answers before, while and after it orders its entries (K22).

use std::cell::Cell;
use std::io;

use quorate_protocol::id::{Epoch, ResourceId, mix};
use quorate_protocol::lease::State;
use quorate_protocol::mutations::Mutation;
use quorate_protocol::records::{
    BucketSet, KeyRange, KeySave, MemoryTable, Order, Record, RecordOp, RecordRegion, RecordReply,
    RecordRequest, RowIter, RowKey, RowTable, ShardOp, ShardRead,
};

use super::region::Region;
use super::world::World;

/// Only the first two are shards of rows.
const SHARDS: [&str; 3] = ["a.shard-0.rows-0", "z.shard-0.rows-0", "b.shard-0"];
const KEYS: u64 = 400;

/// Two tables that get the same saves. Only the second is ever ordered.
struct Tables<'a> {
    region: &'a Region,
    copies: [MemoryTable; 2],
    version: u64,
    seed: u64,
}

/// A table that counts its seeks.
struct Counted<'a>(&'a MemoryTable, Cell<usize>);

#[test]
fn entries_are_read_as_before_while_they_are_ordered_and_then_in_one_seek() {
    for seed in 0..3 {
        assert_eq!(play(seed, None), Ok(()));
    }
}

#[test]
fn finds_a_region_that_trusts_an_unfinished_order() {
    assert_eq!(
        play(0, Some(Mutation::TrustsBegunOrder)),
        Err("an answer differs")
    );
}

fn play(seed: u64, mutation: Option<Mutation>) -> Result<(), &'static str> {
    let world = World::new(1, mutation);
    let mut both = Tables {
        region: &world.regions[0],
        copies: Default::default(),
        version: 0,
        seed: seed << 32,
    };
    both.change(KEYS);
    assert!(both.seeks_of_a_range() > 60);
    let mut steps = 0;
    while both.apply(1, RecordOp::OrderEntries) == RecordReply::Postponed {
        both.change(20);
        both.compare()?;
        steps += 1;
    }
    assert!(steps > 1);
    for _ in 0..3 {
        both.change(20);
        both.compare()?;
    }
    // The other seek reads the floors of the buckets.
    assert_eq!(both.seeks_of_a_range(), 2);
    Ok(())
}

impl Tables<'_> {
    fn below(&mut self, limit: u64) -> u64 {
        self.seed += 1;
        mix(self.seed) % limit
    }

    /// Returns the key of an entry, or sometimes that of another row.
    fn key(&mut self) -> String {
        let kind = ["\0", "\u{3}", "\u{3}", "k"][self.below(4) as usize];
        format!("{kind}{:03}", self.below(KEYS))
    }

    /// Saves small and large records, deletes some, and drops the tombstones of a few buckets.
    fn change(&mut self, keys: u64) {
        for name in SHARDS {
            let saves = (0..keys).map(|_| {
                self.version += 1;
                let size = [None, Some(0), Some(9), Some(3_000)][self.below(4) as usize];
                let (key, version) = (self.key(), self.version);
                KeySave {
                    key,
                    version,
                    record: size.map(|it| record(version, it)),
                }
            });
            let saves = ShardOp::SaveMany(saves.collect());
            let swept = self.below(8) as u8;
            let sweep = ShardOp::Sweep {
                buckets: BucketSet::of(|it| it % 8 == swept),
                version: self.version,
                generation: self.region.leader.acceptor.floor(),
            };
            for op in [saves, sweep] {
                let op = RecordOp::Write(shard(name), Epoch(1), op);
                assert_eq!(
                    [0, 1].map(|it| self.apply(it, op.clone())),
                    [const { RecordReply::Done }; 2]
                );
            }
        }
    }

    fn compare(&mut self) -> Result<(), &'static str> {
        for name in SHARDS {
            let (a, b) = (self.key(), self.key());
            let questions = [
                ShardRead::Summary,
                ShardRead::Heads(Order::Buckets(BucketSet::ALL), None, 1_024),
                ShardRead::LoadMany((0..50).map(|_| self.key()).collect()),
                range("", "z", false),
                range("\u{3}", "\u{4}", true),
                range((&a).min(&b), (&a).max(&b), false),
            ];
            for question in questions {
                let [old, new] = self
                    .copies
                    .each_ref()
                    .map(|it| self.read(it, name, &question));
                (old == new).then_some(()).ok_or("an answer differs")?;
            }
        }
        Ok(())
    }

    fn seeks_of_a_range(&self) -> usize {
        let table = Counted(&self.copies[1], Cell::new(0));
        self.read(&table, SHARDS[0], &range("\u{3}100", "\u{3}200", false));
        table.1.get()
    }

    fn apply(&mut self, table: usize, op: RecordOp) -> RecordReply {
        let request = self.request(op);
        let region = RecordRegion::new(&self.region.leader.acceptor, 0, &request);
        region
            .apply(&mut self.copies[table])
            .unwrap()
            .replies
            .unwrap()
            .remove(0)
    }

    fn read(&self, table: &dyn RowTable, name: &str, question: &ShardRead) -> RecordReply {
        let request = self.request(RecordOp::Read(shard(name), None, question.clone()));
        let region = RecordRegion::new(&self.region.leader.acceptor, 0, &request);
        region.read(table).unwrap().replies.unwrap().remove(0)
    }

    fn request(&self, op: RecordOp) -> RecordRequest {
        RecordRequest {
            binding: self.region.binding(),
            ops: vec![op],
        }
    }
}

impl RowTable for Counted<'_> {
    fn read(&self, key: &RowKey, read: &mut dyn FnMut(&[u8])) -> io::Result<()> {
        self.0.read(key, read)
    }

    fn rows(&self, from: &[u8], to: &[u8], is_reversed: bool) -> io::Result<RowIter<'_>> {
        self.1.update(|it| it + 1);
        self.0.rows(from, to, is_reversed)
    }
}

fn shard(name: &str) -> ResourceId {
    ResourceId::global(name.parse().unwrap())
}

fn record(version: u64, size: usize) -> Record {
    let bytes = vec![version as u8; size].into();
    Record {
        state: Some(State { shape: 0, bytes }),
        ..Record::default()
    }
}

fn range(from: &str, to: &str, is_reversed: bool) -> ShardRead {
    ShardRead::Range(KeyRange {
        from: from.to_owned(),
        to: to.to_owned(),
        is_reversed,
        limit: 1_024,
    })
}
