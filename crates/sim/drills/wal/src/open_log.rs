//! A log that is appended to, beside what it should hold.

use std::panic::{AssertUnwindSafe, catch_unwind};

use bytes::Bytes;
use quorate_drill_kit::verdict::{failed, require, same};
use quorate_drill_kit::{Breach, Checked, Drill};
use quorate_proto::raftpb::{Entry, HardState};
use quorate_proto::walpb::Snapshot;
use quorate_vfs::{DiskFailure, MemDisk};
use quorate_wal::inspect::ItemKind;
use quorate_wal::{LogEnd, LogScrubber, UNKNOWN_LAST_INDEX, Wal, WalError, WalOptions};

use super::files::Files;
use super::format::{DIR, Frame};
use super::log_state::LogState;

pub(super) struct OpenLog {
    pub(super) wal: Wal,
    pub(super) disk: MemDisk,
    pub(super) options: WalOptions,
    pub(super) scrubber: LogScrubber,
    /// What the disk holds.
    pub(super) files: Files,
    /// The log with all that was appended.
    pub(super) state: LogState,
    pub(super) pending: Pending,
    /// Snapshots below this index are no longer needed.
    pub(super) released: u64,
    /// The last segment on the disk when the log was renewed, and the last that had been begun.
    pub(super) renewed_in: Option<(u64, u64)>,
}

/// What has happened since the last sync.
#[derive(Default)]
pub(super) struct Pending {
    pub(super) records: u64,
    pub(super) payload_bytes: u64,
    /// Those that later ones have replaced.
    pub(super) hard_states: Vec<HardState>,
    pub(super) release: Option<u64>,
    /// The log was renewed after the first of the records.
    pub(super) precedes_renewal: bool,
}

impl OpenLog {
    /// Creates a log, also after an attempt that has failed.
    pub(super) fn create(
        drill: &mut Drill,
        metadata: &Bytes,
        options: WalOptions,
    ) -> Result<OpenLog, Breach> {
        drill.note(|| format!("create a log with segments of {} bytes", options.segment_bytes));
        let create = |disk: &mut MemDisk| Wal::create(disk, &DIR, metadata.clone(), options);
        let mut disk = MemDisk::new();
        disk.arm(DiskFailure::Operation { after: drill.within(0..=11) as u32, spared: 0 });
        let again = |disk: &mut MemDisk| match Wal::exists(disk, &DIR)? {
            true => Wal::open(disk, &DIR, options).map(|recovered| recovered.wal),
            false => create(disk),
        };
        let wal = create(&mut disk).or_else(|_| again(&mut disk)).map_err(failed)?;
        disk.disarm();
        disk.power_loss(|_| false);
        same("metadata", wal.metadata(), metadata)?;
        let exists = WalError::AlreadyExists { dir: DIR.clone() };
        same("created-twice", create(&mut disk).err(), Some(exists))?;
        let mut files = Files::default();
        files.follow(&disk, |_| Ok(()))?;
        OpenLog::new(wal, disk, files, HardState::default(), options)
    }

    pub(super) fn new(
        wal: Wal,
        disk: MemDisk,
        files: Files,
        hard_state: HardState,
        options: WalOptions,
    ) -> Result<OpenLog, Breach> {
        let log = OpenLog {
            wal,
            disk,
            options,
            scrubber: LogScrubber::default(),
            state: LogState { hard_state, ..files.state().clone() },
            pending: Pending::default(),
            released: files.segments[0].first_index,
            renewed_in: None,
            files,
        };
        log.check_end()?;
        log.check_answers()?;
        Ok(log)
    }

    pub(super) fn append(
        &mut self,
        drill: &mut Drill,
        state: Option<HardState>,
        entries: &[Entry],
    ) {
        let bytes: usize = entries.iter().flat_map(|entry| &entry.data).map(Bytes::len).sum();
        if let Some((Entry { index, term, .. }, last)) = entries.first().zip(entries.last()) {
            drill.note(|| format!("append {index}..={} of term {term}, {bytes} bytes", last.index));
        }
        entries.iter().for_each(|entry| self.record(ItemKind::Entry(entry.clone())));
        self.pending.payload_bytes += bytes as u64;
        if let Some(state @ HardState { term, vote, commit }) = state {
            drill.note(|| format!("record term {term}, vote {vote}, commit {commit}"));
            self.pending.hard_states.push(self.state.hard_state);
            self.record(ItemKind::HardState(state));
        }
        self.wal.append(state, entries);
    }

    pub(super) fn append_snapshot(&mut self, drill: &mut Drill, snapshot: Snapshot) {
        drill.note(|| format!("record snapshot {} of term {}", snapshot.index, snapshot.term));
        self.wal.append_snapshot(&snapshot);
        self.record(ItemKind::Snapshot(snapshot));
    }

    /// The smallest batch.
    pub(super) fn change_vote(&mut self, drill: &mut Drill) -> Checked {
        let state = self.state.hard_state;
        self.append(drill, Some(HardState { vote: state.vote ^ 1, ..state }), &[]);
        self.sync(drill)
    }

    fn record(&mut self, item: ItemKind) {
        self.state.apply(&item);
        self.pending.records += 1;
    }

    pub(super) fn release(&mut self, drill: &mut Drill) -> Checked {
        let boundary = drill.pick(&self.files.segments).first_index;
        let index = if drill.one_in(3) { u64::MAX } else { drill.around(boundary) };
        let index = index.min(self.state.newest_snapshot());
        drill.note(|| format!("release up to {index}"));
        self.wal.release_to(index);
        self.released = self.released.max(index);
        self.pending.release = self.pending.release.max(Some(index));
        Ok(())
    }

    pub(super) fn renew(&mut self, drill: &mut Drill) -> Checked {
        drill.note(|| "renew the log".into());
        self.wal.renew();
        self.pending.precedes_renewal = self.pending.records > 0;
        let last = self.files.last().sequence;
        self.renewed_in = Some((last, last + u64::from(self.pending.precedes_renewal)));
        Ok(())
    }

    /// The log lets its doubt end only once it has the entries again, or one of a later leader.
    pub(super) fn catch_up(&mut self, drill: &mut Drill) -> Checked {
        drill.note(|| "claim to have caught up".into());
        let state = &mut self.state;
        let may = state.last_index() >= state.doubtful_up_to
            || state.last_term() > self.wal.doubtful_term()
            || state.doubtful_up_to == UNKNOWN_LAST_INDEX;
        if may {
            state.doubtful_up_to = 0;
        }
        same("caught-up", catch_unwind(AssertUnwindSafe(|| self.wal.caught_up())).is_ok(), may)
    }

    pub(super) fn durable_end(&self) -> LogEnd {
        let last = self.files.last();
        LogEnd { sequence: last.sequence, offset: last.bytes.len() as u64 }
    }

    /// A log without pending records ends with a seal, and knows where.
    pub(super) fn check_end(&self) -> Checked {
        let is_sealed = self.files.last().frames.last().is_some_and(Frame::is_seal);
        require(is_sealed, "unsealed", || "durable records have no seal".into())?;
        same("end", self.wal.end(), self.durable_end())
    }

    pub(super) fn check_answers(&self) -> Checked {
        same("last-index", self.wal.last_index(), self.state.last_index())?;
        same("newest-snapshot", self.wal.newest_snapshot(), self.state.newest_snapshot())?;
        same("hard-state", self.wal.hard_state(), self.state.hard_state)?;
        same("doubt", self.wal.doubtful_up_to(), self.state.doubtful_up_to)
    }
}
