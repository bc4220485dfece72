//! Opens the stored workflows, durable calls, streaming effects and appended tables.

use std::collections::BTreeSet;
use std::fs;

use quorate_regions::config::ConfigBuilder;
use quorate_regions::prelude::*;
use quorate_regions::workflows::{Stage, WorkflowOutcome};
use tokio::time::timeout;

use crate::common::{PATIENCE, becomes};
use crate::site::{
    answer, copy_of, data, deliver, has_lines, join, next_number_is, on_host, report, with_lines,
};
use crate::stored::orders::{self, ACCOUNTS, APPROVAL, CENTURY, ORDERS, Order, Outside};
use crate::stored::{BUSY_SAVES, WORKFLOWS_HOST, config, history_line, long_lines, quorate};

/// The end of an order. Results have the word `then` if they are stored, and else `now`.
#[derive(Clone, Copy)]
enum End {
    /// The charge, the person who has approved, and the shipment.
    Done(&'static str),
    Failed(&'static str),
    Cancelled,
}

use End::{Cancelled, Done, Failed};

const CHARGE: &str = "charge";
const REFUND: &str = "refund of then";
const SHIP: &str = "ship";

/// The id of each order, its end, and the effects that it still has to run.
const EXPECTED: [(&str, End, &[&str]); 21] = [
    ("done", Done("charge then, ann, ship then"), &[]),
    ("failed", Failed("rejected"), &[]),
    ("late", Failed("too late"), &[]),
    ("declined", Failed("no credit"), &[]),
    ("given-up", Failed("given up: no answer"), &[]),
    ("cancelled", Cancelled, &[]),
    ("abandoned", Cancelled, &[]),
    ("waiting", Done("charge then, eve, ship now"), &[SHIP]),
    ("expiring", Failed("too late"), &[REFUND]),
    ("sleeping", Cancelled, &[REFUND]),
    ("napping", Done("charge then, ann, ship now"), &[SHIP]),
    (
        "calling",
        Done("charge now, ann, ship now"),
        &[CHARGE, SHIP],
    ),
    (
        "replied",
        Done("charge now, eve, ship now"),
        &[CHARGE, SHIP],
    ),
    (
        "charging",
        Done("charge now, ann, ship now"),
        &[CHARGE, SHIP],
    ),
    ("answered", Done("charge then, eve, ship now"), &[SHIP]),
    ("committed", Done("charge then, ann, ship now"), &[SHIP]),
    ("compensating", Failed("rejected"), &[REFUND]),
    ("cancelling", Cancelled, &[]),
    ("dropping", Cancelled, &[CHARGE, REFUND]),
    ("refused", Failed("rejected"), &[]),
    (
        "stalled",
        Done("charge now, ann, ship now"),
        &[CHARGE, SHIP],
    ),
];

/// The workflows that wait for this test, with their open steps.
const WAITING: [(&str, &str); 5] = [
    ("answered", "approval"),
    ("racing", "last"),
    ("replied", "approval"),
    ("sleeping", "pause"),
    ("waiting", "approval"),
];

#[test]
fn workflows_calls_and_effects_go_on_without_repeating_a_step() {
    let (copy, outside) = (copy_of("workflows"), Outside::now());
    let config = config(copy.path(), WORKFLOWS_HOST);
    on_host(WORKFLOWS_HOST, async {
        let node = join(&config, |it| orders::orders(it, &outside)).await;
        let committed = node.workflows(ORDERS).get("committed");
        assert_eq!(answer(async || committed.cancel().await).await, Ok(false));
        unattended_workflows_go_on(&config).await;
        waiting_workflows_take_requests(&node).await;
        workflows_end_as_expected(&node).await;
        histories_begin_as_stored(&node).await;

        let words = ["word one then", "word two then"];
        has_lines(&node.keyed(ACCOUNTS), "listening", &words).await;
        answer(async || node.keyed(ACCOUNTS).get("listening").hush().await).await;
        for name in ["orders", "accounts"] {
            deliver(&config, name).await;
        }
        calls_and_compensations_have_run_once(&node).await;
        only_unfinished_effects_have_run(&outside);
        replies_items_and_answers_arrive_once(&node).await;
        tables_keep_their_numbers(&node).await;
    });
}

/// Waits for the workflows that need no request. No call has started them, so their holder must
/// find their messages and reminders, and their rows in the index must follow.
async fn unattended_workflows_go_on(config: &ConfigBuilder) {
    let waiting = WAITING.map(|it| it.0.to_owned());
    becomes(BTreeSet::from(waiting), async || {
        for name in ["orders", "accounts"] {
            let retry = format!("messages {name} --retry");
            quorate(config, &retry, &[]).await.ok()?;
        }
        let listed = quorate(config, "workflows orders", &[]).await.ok()?;
        let ids = listed.lines().filter_map(|it| it.split('\t').next());
        Some(ids.map(|it| it.trim_matches('"').to_owned()).collect())
    })
    .await;
}

async fn waiting_workflows_take_requests(node: &Cluster) {
    for (id, step) in WAITING {
        let order = node.workflows(ORDERS).get(id);
        becomes((Stage::Waiting, vec![step.to_owned()]), async || {
            let status = order.status().await.ok()?.ok()?;
            Some((status.stage, status.open_steps))
        })
        .await;
        if id == "sleeping" {
            answer(async || order.cancel().await?).await;
        } else {
            answer(async || order.signal(APPROVAL, "eve".to_owned()).once("eve").await?).await;
        }
    }
    // The stored input shows that this start is a repetition.
    let (pause, patience) = (0, CENTURY.as_secs());
    let done = node.workflows(ORDERS).get("done");
    let started = answer(async || done.start(Order { pause, patience }).await).await;
    assert_eq!(started, Ok(false));
}

async fn workflows_end_as_expected(node: &Cluster) {
    let outcome = async |id| {
        let order = node.workflows(ORDERS).get(id);
        let outcome = timeout(PATIENCE, answer(async || order.outcome().await));
        outcome.await.expect(id)
    };
    for (id, end, _) in EXPECTED {
        let expected = match end {
            Done(rest) => WorkflowOutcome::Done(format!("begun then, true, line 1, {rest}")),
            Failed(why) => WorkflowOutcome::Failed(why.to_owned()),
            Cancelled => WorkflowOutcome::Cancelled,
        };
        assert_eq!(outcome(id).await, expected, "{id}");
    }
    // The wait that is polled second has ended first (Y3).
    let people = WorkflowOutcome::Done("bob, ann, eve".to_owned());
    assert_eq!(outcome("racing").await, people);
}

/// Compares each event, with its time, with what the program saw when it stored the data.
async fn histories_begin_as_stored(node: &Cluster) {
    let stored = fs::read_to_string(data("workflows/histories")).expect("a file");
    let ids: BTreeSet<_> = stored
        .lines()
        .filter_map(|it| it.split('|').next())
        .collect();
    // The workflows `replied` and `answered` were blocked, and could not tell their histories.
    assert_eq!(ids.len(), 20);
    for id in ids {
        let is_own = |line: &&str| line.split('|').next() == Some(id);
        let stored: Vec<_> = stored.lines().filter(is_own).collect();
        let history = answer(async || node.workflows(ORDERS).get(id).history().await).await;
        let found = history.iter().take(stored.len());
        let found: Vec<_> = found.map(|it| history_line(id, it)).collect();
        assert_eq!(found, stored);
    }
}

async fn calls_and_compensations_have_run_once(node: &Cluster) {
    for (id, end, _) in EXPECTED {
        let lines: &[&str] = match end {
            _ if id == "abandoned" => &[],
            Done(_) => &["hold", "confirm"],
            Failed(_) | Cancelled => &["hold", "release of then"],
        };
        has_lines(&node.keyed(ACCOUNTS), id, lines).await;
    }
}

fn only_unfinished_effects_have_run(outside: &Outside) {
    let attempts = outside.attempts();
    let found: BTreeSet<_> = attempts.keys().map(|it| (&*it.0, &*it.1)).collect();
    let tasks = EXPECTED.map(|(id, _, tasks)| tasks.iter().map(move |it| (id, *it)));
    assert_eq!(found, tasks.into_iter().flatten().collect());

    // A provider knows an effect by its key, whether that is stored or derived anew (Y5).
    let key = |task: &str| &attempts[&("charging".to_owned(), task.to_owned())];
    assert_eq!(key(CHARGE), "f493aaa1-3be5-86ab-81ef-0bd5fb508b1a");
    assert_eq!(key(SHIP), "be3fe60b-4257-8407-abc6-ab4cfd2c55c9");
}

async fn replies_items_and_answers_arrive_once(node: &Cluster) {
    let (one, two, cancelled) = ("word one then", "word two then", "reply 7: cancelled");
    let dictated = [
        one,
        two,
        "word three now",
        "word four now",
        "reply 7: complete",
    ];
    let fed = ["reply first then", "reply second then", "reply third then"];
    let expected: [(&str, &[&str]); 8] = [
        ("asking", &["reply of away: Ok(1)"]),
        ("away", &["question of asking"]),
        ("willing", &["question of deaf"]),
        ("unwilling", &[]),
        ("feeding", &fed),
        ("dictating", &dictated),
        ("listening", &[one, two, cancelled]),
        ("hushed", &[one, two, cancelled]),
    ];
    for (key, lines) in expected {
        has_lines(&node.keyed(ACCOUNTS), key, lines).await;
    }

    // The replies of two senders have no order.
    let deaf = report(&node.keyed(ACCOUNTS).get("deaf"), 2).await;
    let [ok, error] = ["reply of willing: Ok(1)", "reply of unwilling: Err(409)"];
    let orders = [with_lines(&[ok, error]), with_lines(&[error, ok])];
    assert!(orders.contains(&deaf), "{deaf:?}");
}

/// Checks tables whose last entry is removed, so that only the stored number tells the next key.
async fn tables_keep_their_numbers(node: &Cluster) {
    let (accounts, mut large) = (node.keyed(ACCOUNTS), long_lines());
    large[9].clear();
    has_lines(&accounts, "small", &["kept", ""]).await;
    has_lines(&accounts, "large", &large).await;
    next_number_is(&accounts.get("small"), 3).await;
    next_number_is(&accounts.get("large"), 11).await;
    assert_eq!(
        report(&accounts.get("busy"), 0).await.totals.visits,
        BUSY_SAVES
    );
}
