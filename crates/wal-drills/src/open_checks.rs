//! Opens a log that was read, and compares the result, the files and the writes with the prediction.

use std::rc::Rc;

use quorate_drill::{Breach, Checked};
use quorate_proto::raftpb::{ConfState, Entry};
use quorate_proto::walpb::Snapshot;
use quorate_vfs::{Disk, DiskFailure, DiskOp, MemDisk, ReadDisk};
use quorate_wal::{Recovered, TornTail, Wal, WalError};

use super::faults;
use super::format::{DIR, SEAL_FRAME_BYTES};
use super::log_state::LogState;
use super::model::{Model, Opened};
use super::read_checks::{ReadLog, id, read};
use super::recording_disk::{RecordingDisk, written_bytes};
use quorate_drill::Drill;
use quorate_drill::verdict::{at_most, failed, same};

/// A log that has been opened as predicted, on a copy of the disk.
pub(super) struct OpenLog {
    pub(super) model: Model,
    pub(super) disk: MemDisk,
    pub(super) wal: Wal,
}

/// How a log is opened, and what has to come of it.
struct Start {
    starts_over: bool,
    expected: Opened,
}

impl ReadLog<'_> {
    /// Opens the log from one of its snapshots, or starts over.
    pub(super) fn open(&self, drill: &mut Drill) -> Result<OpenLog, Breach> {
        let start = self.draw_start(drill);
        let mut recording = RecordingDisk::copy_of(self.disk);
        let recovered = self.open_strictly_first(drill, &start, &mut recording)?;
        same("opened", &opened(&recovered), &start.expected)?;
        let RecordingDisk { mut disk, changes, .. } = recording;
        let is_replaced = start.starts_over || !self.reading.damage.is_empty();
        let model = self.model_after(&start.expected, is_replaced);
        self.check_report(&recovered, is_replaced, &disk)?;
        disk.disarm();
        disk.power_loss(|_| false);
        model.check_files(&disk)?;
        model.check_writer(&recovered.wal)?;
        let last = model.last();
        let needed = if is_replaced {
            last.bytes.len()
        } else {
            let last_batch = last.batch_before(last.frames.len() - 1).len() + SEAL_FRAME_BYTES;
            let data_end = self.disk.data_end(&last.file).map_err(failed)? as usize;
            let erased = (data_end + SEAL_FRAME_BYTES).saturating_sub(last.bytes.len());
            last_batch + erased + self.reading.flipped.len()
        };
        at_most("bytes-written-by-start", written_bytes(&changes), needed)?;
        // Erasing a part of a damaged tail may restore a frame, if the damage has struck its zeros.
        let (file, frames) = self.end();
        if (is_replaced || file.is_only_erased_from(frames)) && drill.one_in(2) {
            self.check_interrupted(drill, &start, &changes, &model)?;
        }
        Ok(OpenLog { model, disk, wal: recovered.wal })
    }

    fn draw_start(&self, drill: &mut Drill) -> Start {
        let usable = self.contents.snapshots();
        let drawn = drill.any(usable).filter(|_| !drill.one_in(12));
        let last_record = drawn.and_then(|drawn| usable.iter().rfind(|it| id(it) == id(drawn)));
        if let Some(snapshot) = last_record {
            drill.note(|| format!("it is opened from {:?}", id(snapshot)));
            return Start { starts_over: false, expected: self.reading.opened_from(snapshot) };
        }
        drill.note(|| "it starts over".to_owned());
        let conf_state = drill.one_in(2).then(ConfState::default);
        let expected = self.reading.started_over(Snapshot { conf_state, ..Snapshot::default() });
        Start { starts_over: true, expected }
    }

    /// `Contents::open` refuses, without a change, just those starts that lose entries.
    fn open_strictly_first(
        &self,
        drill: &mut Drill,
        start: &Start,
        disk: &mut RecordingDisk,
    ) -> Result<Recovered, Breach> {
        let contents = read(disk, self.is_alone).map_err(failed)?;
        let mut from = id(&start.expected.snapshot);
        if !start.starts_over && !self.reading.loses(&start.expected.snapshot) {
            if drill.one_in(4) {
                let place = drill.next_u64();
                disk.disk.arm(DiskFailure::MisdirectedRead { dir: DIR.clone(), place });
            }
            return contents.open(disk, from, self.model.options).map_err(failed);
        }
        let expected = if start.starts_over {
            from.term = u64::MAX;
            contents.preview_open(from).err()
        } else {
            drill.mark("wal-drill:entries-lost");
            contents.damage().split_first().map(|(first, others)| WalError::Damaged {
                damage: first.clone().into(),
                others: others.len(),
                doubtful_up_to: start.expected.doubtful_up_to,
            })
        };
        same("strict-open", contents.open(disk, from, self.model.options).err(), expected)?;
        at_most("changes-by-refusal", disk.changes.len(), 0)?;
        self.open_on(disk, start)
    }

    fn open_on(&self, disk: &mut dyn Disk, start: &Start) -> Result<Recovered, Breach> {
        let contents = read(disk, self.is_alone).map_err(failed)?;
        let snapshot = &start.expected.snapshot;
        let recovered = match start.starts_over {
            true => contents.start_over(disk, snapshot.conf_state.clone(), self.model.options),
            false => contents.open_damaged(disk, id(snapshot), self.model.options),
        };
        recovered.map_err(failed)
    }

    fn model_after(&self, opened: &Opened, is_replaced: bool) -> Model {
        let mut model = Model { is_of_etcd: false, renewed_in: None, ..self.model.clone() };
        let first = self.files[0].segment.sequence;
        if is_replaced {
            model.begin(first + self.files.len() as u64, opened);
            return model;
        }
        model.segments.retain(|segment| segment.sequence < first);
        model.released = model.segments.len();
        for (file, frames) in self.files.iter().zip(&self.reading.ends) {
            model.segments.push(Rc::clone(&file.segment));
            if file.len != file.segment.len || *frames != file.segment.frames.len() {
                model.last_mut().len = file.len;
                model.last_mut().truncate(*frames);
            }
        }
        model.state = LogState { hard_state: opened.hard_state, ..self.reading.last().clone() };
        model.end_batch();
        model
    }

    fn check_report(&self, recovered: &Recovered, is_replaced: bool, disk: &MemDisk) -> Checked {
        same("metadata", &recovered.metadata, &self.model.metadata)?;
        same("reported-damage", &recovered.damage[..], self.contents.damage())?;
        same("reported-bits", &recovered.flipped[..], self.contents.flipped())?;
        let (counted, half_created) = self.files.split_at(self.reading.ends.len());
        let removed = half_created.first().filter(|_| !is_replaced);
        let removed =
            removed.map(|it| TornTail { segment: it.segment.file.clone(), offset: 0, bytes: 0 });
        same(
            "reported-tail",
            recovered.repaired.as_ref(),
            self.reading.torn.as_ref().or(removed.as_ref()),
        )?;
        let mut set_aside = Vec::new();
        for file in counted.iter().filter(|_| is_replaced) {
            let name = DIR.join(&format!("{}.damaged", file.segment.file.name()));
            same("length-set-aside", disk.len(&name).map_err(failed)?, file.len as u64)?;
            set_aside.push(name);
        }
        same("set-aside", recovered.set_aside.clone(), set_aside)
    }

    /// A start that is interrupted and repeated ends like one that was not.
    fn check_interrupted(
        &self,
        drill: &mut Drill,
        start: &Start,
        changes: &[DiskOp],
        after: &Model,
    ) -> Checked {
        let mut disk = self.disk.clone();
        drill.note(|| "on a copy, that start is interrupted and repeated".to_owned());
        let has_failed_sync = faults::interrupt(drill, &mut disk, changes).map_err(failed)?;
        let recovered = self.open_on(&mut disk, start)?;
        same("opened-again", &opened(&recovered), &start.expected)?;
        if !start.starts_over && recovered.damage.is_empty() && !recovered.set_aside.is_empty() {
            drill.mark("wal-drill:repair-completed-by-next-start");
        }
        if start.starts_over {
            return Ok(());
        }
        if has_failed_sync {
            return self.check_after_failed_sync(drill, recovered, disk);
        }
        disk.power_loss(|_| false);
        after.check_files(&disk)
    }

    /// Although an earlier start could not sync, what this one has found and appends is durable.
    fn check_after_failed_sync(
        &self,
        drill: &mut Drill,
        recovered: Recovered,
        mut disk: MemDisk,
    ) -> Checked {
        let mut expected = opened(&recovered);
        let mut wal = recovered.wal;
        // A corrected bit may come back too, and counts as damage once there is a second header.
        if self.reading.flipped.is_empty() && drill.one_in(2) {
            expected.hard_state.vote ^= 2;
            wal.append::<Entry>(Some(expected.hard_state), []);
            DiskOp::execute_all(&wal.take_ops(), &mut disk).map_err(failed)?;
        }
        drill.note(|| format!("the power fails when the log ends at {:?}", wal.end()));
        disk.power_loss(|_| false);
        let start = Start { starts_over: false, expected };
        same("opened-after-power-loss", &opened(&self.open_on(&mut disk, &start)?), &start.expected)
    }
}

fn opened(recovered: &Recovered) -> Opened {
    Opened {
        hard_state: recovered.hard_state,
        doubtful_up_to: recovered.doubtful_up_to,
        snapshot: recovered.snapshot.clone(),
        entries: recovered.entries.clone(),
    }
}
