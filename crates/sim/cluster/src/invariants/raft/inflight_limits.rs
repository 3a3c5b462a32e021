//! WithinLimits: a leader obeys its limits on message size, in-flight and uncommitted entries.
//!
//! Correctness does not depend on these limits, so no other check misses them. But without them a
//! slow follower costs its leader unbounded memory.

use quorate_engine::Cause;
use quorate_raft::{Log, LogIndex};

use crate::invariants::shadow_logs::Change;
use crate::invariants::{Checked, Context, Invariant, MemberStep, ensure, is_leader};
use crate::nodes::SentAppend;
use crate::schedule::LimitsPlan;

pub(crate) const NAME: &str = "WithinLimits";
pub(crate) const STATEMENT: &str = "a leader obeys the limits on in-flight entries";

#[derive(Debug)]
pub(crate) struct WithinLimits {
    limits: LimitsPlan,
    /// By leader and follower.
    inflight: Vec<Vec<Inflight>>,
}

/// The messages with entries sent since the follower's last message, and their bytes.
#[derive(Clone, Copy, Debug, Default)]
struct Inflight {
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
        WithinLimits { limits, inflight: vec![vec![Inflight::default(); members]; members] }
    }

    pub(crate) fn check(&mut self, cause: Cause, change: &Change<'_>, log: &Log) -> Checked {
        let inflight = &mut self.inflight[change.member];
        if !is_leader(change.after.role) {
            return Ok(());
        }
        if !change.leads_on() {
            inflight.fill(Inflight::default());
        }
        if let Cause::Message { from, .. } = cause
            && let Some(heard) = inflight.get_mut(from.index())
        {
            *heard = Inflight::default();
        }
        for append in &change.activity.sent_appends {
            check_append(change.member, append, inflight[append.to], &self.limits)?;
            let inflight = &mut inflight[append.to];
            inflight.messages += 1;
            inflight.bytes += append.bytes;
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
    inflight: Inflight,
    limits: &LimitsPlan,
) -> Checked {
    let SentAppend { to, entries, bytes } = *append;
    let fits = entries <= limits.entries_per_message as usize
        && (bytes <= limits.bytes_per_message || entries == 1);
    ensure(fits, NAME, "message-size", &[&leader, &to], || {
        let (max, max_bytes) = (limits.entries_per_message, limits.bytes_per_message);
        format!(
            "n{leader} sends n{to} {entries} entries of {bytes} bytes in one message, where {max} entries \
             and {max_bytes} bytes are allowed"
        )
    })?;
    let fits_window = inflight.messages < limits.inflight_messages
        && (inflight.bytes < limits.inflight_bytes || inflight.messages == 0);
    ensure(fits_window, NAME, "window", &[&leader, &to], || {
        let Inflight { messages, bytes } = inflight;
        let (max, max_bytes) = (limits.inflight_messages, limits.inflight_bytes);
        format!(
            "n{leader} sends n{to} more entries than its window allows\n  {messages} messages of \
             {bytes} bytes are not answered, and {max} messages and {max_bytes} bytes are allowed"
        )
    })
}

/// A leader takes no proposal while too many bytes wait to be committed, unless nothing else waits.
fn check_uncommitted(change: &Change<'_>, first: LogIndex, log: &Log, max: u64) -> Checked {
    let (next, last) = (change.after.commit.next(), log.last_index());
    if next >= first || next > last {
        return Ok(());
    }
    let (all, before) = (log.bytes(next, last), log.bytes(next, first.previous()));
    ensure(
        all <= max || before == 0 || all == before,
        NAME,
        "uncommitted-bytes",
        &[&change.member],
        || {
            format!(
                "n{} takes a proposal, so that {all} bytes wait to be committed, and {max} are allowed",
                change.member
            )
        },
    )
}
