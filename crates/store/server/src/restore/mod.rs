//! Creates a data directory from a backup, for a member of a new cluster.
#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "a data directory is made of a file"
)]

pub(crate) mod etcd_dir;
pub(crate) mod free_name;
pub(crate) mod staging;

use std::fs;
use std::path::{Path, PathBuf};

use quorate_backup::{Backup, BackupError};
use quorate_disk::{FsDisk, OpenError};
use quorate_member::layout::{Layout, MEMBER_DIR};
use quorate_member::{Member, RecoveryError, write_out};
use quorate_mvcc::Revision;
use quorate_proto::raftpb::{Entry, HardState};
use quorate_vfs::{Disk, DiskOp};
use quorate_wal::{Wal, WalError, WalOptions};

pub use self::etcd_dir::{MigrateError, backup_of_etcd, backup_of_etcd_with_log};
use self::staging::{Staging, UNFINISHED, unwritable};
use crate::ids;
use crate::initial_cluster_file;
use crate::options::{Identity, Options, OptionsError};

/// Entries that do not count as data: a file system's `lost+found`, the lock file on NFS, and the
/// remains of an interrupted restore.
const IGNORED_ENTRIES: [&str; 3] = ["lost+found", "lock", UNFINISHED];

/// Why a restore has failed. A failed restore leaves no partial data directory.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RestoreError {
    /// The options are invalid.
    #[error(transparent)]
    Options(#[from] OptionsError),
    /// The directory exists, and is not empty.
    #[error("{} already exists", .0.display())]
    Exists(PathBuf),
    /// The backup cannot be used.
    #[error(transparent)]
    Backup(#[from] BackupError),
    /// No member could start from the backup.
    #[error(transparent)]
    Recovery(#[from] RecoveryError),
    /// A file cannot be written.
    #[error("cannot write {}: {error}", .path.display())]
    Write {
        /// The path of the file.
        path: PathBuf,
        /// The error.
        error: String,
    },
    /// The directory cannot be used.
    #[error(transparent)]
    DataDir(#[from] OpenError),
    /// An earlier restore was interrupted. Only the start of a member returns this.
    #[error("a restore into this directory was interrupted, so that it has no store")]
    Unfinished,
}

impl RestoreError {
    /// The remedy, unless the message names it.
    #[must_use]
    pub fn remedy(&self) -> Option<String> {
        match self {
            RestoreError::Options(error) => error.remedy(),
            RestoreError::Exists(_) => {
                Some("name a directory that is empty or not there yet, by --data-dir".to_owned())
            }
            RestoreError::DataDir(error) => error.remedy().map(str::to_owned),
            RestoreError::Unfinished => Some(format!(
                "run 'quorate restore' or 'quorate migrate' again; to start without data, remove \
                 {UNFINISHED} from the directory"
            )),
            RestoreError::Backup(_) | RestoreError::Recovery(_) | RestoreError::Write { .. } => {
                None
            }
        }
    }
}

/// The result of a restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Restored {
    /// The store's revision.
    pub revision: Revision,
    /// The revision of its last compaction.
    pub compacted: Revision,
    /// The number of changes in the store.
    pub changes: u64,
    /// The number of leases.
    pub leases: usize,
    /// The id of the member that starts from it.
    pub member_id: u64,
    /// The id of its cluster.
    pub cluster_id: u64,
}

/// Fills [`Options::data_dir`], which has to be empty or missing, from a backup. Every member that
/// founds the cluster needs the same backup and the same [`Options::initial_cluster`]: the
/// cluster's id depends on both, so that members with different data refuse each other.
///
/// If the process dies meanwhile, no member starts from the directory, and the call can be
/// repeated.
///
/// # Errors
/// If the directory has data, or the backup cannot be used.
pub fn restore(options: &Options, backup: &Backup) -> Result<Restored, RestoreError> {
    let identity = Identity { joins: false, ..options.first_identity()? };
    let dir = &options.data_dir;
    let is_new = !dir.exists();
    let _lock = FsDisk::open(dir).map_err(|error| match error {
        OpenError::Locked { .. } => RestoreError::Exists(dir.clone()),
        OpenError::NotADirectory { .. } if !is_new => RestoreError::Exists(dir.clone()),
        error => error.into(),
    })?;
    for entry in fs::read_dir(dir).map_err(unwritable(dir))? {
        let name = entry.map_err(unwritable(dir))?.file_name();
        if !IGNORED_ENTRIES.iter().any(|harmless| name == *harmless) {
            return Err(RestoreError::Exists(dir.clone()));
        }
    }
    let was_interrupted = dir.join(UNFINISHED).exists();
    let staging = Staging::begin(dir)?;
    match write_member(options, identity, backup, staging.path()) {
        Ok(restored) => staging.publish(&dir.join(MEMBER_DIR)).map(|()| restored),
        Err(error) => {
            // Rolls the directory back. Errors in doing so would only hide the first one.
            let _ = staging::remove_all(&staging.path().join(MEMBER_DIR));
            if !was_interrupted {
                let _ = staging::remove_all(staging.path());
            }
            if is_new {
                let _ = fs::remove_dir(dir);
            }
            Err(error)
        }
    }
}

/// Writes the files of a founder whose store is the backup's. They are durable on return.
pub(crate) fn write_member(
    options: &Options,
    mut identity: Identity,
    backup: &Backup,
    dir: &Path,
) -> Result<Restored, RestoreError> {
    // A single founder has no peer whose data could differ, so it keeps etcd's cluster id.
    if identity.members.len() > 1 {
        identity.cluster_id = ids::restored_cluster_id(identity.cluster_id, &backup.digest()?);
    }
    let mut disk = FsDisk::open(dir)?;
    initial_cluster_file::write(&mut disk, identity.cluster_id, &identity.members)
        .map_err(unwritable(dir))?;
    let (mut changes, mut revision) = (0, Revision::INITIAL);
    let compacted = backup.compacted();
    let config = options.member_config(&identity, 0);
    let log_options = config.wal;
    Member::found_from(config, &mut disk, backup.auth().clone(), |store, disk| {
        backup.each_change(|change| {
            let at = change.kv.mod_revision.0;
            store
                .import(change, compacted)
                .map_err(|reason| BackupError::History { revision: at, reason })?;
            changes += 1;
            // The store buffers records up to a size, so most of these calls write nothing.
            write_out(store, disk).map_err(unwritable(dir))
        })?;
        store
            .finish_import(compacted, backup.leases())
            .map_err(|error| BackupError::Damaged(format!("its leases: {error}")))?;
        revision = store.revision();
        Ok::<_, RestoreError>(())
    })?;
    begin_log_at_snapshot(&mut disk, log_options).map_err(unwritable(dir))?;
    Ok(Restored {
        revision,
        compacted,
        changes,
        leases: backup.leases().len(),
        member_id: identity.id.0,
        cluster_id: identity.cluster_id,
    })
}

/// Replaces a founder's log by one that begins after its snapshot. No entry has the backup's data,
/// so a member whose snapshot is damaged must not fall back on the log's beginning: it would serve
/// an empty store.
fn begin_log_at_snapshot(disk: &mut dyn Disk, options: WalOptions) -> Result<(), WalError> {
    let directory = Layout::default().wal;
    let contents = Wal::read(disk, &directory)?;
    let snapshot = contents.snapshots().last().expect("the founder has taken a snapshot");
    for file in disk.list(&directory)? {
        disk.remove(&file)?;
    }
    let mut wal = Wal::create(disk, &directory, contents.metadata().clone(), options)?;
    wal.append_snapshot(snapshot);
    let hard_state = HardState { term: snapshot.term, vote: 0, commit: snapshot.index };
    wal.append(Some(hard_state), [] as [Entry; 0]);
    Ok(DiskOp::execute_all(&wal.take_ops(), disk)?)
}

#[cfg(test)]
mod tests;
