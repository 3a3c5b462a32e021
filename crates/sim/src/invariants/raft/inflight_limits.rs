//! WithinLimits: a leader obeys its limits on message size, in-flight and uncommitted entries.
//!
//! Correctness does not depend on these limits, so no other check misses them. But without them a
//! slow follower costs its leader unbounded memory.

use quorate_raft::{Log, LogIndex};

use crate::engine::Cause;
use crate::invariants::shadow::Change;
use crate::invariants::{Checked, Context, Invariant, MemberStep, ensure, is_leader};
use crate::nodes::SentAppend;
use crate::schedule::LimitsPlan;

pub(crate) const NAME: &str = "WithinLimits";
pub(crate) const STATEMENT: &str = "a leader keeps to the limits on entries that are under way";

#[derive(Debug)]
pub(crate) struct WithinLimits {
    limits: LimitsPlan,
    /// By leader and follower.
    under_way: Vec<Vec<UnderWay>>,
}

/// The messages with entries sent since the follower's last message, and their bytes.
#[derive(Clone, Copy, Debug, Default)]
struct UnderWay {
    messages: u32,
    bytes: u64,
}

impl Invariant for WithinLimits {
    #[inline]
    fn inspect(&mut self, step: &MemberStep<'_>, run: &Context<'_>) -> Checked {
        self.check(run.step.cause, step.change, step.node.member.view().log)
    }
}

impl WithinLimits {
    pub(crate) fn new(members: usize, limits: LimitsPlan) -> WithinLimits {
        WithinLimits { limits, under_way: vec![vec![UnderWay::default(); members]; members] }
    }

    pub(crate) fn check(&mut self, cause: Cause, change: &Change<'_>, log: &Log) -> Checked {
        let under_way = &mut self.under_way[change.member];
        if !is_leader(change.after.role) {
            return Ok(());
        }
        if !change.leads_on() {
            under_way.fill(UnderWay::default());
        }
        if let Cause::Message { from, .. } = cause
            && let Some(heard) = under_way.get_mut(from.index())
        {
            *heard = UnderWay::default();
        }
        for append in &change.activity.sent_appends {
            check_append(change.member, append, under_way[append.to], &self.limits)?;
            let under_way = &mut under_way[append.to];
            under_way.messages += 1;
            under_way.bytes += append.bytes;
        }
        match change.first_changed {
            Some(first) if change.leads_on() => {
                check_uncommitted(change, first, log, self.limits.uncommitted_bytes)
            }
            _ => Ok(()),
        }
    }
}

fn check_append(
    leader: usize,
    append: &SentAppend,
    under_way: UnderWay,
    limits: &LimitsPlan,
) -> Checked {
    let SentAppend { to, entries, bytes } = *append;
    let fits = entries <= limits.entries_per_message as usize
        && (bytes <= limits.bytes_per_message || entries == 1);
    ensure(fits, NAME, || {
        let (most, most_bytes) = (limits.entries_per_message, limits.bytes_per_message);
        format!(
            "n{leader} sends n{to} {entries} entries of {bytes} bytes in one message, where {most} entries \
             and {most_bytes} bytes are allowed"
        )
    })?;
    let has_room = under_way.messages < limits.inflight_messages
        && (under_way.bytes < limits.inflight_bytes || under_way.messages == 0);
    ensure(has_room, NAME, || {
        let UnderWay { messages, bytes } = under_way;
        let (most, most_bytes) = (limits.inflight_messages, limits.inflight_bytes);
        format!(
            "n{leader} sends n{to} more entries, though {messages} messages of {bytes} bytes are not answered, \
             and {most} messages and {most_bytes} bytes are allowed"
        )
    })
}

/// A leader takes no proposal while too many bytes wait to be committed, unless nothing else waits.
fn check_uncommitted(change: &Change<'_>, first: LogIndex, log: &Log, most: u64) -> Checked {
    let (next, last) = (change.after.commit.next(), log.last_index());
    if next >= first || next > last {
        return Ok(());
    }
    let (all, before) = (log.bytes(next, last), log.bytes(next, first.previous()));
    ensure(all <= most || before == 0 || all == before, NAME, || {
        format!(
            "n{} takes a proposal, so that {all} bytes wait to be committed, and {most} are allowed",
            change.member
        )
    })
}
