//! Cycles of operations in which each polls a message of the one before it (G1c), or in which one of
//! them instead begins after the one before it is complete (G1c-realtime). Real time is an interval
//! order, so a cycle with several such steps contains a cycle with one.
//!
//! The order of sends is no dependency, since Kafka's transactions do not isolate their writes.

use super::contents::Logs;
use super::{Anomaly, Findings, Transaction};
use crate::budget::Budget;
use crate::workloads::{Checked, pass};

#[derive(Clone, Copy)]
enum Visit {
    NotYet,
    OnPath,
    /// Of the operation and those that it depends on, one began last, at `latest`. The way to that
    /// one leads through the sender `via`.
    Done {
        latest: u64,
        via: Option<usize>,
    },
}

/// A depth-first search from each poller through the senders of its messages.
pub(super) fn check<'a>(
    transactions: &'a [Transaction<'a>],
    logs: &Logs<'a>,
    found: &mut Findings,
    budget: &mut Budget<'_>,
) -> Checked {
    let senders = |poller: &'a Transaction<'a>| {
        let all = poller.polled().filter_map(|message| logs.sender(message));
        all.filter(|sender| sender.position != poller.position && !sender.has_failed())
    };
    let mut visits = vec![Visit::NotYet; transactions.len()];
    let mut path = Vec::new();
    for root in transactions {
        if matches!(visits[root.position], Visit::NotYet) {
            visits[root.position] = Visit::OnPath;
            path.push((root, senders(root).peekable(), root.operation.invoked, None));
        }
        while let Some((poller, rest, latest, via)) = path.last_mut() {
            pass(budget)?;
            let Some(&sender) = rest.peek() else {
                visits[poller.position] = Visit::Done { latest: *latest, via: *via };
                if poller.operation.completed < *latest {
                    report_real_time(poller, transactions, &visits, found);
                    return Ok(());
                }
                path.pop();
                continue;
            };
            match visits[sender.position] {
                Visit::NotYet => {
                    visits[sender.position] = Visit::OnPath;
                    path.push((sender, senders(sender).peekable(), sender.operation.invoked, None));
                }
                Visit::OnPath => {
                    let on_path = path.iter().map(|step| step.0);
                    let cycle: Vec<_> =
                        on_path.skip_while(|it| it.position != sender.position).collect();
                    let text = chain(&cycle);
                    found.add(
                        Anomaly::Cycle,
                        &cycle,
                        format_args!("{text}, which polled a message of {sender}"),
                    );
                    return Ok(());
                }
                Visit::Done { latest: theirs, .. } => {
                    if *latest < theirs {
                        (*latest, *via) = (theirs, Some(sender.position));
                    }
                    rest.next();
                }
            }
        }
    }
    Ok(())
}

fn report_real_time(
    poller: &Transaction<'_>,
    transactions: &[Transaction<'_>],
    visits: &[Visit],
    found: &mut Findings,
) {
    let next = |it: &&Transaction<'_>| match visits[it.position] {
        Visit::Done { via, .. } => via.map(|sender| &transactions[sender]),
        _ => None,
    };
    let cycle: Vec<_> = std::iter::successors(Some(&transactions[poller.position]), next).collect();
    let text = chain(&cycle);
    found.add(
        Anomaly::RealTimeCycle,
        &cycle,
        format_args!("{text}, which began only after {poller} was complete"),
    );
}

/// Describes operations of which each polled a message of the next.
fn chain(operations: &[&Transaction<'_>]) -> String {
    let senders: Vec<_> = operations[1..].iter().map(ToString::to_string).collect();
    format!(
        "{} polled a message of {}",
        operations[0],
        senders.join(", which polled a message of ")
    )
}
