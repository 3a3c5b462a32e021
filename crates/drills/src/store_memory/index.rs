//! Fills and empties an index in bulk, and judges the work of its sweeps, counts and walks.

use bytes::Bytes;
use quorate_drill::{Breach, Checked};
use quorate_member::Request;
use quorate_mvcc::{
    ChunkFootprint, DeleteRangeRequest, EventKind, KEY_WORK, MAX_CHUNK_BYTES, MAX_CHUNK_KEYS,
    PutRequest, RECORD_WORK, RangeRequest, Revision, Store, StoreOptions,
};
use quorate_oracle::etcd_model::contains;

use super::chunks::{self, Key, MAX_QUEUE_FACTOR};
use crate::store_harness::{StoreHarness, Workload, execute};
use quorate_drill::Drill;
use quorate_drill::verdict::require;

const STEPS: u32 = 24;
/// The queue of records in memory may always have room for this many.
const SPARE_RECORDS: usize = 1024;
/// Long keys have two runs of this length, of which neighbours share the first.
const PADDING_BYTES: usize = MAX_CHUNK_BYTES / 32;

struct IndexDrill {
    harness: StoreHarness,
    is_on_disk: bool,
    has_long_keys: bool,
    /// What the index has to hold, in order.
    keys: Vec<Key>,
    /// How many of the model's events `keys` reflects.
    events: usize,
    chunks: Vec<ChunkFootprint>,
}

type Action = fn(&mut IndexDrill, &mut Drill) -> Checked;

pub(super) fn run(drill: &mut Drill) -> Checked {
    let mut index = IndexDrill::new(drill);
    let actions: [(u64, Action); 5] = [
        (4, IndexDrill::put_many),
        (5, IndexDrill::delete),
        (4, IndexDrill::compact),
        (6, IndexDrill::read),
        (u64::from(index.is_on_disk), IndexDrill::restart),
    ];
    index.put_many(drill)?;
    while drill.next_step(STEPS) {
        drill.weighted(&actions)(&mut index, drill)?;
    }
    drill.observe(index.chunks.len());
    index.harness.check_keys(index.harness.state().revision)
}

impl IndexDrill {
    fn new(drill: &mut Drill) -> IndexDrill {
        let changes_a_step = drill.pick(&[7, 100, 4096]);
        let options = StoreOptions { changes_a_step, cache_bytes: 0, ..StoreOptions::default() };
        let mut harness = StoreHarness::new(drill, options);
        let is_on_disk = drill.one_in(2);
        if !is_on_disk {
            drill.note(|| "a store in memory takes its place".to_owned());
            harness.store = Store::new();
        }
        let has_long_keys = drill.one_in(3);
        harness.workload.keys = if has_long_keys { 100 } else { 4 * MAX_CHUNK_KEYS as u64 };
        let chunks = harness.store.footprint().chunks;
        IndexDrill { harness, is_on_disk, has_long_keys, keys: Vec::new(), events: 0, chunks }
    }

    /// Long keys have a round length, so that their sum can equal a chunk's limit.
    fn name(&self, number: u64) -> Bytes {
        if !self.has_long_keys {
            return Workload::nth_key(number);
        }
        let runs = [number / 24, number % 24].map(|digit| [b'a' + digit as u8; PADDING_BYTES]);
        runs.concat().into()
    }

    fn put_many(&mut self, drill: &mut Drill) -> Checked {
        let all = self.harness.workload.keys;
        let count = if self.keys.is_empty() { all / 2 } else { drill.pick(&[1, 12, all / 6]) };
        let first = drill.below(all);
        let stride = drill.pick(&[1, 1, 2, 37, all - 1, u64::from(count > 12)]);
        drill.note(|| format!("{count} puts from key {first} on, at strides of {stride} in {all}"));
        let names = Vec::from_iter((0..count).map(|at| self.name((first + at * stride) % all)));
        let are_appended =
            self.keys.last().map(|key| &key.name).into_iter().chain(&names).is_sorted();
        for key in names {
            let request = Request::Put(PutRequest { key, ..PutRequest::default() });
            let answer = execute(&mut self.harness.store, &self.harness.disk, &request);
            self.harness.check_answer(&request, &answer)?;
        }
        let before = self.follow()?;
        chunks::check_splits(drill, &self.keys, [&before, &self.chunks], are_appended)
    }

    /// A range of about a chunk, which often begins or ends with one.
    fn draw_range(&self, drill: &mut Drill) -> (Bytes, Bytes) {
        let mut bounds = vec![0];
        for chunk in &self.chunks {
            bounds.push(bounds[bounds.len() - 1] + chunk.keys.len as u64);
        }
        let mut ends = [(); 2].map(|()| {
            let bound = drill.pick(&bounds);
            let choices = [drill.around(bound), drill.within(0..=self.keys.len() as u64)];
            drill.pick(&choices) as usize
        });
        ends.sort_unstable();
        ends.map(|at| self.keys.get(at).map_or("z".into(), |key| key.name.clone())).into()
    }

    fn delete(&mut self, drill: &mut Drill) -> Checked {
        let (key, range_end) = self.draw_range(drill);
        let delete = DeleteRangeRequest { key, range_end, prev_kv: false };
        self.harness.apply(drill, &Request::DeleteRange(delete))?;
        self.follow().map(drop)
    }

    fn restart(&mut self, drill: &mut Drill) -> Checked {
        self.harness.checkpoint();
        self.follow()?;
        self.harness.reopen(drill)?;
        self.follow().map(drop)
    }

    fn changes(&self) -> u64 {
        self.keys.iter().map(|key| key.changes.len() as u64).sum()
    }

    /// A sweep pays for each key and each dropped change. A step may split one key's work.
    fn compact(&mut self, drill: &mut Drill) -> Checked {
        let previous = self.harness.state().compacted;
        let work_before = self.harness.store.work_done();
        self.harness.compact(drill)?;
        let compacted = self.harness.state().compacted;
        if compacted == previous {
            return Ok(());
        }
        let keys_and_changes = self.keys.len() as u64 + self.changes();
        self.keys.retain_mut(|key| {
            let past = key.changes.partition_point(|(revision, _)| *revision <= compacted);
            let stays = key.changes[..past].last().is_some_and(|it| it.1 || it.0 == compacted);
            key.changes.drain(..past - usize::from(stays));
            !key.changes.is_empty()
        });
        let units = keys_and_changes - self.changes();
        let harness = &mut self.harness;
        harness.settle()?;
        let pauses = units / (harness.options.changes_a_step as u64 - 1);
        let work = harness.store.work_done() - work_before;
        harness.check_within("keys-swept", work / KEY_WORK, units - pauses..=units + pauses)?;
        let before = self.follow()?;
        chunks::check_joins(drill, &self.keys, [&before, &self.chunks])
    }

    /// Enters the model's new events, and judges the memory. Returns the chunks from before.
    fn follow(&mut self) -> Result<Vec<ChunkFootprint>, Breach> {
        for event in &self.harness.model.events[self.events..] {
            let revision = event.kv.mod_revision;
            let at = self.keys.binary_search_by(|key| key.name.cmp(&event.kv.key)).unwrap_or_else(
                |at| {
                    let name = event.kv.key.clone();
                    self.keys.insert(
                        at,
                        Key { name, changes: Vec::new(), created_or_deleted: revision },
                    );
                    at
                },
            );
            self.keys[at].changes.push((revision, event.kind == EventKind::Put));
            if event.kv.version <= 1 {
                self.keys[at].created_or_deleted = revision;
            }
        }
        self.events = self.harness.model.events.len();
        let footprint = self.harness.store.footprint();
        let records = footprint.records;
        let is_tight = records.capacity <= MAX_QUEUE_FACTOR * records.len + SPARE_RECORDS
            && (self.is_on_disk || records.len as u64 == self.changes());
        require(is_tight, "records-in-memory", || {
            format!("the records of {} changes take {records:?}", self.changes())
        })?;
        chunks::check_sizes(&self.keys, &footprint.chunks)?;
        Ok(std::mem::replace(&mut self.chunks, footprint.chunks))
    }

    /// A count walks only the chunks that have changed since its revision. A list of the present
    /// skips those in which no key exists.
    fn read(&mut self, drill: &mut Drill) -> Checked {
        let (key, range_end) = self.draw_range(drill);
        let parts = chunks::divide(&self.keys, &self.chunks);
        let created_or_deleted =
            |keys: &[Key]| keys.iter().map(|key| key.created_or_deleted).max().unwrap_or_default();
        let boundary = created_or_deleted(drill.pick(&parts));
        let state = self.harness.state();
        let oldest = state.compacted.max(Revision::INITIAL);
        let revision =
            Revision(drill.around(boundary.0 as u64) as i64).clamp(oldest, state.revision);
        let has_other_keys = created_or_deleted(&self.keys) > revision;
        let mut min = 0;
        let mut max = 0;
        let mut listed = 0;
        for part in parts {
            let within = part.iter().filter(|it| contains((&key, &range_end), &it.name));
            let work = within.count() as u64 * KEY_WORK;
            let newest = || part.iter().filter_map(|key| key.changes.last());
            min += work * u64::from(created_or_deleted(part) > revision);
            max += work * u64::from(has_other_keys && newest().any(|(at, _)| *at > revision));
            listed += work * u64::from(newest().any(|(_, exists)| *exists));
        }
        let existing = self.harness.model.keys((&key, &range_end), state.revision);
        let returned: u64 = existing.map(|kv| RECORD_WORK + kv.key.len() as u64).sum();
        let list = RangeRequest { key, range_end, keys_only: true, ..RangeRequest::default() };
        let count = RangeRequest { revision: Some(revision), count_only: true, ..list.clone() };
        let work = self.work_of(drill, count)?;
        self.harness.check_within("work-of-count", work, min..=max)?;
        let expected = if returned == 0 { 0 } else { listed + returned };
        let work = self.work_of(drill, list)?;
        self.harness.check_within("work-of-list", work, expected..=expected)
    }

    fn work_of(&mut self, drill: &mut Drill, read: RangeRequest) -> Result<u64, Breach> {
        let before = self.harness.store.work_done();
        self.harness.apply(drill, &Request::Range(read))?;
        Ok(self.harness.store.work_done() - before)
    }
}
