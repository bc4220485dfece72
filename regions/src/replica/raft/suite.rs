//! Runs openraft's own test suite for storage on the replica's log and state.

use openraft::StorageError;
use openraft::testing::log::{StoreBuilder, Suite};
use tempfile::TempDir;

use crate::format::FormatVersion;
use crate::id::{NodeName, RegionName};
use crate::lease::Time;

use super::super::disk::{DataDir, DataDirOwner};
use super::Types;
use super::log::Log;
use super::state::StateMachine;

/// A store that writes this format.
struct EmptyStore(FormatVersion);

impl StoreBuilder<Types, Log, StateMachine, TempDir> for EmptyStore {
    async fn build(&self) -> Result<(TempDir, Log, StateMachine), StorageError<Types>> {
        let home = tempfile::tempdir().expect("a temporary directory");
        let owner = DataDirOwner {
            cluster: "suite".into(),
            region: RegionName::new("east").expect("a name"),
            node: NodeName::new("a").expect("a name"),
        };
        let dir = DataDir::open(home.path(), owner).expect("an empty directory opens");
        let (_, stored, writer) = dir.into_parts();
        writer.formats().follow(self.0);
        let log = Log::new(
            stored.vote,
            stored.committed,
            stored.purged,
            stored.entries,
            writer.clone(),
        );
        let state = StateMachine::load(
            stored.snapshot,
            stored.has_deletions,
            std::sync::Arc::new(|| Time(1)),
            writer,
            std::sync::Arc::new(super::super::doubts::Doubts::new(None)),
        )
        .expect("nothing is to be loaded");
        Ok((home, log, state))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_log_and_the_state_do_what_the_engine_asks() {
    for version in [FormatVersion::BASELINE, FormatVersion::LOG_FILE] {
        Suite::test_all(EmptyStore(version))
            .await
            .expect("the suite passes");
    }
}
