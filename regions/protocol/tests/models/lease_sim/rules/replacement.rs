//! Rules of a region when a new group takes the place of a lost one (L28).

use quorate_protocol::id::{ConfigVersion, RaftGroupId, RegionName};
use quorate_protocol::lease::{ConfigBallot, ConfigVote, OpKind, Outcome, Refusal, RegionSet};

use super::region::*;

fn ballot(round: u64) -> ConfigBallot {
    let proposer = A;
    ConfigBallot { round, proposer }
}

fn propose(region: &mut Region, round: u64, config: Option<&RegionSet>) -> Outcome {
    let config = config.cloned();
    let ballot = ballot(round);
    region.apply_op(A, OpKind::ProposeConfig { ballot, config })
}

fn replacing(group: u128) -> RegionSet {
    let west = RegionName::new("west").unwrap();
    common_config().replacing(&west, RaftGroupId(group))
}

#[test]
fn l28_a_lower_ballot_for_the_next_configuration_is_ignored() {
    let mut region = Region::active();
    propose(&mut region, 2, None);
    let vote = |accepted| {
        Outcome::ConfigVote(ConfigVote {
            promised: Some(ballot(2)),
            accepted,
        })
    };
    assert_eq!(propose(&mut region, 1, Some(&replacing(90))), vote(None));
    let accepted = Some((ballot(2), replacing(91)));
    let outcome = propose(&mut region, 2, Some(&replacing(91)));
    assert_eq!(outcome, vote(accepted.clone()));
    let outcome = propose(&mut region, 1, Some(&replacing(90)));
    assert_eq!(outcome, vote(accepted));
}

#[test]
fn l28_the_next_configuration_changes_one_group_and_nothing_else() {
    let mut region = Region::active();
    let mut skipping = replacing(90);
    skipping.version = ConfigVersion(3);
    let mut longer = replacing(90);
    longer.term_max *= 2;
    let mut smaller = replacing(90);
    smaller.regions.pop_first();
    for other in [common_config(), skipping, longer, smaller] {
        let conflict = refused(Refusal::ConfigConflict(Box::new(common_config())));
        assert_eq!(propose(&mut region, 1, Some(&other)), conflict);
    }
}

#[test]
fn l28_a_region_that_adopts_the_next_configuration_keeps_its_grants_and_refuses_the_old_one() {
    let mut region = Region::active();
    assert_eq!(region.accept(A, 3, 3), accepted());
    let next = replacing(90);
    let activate = OpKind::ActivateConfig(next.clone());
    assert_eq!(region.apply_op(A, activate), Outcome::ConfigActive);
    let outdated = refused(Refusal::OutdatedConfig(Box::new(next)));
    assert_eq!(region.apply_op(B, promise_op(4)), outdated);
    region.config = ConfigVersion(2);
    let Outcome::Listed(grants) = region.apply_op(A, OpKind::List) else {
        panic!("a list is answered")
    };
    assert_eq!(grants, [(billing(), at(3).into())]);
}
