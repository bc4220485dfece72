//! Compares the types of all encoded values with a golden file, so that no change of a format goes
//! unnoticed.

use serde::Deserialize;
use serde_reflection::{ContainerFormat, Named, Samples, Tracer, TracerConfig};

use crate::config::{RegionSection, StoredMethod};
use crate::formation::{DiskId, FormationRequest, FormationState, NodeStatus, RegionView};
use crate::id::{ConfigVersion, RaftGroupId, Scope, SingletonScope};
use crate::lease::{
    Acceptor, Answer, Binding, ChangeOp, ChangeReply, ChangeRequest, ChangeState, CopyCursor,
    CopyPage, OpKind, Outcome, Refusal, Reply, Request, RequestKind,
};
use crate::records::{
    Agenda, EntryOrder, Order, RecordAnswer, RecordOp, RecordReply, ShardOp, ShardRead, ShardRows,
};
use crate::replica::disk::{CheckpointHeader, Fullness, LogLayout};

use super::super::disk::DataDirOwner;
use super::Batch;
use super::encoded::{Entry, EntryPayload, LogId, SnapshotMeta, Vote};
use super::followers::DiskLoad;
use super::incoming::{SnapshotChunk, SnapshotPart};
use super::messages::{
    AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, TransferLeaderError,
    TransferLeaderRequest, VoteRequest, VoteResponse,
};
use super::rpc_server::{Relayed, RpcRefusal, RpcRequest};

fn trace<'a, T: Deserialize<'a>>(tracer: &mut Tracer, samples: &'a Samples) {
    tracer
        .trace_type::<T>(samples)
        .expect("a type that can be decoded");
}

#[test]
fn encoded_types_are_those_of_the_golden_file() {
    // Names are validated when they are decoded, and "a" is valid for every kind of name.
    let config = TracerConfig::default().default_string_value("a".into());
    let (mut tracer, samples) = (Tracer::new(config), Samples::new());
    // Each enum is traced by itself, which finds all of its variants.
    trace::<Scope>(&mut tracer, &samples);
    trace::<SingletonScope>(&mut tracer, &samples);
    trace::<OpKind>(&mut tracer, &samples);
    trace::<EntryPayload>(&mut tracer, &samples);
    trace::<RequestKind>(&mut tracer, &samples);
    trace::<Refusal>(&mut tracer, &samples);
    trace::<Outcome>(&mut tracer, &samples);
    trace::<Reply>(&mut tracer, &samples);
    trace::<FormationRequest>(&mut tracer, &samples);
    trace::<RpcRefusal>(&mut tracer, &samples);
    trace::<AppendEntriesResponse>(&mut tracer, &samples);

    trace::<(DataDirOwner, DiskId, FormationState)>(&mut tracer, &samples);
    trace::<(Vote, LogId, SnapshotMeta, Entry, Acceptor)>(&mut tracer, &samples);
    trace::<RpcRequest<AppendEntriesRequest>>(&mut tracer, &samples);
    trace::<(VoteRequest, VoteResponse)>(&mut tracer, &samples);
    trace::<(SnapshotChunk, SnapshotResponse)>(&mut tracer, &samples);
    trace::<TransferLeaderRequest>(&mut tracer, &samples);
    trace::<TransferLeaderError>(&mut tracer, &samples);
    trace::<(Request, Answer)>(&mut tracer, &samples);
    trace::<(NodeStatus, RegionView)>(&mut tracer, &samples);

    // Since format 2.
    trace::<Agenda>(&mut tracer, &samples);
    trace::<Order>(&mut tracer, &samples);
    trace::<ShardOp>(&mut tracer, &samples);
    trace::<ShardRead>(&mut tracer, &samples);
    trace::<RecordOp>(&mut tracer, &samples);
    trace::<RecordReply>(&mut tracer, &samples);
    trace::<Fullness>(&mut tracer, &samples);
    trace::<Relayed>(&mut tracer, &samples);
    trace::<Result<Vec<RecordReply>, Refusal>>(&mut tracer, &samples);
    trace::<(
        RecordAnswer,
        DiskLoad,
        SnapshotPart,
        CheckpointHeader,
        ShardRows,
    )>(&mut tracer, &samples);

    // Since format 3.
    trace::<CopyCursor>(&mut tracer, &samples);
    trace::<CopyPage>(&mut tracer, &samples);
    trace::<ChangeOp>(&mut tracer, &samples);
    trace::<ChangeRequest>(&mut tracer, &samples);
    trace::<ChangeReply>(&mut tracer, &samples);
    trace::<StoredMethod>(&mut tracer, &samples);
    trace::<(ChangeState, RegionSection)>(&mut tracer, &samples);

    // Since format 7.
    trace::<LogLayout>(&mut tracer, &samples);
    trace::<EntryOrder>(&mut tracer, &samples);

    // Tracing the type `Batch` stops at its first list, so trace a value to reach the later parts.
    let binding = Binding {
        config: ConfigVersion::LOCAL,
        group: RaftGroupId(7),
    };
    let batch = Batch::Change(binding, ChangeOp::Settle);
    tracer
        .trace_value(&mut Samples::new(), &batch)
        .expect("a batch has an encoding");
    let registry = tracer.registry().expect("all types are complete");
    let mut found = Vec::new();
    for (name, format) in &registry {
        found.push(name.clone());
        found.extend(lines(format));
    }
    let found = found.join("\n") + "\n";
    let golden = include_str!("golden_formats.txt");
    let path = std::env::temp_dir().join("golden_formats.txt");
    if found != golden {
        std::fs::write(&path, &found).expect("a temporary file");
    }
    assert!(
        found == golden,
        "an encoded type has changed: see {} for what is found, and crate::format for what a change needs",
        path.display()
    );
}

/// Returns a line for each field or variant.
fn lines(format: &ContainerFormat) -> Vec<String> {
    match format {
        ContainerFormat::Struct(fields) => {
            let line = |Named { name, value }: &Named<_>| format!("    {name}: {value:?}");
            fields.iter().map(line).collect()
        }
        ContainerFormat::Enum(variants) => {
            let line = |(number, Named { name, value }): (&u32, &Named<_>)| {
                format!("    {number} {name}: {value:?}")
            };
            variants.iter().map(line).collect()
        }
        other => vec![format!("    {other:?}")],
    }
}
