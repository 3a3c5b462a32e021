//! Makes a backup from the data directory of a stopped member, for recovery after the loss of a
//! quorum.
#![expect(clippy::disallowed_types, reason = "a backup is a file")]

use std::fs::File;
use std::io;
use std::path::Path;

use quorate_backup::{Backup, BackupError, Metadata, Writer};
use quorate_disk::{Overlay, ReadOnlyDisk};
use quorate_member::{
    BackupStart, Config, Input, Member, Output, PeerMessage, RecoveryError, Time,
};
use quorate_mvcc::HistoryPart;
use quorate_raft::{Body, List, LogIndex, Message, Term};
use quorate_vfs::{Disk, DiskOp, ReadDisk};

/// The number of bytes that are read at once.
const READ_STEP_BYTES: usize = 1 << 20;

/// Why a data directory gives no backup.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum OfflineError {
    /// The directory cannot be used.
    #[error(transparent)]
    DataDir(#[from] quorate_disk::OpenError),
    /// The directory has no log of a member.
    #[error("no member has its data here")]
    Nobody,
    /// The member could not start from it either.
    #[error(transparent)]
    Recovery(#[from] RecoveryError),
    /// The member would have to get everything from its peers.
    #[error("the member has lost its whole log, so nothing here can be restored")]
    LogLost,
    /// A damaged record of the store could only be repaired by another member.
    #[error("a record of the store is damaged")]
    Damaged,
    /// The backup cannot be written.
    #[error("the backup cannot be written: {0}")]
    Io(#[from] io::Error),
    /// The backup cannot be read again.
    #[error(transparent)]
    Backup(#[from] BackupError),
}

/// Makes a backup of everything in the member's log. The directory does not change.
///
/// It includes entries that the member does not know to be committed. Clients may have got an
/// answer for those, and no member is left that could show otherwise.
///
/// # Errors
/// If the member could not start from the directory, or still runs.
pub fn backup_of(data_dir: &Path) -> Result<Backup, OfflineError> {
    let mut disk = Overlay::over(ReadOnlyDisk::open(data_dir)?);
    let mut member = trial_start(&mut disk)?.ok_or(OfflineError::Nobody)?;
    if member.view().abstains && member.view().log.last_index() == LogIndex::ZERO {
        return Err(OfflineError::LogLost);
    }
    serve_disk(&mut member, &mut disk);
    commit_everything(&mut member, &mut disk);
    let BackupStart { mut history, leases, auth, applied, voters } = member.backup();
    let beside = Metadata { compacted: history.compacted(), leases, auth, applied, voters };
    let mut writer: Writer<File> = Writer::begin(tempfile::tempfile_in(data_dir)?, beside)?;
    loop {
        let part = member.read_history(&mut history, READ_STEP_BYTES, &disk);
        let part = part.expect("nobody compacts it meanwhile");
        let HistoryPart { changes, is_last } = part.ok_or(OfflineError::Damaged)?;
        changes.iter().try_for_each(|change| writer.add(change))?;
        if is_last {
            return Ok(Backup::open(writer.finish()?)?);
        }
    }
}

/// Starts the member that has its data on a disk, if one has. Its repairs stay in the overlay.
pub(crate) fn trial_start(
    disk: &mut Overlay<impl ReadDisk>,
) -> Result<Option<Member>, RecoveryError> {
    let Some((cluster_id, id)) = Member::owner_of(disk) else { return Ok(None) };
    let (member, _) = Member::start(Config::new(id, cluster_id, None, 0), disk, Time(0))?;
    Ok(Some(member))
}

/// Makes the member commit its whole log, by an append that appears to come from a new leader.
fn commit_everything(member: &mut Member, disk: &mut dyn Disk) {
    let view = member.view();
    let others = view.configuration.members();
    let Some(from) = others.into_iter().find(|other| *other != view.id) else { return };
    let body = Body::Append {
        previous_index: view.log.last_index(),
        previous_term: view.log.last_term(),
        entries: List::default(),
        changes: Vec::new(),
        commit: view.log.last_index(),
    };
    let message = Message { from, to: view.id, term: Term(view.term.0 + 1), body };
    member.handle(Time(0), Input::Peer(PeerMessage::Raft { message, payloads: Vec::new() }), disk);
    serve_disk(member, disk);
}

/// Carries out the member's reads and writes until it has no more of them.
fn serve_disk(member: &mut Member, disk: &mut dyn Disk) {
    while let Some(output) = member.poll() {
        let input = match output {
            Output::Disk { batch, operations, .. } => {
                Input::Disk { batch, result: DiskOp::execute_all(&operations, disk) }
            }
            Output::Reads(batch) => Input::Reads(batch.execute(disk)),
            _ => continue,
        };
        member.handle(Time(0), input, disk);
    }
}
