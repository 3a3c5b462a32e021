//! Jepsen's and Maelstrom's workloads that have rules of their own. The model `kv` only carries their operations,
//! in the way that `crates/history/src/import/mod.rs` lists. None of these checks searches: each sorts
//! and scans.

mod bank;
mod echo;
mod eventual_counter;
mod fifo_queue;
mod logs;
mod long_fork;
pub(crate) mod set_figures;
mod sets;
mod unique_ids;

use std::fmt;

use quorate_history::{History, KvOp, KvResult, Op, OpResult, OperationId, WorkloadKind};

use crate::anomaly_class::AnomalyClass;
use crate::budget::{Budget, Options};
use crate::operation_intervals::{Operation, Operations, Outcome};
use crate::ruling::{Refutation, Ruling};
use crate::verdict::{Counterexample, Guarantee, Report, Violation};

/// Ends a check early with any verdict but `valid`.
type Checked<T = ()> = Result<T, Ruling>;

/// Judges a history by the rules of its workload, if that has its own.
pub(crate) fn check(
    history: &History,
    options: &Options<'_>,
) -> Option<(Report, Option<AnomalyClass>)> {
    let workload = history.header().own_rules()?;
    let operations = Operations::of(history).0;
    let mut budget = Budget::new(options, operations.len());
    let ruling = judge(workload, &operations, &mut budget).err().unwrap_or(Ruling::Valid);
    Some(ruling.into_report(operations.len(), budget.spent()))
}

/// The operations that a violation names, which are few already.
pub(crate) fn counterexample(history: &History, violation: &Violation) -> Counterexample {
    let in_order = Operations::of(history).0.into_iter().map(|operation| operation.id);
    let operations = in_order.filter(|id| violation.operations.contains(id)).collect();
    Counterexample { operations, minimal: false, given_revisions: false }
}

fn judge(workload: WorkloadKind, operations: &[Operation<'_>], budget: &mut Budget<'_>) -> Checked {
    match workload {
        WorkloadKind::LongFork => return long_fork::check(operations, budget),
        WorkloadKind::Kafka => return logs::check(operations, budget),
        _ => {}
    }
    let calls =
        operations.iter().map(|operation| Call::of(operation).ok_or_else(|| misfit(operation)));
    let calls: Vec<Call<'_>> = calls.collect::<Checked<_>>()?;
    match workload {
        WorkloadKind::Bank | WorkloadKind::BankAllowNegative => {
            let allows_negative = workload == WorkloadKind::BankAllowNegative;
            independent(calls, name_after_function, |it| bank::check(it, allows_negative, budget))
        }
        WorkloadKind::UniqueIds => {
            independent(calls, name_after_function, |ids| unique_ids::check(ids, budget))
        }
        WorkloadKind::SetFinal => {
            independent(calls, |call| call.key, |set| sets::check_final(set, budget))
        }
        WorkloadKind::SetFull => {
            independent(calls, |call| call.key, |set| sets::check_full(set, budget))
        }
        WorkloadKind::FifoQueue => {
            independent(calls, name_after_function, |queue| fifo_queue::check(queue, budget))
        }
        WorkloadKind::Broadcast | WorkloadKind::GSet => {
            expect_functions(&calls, &["add", "broadcast"])?;
            independent(calls, name_after_function, |set| sets::check_eventual(set, budget))
        }
        WorkloadKind::PnCounter => {
            expect_functions(&calls, &["add"])?;
            independent(calls, name_after_function, |it| eventual_counter::check(it, budget))
        }
        WorkloadKind::Echo => echo::check(&calls, budget),
        other => Err(unknown(format!("the rules of the workload {other} are not known here"))),
    }
}

/// Refuses a call that is neither one of the `updates` nor a read. A misspelt `final-read` would
/// otherwise weaken the check.
fn expect_functions(calls: &[Call<'_>], updates: &[&str]) -> Checked {
    let fits = |call: &&Call<'_>| match call.given {
        Some(_) => updates.contains(&call.function()),
        None => call.function() == "read" || call.is_final_read(),
    };
    calls.iter().find(|call| !fits(call)).map_or(Ok(()), |call| Err(misfit(call.operation)))
}

/// The independent key of a call whose key starts with its function.
fn name_after_function<'a>(call: &Call<'a>) -> &'a str {
    call.key.split_once(' ').map_or("", |(_, name)| name)
}

/// Checks each of Jepsen's independent keys by itself. An invalid one outweighs an unknown one.
fn independent<'a>(
    mut calls: Vec<Call<'a>>,
    name: fn(&Call<'a>) -> &'a str,
    mut check: impl FnMut(&[Call<'a>]) -> Checked,
) -> Checked {
    if calls.is_empty() {
        return check(&calls);
    }
    calls.sort_by_key(name);
    let mut result = Ok(());
    for part in calls.chunk_by(|one, other| name(one) == name(other)) {
        let prefix = if part.len() < calls.len() {
            format!("key {}: ", name(&part[0]))
        } else {
            String::new()
        };
        match check(part) {
            Err(Ruling::Invalid(mut violation)) => {
                violation.message.insert_str(0, &prefix);
                return Err(Ruling::Invalid(violation));
            }
            Err(Ruling::Unknown { reason }) => result = result.and(Err(unknown(prefix + &reason))),
            _ => {}
        }
    }
    result
}

/// An operation that hands elements to the store, or gets some from it.
struct Call<'a> {
    operation: &'a Operation<'a>,
    key: &'a str,
    /// The argument of an append.
    given: Option<&'a str>,
    /// The answer to a get.
    got: Option<&'a str>,
}

impl<'a> Call<'a> {
    fn of(operation: &'a Operation<'a>) -> Option<Self> {
        let text = |data: &'a [u8]| Some(str::from_utf8(data).ok()?.trim_end_matches(' '));
        let (key, given, got) = match (operation.op, operation.outcome) {
            (Op::Kv(KvOp::Append { key, value }), _) => (key, Some(text(value)?), None),
            (Op::Kv(KvOp::Get { key }), Outcome::Ok(OpResult::Kv(KvResult::Get { value }))) => {
                (key, None, Some(text(value.as_ref()?)?))
            }
            (Op::Kv(KvOp::Get { key }), _) => (key, None, None),
            _ => return None,
        };
        Some(Self { operation, key: str::from_utf8(key).ok()?, given, got })
    }

    /// The function, if the key starts with it.
    fn function(&self) -> &'a str {
        self.key.split_once(' ').map_or(self.key, |(function, _)| function)
    }

    /// Whether this read began after the faults had ended and the cluster had had time to settle.
    fn is_final_read(&self) -> bool {
        self.function() == "final-read"
    }

    /// The elements of the answer.
    fn elements(&self) -> impl Iterator<Item = &'a str> + use<'a> {
        self.got.unwrap_or_default().split_ascii_whitespace()
    }

    const fn invoked(&self) -> u64 {
        self.operation.invoked
    }

    const fn completed(&self) -> u64 {
        self.operation.completed
    }

    const fn has_failed(&self) -> bool {
        matches!(self.operation.outcome, Outcome::Failed(_))
    }

    const fn is_ok(&self) -> bool {
        matches!(self.operation.outcome, Outcome::Ok(_))
    }
}

impl fmt::Display for Call<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "operation {}", self.operation.id)
    }
}

/// `calls`: those that the message is about, the one at fault first.
fn invalid(
    guarantee: Guarantee,
    class: AnomalyClass,
    message: String,
    calls: &[&Call<'_>],
) -> Ruling {
    Ruling::Invalid(violation(
        guarantee,
        class,
        message,
        calls.iter().map(|call| call.operation.id),
    ))
}

fn violation(
    guarantee: Guarantee,
    class: AnomalyClass,
    message: String,
    ids: impl Iterator<Item = OperationId>,
) -> Refutation {
    let mut named = std::collections::BTreeSet::new();
    Refutation {
        guarantee,
        class,
        message,
        operations: ids.filter(|id| named.insert(*id)).collect(),
    }
}

fn unknown(reason: impl Into<String>) -> Ruling {
    Ruling::Unknown { reason: reason.into() }
}

fn misfit(operation: &Operation<'_>) -> Ruling {
    unknown(format!("operation {} does not fit the workload that the header names", operation.id))
}

/// Counts one scanned operation or element, and fails if the time is up.
fn pass(budget: &mut Budget<'_>) -> Checked {
    budget.pass().map_err(|limit| unknown(limit.to_string()))
}
