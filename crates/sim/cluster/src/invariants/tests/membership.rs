//! Groups that change, and the quorums that they need meanwhile.

use super::*;
use crate::invariants::membership::configuration_from_log::{self, ConfigurationFromLog};
use crate::invariants::membership::{
    learner_promotion, no_disjoint_quorums, one_pending_configuration,
};
use crate::invariants::monotonic_term_and_vote;
use crate::invariants::raft::monotonic_match_index::MonotonicMatch;
use crate::invariants::raft::{committed_is_durable, generic_safety};

/// A joint group, in which two majorities have to agree.
fn joint(incoming: &[u32], outgoing: &[u32]) -> Configuration {
    Configuration { outgoing: voters(outgoing).voters, ..voters(incoming) }
}

#[test]
fn configuration_from_log_reports_a_group_that_is_not_in_the_log() {
    let mut shadow = shadow(&[&[1, 1], &[1], &[1]]);
    let mut invariant = ConfigurationFromLog::new(3);
    let mut goes_by = |shadow: &ShadowCluster, nodes: &[u32]| {
        invariant.check(&Change { configuration: &voters(nodes), ..idle(shadow, 0) }, shadow)
    };
    assert_eq!(goes_by(&shadow, &[0, 1, 2]), Ok(()));
    change_group(&mut shadow, 0, 1, &voters(&[0, 1]));
    assert_eq!(goes_by(&shadow, &[0, 1]), Ok(()), "from the moment at which it is in the log");
    let stale = goes_by(&shadow, &[0, 1, 2]);
    assert_reports(stale, configuration_from_log::NAME, "but its log says n0 n1 since entry 3");
    shadow.members[0].log.pop();
    let kept = goes_by(&shadow, &[0, 1]);
    assert_reports(kept, configuration_from_log::NAME, "but its log says n0 n1 n2 since entry 1");
    shadow.members[0].log.clear();
    let unfounded = goes_by(&shadow, &[0, 1]);
    assert_reports(unfounded, configuration_from_log::NAME, "but its log says nobody");
}

/// n0, which leads term 2 and has `commit` committed, changes the group.
fn changes(shadow: &mut ShadowCluster, commit: u64, to: &Configuration) -> Change<'static> {
    let mut made = committing(shadow, 0, commit);
    (made.after.role, made.after.term) = (Role::Leader, Term(2));
    made.before.last_index = LogIndex(shadow.members[0].log.len() as u64);
    change_group(shadow, 0, 2, to);
    made.first_changed = Some(made.before.last_index.next());
    made.group = shadow.members[0].group();
    made
}

#[test]
fn one_pending_configuration_reports_a_change_before_the_one_before_is_committed() {
    let mut shadow = shadow(&[&[1, 2], &[1], &[1]]);
    let first = changes(&mut shadow, 2, &voters(&[0, 1]));
    assert_eq!(one_pending_configuration::check(&first, &shadow), Ok(()));
    let second = changes(&mut shadow, 2, &voters(&[0]));
    let name = one_pending_configuration::NAME;
    let early = one_pending_configuration::check(&second, &shadow);
    assert_reports(early, name, "though 2 is committed and the change of entry 3 is not");
    let mut follows = second;
    follows.after.role = Role::Follower;
    let told = one_pending_configuration::check(&follows, &shadow);
    assert_eq!(told, Ok(()), "a follower may hear of two at once");
    shadow.members[0].log.pop();
    let later = changes(&mut shadow, 3, &voters(&[0]));
    assert_eq!(one_pending_configuration::check(&later, &shadow), Ok(()));
}

#[test]
fn one_pending_configuration_reports_a_change_by_a_leader_without_a_commit_in_its_term() {
    let mut shadow = shadow(&[&[1, 1, 2], &[1], &[1]]);
    let made = changes(&mut shadow, 2, &voters(&[0, 1]));
    let early = one_pending_configuration::check(&made, &shadow);
    let name = one_pending_configuration::NAME;
    assert_reports(early, name, "no entry of its term 2 is committed");
    shadow.members[0].log.pop();
    let made = changes(&mut shadow, 3, &voters(&[0, 1]));
    assert_eq!(one_pending_configuration::check(&made, &shadow), Ok(()));
}

#[test]
fn one_pending_configuration_reports_groups_with_disjoint_quorums() {
    let mut apart = shadow(&[&[1, 2], &[1], &[1], &[], &[]]);
    let made = changes(&mut apart, 2, &voters(&[0, 1]));
    let two_gone = one_pending_configuration::check(&made, &apart);
    assert_reports(two_gone, one_pending_configuration::NAME, "from n0 n1 n2 n3 n4 to n0 n1");
    let mut together = shadow(&[&[1, 2], &[1], &[1], &[], &[]]);
    let made = changes(&mut together, 2, &joint(&[0, 1], &[0, 1, 2, 3, 4]));
    assert_eq!(one_pending_configuration::check(&made, &together), Ok(()));
}

#[test]
fn promoted_in_step_reports_a_vote_for_a_learner_that_lacks_much_of_the_log() {
    // n3 is a learner; the entry that makes it one is the tenth.
    let mut shadow = shadow(&[&[2; 9], &[2; 9], &[2; 9], &[2; 6]]);
    let learns = Configuration { learners: vec![raft_id(3)], ..voters(&[0, 1, 2]) };
    change_group(&mut shadow, 0, 2, &learns);
    let before = shadow.members[0].group();
    let mut promotes = changes(&mut shadow, 10, &voters(&[0, 1, 2, 3]));
    (promotes.before.role, promotes.group_before) = (Role::Leader, before);
    let check = learner_promotion::check;
    let early = check(&promotes, &shadow);
    assert_reports(early, learner_promotion::NAME, "n0 gives n3 a vote, which has 6 of its 10");
    shadow.members[3].durable = log(&[2; 7]);
    assert_eq!(check(&promotes, &shadow), Ok(()), "that is most of it");
    shadow.members[3].durable.clear();
    assert!(check(&promotes, &shadow).is_err());
    promotes.before.role = Role::Candidate;
    assert_eq!(check(&promotes, &shadow), Ok(()), "it was decided by a leader before it");
    promotes.before.role = Role::Leader;
    shadow.members[3].durable_hard.term = Term(3);
    assert_eq!(check(&promotes, &shadow), Ok(()), "a later leader may have cut its log");
}

#[test]
fn no_disjoint_quorums_reports_two_groups_that_could_each_elect_a_leader() {
    let mut shadow = shadow(&[&[1, 1], &[1, 1], &[1, 1], &[1, 1]]);
    let check = no_disjoint_quorums::check;
    assert_eq!(check(&shadow), Ok(()), "majorities of one group overlap");
    change_group(&mut shadow, 0, 2, &voters(&[0]));
    let alone = check(&shadow);
    assert_reports(alone, no_disjoint_quorums::NAME, "n0 could be elected by n0");
    shadow.members[0].log.pop();
    change_group(&mut shadow, 0, 2, &voters(&[0, 1, 2]));
    assert_eq!(check(&shadow), Ok(()), "any two of those three leave two of the four");
    change_group(&mut shadow, 3, 2, &voters(&[2, 3]));
    let apart = check(&shadow);
    assert_reports(apart, no_disjoint_quorums::NAME, "and at the same time n3 by");
    // n1 and n2 have in their logs the entry that n3 would have to overrule.
    for member in [1, 2] {
        change_group(&mut shadow, member, 3, &voters(&[0, 1, 2]));
    }
    assert_eq!(check(&shadow), Ok(()), "n2 no longer votes for n3");
}

#[test]
fn committed_is_durable_goes_by_the_group_before_a_change() {
    let mut shadow = shadow(&[&[1, 2], &[1, 2], &[1], &[1], &[1]]);
    shadow.members[0].log.pop();
    change_group(&mut shadow, 0, 2, &voters(&[0, 1, 2]));
    let before = shadow.members[0].group();
    let committed = shadow.members[0].log.clone();
    shadow.members[0].durable = committed.clone();
    shadow.members[1].durable = committed;
    change_group(&mut shadow, 0, 2, &joint(&[0, 3, 4], &[0, 1, 2]));
    let mut commits = committing(&shadow, 0, 2);
    let late = committed_is_durable::check(&commits, &shadow);
    assert_reports(late, committed_is_durable::NAME, "no quorum of n0 n3 n4 | n0 n1 n2");
    commits.group_before = before;
    assert_eq!(committed_is_durable::check(&commits, &shadow), Ok(()));
}

#[test]
fn a_joint_group_needs_a_majority_of_both_halves() {
    let mut shadow = shadow(&[&[1, 2], &[1, 2], &[1], &[1], &[1]]);
    shadow.members[0].log.pop();
    change_group(&mut shadow, 0, 2, &joint(&[0, 1], &[0, 2, 3]));
    let commits =
        |shadow: &ShadowCluster| committed_is_durable::check(&committing(shadow, 0, 2), shadow);
    assert_reports(commits(&shadow), committed_is_durable::NAME, "no quorum of n0 n1 | n0 n2 n3");
    let first = shadow.members[0].log.clone();
    shadow.members[1].durable = first.clone();
    assert_reports(commits(&shadow), committed_is_durable::NAME, "on the disks of [n0 n1], no");
    shadow.members[2].durable = first;
    assert_eq!(commits(&shadow), Ok(()));
}

#[test]
fn committed_is_durable_goes_by_the_group_that_committed_the_entry() {
    let mut shadow = shadow(&[&[1, 2], &[1, 2], &[1], &[1], &[1]]);
    let commits = |shadow: &ShadowCluster, member| {
        committed_is_durable::check(&committing(shadow, member, 2), shadow)
    };
    assert_reports(commits(&shadow, 1), committed_is_durable::NAME, "[n0 n1], no quorum");
    // n0 was the first to know the entry committed, when it went by a smaller group that n1 has not
    // heard of.
    shadow.committed = log(&[1, 2]);
    shadow.committed_by = shadow.groups.enter(LogIndex(3), Group::of(&voters(&[0, 1, 2])));
    assert_eq!(commits(&shadow, 1), Ok(()));
}

#[test]
fn a_disk_is_not_replaced_while_its_members_vote_could_decide_an_election() {
    let mut shadow = shadow(&[&[1, 1], &[1, 1], &[1, 1]]);
    shadow.members.iter_mut().for_each(|replica| replica.state.commit = LogIndex(2));
    assert!(!shadow.may_replace(2), "n0 could be elected by n2 alone");
    for member in [0, 1] {
        change_group(&mut shadow, member, 1, &voters(&[0, 1]));
    }
    assert!(!shadow.may_replace(2), "its removal is not committed, and may be taken back");
    shadow.members[0].state.commit = LogIndex(3);
    shadow.members[1].state.commit = LogIndex(3);
    assert!(shadow.may_replace(2));
    assert!(!shadow.may_replace(1), "it belongs to the group");
    // n2 has not heard of the change, and n1 is no longer there to keep it from leading.
    change_group(&mut shadow, 0, 1, &voters(&[0]));
    shadow.members[0].state.commit = LogIndex(4);
    assert!(!shadow.may_replace(1), "n2 could be elected by n1");
    let heard = shadow.members[0].log[..3].to_vec();
    shadow.members[2].log.clear();
    shadow.members[2].durable.clear();
    assert!(!shadow.may_replace(1), "n2 would vote for n1 when that has got the beginning again");
    shadow.members[2].log.clone_from(&heard);
    assert!(!shadow.may_replace(1), "n2 could crash, and then do so");
    shadow.members[2].durable = heard;
    assert!(!shadow.may_replace(1), "n2 may take back what it does not know to be committed");
    shadow.members[2].state.commit = LogIndex(3);
    assert!(
        shadow.may_replace(1),
        "n2 goes by a group without itself, and has all of the older one"
    );
    shadow.replace(2);
    assert!(!shadow.may_replace(1), "the founders' group would begin anew with n1 and n2");
}

#[test]
fn a_disk_is_not_replaced_while_a_leader_counts_on_its_entries() {
    let mut shadow = shadow(&[&[1, 1], &[1, 1], &[1, 1], &[1, 1]]);
    shadow.members.iter_mut().for_each(|replica| replica.state.commit = LogIndex(2));
    for member in [1, 2] {
        change_group(&mut shadow, member, 2, &voters(&[0, 1, 2]));
        shadow.members[member].state.commit = LogIndex(3);
    }
    assert!(shadow.may_replace(3), "n0 alone goes by a group with it, and three of four elect");
    shadow.members[0].state.role = Role::Leader;
    assert!(!shadow.may_replace(3), "n0 has yet to hear that it no longer leads");
}

#[test]
fn monotonic_term_and_vote_reports_an_empty_disk_at_a_member_of_the_group() {
    let mut shadow = shadow(&[&[1, 1], &[1, 1], &[1, 1]]);
    shadow.committed = shadow.members[0].log.clone();
    let member = generic_safety::check_replacement(&shadow, 2);
    assert_reports(member, monotonic_term_and_vote::NAME, "n2 gets an empty disk");
    change_group(&mut shadow, 0, 1, &voters(&[0, 1]));
    shadow.committed = shadow.members[0].log.clone();
    assert_eq!(generic_safety::check_replacement(&shadow, 2), Ok(()), "it was removed");
    let removed = generic_safety::check_replacement(&shadow, 1);
    assert_reports(removed, monotonic_term_and_vote::NAME, "the group n0 n1 of entry 3");
}

#[test]
fn monotonic_match_begins_anew_when_a_member_is_added_again() {
    let mut shadow = shadow(&[&[1, 1], &[1, 1], &[1, 1]]);
    let mut invariant = MonotonicMatch::new(3);
    let with_both = replicating(&shadow, 1, &[(1, 2, 3), (2, 2, 3)]);
    assert_eq!(invariant.check(&with_both, &shadow), Ok(()));
    let mut without = replicating(&shadow, 1, &[(1, 2, 3)]);
    without.group = shadow.groups.enter(LogIndex(3), Group::of(&voters(&[0, 1])));
    assert_eq!(invariant.check(&without, &shadow), Ok(()));
    shadow.replace(2);
    let anew = invariant.check(&replicating(&shadow, 1, &[(1, 2, 3), (2, 0, 3)]), &shadow);
    assert_eq!(anew, Ok(()), "its match went back, as its disk did");
    let with_both = replicating(&shadow, 1, &[(1, 2, 3), (2, 2, 3)]);
    let kept = invariant.check(&with_both, &shadow);
    let name = super::super::monotonic_match_index::NAME;
    assert_reports(kept, name, "counts on n2 up to 2, which is not on its disk");
    assert_eq!(invariant.check(&with_both, &shadow), Ok(()), "it was reported");
    invariant.forget(2);
    let never_dropped = invariant.check(&with_both, &shadow);
    assert_reports(never_dropped, name, "counts on n2 up to 2, which is not on its disk");
}

#[test]
fn a_member_that_leaves_counts_for_quorums_until_it_has_left() {
    let four = shadow(&[&[1], &[1], &[1], &[1]]);
    assert!(four.can_do_without(&[NodeId(0)], &[]));
    assert!(
        four.can_do_without(&[NodeId(0)], &[NodeId(3)]),
        "n1, n2 and n3 decide, and then n1 and n2"
    );
    assert!(!four.can_do_without(&[NodeId(0), NodeId(1)], &[]));
    let three = shadow(&[&[1], &[1], &[1]]);
    assert!(!three.can_do_without(&[NodeId(0)], &[NodeId(2)]), "n1 would be one of two");
}
