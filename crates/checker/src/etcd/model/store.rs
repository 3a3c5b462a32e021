//! The checker's own small model of an etcd store: keys with all their versions, by revision. It
//! compares every observed field of an answer with its own, and can go back to any earlier
//! revision. Written from etcd's documented behaviour; it shares nothing with our store.

use quorate_history::{
    Compare, CompareTarget, Data, DeleteRangeResponse, EtcdResponse, KeyValue, LeaseId, Put, Range,
    RangeResponse, Relation, Sort, SortOrder, SortTarget, TxnResponse,
};

use smallvec::SmallVec;

use super::ranked_requests::{Call, Span, TxnCall};
use crate::etcd::report::findings::{Difference, Impossibility};

/// One version of a key.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Version<'a> {
    pub(crate) modified: u64,
    pub(crate) create: u64,
    /// 0 for a tombstone.
    pub(crate) version: u64,
    pub(crate) value: &'a Data,
    /// 0 for none.
    pub(crate) lease: LeaseId,
}

/// A store at the revision with which the judged operations begin.
#[derive(Clone, Debug)]
pub(crate) struct Snapshot {
    pub(crate) revision: u64,
    /// Sorted by key.
    pub(crate) keys: Vec<(Data, OwnedVersion)>,
}

/// An owned [`Version`] that is not a tombstone.
#[derive(Clone, Debug)]
pub(crate) struct OwnedVersion {
    modified: u64,
    create: u64,
    version: u64,
    value: Data,
    lease: LeaseId,
}

/// The change of a key by a revision.
#[derive(Debug)]
pub(crate) struct Change {
    pub(crate) revision: u64,
    pub(crate) key: Data,
    /// `None` for a delete.
    pub(crate) now: Option<OwnedVersion>,
    pub(crate) before: Option<OwnedVersion>,
}

/// The state that a window passes on to the next one.
pub(crate) struct Checkpoint {
    pub(crate) base: Snapshot,
    /// The changes of each revision; none if there are no watches.
    pub(crate) changes: Vec<Change>,
}

impl OwnedVersion {
    fn of(version: &Version<'_>) -> Self {
        let Version { modified, create, version, value, lease } = *version;
        Self { modified, create, version, value: value.clone(), lease }
    }

    /// Whether the recorded fields of `kv` match this version.
    pub(crate) fn is_shown_by(&self, kv: &KeyValue) -> bool {
        kv.modified.is_none_or(|modified| modified.0 == self.modified)
            && kv.create.is_none_or(|create| create.0 == self.create)
            && kv.version.is_none_or(|version| version.0 == self.version)
            && kv.value.as_ref().is_none_or(|value| *value == self.value)
            && kv.lease.is_none_or(|lease| lease == self.lease)
    }
}

/// An empty store.
pub(crate) static EMPTY: Snapshot = Snapshot { revision: 1, keys: Vec::new() };

impl Snapshot {
    /// The keys that are attached to a lease.
    pub(crate) fn attached(&self) -> impl Iterator<Item = (LeaseId, &Data)> {
        let attached = self.keys.iter().filter(|(_, version)| version.lease != LeaseId(0));
        attached.map(|(key, version)| (version.lease, key))
    }

    pub(crate) fn at(&self, key: &Data) -> Option<Version<'_>> {
        let at = self.keys.binary_search_by(|(other, _)| other.cmp(key)).ok()?;
        let OwnedVersion { modified, create, version, ref value, lease } = self.keys[at].1;
        Some(Version { modified, create, version, value, lease })
    }
}

/// How an answer differs from the right one.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Mismatch<'a> {
    /// The keys whose state made the difference; `None` if it may be any that the call names.
    pub(crate) span: Option<Span>,
    pub(crate) difference: Difference<'a>,
}

impl<'a> Mismatch<'a> {
    pub(crate) const fn of_key(rank: u32, difference: Difference<'a>) -> Self {
        Self { span: Some(Span::one(rank)), difference }
    }

    const fn within(span: Span, difference: Difference<'a>) -> Self {
        Self { span: Some(span), difference }
    }

    pub(crate) const fn of_call(difference: Difference<'a>) -> Self {
        Self { span: None, difference }
    }
}

static NOTHING_OBSERVED: RangeResponse = RangeResponse { kvs: None, count: None, more: None };

type MatchResult<'a> = Result<(), Mismatch<'a>>;

/// Existing keys by rank. Most requests name one key, which needs no allocation.
type LiveVersions<'a> = SmallVec<[(u32, Version<'a>); 1]>;

const INITIAL_VERSION_CAPACITY: usize = 16;

/// A multi-version store with rollback.
#[derive(Debug)]
pub(crate) struct Store<'p, 'a> {
    keys: &'p [&'a Data],
    versions: Vec<Vec<Version<'a>>>,
    /// The undo log: the revision and key rank of each write, in order.
    log: Vec<(u64, u32)>,
}

impl<'p, 'a> Store<'p, 'a> {
    pub(crate) fn new(keys: &'p [&'a Data], base: &'a Snapshot) -> Self {
        // Most keys are written a few times, so this capacity avoids most reallocations.
        let versions = keys.iter().map(|key| {
            let mut versions = Vec::with_capacity(INITIAL_VERSION_CAPACITY);
            versions.extend(base.at(key));
            versions
        });
        Self { keys, versions: versions.collect(), log: Vec::new() }
    }

    /// The keys that existed at `revision`.
    pub(crate) fn snapshot_at(&self, revision: u64) -> Snapshot {
        let ranks = 0..self.keys.len() as u32;
        let there = ranks.filter_map(|rank| Some((rank, self.at(rank, revision)?)));
        let keys = there
            .map(|(rank, version)| (self.keys[rank as usize].clone(), OwnedVersion::of(version)));
        Snapshot { revision, keys: keys.collect() }
    }

    /// The changes of the revisions up to `until`.
    pub(crate) fn changes(&self, until: u64) -> Vec<Change> {
        let log = self.log.iter().take_while(|(revision, _)| *revision <= until);
        log.map(|&(revision, rank)| Change {
            revision,
            key: self.keys[rank as usize].clone(),
            now: self.at(rank, revision).map(OwnedVersion::of),
            before: self.at(rank, revision - 1).map(OwnedVersion::of),
        })
        .collect()
    }

    /// Forgets everything after a revision.
    pub(crate) fn roll_back(&mut self, revision: u64) {
        while let Some(&(written, rank)) = self.log.last()
            && written > revision
        {
            self.log.pop();
            self.versions[rank as usize].pop();
        }
    }

    /// The keys that `revision` wrote, if it is the latest revision.
    pub(crate) fn written(&self, revision: u64) -> impl Iterator<Item = u32> + '_ {
        let last = self.log.iter().rev();
        last.take_while(move |entry| entry.0 == revision).map(|entry| entry.1)
    }

    /// A key at a revision, if it existed.
    pub(crate) fn at(&self, rank: u32, revision: u64) -> Option<&Version<'a>> {
        let versions = &self.versions[rank as usize];
        let last = match versions.last() {
            Some(last) if last.modified <= revision => last,
            _ => {
                let after = versions.partition_point(|version| version.modified <= revision);
                versions.get(after.checked_sub(1)?)?
            }
        };
        (last.version > 0).then_some(last)
    }

    /// Carries a call out on the store at revision `base`, and compares its answer. Its writes have
    /// revision `base + 1`; on a mismatch the caller rolls back.
    pub(crate) fn run(
        &mut self,
        call: &Call<'a>,
        base: u64,
        response: Option<&'a EtcdResponse>,
    ) -> MatchResult<'a> {
        match (call, response) {
            (Call::Put(rank, put), None) => self.put(*rank, put, base, None),
            (Call::Put(rank, put), Some(EtcdResponse::Put(answer))) => {
                self.put(*rank, put, base, answer.prev_kv.as_ref())
            }
            (Call::Range(span, range), None) => self.range(*span, range, base, &NOTHING_OBSERVED),
            (Call::Range(span, range), Some(EtcdResponse::Range(answer))) => {
                self.range(*span, range, base, answer)
            }
            (Call::Delete(span, delete), None) => self.delete(*span, delete.prev_kv, base, None),
            (Call::Delete(span, delete), Some(EtcdResponse::DeleteRange(answer))) => {
                self.delete(*span, delete.prev_kv, base, Some(answer))
            }
            (Call::Txn(txn), None) => self.txn(txn, base, None),
            (Call::Txn(txn), Some(EtcdResponse::Txn(answer))) => self.txn(txn, base, Some(answer)),
            (Call::EndLease(lease, keys), _) => {
                self.end_lease(*lease, keys, base);
                Ok(())
            }
            (Call::Lock(waiters), Some(EtcdResponse::Lock(answer))) => {
                answer.key.as_ref().map_or(Ok(()), |key| self.is_first(*waiters, key, base))
            }
            (Call::Lock(_), None) | (Call::Other, _) => Ok(()),
            (_, Some(_)) => {
                let why = Impossibility::AnswerOfAnotherKind;
                Err(Mismatch::of_call(Difference::Impossible(why)))
            }
        }
    }

    fn found(&self, span: Span, revision: u64) -> LiveVersions<'a> {
        span.ranks().filter_map(|rank| Some((rank, *self.at(rank, revision)?))).collect()
    }

    /// The revision that reads see within a transaction that began at `base`.
    fn current(&self, base: u64) -> u64 {
        let changed = self.log.last().is_some_and(|entry| entry.0 > base);
        base + u64::from(changed)
    }

    fn write(&mut self, rank: u32, version: Version<'a>) {
        self.log.push((version.modified, rank));
        self.versions[rank as usize].push(version);
    }

    fn put(
        &mut self,
        rank: u32,
        put: &'a Put,
        base: u64,
        prev_kv: Option<&'a Option<KeyValue>>,
    ) -> MatchResult<'a> {
        let before = self.at(rank, base + 1).copied();
        let key = self.keys[rank as usize];
        if before.is_none() && (put.ignore_value || put.ignore_lease) {
            let why = Impossibility::KeptNothing;
            let difference = Difference::Impossible(why);
            return Err(Mismatch::of_key(rank, difference));
        }
        match prev_kv.map(|kv| (kv, before.filter(|_| put.prev_kv))) {
            None | Some((None, None)) => {}
            Some((Some(_), None)) => {
                return Err(Mismatch::of_key(rank, Difference::Surplus { key }));
            }
            Some((None, Some(before))) => {
                let written = before.modified;
                return Err(Mismatch::of_key(rank, Difference::Missing { key, written }));
            }
            Some((Some(kv), Some(_))) if kv.key != *key => {
                let difference = Difference::Surplus { key: &kv.key };
                return Err(Mismatch::of_key(rank, difference));
            }
            Some((Some(kv), Some(before))) => self.compare_kv(kv, rank, &before, false)?,
        }
        let lease = put.lease.unwrap_or_default();
        let version = match before {
            Some(before) => Version {
                modified: base + 1,
                version: before.version + 1,
                value: if put.ignore_value { before.value } else { &put.value },
                lease: if put.ignore_lease { before.lease } else { lease },
                ..before
            },
            None => {
                let revision = base + 1;
                let value = &put.value;
                Version { modified: revision, create: revision, version: 1, value, lease }
            }
        };
        self.write(rank, version);
        Ok(())
    }

    fn delete(
        &mut self,
        span: Span,
        asks_prev_kv: bool,
        base: u64,
        answer: Option<&'a DeleteRangeResponse>,
    ) -> MatchResult<'a> {
        let current = self.current(base);
        let deleted = self.found(span, current);
        if let Some(answer) = answer {
            let expected = deleted.len() as u64;
            let shown = if asks_prev_kv { &deleted[..] } else { &[] };
            if let Some(kvs) = &answer.prev_kvs {
                self.compare_listed(span, kvs, shown, false)?;
            }
            if let Some(observed) = answer.deleted.filter(|observed| *observed != expected) {
                let field = "deleted";
                let difference = Difference::Count { field, observed, expected };
                return Err(Mismatch::within(span, difference));
            }
        }
        for (rank, before) in deleted {
            let tombstone = Version { modified: base + 1, version: 0, ..before };
            self.write(rank, tombstone);
        }
        Ok(())
    }

    /// Deletes those of `keys` that are attached to the lease.
    fn end_lease(&mut self, lease: LeaseId, keys: &[u32], base: u64) {
        let current = self.current(base);
        for &rank in keys {
            let attached = self.at(rank, current).copied().filter(|version| version.lease == lease);
            if let Some(before) = attached {
                self.write(rank, Version { modified: base + 1, version: 0, ..before });
            }
        }
    }

    /// Checks that `key` is the oldest among the `waiters` of a lock.
    fn is_first(&self, waiters: Span, key: &'a Data, revision: u64) -> MatchResult<'a> {
        let there =
            waiters.ranks().filter_map(|rank| Some((self.at(rank, revision)?.create, rank)));
        let holder = there.min().map(|(created, rank)| (self.keys[rank as usize], created));
        if holder.is_some_and(|(first, _)| first == key) {
            return Ok(());
        }
        Err(Mismatch::within(waiters, Difference::Holder { key, holder }))
    }

    fn txn(
        &mut self,
        txn: &TxnCall<'a>,
        base: u64,
        answer: Option<&'a TxnResponse>,
    ) -> MatchResult<'a> {
        let succeeded = self.succeeds(txn, base);
        if let Some(observed) = answer.and_then(|answer| answer.succeeded)
            && observed != succeeded
        {
            return Err(Mismatch::of_call(self.compared(txn, base, observed)));
        }
        let branch = if succeeded { &txn.then } else { &txn.or_else };
        let responses = answer.and_then(|answer| answer.responses.as_ref());
        if let Some(responses) = responses
            && responses.len() != branch.len()
        {
            return Err(Mismatch::of_call(Difference::Count {
                field: "responses",
                observed: responses.len() as u64,
                expected: branch.len() as u64,
            }));
        }
        for (index, call) in branch.iter().enumerate() {
            let response = responses.map(|responses| &responses[index]);
            self.run(call, base, response).map_err(|mismatch| Mismatch {
                // Another branch might have been taken: any key of the transaction may matter.
                span: None,
                ..mismatch
            })?;
        }
        Ok(())
    }

    /// Finds a comparison and a key that contradict the `observed` outcome of a transaction.
    fn compared(&self, txn: &TxnCall<'a>, base: u64, observed: bool) -> Difference<'a> {
        let is_telling =
            |(span, compare): &&(Span, &'a Compare)| self.holds(*span, compare, base) != observed;
        let Some(&(span, compare)) = txn.compares.iter().find(is_telling) else {
            return Difference::Flag { field: "succeeded", observed };
        };
        let written = |rank: u32| {
            let versions = &self.versions[rank as usize];
            let after = versions.partition_point(|version| version.modified <= base);
            after.checked_sub(1).map_or(0, |last| versions[last].modified)
        };
        let fails = |rank: &u32| {
            self.at(*rank, base).is_some_and(|version| !compare_one(compare, Some(version)))
        };
        let rank = span.ranks().find(fails).or_else(|| span.ranks().max_by_key(|it| written(*it)));
        let key = rank.map_or(&compare.key, |rank| self.keys[rank as usize]);
        Difference::Compared { observed, compare, key, written: rank.map_or(0, written) }
    }

    /// The lowest revision that a call reads in the branch that it takes at revision `base`;
    /// `u64::MAX` for none.
    pub(crate) fn lowest_read(&self, call: &Call<'a>, base: u64) -> u64 {
        match call {
            Call::Range(_, range) => {
                let at = range.at.filter(|at| at.0 != 0);
                at.map_or(u64::MAX, |at| at.0)
            }
            Call::Txn(txn) => {
                let mut compares = txn.compares.iter();
                let succeeded = compares.all(|(span, compare)| self.holds(*span, compare, base));
                let branch = if succeeded { &txn.then } else { &txn.or_else };
                let lowest = branch.iter().map(|call| self.lowest_read(call, base)).min();
                lowest.unwrap_or(u64::MAX)
            }
            Call::Put(..) | Call::Delete(..) | Call::EndLease(..) | Call::Lock(_) | Call::Other => {
                u64::MAX
            }
        }
    }

    /// Whether all comparisons of a transaction hold. etcd evaluates them before any write, in
    /// nested transactions too.
    pub(crate) fn succeeds(&self, txn: &TxnCall<'a>, base: u64) -> bool {
        txn.compares.iter().all(|(span, compare)| self.holds(*span, compare, base))
    }

    fn holds(&self, span: Span, compare: &Compare, revision: u64) -> bool {
        let mut exists = false;
        for rank in span.ranks() {
            if let Some(version) = self.at(rank, revision) {
                exists = true;
                if !compare_one(compare, Some(version)) {
                    return false;
                }
            }
        }
        exists || compare_one(compare, None)
    }

    fn range(
        &self,
        span: Span,
        range: &'a Range,
        base: u64,
        answer: &'a RangeResponse,
    ) -> MatchResult<'a> {
        let at = range.at.map_or(0, |at| at.0);
        if at > base {
            let why = Impossibility::FutureRevision;
            return Err(Mismatch::of_call(Difference::Impossible(why)));
        }
        let at = if at == 0 { self.current(base) } else { at };
        if answer.kvs.is_none() && answer.count.is_none() && answer.more.is_none() {
            return Ok(());
        }
        let mut found = self.found(span, at);
        let total = found.len() as u64;
        let more = if range.count_only {
            found.clear();
            false
        } else {
            found.retain(|(_, version)| within_bounds(range, version));
            select(range, &mut found)
        };
        let limit = if more { range.limit as usize } else { found.len() };
        if let Some(kvs) = &answer.kvs {
            match range.sort.filter(|sort| sort.target != SortTarget::Key) {
                Some(sort) if !range.count_only => {
                    self.compare_sorted(span, kvs, &found, limit, sort, range.keys_only)?;
                }
                _ => self.compare_listed(span, kvs, &found[..limit], range.keys_only)?,
            }
        }
        if let Some(observed) = answer.count.filter(|observed| *observed != total) {
            let difference = Difference::Count { field: "count", observed, expected: total };
            return Err(Mismatch::within(span, difference));
        }
        if let Some(observed) = answer.more.filter(|observed| *observed != more) {
            let field = "more";
            let difference = Difference::Flag { field, observed };
            return Err(Mismatch::within(span, difference));
        }
        Ok(())
    }

    /// Compares an answer whose order is certain.
    fn compare_listed(
        &self,
        span: Span,
        kvs: &'a [KeyValue],
        expected: &[(u32, Version<'a>)],
        keys_only: bool,
    ) -> MatchResult<'a> {
        let mut next = expected.iter();
        for kv in kvs {
            let Some((rank, version)) = next.next() else {
                return Err(Mismatch::within(span, Difference::Surplus { key: &kv.key }));
            };
            let key = self.keys[*rank as usize];
            if *key != kv.key {
                return Err(Mismatch::within(span, self.misplaced(kv, key, expected)));
            }
            self.compare_kv(kv, *rank, version, keys_only)?;
        }
        match next.next() {
            None => Ok(()),
            Some((rank, version)) => Err(Mismatch::within(
                span,
                Difference::Missing { key: self.keys[*rank as usize], written: version.modified },
            )),
        }
    }

    /// The difference if the answer has `kv` where `key` is expected.
    fn misplaced(
        &self,
        kv: &'a KeyValue,
        key: &'a Data,
        expected: &[(u32, Version<'a>)],
    ) -> Difference<'a> {
        let is_expected = |wanted: &Data| {
            let mut keys = expected.iter().map(|(rank, _)| self.keys[*rank as usize]);
            keys.any(|key| key == wanted)
        };
        if !is_expected(&kv.key) {
            return Difference::Surplus { key: &kv.key };
        }
        let here = expected.iter().find(|(rank, _)| self.keys[*rank as usize] == key);
        let written = here.map_or(0, |(_, version)| version.modified);
        Difference::Missing { key, written }
    }

    /// Compares an answer that is sorted by a field with ties. Tied keys may come in any order, and
    /// the limit may cut off any of them.
    fn compare_sorted(
        &self,
        span: Span,
        kvs: &'a [KeyValue],
        sorted: &[(u32, Version<'a>)],
        limit: usize,
        sort: Sort,
        keys_only: bool,
    ) -> MatchResult<'a> {
        let mut used = vec![false; sorted.len()];
        for (position, kv) in kvs.iter().enumerate() {
            let found = sorted.iter().position(|(rank, _)| *self.keys[*rank as usize] == kv.key);
            let Some(found) = found.filter(|&found| position < limit && !used[found]) else {
                return Err(Mismatch::within(span, Difference::Surplus { key: &kv.key }));
            };
            used[found] = true;
            let (rank, version) = &sorted[found];
            self.compare_kv(kv, *rank, version, keys_only)?;
            if compare_by(sort.target, version, &sorted[position].1).is_ne() {
                return Err(Mismatch::within(span, Difference::Order { key: &kv.key }));
            }
        }
        if kvs.len() < limit {
            let missing = used.iter().position(|used| !used);
            let (rank, version) = &sorted[missing.expect("fewer were used than there are")];
            let difference =
                Difference::Missing { key: self.keys[*rank as usize], written: version.modified };
            return Err(Mismatch::within(span, difference));
        }
        Ok(())
    }

    /// Compares every observed field of a key.
    pub(crate) fn compare_kv(
        &self,
        kv: &'a KeyValue,
        rank: u32,
        expected: &Version<'a>,
        keys_only: bool,
    ) -> MatchResult<'a> {
        static EMPTY: Data = Data::short(b"");
        let key = self.keys[rank as usize];
        let written = expected.modified;
        let numbers = [
            ("mod revision", kv.modified.map(|r| r.0), expected.modified),
            ("create revision", kv.create.map(|r| r.0), expected.create),
            ("version", kv.version.map(|v| v.0), expected.version),
        ];
        for (field, observed, expected) in numbers {
            if let Some(observed) = observed.filter(|observed| *observed != expected) {
                let difference = Difference::Number { key, field, observed, expected, written };
                return Err(Mismatch::of_key(rank, difference));
            }
        }
        let value = if keys_only { &EMPTY } else { expected.value };
        if let Some(observed) = kv.value.as_ref().filter(|observed| *observed != value) {
            let difference = Difference::Value { key, observed, expected: value, written };
            return Err(Mismatch::of_key(rank, difference));
        }
        let expected = expected.lease;
        match kv.lease.filter(|observed| *observed != expected) {
            Some(observed) => {
                let difference = Difference::Lease { key, observed, expected, written };
                Err(Mismatch::of_key(rank, difference))
            }
            None => Ok(()),
        }
    }
}

fn compare_one(compare: &Compare, version: Option<&Version<'_>>) -> bool {
    let number = |field: fn(&Version<'_>) -> u64| version.map_or(0, field);
    let ordering = match &compare.target {
        CompareTarget::Version(wanted) => number(|v| v.version).cmp(&wanted.0),
        CompareTarget::Create(wanted) => number(|v| v.create).cmp(&wanted.0),
        CompareTarget::Mod(wanted) => number(|v| v.modified).cmp(&wanted.0),
        CompareTarget::Lease(wanted) => version.map_or(0, |v| v.lease.0).cmp(&wanted.0),
        CompareTarget::Value(wanted) => match version {
            Some(version) => version.value.cmp(wanted),
            // etcd: a comparison by value never holds for a key that does not exist.
            None => return false,
        },
    };
    match compare.op {
        Relation::Equal => ordering.is_eq(),
        Relation::NotEqual => ordering.is_ne(),
        Relation::Less => ordering.is_lt(),
        Relation::Greater => ordering.is_gt(),
    }
}

fn within_bounds(range: &Range, version: &Version<'_>) -> bool {
    let above = |bound: Option<quorate_history::Revision>, of: u64| {
        bound.is_some_and(|bound| bound.0 != 0 && of > bound.0)
    };
    let below =
        |bound: Option<quorate_history::Revision>, of: u64| bound.is_some_and(|bound| of < bound.0);
    !above(range.max_mod, version.modified)
        && !below(range.min_mod, version.modified)
        && !above(range.max_create, version.create)
        && !below(range.min_create, version.create)
}

fn compare_by(target: SortTarget, a: &Version<'_>, b: &Version<'_>) -> std::cmp::Ordering {
    match target {
        SortTarget::Key => std::cmp::Ordering::Equal,
        SortTarget::Version => a.version.cmp(&b.version),
        SortTarget::Create => a.create.cmp(&b.create),
        SortTarget::Mod => a.modified.cmp(&b.modified),
        SortTarget::Value => a.value.cmp(b.value),
    }
}

/// Sorts `found`, which is in key order, as the range requests. Returns whether the limit cuts keys
/// off.
fn select(range: &Range, found: &mut LiveVersions<'_>) -> bool {
    let more = range.limit > 0 && found.len() as u64 > range.limit;
    let Some(Sort { target, order }) = range.sort else {
        return more;
    };
    let filters = [range.min_mod, range.max_mod, range.min_create, range.max_create];
    let filtered = filters.iter().flatten().any(|bound| bound.0 != 0);
    // With `SortOrder::None`, etcd reads only one key past the limit before it sorts by the target.
    if order == SortOrder::None && more && !filtered {
        found.truncate(range.limit as usize + 1);
    }
    let descending = order == SortOrder::Descend;
    found.sort_by(|(left, a), (right, b)| {
        let ordering = match target {
            SortTarget::Key => left.cmp(right),
            target => compare_by(target, a, b),
        };
        if descending { ordering.reverse() } else { ordering }
    });
    more
}
