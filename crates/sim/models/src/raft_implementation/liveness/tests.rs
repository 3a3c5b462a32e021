//! Each goal can be missed, and the counterexample tells how.

use crate::report::{Outcome, Trail, Verdict};
use crate::{RunOptions, replay, run};

/// The violated properties, each with its counterexample.
fn violations(model: &str, mistake: &str) -> Vec<(&'static str, Trail)> {
    let options = RunOptions { mistake: Some(mistake.to_owned()), ..RunOptions::default() };
    let properties = run(model, &options).expect("a listed mistake").properties.into_iter();
    let violated = properties.filter_map(|property| match property.verdict {
        Verdict::Violated { counterexample } => Some((property.name, counterexample)),
        _ => None,
    });
    violated.collect()
}

#[test]
fn without_pre_vote_a_flapping_server_deposes_each_leader() {
    let found = violations("core-liveness", "skips-pre-vote");
    let [("LeaderIsElected", _), ("LeaderStays", trail)] = &found[..] else { panic!("{found:#?}") };
    assert!(trail.steps[0].contains("n0 is cut off for 2 timeouts in every 3"), "{trail:#?}");
}

#[test]
fn without_check_quorum_a_deaf_leader_keeps_its_followers_and_commits_nothing() {
    let found = violations("core-liveness", "skips-check-quorum");
    let [("EntryIsCommitted", trail)] = &found[..] else { panic!("{found:#?}") };
    assert_eq!(
        trail.steps,
        [
            "n0 is elected by itself and n1",
            "from now on n0 sends but receives nothing, and the others stay connected; n0 is the \
             quickest to stand",
        ]
    );
    assert_eq!(
        trail.end.lines().last(),
        Some("timeouts 1 to 15: n0 leads in term 2, and commits nothing after entry 1")
    );
}

#[test]
fn a_new_leader_that_stays_in_a_joint_group_misses_only_that_goal() {
    let found = violations("core-liveness-joint", "drops-auto-leave");
    let [("JointGroupIsLeft", trail)] = &found[..] else { panic!("{found:#?}") };
    assert!(trail.end.contains("n1 leads a joint group in term 3"), "{trail:#?}");
}

#[test]
fn if_only_voters_stand_the_leader_that_removes_itself_can_leave_nobody_to_elect() {
    let found = violations("core-liveness-joint", "only-voters-stand");
    let [("LeaderIsElected", trail)] = &found[..] else { panic!("{found:#?}") };
    assert_eq!(trail.end.lines().last(), Some("timeouts 1 to 15: nobody leads"));

    // The mistake is the cause: from the same state, in the same network, the core recovers.
    let without = replay("core-liveness-joint", &RunOptions::default(), &trail.steps);
    assert_eq!(without.expect("a listed model").outcome(), Outcome::Sound);
}
