//! `quorate export`: a line of JSON for each actor, entry of a table, unsent message and saved
//! reply.

use std::io;
use std::path::Path;

use quorate::durable::StoredState;
use quorate::host::{EntryContent, ReplyFacts, UnsentFacts};
use serde_json::json;

use super::arguments::Selection;
use crate::backup::format::lines::ShapedText;
use crate::backup::format::reader::{from_start, open_for_passes};
use crate::backup::protocol::{BackupItem, SavedActor};
use crate::lease::State;
use crate::persistence::stored;
use crate::records::WallTime;
use crate::terminal::{Printer, printable_json, time};

/// The size at which buffered lines are written.
const BUFFER_BYTES: usize = 64 << 10;

/// Prints a backup. The saved replies of an actor without a state are always shown, because no
/// other line would reveal that a deletion has left this data behind.
pub(crate) fn export(
    path: &Path,
    selection: &Selection,
    all_replies: bool,
    printer: &mut Printer<'_>,
) -> Result<(), String> {
    let file = open_for_passes(path)?;
    let mut reader = from_start(&file)?;
    let (names, keys) = (
        selection.choose(reader.header.names.keys(), "the backup"),
        selection.key_set(),
    );
    let mut missing = keys.clone();
    while let Some(item) = reader.next()? {
        if let BackupItem::Actor(actor) = item
            && names
                .as_ref()
                .is_ok_and(|it| it.contains(&reader.part.name))
        {
            missing.remove(&actor.key);
        }
    }
    // Report a wrong name only after the pass above, because a damaged header could also cause this
    // error.
    let names = names?;
    if let Some(key) = missing.first() {
        return Err(format!("the backup has no key {key:?}"));
    }
    let (mut reader, mut text) = (from_start(&file)?, String::new());
    // `owner` has the JSON fields that begin each line of the current actor, if it is chosen.
    // `last_bytes` is the length of the last line, so that a message which turns out to be
    // confirmed can be removed again.
    let (mut owner, mut last_bytes) = (None, 0);
    let mut shows_replies = false;
    while let Some(item) = reader.next()? {
        let mut replies = Vec::new();
        let fields = match item {
            BackupItem::Actor(actor) => {
                let is_chosen = names.contains(&reader.part.name)
                    && (keys.is_empty() || keys.contains(&actor.key));
                owner = is_chosen.then(|| {
                    format!(
                        r#""name":{},"key":{}"#,
                        json!(reader.part.name),
                        json!(actor.key)
                    )
                });
                let state = actor.state.clone().filter(|_| is_chosen).map(stored);
                shows_replies =
                    all_replies || state.as_ref().and_then(StoredState::state_shape).is_none();
                replies.extend(
                    state
                        .iter()
                        .filter(|_| shows_replies)
                        .flat_map(StoredState::reply_facts),
                );
                is_chosen.then(|| actor_fields(actor))
            }
            BackupItem::Entry(_) if owner.is_none() => None,
            BackupItem::Entry(entry) => {
                match reader
                    .items
                    .entries
                    .read(entry.space, entry.key, entry.value)
                {
                    EntryContent::Value(table, key, value) => Some(format!(
                        r#""table":{},"entry":{key},{}"#,
                        json!(table),
                        field("value", value)
                    )),
                    EntryContent::Unsent(message) => Some(message_fields(message)),
                    EntryContent::Confirmation => {
                        text.truncate(text.len() - last_bytes);
                        None
                    }
                    EntryContent::Reply(reply) => shows_replies.then(|| reply_fields(&reply)),
                    EntryContent::Other => None,
                }
            }
        };
        if text.len() >= BUFFER_BYTES && !print(printer, &std::mem::take(&mut text))? {
            return Ok(());
        }
        last_bytes = 0;
        let all = fields.into_iter().chain(replies.iter().map(reply_fields));
        for (owner, fields) in owner.iter().cycle().zip(all) {
            let line = printable_json(&format!("{{{owner},{fields}}}")) + "\n";
            last_bytes = line.len();
            text += &line;
        }
    }
    print(printer, &text).map(drop)
}

/// Prints text. Returns false if the reader has closed the pipe, as `head` does.
pub(crate) fn print(printer: &mut Printer<'_>, text: &str) -> Result<bool, String> {
    match printer.data(text.as_bytes()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            Err(format!("the export cannot be written: {error}"))
        }
        written => Ok(written.is_ok()),
    }
}

fn actor_fields(actor: SavedActor) -> String {
    format!(
        r#""saved_at":{},{}"#,
        json!((actor.saved_at.0 > 0).then(|| time(actor.saved_at.0))),
        state_fields(actor.state, actor.arguments),
    )
}

pub(crate) fn state_fields(state: Option<State>, arguments: Option<State>) -> String {
    let state = state.map(stored);
    let reminders = state.iter().flat_map(StoredState::reminder_facts);
    let reminders: Vec<_> = reminders.map(|it| json!({ "name": it.name, "method": it.method, "due_at": time(WallTime::from(it.due).0) })).collect();
    format!(
        r#"{},{},"reminders":{}"#,
        field("state", state.and_then(|it| it.into_parts().0)),
        field("arguments", arguments.map(stored)),
        json!(reminders),
    )
}

fn reply_fields(reply: &ReplyFacts) -> String {
    format!(
        r#""idempotency_key":{},"ends_at":"{}","reply":{}"#,
        json!(reply.key),
        time(reply.end),
        reply.reply.as_deref().unwrap_or("null"),
    )
}

pub(crate) fn message_fields(message: UnsentFacts) -> String {
    let gave_up = (message.gave_up).map(|it| format!(r#","gave_up":{}"#, json!(it.to_string())));
    format!(
        r#""unsent":"{}","receiver":{},"receiver_key":{},"method":{},{}{}"#,
        message.number,
        json!(message.receiver.0),
        json!(message.receiver.1),
        json!(message.method),
        field("arguments", Some(message.arguments)),
        gave_up.unwrap_or_default(),
    )
}

/// Returns a field with a value as JSON, or else with its stored bytes.
fn field(name: &str, value: Option<StoredState>) -> String {
    match value.map(|it| (it.to_json(), it)) {
        None => format!(r#""{name}":null"#),
        Some((Some(json), _)) => format!(r#""{name}":{json}"#),
        Some((None, it)) => format!(
            r#""stored_{name}":{}"#,
            json!(ShapedText::new(it.shape, &it.bytes))
        ),
    }
}
