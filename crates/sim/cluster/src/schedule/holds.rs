//! A *hold* is a [`Fault::Intercept`] that waits for one of a member's transient states, and holds
//! back the input that would end it.
//!
//! It lasts for up to four election timeouts and an eighth of the time of faults, and four times as
//! long for a repair. Long work may instead be slowed down at all members, for half of that time. A
//! disk's batches and steps of work cannot be lost, so they are always held.

use quorate_engine::{Fault, ScheduledFault};
use quorate_member::{Member, Timer};

use super::MessageKind;

/// The moment of each step of a member whose state is held open.
pub const HELD: &str = "state-held";

/// The input that ends a state.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum End {
    /// A message to the member.
    Gets(MessageKind),
    /// A message to another member.
    Sends(MessageKind),
    Batch,
    /// The steps of long work that begin at this timer.
    Work(Timer),
}

/// How a run holds a state.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Policy {
    Usual,
    /// The state comes in every run, and would otherwise take up most of the held time.
    Common,
    /// Any member may do this work when a request meets it, so some runs slow it down at all
    /// members for half of the time of faults.
    Slowed,
    /// Every run holds a repair, and for longer.
    Repair,
}

/// The rows are in the order of [`Member::TRANSIENT_STATES`]. Each state is also a moment.
pub const STATES: [(&str, End, Policy); Member::TRANSIENT_STATES.len()] = {
    use End::*;
    use MessageKind::*;
    use Policy::*;
    [
        ("long-write", Work(Timer::Compaction), Slowed),
        ("long-read", Work(Timer::Compaction), Slowed),
        ("compacting", Work(Timer::Compaction), Usual),
        ("hashing", Work(Timer::Compaction), Usual),
        ("entries-unapplied", Work(Timer::Compaction), Usual),
        ("watch-behind", Work(Timer::Watches), Slowed),
        ("snapshot-sending", Gets(Fetch), Usual),
        ("snapshot-fetching", Gets(Chunk), Usual),
        ("snapshot-writing", Batch, Usual),
        ("snapshot-loading", Work(Timer::Compaction), Slowed),
        ("log-writing", Batch, Common),
        ("vote-writing", Batch, Usual),
        ("pre-candidate", Gets(PreVoteReply), Common),
        ("candidate", Gets(Vote), Common),
        ("new-leader", Gets(AppendReply), Usual),
        ("change-uncommitted", Gets(AppendReply), Usual),
        ("joint", Gets(AppendReply), Usual),
        ("transferring", Sends(TimeoutNow), Usual),
        ("read-unconfirmed", Gets(HeartbeatReply), Common),
        ("write-forwarded", Gets(Append), Common),
        ("lease-query-forwarded", Gets(LeaseAnswer), Usual),
        ("lease-revoking", Gets(AppendReply), Usual),
        ("lease-checkpointing", Gets(AppendReply), Usual),
        ("first-start", Gets(Ask), Common),
        ("catching-up", Gets(ReadIndexReply), Common),
        ("store-damaged", Gets(Record), Repair),
        ("log-damaged", Gets(Append), Usual),
        ("over-quota", Sends(Propose), Usual),
    ]
};

impl End {
    /// The `messages` of the intercept that holds this input back.
    pub fn name(self) -> &'static str {
        match self {
            End::Gets(kind) | End::Sends(kind) => kind.name(),
            End::Batch => Fault::DISK_BATCH,
            End::Work(_) => "work-step",
        }
    }
}

/// The kind of input that ends the transient state for which a fault waits, if it waits for one.
pub(super) fn held_input(fault: &ScheduledFault) -> Option<&'static str> {
    let moment = &fault.on.as_ref()?.moment;
    STATES.iter().find(|(state, ..)| state == moment).map(|(_, end, _)| end.name())
}
