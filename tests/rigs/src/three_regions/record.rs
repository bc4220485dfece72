//! The record that the instances of the singleton write about themselves, and its reader.
//!
//! Each process appends lines to its own file. The line about an effect is written *before* the
//! effect is sent, with one `write`. The kernel has it then, so a SIGKILL cannot remove it while
//! others have seen the effect. A second line tells whether the effect was sent. It has a new time,
//! because the process may have been paused in between.
//!
//! ```text
//! begin 1 1099511627777 123456     instance 1 may handle messages from now on, under this epoch
//! effect 1 7 123460                it is about to send effect 7
//! sent 1 7 123465                  effect 7 was sent
//! refused 1 8 123471               effect 8 was refused by the runtime, and not sent
//! end 1 lapsed                     instance 1 has ended, because its lease expired
//! ```
//!
//! The last effect of an instance is its latest `sent`, or a later `effect` without a second line.
//! The view of the runtime is not recorded here.

use std::collections::BTreeMap;
use std::fmt;
use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::path::Path;
use std::str::FromStr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use super::report::End;
use crate::testbed::clock::now_ns;

/// The record of one process.
#[derive(Clone, Debug)]
pub struct Recorder {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    file: File,
    /// The next number for an instance or an effect. Numbers are unique in a process.
    next: AtomicU64,
}

impl Recorder {
    /// Creates the record of this process. The file must not exist: each run of a node has its own.
    ///
    /// # Errors
    ///
    /// The file system fails.
    pub fn create(path: &Path) -> io::Result<Self> {
        let file = OpenOptions::new()
            .append(true)
            .create_new(true)
            .open(path)?;
        Ok(Self {
            shared: Arc::new(Shared {
                file,
                next: AtomicU64::new(1),
            }),
        })
    }

    /// Records the start of an instance. Call it before the instance can handle its first message.
    pub fn begin(&self, epoch: u64) -> InstanceRecorder {
        let id = self.next();
        self.write(format_args!("begin {id} {epoch} {}", now_ns()));
        InstanceRecorder {
            recorder: self.clone(),
            id,
            end: End::LeaseExpired,
        }
    }

    fn next(&self) -> u64 {
        self.shared.next.fetch_add(1, Ordering::Relaxed)
    }

    fn write(&self, line: fmt::Arguments<'_>) {
        let text = format!("{line}\n");
        // An instance without a complete record must have no effects: the verdict of the run
        // depends on it.
        (&self.shared.file)
            .write_all(text.as_bytes())
            .expect("the record of this process can be written");
    }
}

/// Records one instance. When the instance is dropped without [`ends`](Self::ends), its lease has
/// expired: the runtime drops such an actor.
#[derive(Debug)]
pub struct InstanceRecorder {
    recorder: Recorder,
    id: u64,
    end: End,
}

impl InstanceRecorder {
    /// Records an effect that is about to be sent. Call [`PendingEffect::sent`] or
    /// [`PendingEffect::refused`] when the outcome is known.
    pub fn effect(&self) -> PendingEffect {
        self.effect_at(now_ns())
    }

    /// As [`effect`](Self::effect), with an earlier time.
    pub fn effect_at(&self, at_ns: u64) -> PendingEffect {
        let seq = self.recorder.next();
        self.recorder
            .write(format_args!("effect {} {seq} {at_ns}", self.id));
        PendingEffect {
            recorder: self.recorder.clone(),
            instance: self.id,
            seq,
        }
    }

    /// Sets how the instance ends. The record gets it when this value is dropped.
    pub fn ends(&mut self, end: End) {
        self.end = end;
    }
}

impl Drop for InstanceRecorder {
    fn drop(&mut self) {
        self.recorder
            .write(format_args!("end {} {}", self.id, self.end));
    }
}

/// An effect that may or may not have been sent. Dropped, it counts as sent.
#[derive(Debug)]
#[must_use = "say whether the effect was sent"]
pub struct PendingEffect {
    recorder: Recorder,
    instance: u64,
    seq: u64,
}

impl PendingEffect {
    /// Records that the effect was sent.
    pub fn sent(self) {
        self.conclude("sent");
    }

    /// Records that the runtime refused the effect, so no other process has seen it.
    pub fn refused(self) {
        self.conclude("refused");
    }

    fn conclude(&self, how: &str) {
        self.recorder.write(format_args!(
            "{how} {} {} {}",
            self.instance,
            self.seq,
            now_ns()
        ));
    }
}

/// One instance, as its record describes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InstanceRecord {
    /// The epoch of the instance.
    pub epoch: u64,
    /// The time from which it could handle messages, in nanoseconds on CLOCK_MONOTONIC.
    pub from_ns: u64,
    /// The time of its last effect, or `from_ns` when it had none.
    pub to_ns: u64,
    /// The number of effects that were sent, as far as is known.
    pub effects: u64,
    /// How it ended; `None` when its process ended first.
    pub end: Option<End>,
}

/// A line of a record that cannot be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordError {
    /// The number of the line, from 1.
    pub line: usize,
    /// The text of the line.
    pub text: String,
}

impl fmt::Display for RecordError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "line {} of a record cannot be read: {:?}",
            self.line, self.text
        )
    }
}

impl std::error::Error for RecordError {}

/// Reads the record of one process: its instances, in the order of their starts.
///
/// A last line without a line break was cut off when the process was killed. Its effect was never
/// sent.
///
/// # Errors
///
/// [`RecordError`] names the first line that cannot be read.
pub fn read(text: &str) -> Result<Vec<InstanceRecord>, RecordError> {
    let mut reader = Reader::default();
    let lines = text
        .split_inclusive('\n')
        .filter_map(|line| line.strip_suffix('\n'));
    for (index, line) in lines.enumerate() {
        reader.read(line).ok_or_else(|| RecordError {
            line: index + 1,
            text: line.to_owned(),
        })?;
    }
    Ok(reader.finish())
}

#[derive(Default)]
struct Reader {
    /// Instances by their number, which is also the order of their starts.
    instances: BTreeMap<u64, InstanceRecord>,
    /// Effects without a second line: their instance and time.
    open: BTreeMap<u64, (u64, u64)>,
}

impl Reader {
    /// Returns `None` when the line cannot be read.
    fn read(&mut self, line: &str) -> Option<()> {
        let mut words = line.split(' ');
        let kind = words.next()?;
        let id: u64 = number(words.next())?;
        match kind {
            "begin" => {
                let (epoch, at) = (number(words.next())?, number(words.next())?);
                let instance = InstanceRecord {
                    epoch,
                    from_ns: at,
                    to_ns: at,
                    effects: 0,
                    end: None,
                };
                if self.instances.insert(id, instance).is_some() {
                    return None;
                }
            }
            "effect" => {
                let (seq, at) = (number(words.next())?, number(words.next())?);
                self.instances.get(&id)?;
                self.open.insert(seq, (id, at));
            }
            "sent" | "refused" => {
                let (seq, at) = (number(words.next())?, number(words.next())?);
                self.open.remove(&seq)?;
                if kind == "sent" {
                    self.effect(id, at)?;
                }
            }
            "end" => self.instances.get_mut(&id)?.end = Some(end(words.next()?)?),
            _ => return None,
        }
        words.next().is_none().then_some(())
    }

    fn effect(&mut self, id: u64, at: u64) -> Option<()> {
        let instance = self.instances.get_mut(&id)?;
        instance.to_ns = instance.to_ns.max(at);
        instance.effects += 1;
        Some(())
    }

    fn finish(mut self) -> Vec<InstanceRecord> {
        for (id, at) in std::mem::take(&mut self.open).into_values() {
            // The instance is known: an effect of an unknown one is an error.
            let _known = self.effect(id, at);
        }
        self.instances.into_values().collect()
    }
}

fn number<T: FromStr>(word: Option<&str>) -> Option<T> {
    word?.parse().ok()
}

fn end(word: &str) -> Option<End> {
    [End::Killed, End::Stopped, End::HandedOff, End::LeaseExpired]
        .into_iter()
        .find(|end| end.as_str() == word)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn one(text: &str) -> InstanceRecord {
        let instances = read(text).unwrap();
        assert_eq!(instances.len(), 1, "{text}");
        instances[0]
    }

    #[test]
    fn an_instance_without_effects_has_no_length() {
        let instance = one("begin 1 7 100\n");
        assert_eq!(
            (
                instance.epoch,
                instance.from_ns,
                instance.to_ns,
                instance.end
            ),
            (7, 100, 100, None)
        );
    }

    #[test]
    fn the_last_effect_is_the_end() {
        let instance = one(
            "begin 1 7 100\neffect 1 2 110\nsent 1 2 112\neffect 1 3 120\nsent 1 3 125\nend 1 handed-off\n",
        );
        assert_eq!(
            (instance.to_ns, instance.effects, instance.end),
            (125, 2, Some(End::HandedOff))
        );
    }

    #[test]
    fn an_effect_that_may_have_been_sent_counts() {
        let instance = one("begin 1 7 100\neffect 1 2 110\n");
        assert_eq!((instance.to_ns, instance.effects), (110, 1));
    }

    #[test]
    fn an_effect_that_was_sent_after_a_pause_counts_at_that_time() {
        assert_eq!(
            one("begin 1 7 100\neffect 1 2 110\nsent 1 2 9000\n").to_ns,
            9000
        );
    }

    #[test]
    fn an_effect_that_was_refused_does_not_count() {
        let instance = one("begin 1 7 100\neffect 1 2 9000\nrefused 1 2 9001\nend 1 lapsed\n");
        assert_eq!((instance.to_ns, instance.effects), (100, 0));
    }

    #[test]
    fn a_line_that_was_cut_off_is_no_effect() {
        assert_eq!(one("begin 1 7 100\neffect 1 2 11").to_ns, 100);
    }

    #[test]
    fn instances_of_one_process_are_told_apart() {
        let text = "begin 1 7 100\neffect 1 2 110\nsent 1 2 111\nend 1 lapsed\nbegin 3 9 200\neffect 3 4 210\n";
        let instances = read(text).unwrap();
        let seen: Vec<_> = instances
            .iter()
            .map(|it| (it.epoch, it.from_ns, it.to_ns))
            .collect();
        assert_eq!(seen, [(7, 100, 111), (9, 200, 210)]);
    }

    #[test]
    fn a_line_that_cannot_be_read_is_named() {
        for bad in [
            "start 1 7 100\n",
            "begin 1 7\n",
            "begin 1 7 100 5\n",
            "begin 1 x 100\n",
            "effect 1 2 110\n",
            "sent 1 2 110\n",
            "end 1 gone\n",
            "\n",
        ] {
            let text = format!("begin 5 7 100\n{bad}");
            assert_eq!(read(&text).unwrap_err().line, 2, "{bad}");
        }
    }

    #[test]
    fn a_written_record_is_read_back() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("one.record");
        let recorder = Recorder::create(&path).unwrap();
        let mut first = recorder.begin(7);
        first.effect().sent();
        first.effect().refused();
        first.ends(End::Stopped);
        drop(first);
        let second = recorder.begin(9);
        drop(second.effect());
        let instances = read(&std::fs::read_to_string(&path).unwrap()).unwrap();
        let seen: Vec<_> = instances
            .iter()
            .map(|it| (it.epoch, it.effects, it.end))
            .collect();
        assert_eq!(seen, [(7, 1, Some(End::Stopped)), (9, 1, None)]);
        assert!(
            instances[0].from_ns <= instances[0].to_ns
                && instances[0].to_ns <= instances[1].from_ns
        );
        assert!(
            Recorder::create(&path).is_err(),
            "a record belongs to one run"
        );
    }
}
