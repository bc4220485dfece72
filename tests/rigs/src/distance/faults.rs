//! The mode `faults`: all regions save and read while faults hit, and the driver checks each reply.
//!
//! Calls may fail or be slow. A fault that has missed the saves proves nothing, so it is repeated.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use super::Outcome;
use super::geography::{EAST, REGIONS};
use super::history::{self, Answer, Call};
use super::load::Load;
use super::options::Options;
use super::protocol::{Method, OrderId, Sample, Target, request_id};
use super::testbed::{Fault, Testbed};

/// Enough keys that us-east holds some, and so few that their saves overlap.
const KEYS: u64 = 6;
/// The most calls of one load that are under way, so that a slow machine gets fewer calls.
const CALLERS: usize = 4;
/// The most calls with `once` of one load to one actor. An actor remembers 1,000 idempotency keys,
/// which is enough for four faults with three regions.
const ONCE_MAX: u64 = 80;
/// The most times that a fault is caused in order to hit once.
const ATTEMPTS_MAX: usize = 5;
/// The time for which all loads run before a fault, and before its end.
const MARGIN: Duration = Duration::from_millis(500);

/// A load that was begun.
struct Begun {
    id: OrderId,
    target: Target,
    method: Method,
}

/// A call that a node has reported, with the request id of a save.
type Reported<'a> = (Option<u64>, &'a Sample);

pub(super) async fn run(options: &Options, dir: &Path) -> Outcome {
    for run in 0..options.count {
        // Each run has a new cluster, whose actors remember no idempotency keys yet.
        let dir = dir.join(run.to_string());
        std::fs::create_dir(&dir)?;
        let (testbed, mut loads) = (&mut Testbed::form(options, &dir).await?, Vec::new());
        let faults = [Fault::Kill, Fault::Cut, Fault::Stop, Fault::HandOff];
        for fault in faults.into_iter().filter(|it| options.wants(it.name())) {
            hit(testbed, fault, &mut loads).await?;
        }
        check(testbed, &loads).await?;
    }
    Ok(())
}

fn targets() -> [Target; 2] {
    [Target::Singleton, Target::keys("checked", KEYS)]
}

/// Causes a fault until it has moved the singleton and a key while they were saving.
async fn hit(testbed: &mut Testbed<'_>, fault: Fault, all: &mut Vec<Begun>) -> Outcome {
    let name = fault.name();
    for _ in 0..ATTEMPTS_MAX {
        testbed.hand_off(EAST).await?;
        let before = testbed.running_holders().await?;
        let loads = begin_loads(testbed).await?;
        let at_ns = testbed.inject(fault).await?;
        testbed.pass(MARGIN).await?;
        testbed.repair(fault, &before).await?;
        testbed.stop_loads().await?;
        let [singleton, keys] = targets().map(|target| {
            let actors = (0..target.actors()).map(|it| calls(testbed, &loads, &target, it));
            actors.map(|calls| saves_hit(&calls, at_ns)).sum::<usize>()
        });
        println!("{name}: hit {singleton} saves of the singleton and {keys} of keys");
        all.extend(loads);
        if singleton > 0 && (keys > 0 || fault == Fault::HandOff) {
            return Ok(());
        }
    }
    Err(format!("{name} has missed the saves {ATTEMPTS_MAX} times").into())
}

/// Begins the calls of all regions, and waits until their saves are being confirmed.
async fn begin_loads(testbed: &mut Testbed<'_>) -> Outcome<Vec<Begun>> {
    let mut loads = Vec::new();
    for region in 0..REGIONS.len() {
        for target in targets() {
            // The paces differ, so that the regions do not call the same key in step.
            let paced = |every_ms| Load::paced(CALLERS, every_ms + 11 * region as u64);
            let once = Load {
                count: ONCE_MAX * target.actors(),
                ..paced(100)
            };
            for (method, load) in [
                (Method::Append, paced(90)),
                (Method::AppendOnce, once),
                (Method::Read, paced(130)),
            ] {
                let id = testbed
                    .begin(testbed.node_in(region), &target, method, load)
                    .await?;
                loads.push(Begun {
                    id,
                    target: target.clone(),
                    method,
                });
            }
        }
    }
    let are_confirmed = |testbed: &Testbed| {
        let mut saves = loads.iter().filter(|it| it.method == Method::Append);
        saves.all(|load| testbed.samples(load.id).iter().any(|it| it.reply.is_ok()))
    };
    testbed.until("the first saves", are_confirmed).await?;
    testbed.pass(MARGIN).await?;
    Ok(loads)
}

async fn check(testbed: &mut Testbed<'_>, loads: &[Begun]) -> Outcome {
    for (name, target) in ["singleton", "key"].into_iter().zip(targets()) {
        for actor in 0..target.actors() {
            let log = testbed.log(&target, actor).await?;
            let calls = calls(testbed, loads, &target, actor);
            check_calls(&calls, &log).map_err(|why| format!("{name} {actor}: {why}"))?;
        }
    }
    for (name, method) in [
        ("reads", Method::Read),
        ("saves", Method::Append),
        ("saves with once", Method::AppendOnce),
    ] {
        let loads = loads.iter().filter(|it| it.method == method);
        let samples = loads.flat_map(|it| testbed.samples(it.id));
        let (all, answered) = (
            samples.clone().count(),
            samples.filter(|it| it.reply.is_ok()).count(),
        );
        println!("{answered} of {all} {name} were answered");
        if answered == 0 {
            return Err(format!("the run proves nothing about {name}").into());
        }
    }
    println!("no reply showed a state that was lost, and no call counted twice");
    Ok(())
}

/// Returns the calls of these loads to one actor.
fn calls<'a>(
    testbed: &'a Testbed,
    loads: &[Begun],
    target: &Target,
    actor: u64,
) -> Vec<Reported<'a>> {
    let mut calls = Vec::new();
    for load in loads.iter().filter(|it| it.target == *target) {
        let id = |index| (load.method != Method::Read).then(|| request_id(load.id, index));
        let samples = testbed.samples(load.id).iter();
        let own = samples.filter(|it| it.index % target.actors() == actor);
        calls.extend(own.map(|it| (id(it.index), it)));
    }
    calls
}

/// Checks the calls to one actor against the actor's final log.
fn check_calls(reported: &[Reported], log: &[u64]) -> Result<(), String> {
    let (mut calls, mut unreported) = (Vec::new(), log.iter().collect::<BTreeSet<_>>());
    for (appends, sample) in reported {
        if let Some(id) = appends {
            unreported.remove(id);
        }
        let reply = sample.reply.as_ref();
        calls.push(Call {
            appends: *appends,
            began: Duration::from_nanos(sample.start_ns),
            ended: Duration::from_nanos(sample.end_ns),
            answer: reply.map_or(Answer::InDoubt, |it| Answer::Saw((it.count, it.hash))),
        });
    }
    // A node that is killed or leaves does not report the saves that it has under way.
    calls.extend(unreported.into_iter().map(|id| Call {
        appends: Some(*id),
        began: Duration::ZERO,
        ended: Duration::MAX,
        answer: Answer::InDoubt,
    }));
    history::check(&calls, log)
}

/// Counts the saves that were under way at a fault; 0 if the actor has stayed on one node.
fn saves_hit(calls: &[Reported], fault_ns: u64) -> usize {
    let replies = calls.iter().filter_map(|(_, it)| it.reply.as_ref().ok());
    if replies.map(|it| &it.node).collect::<BTreeSet<_>>().len() < 2 {
        return 0;
    }
    let saves = calls.iter().filter(|(id, _)| id.is_some());
    saves
        .filter(|(_, it)| (it.start_ns..it.end_ns).contains(&fault_ns))
        .count()
}

#[cfg(test)]
mod tests {
    use super::super::protocol::Reply;
    use super::*;

    /// Returns a call that takes 10 ns, and whose reply shows this log.
    fn sample(start_ns: u64, node: &str, log: &[u64]) -> Sample {
        let (node, (count, hash)) = (node.to_owned(), history::summary(log));
        Sample {
            index: 0,
            start_ns,
            end_ns: start_ns + 10,
            reply: Ok(Reply { node, count, hash }),
        }
    }

    #[test]
    fn an_unreported_save_may_count_once_and_a_reported_reply_is_checked() {
        let (save, stale) = (sample(0, "a", &[1]), sample(20, "a", &[]));
        assert_eq!(check_calls(&[(Some(1), &save)], &[1, 2]), Ok(()));
        assert!(check_calls(&[(Some(1), &save)], &[1, 2, 2]).is_err());
        assert!(check_calls(&[(Some(1), &save), (None, &stale)], &[1]).is_err());
    }

    #[test]
    fn a_fault_hits_only_open_saves_of_an_actor_that_moves() {
        let save = sample(0, "a", &[1]);
        let hits = |node, at| saves_hit(&[(Some(1), &save), (None, &sample(20, node, &[1]))], at);
        assert_eq!(hits("a", 5), 0);
        assert_eq!([5, 15, 25].map(|at| hits("b", at)), [1, 0, 0]);
    }
}
