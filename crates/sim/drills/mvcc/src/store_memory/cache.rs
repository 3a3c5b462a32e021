//! A cache keeps to its limit, and spares the disk most reads of a few hot keys.

use quorate_drill_kit::verdict::at_most;
use quorate_drill_kit::{Breach, Checked, Drill};
use quorate_mvcc::{RangeRequest, StoreOptions};

use crate::harness::{Request, SLACK, StoreHarness, Workload, all_keys, plain_put};

const STEPS: u32 = 12;
/// Together they may be twice as large as the cache.
const KEYS: u64 = 128;
const HOT_KEYS: u64 = 8;

pub(super) fn run(drill: &mut Drill) -> Checked {
    let limit = drill.magnitude(1 << 16..=1 << 18);
    let options = StoreOptions {
        segment_bytes: drill.pick(&[4096, 1 << 20]),
        flush_bytes: 1,
        cache_bytes: limit as usize,
        ..StoreOptions::default()
    };
    let mut harness = StoreHarness::new(drill, options);
    let value_bytes = drill.pick(&[0, limit / 64, limit / 64]);
    drill.note(|| format!("{KEYS} keys get about {value_bytes} bytes each"));
    for key in 0..KEYS {
        // Records at equal distances may all have the same hash.
        let value_bytes = value_bytes + drill.below(64);
        harness.apply_quietly(&plain_put(Workload::nth_key(key), value_bytes))?;
    }
    while drill.next_step(STEPS) {
        let huge = plain_put(Workload::nth_key(KEYS), drill.magnitude(0..=2 * limit));
        harness.apply(drill, &huge)?;
        harness.flush();
        read_keys(&mut harness, KEYS, 1)?;
        let first = drill.below(KEYS - HOT_KEYS);
        let lists = drill.one_in(6);
        drill.note(|| format!("keys from number {first} on are hot; lists come between: {lists}"));
        let list = Request::Range(RangeRequest { limit: KEYS, ..all_keys(None) });
        let mut reads = HOT_KEYS;
        // A cache may admit a record only at its second use, and may evict a hot one by chance.
        for _ in 0..SLACK {
            read_keys(&mut harness, first, HOT_KEYS)?;
            if lists {
                harness.apply_quietly(&list)?;
            }
            reads = read_keys(&mut harness, first, HOT_KEYS)?;
            if reads <= HOT_KEYS / 2 {
                break;
            }
        }
        drill.observe(reads);
        at_most("disk-reads-of-hot-keys", reads, HOT_KEYS - 1)?;
        at_most("memory-of-cache", harness.store.footprint().cache_bytes as u64, limit)?;
    }
    Ok(())
}

/// Reads keys one by one, and returns how many of them have needed the disk.
fn read_keys(harness: &mut StoreHarness, first: u64, count: u64) -> Result<u64, Breach> {
    let mut misses = 0;
    for key in (first..first + count).map(Workload::nth_key) {
        harness.disk.take_counts();
        harness.apply_quietly(&Request::Range(RangeRequest { key, ..RangeRequest::default() }))?;
        let reads = harness.disk.take_counts().reads;
        at_most("disk-reads-of-a-key", reads, SLACK)?;
        misses += reads.min(1);
    }
    Ok(misses)
}
