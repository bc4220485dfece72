//! `quorate methods` and `quorate call`. The tests of `operator::access` have their roles.

use quorate_regions::cli::Exit;
use tests::simulate;
use tests::three_regions::ONE_NODE_EACH;

use super::program::WALLETS;
use super::{one_node, start};
use crate::operator::{ask, until_it_says};

#[test]
fn the_command_calls_actors_on_any_node_and_says_whether_a_method_has_run() {
    simulate(async || {
        let cluster = start(&ONE_NODE_EACH).await;
        let node = cluster.node("west", 0);
        // The actors of these keys are spread over the nodes.
        for key in ["ann", "bob", "eve", "joe", "sue"] {
            let pay = format!(r#"call wallets {key} pay {{"payer":"me","cents":5}} --once k"#);
            let receipt = "{\"total\":5,\"payer\":\"me\",\"margin\":\"a secret margin\"}\n";
            assert_eq!(ask(node, &pay).await, (Exit::Well, receipt.to_owned()));
            let typed = node.keyed(WALLETS).get(key).pay("me", 5).once("k").await;
            assert!(matches!(typed, Ok(Ok(_))));
            let total = ask(node, &format!("call global/wallets {key} total")).await;
            assert_eq!(total, (Exit::Well, "5\n".to_owned()));
        }
        assert_eq!(
            ask(node, "call treasury total").await,
            (Exit::Well, "0\n".to_owned())
        );
        for (command, words) in [
            (
                "walets ann total",
                "has not run: no such name: \"walets\"; did you mean \"wallets\"?",
            ),
            (
                "wallets ann totl",
                "has not run: wallets has no method \"totl\"; did you mean \"total\"?",
            ),
            ("wallets total {}", "has not run: wallets has keys"),
            ("treasury total 5", "has not run: treasury is a singleton"),
            (
                r#"treasury total {"times":-1}"#,
                "has not run: `/times` must be an integer",
            ),
            (
                r#"treasury split {"shares":{},"on":"+999999-01-01"}"#,
                "has not run: a value has the right form",
            ),
            (
                r#"treasury swap {"other":null}"#,
                "has not run: swap takes a ref",
            ),
            (
                r#"treasury count {"to":1}"#,
                "has not run: count has a stream",
            ),
            (
                r#"wallets ann split {"shares":{}} --once k"#,
                "has not run this time: the key of the request was used",
            ),
            (
                r#"treasury pay {"payer":"","cents":1000}"#,
                r#"has returned an error: {"OverLimit":{"limit":999}}"#,
            ),
            (
                r#"treasury fail {"status":404,"calls":false}"#,
                "has returned an error: a secret 404 (status 404)",
            ),
            (
                r#"treasury fail {"status":1,"calls":false} --timeout 1s"#,
                "may have run: no reply within",
            ),
        ] {
            let (exit, output) = ask(node, &format!("call {command}")).await;
            assert!(
                exit == Exit::Problem && output.contains(words),
                "{command}: {output}"
            );
        }
    });
}

#[test]
fn the_command_lists_methods_and_runs_a_workflow() {
    simulate(async || {
        let (cluster, _) = one_node().await;
        let node = cluster.node("east", 0);
        let (_, methods) = ask(node, "methods wallets").await;
        assert!(
            methods.contains("total {times:option<u64>} -> u64\n"),
            "{methods}"
        );
        assert!(methods.contains(">\n    Takes a payment.\n"), "{methods}");
        let (_, methods) = ask(node, "methods loans").await;
        let names = methods.lines().filter_map(|it| it.split(' ').next());
        let names: Vec<_> = names.filter(|it| !it.is_empty()).collect();
        assert_eq!(
            names,
            ["start", "signal/approval", "cancel", "status", "outcome"]
        );

        for request in [r#"start {"input":7}"#, r#"signal/approval {"value":true}"#] {
            let answer = ask(node, &format!("call loans car {request}")).await;
            assert_eq!(answer, (Exit::Well, "true\n".to_owned()));
        }
        until_it_says(node, "call loans car outcome", r#"{"Done":{"total":7,"#).await;
        let (_, internal) = ask(node, "call loans car wake").await;
        assert!(internal.contains("has no method"), "{internal}");
    });
}
