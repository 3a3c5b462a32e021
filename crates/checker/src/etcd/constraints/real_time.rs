//! Real time against the order of revisions. Every judged operation has a position: the write
//! that made revision r is at 2r, whatever answered at revision r is at 2r + 1 (counted from the first
//! revision that there is). That order can be
//! a linearization if, and only if, no operation stands before another that completed before it
//! was invoked; which one sweep finds out.

use crate::etcd::prepare::indexed_history::Plan;
use crate::etcd::report::findings::{Finding, Placed, RevisionFault};
use crate::operations::NEVER;

/// A moment, and the operation that it comes from.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Moment {
    pub(crate) time: u64,
    pub(crate) item: usize,
}

/// The order of revisions, in time.
#[derive(Debug)]
pub(crate) struct Timeline {
    /// The first revision.
    first: u64,
    /// For each position the latest invocation at it or before.
    latest_call: Vec<Moment>,
    /// For each position the earliest completion at it or after.
    deadline: Vec<Moment>,
}

impl Timeline {
    /// Places all answered operations, or says which two contradict real time.
    pub(crate) fn of<'a>(plan: &Plan<'a>) -> Result<Self, Box<Finding<'a>>> {
        let first = plan.base.revision;
        let position = |revision: u64| 2 * (revision - first) as usize;
        let positions = position(plan.top) + 3;
        let nobody = usize::MAX;
        let start = Moment { time: 0, item: nobody };
        let end = Moment { time: NEVER, item: nobody };
        let mut latest_call = vec![start; positions];
        let mut deadline = vec![end; positions];
        let mut placed = Vec::with_capacity(plan.items.len());
        for (revision, owner) in plan.owner.iter() {
            placed.extend(owner.map(|item| (position(revision), item)));
        }
        for &(revision, item, _) in &plan.observers {
            placed.push((position(revision) + 1, item));
        }
        for &(position, item) in &placed {
            let operation = &plan.items[item];
            // A serializable read may stand in the past: only its completion binds it.
            if !operation.serializable && operation.invoked > latest_call[position].time {
                latest_call[position] = Moment { time: operation.invoked, item };
            }
            if operation.completed < deadline[position].time {
                deadline[position] = Moment { time: operation.completed, item };
            }
        }
        for refusal in &plan.refused_as_future {
            let operation = &plan.items[refusal.item];
            if refusal.bound <= 1 {
                let (refused, revision) = (operation.named(), refusal.bound);
                let fault = RevisionFault::RefusedAlthoughThere { refused, revision };
                return Err(Finding::Revisions(fault).into());
            }
            // It stands somewhere before the revision that was refused.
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
        let timeline = Self { first, latest_call, deadline };
        timeline.check(plan, &placed)?;
        Ok(timeline)
    }

    fn check<'a>(
        &self,
        plan: &Plan<'a>,
        placed: &[(usize, usize)],
    ) -> Result<(), Box<Finding<'a>>> {
        let late = placed.iter().filter(|&&(position, item)| {
            position > 0 && self.latest_call[position - 1].time > plan.items[item].completed
        });
        let first = late.min_by_key(|&&(_, item)| (plan.items[item].completed, item));
        let Some(&(position, item)) = first else {
            return Ok(());
        };
        let earlier = self.latest_call[position - 1].item;
        let [earlier, later] = [earlier, item].map(|item| placed_by(plan, item));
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

fn placed_by<'a>(plan: &Plan<'a>, item: usize) -> Placed<'a> {
    let operation = &plan.items[item];
    Placed {
        operation: operation.named(),
        is_maker: plan.owner.get(operation.revision) == Some(&Some(item)),
        has_response: operation.response.is_some(),
        serializable: operation.serializable,
    }
}
