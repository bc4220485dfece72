//! Copies each part whose notes follow no base, and each other part once a day (H6).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use super::segments::{SegmentInput, WRITING};
use super::{Archiver, REVIEW_EVERY};
use crate::archive::ArchiveError;
use crate::archive::catalog::base_name;
use crate::archive::coverage::{ArchiveBase, Coverage};
use crate::archive::erasures::Erasures;
use crate::archive::objects::ObjectWriter;
use crate::backup::protocol::{BackupRequest, BasePage, BasePosition};
use crate::id::Part;
use crate::os::random;

/// The age at which a part gets a new base, unless `keep` is shorter.
const BASE_EVERY: Duration = Duration::from_hours(24);
/// The most bases that close gaps at once. The daily ones are taken one by one, to spare the calls.
const BASES_MAX: usize = 8;
/// The time for which a part must lack a base. After a move, the notes of its two holders may
/// arrive in different segments.
const PATIENCE: Duration = Duration::from_secs(2);

impl Archiver {
    pub(super) async fn take_bases(self: Arc<Self>) {
        let (mut tasks, mut running) = (JoinSet::new(), BTreeSet::new());
        // The parts that need a base, with the time from which it may begin and its urgency.
        let mut wanted = BTreeMap::<Part, (Instant, bool)>::new();
        // The bases of this command that no segment has named yet.
        let mut unnamed = BTreeMap::<Part, ArchiveBase>::new();
        let mut reviewed = Instant::now();
        loop {
            if reviewed.elapsed() >= REVIEW_EVERY {
                reviewed = Instant::now();
                let parts = self.parts_without_base(&mut unnamed).into_iter();
                let parts = parts.filter(|(part, _)| !running.contains(part));
                let timed = parts.map(|(part, is_urgent)| {
                    let is_first = self
                        .state
                        .lock()
                        .coverage()
                        .bases_of(&part)
                        .next()
                        .is_none();
                    let wait = if is_first { Duration::ZERO } else { PATIENCE };
                    let time = wanted.get(&part).map_or(reviewed + wait, |it| it.0);
                    (part, (time, is_urgent))
                });
                wanted = timed.collect();
            }
            let mut due: Vec<_> = wanted
                .iter()
                .filter(|it| it.1.0 <= Instant::now())
                .map(|(part, it)| (!it.1, it.0, part.clone()))
                .collect();
            due.sort();
            for (is_routine, _, part) in due {
                if running.len() < if is_routine { 1 } else { BASES_MAX } {
                    wanted.remove(&part);
                    running.insert(part.clone());
                    tasks.spawn(Arc::clone(&self).take_base(part));
                }
            }
            match timeout(REVIEW_EVERY, tasks.join_next()).await {
                Ok(Some(Ok((part, base)))) => {
                    running.remove(&part);
                    unnamed.extend(base.map(|it| (part, it)));
                }
                Ok(Some(Err(_))) => return,
                Ok(None) => tokio::time::sleep(REVIEW_EVERY / 2).await,
                Err(_) => {}
            }
        }
    }

    /// Returns the parts that need a base, and whether each has a gap.
    fn parts_without_base(&self, unnamed: &mut BTreeMap<Part, ArchiveBase>) -> Vec<(Part, bool)> {
        let state = self.state.lock();
        let coverage = state.coverage();
        unnamed.retain(|part, base| coverage.bases_of(part).all(|it| it != *base));
        let now = coverage.time_of(coverage.followed().last().unwrap_or(0));
        let old = now.before(BASE_EVERY.min(self.store.config.keep));
        let parts = state
            .names
            .iter()
            .flat_map(|(name, kind)| kind.parts_of(name));
        let parts =
            parts.filter(|it| !unnamed.contains_key(it) && !state.failures.contains_key(WRITING));
        let needs = parts.filter_map(|part| {
            let last = coverage.bases_of(&part).next_back();
            let is_old = last.is_some_and(|it| coverage.time_of(it.began) < old);
            let has_gap = coverage.lacks_base(&part);
            (has_gap || is_old).then_some((part, has_gap))
        });
        needs.collect()
    }

    async fn take_base(self: Arc<Self>, part: Part) -> (Part, Option<ArchiveBase>) {
        let copied = self.copy(&part).await;
        let base = self.note("copying", copied);
        if let Some(base) = base {
            let mut input = SegmentInput::default();
            input.coverage.bases.insert(part.clone(), [base].into());
            let _ = self.inputs.send(input).await;
        }
        (part, base)
    }

    async fn copy(&self, part: &Part) -> Result<ArchiveBase, ArchiveError> {
        // If this failed only after the copy, each attempt would leave one in the store.
        Erasures::load(&self.store).await?;
        let mut page = self.base_page(part, BasePosition::default()).await?;
        let mut base = ArchiveBase {
            began: page.began,
            ended: page.ended,
            epoch: page.epoch,
            id: random::u64(),
        };
        let name = base_name(&self.history, base);
        let mut writer = ObjectWriter::new(&self.store, &name);
        loop {
            for item in &page.items {
                writer.add(item).await?;
            }
            base.ended = base.ended.max(page.ended);
            let Some(next) = page.next else { break };
            page = self.base_page(part, next).await?;
        }
        writer.finish(&Coverage::default()).await?;
        // An erasure that is stored later finds this object itself.
        let erasures = Erasures::load(&self.store).await?;
        if erasures.names.values().any(|it| *it >= base.began) {
            erasures.rewrite(&name, base.began).await?;
        }
        Ok(base)
    }

    async fn base_page(&self, part: &Part, position: BasePosition) -> Result<BasePage, String> {
        self.holders
            .ask(part, &BackupRequest::Base(part.clone(), position))
            .await
    }
}
