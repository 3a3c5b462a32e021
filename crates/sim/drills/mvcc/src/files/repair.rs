//! Damages the files of a running store, and repairs them in each way that it offers.

use bytes::Bytes;
use quorate_drill_kit::verdict::{require_of, same};
use quorate_drill_kit::{Breach, Checked, Drill};
use quorate_mvcc::{Damage, Defect, Failure, HistoryReader, RepairError, Revision, SegmentId};
use quorate_wal::bit_flip;

use super::checks::{as_in_model, check_whole, compact_all, history};
use super::layout::{Frame, Segment, content, set_content, written_segments};
use super::ledger::{self, Cause, Ledger};
use super::retention::AgedStore;
use super::scrubbing::check_rounds;
use crate::harness::StoreHarness;

pub(super) fn damage_running_store(drill: &mut Drill, aged: &AgedStore) -> Checked {
    drill.note(|| "trial: the files of a running copy are damaged".to_owned());
    let mut harness = aged.harness.clone();
    if drill.one_in(3) {
        compact_all(drill, &mut harness)?;
        harness.store.defragment();
        harness.settle()?;
    }
    if let Some(last) = harness.store.segments().last().filter(|_| drill.one_in(4)) {
        leave_unfinished_keys_file(drill, &mut harness, last.id);
        harness.reopen()?;
    }
    let mut segments = written_segments(&harness)?;
    check_waiting(drill, &harness, &segments)?;
    match &segments[..] {
        [sealed, _, ..] if drill.one_in(10) => {
            ledger::remove(drill, &mut harness.disk.inner, &sealed.keys_file);
        }
        _ => ledger::inject(drill, &mut harness.disk.inner, &mut segments),
    }
    check_rounds(drill, &harness, &segments)?;
    check_export_stops(&harness, &segments, &mut HistoryReader::begin(&harness.store))?;
    for segment in &mut segments {
        if !rebuild_keys(drill, &mut harness, segment)? {
            return Ok(());
        }
        segment.blocks.clear();
    }
    repair_records(drill, aged, harness, &segments)
}

/// As a crash does in the middle of a rebuild.
pub(super) fn leave_unfinished_keys_file(
    drill: &mut Drill,
    harness: &mut StoreHarness,
    id: SegmentId,
) {
    let file = harness.dir.join(&format!("{id}.keys.new"));
    drill.note(|| format!("{file} is left over"));
    set_content(&mut harness.disk.inner, &file, &[1; 2000]);
}

/// A repair waits while the record's entry is on its way from memory to the disk.
fn check_waiting(drill: &mut Drill, harness: &StoreHarness, segments: &[Segment]) -> Checked {
    let Some(tail) = segments.last() else { return Ok(()) };
    let index = drill.below(tail.frames.len() as u64) as usize;
    let damage =
        Damage { segment: tail.id, part: tail.frames[index].part(true), what: Defect::Body };
    let mut store = harness.store.clone();
    same("waits-at-rest", store.waits_for_keys(&damage, &harness.disk), false)?;
    store.checkpoint(Bytes::new());
    let waits = store.waits_for_keys(&damage, &harness.disk);
    require_of(waits || index < tail.frames_in_blocks(), "waits-for-keys", &damage)?;
    let of_keys = Damage::of_keys(tail.id, Defect::Body);
    same("keys-wait", store.waits_for_keys(&of_keys, &harness.disk), false)
}

/// An export passes damaged records that are known to be dead, and stops at the first other one.
/// Returns whether it has stopped.
fn check_export_stops(
    harness: &StoreHarness,
    segments: &[Segment],
    reader: &mut HistoryReader,
) -> Result<bool, Breach> {
    let history = history(harness);
    let first = segments.iter().find_map(|segment| {
        Ledger::of(segment, &harness.disk.inner).records.into_iter().find(|cause| {
            let frame = &segment.frames[cause.frame];
            frame.is_in(&history) || cause.part == frame.part(false)
        })
    });
    let part = reader.next(&harness.store, &harness.disk, usize::MAX);
    let agree = match (&part, &first) {
        (Err(Failure::Damaged(report)), Some(cause)) => cause.explains(report),
        (Ok(part), None) => part.changes.iter().cloned().map(as_in_model).eq(history),
        _ => false,
    };
    require_of(agree, "export-of-damage", &part.err()).map(|()| first.is_some())
}

/// Returns whether the keys file is intact afterwards.
fn rebuild_keys(
    drill: &mut Drill,
    harness: &mut StoreHarness,
    segment: &Segment,
) -> Result<bool, Breach> {
    let Some(cause) = Ledger::of(segment, &harness.disk.inner).keys else { return Ok(true) };
    drill.note(|| format!("{} is rebuilt", segment.keys_file));
    let damage = cause.report();
    if let Some(frame) = segment.frames.get(cause.frame) {
        check_unknown(harness, segment, frame)?;
    }
    let StoreHarness { store, disk, .. } = harness;
    let is_handled = store.give_up(&damage, disk) || store.salvage(&damage, &[], disk);
    require_of(!is_handled, "keys-are-no-record", &damage)?;
    let mut repaired = store.repair(&damage, &[], disk);
    if repaired == Err(RepairError::NotYet) {
        if store.unwritten_bytes() > 0 {
            same("rebuild-waits", store.repair(&damage, &[], disk), repaired)?;
        }
        harness.flush();
        repaired = harness.store.repair(&damage, &[], &harness.disk);
    }
    let ledger = Ledger::of(segment, &harness.disk.inner);
    let agree = match (&repaired, ledger.lost()) {
        (Err(RepairError::Lost { at, .. }), Some(lost)) => lost.offset == *at,
        (repaired, lost) => repaired.is_ok() && lost.is_none(),
    };
    require_of(agree, "rebuild", &repaired)?;
    harness.flush();
    if repaired.is_ok() && !ledger.records.is_empty() {
        drill.mark("files-drill:rebuilt-past-damage");
    }
    let is_durable =
        harness.disk.inner.is_clean_below(harness.dir.as_str(), |it| *it == segment.keys_file);
    require_of(is_durable || repaired.is_err(), "rebuild-is-durable", &damage)?;
    Ok(repaired.is_ok())
}

/// Without its entry in the keys file, nothing can verify a record.
fn check_unknown(harness: &mut StoreHarness, segment: &Segment, frame: &Frame) -> Checked {
    let StoreHarness { store, disk, .. } = harness;
    let damage = Damage { segment: segment.id, part: frame.part(false), what: Defect::Body };
    let repaired = store.repair(&damage, segment.body(frame), disk);
    same("unknown-record", repaired, Err(RepairError::Unknown))?;
    let answers = [
        store.recheck_record(segment.id, frame.place.start as u32, disk),
        store.salvage(&damage, &[], disk),
        store.salvage_with(&damage, &frame.change.kv.value, disk),
        store.give_up(&damage, disk),
        store.waits_for_keys(&damage, disk),
    ];
    require_of(!answers.contains(&true), "unknown-record-stays", &answers)?;
    // An earlier report has named the change, which is enough to drop a dead record.
    let gives_up = store.clone().give_up(&Damage { part: frame.part(true), ..damage }, disk);
    let is_right = !store.has_swept() || gives_up != frame.is_in(&history(harness));
    require_of(is_right, "gives-up-without-keys", &frame.change)
}

/// Repairs or gives up all damaged records of a store whose keys files are intact.
pub(super) fn repair_records(
    drill: &mut Drill,
    aged: &AgedStore,
    mut harness: StoreHarness,
    segments: &[Segment],
) -> Checked {
    let history = history(&harness);
    let mut reader = HistoryReader::begin(&harness.store);
    let has_stopped = check_export_stops(&harness, segments, &mut reader)?;
    let mut given_up = Vec::new();
    for segment in segments {
        for cause in Ledger::of(segment, &harness.disk.inner).records {
            let frame = &segment.frames[cause.frame];
            let is_live = frame.is_in(&history);
            check_refusals(&mut harness, segment, &cause, is_live)?;
            if !is_live && harness.store.has_swept() && drill.one_in(2) {
                drill.note(|| format!("the store gives up {}", cause.report()));
                drill.mark("files-drill:given-up");
                require_of(
                    harness.store.give_up(&cause.report(), &harness.disk),
                    "gives-up",
                    &cause,
                )?;
                if !frame.change.is_deletion {
                    given_up.push(cause);
                    continue;
                }
            } else {
                repair_record(drill, aged, &mut harness, segment, &cause)?;
            }
            harness.flush();
            let disk = &harness.disk.inner;
            let found = content(disk, &segment.data_file).unwrap_or_default();
            let is_back = found.get(frame.place.clone()) == segment.data.get(frame.place.clone());
            require_of(is_back && disk.dirty_bytes(&segment.data_file) == 0, "repaired", &cause)?;
        }
    }
    harness.flush();
    if has_stopped {
        check_export_stops(&harness, segments, &mut reader)?;
    }
    if !given_up.is_empty() {
        harness.settle()?;
    }
    given_up.iter().try_for_each(|cause| check_gone(&mut harness, cause))?;
    check_whole(drill, harness)
}

/// A damaged record stays damaged whatever wrong copies are offered.
fn check_refusals(
    harness: &mut StoreHarness,
    segment: &Segment,
    cause: &Cause,
    is_live: bool,
) -> Checked {
    harness.flush();
    let StoreHarness { store, disk, .. } = harness;
    let frame = &segment.frames[cause.frame];
    let damage = cause.report();
    let found = store.damage_at(segment.id, cause.offset as u32, disk);
    require_of(found.as_ref().is_some_and(|it| it.part == cause.part), "damage-at", &found)?;
    let mut other = segment.body(frame).to_vec();
    other[0] ^= 1;
    for copy in [&other, &other[1..]] {
        same("wrong-copy", store.repair(&damage, copy, disk), Err(RepairError::Different))?;
    }
    let other_value = Bytes::from(vec![b'?'; frame.change.kv.value.len().max(1)]);
    let answers = [
        store.recheck_record(segment.id, cause.offset as u32, disk),
        !frame.change.is_deletion && store.salvage_with(&damage, &other_value, disk),
        is_live && store.give_up(&damage, disk),
        store.has_ops(),
    ];
    require_of(!answers.contains(&true), "damage-stays", &answers)
}

fn repair_record(
    drill: &mut Drill,
    aged: &AgedStore,
    harness: &mut StoreHarness,
    segment: &Segment,
    cause: &Cause,
) -> Checked {
    let frame = &segment.frames[cause.frame];
    let damage = cause.report();
    drill.note(|| format!("the store repairs {damage}"));
    let intact = segment.body(frame);
    let file = content(&harness.disk.inner, &segment.data_file).unwrap_or_default();
    let found = file.get(frame.body());
    // Wide damage passes for one flipped bit with a small probability, which `bit_flip` documents.
    let guess = found.and_then(|found| bit_flip::correct(found, crc32c::crc32c(intact)));
    if guess.as_ref().is_none_or(|guess| guess == intact) {
        let has_source = found == Some(intact)
            || guess.is_some()
            || has_other_copy(aged, harness, segment.id, frame);
        if harness.store.salvage(&damage, &aged.snapshots(), &harness.disk) {
            return Ok(());
        }
        require_of(!has_source, "salvaged", cause)?;
    }
    let StoreHarness { store, disk, .. } = harness;
    if drill.one_in(2) {
        require_of(store.salvage_with(&damage, &frame.change.kv.value, disk), "right-value", cause)
    } else {
        same("right-copy", store.repair(&damage, intact, disk), Ok(()))
    }
}

/// Whether the value is empty, is the key's previous one, or is in a segment that a merge replaced.
fn has_other_copy(aged: &AgedStore, harness: &StoreHarness, id: SegmentId, frame: &Frame) -> bool {
    let kv = &frame.change.kv;
    let before = Revision(kv.mod_revision.0 - 1);
    let mut previous = harness.model.keys((&kv.key, &[]), before);
    let mut named = aged.snapshots().into_iter().flat_map(|manifest| &manifest.segments);
    kv.value.is_empty()
        || (before >= harness.model.state.compacted && previous.any(|it| it.value == kv.value))
        || named.any(|info| {
            info.id != id
                && (info.first_revision()..=info.last_revision()).contains(&kv.mod_revision)
        })
}

/// Damage needs nothing more once its segment is merged.
pub(super) fn check_gone(harness: &mut StoreHarness, cause: &Cause) -> Checked {
    let StoreHarness { store, disk, .. } = harness;
    let damage = cause.report();
    same("merged-away", store.repair(&damage, &[], disk), Err(RepairError::Gone))?;
    let answers = [
        store.recheck_record(cause.segment, cause.offset as u32, disk),
        store.damage_at(cause.segment, cause.offset as u32, disk).is_none(),
        store.give_up(&damage, disk),
        !store.waits_for_keys(&damage, disk),
    ];
    require_of(!answers.contains(&false), "merged-damage-is-over", &answers)
}
