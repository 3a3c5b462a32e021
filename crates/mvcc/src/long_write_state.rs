//! How far a long write has come: the state that a store keeps between its parts.

use std::collections::VecDeque;

use crate::answer::Answer;
use crate::request::{RequestOp, TxnRequest};
use crate::response::{DeleteRangeResponse, ResponseOp};
use crate::revision::LeaseId;

/// A long write that has begun.
#[derive(Clone, Debug)]
pub(crate) struct LongWrite {
    pub(crate) kind: Kind,
    /// The operations that are left. Of a delete that has begun, the rest of its range.
    pub(crate) operations: VecDeque<RequestOp>,
    /// The responses to the operations that are done.
    pub(crate) responses: Vec<ResponseOp>,
    /// The response so far to the delete that has begun.
    pub(crate) deleted: DeleteRangeResponse,
    pub(crate) answer: Answer,
    /// How many changes the parts so far have made.
    pub(crate) changes: u32,
    /// The store's digest and its number of keys at its current revision.
    pub(crate) digest: u64,
    pub(crate) key_count: u64,
}

#[derive(Clone, Debug)]
pub(crate) enum Kind {
    Range,
    /// With the branches that it takes.
    Txn(TxnRequest, Vec<bool>),
    Revocation(LeaseId),
}
