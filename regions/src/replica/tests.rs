//! Tests of failed disks and damaged files, which need access below the replica's public types.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use openraft::RaftLogReader;
use openraft::storage::RaftLogStorage;
use openraft::vote::RaftLeaderIdExt;
use redb::backends::InMemoryBackend;
use redb::{BackendError, Database, StorageBackend};

use crate::formation::{FormationState, FormedGroup};
use crate::id::{ConfigVersion, NodeName, ProcessId, RaftGroupId, RegionName};
use crate::lease::{Binding, Op, OpKind, Time};
use crate::os::disk::CheckedDatabase;

use super::disk::{DiskKey, Write};
use super::raft::Vote;
use super::raft::log::Log;
use super::{DataDir, DataDirOwner, MemoryNetwork, OpenError, ProposeError, RaftTiming, Replica};
use crate::id::{RaftId, RaftNode};
use quorate_protocol::controller::{Role, StopCause};

const TIMEOUT: Duration = Duration::from_mins(1);

/// The faults of a [`FaultyDisk`], which the tests switch on.
#[derive(Debug, Clone, Default)]
struct Faults {
    sync: Arc<AtomicBool>,
    space: Arc<AtomicBool>,
}

/// A disk in memory whose syncs can fail and which can be full.
#[derive(Debug, Default)]
struct FaultyDisk {
    memory: InMemoryBackend,
    faults: Faults,
}

impl StorageBackend for FaultyDisk {
    fn len(&self) -> Result<u64, BackendError> {
        self.memory.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.memory.read(offset, out)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        check_space(&self.faults)?;
        self.memory.set_len(len)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        if self.faults.sync.load(Ordering::SeqCst) {
            return Err(io::Error::other("the sync failed").into());
        }
        self.memory.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        check_space(&self.faults)?;
        self.memory.write(offset, data)
    }
}

fn check_space(faults: &Faults) -> Result<(), io::Error> {
    if faults.space.load(Ordering::SeqCst) {
        return Err(io::Error::from(io::ErrorKind::StorageFull));
    }
    Ok(())
}

fn owner() -> DataDirOwner {
    let name = "a".parse::<NodeName>().expect("a name");
    DataDirOwner {
        cluster: "shop".into(),
        region: "east".parse::<RegionName>().expect("a name"),
        node: name,
    }
}

fn dir_on(disk: FaultyDisk) -> DataDir {
    let database = CheckedDatabase::on(Database::builder(), Arc::new(disk)).expect("an empty disk");
    DataDir::open_database(Path::new("memory"), owner(), database, ProcessId(1))
        .expect("an empty disk opens")
}

fn op() -> Op {
    let binding = Binding {
        config: ConfigVersion::LOCAL,
        group: RaftGroupId(1),
    };
    let kind = OpKind::List;
    Op {
        binding,
        process: ProcessId(1),
        kind,
    }
}

/// Starts a group of one replica on a disk that can fail, and waits until it leads.
async fn start_single_replica(faults: &Faults) -> Replica {
    let mut dir = dir_on(FaultyDisk {
        faults: faults.clone(),
        ..FaultyDisk::default()
    });
    let (id, name) = (RaftId::initial(0), owner().node);
    let formed = FormedGroup {
        group: RaftGroupId(1),
        id,
        voters: BTreeMap::new(),
    };
    dir.save_formation(FormationState {
        promised: None,
        formed: Some(formed),
    })
    .await
    .expect("the disk works");
    let transport = MemoryNetwork::new().transport(name.clone());
    let replica = Replica::start(dir, RaftTiming::default(), transport, Arc::new(|| Time(1)))
        .await
        .expect("the disk works");
    let address = "a:1".into();
    replica
        .bootstrap(BTreeMap::from([(id, RaftNode { name, address })]))
        .await
        .expect("it begins");
    let mut status = replica.watch_status();
    let leads = status.wait_for(super::ReplicaStatus::is_leader);
    tokio::time::timeout(TIMEOUT, leads)
        .await
        .expect("a group of one is led")
        .expect("it runs");
    replica
        .propose(vec![op()], TIMEOUT)
        .await
        .expect("the disk works");
    replica
}

async fn assert_stops_for_good(replica: &Replica, faults: &Faults) {
    let failed = replica.propose(vec![op()], TIMEOUT).await;
    assert!(
        matches!(
            failed,
            Err(ProposeError::Unknown | ProposeError::Stopped(_))
        ),
        "{failed:?}"
    );
    let mut status = replica.watch_status();
    let stopped = status.wait_for(|status| matches!(status.role, Role::Stopped(_)));
    let role = tokio::time::timeout(TIMEOUT, stopped)
        .await
        .expect("it stops")
        .expect("the status is sent")
        .role
        .clone();
    assert!(
        matches!(role, Role::Stopped(StopCause::Disk(_))),
        "{role:?}"
    );

    // The replica must stay stopped when the disk works again, because a later successful write
    // says nothing about the earlier writes.
    faults.sync.store(false, Ordering::SeqCst);
    faults.space.store(false, Ordering::SeqCst);
    let after = replica.propose(vec![op()], TIMEOUT).await;
    assert!(
        matches!(after, Err(ProposeError::Stopped(StopCause::Disk(_)))),
        "{after:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_sync_stops_the_voter_for_good() {
    let faults = Faults::default();
    let replica = start_single_replica(&faults).await;
    faults.sync.store(true, Ordering::SeqCst);
    assert_stops_for_good(&replica, &faults).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_disk_stops_the_voter_for_good() {
    let faults = Faults::default();
    let replica = start_single_replica(&faults).await;
    faults.space.store(true, Ordering::SeqCst);
    assert_stops_for_good(&replica, &faults).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_vote_counts_only_when_it_is_on_disk() {
    let faults = Faults::default();
    let (_, stored, writer) = dir_on(FaultyDisk {
        faults: faults.clone(),
        ..FaultyDisk::default()
    })
    .into_parts();
    let mut log = Log::new(None, None, None, stored.entries, writer);
    let (first, second) = (Vote::new(1, RaftId(1)), Vote::new(2, RaftId(2)));
    log.save_vote(&first).await.expect("the disk works");
    faults.sync.store(true, Ordering::SeqCst);
    assert!(log.save_vote(&second).await.is_err());
    assert_eq!(log.read_vote().await.expect("it is in memory"), Some(first));
    faults.sync.store(false, Ordering::SeqCst);
    assert!(
        log.save_vote(&second).await.is_err(),
        "after a failure nothing is written any more"
    );
}

#[tokio::test]
async fn a_data_directory_of_an_unknown_format_version_is_refused() {
    for other in [0, 8] {
        let home = tempfile::tempdir().expect("a temporary directory");
        let dir = DataDir::open(home.path(), owner()).expect("an empty directory opens");
        let (_, _, writer) = dir.into_parts();
        let vote = Write::Put(DiskKey::Vote, vec![other]);
        writer.write(vec![vote]).await.expect("the disk works");
        writer.close().await;
        let error = DataDir::open(home.path(), owner())
            .err()
            .expect("the format is another");
        assert!(
            matches!(error, OpenError::OtherFormat { found, .. } if found == u16::from(other)),
            "{error}"
        );
        assert!(error.to_string().contains("run the release that wrote it"));
    }
}

#[tokio::test]
async fn a_log_with_a_hole_is_refused() {
    let home = tempfile::tempdir().expect("a temporary directory");
    let dir = DataDir::open(home.path(), owner()).expect("an empty directory opens");
    let (_, _, writer) = dir.into_parts();
    let blank = |index| {
        let leader = openraft::impls::leader_id_adv::LeaderId::new_committed(1, RaftId(1));
        let entry: super::raft::LogEntry =
            openraft::entry::RaftEntry::new_blank(openraft::LogId::new(leader, index));
        writer.entry(&entry).expect("an entry has an encoding")
    };
    writer
        .append(vec![blank(1), blank(2), blank(4)])
        .await
        .expect("the disk works");
    writer.close().await;
    let error = DataDir::open(home.path(), owner())
        .err()
        .expect("the log has a hole");
    assert!(matches!(error, OpenError::Damaged { .. }), "{error}");
}
