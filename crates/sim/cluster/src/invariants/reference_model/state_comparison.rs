//! Compares a member's state with the model's, so that a bug shows even if no client reads it.

use std::collections::BTreeSet;
use std::fmt::{Debug, Display};
use std::sync::Arc;

use bytes::Bytes;
use quorate_auth::PermissionKind::{Read, Write};
use quorate_auth::{AuthStore, Identity, Request as AuthRequest};
use quorate_member::{Error, Member, Request, ResponseBody};
use quorate_mvcc::{Failure, RangeRequest};
use quorate_oracle::etcd_model::every_key;
use quorate_oracle::symptom::Symptom;
use quorate_raft::LogIndex;
use quorate_vfs::MemDisk;

use super::{AsDocumented, Verdict};
use crate::invariants::Change;

/// How far the full comparison has come.
#[derive(Debug, Default)]
pub(super) struct ComparedState {
    /// The last index compared. `StoresAgree` covers the members that apply it later.
    index: LogIndex,
    /// Whether a lease entry has been applied since, successfully or not.
    pub(super) leases_are_due: bool,
    /// A member's users and roles at that entry.
    auth: AuthStore,
    /// Every key at which a permission's range has ever begun or ended.
    borders: BTreeSet<Bytes>,
}

pub(super) fn expect<T: PartialEq + Debug>(
    case: &str,
    what: impl Display,
    found: T,
    expected: T,
) -> Verdict {
    if found == expected {
        Ok(())
    } else {
        Err(Symptom::new(case, format!("has {what} {found:?} instead of {expected:?}"))
            .about(&[&format!("{found:?} {expected:?}")]))
    }
}

/// Names the first item that differs.
fn expect_all<T: PartialEq + Debug>(
    case: &str,
    what: &str,
    found: impl IntoIterator<Item = T>,
    expected: impl IntoIterator<Item = T>,
) -> Verdict {
    let mut expected = expected.into_iter();
    found.into_iter().try_for_each(|item| expect(case, what, Some(item), expected.next()))?;
    expect(case, what, None, expected.next())
}

impl AsDocumented {
    /// Compares the state that the member keeps in memory.
    pub(super) fn compare_state(&mut self, change: &Change<'_>, member: &Member) -> Verdict {
        let (at, store, cluster) = (change.after.applied, member.store(), change.cluster);
        let (state, compared) = (self.model.state(at), self.model.state(self.compared.index));
        expect("revision", "the revision", store.revision(), state.revision)?;
        expect(
            "compacted-revision",
            "the compacted revision",
            store.compact_revision(),
            state.compacted,
        )?;
        expect("key-count", "a key count of", store.key_count(), state.key_count)?;
        if at <= self.compared.index && !change.booted && !change.restored() {
            return Ok(());
        }
        if std::mem::take(&mut self.compared.leases_are_due) {
            self.compare_leases(member)?;
        }
        expect_all(
            "alarms",
            "the alarm",
            cluster.alarms().list(None),
            state.alarms.iter().copied(),
        )?;
        expect_all("members", "the member", cluster.members(), state.members.known.values())?;
        expect("cluster-version", "the cluster version", cluster.version(), state.members.version)?;
        if !Arc::ptr_eq(&state.auth, &compared.auth) || *cluster.auth() != self.compared.auth {
            self.compare_auth(at, cluster.auth())?;
            if at > self.compared.index {
                self.compared.auth = cluster.auth().clone();
            }
        }
        self.compared.index = self.compared.index.max(at);
        Ok(())
    }

    fn compare_leases(&self, member: &Member) -> Verdict {
        let (at, leases) = (member.applied(), member.store().leases());
        expect_all("leases", "the lease", leases.after(None), self.model.leases(at))?;
        // A long write detaches keys before reads see them go.
        let mut all = leases.after(None).filter(|_| !member.store().is_in_long_write());
        all.try_for_each(|(id, _)| {
            let found = leases.keys(id).map(|key| (id, key));
            expect_all(
                "attached-keys",
                "the attached key",
                found,
                self.model.attached(id, at).map(|kv| (id, &kv.key[..])),
            )
        })
    }

    /// Compares all leases and keys. Unless `keys_only`, it also reads the values, at the current
    /// and at the compacted revision.
    pub(super) fn compare_keys(&self, member: &Member, disk: &MemDisk, keys_only: bool) -> Verdict {
        let state = self.model.state(member.applied());
        let oldest = Some(state.compacted).filter(|oldest| oldest.0 > 0 && !keys_only);
        for revision in oldest.into_iter().chain([state.revision]) {
            let all = RangeRequest { revision: Some(revision), keys_only, ..every_key() };
            let found = member.store().reader(disk).range(&all);
            match (found, self.model.answer(member.applied(), &Request::Range(all))) {
                (Ok(found), Ok(ResponseBody::Range(all))) => {
                    expect_all("keys", "the key", found.kvs, all.kvs)?
                }
                // Other invariants judge whether a member repairs its store.
                (Err(Failure::Damaged(_)), _) => {}
                (found, _) => {
                    return Err(Symptom::new(
                        "unreadable",
                        format!("reads {found:?} at revision {revision}"),
                    )
                    .about(&[&revision]));
                }
            }
        }
        self.compare_leases(member)
    }

    /// Compares users and roles as root sees them, valid tokens, and each user's permissions.
    pub(super) fn compare_auth(&mut self, at: LogIndex, store: &AuthStore) -> Verdict {
        let (model, borders) = (&self.model, &mut self.compared.borders);
        let (auth, revision) = (&model.state(at).auth, model.state(at).revision);
        let identity = |user: &str| Identity { user: user.to_owned(), revision: auth.revision() };
        let users = || auth.users.keys().cloned();
        let queries = [AuthRequest::Status, AuthRequest::UserList, AuthRequest::RoleList]
            .into_iter()
            .chain(users().map(|name| AuthRequest::UserGet { name }))
            .chain(users().filter(|_| auth.enabled).map(|name| AuthRequest::Password { name }))
            .chain(auth.roles.keys().cloned().map(|name| AuthRequest::RoleGet { name }));
        for query in queries {
            let found = store.read(Some(&identity("root")), &query).map_err(Error::Auth);
            let found = found.map(|response| ResponseBody::Auth { revision, response });
            let query = Request::Auth(query);
            expect(
                "users-and-roles",
                format_args!("for {query:?}"),
                found,
                model.answer(at, &query),
            )?;
        }
        for (token, (_, login)) in model.tokens.iter().filter(|(_, (made, _))| *made <= at) {
            let found = store.honours(&login.user, login.revision);
            expect(
                "tokens",
                format_args!("for the token {token} the validity"),
                found,
                auth.honours(login),
            )?;
        }
        let ends = auth.roles.values().flatten().flat_map(|it| [&it.key, &it.range_end]);
        borders.extend(ends.filter(|end| !matches!(end[..], [] | [0])).cloned());
        for user in auth.users.keys().filter(|_| auth.enabled) {
            let access = store.access(Some(&identity(user)));
            let nexts = borders.iter().skip(1).map(|next| &next[..]).chain([&[0][..]]);
            for (key, next) in borders.iter().zip(nexts) {
                for end in [&[], next, &[0]] {
                    let found =
                        access.map(|it| [it.read(key, end).is_ok(), it.write(key, end).is_ok()]);
                    let may = [Read, Write].map(|need| auth.permits(user, need, (key, end)));
                    expect(
                        "rights",
                        format_args!("for {user} from {key:?} to {end:?} the rights"),
                        found,
                        Ok(may),
                    )?;
                }
            }
        }
        Ok(())
    }
}
