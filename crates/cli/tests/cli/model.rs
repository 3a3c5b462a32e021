//! Tests `quorate model`: the list, a complete search, and an unfinished one.

use insta::assert_snapshot;
use serde_json::json;

use crate::common::{Workdir, run};
use crate::transcript::{refusals, transcript};

#[test]
fn without_a_name_the_models_are_listed_with_their_sizes() {
    assert_snapshot!(run(["model"]).expect_code(0));
    let lines = run(["model", "--format", "json"]).expect_code(0).json_lines();
    assert_eq!(lines[0]["model"], json!("election"));
    assert_eq!(lines[0]["servers"]["default"], json!(3));
}

#[test]
fn a_complete_search_reports_every_property_and_exits_with_0() {
    // With several threads, the depth at which a state is first seen varies.
    assert_snapshot!(run(["model", "election", "--jobs", "1"]).expect_code(0), @"
    $ quorate model election --jobs 1
    election: 3 servers, 2 terms, 1 crash

      always     ElectionSafety                               holds
      always     MonotonicTermAndVote                         holds
      always     OneVoteATerm                                 holds
      always     VoteBeforeAnswer                             holds
      always     MessageTerm                                  holds
      always     MoreUpToDate                                 holds
      always     LeaderHasQuorum                              holds
      always     LeaderIsUpToDate                             holds
      sometimes  a leader is elected                          reached in 5 steps
      sometimes  two candidates in one term                   reached in 4 steps
      sometimes  a split vote                                 reached in 6 steps
      sometimes  a crashed voter comes back                   reached in 5 steps
      sometimes  a voter that came back refuses a rival       reached in 7 steps
      sometimes  a candidate with a stale log is refused      reached in 4 steps
      sometimes  a leader is deposed                          reached in 8 steps
      sometimes  an old leader lives on beside its successor  reached in 10 steps

    sound: the whole space was searched, with 3 servers, 2 terms, 1 crash, and with 5 servers, 1 term, 1 crash; 310,608 different states of 1,216,242 generated, up to 21 steps deep, in [TIME]
    --- exit code 0
    ");
}

#[test]
fn a_planted_mistake_is_shown_step_by_step_and_replay_follows_its_counterexample() {
    let workdir = Workdir::new();
    let args = "model raft --mistake commits-older-term --jobs 1 --out figure-8.toml";
    let found = workdir.run(args).expect_code(1);
    let again = workdir.run("replay figure-8.toml").expect_code(1);

    // Without the mistake, the protocol does not allow these steps. The replay cannot tell why.
    let text = workdir.read("figure-8.toml");
    workdir.write("fixed.toml", &text.replace("mistake = \"commits-older-term\"\n", ""));
    let fixed = workdir.run("replay fixed.toml").expect_code(3);
    assert_snapshot!(transcript([found, again, fixed]));

    workdir.write("haste.toml", &text.replace("LeaderCompleteness", "Haste"));
    workdir.write("future.toml", &text.replace("format = 2", "format = 9"));
    assert_snapshot!(refusals(&workdir, &["replay haste.toml", "replay future.toml"]), @"
    $ quorate replay haste.toml
    --- stderr
    error: haste.toml is not a path of raft to a violation of Haste
    help:  it needs steps, and as its violation one of ElectionSafety, LogMatching, LeaderCompleteness, StateMachineSafety, MonotonicLog, OnePendingConfiguration, QuorumLog
    --- exit code 2

    $ quorate replay future.toml
    --- stderr
    error: future.toml has format 9, and this program knows 2
    help:  use the program that wrote it
    --- exit code 2
    ");
}

#[test]
fn a_search_and_a_replay_write_the_same_page_and_a_sound_search_writes_none() {
    let workdir = Workdir::new();
    let args = "model joint --mistake joint-only-new --out two.toml --page two.html";
    let found = workdir.run(args).expect_code(1).stderr;
    assert!(found.ends_with("to see it: open two.html\n"), "{found}");
    let page = workdir.read("two.html");
    assert!(page.contains("model joint, 2 terms, 3 entries, with the mistake joint-only-new"));
    workdir.run("replay two.toml --out again").expect_code(1);
    assert!(workdir.read("again/index.html") == page, "the pages differ");

    let sound = workdir.run("model raft --terms 2 --page none.html").expect_code(0).stderr;
    assert_eq!(sound, "no counterexample: nothing is written to none.html\n");
    assert!(!workdir.join("none.html").exists());
}

#[test]
fn a_counterexample_of_format_1_replays_with_the_names_of_today() {
    let workdir = Workdir::new();
    let old = r#"
        format = 1
        model = "joint"
        mistake = "joint-only-new"
        violation = "ElectionSafety"
        steps = [
            "n1 is elected in term 1 by n1 n2",
            "n2 is elected in term 2 by n2 n3",
            "n1 appends the change to group g1",
            "n1 is elected in term 2 by n1 n4 n5",
        ]
        sizes = { entries = 3, terms = 2 }
    "#;
    workdir.write("old.toml", old);
    let text = workdir.run("replay old.toml").expect_code(1).stdout;
    assert!(text.contains("4  n0 is elected in term 2 by n0 n3 n4\n"), "{text}");
    assert!(text.contains("ElectionSafety, as before"), "{text}");
}

#[test]
fn format_1_has_the_ids_of_members_in_a_change_of_the_group() {
    let workdir = Workdir::new();
    let old = r#"
        format = 1
        model = "core-handover"
        violation = "ElectionSafety"
        steps = [
            "n1 hears of no leader for a while, and is the first to stand",
            "n1 is asked to make the group n2 n3 | n1",
            "n2 receives from n1, in term 2: Append after entry 2 of term 2: [2 (add voter 2, add voter 3, remove 1)], of which 2 committed",
        ]
        sizes = { crashes = 0, elections = 2, entries = 0, snapshots = 0 }
    "#;
    workdir.write("old.toml", old);
    // All steps are possible, and the shipped code violates nothing.
    let text = workdir.run("replay old.toml").expect_code(0).stdout;
    assert!(text.contains("(add voter n1, add voter n2, remove n0)"), "{text}");
}

#[test]
fn a_mistake_keeps_the_size_that_is_asked_for_and_the_default_is_large_enough_for_it() {
    let workdir = Workdir::new();
    let planted = "model joint --mistake keeps-group-on-truncation";
    let small = workdir.run(&format!("{planted} --terms 2 --entries 2")).expect_code(0);
    let default = workdir.run(planted).expect_code(1);
    assert_snapshot!(transcript([small, default]));
}

#[test]
fn a_violation_of_liveness_is_shown_with_its_fair_run_and_replays() {
    let workdir = Workdir::new();
    let args = "model core-liveness --mistake skips-pre-vote --out no-leader.toml";
    let found = workdir.run(args).expect_code(1);
    let again = workdir.run("replay no-leader.toml").expect_code(1);
    assert_snapshot!(transcript([found, again]));
}

#[test]
fn a_random_walk_ends_at_its_limit() {
    let walk = ["model", "core-messages", "--elections", "3", "--walk", "7", "--states", "2000"];
    let run = run(walk).expect_code(3);
    let last = run.stdout.lines().last().expect("there is a summary");
    let verdict = "undecided: nothing was violated on the way, with 3 servers, 3 elections, \
                   0 entries, 0 crashes, 0 snapshots; 2,000 steps";
    assert!(last.starts_with(verdict), "{last}");
}

#[test]
fn a_search_that_a_limit_stops_is_undecided() {
    let args = ["model", "election", "--states", "50", "--format", "json"];
    let lines = run(args).expect_code(3).json_lines();
    assert_eq!(lines.len(), 1);
    assert_eq!(lines[0]["outcome"], json!("undecided"));
    assert_eq!(lines[0]["complete"], json!(false));
    let properties = lines[0]["properties"].as_array().expect("a list");
    let verdicts = |expectation, verdict| {
        properties.iter().any(|property| {
            property["expectation"] == json!(expectation) && property["verdict"] == json!(verdict)
        })
    };
    assert!(verdicts("always", "undecided"));
    assert!(!verdicts("always", "holds"), "half a search proves nothing");
    run(["model", "election", "--servers", "5", "--for", "10ms"]).expect_code(3);
}

#[test]
fn an_unknown_model_and_an_impossible_size_are_refused() {
    let commands = ["model elections", "model election --servers 9"];
    assert_snapshot!(refusals(&Workdir::new(), &commands), @r#"
    $ quorate model elections
    --- stderr
    error: there is no model named "elections"; the models are: election, raft, joint, growth, rivals, messages, handover, core-raft, core-joint, core-growth, core-rivals, core-learners, core-messages, core-handover, core-liveness, core-liveness-joint
    --- exit code 2

    $ quorate model election --servers 9
    --- stderr
    error: model election takes 3 to 5 servers, not 9
    --- exit code 2
    "#);
}
