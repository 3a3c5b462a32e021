//! Checks revision order against real time. The write that made revision r has position 2r, and any
//! other answer at r has 2r + 1, with r counted from the initial revision. This order can be a
//! linearization if and only if no operation precedes another that completed before it was invoked.
//! One sweep checks that.

use crate::etcd::prepare::indexed_history::IndexedHistory;
use crate::etcd::report::findings::{Finding, OrderedOp, RevisionFault};
use crate::operation_intervals::NEVER;

/// A moment, and the operation that it comes from.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Moment {
    pub(crate) time: u64,
    pub(crate) item: usize,
}

/// The bounds that real time puts on each position in revision order.
#[derive(Debug)]
pub(crate) struct RealTimeBounds {
    /// The first revision.
    first: u64,
    /// For each position the latest invocation at it or before.
    latest_call: Vec<Moment>,
    /// For each position the earliest completion at it or after.
    deadline: Vec<Moment>,
}

impl RealTimeBounds {
    /// Computes the bounds, or returns two operations whose order contradicts real time.
    pub(crate) fn of<'a>(history: &IndexedHistory<'a>) -> Result<Self, Box<Finding<'a>>> {
        let first = history.base.revision;
        let position = |revision: u64| 2 * (revision - first) as usize;
        let positions = position(history.max_revision) + 3;
        let nobody = usize::MAX;
        let start = Moment { time: 0, item: nobody };
        let end = Moment { time: NEVER, item: nobody };
        let mut latest_call = vec![start; positions];
        let mut deadline = vec![end; positions];
        let mut placed = Vec::with_capacity(history.items.len());
        for (revision, acked_writer) in history.acked_writer.iter() {
            placed.extend(acked_writer.map(|item| (position(revision), item)));
        }
        for &(revision, item, _) in &history.observers {
            placed.push((position(revision) + 1, item));
        }
        for &(position, item) in &placed {
            let operation = &history.items[item];
            // A serializable read may be stale: only its completion bounds it.
            if !operation.serializable && operation.invoked > latest_call[position].time {
                latest_call[position] = Moment { time: operation.invoked, item };
            }
            if operation.completed < deadline[position].time {
                deadline[position] = Moment { time: operation.completed, item };
            }
        }
        for refusal in &history.refused_as_future {
            let operation = &history.items[refusal.item];
            if refusal.bound <= 1 {
                let (refused, revision) = (operation.op_ref(), refusal.bound);
                let fault = RevisionFault::InitialRevisionRefused { refused, revision };
                return Err(Finding::Revisions(fault).into());
            }
            // The refusal happened at some position before the refused revision.
            let position = (position(refusal.bound) - 1).min(positions - 1);
            if !operation.serializable && operation.invoked > latest_call[position].time {
                latest_call[position] = Moment { time: operation.invoked, item: refusal.item };
            }
        }
        for position in 1..positions {
            if latest_call[position - 1].time > latest_call[position].time {
                latest_call[position] = latest_call[position - 1];
            }
            let (before, from) = (positions - 1 - position, positions - position);
            if deadline[from].time < deadline[before].time {
                deadline[before] = deadline[from];
            }
        }
        let real_time = Self { first, latest_call, deadline };
        real_time.check(history, &placed)?;
        Ok(real_time)
    }

    fn check<'a>(
        &self,
        history: &IndexedHistory<'a>,
        placed: &[(usize, usize)],
    ) -> Result<(), Box<Finding<'a>>> {
        let late = placed.iter().filter(|&&(position, item)| {
            position > 0 && self.latest_call[position - 1].time > history.items[item].completed
        });
        let first = late.min_by_key(|&&(_, item)| (history.items[item].completed, item));
        let Some(&(position, item)) = first else {
            return Ok(());
        };
        let earlier = self.latest_call[position - 1].item;
        let [earlier, later] = [earlier, item].map(|item| ordered_op(history, item));
        Err(Finding::AgainstRealTime { earlier, later }.into())
    }

    /// The latest invocation of anything up to the write of `revision`.
    pub(crate) fn latest_call(&self, revision: u64) -> Moment {
        self.latest_call[2 * (revision - self.first) as usize]
    }

    /// The earliest completion of anything from the write of `revision` on.
    pub(crate) fn deadline(&self, revision: u64) -> Moment {
        self.deadline[2 * (revision - self.first) as usize]
    }
}

fn ordered_op<'a>(history: &IndexedHistory<'a>, item: usize) -> OrderedOp<'a> {
    let operation = &history.items[item];
    OrderedOp {
        operation: operation.op_ref(),
        is_writer: history.acked_writer.get(operation.revision) == Some(&Some(item)),
        has_response: operation.response.is_some(),
        serializable: operation.serializable,
    }
}
