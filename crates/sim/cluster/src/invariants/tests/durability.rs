//! The entries that are on the disks, and the members that may rely on them.

use super::*;
use crate::invariants::disk::acknowledged_is_durable;
use crate::invariants::disk::restart_preserves_state::{self, DurableState};
use crate::invariants::raft::monotonic_match_index::{self, MonotonicMatch};
use crate::invariants::raft::{committed_is_durable, quorum_has_committed};

#[test]
fn monotonic_match_reports_a_match_that_goes_back_within_a_term() {
    let shadow = shadow(&[&[1, 1], &[1, 1], &[]]);
    let mut invariant = MonotonicMatch::new(3);
    assert_eq!(invariant.check(&replicating(&shadow, 1, &[(1, 2, 3)]), &shadow), Ok(()));
    let back = invariant.check(&replicating(&shadow, 1, &[(1, 1, 3)]), &shadow);
    assert_reports(back, monotonic_match_index::NAME, "n1 at match 1 after 2");
    let another = invariant.check(&replicating(&shadow, 2, &[(1, 0, 3)]), &shadow);
    assert_eq!(another, Ok(()), "a new term begins knowing nothing");
    let past_next = invariant.check(&replicating(&shadow, 2, &[(1, 2, 2)]), &shadow);
    assert_reports(past_next, monotonic_match_index::NAME, "match 2 and next 2");
}

#[test]
fn monotonic_match_reports_a_leader_that_counts_entries_that_are_not_durable() {
    let mut shadow = shadow(&[&[1, 1], &[1, 1], &[]]);
    shadow.members[1].durable.pop();
    let relies = |shadow: &ShadowCluster, matched| {
        MonotonicMatch::new(3).check(&replicating(shadow, 1, &[(1, matched, 4)]), shadow)
    };
    assert_eq!(relies(&shadow, 1), Ok(()));
    assert_reports(
        relies(&shadow, 2),
        monotonic_match_index::NAME,
        "up to 2, which is not on its disk",
    );
    assert_reports(
        relies(&shadow, 3),
        monotonic_match_index::NAME,
        "up to 3, which is not on its disk",
    );
    shadow.members[1].durable_hard.term = Term(2);
    assert_eq!(relies(&shadow, 2), Ok(()), "a later leader may have overwritten it");
}

#[test]
fn monotonic_match_reports_a_follower_that_acknowledges_entries_that_are_not_durable() {
    let mut shadow = shadow(&[&[2, 2], &[], &[]]);
    shadow.members[0].durable.pop();
    let accepts = |term, matched| {
        let made = idle(&shadow, 0).sending(1, term, Body::Accepted { matched }, Detail::None);
        MonotonicMatch::new(3).check(&made, &shadow)
    };
    assert_eq!(accepts(2, 1), Ok(()));
    assert_eq!(accepts(2, 0), Ok(()), "nothing is everywhere");
    assert_reports(accepts(2, 2), monotonic_match_index::NAME, "up to 2 in term 2");
    assert_reports(accepts(2, 3), monotonic_match_index::NAME, "up to 3 in term 2");
    assert_eq!(accepts(1, 2), Ok(()), "it speaks of an older term's log");
}

#[test]
fn quorum_log_reports_a_quorum_that_could_elect_a_leader_without_a_committed_entry() {
    let mut shadow = shadow(&[&[1, 1], &[1, 1], &[1]]);
    shadow.committed = log(&[1, 1]);
    shadow.members[0].state.commit = LogIndex(2);
    assert_eq!(
        quorum_has_committed::check_all(&shadow),
        Ok(()),
        "each majority has one of the two"
    );
    shadow.members[1].durable.pop();
    assert_eq!(
        quorum_has_committed::check_all(&shadow),
        Ok(()),
        "it runs, and has the entry in memory"
    );
    shadow.crash(1);
    let lacking = quorum_has_committed::check_all(&shadow);
    assert_reports(
        lacking,
        quorum_has_committed::NAME,
        "[n1 n2] are a quorum of n0 n1 n2 and lack entry 2",
    );
}

#[test]
fn committed_is_durable_reports_a_commit_that_a_majority_has_not_synced() {
    let mut shadow = shadow(&[&[1, 1], &[1, 1], &[1]]);
    let commits = |shadow: &ShadowCluster, commit| {
        committed_is_durable::check(&committing(shadow, 0, commit), shadow)
    };
    assert_eq!(commits(&shadow, 2), Ok(()));
    shadow.members[0].durable.pop();
    let counted = commits(&shadow, 2);
    assert_reports(counted, committed_is_durable::NAME, "on the disks of [n1], no quorum");
    assert_eq!(commits(&shadow, 1), Ok(()));
    let past_the_end = commits(&shadow, 3);
    assert_reports(past_the_end, committed_is_durable::NAME, "on the disks of [], no quorum");
}

#[test]
fn acknowledged_is_durable_reports_an_answer_from_an_entry_that_no_majority_has_synced() {
    let mut shadow = shadow(&[&[1, 1], &[1, 1], &[1]]);
    let answers = |shadow: &ShadowCluster, applied| {
        acknowledged_is_durable::check(&idle(shadow, 0).answering([answer(1, 5, applied)]), shadow)
    };
    assert_eq!(answers(&shadow, 2), Ok(()));
    assert_eq!(answers(&shadow, 0), Ok(()), "the empty store needs no entry");
    shadow.members[1].durable.pop();
    let early = answers(&shadow, 2);
    assert_reports(
        early,
        acknowledged_is_durable::NAME,
        "entry 2, which is on the disks of [n0], no",
    );
}

#[test]
fn acknowledged_is_durable_reports_a_durable_entry_that_is_missing_after_a_restart() {
    let shadow = shadow(&[&[1, 1, 1], &[], &[]]);
    let restarts =
        |log: Vec<Slot>| acknowledged_is_durable::check_recovery(&shadow, 0, &recovered(log));
    assert_eq!(restarts(log(&[1, 1, 1])), Ok(()));
    assert_eq!(restarts(log(&[1, 1, 1, 1])), Ok(()), "the batch under way was carried out");
    let name = acknowledged_is_durable::NAME;
    assert_reports(restarts(log(&[1, 1])), name, "with 2 entries, but 3 others");
    assert_reports(restarts(forged(&[1, 1, 1], 7)), name, "with 3 entries, but 3 others");
}

#[test]
fn the_entries_of_a_batch_are_durable_once_it_has_completed() {
    let mut shadow = shadow(&[&[1, 1]]);
    rewrite(&mut shadow, 2, &[1, 1, 1, 1]);
    shadow.members[0].submitted(7);
    rewrite(&mut shadow, 4, &[1, 1, 1, 1, 1]);
    assert_eq!(shadow.members[0].durable, log(&[1, 1]));
    shadow.completed(0, 7, true);
    assert_eq!(shadow.members[0].durable, log(&[1, 1, 1, 1]), "what came later is in no batch yet");
}

#[test]
fn only_entries_that_no_batch_under_way_replaces_are_sure_to_survive_a_crash() {
    let mut shadow = shadow(&[&[1, 1, 1]]);
    assert_eq!(shadow.untouched(0), 3);
    rewrite(&mut shadow, 1, &[1, 2]);
    assert_eq!(shadow.untouched(0), 3, "the disk knows nothing of it");
    shadow.members[0].submitted(1);
    assert_eq!(shadow.untouched(0), 1, "a crash may leave either");
    shadow.completed(0, 1, true);
    assert_eq!((shadow.untouched(0), &shadow.members[0].durable), (2, &log(&[1, 2])));
}

#[test]
fn an_unsynced_batch_is_durable_after_the_next_synced_one() {
    let mut shadow = shadow(&[&[1]]);
    rewrite(&mut shadow, 1, &[1, 1]);
    shadow.members[0].submitted(1);
    shadow.completed(0, 1, false);
    assert_eq!(shadow.members[0].durable, log(&[1]));
    rewrite(&mut shadow, 2, &[1, 1, 1]);
    shadow.members[0].submitted(2);
    shadow.completed(0, 2, true);
    assert_eq!(shadow.members[0].durable, log(&[1, 1, 1]));
}

#[test]
fn entries_that_a_restart_finds_only_in_the_page_cache_are_durable_after_the_next_batch() {
    let mut shadow = shadow(&[&[1]]);
    shadow.crash(0);
    let found = || recovered(log(&[1, 1, 1]));
    shadow.boot(0, found(), false);
    assert_eq!(shadow.members[0].durable, log(&[1]));
    rewrite(&mut shadow, 3, &[1, 1, 1, 2]);
    shadow.members[0].submitted(1);
    shadow.completed(0, 1, true);
    assert_eq!(shadow.members[0].durable, log(&[1, 1, 1, 2]));
    shadow.crash(0);
    shadow.boot(0, found(), true);
    assert_eq!(shadow.members[0].durable, log(&[1, 1, 1]), "a clean disk is taken at its word");
}

/// The first member's log in memory becomes another one after `kept` entries.
fn rewrite(shadow: &mut ShadowCluster, kept: usize, terms: &[u64]) {
    shadow.members[0].log = log(terms);
    shadow.members[0].changed_after(kept);
}

#[test]
fn comes_back_reports_state_that_a_restart_would_change() {
    let now = DurableState {
        ballot: (Term(3), Some(raft_id(1))),
        last: (LogIndex(7), Term(3)),
        files: ["member/store/2".to_owned()].into(),
    };
    let compare = |then: &DurableState, is_alone| {
        restart_preserves_state::compare(NodeId(0), &now, then, is_alone)
    };
    assert_eq!(compare(&now, false), Ok(()));
    let elected = DurableState { ballot: (Term(4), Some(raft_id(0))), ..now.clone() };
    assert_eq!(compare(&elected, true), Ok(()), "a single voter elects itself");
    assert_reports(
        compare(&elected, false),
        restart_preserves_state::NAME,
        "has the term and vote",
    );
    let longer = DurableState { last: (LogIndex(8), Term(3)), ..now.clone() };
    assert_reports(
        compare(&longer, false),
        restart_preserves_state::NAME,
        "the log of n0 ends with",
    );
    let tidier = DurableState { files: Default::default(), ..now.clone() };
    assert_reports(
        compare(&tidier, false),
        restart_preserves_state::NAME,
        "would remove at a restart: member/store/2",
    );
}
