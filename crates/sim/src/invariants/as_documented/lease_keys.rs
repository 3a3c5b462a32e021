//! A client that asks for the keys of a lease is told those that name the lease in the member's store, if it
//! may read all of them. No history has these answers.

use bytes::Bytes;
use quorate_auth::Error as AuthError;
use quorate_member::{Error, LeaseRequest, LeaseResponse, Member, Request, ResponseBody};
use quorate_mvcc::{LeaseId, RangeRequest, Revision};
use quorate_vfs::MemDisk;

use super::permissions::Need;
use super::{AsDocumented, Change, NAME, Violation, ensure};
use crate::invariants::every_key;
use crate::nodes::Reply;

/// The keys that name a lease at a revision; `None` if a compaction or damage hides them.
pub(super) fn keys_of(
    lease: LeaseId,
    revision: Revision,
    member: &Member,
    disk: &MemDisk,
) -> Option<Vec<Bytes>> {
    let all = RangeRequest { revision: Some(revision), keys_only: true, ..every_key() };
    let found = member.store().reader(disk).range(&all).ok()?;
    Some(found.kvs.into_iter().filter(|kv| kv.lease == Some(lease)).map(|kv| kv.key).collect())
}

impl AsDocumented {
    /// Checks an answer of a step in which the member has applied nothing, so that its state is still the one
    /// from which it answered.
    pub(super) fn check_lease_keys(
        &self,
        reply: &Reply,
        change: &Change<'_>,
        member: &Member,
        disk: &MemDisk,
    ) -> Result<(), Violation> {
        let Some(Request::Lease(LeaseRequest::TimeToLive { id, keys: true })) = reply.asked else {
            return Ok(());
        };
        let told = match &reply.result {
            Ok(ResponseBody::Lease(LeaseResponse::TimeToLive { keys, .. })) => Some(keys),
            Err(Error::Auth(AuthError::PermissionDenied)) => None,
            _ => return Ok(()),
        };
        let applied = change.after.applied;
        if applied != change.before.applied || change.restored() {
            return Ok(());
        }
        let Some(keys) = keys_of(id, change.store.revision, member, disk) else { return Ok(()) };
        let auth = &self.versions[self.version_at(applied)].state.auth;
        let token = reply.credential.as_ref().and_then(|shown| self.tokens.get(shown));
        let user = token.map_or("", |token| &token.user);
        let may_read = |key: &Bytes| !auth.enabled || auth.permits(user, Need::Read, key, &[]);
        let expected = keys.iter().all(may_read).then_some(&keys);
        ensure(told == expected, NAME, || {
            let (node, id) = (change.member, LeaseId::to_wire(Some(id)));
            let may = if expected.is_some() { "may" } else { "may not" };
            format!(
                "n{node} answers {:?} for the keys of lease {id}, which are {keys:?}, and which \
                 {user:?} {may} read",
                reply.result
            )
        })
    }
}
