//! Starts from a log after a fault, and holds the result against what is promised.

use bytes::Bytes;
use quorate_drill_kit::verdict::{at_most, breach, failed, require, same};
use quorate_drill_kit::{Breach, Checked, Drill, RecordingDisk};
use quorate_proto::raftpb::{ConfState, Entry, HardState};
use quorate_proto::walpb::Snapshot;
use quorate_vfs::{Disk, DiskFailure, DiskOp, MemDisk, ReadDisk};
use quorate_wal::{
    Contents, OpenPreview, Recovered, SnapshotId, UNKNOWN_LAST_INDEX, Wal, WalError, WalOptions,
};

use super::faults;
use super::files::{Files, segments, witness};
use super::format::DIR;
use super::log_state::{LogState, id, raised};
use super::open_log::OpenLog;
use super::promise::Promise;
use super::workload::draw_options;

/// Judging a torn tail takes several passes over a segment, but not one for each batch.
const MAX_PASSES: usize = 32;
/// Beyond those passes' first reads, a read has to fetch more than a few frames.
const MIN_BYTES_PER_READ: usize = 4 << 10;

pub(super) struct Start<'a> {
    /// The log as it would be without the fault.
    pub(super) written: &'a Files,
    pub(super) metadata: &'a Bytes,
    pub(super) disk: &'a MemDisk,
    pub(super) promise: Promise,
    pub(super) options: WalOptions,
    pub(super) is_alone: bool,
}

/// What a start gives to Raft.
#[derive(Debug, PartialEq)]
struct Opened {
    hard_state: HardState,
    doubtful_up_to: u64,
    snapshot: Snapshot,
    entries: Vec<Entry>,
}

impl Opened {
    fn of(recovered: &Recovered) -> Opened {
        Opened {
            hard_state: recovered.hard_state,
            doubtful_up_to: recovered.doubtful_up_to,
            snapshot: recovered.snapshot.clone(),
            entries: recovered.entries.clone(),
        }
    }

    fn last_index(&self) -> u64 {
        self.snapshot.index + self.entries.len() as u64
    }

    /// The witness may also have the term of a snapshot from which an earlier start began.
    fn has_vote_of(&self, log: &LogState) -> bool {
        let earlier = log.snapshots.iter().map(|snapshot| raised(log.hard_state, snapshot));
        let has_lost_end = self.doubtful_up_to == UNKNOWN_LAST_INDEX;
        [log.hard_state].into_iter().chain(earlier.filter(|_| has_lost_end)).any(|state| {
            let HardState { term, vote, .. } = raised(state, &self.snapshot);
            (self.hard_state.term, self.hard_state.vote) == (term, vote)
        })
    }

    fn has_commit_of(&self, log: &LogState) -> bool {
        let commit = raised(log.hard_state, &self.snapshot).commit;
        [commit, commit.min(self.last_index())].contains(&self.hard_state.commit)
    }

    fn is_all_of(&self, log: &LogState) -> bool {
        self.has_vote_of(log)
            && self.has_commit_of(log)
            && self.doubtful_up_to == log.doubtful_up_to
            && log.entries_after(&self.snapshot) == Some(&self.entries)
    }

    /// Fails with this result beside the whole log.
    fn require(&self, holds: bool, case: &str, headline: &str, log: &LogState) -> Checked {
        let line = |last, HardState { term, vote, commit }, doubt| {
            format!("last index {last}, term {term}, vote {vote}, commit {commit}, doubt {doubt}")
        };
        require(holds, case, || {
            let found = line(self.last_index(), self.hard_state, self.doubtful_up_to);
            let written = line(log.last_index(), log.hard_state, log.doubtful_up_to);
            format!("{headline}\nstarted with {found}\nwritten was  {written}")
        })
    }
}

impl<'a> Start<'a> {
    /// The next start of the member that has `log`, sometimes with other settings.
    pub(super) fn draw(
        drill: &mut Drill,
        log: &'a OpenLog,
        written: &'a Files,
        disk: &'a MemDisk,
        promise: Promise,
    ) -> Start<'a> {
        let options = if drill.one_in(6) { draw_options(drill) } else { log.options };
        let is_alone = drill.one_in(3);
        Start { written, metadata: log.wal.metadata(), disk, promise, options, is_alone }
    }

    /// `None` if the log is refused, and may be.
    pub(super) fn read(&self, drill: &mut Drill) -> Result<Option<Contents>, Breach> {
        if self.is_alone {
            drill.note(|| "the member has no peers".into());
        }
        let contents = match self.read_from(self.disk) {
            Ok(contents) => contents,
            Err(_) if self.promise.may_refuse => {
                drill.mark("wal-drill:refused");
                return Ok(None);
            }
            Err(error) => {
                return Err(breach("refused", format!("a usable log is refused\n{error}")));
            }
        };
        let damage = contents.damage();
        require(damage.is_empty() || self.promise.damaged.is_some(), "needless-damage", || {
            format!("a start finds damage where nothing is lost\n{}", damage[0])
        })?;
        same("metadata", contents.metadata(), self.metadata)?;
        let unknown = SnapshotId { term: u64::MAX, index: self.written.state().newest_snapshot() };
        let is_known = contents.continues(unknown) || contents.preview_open(unknown).is_ok();
        require(!is_known, "unknown-snapshot", || "the log continues a foreign snapshot".into())?;
        Ok(Some(contents))
    }

    /// Reading a log without damage costs in proportion to its size.
    pub(super) fn check_cost(&self) -> Checked {
        let disk = RecordingDisk::copy_of(self.disk);
        self.read_from(&disk).map_err(failed)?;
        let lengths = self.disk.files().filter_map(|file| self.disk.len(file).ok());
        let counts = disk.take_counts();
        let bytes = counts.read_bytes as usize;
        at_most("bytes-read", bytes, MAX_PASSES * lengths.sum::<u64>() as usize)?;
        let first_reads = MAX_PASSES * (self.written.segments.len() + 1);
        at_most("reads", counts.reads as usize, first_reads + bytes / MIN_BYTES_PER_READ)
    }

    /// Opens a copy of the log from one of its snapshots, or starts over.
    pub(super) fn open(&self, drill: &mut Drill, contents: Contents) -> Result<OpenLog, Breach> {
        let usable = contents.snapshots().iter().filter(|it| it.index >= self.promise.first_index);
        let from = drill.any(usable.map(id)).filter(|_| !drill.one_in(12));
        drill.note(|| {
            from.map_or("start over".into(), |it| format!("open from snapshot {}", it.index))
        });
        let findings = (contents.damage().to_vec(), contents.flipped().to_vec());
        let torn = contents.torn_tail().cloned();
        let mut disk = RecordingDisk::copy_of(self.disk);
        let recovered = match from {
            Some(from) => self.open_from(drill, contents, from, &mut disk)?,
            None => self.start_over(&mut disk)?,
        };
        same("reported", (&recovered.damage, &recovered.flipped), (&findings.0, &findings.1))?;
        same("reported-tail", &recovered.repaired, &torn.or(recovered.repaired.clone()))?;
        same("metadata", [&recovered.metadata, recovered.wal.metadata()], [self.metadata; 2])?;
        let opened = Opened::of(&recovered);
        let log = self.written.state();
        let has_vote = !self.promise.keeps_vote
            || opened.has_vote_of(log)
            || self.written.was_since(self.promise.durable, |earlier| {
                opened.has_vote_of(earlier) && log.has_vote_from_a_snapshot_of(earlier)
            });
        opened.require(has_vote, "vote-lost", "a start forgets what the witness knows", log)?;
        let doubtful_term = recovered.wal.doubtful_term();
        let is_bound = match self.promise.keeps_vote {
            true => log.last_term() <= doubtful_term,
            false => doubtful_term >= opened.entries.last().map_or(0, |entry| entry.term),
        };
        opened.require(
            is_bound,
            "doubtful-term",
            "lost entries have a later term than any in doubt",
            log,
        )?;
        if (self.promise.is_repeatable || !recovered.damage.is_empty()) && drill.one_in(2) {
            self.check_interrupted(drill, from, disk.changes(), Opened::of(&recovered))?;
        }
        let mut disk = disk.inner;
        disk.disarm();
        self.check_other_files(&recovered, &disk)?;
        disk.power_loss(|_| false);
        let mut files = self.written.clone();
        files.follow(&disk, |_| Ok(()))?;
        let headline = "the files differ from what a start has returned";
        opened.require(
            opened.is_all_of(files.state()),
            "start-not-durable",
            headline,
            files.state(),
        )?;
        let recorded = files.state().snapshots.iter().rfind(|it| id(it) == id(&opened.snapshot));
        same("snapshot", Some(&opened.snapshot), recorded)?;
        OpenLog::new(recovered.wal, disk, files, opened.hard_state, self.options)
    }

    fn open_from(
        &self,
        drill: &mut Drill,
        contents: Contents,
        from: SnapshotId,
        disk: &mut RecordingDisk,
    ) -> Result<Recovered, Breach> {
        let preview = contents.preview_open(from).map_err(failed)?;
        same("preview", contents.doubtful_up_to(from), preview.doubtful_up_to)?;
        if !preview.loses && drill.one_in(4) {
            drill.note(|| "a read is misdirected".into());
            disk.inner
                .arm(DiskFailure::MisdirectedRead { dir: DIR.clone(), place: drill.next_u64() });
        }
        let (recovered, loses) = match contents.open(disk, from, self.options) {
            Err(WalError::Damaged { .. }) => {
                drill.mark("wal-drill:entries-lost");
                at_most("changes-by-refusal", disk.changes().len(), 0)?;
                (self.open_anyway(disk, Some(from))?, true)
            }
            other => (other.map_err(failed)?, false),
        };
        let opened = Opened::of(&recovered);
        let Opened { hard_state, doubtful_up_to, .. } = opened;
        let last_index = opened.last_index();
        same("preview", preview, OpenPreview { hard_state, last_index, doubtful_up_to, loses })?;
        let log = self.written.state();
        let is_recorded = log.snapshots.contains(&opened.snapshot) || from == SnapshotId::BEGINNING;
        same("snapshot", (id(&opened.snapshot), is_recorded), (from, true))?;
        if loses {
            self.check_loss(&opened)?;
        } else {
            let is_whole = self.written.was_since(self.promise.durable, |it| opened.is_all_of(it));
            opened.require(
                is_whole,
                "durable-lost",
                "a start silently loses durable records",
                log,
            )?;
        }
        Ok(recovered)
    }

    fn start_over(&self, disk: &mut RecordingDisk) -> Result<Recovered, Breach> {
        let recovered = self.open_anyway(disk, None)?;
        let opened = Opened::of(&recovered);
        let kept = (opened.last_index(), opened.hard_state.commit, &opened.snapshot.conf_state);
        same("started-over", kept, (0, 0, &members()))?;
        self.check_vote_and_doubt(&opened)?;
        Ok(recovered)
    }

    /// A loss has a cause, and leaves the log as it was when the damaged part began, or later.
    fn check_loss(&self, opened: &Opened) -> Checked {
        let Start { written, promise, .. } = self;
        let log = written.state();
        let needless = "a start drops entries that no damage has touched";
        let Some(damaged) = &promise.damaged else {
            return opened.require(false, "needless-loss", needless, log);
        };
        // A reader cannot tell whether a leader's snapshot has replaced a damaged entry.
        let is_own = opened.snapshot.index > log.base || log.base == 0;
        let last_damaged = written.find_since(damaged.end, |it| Some(it.last_index()));
        let is_covered = is_own && last_damaged <= Some(opened.snapshot.index);
        let is_harmless = is_covered && promise.durable == written.end() && !promise.may_lose_end;
        opened.require(!is_harmless, "needless-loss", needless, log)?;
        let is_earlier_log = written.was_since(damaged.start, |earlier| {
            opened.has_commit_of(earlier)
                && earlier.entries_after(&opened.snapshot).unwrap_or_default() == opened.entries
        });
        let headline = "a repair does not leave the log as it was before the damage";
        opened.require(is_earlier_log, "wrong-remainder", headline, log)?;
        at_most("commit-after-loss", opened.hard_state.commit, opened.last_index())?;
        self.check_vote_and_doubt(opened)
    }

    fn check_vote_and_doubt(&self, opened: &Opened) -> Checked {
        let Start { written, promise, .. } = self;
        let log = written.state();
        let has_vote = written.was_since(promise.durable, |it| opened.has_vote_of(it));
        opened.require(has_vote, "vote-lost", "a repair forgets the term or the vote", log)?;
        let doubts =
            written.was_since(promise.durable, |it| it.acknowledged() <= opened.doubtful_up_to);
        opened.require(doubts, "too-little-doubt", "lost entries are not in doubt", log)?;
        if promise.may_lose_end && opened.doubtful_up_to == UNKNOWN_LAST_INDEX {
            return Ok(());
        }
        // No leader may ever send an entry beyond that.
        at_most("too-much-doubt", opened.doubtful_up_to, log.highest_index)
    }

    /// A start keeps damaged and foreign files, and lets no unfinished ones pile up.
    fn check_other_files(&self, recovered: &Recovered, disk: &MemDisk) -> Checked {
        for file in self.disk.files() {
            let aside = DIR.join(&format!("{}.damaged", file.name()));
            let is_damaged = recovered.damage.iter().any(|damage| damage.segment == *file);
            if is_damaged || recovered.set_aside.contains(&aside) {
                same("set-aside", disk.len(&aside), self.disk.len(file))?;
            } else if !file.name().ends_with(".wal") && !file.name().ends_with(".tmp") {
                same("foreign-file", disk.len(file), self.disk.len(file))?;
            }
        }
        // etcd keeps one ready for the next segment.
        let temporary = disk.files().filter(|it| it.name().ends_with(".tmp") && **it != witness());
        at_most("temporary-files", temporary.count(), 1)
    }

    /// A start that is interrupted and repeated ends like one that was not. What it has found and
    /// what is appended then is durable, even if the first one could not sync.
    fn check_interrupted(
        &self,
        drill: &mut Drill,
        from: Option<SnapshotId>,
        changes: &[DiskOp],
        mut expected: Opened,
    ) -> Checked {
        drill.note(|| "on a copy, that start is interrupted and repeated".into());
        let mut disk = self.disk.clone();
        let done = faults::crash_point(drill, changes);
        faults::interrupt(drill, &mut disk, changes, done).map_err(failed)?;
        let mut recovered = self.open_anyway(&mut disk, from)?;
        same("opened-again", &Opened::of(&recovered), &expected)?;
        if from.is_some() && recovered.damage.is_empty() && !recovered.set_aside.is_empty() {
            drill.mark("wal-drill:repair-completed-by-next-start");
            let oldest = &segments(self.disk)[0];
            require(disk.len(oldest).is_err(), "replaced-file", || format!("{oldest} stays"))?;
        }
        // A correction whose sync has failed may be undone, as the manual warns.
        let has_corrected = self.read_from(self.disk).is_ok_and(|it| !it.flipped().is_empty());
        // The first header's bit is then corrected again only if no witness has the metadata.
        if has_corrected && !self.promise.keeps_vote {
            return Ok(());
        }
        if drill.one_in(2) && !has_corrected {
            drill.note(|| "the copy records a vote".into());
            expected.hard_state.vote ^= 2;
            recovered.wal.append::<Entry>(Some(expected.hard_state), []);
            DiskOp::execute_all(&recovered.wal.take_ops(), &mut disk).map_err(failed)?;
        }
        drill.note(|| "the copy loses power, and starts again".into());
        disk.power_loss(|_| false);
        let recovered = self.open_anyway(&mut disk, Some(id(&expected.snapshot)))?;
        same("opened-after-power-loss", Opened::of(&recovered), expected)
    }

    fn open_anyway(
        &self,
        disk: &mut dyn Disk,
        from: Option<SnapshotId>,
    ) -> Result<Recovered, Breach> {
        let contents = self.read_from(disk).map_err(failed)?;
        let recovered = match from {
            Some(from) => contents.open_damaged(disk, from, self.options),
            None => contents.start_over(disk, members(), self.options),
        };
        recovered.map_err(failed)
    }

    fn read_from(&self, disk: &dyn ReadDisk) -> Result<Contents, WalError> {
        if self.is_alone { Wal::read_alone(disk, &DIR) } else { Wal::read(disk, &DIR) }
    }
}

fn members() -> Option<ConfState> {
    Some(ConfState { voters: vec![1, 2, 3], ..ConfState::default() })
}
