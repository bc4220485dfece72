//! Answers the requests about records in one region (K1 to K3, K11).
//!
//! A change depends only on the table, the request, and the acceptor, which is the region's state
//! of leases. So replicas that apply the same log get equal tables.

use std::io;

use crate::id::{Epoch, ResourceId};
use crate::lease::{Acceptor, OPS_MAX, Refusal, STATE_BYTES_MAX, SaveLabel};
use crate::mutations::Mutation;

use super::message::{
    KeySave, LogPosition, PAGE_KEYS_MAX, RecordAnswer, RecordOp, RecordReply, RecordRequest,
    SWEPT_MAX, ShardOp,
};
use super::reads::{read, size, summary};
use super::record::{BucketSet, Head, Record};
use super::rows::ShardRows;
use super::table::{RowTable, RowTableMut};
use super::upgrade;

/// Once an answer has this size, the remaining reads of its request are postponed.
const ANSWER_BYTES_MAX: usize = 1 << 20;

/// One request, with the facts from the region's acceptor that are needed to answer it.
///
/// It does not borrow the acceptor, so the table can be read while leases are renewed.
pub struct RecordRegion<'a> {
    ops: Result<&'a [RecordOp], Refusal>,
    position: LogPosition,
    is_recovering: bool,
    is_settling: bool,
    is_new: bool,
}

impl<'a> RecordRegion<'a> {
    /// Prepares the answer of a replica that applies the entry at `index`, or has applied it last.
    pub fn new(acceptor: &Acceptor, index: u64, request: &'a RecordRequest) -> Self {
        let ops = match acceptor.check_binding(&request.binding, None) {
            Err(refusal) if !Mutation::IgnoresBinding.is_planted() => Err(refusal),
            _ if request.ops.len() > OPS_MAX => Err(Refusal::LimitReached),
            _ => Ok(&request.ops[..]),
        };
        let generation = acceptor.floor();
        Self {
            ops,
            position: LogPosition { generation, index },
            is_recovering: acceptor.recovery().is_some(),
            is_settling: acceptor.settling().is_some(),
            is_new: acceptor.is_new(),
        }
    }

    /// Applies a request from the log. Any reads in the request are refused.
    ///
    /// # Errors
    ///
    /// The table has failed, and may have a part of the changes. The replica must stop.
    pub fn apply(&self, table: &mut dyn RowTableMut) -> io::Result<RecordAnswer> {
        self.answer(|op| match op {
            RecordOp::Write(shard, epoch, op) => self.write(table, shard, *epoch, op),
            RecordOp::Barrier => Ok(RecordReply::Done),
            RecordOp::OrderEntries => upgrade::order_entries(table),
            RecordOp::Shards(_) | RecordOp::Read(..) => Ok(RecordReply::Refused),
        })
    }

    /// Answers a request without a log entry. Any writes in the request are refused.
    ///
    /// # Errors
    ///
    /// The table has failed.
    pub fn read(&self, table: &dyn RowTable) -> io::Result<RecordAnswer> {
        let mut bytes = 0;
        self.answer(|op| {
            let reply = match op {
                _ if bytes >= ANSWER_BYTES_MAX => RecordReply::Postponed,
                RecordOp::Shards(after) => {
                    let ids = ShardRows::ids(table, after.as_ref())?.take(PAGE_KEYS_MAX);
                    RecordReply::Shards(ids.collect::<io::Result<_>>()?)
                }
                RecordOp::Read(shard, epoch, question) => {
                    let rows = ShardRows::read(table, shard)?;
                    if epoch.is_some() && (*epoch != rows.fence || !self.serves_holders()) {
                        return Ok(RecordReply::Refused);
                    }
                    read(table, rows, question, self.is_new)?
                }
                RecordOp::Write(..) | RecordOp::Barrier | RecordOp::OrderEntries => {
                    RecordReply::Refused
                }
            };
            bytes += size(&reply);
            Ok(reply)
        })
    }

    fn answer(
        &self,
        reply: impl FnMut(&RecordOp) -> io::Result<RecordReply>,
    ) -> io::Result<RecordAnswer> {
        let replies = match &self.ops {
            Ok(ops) => Ok(ops.iter().map(reply).collect::<io::Result<_>>()?),
            Err(refusal) => Err(refusal.clone()),
        };
        Ok(RecordAnswer {
            position: self.position,
            is_recovering: self.is_recovering,
            lacks_room: false,
            replies,
        })
    }

    fn serves_holders(&self) -> bool {
        !self.is_recovering || Mutation::ServesWhileRecovering.is_planted()
    }

    fn write(
        &self,
        table: &mut dyn RowTableMut,
        shard: &ResourceId,
        epoch: Epoch,
        op: &ShardOp,
    ) -> io::Result<RecordReply> {
        let rows = ShardRows::read(table, shard)?;
        let is_holder = Some(epoch) >= rows.fence || Mutation::NoFence.is_planted();
        let label = |version: &u64| SaveLabel {
            epoch,
            version: *version,
        };
        let is_late = |version: &u64| {
            let is_below = |it: SaveLabel| it.epoch == epoch && label(version) < it;
            rows.oldest.is_some_and(is_below) && !Mutation::TakesLateSaves.is_planted()
        };
        let takes = |version: &u64, record: &Option<Record>| {
            !is_late(version) && record.iter().all(|it| it.size() <= STATE_BYTES_MAX)
        };
        let is_allowed = match op {
            ShardOp::Import(..) | ShardOp::ImportFloors(_) => {
                self.is_recovering || self.is_settling
            }
            _ if !(is_holder && self.serves_holders()) => false,
            ShardOp::Open(_) => true,
            ShardOp::Save {
                version, record, ..
            } => takes(version, record),
            ShardOp::SaveMany(saves) => {
                saves.len() <= PAGE_KEYS_MAX
                    && saves.iter().all(|it| takes(&it.version, &it.record))
            }
            ShardOp::Sweep { generation, .. } => {
                *generation == self.position.generation
                    || Mutation::SweepsAfterRecovery.is_planted()
            }
        };
        if !is_allowed {
            return Ok(RecordReply::Refused);
        }
        rows.change(table, |rows, table| {
            rows.fence = rows.fence.max(Some(epoch));
            match op {
                ShardOp::Open(oldest) => {
                    rows.oldest = rows.oldest.max(Some(label(oldest)));
                    return summary(table, rows);
                }
                ShardOp::Save {
                    key,
                    version,
                    record,
                } => {
                    let head = Head::missing(Some(label(version)));
                    Self::save(table, rows, key, head, record.as_ref())?;
                }
                ShardOp::SaveMany(saves) => {
                    for KeySave {
                        key,
                        version,
                        record,
                    } in saves
                    {
                        let head = Head::missing(Some(label(version)));
                        Self::save(table, rows, key, head, record.as_ref())?;
                    }
                }
                ShardOp::Import(key, row) => {
                    Self::save(table, rows, key, row.head, row.record.as_ref())?;
                }
                ShardOp::Sweep {
                    buckets, version, ..
                } => {
                    Self::sweep(table, rows, *buckets, label(version))?;
                }
                ShardOp::ImportFloors(floors) => {
                    for (bucket, floor) in floors {
                        rows.raise_floor(table, *bucket, *floor)?;
                    }
                }
            }
            Ok(RecordReply::Done)
        })
    }

    /// Writes a row with the label of `head`, unless the key has a later one (K2).
    fn save(
        table: &mut dyn RowTableMut,
        rows: &mut ShardRows,
        key: &str,
        mut head: Head,
        record: Option<&Record>,
    ) -> io::Result<()> {
        let old = rows.load(table, key)?;
        let is_later = (head.label, !head.is_copy) > (old.head.label, !old.head.is_copy);
        if is_later || Mutation::IgnoresLabels.is_planted() {
            (head.has_row, head.size) = (true, record.map(|it| it.size() as u32));
            rows.replace(table, key, &old, (head, record))?;
        }
        Ok(())
    }

    fn sweep(
        table: &mut dyn RowTableMut,
        rows: &mut ShardRows,
        buckets: BucketSet,
        floor: SaveLabel,
    ) -> io::Result<()> {
        let mut room = SWEPT_MAX;
        for bucket in buckets.iter() {
            if !Mutation::NoFloor.is_planted() {
                rows.raise_floor(table, bucket, floor)?;
            }
            let keys = rows.tombstones(table, bucket, floor)?.take(room);
            for key in keys.collect::<io::Result<Vec<_>>>()? {
                let old = rows.load(table, &key)?;
                rows.replace(table, &key, &old, (Head::default(), None))?;
                room -= 1;
            }
        }
        Ok(())
    }
}
