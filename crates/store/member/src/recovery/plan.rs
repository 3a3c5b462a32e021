//! Decides whether a member starts, and from which snapshot.
//!
//! It changes neither the log nor a snapshot. Its only writes are the repairs of [`Store::open`].
//!
//! It tries the newest snapshot, and then the one before. It skips none for a failed
//! write, since the next start may succeed. If neither will do and the log does not reach back
//! to its first entry, a member with peers starts over: empty, in doubt, and with its term and
//! vote.
//!
//! # Limits
//! A member that starts over fetches the whole store, even if most of its files are intact.

use quorate_mvcc::{OpenError, Opened, Store};
use quorate_proto::raftpb;
use quorate_raft::LogIndex;
use quorate_vfs::{Disk, DiskError, DiskPath};
use quorate_wal::snap::{DamagedSnapshot, Loaded};
use quorate_wal::{
    Contents, Corruption, SnapshotId, UNKNOWN_LAST_INDEX, Wal, WalError, inspect, snap,
};

use super::confirmed_reads::{confirm_damage, read_snapshots};
use super::error::{NothingLeft, RecoveryError};
use super::known_peers::{Peers, last_members, may_be_alone};
use crate::codec::conf_change;
use crate::config::Config;
use crate::consensus::log_journal::StoredSnapshot;
use crate::layout::Layout;
use crate::member::InitialState;
use crate::state::cluster_metadata::read_manifest;

pub(super) const MAX_SNAPSHOT_ID: SnapshotId = SnapshotId { term: u64::MAX, index: u64::MAX };

/// How a member with a log starts.
pub(super) enum Plan {
    /// The member continues its log from this store.
    Resume(Box<OpenedStore>),
    /// The member begins an empty log that records `members`, and gets everything from its peers.
    StartOver { why: NothingLeft, members: Option<raftpb::ConfState> },
}

impl Plan {
    /// Whether the member will depend on one snapshot's file: it has no peer, no older snapshot,
    /// and no log from the beginning. The log that replaces a damaged one continues only the newest.
    pub(super) fn lacks_fallback(
        &self,
        config: &Config,
        disk: &dyn Disk,
        contents: &Contents,
        layout: &Layout,
    ) -> Result<bool, RecoveryError> {
        let Plan::Resume(start) = self else { return Ok(false) };
        let kept = start.state.kept.len();
        let has_older = kept > 1 || contents.continues(SnapshotId::BEGINNING);
        if kept == 0 || has_older && contents.damage().is_empty() {
            return Ok(false);
        }
        Ok(may_be_alone(config, last_members(disk, contents, layout)?, contents))
    }
}

/// The opened store, and the damage that was found on the way to it.
pub(super) struct OpenedStore {
    pub(super) state: InitialState,
    pub(super) damaged: Vec<DamagedSnapshot>,
    pub(super) damaged_stores: Vec<(LogIndex, OpenError)>,
    /// The snapshot files that are damaged, or whose stores are.
    pub(super) passed_over: Vec<DiskPath>,
    pub(super) opened: Opened,
    pub(super) started_over: Option<NothingLeft>,
}

impl OpenedStore {
    /// The snapshot that the store was opened from, or the log's beginning.
    pub(super) fn snapshot(&self) -> SnapshotId {
        self.state.kept.back().map_or(SnapshotId::BEGINNING, StoredSnapshot::id)
    }
}

pub(super) fn plan(
    config: &Config,
    disk: &mut dyn Disk,
    contents: &Contents,
    layout: &Layout,
) -> Result<Plan, RecoveryError> {
    // Opening an older store would remove the files of snapshots that the lost end has recorded.
    if contents.doubtful_up_to(SnapshotId::BEGINNING) == UNKNOWN_LAST_INDEX {
        check_lost_entries(config, disk, contents, SnapshotId::BEGINNING, layout)?;
    }
    match open_newest_store(config, disk, contents, layout)? {
        Ok(start) => {
            check_lost_entries(config, disk, contents, start.snapshot(), layout)?;
            Ok(Plan::Resume(Box::new(start)))
        }
        Err(why) => plan_start_over(config, disk, contents, why, layout),
    }
}

/// Refuses a log that has lost entries after `snapshot`, if no peer can have them.
pub(super) fn check_lost_entries(
    config: &Config,
    disk: &dyn Disk,
    contents: &Contents,
    snapshot: SnapshotId,
    layout: &Layout,
) -> Result<(), RecoveryError> {
    let doubtful_up_to = contents.doubtful_up_to(snapshot);
    if doubtful_up_to > 0 && Peers::of(config, disk, contents, layout)? == Peers::Absent {
        return Err(RecoveryError::Alone { damage: contents.damage().to_vec(), doubtful_up_to });
    }
    Ok(())
}

/// Lets a member without a usable snapshot start over, unless it has no peer.
pub(super) fn plan_start_over(
    config: &Config,
    disk: &dyn Disk,
    contents: &Contents,
    why: NothingLeft,
    layout: &Layout,
) -> Result<Plan, RecoveryError> {
    let last = last_members(disk, contents, layout)?;
    if Peers::after(last.clone(), config, disk, contents, layout)? == Peers::Absent {
        return Err(RecoveryError::NothingLeft(Box::new(why)));
    }
    // Without this record the member may consider itself alone at its next start, and refuse.
    let members = last.map(|(_, members)| members);
    Ok(Plan::StartOver { why, members })
}

/// Refuses a disk without a log, if an earlier run has left a snapshot, a store or damaged
/// segments on it. A new cluster would take the entries of those for its own.
pub(super) fn check_is_new(disk: &dyn Disk, layout: &Layout) -> Result<(), RecoveryError> {
    if let Some(found) = quorate_wal::set_aside_segments(disk, &layout.wal)?.pop() {
        return Err(RecoveryError::LogMissing { found, directory: layout.wal.clone() });
    }
    for dir in [&layout.snapshots, &layout.store] {
        let files = match disk.list(dir) {
            Err(DiskError::NotFound { .. }) => continue,
            files => files?,
        };
        if let Some(found) = files.into_iter().next() {
            return Err(RecoveryError::LogMissing { found, directory: layout.wal.clone() });
        }
    }
    Ok(())
}

/// Reads the log. One that has lost all from its first seal on has the bytes of a new log of
/// etcd's. Only the store's directory, which etcd lacks, shows that it is ours and damaged.
pub(super) fn read_log(disk: &dyn Disk, layout: &Layout) -> Result<Contents, WalError> {
    let read = || match Wal::read(disk, &layout.wal) {
        // A read may have gone astray.
        Err(WalError::Corrupt { .. }) => Wal::read(disk, &layout.wal),
        read => read,
    };
    let contents = confirm_damage(disk, layout, read, |it| it.damage().len().min(1))?;
    let is_bare_header = !contents.is_sealed() && contents.entries().next().is_none();
    if !is_bare_header || disk.list(&layout.store).is_err() {
        return Ok(contents);
    }
    let (segments, _) = inspect::segments(disk, &layout.wal)?;
    Err(WalError::Corrupt {
        segment: segments[0].file.clone(),
        offset: 0,
        found: Corruption::NoSeal,
        because: "a log is created with a seal, so the seal was durable",
    })
}

/// Reads a damaged log again with flipped bits corrected, if the member may have no peer to repair
/// it from.
pub(super) fn correct_if_alone(
    config: &Config,
    disk: &dyn Disk,
    contents: Contents,
    layout: &Layout,
) -> Result<Contents, RecoveryError> {
    if contents.damage().is_empty() {
        return Ok(contents);
    }
    let last = last_members(disk, &contents, layout)?;
    if may_be_alone(config, last, &contents) {
        return Ok(Wal::read_alone(disk, &layout.wal)?);
    }
    // The damage may hide the very entry that says that the member is alone.
    let Ok(corrected) = Wal::read_alone(disk, &layout.wal) else { return Ok(contents) };
    let is_alone = may_be_alone(config, last_members(disk, &corrected, layout)?, &corrected);
    Ok(if is_alone { corrected } else { contents })
}

/// Whether etcd wrote a log, or its beginning. The format is the same, but etcd writes no seals,
/// and changes the membership by another type of entry.
pub(super) fn is_written_by_etcd(contents: &Contents) -> bool {
    let etcds = raftpb::EntryType::EntryConfChange as i32;
    !contents.is_sealed() || contents.entries().any(|entry| entry.r#type == etcds)
}

/// The newest snapshot that the log continues and whose store can be opened. The one before it is
/// kept as well.
fn open_newest_store(
    config: &Config,
    disk: &mut dyn Disk,
    contents: &Contents,
    layout: &Layout,
) -> Result<Result<OpenedStore, NothingLeft>, RecoveryError> {
    let mut damaged = Vec::new();
    let mut stores = Vec::new();
    let mut before = MAX_SNAPSHOT_ID;
    loop {
        let candidate = load_snapshot(disk, contents, layout, before, &mut damaged)?;
        if candidate.is_none() && !contents.continues(SnapshotId::BEGINNING) {
            return nothing_left(damaged, stores);
        }
        let manifest = candidate.as_ref().map(|state| &state.manifest);
        let index = candidate.as_ref().map_or(LogIndex::ZERO, |state| state.snapshot.index);
        let error = match Store::open(disk, &layout.store, manifest, config.store) {
            Ok((store, opened)) => {
                let older = match &candidate {
                    Some(newest) => {
                        load_snapshot(disk, contents, layout, newest.id(), &mut damaged)?
                    }
                    None => None,
                };
                let kept = older.into_iter().chain(candidate).collect();
                let failed = stores.iter().map(|(id, _)| snap::file(&layout.snapshots, *id));
                let passed_over =
                    failed.chain(damaged.iter().map(|snapshot| snapshot.file.clone())).collect();
                return Ok(Ok(OpenedStore {
                    state: InitialState { store, kept },
                    damaged,
                    damaged_stores: by_index(stores),
                    passed_over,
                    opened,
                    started_over: None,
                }));
            }
            Err(error) => error,
        };
        match candidate {
            // An I/O error is no evidence of damage, and a later start may succeed.
            Some(newest) if !matches!(error, OpenError::Disk(_)) => {
                before = newest.id();
                stores.push((before, error));
            }
            _ => return Err(RecoveryError::Store { index, error }),
        }
    }
}

/// Decides between starting over and refusing, when no snapshot is usable and the log lacks its
/// beginning.
fn nothing_left(
    snapshots: Vec<DamagedSnapshot>,
    stores: Vec<(SnapshotId, OpenError)>,
) -> Result<Result<OpenedStore, NothingLeft>, RecoveryError> {
    let stores = by_index(stores);
    // Damage does not produce a store that no member can have written.
    let strange = stores.iter().find(|(_, error)| !matches!(error, OpenError::Lost { .. }));
    match strange.cloned() {
        Some((index, error)) => Err(RecoveryError::Store { index, error }),
        None => Ok(Err(NothingLeft { snapshots, stores })),
    }
}

fn by_index(stores: Vec<(SnapshotId, OpenError)>) -> Vec<(LogIndex, OpenError)> {
    stores.into_iter().map(|(id, error)| (LogIndex(id.index), error)).collect()
}

/// Decodes the [`newest_snapshot_file`], and adds the damaged newer files to `damaged`.
fn load_snapshot(
    disk: &dyn Disk,
    contents: &Contents,
    layout: &Layout,
    before: SnapshotId,
    damaged: &mut Vec<DamagedSnapshot>,
) -> Result<Option<StoredSnapshot>, RecoveryError> {
    let loaded = newest_snapshot_file(disk, contents, layout, before)?;
    damaged.extend(loaded.damaged);
    let Some(raftpb::Snapshot { data, metadata }) = loaded.snapshot else { return Ok(None) };
    let snapshot = conf_change::from_metadata(metadata);
    let index = snapshot.index;
    let manifest = read_manifest(&data.unwrap_or_default())
        .map_err(|error| RecoveryError::Manifest { index, error })?;
    Ok(Some(StoredSnapshot { snapshot, manifest }))
}

/// The newest intact snapshot before `before` that the log continues.
pub(super) fn newest_snapshot_file(
    disk: &dyn Disk,
    contents: &Contents,
    layout: &Layout,
    before: SnapshotId,
) -> Result<Loaded, DiskError> {
    read_snapshots(disk, layout, |id| id < before && contents.continues(id))
}
