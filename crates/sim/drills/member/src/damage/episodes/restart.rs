//! Members start from copies of a disk with any mix of damage (`docs/operating/recovery.md`).
//!
//! The log and the store, which have drills of their own, say what is left. The member has to start
//! from the newest snapshot that is usable, and may give up only without one.

use quorate_drill_kit::verdict::{failed, require, same};
use quorate_drill_kit::{Checked, Drill};
use quorate_member::layout::Layout;
use quorate_member::{Config, Member, Peers, Recovery, RecoveryPreview, Remedy, StartFrom, Time};
use quorate_mvcc::inspect::survey;
use quorate_mvcc::{Manifest, Store};
use quorate_oracle::disk_layout::{directory, log_segments};
use quorate_oracle::starts_as_previewed::{self, Started, check_advice};
use quorate_raft::LogIndex;
use quorate_vfs::{Disk, DiskFailure, DiskPath, MemDisk, ReadDisk};
use quorate_wal::{Contents, SnapshotId, Wal, snap};
use quorate_world::{Exposed, FileKind};

use crate::damage::files;
use crate::damage::monitored_cluster::MonitoredCluster;

const COPIES: u32 = 4;

pub(crate) fn from_damaged_copies(run: &mut MonitoredCluster<'_>) -> Checked {
    let node = run.choose_victim();
    let config = &Config { founders: None, ..run.cluster.nodes[node].config.clone() };
    let peers = if run.cluster.nodes.len() > 1 { Peers::Present } else { Peers::Absent };
    for _ in 0..COPIES {
        run.drill.note(|| "on a new copy of its disk:".to_owned());
        let mut damaged = run.disk(node).clone();
        for _ in 0..run.drill.pick(&[1, 1, 2, 3]) {
            damage(run.drill, &mut damaged);
        }
        let mut disk = damaged.clone();
        let (preview, started) = starts_as_previewed::start(config, &mut disk)?;
        let original = run.cluster.member(node);
        let trial = Trial { original, damaged, disk, preview, started };
        trial.check(run.drill, peers)?;
        if run.drill.one_in(3) {
            trial.check_failing_disk(run.drill, config)?;
        }
    }
    Ok(())
}

fn damage(drill: &mut Drill, disk: &mut MemDisk) {
    use FileKind::{Log, LogEnd, LogSeal, Snapshot, Store};
    let kind = drill.weighted(&[(4, Log), (1, LogEnd), (1, LogSeal), (4, Snapshot), (6, Store)]);
    let places = files::places(disk, kind);
    let newest = drill.pick(&[1, 4, usize::MAX]);
    let Some(place) = drill.any(places.iter().rev().take(newest)) else { return };
    let segments = log_segments(disk);
    if kind == Log && drill.one_in(4) {
        // Nothing can show that only the log's last files are missing.
        let is_all = drill.one_in(3);
        let last = segments.last().map(|segment| &segment.file);
        let is_lost = |file: &&DiskPath| is_all || **file == place.file && Some(*file) != last;
        segments.iter().map(|it| &it.file).filter(is_lost).for_each(|it| remove(drill, disk, it));
    } else if matches!(kind, Snapshot | Store) {
        let stem = |place: &Exposed| place.file.name().split('.').next().map(str::to_owned);
        let with_sibling = drill.one_in(2);
        let is_hit =
            |it: &&Exposed| it.file == place.file || with_sibling && stem(it) == stem(place);
        places.iter().filter(is_hit).for_each(|place| destroy(drill, disk, place));
    } else {
        let bits = drill.within(1..=2);
        drill.note(|| format!("{bits} bits of {} flip", place.file));
        files::flip(drill, disk, place, bits);
    }
    disk.power_loss(|_| true);
}

fn destroy(drill: &mut Drill, disk: &mut MemDisk, place: &Exposed) {
    match drill.below(4) {
        0 => remove(drill, disk, &place.file),
        1 => {
            let length = drill.below(place.bytes.end);
            drill.note(|| format!("{} is cut to {length} bytes", place.file));
            disk.set_len(&place.file, length).expect("the file is there");
        }
        _ => {
            drill.note(|| format!("{} rots", place.file));
            files::flip(drill, disk, place, 2);
        }
    }
}

fn remove(drill: &mut Drill, disk: &mut MemDisk, file: &DiskPath) {
    drill.note(|| format!("{file} is lost"));
    disk.remove(file).expect("the file is there");
}

struct Trial<'a> {
    original: &'a Member,
    /// The copy before the start, and after it.
    damaged: MemDisk,
    disk: MemDisk,
    preview: RecoveryPreview,
    started: Started,
}

/// A snapshot with an intact file that the log continues.
type Candidate = (SnapshotId, Manifest);

impl Trial<'_> {
    fn check(&self, drill: &mut Drill, peers: Peers) -> Checked {
        let snapshots = files::snapshots(&self.damaged);
        let is_alone = self.preview.peers == Peers::Absent;
        let read = if is_alone { Wal::read_alone } else { Wal::read };
        let Ok(log) = read(&self.damaged, directory(FileKind::Log)) else {
            let is_new = self.damaged.files().next().is_none();
            self.require(self.started.is_ok() == is_new, "log-unreadable")?;
            self.check_newest(snapshots.first().map(|(id, _)| *id))?;
            return self.check_refusal();
        };
        let may_not_know = snapshots.is_empty() && self.preview.peers == Peers::Unknown;
        self.require(self.preview.peers == peers || may_not_know, "peers")?;
        let candidates = Vec::from_iter(snapshots.into_iter().filter(|(id, _)| log.continues(*id)));
        self.check_newest(candidates.first().map(|(id, _)| *id))?;
        let lost = self.count_lost_stores(&candidates);
        let beginning = Some(SnapshotId::BEGINNING).filter(|id| log.continues(*id));
        let best = candidates.get(lost).map(|(id, _)| *id).or(beginning);
        let loses = best.is_none_or(|best| log.doubtful_up_to(best) > 0);
        self.require(self.started.is_err() == (is_alone && loses), "verdict")?;
        self.check_log_alone(&log, best)?;
        self.check_store_remedy(candidates.first())?;
        let Ok((member, report)) = &self.started else { return self.check_refusal() };
        let source = best.map_or(StartFrom::Peers, StartFrom::Snapshot);
        self.require(self.preview.start == Ok(source), "source")?;
        let passed_over = self.preview.damaged_stores.iter().map(|(index, _)| index.0);
        self.require(passed_over.eq(candidates[..lost].iter().map(|(id, _)| id.index)), "stores")?;
        self.require(
            report.log_damage == log.damage() && report.flipped_bits == log.flipped(),
            "log",
        )?;
        match self.preview.remedy() {
            Some(Remedy::StartOver) => drill.mark("recovery-drill:started-over"),
            Some(Remedy::UseOlderSnapshot) => drill.mark("recovery-drill:older-snapshot"),
            _ => {}
        }
        self.check_state(member, report, loses)?;
        self.check_snapshot_files(report, &candidates[lost..])
    }

    /// How many of the newest candidates have a store that cannot be opened.
    fn count_lost_stores(&self, candidates: &[Candidate]) -> usize {
        let disk = &mut self.damaged.clone();
        let is_lost = |(_, manifest): &&Candidate| {
            Store::open(disk, directory(FileKind::Store), Some(manifest), Default::default())
                .is_err()
        };
        candidates.iter().take_while(is_lost).count()
    }

    fn check_newest(&self, expected: Option<SnapshotId>) -> Checked {
        let newest = self.preview.newest.snapshot.as_ref().map(|file| file.metadata.index);
        self.require(newest == expected.map(|id| id.index), "newest-snapshot")
    }

    /// A member that refuses leaves its log and its snapshots to the operator as they were.
    fn check_refusal(&self) -> Checked {
        let is_same =
            |file| files::contents(&self.disk, file) == files::contents(&self.damaged, file);
        let mut kept = self.damaged.files().filter(|it| !it.is_in(directory(FileKind::Store)));
        self.require(kept.all(is_same), "refusal-changes-files")
    }

    fn check_state(&self, member: &Member, report: &Recovery, loses: bool) -> Checked {
        let before = self.original.view();
        let after = member.view();
        let last = report.snapshot.unwrap_or(LogIndex::ZERO).0 + report.entries;
        self.require(last == before.log.last_index().0 || loses && after.abstains, "entries")?;
        self.require(loses || !after.abstains, "doubt")?;
        // A single voter elects itself at once.
        self.require(
            after.term > before.term || (after.term, after.vote) == (before.term, before.vote),
            "vote",
        )
    }

    /// The snapshot in use stays, and so does its fallback while the log has that. Newer ones are
    /// set aside.
    fn check_snapshot_files(&self, report: &Recovery, usable: &[Candidate]) -> Checked {
        let dir = directory(FileKind::Snapshot);
        let count = if report.log_damage.is_empty() { 2 } else { 1 };
        let kept = Vec::from_iter(usable.iter().take(count).map(|(id, _)| snap::file(dir, *id)));
        self.require(
            snap::files(&self.disk, dir).is_ok_and(|it| it.starts_with(&kept)),
            "snapshots-kept",
        )?;
        let before = snap::files(&self.damaged, dir).unwrap_or_default();
        let mut newer = before.iter().filter(|file| Some(*file) > kept.first());
        let is_aside =
            |file: &DiskPath| self.disk.len(&dir.join(&format!("{}.damaged", file.name()))).is_ok();
        self.require(newer.all(is_aside), "snapshots-set-aside")
    }

    /// A preview of the log alone gives the same verdict, if the log's newest snapshot is usable.
    fn check_log_alone(&self, log: &Contents, best: Option<SnapshotId>) -> Checked {
        let Ok(alone) = RecoveryPreview::of_log(&self.damaged, directory(FileKind::Log)) else {
            return self.require(false, "no-preview-of-log");
        };
        let newest = log.snapshots().iter().map(|snapshot| snapshot.index).max();
        if newest != best.map(|id| id.index) || alone.peers != self.preview.peers {
            return Ok(());
        }
        self.require(
            alone.start.as_ref().ok() == self.preview.start.as_ref().ok(),
            "preview-of-log",
        )
    }

    /// The remedy for a store that is used says whether the start repairs all, or only the keys.
    fn check_store_remedy(&self, newest: Option<&Candidate>) -> Checked {
        let Some((id, manifest)) = newest else { return Ok(()) };
        let store = survey(&self.damaged, directory(FileKind::Store), manifest)
            .expect("the directory is there");
        let remedy = self.preview.store_remedy(&store.damage);
        let report = self.started.as_ref().ok().map(|(_, report)| report);
        let is_used = |report: &&Recovery| report.snapshot == Some(LogIndex(id.index));
        let Some(report) = report.filter(is_used).filter(|_| !store.damage.is_empty()) else {
            return self.require(remedy == self.preview.remedy(), "store-remedy");
        };
        let is_whole = report.store.rebuilt.len() == store.damage.len();
        let expected = if is_whole { Remedy::RebuildKeys } else { Remedy::RepairRecords };
        self.require(remedy == Some(expected), "store-remedy")?;
        Ok(check_advice(expected, self.preview.peers, true)?)
    }

    /// A failed operation is no evidence of damage: the start fails, and the next one loses nothing.
    fn check_failing_disk(&self, drill: &mut Drill, config: &Config) -> Checked {
        let Ok((_, report)) = &self.started else { return Ok(()) };
        if report.snapshot.is_some() {
            let mut scratch = self.damaged.clone();
            scratch.arm(DiskFailure::Sync { spared: 0 });
            let preview = RecoveryPreview::of(&self.damaged, &mut scratch, &Layout::default());
            let is_same = |it: RecoveryPreview| it.start == self.preview.start;
            self.require(preview.ok().is_none_or(is_same), "verdict-of-failing-disk")?;
        }
        let after = drill.pick(&[0, 0, 1, 2, 4, 7, 11]);
        drill.note(|| format!("a start meets a failure after {after} changes of the disk"));
        let disk = &mut self.damaged.clone();
        disk.arm(DiskFailure::Operation { after, spared: drill.next_u64() });
        let first = Member::start(config.clone(), disk, Time(0));
        self.require(first.is_err() == (disk.take_struck().operations > 0), "failure-ignored")?;
        disk.disarm();
        disk.power_loss(|_| drill.one_in(2));
        let (_, next) = Member::start(config.clone(), disk, Time(0)).map_err(failed)?;
        same(
            "start-after-failure",
            (next.snapshot, next.entries),
            (report.snapshot, report.entries),
        )
    }

    fn require(&self, holds: bool, case: &str) -> Checked {
        require(holds, case, || {
            let outcome = self.started.as_ref().map(|(_, report)| report);
            format!("a start from a damaged disk is wrong about '{case}'\n{outcome:?}")
        })
    }
}
