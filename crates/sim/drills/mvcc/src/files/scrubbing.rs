//! Judges what the two scrubbers report, how much their steps read, and that their rounds end.

use std::collections::BTreeMap;

use quorate_drill_kit::verdict::{at_most, same};
use quorate_drill_kit::{Checked, Drill};
use quorate_mvcc::{Scrubber, SnapshotScrubber};

use super::checks::{check_one_pass, compact_all, has_segment, history, put};
use super::layout::{Segment, content, patched, set_content, written_segments};
use super::ledger::{self, Ledger, check_reports};
use super::retention::AgedStore;
use crate::harness::{SLACK, StoreHarness};

/// A read of a block may count for this much of a step's budget, since it takes a seek.
const MAX_BLOCK_COST: u64 = 128 << 10;

/// Each round over a store at rest reports exactly the ledger.
pub(super) fn check_rounds(
    drill: &mut Drill,
    harness: &StoreHarness,
    segments: &[Segment],
) -> Checked {
    let StoreHarness { store, disk, .. } = harness;
    let ledgers = segments.iter().map(|segment| Ledger::of(segment, &disk.inner));
    let causes = Vec::from_iter(ledgers.flat_map(Ledger::along_keys));
    let budget = drill.pick(&[1, 100, 1000, 20_000, 1 << 30]);
    let blocks: u64 = segments.iter().map(|it| it.blocks.len() as u64 + 2).sum();
    let records: u64 = segments.iter().map(|it| it.frames.len() as u64).sum();
    let bytes: u64 = segments.iter().map(|it| it.data.len() as u64).sum();
    let full_steps = (blocks + records).min((blocks * MAX_BLOCK_COST + bytes) / budget);
    let mut scrubber = Scrubber::default();
    for round in 0..drill.within(1..=2) {
        let mut reports = Vec::new();
        let mut steps = 0;
        disk.take_counts();
        while scrubber.rounds() == round {
            reports.extend(scrubber.step(store, disk, budget as usize));
            steps += 1;
            at_most("scrub-steps", steps, SLACK * (full_steps + 1))?;
        }
        check_reports("scrubbed-damage", &reports, &causes)?;
        if causes.is_empty() {
            at_most(
                "bytes-of-scrub-step",
                bytes / steps,
                2 * budget + harness.model.largest_bytes,
            )?;
            check_one_pass(harness, store.file_bytes())?;
        }
    }
    Ok(())
}

/// A round ends although writes outpace it. Batches in flight and merges neither hide a damaged
/// record, nor cause another report.
pub(super) fn scrub_busy_store(drill: &mut Drill, aged: &AgedStore) -> Checked {
    /// Steps wait for the disk, a merge makes the round repeat segments, and the tail grows.
    const MAX_STEPS_PER_RECORD: u64 = 100;
    drill.note(|| "trial: a copy is scrubbed while it writes and merges".to_owned());
    let mut harness = aged.harness.clone();
    harness.compact(drill)?;
    let history = history(&harness);
    let mut causes = Vec::new();
    if let Some(segment) = drill.any(written_segments(&harness)?)
        && let Some(frame) = drill.any(segment.frames.iter().filter(|it| it.is_in(&history)))
    {
        let at = frame.place.start;
        drill.note(|| format!("{} is damaged at byte {at}", segment.data_file));
        let damaged = patched(&segment.data, at, &[!segment.data[at]]);
        set_content(&mut harness.disk.inner, &segment.data_file, &damaged);
        causes = Ledger::of(&segment, &harness.disk.inner).records;
    }
    let records = harness.model.events.len() as u64;
    let merge_at = drill.within(1..=records);
    let mut scrubber = Scrubber::default();
    let mut reports = Vec::new();
    let mut steps = 0;
    while scrubber.rounds() == 0 {
        steps += 1;
        at_most("busy-scrub-steps", steps, (records + 1) * MAX_STEPS_PER_RECORD)?;
        if steps == merge_at {
            harness.work_until_idle()?;
            harness.store.retain(&[], None);
            harness.flush();
        }
        put(drill, &mut harness)?;
        if steps % 3 == 0 {
            harness.store.checkpoint(Default::default());
        } else {
            harness.flush();
        }
        reports.extend(scrubber.step(&harness.store, &harness.disk, 1));
    }
    check_reports("busy-scrub", &reports, &causes)
}

/// Each round over the files that only snapshots need finds their damage, and no other.
pub(super) fn scrub_snapshots(drill: &mut Drill, aged: &AgedStore) -> Checked {
    drill.note(|| "trial: the files that only snapshots need are scrubbed".to_owned());
    let mut harness = aged.harness.clone();
    compact_all(drill, &mut harness)?;
    harness.store.defragment();
    harness.settle()?;
    let mut scrubber = SnapshotScrubber::default();
    for _ in 0..30 {
        // Snapshots come and go in the middle of a file, which is no damage.
        let snapshot = drill.any(aged.snapshots());
        let reports = scrubber.step(&harness.store, snapshot.as_slice(), &harness.disk, 100);
        same("snapshot-damage-reported", reports, false)?;
    }
    let mut files = BTreeMap::new();
    let named = aged.snapshots().into_iter().flat_map(|manifest| &manifest.segments);
    for info in named.filter(|info| !has_segment(&harness, info.id)) {
        files.insert(info.id.data_file(&harness.dir), info.data.len as usize);
        files.insert(info.id.keys_file(&harness.dir), info.keys.len as usize);
    }
    let Some((file, &len)) = drill.any(&files) else { return Ok(()) };
    let StoreHarness { store, disk, .. } = &mut harness;
    let intact = content(&disk.inner, file).unwrap_or_default();
    match drill.below(4) {
        0 => ledger::remove(drill, &mut disk.inner, file),
        1 => disk.misread(file, 0),
        _ => ledger::damage_place(drill, &mut disk.inner, file, 0..intact.len(), 0),
    }
    let is_damaged = !content(&disk.inner, file).unwrap_or_default().starts_with(&intact[..len]);
    if is_damaged {
        drill.mark("files-drill:snapshot-file-damaged");
    }
    let budget = files.values().max().unwrap_or(&1).div_ceil(drill.within(1..=5) as usize);
    let full_steps: u64 = files.values().map(|len| len.div_ceil(budget) as u64).sum();
    let mut scrubber = SnapshotScrubber::default();
    for round in 0..2 {
        let mut reports = false;
        let mut steps = 0;
        while scrubber.rounds() == round {
            disk.take_counts();
            reports |= scrubber.step(store, &aged.snapshots(), disk, budget);
            steps += 1;
            at_most("snapshot-scrub-budget", disk.take_counts().read_bytes, 2 * budget as u64)?;
            at_most("snapshot-scrub-steps", steps, SLACK * (full_steps + 1))?;
        }
        same("snapshot-damage-reported", reports, is_damaged)?;
    }
    Ok(())
}
