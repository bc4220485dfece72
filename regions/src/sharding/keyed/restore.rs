//! Saves the records of a backup for keyed actors (B7).

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::FutureExt as _;
use futures_util::future::join_all;
use quorate::durable::SaveError;

use crate::hosting::{KeyResult, RestoreTarget, Task};
use crate::mutations::Mutation;
use crate::persistence::is_blank;
use crate::records::Record;
use crate::sharding::key_store::DueTimes;

use super::KeyedShard;

impl KeyedShard {
    /// Saves, in one batch, the records whose keys are not in use and have no record yet. Returns
    /// these keys.
    async fn restore_unused(
        &self,
        records: &[(String, Record)],
    ) -> Result<BTreeSet<String>, SaveError> {
        let (mut locks, mut unused) = (Vec::new(), Vec::new());
        let records = records.iter().filter(|(_, it)| !is_blank(it));
        let records: Vec<_> = records
            .map(|(key, it)| (key, self.indexed(it.clone())))
            .collect();
        for (key, record) in &records {
            if let Some(lock) = self.actors.locks.try_lock(key)
                && !self.actors.has(key)
            {
                locks.push(lock);
                self.actors.reset_effects(record);
                unused.push((key.as_str(), record, self.lifetime(key)));
            }
        }
        let mut saved = BTreeSet::new();
        for (index, expires_at) in self.actors.data.records.insert_new(&unused).await? {
            let (key, record, _) = unused[index];
            self.actors.note_restored(
                key,
                DueTimes {
                    expires_at,
                    ..DueTimes::of(record)
                },
            );
            saved.insert(key.to_owned());
        }
        Ok(saved)
    }

    async fn restore_key(
        &self,
        key: String,
        record: Record,
        replaces: bool,
    ) -> Result<bool, SaveError> {
        let _lock = self.actors.locks.lock(&key).await;
        let is_free = self.actors.make_way(&key, &record, replaces).await?;
        if is_free {
            self.actors
                .save_restored(&key, self.indexed(record), self.lifetime(&key))
                .await?;
        }
        Ok(is_free)
    }

    /// Adds a pending change of the indexes to a record from a backup, so that the indexes are
    /// updated from it.
    fn indexed(&self, record: Record) -> Record {
        if Mutation::IndexesMissRestore.is_planted() {
            record
        } else {
            self.actors.data.records.with_index_change(record)
        }
    }
}

impl RestoreTarget for KeyedShard {
    fn restore(
        self: Arc<Self>,
        mut records: Vec<(String, Record)>,
        replaces: bool,
    ) -> Task<Vec<KeyResult>> {
        Box::pin(async move {
            let saved = match self.restore_unused(&records).await {
                Ok(saved) => saved,
                Err(error) => {
                    return records
                        .into_iter()
                        .map(|(key, _)| (key, Err(error.clone())))
                        .collect();
                }
            };
            records.retain(|(key, _)| !saved.contains(key));
            let others = records.into_iter().map(|(key, it)| {
                self.restore_key(key.clone(), it, replaces)
                    .map(|it| (key, it))
            });
            let mut results = join_all(others).await;
            results.extend(saved.into_iter().map(|key| (key, Ok(true))));
            results
        })
    }

    fn busy_key(&self) -> Option<String> {
        self.actors.busy_key()
    }
}
