//! Applies and answers record requests. Both may wait for the disk, so they run on other threads.
//! Only a few saves whose rows are all in memory stay on the replica's thread, which spares two
//! wake-ups.

use std::convert::identity;
use std::io;
use std::sync::Arc;

use tokio::task::JoinHandle;

use crate::records::{RecordAnswer, RecordOp, RecordRegion, RecordRequest, ShardOp};
use crate::replica::disk::{RowChanges, RowView};

use super::StateMachine;

/// The most saves, and their most bytes, that are applied on the thread which also answers
/// renewals.
const SMALL_SAVES_MAX: usize = 16;
const SMALL_BYTES_MAX: usize = 64 << 10;

impl StateMachine {
    /// Computes the answers to the entry at `index`, and its changes of rows, without applying
    /// them.
    pub(super) async fn prepare_records(
        &self,
        index: u64,
        requests: Arc<[RecordRequest]>,
    ) -> io::Result<(Vec<RecordAnswer>, RowChanges)> {
        self.bound_changes().await;
        if is_small(&requests)
            && let Ok(prepared) = self.edit_rows(index, &requests, RowView::in_memory)
        {
            return Ok(prepared);
        }
        let state = self.clone();
        let prepared = (self.apply_thread).run(move || state.edit_rows(index, &requests, identity));
        self.checked(prepared).await
    }

    fn edit_rows(
        &self,
        index: u64,
        requests: &[RecordRequest],
        view: fn(RowView) -> RowView,
    ) -> io::Result<(Vec<RecordAnswer>, RowChanges)> {
        let applied = self.applied();
        let region = |it| RecordRegion::new(&applied.region_state.acceptor, index, it);
        let regions: Vec<_> = requests.iter().map(region).collect();
        let rows = view(applied.rows.clone());
        drop(applied);
        rows.edit(|table| regions.iter().map(|it| it.apply(table)).collect())
    }

    /// Answers a request from the state that is applied now. Keeps `permit` until the read ends.
    pub(in crate::replica) async fn read_records(
        &self,
        request: RecordRequest,
        permit: impl Send + 'static,
    ) -> io::Result<RecordAnswer> {
        let state = self.clone();
        self.read_rows(move || {
            let _permit = permit;
            let applied = state.applied();
            let index = applied.last.map_or(0, |last| last.index);
            let region = RecordRegion::new(&applied.region_state.acceptor, index, &request);
            let rows = applied.rows.clone();
            drop(applied);
            region.read(&rows)
        })
        .await
    }

    /// Runs `read` on another thread.
    pub(in super::super) async fn read_rows<T: Send + 'static>(
        &self,
        read: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        self.checked(self.read_threads.run(read)).await
    }

    /// Awaits a read. If the file has failed, the replica stops when it applies its next entry.
    async fn checked<T>(&self, read: JoinHandle<io::Result<T>>) -> io::Result<T> {
        let result = match read.await {
            Err(error) if error.is_panic() => Err(error.into()),
            result => result?,
        };
        // `BrokenPipe` means that the file was closed or replaced meanwhile, which is no failure.
        if let Err(error) = &result
            && error.kind() != io::ErrorKind::BrokenPipe
        {
            self.fail("records.redb cannot be read", error);
        }
        self.check().and(result)
    }
}

fn is_small(requests: &[RecordRequest]) -> bool {
    let ops = || requests.iter().flat_map(|it| &it.ops);
    ops().count() <= SMALL_SAVES_MAX
        && ops().all(|it| matches!(it, RecordOp::Write(_, _, ShardOp::Save { .. })))
        && ops().map(RecordOp::size).sum::<usize>() <= SMALL_BYTES_MAX
}
