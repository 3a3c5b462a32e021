//! The remedy for each error that stops a server, to show beside its message.
//!
//! Some messages of the core already name the remedy; then there is none here.

use std::io;
use std::path::Path;

use quorate_base::user_text::{shell_path, shell_word};
use quorate_member::{HaltReason, Peers, RecoveryError, Remedy};
use quorate_mvcc::OpenError;
use quorate_vfs::DiskError;
use quorate_wal::WalError;

use super::{RunError, StartError};
use crate::peer::JoinError;
use crate::restore::etcd_dir::{DATABASE, WITH_IDENTITY, new_data_dir_flag};

const FREE_SPACE_REMEDY: &str = "free some space, then start it again";
const DIVERGED_REMEDY: &str = "keep this directory, which may have the only copy of those writes: \
    'quorate restore DIR --data-dir NEW' founds a cluster with them. To go on with the other \
    members' history instead, remove this member and add it anew";

impl StartError {
    /// The remedy, unless the message names it.
    #[must_use]
    pub fn remedy(&self) -> Option<String> {
        match self {
            StartError::Options(error) => error.remedy(),
            StartError::Listen { source, .. } | StartError::ListenUnix { source, .. }
                if source.kind() == io::ErrorKind::AddrInUse =>
            {
                Some("stop the process that listens there, or choose another address".to_owned())
            }
            StartError::Tls(_) => Some(
                "name files in PEM: a certificate chain, and the private key of its first \
                 certificate"
                    .to_owned(),
            ),
            StartError::Join(JoinError::Unknown(urls)) => Some(format!(
                "add it first, at another member: etcdctl member add NAME --peer-urls={}",
                shell_word(urls)
            )),
            StartError::Join(JoinError::Alone(_)) => Some(
                "list this member and the running ones in --initial-cluster, with their peer URLs"
                    .to_owned(),
            ),
            StartError::OtherMember { owner, name, .. } => Some(format!(
                "name the --data-dir of '{name}', or start the member with --name={}",
                shell_word(owner)
            )),
            StartError::Listen { .. } | StartError::ListenUnix { .. } | StartError::System(_) => {
                None
            }
            StartError::Login(_) => None,
            StartError::Diverged { marker, .. } => Some(format!(
                "{DIVERGED_REMEDY}. If you have replaced those members, delete {}",
                shell_path(marker)
            )),
            StartError::Restore { error, .. } => error.remedy(),
            StartError::CannotForce { data_dir } => Some(format!(
                "force another member, or keep what this one has, {WITH_IDENTITY}: {}",
                command_for_new_dir("restore", Path::new(data_dir))
            )),
            StartError::CannotMigrate { data_dir, error } => {
                Some(error.remedy_for(Path::new(data_dir)))
            }
            StartError::OfEtcdWithLog { data_dir, wal_dir } => {
                Some(format!("{} --wal-dir {}", of_etcd(Path::new(data_dir)), shell_path(wal_dir)))
            }
            StartError::Recovery { data_dir, error: RecoveryError::OfEtcd } => {
                Some(of_etcd(Path::new(data_dir)))
            }
            StartError::DataDir(error) => error.remedy().map(str::to_owned),
            StartError::Recovery { error, .. } => of_recovery(error),
        }
    }
}

fn of_etcd(data_dir: &Path) -> String {
    if !data_dir.join(DATABASE).exists() {
        return format!("etcd's {DATABASE} is missing: restore a snapshot into another --data-dir");
    }
    format!(
        "copy the data into a new directory, {WITH_IDENTITY}: {}",
        command_for_new_dir("migrate", data_dir)
    )
}

fn command_for_new_dir(command: &str, data_dir: &Path) -> String {
    format!("quorate {command} {} {}", shell_path(data_dir), new_data_dir_flag(data_dir))
}

fn of_recovery(error: &RecoveryError) -> Option<String> {
    match error {
        RecoveryError::Wal(WalError::Disk(DiskError::NoSpace { .. }))
        | RecoveryError::Store { error: OpenError::Disk(DiskError::NoSpace { .. }), .. } => {
            Some(FREE_SPACE_REMEDY.to_owned())
        }
        RecoveryError::Metadata(_)
        | RecoveryError::Gap { .. }
        | RecoveryError::EntryType { .. }
        | RecoveryError::Change { .. }
        | RecoveryError::Manifest { .. }
        | RecoveryError::Store { error: OpenError::Incoherent { .. }, .. }
        | RecoveryError::State(_) => Some(Remedy::ReplaceMember.advice(Peers::Unknown)),
        // These messages name the remedy themselves.
        _ => None,
    }
}

impl RunError {
    /// The remedy, unless the message names it.
    #[must_use]
    pub fn remedy(&self) -> Option<String> {
        match self {
            RunError::Halted { reason, .. } => of_halt(reason).map(str::to_owned),
            RunError::Removed => Some(
                "to rejoin, add the member again and start it with an empty --data-dir and \
                 --initial-cluster-state existing"
                    .to_owned(),
            ),
            RunError::Panicked(_) => Some("please report it with the command line".to_owned()),
            RunError::Listen(_) => None,
        }
    }
}

fn of_halt(reason: &HaltReason) -> Option<&'static str> {
    match reason {
        HaltReason::Disk(DiskError::NoSpace { .. })
        | HaltReason::Snapshot(OpenError::Disk(DiskError::NoSpace { .. })) => {
            Some(FREE_SPACE_REMEDY)
        }
        HaltReason::Disk(_) | HaltReason::Snapshot(_) => Some(
            "start it again: what the disk holds is known only after a restart. If a sync has \
             failed, reboot first, since Linux may still show bytes that never reached the disk",
        ),
        HaltReason::Unrepairable(_) => {
            Some("start it again: it goes on from an older snapshot, or from another member")
        }
        HaltReason::AlreadyStarted(_) => Some(
            "name its own --data-dir; if that is lost, remove the member ('etcdctl member \
             remove'), add it anew ('etcdctl member add'), and start it with \
             --initial-cluster-state existing",
        ),
        HaltReason::Diverged { .. } => Some(DIVERGED_REMEDY),
        // The other messages name the remedy themselves.
        _ => None,
    }
}
