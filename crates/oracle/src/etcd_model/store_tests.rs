//! Runs random operations on an in-memory store and on the reference model. Both must
//! respond alike, refusals included. So must a second store on a disk, which restarts now and then.

mod model;

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use quorate_member::{LeaseRequest, LeaseResponse, Request, ResponseBody};
use quorate_mvcc::{
    CancelReason, CompactRequest, Compare, CompareResult, CompareTarget, DeleteRangeRequest, Error,
    Failure, KvHash, LeaseCheckpoint, LeaseGrantRequest, LeaseId, LeaseRevokeRequest, Leases,
    Manifest, PutRequest, RangeRequest, RequestOp, Revision, SortOrder, SortTarget, Store,
    StoreOptions, StreamId, Ttl, TxnRequest, WatchId, WatchNews, WatchOptions, WatchRequest,
    Watches,
};
use quorate_vfs::{DiskOp, DiskPath, MemDisk};

use self::model::{Model, Watching};

/// At least a hundred thousand operations in all.
const CASES: u32 = 600;
const OPERATIONS: std::ops::Range<usize> = 170..200;

/// The stream of all watches.
const STREAM: StreamId = StreamId(1);
const MAX_WATCHES: usize = 4;

#[derive(Clone, Debug)]
enum Operation {
    Range(RangeRequest),
    Put(PutRequest),
    DeleteRange(DeleteRangeRequest),
    Txn(TxnRequest),
    Compact(i64),
    Hash(i64),
    Grant(LeaseGrantRequest),
    Revoke(LeaseId),
    /// Sets a lease's remaining TTL.
    Checkpoint(LeaseId, Option<Ttl>),
    Watch(WatchRequest),
    Restart,
}

impl Operation {
    const KINDS: usize = 11;

    fn kind(&self) -> usize {
        match self {
            Operation::Range(_) => 0,
            Operation::Put(_) => 1,
            Operation::DeleteRange(_) => 2,
            Operation::Txn(_) => 3,
            Operation::Compact(_) => 4,
            Operation::Hash(_) => 5,
            Operation::Grant(_) => 6,
            Operation::Revoke(_) => 7,
            Operation::Checkpoint(..) => 8,
            Operation::Watch(_) => 9,
            Operation::Restart => 10,
        }
    }
}

/// Neighbours in the order of keys, with the bytes at which ranges are easily wrong.
fn key() -> impl Strategy<Value = Bytes> {
    let keys: [&'static [u8]; 9] = [b"\0", b"\0\0", b"a", b"a\0", b"ab", b"b", b"c", b"d", b"\xff"];
    prop_oneof![80 => select(keys.to_vec()), 1 => Just(b"".as_slice())].prop_map(Bytes::from_static)
}

fn range_end() -> impl Strategy<Value = Bytes> {
    prop_oneof![3 => Just(Bytes::new()), 1 => Just(Bytes::from_static(b"\0")), 2 => key()]
}

fn value() -> impl Strategy<Value = Bytes> {
    select(vec!["", "x", "y", "somewhat longer"]).prop_map(Bytes::from)
}

fn lease() -> impl Strategy<Value = Option<LeaseId>> {
    (-1..3_i64).prop_map(LeaseId::from_wire)
}

fn a_lease() -> impl Strategy<Value = LeaseId> {
    lease().prop_map(|lease| lease.or(LeaseId::from_wire(1)).expect("not zero"))
}

/// A point in the store's history, in 256ths. [`to_revision`] converts it, sometimes to a compacted
/// or future revision.
fn moment() -> impl Strategy<Value = Option<Revision>> {
    prop_oneof![4 => Just(None), 3 => (1..256_i64).prop_map(|part| Some(Revision(part)))]
}

fn to_revision(part: i64, current: i64) -> i64 {
    part * (current + 5) / 256 - 2
}

fn range() -> impl Strategy<Value = RangeRequest> {
    let sort = (
        select(vec![SortOrder::None, SortOrder::None, SortOrder::Ascend, SortOrder::Descend]),
        select(vec![
            SortTarget::Key,
            SortTarget::Key,
            SortTarget::Version,
            SortTarget::CreateRevision,
            SortTarget::ModRevision,
            SortTarget::Value,
        ]),
    );
    let filter = || prop_oneof![5 => Just(None), 1 => (1..256_i64).prop_map(|p| Some(Revision(p)))];
    let flags = (any::<bool>(), any::<bool>(), prop::bool::weighted(0.2));
    (key(), range_end(), moment(), 0..6_u64, sort, [filter(), filter(), filter(), filter()], flags)
        .prop_map(|(key, range_end, revision, limit, (order, target), filters, flags)| {
            RangeRequest {
                key,
                range_end,
                revision,
                limit,
                sort_order: order,
                sort_target: target,
                min_mod_revision: filters[0],
                max_mod_revision: filters[1],
                min_create_revision: filters[2],
                max_create_revision: filters[3],
                serializable: flags.0,
                keys_only: flags.1,
                count_only: flags.2,
            }
        })
}

fn put() -> impl Strategy<Value = PutRequest> {
    let ignore = || prop::bool::weighted(0.1);
    (key(), value(), lease(), any::<bool>(), ignore(), ignore(), prop::bool::weighted(0.95))
        .prop_map(|(key, value, lease, prev_kv, ignore_value, ignore_lease, is_valid)| PutRequest {
            key,
            value: if ignore_value && is_valid { Bytes::new() } else { value },
            lease: lease.filter(|_| !(ignore_lease && is_valid)),
            prev_kv,
            ignore_value,
            ignore_lease,
        })
}

fn delete_range() -> impl Strategy<Value = DeleteRangeRequest> {
    (key(), range_end(), any::<bool>()).prop_map(|(key, range_end, prev_kv)| DeleteRangeRequest {
        key,
        range_end,
        prev_kv,
    })
}

fn compare() -> impl Strategy<Value = Compare> {
    let target = prop_oneof![
        (-1..4_i64).prop_map(CompareTarget::Version),
        (0..256_i64).prop_map(CompareTarget::CreateRevision),
        (0..256_i64).prop_map(CompareTarget::ModRevision),
        value().prop_map(CompareTarget::Value),
        (-1..3_i64).prop_map(CompareTarget::Lease),
    ];
    let results = vec![
        CompareResult::Equal,
        CompareResult::NotEqual,
        CompareResult::Less,
        CompareResult::Greater,
    ];
    (key(), range_end(), select(results), target)
        .prop_map(|(key, range_end, result, target)| Compare { key, range_end, result, target })
}

fn txn() -> impl Strategy<Value = TxnRequest> {
    let leaf = prop_oneof![
        3 => put().prop_map(RequestOp::Put),
        1 => delete_range().prop_map(RequestOp::DeleteRange),
        2 => range().prop_map(RequestOp::Range),
    ];
    let branches = |operation: BoxedStrategy<RequestOp>| {
        (vec(compare(), 0..3), vec(operation.clone(), 0..4), vec(operation, 0..4))
            .prop_map(|(compare, success, failure)| TxnRequest { compare, success, failure })
    };
    let operation = leaf
        .prop_recursive(2, 12, 4, move |inner| branches(inner.boxed()).prop_map(RequestOp::Txn));
    branches(operation.boxed())
}

fn watch() -> impl Strategy<Value = WatchRequest> {
    let flag = || prop::bool::weighted(0.2);
    (key(), range_end(), moment(), any::<bool>(), any::<bool>(), flag(), flag()).prop_map(
        |(key, range_end, start, prev_kv, fragment, no_put, no_delete)| WatchRequest {
            key,
            range_end,
            start,
            prev_kv,
            fragment,
            no_put,
            no_delete,
            ..WatchRequest::default()
        },
    )
}

fn operation() -> impl Strategy<Value = Operation> {
    prop_oneof![
        30 => put().prop_map(Operation::Put),
        12 => delete_range().prop_map(Operation::DeleteRange),
        25 => range().prop_map(Operation::Range),
        25 => txn().prop_map(Operation::Txn),
        3 => (0..256_i64).prop_map(Operation::Compact),
        5 => (0..256_i64).prop_map(Operation::Hash),
        8 => (a_lease(), 1..9_u64)
            .prop_map(|(id, ttl)| Operation::Grant(LeaseGrantRequest { id, ttl: Ttl(ttl) })),
        3 => a_lease().prop_map(Operation::Revoke),
        3 => (a_lease(), prop::option::of((0..12_u64).prop_map(Ttl)))
            .prop_map(|(id, left)| Operation::Checkpoint(id, left)),
        5 => watch().prop_map(Operation::Watch),
        3 => Just(Operation::Restart),
    ]
}

fn resolve_range(request: &mut RangeRequest, current: i64) {
    for revision in [
        &mut request.revision,
        &mut request.min_mod_revision,
        &mut request.max_mod_revision,
        &mut request.min_create_revision,
        &mut request.max_create_revision,
    ] {
        *revision =
            revision.and_then(|Revision(part)| Revision::from_wire(to_revision(part, current)));
    }
}

fn resolve_txn(request: &mut TxnRequest, current: i64) {
    for condition in &mut request.compare {
        match &mut condition.target {
            CompareTarget::CreateRevision(part) | CompareTarget::ModRevision(part) => {
                *part = to_revision(*part, current);
            }
            _ => {}
        }
    }
    for operation in request.success.iter_mut().chain(&mut request.failure) {
        match operation {
            RequestOp::Range(range) => resolve_range(range, current),
            RequestOp::Txn(txn) => resolve_txn(txn, current),
            RequestOp::Put(_) | RequestOp::DeleteRange(_) => {}
        }
    }
}

/// Counts of a run, which show that not all requests were refused.
#[derive(Default)]
struct RunCounts {
    changes: usize,
    reads_of_the_past: usize,
    nested: usize,
    compactions: usize,
    restarts: usize,
    /// Keys that were deleted since their lease ended.
    expired: usize,
    /// Events that watches were sent.
    sent: usize,
    /// Watches that began below the compaction.
    too_late: usize,
    kinds: [usize; Operation::KINDS],
    refusals: [usize; 9],
}

fn refusal(error: Error) -> usize {
    match error {
        Error::EmptyKey => 0,
        Error::KeyNotFound => 1,
        Error::ValueProvided => 2,
        Error::LeaseProvided => 3,
        Error::DuplicateKey => 4,
        Error::Compacted => 5,
        Error::FutureRevision => 6,
        Error::LeaseNotFound => 7,
        Error::LeaseExists => 8,
        other => panic!("{other:?} is no refusal of a store"),
    }
}

/// A store on a disk.
struct Replica {
    disk: MemDisk,
    store: Store,
}

impl Replica {
    fn new() -> Replica {
        let mut disk = MemDisk::new();
        let store = Replica::open(&mut disk, None);
        Replica { disk, store }
    }

    fn open(disk: &mut MemDisk, manifest: Option<&Manifest>) -> Store {
        // Small sizes give a short run many segments.
        let options = StoreOptions {
            segment_bytes: 600,
            flush_bytes: 150,
            cache_bytes: 4000,
            changes_a_step: 8,
        };
        let dir = DiskPath::root().join("store");
        Store::open(disk, &dir, manifest, options).expect("nothing is damaged").0
    }

    /// Does a step of background work, and all pending disk operations.
    fn write(&mut self) {
        assert_eq!(self.store.work(&self.disk, 1000).damage, None);
        let operations = self.store.take_ops();
        DiskOp::execute_all(&operations, &mut self.disk).expect("a healthy disk");
        if !operations.is_empty() {
            self.store.ops_done();
        }
    }

    fn restart(&mut self) {
        let manifest = self.store.checkpoint(Bytes::new());
        self.write();
        self.store.retain(&[&manifest], None);
        self.write();
        self.store = Replica::open(&mut self.disk, Some(&manifest));
    }
}

/// The response of a store on a disk without damage.
fn intact<T>(answer: Result<T, Failure>) -> Result<T, Error> {
    answer.map_err(|failure| match failure {
        Failure::Refused(error) => error,
        Failure::Damaged(damage) => panic!("nothing is damaged: {damage:?}"),
        Failure::TooLarge => panic!("no answer has a limit"),
    })
}

struct Run {
    store: Store,
    replica: Replica,
    model: Model,
    watches: Watches,
    watching: BTreeMap<WatchId, Watching>,
    seen: RunCounts,
}

impl Run {
    fn new() -> Run {
        let (store, replica, model) = (Store::new(), Replica::new(), Model::new());
        // Little is read and sent at once, so that a watch takes many turns.
        let options = WatchOptions {
            read_bytes: 300,
            response_bytes: 150,
            let_in_at_once: 1,
            gathered_events: 3,
        };
        let mut watches = Watches::new(options, &store);
        watches.add_credit(STREAM, u64::MAX);
        let (watching, seen) = (BTreeMap::new(), RunCounts::default());
        Run { store, replica, model, watches, watching, seen }
    }

    fn step(&mut self, operation: Operation) {
        let current = self.model.revision();
        let before = self.state();
        self.seen.kinds[operation.kind()] += 1;
        let refused = match operation {
            Operation::Range(mut request) => {
                resolve_range(&mut request, current);
                let answer = self.store.range(&request);
                self.model.expect(Request::Range(request.clone()), &answer, ResponseBody::Range);
                self.seen.reads_of_the_past += usize::from(request.revision.is_some());
                answer.err()
            }
            Operation::Put(request) => {
                let answer = self.store.put(&request);
                self.model.expect(Request::Put(request.clone()), &answer, ResponseBody::Put);
                let replica = self.replica.store.applier(&self.replica.disk).put(&request);
                assert_eq!(answer, intact(replica));
                answer.err()
            }
            Operation::DeleteRange(request) => {
                let answer = self.store.delete_range(&request);
                self.model.expect(
                    Request::DeleteRange(request.clone()),
                    &answer,
                    ResponseBody::DeleteRange,
                );
                let replica = self.replica.store.applier(&self.replica.disk).delete_range(&request);
                assert_eq!(answer, intact(replica));
                answer.err()
            }
            Operation::Txn(mut request) => {
                resolve_txn(&mut request, current);
                let answer = self.store.txn(&request);
                self.model.expect(Request::Txn(request.clone()), &answer, ResponseBody::Txn);
                let replica = self.replica.store.applier(&self.replica.disk).txn(&request);
                assert_eq!(answer, intact(replica));
                let is_nested = |op: &RequestOp| matches!(op, RequestOp::Txn(_));
                let branches = [&request.success, &request.failure];
                let nests = branches.iter().any(|branch| branch.iter().any(is_nested));
                self.seen.nested += usize::from(answer.is_ok() && nests);
                answer.err()
            }
            Operation::Compact(part) => {
                let revision = Revision(to_revision(part, current));
                let answer = self.store.compact(&CompactRequest { revision });
                self.model.expect(
                    Request::Compact(CompactRequest { revision }),
                    &answer,
                    ResponseBody::Compact,
                );
                assert_eq!(answer, self.replica.store.compact(&CompactRequest { revision }));
                self.seen.compactions += usize::from(answer.is_ok());
                answer.err()
            }
            Operation::Hash(part) => self.hash(to_revision(part, current)).err(),
            Operation::Grant(request) => {
                let answer = self.store.grant_lease(&request);
                let grant =
                    Request::Lease(LeaseRequest::Grant { id: Some(request.id), ttl: request.ttl });
                self.model
                    .expect(grant, &answer, |it| ResponseBody::Lease(LeaseResponse::Granted(it)));
                assert_eq!(answer, self.replica.store.grant_lease(&request));
                answer.err()
            }
            Operation::Revoke(id) => self.revoke(id),
            Operation::Checkpoint(id, remaining) => {
                self.checkpoint(id, remaining);
                None
            }
            Operation::Watch(request) => {
                self.watch(request);
                None
            }
            Operation::Restart => {
                self.replica.restart();
                self.seen.restarts += 1;
                None
            }
        };
        self.replica.write();
        self.check_watches();
        let after = self.state();
        if let Some(error) = refused {
            assert_eq!(before, after, "a refused request has no effect");
            self.seen.refusals[refusal(error)] += 1;
        }
        assert_eq!(self.store.revision().0, self.model.revision());
        assert_eq!(self.store.compact_revision().0, self.model.compacted());
        assert_eq!(self.store.digest(), self.replica.store.digest());
        assert_eq!(self.store.leases(), self.replica.store.leases());
        assert_eq!(before.1 == after.1, before.0 == after.0, "the digest follows the changes");
        self.seen.changes += usize::from(before.1.0 != after.1.0);
    }

    /// The digest, and the state that it covers.
    fn state(&self) -> (u64, (Revision, Revision, Leases)) {
        let Run { store, .. } = self;
        (store.digest(), (store.revision(), store.compact_revision(), store.leases().clone()))
    }

    fn revoke(&mut self, id: LeaseId) -> Option<Error> {
        let request = LeaseRevokeRequest { id, grant: None };
        let attached: Vec<Bytes> =
            self.store.leases().keys(id).map(Bytes::copy_from_slice).collect();
        assert_eq!(attached, self.model.attached(id));
        let answer = self.store.revoke_lease(&request);
        let revoked = |it| ResponseBody::Lease(LeaseResponse::Revoked(it));
        self.model.expect(Request::Lease(LeaseRequest::Revoke(request)), &answer, revoked);
        let replica = self.replica.store.applier(&self.replica.disk).revoke_lease(&request);
        assert_eq!(answer, intact(replica));
        self.seen.expired += attached.len();
        answer.err()
    }

    fn checkpoint(&mut self, id: LeaseId, remaining: Option<Ttl>) {
        let Some(lease) = self.store.leases().get(id) else { return };
        let checkpoint = LeaseCheckpoint { id, grant: lease.grant, remaining };
        self.store.checkpoint_leases(&[checkpoint]);
        self.replica.store.checkpoint_leases(&[checkpoint]);
    }

    /// Begins a watch, in the place of the oldest if there are many.
    fn watch(&mut self, mut request: WatchRequest) {
        let current = self.model.revision();
        let start = request.start.map(|Revision(part)| to_revision(part, current));
        request.start = start.and_then(Revision::from_wire);
        if self.watching.len() == MAX_WATCHES {
            let (oldest, _) = self.watching.pop_first().expect("there are some");
            self.watches.cancel(STREAM, oldest, CancelReason::Asked);
            assert_eq!(self.news(), [(oldest, WatchNews::Canceled(CancelReason::Asked))]);
        }
        let id = WatchId(self.seen.kinds[9] as i64);
        request.id = Some(id);
        self.watches.create(STREAM, request.clone(), &self.store);
        let created = (id, WatchNews::Created);
        let expected = match self.model.watch(request) {
            Ok(watching) => {
                self.watching.insert(id, watching);
                vec![created]
            }
            Err(reason @ (CancelReason::BeforeAll | CancelReason::EmptyRange)) => {
                vec![(WatchId::ALL, WatchNews::Canceled(reason))]
            }
            Err(reason) => {
                self.seen.too_late += 1;
                vec![created, (id, WatchNews::Canceled(reason))]
            }
        };
        assert_eq!(self.news(), expected);
    }

    fn news(&mut self) -> Vec<(WatchId, WatchNews)> {
        let responses = std::iter::from_fn(|| self.watches.poll());
        responses.map(|(_, response)| (response.watch, response.news)).collect()
    }

    /// Each watch is sent the model's events, and no others.
    fn check_watches(&mut self) {
        let disk = MemDisk::new();
        assert_eq!(self.watches.follow(&self.store, &disk), []);
        while self.watches.is_behind() {
            assert_eq!(self.watches.catch_up(&self.store, &disk), []);
        }
        let mut sent: BTreeMap<WatchId, Vec<_>> = BTreeMap::new();
        for (id, news) in self.news() {
            let WatchNews::Events { events, .. } = news else { panic!("{news:?} to watch {id:?}") };
            sent.entry(id).or_default().extend(events.into_iter().map(Arc::unwrap_or_clone));
        }
        for (id, watching) in &mut self.watching {
            let sent = sent.remove(id).unwrap_or_default();
            assert_eq!(sent, self.model.events(watching));
            self.seen.sent += sent.len();
        }
        assert!(sent.is_empty(), "to nobody: {sent:?}");
    }

    fn hash(&self, at: i64) -> Result<KvHash, Error> {
        let hash = self.store.hash_kv(Revision::from_wire(at));
        let reader = self.replica.store.reader(&self.replica.disk);
        assert_eq!(hash, intact(reader.hash_kv(Revision::from_wire(at))));
        if at > 0 && at < self.model.compacted() {
            assert_eq!(hash, Err(Error::Compacted));
        } else if at > self.model.revision() {
            assert_eq!(hash, Err(Error::FutureRevision));
        } else {
            let taken = hash.expect("the revision can be read");
            assert_eq!(taken.hash_revision.0, if at > 0 { at } else { self.model.revision() });
            assert_eq!(taken.compact_revision.0, self.model.compacted());
        }
        hash
    }

    /// Reads all keys at every revision, and at one beyond each end.
    fn audit(&mut self) {
        let leases = self.model.leases();
        let known = self.store.leases();
        assert_eq!(known.after(None).map(|(id, _)| id).collect::<Vec<_>>(), leases);
        for id in leases {
            assert_eq!(known.keys(id).collect::<Vec<_>>(), self.model.attached(id));
        }
        for at in 0..=self.model.revision() + 1 {
            let everything = RangeRequest {
                key: Bytes::from_static(b"\0"),
                range_end: Bytes::from_static(b"\0"),
                revision: Revision::from_wire(at),
                ..RangeRequest::default()
            };
            let answer = self.store.range(&everything);
            self.model.expect(Request::Range(everything.clone()), &answer, ResponseBody::Range);
            let replica = self.replica.store.reader(&self.replica.disk).range(&everything);
            assert_eq!(answer, intact(replica), "the replica at {at}");
            let _ = self.hash(at);
        }
    }
}

#[test]
fn store_and_model_answer_alike() {
    let config = ProptestConfig {
        cases: CASES,
        max_shrink_iters: 20_000,
        ..quorate_testing::proptest_config()
    };
    let total = std::cell::RefCell::new(RunCounts::default());
    let steps = std::cell::Cell::new(0_usize);
    proptest!(config, |(operations in vec(operation(), OPERATIONS))| {
        let mut run = Run::new();
        steps.set(steps.get() + operations.len());
        for operation in operations {
            run.step(operation);
        }
        run.audit();
        let mut total = total.borrow_mut();
        total.changes += run.seen.changes;
        total.reads_of_the_past += run.seen.reads_of_the_past;
        total.nested += run.seen.nested;
        total.compactions += run.seen.compactions;
        total.restarts += run.seen.restarts;
        total.expired += run.seen.expired;
        total.sent += run.seen.sent;
        total.too_late += run.seen.too_late;
        for (sum, count) in total.kinds.iter_mut().zip(run.seen.kinds) {
            *sum += count;
        }
        for (sum, count) in total.refusals.iter_mut().zip(run.seen.refusals) {
            *sum += count;
        }
    });
    let total = total.into_inner();
    assert!(steps.get() >= 100_000, "{} operations", steps.get());
    // These floors are far below normal counts. They detect a broken generator.
    assert!(total.kinds.iter().all(|count| *count >= 1_000), "by kind: {:?}", total.kinds);
    assert!(total.sent >= 10_000, "{} events sent", total.sent);
    assert!(total.too_late >= 50, "{} watches that came too late", total.too_late);
    assert!(total.changes >= 5_000, "{} changes", total.changes);
    assert!(total.reads_of_the_past >= 1_000, "{} reads of the past", total.reads_of_the_past);
    assert!(total.nested >= 100, "{} nested transactions", total.nested);
    assert!(total.compactions >= 100, "{} compactions", total.compactions);
    assert!(total.restarts >= 100, "{} restarts", total.restarts);
    assert!(total.expired >= 100, "{} keys of leases that ended", total.expired);
    for (kind, count) in total.refusals.iter().enumerate() {
        assert!(*count >= 10, "refusals of kind {kind}: {count}");
    }
}
