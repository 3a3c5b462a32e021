//! Terms, votes and candidates.

use super::*;
use crate::invariants::raft::{
    candidate_term_not_in_log, leader_has_quorum, message_term_is_durable,
};

#[test]
fn message_term_reports_a_message_or_answer_whose_term_is_not_durable() {
    let shadow = shadow(&[&[2], &[2], &[2]]);
    let sends = |term| idle(&shadow, 0).sending(1, term, Body::Other, Detail::None);
    assert_eq!(message_term_is_durable::check(&sends(2), &shadow), Ok(()));
    let sent = message_term_is_durable::check(&sends(3), &shadow);
    assert_reports(
        sent,
        message_term_is_durable::NAME,
        "a message of term 3, but 2 is on its disk",
    );
    let answers = |term| idle(&shadow, 0).answering([answer(2, 5, 1), answer(term, 5, 1)]);
    assert_eq!(message_term_is_durable::check(&answers(2), &shadow), Ok(()));
    let told = message_term_is_durable::check(&answers(3), &shadow);
    assert_reports(told, message_term_is_durable::NAME, "told a client of term 3");
}

#[test]
fn candidate_term_not_in_log_reports_an_entry_of_a_term_whose_election_is_open() {
    let mut shadow = shadow(&[&[1, 3], &[1], &[1]]);
    let candidate = raft_id(1);
    shadow.members[1].state.role = Role::Candidate;
    (shadow.members[1].state.term, shadow.members[1].state.vote) = (Term(3), Some(candidate));
    let has_entry = Change { first_changed: Some(LogIndex(1)), ..idle(&shadow, 0) };
    let open = candidate_term_not_in_log::check(&has_entry, &shadow);
    assert_reports(open, candidate_term_not_in_log::NAME, "in which [n0 n1 n2] may still elect n1");
    // The other two have voted for the leader that wrote the entry.
    for voter in [0, 2] {
        (shadow.members[voter].state.term, shadow.members[voter].state.vote) =
            (Term(3), Some(raft_id(0)));
    }
    let decided = candidate_term_not_in_log::check(&has_entry, &shadow);
    assert_eq!(decided, Ok(()), "the candidate has lost and does not know it");
    // One of the two is down, and the state on its disk would let it vote again.
    shadow.members[2].running = false;
    let forgotten = candidate_term_not_in_log::check(&has_entry, &shadow);
    assert_reports(forgotten, candidate_term_not_in_log::NAME, "n0 has an entry of term 3");
}

#[test]
fn candidate_term_not_in_log_accounts_for_members_with_another_group() {
    let mut shadow = shadow(&[&[1], &[1], &[1]]);
    let candidate = raft_id(1);
    shadow.members[1].state.role = Role::Candidate;
    (shadow.members[1].state.term, shadow.members[1].state.vote) = (Term(3), Some(candidate));
    // The others have decided that n0 is the only member, and n0 has elected itself.
    for (member, term) in [(0, 1), (2, 1), (0, 3)] {
        change_group(&mut shadow, member, term, &voters(&[0]));
    }
    let has_entry = Change { first_changed: Some(LogIndex(1)), ..idle(&shadow, 0) };
    let decided = candidate_term_not_in_log::check(&has_entry, &shadow);
    assert_eq!(decided, Ok(()), "n2 knows more than the candidate");
    shadow.members[2].log.truncate(1);
    let open = candidate_term_not_in_log::check(&has_entry, &shadow);
    assert_reports(open, candidate_term_not_in_log::NAME, "in which [n1 n2] may still elect n1");
}

#[test]
fn leader_has_quorum_reports_a_leader_that_only_one_of_three_has_voted_for() {
    let shadow = shadow(&[&[1], &[1], &[1]]);
    let for_n0 = |mut change: Change<'static>| {
        (change.after.term, change.after.vote) = (Term(2), Some(raft_id(0)));
        change
    };
    let mut invariant = leader_has_quorum::LeaderHasQuorum::default();
    let wins = for_n0(leading(&shadow, 0, 2));
    let alone = invariant.check(&wins, &shadow);
    assert_reports(
        alone,
        leader_has_quorum::NAME,
        "votes of [n0], no majority of the voters [n0 n1 n2]",
    );
    assert_eq!(invariant.check(&for_n0(idle(&shadow, 1)), &shadow), Ok(()));
    assert_eq!(invariant.check(&wins, &shadow), Ok(()));
}
