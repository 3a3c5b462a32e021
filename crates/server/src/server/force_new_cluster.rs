//! `--force-new-cluster`: before a member starts, its log gets committed entries that remove all
//! other members. It keeps its store, its id and its cluster's id.
//!
//! Unlike etcd, the member also commits the entries that it did not know to be committed: a client
//! may have got an answer for them. And the flag acts once: the file `member/forced` says that the
//! last start had it, so that a forgotten flag does not split a cluster that has grown again.

use bytes::Bytes;
use prost::Message as _;
use quorate_member::layout::Layout;
use quorate_member::{Member, RecoveryError, membership};
use quorate_proto::raftpb::{
    ConfChangeSingle, ConfChangeType, ConfChangeV2, Entry, EntryType, HardState, SnapshotMetadata,
};
use quorate_raft::{Configuration, NodeId};
use quorate_vfs::{Disk, DiskError, DiskOp, DiskPath};
use quorate_wal::{Recovered, SnapshotId, Wal, WalError, WalOptions};
use tracing::warn;

use crate::error::StartError;
use crate::settings::Settings;

/// Why the log was not changed.
#[derive(Debug)]
enum ForceError {
    /// The member lacks entries, which only the others have.
    Incomplete,
    Recovery(RecoveryError),
}

impl<E: Into<RecoveryError>> From<E> for ForceError {
    fn from(error: E) -> ForceError {
        ForceError::Recovery(error.into())
    }
}

/// Makes the member on this disk the only one of its cluster, if the settings ask for that and
/// those of its last start did not. The directory `member` has to exist.
pub(crate) fn apply(settings: &Settings, disk: &mut dyn Disk) -> Result<(), StartError> {
    let data_dir = settings.options.data_dir.display().to_string();
    apply_once(settings.force_new_cluster, disk).map_err(|refusal| match refusal {
        ForceError::Incomplete => StartError::CannotForce { data_dir },
        ForceError::Recovery(error) => StartError::Recovery { data_dir, error },
    })
}

fn apply_once(is_set: bool, disk: &mut dyn Disk) -> Result<(), ForceError> {
    let Layout { member: directory, wal, .. } = Layout::default();
    let marker = directory.join("forced");
    let was_set = match disk.len(&marker) {
        Err(DiskError::NotFound { .. }) => false,
        len => len.map(|_| true)?,
    };
    match (was_set, is_set) {
        (false, false) => return Ok(()),
        (true, false) => disk.remove(&marker)?,
        (true, true) => warn!(
            "--force-new-cluster has no effect, since the last start had it too; to force a new \
             cluster again, start the member once without it"
        ),
        (false, true) => {
            if let Some((_, id)) = Member::owner_of(disk) {
                remove_others(id, disk, &wal)?;
            }
            disk.create(&marker)?;
        }
    }
    Ok(disk.sync_dir(&directory)?)
}

fn remove_others(own: NodeId, disk: &mut dyn Disk, directory: &DiskPath) -> Result<(), ForceError> {
    let contents = Wal::read_alone(disk, directory)?;
    if !contents.is_sealed() {
        return Err(RecoveryError::OfEtcd.into());
    }
    let newest = contents.snapshots().iter().max_by_key(|noted| noted.index);
    let start = newest.map(|noted| SnapshotId { term: noted.term, index: noted.index });
    let start = start.filter(|start| contents.doubtful_up_to(*start) == 0);
    let recovered =
        match contents.open(disk, start.ok_or(ForceError::Incomplete)?, WalOptions::default()) {
            Err(WalError::Damaged { .. }) => return Err(ForceError::Incomplete),
            opened => opened?,
        };
    let configuration = last_configuration(&recovered).ok_or(ForceError::Incomplete)?;
    let changes = changes_to_leave_alone(own, &configuration);
    if changes.is_empty() {
        return Ok(());
    }
    let Recovered { mut wal, hard_state, entries, .. } = recovered;
    let term = hard_state.term.max(entries.last().map_or(0, |entry| entry.term)) + 1;
    let committed = |commit| Some(HardState { term, vote: own.0, commit });
    // Each change follows the commit of the one before, so that a torn batch leaves a valid log.
    wal.append(committed(wal.last_index()), [] as [Entry; 0]);
    for change in changes {
        let (index, data) = (wal.last_index() + 1, Some(Bytes::from(change.encode_to_vec())));
        let entry = Entry { r#type: EntryType::EntryConfChangeV2 as i32, term, index, data };
        wal.append(committed(index), [entry]);
    }
    Ok(DiskOp::execute_all(&wal.take_ops(), disk)?)
}

/// The configuration as of the log's last entry; `None` if the member has joined and received
/// nothing.
fn last_configuration(log: &Recovered) -> Option<Configuration> {
    // A snapshot record at index 0 only names the peers that a member in doubt can contact.
    let noted = log.snapshot.conf_state.clone().filter(|_| log.snapshot.index > 0);
    let metadata = SnapshotMetadata { conf_state: noted.unwrap_or_default(), ..Default::default() };
    let mut configuration = membership::from_metadata(metadata).configuration;
    for entry in &log.entries {
        if entry.r#type == EntryType::EntryConfChangeV2 as i32 {
            let change = membership::decode(&entry.data.clone().unwrap_or_default()).ok()?;
            configuration = configuration.changed_by(&change).ok()?;
        }
    }
    (!configuration.is_empty()).then_some(configuration)
}

/// The changes, of one member each, after which `own` is the only voter and there is no learner.
fn changes_to_leave_alone(own: NodeId, configuration: &Configuration) -> Vec<ConfChangeV2> {
    let single = |kind: ConfChangeType, member: NodeId| ConfChangeV2 {
        changes: vec![ConfChangeSingle { r#type: kind as i32, node_id: member.0 }],
        ..ConfChangeV2::default()
    };
    let Configuration { voters, learners, learners_next, .. } = configuration;
    // An empty change leaves a joint configuration, which removes the outgoing voters.
    let leave = configuration.is_joint().then(ConfChangeV2::default);
    let promote = (!voters.contains(&own)).then(|| single(ConfChangeType::ConfChangeAddNode, own));
    let others = voters.iter().chain(learners).chain(learners_next).filter(|id| **id != own);
    let removals = others.map(|id| single(ConfChangeType::ConfChangeRemoveNode, *id));
    leave.into_iter().chain(promote).chain(removals).collect()
}

#[cfg(test)]
mod tests;
