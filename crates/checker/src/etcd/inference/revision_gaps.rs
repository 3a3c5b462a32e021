//! Facts about gaps: the revisions that no acknowledged write made. Before the replay, this module
//! infers which keys each gap wrote or cannot have written, and so which operations of unknown
//! outcome may be its writer. Each fact follows from single answers. A wrong answer may lead to
//! wrong facts, but then the history is invalid anyway.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use quorate_history::{
    CompareTarget, Data, EtcdOp, EtcdResponse, KeyValue, Put, Range, RangeResponse, Relation, Txn,
    TxnResponse,
};

use super::key_facts::{KeyFacts, ObservedVersion, RequiredChange};
use super::possible_key_changes::KeyChange;
use crate::budget::{Budget, Exhausted};
use crate::etcd::model::ranked_requests::{Call, Span, TxnCall};
use crate::etcd::model::revision_indexed_list::ByRevision;
use crate::etcd::model::store::Version;
use crate::etcd::prepare::indexed_history::IndexedHistory;

/// Facts about the revisions without an acknowledged write.
pub(crate) struct GapFacts<'a> {
    /// For each revision, the number of gaps up to it.
    gaps: ByRevision<u32>,
    /// For each revision, the number of gaps up to it that may have changed keys unobserved.
    unseen: ByRevision<u32>,
    /// For each gap, the keys that answers show with it as their mod revision.
    pub(crate) shown: BTreeMap<u64, Vec<(usize, &'a KeyValue)>>,
    /// For each gap, the keys that answers show with it as their create revision.
    pub(crate) created: BTreeMap<u64, Vec<u32>>,
    /// For each gap, the keys that successful comparisons show it to have written.
    pub(crate) compared: BTreeMap<u64, Vec<u32>>,
    /// Indexed by rank.
    pub(crate) keys: Vec<KeyFacts>,
    /// The changes that operations of unknown outcome must have made, each with the rank of its
    /// key.
    pub(crate) needs: Vec<(u32, RequiredChange)>,
    /// The operations that are the only possible writer of a gap, each with that gap.
    pub(crate) reserved: BTreeMap<usize, u64>,
    /// The equivalence class of each operation of unknown outcome; [`NO_CLASS`] for all others.
    classes: Vec<u32>,
    /// The operations of each class, in order of invocation.
    pub(crate) members: Vec<Vec<usize>>,
    /// The classes that make a change, by that change and the mod revision that they require of its
    /// key.
    pub(crate) effects: BTreeMap<(KeyChange, Option<u64>), Vec<usize>>,
    /// The values in answers that may identify their writers.
    observed_values: BTreeSet<&'a Data>,
    /// By key and observed value, the operations that may put it, in order of invocation.
    /// Incomplete if a put has `ignore_value`.
    authors: BTreeMap<(u32, &'a Data), Vec<usize>>,
}

const NO_CLASS: u32 = u32::MAX;

impl<'a> GapFacts<'a> {
    pub(crate) fn of(
        history: &IndexedHistory<'a>,
        budget: &mut Budget<'_>,
    ) -> Result<Self, Exhausted> {
        let first = history.base.revision;
        let gaps = (first..=history.max_revision).scan(0, |gaps, revision| {
            *gaps += u32::from(history.is_gap(revision));
            Some(*gaps)
        });
        let gaps: Vec<u32> = gaps.collect();
        let is_complete = gaps.last() == Some(&0);
        let mut facts = Self {
            gaps: ByRevision::new(first, gaps),
            unseen: ByRevision::new(first, Vec::new()),
            shown: BTreeMap::new(),
            created: BTreeMap::new(),
            compared: BTreeMap::new(),
            keys: Vec::new(),
            needs: Vec::new(),
            reserved: BTreeMap::new(),
            classes: Vec::new(),
            members: Vec::new(),
            effects: BTreeMap::new(),
            observed_values: BTreeSet::new(),
            authors: BTreeMap::new(),
        };
        facts.keys.resize_with(history.keys.len(), KeyFacts::default);
        if is_complete {
            return Ok(facts);
        }
        let of_each = history.items.len() / history.keys.len().max(1);
        for (rank, key) in facts.keys.iter_mut().enumerate() {
            key.reserve(of_each);
            key.begin(first, history.base.at(history.keys[rank]));
        }
        // `KeyFacts` expects its facts in revision order.
        for revision in first..=history.max_revision {
            let acked_writer = history.acked_writer[revision];
            let observers = history.observers_at(revision).iter().map(|observer| observer.1);
            for index in acked_writer.into_iter().chain(observers) {
                budget.pass()?;
                let item = &history.items[index];
                let Some(response) = item.response else { continue };
                facts.read(history, index, &item.call, response, revision, true);
                facts.read_deletions(&item.call, Some(response), revision);
                if acked_writer == Some(index) {
                    facts.read_writes(&item.call, response, revision);
                }
            }
        }
        for watched in &history.watches {
            facts.observed_values.extend(watched.values());
            for (revision, kv) in watched.puts().filter(|(revision, _)| history.is_gap(*revision)) {
                facts.shown.entry(revision).or_default().push((watched.item, kv));
                if let Some(rank) = history.rank(&kv.key) {
                    facts.keys[rank as usize].written.push(revision);
                }
            }
        }
        facts.sort_unknown(history);
        facts.reserve(history);
        facts.read_reserved(history);
        facts.count_hidden(history);
        for (rank, key) in facts.keys.iter_mut().enumerate() {
            key.sort();
            let missing = key.count_versions().into_iter().chain(key.missing_changes());
            facts.needs.extend(missing.map(|need| (rank as u32, need)));
        }
        Ok(facts)
    }

    /// Whether later answers rule out that `revision` left the key at `version` (`None`: deleted).
    pub(crate) fn contradict(
        &self,
        rank: u32,
        revision: u64,
        version: Option<&Version<'_>>,
    ) -> bool {
        let key = &self.keys[rank as usize];
        if key.untouched.contains(revision) {
            return true;
        }
        let Some(version) = version else {
            return key.intact.contains(revision);
        };
        let gaps_until = |until: u64| {
            let last = self.unseen.next() - 1;
            u64::from(self.unseen[until.min(last)] - self.unseen[revision])
        };
        key.cannot_grow(revision, version.create, version.version, gaps_until)
            || key
                .deletion_deadline(revision)
                .is_some_and(|gone| !key.may_be_deleted || gaps_until(gone) == 0)
    }

    /// The hidden revisions, in order: the gaps of which no answer shows any written key.
    pub(crate) fn hidden(&self) -> impl Iterator<Item = u64> + '_ {
        let mut before = 0;
        let gaps = self
            .gaps
            .iter()
            .filter(move |(_, gaps)| std::mem::replace(&mut before, **gaps) < **gaps);
        gaps.map(|(revision, _)| revision).filter(|revision| {
            let known = [&self.created, &self.compared];
            !self.shown.contains_key(revision)
                && !known.iter().any(|known| known.contains_key(revision))
        })
    }

    /// Indexes the operations of unknown outcome by key, and groups equivalent ones into classes.
    fn sort_unknown(&mut self, history: &IndexedHistory<'a>) {
        self.classes = vec![NO_CLASS; history.items.len()];
        let mut classes = BTreeMap::new();
        for &index in &history.unknown {
            let item = &history.items[index];
            item.call.puts(&mut |rank, put| {
                let putters = &mut self.keys[rank as usize].putters;
                if putters.last() != Some(&index) {
                    putters.push(index);
                }
                if let Some(value) = self.observed_values.get(&put.value) {
                    self.authors.entry((rank, value)).or_default().push(index);
                }
            });
            item.call.footprint(&mut |span, writes| {
                for rank in span.ranks().filter(|_| writes) {
                    let writers = &mut self.keys[rank as usize].writers;
                    if writers.last() != Some(&index) {
                        writers.push(index);
                    }
                }
            });
            item.call.deletions(&mut |span| {
                span.ranks().for_each(|rank| self.keys[rank as usize].may_be_deleted = true);
            });
            let anonymous = if history.values_matter { None } else { self.anonymous(item.op) };
            let is_anonymous = anonymous.is_some();
            let op = anonymous.map_or(Cow::Borrowed(item.op), Cow::Owned);
            // An expiry borrows the `op` of its lease's first operation, but has another effect.
            let ends = matches!(item.call, Call::EndLease(..));
            let next = self.members.len();
            let class = *classes.entry((ends, is_anonymous, item.completed, op)).or_insert(next);
            if class == next {
                self.members.push(Vec::new());
                KeyChange::of(&item.call, &mut |change, modified| {
                    self.effects.entry((change, modified)).or_default().push(class);
                });
            }
            self.members[class].push(index);
            self.classes[index] = class as u32;
        }
    }

    /// The operation without its value, if no answer shows that value. Unobserved values are
    /// interchangeable.
    fn anonymous(&self, op: &EtcdOp) -> Option<EtcdOp> {
        let hide = |put: &Put| {
            let is_observed = self.observed_values.contains(&put.value);
            (!is_observed).then(|| Put { value: Data::default(), prev_kv: false, ..put.clone() })
        };
        match op {
            EtcdOp::Put(put) => hide(put).map(EtcdOp::Put),
            EtcdOp::Txn(txn) => match (&txn.then[..], &txn.or_else[..]) {
                ([EtcdOp::Put(put)], [] | [EtcdOp::Range(_)]) => {
                    let then = vec![EtcdOp::Put(hide(put)?)];
                    Some(EtcdOp::Txn(Txn { then, ..txn.clone() }))
                }
                _ => None,
            },
            _ => None,
        }
    }

    /// If a transaction is the only possible writer of a gap, its comparisons held.
    fn read_reserved(&mut self, history: &IndexedHistory<'a>) {
        for (index, revision) in self.reserved.clone() {
            let item = &history.items[index];
            if let Call::Txn(txn) = &item.call
                && txn.or_else.iter().all(|call| matches!(call, Call::Range(..)))
            {
                self.read_compares(history, index, txn, revision - 1);
            }
        }
    }

    /// Computes `unseen`. A gap with one known key may have written other keys too, unless every
    /// candidate writes a single key.
    fn count_hidden(&mut self, history: &IndexedHistory<'a>) {
        let writes_one = |&index: &usize| {
            let mut keys = 0;
            history.items[index].call.footprint(&mut |span, writes| {
                keys += if writes { span.ranks().len() } else { 0 };
            });
            keys <= 1
        };
        self.unseen = if history.unknown.iter().all(writes_one) {
            let mut hidden = self.hidden().peekable();
            let first = history.base.revision;
            let count = (first..self.gaps.next()).scan(0, |count, revision| {
                *count += u32::from(hidden.next_if_eq(&revision).is_some());
                Some(*count)
            });
            ByRevision::new(first, count.collect())
        } else {
            self.gaps.clone()
        };
    }

    /// The equivalence class of an operation of unknown outcome; `None` for an acknowledged one.
    pub(crate) fn class(&self, index: usize) -> Option<usize> {
        self.classes.get(index).filter(|&&class| class != NO_CLASS).map(|&class| class as usize)
    }

    /// Collects the facts in an answer. The answer shows the store at revision `state`, or possibly
    /// at a later one unless `is_exact`.
    fn read(
        &mut self,
        history: &IndexedHistory<'a>,
        index: usize,
        call: &Call<'a>,
        response: &'a EtcdResponse,
        state: u64,
        is_exact: bool,
    ) {
        let before = state.saturating_sub(1);
        match (call, response) {
            (Call::Put(rank, put), EtcdResponse::Put(answer)) => match &answer.prev_kv {
                Some(Some(kv)) => self.read_kvs(history, index, [kv].into_iter(), *rank, before),
                Some(None) if put.prev_kv && is_exact => {
                    self.read_absence(history, index, Span::one(*rank), before);
                }
                _ => {}
            },
            (Call::Range(span, range), EtcdResponse::Range(answer)) => {
                let at = range.at.filter(|at| at.0 != 0).map_or(state, |at| at.0.min(state));
                let is_one_key = range.range_end.as_ref().is_none_or(|end| end.is_empty());
                if is_one_key && is_exact && answer.count == Some(0) {
                    self.read_absence(history, index, *span, at);
                }
                self.read_kvs(history, index, answer.kvs.iter().flatten(), span.from, at);
                if is_exact && !is_one_key {
                    self.read_gaps(history, index, range, answer, at);
                }
            }
            (Call::Delete(span, delete), EtcdResponse::DeleteRange(answer)) => {
                let is_one_key = delete.range_end.as_ref().is_none_or(|end| end.is_empty());
                if is_one_key && is_exact && answer.deleted == Some(0) {
                    self.read_absence(history, index, *span, state);
                }
                self.read_kvs(history, index, answer.prev_kvs.iter().flatten(), span.from, before);
            }
            (Call::Txn(txn), EtcdResponse::Txn(answer)) => {
                let branch = match answer.succeeded {
                    Some(true) => &txn.then,
                    Some(false) => &txn.or_else,
                    None => return,
                };
                if is_exact && answer.succeeded == Some(true) {
                    self.read_compares(history, index, txn, before);
                }
                // A range in a transaction may show the store before the transaction's own writes.
                for (call, response) in branch.iter().zip(answer.responses.iter().flatten()) {
                    self.read(history, index, call, response, before, false);
                }
            }
            _ => {}
        }
    }

    /// Records that these keys did not exist at revision `state`.
    fn read_absence(
        &mut self,
        history: &IndexedHistory<'a>,
        index: usize,
        absent: Span,
        state: u64,
    ) {
        for rank in absent.ranks() {
            let key = &mut self.keys[rank as usize];
            key.pin(state, history.items[index].revision);
            key.absent.push(state);
        }
    }

    /// Records the requested keys that the answer of a range skips as absent: those between its
    /// keys, and those after its last key if the answer is complete.
    fn read_gaps(
        &mut self,
        history: &IndexedHistory<'a>,
        index: usize,
        range: &'a Range,
        answer: &'a RangeResponse,
        state: u64,
    ) {
        let filters = [range.min_mod, range.max_mod, range.min_create, range.max_create];
        if range.count_only || range.sort.is_some() || filters.iter().any(Option::is_some) {
            return;
        }
        let (Call::Range(span, _), Some(kvs)) = (&history.items[index].call, &answer.kvs) else {
            return;
        };
        let mut next = span.from;
        for kv in kvs {
            let from = next;
            while next < span.to && *history.keys[next as usize] < kv.key {
                next += 1;
            }
            self.read_absence(history, index, Span { from, to: next }, state);
            next += 1;
        }
        if answer.more == Some(false) {
            self.read_absence(history, index, Span { from: next, to: span.to }, state);
        }
    }

    /// Collects the facts that follow from a transaction's successful comparisons at revision
    /// `before`.
    fn read_compares(
        &mut self,
        history: &IndexedHistory<'a>,
        index: usize,
        txn: &TxnCall<'a>,
        before: u64,
    ) {
        let made = before + 1;
        let is_writer =
            history.acked_writer[made] == Some(index) || self.reserved.get(&index) == Some(&made);
        let of_one = txn.compares.iter().filter(|(_, compare)| compare.range_end.is_none());
        for (span, compare) in of_one {
            let (Relation::Equal, CompareTarget::Mod(modified)) = (compare.op, &compare.target)
            else {
                continue;
            };
            let modified = modified.0;
            for rank in span.ranks() {
                let key = &mut self.keys[rank as usize];
                if modified == 0 && is_writer {
                    key.absent.push(before);
                } else if modified > 1 && modified <= before {
                    key.written.push(modified);
                    key.untouched.add(modified, before);
                    if history.is_gap(modified) {
                        add(self.compared.entry(modified).or_default(), rank);
                    }
                }
            }
        }
    }

    /// Collects the facts about the keys in an answer. `next` is the likely rank of the first key.
    fn read_kvs(
        &mut self,
        history: &IndexedHistory<'a>,
        index: usize,
        kvs: impl Iterator<Item = &'a KeyValue>,
        mut next: u32,
        state: u64,
    ) {
        // Most answers are sorted by key, so the next key usually has the next rank.
        for kv in kvs {
            let is_next = history.keys.get(next as usize) == Some(&&kv.key);
            let rank = if is_next { Some(next) } else { history.rank(&kv.key) };
            if let Some(rank) = rank {
                next = rank + 1;
                self.read_kv(history, index, kv, rank, state);
            }
        }
    }

    fn read_kv(
        &mut self,
        history: &IndexedHistory<'a>,
        index: usize,
        kv: &'a KeyValue,
        rank: u32,
        state: u64,
    ) {
        let Some(modified) = kv.modified else {
            self.observed_values.extend(&kv.value);
            return;
        };
        let modified = modified.0;
        // A nested transaction may show an intermediate state, but each key in it is as its mod
        // revision left it.
        let state = state.max(modified);
        if history.is_gap(modified) {
            self.observed_values.extend(&kv.value);
            self.shown.entry(modified).or_default().push((index, kv));
        }
        let in_full = kv.value.is_some()
            && kv.create.is_some()
            && kv.version.is_some()
            && (kv.lease.is_some() || history.leases.is_empty());
        let is_keys_only = kv.value.as_ref().is_some_and(|value| value.is_empty());
        let key = &mut self.keys[rank as usize];
        if modified <= state && in_full && !is_keys_only {
            key.pin(state, history.items[index].revision);
        }
        // A stretch of revisions without gaps needs no inference.
        let first = kv.create.map_or(modified, |create| create.0.min(modified)).max(1);
        let gaps_up_to = |revision: u64| {
            self.gaps.get(revision.min(self.gaps.next() - 1)).copied().unwrap_or_default()
        };
        let is_between_gaps = gaps_up_to(first.saturating_sub(1)) == gaps_up_to(state);
        if kv.create.is_some() && key.absent.last() != Some(&(first - 1)) {
            key.absent.push(first - 1);
        }
        if is_between_gaps {
            return;
        }
        key.untouched.add(modified, state);
        key.write(modified);
        let Some(create) = kv.create.map(|create| create.0).filter(|&c| c <= modified) else {
            return;
        };
        key.intact.add(create, state.max(modified));
        key.see(ObservedVersion {
            create,
            modified,
            version: kv.version.map_or(0, |version| version.0),
        });
        if history.is_gap(create) {
            add(self.created.entry(create).or_default(), rank);
        }
    }

    /// Notes which keys an acknowledged operation deleted, and which it may have changed without
    /// showing it.
    fn read_deletions(&mut self, call: &Call<'a>, response: Option<&EtcdResponse>, revision: u64) {
        match (call, response) {
            (Call::Put(..), Some(_)) | (Call::Range(..) | Call::Lock(_) | Call::Other, _) => {}
            (Call::Delete(span, _), Some(EtcdResponse::DeleteRange(answer)))
                if span.to <= span.from + 1 && answer.deleted.is_some() =>
            {
                for rank in span.ranks().filter(|_| answer.deleted > Some(0)) {
                    let key = &mut self.keys[rank as usize];
                    key.deleted.push(revision);
                    key.absent.push(revision);
                }
            }
            (
                Call::Txn(txn),
                Some(EtcdResponse::Txn(TxnResponse {
                    succeeded: Some(succeeded),
                    responses: Some(responses),
                })),
            ) => {
                let branch = if *succeeded { &txn.then } else { &txn.or_else };
                for (at, call) in branch.iter().enumerate() {
                    self.read_deletions(call, responses.get(at), revision);
                }
            }
            _ => call.footprint(&mut |span, writes| {
                for rank in span.ranks().filter(|_| writes) {
                    self.keys[rank as usize].maybe_changed.push(revision);
                }
            }),
        }
    }

    /// Notes which keys an acknowledged operation certainly wrote.
    fn read_writes(&mut self, call: &Call<'a>, response: &EtcdResponse, revision: u64) {
        match (call, response) {
            (Call::Put(rank, _), _) => self.keys[*rank as usize].written.push(revision),
            (Call::Txn(txn), EtcdResponse::Txn(answer)) => {
                let branch = match answer.succeeded {
                    Some(true) => &txn.then,
                    Some(false) => &txn.or_else,
                    None => return,
                };
                for (call, response) in branch.iter().zip(answer.responses.iter().flatten()) {
                    self.read_writes(call, response, revision);
                }
            }
            _ => {}
        }
    }

    fn reserve(&mut self, history: &IndexedHistory<'a>) {
        let shown = self.shown.keys().chain(self.created.keys()).chain(self.compared.keys());
        let revisions: BTreeSet<u64> = shown.copied().collect();
        for revision in revisions {
            let candidates = self.candidates(history, revision).iter().copied();
            let mut matching = candidates.filter(|&i| self.may_have_shown(history, i, revision));
            let (first, second) = (matching.next(), matching.next());
            let observer_may_write =
                history.observers_at(revision).iter().any(|observer| observer.2);
            if let (Some(only), None, false) = (first, second, observer_may_write) {
                self.reserved.entry(only).or_insert(revision);
            }
        }
    }

    /// The operations of unknown outcome that may have made a revision, in order of invocation.
    pub(crate) fn candidates<'c>(
        &'c self,
        history: &'c IndexedHistory<'a>,
        revision: u64,
    ) -> &'c [usize] {
        let shown = self.shown.get(&revision).map(|shown| {
            let kv = shown[0].1;
            (history.rank(&kv.key), kv.value.as_ref().filter(|value| !value.is_empty()))
        });
        if let (Some((Some(rank), Some(value))), false) = (shown, history.values_matter) {
            return self.authors.get(&(rank, value)).map_or(&[], |authors| authors);
        }
        let shown = shown.map(|(rank, _)| rank);
        let written = self.created.get(&revision).or_else(|| self.compared.get(&revision));
        match shown.or(written.map(|written| Some(written[0]))) {
            Some(Some(rank)) => &self.keys[rank as usize].putters,
            // No operation ever put the key that is shown.
            Some(None) => &[],
            None => &history.unknown,
        }
    }

    /// Keys that a revision certainly put, with values that are not known.
    fn written_at(&self, revision: u64) -> impl Iterator<Item = u32> + '_ {
        let known = [self.created.get(&revision), self.compared.get(&revision)];
        known.into_iter().flatten().flatten().copied()
    }

    /// Whether an operation puts every key and value that answers show as written at `revision`.
    pub(crate) fn may_have_shown(
        &self,
        history: &IndexedHistory<'a>,
        index: usize,
        revision: u64,
    ) -> bool {
        let shown = self.shown.get(&revision).map_or(&[][..], |shown| shown);
        shown.iter().all(|(_, kv)| {
            let mut fits = false;
            history.items[index].call.puts(&mut |rank, put| {
                fits |= *history.keys[rank as usize] == kv.key
                    && (put.ignore_value
                        || kv.value.as_ref().is_none_or(|v| {
                            // A `keys_only` range returns empty values.
                            v.is_empty() || *v == put.value
                        }));
            });
            fits
        }) && self.written_at(revision).all(|written| {
            let mut puts = false;
            history.items[index].call.puts(&mut |rank, _| puts |= rank == written);
            puts
        })
    }
}

fn add(ranks: &mut Vec<u32>, rank: u32) {
    if !ranks.contains(&rank) {
        ranks.push(rank);
    }
}
