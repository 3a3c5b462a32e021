//! StartsAsPreviewed: what `quorate wal verify` says about a disk is what a start then does.
//!
//! An operator acts on the preview and on its remedy. So drills preview each start, and compare the
//! preview with the start's result, its report, and the files that it leaves.

use std::collections::BTreeSet;

use quorate_member::layout::Layout;
use quorate_member::{
    Config, Member, Peers, Recovery, RecoveryError, RecoveryPreview, Remedy, StartFrom, Time,
};
use quorate_raft::LogIndex;
use quorate_vfs::{DiskPath, MemDisk};
use quorate_wal::{Corruption, WalError, snap};
use quorate_world::FileKind;

use crate::consensus::{Breach, Checked, ensure};
use crate::disk_layout::{directory, doubtful, is_set_aside};

pub const NAME: &str = "StartsAsPreviewed";
pub const STATEMENT: &str =
    "a start does what its preview and the remedy have said, and reports what it has done";

pub type Started = Result<(Member, Recovery), RecoveryError>;

/// Previews a start, carries it out, and compares the two. `config` must name no founders, since a
/// preview knows only the disk.
pub fn start(config: &Config, disk: &mut MemDisk) -> Result<(RecoveryPreview, Started), Breach> {
    let preview = RecoveryPreview::of(disk, &mut disk.clone(), &Layout::default());
    let preview = preview.map_err(|error| {
        Breach::new(NAME, "no-preview", &[], format!("a working disk has no preview: {error}"))
    })?;
    let was_in_doubt = doubtful(disk) > LogIndex::ZERO;
    let aside = files_set_aside(disk);
    let started = Member::start(config.clone(), disk, Time(0));
    match &started {
        Ok((_, report)) => {
            check_source(&preview, report)?;
            check_remedy(&preview, report, was_in_doubt, disk)?;
            check_files(config, report, &aside, disk)?;
        }
        Err(error) => check_refusal(&preview, error)?,
    }
    Ok((preview, started))
}

fn check_source(preview: &RecoveryPreview, report: &Recovery) -> Checked {
    let is_same = match (&preview.start, &report.started_over) {
        (Ok(StartFrom::Peers), Some(why)) => preview.damaged_stores == why.stores,
        (Ok(StartFrom::Snapshot(id)), None) => {
            report.snapshot.unwrap_or(LogIndex::ZERO).0 == id.index
                && preview.damaged_stores == report.damaged_stores
        }
        _ => false,
    };
    let is_reported = report.damaged_snapshots.starts_with(&preview.newest.damaged);
    ensure(is_same && is_reported, NAME, "source", &[], || {
        format!("the preview says {:?}, and the start reports {report:?}", preview.start)
    })
}

/// The remedy has to describe the gravest thing that the start has done.
fn check_remedy(
    preview: &RecoveryPreview,
    report: &Recovery,
    was_in_doubt: bool,
    disk: &MemDisk,
) -> Checked {
    let remedy = preview.remedy();
    let is_log_damaged = !report.log_damage.is_empty();
    // An earlier doubt hides whether this start has lost entries too.
    let may_have_lost = !was_in_doubt || remedy == Some(Remedy::FetchEntries);
    let has_lost = is_log_damaged && may_have_lost && doubtful(disk) > LogIndex::ZERO;
    let snapshots = snap::files(disk, directory(FileKind::Snapshot)).unwrap_or_default();
    let skips_file = report.damaged_snapshots.iter().any(|it| Some(&it.file) > snapshots.first());
    let deeds = [
        (report.started_over.is_some(), Remedy::StartOver),
        (has_lost, Remedy::FetchEntries),
        (skips_file || !report.damaged_stores.is_empty(), Remedy::UseOlderSnapshot),
        (is_log_damaged, Remedy::SetSegmentsAside),
        (!report.flipped_bits.is_empty(), Remedy::CorrectBit),
    ];
    let gravest = deeds.into_iter().find_map(|(is_done, deed)| is_done.then_some(deed));
    ensure(remedy == gravest, NAME, "remedy", &[], || {
        format!("the remedy is {remedy:?}, but the start does {gravest:?}: {report:?}")
    })?;
    remedy.map_or(Ok(()), |remedy| check_advice(remedy, preview.peers, true))
}

fn check_refusal(preview: &RecoveryPreview, error: &RecoveryError) -> Checked {
    let problem = error.problem();
    ensure(!problem.is_empty() && error.to_string().contains(&problem), NAME, "text", &[], || {
        format!("the refusal '{error}' is summarised as '{problem}'")
    })?;
    let remedy = match error {
        RecoveryError::NothingLeft(_) => Remedy::StartOver,
        RecoveryError::LogMissing { .. } | RecoveryError::Wal(WalError::MissingSegment { .. }) => {
            Remedy::RestoreFile
        }
        RecoveryError::Alone { damage, .. }
            if damage.iter().any(|it| matches!(it.found, Corruption::NextSegmentMissing(_))) =>
        {
            Remedy::RestoreFile
        }
        RecoveryError::Wal(_) | RecoveryError::Alone { .. } | RecoveryError::Manifest { .. } => {
            Remedy::ReplaceMember
        }
        // A preview neither replays the log nor knows who will start from it.
        _ => return Ok(()),
    };
    let is_foreseen = preview.start.as_ref() == Err(error) && preview.remedy() == Some(remedy);
    ensure(is_foreseen, NAME, "refusal", &[], || {
        let advised = preview.remedy();
        format!("the preview says {:?} and {advised:?}, but the start: {error}", preview.start)
    })?;
    check_advice(remedy, preview.peers, false)
}

/// The operator is told to start the member just if that works.
pub fn check_advice(remedy: Remedy, peers: Peers, starts: bool) -> Checked {
    let advice = remedy.advice(peers);
    let general = remedy.advice(Peers::Unknown);
    let covers = |peers| general.contains(&remedy.advice(peers));
    let is_right = !advice.is_empty() && advice.contains("start the member") == starts;
    ensure(is_right && covers(Peers::Present) && covers(Peers::Absent), NAME, "advice", &[], || {
        let outcome = if starts { "starts" } else { "does not start" };
        format!("a member {outcome}, and the advice is '{advice}', or in general '{general}'")
    })
}

fn check_files(
    config: &Config,
    report: &Recovery,
    aside_before: &BTreeSet<DiskPath>,
    disk: &MemDisk,
) -> Checked {
    let aside = files_set_aside(disk);
    let reported = BTreeSet::from_iter(aside_before.iter().chain(&report.set_aside).cloned());
    ensure(aside == reported, NAME, "set-aside", &[], || {
        format!("a start reports {:?} as set aside, but the disk has {aside:?}", report.set_aside)
    })?;
    let owner = Member::owner_of(disk);
    ensure(owner == Some((config.cluster_id, config.id)), NAME, "owner", &[], || {
        format!("member {} has started from a disk whose owner is {owner:?}", config.id)
    })?;
    disk.files().try_for_each(|file| {
        let kinds = [FileKind::Log, FileKind::Snapshot, FileKind::Store];
        let said = [Member::is_of_log, Member::is_of_snapshots, Member::is_of_store];
        let is_right = said.map(|is_of| is_of(file)) == kinds.map(|it| file.is_in(directory(it)));
        ensure(is_right, NAME, "kind-of-file", &[], || format!("{file} is taken for another kind"))
    })
}

fn files_set_aside(disk: &MemDisk) -> BTreeSet<DiskPath> {
    disk.files().filter(|file| is_set_aside(file)).cloned().collect()
}
