//! Programs report assertions as Antithesis' SDKs do.

use std::io::Write as _;

use libtest_mimic::Trial;
use quorate_engine::campaign::{NO_CHECK, Outcome};
use serde_json::json;

use crate::{cluster, output, run, test, tests};

/// Each kind of assertion: its names, `must_hit`, and the condition that violates it.
const KINDS: [(&str, &str, bool); 3] = [
    ("Always", "always", true),
    ("AlwaysOrUnreachable", "always", false),
    ("Unreachable", "reachability", false),
];

pub(crate) fn tests() -> Vec<Trial> {
    let planted = KINDS.map(|kind| test(&format!("{} fails a run", kind.0), move || fails(kind)));
    let others = tests![
        sometimes_and_reachable_are_marks,
        no_line_is_lost_to_truncation_or_a_loss_of_power,
        a_file_that_the_cluster_names_is_heard_too,
        threads_may_write_their_lines_in_parts,
        a_line_that_is_no_assertion_is_refused,
        reachability_needs_no_must_hit,
        what_an_sdk_says_about_itself_fails_no_run,
        a_line_of_output_can_fail_a_run,
        a_run_that_checks_nothing_is_empty,
        a_program_can_say_that_the_cluster_is_ready,
    ];
    planted.into_iter().chain(others).collect()
}

fn line((display, kind, must_hit): (&str, &str, bool), hit: bool, condition: bool) -> String {
    let location = json!({ "file": "ledger.go", "function": "Post", "begin_line": 17 });
    let fields = json!({
        "display_type": display, "assert_type": kind, "must_hit": must_hit, "hit": hit,
        "condition": condition, "message": format!("{display} it"), "details": { "sum": 3 },
        "location": location,
    });
    json!({ "antithesis_assert": fields }).to_string()
}

fn append(line: &str) -> String {
    format!("echo '{line}' >>$ANTITHESIS_OUTPUT_DIR/sdk.jsonl")
}

/// A run of one node that is ready at once, and then executes a script.
fn run_script(before: &str, script: &str, after: &str) -> Result<Outcome, String> {
    let nodes = format!("[nodes]\nready = 'up'\ncommand = '''echo up\n{script}\nsleep 999'''");
    run(&cluster(&format!("length = '2s'\n{before}\n{nodes}\n{after}")), 1)
}

fn calm(script: &str) -> Outcome {
    run_script("", script, "[faults]").unwrap()
}

fn fails(kind: (&str, &str, bool)) {
    let holds = line(kind, kind.1 == "always", true);
    let sound = calm(&[append(&line(kind, false, false)), append(&holds)].join("\n"));
    assert_eq!((sound.failure, sound.empty), (None, None));

    let broken = calm(&format!("sleep 1; {}; echo later", append(&line(kind, true, false))));
    assert_eq!(output(&broken), ["up"]);
    let last = broken.trace.last().and_then(|event| event.error.clone()).unwrap();
    let failure = broken.failure.unwrap();
    assert_eq!((failure.violation.as_str(), &last), ("AssertionFailed", &failure.headline()));
    for part in [&format!("\"{} it\"", kind.0), "on n0, at ledger.go:17, in Post", r#"{"sum":3}"#] {
        assert!(failure.message.contains(part), "{part} is not in {}", failure.message);
    }
}

fn sometimes_and_reachable_are_marks() {
    let (sometimes, reachable) =
        (("Sometimes", "sometimes", true), ("Reachable", "reachability", true));
    let marks = |lines: [String; 2]| {
        let outcome = calm(&lines.map(|line| append(&line)).join("\n"));
        assert_eq!((outcome.failure, outcome.empty), (None, Some(NO_CHECK)));
        (outcome.marks["Sometimes it"], outcome.marks["Reachable it"])
    };
    assert_eq!(marks([line(sometimes, true, false), line(reachable, false, true)]), (0, 0));
    assert_eq!(marks([line(sometimes, true, true), line(reachable, true, true)]), (1, 1));
}

fn no_line_is_lost_to_truncation_or_a_loss_of_power() {
    let (holds, broken) = (line(KINDS[0], true, true), line(KINDS[0], true, false));
    let file = "$ANTITHESIS_SDK_LOCAL_OUTPUT";
    let script = format!(
        "echo '{holds}' >{file}; [ {{start}} = 0 ] || printf %s '{broken}' >{file}; : >{file}"
    );
    let faults = "[faults.power_loss]\ncount = 1\ndown = '50ms'";
    let outcome = run_script("", &script, faults).unwrap();
    assert_eq!(outcome.marks["Always it"], 2);
    assert_eq!(outcome.failure.unwrap().violation, "AssertionFailed");
}

fn a_file_that_the_cluster_names_is_heard_too() {
    let script = format!("echo '{}' >/tmp/own.jsonl", line(KINDS[0], true, false));
    let named = "environment = { ANTITHESIS_SDK_LOCAL_OUTPUT = '/tmp/own.jsonl' }\n[faults]";
    assert!(run_script("", &script, named).unwrap().failure.is_some());
    assert!(calm(&script).failure.is_none());
}

/// Two threads write to one file, a byte at a time.
pub(crate) fn assert_from_threads() {
    let file =
        &std::fs::File::create(std::env::var("ANTITHESIS_SDK_LOCAL_OUTPUT").unwrap()).unwrap();
    let text = &(line(KINDS[0], true, true) + "\n");
    std::thread::scope(|scope| {
        for mut file in [file; 2] {
            scope.spawn(move || text.bytes().for_each(|byte| file.write_all(&[byte]).unwrap()));
        }
    });
}

fn threads_may_write_their_lines_in_parts() {
    assert_eq!(calm("{quorate} @assert-from-threads").marks["Always it"], 2);
}

fn a_line_that_is_no_assertion_is_refused() {
    let lacking = r#"{"antithesis_assert": {"assert_type": "always", "message": "m"}}"#;
    for (line, why) in
        [(r#"{"antithesis_assert": {"#, "not a JSON object"), (lacking, "\"condition\"")]
    {
        let error = run_script("", &append(line), "[faults]").unwrap_err();
        assert!(error.contains(why) && error.contains("on n0"), "{error}");
    }
}

fn reachability_needs_no_must_hit() {
    let reach = |condition: Option<bool>| {
        let fields =
            json!({ "assert_type": "reachability", "message": "m", "condition": condition });
        calm(&append(&json!({ "antithesis_assert": fields }).to_string()))
    };
    for outcome in [reach(None), reach(Some(true))] {
        assert_eq!((outcome.failure, outcome.marks["m"]), (None, 1));
    }
    assert_eq!(reach(Some(false)).failure.unwrap().violation, "AssertionFailed");
}

fn what_an_sdk_says_about_itself_fails_no_run() {
    let name = "Go application under test compiled with CGO enabled";
    let fields =
        json!({ "assert_type": "always", "id": name, "message": name, "condition": false });
    let lines = [
        append(&json!({ "antithesis_assert": fields }).to_string()),
        append(r#"{"antithesis_error": {"code": 1, "message": "no details"}}"#),
        r#"printf 'Assertion output will be sent to: "/run/a"\n\nown\n\nlast\n'"#.to_owned(),
    ];
    let outcome = calm(&lines.join("\n"));
    assert_eq!((&outcome.failure, output(&outcome)), (&None, vec!["up", "own", "", "last"]));
    assert_eq!(outcome.marks, [("sdk-error:no details".to_owned(), 1)].into());
}

fn a_line_of_output_can_fail_a_run() {
    let run = |script| run_script("fails_on = '^BUG: '", script, "[faults]").unwrap();
    let sound = run("echo no BUG: here");
    assert_eq!((sound.failure, sound.empty), (None, None));
    let failure = run("echo BUG: two leaders >&2").failure.unwrap();
    assert_eq!(failure.headline(), "n0 has printed: BUG: two leaders");
    for script in [r"printf '\033[1mBUG\033[0m: torn\n'", r"printf '9 of 10\r\033[KBUG: torn\r'"] {
        assert_eq!(run(script).failure.unwrap().headline(), "n0 has printed: BUG: torn");
    }
}

fn a_run_that_checks_nothing_is_empty() {
    assert_eq!(calm("true").empty, Some(NO_CHECK));
    assert_eq!(run_script("check = 'true'", "true", "[faults]").unwrap().empty, None);
}

fn a_program_can_say_that_the_cluster_is_ready() {
    let complete = append(r#"{"antithesis_setup": {"status": "complete"}}"#);
    let text = format!(
        "[nodes]\ncount = 2\nready = 'setup_complete'\n\
         command = '''sleep 5; [ {{id}} = 0 ] || {complete}; echo said; sleep 999'''\n\
         [clients]\ncount = 1\ncommand = 'echo works'\n[faults]"
    );
    assert_eq!(output(&run(&cluster(&text), 1).unwrap()), ["said", "said", "works"]);
}
