use quorate_trace::replica::Role;

use crate::{Frame, Frames, Parameter, RunOptions, Verdict, frames, run};

/// The frames of the counterexample to `property` that the search finds with this mistake.
fn counterexample(model: &str, mistake: &str, property: &str) -> Frames {
    let mut options = RunOptions { mistake: Some(mistake.into()), ..RunOptions::default() };
    let report = run(model, &options).expect("a listed model");
    let found = report.properties.iter().find(|it| it.name == property).map(|it| &it.verdict);
    let Some(Verdict::Violated { counterexample }) = found else { panic!("{report:?}") };
    options.sizes = report.sizes.clone();
    frames(model, &options, &counterexample.steps, Some(property)).expect("a listed model")
}

fn follow(model: &str, crashes: u8, steps: &[&str]) -> Vec<Frame> {
    let steps = Vec::from_iter(steps.iter().map(|step| (*step).to_owned()));
    let options =
        RunOptions { sizes: [(Parameter::Crashes, crashes)].into(), ..RunOptions::default() };
    let all = frames(model, &options, &steps, None).expect("a listed model").all;
    assert_eq!(all.len(), steps.len() + 1, "each step is possible");
    all
}

fn links(frame: &Frame) -> Vec<(u32, u32)> {
    frame.messages.iter().map(|(from, to, _)| (*from, *to)).collect()
}

#[test]
fn two_leaders_of_a_term_are_blamed_and_have_their_groups_and_votes() {
    let Frames { all, blamed } = counterexample("joint", "joint-only-new", "ElectionSafety");
    assert_eq!(blamed, [0, 1]);
    let members = &all[4].members;
    assert_eq!(Vec::from_iter(members.iter().map(|it| it.vote)), [0, 1, 1, 0, 0].map(Some));
    let group = &members[0].group;
    assert_eq!((group.index, &group.voters, &group.outgoing), (1, &vec![2, 3, 4], &vec![0, 1, 2]));
}

#[test]
fn a_leader_that_lacks_a_commit_is_blamed_with_those_who_have_it() {
    let Frames { all, blamed } = counterexample("raft", "commits-older-term", "LeaderCompleteness");
    assert_eq!(blamed, [0, 1, 2]);
    let end = all[8].members.iter().map(|it| (it.terms.clone(), it.commit));
    assert_eq!(Vec::from_iter(end), [(vec![(1, 1)], 1), (vec![(2, 1)], 0), (vec![(1, 1)], 1)]);
}

#[test]
fn a_message_is_in_flight_until_it_arrives_and_one_that_never_does_in_one_frame() {
    let path =
        ["n1 asks for votes in term 1", "n1 crashes and starts again", "n0 votes for n1 in term 1"];
    let all = Vec::from_iter(follow("messages", 1, &path).iter().map(links));
    assert_eq!(all, [vec![], vec![(1, 0), (1, 2)], vec![(1, 0)], vec![(0, 1)]]);
}

#[test]
fn the_shipped_code_shows_its_log_and_its_messages() {
    let all = follow(
        "core-handover",
        0,
        &[
            "n0 hears of no leader for a while, and is the first to stand",
            "n0 is asked to make the group n1 n2 | n0",
        ],
    );
    let leader = &all[2].members[0];
    assert_eq!((leader.role, leader.vote), (Role::Leader, Some(0)));
    assert_eq!((&leader.terms, leader.group.index), (&vec![(1, 1), (2, 3)], 3));
    assert_eq!(links(&all[2]), [(0, 1), (0, 2)]);
}

#[test]
fn a_fair_run_has_a_frame_for_each_timeout_and_blames_a_leader_that_commits_nothing() {
    let Frames { all, blamed } =
        counterexample("core-liveness", "skips-check-quorum", "EntryIsCommitted");
    assert_eq!(blamed, [0]);
    let last = all.last().expect("there are frames");
    assert!(last.step.starts_with("timeout 15: n0 leads in term 2"), "{}", last.step);
    assert_eq!((all.len(), last.members[0].commit), (18, 1));
}

#[test]
#[cfg(feature = "stateright")]
fn a_server_that_sends_its_vote_to_a_stale_log_is_blamed() {
    let Frames { all, blamed } = counterexample("election", "skips-log-check", "MoreUpToDate");
    let last = all.last().expect("there are frames");
    let [(voter, candidate, text)] = &last.messages[..] else { panic!("{last:?}") };
    assert_eq!((blamed, text.as_str()), (vec![*voter], "vote of term 3"));
    let end = |member: &u32| last.members[*member as usize].terms.last();
    assert!(end(candidate) < end(voter), "{last:?}");
}

#[test]
fn a_fair_run_shows_the_links_that_its_network_cuts() {
    let Frames { all, .. } =
        counterexample("core-liveness", "skips-check-quorum", "EntryIsCommitted");
    let begins = all.iter().position(|it| it.step.contains("n0 sends but receives nothing"));
    let (before, after) = all.split_at(begins.expect("a step names the network"));
    assert!(before.iter().all(|frame| frame.cuts.is_empty()));
    assert!(after.iter().all(|frame| frame.cuts == [(1, 0), (2, 0)]), "{after:?}");
}
