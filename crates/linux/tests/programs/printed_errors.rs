//! Each kind of failure shows the errors that the nodes have printed, and machines have their names.

use std::sync::Arc;

use libtest_mimic::Trial;
use quorate_engine::Seed;
use quorate_engine::campaign::subject::{RunFor, Schedule as _, Subject as _};
use quorate_engine::campaign::{self, Program};

use crate::{cluster, run, tests};

pub(crate) fn tests() -> Vec<Trial> {
    tests![
        each_kind_of_failure_shows_a_stack_trace_of_a_node_that_lives_on,
        a_stack_trace_does_not_change_the_signature,
        a_chain_of_errors_has_one_stack_trace,
        a_logged_traceback_is_shown_without_its_prefixes,
        machines_have_their_names_before_their_programs_start,
        an_aborted_run_shows_the_last_lines_of_the_machine_that_it_blames,
    ]
}

const TRACEBACK: &str = "Traceback (most recent call last):\n  |   File log.py\n  | Torn: record 3";

/// A node that prints a traceback at its first start, and then many other lines.
fn troubled(top: &str, rest: &str) -> String {
    format!(
        "length = '1s'\nsettle = '0s'\nstart_timeout = '5s'\nrecovery_timeout = '5s'\n{top}\n\
         [faults.crash]\ncount = 1\ndown = '1ms'\n[group.db]\nready = 'up'\ncommand = '''\n\
         [ {{start}} = 0 ] && for line in 'Traceback (most recent call last):' '  File log.py' \
         'Torn: record 3'; do echo \"$line\" >&2; done; seq 20; echo up; exec sleep 999'''\n{rest}"
    )
}

fn answering(answer: &str) -> String {
    format!(
        "[clients]\ncount = 1\nmodel = 'register'\noperations = ['read']\n\
         command = '''while read op; do echo '{answer}'; done'''"
    )
}

fn each_kind_of_failure_shows_a_stack_trace_of_a_node_that_lives_on() {
    let files = [
        ("CheckFailed", troubled("check = 'false'", "")),
        ("ForbiddenOutput", troubled("fails_on = 'Traceback'", "")),
        ("NotReady", troubled("setup = 'sleep 99'", "")),
        ("NoRecovery", troubled("", &answering(r#"{"type":"fail","error":"no"}"#))),
        ("CommandFailed", troubled("", "[clients]\ncommand = 'false'")),
        (
            "linearizability",
            troubled("", &answering(r#"{"type":"ok","result":{"value":'$((n += 1))'}}"#)),
        ),
    ];
    for (violation, text) in files {
        let traced = run(&cluster(&text), 1).unwrap();
        let failure = traced.failure.unwrap();
        assert_eq!(failure.violation, violation);
        let expected = format!("The last errors of db:\n  | {TRACEBACK}");
        assert!(failure.message.ends_with(&expected), "{failure}");
        let untraced = Arc::new(cluster(&text).schedule(Seed(1))).run(RunFor::Verdict);
        assert_eq!(untraced.unwrap().failure, Some(failure.untraced()));
    }
    let aborted = run(&cluster(&troubled("", &answering("nonsense"))), 1).unwrap_err();
    assert!(aborted.ends_with(&format!("The last errors of db:\n  | {TRACEBACK}")), "{aborted}");
}

fn a_chain_of_errors_has_one_stack_trace() {
    let text = "[group.db]\nready = 'up'\ncommand = '''printf '%s\\n' \
        'Traceback (most recent call last):' '  File driver.py' 'Locked: table 3' \
        'The above exception was the direct cause of the following exception:' \
        'Traceback (most recent call last):' '  File app.py' '    migrate()' '  File schema.py' \
        'Failed: no schema' >&2; exit 1'''";
    let message = run(&cluster(text), 1).unwrap().failure.unwrap().message;
    assert!(message.contains("schema.py") && message.contains("Locked: table 3"), "{message}");
    assert!(!message.contains("driver.py"), "{message}");
}

fn a_logged_traceback_is_shown_without_its_prefixes() {
    let text = "length = '1ms'\nsettle = '1ms'\ncheck = 'false'\n[faults]\n\
        [group.db]\nready = 'up'\ncommand = '''printf '09:00:01 ERROR %s\\n' \
        'Traceback (most recent call last):' '  File driver.py' 'Locked: table 3' \
        'ignoring the above exception' >&2; echo up; exec sleep 999'''";
    let message = run(&cluster(text), 1).unwrap().failure.unwrap().message;
    assert!(message.contains("|   File driver.py\n  | Locked: table 3"), "{message}");
}

fn a_stack_trace_does_not_change_the_signature() {
    let text = troubled("check = 'false'", "");
    let signature = |text: &str| run(&cluster(text), 1).unwrap().signature().unwrap();
    assert_eq!(signature(&text), signature(&text.replace("Torn", "Gone")));
}

fn an_aborted_run_shows_the_last_lines_of_the_machine_that_it_blames() {
    // The second machine prints later than the first, which then makes the mistake.
    let command = |mistake| {
        format!(
            "command = 'sleep 0.{{id}}; echo I am {{name}} >&2; sleep 0.3; \
             [ {{id}} = 0 ] && {mistake}; sleep 99'"
        )
    };
    let clients =
        "[nodes]\nready = 'up'\ncommand = 'echo up; sleep 99'\n[clients]\nmodel = 'register'";
    for (table, mistake, name) in
        [(clients, "echo nonsense", "c0"), ("[nodes]", "echo nonsense >>/run/sdk.jsonl", "n0")]
    {
        let text = format!("[faults]\n{table}\ncount = 2\n{}", command(mistake));
        let error = run(&cluster(&text), 1).unwrap_err();
        assert!(error.contains(&format!("last lines of {name}:\n  | I am {name}")), "{error}");
    }
}

fn machines_have_their_names_before_their_programs_start() {
    let text = "fails_on = 'no key'\n[group.cache]\ncommand = 'sleep 9'\n\
                [group.store]\nprepare = 'echo ERROR: no key; sleep 9'\ncommand = 'true'";
    let plan = Arc::new(cluster(text).schedule(Seed(1)));
    let outcome = plan.run(RunFor::Trace).unwrap();
    let folder = tempfile::tempdir().unwrap();
    let steps = campaign::write_run(folder.path(), &*plan, &outcome, &Program::default()).unwrap();
    let steps = Vec::from_iter(steps.iter().map(|step| step.text.as_str()));
    assert!(steps.iter().any(|step| step.starts_with("store ")), "{steps:?}");
    assert!(!steps.iter().any(|step| step.starts_with("n1 ")), "{steps:?}");
}
