//! Records on a real volume that is too small for them.

use std::process::Command;

use quorate::prelude::*;
use quorate_regions::testing::TestCluster;
use tests::PATIENCE;
use tests::test_process::TestProcess;
use tests::three_regions::until;

static FILES: Name<File> = Name::new("files");
static LINES: quorate::durable::Table<u8, String> = quorate::durable::Table::new("lines");
/// Set in the process that has the small volume.
pub(crate) const INSIDE: &str = "TEST_SMALL_VOLUME";
const FILE_BYTES: usize = 100_000;
/// Runs its arguments with a small volume at `TMPDIR`.
const ON_SMALL_VOLUME: [&str; 7] = [
    "unshare",
    "--map-root-user",
    "--mount",
    "sh",
    "-c",
    r#"mount -t tmpfs -o size=192m tmpfs "$TMPDIR" && exec "$@""#,
    "sh",
];

#[actor]
struct File(#[autosaved] (u32, String));

#[actor]
impl File {
    pub async fn write(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        self.0 = (self.0.0 + 1, "x".repeat(FILE_BYTES));
        cx.save(&self.0).await
    }

    pub async fn put(&mut self, line: u8, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.put(LINES, &line, &"x".repeat(5_000)).await
    }

    pub async fn remove_all(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        (1..=u8::MAX)
            .fold(cx.remove(LINES, &0), |all, it| all.remove(LINES, &it))
            .await
    }
}

pub(crate) async fn run_on_small_volume(test: impl Fn()) {
    let dir = tempfile::tempdir().expect("a directory");
    let variables = [("TMPDIR", dir.path().to_str().expect("text")), (INSIDE, "")];
    let mut probe = Command::new(ON_SMALL_VOLUME[0]);
    let probe = probe
        .args(&ON_SMALL_VOLUME[1..])
        .arg("true")
        .envs(variables);
    if !probe.status().is_ok_and(|status| status.success()) {
        return tests::skip("volumes cannot be mounted here");
    }
    let (status, errors) = TestProcess::start_by(&ON_SMALL_VOLUME, test, &variables)
        .ended()
        .await;
    assert!(status.success(), "{errors}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(quorate_portable), ignore = "slow: .ci/run scenarios")]
async fn a_full_disk_refuses_saves_after_a_warning_loses_none_and_deletes_make_room() {
    if std::env::var_os(INSIDE).is_none() {
        let test = a_full_disk_refuses_saves_after_a_warning_loses_none_and_deletes_make_room;
        return run_on_small_volume(test).await;
    }
    let site = TestCluster::start(&[("solo", 1)], |node| node.keyed(FILES, |_| File::spec()));
    let site = site.await.expect("it starts");
    let node = site.node("solo", 0);
    let (mut keys, mut was_warned) = (Vec::new(), false);
    loop {
        let key = keys.len().to_string();
        match node.keyed(FILES).get(&key).write().timeout(PATIENCE).await {
            Ok(Ok(())) => keys.push(key),
            Err(CallError::NotSaved(SaveError::Full)) => break,
            _ => {}
        }
        // A node looks at its disk from time to time. No real disk fills up within a second.
        let volume = rustix::fs::statvfs(std::env::temp_dir()).expect("the volume");
        if !was_warned && 2 * volume.f_bavail < volume.f_blocks {
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
        let status = node.cluster().status().await.expect("the node runs");
        was_warned |= status.problems().join("\n").contains("will soon be full");
    }
    assert!(was_warned && keys.len() > 100, "{} keys", keys.len());

    node.restart().await.expect("it starts on the full disk");
    let files = node.keyed(FILES);
    for key in &keys {
        let text = until("a read", async || files.saved(key).await.ok()).await;
        assert_eq!(
            text.map(|it: (u32, String)| it.1.len()),
            Some(FILE_BYTES),
            "{key}"
        );
        until("a delete", async || files.forget(key).await.ok()).await;
    }
    let file = files.get("new");
    until("a save", async || file.write().await.ok()?.ok()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_full_disk_takes_removals_and_the_delete_of_a_key_whose_save_is_stuck() {
    if std::env::var_os(INSIDE).is_none() {
        let test = a_full_disk_takes_removals_and_the_delete_of_a_key_whose_save_is_stuck;
        return run_on_small_volume(test).await;
    }
    let site = TestCluster::start(&[("solo", 1)], |node| node.keyed(FILES, |_| File::spec()));
    let site = site.await.expect("it starts");
    let files = site.node("solo", 0).keyed(FILES);
    let file = files.get("a");
    // The rows are the line, its schema and its space.
    let has_rows =
        async |count| (site.row_counts("files").await.get("solo") == Some(&count)).then_some(());
    until("rows", async || {
        file.put(0).await.ok()?.ok()?;
        has_rows(3).await
    })
    .await;
    until("a save", async || file.write().await.ok()?.ok()).await;

    leave_free(36);
    // Each line is new, because replacing one that is still in the record needs no room.
    let mut lines = 1..=u8::MAX;
    until("a refusal", async || {
        file.write().await.ok()?.ok()?;
        (file.put(lines.next()?).await == Err(CallError::NotSaved(SaveError::Full))).then_some(())
    })
    .await;
    until("removals", async || file.remove_all().await.ok()?.ok()).await;
    until("fewer rows", async || has_rows(2).await).await;

    leave_free(16);
    until("a stuck save", async || {
        let error = file.write().timeout(PATIENCE).await.err()?;
        matches!(error, CallError::NotSaved(_)).then_some(())
    })
    .await;
    until("a delete", async || files.forget("a").await.ok()).await;
}

/// Fills the volume, whose reserve is 48 MiB.
fn leave_free(mebibytes: u64) {
    let volume = rustix::fs::statvfs(std::env::temp_dir()).expect("the volume");
    let bytes = volume.f_bavail * volume.f_frsize - (mebibytes << 20);
    let path = std::env::temp_dir().join(format!("filler-{mebibytes}"));
    std::fs::write(path, vec![1; bytes as usize]).expect("it fits");
}
