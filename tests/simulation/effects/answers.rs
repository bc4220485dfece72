//! Answers are true, and those of an ordered kind come in their order (F3, F4, F6).

use tokio::time::sleep;

use super::directed::run;
use super::shop::{BEGUN, FAILURES, IS_DOWN, Kind, MS, SECOND, job, order, saved, with_shops};
use crate::one_node::{command, one_node, problems};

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

#[test]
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
