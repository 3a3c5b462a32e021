//! One store on a simulated disk, with the reference model beside it.
//!
//! A drill's requests go to both, whose answers have to agree. The disk does nothing until it is
//! told to.

mod frames;
mod model;
mod request;
mod workload;

use std::ops::RangeInclusive;

use bytes::Bytes;
pub(crate) use frames::{FRAME_HEADER_BYTES, frame_bytes, length_before, parse_body, put_bytes};
pub use frames::{Frame, frames};
pub(crate) use model::{Model, changes};
pub use quorate_drill_kit::RecordingDisk;
use quorate_drill_kit::verdict::{breach, failed, require_of, same};
use quorate_drill_kit::{Breach, Checked, Drill};
use quorate_mvcc::{
    CHANGE_WORK, Change, Damage, DeleteRangeRequest, KEY_WORK, KeyValue, Manifest, PutRequest,
    RECORD_WORK, RangeRequest, Revision, Store, StoreOptions,
};
use quorate_mvcc_reference::every_key;
use quorate_vfs::{DiskOp, DiskPath};
pub use request::{Outcome, Request, Response, execute};
pub(crate) use request::{show_options, show_range};
pub(crate) use workload::Workload;

/// The owner's state in a manifest.
pub const BESIDE: &[u8] = b"alarms";
/// A cost may be this many times what is needed: another design may take another pass or two.
pub(crate) const SLACK: u64 = 4;
/// The work of finding, fetching and indexing one record, without its bytes.
pub(crate) const ITEM_WORK: u64 = KEY_WORK + RECORD_WORK + CHANGE_WORK;
/// Far more steps than any work on a drill's store takes.
pub(crate) const MAX_STEPS: u32 = 50_000;
/// The highest revision to which `quorate restore` bumps a store.
const MAX_RESTORED_REVISION: u64 = (1 << 61) - 1;

#[derive(Clone)]
pub struct StoreHarness {
    pub store: Store,
    pub disk: RecordingDisk,
    pub dir: DiskPath,
    /// The next start uses them too.
    pub options: StoreOptions,
    pub(crate) model: Model,
    pub(crate) workload: Workload,
    /// The batch that the store has handed out, and that the disk has not begun.
    pub(crate) in_flight: Vec<DiskOp>,
    pub(crate) is_on_disk: bool,
}

impl StoreHarness {
    pub fn empty(options: StoreOptions) -> StoreHarness {
        let mut disk = RecordingDisk::default();
        let dir = DiskPath::new("store").expect("the name is valid");
        let (store, _) = Store::open(&mut disk, &dir, None, options).expect("the disk is empty");
        let model = Model::new();
        let workload = Workload::default();
        StoreHarness {
            store,
            disk,
            dir,
            options,
            model,
            workload,
            in_flight: Vec::new(),
            is_on_disk: true,
        }
    }

    /// An empty store, or one from a backup, whose revision and first version may have any size.
    pub(crate) fn new(drill: &mut Drill, options: StoreOptions) -> StoreHarness {
        drill.note(|| format!("a store opens{}", show_options(&options)));
        let mut harness = StoreHarness::empty(options);
        harness.workload = Workload::draw(drill);
        if drill.one_in(2) {
            let revision = before_overflow(drill, 30, MAX_RESTORED_REVISION).max(3);
            let version = before_overflow(drill, 3, revision - 1).max(2);
            drill.note(|| format!("it is restored at revision {revision}, with version {version}"));
            harness.model.restore(KeyValue {
                key: Workload::nth_key(0),
                create_revision: Revision(2),
                mod_revision: Revision(revision as i64),
                version: version as i64,
                ..KeyValue::default()
            });
            harness.store = harness.restored(harness.store.clone());
            harness.reopen().expect("a restored store opens");
        }
        harness
    }

    /// Gives an empty store the content of a harness that has applied no request yet.
    pub(crate) fn restored(&self, mut store: Store) -> Store {
        if let Some(event) = self.model.events.first() {
            let change = Change { sub: 0, is_deletion: false, kv: event.kv.clone() };
            store.import(change, event.kv.mod_revision).expect("the change is valid");
            store.finish_import(event.kv.mod_revision, &[]).expect("no lease can be refused");
        }
        store
    }

    pub(crate) fn move_to_memory(&mut self, drill: &mut Drill) {
        drill.note(|| "a store in memory takes its place".to_owned());
        self.store = self.restored(Store::new());
        self.is_on_disk = false;
    }

    /// Applies a random put, delete, transaction or request for a lease.
    pub(crate) fn write(&mut self, drill: &mut Drill) -> Checked {
        let request = self.workload.write(drill, &self.model);
        self.apply(drill, &request)
    }

    /// Compacts at a random revision, which is refused now and then.
    pub(crate) fn compact(&mut self, drill: &mut Drill) -> Checked {
        let request = Workload::compaction(drill, &self.model);
        self.apply(drill, &request)
    }

    pub(crate) fn apply(&mut self, drill: &mut Drill, request: &Request) -> Checked {
        drill.note(|| request.to_string());
        self.apply_quietly(request)
    }

    /// Gives a request to the store and to the model. Damage is a failure here.
    pub(crate) fn apply_quietly(&mut self, request: &Request) -> Checked {
        same("answer", execute(&mut self.store, &self.disk, request), self.model.apply(request))
    }

    /// Compares all keys at a readable revision with those of the model.
    pub(crate) fn check_keys(&self, revision: Revision) -> Checked {
        let found =
            self.store.reader(&self.disk).range(&all_keys(Some(revision))).map_err(failed)?;
        same("keys", Vec::from_iter(&found.kvs), self.model.keys_at(revision).collect())
    }

    /// Compares the table of leases, which it reads one lease at a time.
    pub(crate) fn check_leases(&self) -> Checked {
        let table = self.store.leases();
        let mut previous = None;
        for (id, lease) in self.model.leases() {
            same("lease", table.after(previous.replace(id)).next(), Some((id, lease)))?;
            let keys =
                self.model.history.attached(id, self.model.state.revision).map(|kv| &kv.key[..]);
            same("keys-of-lease", Vec::from_iter(table.keys(id)), keys.collect())?;
        }
        let size = (self.model.leases().count(), previous.is_none());
        same("number-of-leases", (table.len(), table.is_empty()), size)
    }

    /// Takes the store's next batch, unless one is in flight. Returns whether one is in flight now.
    pub fn begin_batch(&mut self) -> bool {
        if self.in_flight.is_empty() {
            self.in_flight = self.store.take_ops();
        }
        !self.in_flight.is_empty()
    }

    /// Carries out the batch in flight, if there is one, and tells the store.
    pub fn finish_batch(&mut self) {
        let batch = std::mem::take(&mut self.in_flight);
        if !batch.is_empty() {
            DiskOp::execute_all(&batch, &mut self.disk).expect("a store's operations are valid");
            self.store.ops_done();
        }
    }

    /// Carries out all queued operations. Records below `flush_bytes` stay in memory.
    pub fn flush(&mut self) {
        while self.begin_batch() {
            self.finish_batch();
        }
    }

    /// Makes all records durable, and returns their manifest.
    pub fn checkpoint(&mut self) -> Manifest {
        let manifest = self.store.checkpoint(Bytes::from_static(BESIDE));
        self.flush();
        manifest
    }

    /// Sweeps and merges as far as damage allows, and returns the damage that the store has met.
    pub(crate) fn work_until_idle(&mut self) -> Result<Vec<Damage>, Breach> {
        let mut reports = Vec::new();
        for _ in 0..MAX_STEPS {
            let progress = self.store.work(&self.disk, 1 << 16);
            self.flush();
            reports.extend(progress.damage);
            if progress.is_idle {
                return Ok(reports);
            }
        }
        Err(breach("endless-work", "the store's sweeps and merges do not end".to_owned()))
    }

    /// Sweeps and merges until the store is idle. Damage is a failure here.
    pub fn settle(&mut self) -> Checked {
        same("false-damage", self.work_until_idle()?, Vec::new())
    }

    /// May leave a sweep or a merge half done, and a batch in flight.
    pub(crate) fn work_a_while(&mut self, drill: &mut Drill) -> Checked {
        let steps = drill.magnitude(1..=64);
        drill.note(|| format!("{steps} steps of background work"));
        for _ in 0..steps {
            self.finish_batch();
            same("false-damage", self.store.work(&self.disk, 300).damage, None)?;
            self.begin_batch();
        }
        Ok(())
    }

    /// Takes a checkpoint, loses all that is not synced, and starts from the checkpoint.
    pub fn reopen(&mut self) -> Checked {
        let manifest = self.checkpoint();
        self.disk.inner.power_loss(|_| false);
        self.open(&manifest)
    }

    /// Starts from a manifest whose files have to be intact. The model stays as it is.
    pub fn open(&mut self, manifest: &Manifest) -> Checked {
        self.in_flight.clear();
        let opened = Store::open(&mut self.disk, &self.dir, Some(manifest), self.options);
        let (store, report) = opened.map_err(failed)?;
        self.store = store;
        require_of(report.rebuilt.len() + report.emptied.len() == 0, "checkpoint-intact", &report)
    }
}

/// A number of any size, which is often just below the end of some type of integer.
fn before_overflow(drill: &mut Drill, max_distance: u64, max: u64) -> u64 {
    let any = drill.magnitude(1..=max);
    let end = drill.pick(&[any, any, max, 1 << 8, 1 << 16, 1 << 31, 1 << 32]);
    end.min(max).saturating_sub(drill.within(0..=max_distance))
}

/// Mostly one of the values that make a short drill eventful, and otherwise any legal one.
pub(crate) fn mostly(drill: &mut Drill, usual: &[u64], legal: RangeInclusive<u64>) -> u64 {
    if drill.one_in(6) { drill.magnitude(legal) } else { drill.pick(usual) }
}

/// Options with which a few dozen writes mostly fill several segments and the cache.
pub(crate) fn draw_options(drill: &mut Drill) -> StoreOptions {
    let max_segment = StoreOptions::MAX_SEGMENT_BYTES.into();
    StoreOptions {
        segment_bytes: mostly(drill, &[128, 512, 1024, 2048, 8192], 1..=max_segment) as u32,
        flush_bytes: mostly(drill, &[1, 128, 512, 4096], 1..=u32::MAX.into()) as u32,
        // A store allocates in proportion to this.
        cache_bytes: mostly(drill, &[0, 0, 1024, 4096, 1 << 16], 0..=1 << 20) as usize,
        changes_a_step: mostly(drill, &[1, 2, 5, 16, 64, u64::MAX], 1..=1 << 20) as usize,
    }
}

/// A read of the whole keyspace.
pub fn all_keys(revision: Option<Revision>) -> RangeRequest {
    RangeRequest { revision, ..every_key() }
}

/// A put that needs no older record.
pub(crate) fn plain_put(key: Bytes, value_bytes: u64) -> Request {
    let value = vec![b'v'; value_bytes as usize].into();
    Request::Put(PutRequest { key, value, ..PutRequest::default() })
}

/// A deletion of all keys from this one on.
pub(crate) fn delete_from(key: Bytes) -> DeleteRangeRequest {
    DeleteRangeRequest { key, range_end: Bytes::from_static(b"\0"), prev_kv: false }
}
