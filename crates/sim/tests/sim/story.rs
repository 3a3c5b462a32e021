//! Tests what a story says and leaves when it goes wrong. `tests/stories.rs` has those that pass.

use quorate_sim::engine::campaign::subject::{RunFor, Schedule as _};
use quorate_sim::schedule::Mistake;
use quorate_sim::story::{NodeId, Stage, Story, StoryFailure};

fn failure_of(script: fn(&mut Stage)) -> StoryFailure {
    *Story::new("wrong", script).seeds(1).try_play().expect_err("the story is wrong")
}

#[test]
fn a_wait_that_never_ends_names_its_line_and_what_it_saw() {
    let wrong = failure_of(|s| {
        let leader = s.settle();
        s.until(|it| it[leader].commit > 1_000);
    });
    let line = wrong.line.expect("a line has failed");
    for part in ["has not come within", "tests/sim/story.rs", "n0", "n2"] {
        assert!(line.contains(part), "{line}");
    }
    assert!(wrong.failure.is_none(), "the store has done nothing wrong");
}

#[test]
fn a_step_that_is_not_possible_says_why() {
    let says = |script, part: &str| {
        let text = failure_of(script).to_string();
        assert!(text.contains(part), "{text}");
    };
    says(|s| s.crash(&[NodeId(77)]), "n77");
    says(|s| _ = s.ask(NodeId(0), "putt k0 v1"), "putt");
    says(|s| _ = s.followers::<1>(), "nobody leads");
}

#[test]
fn the_folder_of_a_failing_story_repeats_its_failure() {
    let out = tempfile::tempdir().expect("there is a temporary directory");
    let story = Story::new("stale", |s| {
        let leader = s.settle();
        let [follower] = s.followers();
        s.put(leader, "k0", "v1");
        s.isolate(&[follower]);
        s.put(leader, "k0", "v2");
        s.call(follower, "get k0");
    });
    story.clone().seeds(1).play();
    let wrong = story.mistake(Mistake::StaleRead).out(&out).try_play().expect_err("it is stale");
    let folder = wrong.folder.expect("one was asked for");
    assert!(folder.join("index.html").is_file() && folder.join("history.jsonl").is_file());
    let (saved, _) =
        quorate_sim::repro::load_steered(&folder.join("repro.toml")).expect("it opens");
    let again = std::sync::Arc::new(saved).run(RunFor::Verdict).expect("it runs");
    let violation = |failure: Option<quorate_sim::cluster::Failure>| failure.map(|it| it.violation);
    assert_eq!(violation(again.failure), violation(wrong.failure));
}
