//! The permissions that each request needs, and the alarms that forbid it.

use quorate_auth::PermissionKind::{self, Read, ReadWrite, Write};
use quorate_auth::{Error as AuthError, Identity};
use quorate_member::{AlarmKind, AlarmRequest, Error, LeaseRequest, MembersRequest, Request};
use quorate_mvcc::LeaseRevokeRequest;
use quorate_raft::LogIndex;

use super::auth::{Auth, ROOT};
use super::request_kinds::{any_part, needs_space};
use super::{Model, Part, contains, require};

impl Model {
    /// Checks a request's permissions after an entry, and then the alarms.
    pub fn admit(
        &self,
        at: LogIndex,
        by: Option<&Identity>,
        request: &Request,
    ) -> Result<(), Error> {
        let state = self.state(at);
        match request {
            Request::Range(_)
            | Request::Put(_)
            | Request::DeleteRange(_)
            | Request::Txn(_)
            | Request::Lease(_) => {
                state.auth.check_user(by)?;
                if let Some(by) = by.filter(|_| state.auth.enabled) {
                    require(
                        self.may_reach_keys(at, &by.user, request),
                        AuthError::PermissionDenied,
                    )?;
                }
            }
            Request::Compact(_) => state.auth.check_administrator(by)?,
            // No alarm forbids the other requests.
            Request::Alarm(AlarmRequest::List(_)) | Request::Members(MembersRequest::List) => {
                return state.auth.check_user(by);
            }
            Request::Alarm(_)
            | Request::Hash
            | Request::HashKv(_)
            | Request::Members(_)
            | Request::ChangeMembers(_)
            | Request::TransferLeadership(_) => {
                return state.auth.check_administrator(by);
            }
            Request::Auth(request) => return state.auth.admit(by, request),
        }
        let is_active = |kind| state.alarms.iter().any(|alarm| alarm.kind == kind);
        require(!is_active(AlarmKind::Corrupt), Error::Corrupt)?;
        require(!(is_active(AlarmKind::NoSpace) && needs_space(request)), Error::NoSpace)
    }

    /// Whether the user may access the keys in both branches of a request, and those of its leases.
    fn may_reach_keys(&self, at: LogIndex, user: &str, request: &Request) -> bool {
        let auth = &self.state(at).auth;
        let of_lease =
            |need, id| self.attached(id, at).all(|kv| auth.permits(user, need, (&kv.key, &[])));
        let Request::Lease(request) = request else {
            return !any_part(request, |part| {
                let may = |need| auth.permits(user, need, part.keys());
                let may_write = |prev_kv: bool| may(Write) && (!prev_kv || may(Read));
                !match part {
                    Part::Compare(_) | Part::Range(_) => may(Read),
                    Part::Put(put) => {
                        may_write(put.prev_kv) && put.lease.is_none_or(|id| of_lease(Write, id))
                    }
                    Part::Delete(delete) => may_write(delete.prev_kv),
                }
            });
        };
        match *request {
            LeaseRequest::Revoke(LeaseRevokeRequest { id, .. }) | LeaseRequest::KeepAlive(id) => {
                of_lease(Write, id)
            }
            LeaseRequest::TimeToLive { id, keys } => !keys || of_lease(Read, id),
            LeaseRequest::List => self.leases(at).all(|(id, _)| of_lease(Read, id)),
            LeaseRequest::Grant { .. } | LeaseRequest::Checkpoint(_) => true,
        }
    }
}

impl Auth {
    /// Whether a user may read or write all keys of a range. A range without keys needs its first
    /// one.
    pub fn permits(&self, user: &str, need: PermissionKind, range: (&[u8], &[u8])) -> bool {
        let Some(user) = self.users.get(user) else { return false };
        let granted = user.roles.iter().filter_map(|role| self.roles.get(role)).flatten();
        let granted = granted.filter(|it| it.kind == need || it.kind == ReadWrite);
        let is_covered =
            |key: &[u8]| granted.clone().any(|it| contains((&it.key, &it.range_end), key));
        // The first uncovered key is the range's start, or directly follows a permission's range.
        let is_gap = |key: &[u8]| contains(range, key) && !is_covered(key);
        let has_gap = || {
            granted.clone().any(|it| match &it.range_end[..] {
                [] => is_gap(&[&it.key[..], &[0]].concat()),
                [0] => false,
                end => is_gap(end),
            })
        };
        user.roles.contains(ROOT) || is_covered(range.0) && (range.1.is_empty() || !has_gap())
    }
}
