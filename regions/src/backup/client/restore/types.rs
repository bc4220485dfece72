//! [`TypeCheck`]: asks the holders whether their program can decode each value of a backup (B6).
//!
//! The first value of a type is sent at once. Usually the holder answers that it can decode all
//! values of that type, and no further value is sent. Otherwise the rest are sent in batches.

use std::collections::{BTreeMap, BTreeSet};

use quorate::durable::StoredState;
use quorate::host::EntryContent;

use super::plan::RestorePlan;
use crate::backup::client::holders::{ClusterData, Holders};
use crate::backup::format::BackupFile;
use crate::backup::format::reader::from_start;
use crate::backup::protocol::{BackupItem, BackupRequest, Part, TypeReport, ValueKind};
use crate::lease::State;
use crate::persistence::stored;
use crate::terminal::Printer;

/// The total size at which the waiting batches are sent.
const WAITING_BYTES_MAX: usize = 512 << 10;

/// Identifies a type by the actors' name in the cluster, the purpose of the value (state, arguments
/// or table), and its *shape*, a hash of the type's structure.
type ValueType = (String, ValueKind, u64);

pub(super) struct TypeCheck<'a> {
    holders: &'a Holders,
    survey: &'a ClusterData,
    /// For each type that a holder has seen, whether its other values must be sent too.
    shown: BTreeMap<ValueType, bool>,
    waiting: BTreeMap<ValueType, Batch>,
    waiting_bytes: usize,
    /// The names and the tables whose types no node knows.
    unknown: BTreeSet<(String, String)>,
}

/// Values of one type with their actors' keys, and the shard of the first value.
struct Batch {
    shard: usize,
    keys: Vec<String>,
    values: Vec<State>,
}

impl<'a> TypeCheck<'a> {
    pub(super) fn new(holders: &'a Holders, survey: &'a ClusterData) -> Self {
        Self {
            holders,
            survey,
            shown: BTreeMap::new(),
            waiting: BTreeMap::new(),
            waiting_bytes: 0,
            unknown: BTreeSet::new(),
        }
    }

    pub(super) async fn run(
        mut self,
        file: &BackupFile,
        plan: &RestorePlan,
        printer: &mut Printer<'_>,
    ) -> Result<(), String> {
        let (mut reader, mut owner, keys) = (from_start(file)?, None, &plan.scope.keys);
        while let Some(item) = reader.next()? {
            let mut values = Vec::new();
            match item {
                BackupItem::Actor(actor) => {
                    let name = plan.targets.get(&reader.part.name);
                    let name = name.filter(|_| keys.is_empty() || keys.contains(&actor.key));
                    owner = name.map(|it| (it, actor.key));
                    let state = actor.state.and_then(|it| stored(it).into_parts().0);
                    values.extend(state.map(|it| (ValueKind::State, it)));
                    values.extend(actor.arguments.map(|it| (ValueKind::Arguments, stored(it))));
                }
                BackupItem::Entry(it) if owner.is_some() => {
                    let content = reader.items.entries.read(it.space, it.key, it.value);
                    if let EntryContent::Value(table, _, Some(value)) = content {
                        values.push((ValueKind::Table(table), value));
                    }
                }
                BackupItem::Entry(_) => {}
            }
            let Some((name, key)) = &owner else { continue };
            for (kind, value) in values {
                let of = ((*name).clone(), kind, value.shape);
                self.add(of, reader.part.shard, key, value).await?;
            }
        }
        self.show_waiting().await?;
        for (name, table) in &self.unknown {
            printer.line(format_args!("warning: the values in the table {table:?} of {name} are not checked, because no node has used that table since its start, and no schema file lists it"));
        }
        Ok(())
    }

    async fn add(
        &mut self,
        of: ValueType,
        shard: usize,
        key: &str,
        StoredState { shape, bytes }: StoredState,
    ) -> Result<(), String> {
        let is_first = match self.shown.get(&of) {
            Some(false) => return Ok(()),
            needs_more => needs_more.is_none(),
        };
        self.waiting_bytes += key.len() + bytes.len();
        let batch = self.waiting.entry(of).or_insert(Batch {
            shard,
            keys: Vec::new(),
            values: Vec::new(),
        });
        let bytes = bytes.into();
        batch.keys.push(key.to_owned());
        batch.values.push(State { shape, bytes });
        if is_first || self.waiting_bytes >= WAITING_BYTES_MAX {
            self.show_waiting().await?;
        }
        Ok(())
    }

    async fn show_waiting(&mut self) -> Result<(), String> {
        self.waiting_bytes = 0;
        for (of, batch) in std::mem::take(&mut self.waiting) {
            let (name, kind, _) = &of;
            let part = Part {
                name: name.clone(),
                shard: batch.shard,
            };
            let report = self.ask(part, kind, batch.values).await?;
            match (&report, kind) {
                (TypeReport::Unreadable(index, why), _) => {
                    let key = batch.keys.get(*index).map_or("", String::as_str);
                    let value = match kind {
                        ValueKind::State => "its state".to_owned(),
                        ValueKind::Arguments => "its arguments".to_owned(),
                        ValueKind::Table(table) => format!("a value of its table {table:?}"),
                    };
                    return Err(format!(
                        "the program of the nodes cannot read the type that {name} {key:?} has in the backup for {value}: {why}; deploy one that can, or add --force"
                    ));
                }
                (TypeReport::UnknownTable, ValueKind::Table(table)) => {
                    self.unknown.insert((name.clone(), table.clone()));
                }
                _ => {}
            }
            self.shown
                .insert(of, matches!(report, TypeReport::ReadsTheseValues));
        }
        Ok(())
    }

    /// Asks the holder of a part, and then other nodes, until one knows the types of a table.
    async fn ask(
        &self,
        mut part: Part,
        kind: &ValueKind,
        values: Vec<State>,
    ) -> Result<TypeReport, String> {
        let mut nodes = self.survey.answers();
        loop {
            let request = BackupRequest::Check(part.clone(), kind.clone(), values.clone());
            let report = self.holders.ask(&part, &request).await?;
            match nodes.find_map(|(_, it)| it.names.get(&part.name)?.held.first()) {
                Some(shard) if matches!(report, TypeReport::UnknownTable) => part.shard = *shard,
                _ => return Ok(report),
            }
        }
    }
}
