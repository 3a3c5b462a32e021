//! One store on a simulated disk, with the reference model beside it, for the drills of its parts.
//!
//! Each write goes to both, and their answers have to agree. The disk does nothing until a drill
//! says so.

mod counting_disk;
mod frames;
mod workload;

use std::ops::RangeInclusive;

use bytes::Bytes;
pub(super) use counting_disk::{CountingDisk, LoggedRead};
pub(super) use frames::{Frame, frames};
use quorate_drill::Checked;
use quorate_member::{Error, LeaseRequest, LeaseResponse, Request, ResponseBody};
use quorate_mvcc::{
    Change, Event, EventKind, Failure, KeyValue, LeaseGrantRequest, Manifest, RangeRequest,
    Revision, Store, StoreOptions,
};
use quorate_oracle::etcd_model::{Model, State};
use quorate_vfs::{Disk, DiskOp, DiskPath};
pub(super) use workload::Workload;

use quorate_drill::Drill;
use quorate_drill::verdict::require;

/// Far more steps than the compaction of any drill's store takes.
const MAX_WORK_STEPS: u32 = 200_000;

/// The fixed parts of a record in a data file, by the documented format.
pub(super) const FRAME_HEADER_BYTES: u64 = frames::HEADER_BYTES as u64;
const PUT_FRAME_BYTES: u64 = FRAME_HEADER_BYTES + frames::PUT_KEY_OFFSET as u64;
const TOMBSTONE_FRAME_BYTES: u64 = FRAME_HEADER_BYTES + frames::TOMBSTONE_KEY_OFFSET as u64;

#[derive(Clone)]
pub(super) struct StoreHarness {
    pub(super) store: Store,
    pub(super) disk: CountingDisk,
    pub(super) dir: DiskPath,
    /// The next start uses them too.
    pub(super) options: StoreOptions,
    pub(super) model: Model,
    pub(super) workload: Workload,
    /// The batch that the store has handed out, and that the disk has not begun.
    pub(super) in_flight: Vec<DiskOp>,
}

impl StoreHarness {
    /// An empty store. [`tiny_options`] draws options for it.
    pub(super) fn new(drill: &mut Drill, options: StoreOptions) -> StoreHarness {
        drill.note(|| format!("an empty store opens with {options:?}"));
        let mut disk = CountingDisk::default();
        let dir = DiskPath::new("store").expect("the name is valid");
        let (store, _) = Store::open(&mut disk, &dir, None, options).expect("the disk is empty");
        StoreHarness {
            store,
            disk,
            dir,
            options,
            model: Model::new(),
            workload: Workload::draw(drill),
            in_flight: Vec::new(),
        }
    }

    /// The model's revision, compaction and number of keys.
    pub(super) fn state(&self) -> &State {
        self.model.state(self.model.last_index())
    }

    /// All keys of the model at a revision, in order.
    pub(super) fn keys_at(&self, revision: Revision) -> impl Iterator<Item = &KeyValue> {
        self.model.keys((b"\0", b"\0"), revision)
    }

    /// Whether reads or watches can still see one of the model's events after a compaction.
    pub(super) fn survives(&self, event: &Event, compacted: Revision) -> bool {
        let visible = || self.model.keys((&event.kv.key, &[]), compacted).next();
        event.kv.mod_revision >= compacted
            || visible().is_some_and(|kv| kv.mod_revision == event.kv.mod_revision)
    }

    /// Applies a random put, delete, transaction, grant or revocation.
    pub(super) fn write(&mut self, drill: &mut Drill) -> Checked {
        let request = self.workload.write(drill, &self.model);
        self.apply(drill, &request)
    }

    /// Compacts at a random revision, which is refused now and then.
    pub(super) fn compact(&mut self, drill: &mut Drill) -> Checked {
        let request = Workload::compaction(drill, &self.model);
        self.apply(drill, &request)
    }

    /// Gives a valid request to the store and to the model. Damage is a failure here.
    pub(super) fn apply(&mut self, drill: &mut Drill, request: &Request) -> Checked {
        drill.note(|| describe(request));
        let answer = execute(&mut self.store, &self.disk, request);
        self.check_answer(request, &answer)
    }

    /// Gives the model a request that the store has answered already.
    pub(super) fn check_answer(
        &mut self,
        request: &Request,
        answer: &Result<ResponseBody, Failure>,
    ) -> Checked {
        let expected = self.model.apply(None, request);
        let agree = match (answer, &expected) {
            (Ok(answer), Ok(expected)) => answer == expected,
            (Err(Failure::Refused(reason)), Err(Error::Store(expected))) => reason == expected,
            _ => false,
        };
        require(agree, "answer", || {
            format!("the store answers {answer:?}, and the model {expected:?}")
        })
    }

    /// Compares all keys at a readable revision with those of the model.
    pub(super) fn check_keys(&self, revision: Revision) -> Checked {
        let found = self.store.reader(&self.disk).range(&all_keys(revision));
        let agree = found.as_ref().is_ok_and(|found| found.kvs.iter().eq(self.keys_at(revision)));
        require(agree, "keys", || {
            let expected = Vec::from_iter(self.keys_at(revision));
            format!("at revision {revision} the store has {found:?}, and the model {expected:?}")
        })
    }

    /// Fails unless a figure is within its bounds. The case is the figure's name.
    pub(super) fn check_within(
        &self,
        case: &str,
        found: u64,
        bounds: RangeInclusive<u64>,
    ) -> Checked {
        require(bounds.contains(&found), case, || {
            format!("the figure '{case}' is {found}, and has to be within {bounds:?}")
        })
    }

    /// Takes the store's next batch, unless one is in flight. Returns whether one is in flight now.
    pub(super) fn begin_batch(&mut self) -> bool {
        if self.in_flight.is_empty() {
            self.in_flight = self.store.take_ops();
        }
        !self.in_flight.is_empty()
    }

    /// Carries out the batch in flight, if there is one, and tells the store.
    pub(super) fn finish_batch(&mut self) {
        let batch = std::mem::take(&mut self.in_flight);
        if !batch.is_empty() {
            DiskOp::execute_all(&batch, &mut self.disk).expect("a store's operations are valid");
            self.store.ops_done();
        }
    }

    /// Carries out all queued operations. Records below `flush_bytes` stay in memory.
    pub(super) fn flush(&mut self) {
        while self.begin_batch() {
            self.finish_batch();
        }
    }

    /// Makes all records durable, and returns their manifest.
    pub(super) fn checkpoint(&mut self) -> Manifest {
        let manifest = self.store.checkpoint(Bytes::new());
        self.flush();
        manifest
    }

    /// Sweeps and merges until the store is idle. Damage is a failure here.
    pub(super) fn settle(&mut self) -> Checked {
        let mut steps = (0..MAX_WORK_STEPS).map(|_| {
            self.flush();
            self.store.work(&self.disk, 1 << 16)
        });
        let last = steps.find(|progress| progress.is_idle || progress.damage.is_some());
        self.flush();
        require(last.as_ref().is_some_and(|it| it.is_idle), "settles", || {
            format!("the compaction does not come to its end: {last:?}")
        })
    }

    /// Takes a checkpoint, loses all that is not synced, and starts from the checkpoint.
    pub(super) fn reopen(&mut self, drill: &mut Drill) -> Checked {
        drill.note(|| "the store takes a checkpoint, loses power and starts again".to_owned());
        let manifest = self.checkpoint();
        self.disk.inner.power_loss(|_| false);
        self.open(&manifest)
    }

    /// Starts from a manifest whose files have to be intact. The model stays as it is.
    pub(super) fn open(&mut self, manifest: &Manifest) -> Checked {
        self.in_flight.clear();
        let opened = Store::open(&mut self.disk, &self.dir, Some(manifest), self.options);
        let report = opened.map(|(store, report)| {
            self.store = store;
            report
        });
        let is_intact = report.as_ref().is_ok_and(|it| it.rebuilt.len() + it.emptied.len() == 0);
        require(is_intact, "opens", || {
            format!("the files of a checkpoint are not intact: {report:?}")
        })
    }
}

/// Options with which a few dozen writes fill several segments and the cache.
pub(super) fn tiny_options(drill: &mut Drill) -> StoreOptions {
    StoreOptions {
        segment_bytes: drill.pick(&[128, 512, 1024, 2048, 8192]),
        flush_bytes: drill.pick(&[1, 128, 512, 4096]),
        cache_bytes: drill.pick(&[0, 0, 1024, 4096, 1 << 16]),
        changes_a_step: drill.pick(&[1, 2, 5, 16, 64, 4096]),
    }
}

/// Gives a request to a store, as a member would.
pub(super) fn execute(
    store: &mut Store,
    disk: &dyn Disk,
    request: &Request,
) -> Result<ResponseBody, Failure> {
    Ok(match request {
        Request::Range(range) => ResponseBody::Range(store.reader(disk).range(range)?),
        Request::Put(put) => ResponseBody::Put(store.applier(disk).put(put)?),
        Request::DeleteRange(delete) => {
            ResponseBody::DeleteRange(store.applier(disk).delete_range(delete)?)
        }
        Request::Txn(txn) => ResponseBody::Txn(store.applier(disk).txn(txn)?),
        Request::Compact(compact) => ResponseBody::Compact(store.compact(compact)?),
        &Request::Lease(LeaseRequest::Grant { id: Some(id), ttl }) => {
            let granted = store.grant_lease(&LeaseGrantRequest { id, ttl })?;
            ResponseBody::Lease(LeaseResponse::Granted(granted))
        }
        Request::Lease(LeaseRequest::Revoke(revoke)) => {
            ResponseBody::Lease(LeaseResponse::Revoked(store.applier(disk).revoke_lease(revoke)?))
        }
        other => unreachable!("no drill gives a store {other:?}"),
    })
}

/// A read of the whole keyspace.
pub(super) fn all_keys(revision: Revision) -> RangeRequest {
    RangeRequest {
        key: Bytes::from_static(b"\0"),
        range_end: Bytes::from_static(b"\0"),
        revision: Some(revision),
        ..RangeRequest::default()
    }
}

/// Numbers the events within their revisions, and keeps some of them.
pub(super) fn changes(events: &[Event], keep: &dyn Fn(&Event) -> bool) -> Vec<Change> {
    let revisions = events.chunk_by(|one, next| one.kv.mod_revision == next.kv.mod_revision);
    let numbered = revisions.flat_map(|events| events.iter().zip(0..));
    let change = |(event, sub): (&Event, u32)| Change {
        sub,
        is_deletion: event.kind == EventKind::Delete,
        kv: event.kv.clone(),
    };
    numbered.filter(|(event, _)| keep(event)).map(change).collect()
}

/// The size of a change in a data file.
pub(super) fn frame_bytes(event: &Event) -> u64 {
    match event.kind {
        EventKind::Put => put_bytes(&event.kv),
        EventKind::Delete => TOMBSTONE_FRAME_BYTES + event.kv.key.len() as u64,
    }
}

pub(super) fn put_bytes(kv: &KeyValue) -> u64 {
    PUT_FRAME_BYTES + (kv.key.len() + kv.value.len()) as u64
}

/// How far the index may be off about the size of records: one part in 128.
pub(super) fn rounding(bytes: u64) -> u64 {
    bytes / 128
}

/// A request in one line of a report.
pub(super) fn describe(request: &Request) -> String {
    const MAX_CHARACTERS: usize = 240;
    let unset = ["lease: None", "prev_kv: false", "ignore_value: false", "ignore_lease: false"];
    let text = format!("{request:?}");
    let text = unset.iter().fold(text, |text, field| text.replace(&format!(", {field}"), ""));
    text.chars().take(MAX_CHARACTERS).collect()
}
