//! Estimates which key each hidden revision wrote, so that versions grow, and keys appear and
//! disappear, as the answers show. The search tries these changes first, but is not bound to them.

use std::collections::{BTreeMap, BinaryHeap};

use super::gap_matching::{ChangeWindow, GapMatching, MAX_LOOKAHEAD};
use super::possible_key_changes::KeyChange;
use super::revision_gaps::GapFacts;
use crate::etcd::constraints::real_time::RealTimeBounds;
use crate::etcd::prepare::indexed_history::IndexedHistory;

/// The probable changes of each hidden revision, the likeliest first.
///
/// A required change has to happen between two revisions, and not before an operation that makes it
/// was invoked. Each hidden revision in turn takes the required change with the earliest deadline,
/// which schedules them all if that is possible (Jackson 1955). The remaining revisions made
/// changes that no answer shows.
pub(crate) fn likely_changes(
    history: &IndexedHistory<'_>,
    real_time: &RealTimeBounds,
    facts: &GapFacts<'_>,
) -> BTreeMap<u64, Vec<KeyChange>> {
    let mut matching = GapMatching::of(history, real_time, facts);
    let needs = matching.needs();
    let met = matching.meet(&needs);

    let mut unobserved = Vec::new();
    for (rank, key) in facts.keys.iter().enumerate().filter(|(_, key)| !key.putters.is_empty()) {
        let change = KeyChange { rank: rank as u32, deletes: false };
        let spans = key.unobserved(history.max_revision).into_iter();
        unobserved.extend(spans.map(|(after, before)| ChangeWindow { before, change, after }));
    }
    unobserved.sort_unstable_by_key(|span| (span.after, span.before, span.change));
    let mut unobserved = unobserved.into_iter().peekable();
    // The key that stays unseen for the longest comes first.
    let mut free: BinaryHeap<ChangeWindow> = BinaryHeap::new();
    let mut open: Vec<ChangeWindow> = Vec::new();
    let mut needs = ChangeWindow::by_begin(needs).into_iter().peekable();
    let mut likely_changes = BTreeMap::new();
    for (revision, met) in met {
        while let Some(span) = unobserved.next_if(|span| span.after < revision) {
            free.push(span);
        }
        if free.peek().is_some_and(|span| span.before <= revision) {
            free.clear();
        }
        open.extend(std::iter::from_fn(|| needs.next_if(|need| need.after < revision)));
        open.retain(|need| need.before > revision);
        let unnoticed = free.iter().filter(|span| span.before > revision).map(|span| span.change);
        let spare = || unnoticed.clone().find(|&change| matching.spare(change, revision));
        let mut likely: Vec<KeyChange> = met.or_else(spare).into_iter().collect();
        let others = open.iter().take(MAX_LOOKAHEAD).map(|need| need.change);
        for change in unnoticed.take(MAX_LIKELY_CHANGES).chain(others) {
            if likely.len() < 2 * MAX_LIKELY_CHANGES
                && !likely.contains(&change)
                && matching.has(change, revision)
            {
                likely.push(change);
            }
        }
        likely_changes.insert(revision, likely);
    }
    likely_changes
}

/// Limits the unobserved keys that are listed for a revision. With required changes the list may be
/// twice as long.
const MAX_LIKELY_CHANGES: usize = 8;
