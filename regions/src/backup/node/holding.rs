//! The node's side of a *hold*, which keeps the durable messages and reminders of a shard or a
//! singleton back during a restore. Begins and ends the hold, and writes under it (B13, B14, B16).

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::{NodeBackups, OwnRegion};
use crate::backup::protocol::{BackupError, HoldReport, ItemWrite, Part, WriteReport};
use crate::hosting::{HeldData, HoldForm, KILL_AFTER, ReplacedKeys, SavedHold};
use crate::persistence::{Marker, stored};

/// The time between two looks at the handlers that were running when a hold began.
const LOOK_INTERVAL: Duration = Duration::from_millis(5);

impl NodeBackups {
    /// Returns the names that are under a hold, according to the node's replica.
    pub(super) fn holds(&self, node: &dyn OwnRegion) -> Result<BTreeSet<String>, BackupError> {
        let states: Vec<_> = Self::replica(node)?.read(|acceptor, _, _| {
            let with_states = acceptor.with_states();
            with_states
                .filter_map(|it| Some((it.clone(), acceptor.saved(it)?.state.clone()?)))
                .collect()
        });
        let held = states.into_iter().filter_map(|(resource, state)| {
            let state = stored(state);
            (Marker::HOLD_FORM.split)(&state).or_else(|| (HoldForm::OF_SINGLETON.split)(&state))?;
            Some(self.name_of(&resource))
        });
        Ok(held.collect())
    }

    /// Saves the hold, and waits for the handlers that have begun before it.
    pub(super) async fn hold(
        &self,
        run: u64,
        part: &Part,
        is_total: bool,
        replaced: Option<ReplacedKeys>,
    ) -> Result<HoldReport, BackupError> {
        self.check_allowed()?;
        let data = self.held(part)?;
        let decide = |present: Option<SavedHold>| match present {
            Some(it) if it.run == run || (it.is_total && !is_total) => Some(it),
            _ => Some(SavedHold {
                run,
                is_total,
                is_inherited: present.is_some(),
                replaced,
            }),
        };
        let [_, hold] = data.state.change_hold(decide).await?;
        let Some(SavedHold { is_inherited, .. }) = hold.filter(|it| it.run == run) else {
            return Err(BackupError::Refused(
                "an unfinished restore with --replace --prune holds it; finish that one, or use `quorate restore --abandon`".to_owned(),
            ));
        };
        let (deadline, mut busy) = (Instant::now() + KILL_AFTER, None);
        while busy.is_none() && !data.lease.is_at_rest() {
            busy = (Instant::now() >= deadline).then(|| busy_actor(part, &data));
            sleep(LOOK_INTERVAL).await;
        }
        Ok(HoldReport { is_inherited, busy })
    }

    pub(super) async fn write_held(
        &self,
        run: u64,
        part: Part,
        write: ItemWrite,
    ) -> Result<WriteReport, BackupError> {
        let data = self.held(&part)?;
        let Some(_hold) = data.state.keep_hold(run).await? else {
            return Err(BackupError::Refused(
                "this restore was abandoned, or another one has taken its place".to_owned(),
            ));
        };
        self.write(run, part, data.clone(), write).await
    }

    pub(super) async fn end_hold(
        &self,
        run: u64,
        part: &Part,
        abandons: bool,
    ) -> Result<bool, BackupError> {
        let decide = |present: Option<SavedHold>| present.filter(|it| it.run != run && !abandons);
        let [before, after] = self.held(part)?.state.change_hold(decide).await?;
        let has_ended = before != after;
        if has_ended
            && abandons
            && self
                .runs
                .with(run, |it| it.logged.insert(part.name.clone()))?
        {
            tracing::warn!(name = part.name, "an operator abandons a restore");
        }
        Ok(has_ended)
    }
}

/// Describes an actor that keeps a part from coming to rest.
pub(super) fn busy_actor(part: &Part, data: &HeldData) -> String {
    let key = data.actors.busy_key();
    match key.filter(|_| !quorate::host::hides_keys_of(&part.name)) {
        Some(key) => format!("the key {key:?} of {}", part.name),
        None => part.name.clone(),
    }
}
