//! Opens the stored cluster whose records are in named databases, and the backup of its confined
//! place.

use quorate_regions::config::ConfigBuilder;
use quorate_regions::prelude::*;
use tempfile::TempDir;

use crate::common::becomes;
use crate::site::{answer, copy_of, data, deliver, has_lines, join, keys, next_number_is, on_host};
use crate::stored::orders::{self, ACCOUNTS, Outside};
use crate::stored::server::Server;
use crate::stored::{
    DATABASES, DATABASES_HOST, WORLD_KEYS, config, confined, long_lines, quorate, with_databases,
    with_places,
};

/// The host of the cluster that takes the backup.
const HOST: u8 = 5;
/// The keys that both places have once their durable call has arrived.
const KEYS: [&str; 4] = ["ann", "asking", "away", "large"];

#[test]
fn a_backup_of_version_2_keeps_its_confinement_and_is_restored() {
    let (dir, backup) = (TempDir::new().expect("a directory"), data("confined.jsonl"));
    let config = with_places(config(dir.path(), HOST));
    on_host(HOST, async {
        let verified = quorate(&config, "verify", &[&backup]).await;
        verified.expect("the backup is whole");

        // This cluster has no database, so all its regions would store the place.
        let node = join(&config, |it| orders::accounts(it, &Outside::now())).await;
        let restore = "restore --name accounts@eu --unsent run --overdue run";
        let refusal = answer(async || match quorate(&config, restore, &[&backup]).await {
            Err(why) if !why.contains("--leave-confinement") => Err(why),
            outcome => Ok(outcome),
        });
        let refusal = refusal.await.expect_err("the place is confined");
        assert!(refusal.contains("confined to r0"), "{refusal}");

        let restore = format!("{restore} --leave-confinement");
        answer(async || quorate(&config, &restore, &[&backup]).await).await;
        place_is_whole(&node, &config, "eu").await;
    });
}

#[test]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
fn shards_open_in_their_databases_and_finish_their_move() {
    let (copy, server) = (copy_of("databases"), loaded_server());
    // The list places only new shards, so its order must not matter.
    let config = config(copy.path(), DATABASES_HOST);
    let config = confined(with_databases(config, &server, &["c", "b", "a"]));
    let world = |database| {
        let keys = "SELECT key FROM quorate_records WHERE name = 'stored/accounts.at-world'";
        let keys = server.sql(database, keys);
        keys.lines().map(str::to_owned).collect::<Vec<_>>()
    };
    assert_eq!(world("c"), [""; 0]);

    on_host(DATABASES_HOST, async {
        let program = |it| orders::accounts(it, &Outside::now()).confine_at(ACCOUNTS, "eu");
        let node = join(&config, program).await;
        // No command asks for the move again, so only the markers tell the shards of it.
        becomes(true, async || Some(!world("c").is_empty())).await;
        for place in ["eu", "world"] {
            place_is_whole(&node, &config, place).await;
        }
        let command = "move-records accounts@world --to a,b,c";
        answer(async || quorate(&config, command, &[]).await).await;

        let accounts = node.keyed(ACCOUNTS).at("world");
        for key in keys_of("world").iter().filter(|it| it.contains('-')) {
            has_lines(&accounts, key, &[key]).await;
            next_number_is(&accounts.get(key), 2).await;
        }
        let mut stored = DATABASES.map(world).concat();
        stored.sort();
        assert_eq!(stored, keys_of("world"));
    });
}

#[test]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
fn a_marker_keeps_its_place_confined_when_the_configuration_does_not() {
    let (copy, server) = (copy_of("databases"), loaded_server());
    let config = config(copy.path(), DATABASES_HOST);
    let config = with_databases(config, &server, &["a", "b", "c"]);
    on_host(DATABASES_HOST, async {
        let node = join(&config, |it| orders::accounts(it, &Outside::now())).await;
        let accounts = node.keyed(ACCOUNTS);
        has_lines(&accounts.at("world"), "ann", &["in world"]).await;
        becomes(true, async || {
            let status = quorate(&config, "status", &[]).await.err()?;
            Some(status.contains("confined to r0"))
        })
        .await;
    });
}

/// Starts a server with the stored contents of all databases.
fn loaded_server() -> Server {
    let server = Server::start(&DATABASES);
    for name in DATABASES {
        server.load(name, &data(&format!("databases/{name}.sql")));
    }
    server
}

/// Checks the keys of a place, and the accounts that both places have.
async fn place_is_whole(node: &Cluster, config: &ConfigBuilder, place: &str) {
    let (name, accounts) = (format!("accounts@{place}"), node.keyed(ACCOUNTS).at(place));
    deliver(config, &name).await;
    has_lines(&accounts, "asking", &["reply of away: Ok(1)"]).await;
    has_lines(&accounts, "away", &["question of asking"]).await;
    has_lines(&accounts, "ann", &[format!("in {place}")]).await;
    has_lines(&accounts, "large", &long_lines()).await;
    next_number_is(&accounts.get("large"), 11).await;
    assert_eq!(keys(config, &name).await, keys_of(place));
}

/// Returns all keys of a place, in their order.
fn keys_of(place: &str) -> Vec<String> {
    let numbers = (0..WORLD_KEYS).filter(|_| place == "world");
    let mut keys: Vec<_> = numbers.map(|it| format!("world-{it}")).collect();
    keys.extend(KEYS.map(str::to_owned));
    keys.sort();
    keys
}
