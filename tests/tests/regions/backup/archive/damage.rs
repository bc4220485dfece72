//! A real folder: each missing, cut or changed object gives an error, and never a wrong state (H9).

use std::fs;
use std::path::{Path, PathBuf};

use tests::three_regions::until;

use super::super::cart::{add, only_till};
use super::super::world::World;
use super::{ArchiveFolder, mark};

#[tokio::test(flavor = "multi_thread")]
async fn damage_and_a_wrong_key_give_errors_and_never_a_wrong_state() {
    let archive = ArchiveFolder::new();
    let world = archive.world(only_till).await;
    add(&world.till(), 1).await;
    let work = async {
        add(&world.till(), 2).await;
        (mark().await, add(&world.till(), 3).await).0
    };
    let moment = world.archiving(work).await;
    let whole = extracted(&world, &moment).await.unwrap();
    assert!(whole.contains("[1,2]"), "{whole}");

    let objects = objects_in(archive.0.path());
    // An interrupted copy leaves such files, which are no objects.
    for path in &objects {
        fs::write(path.with_extension("3f2a9c1b.partial"), "part").unwrap();
    }
    world.run("archive verify").await.unwrap();
    let mut refusals = 0;
    for path in &objects {
        let bytes = fs::read(path).unwrap();
        assert!(
            !bytes.windows(5).any(|it| it == b"items"),
            "an object is not encrypted"
        );
        let changed = (0..bytes.len()).step_by(23).map(|index| {
            let mut changed = bytes.clone();
            changed[index] ^= 1;
            changed
        });
        let cut = [0, 1, bytes.len() / 2, bytes.len() - 1].map(|it| bytes[..it].to_vec());
        let other = fs::read(objects.iter().find(|it| *it != path).unwrap()).unwrap();
        for damaged in changed
            .chain(cut)
            .chain([other, [&bytes[..], b"\n"].concat()])
        {
            fs::remove_file(path).unwrap();
            fs::write(path, damaged).unwrap();
            let name = path.file_name().unwrap().to_str().unwrap();
            world.refuses("archive verify", name).await;
            match extracted(&world, &moment).await {
                Ok(state) => assert_eq!(state, whole, "{name} is damaged"),
                Err(why) => refusals += usize::from(why.contains(name)),
            }
        }
        fs::remove_file(path).unwrap();
        // The loss of the newest segments looks as if the command had stopped earlier.
        if let Ok(state) = extracted(&world, &moment).await {
            assert!(
                state == whole || state.contains("is an earlier moment"),
                "{state}"
            );
        }
        fs::write(path, bytes).unwrap();
    }
    assert!(
        refusals > 20,
        "only {refusals} damages were in needed objects"
    );

    let key = archive.0.path().join("key");
    fs::write(&key, "another key, which is long enough").unwrap();
    for command in ["archive verify", "archive run"] {
        world
            .refuses(command, "no key in archive.key_file fits")
            .await;
    }
    world.has_no_history("till").await;
    // An editor may add a byte order mark and carriage returns.
    fs::write(
        &key,
        format!("\u{feff}{}\r\n\r\n{} \r\n", "n".repeat(32), "k".repeat(32)),
    )
    .unwrap();
    assert_eq!(extracted(&world, &moment).await, Ok(whole));
    fs::write(&key, "short").unwrap();
    world
        .refuses("archive verify", "at least 32 characters")
        .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: .ci/run scenarios"]
async fn an_earlier_copy_takes_the_place_of_a_damaged_one() {
    let archive = ArchiveFolder::new();
    let world = archive.world(only_till).await;
    let bases = || {
        let mut objects = objects_in(archive.0.path());
        objects.retain(|it| it.parent().unwrap().ends_with("bases"));
        objects
    };
    // Each of two commands that start together takes a base.
    let work = async {
        until("two bases", async || (bases().len() == 2).then_some(())).await;
        add(&world.till(), 1).await;
    };
    tokio::select! {
        biased;
        ended = world.run("archive run") => panic!("the command has ended: {ended:?}"),
        () = world.archiving(work) => {}
    }

    let mut fall_backs = 0;
    for path in bases() {
        let bytes = fs::read(&path).unwrap();
        fs::write(&path, "damaged").unwrap();
        drop(fs::remove_file(world.folder.path("a.jsonl")));
        let output = world.run("archive extract --at latest a.jsonl").await;
        fall_backs += usize::from(output.unwrap().contains("so an earlier copy"));
        let states = world.folder.run("export a.jsonl").await.unwrap();
        assert!(states.contains("[1]"), "{states}");
        fs::write(&path, bytes).unwrap();
    }
    assert_eq!(fall_backs, 1);
}

/// Returns the export of a moment, or else the warning that an earlier one was taken.
async fn extracted(world: &World, moment: &str) -> Result<String, String> {
    drop(fs::remove_file(world.folder.path("a.jsonl")));
    let output = world
        .run(&format!("archive extract --at {moment} a.jsonl"))
        .await?;
    if output.contains("is an earlier moment") {
        return Ok(output);
    }
    world.folder.run("export a.jsonl").await
}

fn objects_in(folder: &Path) -> Vec<PathBuf> {
    let entries = |folder: PathBuf| {
        fs::read_dir(folder)
            .into_iter()
            .flatten()
            .map(|it| it.unwrap().path())
    };
    entries(folder.to_owned())
        .flat_map(entries)
        .flat_map(entries)
        .collect()
}
