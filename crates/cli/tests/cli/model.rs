//! Tests `quorate model`: the list, a complete search, and an unfinished one.

use crate::common::run;
use serde_json::json;

#[test]
fn without_a_name_the_models_are_listed_with_their_sizes() {
    let text = run(["model"]).expect_code(0).stdout;
    assert!(text.starts_with("election  "), "{text}");
    assert!(text.contains("--servers"), "{text}");
    let lines = run(["model", "--format", "json"]).expect_code(0).json_lines();
    assert_eq!(lines[0]["model"], json!("election"));
    assert_eq!(lines[0]["servers"]["default"], json!(3));
}

#[test]
fn a_complete_search_reports_every_property_and_exits_with_0() {
    let run = run(["model", "election"]).expect_code(0);
    let property = |line: &&str| line.starts_with("  always ") || line.starts_with("  sometimes ");
    assert!(run.stdout.lines().filter(property).count() > 8, "{}", run.stdout);
    assert!(run.stdout.contains("ElectionSafety"), "{}", run.stdout);
    let last = run.stdout.lines().last().expect("there is a summary");
    assert!(last.starts_with("sound: the whole space was searched; "), "{last}");
}

#[test]
fn a_planted_mistake_is_found_and_shown_step_by_step() {
    let run = run(["model", "raft", "--mistake", "commits-older-term"]).expect_code(1);
    assert!(run.stdout.contains("LeaderCompleteness is violated:"), "{}", run.stdout);
    assert!(run.stdout.contains("n1 commits its first 1"), "{}", run.stdout);
}

#[test]
#[expect(clippy::disallowed_methods, reason = "a test reads and changes what was written")]
fn replay_follows_the_counterexample_of_a_model() {
    let folder = tempfile::tempdir().expect("there is room for a file");
    let file = folder.path().join("figure-8.toml");
    let name = file.to_str().expect("a path in UTF-8");
    let found = run(["model", "raft", "--mistake", "commits-older-term", "--out", name]);
    let found = found.expect_code(1);
    assert!(found.stderr.contains("quorate replay"), "{}", found.stderr);
    let again = run(["replay", name]).expect_code(1);
    assert!(again.stdout.contains("    7  n1 commits its first 1\n"), "{}", again.stdout);
    assert!(
        again.stdout.ends_with("violated: LeaderCompleteness, as before\n"),
        "{}",
        again.stdout
    );

    // Without the mistake, the protocol does not allow these steps. The replay cannot tell why.
    let text = std::fs::read_to_string(&file).expect("it was written");
    let sound = text.replace("mistake = \"commits-older-term\"\n", "");
    std::fs::write(&file, sound).expect("it is ours");
    let fixed = run(["replay", name]).expect_code(3);
    let refused = "the next step is not possible: n1 commits its first 1\n";
    assert!(fixed.stdout.contains(refused), "{}", fixed.stdout);

    std::fs::write(&file, text.replace("LeaderCompleteness", "Haste")).expect("it is ours");
    let unknown = run(["replay", name]).expect_code(2);
    assert!(unknown.stderr.contains("to a violation of Haste"), "{}", unknown.stderr);

    std::fs::write(&file, text.replace("format = 1", "format = 9")).expect("it is ours");
    let other = run(["replay", name]).expect_code(2);
    assert!(other.stderr.contains("has format 9, and this program knows 1"), "{}", other.stderr);
}

#[test]
fn a_random_walk_ends_at_its_limit() {
    let walk = ["model", "core-messages", "--elections", "3", "--walk", "7", "--states", "2000"];
    let run = run(walk).expect_code(3);
    let last = run.stdout.lines().last().expect("there is a summary");
    assert!(last.starts_with("undecided: nothing was violated on the way; 2,000 steps"), "{last}");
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
    let unknown = run(["model", "elections"]).expect_code(2);
    assert!(unknown.stderr.contains("the models are: election"), "{}", unknown.stderr);
    let size = run(["model", "election", "--servers", "9"]).expect_code(2);
    assert!(size.stderr.contains("takes 3 to 5 servers, not 9"), "{}", size.stderr);
}
