//! Prepares a data directory for a member's start: refuses an unfinished restore, and converts the
//! output of `etcdutl snapshot restore`.
//!
//! A conversion writes our files beside etcd's, and then renames three times:
//!
//! | rename | after a crash that follows it, the next start |
//! | --- | --- |
//! | `.unfinished/member` to `member.converted` | converts again |
//! | `member` to `member.etcd` | makes the last rename |
//! | `member.converted` to `member` | finds a member of ours |

use std::path::Path;

use quorate_backup::Backup;
use quorate_member::RecoveryError;
use quorate_member::layout::MEMBER_DIR;
use tracing::info;

use crate::error::StartError;
use crate::options::{Identity, Options};
use crate::restore::etcd_dir::{DATABASE, EtcdLog, MigrateError, open_with_log};
use crate::restore::free_name::free_name;
use crate::restore::staging::{self, Staging, UNFINISHED};
use crate::restore::{RestoreError, write_member};

/// The converted files, until etcd's have been moved away.
const CONVERTED_DIR: &str = "member.converted";
/// etcd's files after a conversion.
const ETCD_FILES_DIR: &str = "member.etcd";

/// Makes [`Options::data_dir`], whose lock the caller holds, ready for a member's start.
pub(crate) fn prepare(options: &Options, wal_dir: Option<&Path>) -> Result<(), StartError> {
    let dir = &options.data_dir;
    let failed = |error| StartError::Restore { data_dir: dir.display().to_string(), error };
    let (member, converted) = (dir.join(MEMBER_DIR), dir.join(CONVERTED_DIR));
    if let Some((identity, backup)) = restored_by_etcdutl(dir, wal_dir)? {
        convert(options, identity, &backup).map_err(failed)?;
    }
    if converted.exists() && !member.exists() {
        staging::rename(&converted, &member).map_err(failed)?;
    }
    let unfinished = dir.join(UNFINISHED);
    if unfinished.exists() {
        if !member.exists() {
            return Err(failed(RestoreError::Unfinished));
        }
        staging::remove_all(&unfinished).map_err(failed)?;
    }
    Ok(())
}

/// What a directory with a database of etcd's holds, if no etcd has run in it. The member of a
/// cluster that has run is refused: it could not talk to the others.
fn restored_by_etcdutl(
    dir: &Path,
    wal_dir: Option<&Path>,
) -> Result<Option<(Identity, Backup)>, StartError> {
    if !dir.join(DATABASE).exists() {
        return Ok(None);
    }
    let looks_restored = match EtcdLog::read(dir, wal_dir) {
        // etcd's database was copied into a directory of quorate's.
        Ok(log) if log.is_sealed => return Ok(None),
        Ok(log) => log.restored_identity().is_some(),
        Err(_) => false,
    };
    let data_dir = dir.display().to_string();
    // `quorate migrate` opens the same backup, so a remedy names that command only if it works.
    let (backup, log) = match open_with_log(dir, wal_dir) {
        Ok(opened) => opened,
        Err(MigrateError::Database(error)) if looks_restored => {
            return Err(StartError::Restore { data_dir, error: error.into() });
        }
        Err(error) => return Err(StartError::CannotMigrate { data_dir, error }),
    };
    match (log.restored_identity(), wal_dir) {
        (Some(identity), _) => Ok(Some((identity, backup))),
        (None, Some(wal_dir)) => {
            Err(StartError::OfEtcdWithLog { data_dir, wal_dir: wal_dir.to_owned() })
        }
        (None, None) => Err(StartError::Recovery { data_dir, error: RecoveryError::OfEtcd }),
    }
}

fn convert(options: &Options, identity: Identity, backup: &Backup) -> Result<(), RestoreError> {
    let dir = &options.data_dir;
    info!("converts what etcdutl has restored into {}", dir.display());
    let member = dir.join(MEMBER_DIR);
    let converted = dir.join(CONVERTED_DIR);
    let etcds = free_name(dir.join(ETCD_FILES_DIR));
    staging::remove_all(&converted)?;
    let staging = Staging::begin(dir)?;
    let restored = write_member(options, identity, backup, staging.path())
        .inspect_err(|_| drop(staging::remove_all(staging.path())))?;
    staging.publish(&converted)?;
    staging::rename(&member, &etcds)?;
    staging::rename(&converted, &member)?;
    let (revision, etcds) = (restored.revision.0, etcds.display());
    info!(
        "converted the store at revision {revision}; etcd's files are in {etcds}, which you may \
         delete"
    );
    Ok(())
}
