//! Counts the disk reads of single keys, to see what the cache keeps and what it leaves out.

use std::ops::RangeInclusive;

use quorate_drill::{Breach, Checked};
use quorate_member::Request;
use quorate_mvcc::{KEY_WORK, PutRequest, RECORD_WORK, RangeRequest, StoreOptions};

use crate::store_harness::{StoreHarness, Workload, put_bytes, rounding};
use quorate_drill::Drill;
use quorate_drill::verdict::require;

const STEPS: u32 = 80;
const KEYS: u64 = 12;
/// A roomy cache gets this many small records.
const WORKING_SET: u64 = 60;

pub(super) fn run(drill: &mut Drill) -> Checked {
    if drill.one_in(3) { roomy_cache(drill) } else { crowded_cache(drill) }
}

/// A cache that is far larger than the data serves most of it, whatever its hashes are.
fn roomy_cache(drill: &mut Drill) -> Checked {
    let mut options = StoreOptions::default();
    options.cache_bytes >>= drill.pick(&[0, 4, 5, 5]);
    let mut harness = StoreHarness::new(drill, options);
    for key in 0..WORKING_SET {
        // The rounding of a record's size carries just below a power of two.
        let sizes = drill.pick(&[0..=500, 0..=500, 960..=968]);
        put(&mut harness, drill, key, sizes)?;
    }
    require(!harness.store.has_ops(), "defaults", || {
        "by default, a few small writes fill a batch or a segment".to_owned()
    })?;
    harness.checkpoint();
    // New keys may come from an import, which must not evict the records in use.
    for expected in [WORKING_SET..=WORKING_SET, 0..=WORKING_SET / 3] {
        let reads = (0..WORKING_SET).map(|key| get(&mut harness, drill, key));
        let reads = reads.sum::<Result<u64, Breach>>()?;
        harness.check_within("reads-of-working-set", reads, expected)?;
    }
    // Reading what is cached copies nothing while the cache has room.
    get(&mut harness, drill, 0)?;
    let bytes = harness.store.cached_bytes() as u64;
    get(&mut harness, drill, 0)?;
    harness.check_within("cached-bytes", harness.store.cached_bytes() as u64, bytes..=bytes)
}

/// A cache for about five records keeps the two that were used last, and no huge one.
fn crowded_cache(drill: &mut Drill) -> Checked {
    let limit = drill.pick(&[4096, 5000, 8192]);
    let options = StoreOptions {
        segment_bytes: drill.pick(&[1, 4096, 1 << 20]),
        flush_bytes: 1,
        cache_bytes: limit as usize,
        ..StoreOptions::default()
    };
    let mut harness = StoreHarness::new(drill, options);
    let sizes = limit / 7..=limit / 6;
    put(&mut harness, drill, KEYS, limit / 2..=limit)?;
    for key in 0..KEYS {
        put(&mut harness, drill, key, sizes.clone())?;
        harness.flush();
        get(&mut harness, drill, key)?;
    }
    let mut recent = [KEYS - 2, KEYS - 1];
    while drill.next_step(STEPS) {
        let key = if drill.one_in(2) { recent[0] } else { drill.within(0..=KEYS) };
        if key == KEYS {
            let reads = get(&mut harness, drill, key)?;
            harness.check_within("reads-of-huge-record", reads, 1..=1)?;
            continue;
        }
        if drill.one_in(8) {
            put(&mut harness, drill, key, sizes.clone())?;
            harness.flush();
        } else {
            let reads = get(&mut harness, drill, key)?;
            harness.check_within(
                "reads-of-record",
                reads,
                0..=u64::from(!recent.contains(&key)),
            )?;
        }
        recent = [recent[1], key];
        let bytes = harness.store.cached_bytes() as u64;
        harness.check_within("cached-bytes", bytes, limit * 3 / 4..=limit)?;
        let allocated = harness.store.footprint().cache_bytes as u64;
        harness.check_within("cache-allocation", allocated, bytes..=limit)?;
    }
    Ok(())
}

fn put(
    harness: &mut StoreHarness,
    drill: &mut Drill,
    key: u64,
    value_bytes: RangeInclusive<u64>,
) -> Checked {
    let value = vec![b'a' + (key % 26) as u8; drill.within(value_bytes) as usize].into();
    let put = PutRequest { key: Workload::nth_key(key), value, ..PutRequest::default() };
    harness.apply(drill, &Request::Put(put))
}

/// Reads a key, and returns the number of disk reads. Its work does not depend on the cache.
fn get(harness: &mut StoreHarness, drill: &mut Drill, key: u64) -> Result<u64, Breach> {
    let key = Workload::nth_key(key);
    let bytes = harness.model.keys((&key, &[]), harness.state().revision).map(put_bytes).sum();
    let work = KEY_WORK + RECORD_WORK + bytes;
    let owners_work = drill.below(100);
    let budget = harness.store.budget(owners_work + work + rounding(bytes) + 1);
    harness.store.count_work(owners_work);
    harness.disk.take_counts();
    harness.apply(drill, &Request::Range(RangeRequest { key, ..RangeRequest::default() }))?;
    harness.check_within("budget-left", budget.left(&harness.store), 1..=rounding(bytes) + 1)?;
    let counts = harness.disk.take_counts();
    drill.observe(counts);
    harness.check_within("bytes-of-read", counts.read_bytes, 0..=bytes + rounding(bytes))?;
    Ok(counts.reads)
}
