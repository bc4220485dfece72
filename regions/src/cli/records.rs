//! The answers about records as text.

use std::fmt::Write as _;

use quorate::host::EFFECT_RECEIVER;

use super::Exit;
use crate::admin::{JsonRecord, JsonRecords};
use crate::hosting::{REPLIES, ShownEntries, ShownMessage, TablePosition};
use crate::report::printable;
use crate::terminal::{Printer, printable_json, size, time};

/// The bytes in one line of a dump.
const LINE_BYTES: usize = 16;

/// Prints the amounts of each name, and the fullest region.
pub(super) fn amounts(printer: &mut Printer<'_>, records: &JsonRecords) {
    if records.names.is_empty() {
        return;
    }
    let rows = records.names.iter().map(|named| {
        let (it, mut notes) = (&named.usage, Vec::new());
        let stores: Vec<_> = it.stores.iter().map(ToString::to_string).collect();
        let shards: Vec<_> = it
            .shards
            .iter()
            .map(|(store, count)| format!("{store} ({count})"))
            .collect();
        if it.moving_shards > 0 {
            notes.push(format!("shards still moving: {}", it.moving_shards));
        }
        if it.undeliverable > 0 {
            notes.push(format!(
                "{} reminders cannot be delivered",
                it.undeliverable
            ));
        }
        if it.silent_shards > 0 {
            notes.push(format!("without {} silent shards", it.silent_shards));
        }
        [
            named.name.clone(),
            if shards.is_empty() {
                stores.join(" and ")
            } else {
                shards.join(", ")
            },
            it.records.to_string(),
            size(it.bytes),
            it.reminded.to_string(),
            it.due.to_string(),
            it.late.to_string(),
            notes.join("; "),
        ]
    });
    let head = [
        "NAME", "STORE", "RECORDS", "SIZE", "REMINDED", "DUE", "LATE", "",
    ];
    printer.table(head, &rows.collect::<Vec<_>>());
    if let Some(disk) = records.disks.first() {
        printer.line(format_args!(
            "The fullest region is {}: its voter {} has used {} % of its room, and has {} left.",
            disk.region,
            disk.node,
            disk.percent,
            size(disk.room_bytes)
        ));
    }
}

/// Prints all keys, one in each line. `page` returns the keys after a key.
pub(super) async fn keys<F>(
    printer: &mut Printer<'_>,
    mut after: Option<String>,
    page: impl Fn(Option<String>) -> F,
) -> Result<Exit, String>
where
    F: Future<Output = Result<Vec<String>, String>>,
{
    while !printer.is_closed() {
        let mut keys = page(after).await?;
        for key in &keys {
            printer.line(printable(key));
        }
        after = keys.pop();
        if after.is_none() {
            break;
        }
    }
    Ok(Exit::Well)
}

pub(super) fn state(printer: &mut Printer<'_>, record: Option<JsonRecord>) -> Exit {
    let Some(record) = record else {
        return printer.fail("the key has no record");
    };
    let times = [("saved", record.saved_at), ("expires", record.expires_at)];
    for (label, at) in times {
        if let Some(at) = at {
            printer.line(format_args!("{label}: {}", time(at)));
        }
    }
    for it in &record.reminders {
        let failures = match it.failures {
            0 => String::new(),
            count => format!(", after {count} failed attempts"),
        };
        let (name, method, due) = (&it.name, printable(&it.method), time(it.due_at));
        printer.line(format_args!(
            "reminder {name:?}: {method} at {due}{failures}"
        ));
    }
    let values = [
        ("arguments", record.arguments_view, record.arguments),
        ("state", record.view, record.state),
    ];
    for (label, json, bytes) in values {
        match (json, bytes) {
            (Some(json), _) => printer.line(format_args!("{label}: {}", printable_json(&json))),
            (None, Some(bytes)) => dump(printer, label, &bytes),
            (None, None) => {}
        }
    }
    entries(printer, &record.entries);
    match record.entries_error {
        Some(why) => printer.fail(format_args!(
            "its tables and messages cannot be read: {}",
            printable(&why)
        )),
        None => Exit::Well,
    }
}

/// Prints the entries of a table, one in each line. `page` returns those after a position.
pub(super) async fn table<F>(
    printer: &mut Printer<'_>,
    name: &str,
    limit: Option<usize>,
    page: impl Fn(TablePosition) -> F,
) -> Result<Exit, String>
where
    F: Future<Output = Result<ShownEntries, String>>,
{
    let (mut next, mut left) = (Some(Vec::new()), limit.unwrap_or(usize::MAX));
    while let Some(after) = next.filter(|_| left > 0 && !printer.is_closed()) {
        let table = name.to_owned();
        let Some(table) = page(TablePosition { table, after }).await?.tables.pop() else {
            return Err(format!(
                "the actor has no table {name:?}; without --table, all its tables are shown"
            ));
        };
        for entry in table.entries.iter().take(left) {
            printer.line(entry_line(name, entry));
        }
        (next, left) = (table.next, left.saturating_sub(table.entries.len()));
    }
    Ok(Exit::Well)
}

fn entries(printer: &mut Printer<'_>, shown: &ShownEntries) {
    for table in &shown.tables {
        printer.line(format_args!("table {:?}:", table.name));
        for entry in &table.entries {
            printer.line(format_args!("  {}", entry_line(&table.name, entry)));
        }
        if table.next.is_some() {
            printer.line("  and more; --table prints all entries");
        }
    }
    for it in &shown.unsent {
        printer.line(message_line(it));
    }
    if let more @ 1.. = shown.unsent_count.saturating_sub(shown.unsent.len()) {
        printer.line(format_args!("and {more} more unsent messages"));
    }
}

pub(super) fn message_line(it: &ShownMessage) -> String {
    let to = match it.key.as_str() {
        "" => it.receiver.clone(),
        key => format!("{} {key:?}", it.receiver),
    };
    let (number, method, since) = (&it.number, &it.method, time(it.saved_at));
    let head = printable(&if it.receiver.starts_with(EFFECT_RECEIVER) {
        format!("unsent {number}: {to} since {since}")
    } else {
        format!("unsent {number}: {method} of {to} since {since}")
    });
    format!("{head}: {}", value(it.arguments.as_deref()))
}

fn entry_line(table: &str, (key, json): &(String, Option<String>)) -> String {
    let dated = json
        .as_deref()
        .filter(|_| table == REPLIES)
        .and_then(with_date);
    let json = dated.as_ref().or(json.as_ref());
    format!(
        "{}\t{}",
        printable_json(key),
        value(json.map(String::as_str))
    )
}

/// Rewrites the field `ends_at` in the JSON of a saved reply from milliseconds to a date.
fn with_date(reply: &str) -> Option<String> {
    let (millis, rest) = reply.strip_prefix(r#"{"ends_at":"#)?.split_once(',')?;
    Some(format!(
        r#"{{"ends_at":"{}",{rest}"#,
        time(millis.parse().ok()?)
    ))
}

fn value(json: Option<&str>) -> String {
    printable_json(json.unwrap_or("(cannot be shown as JSON)"))
}

/// Prints stored bytes in the manner of `hexdump -C`.
fn dump(printer: &mut Printer<'_>, label: &str, bytes: &[u8]) {
    printer.line(format_args!("{label}: {} bytes", bytes.len()));
    for (number, line) in bytes.chunks(LINE_BYTES).enumerate() {
        let (mut hex, mut text) = (String::new(), String::new());
        for byte in line {
            let _ = write!(hex, "{byte:02x} ");
            text.push(if matches!(byte, b' '..=b'~') {
                char::from(*byte)
            } else {
                '.'
            });
        }
        let (offset, width) = (number * LINE_BYTES, 3 * LINE_BYTES);
        printer.line(format_args!("{offset:08x}  {hex:width$} |{text}|"));
    }
}
