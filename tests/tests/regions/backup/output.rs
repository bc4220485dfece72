//! The file of a backup, and the lines of an export.

use std::os::unix::fs::PermissionsExt as _;

use serde_json::json;
use tests::simulate;

use super::cart::{Cart, HOUR, JOBS, add, only_till, write};
use super::world::World;

#[test]
fn a_backup_goes_to_the_output_or_to_a_private_file_and_replaces_only_a_backup() {
    simulate(async || {
        let world = World::alone(only_till).await;
        let folder = &world.folder;
        add(&world.till(), 1).await;
        folder.write("a.jsonl", world.run("backup - --exact").await.unwrap());
        assert_eq!(
            folder.export("a.jsonl").await[0]["state"]["items"],
            json!([1])
        );

        add(&world.till(), 2).await;
        world.run("backup a.jsonl").await.unwrap();
        assert_eq!(
            folder.export("a.jsonl").await[0]["state"]["items"],
            json!([1, 2])
        );
        world
            .run("restore a.jsonl --name till --undo u.jsonl")
            .await
            .unwrap();
        for file in ["a.jsonl", "u.jsonl"] {
            assert_eq!(
                folder.path(file).metadata().unwrap().permissions().mode() & 0o777,
                0o600
            );
        }

        folder.write("orders.jsonl", "{}\n");
        world
            .refuses("backup orders.jsonl", "it exists, and is no backup")
            .await;
        assert_eq!(folder.read("orders.jsonl"), "{}\n");
        world
            .refuses("backup missing/a.jsonl", "cannot be written")
            .await;
        assert_eq!(folder.partial_bytes(), None);
    });
}

#[test]
fn an_export_has_the_values_of_states_arguments_reminders_entries_and_messages() {
    simulate(async || {
        let world =
            World::alone(|node| only_till(node).supervisor(JOBS, |_, it| Cart::spec(it))).await;
        let (job, other) = (
            world.start_job("job", 7).await,
            world.start_job("other", 8).await,
        );
        world.till().set_closed(true).await.unwrap();
        job.add(1).once("first").await.unwrap().unwrap();
        write(&job, 2, 1).await;
        job.plan(2, HOUR).await.unwrap();
        job.give(world.till(), 3).await.unwrap();
        // This message is delivered, but stays in the outbox behind the other.
        job.give(other, 4).await.unwrap();
        let is_confirmed = async || {
            world
                .run("state jobs job")
                .await
                .unwrap()
                .matches("unsent ")
                .count()
                == 1
        };
        world.cluster.until(is_confirmed).await.unwrap();
        world.run("backup a.jsonl").await.unwrap();
        world.prints("verify a.jsonl", "unsent messages: 1\n").await;

        // The reason goes to the standard error, so that it is not taken for exported data.
        let mistyped = world.run("export a.jsonl --name jobs --key jbo").await;
        assert_eq!(mistyped, Err(String::new()));
        let lines = world.folder.export("a.jsonl --name jobs --key job").await;
        let [actor, first, second, message] = &lines[..] else {
            panic!("{lines:#?}")
        };
        assert_eq!(actor["state"]["items"], json!([1]));
        assert_eq!(actor["arguments"], 7);
        assert_eq!(actor["reminders"][0]["name"], "add-2");
        assert!(
            actor["saved_at"].as_str().unwrap() < actor["reminders"][0]["due_at"].as_str().unwrap()
        );
        for (entry, line) in [first, second].into_iter().enumerate() {
            assert_eq!(
                *line,
                json!({
                    "name": "global/jobs", "key": "job",
                    "table": "lines", "entry": entry, "value": "1 ",
                })
            );
        }
        assert_eq!(
            [&message["receiver"], &message["method"]],
            ["test/till", "add"]
        );
        assert_eq!(message["arguments"], json!({"item": 3}));
        assert_eq!(world.folder.export("a.jsonl --skip jobs").await.len(), 1);
    });
}
