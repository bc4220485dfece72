//! `quorate nodes`: a row for each live node, from the status of each.
//!
//! A node knows only the names of its own program, so each node is asked for its own shards. A
//! value appears as `?` if the node does not answer, or if its release does not report that value.

use futures_util::future::join_all;

use super::Exit;
use crate::Client;
use crate::admin::INSPECTOR;
use crate::admin::json::{JsonMember, JsonStatus};
use crate::id::ShardSets;
use crate::report::printable;
use crate::terminal::Printer;

/// Prints the members listed in the status `first`. Returns `Exit::Problem` if any of them does not
/// answer.
pub(super) async fn list(client: &Client, first: &JsonStatus, printer: &mut Printer<'_>) -> Exit {
    let statuses = join_all(first.members.iter().map(|it| status_of(client, it))).await;
    let rows = first.members.iter().zip(&statuses);
    let mut rows: Vec<_> = rows
        .map(|(member, own)| row(member, own.as_ref()))
        .collect();
    rows.sort();
    let head = [
        "NODE", "ROLE", "RELEASE", "FORMAT", "WEIGHT", "RECORDS", "SHARDS",
    ];
    printer.table(head, &rows);
    if statuses.iter().all(Option::is_some) {
        Exit::Well
    } else {
        Exit::Problem
    }
}

async fn status_of(client: &Client, member: &JsonMember) -> Option<JsonStatus> {
    let name = (member.region.as_str(), member.node.as_str());
    let node = client.lookup(name, INSPECTOR).await.ok()?;
    serde_json::from_str(&node.status().await.ok()?.ok()?).ok()
}

fn row(member: &JsonMember, own: Option<&JsonStatus>) -> [String; 7] {
    let role = own.map_or("does not answer", |it| it.role.as_deref().unwrap_or("?"));
    let draining = if member.draining { " (draining)" } else { "" };
    let records = own.and_then(|it| it.records);
    [
        format!("{}/{}", member.region, member.node),
        format!("{role}{draining}"),
        cell(member.release.as_deref().map(printable)),
        cell(own.and_then(|it| it.format)),
        cell(member.weight),
        cell(records.map(|it| if it { "yes" } else { "no" })),
        cell(own.map(shards_held)),
    ]
}

fn cell(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "?".to_owned(), |it| it.to_string())
}

/// Returns the number of shards that the node of a status holds.
fn shards_held(status: &JsonStatus) -> usize {
    let sets = ShardSets::among(status.singletons.iter().map(|it| &it.name));
    let shards = (status.singletons.iter()).filter(|it| sets.label(&it.name).is_some());
    let holders = shards.filter_map(|it| it.holder.as_ref());
    let own = (Some(&status.region), Some(&status.node));
    holders
        .filter(|it| (it.region.as_ref(), it.node.as_ref()) == own)
        .count()
}
