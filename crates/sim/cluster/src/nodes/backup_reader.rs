//! Reads a member's history as a server does for a backup: in steps that may wait for the disk, and
//! for a client that may leave meanwhile.

use quorate_member::{Member, Reader, Timer};
use quorate_mvcc::HistoryReader;

use super::member_disk::MemberDisk;
use super::message::Io;

/// The share of upkeeps at which a backup begins, and at which its client leaves.
const BEGIN_SHARE: u32 = 30_000;
const LEAVE_SHARE: u32 = 200_000;
/// A few records, so that merges and compactions come between the steps.
const STEP_BYTES: usize = 2_048;

#[derive(Debug)]
pub(super) struct BackupReader {
    history: Option<HistoryReader>,
    /// The number of the present step's reads.
    step: u64,
    /// Whether no fault of the run damages a disk, or misdirects a read.
    is_disk_sound: bool,
}

impl BackupReader {
    pub(super) fn new(is_disk_sound: bool) -> BackupReader {
        BackupReader { history: None, step: 0, is_disk_sound }
    }

    /// Reads this backup from now on.
    pub(super) fn begin(&mut self, history: HistoryReader, member: &mut Member) {
        self.history = Some(history);
        self.end_step(member);
    }

    /// Takes a step at each upkeep, and repeats it when its reads are done.
    ///
    /// # Panics
    /// If a step finds other changes than one that waits for a sound disk.
    pub(super) fn follow(
        &mut self,
        timer: Option<Timer>,
        reader: Option<Reader>,
        member: &mut Member,
        disk: &MemberDisk,
        io: &mut Io<'_>,
    ) {
        if timer == Some(Timer::Upkeep) {
            let stream = io.stream("backups");
            if self.history.is_none() && stream.chance(BEGIN_SHARE) {
                self.history = Some(HistoryReader::begin(member.store()));
            } else if self.history.take_if(|_| stream.chance(LEAVE_SHARE)).is_some() {
                self.end_step(member);
            }
        } else if reader != Some(Reader::Driver(self.step)) {
            return;
        }
        let Some(history) = &mut self.history else { return };
        let mut direct = history.clone();
        let (read, waits) = member.attempt(self.step, &disk.for_step(io.contents()), |it, disk| {
            it.read_history(history, STEP_BYTES, disk)
        });
        if waits && matches!(read, Ok(None)) {
            return;
        }
        if self.is_disk_sound {
            let expected = direct.next(member.store(), io.contents(), STEP_BYTES).ok();
            assert_eq!(read.clone().ok().flatten(), expected, "deferred reads change no backup");
        }
        if !matches!(read, Ok(Some(part)) if !part.is_last) {
            self.history = None;
        }
        self.end_step(member);
    }

    fn end_step(&mut self, member: &mut Member) {
        member.abandon_reads(self.step);
        self.step += 1;
    }
}
