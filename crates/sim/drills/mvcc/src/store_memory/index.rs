//! Fills and empties an index in bulk, and bounds its memory and the work of sweeps and pages.

use std::cmp::Ordering;

use bytes::Bytes;
use quorate_drill_kit::verdict::{at_most, failed, require, same};
use quorate_drill_kit::{Checked, Drill};
use quorate_mvcc::{
    ChunkFootprint, DeleteRangeRequest, KEY_WORK, MAX_CHUNK_BYTES, MAX_CHUNK_KEYS, RangeRequest,
    ResponseOp, Revision, SortOrder, StoreOptions,
};

use crate::harness::{ITEM_WORK, Request, SLACK, StoreHarness, Workload, plain_put};

const STEPS: u32 = 24;
/// A buffer or a chunk may be this many times larger than its content.
const MAX_SPARE_FACTOR: usize = 16;

struct IndexDrill {
    harness: StoreHarness,
    has_long_keys: bool,
    /// The positions of the model's events that are still readable, up to `seen`.
    readable: Vec<usize>,
    seen: usize,
    chunks: Vec<ChunkFootprint>,
}

type Action = fn(&mut IndexDrill, &mut Drill) -> Checked;

pub(super) fn run(drill: &mut Drill) -> Checked {
    let changes_a_step = drill.pick(&[7, 100, 4096]);
    let options = StoreOptions { changes_a_step, cache_bytes: 0, ..StoreOptions::default() };
    let mut harness = StoreHarness::new(drill, options);
    if drill.one_in(3) {
        harness.move_to_memory(drill);
    }
    let has_long_keys = drill.one_in(3);
    harness.workload.keys = if has_long_keys { 100 } else { 4 * MAX_CHUNK_KEYS as u64 };
    let actions: [(u64, Action); 5] = [
        (4, IndexDrill::put_many),
        (5, IndexDrill::delete),
        (4, IndexDrill::compact),
        (8, IndexDrill::read),
        (u64::from(harness.is_on_disk), IndexDrill::restart),
    ];
    let mut index =
        IndexDrill { harness, has_long_keys, readable: vec![], seen: 0, chunks: vec![] };
    index.put_many(drill)?;
    while drill.next_step(STEPS) {
        drill.weighted(&actions)(&mut index, drill)?;
    }
    drill.observe(index.chunks.len());
    index.harness.check_keys(index.harness.model.state.revision)
}

impl IndexDrill {
    /// Long keys have two runs of a letter, of which neighbours share the first.
    fn name(&self, number: u64) -> Bytes {
        if !self.has_long_keys {
            return Workload::nth_key(number);
        }
        [number / 24, number % 24].map(|it| [b'a' + it as u8; MAX_CHUNK_BYTES / 32]).concat().into()
    }

    fn put_many(&mut self, drill: &mut Drill) -> Checked {
        let all = self.harness.workload.keys;
        let count = if self.readable.is_empty() { all / 2 } else { drill.pick(&[1, 12, all / 6]) };
        let first = drill.below(all);
        let stride = drill.pick(&[0, 1, 1, 2, 37, all - 1]);
        drill.note(|| format!("{count} puts from key {first} on, at strides of {stride} in {all}"));
        for at in 0..count {
            self.harness.apply_quietly(&plain_put(self.name((first + at * stride) % all), 0))?;
        }
        self.check_memory(drill)
    }

    /// A range that often begins or ends with a chunk.
    fn draw_range(&self, drill: &mut Drill) -> (Bytes, Bytes) {
        let mut ends = [(); 2].map(|()| match drill.any(&self.chunks[1..]) {
            Some(chunk) if drill.one_in(3) => chunk.fence.clone().into(),
            _ if drill.one_in(4) => drill.pick(&["a", "z"]).into(),
            _ => self.name(drill.below(self.harness.workload.keys)),
        });
        ends.sort();
        ends.into()
    }

    fn delete(&mut self, drill: &mut Drill) -> Checked {
        let (key, range_end) = self.draw_range(drill);
        let delete = DeleteRangeRequest { key, range_end, prev_kv: false };
        self.harness.apply(drill, &Request::DeleteRange(delete))?;
        self.check_memory(drill)
    }

    fn restart(&mut self, drill: &mut Drill) -> Checked {
        drill.note(|| "the store restarts".to_owned());
        self.harness.reopen()?;
        self.check_memory(drill)
    }

    /// A sweep takes short steps, and looks at each change a few times. Reads may come between.
    fn compact(&mut self, drill: &mut Drill) -> Checked {
        self.harness.compact(drill)?;
        let StoreHarness { store, disk, options, .. } = &mut self.harness;
        let mut held = held_changes(&store.footprint().chunks);
        for _ in 0..drill.within(1..=3) {
            let work_before = store.work_done();
            store.work(disk, 1);
            let dropped = held - held_changes(&store.footprint().chunks);
            held -= dropped;
            at_most("changes-of-sweep-step", dropped, 2 * options.changes_a_step)?;
            at_most("sweep-is-metered", dropped as u64, store.work_done() - work_before)?;
        }
        self.read(drill)?;
        let StoreHarness { store, disk, options, model, .. } = &mut self.harness;
        for _ in 0..SLACK as usize * (1 + 2 * held / options.changes_a_step) {
            store.work(disk, 1);
        }
        require(store.has_swept(), "slow-sweep", || "a sweep takes far too many steps".to_owned())?;
        self.readable.retain(|at| model.survives(&model.events[*at], model.state.compacted));
        self.harness.settle()?;
        self.check_memory(drill)
    }

    /// The index holds the readable history and no more, in chunks whose size keeps writes fast.
    fn check_memory(&mut self, drill: &mut Drill) -> Checked {
        self.readable.extend(self.seen..self.harness.model.events.len());
        self.seen = self.harness.model.events.len();
        let footprint = self.harness.store.footprint();
        let chunks = footprint.chunks;
        at_most("changes-in-index", held_changes(&chunks), self.readable.len())?;
        if !self.harness.is_on_disk {
            at_most("records-in-memory", footprint.records.len, self.readable.len())?;
        }
        for chunk in &chunks {
            let room = MAX_SPARE_FACTOR * chunk.suffixes.len + 2 * MAX_CHUNK_BYTES;
            at_most("memory-of-suffixes", chunk.suffixes.capacity, room)?;
            let room = MAX_SPARE_FACTOR * chunk.ends.len + 2 * MAX_CHUNK_KEYS;
            at_most("memory-of-ends", chunk.ends.capacity, room)?;
            at_most("keys-of-chunk", chunk.keys.len, 2 * MAX_CHUNK_KEYS)?;
            at_most("bytes-of-chunk", chunk.suffixes.len, 2 * MAX_CHUNK_BYTES)?;
            for older in &chunk.older_changes {
                at_most("memory-of-a-key", older.capacity, MAX_SPARE_FACTOR * (older.len + 4))?;
            }
        }
        let keys: usize = chunks.iter().map(|chunk| chunk.keys.len).sum();
        let of_full_chunk = MAX_CHUNK_KEYS.min(MAX_CHUNK_BYTES / self.name(0).len());
        at_most("number-of-chunks", chunks.len(), 3 + MAX_SPARE_FACTOR * keys / of_full_chunk)?;
        let allocated = chunks.iter().map(|chunk| chunk.keys.capacity).sum();
        at_most("memory-of-keys", allocated, MAX_SPARE_FACTOR * keys + 2 * MAX_CHUNK_KEYS)?;
        match chunks.len().cmp(&self.chunks.len().max(1)) {
            Ordering::Less => drill.mark("store-memory-drill:chunks-joined"),
            Ordering::Equal => {}
            _ if self.has_long_keys => drill.mark("store-memory-drill:split-by-bytes"),
            _ => drill.mark("store-memory-drill:split-by-keys"),
        }
        self.chunks = chunks;
        Ok(())
    }

    /// A page with its count must not walk its whole range, or listing by pages would be quadratic.
    fn read(&mut self, drill: &mut Drill) -> Checked {
        let (key, range_end) = self.draw_range(drill);
        let model = &self.harness.model;
        let age = drill.magnitude(0..=(model.state.revision.0 - model.oldest().0) as u64);
        let revision = Revision(model.state.revision.0 - drill.pick(&[0, age, age]) as i64);
        let later =
            model.events.len() - model.events.partition_point(|it| it.kv.mod_revision <= revision);
        let indexed: u64 = self.chunks.iter().map(|chunk| chunk.keys.len as u64).sum();
        // It may pass deleted keys, and walk a chunk for each later change and one more.
        let walked = indexed - model.state.key_count + ((1 + later) * MAX_CHUNK_KEYS) as u64;
        let allowed = walked * KEY_WORK + SLACK * (ITEM_WORK + self.name(0).len() as u64);
        let sort_order = drill.pick(&[SortOrder::None, SortOrder::Descend]);
        let revision = Some(revision);
        let page =
            RangeRequest { key, range_end, revision, limit: 1, sort_order, ..Default::default() };
        let before = self.harness.store.work_done();
        self.harness.apply(drill, &Request::Range(page.clone()))?;
        let StoreHarness { store, disk, .. } = &mut self.harness;
        at_most("work-of-page", store.work_done() - before, allowed)?;

        let mut scan = store.scan_range(&page).map_err(failed)?;
        let mut parts = Vec::new();
        let budget = drill.within(8..=300) * KEY_WORK;
        for _ in 0..SLACK * (2 + indexed * KEY_WORK / budget) {
            if !scan.is_done() {
                scan.step(store, disk, store.budget(budget), &mut parts).map_err(failed)?;
            }
        }
        let at_once = store.reader(disk).range(&page).ok().map(ResponseOp::Range);
        same("page-in-steps", scan.is_done().then(|| scan.response(parts)), at_once)
    }
}

fn held_changes(chunks: &[ChunkFootprint]) -> usize {
    let buffers = chunks.iter().flat_map(|chunk| chunk.older_changes.iter().chain([&chunk.keys]));
    buffers.map(|buffer| buffer.len).sum()
}
