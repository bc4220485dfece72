//! Decides whether the cluster can do without this node. Pure code.

use crate::id::{NodeName, short};
use crate::lease::majority;

use super::status::Status;

/// Returns a sentence for each thing that would be lost if this node stopped now. `last_homes` are
/// the names that no other node can run.
pub(crate) fn losses_by_a_stop(status: &Status, last_homes: &[String]) -> Vec<String> {
    let mut losses = Vec::new();
    let mut answering = status.regions.iter().filter(|it| it.answers);
    let own_region = answering.find(|it| it.region == status.region);
    if let Some(region) = own_region {
        // A node that is draining or leaving still votes, but is not counted, because it may stop
        // soon.
        let stays = |node: &NodeName| {
            let mut members = status.members.iter();
            members.any(|it| it.region == region.region && it.node == *node && !it.draining)
        };
        let is_voter = region.voters.iter().any(|it| it.node == status.node);
        let others = region.voters.iter().filter(|it| it.node != status.node);
        let others = others.filter(|it| it.answers && stays(&it.node)).count();
        let needed = majority(region.voters.len());
        if is_voter && others < needed {
            losses.push(format!(
                "the region {} would lose its majority: {others} other voters answer and stay, and it needs {needed}",
                region.region
            ));
        }
    } else {
        losses.push(format!("the region {} does not answer", status.region));
    }
    losses.extend(last_homes.iter().map(|name| last_home(name)));
    losses
}

/// Returns the sentence that says that no other node can run the singleton `name`.
pub(crate) fn last_home(name: &str) -> String {
    format!(
        "no other live node can run the singleton {name}; start one that has it and reads its saved data, or, if it is not needed any more, run `quorate retire {}`",
        short(name)
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::{ConfigVersion, RegionName};
    use crate::lease::VoterRow;
    use crate::report::{MemberStatus, RegionStatus};

    /// Returns the status of the node `a`. Each voter of its region is given by its name, whether
    /// it answers, and whether it is draining.
    fn status(voters: &[(&str, bool, bool)]) -> Status {
        let (region, node) = (
            RegionName::new("east").unwrap(),
            NodeName::new("a").unwrap(),
        );
        let voter = |(name, answers, _): &(&str, bool, bool)| VoterRow {
            node: NodeName::new(name).unwrap(),
            leads: false,
            answers: *answers,
        };
        let member = |(name, _, draining): &(&str, bool, bool)| MemberStatus {
            region: region.clone(),
            node: NodeName::new(name).unwrap(),
            draining: *draining,
            address: None,
            problems: Vec::new(),
            weight: Some(100),
            note: crate::report::MemberNote::default(),
        };
        Status {
            node,
            region: region.clone(),
            config: ConfigVersion::FIRST,
            role: None,
            format: None,
            unapplied: 0,
            survive: None,
            databases: Vec::new(),
            other_settings: Vec::new(),
            regions: vec![RegionStatus {
                region: region.clone(),
                voters: voters.iter().map(voter).collect(),
                saved_bytes: 0,
                answers: true,
                silent_for: None,
            }],
            members: voters.iter().map(member).collect(),
            singletons: Vec::new(),
        }
    }

    #[test]
    fn a_voter_may_stop_when_a_majority_answers_and_stays_without_it() {
        let (good, silent, leaving) = ((true, false), (false, false), (true, true));
        for (a, b, c, may_stop) in [
            (good, good, good, true),
            (good, good, silent, false),
            (good, good, leaving, false),
            // The leader may not have heard of this node yet.
            (silent, good, silent, false),
        ] {
            let voters = [("a", a), ("b", b), ("c", c)];
            let voters = voters.map(|(name, (answers, draining))| (name, answers, draining));
            let losses = losses_by_a_stop(&status(&voters), &[]);
            assert_eq!(losses.is_empty(), may_stop, "{voters:?}: {losses:?}");
        }
        let others = [("b", true, false), ("c", false, false), ("d", true, false)];
        assert_eq!(
            losses_by_a_stop(&status(&others), &[]),
            [""; 0],
            "it does not vote"
        );
    }

    #[test]
    fn the_last_home_of_a_singleton_may_not_stop() {
        let voters = ["a", "b", "c"].map(|name| (name, true, false));
        let billing = "global/billing".to_owned();
        let losses = losses_by_a_stop(&status(&voters), &[billing]);
        assert_eq!(
            losses,
            [
                "no other live node can run the singleton global/billing; start one that has it and reads its saved data, or, if it is not needed any more, run `quorate retire billing`"
            ]
        );
    }
}
