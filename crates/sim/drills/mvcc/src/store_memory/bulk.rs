//! More keys, changes in a revision, and segments than small integers can count.
//!
//! The model would be too slow for so many, so the drill compares only their numbers.

use quorate_drill_kit::verdict::{at_most, failed, same};
use quorate_drill_kit::{Checked, Drill};
use quorate_mvcc::{
    Deleted, Deletion, LeaseGrantRequest, LeaseId, LeaseRevokeRequest, LeaseRevokeResponse,
    PutRequest, RangeRequest, SortOrder, StoreOptions, Ttl,
};

use crate::harness::{ITEM_WORK, StoreHarness, all_keys};

/// Room for this many records takes about a megabyte, which no member misses.
const SPARE_RECORDS: usize = 8_192;

pub(super) fn run(drill: &mut Drill) -> Checked {
    let count = drill.weighted(&[(4, 1 << 8), (2, 1 << 12), (1, 1 << 16)]) + drill.below(100);
    let segment_bytes = drill.pick(&[count as u32 / 5, 1 << 30]);
    let mut harness =
        StoreHarness::empty(StoreOptions { segment_bytes, ..StoreOptions::default() });
    drill.note(|| format!("a lease gets {count} keys, in segments of {segment_bytes} bytes"));
    let StoreHarness { store, disk, .. } = &mut harness;
    let id = LeaseId::from_wire(drill.next_u64() as i64 | 1).expect("the id is not zero");
    store.grant_lease(&LeaseGrantRequest { id, ttl: Ttl(1) }).map_err(failed)?;
    let mut put = PutRequest { lease: Some(id), ..PutRequest::default() };
    for number in 0..count {
        put.key = bytes::Bytes::copy_from_slice(&number.to_be_bytes());
        store.put(&put).map_err(failed)?;
    }
    let full = store.revision();
    same("key-count", store.key_count(), count)?;

    let work = drill.magnitude(16 * ITEM_WORK..=u64::MAX);
    drill.note(|| format!("it is revoked in parts of {work} units, and the store restarts"));
    let revoke = LeaseRevokeRequest { id, grant: None };
    store.applier(disk).begin_long_write(Deletion::Revocation(&revoke)).map_err(failed)?;
    let end = (0..count).find_map(|_| store.applier(disk).write_part(work).transpose());
    let response = LeaseRevokeResponse { revision: full.next(), deleted: count };
    same("answer-in-parts", end, Some(Ok(Deleted::Revocation(response))))?;
    // The burst has waited in memory. Only the newest revision may stay there once it is written.
    store.put(&PutRequest { lease: None, ..put.clone() }).map_err(failed)?;
    harness.checkpoint();
    at_most("memory-of-records", harness.store.footprint().records.capacity, SPARE_RECORDS)?;
    harness.reopen()?;
    same("key-count", harness.store.key_count(), 1)?;
    let last = RangeRequest { limit: 1, sort_order: SortOrder::Descend, ..all_keys(Some(full)) };
    let found = harness.store.reader(&harness.disk).range(&last).map_err(failed)?;
    same("last-key", (found.count, found.kvs.first().map(|kv| &kv.key)), (count, Some(&put.key)))
}
