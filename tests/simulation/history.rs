//! Checks that the calls to one actor are linearizable. Pure code.
//!
//! The state of the actor is the list of the ids that were appended, and each reply identifies a
//! whole list. So the final list gives the only possible order of the calls, and no search is
//! needed. The rig `distance` includes this file too, so the file must use only `std`.

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::time::Duration;

/// The length and the hash of a list.
pub(crate) type Summary = (u64, u64);

#[derive(Clone, Copy, Debug)]
pub(crate) struct Call {
    /// `None` for a read.
    pub(crate) appends: Option<u64>,
    pub(crate) began: Duration,
    pub(crate) ended: Duration,
    pub(crate) answer: Answer,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Answer {
    Saw(Summary),
    /// The error says that the call has had no effect.
    Refused,
    /// The call may take effect at any later time.
    InDoubt,
}

pub(crate) fn summary(ids: &[impl Copy + Into<u64>]) -> Summary {
    let hash = ids.iter().fold(0, |hash, id| chain(hash, (*id).into()));
    (ids.len() as u64, hash)
}

/// Returns the hash of a list after one more id. The hash of the empty list is 0.
pub(crate) fn chain(hash: u64, id: u64) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one((hash, id))
}

/// Returns the first broken promise as an error. `ids` is the final list.
pub(crate) fn check(calls: &[Call], ids: &[impl Copy + Into<u64>]) -> Result<(), String> {
    let ids: Vec<u64> = ids.iter().map(|it| (*it).into()).collect();
    let mut appends: BTreeMap<_, _> = calls
        .iter()
        .filter_map(|it| Some((it.appends?, it)))
        .collect();
    let (mut ordered, mut hashes) = (Vec::new(), vec![0]);
    for (length, id) in (1..).zip(&ids) {
        hashes.push(chain(hashes[length - 1], *id));
        match appends.remove(id) {
            None => return Err(format!("{id} was appended more often than it was sent")),
            Some(call) if call.answer == Answer::Refused => {
                return Err(format!("a refused call has had an effect: {call:?}"));
            }
            Some(call) => ordered.push((length, call)),
        }
    }
    for call in calls {
        let Answer::Saw((length, hash)) = call.answer else {
            continue;
        };
        let length = length as usize;
        if hashes.get(length) != Some(&hash) {
            return Err(format!("a confirmed state was lost: {call:?}"));
        }
        match call.appends {
            None => ordered.push((length, call)),
            Some(id) if ids[..length].last() == Some(&id) => {}
            Some(_) => return Err(format!("a call got the reply of another: {call:?}")),
        }
    }
    ordered.sort_by_key(|(length, call)| (*length, call.appends.is_none(), call.began));
    let mut latest_begin = Duration::ZERO;
    for (_, call) in ordered {
        if call.answer != Answer::InDoubt && call.ended < latest_begin {
            return Err(format!(
                "a call that began at {latest_begin:?} went back before {call:?}"
            ));
        }
        latest_begin = latest_begin.max(call.began);
    }
    Ok(())
}

#[test]
fn each_kind_of_broken_history_is_refused() {
    let call = |appends, second, answer| Call {
        appends,
        began: Duration::from_secs(second),
        ended: Duration::from_secs(second + 1),
        answer,
    };
    let saw = |ids: &[u32]| Answer::Saw(summary(ids));
    let read = |second, ids| call(None, second, saw(ids));
    let append = |id, second, ids| call(Some(id), second, saw(ids));
    let doubted = |id| call(Some(id), 0, Answer::InDoubt);
    let one = append(1, 2, &[1]);
    let overlapping = [read(6, &[1]), read(4, &[1]), one, read(3, &[]), doubted(2)];
    let mut cases = vec![
        (overlapping.to_vec(), &[1_u32][..], ""),
        (overlapping.to_vec(), &[1, 2], ""),
        (vec![one, read(4, &[])], &[1], "went back"),
        (vec![one, read(0, &[1])], &[1], "went back"),
        (vec![one, append(2, 4, &[2])], &[2], "was lost"),
        (vec![one, append(2, 4, &[1])], &[1], "of another"),
        (vec![one, append(2, 2, &[1])], &[1, 2], "of another"),
        (vec![call(Some(1), 4, Answer::Refused)], &[1], "refused"),
        (vec![one], &[1, 1], "more often"),
        (vec![one], &[1, 2], "more often"),
        (vec![doubted(1), doubted(2)], &[1, 2, 1], "more often"),
    ];
    for ids in [&[1][..], &[1, 3], &[3, 2], &[2, 1]] {
        for last in [append(2, 0, &[1, 2]), read(0, &[1, 2])] {
            let calls = vec![doubted(1), doubted(2), doubted(3), last];
            cases.push((calls, ids, "was lost"));
        }
    }
    for (calls, ids, broken) in cases {
        let error = check(&calls, ids).err().unwrap_or_default();
        assert!(
            error.contains(broken) && error.is_empty() == broken.is_empty(),
            "{calls:?} with {ids:?}: {error}"
        );
    }
}
