//! Nodes of 0.1.3, which is too old to run beside the present release.

use std::fs;

use rustix::process::Signal;

use crate::files::lock;
use crate::process::{NODES, Node, ONE_REGION, THREE_REGIONS, all_work, builds};

/// The new nodes are a majority of the initial voters, and discover the old one.
#[tokio::test]
#[ignore = "needs nodes of 0.1.3: .ci/run upgrade"]
async fn new_nodes_with_empty_disks_form_no_second_cluster_beside_old_ones() {
    for regions in [ONE_REGION, THREE_REGIONS] {
        let (_lock, dir) = (lock("bank"), tempfile::tempdir().expect("a directory"));
        let [old, new] = builds("released_node");
        let mut nodes = [0, 1, 2].map(|number| Node::new(dir.path(), &regions, number, &old));
        all_work(&mut nodes).await;
        let group = |node: usize| fs::read_to_string(dir.path().join(format!("n{node}/group")));
        let formed = group(0).expect("the node has a group");

        for (number, node) in nodes.iter_mut().enumerate().skip(1) {
            node.end(Signal::KILL).await;
            fs::remove_dir_all(dir.path().join(format!("n{number}"))).expect("it is removed");
        }
        let [_, emptied @ ..] = &mut nodes;
        emptied.iter_mut().for_each(|it| it.start(&new));
        for (node, number) in emptied.iter_mut().zip(1..) {
            node.logs("to join its cluster").await;
            assert!(!node.has_worked(), "n{number} has found a cluster");
            let is_new_group = regions == ONE_REGION && group(number).is_ok_and(|it| it != formed);
            assert!(!is_new_group, "n{number} has formed the region again");
        }
        for node in &mut nodes {
            node.end(Signal::KILL).await;
        }
    }
}

#[tokio::test]
#[ignore = "needs nodes of 0.1.3: .ci/run upgrade"]
async fn a_new_node_names_the_way_out_and_a_full_stop_takes_it_while_one_node_is_down() {
    for regions in [ONE_REGION, THREE_REGIONS] {
        let (_lock, dir) = (lock("bank"), tempfile::tempdir().expect("a directory"));
        let [old, new] = builds("released_node");
        let mut nodes = [0, 1, 2].map(|number| Node::new(dir.path(), &regions, number, &old));
        all_work(&mut nodes).await;

        let [first, second, last] = &mut nodes;
        first.replace(Signal::TERM, &new).await;
        first.logs("stop all nodes").await;
        second.work(NODES - 1).await;

        for node in [&mut *first, &mut *second, &mut *last] {
            node.end(Signal::KILL).await;
        }
        first.start(&new);
        second.start(&new);
        tokio::join!(first.work(NODES - 1), second.work(NODES - 1));
        last.start(&new);
        all_work(&mut nodes).await;
        for node in &mut nodes {
            node.end(Signal::KILL).await;
        }
    }
}
