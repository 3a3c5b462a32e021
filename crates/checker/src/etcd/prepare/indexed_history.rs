//! Indexes a history for the replay: ranks the keys, resolves each request to ranks, and groups the
//! operations by outcome and revision. This module never compares an answer with the store.

use std::rc::Rc;

use quorate_history::{
    Compare, CompareTarget, Data, EtcdOp, EtcdResponse, EtcdResult, Op, OpResult, OperationId, Txn,
    Watch,
};

use super::lease_lifetimes::Leases;
use super::streaming_lease_tracker::LeaseTracker;
use super::streaming_watch_tracker::TrackedWatch;
use super::watch_event_checks::{WatchEvents, WatchObservations};
use crate::budget::Budget;
use crate::etcd::model::classify_operations::{Writes, is_local_read, writes};
use crate::etcd::model::duplicate_keys;
use crate::etcd::model::ranked_requests::{Call, Span, TxnCall};
use crate::etcd::model::revision_indexed_list::ByRevision;
use crate::etcd::model::store::{EMPTY, Snapshot};
use crate::etcd::report::findings::{CheckError, Finding, OpRef, RevisionFault, UnknownReason};
use crate::hash_table::Table;
use crate::operation_intervals::{NEVER, Operation, Operations, Outcome};

/// The state before the operations that are judged.
#[derive(Clone, Copy)]
pub(crate) struct InitialState<'a> {
    pub(crate) base: &'a Snapshot,
    /// The leases and watches that the streaming check tracks; `None` if the operations contain
    /// them all.
    pub(crate) known: Option<(&'a LeaseTracker, &'a [TrackedWatch<'a>])>,
}

impl InitialState<'_> {
    /// A history begins with an empty store.
    pub(crate) const EMPTY: Self = Self { base: &EMPTY, known: None };
}

/// An operation as the model sees it.
#[derive(Debug)]
pub(crate) struct Item<'a> {
    pub(crate) id: OperationId,
    pub(crate) invoked: u64,
    pub(crate) completed: u64,
    pub(crate) op: &'a EtcdOp,
    pub(crate) call: Call<'a>,
    /// The header's revision; 0 without an answer.
    pub(crate) revision: u64,
    pub(crate) response: Option<&'a EtcdResponse>,
    /// Whether the answer may be stale.
    pub(crate) serializable: bool,
}

impl<'a> Item<'a> {
    pub(crate) const fn op_ref(&self) -> OpRef<'a> {
        let expired = match (&self.call, self.op) {
            (_, EtcdOp::LeaseRevoke { .. }) => None,
            (Call::EndLease(lease, _), _) => Some(*lease),
            _ => None,
        };
        OpRef { id: self.id, op: self.op, revision: self.revision, expired }
    }
}

/// A compaction that was acknowledged, or may have taken effect.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Compaction {
    pub(crate) item: usize,
    pub(crate) at: u64,
}

/// An operation that was refused for the revision it asked for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Refusal {
    pub(crate) item: usize,
    /// Refused as future: the store was certainly below this revision. Refused as compacted: the
    /// store was certainly compacted at this revision or above.
    pub(crate) bound: u64,
}

/// A history with its operations indexed by outcome and revision.
#[derive(Debug)]
pub(crate) struct IndexedHistory<'a> {
    /// All keys that exist initially or are ever put, sorted. A key's rank is its index here.
    pub(crate) keys: Vec<&'a Data>,
    ranks: Table<&'a Data, u32>,
    /// The store before the first operation.
    pub(crate) base: &'a Snapshot,
    pub(crate) leases: Leases<'a>,
    pub(crate) items: Vec<Item<'a>>,
    /// The highest revision in any answer.
    pub(crate) max_revision: u64,
    /// For each revision the acknowledged write that made it.
    pub(crate) acked_writer: ByRevision<Option<usize>>,
    /// The other answers, sorted: the header revision, the item, and whether it may have made that
    /// revision.
    pub(crate) observers: Vec<(u64, usize, bool)>,
    /// For each revision, the index of its first entry in `observers`.
    observed: ByRevision<u32>,
    /// Writes of unknown outcome, in order of invocation.
    pub(crate) unknown: Vec<usize>,
    pub(crate) compactions: Vec<Compaction>,
    /// Compactions of unknown outcome.
    pub(crate) unknown_compactions: Vec<Compaction>,
    pub(crate) refused_as_compacted: Vec<Refusal>,
    pub(crate) refused_as_future: Vec<Refusal>,
    pub(crate) watches: Vec<WatchEvents<'a>>,
    /// Whether an operation compares a value, or keeps one with `ignore_value`.
    pub(crate) values_matter: bool,
}

impl<'a> IndexedHistory<'a> {
    pub(crate) fn of(
        operations: &Operations<'a>,
        before: InitialState<'a>,
        budget: &mut Budget<'_>,
    ) -> Result<Self, CheckError<'a>> {
        let InitialState { base, known } = before;
        let (keys, ranks) = ranked_keys(operations, base);
        let mut history = Self {
            leases: match known {
                Some((leases, _)) => Leases::tracked(operations, &ranks, base, leases),
                None => Leases::of(operations, &ranks)?,
            },
            keys,
            ranks,
            items: Vec::with_capacity(operations.0.len()),
            base,
            max_revision: base.revision,
            acked_writer: ByRevision::new(base.revision, Vec::new()),
            observers: Vec::new(),
            observed: ByRevision::new(base.revision, Vec::new()),
            unknown: Vec::new(),
            compactions: Vec::new(),
            unknown_compactions: Vec::new(),
            refused_as_compacted: Vec::new(),
            refused_as_future: Vec::new(),
            watches: Vec::new(),
            values_matter: false,
        };
        let mut acked_writers = Vec::with_capacity(operations.0.len());
        history.observers.reserve(operations.0.len());
        for operation in &operations.0 {
            budget.pass()?;
            history.add(operation, &mut acked_writers)?;
        }
        let watches = known.into_iter().flat_map(|(_, watches)| watches);
        watches
            .filter(|watch| !watch.is_excused)
            .for_each(|watch| history.add_tracked_watch(watch));
        history.add_expiries();
        history.check_max_revision(acked_writers.len())?;
        // The observers are in order of invocation, which is nearly revision order.
        history.observers.sort();
        history.assign_acked_writers(acked_writers)?;
        Ok(history)
    }

    pub(crate) fn rank(&self, key: &Data) -> Option<u32> {
        self.ranks.get(key).copied()
    }

    /// The final revisions that the store may have reached: the highest one in an answer and, if
    /// refusals need explaining, the higher targets of compactions of unknown outcome. Writes of
    /// unknown outcome would have made the revisions in between.
    pub(crate) fn possible_max_revisions(&self) -> Vec<u64> {
        let mut max_revisions = vec![self.max_revision];
        if !self.refused_as_compacted.is_empty() {
            let reachable = self.max_revision + self.unknown.len() as u64;
            let request = self.unknown_compactions.iter().map(|compaction| compaction.at);
            max_revisions.extend(request.filter(|&at| at > self.max_revision && at <= reachable));
            max_revisions.sort_unstable();
            max_revisions.dedup();
        }
        max_revisions
    }

    /// Assumes that the store reached `max_revision`.
    pub(crate) fn raise_max_revision(&mut self, max_revision: u64) {
        assert!(
            max_revision >= self.max_revision,
            "answers tell of revision {}, not only {max_revision}",
            self.max_revision
        );
        self.max_revision = max_revision;
        while self.acked_writer.next() <= max_revision {
            self.acked_writer.push(None);
        }
        self.find_observers();
    }

    fn find_observers(&mut self) {
        self.observed.truncate(self.base.revision);
        let mut observers = self.observers.iter().peekable();
        let mut before = 0;
        for revision in self.base.revision..=self.max_revision + 1 {
            while observers.next_if(|observer| observer.0 < revision).is_some() {
                before += 1;
            }
            self.observed.push(before);
        }
    }

    /// Whether no acknowledged write made `revision`.
    pub(crate) fn is_gap(&self, revision: u64) -> bool {
        revision > self.base.revision && self.acked_writer.get(revision) == Some(&None)
    }

    /// The answers whose header says this revision.
    pub(crate) fn observers_at(&self, revision: u64) -> &[(u64, usize, bool)] {
        let [from, to] = [revision, revision + 1].map(|at| self.observed[at] as usize);
        &self.observers[from..to]
    }

    fn add(
        &mut self,
        operation: &Operation<'a>,
        acked_writers: &mut Vec<usize>,
    ) -> Result<(), CheckError<'a>> {
        let Op::Etcd(op) = operation.op else {
            unreachable!("a history holds operations of its model only");
        };
        if matches!(op, EtcdOp::Authenticate { .. } | EtcdOp::Auth(_)) {
            // Auth operations change no keys; `permissions` checks them.
            return Ok(());
        }
        if let EtcdOp::Watch(watch) = op {
            return self.add_watch(operation, op, watch);
        }
        let item = Item {
            id: operation.id,
            invoked: operation.invoked,
            completed: operation.completed,
            op,
            call: self.resolve(operation.id, op)?,
            revision: 0,
            response: None,
            // A lease answer has the revision of the member that served it, which may lag.
            serializable: is_local_read(op)
                || matches!(op, EtcdOp::LeaseKeepAlive { .. } | EtcdOp::LeaseTimeToLive { .. }),
        };
        match operation.outcome {
            Outcome::Failed(error) => self.add_refusal(item, error),
            Outcome::Unknown => self.add_unknown(item),
            Outcome::Ok(OpResult::Etcd(result)) => self.add_answer(item, result, acked_writers)?,
            Outcome::Ok(_) => unreachable!("a history holds results of its model only"),
        }
        Ok(())
    }

    fn add_watch(
        &mut self,
        operation: &Operation<'a>,
        op: &'a EtcdOp,
        watch: &'a Watch,
    ) -> Result<(), CheckError<'a>> {
        let span = self.span(&watch.key, &watch.range_end);
        let (watched, received) =
            WatchEvents::read(operation.id, self.items.len(), watch, span, &operation.responses)?;
        self.take_watch((operation.id, operation.invoked, op), watched, &received);
        Ok(())
    }

    /// Like `add_watch`, for a watch whose responses the tracker has already read.
    fn add_tracked_watch(&mut self, watch: &'a TrackedWatch<'a>) {
        let (op, request) = watch.watch_request();
        let span = self.span(&request.key, &request.range_end);
        let (item, progress) = (self.items.len(), &watch.progress);
        let watched = WatchEvents::after(self.base.revision, item, request, span, progress);
        self.take_watch((watch.id, watch.invoked, op), watched, &progress.received);
    }

    /// The responses of a watch show revisions, and a compaction, as answers at the same moments
    /// would.
    fn take_watch(
        &mut self,
        (id, invoked, op): (OperationId, u64, &'a EtcdOp),
        watched: WatchEvents<'a>,
        received: &WatchObservations,
    ) {
        let received_at = |revision: u64, completed: u64| Item {
            id,
            invoked,
            completed,
            op,
            call: Call::Other,
            revision,
            response: None,
            // A watch may receive a revision long after it was made.
            serializable: true,
        };
        self.push(received_at(0, NEVER));
        self.watches.push(watched);
        for &(revision, time) in
            received.revisions.iter().filter(|received| received.0 >= self.base.revision)
        {
            self.max_revision = self.max_revision.max(revision);
            let item = self.push(received_at(revision, time));
            self.observers.push((revision, item, false));
        }
        if let Some((bound, time)) = received.compacted {
            let item = self.push(received_at(0, time));
            self.refused_as_compacted.push(Refusal { item, bound });
        }
    }

    /// Whether a compaction may have removed the revisions before `revision`.
    pub(crate) fn may_be_compacted(&self, revision: u64) -> bool {
        let all = self.compactions.iter().chain(&self.unknown_compactions);
        all.into_iter().any(|compaction| compaction.at >= revision)
    }

    fn push(&mut self, item: Item<'a>) -> usize {
        self.items.push(item);
        self.items.len() - 1
    }

    fn add_answer(
        &mut self,
        mut item: Item<'a>,
        result: &'a EtcdResult,
        acked_writers: &mut Vec<usize>,
    ) -> Result<(), CheckError<'a>> {
        let Some(revision) = result.revision else {
            if let EtcdOp::Compact { at } = item.op {
                self.add_unplaced_compaction(item, at.0);
                return Ok(());
            }
            return Err(CheckError::Unknown(UnknownReason::NoRevision(item.op_ref())));
        };
        item.revision = revision.0;
        item.response = Some(&result.response);
        self.max_revision = self.max_revision.max(revision.0);
        let writes = writes(item.op, &result.response);
        let lowest = self.base.revision + u64::from(writes == Writes::Yes);
        if revision.0 < lowest {
            return Err(Finding::Revisions(RevisionFault::Impossible(item.op_ref())).into());
        }
        if let (EtcdOp::Txn(txn), EtcdResponse::Txn(answer)) = (item.op, &result.response)
            && let Some(key) = duplicate_keys::written(txn, answer)
        {
            let fault = RevisionFault::WrittenTwice { txn: item.op_ref(), key };
            return Err(Finding::Revisions(fault).into());
        }
        let compaction = match item.op {
            EtcdOp::Compact { at } => Some(at.0),
            _ => None,
        };
        let index = self.push(item);
        match (compaction, writes) {
            (Some(at), _) => {
                self.compactions.push(Compaction { item: index, at });
                self.observers.push((revision.0, index, false));
            }
            (None, Writes::Yes) => acked_writers.push(index),
            (None, Writes::No) => self.observers.push((revision.0, index, false)),
            (None, Writes::Maybe) => self.observers.push((revision.0, index, true)),
        }
        Ok(())
    }

    /// Adds a compaction whose answer has no header revision. The answer still shows that the
    /// requested revision existed by then.
    fn add_unplaced_compaction(&mut self, item: Item<'a>, at: u64) {
        if at == 0 {
            return;
        }
        self.max_revision = self.max_revision.max(at);
        let there = self.push(Item {
            revision: at,
            serializable: true,
            call: Call::Other,
            response: None,
            ..item
        });
        self.observers.push((at, there, false));
        let item = self.push(Item { call: Call::Other, response: None, ..item });
        self.compactions.push(Compaction { item, at });
    }

    fn add_unknown(&mut self, item: Item<'a>) {
        if let EtcdOp::Compact { at } = item.op {
            let at = at.0;
            let item = self.push(item);
            self.unknown_compactions.push(Compaction { item, at });
        } else if item.call.may_write() {
            let item = self.push(item);
            self.unknown.push(item);
        }
    }

    /// Adds an operation of unknown outcome for each possible expiry of a lease.
    fn add_expiries(&mut self) {
        for (id, lease) in self.leases.expiries() {
            let (first, op) = lease.first;
            self.unknown.push(self.items.len());
            self.items.push(Item {
                id: first,
                invoked: lease.lives_until,
                completed: NEVER,
                op,
                call: Call::EndLease(id, lease.keys.clone()),
                revision: 0,
                response: None,
                serializable: false,
            });
        }
        let items = &self.items;
        self.unknown.sort_by_key(|&item| items[item].invoked);
    }

    fn add_refusal(&mut self, item: Item<'a>, error: &str) {
        let compacted = error.contains("required revision has been compacted");
        let future = error.contains("required revision is a future revision");
        if !compacted && !future {
            return;
        }
        let (mut min, mut max) = (u64::MAX, 0);
        item.call.requested_revisions(&mut |at| {
            min = min.min(at);
            max = max.max(at);
        });
        // A read at x is refused after a compaction above x; a compaction at x also after one at x.
        let mut compacted_at = min.saturating_add(1);
        if let EtcdOp::Compact { at } = item.op {
            (compacted_at, max) = (at.0, at.0);
        }
        let item = self.push(item);
        if compacted {
            let bound = compacted_at;
            self.refused_as_compacted.push(Refusal { item, bound });
        } else {
            let bound = max;
            self.refused_as_future.push(Refusal { item, bound });
        }
    }

    /// Each revision needs a writer. So a `max_revision` beyond the number of all writes comes from
    /// a wrong answer, and must not size any table.
    fn check_max_revision(&mut self, acked_writers: usize) -> Result<(), CheckError<'a>> {
        let maybe = self.observers.iter().filter(|observer| observer.2).count();
        let reachable = self.base.revision + (acked_writers + maybe + self.unknown.len()) as u64;
        if self.max_revision <= reachable {
            return Ok(());
        }
        let beyond = self.items.iter().filter(|item| item.revision > reachable);
        let item = beyond.min_by_key(|item| (item.completed, item.id));
        let item = item.expect("some answer has the highest revision");
        let fault = RevisionFault::BeyondAllWrites { answered: item.op_ref(), reachable };
        Err(Finding::Revisions(fault).into())
    }

    fn assign_acked_writers(&mut self, acked_writers: Vec<usize>) -> Result<(), CheckError<'a>> {
        self.raise_max_revision(self.max_revision);
        for index in acked_writers {
            let slot = &mut self.acked_writer[self.items[index].revision];
            if let Some(first) = slot.replace(index) {
                let (first, second) = (self.items[first].op_ref(), self.items[index].op_ref());
                return Err(Finding::Revisions(RevisionFault::TwoWriters { first, second }).into());
            }
        }
        Ok(())
    }

    fn resolve(&mut self, id: OperationId, op: &'a EtcdOp) -> Result<Call<'a>, CheckError<'a>> {
        Ok(match op {
            EtcdOp::Put(put) => {
                self.values_matter |= put.ignore_value;
                // The key of a failed put may have no rank, and the put is never replayed.
                self.rank(&put.key).map_or(Call::Other, |rank| Call::Put(rank, put))
            }
            EtcdOp::Range(range) => Call::Range(self.span(&range.key, &range.range_end), range),
            EtcdOp::DeleteRange(delete) => {
                Call::Delete(self.span(&delete.key, &delete.range_end), delete)
            }
            EtcdOp::Txn(txn) => Call::Txn(Box::new(self.resolve_txn(id, txn)?)),
            EtcdOp::LeaseRevoke { id } => {
                let lease = self.leases.0.get(id);
                Call::EndLease(*id, lease.map_or_else(Rc::default, |lease| lease.keys.clone()))
            }
            EtcdOp::Lock { name, .. } => {
                let under = |next: u8| Data::from([&name[..], &[next]].concat());
                Call::Lock(self.span(&under(b'/'), &Some(under(b'/' + 1))))
            }
            _ => Call::Other,
        })
    }

    fn resolve_txn(
        &mut self,
        id: OperationId,
        txn: &'a Txn,
    ) -> Result<TxnCall<'a>, CheckError<'a>> {
        let is_value = |compare: &Compare| matches!(compare.target, CompareTarget::Value(_));
        self.values_matter |= txn.compare.iter().any(is_value);
        let compares = txn.compare.iter();
        Ok(TxnCall {
            compares: compares
                .map(|compare| (self.span(&compare.key, &compare.range_end), compare))
                .collect(),
            then: self.resolve_all(id, &txn.then)?,
            or_else: self.resolve_all(id, &txn.or_else)?,
        })
    }

    fn resolve_all(
        &mut self,
        id: OperationId,
        ops: &'a [EtcdOp],
    ) -> Result<Vec<Call<'a>>, CheckError<'a>> {
        let resolve = |op: &'a EtcdOp| match op {
            EtcdOp::Put(_) | EtcdOp::Range(_) | EtcdOp::DeleteRange(_) | EtcdOp::Txn(_) => {
                self.resolve(id, op)
            }
            _ => Err(CheckError::Unknown(UnknownReason::NotForTransactions { id, op })),
        };
        ops.iter().map(resolve).collect()
    }

    fn span(&self, key: &Data, range_end: &Option<Data>) -> Span {
        let is_one = range_end.as_ref().is_none_or(|end| end.is_empty());
        if let Some(rank) = self.rank(key).filter(|_| is_one) {
            return Span::one(rank);
        }
        let from = self.keys.partition_point(|other| *other < key) as u32;
        let to = match range_end.as_deref() {
            None | Some([]) => from,
            Some([0]) => self.keys.len() as u32,
            Some(end) => {
                let end = self.keys.partition_point(|other| &other[..] < end) as u32;
                end.max(from)
            }
        };
        Span { from, to }
    }
}

/// All keys that exist initially or are ever put, sorted, and the rank of each.
fn ranked_keys<'a>(
    operations: &Operations<'a>,
    base: &'a Snapshot,
) -> (Vec<&'a Data>, Table<&'a Data, u32>) {
    fn collect<'a>(op: &'a EtcdOp, each: &mut impl FnMut(&'a Data)) {
        match op {
            EtcdOp::Put(put) => each(&put.key),
            EtcdOp::Txn(txn) => {
                for op in txn.then.iter().chain(&txn.or_else) {
                    collect(op, each);
                }
            }
            _ => {}
        }
    }
    let mut keys: Vec<&Data> = base.keys.iter().map(|(key, _)| key).collect();
    let mut ranks: Table<&Data, u32> = keys.iter().map(|key| (*key, 0)).collect();
    for operation in &operations.0 {
        if let (Op::Etcd(op), false) =
            (operation.op, matches!(operation.outcome, Outcome::Failed(_)))
        {
            collect(op, &mut |key| {
                if ranks.insert(key, 0).is_none() {
                    keys.push(key);
                }
            });
        }
    }
    keys.sort_unstable();
    for (rank, key) in keys.iter().enumerate() {
        ranks.insert(key, rank as u32);
    }
    (keys, ranks)
}
