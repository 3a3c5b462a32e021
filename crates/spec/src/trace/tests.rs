//! Short runs that the specification allows, and events that it does not.

use super::*;

/// An event of a run whose group stays the same.
fn step(
    run: &mut Run,
    id: ServerId,
    event: &Event,
    after: &ServerState,
    sent: &[(ServerId, Message)],
) -> Result<(), Divergence> {
    let group = Voters { voters: vec![0, 1, 2], outgoing: Vec::new() };
    run.step(id, event, Some((after, &group)), sent)
}

fn follower(term: u64, vote: Option<ServerId>, end: End, commit: u64) -> ServerState {
    let durable = end.index;
    ServerState { term, vote, role: Role::Follower, end, durable, commit }
}

fn end(term: u64, index: u64) -> End {
    End { term, index }
}

fn message(term: u64, body: Body) -> Message {
    Message { term, body }
}

fn receive(from: ServerId, term: u64, body: Body) -> Event {
    Event::Receive { from, message: message(term, body) }
}

/// Three servers with one entry; n0 leads in term 2 and has one more.
fn led() -> Run {
    let mut run = Run::default();
    for server in 0..3 {
        step(&mut run, server, &Event::Start, &follower(1, None, end(1, 1), 1), &[])
            .expect("first");
    }
    let first = end(1, 1);
    let candidate = ServerState { role: Role::Candidate, ..follower(2, Some(0), first, 1) };
    let asks = message(2, Body::RequestVote { end: first });
    step(&mut run, 0, &Event::Other, &candidate, &[(1, asks.clone())]).expect("it stands");
    let votes = [(0, message(2, Body::Vote { granted: true }))];
    let asked = Event::Receive { from: 0, message: asks };
    step(&mut run, 1, &asked, &follower(2, Some(0), first, 1), &votes).expect("it votes");
    let leader = ServerState { role: Role::Leader, end: end(2, 2), ..candidate };
    let vote = receive(1, 2, Body::Vote { granted: true });
    step(&mut run, 0, &vote, &leader, &[]).expect("it leads");
    run
}

fn entries(terms: &[u64], commit: u64) -> Body {
    Body::Append { previous: end(1, 1), terms: terms.to_vec(), commit }
}

fn leader(commit: u64) -> ServerState {
    ServerState { role: Role::Leader, ..follower(2, Some(0), end(2, 2), commit) }
}

#[test]
fn replicating_and_committing_an_entry_is_allowed() {
    let mut run = led();
    let accepted = Body::Accepted { matched: 2 };
    let took = follower(2, Some(0), end(2, 2), 1);
    step(
        &mut run,
        1,
        &receive(0, 2, entries(&[2], 1)),
        &took,
        &[(0, message(2, accepted.clone()))],
    )
    .expect("it accepts");
    step(&mut run, 0, &receive(1, 2, accepted), &leader(2), &[]).expect("it commits");
    let heard = receive(0, 2, Body::Commit { commit: 2 });
    step(&mut run, 1, &heard, &ServerState { commit: 2, ..took }, &[]).expect("it learns");
}

#[test]
fn a_snapshot_of_a_former_leader_commits_the_entries_that_the_log_has() {
    let commits_after = |body| {
        let mut run = led();
        let took = follower(2, Some(0), end(2, 2), 1);
        step(&mut run, 1, &receive(0, 2, entries(&[2], 1)), &took, &[]).expect("it accepts");
        step(&mut run, 1, &receive(0, 2, body), &took, &[]).expect("it hears the leader");
        let later = follower(3, None, end(2, 2), 1);
        step(&mut run, 1, &receive(2, 3, Body::Other), &later, &[]).expect("it hears of a term");
        step(&mut run, 1, &Event::Other, &ServerState { commit: 2, ..later }, &[]).is_ok()
    };
    assert!(commits_after(Body::Snapshot { end: end(2, 2) }));
    assert!(!commits_after(Body::Snapshot { end: end(1, 2) }), "that is another entry");
    assert!(!commits_after(Body::Other));
}

#[test]
fn a_divergence_names_the_allowed_steps() {
    let first = end(1, 1);
    let cases: [(&str, ServerId, Event, ServerState, &str); 6] = [
        ("a leader commits alone", 0, Event::Other, leader(2), "a quorum"),
        (
            "a second vote",
            1,
            receive(2, 2, Body::RequestVote { end: first }),
            follower(2, Some(2), first, 1),
            "its one vote, for n0",
        ),
        ("a term out of nowhere", 2, Event::Other, follower(7, None, first, 1), "Stand in term 2"),
        (
            "an entry out of nowhere",
            1,
            Event::Other,
            follower(2, Some(0), end(2, 2), 1),
            "keep its log",
        ),
        (
            "a vote for who lacks entries",
            0,
            receive(2, 3, Body::RequestVote { end: first }),
            follower(3, Some(2), end(2, 2), 1),
            "at 2 of term 2 or later",
        ),
        (
            "a commit that nobody told of",
            1,
            receive(0, 2, entries(&[2], 1)),
            follower(2, Some(0), end(2, 2), 2),
            "Learn, up to 1",
        ),
    ];
    for (what, server, event, after, allowed) in cases {
        let divergence = step(&mut led(), server, &event, &after, &[]).expect_err(what);
        assert!(divergence.allowed.contains(allowed), "{what}: {divergence}");
    }
}

#[test]
fn a_crash_keeps_the_vote_that_a_server_sent() {
    let mut run = led();
    run.step(1, &Event::Stop, None, &[]).expect("it may");
    let forgot = step(&mut run, 1, &Event::Start, &follower(2, None, end(1, 1), 1), &[]);
    assert!(forgot.is_err(), "it has voted");
    let mut run = led();
    run.step(1, &Event::Stop, None, &[]).expect("it may");
    step(&mut run, 1, &Event::Start, &follower(2, Some(0), end(1, 1), 1), &[]).expect("it knows");
}

#[test]
fn a_crash_may_lose_a_candidates_unsynced_term() {
    let mut run = led();
    let accepted = Body::Accepted { matched: 2 };
    let took = follower(2, Some(0), end(2, 2), 1);
    let says_so = [(0, message(2, accepted.clone()))];
    step(&mut run, 1, &receive(0, 2, entries(&[2], 1)), &took, &says_so).expect("it accepts");
    // It asks nobody for a vote before its new term is on its disk.
    let stands = ServerState { term: 3, vote: Some(1), role: Role::Candidate, ..took };
    step(&mut run, 1, &Event::Other, &stands, &[]).expect("it stands");
    run.step(1, &Event::Stop, None, &[]).expect("it may");
    step(&mut run, 1, &Event::Start, &took, &[]).expect("the new term was not on its disk");
    step(&mut run, 0, &receive(1, 2, accepted), &leader(2), &[]).expect("it commits");
    let heard = receive(0, 2, Body::Commit { commit: 2 });
    let too_much = ServerState { end: end(2, 3), commit: 3, ..took };
    step(&mut run, 1, &heard, &ServerState { commit: 2, ..took }, &[]).expect("it learns");
    step(&mut run, 1, &heard, &too_much, &[]).expect_err("nobody told it of that");
}

#[test]
fn damage_may_bring_a_truncated_log_back() {
    let mut run = led();
    let old = follower(2, Some(0), end(2, 2), 1);
    step(&mut run, 1, &receive(0, 2, entries(&[2], 1)), &old, &[]).expect("it accepts");
    let new = follower(3, None, end(3, 2), 1);
    step(&mut run, 1, &receive(2, 3, entries(&[3], 1)), &new, &[]).expect("it takes another");
    let mut restart = |event: Option<Event>, after: &ServerState| {
        run.step(1, &Event::Stop, None, &[]).expect("it may");
        if let Some(event) = event {
            run.step(1, &event, None, &[]).expect("it may");
        }
        step(&mut run, 1, &Event::Start, after, &[])
    };
    restart(None, &new).expect("it has that");
    restart(None, &ServerState { end: end(2, 2), ..new }).expect_err("it has replaced that");
    restart(Some(Event::Damage), &ServerState { end: end(2, 2), ..new })
        .expect("that may be there");
    let heartbeat = receive(2, 3, Body::Heartbeat { commit: 1 });
    step(&mut run, 1, &heartbeat, &ServerState { end: end(2, 2), ..new }, &[])
        .expect("it keeps that");
}
