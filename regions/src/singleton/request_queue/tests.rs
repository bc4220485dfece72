//! Tests of the request queue.

use super::*;
use crate::id::{ConfigVersion, Epoch, ProcessId, RaftGroupId, ResourceName};
use crate::lease::{Binding, Reply, SaveLabel, Seq};

const BINDING: Binding = Binding {
    config: ConfigVersion::FIRST,
    group: RaftGroupId(1),
};

fn resource(name: &str) -> ResourceId {
    ResourceId::global(ResourceName::new(name).unwrap())
}

fn attempt(name: &str) -> (Requester, RequestKind) {
    (
        Requester::Candidate(resource(name)),
        RequestKind::Probe(vec![resource(name)]),
    )
}

fn save(version: u64) -> (Requester, RequestKind) {
    let label = SaveLabel {
        epoch: Epoch(1),
        version,
    };
    (
        Requester::Saver(resource("a")),
        RequestKind::Save {
            resource: resource("a"),
            label,
            state: None,
        },
    )
}

fn probe(names: &[&str]) -> (Requester, RequestKind) {
    let resources: Vec<_> = names.iter().map(|name| resource(name)).collect();
    (
        Requester::Campaign(resources.clone()),
        RequestKind::Probe(resources),
    )
}

/// A queue, and the messages that it has sent to one region.
#[derive(Default)]
struct Sender {
    requests: RequestQueue,
    messages: Vec<RegionCall>,
}

impl Sender {
    fn ask(&mut self, seq: u64, (requester, kind): (Requester, RequestKind)) {
        let request = Request {
            binding: BINDING,
            process: ProcessId(7),
            seq: Seq(seq),
            kind,
        };
        self.requests
            .add(RegionName::new("east").unwrap(), requester, request);
        self.messages.extend(self.requests.take_messages(Time(0)));
    }

    fn end(&mut self, message: usize, is_answered: bool) -> Vec<(Requester, Answer)> {
        let RegionCall {
            requests, receipt, ..
        } = &self.messages[message];
        let answer = |request: &Request| {
            is_answered.then_some(Answer {
                binding: BINDING,
                generation: None,
                seq: request.seq,
                reply: Reply::State(None),
            })
        };
        let answers = self
            .requests
            .ended(receipt, requests.iter().map(answer).collect());
        self.messages.extend(self.requests.take_messages(Time(0)));
        answers
    }

    /// Returns the sequence numbers in each message.
    fn sent(&self) -> Vec<Vec<u64>> {
        let seqs = |message: &RegionCall| message.requests.iter().map(|it| it.seq.0).collect();
        self.messages.iter().map(seqs).collect()
    }
}

#[test]
fn a_request_is_repeated_only_when_its_message_has_ended_without_an_answer() {
    for (is_answered, messages) in [(true, 2), (false, 4)] {
        let mut sender = Sender::default();
        for seq in 1..=9 {
            sender.ask(1, attempt("billing"));
            sender.ask(seq, save(5));
        }
        assert_eq!(sender.sent(), [[1], [1]]);
        sender.end(0, is_answered);
        sender.end(1, is_answered);
        assert_eq!(sender.sent(), [[1], [1], [1], [9]][..messages]);
    }
}

#[test]
fn requests_gather_while_a_region_is_late_and_each_gets_its_own_answer() {
    let mut sender = Sender::default();
    for seq in (1..=5).rev() {
        sender.ask(seq, attempt(&format!("r{seq}")));
    }
    // Other kinds do not wait for this one.
    sender.ask(10, (Requester::Holder, RequestKind::Renew));
    sender.end(0, true);
    assert_eq!(sender.sent(), [vec![5], vec![4], vec![10], vec![3, 2, 1]]);
    let answers = sender.end(3, true);
    assert_eq!(answers.len(), 3);
    for (requester, answer) in answers {
        let asked = resource(&format!("r{}", answer.seq.0));
        assert!(matches!(requester, Requester::Candidate(it) if it == asked));
    }
}

#[test]
fn only_the_newest_of_the_waiting_renewals_and_states_is_sent() {
    let renew: fn(u64) -> _ = |_| (Requester::Holder, RequestKind::Renew);
    for request in [renew, save] {
        let mut sender = Sender::default();
        for seq in 1..=5 {
            sender.ask(seq, request(seq));
        }
        sender.end(0, true);
        assert_eq!(sender.sent(), [[1], [2], [5]]);
    }
}

#[test]
fn a_probe_joins_the_one_that_waits_for_a_late_region() {
    let mut sender = Sender::default();
    for (seq, names) in (1..).zip([["a", "b"], ["a", "b"], ["b", "c"], ["a", "b"], ["a", "d"]]) {
        sender.ask(seq, probe(&names));
    }
    sender.end(0, true);
    sender.end(1, true);
    assert_eq!(sender.sent(), [[1], [2], [5]]);
    let all: Vec<_> = ["b", "c", "a", "d"].map(resource).into();
    assert_eq!(
        sender.messages[2].requests[0].kind,
        RequestKind::Probe(all.clone())
    );
    assert!(matches!(&sender.end(2, true)[0].0, Requester::Campaign(asked) if *asked == all));
}
