//! Cases that a script cannot show: tables of many groups, drivers that report a write late or
//! break their contract, and panics.

use super::group::{Group, N1, N2, N3, N4, append, is_append, to, vote_reply};
use quorate_raft::{
    AppendOutcome, Body, Change, IoId, LogIndex, MembershipChange, Options, RaftEvent, Role, Term,
    Transition,
};

/// A driver completes a write in two steps: it reaches the disk, and the core hears of it.
#[test]
fn a_candidate_counts_its_own_vote_once_the_write_is_reported() {
    let mut group = Group::new(3);
    group.campaign(N1);
    assert!(group.write_one(N1), "the vote is on disk, and its requests go out");
    group.deliver_where(to(N2));
    group.persist(N2);
    group.deliver_where(to(N1));
    assert_eq!(group.view(N1).role, Role::Candidate, "it knows of one durable vote of three");
    group.persist(N1);
    assert_eq!(group.view(N1).role, Role::Leader);
}

#[test]
fn logs_are_compared_by_the_last_term_then_by_length() {
    // The voter's log, the candidate's log, and whether the candidate gets the vote.
    let cases: &[(&[u64], &[u64], bool)] = &[
        (&[], &[], true),
        (&[1], &[], false),
        (&[], &[1], true),
        (&[1, 1], &[1, 1], true),
        (&[1, 1], &[1], false),
        (&[1, 1], &[1, 1, 1], true),
        (&[1, 2], &[1, 1, 1, 1], false),
        (&[1, 1, 1, 1], &[1, 2], true),
        (&[1, 3], &[1, 2, 2], false),
    ];
    for &(voter, candidate, granted) in cases {
        let mut group = Group::from_logs(5, &[candidate, voter], Options::default());
        group.pre_campaign(N1);
        group.deliver_where(to(N2));
        let pre_vote = group.take_only().body;
        let expected = Body::PreVoteReply { campaign: Term(6), granted };
        assert_eq!(pre_vote, expected, "{candidate:?} asks {voter:?} for a pre-vote");
        group.stand(N1, N2);
        group.persist(N1);
        group.deliver_where(to(N2));
        group.persist(N2);
        let reply = group.take_only();
        assert_eq!(vote_reply(&reply), Some(granted), "{candidate:?} asks {voter:?} for a vote");
        assert_eq!(group.view(N2).term, Term(6), "a voter that refuses enters the term as well");
    }
}

#[test]
fn a_divergent_follower_is_repaired_in_few_round_trips() {
    let run = |term: u64, count: usize| std::iter::repeat_n(term, count);
    // The leader's log, the follower's log, and how many refusals the search may take.
    let cases: [(Vec<u64>, Vec<u64>, usize); 5] = [
        // The follower lacks a lot: one refusal says where its log ends.
        (run(1, 1000).collect(), run(1, 3).collect(), 1),
        // A long run of a term that the leader never had.
        (run(1, 5).chain(run(3, 900)).collect(), run(1, 5).chain(run(2, 900)).collect(), 1),
        // Terms that took turns: each refusal skips one term on each side.
        (
            (0..100).flat_map(|turn| run(4 * turn + 4, 9)).collect(),
            (0..100).flat_map(|turn| run(4 * turn + 2, 9)).collect(),
            100,
        ),
        // The follower's log is longer, but ends with an older term.
        (run(1, 50).chain(run(6, 1)).collect(), run(1, 50).chain(run(4, 500)).collect(), 1),
        // The logs have nothing in common.
        (run(9, 300).collect(), run(8, 300).collect(), 1),
    ];
    for (leader, follower, refusals) in cases {
        let mut group = Group::from_logs(1000, &[&leader, &follower, &leader], Options::default());
        group.campaign(N1);
        group.run_until_idle();
        assert_eq!(group.log(N2), group.log(N1));
        let refused = group
            .delivered
            .iter()
            .filter(|message| {
                matches!(message.body, Body::AppendReply(AppendOutcome::Rejected { .. }))
            })
            .count();
        assert!(refused <= refusals, "{refused} refusals instead of {refusals}");
    }
}

/// The follower cannot acknowledge an entry while its disk is busy, but its refusals show that it has it.
#[test]
fn a_late_refusal_moves_the_probe_past_what_the_follower_has() {
    let mut group = Group::with_leader(3, Options::default());
    let first = group.view(N1).log.last_index().next();
    (0..3).for_each(|_| group.propose(N1, &[1]));
    group.persist(N1);
    let appends = group.take_where(|message| message.to == N2 && is_append(message));
    for position in [1, 0, 2] {
        group.deliver(appends[position].clone());
    }
    assert_eq!(group.deliver_where(to(N1)), 2, "two appends have overtaken another");
    let follower = group.view(N1).progress.iter().find(|it| it.id == N2).expect("it follows");
    assert_eq!((follower.matched.next(), follower.next), (first, first.next()));
}

#[test]
fn only_a_leader_heeds_a_request_to_step_down() {
    let mut group = Group::with_leader(3, Options::default());
    let term = group.view(N1).term;
    group.event(N2, RaftEvent::StepDown);
    assert_eq!(group.view(N2).leader, Some(N1));
    group.event(N1, RaftEvent::StepDown);
    let view = group.view(N1);
    assert_eq!((view.role, view.leader, view.term), (Role::Follower, None, term));
}

/// The leader may have asked a member that has become a learner since, or a leader.
#[test]
fn learners_and_leaders_ignore_a_request_to_stand() {
    let mut group = Group::founded_with_leader(3, 1, Options::default());
    group.changed(N1, &[Change::AddLearner(N4)], Transition::Auto);
    group.stand(N4, N1);
    assert_eq!(group.view(N4).role, Role::Follower);
    let before = group.raft(N1).clone();
    group.stand(N1, N2);
    assert_eq!(group.raft(N1), &before);
}

/// Only N1 has the promotion of N4, so it needs N4, whose log is newer. N3 needs N1, whose log is
/// newer than N3's.
#[test]
fn a_learner_that_blocks_the_only_candidate_stands_and_hands_over() {
    let mut group = Group::founded_with_leader(3, 1, Options::default());
    group.changed(N1, &[Change::AddLearner(N4)], Transition::Auto);
    group.isolate(&[N1]);
    group.change(N1, MembershipChange::single(Change::AddVoter(N4)));
    group.run_until_idle();
    group.crash(N1, 0);
    group.campaign(N2);
    group.run_until_idle_with(|group| {
        group.take_where(|message| message.to == N3 && is_append(message));
    });
    assert_eq!(group.log_terms(N4), group.log_terms(N2));
    group.crash(N2, 0);
    group.heal();
    group.restart(N1);
    for id in [N4, N3, N1, N3, N1] {
        group.campaign(id);
        group.run_until_idle();
        assert_eq!(group.leaders(), [], "after the campaign of {id}");
    }
    group.campaign(N4);
    group.run_until_idle();
    assert!(matches!(group.leaders()[..], [N1 | N3]), "{:?}", group.leaders());
}

/// A snapshot from the leader may have replaced the log while the driver took its own snapshot.
#[test]
fn an_older_snapshot_of_the_driver_changes_nothing() {
    let mut group = Group::with_laggard(0, 11, 10);
    let before = group.raft(N1).clone();
    let (snapshot, through) = (LogIndex(8), LogIndex(5));
    group.event(N1, RaftEvent::Compact { snapshot, through });
    assert_eq!(group.raft(N1), &before);
}

/// This breaks the contract, which wants a new id for such a member.
#[test]
fn a_member_whose_disk_was_emptied_learns_of_the_loss_from_its_leader() {
    let mut group = Group::with_leader(3, Options::default());
    group.propose(N1, &[8, 8, 8]);
    group.run_until_idle();
    group.crash(N3, 0);
    group.empty(N3);
    group.restart(N3);
    assert!(!group.view(N3).abstains, "it does not know yet");
    group.heartbeat(N1);
    group.deliver_where(to(N3));
    assert!(group.view(N3).abstains);
    group.run_until_idle();
    group.heartbeat(N1);
    group.run_until_idle();
    assert_eq!(group.log(N3), group.log(N1));
    assert_eq!((group.view(N3).commit, group.view(N3).abstains), (LogIndex(4), false));
}

#[test]
#[should_panic(expected = "has only what was applied")]
fn a_snapshot_of_entries_that_were_not_applied_panics() {
    let mut group = Group::with_laggard(0, 11, 10);
    let (snapshot, through) = (LogIndex(13), LogIndex(5));
    group.event(N1, RaftEvent::Compact { snapshot, through });
}

#[test]
#[should_panic(expected = "two leaders in term 1")]
fn a_second_leader_in_one_term_panics() {
    let mut group = Group::with_leader(3, Options::default());
    group.deliver(append(N2, N1, 1, (0, 0), &[]));
}

#[test]
#[should_panic(expected = "does not begin with its founders")]
fn joining_a_group_whose_log_does_not_name_its_founders_panics() {
    let mut group = Group::founded(1, 1, Options::default());
    group.deliver(append(N1, N2, 2, (0, 0), &[1, 2]));
}

#[test]
#[should_panic(expected = "never issued")]
fn completing_a_write_that_was_never_issued_panics() {
    let mut group = Group::new(1);
    let unknown = IoId { sequence: 9, term: Term(1), index: LogIndex(3) };
    group.event(N1, RaftEvent::Persisted(unknown));
}
