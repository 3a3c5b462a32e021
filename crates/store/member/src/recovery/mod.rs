//! Starts a member, from an empty disk or from the files of an earlier run.
//!
//! `plan` decides where the member starts from, with `known_peers` for whether it is alone. This module
//! carries the plan out, and `dry_run` reports it without changing the disk.
//!
//! After a failed sync, Linux may still show bytes that no later sync writes. So a start counts
//! nothing as durable just because it can read it:
//! - The last batch of the log: the start writes it again, and syncs it before the member
//!   acknowledges anything.
//! - The store's records after its newest snapshot: the start cuts them off, and the member applies
//!   the log again.
//! - A new segment of the log, a snapshot's file, a rewritten keys file: each gets its name only
//!   after a successful sync, so no start reads it.
//! - A segment that another member was sending: the transfer that resumes writes its records again.

mod confirmed_reads;
mod dry_run;
mod error;
mod known_peers;
mod operator_remedy;
mod owner;
mod plan;

use std::collections::VecDeque;

use bytes::Bytes;
use prost::Message;
use quorate_mvcc::{OpenError, Opened, Store};
use quorate_proto::etcdserverpb::Metadata;
use quorate_proto::raftpb;
use quorate_raft::{
    EntryMeta, HardState, Log, LogIndex, MembershipChange, NodeId, Raft, Restored, Snapshot, Term,
};
use quorate_vfs::{Disk, DiskOp, DiskPath};
use quorate_wal::snap::DamagedSnapshot;
use quorate_wal::{Contents, FlippedBit, Recovered, SnapshotId, TornTail, Wal, WalError, snap};

pub use self::dry_run::{RecoveryPreview, StartFrom};
pub use self::error::{NothingLeft, RecoveryError};
pub use self::known_peers::Peers;
pub use self::operator_remedy::Remedy;
use self::plan::{
    OpenedStore, Plan, check_is_new, correct_if_alone, is_written_by_etcd, plan, read_log,
};
use crate::codec::conf_change;
use crate::config::Config;
use crate::consensus::log_journal::{Entry, EntryKind, Journal, StoredSnapshot};
use crate::layout::{Layout, SNAPSHOT_DIR, STORE_DIR, WAL_DIR, is_in};
use crate::member::{InitialState, Member};
use crate::time::Time;

/// The state in which a member found its disk.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Recovery {
    /// Entries in its log after its snapshot; 0 for a new member.
    pub entries: u64,
    /// The index of the snapshot that it started from.
    pub snapshot: Option<LogIndex>,
    /// Snapshots that could not be read and were passed over for older ones.
    pub damaged_snapshots: Vec<DamagedSnapshot>,
    /// The index and the error of each newer snapshot whose store could not be opened.
    pub damaged_stores: Vec<(LogIndex, OpenError)>,
    /// Why the member had nothing to start from, and kept only its term and vote. It gets
    /// everything else from its peers, and abstains until it has all entries that it may have
    /// acknowledged.
    pub started_over: Option<NothingLeft>,
    /// The end that a loss of power had left half written, and that was cut off.
    pub torn_tail: Option<TornTail>,
    /// Single flipped bits of the log, which were corrected without loss.
    pub flipped_bits: Vec<FlippedBit>,
    /// Damage to durable parts of the log. The member gets the entries that it needs from its
    /// peers, and abstains until then.
    pub log_damage: Vec<quorate_wal::Damage>,
    /// The log segments and snapshot files that were set aside because of damage.
    pub set_aside: Vec<DiskPath>,
    /// The repairs that opening the store took.
    pub store: Opened,
}

impl Member {
    /// Whether `path` is the store's directory or lies in it.
    #[must_use]
    pub fn is_of_store(path: &DiskPath) -> bool {
        is_in(STORE_DIR, path)
    }

    /// Whether `path` is the log's directory or lies in it.
    #[must_use]
    pub fn is_of_log(path: &DiskPath) -> bool {
        is_in(WAL_DIR, path)
    }

    /// Whether `path` is the snapshots' directory or lies in it.
    #[must_use]
    pub fn is_of_snapshots(path: &DiskPath) -> bool {
        is_in(SNAPSHOT_DIR, path)
    }

    /// Starts a member at `now` on its clock, and reports the state in which it found its disk.
    ///
    /// # Errors
    /// If the disk belongs to another member, fails, or is damaged beyond recovery. A failed start
    /// loses no data.
    pub fn start(
        config: Config,
        disk: &mut dyn Disk,
        now: Time,
    ) -> Result<(Member, Recovery), RecoveryError> {
        let layout = Layout::default();
        let metadata = Metadata { node_id: config.id.0, cluster_id: config.cluster_id };
        // The disk stays unchanged until it is known to belong to this member.
        let contents = match Wal::exists(disk, &layout.wal)? {
            true => Some(correct_if_alone(&config, disk, read_log(disk, &layout)?, &layout)?),
            false => None,
        };
        if let Some(contents) = &contents {
            if is_written_by_etcd(contents) {
                return Err(RecoveryError::OfEtcd);
            }
            let found =
                Metadata::decode(contents.metadata().clone()).map_err(RecoveryError::Metadata)?;
            if found != metadata {
                return Err(RecoveryError::Foreign {
                    found: (found.cluster_id, found.node_id),
                    expected: (metadata.cluster_id, metadata.node_id),
                });
            }
        } else {
            check_is_new(disk, &layout)?;
        }
        disk.create_dir(&layout.member).map_err(WalError::from)?;
        disk.sync_dir(&DiskPath::root()).map_err(WalError::from)?;
        snap::prepare(disk, &layout.snapshots)?;
        let Some(contents) = contents else {
            let metadata = Bytes::from(metadata.encode_to_vec());
            let wal = Wal::create(disk, &layout.wal, metadata, config.wal)?;
            let mut member = start_new_member(config, disk, wal, &layout, now)?;
            member.end_start();
            return Ok((member, Recovery::default()));
        };
        let plan = plan(&config, disk, &contents, &layout)?;
        let lacks_fallback = plan.lacks_fallback(&config, disk, &contents, &layout)?;
        let (start, recovered) = match plan {
            Plan::Resume(start) => open_log(&config, disk, contents, *start, &layout)?,
            Plan::StartOver { why, members } => {
                start_over(&config, disk, contents, why, members, &layout)?
            }
        };
        let (mut member, recovery) = restart_member(config, disk, start, recovered, layout, now)?;
        if lacks_fallback {
            member.replace_snapshot();
        }
        if let Some(damage) = member.check_earlier_loss(disk)? {
            return Err(RecoveryError::RecordLost(damage));
        }
        member.end_start();
        Ok((member, recovery))
    }
}

/// Opens the log after the chosen snapshot, and removes or sets aside unusable snapshot files.
fn open_log(
    config: &Config,
    disk: &mut dyn Disk,
    contents: Contents,
    mut start: OpenedStore,
    layout: &Layout,
) -> Result<(OpenedStore, Recovered), RecoveryError> {
    let newest = start.snapshot();
    let kept = &mut start.state.kept;
    let is_damaged = !contents.damage().is_empty();
    if is_damaged {
        // The log that replaces a damaged one begins with the newest snapshot.
        kept.retain(|state| state.id() == newest);
    }
    let oldest = kept.front().map_or(SnapshotId::BEGINNING, StoredSnapshot::id);
    let mut recovered = contents.open_damaged(disk, newest, config.wal)?;
    // The log will release the entries that these snapshots need.
    recovered.set_aside.extend(snap::set_aside(disk, &layout.snapshots, &start.passed_over)?);
    for unknown in snap::later_than(disk, &layout.snapshots, newest)? {
        if is_damaged {
            // The damage may have destroyed the log's record of this snapshot.
            let file = snap::file(&layout.snapshots, unknown);
            recovered.set_aside.extend(snap::set_aside(disk, &layout.snapshots, &[file])?);
        } else {
            // The member crashed before the log recorded this snapshot.
            DiskOp::execute_all(&snap::removal_ops(&layout.snapshots, unknown), disk)?;
        }
    }
    DiskOp::execute_all(&snap::remove_ops(disk, &layout.snapshots, oldest, 1)?, disk)?;
    Ok((start, recovered))
}

/// Replaces the log by an empty one. Once that is durable, the old snapshots and store are void.
fn start_over(
    config: &Config,
    disk: &mut dyn Disk,
    contents: Contents,
    why: NothingLeft,
    members: Option<raftpb::ConfState>,
    layout: &Layout,
) -> Result<(OpenedStore, Recovered), RecoveryError> {
    let mut recovered = contents.start_over(disk, members, config.wal)?;
    let snapshots = snap::files(disk, &layout.snapshots)?;
    recovered.set_aside.extend(snap::set_aside(disk, &layout.snapshots, &snapshots)?);
    let (store, opened) = Store::open(disk, &layout.store, None, config.store)
        .map_err(|error| RecoveryError::Store { index: LogIndex::ZERO, error })?;
    let start = OpenedStore {
        state: InitialState { store, kept: VecDeque::new() },
        damaged: why.snapshots.clone(),
        damaged_stores: Vec::new(),
        passed_over: Vec::new(),
        opened,
        started_over: Some(why),
    };
    Ok((start, recovered))
}

/// Starts a member again from its log and its newest intact snapshot.
fn restart_member(
    config: Config,
    disk: &mut dyn Disk,
    start: OpenedStore,
    recovered: Recovered,
    layout: Layout,
    now: Time,
) -> Result<(Member, Recovery), RecoveryError> {
    let OpenedStore { state, damaged, damaged_stores, opened, started_over, .. } = start;
    let Recovered { wal, hard_state, entries, repaired, .. } = recovered;
    let recovery = Recovery {
        entries: entries.len() as u64,
        snapshot: state.kept.back().map(|state| state.snapshot.index),
        damaged_snapshots: damaged,
        damaged_stores,
        started_over,
        torn_tail: repaired,
        flipped_bits: recovered.flipped,
        log_damage: recovered.damage,
        set_aside: recovered.set_aside,
        store: opened,
    };
    let untouched = hard_state == raftpb::HardState::default() && entries.is_empty();
    if untouched && state.kept.is_empty() && recovered.doubtful_up_to == 0 {
        // An earlier run ended before its first write to the log.
        return Ok((start_new_member(config, disk, wal, &layout, now)?, recovery));
    }
    let base = state.kept.back().map_or(SnapshotId::BEGINNING, StoredSnapshot::id);
    let snapshot = state.kept.back().map(|state| state.snapshot.clone());
    let replayed = replay(snapshot.as_ref(), entries)?;
    let mut raft = Raft::new(Restored {
        id: config.id,
        snapshot: snapshot.unwrap_or_default(),
        hard_state: from_record(hard_state),
        log: replayed.log,
        changes: replayed.changes,
        doubtful: LogIndex(recovered.doubtful_up_to),
        options: config.raft.clone(),
    })
    .map_err(RecoveryError::State)?;
    raft.limit_doubt_to_term(Term(wal.doubtful_term()));
    let salvaged = match raft.doubt() {
        Some(_) => quorate_wal::salvage(disk, &layout.wal, wal.metadata(), raft.commit().0)?,
        None => Vec::new(),
    };
    let journal = Journal::new(base, replayed.entries, wal, layout.snapshots);
    let mut member = Member::assemble(config, raft, journal, state, now, disk);
    member.repair_from_peers.add_salvaged(salvaged);
    if !recovery.store.rebuilt.is_empty() {
        member.replace_snapshot();
    }
    Ok((member, recovery))
}

/// Starts a member with an empty log. A founder writes the founding entry; any other member waits
/// for a leader.
fn start_new_member(
    config: Config,
    disk: &mut dyn Disk,
    mut wal: Wal,
    layout: &Layout,
    now: Time,
) -> Result<Member, RecoveryError> {
    let mut entries = VecDeque::new();
    let restored = match &config.founders {
        None => Restored::joiner(config.id, config.raft.clone()),
        Some(founders) => {
            if !founders.contains(&config.id) {
                return Err(RecoveryError::NotAFounder(config.id));
            }
            let founding = MembershipChange::found(founders.iter().copied());
            let payload = conf_change::encode(None, &founding, None);
            let size = payload.len() as u32;
            let restored = Restored::founder(config.id, founding, size, config.raft.clone());
            let HardState { term, commit, .. } = restored.hard_state;
            let entry = raftpb::Entry {
                r#type: raftpb::EntryType::EntryConfChangeV2 as i32,
                term: term.0,
                index: commit.0,
                data: Some(payload.clone()),
            };
            let hard_state = raftpb::HardState { term: term.0, vote: 0, commit: commit.0 };
            wal.append(Some(hard_state), [&entry]);
            DiskOp::execute_all(&wal.take_ops(), disk)?;
            entries.push_back(Entry { term, kind: EntryKind::Change, payload });
            restored
        }
    };
    let raft = Raft::new(restored).map_err(RecoveryError::State)?;
    let snapshots = layout.snapshots.clone();
    let journal = Journal::new(SnapshotId::BEGINNING, entries, wal, snapshots);
    let (store, _) = Store::open(disk, &layout.store, None, config.store)
        .map_err(|error| RecoveryError::Store { index: LogIndex::ZERO, error })?;
    let state = InitialState { store, kept: VecDeque::new() };
    Ok(Member::assemble(config, raft, journal, state, now, disk))
}

/// The entries of a log, as consensus and the journal need them.
struct ReplayedLog {
    log: Log,
    changes: Vec<(LogIndex, MembershipChange)>,
    entries: VecDeque<Entry>,
}

fn replay(
    snapshot: Option<&Snapshot>,
    records: Vec<raftpb::Entry>,
) -> Result<ReplayedLog, RecoveryError> {
    let mut log = snapshot.map_or(Log::new(), |state| Log::after(state.index, state.term));
    let mut changes = Vec::new();
    let mut entries = VecDeque::with_capacity(records.len());
    for record in records {
        let index = log.last_index().next();
        if record.index != index.0 {
            return Err(RecoveryError::Gap { expected: index, found: LogIndex(record.index) });
        }
        let payload = record.data.unwrap_or_default();
        let (term, last_term) = (Term(record.term), log.last_term());
        if term < last_term.max(Term(1)) {
            return Err(RecoveryError::TermGoesBack { index, term, last_term });
        }
        let kind = match raftpb::EntryType::try_from(record.r#type) {
            Ok(raftpb::EntryType::EntryNormal) => EntryKind::Request,
            Ok(raftpb::EntryType::EntryConfChangeV2) => {
                let change = conf_change::decode(&payload)
                    .map_err(|error| RecoveryError::Change { index, error })?;
                changes.push((index, change));
                EntryKind::Change
            }
            _ => return Err(RecoveryError::EntryType { index, kind: record.r#type }),
        };
        log.append(EntryMeta { term, size: payload.len() as u32 });
        entries.push_back(Entry { term, kind, payload });
    }
    Ok(ReplayedLog { log, changes, entries })
}

fn from_record(record: raftpb::HardState) -> HardState {
    HardState {
        term: Term(record.term),
        vote: (record.vote != 0).then_some(NodeId(record.vote)),
        commit: LogIndex(record.commit),
    }
}
