//! Exports a store's history in steps, and imports it into an empty store.

use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_drill_kit::verdict::{at_most, breach, failed, require_of, same};
use quorate_drill_kit::{Breach, Checked, Drill};
use quorate_mvcc::{
    Change, Error, Failure, HistoryPart, HistoryReader, KeyValue, LeaseGrantRequest, Revision,
    Store, Ttl,
};

use super::checks::{
    as_in_model, check_content, check_one_pass, check_whole, compact_all, history, put,
};
use super::format;
use super::layout::Checkpointed;
use super::retention::AgedStore;
use crate::harness::{ITEM_WORK, MAX_STEPS, SLACK, StoreHarness, draw_options, put_bytes};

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
    same("export-through", reader.through(), harness.model.state.revision)?;
    same("export-compacted", reader.compacted(), harness.model.state.compacted)?;
    let mut changes = Vec::new();
    // Each merge may send the reader back within a segment, so the disturbances have to end.
    for number in 0..MAX_STEPS {
        match drill.below(8) {
            _ if number > 40 => {}
            0 => harness.write(drill)?,
            1 => drop(harness.checkpoint()),
            2 => {
                harness.store.defragment();
                harness.settle()?;
            }
            4 => harness.work_a_while(drill)?,
            3 if is_pinned => harness.compact(drill)?,
            _ => {}
        }
        let part = step(&mut reader, &harness, budget)?;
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
    same("export-overtaken", failure, Some(Failure::Refused(Error::Compacted)))
}

fn step(
    reader: &mut HistoryReader,
    harness: &StoreHarness,
    budget: u64,
) -> Result<HistoryPart, Breach> {
    let part = reader.next(&harness.store, &harness.disk, budget as usize).map_err(failed)?;
    let before_last = part.changes.iter().rev().skip(1);
    at_most("export-budget", before_last.map(|it| put_bytes(&it.kv)).sum(), 2 * budget)?;
    Ok(part)
}

/// Steps use their budget, and together cost little more than one pass.
fn check_cost(harness: &StoreHarness, budget: u64) -> Checked {
    let store = &harness.store;
    let mut reader = HistoryReader::begin(store);
    let before = store.work_done();
    harness.disk.take_counts();
    let all = step(&mut reader.clone(), harness, 1 << 40)?.changes;
    check_one_pass(harness, store.file_bytes())?;
    let pass = store.work_done() - before;
    at_most("export-is-metered", all.iter().map(|it| put_bytes(&it.kv)).sum(), 2 * pass)?;
    let records: u64 = store.segments().iter().map(|it| it.records).sum();
    for _ in 0..SLACK * (1 + records.min((pass + records * ITEM_WORK) / budget)) {
        if step(&mut reader, harness, budget)?.is_last {
            return at_most("export-work-in-steps", store.work_done() - before, SLACK * pass);
        }
    }
    Err(breach("export-ends", "an export takes far too many steps".to_owned()))
}

pub(super) fn import(drill: &mut Drill, aged: &AgedStore) -> Checked {
    drill.note(|| "trial: an empty store imports the history".to_owned());
    let source = &aged.harness;
    let compacted = source.model.state.compacted;
    let mut changes = history(source);
    if drill.one_in(2) {
        drill.note(|| "the history has the dead records of an unfinished compaction".to_owned());
        let frames = Checkpointed::copy_of(source)?.segments.into_iter().flat_map(|it| it.frames);
        changes = frames.map(|frame| as_in_model(frame.change)).collect();
    }
    let options = draw_options(drill);
    let mut target = StoreHarness::empty(options);
    target.workload = source.workload.clone();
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
    let live_bytes = |store: &Store| store.segments().iter().map(|it| it.live_bytes).sum::<u64>();
    harness.open(&manifest)?;
    same("imported-size", target.store.taken_bytes(), harness.store.taken_bytes())?;
    same("imported-segments", live_bytes(&target.store), live_bytes(&harness.store))
}
