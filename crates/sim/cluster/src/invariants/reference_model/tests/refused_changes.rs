//! The refusal of a membership change has to fit the request and the group.

use quorate_raft::Change::{AddLearner, AddVoter, Remove};
use quorate_raft::ChangeError::{Joint, NamedTwice, NoVoters, NotJoint, Unchanged};
use quorate_raft::{MembershipChange, Transition};

use super::*;

#[test]
fn each_refusal_is_accepted_only_for_its_own_cause() {
    let [voter, other_voter, learner] = [1, 2, 3].map(RaftId);
    let cases = [
        (vec![], Error::Change(NotJoint)),
        (vec![Remove(voter), AddLearner(voter)], Error::Change(NamedTwice(voter))),
        (vec![Remove(voter), AddLearner(other_voter)], Error::Change(NoVoters)),
        (vec![AddVoter(voter), Remove(RaftId(9_999))], Error::Change(Unchanged)),
        (vec![AddVoter(learner)], Error::LearnerNotReady),
    ];
    let mut check = check();
    for (changes, right) in cases.clone() {
        let change = MembershipChange { changes, transition: Transition::Auto };
        let call = check.call(Request::ChangeMembers(change));
        for refusal in cases.iter().map(|case| case.1).chain([Error::Change(Joint)]) {
            assert_eq!(
                check.accepts(&call, Err(refusal)),
                refusal == right,
                "{refusal:?} for {call:?}"
            );
        }
    }
}
