//! Rights are the same at each node to which an actor moves.

use quorate_regions::cli::Exit;
use quorate_regions::testing::TestCluster;
use quorate_regions::{Client, ClusterBuilder, Config, generate_secret};
use tests::PATIENCE;
use tests::three_regions::{ONE_NODE_EACH, REGIONS};

use super::super::quorate;
use super::{LOBBY, PURSES, Purse, Site, VAULT, is_denied};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: .ci/run scenarios"]
async fn a_client_keeps_its_names_and_gains_no_other_while_regions_stop() {
    let site = Site::plain();
    let secret = site.write("secret", &generate_secret());
    let program = |node: ClusterBuilder| {
        node.singleton(LOBBY, Purse::spec())
            .singleton(VAULT, Purse::spec())
            .keyed(PURSES, |_| Purse::spec())
    };
    let started = TestCluster::start_with(
        &ONE_NODE_EACH,
        |it| it.set("tls.secret_file", secret),
        program,
    );
    let cluster = started.await.expect("it starts");
    let file = cluster.node(REGIONS[0], 0).config_file();
    let credential = site.path("web.pem").display().to_string();
    let issue = [
        "issue",
        "web",
        "--role=client",
        "--names=lobby,purses",
        "--out",
        &credential,
    ];
    let (exit, output) = quorate(file, &issue).await;
    assert_eq!(exit, Exit::Well, "{output}");
    let variable = ("QUORATE_TLS_CREDENTIAL_FILE".to_owned(), credential);
    let config = Config::load_with_env(file, std::iter::once(variable));
    let client = Client::connect(config.expect("it is valid")).await;
    let client = client.expect("a node accepts it");

    // Each region stops once, so each actor moves at least once.
    let own = [client.singleton(LOBBY), client.keyed(PURSES).get("ann")];
    let vault = client.singleton(VAULT);
    for (round, region) in (1..).zip(REGIONS) {
        cluster.settle().await.expect("all run");
        let node = cluster.node(region, 0);
        if round == 2 {
            node.kill().await;
        } else {
            node.leave().await.expect("it leaves");
        }
        for purse in &own {
            let total = purse.add(1).timeout(PATIENCE).once(round.to_string());
            assert_eq!(total.await, Ok(round));
        }
        let stolen = vault.add(1).timeout(PATIENCE).once(round.to_string()).await;
        assert!(is_denied(&stolen), "{stolen:?}");
        node.restart().await.expect("it joins");
    }
    let vault = cluster.node(REGIONS[0], 0).singleton(VAULT);
    assert_eq!(vault.total().timeout(PATIENCE).await, Ok(0));
}
