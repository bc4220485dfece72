//! The scripts of operators: commands and their flags, HTTP routes, fields of answers, and metrics.

use std::fs::OpenOptions;
use std::io::{self, Write as _};
use std::net::SocketAddr;
use std::os::unix::fs::OpenOptionsExt as _;

use quorate_regions::cli::{self, Exit};
use quorate_regions::config::ConfigBuilder;
use quorate_regions::generate_secret;
use quorate_regions::prelude::*;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::common::{PATIENCE, becomes};
use crate::stored::accounts::{ACCOUNTS, Account, NEVER, TILLS};
use crate::{lock, quorate};

const ADDRESS: &str = "127.77.5.1:7400";
const TOKEN: &str = "the-token-of-the-second-release";

/// Each command with each of its flags.
const COMMANDS: [&str; 21] = [
    "check none.toml",
    "discover none.toml",
    "status --watch",
    "status --json",
    "tree east/n1",
    "plan --without east",
    "history billing",
    "hand-off billing west",
    "drain east/n1",
    "drain east/n1 --force",
    "retire billing",
    "keys carts --prefix guest- --after guest-7",
    "state carts ann",
    "move-records carts --to postgres",
    "move-records carts --to regions",
    "add-region west south",
    "add-region west --two",
    "remove-region west south",
    "remove-region west --two --lost --end-regional",
    "set-scope billing global",
    "set-scope billing region",
];

/// The metrics that are new in this release.
const METRICS: [&str; 2] = [
    "quorate_certificate_valid_seconds",
    "quorate_replica_disk_used_ratio",
];

#[tokio::test]
async fn every_command_line_is_understood() {
    // The file is missing, so a command that is understood fails before it does anything.
    let run = async |command: &str| {
        let line = ["quorate", "--config", "none.toml"].into_iter();
        let line = line.chain(command.split(' ')).map(Into::into);
        cli::run(line, &mut io::sink(), false).await
    };
    for command in COMMANDS {
        assert_eq!(run(command).await, Exit::Problem, "{command}");
    }
    assert_eq!(run("completions bash").await, Exit::Well);
    assert_eq!(run("keys carts --no-such-flag").await, Exit::Usage);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_answers_commands_and_routes() {
    let (_lock, dir) = (lock("operating"), tempfile::tempdir().expect("a directory"));
    let private = |name: &str, text: &str| {
        let (path, mut options) = (dir.path().join(name), OpenOptions::new());
        let file = options.write(true).create_new(true).mode(0o600).open(&path);
        writeln!(file.expect("a file"), "{text}").expect("it is written");
        path
    };
    let config = Config::builder("bank")
        .node("home", "n1")
        .region("home", 1, [ADDRESS])
        .set("regions.home.initial_voters", ["n1"])
        .set("node.listen", ADDRESS)
        .set("node.data_dir", dir.path().join("data"))
        .set("tls.secret_file", private("secret", &generate_secret()))
        .set("admin.listen", "127.0.0.1:0")
        .set("admin.token_file", private("token", TOKEN))
        .set("admin.write", true);
    let owner = |key: &str| Account::spec(key.to_owned());
    let node = Cluster::builder(config.build().expect("the configuration is good"))
        .singleton(TILLS[0], owner("till"))
        .keyed(ACCOUNTS, owner);
    let node = timeout(PATIENCE, node.join()).await;
    let node = node.expect("it joins in time").expect("it joins");
    for key in ["ann", "guest-1", "guest-2"] {
        let account = node.keyed(ACCOUNTS).get(key);
        let deposit = account.deposit(NEVER.as_secs()).once("first");
        assert_eq!(deposit.timeout(PATIENCE).await, Ok(Ok(1)));
    }

    let admin = node.admin_addr().expect("it listens");
    answers_about_records(&config).await;
    answers_over_http(admin).await;

    // No other node can run the singleton, so a drain would end it.
    assert_eq!(http(admin, "POST /drain?node=home/n1").await.0, 409);
    let forced = http(admin, "POST /drain?node=home/n1&force=true").await;
    assert_eq!(forced.0, 200, "{forced:?}");
    assert_eq!(http(admin, "POST /retire?name=till-0").await.0, 200);
    assert_eq!(http(admin, "POST /retire?name=nobody").await.0, 404);
    assert_eq!(quorate(&config, "retire accounts").await.0, Exit::Well);
}

async fn answers_about_records(config: &ConfigBuilder) {
    for (command, keys) in [
        ("keys accounts", "ann\nguest-1\nguest-2\n"),
        ("keys accounts --prefix guest-", "guest-1\nguest-2\n"),
        ("keys accounts --after guest-1", "guest-2\n"),
    ] {
        let listed = async || Some(quorate(config, command).await);
        becomes((Exit::Well, keys.to_owned()), listed).await;
    }
    for (command, exit) in [
        ("state accounts ann", Exit::Well),
        ("state accounts nobody", Exit::Problem),
        ("move-records accounts --to regions", Exit::Well),
    ] {
        becomes(exit, async || Some(quorate(config, command).await.0)).await;
    }
}

async fn answers_over_http(admin: SocketAddr) {
    let get = async |path: &str| {
        let (_, body) = http(admin, &format!("GET {path}")).await;
        serde_json::from_str::<Value>(&body).ok()
    };
    let amounts = async || {
        let name = &get("/records").await?["names"][0];
        let fields = ["name", "stores", "records", "reminded", "due", "late"];
        Some(json!(fields.map(|field| &name[field])))
    };
    becomes(json!(["global/accounts", ["regions"], 3, 3, 0, 0]), amounts).await;
    let records = get("/records").await.expect("JSON");
    let (name, disk) = (&records["names"][0], &records["disks"][0]);
    let numbers = ["bytes", "undeliverable", "silent_shards"].map(|field| &name[field]);
    assert!(numbers.into_iter().all(Value::is_u64), "{records}");
    let numbers = ["used_bytes", "room_bytes", "percent"].map(|field| &disk[field]);
    assert!(numbers.into_iter().all(Value::is_u64), "{records}");
    assert_eq!([&disk["region"], &disk["node"]], ["home", "n1"]);

    let settling = async || Some(get("/status").await?["settling"].take());
    becomes(json!([]), settling).await;

    let missing = async || {
        let (_, text) = http(admin, "GET /metrics").await;
        let is_missing = |name: &&str| !text.contains(&format!("# TYPE {name} gauge"));
        Some(Vec::from_iter(METRICS.into_iter().filter(is_missing)))
    };
    becomes(Vec::new(), missing).await;
}

/// Sends a request such as `GET /status`. Returns the code and the body of the answer.
async fn http(admin: SocketAddr, request: &str) -> (u16, String) {
    let request = format!(
        "{request} HTTP/1.1\r\nHost: {admin}\r\nAuthorization: Bearer {TOKEN}\r\n\
         Connection: close\r\n\r\n"
    );
    let mut stream = TcpStream::connect(admin).await.expect("it listens");
    let sent = stream.write_all(request.as_bytes()).await;
    sent.expect("the request is sent");
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.expect("text");
    let (head, body) = answer.split_once("\r\n\r\n").expect("an answer");
    let code = head.split(' ').nth(1).and_then(|code| code.parse().ok());
    (code.expect("a code"), body.to_owned())
}
