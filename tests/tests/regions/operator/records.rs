//! An operator sees the amounts of records, their keys, and the state of one key.

use quorate::prelude::*;
use quorate_regions::cli::Exit;
use quorate_regions::testing::TestCluster;
use serde_json::{Value, json};
use tests::three_regions::{ONE_NODE_EACH, until};

use super::admin::get;
use super::{ask, until_it_says};

static NOTES: Name<Note> = Name::new("notes");
const HOUR: Duration = Duration::from_hours(1);

#[actor]
struct Note(#[autosaved] String);

#[actor]
impl Note {
    pub fn write(&mut self, text: String) {
        self.0 = text;
    }

    pub async fn set_alarm(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.remind("alarm", |me| me.ring(), HOUR).await
    }

    /// Never returns, so its reminder stays due.
    pub async fn ring(&mut self) {
        std::future::pending::<()>().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_command_shows_amounts_late_reminders_keys_and_states() {
    let cluster = TestCluster::start_with(
        &ONE_NODE_EACH,
        |config| config.set("admin.listen", "127.0.0.1:0"),
        |node| {
            node.keyed(NOTES, |key| match key {
                "viewed" => Note::spec().view(|text: &String| json!({ "text": text })),
                _ => Note::spec().forget_after(100 * HOUR),
            })
        },
    );
    let cluster = cluster.await.expect("it starts");
    let node = cluster.node("west", 0);
    until_it_says(node, "move-records notes --to regions", "are in regions").await;
    for key in ["ann", "bob", "viewed", "two\nlines"] {
        let note = node.keyed(NOTES).get(key);
        until("a save", async || note.write("milk, tea".into()).await.ok()).await;
    }
    let bob = node.keyed(NOTES).get("bob");
    until("a reminder", async || bob.set_alarm().await.ok()?.ok()).await;

    until_it_says(node, "status", "global/notes\tregions\t4\t").await;
    until_it_says(node, "status", "\t1\t0\t0\t\nThe fullest region is ").await;
    let keys = async |options: &str| ask(node, format!("keys notes {options}").trim()).await;
    assert_eq!(
        keys("").await,
        (Exit::Well, "ann\nbob\ntwo\\nlines\nviewed\n".into())
    );
    assert_eq!(keys("--prefix b").await.1, "bob\n");
    assert_eq!(keys("--after u").await.1, "viewed\n");

    let (exit, text) = ask(node, "state notes bob").await;
    assert_eq!(exit, Exit::Well, "{text}");
    for part in [
        "saved: 2",
        "expires: 2",
        "reminder \"alarm\": ring at 2",
        "state: \"milk, tea\"\n",
    ] {
        assert!(text.contains(part), "{part} in {text}");
    }
    let (_, text) = ask(node, "state notes viewed").await;
    assert!(
        text.ends_with("state: {\"text\":\"milk, tea\"}\n"),
        "{text}"
    );
    for (command, reason) in [
        ("state notes eve", "no record"),
        ("keys ntoes", "mean \"notes\""),
    ] {
        let (exit, text) = ask(node, command).await;
        assert!(exit == Exit::Problem && text.contains(reason), "{text}");
    }

    cluster.pass(2 * HOUR).await;
    let admin = node.cluster().admin_addr().expect("it listens");
    until("a late reminder and three disks over HTTP", async || {
        let (_, text) = get(admin, "/records", None).await?;
        let answer: Value = serde_json::from_str(&text).ok()?;
        let (notes, disks) = (&answer["names"][0], answer["disks"].as_array()?);
        let of_name = ["bytes", "undeliverable", "silent_shards"].map(|it| &notes[it]);
        let of_disk = ["used_bytes", "room_bytes", "percent"].map(|it| &answer["disks"][0][it]);
        let has_numbers = of_name.into_iter().chain(of_disk).all(Value::is_u64);
        (has_numbers
            && notes["records"] == 4
            && notes["due"] == 1
            && notes["late"] == 1
            && disks.len() == 3)
            .then_some(())
    })
    .await;
}
