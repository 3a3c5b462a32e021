//! The steps of a drill, which all act on one log.

use bytes::Bytes;
use quorate_drill_kit::verdict::{failed, require, same};
use quorate_drill_kit::{Breach, Checked, Drill};
use quorate_vfs::{Disk, MemDisk, ReadDisk};
use quorate_wal::{Wal, WalOptions, bit_flip};

use super::comparison::{Compared, compare};
use super::files::{Files, witness};
use super::format::DIR;
use super::open_log::OpenLog;
use super::promise::{CORRECTED_BYTES, Promise, check_report};
use super::snapshot_files::SnapshotFiles;
use super::start::Start;
use super::workload::{MAX_JUMP, Workload, draw_options};
use super::{faults, inspection_checks, invalid_records, scrub_checks};

const STEPS: u32 = 40;
/// Steps on a large log take long, and one of megabytes gets none.
const STEPS_IN_BULK: u32 = 5;
const MAX_BYTES_WITH_STEPS: u64 = 600 << 10;
/// Several of the largest requests.
const MAX_BULK_BYTES: u64 = 5 << 20;

type Action = fn(&mut WalDrill, &mut Drill) -> Checked;

pub(super) fn run(drill: &mut Drill) -> Checked {
    let is_bulk = drill.one_in(20);
    let mut it = WalDrill::new(drill, is_bulk)?;
    if is_bulk {
        if drill.one_in(4) {
            let bytes = drill.within(1 << 22..=MAX_BULK_BYTES);
            return it.append_in_bulk(drill, bytes);
        }
        let bytes = drill.magnitude(1 << 16..=MAX_BYTES_WITH_STEPS);
        it.append_in_bulk(drill, bytes)?;
    }
    let actions: [(u64, Action); 13] = [
        (28, WalDrill::append),
        (drill.pick(&[2, 6, 12]), WalDrill::snapshot),
        (drill.pick(&[0, 3]), WalDrill::lose_to_leaders),
        (drill.pick(&[0, 4, 8]), |it, drill| it.log.release(drill)),
        (drill.pick(&[0, 1, 4]), |it, drill| it.log.renew(drill)),
        (3, |it, drill| it.log.catch_up(drill)),
        (if is_bulk { 16 } else { 4 }, WalDrill::scrub),
        (drill.pick(&[0, 4, 10]), WalDrill::crash),
        (drill.pick(&[12, 36]), WalDrill::damage),
        (drill.pick(&[0, 0, 6]), WalDrill::damage_of_etcd),
        (drill.pick(&[0, 0, 2]), WalDrill::take_over),
        (1, |it, drill| invalid_records::check(drill, &it.log.files)),
        (drill.pick(&[0, 0, 20]), |it, drill| it.snapshot_files.step(drill)),
    ];
    while drill.next_step(if is_bulk { STEPS_IN_BULK } else { STEPS }) {
        drill.weighted(&actions)(&mut it, drill)?;
        if drill.one_in(2) {
            it.log.sync(drill)?;
        }
        it.log.check_answers()?;
        drill.observe(it.log.files.last().chain);
    }
    it.crash(drill)?;
    check_bit_correction(drill)
}

struct WalDrill {
    log: OpenLog,
    workload: Workload,
    snapshot_files: SnapshotFiles,
}

impl WalDrill {
    fn new(drill: &mut Drill, is_bulk: bool) -> Result<WalDrill, Breach> {
        let metadata = Bytes::from(vec![b'm'; drill.pick(&[1, 12, 20, 20, 600])]);
        let options = match is_bulk {
            true => WalOptions { segment_bytes: drill.magnitude(1 << 16..=1 << 26) },
            false => draw_options(drill),
        };
        Ok(WalDrill {
            log: OpenLog::create(drill, &metadata, options)?,
            workload: Workload::draw(drill),
            snapshot_files: SnapshotFiles::new(drill)?,
        })
    }

    /// Appends so many bytes at once. On a copy, a repair then has to keep them all.
    fn append_in_bulk(&mut self, drill: &mut Drill, bytes: u64) -> Checked {
        let entries = self.workload.bulk(drill, &self.log.state, bytes);
        self.log.append(drill, None, &entries);
        self.log.sync(drill)?;
        if bytes <= MAX_BYTES_WITH_STEPS {
            self.damage_last_batch(drill)?;
        }
        self.log.change_vote(drill)?;
        self.damage_last_batch(drill)
    }

    fn damage_last_batch(&self, drill: &mut Drill) -> Checked {
        drill.note(|| "on a copy, two bits of that batch flip".into());
        let files = &self.log.files;
        let last = files.last();
        let batch = last.batch_before(last.frames.len() - 1);
        let at = batch.start.midpoint(batch.end) as u64;
        let mut disk = self.log.disk.clone();
        disk.flip_bit(&last.file, 8 * at);
        disk.flip_bit(&last.file, 8 * at + 1);
        self.start_damaged(drill, files, &disk, &compare(files, &disk)).map(drop)
    }

    fn append(&mut self, drill: &mut Drill) -> Checked {
        let WalDrill { log, workload, .. } = self;
        let offset = log.durable_end().offset + log.wal.pending_bytes();
        let entries = workload.entries(drill, &log.state, offset as usize);
        let last_index = entries.last().map_or(log.state.last_index(), |entry| entry.index);
        let state = drill.one_in(2).then(|| workload.hard_state(drill, &log.state, last_index));
        log.append(drill, state, &entries);
        Ok(())
    }

    fn snapshot(&mut self, drill: &mut Drill) -> Checked {
        let snapshot = self.workload.snapshot(drill, &self.log.state);
        self.log.append_snapshot(drill, snapshot);
        if drill.one_in(6) { self.log.release(drill) } else { Ok(()) }
    }

    /// Snapshots of new leaders shorten the log, so that a segment may begin below the one before.
    fn lose_to_leaders(&mut self, drill: &mut Drill) -> Checked {
        let entries = self.workload.bulk(drill, &self.log.state, 0);
        self.log.append(drill, None, &entries[..entries.len().min(8)]);
        for _ in 0..drill.within(1..=3) {
            self.log.sync(drill)?;
            let snapshot = self.workload.early_snapshot(drill, &self.log.state);
            self.log.append_snapshot(drill, snapshot);
        }
        self.log.sync(drill)?;
        self.log.release(drill)
    }

    fn scrub(&mut self, drill: &mut Drill) -> Checked {
        match drill.one_in(8) {
            true => scrub_checks::check_under_load(drill, &mut self.log),
            false => scrub_checks::check_intact(drill, &mut self.log),
        }
    }

    fn crash(&mut self, drill: &mut Drill) -> Checked {
        if drill.one_in(4) {
            self.snapshot(drill)?;
        }
        if !drill.one_in(4) {
            self.append(drill)?;
        }
        self.log.crash(drill)
    }

    /// Damages a copy of the disk. Sometimes the drill goes on with what a start makes of it.
    fn damage(&mut self, drill: &mut Drill) -> Checked {
        self.log.sync(drill)?;
        let mut disk = self.log.disk.clone();
        faults::damage(drill, &self.log.files, &mut disk).map_err(failed)?;
        let compared = compare(&self.log.files, &disk);
        if drill.one_in(4) {
            scrub_checks::check_damaged(drill, &self.log, &disk, &compared)?;
        }
        if drill.one_in(4) {
            drill.note(|| "the log has no witness, like one of an earlier release".into());
            disk.remove(&witness()).and_then(|()| disk.sync_dir(&DIR)).map_err(failed)?;
        }
        match self.start_damaged(drill, &self.log.files, &disk, &compared)? {
            Some(log) if drill.one_in(4) => self.log = log,
            _ => drill.note(|| "the damage is undone".into()),
        }
        Ok(())
    }

    fn damage_of_etcd(&mut self, drill: &mut Drill) -> Checked {
        let (files, mut disk) = self.copy_of_etcd(drill)?;
        faults::damage(drill, &files, &mut disk).map_err(failed)?;
        self.start_damaged(drill, &files, &disk, &compare(&files, &disk))?;
        drill.note(|| "etcd's copy is dropped".into());
        Ok(())
    }

    fn take_over(&mut self, drill: &mut Drill) -> Checked {
        drill.mark("wal-drill:taken-over-from-etcd");
        let (files, disk) = self.copy_of_etcd(drill)?;
        let start = Start::draw(drill, &self.log, &files, &disk, Promise::after_crash(files.end()));
        let contents = start.read(drill)?.expect("it may not refuse");
        same("is-sealed", contents.is_sealed(), false)?;
        self.log = start.open(drill, contents)?;
        Ok(())
    }

    fn copy_of_etcd(&self, drill: &mut Drill) -> Result<(Files, MemDisk), Breach> {
        let is_first = self.log.files.segments[0].sequence == 0 && drill.one_in(2);
        let sequence = if is_first { 0 } else { drill.magnitude(1..=MAX_JUMP) };
        drill.note(|| format!("etcd writes the same durable records, from segment {sequence} on"));
        let files = self.log.files.without_seals(sequence);
        let disk = files.to_disk().map_err(failed)?;
        Ok((files, disk))
    }

    /// `None` if the log is rightly refused, or nothing is promised.
    fn start_damaged(
        &self,
        drill: &mut Drill,
        files: &Files,
        disk: &MemDisk,
        compared: &[Compared<'_>],
    ) -> Result<Option<OpenLog>, Breach> {
        if drill.one_in(5) {
            inspection_checks::check(drill, disk, compared)?;
        }
        let is_alone = drill.one_in(2) && !compared.iter().any(Compared::may_pass_for_one_flip);
        let len = disk.len(&witness()).and_then(|_| self.log.disk.len(&files.last().file));
        let witnessed_len = len.ok().map(|len| len as usize);
        let Some(promise) = Promise::after_damage(files, compared, is_alone, witnessed_len) else {
            drill.mark("wal-drill:nothing-promised");
            // Even so, the reader must not panic.
            drill.observe(Wal::read(disk, &DIR).is_ok());
            return Ok(None);
        };
        let start = Start { is_alone, ..Start::draw(drill, &self.log, files, disk, promise) };
        let Some(contents) = start.read(drill)? else { return Ok(None) };
        compared.iter().try_for_each(|file| start.promise.check_found(files, file, &contents))?;
        check_report(compared, &start.promise, &contents)?;
        start.open(drill, contents).map(Some)
    }
}

/// The store corrects its records by the same search as the log.
fn check_bit_correction(drill: &mut Drill) -> Checked {
    let len = drill.magnitude(1..=CORRECTED_BYTES as u64);
    let written = vec![drill.next_u64() as u8; len as usize];
    let mut held = written.clone();
    held[drill.magnitude(0..=len - 1) as usize] ^= 1 << drill.within(0..=7);
    let corrected = bit_flip::correct(&held, crc32c::crc32c(&written));
    require(corrected == Some(written), "corrected", || {
        format!("a flipped bit in {len} bytes is not corrected")
    })
}
