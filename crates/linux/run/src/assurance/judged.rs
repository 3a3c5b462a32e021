//! The error answers, exceptions and ends of services that have failed no run.
//!
//! A workload has to tolerate errors, since faults cause them. So its exit code says nothing about
//! the errors that no fault has caused.

use std::collections::BTreeMap;

use quorate_base::counts::{count, plural};
use quorate_engine::campaign::Standing;
use quorate_engine::campaign::doubt::{ENDED, NEEDS_PEER};

use super::doubts::{Doubt, doubts, list};
use super::{Statement, listed};
use crate::anomalies::NEVER_ACCEPTED;
use crate::findings::{ClusterFindings, ReplyCounts, request_in};

const STARTED_WITHOUT_PEER: &str =
    "could not start while a peer was down, and has no `restart` policy that would try again";
const ENDED_UNMISSED: &str = "exited with 0 while it listened, and may have been a server";
/// A request that is made only after a fault, such as a retry, may fail a few times by chance.
const MIN_ERRORS_UNDER_FAULTS: u64 = 5;

/// What the errors of a shape say about the campaign.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Errors {
    NeverSucceeded,
    Unexplained,
    Expected,
}

pub(super) fn statements(
    findings: &ClusterFindings,
    runs: u64,
    is_verbose: bool,
) -> Vec<Statement> {
    let mut statements = Vec::new();
    for (heading, runs_by_name) in [
        ("printed, but not judged (`fails_on` would)", &findings.uncaught_errors),
        ("ended by itself, and was restarted", &*findings.restarted_services),
        ("may not work, since it has no health check", &*findings.unchecked_services),
    ] {
        let entry =
            |(name, runs): (&String, &u64)| (*runs, format!("{name} in {}", plural(*runs, "run")));
        if !runs_by_name.is_empty() {
            let names = listed(runs_by_name.iter().map(entry).collect(), is_verbose);
            statements.push((Standing::Caveat, format!("{heading}: {names}")));
        }
    }
    statements.extend(findings.anomalies.warning_of_crashes().map(|it| (Standing::Caveat, it)));
    let ports = findings.anomalies.never_open(runs).into_iter();
    let ports = ports.map(|(port, runs)| Doubt {
        text: format!("{port} in {}", plural(runs, "run")),
        name: port,
        count: runs,
    });
    statements.extend(doubts(NEVER_ACCEPTED, ports.collect(), findings, is_verbose));
    for (heading, kind, runs_by_name) in [
        (STARTED_WITHOUT_PEER, NEEDS_PEER, &*findings.services_needing_peers),
        (ENDED_UNMISSED, ENDED, &*findings.ended_listeners),
    ] {
        let all = runs_by_name.iter().map(|(name, runs)| Doubt {
            name: format!("{kind}:{name}"),
            text: format!("{name} in {}", plural(*runs, "run")),
            count: *runs,
        });
        statements.extend(doubts(heading, all.collect(), findings, is_verbose));
    }
    let mut shapes = BTreeMap::<Errors, Vec<Doubt>>::new();
    for (shape, counts) in &findings.replies {
        if let Some(kind) = Errors::of(counts) {
            shapes.entry(kind).or_default().push(entry(shape, counts, kind));
        }
    }
    for (kind, entries) in shapes {
        let (standing, heading) = match kind {
            Errors::NeverSucceeded => {
                statements.extend(doubts("never succeeded", entries, findings, is_verbose));
                continue;
            }
            Errors::Unexplained => (Standing::Caveat, "errors without any fault"),
            Errors::Expected => (Standing::Shown, "expected errors"),
        };
        statements.push((standing, format!("{heading}: {}", list(entries, is_verbose))));
    }
    if statements.is_empty() && findings.has_judged_errors {
        let text = "no exception and no error answer was left unjudged";
        statements.push((Standing::Shown, text.to_owned()));
    }
    statements
}

impl Errors {
    fn of(counts: &ReplyCounts) -> Option<Errors> {
        let under_faults = sum(&counts.errors_under_faults);
        let others = sum(&counts.other_errors);
        if under_faults == 0 && others == 0 {
            None
        } else if counts.is_provoked && !counts.has_server_error {
            Some(Errors::Expected)
        } else if counts.successes == 0 && (others > 0 || under_faults >= MIN_ERRORS_UNDER_FAULTS) {
            Some(Errors::NeverSucceeded)
        } else if counts.has_server_error || others > counts.successes {
            Some(Errors::Unexplained)
        } else {
            // A sound server also says that a key is missing, or that a write has lost a race.
            Some(Errors::Expected)
        }
    }
}

fn entry(shape: &str, counts: &ReplyCounts, kind: Errors) -> Doubt {
    let mut errors = counts.other_errors.clone();
    if kind != Errors::Unexplained {
        for (code, times) in &counts.errors_under_faults {
            let all = errors.entry(code.clone()).or_default();
            *all = all.saturating_add(*times);
        }
    }
    let codes = errors.iter().map(|(code, times)| format!("{code} ×{}", count(*times)));
    let text = format!("{shape} got {}", Vec::from_iter(codes).join(", "));
    Doubt { name: request_in(shape).to_owned(), text, count: sum(&errors) }
}

fn sum(errors: &BTreeMap<String, u64>) -> u64 {
    errors.values().copied().fold(0, u64::saturating_add)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tests_that_provoke_a_refusal_do_not_explain_a_server_error() {
        let mut counts = ReplyCounts {
            successes: 1,
            other_errors: BTreeMap::from([("400".to_owned(), 2)]),
            is_provoked: true,
            ..ReplyCounts::default()
        };
        assert!(Errors::of(&counts) == Some(Errors::Expected));
        counts.has_server_error = true;
        assert!(Errors::of(&counts) == Some(Errors::Unexplained));
    }
}
