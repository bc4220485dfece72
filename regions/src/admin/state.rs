//! Answers about the saved data of one actor: a keyed one, a child or a singleton.
//!
//! For a key, the holder of its shard reads the data. For a singleton, the holder's node reads its
//! own replica, because a load from the store would disturb the saves of the running actor.

use std::sync::Arc;
use std::time::Duration;

use quorate::durable::StoredState;
use quorate::host::retry_unsent;
use quorate::{System, message};
use serde::{Deserialize, Serialize};

use crate::hosting::{
    NOT_RUNNING, NOT_WAITING, ShownEntries, SingletonHost, TablePosition, UnsentAnswer,
    UnsentRequest, check_droppable,
};
use crate::id::ResourceId;
use crate::persistence::{record_of, stored};
use crate::records::WallTime;
use crate::report::printable;
use crate::sharding::{NamedRecords, ShownRecord};
use crate::singleton::Event;

use super::names;
use super::node::{
    AdminNode, AdminReply, BAD_REQUEST, CONFLICT, NO_ANSWER, NOT_FOUND, json, no_answer, not_ready,
};
use super::records::{full_name, unread};

/// Time limit for the answer of a singleton's holder, which may have to stop the actor.
const HOLDER_TIMEOUT: Duration = Duration::from_secs(30);

/// The longest answer about a key. A reply between nodes holds a little less than 8 MiB.
const ANSWER_BYTES_MAX: usize = (8 << 20) - 1_024;

/// An operator's request about the saved data of one actor.
#[message]
#[derive(Clone)]
pub(crate) enum StateRequest {
    /// Returns a [`JsonRecord`], or `null`.
    Show,
    /// Returns [`ShownEntries`] with this page of a table, or with no table if the actor has none
    /// of that name.
    Page(TablePosition),
    /// Drops the unsent message with this number. Returns the name with its scope.
    DropMessage(u64),
}

/// The record of one key. Times are milliseconds since 1970.
#[derive(Serialize, Deserialize)]
pub(crate) struct JsonRecord {
    /// `None` for a state that is still stored in format 1, which does not record this time.
    pub(crate) saved_at: Option<u64>,
    pub(crate) expires_at: Option<u64>,
    /// The JSON that the spec's `view` makes of the state. Without a `view`, the whole state as
    /// JSON.
    pub(crate) view: Option<String>,
    /// The arguments as JSON.
    pub(crate) arguments_view: Option<String>,
    pub(crate) state: Option<Vec<u8>>,
    pub(crate) arguments: Option<Vec<u8>>,
    pub(crate) reminders: Vec<JsonReminder>,
    #[serde(flatten)]
    pub(crate) entries: ShownEntries,
    /// The reason why `entries` is empty although the record has some.
    #[serde(default)]
    pub(crate) entries_error: Option<String>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct JsonReminder {
    pub(crate) name: String,
    pub(crate) method: String,
    pub(crate) due_at: u64,
    pub(crate) failures: u32,
}

impl AdminNode {
    /// Answers a request about the saved data of one actor. For a singleton, `key` is `None` or
    /// empty.
    pub(super) async fn state(
        &self,
        name: &str,
        key: Option<&str>,
        request: StateRequest,
    ) -> AdminReply {
        match (self.records_of(name), key) {
            (Ok(records), Some(key)) => state_of_key(records, key, request).await,
            (Ok(records), None) => Err((
                BAD_REQUEST,
                format!(
                    "{} is no singleton; name one of its keys too",
                    full_name(records)
                ),
            )),
            (Err(_), None | Some("")) => self.state_of_singleton(name, request).await,
            (Err(unknown), Some(_)) => Err(unknown),
        }
    }

    async fn state_of_singleton(&self, name: &str, request: StateRequest) -> AdminReply {
        let name = names::find(&self.ask(Event::Names).await?, name)?;
        let status = self.shared_status().await?;
        let singleton = status
            .singletons
            .iter()
            .find(|it| it.resource.to_string() == name);
        if let Some(holder) = singleton.and_then(|it| it.holder.as_ref())
            && let Some(node) = self.inspector_of(&holder.place()).await?
        {
            let answer = node.own_state(name, request).timeout(HOLDER_TIMEOUT).await;
            return answer.map_err(|it| no_answer(&it))?;
        }
        self.own_state(name, request).await
    }

    /// Answers about a singleton without asking another node. `name` includes the scope.
    pub(super) async fn own_state(&self, name: String, request: StateRequest) -> AdminReply {
        let (host, state) = self.own_singleton(&name).await?;
        match request {
            StateRequest::Show if state.is_none() => json(&()),
            StateRequest::Show => {
                let entries = ShownEntries::read(state.as_ref(), host.rows(), None).await;
                let shown = ShownRecord::new((record_of(state, None), None), None);
                record_json(shown, entries.map_err(|it| it.to_string()))
            }
            StateRequest::Page(page) => {
                let entries = ShownEntries::read(state.as_ref(), host.rows(), Some(page)).await;
                json(&entries.map_err(|it| (NO_ANSWER, it.to_string()))?)
            }
            StateRequest::DropMessage(number) => {
                check_droppable(state.as_ref(), host.rows(), number)
                    .await
                    .map_err(|why| refused(&why))?;
                match host.drop_messages(vec![number]).await {
                    Ok(0) => Err(refused(NOT_WAITING)),
                    Ok(_) => Ok(name),
                    Err(why) => Err(refused(&why)),
                }
            }
        }
    }

    /// Lists, retries or drops unsent messages, and returns an [`UnsentAnswer`]. For a singleton,
    /// only the holder's node can do that.
    pub(super) async fn unsent(
        &self,
        system: &System,
        (name, key): (&str, &str),
        request: UnsentRequest,
    ) -> AdminReply {
        match self.records_of(name) {
            Ok(records) => {
                return json(
                    &records
                        .unsent(key, request)
                        .await
                        .map_err(|it| unread(&it))?,
                );
            }
            Err(unknown) if !key.is_empty() => return Err(unknown),
            Err(_) => {}
        }
        let name = names::find(&self.ask(Event::Names).await?, name)?;
        let (host, state) = self.own_singleton(&name).await?;
        let mut answer = UnsentAnswer::default();
        match (request, host.rows()) {
            (UnsentRequest::Senders { .. }, _) => answer.senders.push(String::new()),
            (_, None) => return Err((NOT_FOUND, NOT_RUNNING.to_owned())),
            (UnsentRequest::List { after }, rows) => {
                let page = UnsentAnswer::page(state, rows, after).await;
                answer = page.map_err(|it| (NO_ANSWER, it.to_string()))?;
            }
            (UnsentRequest::Retry, _) => state.iter().for_each(|it| retry_unsent(system, it)),
            (UnsentRequest::Drop(numbers), _) => {
                answer.dropped = host
                    .drop_messages(numbers)
                    .await
                    .map_err(|why| refused(&why))?;
            }
        }
        json(&answer)
    }

    /// Returns a singleton, and its state in this node's replica.
    async fn own_singleton(
        &self,
        name: &str,
    ) -> Result<(Arc<dyn SingletonHost>, Option<StoredState>), (u16, String)> {
        let unknown = || (NOT_FOUND, format!("no such singleton: {name:?}"));
        let resource: ResourceId = name.parse().map_err(|_| unknown())?;
        let host = self
            .ask(|done| Event::Host(resource.clone(), done))
            .await?
            .ok_or_else(unknown)?;
        let state = self
            .replica()
            .ok_or_else(not_ready)?
            .read(|acceptor, _, _| acceptor.saved(&resource)?.state.clone())
            .map(stored);
        Ok((host, state))
    }
}

async fn state_of_key(records: &NamedRecords, key: &str, request: StateRequest) -> AdminReply {
    match request {
        StateRequest::Show => {
            let Some(shown) = records.shown_record(key).await.map_err(|it| unread(&it))? else {
                return json(&());
            };
            let state = shown.record.state.clone().map(stored);
            let entries =
                if state.is_some_and(|it| it.has_entries() || !it.reply_facts().is_empty()) {
                    records.shown_entries(key, None).await
                } else {
                    Ok(ShownEntries::default())
                };
            record_json(shown, entries.map_err(|it| it.to_string()))
        }
        StateRequest::Page(page) => {
            let entries = records.shown_entries(key, Some(page)).await;
            json(&entries.map_err(|it| unread(&it))?)
        }
        StateRequest::DropMessage(number) => {
            let dropped = records.drop_message(key, number).await;
            dropped
                .map(|()| full_name(records))
                .map_err(|why| refused(&why))
        }
    }
}

fn record_json(shown: ShownRecord, entries: Result<ShownEntries, String>) -> AdminReply {
    let record = shown.record;
    let state = record.state.map(stored);
    let reminders = state.iter().flat_map(StoredState::reminders);
    let reminders = reminders.map(|(name, method, due_at, failures)| JsonReminder {
        name,
        method,
        due_at: WallTime::from(due_at).0,
        failures,
    });
    let mut found = JsonRecord {
        saved_at: Some(record.saved_at.0).filter(|it| *it > 0),
        expires_at: record.expires_at.map(|it| it.0),
        view: shown.state,
        arguments_view: shown.arguments,
        reminders: reminders.collect(),
        state: state.and_then(|it| Some(it.into_parts().0?.bytes)),
        arguments: record.arguments.map(|it| it.bytes.into()),
        entries_error: entries.as_ref().err().cloned(),
        entries: entries.unwrap_or_default(),
    };
    let text = json(&found)?;
    if text.len() <= ANSWER_BYTES_MAX {
        return Ok(text);
    }
    // The answer is too long. Leave out the JSON of the values; the stored bytes alone always fit.
    (found.view, found.arguments_view) = (None, None);
    for table in &mut found.entries.tables {
        (table.entries, table.next) = (Vec::new(), Some(Vec::new()));
    }
    for message in &mut found.entries.unsent {
        message.arguments = None;
    }
    json(&found)
}

fn refused(why: &str) -> (u16, String) {
    (CONFLICT, printable(why))
}
