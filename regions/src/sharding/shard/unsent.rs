//! Answers an operator's requests about the unsent messages in one shard.

use std::sync::Arc;

use quorate::System;
use quorate::host::retry_unsent;

use crate::hosting::{NOT_WAITING, UnsentAnswer, UnsentRequest, check_droppable};
use crate::persistence::stored;
use crate::records::{Agenda, WallTime};
use crate::sharding::key_store::DueTimes;
use crate::sharding::readers::ShardData;

use super::{HeldShard, Refused};

/// The entries of the agenda that one request looks at. Each may cost a load.
const PAGE_KEYS: u16 = 32;

pub(super) async fn answer(
    held: Arc<dyn HeldShard>,
    system: System,
    key: String,
    request: UnsentRequest,
) -> Result<UnsentAnswer, Refused> {
    let data = held.data();
    let state = async || data.record(&key).await.map(|it| it.state.map(stored));
    Ok(match request {
        UnsentRequest::Senders { after, .. } => senders(data, after).await?,
        UnsentRequest::List { after } => {
            UnsentAnswer::page(state().await?, Some(data.records.rows_of(&key)), after).await?
        }
        UnsentRequest::Retry => {
            state().await?.inspect(|it| retry_unsent(&system, it));
            UnsentAnswer::default()
        }
        UnsentRequest::Drop(numbers) => {
            UnsentAnswer::of_drop(held.drop_messages(key, numbers).await?)
        }
    })
}

pub(super) async fn drop_oldest(
    held: Arc<dyn HeldShard>,
    key: String,
    number: u64,
) -> Result<(), Refused> {
    let state = held.data().record(&key).await?.state.map(stored);
    check_droppable(
        state.as_ref(),
        Some(held.data().records.rows_of(&key)),
        number,
    )
    .await
    .map_err(Refused::NotStarted)?;
    match held.drop_messages(key, vec![number]).await? {
        0 => Err(Refused::NotStarted(NOT_WAITING.to_owned())),
        _ => Ok(()),
    }
}

/// Finds the keys with an outbox, which the agenda lists under a time in the past (D2).
async fn senders(data: &ShardData, after: Option<(u64, String)>) -> Result<UnsentAnswer, Refused> {
    let after = after.map(|(time, key)| (WallTime(time), key));
    let page = data
        .records
        .due(Agenda::Reminders, after, PAGE_KEYS)
        .await?;
    let (now, mut answer) = (data.store.clock.now().await, UnsentAnswer::default());
    for (time, key) in page
        .entries
        .into_iter()
        .take_while(|(time, _)| *time <= now)
    {
        if DueTimes::of(&data.record(&key).await?).has_outbox {
            answer.senders.push(key.clone());
        }
        answer.next = page.has_more.then_some((time.0, key));
    }
    Ok(answer)
}
