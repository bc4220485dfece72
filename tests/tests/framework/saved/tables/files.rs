//! The rows of a `FileStore` outlive their process, and their loss or damage is never silent.

use std::fs;
use std::path::PathBuf;

use quorate::durable::{FileStore, ReadError, StateStore as _};
use quorate::host::{RowSpace, SpaceId};
use tempfile::TempDir;
use tests::PATIENCE;
use tests::test_process::{TestProcess, run_alone};

use super::{book, books, close, fill, open, record};

const PATH_VAR: &str = "TEST_SHELF_PATH";

struct Home(TempDir);

impl Home {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn state_file(&self) -> PathBuf {
        self.0.path().join("shelf")
    }

    fn store(&self) -> FileStore {
        FileStore::new(self.state_file())
    }

    fn row_files(&self) -> Vec<PathBuf> {
        let files = self.0.path().join("shelf.rows").read_dir();
        files
            .into_iter()
            .flatten()
            .map(|it| it.unwrap().path())
            .filter(|it| it.extension().is_none_or(|it| it != "save"))
            .collect()
    }

    /// Returns a copy of a filled store, which no task has open, and the file of its rows.
    async fn filled() -> (Self, PathBuf) {
        let (first, copy) = (Self::new(), Self::new());
        fill(&first.store()).await;
        // An empty write ends all earlier ones, and a load closes their files.
        first.store().rows().unwrap().write(vec![]).await.unwrap();
        first.store().load().await.unwrap();
        for name in ["shelf", "shelf.rows"] {
            fs::rename(first.0.path().join(name), copy.0.path().join(name)).unwrap();
        }
        let file = copy.row_files().remove(0);
        (copy, file)
    }
}

#[tokio::test]
async fn t7_a_small_actor_has_only_its_state_file() {
    let home = Home::new();
    let shelf = open(&home.store()).await;
    for key in 1..=10 {
        assert_eq!(
            shelf.add(100).once(key.to_string()).timeout(PATIENCE).await,
            Ok(key)
        );
    }
    assert!(home.state_file().exists() && !home.0.path().join("shelf.rows").exists());
}

#[tokio::test]
async fn a_file_serves_one_actor_at_a_time() {
    let (home, system) = (Home::new(), quorate::System::new("library"));
    let start = async || {
        let spec = super::Shelf::spec().store(home.store());
        system.spawn(spec).await.map_err(|it| it.to_string())
    };
    let first = open(&home.store()).await;
    assert_eq!(first.count_up().timeout(PATIENCE).await, Ok(1));
    assert!(start().await.unwrap_err().contains("another actor uses"));
    close(first).await;

    // Another process would hold this lock.
    let lock = fs::File::open(home.0.path().join("shelf.lock")).unwrap();
    lock.lock().unwrap();
    assert!(start().await.unwrap_err().contains("another actor uses"));
    lock.unlock().unwrap();
    let next = start().await.unwrap();
    assert_eq!(next.count_up().timeout(PATIENCE).await, Ok(2));
}

#[tokio::test]
async fn two_stores_share_a_path_and_no_write_overtakes_a_later_one() {
    let home = Home::new();
    fs::create_dir(home.0.path().join("other")).unwrap();
    let store = FileStore::new(home.0.path().join("other/../shelf"));
    let (first, second) = (home.store().rows().unwrap(), store.rows().unwrap());
    let space = RowSpace {
        id: SpaceId(1),
        end: None,
    };
    let key = || (space.id, "key".into());
    first.create(space).await.unwrap();
    let late = first.write(vec![(key(), Some("old".into()))]);
    second
        .write(vec![(key(), Some("new".into()))])
        .await
        .unwrap();
    assert!(late.await.is_err());
    first.create(space).await.unwrap();
    assert_eq!(first.get(vec![key()]).await, Ok(vec![Some("new".into())]));

    // The name of the file and the bytes of a row are stored for ever.
    let file = fs::read(home.0.path().join(format!("shelf.rows/{:032}.redb", 1))).unwrap();
    assert!(file.windows(6).any(|it| it == b"keynew"));

    let late = first.create(space);
    store.save(None).await.unwrap();
    assert!(late.await.is_err() && home.row_files().is_empty());
}

#[tokio::test]
async fn beyond_the_files_that_stay_open_reads_write_nothing_and_find_damage() {
    if run_alone(beyond_the_files_that_stay_open_reads_write_nothing_and_find_damage) {
        return;
    }
    let home = Home::new();
    let rows = home.store().rows().unwrap();
    for id in (0..70).map(SpaceId) {
        rows.create(RowSpace { id, end: None }).await.unwrap();
        let (key, value) = ((id, "key".into()), Some("value".into()));
        rows.write(vec![(key.clone(), value.clone())])
            .await
            .unwrap();
        let file = home.0.path().join(format!("shelf.rows/{id}.redb"));
        let mut bytes = fs::read(&file).unwrap();
        assert_eq!(rows.get(vec![key.clone()]).await, Ok(vec![value]));
        assert!(fs::read(&file).unwrap() == bytes, "{id}");
        if id == SpaceId(69) {
            flip_each(&mut bytes, b"keyvalue");
            fs::write(&file, bytes).unwrap();
            assert!(rows.get(vec![key]).await.is_err());
        }
    }
}

#[tokio::test]
async fn t8_a_load_deletes_the_files_that_a_crash_has_left_unless_the_state_is_damaged() {
    let (home, file) = Home::filled().await;
    for name in [format!("{:032}.redb", 1), format!("{:032}.new", 2)] {
        fs::write(file.with_file_name(name), "left").unwrap();
    }
    home.store().load().await.unwrap();
    assert_eq!(home.row_files(), [&*file]);
    // Only a file of an earlier release can be damaged without being refused.
    let state = record(&home.store()).await;
    let state = [&state.shape.to_le_bytes()[..], &state.bytes].concat();
    for at in 0..state.len() {
        let mut damaged = state.clone();
        damaged[at] ^= 1;
        fs::write(home.state_file(), damaged).unwrap();
        home.store().load().await.unwrap();
        assert!(file.exists(), "{at}");
    }
    // A crash has interrupted the deletion of the state.
    fs::rename(home.state_file(), home.0.path().join("shelf.deleted")).unwrap();
    assert_eq!(home.store().load().await, Ok(None));
    assert_eq!(home.0.path().read_dir().unwrap().count(), 0);
}

#[tokio::test]
async fn a_start_without_the_state_file_fails_and_keeps_the_tables() {
    let (home, _) = Home::filled().await;
    let away = home.0.path().join("away");
    fs::rename(home.state_file(), &away).unwrap();
    let refusal = home.store().load().await.unwrap_err().to_string();
    assert!(refusal.contains("put the file back"), "{refusal}");

    fs::rename(away, home.state_file()).unwrap();
    let shelf = open(&home.store()).await;
    let books = shelf.all().timeout(PATIENCE).await.unwrap().unwrap();
    assert_eq!(books.len(), 20);
}

#[tokio::test]
async fn a_crash_before_the_first_save_does_not_keep_the_actor_from_starting() {
    let (home, id) = (Home::new(), SpaceId(1));
    let rows = home.store().rows().unwrap();
    rows.create(RowSpace { id, end: None }).await.unwrap();
    assert_eq!(home.store().load().await, Ok(None));
    assert!(home.row_files().is_empty());
}

#[tokio::test]
async fn a_start_reads_no_rows_and_a_missing_or_damaged_file_is_an_error() {
    let damages: [fn(&mut Vec<u8>); 6] = [
        |_| {},
        Vec::clear,
        |it| it.truncate(it.len() / 2),
        |it| it[4_096..].fill(0),
        |it| flip_each(it, b"\x01books\0\x21\x07"),
        |it| flip_each(it, &[7; 500]),
    ];
    for (index, damage) in damages.into_iter().enumerate() {
        let (home, file) = Home::filled().await;
        let mut bytes = fs::read(&file).unwrap();
        damage(&mut bytes);
        fs::remove_file(&file).unwrap();
        if index > 0 {
            fs::write(&file, bytes).unwrap();
        }
        let shelf = open(&home.store()).await;
        assert_eq!(shelf.add(1).timeout(PATIENCE).await, Ok(21));
        let one = shelf.get(7).timeout(PATIENCE).await.unwrap().err();
        for error in [one, shelf.all().timeout(PATIENCE).await.unwrap().err()] {
            assert!(
                matches!(&error, Some(ReadError::Unavailable(it)) if it.contains(".redb")),
                "{index}: {error:?}"
            );
        }
        assert_eq!(shelf.get(21).await, Ok(Ok(Some(book(21, 1)))));
        assert_eq!(shelf.clear().timeout(PATIENCE).await, Ok(Ok(())));
        assert!(!file.exists());
    }
}

/// Changes one bit wherever `part` begins.
fn flip_each(bytes: &mut [u8], part: &[u8]) {
    for at in 0..bytes.len() {
        if bytes[at..].starts_with(part) {
            bytes[at] ^= 0x40;
        }
    }
}

#[tokio::test]
async fn a_process_that_adds_books() {
    let Ok(path) = std::env::var(PATH_VAR) else {
        return;
    };
    let shelf = open(&FileStore::new(path)).await;
    for key in 1..10_000 {
        assert_eq!(
            shelf
                .add(1_000)
                .once(format!("{key:200}"))
                .timeout(PATIENCE)
                .await,
            Ok(key)
        );
        println!("added {key}");
    }
}

#[tokio::test]
async fn a_killed_process_loses_no_entry_and_runs_no_call_twice() {
    let (home, mut count) = (Home::new(), 0);
    let path = home.state_file();
    for further in [5, 1, 9, 2, 40, 17, 23] {
        let mut process = TestProcess::start(
            a_process_that_adds_books,
            &[(PATH_VAR, path.to_str().unwrap())],
        );
        let confirmed = count + further;
        while process.next_line().await != format!("added {confirmed}") {}
        process.kill().await;

        // The check uses a copy, so that the next process finds the files as the kill left them.
        let copy = Home::new();
        fs::create_dir(copy.0.path().join("shelf.rows")).unwrap();
        for file in home.row_files().iter().chain([&path]) {
            fs::copy(
                file,
                copy.0.path().join(file.strip_prefix(&home.0).unwrap()),
            )
            .unwrap();
        }
        let shelf = open(&copy.store()).await;
        count = shelf.count().await.unwrap();
        assert!(count >= confirmed);
        assert_eq!(
            shelf.all().timeout(PATIENCE).await,
            Ok(Ok(books(count, 1_000)))
        );
        close(shelf).await;
    }
}

#[tokio::test]
async fn a_state_file_that_is_older_than_its_rows_is_refused() {
    let (home, _) = Home::filled().await;
    let older = fs::read(home.state_file()).unwrap();
    fill(&home.store()).await;
    fs::write(home.state_file(), older).unwrap();
    let error = home.store().load().await.unwrap_err().to_string();
    assert!(error.contains("is older than the entries"), "{error}");
}

#[tokio::test]
async fn a_store_goes_on_from_files_that_were_restored_while_it_existed() {
    let (home, file) = Home::filled().await;
    let copies = [home.state_file(), file.with_extension("save"), file];
    let copies = copies.map(|path| (fs::read(&path).unwrap(), path));
    let store = home.store();
    fill(&store).await;
    store.rows().unwrap().write(vec![]).await.unwrap();
    store.load().await.unwrap();
    for (bytes, path) in copies {
        fs::write(path, bytes).unwrap();
    }
    let all = open(&store).await.all().timeout(PATIENCE).await;
    assert_eq!(all, Ok(Ok(books(20, 1_000))));
}
