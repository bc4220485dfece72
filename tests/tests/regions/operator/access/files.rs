//! The modes of the data files, and the rights that `quorate check` reports.

use std::fs::{Permissions, set_permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use quorate::durable::FileStore;
use quorate::prelude::*;
use quorate_regions::cli::Exit;
use quorate_regions::joining::JoinError;
use quorate_regions::testing::TestCluster;
use quorate_regions::{Cluster, Config};
use tests::authority::Authority;
use tests::simulate;
use tests::three_regions::until;

use super::ends::with_authority;
use super::http::with_tokens;
use super::{Purse, Site};

fn mode(path: &Path) -> u32 {
    path.metadata().expect("it exists").permissions().mode() & 0o777
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_data_is_private() {
    let site = Site::new();
    let (_cluster, ()) = tokio::join!(site.start(), site.issue_roles());
    let spec = Purse::spec().store(FileStore::new(site.path("purse")));
    let purse = System::new("alone").spawn(spec).await.expect("it starts");
    assert_eq!(purse.add(1).await, Ok(1));

    let data = site.path("data");
    let files = data
        .read_dir()
        .expect("it exists")
        .map(|it| it.expect("an entry").path());
    let files: Vec<PathBuf> = files
        .chain([site.path("purse"), site.path("client.pem")])
        .collect();
    assert!(files.len() >= 5 && mode(&data) == 0o700, "{files:?}");
    for file in &files {
        assert_eq!(mode(file), 0o600, "{}", file.display());
    }
}

#[test]
fn the_status_warns_while_all_users_can_read_the_data() {
    simulate(async || {
        let cluster = TestCluster::start(&[("east", 1)], |node| node).await;
        let cluster = cluster.expect("it starts");
        let node = cluster.node("east", 0);
        let config = Config::load(node.config_file()).expect("it is valid");
        let data = config.node.data_dir;
        let warns = async || {
            let problems = node.cluster().status().await.expect("it runs").problems();
            problems.iter().any(|it| it.contains("run `chmod -R o=`"))
        };
        set_permissions(data.join("quorate.redb"), Permissions::from_mode(0o644))
            .expect("our file");
        for (mode, is_exposed) in [(0o755, true), (0o750, false)] {
            set_permissions(&data, Permissions::from_mode(mode)).expect("our folder");
            until("the status", async || {
                (warns().await == is_exposed).then_some(())
            })
            .await;
        }
    });
}

#[tokio::test]
async fn check_says_what_a_file_allows_and_warns_of_rights_without_a_limit() {
    let (authority, check) = (Authority::generate(), "check @regions.toml");
    let public =
        |it: quorate_regions::config::ConfigBuilder| it.set("admin.listen", "0.0.0.0:9000");
    let overlapping = with_authority(&authority);
    let file = overlapping.write("access.toml", "certificates.'a.east.test'.role = 'viewer'");
    for (site, words) in [
        (Site::plain(), "each process on a node's machine\toperator"),
        (
            overlapping.with(|it| it.set("cluster.access_file", file)),
            "limits nothing",
        ),
        (Site::new().with(public), "cross the network unencrypted"),
        (
            Site::new().with(|it| {
                it.set("node.listen", "0.0.0.0:7400")
                    .set("cluster.form", true)
            }),
            "may form a second cluster",
        ),
    ] {
        let (exit, output) = site.run("", check).await;
        assert!(
            exit == Exit::Well && output.contains(words) && output.contains("Warning"),
            "{output}"
        );
    }
    let site = with_tokens(&authority).with(public);
    let (_, output) = site.run("", check).await;
    assert!(
        output.contains("the HTTP token backup\tbackup") && !output.contains("Warning"),
        "{output}"
    );

    site.write("access.toml", "revoke = []");
    let (exit, output) = site.run("", check).await;
    assert!(
        exit == Exit::Problem && output.contains("line 1: unknown field"),
        "{output}"
    );
    let joined = Cluster::builder(site.config.build().expect("it is valid"))
        .join()
        .await;
    assert!(matches!(joined, Err(JoinError::Access(_))));
}

#[tokio::test]
async fn a_powerful_token_needs_tls_or_a_proxy_on_a_public_address() {
    let public = |site: Site| site.with(|it| it.set("admin.listen", "0.0.0.0:9000"));
    let own = public(Site::new()).with(|it| it.set("admin.token_file", "token"));
    let listed = public(Site::new());
    listed.write("access.toml", "tokens.a = { role = 'backup', file = 'a' }");
    for site in [own.with(|it| it.set("admin.write", true)), listed] {
        let (exit, output) = site.run("", "check @regions.toml").await;
        let is_refused = exit == Exit::Problem && output.contains("behind_tls_proxy");
        assert!(is_refused, "{output}");
        let site = site.with(|it| it.set("admin.behind_tls_proxy", true));
        let (exit, output) = site.run("", "check @regions.toml").await;
        assert_eq!(exit, Exit::Well, "{output}");
    }
}
