//! A round of the scrubber ends in time, and reports each damaged segment and no other.

use quorate_drill_kit::verdict::{at_most, breach, require, same};
use quorate_drill_kit::{Breach, Checked, Drill, RecordingDisk};
use quorate_vfs::{DiskFailure, MemDisk, ReadDisk};
use quorate_wal::{LogScrubber, Rot};

use super::comparison::Compared;
use super::files::Files;
use super::format::{DIR, SECTOR};
use super::open_log::OpenLog;

/// A step reads "about" its budget: it may read ahead, stop early, and read a suspect again.
const SLACK: usize = 8;
/// A scrubber may read this much in a step, however small or large its budget is.
const USUAL_READ_BYTES: usize = 64 << 10;

/// Any budget with which a round takes a few dozen steps at most.
pub(super) fn draw_budget(drill: &mut Drill, files: &Files) -> u64 {
    let bytes = files.bytes() as u64;
    let most = drill.pick(&[bytes, bytes, 1 << 40]);
    drill.magnitude(bytes / 32..=most)
}

/// Ends a round over an intact log. One misdirected read is no damage.
pub(super) fn check_intact(drill: &mut Drill, log: &mut OpenLog) -> Checked {
    let mut disk = log.disk.clone();
    let is_misdirected = drill.one_in(2);
    if is_misdirected {
        drill.note(|| "a read is misdirected".into());
        disk.arm(DiskFailure::MisdirectedRead { dir: DIR.clone(), place: drill.next_u64() });
    }
    let mut scrubber = log.scrubber.clone();
    let reports = finish_round(drill, &mut scrubber, log, &disk, !is_misdirected)?;
    log.scrubber = scrubber;
    same("scrubbed-intact", reports.first(), None)
}

/// A round ends although the log grows all the time, more slowly than it is scrubbed.
pub(super) fn check_under_load(drill: &mut Drill, log: &mut OpenLog) -> Checked {
    log.sync(drill)?;
    let budget = log.files.bytes() / 8 + 2 * (SECTOR + log.wal.metadata().len());
    drill.note(|| format!("scrub by {budget} bytes between the next batches"));
    let rounds = log.scrubber.rounds();
    for step in 0..max_steps(&log.files, budget) {
        if step % 3 == 0 {
            log.change_vote(drill)?;
        }
        let rot = log.scrubber.step(&log.wal, log.durable_end(), &log.disk, budget as u64);
        same("scrubbed-intact", rot, None)?;
        if log.scrubber.rounds() > rounds {
            return Ok(());
        }
    }
    Err(breach("scrub-stalls", "the scrubber ends no round while the log grows".into()))
}

/// Wherever the scrubber is when damage strikes, it has found that by the end of the next round.
pub(super) fn check_damaged(
    drill: &mut Drill,
    log: &OpenLog,
    disk: &MemDisk,
    files: &[Compared<'_>],
) -> Checked {
    let mut scrubber = log.scrubber.clone();
    let mut reports = finish_round(drill, &mut scrubber, log, disk, false)?;
    reports.extend(finish_round(drill, &mut scrubber, log, disk, false)?);
    let is_reported =
        |file: &Compared<'_>| reports.iter().any(|it| it.segment == file.segment.file);
    for (number, file) in files.iter().enumerate() {
        let sequence = file.segment.sequence;
        let may_pass = match files.get(number + 1) {
            None => file.changed.is_empty(),
            // A lost end shows in the next segment's chain, of which seals are no part.
            Some(_) if file.lacks_only_seals() => true,
            Some(next) if file.is_cut_cleanly() => is_reported(next) || !next.is_whole(),
            Some(_) => file.is_whole(),
        };
        require(is_reported(file) || may_pass || file.may_deceive(), "rot-missed", || {
            format!("the scrubber misses the damage in segment {sequence}")
        })?;
        let is_sound = files[number.saturating_sub(1)..=number].iter().all(Compared::is_whole);
        require(!is_sound || !is_reported(file), "scrubbed-intact", || {
            format!("the scrubber reports the intact segment {sequence}")
        })?;
    }
    Ok(())
}

/// Only where the lengths of frames are right is a step's reading bounded.
fn finish_round(
    drill: &mut Drill,
    scrubber: &mut LogScrubber,
    log: &OpenLog,
    disk: &MemDisk,
    is_intact: bool,
) -> Result<Vec<Rot>, Breach> {
    let budget = draw_budget(drill, &log.files) as usize;
    drill.note(|| format!("scrub by {budget} bytes to the end of the round"));
    let max_bytes = if is_intact { max_step_bytes(log, budget) } else { usize::MAX };
    let disk = RecordingDisk::copy_of(disk);
    let rounds = scrubber.rounds();
    let mut reports = Vec::new();
    for _ in 0..max_steps(&log.files, budget) {
        reports.extend(scrubber.step(&log.wal, log.durable_end(), &disk, budget as u64));
        at_most("bytes-of-scrub-step", disk.take_counts().read_bytes as usize, max_bytes)?;
        if scrubber.rounds() > rounds {
            return Ok(reports);
        }
    }
    Err(breach("scrub-stalls", "the scrubber does not end its round".into()))
}

fn max_steps(files: &Files, budget: usize) -> usize {
    SLACK * (files.bytes() / budget.min(USUAL_READ_BYTES) + files.segments.len() + 1)
}

/// A step may finish its frame, and the zeros at a segment's end.
fn max_step_bytes(log: &OpenLog, budget: usize) -> usize {
    let pieces = log.files.segments.iter().flat_map(|segment| {
        let data_end = log.disk.data_end(&segment.file).unwrap_or(0) as usize;
        let zeros = data_end.saturating_sub(segment.bytes.len());
        segment.frames.iter().map(|frame| frame.end - frame.at).chain([zeros])
    });
    SLACK * (budget + pieces.max().unwrap_or(0)) + USUAL_READ_BYTES
}
