//! An operator sees tables and unsent messages, and drops a message that does not arrive.

use quorate_regions::prelude::*;
use tests::simulate;
use tokio::time::Instant;

use super::Ending::{Stay, Stop};
use super::{BANK, World, eventually, pay, received};

/// Waits until `quorate state` shows so many unsent messages, and returns their numbers.
async fn unsent(world: &World, sender: &str, count: usize) -> Vec<u64> {
    eventually("the unsent messages", async || {
        let text = world.run(&format!("state {sender}")).await.ok()?;
        let number = |line: &str| {
            line.strip_prefix("unsent ")?
                .split(':')
                .next()?
                .parse()
                .ok()
        };
        Some(text.lines().filter_map(number).collect::<Vec<_>>()).filter(|it| it.len() == count)
    })
    .await
}

async fn is_refused(world: &World, command: &str, why: &str) {
    let text = world.run(command).await.unwrap_err();
    assert!(text.contains(why), "{command}: {text}");
}

#[test]
fn the_status_names_a_message_until_it_is_delivered_or_dropped() {
    simulate(async || {
        let world = World::alone().await;
        let (ann, bob, eve) = (world.get("ann"), world.get("bob"), world.get("eve"));
        world.probe.faults.add("bob refuses");
        pay(&ann, &bob, 1, Stop).await;
        pay(&world.node().singleton(BANK), &bob, 2, Stay).await;
        pay(&world.child("job").await, &bob, 3, Stay).await;
        let number = unsent(&world, "accounts ann", 1).await[0].to_string();
        let named = "the key \"ann\" of global/accounts keeps";
        let problem = world.until_problem(named).await;
        for part in [&number, "`add`", "accounts \"bob\"", "closed\\u{1b}[2J"] {
            assert!(problem.contains(part), "{problem}");
        }
        world.until_problem("global/bank keeps").await;
        world.until_problem("global/jobs keeps").await;

        // Neither a new start, another delivery nor a deletion hides the problem.
        pay(&ann, &eve, 4, Stay).await;
        received(&eve, 1).await;
        world.run("forget accounts ann --yes").await.unwrap();
        let began = Instant::now();
        eventually("three reviews", async || {
            assert!(world.problem(named).await.is_some());
            (began.elapsed() > Duration::from_secs(3)).then_some(())
        })
        .await;

        world
            .run(&format!("drop-message accounts ann {number}"))
            .await
            .unwrap();
        world.probe.mend("bob refuses");
        world.until_no_problem().await;
        assert_eq!(super::sorted(received(&bob, 2).await), [2, 3]);
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_dropped_message_lets_the_next_one_pass_for_each_kind_of_sender() {
    simulate(async || {
        let world = World::apart().await;
        let bob = world.get("bob");
        world.probe.faults.add("bob refuses 1");
        world.run("hand-off bank west").await.unwrap();
        let senders = [
            ("accounts ann", world.get("ann"), Stay),
            ("jobs job", world.child("job").await, Stay),
            ("jobs done", world.child("done").await, Stop),
            ("bank", world.node().singleton(BANK), Stay),
        ];
        for (count, (name, sender, ending)) in (1..).zip(senders) {
            pay(&sender, &bob, 1, Stay).await;
            pay(&sender, &bob, 2, ending).await;
            let (numbers, command) = (unsent(&world, name, 2).await, |number| {
                format!("drop-message {name} {number}")
            });
            is_refused(&world, &command(7), "no message with this number").await;
            is_refused(&world, &command(numbers[1]), "only the oldest").await;
            world.run(&command(numbers[0])).await.unwrap();
            assert_eq!(received(&bob, count).await, vec![2; count]);
        }
        received(&world.child("job").await, 0).await;
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn an_outbox_in_rows_outlives_its_forgotten_sender_and_leaves_no_row() {
    simulate(async || {
        let world = World::alone().await;
        let (ann, bob) = (world.get("ann"), world.get("bob"));
        let rows = async || world.cluster.row_counts("accounts").await["east"];
        world.probe.faults.add("bob refuses 0");
        ann.write(500).await.unwrap().unwrap();
        for number in 0..200 {
            pay(&ann, &bob, number, Stay).await;
        }
        assert!(rows().await > 600);
        world.run("forget accounts ann --yes").await.unwrap();
        let first = unsent(&world, "accounts ann", 100).await[0];
        world
            .run(&format!("drop-message accounts ann {first}"))
            .await
            .unwrap();
        assert_eq!(received(&bob, 199).await, (1..200).collect::<Vec<_>>());
        eventually("no rows", async || (rows().await == 0).then_some(())).await;
    });
}

#[test]
fn the_state_shows_the_first_entries_of_a_table_or_all_of_them() {
    simulate(async || {
        let world = World::apart().await;
        is_refused(&world, "state bank", "no record").await;
        world.run("hand-off bank west").await.unwrap();
        let lines: Vec<_> = (0..1_100)
            .map(|it| format!("{it}\t\"line\\u001b{it}\"\n"))
            .collect();
        for (name, actor) in [
            ("accounts ann", world.get("ann")),
            ("bank", world.node().singleton(BANK)),
        ] {
            actor.write(1_100).await.unwrap().unwrap();
            // Further saves take the entries that have rows out of the record.
            for number in 0..8 {
                actor.add(number).await.unwrap().unwrap();
            }
            let state = async |options| world.run(&format!("state {name}{options}")).await.unwrap();
            let first = format!(
                ",7]\ntable \"lines\":\n  {}  and more",
                lines[..10].join("  ")
            );
            let text = state("").await;
            assert!(text.contains(&first), "{text}");
            assert_eq!(state(" --table lines").await, lines.concat());
            assert_eq!(
                state(" --table lines --limit 501").await,
                lines[..501].concat()
            );
            is_refused(&world, &format!("state {name} --table line"), "no table").await;
        }
        is_refused(&world, "state accounts", "name one of its keys").await;
        is_refused(&world, "state bnak", "no such name").await;
    });
}
