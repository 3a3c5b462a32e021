//! BoundedSteps: the work of a step depends on its limit, not on the size of a store or a backlog.
//!
//! The work is what the store's meter has counted. Each kind of long work may use the limit, and
//! exceed it by a record. A transaction may add its operations, whose number has a limit of its own.

use prost::Message as _;
use quorate_engine::NodeId;
use quorate_member::{EntryKind, Member, Reader, Timer};
use quorate_proto::etcdserverpb::request_op::Request as Operation;
use quorate_proto::etcdserverpb::{InternalRaftRequest, TxnRequest};
use quorate_raft::LogIndex;

use crate::invariants::{Checked, Context, Invariant, MemberStep, ensure};
use crate::nodes::{MemberNode, member_settings};
use crate::schedule::Schedule;

pub(crate) const NAME: &str = "BoundedSteps";
pub(crate) const STATEMENT: &str =
    "the work of a step depends on its limit, not on the size of a store or a backlog";

/// How many times one step may use the limit: for a snapshot, the entries after it, a range delete
/// among them, that delete's watchers, short reads, and long reads.
const MAX_BUDGETS: u64 = 6;
/// The work of applying or fetching a record, without its bytes.
const RECORD_WORK: u64 = 2_048;
/// The work of scanning one chunk of the index.
const CHUNK_WORK: u64 = 8_192;
/// The work for each byte of a hash's or a compaction's budget. The smallest records cost half of
/// this, and after a merge a hash scans as many again to find its position.
const MAINTENANCE_BYTE_WORK: u64 = 32;
/// No record is smaller.
const MIN_RECORD_BYTES: u64 = 32;
/// The previous values that a turn of watches may ask for ahead of time.
const READ_AHEAD: u64 = 64;

#[derive(Debug)]
pub(crate) struct BoundedSteps {
    limit: Option<u64>,
    upkeep_bytes: u64,
    /// What a turn of each member's watches may read.
    turn_bytes: Vec<u64>,
    /// The size of the largest entry so far. No record has a larger value.
    largest: u64,
}

impl Invariant for BoundedSteps {
    #[inline]
    fn inspect(&mut self, step: &MemberStep<'_>, run: &Context<'_>) -> Checked {
        let MemberNode { member, activity, .. } = step.node;
        if let (Some(first), Some(_)) = (activity.changed_from, self.limit) {
            let entries = (first.0..).map_while(|index| member.entry(LogIndex(index)));
            let sizes = entries.map(|entry| entry.payload.len() as u64);
            self.largest = sizes.fold(self.largest, u64::max);
        }
        // Only a step's last entry may exceed the budget. It is applied, or blocked by damage.
        let last = || {
            operations_at(member, member.applied()) + operations_at(member, member.applied().next())
        };
        let of_watches = self.turns_of_watches(run.member(), step.node);
        self.judge(run.member(), activity.work.saturating_sub(of_watches), activity.timer, last)
    }
}

impl BoundedSteps {
    pub(crate) fn new(schedule: &Schedule) -> BoundedSteps {
        let turn_bytes = |node| {
            let config = member_settings::config(schedule, NodeId(node), false, 0);
            // A turn may go on to the end of a revision, and begin a part of a batch early.
            2 * config.watches.read_bytes + u64::from(config.store.flush_bytes) / 8
        };
        BoundedSteps {
            turn_bytes: (0..schedule.cluster.member_nodes()).map(turn_bytes).collect(),
            limit: schedule.steps.map(|steps| steps.limit.into()),
            upkeep_bytes: member_settings::config(schedule, NodeId(0), false, 0).upkeep_bytes
                as u64,
            largest: 0,
        }
    }

    /// The work that a step may spend on watchers that are behind. They have a limit of their own.
    fn turns_of_watches(&self, member: usize, node: &MemberNode) -> u64 {
        let activity = &node.activity;
        let is_due = activity.timer == Some(Timer::Watches)
            || matches!(activity.reader, Some(Reader::Watches(_)));
        let turns = u64::from(is_due) + activity.watch_requests.len() as u64;
        if turns == 0 {
            return 0;
        }
        let bytes = self.turn_bytes[member];
        let reads_previous = node.member.watches().requests().any(|(.., watch)| watch.prev_kv);
        let previous = if reads_previous { bytes / MIN_RECORD_BYTES + READ_AHEAD } else { 0 };
        turns * (bytes * MAINTENANCE_BYTE_WORK + previous * (RECORD_WORK + self.largest))
    }

    /// `operations` counts those of the transactions that the step may have ended with.
    fn judge(
        &self,
        member: usize,
        work: u64,
        timer: Option<Timer>,
        operations: impl FnOnce() -> u64,
    ) -> Checked {
        let Some(limit) = self.limit else { return Ok(()) };
        let upkeep = match timer {
            Some(Timer::Compaction | Timer::Upkeep) => self.upkeep_bytes * MAINTENANCE_BYTE_WORK,
            _ => 0,
        };
        let record = RECORD_WORK + 2 * self.largest;
        let bound = MAX_BUDGETS * (limit + record) + CHUNK_WORK + upkeep;
        let is_bounded = work <= bound || work <= bound + operations() * 2 * record;
        ensure(is_bounded, NAME, "too-much-work", &[&member], || {
            format!(
                "n{member} did {work} units of work in one step, where its limit of {limit} allows {bound}"
            )
        })
    }
}

/// The number of operations of an entry's transaction. Small puts are not divided.
fn operations_at(member: &Member, index: LogIndex) -> u64 {
    let entry = member.entry(index).filter(|entry| entry.kind == EntryKind::Request);
    let request = entry.and_then(|entry| InternalRaftRequest::decode(&entry.payload[..]).ok());
    request.and_then(|request| request.txn).map_or(0, |txn| operations_of(&txn))
}

fn operations_of(txn: &TxnRequest) -> u64 {
    let operations =
        txn.success.iter().chain(&txn.failure).map(|operation| match &operation.request {
            Some(Operation::RequestTxn(nested)) => operations_of(nested),
            _ => 1,
        });
    operations.sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_may_exceed_its_limit_only_by_what_cannot_be_divided() {
        let check = BoundedSteps {
            limit: Some(1_000),
            upkeep_bytes: 8_000,
            turn_bytes: Vec::new(),
            largest: 100,
        };
        let passes = |work, timer, operations| check.judge(0, work, timer, || operations).is_ok();
        assert!(passes(5_000, None, 0));
        assert!(!passes(100_000, None, 0), "a hundred changes");
        assert!(passes(100_000, None, 100), "a hundred operations of one transaction");
        assert!(passes(100_000, Some(Timer::Compaction), 0), "a part of a hash");
        assert!(!passes(1_000_000, Some(Timer::Compaction), 0), "all of it");
    }
}
