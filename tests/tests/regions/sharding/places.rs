//! Keys run in the regions of their place, and regional names can be called from every region.

mod names;
mod regional;
mod sends;

use std::ffi::OsString;

use quorate_regions::prelude::*;
use quorate_regions::testing::{TestCluster, TestNode};
use quorate_regions::{Client, cli};
use tests::simulate;
use tests::three_regions::until;

static NOTES: Name<Note> = Name::new("notes");
static JOBS: Name<ClusterSupervisor<Note, u32>> = Name::new("jobs");
const PATIENCE: Duration = Duration::from_mins(1);

#[message]
#[derive(Clone, Default)]
struct Page {
    text: String,
    next: Option<ActorRef<Note>>,
}

#[actor]
struct Note(#[autosaved] Page);

#[actor]
impl Note {
    pub fn write(&mut self, page: Page) {
        self.0 = page;
    }

    pub fn page(&self) -> Page {
        self.0.clone()
    }

    pub fn describe(&mut self, cx: &mut Context<Self>) -> String {
        let (place, node) = (cx.place().unwrap_or("none"), &cx.system().node().name);
        format!("{} of {place} on {node}", self.0.text)
    }
}

async fn write(note: &ActorRef<Note>, text: &str, next: Option<ActorRef<Note>>) {
    let text = text.to_owned();
    let page = Page { text, next };
    until("a save", async || note.write(page.clone()).await.ok()).await;
}

/// Waits until the description of a note begins with these words.
async fn until_it_is(note: &ActorRef<Note>, words: &'static str) {
    until(words, async || {
        note.describe()
            .await
            .ok()
            .filter(|it| it.starts_with(words))
    })
    .await;
}

async fn next_of(note: &ActorRef<Note>) -> ActorRef<Note> {
    until("a saved ref", async || note.page().await.ok()?.next).await
}

async fn assert_fails(note: ActorRef<Note>, words: &str) {
    let error = note.describe().await.expect_err("no actor").to_string();
    assert!(error.contains(words), "{error}");
}

async fn client_beside(node: &TestNode) -> Client {
    let config = Config::load(node.config_file()).expect("a valid file");
    Client::connect(config).await.expect("a node answers")
}

/// Repeats a command of `quorate` until its output has these words.
async fn until_it_prints(node: &TestNode, command: &[&str], words: &'static str) {
    let file = node.config_file().to_str().expect("text");
    let all = [&["quorate", "--config", file], command].concat();
    until(words, async || {
        let mut output = Vec::new();
        cli::run(all.iter().map(OsString::from), &mut output, false).await;
        String::from_utf8_lossy(&output)
            .contains(words)
            .then_some(())
    })
    .await;
}

#[test]
fn a_key_runs_in_the_first_region_of_its_place_fails_over_to_the_next_and_returns() {
    simulate(async || {
        let site = TestCluster::start_with(
            &[("east", 1), ("south", 1), ("west", 1)],
            |it| {
                it.set("singletons.notes.places.eu", ["west", "south", "east"])
                    .set("singletons.notes.places.us", ["east", "west"])
                    .set("singletons.jobs.places.eu", ["south"])
                    .set("singletons.billing.lock_delay", "0s")
            },
            |node| {
                node.keyed(NOTES, |_| Note::spec())
                    .supervisor(JOBS, |_, _| Note::spec())
            },
        );
        let site = site.await.expect("it starts");
        site.settle().await.expect("it settles");
        let east = site.node("east", 0);
        let (notes, jobs) = (east.keyed(NOTES), east.supervisor(JOBS));
        assert_eq!([notes.own_place(), jobs.own_place()], [Some("us"), None]);
        assert_fails(notes.get("ann"), "unplaced = true").await;
        assert_fails(notes.at("asia").get("ann"), "no place \"asia\"").await;

        let [eu, us] = ["eu", "us"].map(|it| notes.at(it).get("ann"));
        write(&us, "coffee", None).await;
        write(&eu, "tea", Some(us.clone())).await;
        until_it_is(&us, "coffee of us on east").await;
        for key in 0..16 {
            until_it_is(&notes.at("eu").get(&key.to_string()), " of eu on west").await;
        }
        let client = client_beside(east).await;
        let from_outside = client.keyed(NOTES).at("eu").get("ann");
        until_it_is(&from_outside, "tea of eu on west").await;
        let started = client.supervisor(JOBS).at("eu").start_or_get("a", 1).await;
        started.expect("it starts");
        until_it_is(&jobs.at("eu").get("a"), " of eu on south").await;

        until_it_prints(east, &["status"], "global/notes@eu").await;
        until_it_prints(east, &["keys", "notes@eu"], "ann\n").await;
        until_it_prints(east, &["keys", "notes"], "mean \"notes@eu\"").await;
        let file = east.config_file().to_str().expect("text");
        until_it_prints(east, &["check", file], "billing] has no `home`").await;

        site.kill("west").await;
        until_it_is(&from_outside, "tea of eu on south").await;
        assert_eq!(next_of(&eu).await, us);
        write(&eu, "milk", None).await;
        site.restart("west").await.expect("it starts");
        until_it_is(&eu, "milk of eu on west").await;
        let seen = from_outside.describe().timeout(PATIENCE).await;
        assert!(seen.expect("the ref follows").starts_with("milk of eu"));
    });
}
