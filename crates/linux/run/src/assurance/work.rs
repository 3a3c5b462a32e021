//! Whether the workload has reached the system, and the faults have struck it.

use quorate_base::counts::{count, plural};
use quorate_engine::campaign::doubt::{NO_FAULTS, NO_REQUESTS};
use quorate_engine::campaign::{ANSWERED, Standing, Tally};

use super::Statement;
use super::doubts::doubt;
use crate::findings::{ClusterFindings, ComparedWrites, WorkloadCalls};

const WITHOUT_SERVER: &str = "the node's command ends without serving, so it met no faults, and \
    only its exit code was judged; a test gets a better search from: quorate test -- COMMAND";
const WITHOUT_FAULTS: &str = "none of the faults took effect; choose faults for what the system \
    uses, and keep its data in {data} or a volume";
const WITHOUT_WRITES: &str =
    "no write was confirmed while faults were injected; raise `length`, or make more runs";
const WITHOUT_REQUESTS: &str =
    "the workload sent the nodes no request; see what it prints, and which host it calls";

pub(super) fn statements(findings: &ClusterFindings, runs: &Tally) -> Vec<Statement> {
    let mut statements = Vec::from_iter(of_workload(findings, runs));
    statements.extend(of_writes(&findings.writes));
    if findings.runs_without_server > 0 {
        statements.push((Standing::Caveat, WITHOUT_SERVER.to_owned()));
    } else if findings.has_planned_faults && !findings.has_injected_faults {
        statements.push(doubt(WITHOUT_FAULTS, NO_FAULTS, findings));
    }
    statements
}

/// Reads and logins succeed too, so the count of requests says little about the writes.
fn of_writes(writes: &ComparedWrites) -> Vec<Statement> {
    let ComparedWrites { confirmed, unconfirmed, footprints, left_out } = writes;
    if footprints.is_empty() {
        return Vec::new();
    }
    let mut statements = vec![match confirmed {
        0 => (Standing::Missing, WITHOUT_WRITES.to_owned()),
        _ => {
            let unconfirmed = plural(*unconfirmed, "unconfirmed write");
            (
                Standing::Shown,
                format!("{} confirmed and {unconfirmed} were checked", count(*confirmed)),
            )
        }
    }];
    statements.extend(footprints.iter().map(|it| (Standing::Shown, it.clone())));
    let text = |name| format!("{name} is left out, since the trials showed nothing by it");
    statements.extend(left_out.iter().map(|name| (Standing::Caveat, text(name))));
    statements
}

/// The calls come before the history, since a client may report any answer as a success.
fn of_workload(findings: &ClusterFindings, runs: &Tally) -> Option<Statement> {
    let calls = &findings.workload;
    let WorkloadCalls { connection_attempts, connections, requests, successes, .. } = *calls;
    if successes == 0 && calls.opaque_requests == 0 {
        if requests > 0 {
            let all = plural(requests, "request");
            let text = format!("the workload made {all}, and none succeeded; correct what it asks");
            return Some((Standing::Missing, text));
        } else if connection_attempts > 0 && connections == 0 {
            let all = plural(connection_attempts, "attempt");
            let text = format!(
                "the workload made {all} to connect, and none succeeded; correct its host and port"
            );
            return Some((Standing::Missing, text));
        } else if calls.is_expected {
            // Other commands may have the system in them, but end-to-end tests have to call it.
            return Some(match findings.workload_command {
                Some(_) => (Standing::Missing, WITHOUT_REQUESTS.to_owned()),
                None => doubt(WITHOUT_REQUESTS, NO_REQUESTS, findings),
            });
        }
    }
    let text = match runs.reached.get(ANSWERED) {
        Some(answered) => {
            // A fork counts one answer even if it has only inherited it.
            let answered = count(runs.operations.min(*answered));
            format!("{answered} of {} succeeded", plural(runs.operations, "operation"))
        }
        None if successes > 0 => {
            // A fork may get the answer to a request of its parent.
            let all = plural(requests.max(successes), "request");
            format!("{} of the workload's {all} succeeded", count(successes))
        }
        None if calls.opaque_requests > 0 => format!(
            "the workload made {}, whose answers quorate cannot read",
            plural(calls.opaque_requests, "call")
        ),
        None => return None,
    };
    Some((Standing::Shown, text))
}
