//! The requests that have an effect on keys and leases. A request has none if its sender lacks the permission,
//! or if an alarm forbids it.
//!
//! The store's revision shows the effect on keys: it grows by one for each write that changes something. Its
//! digest shows every effect.

use quorate_proto::etcdserverpb::request_op::Request as Operation;
use quorate_proto::etcdserverpb::{
    AlarmType, DeleteRangeRequest, InternalRaftRequest, PutRequest, RequestOp, TxnRequest,
};

use super::State;
use super::auth::{Auth, Sender};
use super::permissions::Need;

/// The bounds of how much the store's revision may have grown over some entries, and how many of them may have
/// changed the store at all.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Growth {
    pub(super) least: u32,
    pub(super) most: u32,
    pub(super) touching: u32,
}

impl Growth {
    const NONE: Growth = Growth { least: 0, most: 0, touching: 0 };
    /// The request changes leases, or forgets history.
    const NO_KEYS: Growth = Growth { least: 0, most: 0, touching: 1 };
    /// The store decides whether the write changes anything.
    pub(super) const PERHAPS: Growth = Growth { least: 0, most: 1, touching: 1 };
    const ONE: Growth = Growth { least: 1, most: 1, touching: 1 };

    pub(super) fn plus(self, other: Growth) -> Growth {
        Growth {
            least: self.least + other.least,
            most: self.most + other.most,
            touching: self.touching + other.touching,
        }
    }

    pub(super) fn minus(self, earlier: Growth) -> Growth {
        Growth {
            least: self.least - earlier.least,
            most: self.most - earlier.most,
            touching: self.touching - earlier.touching,
        }
    }
}

impl State {
    /// Whether alarms or permissions may forbid writes that the store would take.
    pub(super) fn is_restricted(&self) -> bool {
        self.auth.enabled || !self.alarms.0.is_empty()
    }

    /// The growth of the store's revision by a request.
    pub(super) fn growth(&self, sender: Option<&Sender>, request: &InternalRaftRequest) -> Growth {
        let needs_space = request.put.is_some()
            || request.lease_grant.is_some()
            || request.txn.as_ref().is_some_and(has_put);
        // As in etcd, an administrator's request counts although users or roles have changed meanwhile.
        let admitted = match request.compaction {
            Some(_) => self.auth.check_administrator(sender),
            None => self.auth.check_user(sender),
        };
        if self.alarms.is_any(AlarmType::Corrupt)
            || needs_space && self.alarms.is_any(AlarmType::Nospace)
            || admitted.is_err()
        {
            return Growth::NONE;
        }
        let keys = Keys { auth: &self.auth, sender };
        if let Some(put) = &request.put {
            let depends = put.lease != 0 || put.ignore_lease || put.ignore_value;
            let growth = if depends { Growth::PERHAPS } else { Growth::ONE };
            return if keys.may_put(put) { growth } else { Growth::NONE };
        }
        let is_permitted = match request {
            InternalRaftRequest { delete_range: Some(delete), .. } => keys.may_delete(delete),
            InternalRaftRequest { txn: Some(txn), .. } => keys.may_carry_out(txn),
            // The end of a lease deletes its keys, and only the store knows which keys those are.
            InternalRaftRequest { lease_revoke: Some(_), .. } => true,
            _ => return Growth::NO_KEYS,
        };
        if is_permitted { Growth::PERHAPS } else { Growth::NONE }
    }
}

/// The rights that a sender has to keys.
struct Keys<'a> {
    auth: &'a Auth,
    sender: Option<&'a Sender>,
}

impl Keys<'_> {
    fn is_permitted(&self, need: Need, key: &[u8], range_end: &[u8]) -> bool {
        let permits = |sender: &Sender| self.auth.permits(&sender.user, need, key, range_end);
        !self.auth.enabled || self.sender.is_some_and(permits)
    }

    fn may_put(&self, put: &PutRequest) -> bool {
        self.is_permitted(Need::Write, &put.key, &[])
            && (!put.prev_kv || self.is_permitted(Need::Read, &put.key, &[]))
    }

    fn may_delete(&self, delete: &DeleteRangeRequest) -> bool {
        let (key, end) = (&delete.key, &delete.range_end);
        self.is_permitted(Need::Write, key, end)
            && (!delete.prev_kv || self.is_permitted(Need::Read, key, end))
    }

    /// All operations in both branches need permission, at any depth, whichever branch the store takes.
    fn may_carry_out(&self, txn: &TxnRequest) -> bool {
        let mut compared = txn.compare.iter();
        compared.all(|compare| self.is_permitted(Need::Read, &compare.key, &compare.range_end))
            && operations(txn).all(|operation| match operation {
                Operation::RequestRange(range) => {
                    self.is_permitted(Need::Read, &range.key, &range.range_end)
                }
                Operation::RequestPut(put) => self.may_put(put),
                Operation::RequestDeleteRange(delete) => self.may_delete(delete),
                Operation::RequestTxn(nested) => self.may_carry_out(nested),
            })
    }
}

fn has_put(txn: &TxnRequest) -> bool {
    operations(txn).any(|operation| match operation {
        Operation::RequestPut(_) => true,
        Operation::RequestTxn(nested) => has_put(nested),
        Operation::RequestRange(_) | Operation::RequestDeleteRange(_) => false,
    })
}

fn operations(txn: &TxnRequest) -> impl Iterator<Item = &Operation> {
    let both = txn.success.iter().chain(&txn.failure);
    both.filter_map(|RequestOp { request }| request.as_ref())
}
