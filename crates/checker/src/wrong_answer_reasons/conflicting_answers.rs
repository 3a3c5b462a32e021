//! Finds a few answers of a register that together rule out another one.
//!
//! Every other operation may take effect within its interval, or not at all. That leaves fewer
//! answers than [`minimize`](crate::minimize), which cannot assume the intervals. Old operations do
//! not matter: the register may hold any value before the window.

use std::collections::{BTreeSet, VecDeque};

use quorate_history::{Op, RegisterOp, Value};

use super::register_values::{Precondition, is_without_effect, precondition, written};
use crate::budget::Options;
use crate::delta_debugging::shrink;
use crate::hash_table::entry_bytes;
use crate::operation_intervals::{NEVER, Operation};

/// The numbers of most recent operations that are tried, until one window has a conflict.
const WINDOW_SIZES: [usize; 4] = [8, 24, 96, 384];
/// A step here is one comparison, and this many of them count as one step of a search.
const COMPARISONS_PER_STEP: u64 = 10;

/// A possible value of the register, and the bit set of pending operations that have taken effect.
type Configuration<'a> = (Option<&'a Value>, u64);

/// A few operations whose answers rule out that of `wrong`, in order of invocation.
pub(super) fn reasons(
    operations: &[Operation<'_>],
    wrong: usize,
    options: &Options<'_>,
) -> Option<Vec<usize>> {
    // Each comparison may add one configuration.
    let max_configurations = options.memory_bytes / entry_bytes::<Configuration<'_>>(1);
    let mut steps =
        options.steps.saturating_mul(COMPARISONS_PER_STEP).min(max_configurations) as usize;
    for size in WINDOW_SIZES {
        let from = operations.len().saturating_sub(size);
        let window = Window::new(operations, from);
        let mut kept: Vec<usize> = (from..operations.len())
            .filter(|&at| at != wrong && needs_or_writes(&operations[at]))
            .collect();
        let mut forbid = |kept: &[usize]| window.forbid(kept, wrong, &mut steps) == Some(true);
        if forbid(&kept) {
            // Operations without effect are the least informative, so try without them.
            let seen = kept.iter().copied().filter(|&at| !is_without_effect(&operations[at]));
            let seen: Vec<usize> = seen.collect();
            if forbid(&seen) {
                kept = seen;
            }
            shrink(&mut kept, forbid);
            return Some(kept);
        }
        if from == 0 {
            break;
        }
    }
    None
}

fn needs_or_writes(operation: &Operation<'_>) -> bool {
    operation.completed != NEVER
        && (precondition(operation).is_some() || written(operation).is_some())
}

/// The last operations on a register.
struct Window<'o, 'a> {
    operations: &'o [Operation<'a>],
    /// The values that the register may hold at first; `None` stands for all values that make no
    /// difference to any operation.
    start: Vec<Option<&'a Value>>,
    /// The events as (time, is completion, operation), sorted: at equal times invocations come
    /// first.
    steps: Vec<(u64, bool, usize)>,
    /// The operations before this index were invoked before the window.
    from: usize,
    /// Whether an operation of unknown outcome may write an irrelevant value at any time.
    has_unobserved_write: bool,
}

impl<'o, 'a> Window<'o, 'a> {
    fn new(operations: &'o [Operation<'a>], from: usize) -> Self {
        let begins = operations[from].invoked;
        let mut relevant: Vec<&Value> = Vec::new();
        let reaches = |it: &&Operation<'_>| it.completed >= begins;
        for value in operations.iter().filter(reaches).filter_map(relevant_value) {
            if !relevant.contains(&value) {
                relevant.push(value);
            }
        }
        let mut start = vec![None];
        if from == 0 {
            start = vec![Some(&Value::Null)];
        } else {
            start.extend(relevant.iter().map(|value| Some(*value)));
        }
        let (mut steps, mut has_unobserved_write) = (Vec::new(), false);
        for (at, operation) in operations.iter().enumerate() {
            if operation.completed < begins || at < from && is_without_effect(operation) {
                continue;
            }
            if operation.completed == NEVER {
                match written(operation) {
                    None => continue,
                    Some(value) if !relevant.contains(&value) => {
                        has_unobserved_write = true;
                        continue;
                    }
                    Some(_) => {}
                }
            } else {
                steps.push((operation.completed, true, at));
            }
            steps.push((operation.invoked, false, at));
        }
        steps.sort_unstable();
        Self { operations, start, steps, from, has_unobserved_write }
    }

    /// Whether the `kept` answers and the `wrong` one have no valid order; `None` if a limit is
    /// reached.
    fn forbid(&self, kept: &[usize], wrong: usize, steps: &mut usize) -> Option<bool> {
        let is_kept = |at: usize| at == wrong || kept.binary_search(&at).is_ok();
        // The pending operations by slot. Each slot is a bit of a configuration.
        let mut open: Vec<Option<usize>> = Vec::new();
        let mut possible: BTreeSet<Configuration<'a>> =
            self.start.iter().map(|value| (*value, 0)).collect();
        for &(_, is_end, at) in &self.steps {
            let operation = &self.operations[at];
            if !is_kept(at) && (written(operation).is_none() || is_without_effect(operation)) {
                continue;
            }
            if !is_end {
                let free = open.iter().position(Option::is_none);
                let free = free.unwrap_or_else(|| {
                    open.push(None);
                    open.len() - 1
                });
                if free >= u64::BITS as usize {
                    return None;
                }
                open[free] = Some(at);
                continue;
            }
            let slot = open.iter().position(|open| *open == Some(at));
            let slot = slot.expect("it began before it ends");
            let kept_now = (0..open.len()).filter(|slot| open[*slot].is_some_and(is_kept));
            let kept_now = kept_now.fold(0, |slots, slot| slots | 1 << slot);
            self.expand(&mut possible, &open, kept_now, steps)?;
            let bit = 1 << slot;
            // An operation that began before the window may have taken effect before it.
            let is_due = is_kept(at) && at >= self.from;
            possible = possible
                .into_iter()
                .filter(|(_, done)| !is_due || done & bit != 0)
                .map(|(value, done)| (value, done & !bit))
                .collect();
            open[slot] = None;
            if possible.is_empty() {
                return Some(true);
            }
        }
        Some(false)
    }

    /// Adds every configuration that the pending operations can reach. A configuration is redundant
    /// if another reaches the same value with a subset of its operations, and the same ones of
    /// `kept`.
    fn expand(
        &self,
        possible: &mut BTreeSet<Configuration<'a>>,
        open: &[Option<usize>],
        kept: u64,
        steps: &mut usize,
    ) -> Option<()> {
        let mut fresh: VecDeque<Configuration<'a>> = possible.iter().copied().collect();
        while let Some((value, done)) = fresh.pop_front() {
            let mut add = |next: Configuration<'a>| {
                for (_, done) in possible.range((next.0, 0)..=(next.0, next.1)) {
                    *steps = steps.checked_sub(1)?;
                    if done & kept == next.1 & kept && done & next.1 == *done {
                        return Some(());
                    }
                }
                possible.insert(next);
                fresh.push_back(next);
                Some(())
            };
            if self.has_unobserved_write {
                add((None, done))?;
            }
            for (slot, at) in open.iter().enumerate() {
                let Some(at) = at.filter(|_| done & (1 << slot) == 0) else { continue };
                let operation = &self.operations[at];
                // An operation of unknown outcome that changes nothing need not have happened.
                let is_idle = |after| after == value && operation.completed == NEVER;
                if let Some(after) = after(value, operation).filter(|after| !is_idle(*after)) {
                    add((after, done | 1 << slot))?;
                }
            }
        }
        Some(())
    }
}

/// The value that an operation reads or compares with.
fn relevant_value<'a>(operation: &Operation<'a>) -> Option<&'a Value> {
    match (operation.op, precondition(operation)) {
        (Op::Register(RegisterOp::Cas { old, .. }), _) => Some(old),
        (_, Some(Precondition::This(value) | Precondition::AnyBut(value))) => Some(value),
        _ => None,
    }
}

/// The value after an operation that took effect; `None` if it cannot have been answered so.
fn after<'a>(value: Option<&'a Value>, operation: &Operation<'a>) -> Option<Option<&'a Value>> {
    let answer = precondition(operation);
    let fits = match answer {
        Some(Precondition::This(needed)) => value == Some(needed),
        Some(Precondition::AnyBut(other)) => value != Some(other),
        None => true,
    };
    if !fits {
        return None;
    }
    Some(match (operation.op, answer) {
        (Op::Register(RegisterOp::Write { value, .. }), _) => Some(value),
        (Op::Register(RegisterOp::Cas { new, .. }), Some(Precondition::This(_))) => Some(new),
        (Op::Register(RegisterOp::Cas { old, new, .. }), None) if value == Some(old) => Some(new),
        _ => value,
    })
}
