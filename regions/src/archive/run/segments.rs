//! Collects the recent saves (*notes*) of all nodes, and writes them as one object (a *segment*)
//! each second. While nothing changes, segments are written less often (H4).

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::{Archiver, REVIEW_EVERY};
use crate::archive::ArchiveError;
use crate::archive::catalog::SegmentName;
use crate::archive::coverage::Coverage;
use crate::archive::objects::ObjectWriter;
use crate::backoff::Backoff;
use crate::journal::{ArchiveItem, Tick, TickSet};
use crate::os::wall_clock;
use crate::records::WallTime;

/// The name of this work in the log.
pub(super) const WRITING: &str = "writing";

/// How long a segment waits after its first input, so that the other nodes' notes can join it.
const GATHER_TIME: Duration = Duration::from_millis(300);
/// The longest time between two segments. Each costs a request, also in a cluster at rest.
const PAUSE_MAX: Duration = Duration::from_secs(10);
/// The time limits of the attempts to write one segment. The first is short, because one silent
/// request holds up all later saves. They grow, so that a slow store succeeds too.
const WRITE_TIMEOUTS: Backoff = Backoff::new(Duration::from_secs(4), Duration::from_mins(4));
/// The size in memory at which a segment takes no more input.
const SEGMENT_BYTES: usize = 16 << 20;
/// If a tick is further than this ahead of the real time, the segment records the real time at
/// which the tick had ended (H1).
const AHEAD_MAX: Duration = Duration::from_secs(2);

/// Items and facts for the next segment.
#[derive(Default)]
pub(super) struct SegmentInput {
    pub(super) items: Vec<ArchiveItem>,
    pub(super) coverage: Coverage,
    /// For a page of a journal: its first tick, the first tick of the next page, and the node's
    /// time.
    pub(super) ticks: Option<(Tick, Tick, WallTime)>,
}

impl Archiver {
    pub(super) async fn write_segments(self: Arc<Self>, mut inputs: mpsc::Receiver<SegmentInput>) {
        // The first tick that no segment covers yet.
        let mut next = self
            .state
            .lock()
            .coverage()
            .followed()
            .last()
            .map(|it| it + 1);
        let (mut coverage, mut written) = (Coverage::default(), Instant::now());
        // The tick up to which the archive must be restorable to include all changes so far. Until
        // it is, even segments without items are written, because their summaries prove that no
        // save is missing.
        let mut awaited = Some(0);
        while let Some(first) = inputs.recv().await {
            let (mut input, deadline) = (Some(first), Instant::now() + GATHER_TIME);
            let (mut items, mut bytes) = (Vec::new(), 0);
            while let Some(SegmentInput {
                items: new,
                coverage: facts,
                ticks,
            }) = input.take()
            {
                bytes += new.iter().map(|(id, it)| id.size_with(it)).sum::<usize>();
                for (id, _) in &new {
                    coverage.add_item_tick(id.tick);
                }
                items.extend(new);
                coverage.add(&facts);
                if let Some((from, end, time)) = ticks {
                    self.add_ticks(
                        &mut coverage,
                        &TickSet::of(next.unwrap_or(from), end - 1),
                        time,
                    );
                    next = next.max(Some(end));
                }
                if bytes < SEGMENT_BYTES {
                    input = timeout_at(deadline, inputs.recv()).await.ok().flatten();
                }
            }
            let has_news = {
                let state = self.state.lock();
                coverage.cluster.clone_from(&state.cluster);
                awaited.take_if(|it| state.newest >= Some(*it));
                let is_new = |lease| !state.coverage().leases.contains_key(lease);
                !items.is_empty()
                    || !coverage.bases.is_empty()
                    || coverage.leases.keys().any(is_new)
            };
            if has_news {
                awaited = next.map(|it| it - 1);
            }
            if has_news || awaited.is_some() || written.elapsed() >= PAUSE_MAX {
                items.sort_unstable_by(|a, b| a.0.cmp(&b.0));
                self.store_segment(&items, &coverage).await;
                (coverage, written) = (Coverage::default(), Instant::now());
            }
        }
    }

    /// Records that all current names belong in the archive at these ticks, which had ended by
    /// `time`.
    fn add_ticks(&self, coverage: &mut Coverage, ticks: &TickSet, time: WallTime) {
        for (name, kind) in &self.state.lock().names {
            coverage.add_name(name, *kind, ticks);
        }
        let early = ticks.last().filter(|it| *it > time.after(AHEAD_MAX).0);
        coverage.early_ticks.extend(early.map(|it| (it, time)));
    }

    /// Retries until the write succeeds. Meanwhile the nodes keep their newer notes. An attempt
    /// that was given up may still arrive, which only repeats the segment (H4).
    async fn store_segment(&self, items: &[ArchiveItem], coverage: &Coverage) {
        let mut limits = WRITE_TIMEOUTS;
        loop {
            let limit = limits.next_pause();
            let written = timeout(limit, self.write_segment(items, coverage)).await;
            let late =
                |_| Err(format!("the store has not taken an object within {limit:?}").into());
            if self.note(WRITING, written.unwrap_or_else(late)).is_some() {
                return;
            }
            sleep(REVIEW_EVERY).await;
        }
    }

    async fn write_segment(
        &self,
        items: &[ArchiveItem],
        coverage: &Coverage,
    ) -> Result<(), ArchiveError> {
        let name = SegmentName {
            level: 0,
            time: wall_clock::now().into(),
        }
        .in_history(&self.history);
        let mut writer = ObjectWriter::new(&self.store, &name);
        for item in items {
            writer.add(item).await?;
        }
        writer.finish(coverage).await?;
        self.state.lock().add_segment(name, coverage);
        Ok(())
    }
}
