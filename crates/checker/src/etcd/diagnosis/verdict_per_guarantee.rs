//! Gives each guarantee its own verdict, from the writes and the answers that concern it.
//!
//! All other answers are *excused*, as in [`minimize`](crate::minimize): an operation of unknown
//! outcome can still have its effect, but constrains nothing.

use quorate_history::{EtcdOp, Op, Range};

use super::watch_violations;
use crate::budget::{Budget, Options};
use crate::etcd::constraints::{permissions, session_guarantees};
use crate::etcd::pipeline::judge;
use crate::etcd::report::messages;
use crate::operation_intervals::{Operation, Operations};
use crate::verdict::{Guarantee, Verdict, VerdictPerGuarantee, Violation};

/// Guarantees that have answers of their own, in the order of the report.
const GUARANTEES: [Guarantee; 6] = [
    Guarantee::Linearizability,
    Guarantee::SerializableReads,
    Guarantee::Watches,
    Guarantee::Leases,
    Guarantee::Exclusion,
    Guarantee::Permissions,
];

/// The guarantee that an operation's answer is about; `None` for a write, on which all others rest.
fn part_of(operation: &Operation<'_>) -> Option<Guarantee> {
    let Op::Etcd(op) = operation.op else {
        unreachable!("a history holds operations of its model only");
    };
    Some(match op {
        EtcdOp::Range(Range { serializable: true, .. }) => Guarantee::SerializableReads,
        EtcdOp::Range(_) => Guarantee::Linearizability,
        EtcdOp::Watch(_) => Guarantee::Watches,
        EtcdOp::LeaseGrant { .. }
        | EtcdOp::LeaseKeepAlive { .. }
        | EtcdOp::LeaseTimeToLive { .. } => Guarantee::Leases,
        EtcdOp::Lock { .. } | EtcdOp::Unlock { .. } => Guarantee::Exclusion,
        EtcdOp::Auth(_) | EtcdOp::Authenticate { .. } => Guarantee::Permissions,
        _ => return None,
    })
}

/// The part that a violation belongs to. Linearizability includes that the writes have an order.
const fn belongs_to(guarantee: Guarantee) -> Guarantee {
    match guarantee {
        Guarantee::Revisions | Guarantee::Compaction => Guarantee::Linearizability,
        other => other,
    }
}

/// Judges each guarantee, given the verdict on all of them together.
pub(crate) fn judge_each(
    operations: &Operations<'_>,
    overall: &Verdict,
    options: &Options<'_>,
) -> VerdictPerGuarantee {
    let concerns = |part| operations.0.iter().any(|operation| part_of(operation) == Some(part));
    let is_there = |part: &Guarantee| *part == Guarantee::Linearizability || concerns(*part);
    let mut judged: Vec<(Guarantee, Verdict)> = Vec::new();
    let mut prevented = Vec::new();
    for part in GUARANTEES.into_iter().filter(is_there) {
        let verdict = match overall {
            Verdict::Valid => Ok(Verdict::Valid),
            Verdict::Invalid(violation) if belongs_to(violation.guarantee) == part => {
                Ok(overall.clone())
            }
            Verdict::Invalid(violation) if violation.guarantee == Guarantee::Leases => {
                // A wrong expiry also leaves a revision without a possible writer.
                match judge_part(operations, part, options) {
                    Ok(Verdict::Invalid(found)) if found.guarantee == Guarantee::Revisions => {
                        Err(violation.clone())
                    }
                    verdict => verdict,
                }
            }
            _ => judge_part(operations, part, options),
        };
        prevented.extend(verdict.is_err().then_some(part));
        let verdict = verdict.unwrap_or_else(resting_on);
        let others = match &verdict {
            Verdict::Invalid(first) if part == Guarantee::Watches => {
                watch_violations::others(operations, first, |left| {
                    judge_part(left, part, options).unwrap_or_else(resting_on)
                })
            }
            _ => Vec::new(),
        };
        judged.push((part, verdict));
        judged.extend(others.into_iter().map(|fault| (part, Verdict::Invalid(fault))));
    }
    let of_sessions = session_guarantees::judge(operations).into_iter();
    judged.extend(of_sessions.map(|(guarantee, broken)| {
        let broken = broken.as_ref().map(messages::violation);
        (guarantee, broken.map_or(Verdict::Valid, Verdict::Invalid))
    }));
    VerdictPerGuarantee { each: judged, prevented }
}

/// The error is a violation of another guarantee, which prevents the check of this one.
fn judge_part(
    operations: &Operations<'_>,
    part: Guarantee,
    options: &Options<'_>,
) -> Result<Verdict, Violation> {
    let mut budget = Budget::new(options, operations.0.len());
    if part == Guarantee::Permissions {
        return Ok(messages::ruling(permissions::check(operations, &mut budget)).into());
    }
    let of_others = |operation: &Operation<'_>| part_of(operation).is_some_and(|it| it != part);
    let mut own = Vec::with_capacity(operations.0.len());
    for operation in &operations.0 {
        let mut operation = operation.clone();
        if of_others(&operation) {
            if part_of(&operation) == Some(Guarantee::Permissions) {
                continue;
            }
            operation.excuse();
        }
        own.push(operation);
    }
    match messages::ruling(judge(&Operations(own), &mut budget)).into() {
        Verdict::Invalid(violation) if belongs_to(violation.guarantee) != part => {
            if part == Guarantee::Watches
                && let Some(fault) = watch_violations::by_itself(operations)
            {
                return Ok(Verdict::Invalid(messages::violation(&fault)));
            }
            Err(violation)
        }
        verdict => Ok(verdict),
    }
}

/// The verdict for a guarantee that cannot be checked, because the writes have no valid order.
fn resting_on(Violation { message, .. }: Violation) -> Verdict {
    Verdict::Unknown { reason: format!("another violation prevents this check: {message}") }
}
