//! The end of a lease on a client's request. It deletes the lease's keys, so the client needs permission to
//! write each of them.
//!
//! Which keys a lease has, the model asks the store of the first member that applies the request: clients'
//! histories and the other members' stores judge that store.

use bytes::Bytes;
use quorate_member::Member;
use quorate_mvcc::LeaseId;
use quorate_proto::etcdserverpb::InternalRaftRequest;
use quorate_raft::LogIndex;
use quorate_vfs::MemDisk;

use super::auth::Sender;
use super::lease_keys::keys_of;
use super::permissions::Need;
use super::{AsDocumented, NAME, Violation, ensure};
use crate::invariants::shadow::Change;

/// A request to end a lease, while authentication is on.
#[derive(Debug)]
pub(super) struct Revocation {
    index: LogIndex,
    lease: LeaseId,
    sender: Sender,
}

impl Revocation {
    pub(super) fn of(
        index: LogIndex,
        request: &InternalRaftRequest,
        sender: Option<&Sender>,
    ) -> Option<Revocation> {
        let lease = LeaseId::from_wire(request.lease_revoke.as_ref()?.id)?;
        Some(Revocation { index, lease, sender: sender?.clone() })
    }
}

impl AsDocumented {
    /// Checks the last revocation, if a member applies it in this step and nothing else.
    pub(super) fn check_revocation(
        &self,
        change: &Change<'_>,
        member: &Member,
        disk: &MemDisk,
    ) -> Result<(), Violation> {
        let applied = change.after.applied;
        let Some(revocation) = self.revocation.as_ref().filter(|last| last.index == applied) else {
            return Ok(());
        };
        let Revocation { lease, sender, .. } = revocation;
        let state = &self.versions[self.version_at(applied)].state;
        let is_alone = change.before.applied.next() == applied && !change.restored();
        if !is_alone || state.auth.check_user(Some(sender)).is_err() || !state.alarms.0.is_empty() {
            return Ok(());
        }
        let before = self.stores[change.member].revision;
        let Some(keys) = keys_of(*lease, before, member, disk) else { return Ok(()) };
        let is_forbidden = |key: &&Bytes| !state.auth.permits(&sender.user, Need::Write, key, &[]);
        let has_ended = change.store.revision > before;
        let forbidden = keys.iter().find(is_forbidden);
        ensure(keys.is_empty() || has_ended == forbidden.is_none(), NAME, || {
            let (node, id) = (change.member, LeaseId::to_wire(Some(*lease)));
            let user = &sender.user;
            match forbidden {
                Some(key) => format!(
                    "n{node} has ended lease {id} for {user}, who may not write its key {key:?}"
                ),
                None => format!(
                    "n{node} has not ended lease {id} for {user}, who may write all its keys"
                ),
            }
        })
    }
}
