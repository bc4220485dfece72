//! One node's formation, driven by hand, for the table tests.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_protocol::formation::{
    Command, DiskId, Formation, FormationRequest, FormationSeq, FormationSettings, FormationState,
    Identity, InitialVoter, NodeStatus, Promise, ReplyTo,
};
use quorate_protocol::id::{NodeName, RaftGroupId, RaftId, RaftNode};
use quorate_protocol::lease::Time;

const SEED: u128 = 100;

pub(crate) fn name(text: &str) -> NodeName {
    NodeName::new(text).unwrap()
}

pub(crate) fn identity(text: &str) -> Identity {
    Identity {
        name: name(text),
        disk: DiskId(u128::from(text.as_bytes()[0])),
    }
}

pub(crate) fn at(ms: u64) -> Time {
    Time(ms * 1_000_000)
}

pub(crate) fn contacts(names: &[&str]) -> BTreeSet<String> {
    names.iter().map(|name| format!("{name}:1")).collect()
}

pub(crate) fn free(text: &str) -> NodeStatus {
    NodeStatus {
        identity: identity(text),
        promised: None,
        formed: None,
    }
}

pub(crate) fn promise(candidate: &str, group: u128) -> Promise {
    Promise {
        group: RaftGroupId(group),
        candidate: identity(candidate),
    }
}

pub(crate) fn voters(names: &[&str]) -> BTreeMap<RaftId, InitialVoter> {
    let voters_max = (0..).zip(names);
    let voter = |text: &str| InitialVoter {
        node: RaftNode {
            name: name(text),
            address: format!("{text}:1"),
        },
        disk: identity(text).disk,
    };
    voters_max
        .map(|(position, text)| (RaftId::initial(position), voter(text)))
        .collect()
}

pub(crate) struct Node {
    pub(crate) formation: Formation,
    pub(crate) now: Time,
    pub(crate) asked: BTreeMap<String, FormationSeq>,
}

impl Node {
    pub(crate) fn new(settings: FormationSettings, text: &str, state: FormationState) -> Self {
        let formation = Formation::new(settings, identity(text), state, SEED, at(0));
        Self {
            formation,
            now: at(0),
            asked: BTreeMap::new(),
        }
    }

    /// Returns the node's commands, without its status requests.
    pub(crate) fn commands(&mut self) -> Vec<Command> {
        let mut commands = Vec::new();
        while let Some(command) = self.formation.poll_command() {
            if let Command::Send { contact, seq, .. } = &command {
                self.asked.insert(contact.clone(), *seq);
            }
            if !matches!(
                command,
                Command::Send {
                    request: FormationRequest::Status,
                    ..
                }
            ) {
                commands.push(command);
            }
        }
        commands
    }

    pub(crate) fn show(&mut self, names: &[&str]) -> Vec<Command> {
        self.formation.handle_contacts(self.now, contacts(names));
        self.commands()
    }

    pub(crate) fn wait(&mut self, ms: u64) -> Vec<Command> {
        self.now = self.now.after(Duration::from_millis(ms));
        self.formation.handle_timeout(self.now);
        self.commands()
    }

    /// Delivers the answer of the node at this contact to the newest request.
    pub(crate) fn hear(&mut self, contact: &str, status: NodeStatus) -> Vec<Command> {
        let contact = format!("{contact}:1");
        let seq = self.asked[&contact];
        self.formation
            .handle_response(self.now, &contact, seq, status);
        self.commands()
    }

    pub(crate) fn hear_all_free(&mut self, names: &[&str]) -> Vec<Command> {
        names
            .iter()
            .flat_map(|name| self.hear(name, free(name)))
            .collect()
    }

    pub(crate) fn asked_by(&mut self, request: FormationRequest) -> (Vec<Command>, NodeStatus) {
        self.formation.handle_request(self.now, ReplyTo(1), request);
        let mut commands = self.commands();
        let place = commands
            .iter()
            .position(|command| matches!(command, Command::Reply { .. }));
        match commands.remove(place.expect("every question is answered")) {
            Command::Reply {
                to: ReplyTo(1),
                status,
            } => (commands, status),
            other => panic!("{other:?}"),
        }
    }
}

pub(crate) fn remembers(commands: &[Command]) -> Option<&FormationState> {
    commands.iter().find_map(|command| match command {
        Command::Persist(state) => Some(state),
        _ => None,
    })
}

pub(crate) fn promised(text: &str, promise: &Promise) -> NodeStatus {
    NodeStatus {
        promised: Some(promise.clone()),
        ..free(text)
    }
}
