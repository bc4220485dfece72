//! Tells the operator of the problems of single actors: in the status, in the log and in a gauge.
//!
//! All keys of a name that have the same kind of problem share one sentence, which names one key.

use std::collections::{BTreeMap, BTreeSet};

use quorate::host::hides_keys_of;

use quorate::host::WaitingKind;

use super::actor_problems::{ActorProblem, FAILURES_MIN, Finding};
use super::metrics;
use crate::id::hash;

/// The maximum length of a key in a sentence. `DETAIL_CHARS_MAX` is that of an error's text. A
/// node's [note](super::MemberNote) truncates long sentences, and would otherwise cut off the
/// remedy at their end.
const KEY_CHARS_MAX: usize = 80;
const DETAIL_CHARS_MAX: usize = 130;

/// The most characters of the details about a durable message. These details come after the remedy,
/// so it does no harm if a note truncates them.
const MESSAGE_CHARS_MAX: usize = 500;

/// The name that a problem belongs to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Subject {
    Singleton(String),
    /// Keyed actors, or the children of a cluster supervisor.
    Keys(String),
    /// A type of actors, whose methods stand in the place of keys.
    Methods(String),
}

/// Remembers which problems have been logged and set in the gauge.
#[derive(Default)]
pub(crate) struct ProblemReport {
    reported: BTreeSet<(ActorProblem, Subject)>,
    /// The hash under which each problem was logged, for actors whose data is confined to certain
    /// regions. The status shows this hash instead of the key, which must not leave the node (J4).
    hashes: BTreeMap<(ActorProblem, Subject), String>,
    /// The secret salt of those hashes. Without it, a reader could find a key by hashing guesses.
    salt: Option<u64>,
}

impl ProblemReport {
    /// Returns the sentences about these findings, the worst first. Logs those that are new.
    /// `random` draws the salt, if one is needed.
    pub(crate) fn update(
        &mut self,
        findings: Vec<(Subject, Finding)>,
        random: fn() -> u64,
    ) -> Vec<String> {
        let mut joined: BTreeMap<_, Finding> = BTreeMap::new();
        for (subject, finding) in findings {
            let id = (finding.kind, subject);
            // The sentence names the first key, or the one whose work is the oldest.
            let joint = match joined.remove(&id) {
                Some(first) => Finding {
                    count: first.count + finding.count,
                    ..std::cmp::min_by_key(first, finding, |it| it.since)
                },
                None => finding,
            };
            joined.insert(id, joint);
        }
        let before = std::mem::replace(&mut self.reported, joined.keys().cloned().collect());
        for (kind, subject) in before.difference(&self.reported) {
            metrics::actor_problems(subject.name(), *kind, 0);
        }
        self.hashes.retain(|id, _| joined.contains_key(id));
        let report = |(id, finding): (&(ActorProblem, Subject), &Finding)| {
            metrics::actor_problems(id.1.name(), finding.kind, finding.count);
            let sentence = sentence(&id.1, finding);
            if hides_keys_of(id.1.name()) {
                let salt = self.salt.get_or_insert_with(random).to_string();
                return self.confined(id, hash(&[&salt, &finding.key, &salt]), &sentence);
            }
            if !before.contains(id) {
                tracing::warn!("{sentence}");
            }
            sentence
        };
        joined.iter().map(report).collect()
    }

    /// Returns the form of `sentence` that other regions may store. It has no keys or error texts,
    /// but a hash under which this node logs the full sentence.
    fn confined(&mut self, id: &(ActorProblem, Subject), hash: u64, sentence: &str) -> String {
        let hash = self.hashes.entry(id.clone()).or_insert_with(|| {
            let hash = format!("#{:08x}", hash >> 32);
            tracing::warn!(hash, "{sentence}");
            hash
        });
        let (kept, _) = cut_users_text(sentence);
        format!("{kept}; this node's log has the details under {hash}")
    }
}

impl Subject {
    pub(crate) fn name(&self) -> &str {
        let (Self::Singleton(name) | Self::Keys(name) | Self::Methods(name)) = self;
        name
    }
}

/// Returns the sentence for a finding. The sentence leaves out the number of keys, because it is
/// published in the node's note, and each change of the note costs the region a write.
fn sentence(subject: &Subject, finding: &Finding) -> String {
    let (name, key) = (subject.name(), shortened(&finding.key, KEY_CHARS_MAX));
    let detail = printable(&shortened(&finding.detail, DETAIL_CHARS_MAX));
    // Do not suggest cancelling a reminder that Quorate has set, because its work would be lost.
    let has_commands = matches!(subject, Subject::Keys(_)) && !finding.is_built_in;
    let commands = |text| if has_commands { text } else { "" };
    let others = if finding.count > 1 { " and others" } else { "" };
    let actor = match subject {
        Subject::Keys(_) => format!("the key {key:?}{others} of {name}"),
        Subject::Singleton(_) | Subject::Methods(_) => name.to_owned(),
    };
    match finding.kind {
        ActorProblem::Blocked => format!(
            "{actor} cannot be stopped or moved, because a handler does not end; if the handler never returns, kill this node's process"
        ),
        ActorProblem::RestoreHold => format!(
            "a restore holds the durable messages and reminders of {name} back, and refuses changes of the actors that it replaces; if its command has ended, run it again, or use `quorate restore --abandon`"
        ),
        ActorProblem::Overloaded => format!(
            "{name} is overloaded here, and has refused calls with Busy within the last minute; check the processor, the store and the slowest handlers, or send less"
        ),
        ActorProblem::CallsExpire => format!(
            "calls to {name} have expired in a mailbox here within the last minute, so their callers got Timeout; look for a slow or hanging handler with `quorate tree`, or give the calls more time"
        ),
        ActorProblem::TooManyActors => format!(
            "{actor} cannot start, because this node runs as many keyed actors as it may, and none can be evicted; raise node.actors_max, give the node more memory, or add nodes"
        ),
        ActorProblem::UnknownState => format!(
            "{actor} cannot start, because no node's program reads the type of the saved data, which is kept; deploy the program that saved it, or add `from = OldState` to the attribute of the state"
        ),
        ActorProblem::SchemaMismatch => format!(
            "calls of `{name}::{key}`{others} fail with SchemaMismatch, because the caller's program has other types for the method; the log names the field; finish the upgrade, or roll it back"
        ),
        ActorProblem::UnknownMessage => format!(
            "calls of `{name}` fail with UnknownMessage, because this node's program lacks the method; deploy a new method to all nodes before it is called"
        ),
        ActorProblem::ReminderCrashes => format!(
            "{actor} may have taken a process down in {detail}, which comes later each time; look for a stack overflow, an abort or a lack of memory{}",
            commands(", or use `quorate cancel-reminder`")
        ),
        ActorProblem::StartFails => {
            format!("{actor} cannot start: {detail}; check its `#[init]` and its spec")
        }
        ActorProblem::Crashes => {
            format!("{actor} failed too often to be restarted at once: it {detail}; see the log")
        }
        ActorProblem::EntriesFail => format!(
            "the store keeps failing for the entries of {name}, so their reads and saves may fail: {detail}; check the disks of the regions, or the database"
        ),
        ActorProblem::Undelivered => format!(
            "{actor} keeps a message or an effect, and tries it again until it succeeds; `quorate messages` shows it: {}",
            printable(&shortened(&finding.detail, MESSAGE_CHARS_MAX))
        ),
        ActorProblem::WorkflowStalled => format!(
            "the workflow {key:?}{others} of {name} has stalled, and goes on once you mend the cause; see `quorate workflows`: {}",
            printable(&shortened(&finding.detail, MESSAGE_CHARS_MAX))
        ),
        ActorProblem::WorkflowFailed => format!(
            "the workflow {key:?}{others} of {name} has failed after its commit, so its steps stay half done; see `quorate workflows --failed`, and --resume or --dismiss it"
        ),
        ActorProblem::CallOverdue => format!(
            "the workflow {key:?}{others} of {name} has waited for more than a minute for the reply to its step {detail:?}; `quorate workflows` shows the receiver, and `quorate messages` the call or the reply that is stuck"
        ),
        ActorProblem::IndexFails => format!(
            "{actor} is missing from an index, which is incomplete until you mend its function or the state: {detail}"
        ),
        ActorProblem::IndexLags => format!(
            "the indexes lag more than {detail} s behind {actor}; check the disks of the regions, or the database"
        ),
        ActorProblem::IndexFills => format!(
            "the index `{detail}` of {name} is being filled from the saved states, and is incomplete until then"
        ),
        ActorProblem::ReminderLate => format!(
            "{actor} did not finish {detail} within a minute of its time, so a handler may hang{}",
            commands("; see `quorate restart` and `quorate cancel-reminder`")
        ),
        ActorProblem::ReminderFails => format!(
            "{actor} failed {FAILURES_MIN} times or more in {detail}, which is tried again; the log has the error{}",
            commands(", and `quorate cancel-reminder` removes the reminder")
        ),
        ActorProblem::ReminderUnreadable => format!(
            "{actor} cannot deliver a reminder, which is kept: {detail}; run the program that set it, or add `#[reminded(from = OldArguments)]`"
        ),
        ActorProblem::WorkWaits => format!(
            "{actor} has {detail} that has waited for more than a minute; `quorate state` shows it; {}",
            remedy_for_waiting(finding.work)
        ),
        ActorProblem::LargeState => format!(
            "{actor} saved more than 80 % of 1 MiB, and saves beyond that are refused; save less"
        ),
    }
}

fn remedy_for_waiting(work: Option<WaitingKind>) -> &'static str {
    match work {
        Some(WaitingKind::Answer) => {
            "check that the actor starts, and that its state leaves room for the answer"
        }
        Some(WaitingKind::Effect) => {
            "check how long the attempts of that kind take, and its `concurrency` and `timeout`"
        }
        Some(WaitingKind::Message) => "check that its receiver keeps up",
        Some(WaitingKind::IndexChange) | None => "check the disks of the regions, or the database",
    }
}

/// Removes the keys, the names of reminders and the texts of errors from a node's sentence, for
/// readers who have only the role of a viewer (Z7).
#[cfg(any(test, feature = "admin"))]
pub(crate) fn without_users_text(sentence: &str) -> String {
    match cut_users_text(sentence) {
        (kept, true) => kept + "; an operator sees the details",
        (kept, false) => kept,
    }
}

/// Removes the text that comes from users from a sentence. Returns the rest, and whether the end of
/// the sentence was cut off. Text in quotes is replaced by an ellipsis. All text from the first
/// colon after a scoped name, such as `global/carts`, is cut off.
fn cut_users_text(sentence: &str) -> (String, bool) {
    let (mut kept, mut letters) = (String::new(), sentence.chars());
    while let Some(letter) = letters.next() {
        match letter {
            '"' => {
                while let Some(quoted) = letters.next().filter(|it| *it != '"') {
                    if quoted == '\\' {
                        letters.next();
                    }
                }
                kept.push_str("\"…\"");
            }
            ':' if kept.contains('/') => return (kept, true),
            _ => kept.push(letter),
        }
    }
    (kept, false)
}

fn shortened(text: &str, chars_max: usize) -> String {
    match text.char_indices().nth(chars_max) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

/// Returns whether a character can control a terminal, or reorder the text on it.
pub(crate) fn steers_terminal(letter: char) -> bool {
    letter.is_control() || matches!(letter, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Escapes control characters. Keys come from the program's users, who must not be able to control
/// an operator's terminal.
pub(crate) fn printable(text: &str) -> String {
    let escape = |it: char| {
        if steers_terminal(it) {
            it.escape_default().to_string()
        } else {
            it.to_string()
        }
    };
    text.chars().map(escape).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_viewer_gets_no_key_and_no_detail_of_a_sentence() {
        use ActorProblem as P;
        let text = "secret\": secret \\\" secret";
        let reminder = format!("the reminder {:?} for the method `m`", text.repeat(20));
        let errors = [
            P::StartFails,
            P::Crashes,
            P::EntriesFail,
            P::Undelivered,
            P::IndexFails,
            P::WorkflowStalled,
            P::CallOverdue,
        ];
        let reminders = [
            P::ReminderCrashes,
            P::ReminderLate,
            P::ReminderFails,
            P::ReminderUnreadable,
        ];
        let others = [P::Blocked, P::TooManyActors, P::UnknownState, P::LargeState];
        let kinds = errors.into_iter().chain(others).map(|it| (it, text));
        for (kind, detail) in kinds.chain(reminders.map(|it| (it, &*reminder))) {
            for subject in [Subject::Keys, Subject::Singleton] {
                let (key, detail) = (text.to_owned(), detail.to_owned());
                let finding = Finding {
                    kind,
                    key,
                    detail,
                    work: None,
                    is_built_in: false,
                    count: 1,
                    since: 0,
                };
                let shown = without_users_text(&sentence(&subject("global/a".into()), &finding));
                assert!(
                    shown.contains("global/a") && !shown.contains("secret"),
                    "{shown}"
                );
            }
        }
    }

    #[test]
    fn the_shards_of_a_name_share_a_sentence_that_is_plain_text_and_keeps_its_remedy() {
        let in_shard = |key: &str| {
            let finding = Finding {
                kind: ActorProblem::StartFails,
                key: key.repeat(300),
                detail: format!("\x1b[2J{}", "e".repeat(1_000)),
                work: None,
                is_built_in: false,
                count: 1,
                since: 0,
            };
            (Subject::Keys("global/carts".to_owned()), finding)
        };
        let sentences = ProblemReport::default().update(vec![in_shard("a\n"), in_shard("b")], || 0);
        let [sentence] = &sentences[..] else {
            panic!("{sentences:?}");
        };
        assert!(sentence.starts_with("the key \"a\\na\\n"), "{sentence}");
        assert!(sentence.contains("…\" and others of global/carts cannot start: \\u{1b}[2Je"));
        assert!(sentence.len() <= 400 && !sentence.contains(char::is_control));
    }
}
