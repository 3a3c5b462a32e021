//! Exports a store's history in steps, and imports it into an empty store.

use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_drill::{Breach, Checked};
use quorate_mvcc::{
    Change, Error, Failure, HistoryPart, HistoryReader, KeyValue, LeaseGrantRequest, Revision,
    Store, Ttl,
};

use super::checks::{
    MAX_STEPS, as_in_model, check_content, check_one_pass, check_whole, compact_all, history, put,
};
use super::format::{self, FRAME_HEADER_BYTES};
use super::layout::Checkpointed;
use super::retention::AgedStore;
use crate::store_harness::{StoreHarness, tiny_options};
use quorate_drill::Drill;
use quorate_drill::verdict::{at_most, breach_by, require_of, same};

/// What a record may cost besides its bytes, at least and at most.
const MIN_RECORD_COST: u64 = 128;
const MAX_RECORD_COST: u64 = 2048;

pub(super) fn export(drill: &mut Drill, aged: &AgedStore) -> Checked {
    let mut harness = aged.harness.clone();
    let budget = drill.pick(&[1, 500, 2000, 6000]);
    let is_pinned = drill.one_in(2);
    drill.note(|| format!("trial: a copy exports {budget} bytes a step; pinned: {is_pinned}"));
    check_cost(&harness, budget)?;
    let due = history(&harness);
    let store = &mut harness.store;
    let mut reader =
        if is_pinned { HistoryReader::pinned(store) } else { HistoryReader::begin(store) };
    same("export-through", reader.through(), harness.state().revision)?;
    same("export-compacted", reader.compacted(), harness.state().compacted)?;
    let mut changes = Vec::new();
    for _ in 0..MAX_STEPS {
        match drill.below(8) {
            0 => harness.write(drill)?,
            1 => drop(harness.checkpoint()),
            2 => {
                harness.store.defragment();
                harness.settle()?;
            }
            3 if is_pinned => harness.compact(drill)?,
            _ => {}
        }
        let (part, _) = step(&mut reader, &harness, budget)?;
        changes.extend(part.changes.into_iter().map(as_in_model));
        if part.is_last || changes.len() > due.len() {
            break;
        }
    }
    same("exported", changes, due)?;
    put(drill, &mut harness)?;
    compact_all(drill, &mut harness)?;
    if is_pinned {
        harness.settle()?;
        harness.store.break_pins();
        harness.settle()?;
    }
    let failure = reader.next(&harness.store, &harness.disk, 1).err();
    same("export-overtaken", &failure, &Some(Failure::Refused(Error::Compacted)))?;
    let text = failure.map(|failure| failure.to_string());
    same(
        "etcd-text",
        text.as_deref(),
        Some("etcdserver: mvcc: required revision has been compacted"),
    )
}

/// Returns the next part, and the work that the store has counted for it.
fn step(
    reader: &mut HistoryReader,
    harness: &StoreHarness,
    budget: u64,
) -> Result<(HistoryPart, u64), Breach> {
    let before = harness.store.work_done();
    harness.disk.begin_read_log();
    let part = reader.next(&harness.store, &harness.disk, budget as usize);
    let part = part.map_err(|failure| breach_by("export-goes-on", &failure))?;
    check_one_pass(&harness.disk.take_reads())?;
    let work = harness.store.work_done() - before;
    let cost = |it: &Change| MIN_RECORD_COST + (FRAME_HEADER_BYTES + format::body(it).len()) as u64;
    at_most("export-budget", part.changes.iter().rev().skip(1).map(cost).sum(), budget)?;
    at_most("export-is-metered", part.changes.iter().map(cost).sum(), work)?;
    Ok((part, work))
}

/// Steps use their budget, and together visit no record twice.
fn check_cost(harness: &StoreHarness, budget: u64) -> Checked {
    let mut reader = HistoryReader::begin(&harness.store);
    let (_, at_once) = step(&mut reader.clone(), harness, u64::MAX)?;
    let segments = harness.store.segments();
    let max_cost: u64 =
        segments.iter().map(|it| it.data_bytes + it.records * MAX_RECORD_COST).sum();
    at_most("export-work", at_once, max_cost)?;
    let mut in_steps = 0;
    // Up to the compaction, each record also costs a lookup in the index.
    let mut needs_lookups = reader.compacted() > Revision::INITIAL;
    for _ in 0..=max_cost / budget {
        let (part, work) = step(&mut reader, harness, budget)?;
        in_steps += work;
        at_most("export-work-in-steps", in_steps, at_once)?;
        if part.is_last {
            return Ok(());
        }
        require_of(needs_lookups || work >= budget / 2, "export-uses-budget", &work)?;
        needs_lookups &= part.changes.iter().all(|it| it.kv.mod_revision <= reader.compacted());
    }
    Err(breach_by("export-ends", &reader))
}

pub(super) fn import(drill: &mut Drill, aged: &AgedStore) -> Checked {
    drill.note(|| "trial: an empty store imports the history".to_owned());
    let source = &aged.harness;
    let compacted = source.state().compacted;
    let mut changes = history(source);
    if drill.one_in(2) {
        drill.note(|| "the history has the dead records of an unfinished compaction".to_owned());
        let frames = Checkpointed::copy_of(source)?.segments.into_iter().flat_map(|it| it.frames);
        changes = frames.map(|frame| as_in_model(frame.change)).collect();
    }
    let options = tiny_options(drill);
    let mut target = StoreHarness::new(drill, options);
    target.model = source.model.clone();
    // No change has the revision of the empty store.
    let mut last = (Revision::INITIAL.0, 0);
    for change in changes {
        let stale = new_key_at(last.0 - drill.pick(&[0, 0, 1]), last.1);
        require_of(target.store.import(stale, compacted).is_err(), "stale-import-refused", &last)?;
        last = format::position(&change);
        let digest = target.store.digest();
        same("imported", target.store.import(change, compacted), Ok(()))?;
        require_of(target.store.digest() != digest, "import-is-digested", &last)?;
        target.flush();
    }
    finish_import(&mut target.store, &source.store)?;
    check_content(&target)?;
    check_imported_files(&target)?;
    check_whole(drill, target)
}

fn new_key_at(revision: i64, sub: u32) -> Change {
    let kv = KeyValue {
        key: Bytes::from_static(b"new"),
        create_revision: Revision(revision),
        mod_revision: Revision(revision),
        version: 1,
        ..KeyValue::default()
    };
    Change { sub, is_deletion: false, kv }
}

fn finish_import(target: &mut Store, source: &Store) -> Checked {
    let compacted = source.compact_revision();
    let mut empty = Store::new();
    same("import-ends", empty.finish_import(compacted, &[]), Ok(()))?;
    same("empty-import", empty.revision(), compacted.max(Revision::INITIAL))?;
    let is_digested = empty.digest() != Store::new().digest();
    same("compaction-is-digested", is_digested, compacted != Revision::NEVER_COMPACTED)?;
    let leases = leases_of(source);
    let twice = empty.finish_import(compacted, &leases.repeat(2));
    same("lease-imported-twice", twice.err(), leases.first().map(|_| Error::LeaseExists))?;
    same("import-ends", target.finish_import(compacted, &leases), Ok(()))?;
    same("imported-leases", leases_of(target), leases)
}

fn leases_of(store: &Store) -> Vec<(LeaseGrantRequest, Option<Ttl>)> {
    let leases = store.leases().after(None);
    leases.map(|(id, lease)| (LeaseGrantRequest { id, ttl: lease.ttl }, lease.remaining)).collect()
}

/// Segments end with the revision that fills them, and tombstones name the writes that they hide.
/// The store also knows as much of its dead records as a start finds.
fn check_imported_files(target: &StoreHarness) -> Checked {
    let Checkpointed { mut harness, manifest, segments } = Checkpointed::copy_of(target)?;
    let are_apart = segments.is_sorted_by(|one, next| one.fields.last.0 < next.fields.first.0);
    require_of(are_apart, "revision-in-one-segment", &manifest)?;
    let mut created = BTreeMap::new();
    let mut revision = Revision::INITIAL;
    for frame in segments.iter().flat_map(|segment| &segment.frames) {
        let kv = &frame.change.kv;
        if std::mem::replace(&mut revision, kv.mod_revision) < kv.mod_revision {
            at_most("segment-size", frame.place.start as u64, target.options.segment_bytes.into())?;
        }
        if !frame.change.is_deletion {
            created.insert(&kv.key, kv.create_revision);
        } else if let Some(created) = created.remove(&kv.key) {
            same("imported-tombstone", kv.create_revision, created)?;
        }
    }
    let imported = harness.store.segments();
    harness.open(&manifest)?;
    same("imported-size", target.store.taken_bytes(), harness.store.taken_bytes())?;
    same("imported-segments", imported, harness.store.segments())
}
