//! Reads all that the effect of a writing transaction depends on, in bounded steps.
//!
//! A plan changes nothing, so its owner may drop it at any time. It holds keys and values, never
//! locations, and so stays valid while the store is merged or repaired. No other request may be
//! applied between its first step and its [long write](crate::incremental_delete).

use quorate_vfs::Disk;

use crate::error::{Error, Failure};
use crate::keyspace::Keyspace;
use crate::range::revision_view::View;
use crate::request::{RequestOp, TxnRequest};
use crate::txn::check;
use crate::txn_branches::Branches;
use crate::validate::validate_applied_txn;
use crate::work_budget::Budget;
use crate::work_meter::KEY_WORK;

/// The operations that a transaction will run, as far as they are known.
#[derive(Clone, Debug)]
pub struct TxnPlan {
    request: TxnRequest,
    branches: Branches,
    /// With nested transactions flattened.
    operations: Vec<RequestOp>,
    /// How many of them need no record any more to take effect.
    resolved: usize,
}

impl TxnPlan {
    /// An empty plan.
    ///
    /// # Errors
    /// Those of [`validate_txn`](crate::validate_txn), except the limit of operations.
    pub fn new(request: &TxnRequest) -> Result<TxnPlan, Error> {
        validate_applied_txn(request)?;
        let branches = Branches::of(RequestOp::Txn(request.clone()));
        Ok(TxnPlan { request: request.clone(), branches, operations: Vec::new(), resolved: 0 })
    }

    /// Whether a [long write](crate::Deletion::Planned) can carry the plan out.
    #[must_use]
    pub fn is_done(&self) -> bool {
        self.branches.is_done() && self.resolved == self.operations.len()
    }

    pub(crate) fn advance(
        &mut self,
        keyspace: &Keyspace,
        disk: &dyn Disk,
        budget: Budget,
    ) -> Result<(), Failure> {
        let view = View { keyspace, disk, at: keyspace.current(), budget };
        let before = self.records_read();
        while !self.is_done() {
            // Operations that meet no key take time as well.
            keyspace.count_work(KEY_WORK);
            match if self.branches.is_done() { self.resolve(view) } else { self.decide(view) } {
                // A plan that is slow must not look like one that is stuck.
                Err(Failure::Damaged(_)) if self.records_read() > before => break,
                result => result?,
            }
            if budget.remaining(keyspace) == 0 {
                break;
            }
        }
        Ok(())
    }

    fn records_read(&self) -> u64 {
        self.branches.compared_keys() + self.resolved as u64
    }

    fn decide(&mut self, view: View<'_>) -> Result<(), Failure> {
        self.operations.extend(self.branches.step(view)?);
        if self.branches.is_done() {
            check(view.keyspace, &self.request, &mut self.branches.path().iter())?;
        }
        Ok(())
    }

    /// Replaces a put's `ignore_value` and `ignore_lease` by the key's current value and lease. No
    /// earlier operation of a valid transaction changes that key.
    fn resolve(&mut self, view: View<'_>) -> Result<(), Failure> {
        if let RequestOp::Put(put) = &mut self.operations[self.resolved]
            && (put.ignore_value || put.ignore_lease)
        {
            let newest = view.keyspace.index().newest(&put.key).expect("the put was checked");
            let kept = view.keyspace.log().get_needed(newest, put.ignore_value, view.disk)?.kv;
            if std::mem::take(&mut put.ignore_value) {
                put.value = kept.value;
            }
            if std::mem::take(&mut put.ignore_lease) {
                put.lease = kept.lease;
            }
        }
        self.resolved += 1;
        Ok(())
    }

    /// The request, its branches, and its operations.
    pub(crate) fn to_parts(&self) -> (TxnRequest, Vec<bool>, Vec<RequestOp>) {
        assert!(self.is_done(), "only a finished plan is carried out");
        (self.request.clone(), self.branches.path().to_vec(), self.operations.clone())
    }
}
