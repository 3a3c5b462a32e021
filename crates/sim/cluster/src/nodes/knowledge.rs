//! What a client has learnt from its answers, and builds its next requests on.

use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_auth::Request as AuthRequest;
use quorate_member::{Request, Response, ResponseBody};
use quorate_mvcc::{KeyValue, LeaseId, RequestOp, ResponseOp, Revision};

/// A client's knowledge from the answers that it got.
#[derive(Debug, Default)]
pub(crate) struct Knowledge {
    /// The highest revision seen; 0 before the first answer.
    pub(crate) revision: i64,
    /// The last lease seen on a key of the workload.
    pub(super) lease: Option<LeaseId>,
    mod_revisions: BTreeMap<Bytes, i64>,
    values: BTreeMap<Bytes, Bytes>,
    /// How often the client has changed each user's password since it added the user.
    password_changes: BTreeMap<String, u32>,
}

impl Knowledge {
    /// The revision this far before the highest one that the client has seen.
    pub(super) fn revision_before(&self, revisions: u32) -> Revision {
        Revision((self.revision - i64::from(revisions)).max(1))
    }

    /// The revision that last wrote the key, as far as the client knows; 0: it does not exist.
    pub(crate) fn mod_revision(&self, key: &[u8]) -> i64 {
        self.mod_revisions.get(key).copied().unwrap_or(0)
    }

    /// The key's last value that the client has read; empty if there is none.
    pub(crate) fn value(&self, key: &[u8]) -> Bytes {
        self.values.get(key).cloned().unwrap_or_default()
    }

    pub(crate) fn password_changes(&self, user: &str) -> u32 {
        self.password_changes.get(user).copied().unwrap_or(0)
    }

    pub(super) fn note_response(&mut self, request: &Request, response: &Response) {
        let revision = response.body.revision().0;
        self.revision = self.revision.max(revision);
        match (request, &response.body) {
            (Request::Put(put), _) => {
                self.mod_revisions.insert(put.key.clone(), revision);
            }
            (Request::Range(range), ResponseBody::Range(answer)) if range.revision.is_none() => {
                self.note_range(&range.key, &answer.kvs);
            }
            (Request::DeleteRange(delete), _) => {
                self.mod_revisions.remove(&delete.key);
            }
            (Request::Auth(AuthRequest::UserAdd { name, .. }), _) => {
                self.password_changes.remove(name);
            }
            (Request::Auth(AuthRequest::UserChangePassword { name, .. }), _) => {
                *self.password_changes.entry(name.clone()).or_default() += 1;
            }
            (Request::Txn(txn), ResponseBody::Txn(answer)) => {
                let branch = if answer.succeeded { &txn.success } else { &txn.failure };
                for (request, answered) in branch.iter().zip(&answer.responses) {
                    match (request, answered) {
                        (RequestOp::Put(put), _) => {
                            self.mod_revisions.insert(put.key.clone(), revision);
                        }
                        (RequestOp::Range(range), ResponseOp::Range(answer)) => {
                            self.note_range(&range.key, &answer.kvs);
                        }
                        _ => {}
                    }
                }
            }
            _ => {}
        }
    }

    fn note_range(&mut self, key: &Bytes, kvs: &[KeyValue]) {
        if kvs.is_empty() {
            self.mod_revisions.remove(key);
        }
        for kv in kvs {
            self.lease = kv.lease.filter(|_| kv.key.starts_with(b"k")).or(self.lease);
            self.mod_revisions.insert(kv.key.clone(), kv.mod_revision.0);
            self.values.insert(kv.key.clone(), kv.value.clone());
        }
    }
}
