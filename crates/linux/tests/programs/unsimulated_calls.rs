//! A call that is not simulated fails, the run goes on, and the user learns of it.

use libtest_mimic::Trial;

use quorate_engine::campaign::MarkKind;

use crate::simulated_linux::script;
use crate::{entries, output, run, tests};

pub(crate) fn tests() -> Vec<Trial> {
    tests![
        an_unsimulated_call_fails_and_is_listed_without_the_usual_probes,
        an_unsimulated_call_is_in_the_message_of_a_failure_and_not_in_its_signature,
    ]
}

fn an_unsimulated_call_fails_and_is_listed_without_the_usual_probes() {
    let outcome =
        run(&script("{quorate} @probe steals; {quorate} @probe waits-by-spinning"), 1).unwrap();
    assert_eq!(outcome.failure, None);
    assert_eq!(output(&outcome)[1], "PermissionDenied");
    let calls = entries(&outcome, MarkKind::UnsimulatedCall);
    assert!(matches!(calls[..], [only] if only.starts_with("pidfd_getfd (programs-")), "{calls:?}");
}

fn an_unsimulated_call_is_in_the_message_of_a_failure_and_not_in_its_signature() {
    let failing_after = |command: &str| {
        let nodes = format!("[nodes]\ncommand = '{command} >/dev/null; exit 3'\n[faults]");
        run(&crate::cluster(&nodes), 1).unwrap()
    };
    let refused = failing_after("{quorate} @probe steals");
    let plain = failing_after("true");
    assert_eq!(refused.signature(), plain.signature());
    assert!(refused.failure.unwrap().message.contains("on n0 was refused pidfd_getfd"));
    assert!(!plain.failure.unwrap().message.contains("refused"));
}
