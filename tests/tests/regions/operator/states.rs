//! States and arguments appear as JSON, and over HTTP only for an operator's token.

use quorate::prelude::*;
use quorate_regions::testing::TestCluster;
use quorate_regions::{ClusterBuilder, ClusterSupervisor};
use serde_json::{Value, json};
use tests::simulate;
use tests::three_regions::{ONE_NODE_EACH, REGIONS, until};

use super::admin::get;
use super::{ask, start};

static DIARIES: Name<Diary> = Name::new("diaries");
static DRAFTS: Name<ClusterSupervisor<Diary, Entry>> = Name::new("drafts");
const TEXT: &str = "private \"é\"\n\0\x1b[2J\x7f\u{9b}\u{202e}";
const TOKEN: &str = "sesame";

#[message]
#[derive(Default)]
struct Entry {
    id: u64,
    text: String,
}

fn entry() -> Entry {
    Entry {
        id: u64::MAX,
        text: TEXT.to_owned(),
    }
}

fn as_json(entry: &Entry) -> Value {
    json!({ "id": entry.id, "text": entry.text })
}

fn parsed(text: &str) -> Value {
    serde_json::from_str(text).expect(text)
}

#[actor]
struct Diary(#[autosaved] Entry);

#[actor]
impl Diary {
    pub fn write(&mut self) {
        self.0 = entry();
    }
}

fn program(node: ClusterBuilder) -> ClusterBuilder {
    let node = node.keyed(DIARIES, |key| match key {
        "indented" => Diary::spec().view(|it: &Entry| format!("{:#}", as_json(it))),
        _ => Diary::spec(),
    });
    node.supervisor(DRAFTS, |_, _: Entry| Diary::spec())
}

async fn save(diary: &ActorRef<Diary>) {
    until("a save", async || diary.write().await.ok()).await;
}

#[test]
fn the_command_prints_valid_json_that_cannot_steer_a_terminal() {
    simulate(async || {
        let cluster = start(&ONE_NODE_EACH, program).await;
        let node = cluster.node("east", 0);
        let (diaries, drafts) = (node.keyed(DIARIES), node.supervisor(DRAFTS));
        drafts.start("bob", entry()).await.expect("it starts");
        for diary in [
            diaries.get("ann"),
            diaries.get("indented"),
            drafts.get("bob"),
        ] {
            save(&diary).await;
        }
        for region in REGIONS {
            for (command, label) in [
                ("state diaries ann", "state: "),
                ("state diaries indented", "state: "),
                ("state drafts bob", "state: "),
                ("state drafts bob", "arguments: "),
            ] {
                let (_, text) = ask(cluster.node(region, 0), command).await;
                let line = text.lines().find_map(|it| it.strip_prefix(label));
                let line = line.expect(&text);
                assert_eq!(parsed(line), as_json(&entry()), "{command}");
                assert!(!line.contains(char::is_control) && !line.contains('\u{202e}'));
            }
        }
    });
}

/// Starts one node that serves HTTP, and saves the diary `a&b`.
async fn serving(has_token: bool, may_write: bool) -> TestCluster {
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&file, TOKEN).expect("it is written");
    let cluster = TestCluster::start_with(
        &[("east", 1)],
        |mut config| {
            if has_token {
                config = config.set("admin.token_file", file.path().to_owned());
            }
            config
                .set("admin.listen", "127.0.0.1:0")
                .set("admin.write", may_write)
        },
        program,
    );
    let cluster = cluster.await.expect("it starts");
    save(&cluster.node("east", 0).keyed(DIARIES).get("a&b")).await;
    cluster
}

async fn look_up(cluster: &TestCluster, query: &str, token: Option<&str>) -> (u16, String) {
    let admin = cluster.node("east", 0).cluster().admin_addr();
    let (admin, path) = (admin.expect("it listens"), format!("/state?{query}"));
    let answer = async || get(admin, &path, token).await.filter(|it| it.0 < 500);
    until("an answer", answer).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_right_to_read_the_status_shows_no_state() {
    for token in [None, Some(TOKEN)] {
        let cluster = serving(token.is_some(), false).await;
        let (code, body) = look_up(&cluster, "name=diaries&key=a%26b", token).await;
        assert!(code == 403 && body.contains("write = true"), "{body}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_token_of_an_operator_shows_a_state_over_http() {
    let (cluster, query) = (serving(true, true).await, "name=global/diaries&key=a%26b");
    for token in [None, Some("wrong")] {
        assert_eq!(look_up(&cluster, query, token).await.0, 401);
    }
    let record = parsed(&look_up(&cluster, query, Some(TOKEN)).await.1);
    let view = record["view"].as_str().expect("JSON as text");
    assert_eq!(parsed(view), as_json(&entry()));
    let page = include_str!("../../../../docs/reference/http.md");
    for field in record.as_object().expect("an object").keys() {
        assert!(page.contains(&format!("`{field}`")), "{field}");
    }

    let too_long = format!("name=diaries&key={}", "k".repeat(2_000));
    for (query, code, expected) in [
        ("name=diaries&key=eve", 200, "null"),
        (too_long.as_str(), 200, "null"),
        ("name=dairies&key=eve", 404, "dairies"),
        ("name=diaries", 400, "key"),
    ] {
        let (found, body) = look_up(&cluster, query, Some(TOKEN)).await;
        assert!(found == code && body.contains(expected), "{found} {body}");
    }
}
