//! Checks the calls to one actor against its final state. Pure code.
//!
//! The state is a log of request ids, and each reply has the length and the hash of the log. So a
//! reply identifies the whole state that it showed. A failed call may be in the log or not.

use std::collections::BTreeSet;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use super::protocol::Sample;

pub(super) struct Call {
    /// The request id of a save; `None` for a read.
    pub(super) appends: Option<u64>,
    pub(super) sample: Sample,
}

/// Returns the hash of a log after one more request. The hash of the empty log is 0.
pub(super) fn chain(hash: u64, id: u64) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one((hash, id))
}

/// Returns the first broken promise as an error.
pub(super) fn check(calls: &[Call], log: &[u64]) -> Result<(), String> {
    let (mut seen, mut hashes) = (BTreeSet::new(), vec![0]);
    for (index, &id) in log.iter().enumerate() {
        if !seen.insert(id) {
            return Err(format!("the request {id:x} has counted twice"));
        }
        hashes.push(chain(hashes[index], id));
    }
    let answered = calls
        .iter()
        .filter_map(|it| Some((it, it.sample.reply.as_ref().ok()?)));
    let mut answered: Vec<_> = answered.collect();
    // In the order of the states, no call may have ended before an earlier one began.
    answered.sort_by_key(|(call, reply)| (reply.count, call.sample.start_ns));
    let mut latest_start_ns = 0;
    for (call, reply) in answered {
        let (node, count) = (&reply.node, reply.count as usize);
        if hashes.get(count) != Some(&reply.hash) {
            return Err(format!(
                "{node} showed a state of {count} saves that was lost"
            ));
        }
        if let Some(id) = call.appends
            && log[..count].last() != Some(&id)
        {
            return Err(format!(
                "{node} gave {id:x} the count {count} of another request"
            ));
        }
        if call.sample.end_ns < latest_start_ns {
            return Err(format!(
                "after {node} showed {count} saves, a new call saw an older state"
            ));
        }
        latest_start_ns = latest_start_ns.max(call.sample.start_ns);
    }
    Ok(())
}

/// Counts the saves that were under way at a fault; 0 if the actor has stayed on one node.
pub(super) fn saves_hit(calls: &[Call], fault_ns: u64) -> usize {
    let replies = calls.iter().filter_map(|it| it.sample.reply.as_ref().ok());
    if replies.map(|it| &it.node).collect::<BTreeSet<_>>().len() < 2 {
        return 0;
    }
    let saves = calls.iter().filter(|it| it.appends.is_some());
    saves
        .filter(|it| (it.sample.start_ns..it.sample.end_ns).contains(&fault_ns))
        .count()
}

#[cfg(test)]
mod tests {
    use super::super::protocol::Reply;
    use super::*;

    /// Returns a call that takes 10 ns, and whose reply shows this log.
    fn call(start_ns: u64, appends: Option<u64>, log: &[u64]) -> Call {
        let reply = Ok(Reply {
            node: "a".to_owned(),
            count: log.len() as u64,
            hash: log.iter().copied().fold(0, chain),
        });
        Call {
            appends,
            sample: Sample {
                index: 0,
                start_ns,
                end_ns: start_ns + 10,
                reply,
            },
        }
    }

    #[track_caller]
    fn assert_broken(calls: &[Call], log: &[u64], text: &str) {
        let why = check(calls, log).unwrap_err();
        assert!(why.contains(text), "{why}");
    }

    #[test]
    fn calls_may_overlap_and_a_failed_save_may_count_or_not() {
        let mut failed = call(0, Some(2), &[]);
        failed.sample.reply = Err("lost".to_owned());
        let calls = [
            call(40, None, &[1]),
            call(20, None, &[1]),
            call(0, Some(1), &[1]),
            call(5, None, &[]),
            failed,
        ];
        assert_eq!(check(&calls, &[1]), Ok(()));
        assert_eq!(check(&calls, &[1, 2]), Ok(()));
    }

    #[test]
    fn a_save_or_a_read_must_not_show_a_lost_state() {
        for appends in [Some(2), None] {
            for log in [&[1][..], &[1, 3], &[3, 2], &[2, 1]] {
                assert_broken(&[call(0, appends, &[1, 2])], log, "lost");
            }
        }
    }

    #[test]
    fn a_request_must_not_count_twice() {
        assert_broken(&[call(0, Some(1), &[1, 2, 1])], &[1, 2, 1], "twice");
    }

    #[test]
    fn a_count_must_not_be_given_out_twice() {
        assert_broken(
            &[call(0, Some(1), &[1]), call(0, Some(2), &[1])],
            &[1, 2],
            "another",
        );
    }

    #[test]
    fn a_later_call_must_not_see_an_older_state() {
        assert_broken(
            &[call(0, Some(1), &[1]), call(20, None, &[])],
            &[1],
            "older",
        );
    }

    #[test]
    fn a_fault_hits_only_open_saves_of_an_actor_that_moves() {
        let mut calls = [call(0, Some(1), &[1]), call(20, None, &[1])];
        assert_eq!(saves_hit(&calls, 5), 0);
        calls[1].sample.reply.as_mut().unwrap().node = "b".to_owned();
        assert_eq!([5, 15, 25].map(|at| saves_hit(&calls, at)), [1, 0, 0]);
    }
}
