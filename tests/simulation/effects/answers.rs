//! Answers are true, and those of an ordered kind come in their order (F3, F4, F6).

use quorate::durable::EffectError;
use quorate_protocol::mutations::Mutation;
use quorate_regions::ClusterBuilder;
use quorate_regions::testing::TestCluster;
use tokio::time::sleep;

use super::directed::run;
use super::shop::{
    BEGUN, FAILURES, IS_DOWN, Kind, MS, NEVER, PATIENT, SECOND, job, order, saved, with_shops,
};
use crate::Outcome;
use crate::one_node::{command, one_node, problems};
use crate::planted::is_found;
use crate::sweeps::REGIONS;

#[test]
fn a_failing_method_gets_the_answers_of_an_ordered_kind_in_their_order() {
    run(async || {
        let cluster = one_node(with_shops).await?;
        let node = cluster.node("east", 0);
        FAILURES.set(2);
        let jobs = [("v1", MS), ("v2", MS), ("v3", SECOND)];
        order(node, "ann", Kind::Sync, jobs.map(|it| job(it.0, it.1))).await?;
        sleep(20 * SECOND).await;
        assert_eq!(saved(node, "ann").await?.answers, ["v1", "v2", "v3"]);
        Ok(())
    });
}

#[test]
fn a_failing_answer_holds_up_no_answer_of_a_kind_without_order() {
    run(async || {
        let cluster = one_node(with_shops).await?;
        let node = cluster.node("east", 0);
        FAILURES.set(1);
        let jobs = [job("first", MS), job("second", 50 * MS)];
        order(node, "ann", Kind::Hook, jobs).await?;
        sleep(20 * SECOND).await;
        assert_eq!(saved(node, "ann").await?.answers, ["second", "first"]);
        Ok(())
    });
}

#[test]
fn an_effect_does_not_inherit_the_doubt_of_the_one_before() {
    run(async || {
        let cluster = one_node(with_shops).await?;
        let node = cluster.node("east", 0);
        let jobs = ["doubted", "declined"].map(|it| job(it, MS));
        order(node, "ann", Kind::Sync, jobs).await?;
        sleep(10 * SECOND).await;
        let answers = saved(node, "ann").await?.answers;
        assert_eq!(answers, ["doubted", "may have happened: false"]);
        Ok(())
    });
}

/// Lets the second attempt hang, and refuses all others. `BEGUN` gets the region of each.
fn with_hanging_retry(node: ClusterBuilder) -> ClusterBuilder {
    let region = node.config().node.region.to_string();
    with_shops(node).effect(PATIENT, async move |_, _| {
        BEGUN.with_borrow_mut(|it| it.push(region));
        let hangs = BEGUN.with_borrow(Vec::len) == 2;
        sleep(if hangs { NEVER } else { SECOND }).await;
        Err(EffectError::permanent("access denied").without_effect())
    })
}

/// Only the first holder's region saves that its attempt has changed nothing. That region comes
/// back after the next holder was lost amid a second attempt.
async fn answer_in_a_minority() -> Outcome {
    let cluster = TestCluster::start(&REGIONS.map(|it| (it, 1)), with_hanging_retry).await?;
    let region_of = async |attempt: usize| {
        let begun = cluster.until(async || BEGUN.with_borrow(Vec::len) > attempt);
        (begun.await).map(|()| BEGUN.with_borrow(|it| it[attempt].clone()))
    };
    cluster.settle().await?;
    let node = cluster.any_node().await;
    order(node, "ann", Kind::Patient, [job("pay", MS)]).await?;
    let first = region_of(0).await?;
    cluster.cut(&first);
    sleep(2 * SECOND).await;
    cluster.kill(&first).await;
    cluster.kill(&region_of(1).await?).await;
    cluster.heal();
    cluster.restart(&first).await?;
    let node = cluster.node(&first, 0);
    let has_answer = async || saved(node, "ann").await.is_ok_and(|it| it.waiting == 0);
    cluster.until(has_answer).await?;
    let answers = saved(node, "ann").await?.answers;
    assert_eq!(answers, ["may have happened: true"]);
    Ok(())
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn an_answer_that_only_a_minority_has_saved_hides_no_later_attempt() {
    run(answer_in_a_minority);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_an_answer_that_hides_a_later_attempt() {
    let fault = Mutation::RunsInheritedEffects;
    is_found(fault, answer_in_a_minority, "may have happened: false");
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_restore_answers_each_effect_that_it_drops() {
    run(async || {
        let cluster = one_node(with_shops).await?;
        let node = cluster.node("east", 0);
        let file = node.config_file().with_file_name("backup.jsonl");
        let file = file.display();
        IS_DOWN.set(true);
        // More than the answers that a record takes at once.
        order(node, "ann", Kind::Sync, (0..300).map(|it| job(it, MS))).await?;
        order(node, "ann", Kind::Hook, [job("pay", MS)]).await?;
        command(node, &format!("backup {file}")).await;
        let restore =
            format!("restore {file} --all --replace --prune --undo {file}.undo --unsent drop");
        command(node, &restore).await;
        IS_DOWN.set(false);
        sleep(30 * SECOND).await;
        let answers = saved(node, "ann").await?.answers;
        assert_eq!(answers, ["may have happened: true"; 301]);
        assert_eq!(BEGUN.take(), [""; 0]);
        assert_eq!(problems(node).await, [""; 0]);
        Ok(())
    });
}
