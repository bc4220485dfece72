//! Splits the operations on many keys, which need format 4, into single operations for a region
//! that writes an older format, and joins the answers again (K18).

use crate::format::FormatVersion;
use crate::id::{ResourceId, ResourceName};

use super::message::{KeySave, OpAnswer, RecordOp, RecordReply, ShardOp, ShardRead};

/// Returns the id of the empty shard that the regions store as proof that they all write `format`.
/// Its name never changes.
pub fn format_proof(format: FormatVersion) -> ResourceId {
    let name = ResourceName::new(&format!("quorate.format-{format}"));
    ResourceId::global(name.expect("the name is valid"))
}

impl RecordOp {
    /// Returns operations of format 2 that together do the same as this one. Returns none for the
    /// read of a range, which format 2 cannot express.
    pub fn in_format_2(self) -> Vec<Self> {
        match self {
            Self::Write(shard, epoch, ShardOp::SaveMany(saves)) => {
                let save = |KeySave {
                                key,
                                version,
                                record,
                            }| ShardOp::Save {
                    key,
                    version,
                    record,
                };
                let ops = saves.into_iter().map(save);
                ops.map(|op| Self::Write(shard.clone(), epoch, op))
                    .collect()
            }
            Self::Read(shard, epoch, ShardRead::LoadMany(keys)) => {
                let load = |key| Self::Read(shard.clone(), epoch, ShardRead::Load(key));
                keys.into_iter().map(load).collect()
            }
            // Ask for the summary instead. The holder takes any reply other than `IsNew(true)` to
            // mean that the region was not just added.
            Self::Read(shard, epoch, ShardRead::IsNew) => {
                vec![Self::Read(shard, epoch, ShardRead::Summary)]
            }
            Self::Read(_, _, ShardRead::Range(_)) => Vec::new(),
            op => vec![op],
        }
    }
}

impl OpAnswer {
    /// Joins the answers to [the parts](RecordOp::in_format_2) of an operation of format 4.
    pub fn joined(parts: Vec<Self>) -> Option<Self> {
        let first = parts.iter().map(|it| it.position).min()?;
        let mut joined = parts.iter().max_by_key(|it| it.position)?.clone();
        let is_refused =
            |it: &Self| matches!(it.reply, RecordReply::Refused | RecordReply::Postponed);
        if first.generation != joined.position.generation || parts.iter().any(is_refused) {
            joined.reply = RecordReply::Refused;
        } else if matches!(joined.reply, RecordReply::Loaded(_)) {
            let rows = parts.into_iter().map_while(|it| match it.reply {
                RecordReply::Loaded(row) => Some(row),
                _ => None,
            });
            // A read is as stale as its oldest part (K10).
            (joined.position, joined.reply) = (first, RecordReply::LoadedMany(rows.collect()));
        }
        Some(joined)
    }
}
