//! Reads under a lease, and the loyalty of followers on which leases rest (dissertation 6.4).

use super::group::{ELECTION_MS, Group, N1, N2, N3, from, is_heartbeat, to};
use quorate_raft::{
    Body, Change, LogIndex, MembershipChange, Message, Options, RaftEvent, Round, Term, TimerKind,
    Transition,
};

fn leases() -> Options {
    Options { lease_reads: true, ..Options::default() }
}

/// A group whose leader, 1, has just had a round of heartbeats confirmed by all.
fn with_lease() -> Group {
    let mut group = Group::with_leader(3, leases());
    group.heartbeat(N1);
    group.run_until_idle();
    assert_eq!(group.lease(N1), Some(Round { term: Term(1), number: 1 }));
    group
}

/// A read by a driver whose clock says that the lease of `round` holds.
fn read_with(group: &mut Group, round: Round) -> Option<LogIndex> {
    let id = group.read(N1, Some(round));
    group.answered.get(&id).copied()
}

#[test]
fn rounds_are_reported_only_where_leases_are_in_use() {
    let mut group = Group::with_leader(3, Options::default());
    group.heartbeat(N1);
    group.run_until_idle();
    assert_eq!(group.node(N1).confirmed, None);
    let round = Round { term: Term(1), number: 1 };
    assert_eq!(read_with(&mut group, round), None, "it is an ordinary read");
    assert!(group.network.iter().any(is_heartbeat));
}

#[test]
fn a_round_without_a_quorum_gives_no_lease() {
    let mut group = with_lease();
    group.heartbeat(N1);
    let begun = Round { term: Term(1), number: 2 };
    assert_eq!(read_with(&mut group, begun), None);
    assert_eq!(read_with(&mut group, Round { term: Term(1), number: 0 }), None, "no round");
    group.run_until_idle();
    assert_eq!(read_with(&mut group, begun), Some(LogIndex(1)));
}

#[test]
fn a_round_of_an_earlier_term_gives_no_lease() {
    let mut group = with_lease();
    group.campaign(N2);
    group.run_until_idle();
    group.campaign(N1);
    group.run_until_idle();
    assert_eq!((group.leaders(), group.view(N1).term), (vec![N1], Term(3)));
    group.heartbeat(N1);
    group.run_until_idle();
    let of = |term| Round { term: Term(term), number: 1 };
    assert_eq!(read_with(&mut group, of(1)), None);
    assert_eq!(read_with(&mut group, of(3)), Some(LogIndex(3)));
}

#[test]
fn the_last_voter_waits_after_a_start_while_a_leaving_leader_may_hold_a_lease() {
    for options in [leases(), Options::default()] {
        let mut group = Group::founded_with_leader(2, 0, options.clone());
        assert!(!group.raft(N2).may_stand_at_start());
        let changes = vec![Change::Remove(N1)];
        group.change(N1, MembershipChange { changes, transition: Transition::Auto });
        group.deliver_where(to(N2));
        group.persist(N2);
        group.crash(N2, 0);
        group.restart(N2);
        assert_eq!(group.view(N2).configuration.voters, [N2]);
        assert_eq!(group.raft(N2).may_stand_at_start(), !options.lease_reads);
    }
    assert!(Group::with_options(1, leases()).raft(N1).may_stand_at_start());
}

/// Member 3 stands, since it has not heard its leader for an election timeout. Member 2 has heard
/// it.
#[test]
fn a_follower_is_loyal_after_a_restart() {
    let mut group = with_lease();
    group.crash(N2, 0);
    group.restart(N2);
    for kind in [TimerKind::Election, TimerKind::Jitter] {
        group.fire(N3, kind);
    }
    group.run_until_idle();
    assert_eq!(group.leaders(), [N1]);
    group.isolate(&[N1]);
    group.stand_by_itself(N3);
    group.run_until_idle();
    assert_eq!(group.leaders(), [N1], "member 2 does not vote either");
    assert_eq!(group.view(N2).vote, Some(N1), "of term 1");
    group.fire(N2, TimerKind::Election);
    group.fire(N3, TimerKind::Jitter);
    group.run_until_idle();
    group.fire(N3, TimerKind::Election);
    group.fire(N3, TimerKind::Jitter);
    group.run_until_idle();
    assert_eq!(group.leaders(), [N1, N3], "the election timeout of member 2 is over");
}

#[test]
fn a_member_that_was_in_no_term_with_a_leader_votes_at_once() {
    let mut group = Group::founded(3, 1, leases());
    for id in group.ids() {
        assert!(group.view(id).leader_silent, "{id} is new");
        group.crash(id, 0);
        group.restart(id);
        assert!(group.view(id).leader_silent, "{id} is still new");
    }
    group.campaign(N1);
    group.run_until_idle();
    for id in [N2, N3] {
        group.crash(id, 0);
        group.restart(id);
        assert!(!group.view(id).leader_silent, "{id} may have heard a leader");
    }
}

#[test]
fn a_follower_stays_loyal_in_a_later_term() {
    let mut group = with_lease();
    // Member 2 learns term 5 from an answer to a pre-vote that it never asked for.
    let body = Body::PreVoteReply { campaign: Term(6), granted: false };
    group.deliver(Message { from: N3, to: N2, term: Term(5), body });
    assert_eq!((group.view(N2).term, group.view(N2).leader), (Term(5), None));
    assert!(!group.view(N2).leader_silent);
    for (term, granted) in [(5, Some(false)), (6, None)] {
        let (last_index, last_term) = (LogIndex(9), Term(4));
        let body = Body::RequestVote { last_index, last_term, transfer: false };
        group.deliver(Message { from: N3, to: N2, term: Term(term), body });
        group.persist(N2);
        let answers = group.take_where(from(N2));
        let answer = answers.first().and_then(super::group::vote_reply);
        assert_eq!(answer, granted, "in term {term}: it ignores requests of a later term");
    }
    assert_eq!(group.view(N2).term, Term(5));
}

/// The timer fired before the heartbeat was handled. The driver hands both over together, before it
/// learns that the heartbeat resets the timer.
#[test]
fn a_follower_ignores_a_timer_that_a_heartbeat_of_the_same_batch_resets() {
    let mut group = with_lease();
    group.heartbeat(N1);
    group.gather(N2, 2);
    group.deliver_where(to(N2));
    group.event(N2, RaftEvent::Timer(TimerKind::Election));
    assert!(!group.view(N2).leader_silent);
    assert!(group.node(N2).timer(TimerKind::Election).is_some(), "the heartbeat has reset it");
    group.advance(ELECTION_MS);
    group.fire(N2, TimerKind::Election);
    assert!(group.view(N2).leader_silent);
}
