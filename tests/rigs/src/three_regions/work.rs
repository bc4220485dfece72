//! The records of the importers and the carts, which move while nodes and regions die.
//!
//! Each of these actors records its effects in a file of its process, after the regions have its
//! state. The second half of this file is pure, and reads the records: no key may have two live
//! actors, and no state may go back.
//!
//! ```text
//! feed-3 2 123456789 17     actor 2 of this process has acted for `feed-3`, whose state is 17 now
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use quorate::prelude::*;
use serde::{Deserialize, Serialize};

use super::overlap::max_concurrent;
use crate::testbed::clock::{ms_between, now_ns};

/// The end of the name of a record of importers and carts.
pub const WORK_EXTENSION: &str = "work";
/// The number of importers, and that of carts.
pub const KEYS: usize = 8;

/// The record of one process.
#[derive(Clone, Debug)]
pub struct WorkLog(Arc<(File, AtomicU32)>);

impl WorkLog {
    /// Creates the record. The file must not exist: each run of a node has its own.
    ///
    /// # Errors
    ///
    /// The file system fails.
    pub fn create(path: &Path) -> io::Result<Self> {
        let mut options = OpenOptions::new();
        let file = options.append(true).create_new(true).open(path)?;
        Ok(Self(Arc::new((file, AtomicU32::new(0)))))
    }
}

/// The record of one actor.
#[derive(Debug)]
pub struct WorkRecorder {
    log: WorkLog,
    key: String,
    /// The number of this actor in its process.
    actor: u32,
}

impl WorkRecorder {
    /// Begins the record of a new actor for this key.
    pub fn begin(log: WorkLog, key: String) -> Self {
        let actor = log.0.1.fetch_add(1, Ordering::Relaxed);
        Self { log, key, actor }
    }

    /// Records that the regions have this state. Only an actor with a valid lease does so.
    pub fn saved<A: Actor>(&self, state: u64, cx: &Context<A>) {
        let at_ns = now_ns();
        if cx.may_act() {
            let line = format!("{} {} {at_ns} {state}\n", self.key, self.actor);
            let written = (&self.log.0.0).write_all(line.as_bytes());
            written.expect("the record of this process can be written");
        }
    }
}

/// A line of a record, with the process that wrote it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Effect {
    /// The process and its actor.
    actor: (String, u32),
    key: String,
    at_ns: u64,
    state: u64,
}

impl Effect {
    /// Reads the record of one process. A last line that was cut off by SIGKILL is left out.
    pub fn read_all(process: &str, text: &str) -> Vec<Self> {
        let effect = |line: &str| {
            let mut words = line.strip_suffix('\n')?.split(' ');
            let mut next = || words.next();
            let (key, actor, at_ns, state) = (next()?, next()?, next()?, next()?);
            Some(Self {
                actor: (process.to_owned(), actor.parse().ok()?),
                key: key.to_owned(),
                at_ns: at_ns.parse().ok()?,
                state: state.parse().ok()?,
            })
        };
        text.split_inclusive('\n').filter_map(effect).collect()
    }
}

/// Returns for how many keys an actor has acted since this time.
pub fn keys_since(effects: &[Effect], since_ns: u64) -> usize {
    let later = effects.iter().filter(|effect| effect.at_ns > since_ns);
    later
        .map(|effect| &*effect.key)
        .collect::<BTreeSet<_>>()
        .len()
}

/// The work of a whole run, as the records show it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WorkDone {
    /// The number of keys for which an actor has acted.
    pub keys: usize,
    /// How often a key got another actor.
    pub moves: usize,
    /// The most actors that acted for one key at one instant.
    pub max_concurrent: u32,
    /// How often the state of a key did not grow from one effect to the next.
    pub states_lost: usize,
    /// The longest time without an effect of an importer.
    pub away_ms: u64,
}

impl WorkDone {
    /// Summarizes the records of all processes.
    pub fn of(mut effects: Vec<Effect>) -> Self {
        effects.sort_by_key(|effect| effect.at_ns);
        let mut keys: BTreeMap<&str, Vec<&Effect>> = BTreeMap::new();
        for effect in &effects {
            keys.entry(&effect.key).or_default().push(effect);
        }
        let mut done = Self {
            keys: keys.len(),
            ..Self::default()
        };
        for (key, effects) in keys {
            let mut actors: BTreeMap<_, (u64, u64)> = BTreeMap::new();
            for effect in &effects {
                let span = actors.entry(&effect.actor);
                span.or_insert((effect.at_ns, effect.at_ns)).1 = effect.at_ns;
            }
            let spans: Vec<_> = actors.into_values().collect();
            done.moves += spans.len() - 1;
            done.max_concurrent = done.max_concurrent.max(max_concurrent(&spans));
            for pair in effects.windows(2) {
                done.states_lost += usize::from(pair[1].state <= pair[0].state);
                if key.starts_with("feed") {
                    let away_ms = ms_between(pair[0].at_ns, pair[1].at_ns);
                    done.away_ms = done.away_ms.max(away_ms);
                }
            }
        }
        done
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn done(records: &[(&str, &str)]) -> WorkDone {
        let effects = records.iter();
        let effects = effects.flat_map(|(process, text)| Effect::read_all(process, text));
        WorkDone::of(effects.collect())
    }

    #[test]
    fn a_key_that_moves_has_one_actor_at_a_time_and_keeps_its_state() {
        let good = done(&[
            ("a.1", "feed-1 0 1000000 1\nfeed-1 0 2000000 2\nfeed-1 0 30"),
            ("b.1", "feed-1 4 9000000 4\ncustomer-1 5 1000000 1\n"),
        ]);
        let expected = WorkDone {
            keys: 2,
            moves: 1,
            max_concurrent: 1,
            states_lost: 0,
            away_ms: 7,
        };
        assert_eq!(good, expected);
    }

    #[test]
    fn keys_count_when_their_actors_have_acted_since() {
        let text = "feed-1 0 1000000 1\nfeed-2 1 2000000 1\nfeed-2 1 3000000 2\n";
        let effects = Effect::read_all("a.1", text);
        let since = [0, 1_000_000, 3_000_000].map(|since_ns| keys_since(&effects, since_ns));
        assert_eq!(since, [2, 1, 0]);
    }

    #[test]
    fn two_actors_at_once_and_a_lost_state_are_seen() {
        let overlap = done(&[
            ("a.1", "feed-1 0 1000000 1\nfeed-1 0 9000000 3\n"),
            ("b.1", "feed-1 0 5000000 2\n"),
        ]);
        assert_eq!((overlap.max_concurrent, overlap.states_lost), (2, 0));
        let lost = done(&[
            ("a.1", "feed-1 0 1000000 5\n"),
            ("b.1", "feed-1 0 5000000 5\n"),
        ]);
        assert_eq!((lost.max_concurrent, lost.states_lost), (1, 1));
    }
}
