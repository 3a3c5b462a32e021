//! The changes of single keys that operations of unknown outcome must have made: which can have made them,
//! and when.

use std::collections::{BTreeMap, BTreeSet};

use super::key_change::Hint;
use super::key_facts::Need;
use super::revision_gaps::Clues;
use crate::etcd::constraints::real_time::Timeline;
use crate::etcd::prepare::indexed_history::Plan;

/// So many needs are looked at for one that a revision can have to do with.
pub(crate) const LOOKS: usize = 64;

/// More unknown writes of one key than this make any guess a bad one.
const MOST_TIMES: u64 = 64;

/// Something that is done between two revisions, without them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Open {
    pub(crate) before: u64,
    pub(crate) hint: Hint,
    pub(crate) after: u64,
}

impl Open {
    pub(crate) fn by_begin(mut all: Vec<Self>) -> Vec<Self> {
        all.sort_unstable_by_key(|open| (open.after, open.before, open.hint));
        all
    }
}

/// Operations of unknown outcome by the changes that they can have made, and the hidden revisions: those of
/// which no answer shows even the key.
pub(crate) struct Supply<'p, 'a> {
    plan: &'p Plan<'a>,
    timeline: &'p Timeline,
    clues: &'p Clues<'a>,
    revisions: Vec<u64>,
    /// The invocation times, in order, of the operations that make a change whatever the key's revision is.
    invoked: BTreeMap<Hint, Vec<u64>>,
    /// The revisions that take one of them each, in order.
    needed: BTreeMap<Hint, Vec<u64>>,
    /// How many operations were taken that meet no need.
    spared: BTreeMap<Hint, usize>,
}

impl<'p, 'a> Supply<'p, 'a> {
    pub(crate) fn of(plan: &'p Plan<'a>, timeline: &'p Timeline, clues: &'p Clues<'a>) -> Self {
        let mut invoked: BTreeMap<Hint, Vec<u64>> = BTreeMap::new();
        for ((hint, wanted), classes) in &clues.effects {
            let members = classes.iter().flat_map(|&class| &clues.members[class]);
            let members = members.filter(|member| !clues.reserved.contains_key(member));
            if wanted.is_none() {
                invoked.entry(*hint).or_default().extend(members.map(|&i| plan.items[i].invoked));
            }
        }
        invoked.values_mut().for_each(|invoked| invoked.sort_unstable());
        let revisions = clues.hidden().collect();
        let (needed, spared) = (BTreeMap::new(), BTreeMap::new());
        let mut supply = Self { plan, timeline, clues, revisions, invoked, needed, spared };
        supply.take_for_known_keys();
        supply
    }

    /// Revisions of which only the key is known that they put were made by such operations too.
    fn take_for_known_keys(&mut self) {
        let reserved: BTreeSet<u64> = self.clues.reserved.values().copied().collect();
        let shown = self.clues.shown.iter();
        let shown = shown.filter_map(|(at, shown)| Some((*at, self.plan.rank(&shown[0].1.key)?)));
        let written = self.clues.created.iter().chain(&self.clues.compared);
        let known: BTreeMap<u64, u32> =
            shown.chain(written.map(|(at, ranks)| (*at, ranks[0]))).collect();
        for (revision, rank) in known {
            let hint = Hint { rank, deletes: false };
            let modified = self.clues.keys[rank as usize].last_write_before(revision);
            let by_compare = self.clues.effects.contains_key(&(hint, Some(modified)));
            if !reserved.contains(&revision) && !by_compare {
                self.needed.entry(hint).or_default().push(revision);
            }
        }
    }

    /// Whether an operation can have done so at a revision.
    pub(crate) fn has(&self, hint: Hint, revision: u64) -> bool {
        if self.is_excluded(hint, revision) {
            return false;
        }
        let deadline = self.timeline.deadline(revision).time;
        let modified = self.clues.keys[hint.rank as usize].last_write_before(revision);
        let classes = [Some(modified), None].into_iter();
        let classes = classes.filter_map(|wanted| self.clues.effects.get(&(hint, wanted)));
        classes.flatten().any(|&class| {
            let first = self.clues.members[class][0];
            self.plan.items[first].invoked <= deadline && !self.clues.reserved.contains_key(&first)
        })
    }

    fn is_excluded(&self, hint: Hint, revision: u64) -> bool {
        let key = &self.clues.keys[hint.rank as usize];
        key.untouched.contains(revision) || (hint.deletes && key.intact.contains(revision))
    }

    /// The changes that must have been made, and when that can have been: each takes the first operation
    /// that is left.
    pub(crate) fn needs(&self) -> Vec<Open> {
        let mut needs: Vec<Open> = Vec::new();
        for (rank, need) in &self.clues.needs {
            let Need { after, before, times, deletes } = *need;
            let open = Open { before, hint: Hint { rank: *rank, deletes }, after };
            needs.extend(std::iter::repeat_n(open, times.min(MOST_TIMES) as usize));
        }
        needs.sort_unstable_by_key(|need| (need.hint, need.before, need.after));
        for alike in needs.chunk_by_mut(|one, other| one.hint == other.hint) {
            let hint = alike[0].hint;
            let mut invoked = self.invoked.get(&hint).into_iter().flatten().peekable();
            let mut needed = self.needed.get(&hint).into_iter().flatten().peekable();
            let mut compared = self.compared(hint).peekable();
            for need in alike {
                while needed.next_if(|&&revision| revision < need.before).is_some() {
                    invoked.next();
                }
                while compared.next_if(|&revision| revision <= need.after).is_some() {}
                if let Some(revision) = compared.next_if(|&revision| revision < need.before) {
                    *need = Open { before: revision + 1, hint, after: revision - 1 };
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

    /// The hidden revisions that some transaction compares with that of a key: its client will have read
    /// them there.
    fn compared(&self, hint: Hint) -> impl Iterator<Item = u64> {
        let wanted = self.clues.effects.range((hint, Some(2))..=(hint, Some(u64::MAX)));
        let wanted = wanted.filter_map(move |((_, wanted), _)| wanted.filter(|_| !hint.deletes));
        wanted.filter(|wanted| self.revisions.binary_search(wanted).is_ok())
    }

    /// The same change, between the first and the last hidden revision that an operation invoked at that
    /// time can have made.
    fn trim(&self, open: Open, invoked: u64) -> Option<Open> {
        let is_early = |&revision: &u64| {
            revision <= open.after || self.timeline.deadline(revision).time < invoked
        };
        let begin = self.revisions.partition_point(is_early);
        let end = self.revisions.partition_point(|&revision| revision < open.before);
        let revisions = self.revisions.get(begin..end)?;
        let may_be = |revision: &&u64| !self.is_excluded(open.hint, **revision);
        let (first, last) = (revisions.iter().find(may_be)?, revisions.iter().rfind(may_be)?);
        Some(Open { after: first - 1, before: last + 1, ..open })
    }

    /// Where only transactions can do it that compare the key's revision, it is done while the key has
    /// that one.
    fn by_compare(&self, need: Open) -> Option<Open> {
        let written = &self.clues.keys[need.hint.rank as usize].written;
        let wanted = (need.hint, Some(0))..(need.hint, Some(need.before));
        self.clues.effects.range(wanted).rev().find_map(|(&(_, wanted), classes)| {
            let modified = wanted.unwrap_or_default();
            let next = written.partition_point(|&write| write <= modified);
            // It has none while it is not there, which may be more than once.
            let next = written.get(next).filter(|_| modified > 0).copied();
            let first = classes.iter().map(|&class| self.clues.members[class][0]).min()?;
            let before = need.before.min(next.unwrap_or(need.before));
            let open = Open { before, after: need.after.max(modified), ..need };
            self.trim(open, self.plan.items[first].invoked)
        })
    }

    /// All hidden revisions, each with the need that it meets.
    pub(crate) fn meet(&mut self, needs: &[Open]) -> Vec<(u64, Option<Hint>)> {
        let mut by_begin: Vec<usize> = (0..needs.len()).collect();
        by_begin.sort_unstable_by_key(|&need| (needs[need].after, needs[need]));
        let mut by_begin = by_begin.into_iter().peekable();
        let mut open: BTreeSet<(Open, usize)> = BTreeSet::new();
        let mut met: Vec<Option<usize>> = vec![None; self.revisions.len()];
        for (&revision, met) in self.revisions.iter().zip(&mut met) {
            while let Some(need) = by_begin.next_if(|&need| needs[need].after < revision) {
                open.insert((needs[need], need));
            }
            while open.first().is_some_and(|(first, _)| first.before <= revision) {
                open.pop_first();
            }
            let fits = |(need, _): &&(Open, usize)| !self.is_excluded(need.hint, revision);
            if let Some(next) = open.iter().take(LOOKS).find(fits).copied() {
                open.remove(&next);
                *met = Some(next.1);
            }
        }
        let all: BTreeSet<usize> = met.iter().flatten().copied().collect();
        for need in (0..needs.len()).filter(|need| !all.contains(need)) {
            self.make_room(need, needs, &mut met, &mut Vec::new());
        }
        let met = met.into_iter().map(|need| need.map(|need| needs[need].hint));
        let met: Vec<_> = self.revisions.iter().copied().zip(met).collect();
        for (revision, hint) in &met {
            if let Some(hint) = hint {
                self.needed.entry(*hint).or_default().push(*revision);
            }
        }
        self.needed.values_mut().for_each(|needed| needed.sort_unstable());
        met
    }

    /// Finds a revision for a need that was left out, and others for those that have to make room
    /// (augmenting paths, Kuhn 1955). `passed` are the places that were asked already.
    fn make_room(
        &self,
        need: usize,
        needs: &[Open],
        met: &mut [Option<usize>],
        passed: &mut Vec<usize>,
    ) -> bool {
        let Open { before, hint, after } = needs[need];
        let begin = self.revisions.partition_point(|&revision| revision <= after);
        let end = self.revisions.partition_point(|&revision| revision < before);
        for place in begin..end {
            if passed.len() > LOOKS {
                return false;
            }
            if passed.contains(&place) || self.is_excluded(hint, self.revisions[place]) {
                continue;
            }
            passed.push(place);
            if met[place].is_none_or(|other| self.make_room(other, needs, met, passed)) {
                met[place] = Some(need);
                return true;
            }
        }
        false
    }

    /// Takes an operation for a revision that meets no need, unless all are needed.
    pub(crate) fn spare(&mut self, hint: Hint, revision: u64) -> bool {
        let Some(invoked) = self.invoked.get(&hint).filter(|_| !self.is_excluded(hint, revision))
        else {
            return false;
        };
        let spared = self.spared.entry(hint).or_default();
        let needed = self.needed.get(&hint).map_or(&[][..], |needed| needed);
        let before = needed.partition_point(|&needed| needed < revision);
        let revisions = [&revision].into_iter().chain(needed[before..].iter().take(LOOKS));
        let mut left = invoked.get(*spared + before..).unwrap_or_default().iter();
        let is_spare = revisions.into_iter().all(|revision| {
            left.next().is_some_and(|next| *next <= self.timeline.deadline(*revision).time)
        });
        *spared += usize::from(is_spare);
        is_spare
    }
}
