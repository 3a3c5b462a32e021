//! Short runs that the specification allows, and events that it does not.

use super::*;

/// An event of a run whose group stays the same.
fn step(
    run: &mut Run,
    id: ServerId,
    event: &ServerEvent,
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

fn receive(from: ServerId, term: u64, body: Body) -> ServerEvent {
    ServerEvent::Receive { from, message: message(term, body) }
}

/// Three servers with one entry; n0 leads in term 2 and has one more.
fn led() -> Run {
    let mut run = Run::default();
    for server in 0..3 {
        step(&mut run, server, &ServerEvent::Start, &follower(1, None, end(1, 1), 1), &[])
            .expect("first");
    }
    let first = end(1, 1);
    let candidate = ServerState { role: Role::Candidate, ..follower(2, Some(0), first, 1) };
    let asks = message(2, Body::RequestVote { end: first });
    step(&mut run, 0, &ServerEvent::Other, &candidate, &[(1, asks.clone())]).expect("it stands");
    let votes = [(0, message(2, Body::Vote { granted: true }))];
    let asked = ServerEvent::Receive { from: 0, message: asks };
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
        step(&mut run, 1, &ServerEvent::Other, &ServerState { commit: 2, ..later }, &[]).is_ok()
    };
    assert!(commits_after(Body::Snapshot { end: end(2, 2) }));
    assert!(!commits_after(Body::Snapshot { end: end(1, 2) }), "that is another entry");
    assert!(!commits_after(Body::Other));
}

#[test]
fn a_divergence_names_the_allowed_steps() {
    let first = end(1, 1);
    let cases: [(&str, ServerId, ServerEvent, ServerState, &str); 6] = [
        ("a leader commits alone", 0, ServerEvent::Other, leader(2), "a quorum"),
        (
            "a second vote",
            1,
            receive(2, 2, Body::RequestVote { end: first }),
            follower(2, Some(2), first, 1),
            "its one vote, for n0",
        ),
        (
            "a term out of nowhere",
            2,
            ServerEvent::Other,
            follower(7, None, first, 1),
            "Stand in term 2",
        ),
        (
            "an entry out of nowhere",
            1,
            ServerEvent::Other,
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
    run.step(1, &ServerEvent::Stop, None, &[]).expect("it may");
    let forgot = step(&mut run, 1, &ServerEvent::Start, &follower(2, None, end(1, 1), 1), &[]);
    assert!(forgot.is_err(), "it has voted");
    let mut run = led();
    run.step(1, &ServerEvent::Stop, None, &[]).expect("it may");
    step(&mut run, 1, &ServerEvent::Start, &follower(2, Some(0), end(1, 1), 1), &[])
        .expect("it knows");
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
    step(&mut run, 1, &ServerEvent::Other, &stands, &[]).expect("it stands");
    run.step(1, &ServerEvent::Stop, None, &[]).expect("it may");
    step(&mut run, 1, &ServerEvent::Start, &took, &[]).expect("the new term was not on its disk");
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
    let mut restart = |event: Option<ServerEvent>, after: &ServerState| {
        run.step(1, &ServerEvent::Stop, None, &[]).expect("it may");
        if let Some(event) = event {
            run.step(1, &event, None, &[]).expect("it may");
        }
        step(&mut run, 1, &ServerEvent::Start, after, &[])
    };
    restart(None, &new).expect("it has that");
    restart(None, &ServerState { end: end(2, 2), ..new }).expect_err("it has replaced that");
    restart(Some(ServerEvent::Damage), &ServerState { end: end(2, 2), ..new })
        .expect("that may be there");
    let heartbeat = receive(2, 3, Body::Heartbeat { commit: 1 });
    step(&mut run, 1, &heartbeat, &ServerState { end: end(2, 2), ..new }, &[])
        .expect("it keeps that");
}

type Said = (u64, Body, Detail);

/// A step of n0 or n1 in detail, whose messages come from the other and go to it.
fn exchange(
    run: &mut Run,
    id: ServerId,
    got: Option<Said>,
    after: &ServerState,
    sent: Option<Said>,
) -> Result<(), Divergence> {
    let group = Voters { voters: vec![0, 1, 2], outgoing: Vec::new() };
    let (event, detail) = got.map_or((ServerEvent::Other, Detail::None), |(term, body, detail)| {
        (receive(1 - id, term, body), detail)
    });
    let (sent, details): (Vec<_>, Vec<_>) = sent
        .into_iter()
        .map(|(term, body, detail)| ((1 - id, message(term, body)), detail))
        .unzip();
    run.step_in_detail(id, &event, Some((after, &group)), &sent, Some((detail, &details)))
}

#[test]
fn a_reply_has_the_fields_that_its_request_calls_for() {
    let heartbeat = |term| (term, Body::Heartbeat { commit: 0 }, Detail::Round(7));
    let append =
        |previous| (2, Body::Append { previous, terms: Vec::new(), commit: 1 }, Detail::None);
    let (other, accepted) =
        (|detail| (Body::Other, detail), |matched| (Body::Accepted { matched }, Detail::None));
    let rejected = |hint| other(Detail::Rejected { previous: 2, hint });
    let pre_vote = |granted| other(Detail::PreVoteReply { campaign: 3, granted });
    for (request, right, wrong) in [
        (heartbeat(2), other(Detail::Confirms(7)), other(Detail::Confirms(8))),
        (heartbeat(1), other(Detail::Confirms(0)), other(Detail::Confirms(7))),
        (append(end(1, 1)), accepted(1), accepted(0)),
        (append(end(2, 2)), rejected(end(1, 1)), rejected(end(0, 0))),
        (append(end(2, 2)), rejected(end(1, 1)), other(Detail::Lost { committed: 1 })),
        ((2, Body::Other, Detail::PreVote(end(0, 0))), pre_vote(false), pre_vote(true)),
    ] {
        let reply = |(body, detail)| {
            let after = follower(2, Some(0), end(1, 1), 1);
            exchange(&mut led(), 1, Some(request.clone()), &after, Some((2, body, detail)))
        };
        assert_eq!(reply(right), Ok(()));
        assert!(
            reply(wrong).unwrap_err().allowed.contains("a reply that a request"),
            "{request:?}"
        );
    }
}

#[test]
fn a_leader_claims_no_more_than_its_follower_has_acknowledged() {
    for (body, detail) in
        [(Body::Commit { commit: 1 }, Detail::None), (Body::Other, Detail::TimeoutNow)]
    {
        let (sent, accepted) =
            (Some((2, body, detail)), (2, Body::Accepted { matched: 2 }, Detail::None));
        assert!(exchange(&mut led(), 0, None, &leader(1), sent.clone()).is_err());
        assert_eq!(exchange(&mut led(), 0, Some(accepted), &leader(2), sent), Ok(()));
    }
}

#[test]
fn a_server_stands_after_pre_votes_or_a_handover_and_says_which() {
    let candidate = ServerState { role: Role::Candidate, ..follower(3, Some(1), end(1, 1), 1) };
    let stands = |got, detail| {
        let asks = (3, Body::RequestVote { end: end(1, 1) }, detail);
        exchange(&mut led(), 1, Some((2, Body::Other, got)), &candidate, Some(asks)).is_ok()
    };
    let pre_vote = |granted| Detail::PreVoteReply { campaign: 3, granted };
    assert!(stands(pre_vote(true), Detail::None) && stands(Detail::TimeoutNow, Detail::Transfer));
    assert!(!stands(pre_vote(false), Detail::None) && !stands(pre_vote(true), Detail::Transfer));
}

#[test]
fn a_server_that_has_lost_acknowledged_entries_votes_only_for_a_log_that_has_them() {
    let whole = end(2, 2);
    let short = end(1, 1);
    let cases = [(whole, whole, true), (short, whole, true), (short, short, false)];
    for (kept, candidate, may_vote) in cases {
        let mut run = led();
        let (append, accepted) = (entries(&[2], 1), Body::Accepted { matched: 2 });
        let [append, accepted] = [append, accepted].map(|body| Some((2, body, Detail::None)));
        exchange(&mut run, 1, append, &follower(2, Some(0), end(2, 2), 1), accepted).unwrap();
        run.step(1, &ServerEvent::Damage, None, &[]).unwrap();
        step(&mut run, 1, &ServerEvent::Start, &follower(2, Some(0), kept, 1), &[]).unwrap();
        let asks = (3, Body::RequestVote { end: candidate }, Detail::None);
        assert_eq!(
            exchange(&mut run, 1, Some(asks), &follower(3, Some(0), kept, 1), None).is_ok(),
            may_vote
        );
    }
}
