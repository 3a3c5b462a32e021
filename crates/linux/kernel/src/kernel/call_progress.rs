//! What a system call remembers while it waits.

use std::collections::BTreeMap;

use super::clocks::Deadline;
use super::file_operations::OpenOperation;
use super::fs::{Lock, SyncScope};
use super::ids::{FileId, ThreadId};
use super::signals::SignalSet;

/// The state of a system call that is not answered yet.
#[derive(Clone, Debug, Default)]
pub(crate) struct Progress {
    /// Whether the call has blocked before.
    pub(crate) is_retry: bool,
    /// A reference to the file behind each descriptor that the call used before it blocked. The
    /// call goes on with these, whatever other threads do to the descriptors.
    pub(crate) held: BTreeMap<u32, FileId>,
    /// The number that the call has set aside for its result. Linux has a placeholder there.
    pub(crate) reserved: Option<u32>,
    pub(crate) deadline: Option<Deadline>,
    /// Whether the call may end late.
    pub(crate) has_slack: bool,
    pub(crate) wait: Option<WaitKind>,
    /// The signals that are blocked during the call, if they differ from the thread's.
    pub(crate) mask: Option<SignalSet>,
    /// How many bytes the call has sent or received.
    pub(crate) moved: u64,
    /// Whether `SIGSTOP` has stopped the process during the wait.
    pub(crate) was_stopped: bool,
    /// The lock that the call has not got.
    pub(crate) lock: Option<Lock>,
    /// How many messages it has sent or received.
    pub(crate) messages: u32,
    /// The thread that the call has created.
    pub(crate) child: Option<ThreadId>,
    pub(crate) sync: Option<(SyncStage, SyncScope)>,
    pub(crate) operation: Option<OpenOperation>,
}

/// The waits that tell whether a thread is idle, besides short sleeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WaitKind {
    /// A poll that has found nothing ready at first.
    Poll,
    /// One that has found nothing until its deadline.
    ExpiredPoll,
    TimedFutex,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SyncStage {
    /// A trigger has held the sync back before its start.
    Held,
    /// The sync takes effect at its start, and takes its time afterwards.
    Early,
    /// The sync takes effect when its time is over.
    Late,
    Over {
        has_failed: bool,
    },
}
