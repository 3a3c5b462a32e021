//! Runs the same random requests on a store on a disk and on one in memory. Both must respond alike
//! across writes, syncs, compactions, crashes and restarts.

use bytes::Bytes;
use proptest::collection::vec;
use proptest::prelude::*;
use quorate_mvcc::{
    Compare, CompareResult, CompareTarget, DeleteRangeRequest, Error, Failure, KeyValue, Manifest,
    PutRequest, RangeRequest, RequestOp, ResponseOp, Revision, Scan, ScanPart, SortOrder,
    SortTarget, Store, TxnRequest,
};
use quorate_vfs::{DiskOp, MemDisk};

use super::support::{OPTIONS, Request, apply, dir};

#[derive(Clone, Debug)]
enum Step {
    Apply(Request),
    /// Compacts this far below the current revision.
    Compact(i64),
    Range(RangeRequest),
    /// Begins a scan, with its budget for each later step.
    Scan(RequestOp, u64),
    /// Hands the next batch to the disk.
    Write,
    Checkpoint,
    /// The process crashes, and loses its unwritten records.
    Die,
    /// The power fails. This cyclic pattern selects the unsynced changes that survive.
    PowerLoss(Vec<bool>),
    Work,
}

fn key() -> impl Strategy<Value = Bytes> {
    (0..12_u32).prop_map(|number| Bytes::from(format!("key {number:02}")))
}

fn put() -> impl Strategy<Value = PutRequest> {
    let flags = (any::<bool>(), prop::bool::weighted(0.1), prop::bool::weighted(0.1));
    (key(), 0..120_usize, any::<u8>(), flags).prop_map(|(key, len, byte, flags)| PutRequest {
        key,
        value: if flags.1 { Bytes::new() } else { Bytes::from(vec![byte; len]) },
        prev_kv: flags.0,
        ignore_value: flags.1,
        ignore_lease: flags.2,
        ..PutRequest::default()
    })
}

fn delete() -> impl Strategy<Value = DeleteRangeRequest> {
    let end = prop_oneof![3 => Just(Bytes::new()), 1 => key()];
    (key(), end, any::<bool>()).prop_map(|(key, range_end, prev_kv)| DeleteRangeRequest {
        key,
        range_end,
        prev_kv,
    })
}

fn range() -> impl Strategy<Value = RangeRequest> {
    let end = prop_oneof![1 => Just(Bytes::new()), 2 => key(), 1 => Just(Bytes::from("\0"))];
    (key(), end, 0..4_u64, -1..12_i64).prop_map(|(key, range_end, limit, back)| RangeRequest {
        key,
        range_end,
        limit,
        // A distance below the current revision, which is resolved later.
        revision: (back >= 0).then_some(Revision(back)),
        ..RangeRequest::default()
    })
}

fn txn() -> impl Strategy<Value = TxnRequest> {
    let compare = (key(), any::<u8>(), 0..120_usize).prop_map(|(key, byte, len)| Compare {
        key,
        range_end: Bytes::new(),
        result: CompareResult::Greater,
        target: CompareTarget::Value(Bytes::from(vec![byte; len])),
    });
    let operation = || {
        prop_oneof![
            3 => put().prop_map(RequestOp::Put),
            1 => delete().prop_map(RequestOp::DeleteRange),
            1 => range().prop_map(|range| {
                RequestOp::Range(RangeRequest { revision: None, ..range })
            }),
        ]
    };
    (vec(compare, 0..2), vec(operation(), 0..5), vec(operation(), 0..3))
        .prop_map(|(compare, success, failure)| TxnRequest { compare, success, failure })
}

/// A range with any options, or transactions of such ranges.
fn read() -> impl Strategy<Value = RequestOp> {
    let revision = || prop::option::weighted(0.15, (0..40_i64).prop_map(Revision));
    let flags = (prop::bool::weighted(0.2), prop::bool::weighted(0.1));
    let options = (range(), 0..3, 0..5, flags, (revision(), revision()));
    let range = options.prop_map(|(range, order, target, flags, revisions)| {
        RequestOp::Range(RangeRequest {
            sort_order: SortOrder::try_from(order).expect("it is defined"),
            sort_target: SortTarget::try_from(target).expect("it is defined"),
            keys_only: flags.0,
            count_only: flags.1,
            revision: revisions.0,
            min_mod_revision: revisions.1,
            ..range
        })
    });
    range.prop_recursive(2, 6, 3, |inner| {
        let compare = (key(), key(), 0..6_i64).prop_map(|(key, range_end, version)| Compare {
            key,
            range_end,
            result: CompareResult::NotEqual,
            target: CompareTarget::Version(version),
        });
        (vec(compare, 0..3), vec(inner.clone(), 0..4), vec(inner, 0..3)).prop_map(
            |(compare, success, failure)| RequestOp::Txn(TxnRequest { compare, success, failure }),
        )
    })
}

/// A scan, and what the store in memory answered when it began.
struct PendingScan {
    scan: Scan,
    work: u64,
    parts: Vec<ScanPart>,
    expected: Result<ResponseOp, Error>,
    is_rewound: bool,
    /// A measuring copy from the first step that has returned keys, and how many parts precede it.
    copy: Option<(Scan, usize)>,
}

/// A size that depends on all that a measuring scan has to know.
fn size(kv: &KeyValue, value_len: usize) -> u64 {
    let numbers = kv.create_revision.0 + 3 * kv.mod_revision.0 + 5 * kv.version;
    (numbers as usize + 7 * kv.key.len() + 11 * value_len + usize::from(kv.lease.is_some())) as u64
}

impl PendingScan {
    fn begin(
        read: &RequestOp,
        work: u64,
        store: &mut Store,
        twin: &mut Store,
    ) -> Option<PendingScan> {
        let (scan, expected) = match read {
            RequestOp::Range(range) => {
                (store.scan_range(range), twin.range(range).map(ResponseOp::Range))
            }
            RequestOp::Txn(txn) => (store.scan_txn(txn), twin.txn(txn).map(ResponseOp::Txn)),
            _ => unreachable!("it is a read"),
        };
        let mut scan = scan.inspect_err(|error| assert_eq!(expected, Err(*error))).ok()?;
        scan.limit_sorts(work);
        Some(PendingScan { scan, work, parts: Vec::new(), expected, is_rewound: false, copy: None })
    }

    /// Returns false once the scan has given its answer twice.
    fn step(&mut self, store: &Store, disk: &MemDisk) -> bool {
        let (before, known) = (store.work_done(), self.parts.len());
        // Some steps have no space for their first key.
        let bytes = self.scan.next_key_bytes().unwrap_or(0).max(self.work * 7 % 500);
        self.scan.limit_steps(bytes);
        if let Err(failure) = self.scan.step(store, disk, store.budget(self.work), &mut self.parts)
        {
            assert_eq!(self.expected.clone().map_err(Failure::Refused), Err(failure));
            return false;
        }
        assert!(store.work_done() - before < self.work + 1_500, "one key exceeds the budget");
        let kvs = self.parts[known..].iter().flat_map(|part| &part.kvs);
        let held: usize = kvs.map(|kv| size_of_val(kv) + kv.key.len() + kv.value.len()).sum();
        assert!(held as u64 <= bytes, "a step has returned {held} bytes instead of {bytes}");
        if !self.parts.is_empty() {
            self.copy.get_or_insert_with(|| (self.scan.measuring(size), self.parts.len()));
        }
        if !self.scan.is_done() {
            return true;
        }
        self.check_copy(store, disk);
        assert_eq!(Ok(self.scan.response(std::mem::take(&mut self.parts))), self.expected);
        self.scan.rewind();
        !std::mem::replace(&mut self.is_rewound, true)
    }

    /// The copy has to measure the keys that the scan has returned since.
    fn check_copy(&mut self, store: &Store, disk: &MemDisk) {
        let Some((mut copy, known)) = self.copy.take() else { return };
        while !copy.is_done() {
            let (before, mut parts) = (store.work_done(), Vec::new());
            assert_eq!(copy.step(store, disk, store.budget(self.work), &mut parts), Ok(()));
            assert!(parts.is_empty() && store.work_done() - before < self.work + 1_500);
        }
        let mut sizes = vec![0; copy.sizes().len()];
        for part in &self.parts[known..] {
            sizes[part.range] += part.kvs.iter().map(|kv| size(kv, kv.value.len())).sum::<u64>();
        }
        assert_eq!(copy.sizes(), sizes);
    }
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        30 => put().prop_map(|put| Step::Apply(Request::Put(put))),
        6 => delete().prop_map(|delete| Step::Apply(Request::Delete(delete))),
        15 => txn().prop_map(|txn| Step::Apply(Request::Txn(txn))),
        4 => (0..20_i64).prop_map(Step::Compact),
        20 => range().prop_map(Step::Range),
        6 => (read(), 1..700_u64).prop_map(|(read, work)| Step::Scan(read, work)),
        15 => Just(Step::Write),
        6 => Just(Step::Checkpoint),
        40 => Just(Step::Work),
        1 => Just(Step::Die),
        2 => vec(any::<bool>(), 1..9).prop_map(Step::PowerLoss),
    ]
}

/// A store on a disk, and what its member would have: snapshots and a log.
struct Member {
    disk: MemDisk,
    store: Store,
    /// The newest durable manifest.
    manifest: Option<Manifest>,
    /// The requests since that manifest.
    log: Vec<Request>,
    restarts: usize,
    scans: Vec<PendingScan>,
}

impl Member {
    fn new() -> Member {
        let mut disk = MemDisk::new();
        let (store, _) = Store::open(&mut disk, &dir(), None, OPTIONS).expect("an empty disk");
        Member { disk, store, manifest: None, log: Vec::new(), restarts: 0, scans: Vec::new() }
    }

    fn write(&mut self) {
        let operations = self.store.take_ops();
        if !operations.is_empty() {
            DiskOp::execute_all(&operations, &mut self.disk).expect("the disk is sound");
            self.store.ops_done();
        }
    }

    fn checkpoint(&mut self) {
        let manifest = self.store.checkpoint(Bytes::new());
        self.write();
        let bytes = manifest.encode();
        assert_eq!(Manifest::decode(&bytes), Ok(manifest.clone()));
        self.log.clear();
        self.store.retain(&[&manifest], None);
        self.manifest = Some(manifest);
    }

    fn restart(&mut self) {
        let manifest = self.manifest.as_ref();
        let (store, opened) = Store::open(&mut self.disk, &dir(), manifest, OPTIONS)
            .expect("what was synced is there");
        assert_eq!(opened.rebuilt, [], "nothing was damaged");
        self.store = store;
        self.scans.clear();
        self.store.retain(&manifest.into_iter().collect::<Vec<_>>(), None);
        for request in self.log.clone() {
            apply(&mut self.store, &self.disk, &request);
        }
        self.restarts += 1;
    }
}

fn same(member: &Member, twin: &Store) {
    let store = &member.store;
    assert_eq!(store.revision(), twin.revision());
    assert_eq!(store.compact_revision(), twin.compact_revision());
    assert_eq!(store.digest(), twin.digest());
    assert_eq!(
        store.reader(&member.disk).hash_kv(None).expect("nothing is damaged"),
        twin.hash_kv(None).expect("the current revision is there")
    );
    assert!(store.cached_bytes() <= OPTIONS.cache_bytes);
}

fn run(steps: Vec<Step>) -> (usize, usize) {
    let (mut member, mut twin) = (Member::new(), Store::new());
    for step in steps {
        let current = twin.revision().0;
        let step = match step {
            Step::Compact(back) => Step::Apply(Request::Compact(current - back)),
            other => other,
        };
        match step {
            Step::Compact(_) => unreachable!("it became a request"),
            Step::Apply(request) => {
                let answer = apply(&mut member.store, &member.disk, &request);
                assert_eq!(answer, apply(&mut twin, &MemDisk::new(), &request), "{request:?}");
                member.log.push(request);
            }
            Step::Range(mut range) => {
                range.revision = range.revision.map(|back| Revision(current - back.0));
                let answer = member.store.reader(&member.disk).range(&range);
                assert_eq!(answer, twin.reader(&MemDisk::new()).range(&range), "{range:?}");
            }
            Step::Scan(read, work) => {
                member.scans.extend(PendingScan::begin(&read, work, &mut member.store, &mut twin));
            }
            Step::Write => member.write(),
            Step::Checkpoint => member.checkpoint(),
            Step::Work => {
                let progress = member.store.work(&member.disk, 300);
                assert_eq!(progress.damage, None);
            }
            Step::Die => member.restart(),
            Step::PowerLoss(kept) => {
                let mut kept = kept.into_iter().cycle();
                member.disk.power_loss(|_| kept.next().expect("it is endless"));
                member.restart();
            }
        }
        member.scans.retain_mut(|reading| reading.step(&member.store, &member.disk));
        same(&member, &twin);
    }
    member.checkpoint();
    member.disk.power_loss(|_| false);
    member.restart();
    same(&member, &twin);
    let segments = member.manifest.as_ref().map_or(0, |manifest| manifest.segments.len());
    (segments, member.restarts)
}

#[test]
fn a_store_on_a_disk_answers_like_one_in_memory_through_crashes_and_restarts() {
    let config = ProptestConfig {
        cases: 150,
        max_shrink_iters: 20_000,
        ..quorate_testing::proptest_config()
    };
    let seen = std::cell::Cell::new((0, 0));
    proptest!(config, |(steps in vec(step(), 150..250))| {
        let (segments, restarts) = run(steps);
        let (all_segments, all_restarts) = seen.get();
        seen.set((all_segments + segments, all_restarts + restarts));
    });
    let (segments, restarts) = seen.get();
    assert!(segments >= 500, "{segments} segments at the ends of all lives");
    assert!(restarts >= 500, "{restarts} restarts");
}
