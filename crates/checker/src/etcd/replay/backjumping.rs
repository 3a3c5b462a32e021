//! Computes conflict sets for backjumping: the choices and keys that may have caused a
//! contradiction.

use std::collections::{BTreeMap, BTreeSet};

use super::{Choice, Failure, Replay};
use crate::etcd::constraints::answer_shape;
use crate::etcd::model::ranked_requests::{Call, Span};
use crate::etcd::report::findings::Difference;

/// The earlier choices that may have caused a contradiction.
#[derive(Default)]
pub(super) struct Conflict {
    /// The choices, each with whether any other writer may help. If not, only a writer of one of
    /// `keys` may.
    pub(super) culprits: BTreeMap<usize, bool>,
    pub(super) keys: BTreeSet<u32>,
}

impl Conflict {
    pub(super) fn extend(&mut self, other: Self) {
        for (choice, any_helps) in other.culprits {
            *self.culprits.entry(choice).or_default() |= any_helps;
        }
        self.keys.extend(other.keys);
    }
}

impl<'a> Replay<'_, 'a> {
    /// The earlier choices that may have caused a failure. Pops a choice that has run out of
    /// candidates.
    pub(super) fn conflict_of(&mut self, failure: &Failure<'a>) -> Conflict {
        let history = self.history;
        match failure {
            Failure::Mismatch { item, revision, mismatch } => {
                // No choice lets a key hold a lock if no operation puts that key.
                if let Difference::Holder { key, .. } = mismatch.difference
                    && history.rank(key).is_none()
                {
                    return Conflict::default();
                }
                if answer_shape::is_wrong(&history.items[*item]) {
                    return Conflict::default();
                }
                let call = &history.items[*item].call;
                match mismatch.span {
                    Some(span) => self.conflict_about(*revision, &[span], earliest_seen(call)),
                    None => self.conflict_with(*revision, [call].into_iter()),
                }
            }
            Failure::NoWriter { revision } => {
                let mut failed = self.choices.pop().expect("a choice failed");
                let mut conflict = std::mem::take(&mut failed.conflict);
                let rejected = failed.rejected.iter().map(|&i| &history.items[i].call);
                conflict.extend(self.conflict_with(*revision, rejected));
                // An operation that is in use elsewhere might have made this revision.
                for (index, earlier) in self.choices.iter().enumerate() {
                    if let Some(chosen) = earlier.chosen
                        && self.facts.class(chosen).is_some()
                        && self.may_help(&failed, chosen)
                        && self.is_eligible(chosen, *revision)
                    {
                        conflict.culprits.insert(index, true);
                    }
                }
                conflict
            }
            // Which compactions fit depends on when each revision was made.
            Failure::Compaction(_) => {
                let all = (0..self.choices.len()).map(|choice| (choice, true));
                Conflict { culprits: all.collect(), keys: BTreeSet::new() }
            }
        }
    }

    /// The choices that may have changed what any of the calls sees at a revision.
    fn conflict_with<'c>(
        &self,
        revision: u64,
        calls: impl Iterator<Item = &'c Call<'a>>,
    ) -> Conflict
    where
        'a: 'c,
    {
        let (mut spans, mut seen) = (Vec::new(), u64::MAX);
        for call in calls {
            call.footprint(&mut |span, _| spans.push(span));
            seen = seen.min(earliest_seen(call));
        }
        self.conflict_about(revision, &spans, seen)
    }

    /// The choices that may have changed any of these keys between `seen`, the earliest relevant
    /// revision, and `revision`, where the replay failed.
    fn conflict_about(&self, revision: u64, spans: &[Span], seen: u64) -> Conflict {
        let mut conflict = Conflict::default();
        if self.choices.is_empty() {
            return conflict;
        }
        let mut relevant = RelevantKeys::new(self.history.keys.len());
        let (failed, seen) = (revision, seen.min(revision));
        for span in spans {
            relevant.add(*span, |rank| self.facts.keys[rank as usize].pinned_before(seen, failed));
        }
        let mut choice = self.choices.len();
        let last = revision.min(self.chain.next() - 1);
        for revision in (self.history.base.revision + 1..=last).rev() {
            if revision <= relevant.lowest {
                break;
            }
            while choice > 0 && self.choices[choice - 1].revision > revision {
                choice -= 1;
            }
            let is_choice = choice > 0 && self.choices[choice - 1].revision == revision;
            if is_choice && self.may_concern(choice - 1, &relevant) {
                conflict.culprits.insert(choice - 1, false);
            }
            let Some(writer) = self.chain[revision] else {
                continue;
            };
            // If a transaction wrote a relevant key, its other keys become relevant too.
            let call = &self.history.items[writer].call;
            if matches!(call, Call::Txn(_)) && relevant.is_written(call, revision) {
                call.footprint(&mut |span, _| {
                    relevant.add(span, |rank| {
                        self.facts.keys[rank as usize].pinned_before(revision, failed)
                    });
                });
            }
        }
        conflict.keys.extend(relevant.ranks);
        conflict
    }

    /// Whether any possible writer of a choice's revision writes a relevant key.
    fn may_concern(&self, choice: usize, relevant: &RelevantKeys) -> bool {
        let Choice { revision, chosen, .. } = self.choices[choice];
        let writes = |index: usize| relevant.is_written(&self.history.items[index].call, revision);
        if chosen.is_some_and(writes) {
            return true;
        }
        let maybe = self.history.observers_at(revision).iter();
        if maybe.filter(|observer| observer.2).any(|observer| writes(observer.1)) {
            return true;
        }
        let deadline = self.real_time.deadline(revision).time;
        let in_time = |index: &usize| self.history.items[*index].invoked <= deadline;
        relevant.ranks_at(revision).any(|rank| {
            let writers = self.facts.keys[rank as usize].writers.iter().copied();
            writers.take_while(in_time).any(|index| self.is_eligible(index, revision))
        })
    }
}

/// The earliest revision that a call requests; `u64::MAX` for none.
fn earliest_seen(call: &Call<'_>) -> u64 {
    let mut earliest = u64::MAX;
    call.requested_revisions(&mut |at| earliest = earliest.min(at));
    earliest
}

/// The keys involved in a contradiction, each back to the revision at which an answer shows it in
/// full. The writers of earlier revisions do not matter to that key.
struct RelevantKeys {
    /// Indexed by rank; `u64::MAX` for irrelevant keys.
    down_to: Vec<u64>,
    ranks: Vec<u32>,
    lowest: u64,
}

impl RelevantKeys {
    fn new(keys: usize) -> Self {
        Self { down_to: vec![u64::MAX; keys], ranks: Vec::new(), lowest: u64::MAX }
    }

    fn add(&mut self, span: Span, down_to: impl Fn(u32) -> u64) {
        for rank in span.ranks() {
            let known = &mut self.down_to[rank as usize];
            if *known == u64::MAX {
                *known = down_to(rank);
                self.lowest = self.lowest.min(*known);
                self.ranks.push(rank);
            }
        }
    }

    /// The keys whose state at `revision` is relevant.
    fn ranks_at(&self, revision: u64) -> impl Iterator<Item = u32> + '_ {
        let ranks = self.ranks.iter().copied();
        ranks.filter(move |&rank| self.down_to[rank as usize] < revision)
    }

    fn is_written(&self, call: &Call<'_>, revision: u64) -> bool {
        let mut any = false;
        call.footprint(&mut |span, writes| {
            any |= writes && span.ranks().any(|rank| self.down_to[rank as usize] < revision);
        });
        any
    }
}
