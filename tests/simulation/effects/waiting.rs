//! The status names work that has waited for a minute, whatever the reason is (F11).

use quorate_regions::testing::TestNode;
use tokio::time::sleep;

use super::directed::run;
use super::shop::{Kind, MS, SECOND, SHOPS, job, order, saved, with_shops};
use crate::one_node::{one_node, problems};

async fn names(node: &TestNode, parts: &[&str]) -> bool {
    let has_all = |problem: &String| parts.iter().all(|it| problem.contains(it));
    problems(node).await.iter().any(has_all)
}

#[test]
fn the_oldest_effect_is_named_from_a_minute_on_until_it_ends() {
    run(async || {
        let cluster = one_node(with_shops).await?;
        let node = cluster.node("east", 0);
        for key in ["zoe", "ann", "bob"] {
            order(node, key, Kind::Patient, [job(key, 40 * SECOND)]).await?;
        }
        order(node, "ann", Kind::Patient, [job("last", 40 * SECOND)]).await?;
        sleep(50 * SECOND).await;
        assert_eq!(problems(node).await, [""; 0]);
        sleep(15 * SECOND).await;
        let is_named = names(
            node,
            &["\"bob\" and others", "effect", "`patient`", "minute"],
        )
        .await;
        assert!(is_named, "{:?}", problems(node).await);
        sleep(20 * SECOND).await;
        assert_eq!(problems(node).await, [""; 0]);
        Ok(())
    });
}

#[test]
fn an_answer_that_does_not_fit_beside_its_state_is_named() {
    run(async || {
        let cluster = one_node(with_shops).await?;
        let node = cluster.node("east", 0);
        let ann = node.keyed(SHOPS).get("ann");
        ann.pad(1_020_000).await?;
        order(node, "ann", Kind::Hook, [job("large", MS)]).await?;
        sleep(65 * SECOND).await;
        let is_named = names(node, &["\"ann\"", "answer", "`answered`"]).await;
        assert!(is_named, "{:?}", problems(node).await);
        ann.pad(0).await?;
        sleep(5 * SECOND).await;
        assert_eq!(saved(node, "ann").await?.waiting, 0);
        assert_eq!(problems(node).await, [""; 0]);
        Ok(())
    });
}
