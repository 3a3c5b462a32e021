//! `quorate restore` and `quorate migrate`: create a data directory from a backup, or from an etcd
//! that was stopped. This module finds the file and reports the result; the server founds the
//! cluster.
#![expect(clippy::disallowed_types, reason = "a backup is a file")]

use std::fs::File;
use std::path::{Path, PathBuf};

use clap::Args;
use quorate_backup::{Backup, BackupError};
use quorate_base::Error;
use quorate_base::counts::{count, plural};
use quorate_base::user_text::shell_path;
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::flag_value_parsers::parse_number;
use quorate_cli_core::output::Output;
use quorate_member::{RecoveryPreview, StartFrom};
use quorate_server::{OfflineError, RestoreError, Restored};
use quorate_wal::{OpenPreview, doubtful_entries};
use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;
use serde_json::json;

use super::data_dir::DataDir;
use super::serve::{FoundingArgs, founding_options};

const RESTORE_EXAMPLES: &str = "\
Examples:
  etcdctl snapshot save backup.db                       of a running etcd or quorate
  quorate restore backup.db --data-dir /var/lib/quorate
  quorate serve --data-dir /var/lib/quorate

  # With the member's name, directory and cluster from etcd's config file.
  quorate restore backup.db --config-file /etc/etcd/etcd.yaml

  # An older backup under Kubernetes, whose clients must never see the revision go back.
  quorate restore backup.db --bump-revision 1000000000 --mark-compacted

  # Of three members only this one is left: it goes on alone, and you can add others.
  quorate restore /var/lib/quorate --data-dir /var/lib/quorate-new

  # The first of three members; two and three get the same file, and their own names.
  members=one=http://10.0.0.1:2380,two=http://10.0.0.2:2380
  members=$members,three=http://10.0.0.3:2380
  quorate restore backup.db --data-dir one --name one --initial-cluster $members";

/// The path of etcd's store below its data directory.
const ETCD_DATABASE: &str = "member/snap/db";

const MIGRATE_EXAMPLES: &str = "\
Examples:
  systemctl stop etcd
  quorate migrate /var/lib/etcd --data-dir /var/lib/quorate
  quorate serve --data-dir /var/lib/quorate

  # With the member's name and cluster from etcd's config file.
  quorate migrate /var/lib/etcd --data-dir /var/lib/quorate --config-file /etc/etcd/etcd.yaml

All members of a new cluster need the same data, and refuse each other otherwise. The directories of
etcd's members often differ, so migrate a copy of the same directory for each: that of the member
that was stopped last. Or give each the same snapshot, with 'quorate restore'.";

#[derive(Debug, Args)]
#[command(after_help = RESTORE_EXAMPLES)]
pub(crate) struct RestoreArgs {
    /// A snapshot that 'etcdctl snapshot save' has written, or the data directory of a stopped
    /// member
    #[arg(value_name = "FILE")]
    file: PathBuf,
    #[command(flatten)]
    founding: FoundingArgs,
    #[command(flatten)]
    backup_args: BackupArgs,
}

#[derive(Debug, Args)]
#[command(after_help = MIGRATE_EXAMPLES)]
pub(crate) struct MigrateArgs {
    /// The data directory of a stopped etcd, which is not changed
    #[arg(value_name = "DIR")]
    dir: PathBuf,
    #[command(flatten)]
    founding: FoundingArgs,
    #[command(flatten)]
    backup_args: BackupArgs,
}

/// The options of `etcdutl snapshot restore` about the backup itself.
#[derive(Debug, Args)]
struct BackupArgs {
    /// Raise the revision by this much, so that it is above all that clients have seen since the
    /// backup; the same for all members. Needs --mark-compacted
    #[arg(long, value_name = "N", default_value = "0", value_parser = parse_number::<u64>)]
    bump_revision: u64,
    /// Compact the history up to the raised revision, which ends the watches of earlier ones. Needs
    /// --bump-revision
    #[arg(long)]
    mark_compacted: bool,
    /// Accept a snapshot whose checksum is missing or wrong, such as a copy of etcd's
    /// member/snap/db. A data directory has no such checksum
    #[arg(long)]
    skip_hash_check: bool,
}

impl BackupArgs {
    fn check(&self) -> Result<(), Error> {
        if self.mark_compacted == (self.bump_revision > 0) {
            return Ok(());
        }
        let what = "--bump-revision and --mark-compacted need each other";
        Err(Error::with_remedy(what, "give both, with an amount above 0, or neither"))
    }
}

pub(crate) fn restore(args: &RestoreArgs, output: &Output) -> Result<Exit, Error> {
    let RestoreArgs { file, founding, backup_args } = args;
    let read = || {
        if file.is_dir() {
            backup_of_member(file, founding).inspect(|_| warn_of_doubt(file, output))
        } else {
            open(file, backup_args.skip_hash_check)
        }
    };
    create_data_dir(file, read, founding, backup_args, output)
}

/// Takes the backup from a member's directory, for a cluster with too few members left to serve.
fn backup_of_member(dir: &Path, founding: &FoundingArgs) -> Result<Backup, Error> {
    quorate_server::backup_of(dir).map_err(|error| {
        let what = format!("{}: {error}", dir.display());
        match error {
            OfflineError::Nobody | OfflineError::Recovery(_)
                if dir.join(ETCD_DATABASE).exists() =>
            {
                let command = format!("quorate migrate {}", shell_path(dir));
                let remedy = format!("it is etcd's, so give the same flags to: {command}");
                backup_of_etcd(dir, founding).err().unwrap_or(Error::with_remedy(what, remedy))
            }
            OfflineError::Nobody => {
                Error::with_remedy(what, "name a member's --data-dir, or a snapshot's file")
            }
            OfflineError::DataDir(error) => match error.remedy() {
                Some(remedy) => Error::with_remedy(error.to_string(), remedy),
                None => Error::new(error.to_string()),
            },
            OfflineError::Damaged => {
                Error::with_remedy(what, "use the data directory of another member")
            }
            OfflineError::LogLost => Error::with_remedy(
                what,
                "put the log's files back, or use another member's data directory, or a backup",
            ),
            _ => Error::new(what),
        }
    })
}

/// A member whose log is damaged has only the writes before that damage.
fn warn_of_doubt(dir: &Path, output: &Output) {
    let Ok(RecoveryPreview { log: Ok(log), start: Ok(StartFrom::Snapshot(start)), .. }) =
        DataDir::of_store(dir).and_then(|data_dir| data_dir.preview())
    else {
        return;
    };
    let Ok(OpenPreview { last_index, doubtful_up_to, .. }) = log.preview_open(start) else {
        return;
    };
    if doubtful_up_to > last_index {
        let lost = doubtful_entries(doubtful_up_to);
        output.warning(format_args!(
            "{}: the log is whole only up to entry {last_index}; {lost} may have been acknowledged, \
             and are not restored",
            dir.display()
        ));
    }
}

pub(crate) fn migrate(args: &MigrateArgs, output: &Output) -> Result<Exit, Error> {
    let MigrateArgs { dir, founding, backup_args } = args;
    create_data_dir(dir, || backup_of_etcd(dir, founding), founding, backup_args, output)
}

fn backup_of_etcd(dir: &Path, founding: &FoundingArgs) -> Result<Backup, Error> {
    quorate_server::backup_of_etcd_with_log(dir, founding.wal_dir.as_deref()).map_err(|error| {
        Error::with_remedy(format!("{}: {error}", dir.display()), error.remedy_for(dir))
    })
}

fn open(path: &Path, skip_hash_check: bool) -> Result<Backup, Error> {
    let failed = |error: &dyn std::fmt::Display| format!("{}: {error}", path.display());
    let file = File::open(path).map_err(|error| Error::unreadable(path, &error))?;
    if flock(&file, FlockOperation::NonBlockingLockShared) == Err(Errno::WOULDBLOCK) {
        return Err(Error::with_remedy(failed(&"etcd still runs on it"), "stop etcd first"));
    }
    let opened = if skip_hash_check { Backup::open_unverified(file) } else { Backup::open(file) };
    let backup = opened.map_err(|error| match error {
        BackupError::Io(_) => Error::new(failed(&error)),
        BackupError::Foreign(_) => Error::with_remedy(
            failed(&error),
            "name a file that 'etcdctl snapshot save' has written",
        ),
        _ => Error::with_remedy(failed(&error), "copy it once more, or use another backup"),
    })?;
    if !backup.has_checksum() && !skip_hash_check {
        return Err(Error::with_remedy(
            failed(&"the file has no checksum: it is cut off, or was copied from a data directory"),
            "copy it once more, or take it as it is with --skip-hash-check",
        ));
    }
    Ok(backup)
}

/// Checks the options, which is quick, then reads the backup and restores it.
fn create_data_dir(
    from: &Path,
    read: impl FnOnce() -> Result<Backup, Error>,
    args: &FoundingArgs,
    backup_args: &BackupArgs,
    output: &Output,
) -> Result<Exit, Error> {
    backup_args.check()?;
    let options = founding_options(args)?;
    let failed = |error: RestoreError| {
        let what = match &error {
            RestoreError::Backup(_) => format!("{}: {error}", from.display()),
            _ => error.to_string(),
        };
        error.remedy().map_or_else(|| Error::new(&what), |remedy| Error::with_remedy(&what, remedy))
    };
    let mut backup = read()?;
    if backup_args.mark_compacted {
        backup.bump_revision(backup_args.bump_revision).map_err(|error| failed(error.into()))?;
    }
    let restored = quorate_server::restore(&options, &backup).map_err(failed)?;
    let Restored { revision, compacted, changes, leases, member_id, cluster_id } = restored;
    let dir = options.data_dir.display().to_string();
    if output.is_json() {
        output.json(&json!({
            "data_dir": dir,
            "revision": revision.0,
            "compact_revision": compacted.0,
            "changes": changes,
            "leases": leases,
            "member_id": format!("{member_id:x}"),
            "cluster_id": format!("{cluster_id:x}"),
        }));
        return Ok(Exit::Success);
    }
    output.data(format_args!(
        "restored: {dir}, at revision {}: {} and {}; member {member_id:x} ({}) of cluster {cluster_id:x}",
        count(revision.0.unsigned_abs()),
        plural(changes, "change"),
        plural(leases as u64, "lease"),
        options.name,
    ));
    // A different name or peer address would make it another member.
    output.data(format_args!("start it with: {}", args.serve_command(&options.data_dir)));
    Ok(Exit::Success)
}
