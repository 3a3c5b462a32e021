//! Lists all violations by watches, one after another.
//!
//! A check stops at the first violation. To find the next one, this module drops the watch's
//! responses up to the violation, and rechecks as if the watch had begun after them.

use quorate_history::{EtcdOp, Op, OperationId, Watch, WatchResponse};

use crate::etcd::prepare::watch_event_checks::WatchProgress;
use crate::etcd::report::findings::{Finding, WatchFault};
use crate::operation_intervals::{Operation, Operations};
use crate::verdict::{Verdict, Violation};

const MAX_VIOLATIONS: usize = 16;

/// The violations after `first`. `judge` finds the next violation by a watch.
pub(crate) fn others(
    operations: &Operations<'_>,
    first: &Violation,
    judge: impl Fn(&Operations<'_>) -> Verdict,
) -> Vec<Violation> {
    let unbegun: Vec<Option<Op>> =
        operations.0.iter().map(|operation| without_start(operation.op)).collect();
    let mut left = Operations(operations.0.clone());
    let mut faults = vec![first.clone()];
    while faults.len() < MAX_VIOLATIONS {
        let last = faults.last().expect("there is a first one");
        let Some(at) = left.0.iter().position(|operation| {
            last.operations.contains(&operation.id)
                && matches!(operation.op, Op::Etcd(EtcdOp::Watch(_)))
        }) else {
            break;
        };
        let until = responses_until(&left, at, last);
        let watch = &mut left.0[at];
        watch.responses.drain(..until);
        watch.op = unbegun[at].as_ref().expect("it is a watch");
        match judge(&left) {
            Verdict::Invalid(violation) => faults.push(violation),
            _ => break,
        }
    }
    faults.remove(0);
    faults
}

fn without_start(op: &Op) -> Option<Op> {
    let Op::Etcd(EtcdOp::Watch(watch)) = op else { return None };
    Some(EtcdOp::Watch(Watch { start: None, ..watch.clone() }).into())
}

/// The number of a watch's responses up to a violation: until the watch contradicts itself, or
/// reaches the revision of another operation that the violation names.
fn responses_until(operations: &Operations<'_>, at: usize, fault: &Violation) -> usize {
    let watch = &operations.0[at];
    let Op::Etcd(EtcdOp::Watch(request)) = watch.op else { unreachable!("it is a watch") };
    let by_itself = contradiction(watch, request).map(|(at, _)| at);
    let made = |id: &OperationId| {
        let writer = operations.0.iter().find(|operation| operation.id == *id && *id != watch.id);
        writer.and_then(Operation::revision)
    };
    let reaches = |revision: u64| {
        watch.responses.iter().position(|(_, response)| highest_revision(response) >= revision)
    };
    let other = fault.operations.iter().find_map(made).and_then(reaches);
    by_itself.or(other).map_or(watch.responses.len(), |last| last + 1)
}

/// The first response by which a watch contradicts itself, whatever the store did.
fn contradiction(watch: &Operation<'_>, request: &Watch) -> Option<(usize, WatchFault)> {
    let mut progress = WatchProgress::of(request);
    watch.responses.iter().enumerate().find_map(|(at, (time, response))| {
        let read = progress.read(request, response, *time, |event| event);
        read.err().map(|fault| (at, fault))
    })
}

/// The first watch that contradicts itself. This needs no valid order of the writes.
pub(crate) fn by_itself<'a>(operations: &Operations<'a>) -> Option<Finding<'a>> {
    operations.0.iter().find_map(|operation| {
        let Op::Etcd(EtcdOp::Watch(watch)) = operation.op else { return None };
        let (_, fault) = contradiction(operation, watch)?;
        Some(Finding::Watch { id: operation.id, watch, fault })
    })
}

/// The highest revision among a response's events and progress notification.
fn highest_revision(response: &WatchResponse) -> u64 {
    let events = response.events.iter().filter_map(|event| event.kv.modified);
    let progress = response.revision.filter(|_| response.progress);
    events.chain(progress).max().map_or(0, |revision| revision.0)
}
