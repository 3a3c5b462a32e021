//! Each invariant reports what it forbids, and is silent about steps that come close to it. The
//! tests call the invariants as an adapter does, which tells them one step after the other.

use super::*;

/// A log's content from an index on: entries of these terms, with the same content in every log.
fn wrote(first: u64, terms: &[u64]) -> LogChange {
    let entries = terms.iter().map(|&term| Entry { term: Term(term), digest: 0 });
    LogChange::Written { first: LogIndex(first), entries: entries.collect() }
}

/// A state in which nothing is committed and the node has given no vote.
fn is(role: Role, term: u64) -> State {
    let ballot = Ballot { term: Term(term), vote: None };
    State { ballot, role, commit: LogIndex::ZERO, applied: LogIndex::ZERO }
}

fn committing(role: Role, term: u64, commit: u64) -> State {
    State { commit: LogIndex(commit), ..is(role, term) }
}

/// Members that have started with these logs, each a follower in its last entry's term.
fn started(logs: &[&[u64]]) -> Consensus {
    let mut group = Consensus::new(logs.len());
    for (node, terms) in logs.iter().enumerate() {
        let state = is(Role::Follower, terms.last().copied().unwrap_or(0));
        assert_eq!(group.step(node as u32, state, &[wrote(1, terms)]), Ok(()), "n{node} starts");
    }
    group
}

impl Consensus {
    /// A step that ends with a node in a state.
    fn step(&mut self, node: u32, state: State, log: &[LogChange]) -> Result<(), Violation> {
        self.observe(NodeId(node), &Seen { state, log, granted: &[], durable: None })
    }
}

/// The invariant reports a violation, and its message has these words.
#[track_caller]
fn assert_reports(observed: Result<(), Violation>, invariant: &str, saying: &str) {
    let violation = observed.expect_err("it has to be reported");
    assert_eq!(violation.invariant, invariant, "{violation}");
    assert!(violation.message.contains(saying), "{violation}");
}

#[test]
fn election_safety_reports_a_second_leader_of_a_term_even_after_the_first_is_gone() {
    let mut group = started(&[&[], &[], &[]]);
    assert_eq!(group.step(0, is(Role::Leader, 3), &[]), Ok(()));
    assert_eq!(group.step(1, is(Role::Leader, 4), &[]), Ok(()), "another term");
    assert_eq!(group.step(2, is(Role::Leader, 2), &[]), Ok(()), "an older term, won late");
    assert_eq!(group.step(0, is(Role::Leader, 3), &[]), Ok(()), "the same one still leads");
    assert_eq!(group.elections(), 3);
    group.down(NodeId(0));
    let second = group.step(2, is(Role::Leader, 3), &[]);
    assert_reports(second, election_safety::NAME, "n2 and n0 both lead in term 3");
}

#[test]
fn leader_append_only_reports_a_leader_that_changes_its_log() {
    let changes = |from: u64, before: Role, after: Role| {
        let mut group = started(&[&[1, 1]]);
        group.step(0, is(before, 1), &[]).expect("nothing has changed yet");
        group.step(0, is(after, 1), &[wrote(from, &[1])])
    };
    assert_eq!(changes(3, Role::Leader, Role::Leader), Ok(()), "it appends");
    assert_eq!(changes(2, Role::Follower, Role::Follower), Ok(()), "a follower may");
    assert_eq!(changes(2, Role::Leader, Role::Follower), Ok(()), "it was deposed");
    let leading = changes(2, Role::Leader, Role::Leader);
    assert_reports(leading, leader_append_only::NAME, "changed its entry 2");
    let winning = changes(2, Role::Candidate, Role::Leader);
    assert_reports(winning, leader_append_only::NAME, "changed its entry 2");
}

#[test]
fn log_matching_reports_equal_terms_over_different_prefixes() {
    let mut group = started(&[&[1, 1, 2], &[1, 2], &[]]);
    assert_eq!(group.step(0, is(Role::Follower, 2), &[wrote(3, &[2])]), Ok(()), "the same again");
    // Entry 3 is of term 2 in both, and entry 2 before it is not.
    let differs = group.step(1, is(Role::Follower, 2), &[wrote(3, &[2])]);
    assert_reports(differs, log_matching::NAME, "n1's log up to entry 3 of term 2 differs");
    let logs: Vec<_> =
        (0..).map(NodeId).zip(&group.nodes).map(|(n, known)| (n, &known.log[..])).collect();
    let fully = log_matching::check_fully(&logs);
    assert_reports(
        fully.map_err(Violation::from),
        log_matching::NAME,
        "n0's log up to entry 3 of term 2",
    );
    assert_eq!(log_matching::check_fully(&logs[1..]), Ok(()));
}

#[test]
fn log_matching_reports_one_entry_with_two_contents() {
    let mut group = started(&[&[1], &[]]);
    let forged = vec![Entry { term: Term(1), digest: 7 }];
    let forged = LogChange::Written { first: LogIndex(1), entries: forged };
    let differs = group.step(1, is(Role::Follower, 1), &[forged]);
    assert_reports(differs, log_matching::NAME, "n1's log up to entry 1 of term 1");
}

#[test]
fn leader_completeness_reports_a_leader_that_lacks_an_entry_committed_in_an_earlier_term() {
    let wins = |node, term| {
        let mut group = started(&[&[1, 2], &[1], &[1, 2]]);
        group.step(0, is(Role::Leader, 2), &[]).expect("the first to lead");
        group.step(0, committing(Role::Leader, 2, 2), &[]).expect("its own entry");
        group.step(node, is(Role::Leader, term), &[])
    };
    assert_eq!(wins(2, 3), Ok(()));
    assert_eq!(wins(1, 1), Ok(()), "a delayed win of an older term is no mistake");
    let lacking = wins(1, 3);
    assert_reports(lacking, leader_completeness::NAME, "n1 leads term 3 without entry 2");
}

#[test]
fn state_machine_safety_reports_two_entries_committed_at_one_index() {
    let mut group = started(&[&[1, 1], &[1, 2], &[1]]);
    assert_eq!(group.step(0, committing(Role::Follower, 1, 2), &[]), Ok(()));
    assert_eq!(group.commits(), 2);
    let first = group.step(1, committing(Role::Follower, 2, 1), &[]);
    assert_eq!(first, Ok(()), "what differs is not committed there");
    let differs = group.step(1, committing(Role::Follower, 2, 2), &[]);
    assert_reports(differs, state_machine_safety::NAME, "they differ from what was committed");
    let beyond = group.step(0, committing(Role::Follower, 1, 3), &[]);
    assert_reports(beyond, state_machine_safety::NAME, "its log ends with 2");
}

#[test]
fn state_machine_safety_reports_an_entry_that_is_applied_before_it_is_committed() {
    let applied = |commit| State { applied: LogIndex(1), ..committing(Role::Follower, 1, commit) };
    assert_eq!(started(&[&[1]]).step(0, applied(1), &[]), Ok(()));
    let early = started(&[&[1]]).step(0, applied(0), &[]);
    assert_reports(early, state_machine_safety::NAME, "has applied 1, but only 0 is committed");
}

#[test]
fn committed_append_only_reports_a_commit_that_shrinks_or_is_overwritten() {
    let then = |commit, log: &[LogChange]| {
        let mut group = started(&[&[1, 1, 1]]);
        group.step(0, committing(Role::Follower, 1, 2), &[]).expect("it has them");
        group.step(0, committing(Role::Follower, 1, commit), log)
    };
    assert_eq!(then(2, &[wrote(3, &[1])]), Ok(()));
    assert_reports(then(1, &[]), committed_append_only::NAME, "takes 1 for committed, after 2");
    let overwritten = then(2, &[wrote(2, &[1])]);
    assert_reports(overwritten, committed_append_only::NAME, "from entry 2 on");
    let mut group = started(&[&[1, 1]]);
    group.step(0, committing(Role::Follower, 1, 2), &[]).expect("it has them");
    group.down(NodeId(0));
    let starts = group.step(0, is(Role::Follower, 1), &[wrote(1, &[1, 1])]);
    assert_eq!(starts, Ok(()), "a new life reads all anew");
}

#[test]
fn monotonic_log_reports_terms_that_decrease_or_are_ahead_of_the_node() {
    let finds = |terms: &[u64], term| {
        Consensus::new(1).step(0, is(Role::Follower, term), &[wrote(1, terms)])
    };
    assert_eq!(finds(&[1, 1, 3], 3), Ok(()));
    assert_reports(finds(&[1, 3, 2], 3), monotonic_log::NAME, "decrease");
    assert_reports(finds(&[1, 1, 3], 2), monotonic_log::NAME, "has an entry of term 3");
}

#[test]
fn commit_current_term_reports_a_leader_that_commits_an_older_term_by_counting() {
    let commits = |role, commit| {
        let mut group = started(&[&[1, 2, 4]]);
        group.step(0, committing(role, 4, commit), &[])
    };
    assert_eq!(commits(Role::Leader, 3), Ok(()), "older ones go along with one of its own");
    assert_eq!(commits(Role::Follower, 2), Ok(()), "a follower is told, and does not count");
    assert_reports(commits(Role::Leader, 2), commit_current_term::NAME, "an entry of term 2");
}

fn ballot(term: u64, vote: Option<u32>) -> Ballot {
    Ballot { term: Term(term), vote: vote.map(NodeId) }
}

#[test]
fn monotonic_term_and_vote_reports_a_term_that_goes_back_and_a_vote_that_changes() {
    let then = |next| {
        let mut group = started(&[&[2]]);
        let state = |ballot| State { ballot, ..is(Role::Follower, 2) };
        group.step(0, state(ballot(2, Some(1))), &[]).expect("its first vote in the term");
        group.step(0, state(next), &[])
    };
    assert_eq!(then(ballot(3, Some(2))), Ok(()), "a new term, a new vote");
    let name = monotonic_term_and_vote::NAME;
    assert_reports(then(ballot(1, None)), name, "from term 2 to 1");
    assert_reports(then(ballot(2, Some(2))), name, "changed its vote in term 2");
    assert_reports(then(ballot(2, None)), name, "changed its vote in term 2");
}

#[test]
fn monotonic_term_and_vote_reports_a_second_vote_in_a_term_and_a_vote_before_it_is_durable() {
    let name = monotonic_term_and_vote::NAME;
    let grants = |group: &mut Consensus, candidate, durable: Option<Ballot>| {
        let state = State { ballot: ballot(2, Some(candidate)), ..is(Role::Follower, 2) };
        let granted = &[(Term(2), NodeId(candidate))];
        group.observe(NodeId(0), &Seen { state, log: &[], granted, durable })
    };
    let mut group = Consensus::new(3);
    let early = grants(&mut group, 1, Some(ballot(2, None)));
    assert_reports(early, name, "which is not on its disk");
    let mut group = Consensus::new(3);
    assert_eq!(grants(&mut group, 1, Some(ballot(2, Some(1)))), Ok(()));
    assert_eq!(grants(&mut group, 1, None), Ok(()), "the same again; of its disk nobody knows");
    // A crash makes the node forget its first vote.
    group.down(NodeId(0));
    let twice = grants(&mut group, 2, None);
    assert_reports(twice, name, "voted for n1 and for n2 in term 2");
}

#[test]
fn monotonic_term_and_vote_reports_a_term_or_vote_lost_in_a_restart() {
    let restarts = |found| {
        let mut group = Consensus::new(3);
        let state = |ballot| State { ballot, ..is(Role::Follower, 2) };
        let durable = ballot(2, Some(1));
        let seen = Seen { state: state(durable), log: &[], granted: &[], durable: Some(durable) };
        group.observe(NodeId(0), &seen).expect("its vote is on its disk");
        group.down(NodeId(0));
        group.step(0, state(found), &[])
    };
    let name = monotonic_term_and_vote::NAME;
    assert_reports(restarts(ballot(1, None)), name, "restarts in term 1");
    assert_reports(restarts(ballot(2, None)), name, "without its vote in term 2");
    assert_eq!(restarts(ballot(2, Some(1))), Ok(()));
    assert_eq!(restarts(ballot(3, None)), Ok(()), "a write under way was carried out");
}

#[test]
fn a_snapshot_replaces_committed_entries_only() {
    let restores = |last, term| {
        let mut group = started(&[&[1, 2, 2], &[1, 1]]);
        group.step(0, committing(Role::Follower, 2, 2), &[]).expect("the first to commit");
        let restored = LogChange::Restored { last: LogIndex(last), term: Term(term) };
        let state = committing(Role::Follower, 2, last);
        group.step(1, state, &[restored, wrote(last + 1, &[2])]).map(|()| group)
    };
    let group = restores(2, 2).expect("what was committed");
    assert_eq!(group.nodes[1].log, group.nodes[0].log, "it has the entries before as well");
    let beyond = restores(3, 2).map(|_| ());
    assert_reports(
        beyond,
        snapshot_is_committed::NAME,
        "a snapshot of entry 3, but only 2 are committed",
    );
    let another = restores(2, 1).map(|_| ());
    assert_reports(
        another,
        snapshot_is_committed::NAME,
        "but of term 2 is what was committed there",
    );
}
