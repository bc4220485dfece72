//! The saved replies of calls with a key: which are kept, and how an operator sees them.

use quorate::durable::Table;
use quorate::testing::Simulation;
use quorate_regions::prelude::*;

use crate::Outcome;
use crate::one_node::{command, one_node};

static PEOPLE: Name<Person> = Name::new("people");
static NOTES: Table<u32, String> = Table::new("notes");

#[actor]
struct Person(#[autosaved] String);

#[actor]
impl Person {
    pub fn name(&mut self, name: String) -> String {
        self.0 = name;
        format!("Hello {}", self.0)
    }

    pub async fn keep(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.put(NOTES, &0, &"n".repeat(10_000)).await
    }

    /// Reads a row, and calls another key, before it asks its first caller to try again.
    pub async fn greet(&mut self, cx: &mut Context<Self>) -> Result<(), HandlerError> {
        cx.get(NOTES, &0).await?;
        let bob = cx.keyed(PEOPLE).get("bob");
        bob.name("Bob".to_owned()).once("greeting").await?;
        match cx.attempt() {
            1 => Err(HandlerError::new(503, "not now")),
            _ => Ok(()),
        }
    }

    pub async fn erase(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        self.0.clear();
        cx.forget().await
    }
}

/// A few replies lie in the record, and many in rows.
async fn shows_replies(count: usize) -> Outcome {
    let cluster = one_node(|node| node.keyed(PEOPLE, |_| Person::spec())).await?;
    let node = cluster.node("east", 0);
    let ann = node.keyed(PEOPLE).get("ann");
    for number in 0..count {
        ann.name("Ann".to_owned())
            .once(format!("call {number}"))
            .await?;
    }
    ann.erase().await??;
    let file = node.config_file().with_file_name("backup.jsonl");
    command(node, &format!("backup {}", file.display())).await;
    let export = command(node, &format!("export {}", file.display())).await;
    let all = command(node, "state people ann --table quorate.replies").await;
    let first = command(node, "state people ann").await;
    ann.name("Bob".to_owned()).await?;
    command(node, &format!("backup {}", file.display())).await;
    let with_state = command(node, &format!("export {} --replies", file.display())).await;
    for (text, expected) in [
        (export, count),
        (with_state, count),
        (all, count),
        (first, count.min(10)),
    ] {
        let parts = ["\"call ", "Hello Ann", "\"ends_at\":\"2"];
        let replies = text
            .lines()
            .filter(|line| parts.iter().all(|it| line.contains(it)));
        assert_eq!(replies.count(), expected, "{text}");
    }
    Ok(())
}

#[test]
fn state_and_export_show_the_replies_of_a_forgotten_actor() {
    for count in [2, 120] {
        Simulation::new()
            .replays(0)
            .run(async || shows_replies(count).await);
    }
}

#[test]
fn the_requests_of_a_cluster_on_behalf_of_a_method_do_not_make_its_503_final() {
    Simulation::new().replays(0).run(async || -> Outcome {
        let cluster = one_node(|node| node.keyed(PEOPLE, |_| Person::spec())).await?;
        let node = cluster.node("east", 0);
        let ann = || node.keyed(PEOPLE).get("ann");
        ann().keep().await??;
        tokio::time::sleep(Duration::from_secs(1)).await;
        ann().keep().await??;
        node.restart().await?;
        assert!(ann().greet().once("first").await?.is_err());
        assert_eq!(ann().greet().once("first").await?, Ok(()));
        Ok(())
    });
}
