//! PlaceKept: a client loses its lock, its leadership or its place in the queue only with its
//! lease, or to a client that deletes a range of keys.
//!
//! The checker cannot see this. Each request of a recipe is a valid operation by itself, and a name
//! that nobody holds is not held twice. So when a locker finds its place gone, and no range with
//! its key was deleted, its lease has to be gone too at every member that has come as far.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use quorate_engine::NodeId;
use quorate_history::{self as history, EtcdOp, EventKind, Op, Step};
use quorate_mvcc::{LeaseId, Revision};

use crate::check_exceptions::{Exception, Exceptions};
use crate::invariants::{Checked, ClusterEvent, Context, Invariant, MemberStep, ensure};
use crate::nodes::{ClusterNode, LostKey};

pub(super) const NAME: &str = "PlaceKept";
pub(super) const STATEMENT: &str = "a client keeps its lock or its place in the queue unless \
    its lease ends or a range with its key is deleted";

#[derive(Default)]
pub(super) struct PlaceKept {
    /// When a member last sent a delete for the Unlock or Resign of each key. AsDocumented requires
    /// that to be within the call's request timeout.
    releases: BTreeMap<Bytes, history::Time>,
}

impl Invariant for PlaceKept {
    #[inline]
    fn inspect(&mut self, step: &MemberStep<'_>, run: &Context<'_>) -> Checked {
        let activity = step.change.activity;
        if let Some(turn) = &activity.call_turn
            && let Some(key) = turn.arrival.invocation.method.released_key()
            && activity.request().is_some_and(|request| !request.is_read_only())
        {
            self.releases.insert(key.clone(), history::Time(run.step.time.as_nanos()));
        }
        Ok(())
    }

    fn on(&mut self, event: ClusterEvent<'_>, run: &Context<'_>) -> Checked {
        let ClusterEvent::ClientStep(ClusterNode::Locker(locker)) = event else { return Ok(()) };
        let Some(loss) = &locker.loss else { return Ok(()) };
        let members = run.cluster.members().map(|(node, member, _)| {
            (node, member.store().revision(), member.store().leases().get(loss.lease).is_some())
        });
        let exceptions = &run.shadow.exceptions;
        let was_released = self.releases.get(&loss.key).is_some_and(|at| *at >= loss.requested_at);
        compare(loss, members, run.history, exceptions).or_else(|breach| {
            exceptions.allow(Exception::LateRelease, was_released).then_some(()).ok_or(breach)
        })
    }
}

/// `members` has each member's revision, and whether the member has the lease.
fn compare(
    loss: &LostKey,
    members: impl IntoIterator<Item = (NodeId, Revision, bool)>,
    history: &[history::Event],
    exceptions: &Exceptions,
) -> Checked {
    let mut members = members.into_iter();
    let keeper = members.find(|(_, revision, has_lease)| *has_lease && *revision >= loss.revision);
    let Some((node, ..)) = keeper else { return Ok(()) };
    ensure(
        exceptions.allow(Exception::LockKeyDeleted, may_be_deleted(loss, history)),
        NAME,
        "place-lost",
        &[&node, &loss.lease, &loss.revision],
        || {
            let (lease, lost_at) = (LeaseId::to_wire(Some(loss.lease)), loss.revision);
            format!(
                "a client has lost its place by revision {lost_at} without giving it up, and {node} still has its lease {lease}"
            )
        },
    )
}

/// Whether a range with the key may have been deleted since the locker asked for its place.
fn may_be_deleted(loss: &LostKey, history: &[history::Event]) -> bool {
    let mut deletes = BTreeSet::new();
    for event in history {
        let EventKind::Operation { id, step, .. } = &event.kind else { continue };
        match step {
            Step::Invoke(Op::Etcd(op)) if deletes_range_with(op, &loss.key) => deletes.insert(id),
            Step::Ok(_) if event.time < loss.requested_at => deletes.remove(id),
            Step::Fail(_) => deletes.remove(id),
            _ => continue,
        };
    }
    !deletes.is_empty()
}

fn deletes_range_with(op: &EtcdOp, key: &[u8]) -> bool {
    match op {
        EtcdOp::DeleteRange(delete) => delete
            .range_end
            .as_ref()
            .is_some_and(|end| delete.key[..] <= *key && (*key < end[..] || end[..] == [0])),
        EtcdOp::Txn(txn) => {
            txn.then.iter().chain(&txn.or_else).any(|op| deletes_range_with(op, key))
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use quorate_history::{ClientId, DeleteRange, OperationId, Time};

    use super::*;

    fn at(revision: i64, has_lease: bool, history: &[history::Event]) -> Checked {
        let lease = LeaseId::from_wire(7).expect("it is not 0");
        let loss =
            LostKey { key: "lock/7".into(), lease, requested_at: Time(0), revision: Revision(5) };
        compare(
            &loss,
            [(NodeId(1), Revision(revision), has_lease)],
            history,
            &Exceptions::default(),
        )
    }

    #[test]
    fn a_place_goes_with_its_lease() {
        assert!(at(5, false, &[]).is_ok());
        assert!(at(4, true, &[]).is_ok(), "a member may be behind");
        let violation = at(5, true, &[]).expect_err("the lease lives");
        assert!(
            violation.symptom.text.contains("n1 still has its lease 7"),
            "{}",
            violation.symptom.text
        );
    }

    #[test]
    fn only_a_deleted_range_with_the_key_explains_another_loss() {
        let explains = |key: &str, end: Option<&str>, outcome| {
            let (key, range_end) = (key.into(), end.map(Into::into));
            let delete = EtcdOp::DeleteRange(DeleteRange { key, range_end, prev_kv: false });
            let event = |step| history::Event {
                time: Time(1),
                kind: EventKind::Operation { client: ClientId(1), id: OperationId(1), step },
            };
            at(5, true, &[Step::Invoke(delete.into()), outcome].map(event)).is_ok()
        };
        let unknown = || Step::Info("timed out".into());
        assert!(explains("k", Some("m"), unknown()) && explains("k", Some("\0"), unknown()));
        assert!(!explains("k", Some("l"), unknown()));
        assert!(!explains("lock/7", None, unknown()), "only its own departures name the key");
        assert!(!explains("k", Some("m"), Step::Fail("refused".into())));
    }
}
