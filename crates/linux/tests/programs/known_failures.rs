//! A failure that is set aside is counted, and hides no other.

use libtest_mimic::Trial;
use quorate_engine::campaign::{MarkKind, Outcome};

use crate::{cluster, output, run, tests};

/// `deny NAME` makes a false assertion.
const DENY: &str = r#"deny() { echo "{\"antithesis_assert\": {\"assert_type\": \"always\",
    \"message\": \"$1\", \"condition\": false}}" | tr -d '\n' >>/run/sdk.jsonl; }"#;

pub(crate) fn tests() -> Vec<Trial> {
    tests![
        a_run_goes_on_after_a_known_failure_and_finds_the_next,
        a_name_sets_no_other_failure_aside,
        an_advised_name_hides_no_similar_failure,
        a_known_failure_that_ends_a_run_is_only_counted,
        a_known_failure_hides_no_wrong_answer,
        an_anomaly_can_be_set_aside,
    ]
}

fn run_node(known: &[&str], script: &str, more: &str) -> Outcome {
    let text = format!(
        "length = '2s'\nfails_on = 'BUG'\nknown_failures = {known:?}\n{more}\n[faults]\n\
         [nodes]\nready = 'up'\ncommand = '''{DENY}\necho up; sleep 1; {script}\nsleep 999'''"
    );
    run(&cluster(&text), 1).unwrap()
}

fn count(outcome: &Outcome, name: &str) -> u64 {
    outcome.marks[&MarkKind::KnownFailure.key_of(name)]
}

/// The name that a failure's report gives.
fn advised(outcome: &Outcome) -> &str {
    &outcome.failure.as_ref().expect("the run fails").known_as.as_ref().unwrap().name
}

fn a_run_goes_on_after_a_known_failure_and_finds_the_next() {
    let client = "[clients]\ncount = 1\ncommand = 'echo sum 7 is off; exit 1'";
    for (script, more, name) in [
        ("deny 'one leader'; deny 'one leader'", "", "one leader"),
        ("echo 12:01 BUG: entry 17 is lost", "", "# BUG: entry # is lost"),
        ("[ {start} = 2 ] || { echo panic: no log; exit 1; }", "", "exit code 1: panic: no log"),
        ("[ {start} = 1 ] || { sleep 9; kill -SEGV $$; }", "", "SIGSEGV"),
        ("true", client, "exit code 1: sum # is off"),
    ] {
        assert_eq!(advised(&run_node(&[], script, more)), name);
        let alone = run_node(&[name, "unused"], script, more);
        assert_eq!((&alone.failure, alone.empty), (&None, None), "{name}");
        assert_eq!([name, "unused"].map(|name| count(&alone, name)), [1, 0]);
        let both = run_node(&[name], &format!("{script}; deny later"), more);
        assert_eq!((advised(&both), count(&both, name)), ("later", 1));
    }
}

fn a_name_sets_no_other_failure_aside() {
    assert_eq!(advised(&run_node(&["one"], "deny 'one leader'", "")), "one leader");
    assert_eq!(advised(&run_node(&["BUG: a"], "echo BUG: b", "")), "BUG: b");
    assert_eq!(run_node(&["AssertionFailed"], "deny any", "").failure, None);
}

fn an_advised_name_hides_no_similar_failure() {
    let exits = |first, second| format!("[ {{start}} = 0 ] && {first}; {second}");
    for (script, first, second) in [
        (
            exits("exit 4", "echo panic: bad setup; exit 5"),
            "exit code 4",
            "exit code 5: panic: bad setup",
        ),
        (exits("exit 4", "exit 5"), "exit code 4", "exit code 5"),
        ("echo BUG; echo a BUG in the log".to_owned(), "BUG", "a BUG in the log"),
        ("echo BUG; exit 4".to_owned(), "BUG", "exit code 4: BUG"),
        ("deny leader; echo BUG: no leader".to_owned(), "leader", "BUG: no leader"),
    ] {
        assert_eq!(advised(&run_node(&[], &script, "")), first);
        assert_eq!(advised(&run_node(&[first], &script, "")), second);
    }
    let failure = run_node(&[], "exit 4", "").failure.unwrap();
    assert_eq!(failure.headline(), "n0 has ended with exit code 4");
}

fn a_known_failure_that_ends_a_run_is_only_counted() {
    for (script, more, name) in
        [("true", "check = 'false'", "CheckFailed"), ("exit 3", "", "NodeEnded")]
    {
        let outcome = run_node(&[name], script, more);
        assert_eq!((&outcome.failure, outcome.empty, count(&outcome, name)), (&None, None, 1));
        assert!(output(&outcome).len() <= 21);
    }
    let text = "known_failures = ['NotReady']\n[nodes]\ncommand = 'sleep 999'";
    let outcome = run(&cluster(text), 1).unwrap();
    assert!(outcome.failure.is_none() && outcome.empty.is_some_and(|why| why.contains("known")));
}

/// A client that reads a value which nobody has written.
const WRONG_READS: &str = r#"[clients]
count = 1
model = 'register'
operations = ['read']
command = """while read line; do echo '{"type":"ok","result":{"value":7}}'; done""""#;

fn a_known_failure_hides_no_wrong_answer() {
    let outcome = run_node(&["CheckFailed"], "true", &format!("check = 'false'\n{WRONG_READS}"));
    assert_eq!(count(&outcome, "CheckFailed"), 1);
    assert_eq!(outcome.failure.unwrap().violation, "linearizability");
}

fn an_anomaly_can_be_set_aside() {
    let failed = run_node(&[], "true", WRONG_READS);
    for name in [advised(&failed), "linearizability"] {
        let outcome = run_node(&[name], "true", WRONG_READS);
        assert_eq!((&outcome.failure, count(&outcome, name)), (&None, 1));
    }
}
