//! How far a long write has come: the state that a store keeps between its parts.

use std::collections::VecDeque;

use crate::request::{RequestOp, TxnRequest};
use crate::response::{DeleteRangeResponse, ResponseOp};
use crate::response_limit::Answer;
use crate::revision::LeaseId;

/// A long write that has begun.
#[derive(Clone, Debug)]
pub(crate) struct LongWrite {
    pub(crate) kind: Kind,
    /// The remaining operations. A delete in progress holds the rest of its range.
    pub(crate) operations: VecDeque<RequestOp>,
    /// The responses to the operations that are done.
    pub(crate) responses: Vec<ResponseOp>,
    /// The partial response of the delete in progress.
    pub(crate) deleted: DeleteRangeResponse,
    pub(crate) answer: Answer,
    /// How many changes the parts so far have made.
    pub(crate) changes: u32,
    /// The digest and the number of keys before the write, which readers see until it ends.
    pub(crate) digest: u64,
    pub(crate) key_count: u64,
}

#[derive(Clone, Debug)]
pub(crate) enum Kind {
    Range,
    /// The request, and the branches that it takes.
    Txn(TxnRequest, Vec<bool>),
    Revocation(LeaseId),
}
