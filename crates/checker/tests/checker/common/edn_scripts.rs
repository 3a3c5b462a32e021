//! Short histories in the shape of Maelstrom's `history.edn`.

use std::fmt::Write;

use quorate_checker::{Options, Verdict, check};
use quorate_history::History;

/// Operations that run one after another, a second apart, each as `process function argument >
/// answer`. Without an answer the completion repeats the argument; `> :fail` and `> :info` are
/// outcomes. Further fields may follow a value.
pub(crate) fn edn(script: &str) -> String {
    let mut text = String::new();
    for (second, operation) in (1_u64..).zip(script.split(';')) {
        let Some((process, rest)) = operation.trim().split_once(' ') else { continue };
        let (f, values) = rest.split_once(' ').unwrap_or((rest, "nil"));
        let (asked, answer) = values.split_once(" > ").unwrap_or((values, values));
        let end =
            if matches!(answer, ":fail" | ":info") { (answer, asked) } else { (":ok", answer) };
        for (time, (kind, value)) in (second * 1_000_000_000..).zip([(":invoke", asked), end]) {
            _ = writeln!(
                text,
                "{{:time {time}, :type {kind}, :process {process}, :f :{f}, :value {value}}}"
            );
        }
    }
    text
}

pub(crate) fn read(text: &str) -> History {
    let history = History::read_any(text.as_bytes(), None, "a test");
    history.unwrap_or_else(|error| panic!("{error}:\n{text}"))
}

/// The verdict on a history, which has to be the same after `quorate convert`.
pub(crate) fn verdict(text: &str) -> Verdict {
    let history = read(text);
    let mut converted = Vec::new();
    history.write(&mut converted).expect("it is in memory");
    let converted = read(str::from_utf8(&converted).expect("it is JSON"));
    let verdict = check(&history, &Options::default()).verdict;
    assert_eq!(check(&converted, &Options::default()).verdict, verdict, "{text}");
    verdict
}

/// `valid`, the message of a violation, or `unknown: ` and the reason.
pub(crate) fn outcome(text: &str) -> String {
    match verdict(text) {
        Verdict::Valid => "valid".to_owned(),
        Verdict::Invalid(violation) => violation.message,
        Verdict::Unknown { reason } => format!("unknown: {reason}"),
    }
}

/// The error with which a file is refused.
pub(crate) fn refusal(text: &str) -> String {
    History::read_any(text.as_bytes(), None, "a test").expect_err(text).to_string()
}
