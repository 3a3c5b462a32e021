//! Fixed histories and shorthands for the tests of single cases, on the harness of the drills.

use bytes::Bytes;
use quorate_mvcc::{
    Compare, CompareResult, CompareTarget, DeleteRangeRequest, KvHash, PutRequest, RangeRequest,
    RangeResponse, RequestOp, Revision, Store, StoreOptions, TxnRequest,
};
use quorate_mvcc_drills::harness::{Request, StoreHarness, all_keys, execute};
use quorate_vfs::{Disk, DiskPath, MemDisk};

pub(crate) const OPTIONS: StoreOptions =
    StoreOptions { segment_bytes: 600, flush_bytes: 150, cache_bytes: 4000, changes_a_step: 8 };

pub(crate) fn dir() -> DiskPath {
    DiskPath::new("store").expect("a valid name")
}

/// All that can be read of a store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Content {
    digest: u64,
    compacted: Revision,
    at: Vec<(RangeResponse, KvHash)>,
}

impl Content {
    /// # Panics
    /// At the first difference from `other`.
    pub(crate) fn assert_is(&self, other: &Content) {
        assert_eq!((self.digest, self.compacted), (other.digest, other.compacted));
        assert_eq!(self.at.len(), other.at.len(), "how many revisions can be read");
        for (one, other) in self.at.iter().zip(&other.at) {
            assert_eq!(one, other);
        }
    }

    /// # Panics
    /// If the store is damaged.
    pub(crate) fn of(store: &Store, disk: &dyn Disk) -> Content {
        let reader = store.reader(disk);
        let oldest = store.compact_revision().max(Revision::INITIAL);
        let at = (oldest.0..=store.revision().0).map(|revision| {
            let revision = Some(Revision(revision));
            let all = reader.range(&all_keys(revision)).expect("nothing is damaged");
            (all, reader.hash_kv(revision).expect("nothing is damaged"))
        });
        let (digest, compacted) = (store.digest(), store.compact_revision());
        Content { digest, compacted, at: at.collect() }
    }
}

/// A deterministic pseudo-random sequence.
pub(crate) struct Draws(u64);

impl Draws {
    pub(crate) fn new(seed: u64) -> Draws {
        Draws(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1)
    }

    pub(crate) fn below(&mut self, bound: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 >> 16) % bound
    }

    fn key(&mut self) -> Bytes {
        Bytes::from(format!("key {:02}", self.below(12)))
    }

    pub(crate) fn put(&mut self) -> PutRequest {
        let (byte, len) = (self.below(256) as u8, self.below(120) as usize);
        let (key, prev_kv) = (self.key(), self.below(3) == 0);
        PutRequest { key, value: vec![byte; len].into(), prev_kv, ..PutRequest::default() }
    }

    fn delete(&mut self) -> DeleteRangeRequest {
        let range_end = if self.below(4) == 0 { self.key() } else { Bytes::new() };
        DeleteRangeRequest { key: self.key(), range_end, prev_kv: self.below(2) == 0 }
    }

    fn txn(&mut self) -> TxnRequest {
        let compare = Compare {
            key: self.key(),
            range_end: Bytes::new(),
            result: CompareResult::Greater,
            target: CompareTarget::Value(vec![self.below(200) as u8].into()),
        };
        let success = vec![
            RequestOp::Put(self.put()),
            RequestOp::Range(RangeRequest { limit: 3, ..all_keys(None) }),
            RequestOp::DeleteRange(self.delete()),
        ];
        let failure = vec![RequestOp::Put(self.put())];
        TxnRequest { compare: vec![compare], success, failure }
    }

    pub(crate) fn request(&mut self, current: Revision) -> Request {
        match self.below(20) {
            0..12 => Request::Put(self.put()),
            12..15 => Request::DeleteRange(self.delete()),
            15..19 => Request::Txn(self.txn()),
            _ => Request::Compact(Revision(current.0 - self.below(12) as i64)),
        }
    }
}

pub(crate) fn empty() -> StoreHarness {
    StoreHarness::empty(OPTIONS)
}

/// A store that has applied random requests.
pub(crate) fn aged(seed: u64, requests: usize) -> StoreHarness {
    age(empty(), seed, requests)
}

pub(crate) fn age(mut harness: StoreHarness, seed: u64, requests: usize) -> StoreHarness {
    let mut draws = Draws::new(seed);
    for _ in 0..requests {
        harness.submit(&draws.request(harness.store.revision()));
    }
    harness
}

pub(crate) fn harness_of(disk: MemDisk, store: Store) -> StoreHarness {
    let mut harness = empty();
    harness.disk.inner = disk;
    harness.store = store;
    harness
}

/// The response, as text.
pub(crate) fn apply(store: &mut Store, disk: &dyn Disk, request: &Request) -> String {
    format!("{:?}", execute(store, disk, request))
}

pub(crate) trait Shorthands {
    /// Applies a request, which may meet damage, and carries out its writes.
    fn submit(&mut self, request: &Request) -> String;
    fn content(&self) -> Content;
}

impl Shorthands for StoreHarness {
    fn submit(&mut self, request: &Request) -> String {
        let answer = apply(&mut self.store, &self.disk, request);
        self.flush();
        answer
    }

    fn content(&self) -> Content {
        Content::of(&self.store, &self.disk)
    }
}
