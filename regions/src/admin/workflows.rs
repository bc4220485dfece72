//! Answers about workflows: their lists and counts, the history of one, and the orders for it.

use quorate::message;

use super::node::{AdminNode, AdminReply, NOT_FOUND};
use super::records::full_name;
use crate::workflow_orders::{Ending, Mending};

/// An operator's request about the workflows of one kind.
#[message]
#[derive(Clone)]
pub(crate) enum WorkflowRequest {
    /// Returns the next [`JsonWorkflow`]s after an id. `stalled` selects either the stalled
    /// workflows or the other unfinished ones.
    List {
        stalled: bool,
        after: Option<String>,
    },
    /// Returns the next [`JsonEvent`]s of a workflow, or an empty list after the last event.
    History { id: String, skipped: u64 },
    /// Returns whether the workflow is cancelled now.
    Cancel { id: String },
    /// Returns the next [`JsonWorkflow`]s that have ended in this way, the latest first. `after` is
    /// the end and the id of the last one so far.
    ListEnded {
        ending: Ending,
        period: Period,
        after: Option<(u64, String)>,
    },
    /// Returns the [`JsonCounts`], with the ends within a period.
    Count(Period),
    /// Returns the words for what the workflow does now.
    Mend { id: String, order: Mending },
}

/// The first and the last time of a period, in milliseconds since 1970.
pub(crate) type Period = (u64, u64);

/// The word for each group of workflows, and their number.
#[cfg(any(feature = "cli", feature = "workflows"))]
pub(crate) type JsonCounts = Vec<(String, u64)>;

/// A workflow as it was a moment ago. Times are milliseconds since 1970.
#[cfg(any(feature = "cli", feature = "workflows"))]
#[derive(serde::Serialize, serde::Deserialize)]
pub(crate) struct JsonWorkflow {
    pub(crate) id: String,
    pub(crate) stage: String,
    pub(crate) started_at: u64,
    #[serde(default)]
    pub(crate) ended_at: u64,
    pub(crate) open_steps: Vec<String>,
    pub(crate) problem: Option<String>,
    /// The beginning of the JSON of its error.
    #[serde(default)]
    pub(crate) failure: String,
}

/// One entry of a history.
#[cfg(any(feature = "cli", feature = "workflows"))]
#[derive(serde::Serialize, serde::Deserialize)]
pub(crate) struct JsonEvent {
    pub(crate) at: u64,
    pub(crate) event: String,
    pub(crate) step: String,
    pub(crate) detail: String,
}

impl AdminNode {
    #[cfg_attr(
        not(feature = "workflows"),
        allow(unused_variables, clippy::unused_async)
    )]
    pub(super) async fn workflows(&self, name: &str, request: WorkflowRequest) -> AdminReply {
        let name = full_name(self.records_of(name)?);
        #[cfg(feature = "workflows")]
        if let Some(actors) = answers::find(&self.parts()?.workflows, &name) {
            return quorate::host::unthrottled(answers::answer(&actors, request)).await;
        }
        Err((NOT_FOUND, format!("{name} is no kind of workflows")))
    }
}

#[cfg(feature = "workflows")]
pub(super) mod answers {
    use std::time::Duration;

    use futures_util::future::try_join_all;
    use quorate::HandlerError;
    use quorate::durable::TableKey;
    use quorate::host::BorrowedKey;

    use super::{
        AdminReply, JsonCounts, JsonEvent, JsonWorkflow, NOT_FOUND, Period, WorkflowRequest,
        full_name,
    };
    use crate::admin::node::{CONFLICT, NO_ANSWER, json, no_answer};
    use crate::admin::records::unread;
    use crate::records::WallTime;
    use crate::sharding::{IndexQuery, KeyedActors};
    use crate::workflow::{ENDED, OPEN, Stage, Summary, WorkflowActor};
    use crate::workflow_orders::Ending;

    /// The most workflows in one answer. Their states are read concurrently.
    const PAGE_WORKFLOWS: usize = 256;
    /// The time limit of a call to a workflow. It outlasts a fail-over.
    const CALL_TIMEOUT: Duration = Duration::from_secs(20);

    const AFTER_COMMIT: &str = "failed after commit";

    type Actors = KeyedActors<WorkflowActor>;

    /// Finds the actors of one kind of workflow in one place, by their name with its scope.
    pub(in crate::admin) fn find(kinds: &[Actors], name: &str) -> Option<Actors> {
        let placed = kinds
            .iter()
            .flat_map(|kind| kind.places().map(|it| kind.at(it)));
        let has_name = |it: &Actors| {
            it.registered()
                .is_ok_and(|it| full_name(&it.records) == name)
        };
        kinds.iter().cloned().chain(placed).find(has_name)
    }

    pub(super) async fn answer(actors: &Actors, request: WorkflowRequest) -> AdminReply {
        // Avoid `NOT_FOUND`, which the command takes for an unknown name. It would then ask all
        // other nodes.
        let refused = |error: HandlerError| {
            let status = if [NOT_FOUND, CONFLICT].contains(&error.status()) {
                CONFLICT
            } else {
                NO_ANSWER
            };
            (status, error.to_string())
        };
        match request {
            WorkflowRequest::List { stalled, after } => {
                let key = u8::from(stalled);
                list(
                    actors,
                    actors.index(OPEN).get(&key),
                    after.map(|id| (key, id)),
                )
                .await
            }
            WorkflowRequest::ListEnded {
                ending,
                period,
                after,
            } => {
                let after = after.map(|(time, id)| ((ending as u8, time), id));
                list(actors, ended(actors, ending, period).rev(), after).await
            }
            WorkflowRequest::Count(period) => json(&counts(actors, period).await?),
            WorkflowRequest::Mend { id, order } => {
                let reply = actors.get(&id).mend(order).timeout(CALL_TIMEOUT).await;
                json(&reply.map_err(|it| no_answer(&it))?.map_err(refused)?)
            }
            WorkflowRequest::History { id, skipped } => {
                let page = actors
                    .get(&id)
                    .history_page(skipped)
                    .timeout(CALL_TIMEOUT)
                    .await;
                let page = page
                    .map_err(|it| no_answer(&it))?
                    .map_err(refused)?
                    .into_iter();
                let events = page.map(|it| JsonEvent {
                    at: WallTime::from(it.at).0,
                    event: it.event,
                    step: it.step,
                    detail: it.detail,
                });
                json(&events.collect::<Vec<_>>())
            }
            WorkflowRequest::Cancel { id } => {
                let reply = actors.get(&id).cancel().timeout(CALL_TIMEOUT).await;
                if matches!(reply, Err(_) | Ok(Ok(false)))
                    && let Ok(Some(summary)) = actors.saved::<Summary>(&id).await
                    && let Some(why) = why_not_cancelled(&summary, reply.is_ok())
                {
                    return Err((CONFLICT, why.to_owned()));
                }
                json(&reply.map_err(|it| no_answer(&it))?.map_err(refused)?)
            }
        }
    }

    fn why_not_cancelled(summary: &Summary, has_answered: bool) -> Option<&'static str> {
        let why = if summary.awaits_cancel {
            "the request is saved, and waits for a step that cannot be undone; it is granted if \
             that step fails"
        } else if !has_answered {
            return None;
        } else if summary.stage.has_ended() {
            "the workflow has ended"
        } else if summary.is_committed {
            "the workflow is past its point of no return; --force cancels it, and leaves the steps \
             before its commit"
        } else {
            "the workflow refuses cancellations by now; --force cancels it all the same"
        };
        Some(why)
    }

    fn ended(actors: &Actors, ending: Ending, (since, until): Period) -> IndexQuery<(u8, u64), ()> {
        (actors.index(ENDED)).range((ending as u8, since)..=(ending as u8, until))
    }

    async fn counts(actors: &Actors, period: Period) -> Result<JsonCounts, (u16, String)> {
        let mut counts = Vec::new();
        for (word, key) in [("stalled", 1), ("under way", 0)] {
            counts.push((word.to_owned(), count(actors.index(OPEN).get(&key)).await?));
        }
        for (word, ending) in [
            ("done", Ending::Done),
            ("cancelled", Ending::Cancelled),
            ("failed", Ending::Failed),
            (AFTER_COMMIT, Ending::FailedAfterCommit),
        ] {
            counts.push((word.to_owned(), count(ended(actors, ending, period)).await?));
        }
        Ok(counts)
    }

    async fn count<K: TableKey>(rows: IndexQuery<K, ()>) -> Result<u64, (u16, String)> {
        rows.count().await.map_err(|it| (NO_ANSWER, it.to_string()))
    }

    async fn list<K: TableKey + BorrowedKey>(
        actors: &Actors,
        rows: IndexQuery<K, ()>,
        after: Option<(K, String)>,
    ) -> AdminReply {
        let mut rows = rows.limit(PAGE_WORKFLOWS);
        if let Some((key, id)) = after {
            rows = rows.after(&key, &id);
        }
        let rows = rows.await.map_err(|it| (NO_ANSWER, it.to_string()))?;
        let described = rows.into_iter().map(async |row| {
            let summary = actors.saved::<Summary>(&row.actor).await;
            let summary = summary.map_err(|it| unread(&it))?.unwrap_or_default();
            Ok::<_, (u16, String)>(JsonWorkflow {
                id: row.actor,
                stage: match summary.stage {
                    Stage::Running | Stage::Waiting if summary.is_cancelled => "cancelling".into(),
                    Stage::Running if summary.awaits_cancel => "cancel waits".into(),
                    _ if summary.ending() == Some(Ending::FailedAfterCommit) => AFTER_COMMIT.into(),
                    stage => stage.word().to_owned(),
                },
                started_at: summary.started_at,
                ended_at: summary.ended_at.max(summary.started_at),
                open_steps: summary.open_steps,
                problem: summary.stall.map(|it| it.0),
                failure: summary.failure,
            })
        });
        json(&try_join_all(described).await?)
    }
}
