//! Tests `--known-failure` and `known_failures`, from a failure's report to the summary.

use insta::assert_snapshot;
use quorate_testing::require;
use serde_json::json;

use crate::run_programs::folder_with;
use crate::transcript::{outline, refusals};

/// The node has two bugs, of which the first hides the second.
const TWO_BUGS: &str = r#"
length = "1s"
settle = "0s"
fails_on = "BUG"
known_failures = ["fixed long ago"]
[faults]
[nodes]
ready = "up"
command = '''
echo up; sleep 0.5
echo '{"antithesis_assert":{"assert_type":"always","message":"one leader","condition":false}}' >>/run/sdk.jsonl
echo '{"antithesis_error":{"message":"the details are no JSON"}}' >>/run/sdk.jsonl
echo "BUG: entry 7 is lost"; sleep 999'''
"#;
const BOTH: &str = "--known-failure=AssertionFailed --known-failure=BUG*lost";

#[test]
fn a_failure_that_is_set_aside_is_counted_and_reveals_the_next() {
    let folder = require!(folder_with(TWO_BUGS));
    let runs = [
        folder.run("run cluster.toml --seed 1 --known-failure AssertionFailed").expect_code(1),
        folder.run(&format!("run cluster.toml --from 1 --runs 3 {BOTH}")).expect_code(0),
    ];
    assert_snapshot!(outline(runs));
    let replayed = folder.run("replay out/cluster-1").expect_code(1);
    assert!(replayed.stdout.contains("BUG: entry"), "{replayed}");
}

#[test]
fn a_resumed_campaign_keeps_its_names_and_a_merge_adds_their_runs() {
    let folder = require!(folder_with(TWO_BUGS));
    let known = |args: &str, code| {
        let run = folder.run(&format!("run {args} --format json")).expect_code(code);
        run.json_lines().pop().expect("a summary")["known_failures"].take()
    };
    let counts = |runs: u64| json!({ "AssertionFailed": runs, "fixed long ago": 0 });
    let first = "cluster.toml --from 1 --runs 6 --no-shrink --known-failure AssertionFailed";
    assert_eq!(known(&format!("{first} --shard 1/2 --out a --max-failures 1"), 1), counts(1));
    assert_snapshot!(refusals(
        &folder,
        &["run --resume a --known-failure other", "run cluster.toml --known-failure *"]
    ));
    assert_eq!(known("--resume a --max-failures 2", 1), counts(3));
    assert_eq!(known(&format!("{first} --shard 2/2 --out b"), 1), counts(3));
    assert_eq!(known("--merge a b", 1), counts(6));
}
