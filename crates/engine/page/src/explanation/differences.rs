//! Compares a failing run with its twin.
//!
//! After the two have parted, each step has another time, and random clients do other things. So a
//! comparison line by line would mark everything. An event counts as a difference only if the other
//! run has none of its kind any more, or does the very same less often or with another outcome.

use std::collections::{BTreeMap, BTreeSet};

use super::observation::{Category, Observation};
use crate::trace::{DiskOperation, TraceEvent};

/// What happens more often than this is periodic, so its count says only how long a run was.
pub(super) const MAX_OCCASIONAL: usize = 3;

/// The number of events at the beginning that both traces have.
pub(super) fn shared_events(one: &[TraceEvent], other: &[TraceEvent]) -> usize {
    // An exchange knows its future, which may differ for a request that both runs have sent.
    let is_same = |(one, other): &(&TraceEvent, &TraceEvent)| {
        (one.time, one.node, &one.kind) == (other.time, other.node, &other.kind)
            && (&one.sent, &one.output) == (&other.sent, &other.output)
            && disk_operations(one).eq(disk_operations(other))
    };
    one.iter().zip(other).take_while(is_same).count()
}

/// Only a run's latest writes have their texts, so the longer run may lack some that the other has.
fn disk_operations(event: &TraceEvent) -> impl Iterator<Item = DiskOperation> {
    event.disk.iter().map(DiskOperation::without_text)
}

/// The positions of those of `ours` that have no counterpart among `theirs`.
pub(super) fn unmatched(
    ours: &[Observation],
    theirs: &[Observation],
    shared: usize,
) -> BTreeSet<usize> {
    let later = theirs.iter().filter(|it| it.position >= shared);
    let later_kinds = BTreeSet::from_iter(later.map(Observation::kind));
    let mut counterparts: BTreeMap<_, Vec<&Observation>> = BTreeMap::new();
    theirs.iter().for_each(|it| counterparts.entry(it.identity()).or_default().push(it));
    let constant =
        counterparts.iter().filter(|(_, all)| all.iter().all(|it| it.answer == all[0].answer));
    let constant_answers =
        BTreeMap::from_iter(constant.map(|(identity, all)| (*identity, &all[0].answer)));

    let mut counts = BTreeMap::new();
    let mut unmatched = BTreeSet::new();
    for own in ours {
        let count = counts.entry(own.identity()).or_insert(0);
        let same = counterparts.get(&own.identity()).map_or(&[][..], Vec::as_slice);
        let differs = same.get(*count).is_none_or(|it| it.outcome != own.outcome);
        *count += 1;
        let is_unmatched = match own.position < shared {
            true => differs && own.category == Category::Request,
            false if (1..=MAX_OCCASIONAL).contains(&same.len()) => differs,
            false => {
                !later_kinds.contains(&own.kind())
                    || constant_answers.get(&own.identity()).is_some_and(|it| **it != own.answer)
                    || same
                        .binary_search_by_key(&own.time, |it| it.time)
                        .is_ok_and(|at| same[at].outcome != own.outcome)
            }
        };
        unmatched.extend(is_unmatched.then_some(own.position));
    }
    unmatched
}
