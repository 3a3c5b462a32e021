//! Matches required changes with hidden revisions, and with the operations of unknown outcome that
//! can have made them.

use std::collections::{BTreeMap, BTreeSet};

use super::key_facts::RequiredChange;
use super::possible_key_changes::KeyChange;
use super::revision_gaps::GapFacts;
use crate::etcd::constraints::real_time::RealTimeBounds;
use crate::etcd::prepare::indexed_history::IndexedHistory;

/// Limits the required changes that are examined for one revision.
pub(crate) const MAX_LOOKAHEAD: usize = 64;

/// With more unacknowledged writes of one key than this, any estimate is poor.
const MAX_REPEATED_CHANGES: u64 = 64;

/// A change that happens strictly between two revisions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ChangeWindow {
    pub(crate) before: u64,
    pub(crate) change: KeyChange,
    pub(crate) after: u64,
}

impl ChangeWindow {
    pub(crate) fn by_begin(mut all: Vec<Self>) -> Vec<Self> {
        all.sort_unstable_by_key(|open| (open.after, open.before, open.change));
        all
    }
}

/// The hidden revisions, and the operations of unknown outcome by the changes that they can make.
pub(crate) struct GapMatching<'p, 'a> {
    history: &'p IndexedHistory<'a>,
    real_time: &'p RealTimeBounds,
    facts: &'p GapFacts<'a>,
    revisions: Vec<u64>,
    /// For each change, the sorted invocation times of the operations that make it unconditionally.
    invoked: BTreeMap<KeyChange, Vec<u64>>,
    /// For each change, the sorted revisions that each consume one of these operations.
    needed: BTreeMap<KeyChange, Vec<u64>>,
    /// For each change, the number of operations assigned to revisions that match no required
    /// change.
    spared: BTreeMap<KeyChange, usize>,
}

impl<'p, 'a> GapMatching<'p, 'a> {
    pub(crate) fn of(
        history: &'p IndexedHistory<'a>,
        real_time: &'p RealTimeBounds,
        facts: &'p GapFacts<'a>,
    ) -> Self {
        let mut invoked: BTreeMap<KeyChange, Vec<u64>> = BTreeMap::new();
        for ((change, wanted), classes) in &facts.effects {
            let members = classes.iter().flat_map(|&class| &facts.members[class]);
            let members = members.filter(|member| !facts.reserved.contains_key(member));
            if wanted.is_none() {
                invoked
                    .entry(*change)
                    .or_default()
                    .extend(members.map(|&i| history.items[i].invoked));
            }
        }
        invoked.values_mut().for_each(|invoked| invoked.sort_unstable());
        let revisions = facts.hidden().collect();
        let (needed, spared) = (BTreeMap::new(), BTreeMap::new());
        let mut matching = Self { history, real_time, facts, revisions, invoked, needed, spared };
        matching.take_for_known_keys();
        matching
    }

    /// Sets operations aside for the gaps whose key is known, but not their writer.
    fn take_for_known_keys(&mut self) {
        let reserved: BTreeSet<u64> = self.facts.reserved.values().copied().collect();
        let shown = self.facts.shown.iter();
        let shown =
            shown.filter_map(|(at, shown)| Some((*at, self.history.rank(&shown[0].1.key)?)));
        let written = self.facts.created.iter().chain(&self.facts.compared);
        let known: BTreeMap<u64, u32> =
            shown.chain(written.map(|(at, ranks)| (*at, ranks[0]))).collect();
        for (revision, rank) in known {
            let change = KeyChange { rank, deletes: false };
            let modified = self.facts.keys[rank as usize].last_write_before(revision);
            let by_compare = self.facts.effects.contains_key(&(change, Some(modified)));
            if !reserved.contains(&revision) && !by_compare {
                self.needed.entry(change).or_default().push(revision);
            }
        }
    }

    /// Whether some operation can have made `change` at `revision`.
    pub(crate) fn has(&self, change: KeyChange, revision: u64) -> bool {
        if self.is_excluded(change, revision) {
            return false;
        }
        let deadline = self.real_time.deadline(revision).time;
        let modified = self.facts.keys[change.rank as usize].last_write_before(revision);
        let classes = [Some(modified), None].into_iter();
        let classes = classes.filter_map(|wanted| self.facts.effects.get(&(change, wanted)));
        classes.flatten().any(|&class| {
            let first = self.facts.members[class][0];
            self.history.items[first].invoked <= deadline
                && !self.facts.reserved.contains_key(&first)
        })
    }

    fn is_excluded(&self, change: KeyChange, revision: u64) -> bool {
        let key = &self.facts.keys[change.rank as usize];
        key.untouched.contains(revision) || (change.deletes && key.intact.contains(revision))
    }

    /// The required changes with their possible revisions. Each takes the earliest unused
    /// operation.
    pub(crate) fn needs(&self) -> Vec<ChangeWindow> {
        let mut needs: Vec<ChangeWindow> = Vec::new();
        for (rank, need) in &self.facts.needs {
            let RequiredChange { after, before, times, deletes } = *need;
            let open = ChangeWindow { before, change: KeyChange { rank: *rank, deletes }, after };
            needs.extend(std::iter::repeat_n(open, times.min(MAX_REPEATED_CHANGES) as usize));
        }
        needs.sort_unstable_by_key(|need| (need.change, need.before, need.after));
        for alike in needs.chunk_by_mut(|one, other| one.change == other.change) {
            let change = alike[0].change;
            let mut invoked = self.invoked.get(&change).into_iter().flatten().peekable();
            let mut needed = self.needed.get(&change).into_iter().flatten().peekable();
            let mut compared = self.compared(change).peekable();
            for need in alike {
                while needed.next_if(|&&revision| revision < need.before).is_some() {
                    invoked.next();
                }
                while compared.next_if(|&revision| revision <= need.after).is_some() {}
                if let Some(revision) = compared.next_if(|&revision| revision < need.before) {
                    *need = ChangeWindow { before: revision + 1, change, after: revision - 1 };
                    invoked.next();
                } else if let Some(open) =
                    invoked.peek().and_then(|&&invoked| self.trim(*need, invoked))
                {
                    *need = open;
                    invoked.next();
                } else if let Some(open) = self.by_compare(*need) {
                    *need = open;
                }
            }
        }
        needs
    }

    /// The hidden revisions with which a transaction compares the key's mod revision. Its client
    /// has probably read them from that key.
    fn compared(&self, change: KeyChange) -> impl Iterator<Item = u64> {
        let wanted = self.facts.effects.range((change, Some(2))..=(change, Some(u64::MAX)));
        let wanted = wanted.filter_map(move |((_, wanted), _)| wanted.filter(|_| !change.deletes));
        wanted.filter(|wanted| self.revisions.binary_search(wanted).is_ok())
    }

    /// Narrows a window to the hidden revisions that an operation invoked at `invoked` can have
    /// made.
    fn trim(&self, open: ChangeWindow, invoked: u64) -> Option<ChangeWindow> {
        let is_early = |&revision: &u64| {
            revision <= open.after || self.real_time.deadline(revision).time < invoked
        };
        let begin = self.revisions.partition_point(is_early);
        let end = self.revisions.partition_point(|&revision| revision < open.before);
        let revisions = self.revisions.get(begin..end)?;
        let may_be = |revision: &&u64| !self.is_excluded(open.change, **revision);
        let (first, last) = (revisions.iter().find(may_be)?, revisions.iter().rfind(may_be)?);
        Some(ChangeWindow { after: first - 1, before: last + 1, ..open })
    }

    /// Narrows the window of a change that only transactions with a comparison can make, to the
    /// time in which the key has the compared mod revision.
    fn by_compare(&self, need: ChangeWindow) -> Option<ChangeWindow> {
        let written = &self.facts.keys[need.change.rank as usize].written;
        let wanted = (need.change, Some(0))..(need.change, Some(need.before));
        self.facts.effects.range(wanted).rev().find_map(|(&(_, wanted), classes)| {
            let modified = wanted.unwrap_or_default();
            let next = written.partition_point(|&write| write <= modified);
            // An absent key has mod revision 0, and a key may be absent more than once.
            let next = written.get(next).filter(|_| modified > 0).copied();
            let first = classes.iter().map(|&class| self.facts.members[class][0]).min()?;
            let before = need.before.min(next.unwrap_or(need.before));
            let open = ChangeWindow { before, after: need.after.max(modified), ..need };
            self.trim(open, self.history.items[first].invoked)
        })
    }

    /// All hidden revisions, each with the required change that it is matched with.
    pub(crate) fn meet(&mut self, needs: &[ChangeWindow]) -> Vec<(u64, Option<KeyChange>)> {
        let mut by_begin: Vec<usize> = (0..needs.len()).collect();
        by_begin.sort_unstable_by_key(|&need| (needs[need].after, needs[need]));
        let mut by_begin = by_begin.into_iter().peekable();
        let mut open: BTreeSet<(ChangeWindow, usize)> = BTreeSet::new();
        let mut met: Vec<Option<usize>> = vec![None; self.revisions.len()];
        for (&revision, met) in self.revisions.iter().zip(&mut met) {
            while let Some(need) = by_begin.next_if(|&need| needs[need].after < revision) {
                open.insert((needs[need], need));
            }
            while open.first().is_some_and(|(first, _)| first.before <= revision) {
                open.pop_first();
            }
            let fits =
                |(need, _): &&(ChangeWindow, usize)| !self.is_excluded(need.change, revision);
            if let Some(next) = open.iter().take(MAX_LOOKAHEAD).find(fits).copied() {
                open.remove(&next);
                *met = Some(next.1);
            }
        }
        let all: BTreeSet<usize> = met.iter().flatten().copied().collect();
        for need in (0..needs.len()).filter(|need| !all.contains(need)) {
            self.augment(need, needs, &mut met, &mut Vec::new());
        }
        let met = met.into_iter().map(|need| need.map(|need| needs[need].change));
        let met: Vec<_> = self.revisions.iter().copied().zip(met).collect();
        for (revision, change) in &met {
            if let Some(change) = change {
                self.needed.entry(*change).or_default().push(*revision);
            }
        }
        self.needed.values_mut().for_each(|needed| needed.sort_unstable());
        met
    }

    /// Finds a revision for an unmatched change, and rematches the changes that it displaces
    /// (augmenting paths, Kuhn 1955). `passed` has the positions already visited.
    fn augment(
        &self,
        need: usize,
        needs: &[ChangeWindow],
        met: &mut [Option<usize>],
        passed: &mut Vec<usize>,
    ) -> bool {
        let ChangeWindow { before, change, after } = needs[need];
        let begin = self.revisions.partition_point(|&revision| revision <= after);
        let end = self.revisions.partition_point(|&revision| revision < before);
        for position in begin..end {
            if passed.len() > MAX_LOOKAHEAD {
                return false;
            }
            if passed.contains(&position) || self.is_excluded(change, self.revisions[position]) {
                continue;
            }
            passed.push(position);
            if met[position].is_none_or(|other| self.augment(other, needs, met, passed)) {
                met[position] = Some(need);
                return true;
            }
        }
        false
    }

    /// Assigns an operation to an unmatched revision, unless the required changes need all
    /// operations.
    pub(crate) fn spare(&mut self, change: KeyChange, revision: u64) -> bool {
        let Some(invoked) =
            self.invoked.get(&change).filter(|_| !self.is_excluded(change, revision))
        else {
            return false;
        };
        let spared = self.spared.entry(change).or_default();
        let needed = self.needed.get(&change).map_or(&[][..], |needed| needed);
        let before = needed.partition_point(|&needed| needed < revision);
        let revisions = [&revision].into_iter().chain(needed[before..].iter().take(MAX_LOOKAHEAD));
        let mut left = invoked.get(*spared + before..).unwrap_or_default().iter();
        let is_spare = revisions.into_iter().all(|revision| {
            left.next().is_some_and(|next| *next <= self.real_time.deadline(*revision).time)
        });
        *spared += usize::from(is_spare);
        is_spare
    }
}
