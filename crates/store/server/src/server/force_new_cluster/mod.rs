//! `--force-new-cluster`: before a member starts, its log gets committed entries that remove all
//! other members. It keeps its store, its id and its cluster's id.
//!
//! Unlike etcd, the member also commits the entries that it did not know to be committed: a client
//! may have got an answer for them.
//!
//! The file `member/forced` says that the last start had the flag too. Then it may have been
//! forgotten in a unit file, or a resource manager may have set it again after another loss. It acts
//! only where that can neither lose a write nor split the cluster:
//! - The others have no quorum without this member. So it has every committed entry, and they
//!   cannot go on behind a partition.
//! - The flag has acted on this member's data before. One that had it since its first start shares
//!   a unit file with the others, and only one of them may go on alone.
//! - None of the others takes a connection for a while.

use std::sync::Arc;

use bytes::Bytes;
use prost::Message as _;
use quorate_disk::Overlay;
use quorate_member::layout::Layout;
use quorate_member::{Member, RecoveryError, membership};
use quorate_proto::raftpb::{
    ConfChangeSingle, ConfChangeType, ConfChangeV2, Entry, EntryType, HardState, SnapshotMetadata,
};
use quorate_raft::{Configuration, NodeId};
use quorate_vfs::{Disk, DiskError, DiskOp, DiskPath, Uncached};
use quorate_wal::{Recovered, SnapshotId, Wal, WalError, WalOptions};
use tracing::warn;

use crate::error::StartError;
use crate::net::Certificates;
use crate::offline_backup::trial_start;
use crate::options::Url;
use crate::peer::first_to_listen;
use crate::settings::Settings;

/// How long a flag that was set before waits for the other members, which may be starting too.
const WAIT_IN_ELECTION_TIMEOUTS: u32 = 5;
/// The content of `member/forced` if the flag has acted on a member that had data.
const HAS_ACTED: &[u8] = b"forced\n";

/// What is left to do about the flag once the member has recovered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Flag {
    /// It is not set, or has acted just now.
    Settled,
    /// The last start had it too.
    Repeated { has_acted: bool },
}

/// Why a flag that the last start had too has no effect.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
enum Ignored {
    #[error("this member is the only one")]
    Alone,
    #[error("the other members may have a quorum without this one")]
    OthersHaveQuorum,
    #[error("this member may have had it since its first start, like the others")]
    NeverActed,
    #[error("this member's log has lost entries")]
    InDoubt,
    #[error("the address of member {:x} is not known", .0.0)]
    NoAddress(NodeId),
    #[error("another member listens at {0}")]
    Listens(Url),
}

/// Why the log was not changed.
#[derive(Debug)]
enum ForceError {
    /// The log lacks its seals, or entries that only the others have.
    Incomplete,
    Recovery(RecoveryError),
}

impl<E: Into<RecoveryError>> From<E> for ForceError {
    fn from(error: E) -> ForceError {
        ForceError::Recovery(error.into())
    }
}

impl ForceError {
    fn at_start(self, settings: &Settings, disk: &dyn Disk) -> StartError {
        let data_dir = settings.options.data_dir.display().to_string();
        match self {
            // The remedy of `CannotForce` copies what the member has, for which it has to start.
            ForceError::Incomplete => match trial_start(&mut Overlay::over(Uncached(disk))) {
                Err(error) => StartError::Recovery { data_dir, error },
                Ok(_) => StartError::CannotForce { data_dir },
            },
            ForceError::Recovery(error) => StartError::Recovery { data_dir, error },
        }
    }
}

/// Makes the member on this disk the only one of its cluster, if the settings ask for that and
/// those of its last start did not. The directory `member` has to exist.
pub(super) fn apply(settings: &Settings, disk: &mut dyn Disk) -> Result<Flag, StartError> {
    apply_once(settings.force_new_cluster, disk).map_err(|error| error.at_start(settings, disk))
}

/// Whether a repeated flag has to act again, by [`apply_again`]. Warns if it has no effect.
pub(super) fn is_due_again<'a>(
    flag: Flag,
    member: &Member,
    settings: &Settings,
    certificates: Option<&'a Arc<Certificates>>,
) -> impl Future<Output = bool> + use<'a> {
    let wait = WAIT_IN_ELECTION_TIMEOUTS * settings.options.timing.election_timeout;
    let peers = match flag {
        Flag::Settled => None,
        Flag::Repeated { has_acted } => Some(removable_peers(member, has_acted)),
    };
    async move {
        let ignored = match peers {
            None => return false,
            Some(Err(ignored)) => ignored,
            Some(Ok(urls)) => match first_to_listen(&urls, wait, certificates).await {
                Some(url) => Ignored::Listens(url),
                None => {
                    warn!("--force-new-cluster acts again: no other member listened for {wait:?}");
                    return true;
                }
            },
        };
        warn!(
            "--force-new-cluster has no effect, since the last start had it too, and {ignored}; to \
             force a new cluster anyway, delete the file member/forced in the data directory"
        );
        false
    }
}

/// Removes the other members once more. No member may be running on the disk.
pub(super) fn apply_again(
    settings: &Settings,
    own: NodeId,
    disk: &mut dyn Disk,
) -> Result<(), StartError> {
    remove_others(own, disk, &Layout::default().wal).map_err(|error| error.at_start(settings, disk))
}

/// The URLs of the other members, if it is safe to remove them.
fn removable_peers(member: &Member, has_acted: bool) -> Result<Vec<Url>, Ignored> {
    let view = member.view();
    let others = Vec::from_iter(member.peers().into_iter().filter(|peer| peer.id != view.id));
    if others.is_empty() {
        return Err(Ignored::Alone);
    }
    // The others may lack the changes that are not committed.
    let uncommitted = view.membership.changes(view.commit.next(), view.log.last_index());
    let mut indexes = uncommitted.map(|(index, _)| index).chain([view.commit]);
    if indexes.any(|index| view.membership.at(index).1.has_quorum(|id| id != view.id)) {
        return Err(Ignored::OthersHaveQuorum);
    }
    if view.abstains {
        return Err(Ignored::InDoubt);
    }
    if !has_acted {
        return Err(Ignored::NeverActed);
    }
    let mut urls = Vec::new();
    for peer in others {
        let before = urls.len();
        urls.extend(peer.attributes.peer_urls.iter().filter_map(|url| url.parse::<Url>().ok()));
        if urls.len() == before {
            return Err(Ignored::NoAddress(peer.id));
        }
    }
    Ok(urls)
}

fn apply_once(is_set: bool, disk: &mut dyn Disk) -> Result<Flag, ForceError> {
    let Layout { member: directory, wal, .. } = Layout::default();
    let marker = directory.join("forced");
    let marker_len = match disk.len(&marker) {
        Err(DiskError::NotFound { .. }) => None,
        len => Some(len?),
    };
    match (marker_len, is_set) {
        (None, false) => return Ok(Flag::Settled),
        (Some(len), true) => return Ok(Flag::Repeated { has_acted: len > 0 }),
        (Some(_), false) => disk.remove(&marker)?,
        (None, true) => {
            let owner = Member::owner_of(disk);
            if let Some((_, id)) = owner {
                remove_others(id, disk, &wal)?;
            }
            disk.create(&marker)?;
            if owner.is_some() {
                disk.write(&marker, 0, HAS_ACTED)?;
                disk.sync(&marker)?;
            }
        }
    }
    disk.sync_dir(&directory)?;
    Ok(Flag::Settled)
}

fn remove_others(own: NodeId, disk: &mut dyn Disk, directory: &DiskPath) -> Result<(), ForceError> {
    let contents = Wal::read_alone(disk, directory)?;
    if !contents.is_sealed() {
        // A start tells whether this log is etcd's or damaged.
        return Err(ForceError::Incomplete);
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
