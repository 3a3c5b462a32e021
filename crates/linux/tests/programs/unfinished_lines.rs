//! Lines of output that lack their newline.

use libtest_mimic::Trial;
use quorate_engine::campaign::Outcome;

use crate::{cluster, output, run, tests};

pub(crate) fn tests() -> Vec<Trial> {
    tests![
        a_last_line_fails_the_run_however_its_job_ends,
        a_line_in_pieces_is_judged_as_a_whole,
        a_line_without_its_newline_makes_a_node_ready,
        a_report_shows_an_unfinished_line,
    ]
}

const NO_FAULTS: &str = "[faults]";
/// It strikes when the node prints `now` to its standard output.
const CRASH: &str = "[[triggered]]\nfault = 'crash'\non = 'output:^now'";

fn outcome(fails_on: &str, ready: &str, command: &str, faults: &str) -> Outcome {
    let text = format!(
        "length = '2s'\nsettle = '0s'\nfails_on = '{fails_on}'\n\
         [nodes]\nready = '{ready}'\ncommand = '''{command}; exec sleep 9999'''\n{faults}"
    );
    run(&cluster(&text), 1).unwrap()
}

fn violation(outcome: &Outcome) -> Option<&str> {
    outcome.failure.as_ref().map(|failure| &*failure.violation)
}

fn a_last_line_fails_the_run_however_its_job_ends() {
    let cases = [
        ("corrupt", "printf 'corrupt page' >&2", NO_FAULTS),
        ("page$", "printf 'corrupt page' >&2", NO_FAULTS),
        ("page$", "printf 'corrupt page' >&2; exit 3", NO_FAULTS),
        ("corrupt", "printf 'corrupt page' >&2; echo now", CRASH),
        ("page$", "printf 'now\\ncorrupt page\\n'", CRASH),
    ];
    for (pattern, prints, faults) in cases {
        let command = format!("echo up; sleep 1; [ {{start}} = 0 ] && {{ {prints}; }}");
        let outcome = outcome(pattern, "up", &command, faults);
        assert_eq!(violation(&outcome), Some("ForbiddenOutput"), "{prints}");
        assert_eq!(output(&outcome).last(), Some(&"corrupt page"), "{prints}");
    }
}

fn a_line_in_pieces_is_judged_as_a_whole() {
    // The run ends, or the crash strikes, between two pieces.
    let command =
        "echo up; sleep 1; while :; do printf error >&2; echo now; sleep 3; echo s: 0 >&2; done";
    let finished = outcome("error$", "up", command, NO_FAULTS);
    assert_eq!(violation(&finished), None);
    assert_eq!(output(&finished), ["up", "now", "errors: 0"]);
    let cut = outcome("error$", "up", command, CRASH);
    assert_eq!(violation(&cut), None);
    assert!(output(&cut).contains(&"error"), "{:?}", output(&cut));
}

fn a_line_without_its_newline_makes_a_node_ready() {
    for pattern in ["serving", "^serving$"] {
        let outcome = outcome("never", pattern, "printf serving", NO_FAULTS);
        assert_eq!(violation(&outcome), None, "{pattern}");
        assert_eq!(output(&outcome), ["serving"]);
    }
    let in_pieces =
        outcome("never", "serving$", "printf serving; sleep 2; echo ' soon'", NO_FAULTS);
    assert_eq!(violation(&in_pieces), Some("NotReady"));
}

fn a_report_shows_an_unfinished_line() {
    let outcome = outcome("never", "up", "printf 'Passphrase:'", NO_FAULTS);
    assert_eq!(output(&outcome), ["Passphrase:"]);
    let message = outcome.failure.unwrap().message;
    assert!(message.contains("| Passphrase:"), "{message}");
}
