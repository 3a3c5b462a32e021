//! Whether the store bears out a refusal that is about what it holds.
//!
//! A member refuses a write that keeps the value of a missing key or names a missing lease, and a read of a
//! compacted revision. Such a refusal has no effect, so that clients cannot tell a wrong one from a right one. The
//! member that refuses is asked instead: nothing has changed, so right after it the store is as the member found it.

use bytes::Bytes;
use quorate_member::{Error, LeaseRequest, Request};
use quorate_mvcc::{
    Error as StoreError, LeaseId, PutRequest, RangeRequest, RequestOp, Revision, Store, TxnRequest,
};
use quorate_vfs::Disk;

/// What a request relies on.
#[derive(Debug, Default)]
pub(super) struct Grounds {
    /// The keys whose value or lease it keeps.
    kept: Vec<Bytes>,
    /// The leases that it names.
    named: Vec<LeaseId>,
    /// The lease that it grants.
    granted: Option<LeaseId>,
    /// The oldest revision that it reads.
    oldest: Option<Revision>,
}

impl Grounds {
    pub(super) fn of(request: &Request) -> Grounds {
        let mut grounds = Grounds::default();
        match request {
            Request::Range(range) => grounds.range(range),
            Request::Put(put) => grounds.put(put),
            Request::Txn(txn) => grounds.txn(txn),
            Request::Lease(LeaseRequest::Grant { id, .. }) => grounds.granted = *id,
            Request::Lease(LeaseRequest::Revoke(revoke)) => grounds.named.push(revoke.id),
            _ => {}
        }
        grounds
    }

    fn range(&mut self, range: &RangeRequest) {
        self.oldest = self.oldest.into_iter().chain(range.revision).min();
    }

    fn put(&mut self, put: &PutRequest) {
        if put.ignore_value || put.ignore_lease {
            self.kept.push(put.key.clone());
        }
        self.named.extend(put.lease);
    }

    fn txn(&mut self, txn: &TxnRequest) {
        for operation in txn.success.iter().chain(&txn.failure) {
            match operation {
                RequestOp::Put(put) => self.put(put),
                RequestOp::Txn(nested) => self.txn(nested),
                RequestOp::Range(range) => self.range(range),
                RequestOp::DeleteRange(_) => {}
            }
        }
    }

    /// Whether a store in which nothing has changed since contradicts the refusal.
    pub(super) fn contradict(&self, refusal: Error, store: &Store, disk: &dyn Disk) -> bool {
        let has_lease = |id| store.leases().get(id).is_some();
        let has_key = |key: &Bytes| {
            let range =
                RangeRequest { key: key.clone(), count_only: true, ..RangeRequest::default() };
            store.reader(disk).range(&range).is_ok_and(|found| found.count > 0)
        };
        match refusal {
            Error::Store(StoreError::KeyNotFound) => {
                !self.kept.is_empty() && self.kept.iter().all(has_key)
            }
            // Renewals and questions are answered by the leader, and have no grounds here.
            Error::Store(StoreError::LeaseNotFound) => {
                !self.named.is_empty() && self.named.iter().all(|id| has_lease(*id))
            }
            Error::Store(StoreError::LeaseExists) => self.granted.is_some_and(|id| !has_lease(id)),
            Error::Store(StoreError::Compacted) => self
                .oldest
                .is_some_and(|oldest| oldest >= store.compact_revision().max(Revision::INITIAL)),
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_mvcc::{CompactRequest, LeaseGrantRequest, Ttl};

    use super::*;

    fn lease(number: i64) -> LeaseId {
        LeaseId::from_wire(number).expect("it is not 0")
    }

    #[test]
    fn a_refusal_that_the_store_contradicts_is_found() {
        let mut store = Store::new();
        let disk = quorate_vfs::MemDisk::new();
        let there = PutRequest { key: "a".into(), ..PutRequest::default() };
        store.put(&there).expect("it is sound");
        store.grant_lease(&LeaseGrantRequest { id: lease(1), ttl: Ttl(9) }).expect("it is new");
        store.compact(&CompactRequest { revision: Revision(2) }).expect("it is there");
        let is_wrong = |request: Request, refusal: StoreError| {
            Grounds::of(&request).contradict(Error::Store(refusal), &store, &disk)
        };
        let keep = |key: &'static str| {
            let put = PutRequest { key: key.into(), ignore_value: true, ..PutRequest::default() };
            let success = vec![RequestOp::Put(put)];
            Request::Txn(TxnRequest { success, ..TxnRequest::default() })
        };
        assert!(is_wrong(keep("a"), StoreError::KeyNotFound));
        assert!(!is_wrong(keep("b"), StoreError::KeyNotFound));
        let attach =
            |number| Request::Put(PutRequest { lease: Some(lease(number)), ..there.clone() });
        assert!(is_wrong(attach(1), StoreError::LeaseNotFound));
        assert!(!is_wrong(attach(2), StoreError::LeaseNotFound));
        let grant =
            |number| Request::Lease(LeaseRequest::Grant { id: Some(lease(number)), ttl: Ttl(9) });
        assert!(is_wrong(grant(2), StoreError::LeaseExists));
        assert!(!is_wrong(grant(1), StoreError::LeaseExists));
        let read = |at| {
            Request::Range(RangeRequest { revision: Some(Revision(at)), ..RangeRequest::default() })
        };
        assert!(is_wrong(read(2), StoreError::Compacted));
        assert!(!is_wrong(read(1), StoreError::Compacted));
    }
}
