//! Starts a member, from an empty disk or from the files of an earlier run.
//!
//! `plan` decides where the member starts from, with `peers` for whether it is alone. This module
//! carries the plan out, and `preview` reports it without changing the disk.

use std::collections::{BTreeSet, VecDeque};
use std::fmt;

use bytes::Bytes;
use prost::Message;
use quorate_mvcc::{Damage, ManifestError, OpenError, Opened, Store};
use quorate_proto::etcdserverpb::Metadata;
use quorate_proto::raftpb;
use quorate_raft::{
    Change, EntryMeta, HardState, InvalidState, Log, LogIndex, MembershipChange, NodeId, Raft,
    Restored, Snapshot, Term,
};
use quorate_vfs::{Disk, DiskError, DiskOp, DiskPath};
use quorate_wal::inspect::{self, What};
use quorate_wal::snap::DamagedSnapshot;
use quorate_wal::{Contents, FlippedBit, Recovered, SnapshotId, TornTail, Wal, WalError, snap};

use crate::codec::conf_change::{self, ChangeDecodeError};
use crate::config::{Config, Time};
use crate::consensus::journal::{Entry, EntryKind, Journal, StoredSnapshot};
use crate::member::{InitialState, Member};
use crate::state::cluster::read_manifest;

/// Where etcd keeps what a member owns, below its root.
const DATA_DIRECTORY: &str = "member";
/// Where etcd keeps the log, below that.
const WAL_DIRECTORY: &str = "wal";
/// Where etcd keeps the snapshots, beside the log.
const SNAPSHOT_DIRECTORY: &str = "snap";
/// Where the store is, beside them.
const STORE_DIRECTORY: &str = "store";

fn is_in(directory: &str, path: &DiskPath) -> bool {
    let mut names = path.as_str().split('/').filter(|name| !name.is_empty());
    names.next() == Some(DATA_DIRECTORY) && names.next() == Some(directory)
}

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

/// Why a member does not start.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RecoveryError {
    /// The log cannot be read.
    Wal(WalError),
    /// The log begins with something else than a member's metadata.
    Metadata(prost::DecodeError),
    /// etcd wrote the log.
    OfEtcd,
    /// The disk belongs to another member, or another cluster.
    Foreign {
        /// The cluster and the member that wrote it.
        found: (u64, u64),
        /// The cluster and the member that wants to start from it.
        expected: (u64, u64),
    },
    /// There is no log, though an earlier run has left other files. The member's votes and
    /// acknowledged entries are unknown.
    LogMissing {
        /// One of those files.
        found: DiskPath,
        /// Where the log should be.
        directory: DiskPath,
    },
    /// The entries do not begin at index 1 or leave a gap.
    Gap {
        /// Where an entry was expected.
        expected: LogIndex,
        /// The index of the entry found there.
        found: LogIndex,
    },
    /// An entry's term is 0, or lower than that of the entry before it.
    TermGoesBack {
        /// The entry's index.
        index: LogIndex,
        /// Its term.
        term: Term,
        /// The term of the entry before it.
        last_term: Term,
    },
    /// The member is not among its configured founders.
    NotAFounder(NodeId),
    /// An entry is of a type that no member of this version writes.
    EntryType {
        /// The entry's index.
        index: LogIndex,
        /// Its type's number.
        kind: i32,
    },
    /// An entry should change the membership, and cannot be decoded.
    Change {
        /// The entry's index.
        index: LogIndex,
        /// The cause.
        error: ChangeDecodeError,
    },
    /// A snapshot's file is intact, but does not hold the manifest of a store.
    Manifest {
        /// The snapshot's index.
        index: LogIndex,
        /// The cause.
        error: ManifestError,
    },
    /// The store cannot be opened, and no older snapshot helps.
    Store {
        /// The snapshot's index; 0 for an empty store.
        index: LogIndex,
        /// The cause.
        error: OpenError,
    },
    /// The log has lost entries, and the member has no peer to get them from.
    Alone {
        /// The damage; empty if the entries were lost before an earlier start.
        damage: Vec<quorate_wal::Damage>,
        /// The highest index of an entry that may have been acknowledged and is lost.
        doubtful_up_to: u64,
    },
    /// There is nothing to start from, and no other member from which to get everything.
    NothingLeft(Box<NothingLeft>),
    /// An earlier run has lost a record of the store, and there is still no copy of it.
    RecordLost(Damage),
    /// Consensus cannot have written such a state.
    State(InvalidState),
}

impl Member {
    /// The cluster id and member id in the log's metadata, if the disk has a readable log.
    #[must_use]
    pub fn owner_of(disk: &dyn Disk) -> Option<(u64, NodeId)> {
        let directory = DiskPath::root().join(DATA_DIRECTORY).join(WAL_DIRECTORY);
        let (segments, _) = inspect::segments(disk, &directory).ok()?;
        let mut owner = None;
        inspect::segment(disk, segments.first()?, None, |found| {
            if let What::Metadata(metadata) = found.what {
                owner = owner.take().or_else(|| Metadata::decode(metadata).ok());
            }
        })
        .ok()?;
        owner.map(|Metadata { node_id, cluster_id }| (cluster_id, NodeId(node_id)))
    }

    /// Whether `path` is the store's directory or lies in it.
    #[must_use]
    pub fn is_of_store(path: &DiskPath) -> bool {
        is_in(STORE_DIRECTORY, path)
    }

    /// Whether `path` is the log's directory or lies in it.
    #[must_use]
    pub fn is_of_log(path: &DiskPath) -> bool {
        is_in(WAL_DIRECTORY, path)
    }

    /// Whether `path` is the snapshots' directory or lies in it.
    #[must_use]
    pub fn is_of_snapshots(path: &DiskPath) -> bool {
        is_in(SNAPSHOT_DIRECTORY, path)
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
        let data = DiskPath::root().join(DATA_DIRECTORY);
        let directory = data.join(WAL_DIRECTORY);
        let metadata = Metadata { node_id: config.id.0, cluster_id: config.cluster_id };
        let paths =
            Paths { snapshots: data.join(SNAPSHOT_DIRECTORY), store: data.join(STORE_DIRECTORY) };
        // The disk stays unchanged until it is known to belong to this member.
        let contents = match Wal::exists(disk, &directory)? {
            true => Some(read_log(&config, disk, &directory, &paths)?),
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
        } else if let Some(found) = first_file(disk, [&paths.snapshots, &paths.store])? {
            return Err(RecoveryError::LogMissing { found, directory });
        }
        disk.create_dir(&data).map_err(WalError::from)?;
        disk.sync_dir(&DiskPath::root()).map_err(WalError::from)?;
        snap::prepare(disk, &paths.snapshots)?;
        let Some(contents) = contents else {
            let metadata = Bytes::from(metadata.encode_to_vec());
            let wal = Wal::create(disk, &directory, metadata, config.wal)?;
            return start_new_member(config, disk, wal, &paths, now);
        };
        let (start, recovered) = match open_newest_store(&config, disk, &contents, &paths)? {
            Ok(start) => open_log(&config, disk, contents, start, &paths)?,
            Err(why) => start_over(&config, disk, contents, why, &paths)?,
        };
        let (mut member, recovery) = restart_member(config, disk, start, recovered, paths, now)?;
        match member.check_earlier_loss(disk)? {
            Some(damage) => Err(RecoveryError::RecordLost(damage)),
            None => Ok((member, recovery)),
        }
    }
}

/// Reads a damaged log again with flipped bits corrected, if the member has no peer to repair it
/// from.
fn read_log(
    config: &Config,
    disk: &dyn Disk,
    directory: &DiskPath,
    paths: &Paths,
) -> Result<Contents, RecoveryError> {
    let contents = Wal::read(disk, directory)?;
    if contents.damage().is_empty() {
        return Ok(contents);
    }
    let last = last_members(disk, &contents, paths)?;
    if !knows_founders(config, last.is_some(), &contents) {
        // The damage may hide the very entry that says that the member is alone.
        let corrected = Wal::read_alone(disk, directory)?;
        let is_alone = is_alone(config, last_members(disk, &corrected, paths)?, &corrected);
        return Ok(if is_alone { corrected } else { contents });
    }
    if is_alone(config, last, &contents) {
        return Ok(Wal::read_alone(disk, directory)?);
    }
    Ok(contents)
}

/// Whether etcd wrote a log, or its beginning. The format is the same, but etcd writes no seals,
/// and changes the membership by another type of entry.
fn is_written_by_etcd(contents: &Contents) -> bool {
    let etcds = raftpb::EntryType::EntryConfChange as i32;
    !contents.is_sealed() || contents.entries().any(|entry| entry.r#type == etcds)
}

/// A file in one of these directories, if there is any.
fn first_file(disk: &dyn Disk, dirs: [&DiskPath; 2]) -> Result<Option<DiskPath>, DiskError> {
    for dir in dirs {
        match disk.list(dir) {
            Ok(files) if files.is_empty() => {}
            Ok(files) => return Ok(files.into_iter().next()),
            Err(DiskError::NotFound { .. }) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(None)
}

/// Where a member keeps what.
struct Paths {
    snapshots: DiskPath,
    store: DiskPath,
}

/// The opened store, and the damage that was found on the way to it.
struct OpenedStore {
    state: InitialState,
    damaged: Vec<DamagedSnapshot>,
    damaged_stores: Vec<(LogIndex, OpenError)>,
    /// The snapshot files that are damaged, or whose stores are.
    passed_over: Vec<DiskPath>,
    opened: Opened,
    started_over: Option<NothingLeft>,
}

/// Why a member has nothing to start from: its log neither continues a usable snapshot nor begins
/// at index 1.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NothingLeft {
    /// The snapshots whose files are damaged.
    pub snapshots: Vec<DamagedSnapshot>,
    /// The index and the error of each snapshot whose store is damaged.
    pub stores: Vec<(LogIndex, OpenError)>,
}

/// The newest snapshot that the log continues and whose store can be opened. The one before it is
/// kept as well.
fn open_newest_store(
    config: &Config,
    disk: &mut dyn Disk,
    contents: &Contents,
    paths: &Paths,
) -> Result<Result<OpenedStore, NothingLeft>, RecoveryError> {
    let mut damaged = Vec::new();
    let mut stores = Vec::new();
    let mut before = SnapshotId { term: u64::MAX, index: u64::MAX };
    loop {
        let candidate = load(disk, contents, paths, before, &mut damaged)?;
        if candidate.is_none() && !contents.continues(SnapshotId::BEGINNING) {
            return nothing_left(damaged, stores);
        }
        let manifest = candidate.as_ref().map(|state| &state.manifest);
        let index = candidate.as_ref().map_or(LogIndex::ZERO, |state| state.snapshot.index);
        let error = match Store::open(disk, &paths.store, manifest, config.store) {
            Ok((store, opened)) => {
                let older = match &candidate {
                    Some(newest) => load(disk, contents, paths, newest.id(), &mut damaged)?,
                    None => None,
                };
                let kept = older.into_iter().chain(candidate).collect();
                let failed = stores.iter().map(|(id, _)| snap::file(&paths.snapshots, *id));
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

/// The newest intact snapshot before `before` that the log continues.
fn load(
    disk: &dyn Disk,
    contents: &Contents,
    paths: &Paths,
    before: SnapshotId,
    damaged: &mut Vec<DamagedSnapshot>,
) -> Result<Option<StoredSnapshot>, RecoveryError> {
    let loaded =
        snap::load_newest(disk, &paths.snapshots, |id| id < before && contents.continues(id))?;
    damaged.extend(loaded.damaged);
    let Some(raftpb::Snapshot { data, metadata }) = loaded.snapshot else { return Ok(None) };
    let snapshot = conf_change::from_metadata(metadata);
    let index = snapshot.index;
    let manifest = read_manifest(&data.unwrap_or_default())
        .map_err(|error| RecoveryError::Manifest { index, error })?;
    Ok(Some(StoredSnapshot { snapshot, manifest }))
}

/// The index and configuration of the newest snapshot that the log records or that has an intact
/// file.
fn last_members(
    disk: &dyn Disk,
    contents: &Contents,
    paths: &Paths,
) -> Result<Option<(u64, raftpb::ConfState)>, RecoveryError> {
    let noted = contents.snapshots().iter();
    let noted = noted.filter_map(|noted| Some((noted.index, noted.conf_state.clone()?)));
    let newest = snap::load_newest(disk, &paths.snapshots, |_| true)?.snapshot;
    let file =
        newest.map(|raftpb::Snapshot { metadata, .. }| (metadata.index, metadata.conf_state));
    Ok(noted.chain(file).max_by_key(|(index, _)| *index))
}

/// Whether the membership at the log's beginning is known: from a snapshot, the configured
/// founders, or the first entry.
fn knows_founders(config: &Config, has_snapshot: bool, contents: &Contents) -> bool {
    has_snapshot || config.founders.is_some() || contents.entries().any(|entry| entry.index == 1)
}

/// Whether this is the only member, according to [`known_members`].
fn is_alone(config: &Config, last: Option<(u64, raftpb::ConfState)>, contents: &Contents) -> bool {
    knows_founders(config, last.is_some(), contents)
        && known_members(config, last, contents) == BTreeSet::from([config.id])
}

/// The [`base_members`], with the changes of all later intact entries applied.
fn known_members(
    config: &Config,
    last: Option<(u64, raftpb::ConfState)>,
    contents: &Contents,
) -> BTreeSet<NodeId> {
    let (newest, mut members): (u64, BTreeSet<NodeId>) = match last {
        Some((index, state)) => {
            (index, conf_change::from_conf_state(state).members().iter().copied().collect())
        }
        None => (0, config.founders.iter().flatten().copied().collect()),
    };
    for entry in contents.entries().filter(|entry| entry.index > newest) {
        if entry.r#type != raftpb::EntryType::EntryConfChangeV2 as i32 {
            continue;
        }
        let change = conf_change::decode(&entry.data.clone().unwrap_or_default());
        for change in change.map_or_else(|_| Vec::new(), |change| change.changes) {
            match change {
                Change::AddVoter(id) | Change::AddLearner(id) => members.insert(id),
                Change::Remove(id) => members.remove(&id),
            };
        }
    }
    members
}

/// The members to record in a log that starts over. The dropped entries may be all that names the
/// peers. Without this record the member would consider itself alone at its next start, and refuse.
fn members_to_note(
    config: &Config,
    last: Option<(u64, raftpb::ConfState)>,
    contents: &Contents,
) -> Option<raftpb::ConfState> {
    if !knows_founders(config, last.is_some(), contents) {
        // A partial record would be taken for the whole group.
        return None;
    }
    let mut noted = last.as_ref().map(|(_, state)| state.clone());
    let named = match &noted {
        Some(state) => conf_change::from_conf_state(state.clone()).members(),
        None => config.founders.iter().flatten().copied().collect(),
    };
    for joined in known_members(config, last, contents).into_iter().filter(|id| !named.contains(id))
    {
        let voters = named.iter().map(|id| id.0);
        let state = noted.get_or_insert_with(|| raftpb::ConfState {
            voters: voters.collect(),
            ..Default::default()
        });
        // Nothing reads the roles from this note.
        state.learners.push(joined.0);
    }
    noted
}

/// Opens the log after the chosen snapshot, and removes or sets aside unusable snapshot files.
fn open_log(
    config: &Config,
    disk: &mut dyn Disk,
    contents: Contents,
    mut start: OpenedStore,
    paths: &Paths,
) -> Result<(OpenedStore, Recovered), RecoveryError> {
    let kept = &mut start.state.kept;
    let newest = kept.back().map_or(SnapshotId::BEGINNING, StoredSnapshot::id);
    let doubtful_up_to = contents.doubtful_up_to(newest);
    if doubtful_up_to > 0 && is_alone(config, last_members(disk, &contents, paths)?, &contents) {
        // Nobody has what is lost.
        return Err(RecoveryError::Alone { damage: contents.damage().to_vec(), doubtful_up_to });
    }
    let is_damaged = !contents.damage().is_empty();
    if is_damaged {
        // The log that replaces a damaged one begins with the newest snapshot.
        kept.retain(|state| state.id() == newest);
    }
    let oldest = kept.front().map_or(SnapshotId::BEGINNING, StoredSnapshot::id);
    let mut recovered = contents.open_damaged(disk, newest, config.wal)?;
    // The log will release the entries that these snapshots need.
    recovered.set_aside.extend(snap::set_aside(disk, &paths.snapshots, &start.passed_over)?);
    for unknown in snap::later_than(disk, &paths.snapshots, newest)? {
        if is_damaged {
            // The damage may have destroyed the log's record of this snapshot.
            let file = snap::file(&paths.snapshots, unknown);
            recovered.set_aside.extend(snap::set_aside(disk, &paths.snapshots, &[file])?);
        } else {
            // The member crashed before the log recorded this snapshot.
            DiskOp::execute_all(&snap::removal_ops(&paths.snapshots, unknown), disk)?;
        }
    }
    DiskOp::execute_all(&snap::remove_ops(disk, &paths.snapshots, oldest, 1)?, disk)?;
    Ok((start, recovered))
}

/// Replaces the log by an empty one. Once that is durable, the old snapshots and store are void.
fn start_over(
    config: &Config,
    disk: &mut dyn Disk,
    contents: Contents,
    why: NothingLeft,
    paths: &Paths,
) -> Result<(OpenedStore, Recovered), RecoveryError> {
    let last = last_members(disk, &contents, paths)?;
    let members = members_to_note(config, last.clone(), &contents);
    if is_alone(config, last, &contents) {
        // Nobody has what is lost.
        return Err(RecoveryError::NothingLeft(Box::new(why)));
    }
    let mut recovered = contents.start_over(disk, members, config.wal)?;
    assert!(recovered.doubtful_up_to > 0, "a log without its beginning has held something");
    let snapshots = snap::files(disk, &paths.snapshots)?;
    recovered.set_aside.extend(snap::set_aside(disk, &paths.snapshots, &snapshots)?);
    let (store, opened) = Store::open(disk, &paths.store, None, config.store)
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
    paths: Paths,
    now: Time,
) -> Result<(Member, Recovery), RecoveryError> {
    let OpenedStore { state, damaged, damaged_stores, opened, started_over, .. } = start;
    let Recovered { wal, hard_state, entries, repaired, .. } = recovered;
    let untouched = hard_state == raftpb::HardState::default() && entries.is_empty();
    if untouched && state.kept.is_empty() && recovered.doubtful_up_to == 0 {
        // An earlier run ended before its first write to the log.
        return start_new_member(config, disk, wal, &paths, now);
    }
    let base = state.kept.back().map_or(SnapshotId::BEGINNING, StoredSnapshot::id);
    let snapshot = state.kept.back().map(|state| state.snapshot.clone());
    let replayed = replay(snapshot.as_ref(), entries)?;
    let raft = Raft::new(Restored {
        id: config.id,
        snapshot: snapshot.clone().unwrap_or_default(),
        hard_state: from_record(hard_state),
        log: replayed.log,
        changes: replayed.changes,
        doubtful: LogIndex(recovered.doubtful_up_to),
        options: config.raft.clone(),
    })
    .map_err(RecoveryError::State)?;
    let recovery = Recovery {
        entries: replayed.entries.len() as u64,
        snapshot: snapshot.map(|snapshot| snapshot.index),
        damaged_snapshots: damaged,
        damaged_stores,
        started_over,
        torn_tail: repaired,
        flipped_bits: recovered.flipped,
        log_damage: recovered.damage,
        set_aside: recovered.set_aside,
        store: opened,
    };
    let journal = Journal::new(base, replayed.entries, wal, paths.snapshots);
    let mut member = Member::assemble(config, raft, journal, state, now, disk);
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
    paths: &Paths,
    now: Time,
) -> Result<(Member, Recovery), RecoveryError> {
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
    let snapshots = paths.snapshots.clone();
    let journal = Journal::new(SnapshotId::BEGINNING, entries, wal, snapshots);
    let (store, _) = Store::open(disk, &paths.store, None, config.store)
        .map_err(|error| RecoveryError::Store { index: LogIndex::ZERO, error })?;
    let state = InitialState { store, kept: VecDeque::new() };
    Ok((Member::assemble(config, raft, journal, state, now, disk), Recovery::default()))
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

impl fmt::Display for NothingLeft {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for DamagedSnapshot { file, damage, .. } in &self.snapshots {
            write!(f, "{file} is damaged: {damage}; ")?;
        }
        for (index, error) in &self.stores {
            write!(f, "the store as of entry {index} cannot be opened: {error}; ")?;
        }
        write!(
            f,
            "the log goes on from no other snapshot, and does not reach back to its beginning"
        )
    }
}

impl From<WalError> for RecoveryError {
    fn from(error: WalError) -> RecoveryError {
        RecoveryError::Wal(error)
    }
}

impl From<DiskError> for RecoveryError {
    fn from(error: DiskError) -> RecoveryError {
        RecoveryError::Wal(WalError::from(error))
    }
}

impl fmt::Display for RecoveryError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RecoveryError::Wal(error) => error.fmt(f),
            RecoveryError::Metadata(error) => {
                write!(f, "the log does not begin with a member's metadata: {error}")
            }
            RecoveryError::OfEtcd => write!(
                f,
                "this is a data directory of etcd's own, which no member starts from; nothing was \
                 changed"
            ),
            RecoveryError::Foreign { found, expected } => write!(
                f,
                "the disk belongs to member {:x} of cluster {:x}, not to member {:x} of cluster \
                 {:x}: start the member with its own data directory",
                found.1, found.0, expected.1, expected.0
            ),
            RecoveryError::LogMissing { found, directory } => write!(
                f,
                "{found} is there, but {directory} has no file of a log: bring the log's files \
                 back; if they are lost, remove the member from its cluster, and add it anew with \
                 an empty data directory"
            ),
            RecoveryError::Gap { expected, found } => {
                write!(f, "the log has entry {found} where entry {expected} belongs")
            }
            RecoveryError::TermGoesBack { index, term, last_term } => write!(
                f,
                "the log has entry {index} of term {term} after one of term {last_term}: it was not \
                 written by consensus; restore the member from its peers"
            ),
            RecoveryError::NotAFounder(id) => write!(
                f,
                "member {id} is not among the founders of the cluster: name it there, or let it \
                 join the cluster"
            ),
            RecoveryError::EntryType { index, kind } => write!(
                f,
                "entry {index} of the log has type {kind}, which no member of this version writes"
            ),
            RecoveryError::Change { index, error } => {
                write!(f, "entry {index} of the log changes the membership, but it is {error}")
            }
            RecoveryError::Manifest { index, error } => write!(
                f,
                "the snapshot at entry {index} is intact, but what it holds is not what this \
                 version keeps there: {error}"
            ),
            RecoveryError::Store { index, error } => {
                write!(f, "the store as of entry {index} cannot be opened: {error}")
            }
            RecoveryError::Alone { damage, doubtful_up_to } => {
                write!(
                    f,
                    "the log has lost entries that may have been acknowledged, up to entry "
                )?;
                write!(f, "{doubtful_up_to}")?;
                for damage in damage {
                    write!(f, "; {damage}")?;
                }
                write!(
                    f,
                    "; there is no other member to get them from, so nothing was changed: restore a \
                     backup"
                )
            }
            RecoveryError::NothingLeft(why) => write!(
                f,
                "{why}; there is no other member to get everything from, so nothing was changed: \
                 restore a backup"
            ),
            RecoveryError::RecordLost(damage) => write!(
                f,
                "the store is damaged ({damage}): neither the log nor an older snapshot has it, and \
                 there is no other member to repair it from; restore the data directory from a backup"
            ),
            RecoveryError::State(error) => error.fmt(f),
        }
    }
}

impl std::error::Error for RecoveryError {}
