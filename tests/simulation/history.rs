//! Checks that the calls to one journal are linearizable. Pure code.
//!
//! The state of a journal is the list of the ids that were appended, and each reply identifies a
//! whole list. So the final list gives the only possible order of the calls, and no search is
//! needed.

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::time::Duration;

/// The length and the hash of a list.
pub(crate) type Summary = (u64, u64);

#[derive(Clone, Copy, Debug)]
pub(crate) struct Call {
    /// `None` for a read.
    pub(crate) appends: Option<u32>,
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

pub(crate) fn summary(ids: &[u32]) -> Summary {
    (
        ids.len() as u64,
        BuildHasherDefault::<DefaultHasher>::default().hash_one(ids),
    )
}

/// Returns the first broken promise as an error.
pub(crate) fn check(calls: &[Call], ids: &[u32]) -> Result<(), String> {
    let mut appends: BTreeMap<_, _> = calls
        .iter()
        .filter_map(|it| Some((it.appends?, it)))
        .collect();
    let mut ordered = Vec::new();
    for (length, id) in (1..).zip(ids) {
        match appends.remove(id) {
            None => return Err(format!("{id} was appended more often than it was sent")),
            Some(call) if call.answer == Answer::Refused => {
                return Err(format!("a refused call has had an effect: {call:?}"));
            }
            Some(call) => ordered.push((length, call)),
        }
    }
    for call in calls {
        let Answer::Saw(seen) = call.answer else {
            continue;
        };
        let Some(state) = ids.get(..seen.0 as usize).filter(|it| summary(it) == seen) else {
            return Err(format!("a confirmed state was lost: {call:?}"));
        };
        match call.appends {
            None => ordered.push((seen.0, call)),
            Some(id) if state.last() == Some(&id) => {}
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
    let first = call(Some(1), 2, saw(&[1]));
    for (second, ids, broken) in [
        (call(None, 3, saw(&[])), &[1][..], ""),
        (call(Some(2), 0, Answer::InDoubt), &[1, 2], ""),
        (call(Some(2), 0, Answer::InDoubt), &[1], ""),
        (call(None, 4, saw(&[])), &[1], "went back"),
        (call(None, 0, saw(&[1])), &[1], "went back"),
        (call(Some(2), 4, saw(&[2])), &[2], "was lost"),
        (call(Some(2), 4, saw(&[1])), &[1], "of another"),
        (call(Some(2), 4, Answer::Refused), &[1, 2], "refused"),
        (call(None, 4, Answer::InDoubt), &[1, 1], "more often"),
    ] {
        let error = check(&[first, second], ids).err().unwrap_or_default();
        assert!(
            error.contains(broken) && error.is_empty() == broken.is_empty(),
            "{second:?}: {error}"
        );
    }
}
