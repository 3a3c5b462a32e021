//! A first guess at the key that each hidden revision wrote, which no answer shows: so that versions grow
//! as answers say, and keys are there, or gone, when they were. The search begins with it, and is not bound
//! to it.

use std::collections::{BTreeMap, BinaryHeap};

use super::gap_matching::{LOOKS, Open, Supply};
use super::key_change::Hint;
use super::revision_gaps::Clues;
use crate::etcd::constraints::real_time::Timeline;
use crate::etcd::prepare::indexed_history::Plan;

/// The probable changes of each hidden revision, the likeliest first.
///
/// A needed change has to be made between two revisions, and not before an operation asked for it. So each
/// hidden revision in turn meets the need with the earliest deadline, which meets them all if that is
/// possible (Jackson 1955). The revisions that are left changed something that no answer shows.
pub(crate) fn guess(
    plan: &Plan<'_>,
    timeline: &Timeline,
    clues: &Clues<'_>,
) -> BTreeMap<u64, Vec<Hint>> {
    let mut supply = Supply::of(plan, timeline, clues);
    let needs = supply.needs();
    let met = supply.meet(&needs);

    let mut unwatched = Vec::new();
    for (rank, key) in clues.keys.iter().enumerate().filter(|(_, key)| !key.putters.is_empty()) {
        let hint = Hint { rank: rank as u32, deletes: false };
        let spans = key.unwatched(plan.top).into_iter();
        unwatched.extend(spans.map(|(after, before)| Open { before, hint, after }));
    }
    unwatched.sort_unstable_by_key(|span| (span.after, span.before, span.hint));
    let mut unwatched = unwatched.into_iter().peekable();
    // The key that stays unseen for the longest comes first.
    let mut free: BinaryHeap<Open> = BinaryHeap::new();
    let mut open: Vec<Open> = Vec::new();
    let mut needs = Open::by_begin(needs).into_iter().peekable();
    let mut hints = BTreeMap::new();
    for (revision, met) in met {
        while let Some(span) = unwatched.next_if(|span| span.after < revision) {
            free.push(span);
        }
        if free.peek().is_some_and(|span| span.before <= revision) {
            free.clear();
        }
        open.extend(std::iter::from_fn(|| needs.next_if(|need| need.after < revision)));
        open.retain(|need| need.before > revision);
        let unnoticed = free.iter().filter(|span| span.before > revision).map(|span| span.hint);
        let spare = || unnoticed.clone().find(|&hint| supply.spare(hint, revision));
        let mut likely: Vec<Hint> = met.or_else(spare).into_iter().collect();
        let others = open.iter().take(LOOKS).map(|need| need.hint);
        for hint in unnoticed.take(ENOUGH).chain(others) {
            if likely.len() < 2 * ENOUGH && !likely.contains(&hint) && supply.has(hint, revision) {
                likely.push(hint);
            }
        }
        hints.insert(revision, likely);
    }
    hints
}

/// So many needs, or keys, are remembered of a revision.
const ENOUGH: usize = 8;
