//! The order in which a client sees its own operations: the four guarantees of sessions (Terry and
//! others, 'Session guarantees for weakly consistent replicated data', 1994).
//!
//! Every answer has a revision, so two operations of one client are enough to show a violation,
//! without a search. Linearizable operations keep all four guarantees. A client that sends
//! serializable reads to several members may lose read-your-writes and monotonic reads, which the
//! store does not promise then.

use std::collections::BTreeMap;

use quorate_history::{ClientId, EtcdOp, Op, OpResult, OperationId, Range};

use crate::etcd::model::classify_operations::{Writes, writes};
use crate::etcd::report::findings::{EarlierOp, Finding, OpRef};
use crate::operation_intervals::{Operations, Outcome};
use crate::verdict::Guarantee;

/// The newest revision that a client wrote or saw, and by which operation.
type NewestRevision<'a> = Option<(u64, OperationId, &'a EtcdOp)>;

#[derive(Default)]
struct Session<'a> {
    written: NewestRevision<'a>,
    read: NewestRevision<'a>,
}

/// Finds the first violation of each session guarantee.
pub(crate) fn judge<'a>(operations: &Operations<'a>) -> [(Guarantee, Option<Finding<'a>>); 4] {
    let mut broken: BTreeMap<Guarantee, Finding<'a>> = BTreeMap::new();
    let mut clients: BTreeMap<ClientId, Session<'_>> = BTreeMap::new();
    for operation in &operations.0 {
        let (Op::Etcd(op), Outcome::Ok(OpResult::Etcd(result))) = (operation.op, operation.outcome)
        else {
            continue;
        };
        let Some(revision) = result.revision.map(|revision| revision.0) else { continue };
        let session = clients.entry(operation.client).or_default();
        let Session { written, read } = *session;
        let (newest, earlier) = match (op, writes(op, &result.response)) {
            // A read of an old revision is meant to see the past.
            (EtcdOp::Range(Range { at: None, .. }), _) => {
                let is_behind = |newest: &(u64, OperationId, &EtcdOp)| newest.0 > revision;
                let earlier = [
                    (Guarantee::ReadYourWrites, written.filter(is_behind)),
                    (Guarantee::MonotonicReads, read.filter(is_behind)),
                ];
                (&mut session.read, earlier)
            }
            (_, Writes::Yes) => {
                // A write makes a new revision.
                let is_behind = |newest: &(u64, OperationId, &EtcdOp)| newest.0 >= revision;
                let earlier = [
                    (Guarantee::MonotonicWrites, written.filter(is_behind)),
                    (Guarantee::WritesFollowReads, read.filter(is_behind)),
                ];
                (&mut session.written, earlier)
            }
            _ => continue,
        };
        if newest.is_none_or(|newest| newest.0 < revision) {
            *newest = Some((revision, operation.id, op));
        }
        for (guarantee, earlier) in earlier {
            let Some((newer, id, before)) = earlier else { continue };
            broken.entry(guarantee).or_insert_with(|| Finding::Session {
                guarantee,
                operation: OpRef::new(operation.id, op, revision),
                earlier: EarlierOp { id, revision: newer, op: Some(before) },
            });
        }
    }
    Guarantee::SESSIONS.map(|guarantee| (guarantee, broken.remove(&guarantee)))
}
