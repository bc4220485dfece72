//! `quorate call` with the credential of a client.

use quorate_regions::cli::Exit;

use super::{DENIED, Site};
use crate::gateway::program::actors;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_calls_only_its_names_and_sees_no_private_field() {
    let site = Site::new();
    let issue = site.issue("till", "--role client --names wallets");
    let (_cluster, ()) = tokio::join!(site.start_with(actors), issue);
    let pay = r#"call wallets ann pay {"payer":"me","cents":5} --once k --timeout 2min"#;
    let receipt = "{\"total\":5,\"payer\":\"me\"}\n".to_owned();
    assert_eq!(site.run("till", pay).await, (Exit::Well, receipt));
    for command in [
        "call treasury total",
        "call global/treasury total",
        "call wallets/treasury total",
        "call loans car cancel",
        "methods treasury",
        // A suggestion would tell the other names.
        "methods tresury",
    ] {
        let (exit, output) = site.run("till", command).await;
        assert!(
            exit == Exit::Problem && output.contains(DENIED),
            "{command}: {output}"
        );
    }
}
