//! The checks that several trials share: of a store's content, its directory, and its reads.

use quorate_drill_kit::verdict::{at_most, require_of, same};
use quorate_drill_kit::{Checked, Drill};
use quorate_mvcc::{Change, HistoryReader, Revision, SegmentId, inspect};
use quorate_vfs::{DiskPath, ReadDisk};

use crate::harness::{Request, SLACK, StoreHarness, changes, delete_from, plain_put};

/// The model's changes that its last compaction has left.
pub(super) fn history(harness: &StoreHarness) -> Vec<Change> {
    changes(&harness.model.events, &|event| {
        harness.model.survives(event, harness.model.state.compacted)
    })
}

/// A stored tombstone also names the creation of its key, which the model's does not.
pub(super) fn as_in_model(mut change: Change) -> Change {
    if change.is_deletion {
        change.kv.create_revision = Revision(0);
    }
    change
}

/// Compares the revisions, the history, the keys and their leases with the model.
pub(super) fn check_content(harness: &StoreHarness) -> Checked {
    let StoreHarness { store, disk, .. } = harness;
    let state = harness.model.state;
    same("revision", store.revision(), state.revision)?;
    same("compaction", store.compact_revision(), state.compacted)?;
    let all = HistoryReader::begin(store).next(store, disk, usize::MAX);
    let all = all.map(|part| Vec::from_iter(part.changes.into_iter().map(as_in_model)));
    same("history", all, Ok(history(harness)))?;
    for (id, _) in harness.model.leases() {
        let attached = harness.model.keys_at(state.revision).filter(|kv| kv.lease == Some(id));
        let is_kept = store.leases().get(id).is_some()
            && store.leases().keys(id).eq(attached.map(|kv| &kv.key[..]));
        require_of(is_kept, "lease-kept", &id)?;
    }
    harness.check_keys(state.revision)
}

/// Ends a trial: the files are intact and durable, and the store still knows each of them.
pub(super) fn check_whole(drill: &mut Drill, mut harness: StoreHarness) -> Checked {
    let manifest = harness.checkpoint();
    harness.disk.inner.power_loss(|_| false);
    let survey = inspect::survey(&harness.disk, &harness.dir, &manifest);
    require_of(survey.as_ref().is_ok_and(inspect::Survey::is_whole), "whole-at-end", &survey)?;
    if drill.one_in(2) {
        harness.open(&manifest)?;
        return check_content(&harness);
    }
    replace_all_segments(drill, &mut harness)?;
    check_no_other_files(&mut harness)
}

/// Deletes and compacts all keys, so that merges drop the segments.
pub(super) fn replace_all_segments(drill: &mut Drill, harness: &mut StoreHarness) -> Checked {
    harness.apply(drill, &Request::DeleteRange(delete_from("\0".into())))?;
    put(drill, harness)?;
    compact_all(drill, harness)?;
    harness.store.defragment();
    harness.settle()
}

/// Without snapshots, the directory has the two files of each segment and no more.
pub(super) fn check_no_other_files(harness: &mut StoreHarness) -> Checked {
    harness.store.retain(&[], None);
    let segments = harness.checkpoint().segments;
    let mut own = Vec::from_iter(segments.iter().flat_map(|info| files_of(harness, info.id)));
    own.sort();
    same("files-left", listing(harness), own)
}

/// Appends exactly one small record.
pub(super) fn put(drill: &mut Drill, harness: &mut StoreHarness) -> Checked {
    harness.apply_quietly(&plain_put(harness.workload.key(drill), 0))
}

pub(super) fn compact_all(drill: &mut Drill, harness: &mut StoreHarness) -> Checked {
    let revision = harness.model.state.revision;
    harness.apply(drill, &Request::Compact(revision))
}

pub(super) fn listing(harness: &StoreHarness) -> Vec<DiskPath> {
    harness.disk.list(&harness.dir).expect("the directory exists")
}

pub(super) fn files_of(harness: &StoreHarness, id: SegmentId) -> [DiskPath; 2] {
    [id.data_file(&harness.dir), id.keys_file(&harness.dir)]
}

pub(super) fn has_segment(harness: &StoreHarness, id: SegmentId) -> bool {
    harness.store.segments().iter().any(|segment| segment.id == id)
}

/// Bounds the reads since the counts were last taken: a few passes, in large pieces.
pub(super) fn check_one_pass(harness: &StoreHarness, bytes: u64) -> Checked {
    const PAGE_BYTES: u64 = 4 << 10;
    let counts = harness.disk.take_counts();
    let files = 2 * harness.store.segments().len() as u64;
    at_most("bytes-of-a-pass", counts.read_bytes, SLACK * bytes)?;
    at_most("reads-of-a-pass", counts.reads, SLACK * (files + bytes / PAGE_BYTES))
}
