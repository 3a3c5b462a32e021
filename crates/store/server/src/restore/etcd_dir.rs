//! Reads the data directory of a stopped etcd, without changing it.
//!
//! etcd acknowledges a write once its log has it, and commits its database later. So the database
//! is a complete backup only if the log has no request after the applied index. Only a log that
//! reaches that index can show this: an operator who moves etcd's log may leave an old copy behind.
//!
//! # Limits
//! Without `--wal-dir`, an old copy of the log passes for the real one if etcd has not written its
//! database since the copy was made. Nor does a directory show that its member stopped before the
//! others, and lacks their later writes.

use std::fs::File;
use std::io;
use std::path::Path;

use prost::Message as _;
use quorate_backup::{Backup, BackupError};
use quorate_base::user_text::shell_path;
use quorate_disk::ReadOnlyDisk;
use quorate_member::layout::{MEMBER_DIR, WAL_DIR};
use quorate_proto::etcdserverpb::Metadata;
use quorate_proto::raftpb::{ConfChange, ConfChangeType, Entry, EntryType};
use quorate_raft::NodeId;
use quorate_vfs::DiskPath;
use quorate_wal::WalError;
use quorate_wal::inspect::{self, ItemKind};
use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;

use super::free_name::free_name;
use crate::options::{Identity, InitialMember};

/// The path of etcd's store below its data directory.
pub(crate) const DATABASE: &str = "member/snap/db";
/// A command in a remedy founds a member named `default`, unless it gets these.
pub(crate) const WITH_IDENTITY: &str = "adding this member's --name and --initial flags";

/// Why the data directory of an etcd gives no backup.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum MigrateError {
    /// The directory has no database.
    #[error("no etcd has its data here")]
    NoDatabase,
    /// An etcd holds the lock of the database.
    #[error("etcd still runs on it")]
    Running,
    /// The database cannot be used.
    #[error("{DATABASE}: {0}")]
    Database(#[from] BackupError),
    /// The log is missing, damaged or cut off, so that it may hide writes.
    #[error("its log does not show whether the database has every write: {0}")]
    Log(String),
    /// The log has requests that the database lacks.
    #[error(
        "etcd was not shut down cleanly: its database is as of entry {applied}, and its \
         log goes on to {last}, with writes that may have been acknowledged"
    )]
    Unapplied {
        /// The last entry that was applied to the database.
        applied: u64,
        /// The last entry of the log that the database needs.
        last: u64,
    },
}

impl MigrateError {
    /// The remedy.
    #[must_use]
    pub fn remedy(&self) -> &'static str {
        match self {
            MigrateError::NoDatabase => "name its --data-dir, which holds member/snap/db",
            MigrateError::Running => "stop etcd first",
            MigrateError::Database(_) => "use the directory of another member, or a snapshot",
            MigrateError::Log(_) | MigrateError::Unapplied { .. } => {
                "start etcd once more, with a quorum, and stop it with SIGTERM or restore a \
                 snapshot of it. To give up the last writes: 'quorate restore DIR/member/snap/db \
                 --skip-hash-check'"
            }
        }
    }

    /// Like [`MigrateError::remedy`], with a command that works for this directory as it stands.
    #[doc(hidden)]
    #[must_use]
    pub fn remedy_for(&self, data_dir: &Path) -> String {
        let first = match self {
            MigrateError::Log(_) => "name etcd's --wal-dir, if it had one. Otherwise start",
            MigrateError::Unapplied { .. } => "start",
            _ => return self.remedy().to_owned(),
        };
        format!(
            "{first} etcd once more, with a quorum, and stop it with SIGTERM or restore a snapshot \
             of it. To give up the last writes, {WITH_IDENTITY}: quorate restore {} --skip-hash-check {}",
            shell_path(data_dir.join(DATABASE)),
            new_data_dir_flag(data_dir)
        )
    }
}

/// A `--data-dir` beside `data_dir` that nothing has taken, for the command in a remedy.
pub(crate) fn new_data_dir_flag(data_dir: &Path) -> String {
    // A path such as `.` has no name to extend.
    let resolved = data_dir.canonicalize().ok().filter(|_| data_dir.file_name().is_none());
    let old = resolved.as_deref().unwrap_or(data_dir).components().as_path().display();
    format!("--data-dir {}", shell_path(free_name(format!("{old}.new").into())))
}

/// Opens the database of a stopped etcd as a backup, if it has every write that etcd can have
/// acknowledged. No etcd can start on it while the backup is open.
///
/// # Errors
/// If etcd still runs, or its log may have writes that the database lacks.
pub fn backup_of_etcd(data_dir: &Path) -> Result<Backup, MigrateError> {
    backup_of_etcd_with_log(data_dir, None)
}

/// Like [`backup_of_etcd`], for an etcd that may have had a `--wal-dir`.
///
/// # Errors
/// Those of [`backup_of_etcd`].
pub fn backup_of_etcd_with_log(
    data_dir: &Path,
    wal_dir: Option<&Path>,
) -> Result<Backup, MigrateError> {
    open_with_log(data_dir, wal_dir).map(|(backup, _)| backup)
}

/// The backup, and the log which shows that it has every write.
pub(crate) fn open_with_log(
    data_dir: &Path,
    wal_dir: Option<&Path>,
) -> Result<(Backup, EtcdLog), MigrateError> {
    let file = File::open(data_dir.join(DATABASE)).map_err(|error| match error.kind() {
        io::ErrorKind::NotFound | io::ErrorKind::NotADirectory => MigrateError::NoDatabase,
        _ => BackupError::Io(error).into(),
    })?;
    if flock(&file, FlockOperation::NonBlockingLockShared) == Err(Errno::WOULDBLOCK) {
        return Err(MigrateError::Running);
    }
    let backup = Backup::open(file)?;
    let log = current_log(data_dir, wal_dir, backup.applied())?;
    Ok((backup, log))
}

/// The log that etcd wrote last, if it has no request after `applied`.
///
/// Either place may be outdated: `--wal-dir` often outlives the log that it was for, and the data
/// directory may hold an old copy. If both logs reach the database, neither may go beyond it.
fn current_log(
    data_dir: &Path,
    wal_dir: Option<&Path>,
    applied: u64,
) -> Result<EtcdLog, MigrateError> {
    let only = |log: EtcdLog| {
        let log = log.reaching(applied)?;
        log.check_applied(applied).map(|()| log)
    };
    let Some(wal_dir) = wal_dir.filter(|dir| has_log(dir) && has_own_log(data_dir)) else {
        return only(EtcdLog::read(data_dir, wal_dir)?);
    };
    let named = EtcdLog::read_in(wal_dir, wal_dir)?;
    let Ok(own) = EtcdLog::read(data_dir, None) else { return only(named) };
    if own.supersedes(&named) && own.end() >= applied {
        return only(own);
    }
    own.check_applied(applied)?;
    let is_outdated = named.unreadable.is_none() && named.end() < applied;
    only(if is_outdated { own } else { named })
}

fn has_own_log(data_dir: &Path) -> bool {
    has_log(&data_dir.join(MEMBER_DIR).join(WAL_DIR))
}

/// A disk that is mounted for the log may hold other files, such as `lost+found`.
fn has_log(dir: &Path) -> bool {
    let mut files = dir.read_dir().into_iter().flatten().flatten();
    files.any(|file| file.path().extension().is_some_and(|extension| extension == "wal"))
}

/// A summary of the log in a data directory.
#[derive(Debug, Default)]
pub(crate) struct EtcdLog {
    /// Whether the log has a seal, which only quorate writes.
    pub(crate) is_sealed: bool,
    owner: Option<Metadata>,
    /// The index of the last entry that carries a request, or an index above it. An entry counts
    /// whether it is known to be committed or not: etcd does not sync a new commit index.
    last_request: u64,
    last_entry: u64,
    /// The index of the newest snapshot.
    snapshot: u64,
    /// The index of the oldest snapshot, or 0 if there is none.
    first_snapshot: u64,
    /// The members that the entries of the first term add.
    founders: Vec<InitialMember>,
    /// Whether the log has any entry that does not add a founder.
    has_run: bool,
    /// The location and cause of the first read error.
    unreadable: Option<String>,
}

impl EtcdLog {
    /// Reads the log in the data directory, or else the one in `wal_dir`.
    pub(crate) fn read(data_dir: &Path, wal_dir: Option<&Path>) -> Result<EtcdLog, MigrateError> {
        let own = Path::new(MEMBER_DIR).join(WAL_DIR);
        match wal_dir.filter(|_| !has_own_log(data_dir)) {
            Some(wal_dir) => EtcdLog::read_in(wal_dir, wal_dir),
            None => EtcdLog::read_in(&data_dir.join(&own), &own),
        }
    }

    fn read_in(dir: &Path, shown: &Path) -> Result<EtcdLog, MigrateError> {
        let shown = shown.display();
        let disk = ReadOnlyDisk::open(dir).map_err(|error| MigrateError::Log(error.to_string()))?;
        let failed = |error: WalError| MigrateError::Log(format!("{shown}: {}", error.problem()));
        let (segments, _) = inspect::segments(&disk, &DiskPath::root()).map_err(failed)?;
        let (mut log, mut chain) = (EtcdLog::default(), None);
        for segment in &segments {
            chain = inspect::segment(&disk, segment, chain, |found| match found.what {
                ItemKind::Metadata(metadata) => log.owner = Metadata::decode(metadata).ok(),
                ItemKind::Entry(entry) => log.add(&entry),
                ItemKind::Snapshot(snapshot) => log.add_snapshot(snapshot.index),
                ItemKind::Seal(_) | ItemKind::SealOfDamaged(_) => log.is_sealed = true,
                ItemKind::Undecodable(why) | ItemKind::Unreadable { found: why, .. } => {
                    let location = format!("{shown}/{}, byte {}", segment.file, found.offset);
                    log.unreadable.get_or_insert(format!("{location}: {why}"));
                }
                _ => {}
            })
            .map_err(failed)?;
        }
        Ok(log)
    }

    /// The last index that the log has, as an entry or in a snapshot.
    fn end(&self) -> u64 {
        self.last_entry.max(self.snapshot)
    }

    /// Refuses a log that is damaged or ends before the database, and so may hide writes.
    fn reaching(self, applied: u64) -> Result<EtcdLog, MigrateError> {
        if let Some(unreadable) = self.unreadable {
            return Err(MigrateError::Log(unreadable));
        }
        let end = self.end();
        if end < applied {
            return Err(MigrateError::Log(format!(
                "it ends at entry {end} and the database at {applied}, so it is an old log or \
                 another member's"
            )));
        }
        Ok(self)
    }

    /// Refuses a log that has requests which the database lacks.
    fn check_applied(&self, applied: u64) -> Result<(), MigrateError> {
        match self.last_request.max(self.snapshot) {
            last if last > applied => Err(MigrateError::Unapplied { applied, last }),
            _ => Ok(()),
        }
    }

    /// Whether `etcdutl snapshot restore` has written this log, and `other` is from before that. A
    /// copy of this log would begin with the same snapshot.
    fn supersedes(&self, other: &EtcdLog) -> bool {
        self.restored_identity().is_some() && other.first_snapshot != self.first_snapshot
    }

    fn add_snapshot(&mut self, index: u64) {
        self.snapshot = self.snapshot.max(index);
        if self.first_snapshot == 0 {
            self.first_snapshot = index;
        }
    }

    fn add(&mut self, entry: &Entry) {
        self.last_entry = entry.index;
        let is_empty = entry.data.as_ref().is_none_or(|data| data.is_empty());
        self.last_request = match entry.r#type == EntryType::EntryNormal as i32 && !is_empty {
            true => entry.index,
            // The entry overwrites all entries from its index on.
            false => self.last_request.min(entry.index.saturating_sub(1)),
        };
        match founder_of(entry) {
            Some(founder) => self.founders.push(founder),
            None => self.has_run = true,
        }
    }

    /// The member and its cluster, if `etcdutl snapshot restore` has written the log and no etcd
    /// has added to it. Such a log has an entry for each founder, and a snapshot of just these.
    pub(crate) fn restored_identity(&self) -> Option<Identity> {
        let &Metadata { node_id, cluster_id } = self.owner.as_ref()?;
        let id = NodeId(node_id);
        let members = self.founders.clone();
        let is_restored = !self.has_run
            && self.snapshot == members.len() as u64
            && members.iter().any(|member| member.id == id);
        is_restored.then_some(Identity { id, cluster_id, members, joins: false })
    }
}

/// The member that an entry of the first term adds. etcd describes it in JSON.
fn founder_of(entry: &Entry) -> Option<InitialMember> {
    if entry.r#type != EntryType::EntryConfChange as i32 || entry.term != 1 {
        return None;
    }
    let change = ConfChange::decode(entry.data.clone()?).ok()?;
    if change.r#type != ConfChangeType::ConfChangeAddNode as i32 {
        return None;
    }
    let member: serde_json::Value = serde_json::from_slice(&change.context?).ok()?;
    let urls = member["peerURLs"].as_array()?.iter().map(|url| url.as_str()?.parse().ok());
    Some(InitialMember {
        id: NodeId(change.node_id),
        name: member["name"].as_str()?.to_owned(),
        peer_urls: urls.collect::<Option<_>>()?,
    })
}
