//! Every crash, every damaged place and every pair of these, in every small history of a log.
//!
//! A start from each such disk has to meet the [`specification`], which shares nothing with the
//! reader. A loss is excused only if a crash leaves the same bytes. `.ci/run full-size` has longer
//! histories, and `--nocapture` shows how many disks there were.

mod crashes;
mod faults;
mod histories;
mod specification;

use quorate_drill_kit::RecordingDisk;
use quorate_testing::size;
use quorate_wal::SnapshotId;

use self::crashes::{Crash, Files, files_of};
use self::faults::Fault;
use self::histories::{History, METADATA, OPTIONS};
use self::specification::Violation;
use super::*;

#[test]
fn no_crash_loses_anything_or_passes_for_damage() {
    let mut tally = Tally::default();
    for history in History::all(size(3, 5)) {
        for Crash { disk, acknowledged } in history.crashes_in_last_batch() {
            let contents = read(&disk);
            assert_eq!(contents.damage(), [], "{history}");
            assert_eq!(
                tally.start(&history, &disk).and_then(|it| it.check(acknowledged)),
                Ok(()),
                "{history}"
            );
        }
    }
    tally.report("crashes");
}

#[test]
fn no_damaged_place_loses_anything_in_silence_or_is_refused() {
    let mut tally = Tally::default();
    for history in History::all(size(1, 3)).chain(History::some(3, 8)) {
        for fault in Fault::all(history.disk()) {
            tally.judge(&history, history.disk(), history.batches(), &[&fault]);
        }
    }
    tally.report("one place");
}

#[test]
fn nor_does_a_damaged_place_after_a_crash() {
    let mut tally = Tally::default();
    for history in History::some(3, size(2, 400)) {
        for Crash { disk, acknowledged } in history.crashes_in_last_batch() {
            for fault in Fault::all(&disk) {
                tally.judge(&history, &disk, acknowledged, &[&fault]);
            }
        }
    }
    tally.report("a crash and one place");
}

#[test]
fn nor_do_two_damaged_places_unless_one_is_the_witness() {
    let mut tally = Tally::default();
    for history in History::some(size(1, 2), size(1, 64)) {
        let faults = Fault::all(history.disk());
        for (position, second) in faults.iter().enumerate() {
            for first in &faults[..position] {
                tally.judge(&history, history.disk(), history.batches(), &[first, second]);
            }
        }
    }
    tally.report("two places");
}

#[test]
fn no_crash_during_a_repair_loses_more_than_the_damage_did() {
    let mut tally = Tally::default();
    for history in History::some(2, size(1, 64)) {
        for fault in Fault::all(history.disk()) {
            let damaged = faults::apply(history.disk(), &[&fault]);
            let started = tally.start(&history, &damaged).expect("one place is never refused");
            let kept = (0..=history.batches()).rfind(|batches| started.check(*batches).is_ok());
            let mut disk = RecordingDisk::copy_of(&damaged);
            let contents = read(&damaged);
            let from = starting_points(&contents)[0];
            open_from(contents, &mut disk, from).expect("it has just started");
            for left in crashes::during(&damaged, disk.changes()) {
                let kept = kept.expect("another test judges the first start");
                let again = tally.start(&history, &left).and_then(|it| it.check(kept));
                assert_eq!(again, Ok(()), "{history}: {fault}");
            }
        }
    }
    tally.report("one place, and a crash during its repair");
}

/// Counts what was tried.
#[derive(Default)]
struct Tally {
    disks: u64,
    refused: u64,
    in_doubt: u64,
    /// The losses that have the bytes of a crash.
    excused: u64,
}

/// The starts from one disk, one for each snapshot that a member might choose.
struct Starts<'a> {
    history: &'a History,
    recovered: Vec<specification::Start>,
}

impl Starts<'_> {
    fn check(&self, acknowledged: usize) -> Result<(), Violation> {
        let states = self.history.states();
        self.recovered.iter().try_for_each(|it| specification::check(states, acknowledged, it))
    }
}

impl Tally {
    /// Damages a disk on which so many batches were acknowledged, and judges the starts from it.
    fn judge(&mut self, history: &History, disk: &MemDisk, acknowledged: usize, faults: &[&Fault]) {
        let damaged = faults::apply(disk, faults);
        let violation = match self.start(history, &damaged) {
            // With the witness and the end of the log, both copies of the vote are gone.
            Err(Violation::Refuses) if faults.len() > 1 && faults::has_no_witness(&damaged) => {
                return;
            }
            Err(violation) => violation,
            Ok(starts) => {
                // A crash may tear the last seal, and leave the witness behind.
                let has_crashed = !std::ptr::eq(disk, history.disk());
                let lost = specification::Lost {
                    end: has_crashed || faults::has_changed_end(disk, &damaged),
                    witness: has_crashed || faults::has_no_witness(&damaged),
                };
                let check_doubt = |it| specification::check_doubt(history.states(), it, lost);
                let Err(violation) = (starts.recovered.iter().try_for_each(check_doubt))
                    .and_then(|()| starts.check(acknowledged))
                else {
                    return;
                };
                let files = files_of(&damaged);
                if violation != Violation::DoubtsTooMuch
                    && has_bytes_of_crash(history, &files, faults, |batches| {
                        starts.check(batches).is_ok()
                    })
                {
                    self.excused += 1;
                    return;
                }
                violation
            }
        };
        let faults = Vec::from_iter(faults.iter().map(ToString::to_string));
        panic!(
            "{violation:?} after {acknowledged} batches of {history}: {}",
            faults.join(", and ")
        );
    }

    /// Starts from copies of a disk. Each has to go on, and to say the same at its next start.
    fn start<'a>(&mut self, history: &'a History, disk: &MemDisk) -> Result<Starts<'a>, Violation> {
        self.disks += 1;
        // A member refuses a log that looks like etcd's.
        let Some(contents) = Wal::read(disk, &dir()).ok().filter(Contents::is_sealed) else {
            self.refused += 1;
            return Err(Violation::Refuses);
        };
        let mut starts = Starts { history, recovered: Vec::new() };
        for from in starting_points(&contents) {
            let mut copy = disk.clone();
            let mut recovered =
                open_from(read(disk), &mut copy, from).expect("a start that it offers");
            if recovered.metadata != METADATA {
                return Err(Violation::ChangesOwner);
            }
            let start = specification::Start::of(&recovered);
            let voted = HardState { term: start.hard_state.term + 1, vote: 1, ..start.hard_state };
            save(&mut copy, &mut recovered.wal, Some(voted), &[]);
            let next = read(&copy).open(&mut copy, from.unwrap_or_default(), OPTIONS);
            let expected = specification::Start { hard_state: voted, ..start.clone() };
            if !next.is_ok_and(|next| {
                next.damage.is_empty() && specification::Start::of(&next) == expected
            }) {
                return Err(Violation::NextStartDiffers);
            }
            starts.recovered.push(start);
        }
        self.in_doubt += u64::from(starts.recovered[0].doubt.1 > 0);
        Ok(starts)
    }

    #[expect(clippy::print_stdout, reason = "the evidence quotes these counts")]
    fn report(&self, what: &str) {
        let Tally { disks, refused, in_doubt, excused } = self;
        println!(
            "{what}: {disks} disks, {in_doubt} in doubt, {refused} refused, {excused} like a crash"
        );
        assert!(*disks > 100, "too small to fail");
    }
}

/// Whether a crash at which `is_right` holds leaves these files, with one fault less than they had.
fn has_bytes_of_crash(
    history: &History,
    files: &Files,
    faults: &[&Fault],
    is_right: impl Fn(usize) -> bool,
) -> bool {
    let single = faults.chunks(1).filter(|_| faults.len() > 1);
    let mut fewer = std::iter::once(&[][..]).chain(single);
    fewer.any(|fewer| {
        let mut batches = (0..history.batches()).filter(|batches| is_right(*batches));
        batches.any(|batch| crashes::may_leave(history, batch, fewer, files))
    })
}

/// A member starts from the newest snapshot, from the one before, or else from nothing.
fn starting_points(contents: &Contents) -> Vec<Option<SnapshotId>> {
    let newest = contents.snapshots().iter().rev().take(2);
    let ids = Vec::from_iter(newest.map(|it| Some(SnapshotId { index: it.index, term: it.term })));
    if ids.is_empty() { vec![None] } else { ids }
}

fn open_from(
    contents: Contents,
    disk: &mut dyn Disk,
    from: Option<SnapshotId>,
) -> Result<Recovered, WalError> {
    match from {
        Some(snapshot) => contents.open_damaged(disk, snapshot, OPTIONS),
        None => contents.start_over(disk, None, OPTIONS),
    }
}
