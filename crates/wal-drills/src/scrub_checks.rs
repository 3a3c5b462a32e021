//! A round of the scrubber reports the first change of each segment, in steps of about its budget.

use quorate_drill::{Breach, Checked};
use quorate_vfs::{DiskError, DiskFailure, MemDisk};
use quorate_wal::{Corruption, LogScrubber, Rot, RotKind, Wal};

use super::comparison::{Compared, coarse};
use super::format::{DIR, WORD};
use super::model::Model;
use super::recording_disk::RecordingDisk;
use quorate_drill::Drill;
use quorate_drill::verdict::{at_most, same};

pub(super) const BUDGETS: &[u64] = &[64, 200, 512, 3_000, 1 << 20];

/// The reports and the cost of a round.
#[derive(Default)]
struct Round {
    reports: Vec<Rot>,
    max_step_bytes: usize,
}

/// Scrubs a durable log on a disk that may be damaged.
pub(super) fn check_damaged(
    drill: &mut Drill,
    model: &Model,
    wal: &Wal,
    disk: &MemDisk,
) -> Checked {
    let disk = RecordingDisk::copy_of(disk);
    let mut scrubber = LogScrubber::default();
    let expected = predict(model, &disk.disk);
    for _ in 0..drill.pick(&[1, 1, 2]) {
        let round = finish_round(&mut scrubber, model, wal, &disk, drill.pick(BUDGETS))?;
        if let Some(expected) = &expected {
            same("scrubbed", &round.reports, expected)?;
        }
    }
    Ok(())
}

/// Ends a round over an intact, durable log. One misdirected read is no damage.
pub(super) fn check_intact(
    drill: &mut Drill,
    scrubber: &mut LogScrubber,
    model: &Model,
    wal: &Wal,
    disk: &MemDisk,
) -> Checked {
    let mut disk = RecordingDisk::copy_of(disk);
    let is_misdirected = drill.one_in(2);
    if is_misdirected {
        let place = drill.next_u64();
        disk.disk.arm(DiskFailure::MisdirectedRead { dir: DIR.clone(), place });
    }
    let budget = drill.pick(BUDGETS);
    let round = finish_round(scrubber, model, wal, &disk, budget)?;
    same("scrubbed", &round.reports, &Vec::new())?;
    if is_misdirected {
        return Ok(());
    }
    let frames = model.kept().iter().flat_map(|segment| &segment.frames);
    let longest = frames.map(|frame| frame.end - frame.at).max().unwrap_or(0);
    let earlier = model.kept().iter().rev().skip(1);
    let zeros = earlier.map(|it| it.len - it.bytes.len()).max().unwrap_or(0);
    // The frame that crosses the budget's end takes a second read.
    let limit = 2 * budget as usize + longest + zeros + WORD;
    at_most("bytes-of-scrub-step", round.max_step_bytes, limit)
}

fn finish_round(
    scrubber: &mut LogScrubber,
    model: &Model,
    wal: &Wal,
    disk: &RecordingDisk,
    budget: u64,
) -> Result<Round, Breach> {
    // A suspect segment is read twice, and may hold another's content.
    let longest = model.kept().iter().map(|it| it.bytes.len()).max().unwrap_or(0);
    let steps = 2 * model.kept().len() * (longest / budget as usize + 1) + 1;
    let rounds = scrubber.rounds();
    let mut round = Round::default();
    for _ in 0..steps {
        let was_in_doubt = scrubber.is_in_doubt();
        if let Some(mut rot) = scrubber.step(wal, model.end(), disk, budget) {
            same("doubt-before-report", was_in_doubt, true)?;
            same("doubt-after-report", scrubber.is_in_doubt(), false)?;
            if let RotKind::Changed(found) = rot.what {
                rot.what = coarse(found).into();
            }
            round.reports.push(rot);
        }
        round.max_step_bytes = round.max_step_bytes.max(disk.read_bytes.take());
        if scrubber.rounds() != rounds {
            break;
        }
    }
    same("scrub-rounds", scrubber.rounds(), rounds + 1)?;
    same("doubt-after-round", scrubber.is_in_doubt(), false)?;
    Ok(round)
}

/// `None` if a changed frame may pass for intact.
fn predict(model: &Model, disk: &MemDisk) -> Option<Vec<Rot>> {
    let mut reports = Vec::new();
    let mut next_chain = None;
    for segment in model.kept() {
        let chain = next_chain.take();
        let rot = |at: usize, what| Rot { segment: segment.file.clone(), offset: at as u64, what };
        let Some(file) = Compared::of(segment, disk) else {
            reports.push(rot(0, DiskError::NotFound { path: segment.file.clone() }.into()));
            continue;
        };
        let continues = chain.is_none_or(|chain| chain == segment.chain_before(0));
        let stop = (0..).take_while(|frame| continues && file.is_intact(*frame)).count();
        let is_last = segment.sequence == model.last().sequence;
        let looks_whole = if is_last { stop == segment.frames.len() } else { file.ends_at(stop) };
        if looks_whole {
            next_chain = Some(segment.chain_before(stop));
        } else if let Some(at) = file.flip_in_seal(stop) {
            reports.push(rot(at, Corruption::FlippedBit.into()));
        } else if file.may_pass(stop, chain.is_some()) {
            return None;
        } else {
            reports.push(rot(segment.offset(stop), file.finding(stop).into()));
        }
    }
    Some(reports)
}
