//! Judges what the two scrubbers report, how much their steps read, and that their rounds end.

use std::collections::{BTreeMap, BTreeSet};

use quorate_drill::Checked;
use quorate_mvcc::{Scrubber, SegmentId, SnapshotScrubber, Store};
use quorate_vfs::DiskPath;

use super::checks::{check_one_pass, compact_all, has_segment, history, put, work_until_idle};
use super::layout::{Segment, content, patched, set_content, written_segments};
use super::ledger::{self, Ledger, check_reports};
use super::retention::AgedStore;
use crate::store_harness::StoreHarness;
use quorate_drill::Drill;
use quorate_drill::verdict::{at_most, require_of, same};

/// What a read of a block may count against a step's budget, at least and at most.
const MIN_BLOCK_COST: u64 = 1 << 10;
const MAX_BLOCK_COST: u64 = 64 << 10;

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
    let (min_steps, max_steps) = steps_of_round(segments, budget);
    let mut scrubber = Scrubber::default();
    for round in 0..drill.within(1..=2) {
        let mut reports = Vec::new();
        let mut reads = Vec::new();
        let mut steps = 0;
        while scrubber.rounds() == round {
            disk.begin_read_log();
            reports.extend(scrubber.step(store, disk, budget as usize));
            let of_step = disk.take_reads();
            let files = BTreeSet::from_iter(of_step.iter().map(|read| read.file.name()));
            let blocks = files.iter().filter(|name| name.ends_with(".keys"));
            at_most("scrubbed-blocks", blocks.count() as u64, 1 + budget / MIN_BLOCK_COST)?;
            reads.extend(of_step);
            steps += 1;
            at_most("scrub-steps", steps, max_steps)?;
        }
        same("scrub-rounds", scrubber.rounds(), round + 1)?;
        check_reports("scrubbed-damage", &reports, &causes)?;
        if causes.is_empty() {
            require_of(steps >= min_steps, "scrub-keeps-budget", &(steps, budget))?;
            check_one_pass(&reads)?;
        }
    }
    Ok(())
}

/// The steps of a round if blocks cost as little as they may, and as much.
fn steps_of_round(segments: &[Segment], budget: u64) -> (u64, u64) {
    let steps = |block_cost: u64| {
        let mut spent = 0;
        let costs = segments.iter().flat_map(|segment| {
            let frames = segment.frames.iter().map(|frame| frame.place.len() as u64);
            [block_cost].into_iter().chain(frames)
        });
        let ends = costs.filter(|cost| {
            spent = if spent + cost >= budget { 0 } else { spent + cost };
            spent == 0
        });
        ends.count() as u64
    };
    // Each further block, the entries in memory and the end of a file may each end one more step.
    let further: usize = segments.iter().map(|segment| segment.blocks.len() + 2).sum();
    let further = (further as u64).min((further as u64 * MAX_BLOCK_COST).div_ceil(budget));
    (steps(MIN_BLOCK_COST), steps(MAX_BLOCK_COST) + 2 * further + 1)
}

/// A round ends although writes outpace it. Batches in flight and merges neither hide a damaged
/// record, nor cause another report.
pub(super) fn scrub_busy_store(drill: &mut Drill, aged: &AgedStore) -> Checked {
    /// A record, its block and its segment take five steps. One step in three waits, a merge makes
    /// the round repeat segments, and the tail grows until the round reaches it.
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
            work_until_idle(&mut harness)?;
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

/// A file that only snapshots need.
struct KeptFile {
    /// The longest part of it that a snapshot names.
    len: u64,
    is_damaged: bool,
}

pub(super) fn scrub_snapshots(drill: &mut Drill, aged: &AgedStore) -> Checked {
    drill.note(|| "trial: the files that only snapshots need are scrubbed".to_owned());
    let mut harness = aged.harness.clone();
    compact_all(drill, &mut harness)?;
    harness.store.defragment();
    harness.settle()?;
    check_changing_snapshots(drill, aged, &harness)?;
    let mut files = BTreeMap::new();
    let named = aged.snapshots().into_iter().flat_map(|manifest| &manifest.segments);
    for info in named.filter(|info| !has_segment(&harness, info.id)) {
        let intact = |len| KeptFile { len, is_damaged: false };
        files.insert(info.id.data_file(&harness.dir), intact(info.data.len));
        files.insert(info.id.keys_file(&harness.dir), intact(info.keys.len));
    }
    for (file, kept) in &mut files {
        let disk = &mut harness.disk.inner;
        let intact = content(disk, file).unwrap_or_default();
        match drill.below(12) {
            0 => ledger::remove(drill, disk, file),
            1..3 => ledger::damage_place(drill, disk, file, 0..intact.len(), 0),
            _ => continue,
        }
        let found = content(disk, file).unwrap_or_default();
        kept.is_damaged = !found.starts_with(&intact[..kept.len as usize]);
    }
    let mut scrubber = SnapshotScrubber::default();
    let in_memory = scrubber.clone().step(&Store::new(), &aged.snapshots(), &harness.disk, 1);
    same("no-files-no-damage", in_memory, false)?;
    (0..2).try_for_each(|_| check_snapshot_round(drill, aged, &harness, &files, &mut scrubber))
}

/// Snapshots come and go in the middle of a file, which is no damage.
fn check_changing_snapshots(
    drill: &mut Drill,
    aged: &AgedStore,
    harness: &StoreHarness,
) -> Checked {
    const STEPS: u32 = 30;
    let mut scrubber = SnapshotScrubber::default();
    for _ in 0..STEPS {
        let snapshot = drill.any(aged.snapshots());
        let reports = scrubber.step(&harness.store, snapshot.as_slice(), &harness.disk, 100);
        require_of(!reports, "intact-snapshots-pass", &scrubber)?;
    }
    Ok(())
}

/// A round reads each intact file once, and reports each damaged segment once.
fn check_snapshot_round(
    drill: &mut Drill,
    aged: &AgedStore,
    harness: &StoreHarness,
    files: &BTreeMap<DiskPath, KeptFile>,
    scrubber: &mut SnapshotScrubber,
) -> Checked {
    let segment_of = |file: &DiskPath| SegmentId::of_file(file.name());
    let damaged = files.iter().filter(|(_, kept)| kept.is_damaged);
    let mut unreported = BTreeSet::from_iter(damaged.map(|(file, _)| segment_of(file)));
    let intact = files.iter().filter(|(file, _)| !unreported.contains(&segment_of(file)));
    let mut unread = BTreeMap::from_iter(intact.map(|(file, kept)| (file, kept.len)));
    if let Some((file, len)) = drill.any(&mut unread).filter(|_| drill.one_in(2)) {
        drill.note(|| format!("one read of {file} goes wrong"));
        harness.disk.misread(file, 0);
        *len *= 2;
    }
    let longest = files.values().map(|kept| kept.len).max().unwrap_or(1);
    let budget = longest.div_ceil(drill.within(1..=5));
    let max_steps: u64 = files.values().map(|kept| 2 * kept.len.div_ceil(budget)).sum();
    let round = scrubber.rounds();
    for _ in 0..=max_steps {
        harness.disk.begin_read_log();
        let reports =
            scrubber.step(&harness.store, &aged.snapshots(), &harness.disk, budget as usize);
        let reads = harness.disk.take_reads();
        at_most("snapshot-scrub-budget", reads.iter().map(|read| read.asked).sum(), budget)?;
        for read in &reads {
            require_of(files.contains_key(&read.file), "only-snapshot-files-read", read)?;
            if let Some(left) = unread.get_mut(&read.file) {
                at_most("snapshot-file-read-once", read.asked, *left)?;
                *left -= read.asked;
            }
        }
        if reports {
            drill.mark("files-drill:snapshot-file-damaged");
            let has_cause = reads.last().is_some_and(|it| unreported.remove(&segment_of(&it.file)));
            require_of(has_cause, "snapshot-report-has-cause", &reads)?;
        }
        if scrubber.rounds() != round {
            break;
        }
    }
    same("snapshot-scrub-rounds", scrubber.rounds(), round + 1)?;
    require_of(unread.values().all(|left| *left == 0), "snapshot-files-read", &unread)?;
    require_of(unreported.is_empty(), "snapshot-damage-reported", &unreported)
}
