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

use std::path::{Path, PathBuf};

use quorate_member::RecoveryError;
use quorate_member::layout::MEMBER_DIR;
use tracing::info;

use crate::error::StartError;
use crate::options::Options;
use crate::restore::etcd_dir::{DATABASE, EtcdLog, MigrateError, backup_of_etcd_with_log};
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
    if dir.join(DATABASE).exists() && convert(options, wal_dir).map_err(failed)? == DirFormat::Etcd
    {
        return Err(refusal_of_etcd(dir, wal_dir));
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

/// Tries what `quorate migrate` would, so that the remedy names that only if it works.
fn refusal_of_etcd(dir: &Path, wal_dir: Option<&Path>) -> StartError {
    let data_dir = dir.display().to_string();
    match (backup_of_etcd_with_log(dir, wal_dir), wal_dir) {
        (Err(error), _) => StartError::CannotMigrate { data_dir, error },
        (Ok(_), Some(wal_dir)) => {
            StartError::OfEtcdWithLog { data_dir, wal_dir: wal_dir.to_owned() }
        }
        (Ok(_), None) => StartError::Recovery { data_dir, error: RecoveryError::OfEtcd },
    }
}

/// Which program has written a data directory.
#[derive(Debug, PartialEq, Eq)]
enum DirFormat {
    Quorate,
    Etcd,
}

/// Converts a directory with a database of etcd's, if no etcd has run in it. The member of a
/// cluster that has run cannot be converted: it could not talk to the others.
fn convert(options: &Options, wal_dir: Option<&Path>) -> Result<DirFormat, RestoreError> {
    let dir = &options.data_dir;
    let identity = match EtcdLog::read(dir, wal_dir) {
        // etcd's database was copied into a directory of quorate's.
        Ok(log) if log.is_sealed => return Ok(DirFormat::Quorate),
        Ok(log) => log.restored_identity(),
        Err(_) => None,
    };
    let Some(identity) = identity else { return Ok(DirFormat::Etcd) };
    let backup = match backup_of_etcd_with_log(dir, wal_dir) {
        Ok(backup) => backup,
        Err(MigrateError::Database(error)) => return Err(error.into()),
        Err(_) => return Ok(DirFormat::Etcd),
    };
    info!("converts what etcdutl has restored into {}", dir.display());
    let (member, converted, etcds) =
        (dir.join(MEMBER_DIR), dir.join(CONVERTED_DIR), free_name(dir));
    staging::remove_all(&converted)?;
    let staging = Staging::begin(dir)?;
    let restored = write_member(options, identity, &backup, staging.path())
        .inspect_err(|_| drop(staging::remove_all(staging.path())))?;
    staging.publish(&converted)?;
    staging::rename(&member, &etcds)?;
    staging::rename(&converted, &member)?;
    let (revision, etcds) = (restored.revision.0, etcds.display());
    info!(
        "converted the store at revision {revision}; etcd's files are in {etcds}, which you may \
         delete"
    );
    Ok(DirFormat::Quorate)
}

/// A name for etcd's files that no earlier conversion has taken.
fn free_name(dir: &Path) -> PathBuf {
    let numbered = (2_u64..).map(|number| format!("{ETCD_FILES_DIR}.{number}"));
    let mut names =
        std::iter::once(ETCD_FILES_DIR.to_owned()).chain(numbered).map(|name| dir.join(name));
    names.find(|name| name.symlink_metadata().is_err()).expect("the numbers do not end")
}
