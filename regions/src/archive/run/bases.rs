//! Takes the bases, which are full copies of a shard or a singleton. Each gets a new base once a
//! day, and whenever a gap separates its newest saves from its last base (H6).

use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval};

use super::Archiver;
use super::schedule::BaseSchedule;
use super::segments::{SegmentInput, WRITING};
use crate::archive::ArchiveError;
use crate::archive::catalog::base_name;
use crate::archive::coverage::{ArchiveBase, Coverage};
use crate::archive::erasures::Erasures;
use crate::archive::objects::ObjectWriter;
use crate::backup::protocol::{BackupRequest, BasePage, BasePosition};
use crate::id::Part;
use crate::os::random;

impl Archiver {
    pub(super) async fn take_bases(self: Arc<Self>) {
        let (mut tasks, mut schedule) = (JoinSet::new(), BaseSchedule::default());
        let (began, mut reviews) = (Instant::now(), interval(self.pace()));
        reviews.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                biased;
                Some(ended) = tasks.join_next() => match ended {
                    Ok((part, base)) => schedule.handle_end(part, base),
                    Err(_) => return,
                },
                _ = reviews.tick() => self.review(began.elapsed(), &mut schedule),
            }
            while let Some(part) = schedule.poll_start(began.elapsed()) {
                tasks.spawn(Arc::clone(&self).take_base(part));
            }
        }
    }

    fn review(&self, now: Duration, schedule: &mut BaseSchedule) {
        let state = self.state.lock();
        // A base is usable only once a segment mentions it, so no base begins while segments cannot
        // be written.
        let can_write = !state.failures.contains_key(WRITING);
        let names = state.names.iter().filter(|_| can_write);
        let parts = names.flat_map(|(name, kind)| kind.parts_of(name));
        let parts = parts.filter(|part| self.backup().is_none_or(|it| it.has(part)));
        schedule.handle_review(now, state.coverage(), parts, self.store.config.keep);
    }

    async fn take_base(self: Arc<Self>, part: Part) -> (Part, Option<ArchiveBase>) {
        let copied = self.copy(&part).await;
        if let Some(backup) = self.backup() {
            backup.note_copy(&part, copied.as_ref().err());
        }
        let base = self.note("copying", copied);
        if let Some(base) = base {
            let mut input = SegmentInput::default();
            input.coverage.bases.insert(part.clone(), [base].into());
            let _ = self.inputs.send(input).await;
        }
        (part, base)
    }

    async fn copy(&self, part: &Part) -> Result<ArchiveBase, ArchiveError> {
        // Check first that the erasures can be read. If that failed only after the copy, each
        // attempt would leave an unused base in the store.
        Erasures::load(&self.store).await?;
        // A backup of some keys copies only those, in their order.
        let mut keys = self.backup().map_or(&[][..], |it| it.keys(part)).iter();
        let mut next_key = || {
            Some(BasePosition {
                key: keys.next()?.clone(),
                ..BasePosition::default()
            })
        };
        let mut page = self.base_page(part, next_key().unwrap_or_default()).await?;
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
            let Some(next) = page.next.or_else(&mut next_key) else {
                break;
            };
            page = self.base_page(part, next).await?;
        }
        writer.finish(&Coverage::default()).await?;
        // Remove the keys that were erased while the copy was being made. An `erase` command that
        // begins from now on will find this base in the store, and rewrite it.
        let erasures = Erasures::load(&self.store).await?;
        if erasures.names.values().any(|it| *it >= base.began) {
            erasures.rewrite(&name, base.began).await?;
        }
        Ok(base)
    }

    async fn base_page(&self, part: &Part, position: BasePosition) -> Result<BasePage, String> {
        match self.backup() {
            Some(backup) => backup.read(&self.holders, part, position).await,
            None => {
                (self
                    .holders
                    .ask(part, &BackupRequest::Base(part.clone(), position)))
                .await
            }
        }
    }
}
