//! A *hold* is a [`Fault::Intercept`] that waits for one of a member's transient states, and holds
//! back the input that would end it.

use super::MessageKind;
use crate::engine::{Fault, ScheduledFault};

/// Each is a moment for which faults can wait.
pub(crate) const STATES: &[&str] = quorate_member::Member::TRANSIENT_STATES;
/// The moment of each step of a member whose state is held open.
pub(crate) const HELD: &str = "state-held";
/// The kind of input that is a step of long work.
pub(crate) const WORK: &str = "work-step";

/// The kind of input that ends a state.
pub(crate) fn ending_input(state: &str) -> &'static str {
    let message = match state {
        "snapshot-writing" | "log-writing" | "vote-writing" => return Fault::DISK_BATCH,
        "snapshot-sending" => MessageKind::Fetch,
        "snapshot-fetching" => MessageKind::Chunk,
        "pre-candidate" => MessageKind::PreVoteReply,
        "candidate" => MessageKind::Vote,
        "new-leader" | "change-uncommitted" | "joint" => MessageKind::AppendReply,
        "lease-revoking" | "lease-checkpointing" => MessageKind::AppendReply,
        "transferring" => MessageKind::TimeoutNow,
        "read-unconfirmed" => MessageKind::HeartbeatReply,
        "write-forwarded" | "log-damaged" => MessageKind::Append,
        "lease-query-forwarded" => MessageKind::LeaseAnswer,
        "first-start" => MessageKind::Ask,
        "catching-up" => MessageKind::ReadIndexReply,
        "store-damaged" => MessageKind::Record,
        "over-quota" => MessageKind::Propose,
        _ => return WORK,
    };
    message.name()
}

/// The kind of input that ends the transient state for which a fault waits, if it waits for one.
pub(super) fn held_input(fault: &ScheduledFault) -> Option<&'static str> {
    fault.on.as_ref().map(|it| &*it.moment).filter(|it| STATES.contains(it)).map(ending_input)
}
