//! The new subcommands and flags of the command `quorate`, and the files for roles.

use std::fs::{self, OpenOptions};
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use quorate_regions::cli::{self, Exit};
use quorate_regions::{Config, generate_secret};

const COMMANDS: &[&str] = &[
    "--credential none.pem status",
    "issue ann --role operator",
    "issue ann --role backup --valid-for 12h --out none/ann.pem",
    "issue ann --role viewer --out -",
    "issue web --role client --names carts@eu,invoices",
    "messages billing",
    "messages carts ann --to stock --to-key tea --method reserve --retry",
    "messages orders --to effect:pay --drop --yes",
    "restore none/file --all --replace --prune --undo none/undo",
    "restore --abandon",
    "restore --abandon --name carts --skip billing",
];

/// Every key of an access file.
const ACCESS: &str = r#"
revoked = ["bob"]

[certificates]
"*.apps.internal" = { role = "client", names = ["carts", "invoices"] }
"ann.people.internal" = { role = "operator" }

[tokens]
monitor = { role = "viewer", file = "monitor-token" }
nightly = { role = "backup", file = "nightly-token" }
"#;

#[tokio::test]
async fn every_command_line_is_understood() {
    // The files are missing, so a command that is understood fails before it does anything.
    let file = Path::new("none.toml");
    for command in COMMANDS {
        assert_eq!(
            run(file, command.split(' ')).await.0,
            Exit::Problem,
            "{command}"
        );
    }
    let wrong = ["messages", "billing", "--no-such-flag"];
    assert_eq!(run(file, wrong).await.0, Exit::Usage);
}

#[tokio::test]
async fn an_access_file_gives_roles_and_revokes_a_name() {
    let dir = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| {
        let (path, mut options) = (dir.path().join(name), OpenOptions::new());
        let file = options.create_new(true).write(true).mode(0o600).open(&path);
        file.unwrap().write_all(text.as_bytes()).unwrap();
        path
    };
    write("monitor-token", "the-token-of-the-monitor");
    write("nightly-token", "the-token-of-the-backups");
    let config = Config::builder("shop")
        .node("east", "n1")
        .region("east", 1, ["127.0.0.1:7400"])
        .set("node.listen", "127.0.0.1:7400")
        .set("node.data_dir", dir.path().join("data"))
        .set("tls.secret_file", write("secret", &generate_secret()))
        .set("cluster.access_file", write("access.toml", ACCESS));
    let file = write("regions.toml", &config.to_string());

    let (exit, output) = run(&file, ["check", file.to_str().unwrap()]).await;
    assert_eq!(exit, Exit::Well, "{output}");
    for (who, role) in [
        ("bob", "revoked"),
        ("*.apps.internal", "client"),
        ("ann.people.internal", "operator"),
        ("monitor", "viewer"),
        ("nightly", "backup"),
    ] {
        let has_both = |line: &str| line.contains(who) && line.contains(role);
        assert!(output.lines().any(has_both), "{who}: {output}");
    }

    for (name, expected) in [("web", Exit::Well), ("bob", Exit::Problem)] {
        let out = dir.path().join(name);
        let issue = [
            "issue",
            name,
            "--role",
            "client",
            "--out",
            out.to_str().unwrap(),
        ];
        assert_eq!(run(&file, issue).await.0, expected, "{name}");
        let is_issued = fs::read_to_string(out).is_ok_and(|it| it.contains("CERTIFICATE"));
        assert_eq!(is_issued, expected == Exit::Well, "{name}");
    }
}

async fn run<'a>(file: &'a Path, words: impl IntoIterator<Item = &'a str>) -> (Exit, String) {
    let line = ["quorate", "--config", file.to_str().unwrap()].into_iter();
    let mut output = Vec::new();
    let exit = cli::run(line.chain(words).map(Into::into), &mut output, false).await;
    (exit, String::from_utf8_lossy(&output).into_owned())
}
