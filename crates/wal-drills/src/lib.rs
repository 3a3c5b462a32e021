//! The drill of the write-ahead log.
//!
//! A second writer (`format`, `model`) says which bytes the log's files have to hold, and so knows
//! where each frame, batch and seal lies. After a crash or damage (`faults`), the changed frames
//! (`comparison`) tell what is lost, in doubt and to be reported (`prediction`). Recovery, inspection
//! and the scrubber all have to agree with that. Some drills begin with a log as etcd writes it.

mod comparison;
mod faults;
mod format;
mod inspection_checks;
mod invalid_records;
mod log_state;
mod model;
mod open_checks;
mod prediction;
mod read_checks;
mod recording_disk;
mod scrub_checks;
mod snapshot_files;
mod workload;

use std::panic::{AssertUnwindSafe, catch_unwind};

use format::DIR;
use model::{Model, Opened};
use open_checks::OpenLog;
use prediction::MAX_CORRECTED_BYTES;
use quorate_drill::{Breach, Checked};
use quorate_vfs::{DiskFailure, DiskOp, MemDisk, ReadDisk};
use quorate_wal::inspect::ItemKind;
use quorate_wal::{LogEnd, LogScrubber, Wal, WalError, WalOptions, bit_flip};
use read_checks::ReadLog;
use snapshot_files::SnapshotFiles;
use workload::Workload;

use quorate_drill::Component;
use quorate_drill::Drill;
use quorate_drill::verdict::{at_most, failed, mismatch, same};

/// The drills of `quorate-wal`.
pub const COMPONENT: Component = Component {
    name: "wal",
    invariant: "LogAsWritten",
    statement: "a log writes the bytes of its format, and after a crash or damage it loses, doubts \
        and reports exactly what the changed frames imply",
    run,
};

const STEPS: u32 = 60;
const SEGMENT_BYTES: &[u64] = &[1, 512, 1_000, 2_048, 4_096, 1 << 20];

type Action = fn(&mut WalDrill, &mut Drill) -> Checked;

fn run(drill: &mut Drill) -> Checked {
    let mut log = WalDrill::new(drill)?;
    let actions: [(u64, Action); 10] = [
        (14, WalDrill::append),
        (drill.pick(&[1, 3, 6]), WalDrill::snapshot),
        (drill.pick(&[0, 2, 3]), WalDrill::release),
        (drill.pick(&[0, 1]), WalDrill::renew),
        (2, WalDrill::catch_up),
        (2, WalDrill::scrub),
        (drill.pick(&[0, 2, 4]), WalDrill::crash),
        (16, WalDrill::damage),
        (1, WalDrill::append_invalid),
        (drill.pick(&[0, 0, 10]), |log, drill| log.snapshot_files.step(drill)),
    ];
    while drill.next_step(STEPS) {
        drill.weighted(&actions)(&mut log, drill)?;
        if drill.one_in(2) {
            log.sync(drill)?;
        }
        if let Some(wal) = &log.wal {
            log.model.check_writer(wal)?;
            same("has-pending", wal.has_pending(), log.has_pending())?;
            drill.observe(wal.end().offset);
        }
    }
    log.crash(drill)?;
    check_bit_correction(drill)
}

struct WalDrill {
    model: Model,
    disk: MemDisk,
    /// `None` while etcd writes the log.
    wal: Option<Wal>,
    durable: Durable,
    /// The latest term in the log when it was opened.
    opened_in: u64,
    scrubber: LogScrubber,
    workload: Workload,
    snapshot_files: SnapshotFiles,
}

/// How far the model had come at the last sync.
struct Durable {
    end: LogEnd,
    bytes: usize,
    released: usize,
}

impl Durable {
    fn of(model: &Model) -> Durable {
        Durable { end: model.end(), bytes: model.written_bytes(), released: model.released }
    }
}

impl WalDrill {
    fn new(drill: &mut Drill) -> Result<WalDrill, Breach> {
        let mut model = Model {
            metadata: vec![b'm'; drill.pick(&[1, 12, 20, 20, 600])].into(),
            options: WalOptions { segment_bytes: drill.pick(SEGMENT_BYTES) },
            is_of_etcd: drill.one_in(4),
            ..Model::default()
        };
        if model.is_of_etcd {
            // Only several saves in one segment tell damage from a torn tail there.
            model.options.segment_bytes = drill.pick(&[1_000, 8_000, 1 << 20]);
        }
        model.begin(0, &Opened::default());
        let writer = if model.is_of_etcd { "etcd" } else { "quorate" };
        drill.note(|| format!("{writer} creates a log with {:?}", model.options));
        let mut disk = MemDisk::new();
        let mut wal = None;
        if model.is_of_etcd {
            disk = model.to_disk().map_err(failed)?;
        } else {
            wal = Some(create(drill, &model, &mut disk)?);
        }
        Ok(WalDrill {
            durable: Durable::of(&model),
            model,
            disk,
            wal,
            opened_in: 0,
            scrubber: LogScrubber::default(),
            workload: Workload::draw(drill),
            snapshot_files: SnapshotFiles::new()?,
        })
    }

    fn append(&mut self, drill: &mut Drill) -> Checked {
        let entries = self.workload.entries(drill, &self.model);
        for entry in &entries {
            let bytes = entry.data.as_ref().map_or(0, |data| data.len());
            drill.note(|| {
                format!("append entry {} of term {}, {bytes} bytes", entry.index, entry.term)
            });
            self.model.append(ItemKind::Entry(entry.clone()));
        }
        let state = drill.one_in(2).then(|| self.workload.hard_state(drill, &self.model.state));
        if let Some(state) = state {
            drill.note(|| format!("append {state:?}"));
            self.model.append(ItemKind::HardState(state));
        }
        if let Some(wal) = &mut self.wal {
            wal.append(state, &entries);
        }
        Ok(())
    }

    fn snapshot(&mut self, drill: &mut Drill) -> Checked {
        let snapshot = self.workload.snapshot(drill, &self.model.state);
        drill.note(|| format!("record a snapshot at {} of term {}", snapshot.index, snapshot.term));
        if let Some(wal) = &mut self.wal {
            wal.append_snapshot(&snapshot);
        }
        self.model.append(ItemKind::Snapshot(snapshot));
        Ok(())
    }

    fn release(&mut self, drill: &mut Drill) -> Checked {
        let boundary = drill.pick(self.model.kept()).first_index;
        let index = drill.around(boundary).min(self.model.state.newest_snapshot());
        drill.note(|| format!("release up to {index}"));
        self.model.release_to(index);
        if let Some(wal) = &mut self.wal {
            wal.release_to(index);
        }
        Ok(())
    }

    fn renew(&mut self, drill: &mut Drill) -> Checked {
        if let Some(wal) = &mut self.wal {
            drill.note(|| "renew the log".to_owned());
            wal.renew();
            self.model.renewed_in = Some(self.model.last().sequence);
        }
        Ok(())
    }

    /// The log lets its doubt end only once it has the entries again, or one of a later leader.
    fn catch_up(&mut self, drill: &mut Drill) -> Checked {
        let Some(wal) = &mut self.wal else { return Ok(()) };
        drill.note(|| "the member claims to have caught up".to_owned());
        let state = &mut self.model.state;
        let may = state.last_index() >= state.doubtful_up_to || state.last_term() > self.opened_in;
        if may {
            state.doubtful_up_to = 0;
        }
        same("caught-up", catch_unwind(AssertUnwindSafe(|| wal.caught_up())).is_ok(), may)
    }

    /// Leaves the scrubber in the middle of a round, while the log grows and is released.
    fn scrub(&mut self, drill: &mut Drill) -> Checked {
        let Some(wal) = &self.wal else { return Ok(()) };
        drill.note(|| "scrub".to_owned());
        if !self.has_pending() && drill.one_in(2) {
            scrub_checks::check_intact(drill, &mut self.scrubber, &self.model, wal, &self.disk)?;
        }
        let rounds = self.scrubber.rounds();
        let budget = drill.pick(scrub_checks::BUDGETS);
        let rot = self.scrubber.step(wal, self.durable.end, &self.disk, budget);
        if self.model.kept()[0].sequence > self.durable.end.sequence {
            same("scrub-rounds", self.scrubber.rounds(), rounds + 1)?;
        }
        same("scrubbed-intact", (rot, self.scrubber.is_in_doubt()), (None, false))
    }

    fn has_pending(&self) -> bool {
        self.model.is_in_batch || self.model.released > self.durable.released
    }

    /// A batch takes one sync and writes each byte once.
    fn sync(&mut self, drill: &mut Drill) -> Checked {
        if !self.has_pending() {
            let operations = self.wal.as_mut().map_or(0, |wal| wal.take_ops().len());
            return at_most("idle-operations", operations, 0);
        }
        drill.note(|| "sync".to_owned());
        let mut syncs = usize::from(self.model.is_in_batch);
        self.model.end_batch();
        let before = std::mem::replace(&mut self.durable, Durable::of(&self.model));
        let Some(wal) = &mut self.wal else {
            self.disk = self.model.to_disk().map_err(failed)?;
            return Ok(());
        };
        syncs += self.durable.released - before.released;
        if let [.., full, _] = &self.model.segments[..]
            && full.sequence == before.end.sequence
        {
            // A new segment and its name are synced, and so is the old one if it shrinks.
            syncs += 2 + usize::from(self.disk.len(&full.file) != Ok(before.end.offset));
        }
        let operations = wal.take_ops();
        at_most("syncs", operations.iter().filter(|it| it.is_sync()).count(), syncs)?;
        let written = recording_disk::written_bytes(&operations);
        at_most("bytes-written", written, self.durable.bytes - before.bytes)?;
        DiskOp::execute_all(&operations, &mut self.disk).map_err(failed)?;
        same("durable", self.disk.is_clean(), true)?;
        self.model.check_files(&self.disk)
    }

    fn crash(&mut self, drill: &mut Drill) -> Checked {
        self.append(drill)?;
        if let Some(wal) = &mut self.wal {
            self.model.end_batch();
            faults::interrupt(drill, &mut self.disk, &wal.take_ops()).map_err(failed)?;
        } else {
            drill.mark("wal-drill:taken-over-from-etcd");
            self.sync(drill)?;
        }
        if drill.one_in(4) {
            self.model.options.segment_bytes = drill.pick(SEGMENT_BYTES);
        }
        let read = ReadLog::of(drill, &self.model, &self.disk)?;
        let read =
            read.ok_or_else(|| mismatch("refused-after-crash", &"damage", &"a torn tail"))?;
        read.check_after_crash(self.durable.end)?;
        let open = read.open(drill)?;
        self.continue_with(drill, open)
    }

    /// Damages a copy of the disk. Sometimes the drill goes on with what recovery makes of it.
    fn damage(&mut self, drill: &mut Drill) -> Checked {
        self.sync(drill)?;
        let mut disk = self.disk.clone();
        faults::damage(drill, &self.model, &mut disk).map_err(failed)?;
        match (drill.within(0..=2), &self.wal) {
            (0, _) => inspection_checks::check(drill, &self.model, &disk)?,
            (1, Some(wal)) => scrub_checks::check_damaged(drill, &self.model, wal, &disk)?,
            _ => {}
        }
        let read = ReadLog::of(drill, &self.model, &disk)?;
        if let Some(read) = read.filter(|_| drill.one_in(3)) {
            let open = read.open(drill)?;
            // Damage may erase the snapshot that has released segments, without a trace.
            let is_whole = open.model.state.newest_snapshot() >= open.model.kept()[0].first_index;
            if is_whole && self.wal.is_some() && drill.one_in(3) {
                return self.continue_with(drill, open);
            }
        }
        drill.note(|| "the damage is undone".to_owned());
        Ok(())
    }

    fn append_invalid(&mut self, drill: &mut Drill) -> Checked {
        self.sync(drill)?;
        invalid_records::check(drill, &self.model)
    }

    fn continue_with(&mut self, drill: &mut Drill, open: OpenLog) -> Checked {
        self.durable = Durable::of(&open.model);
        self.opened_in = open.model.state.hard_state.term.max(open.model.state.last_term());
        self.scrubber = LogScrubber::default();
        self.model = open.model;
        self.disk = open.disk;
        self.wal = Some(open.wal);
        if drill.one_in(2) { self.catch_up(drill) } else { Ok(()) }
    }
}

/// Creates a log, also after an attempt that has failed.
fn create(drill: &mut Drill, model: &Model, disk: &mut MemDisk) -> Result<Wal, Breach> {
    let create =
        |disk: &mut MemDisk| Wal::create(disk, &DIR, model.metadata.clone(), model.options);
    disk.arm(DiskFailure::Operation { after: drill.within(0..=8) as u32, spared: 0 });
    let wal = create(disk).or_else(|_| create(disk)).map_err(failed)?;
    disk.disarm();
    disk.power_loss(|_| false);
    same("created-twice", create(disk).err(), Some(WalError::AlreadyExists { dir: DIR.clone() }))?;
    model.check_files(disk)?;
    Ok(wal)
}

/// The store corrects its records by the same search as the log, up to the same length.
fn check_bit_correction(drill: &mut Drill) -> Checked {
    let boundary = drill.pick(&[2, 100, MAX_CORRECTED_BYTES as u64]);
    let len = drill.around(boundary);
    let written = vec![drill.next_u64() as u8; len as usize];
    let mut held = written.clone();
    held[drill.below(len) as usize] ^= 1 << drill.within(0..=7);
    let corrected = bit_flip::correct(&held, crc32c::crc32c(&written));
    same("corrected", corrected, Some(written).filter(|it| it.len() <= MAX_CORRECTED_BYTES))
}
