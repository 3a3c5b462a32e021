//! One wait in words, and the causes that end a chain of them.

use quorate_engine::WorldTime;
use quorate_linux::kernel::ids::ThreadId;

#[derive(Clone, Debug)]
pub(super) struct Link {
    /// The rest of a sentence about the thread.
    pub(super) clause: String,
    pub(super) since: WorldTime,
    /// Otherwise the wait has begun at some time after `since`.
    pub(super) is_dated: bool,
    pub(super) details: Vec<String>,
    /// Those who could end the wait.
    pub(super) next: Vec<ThreadId>,
    pub(super) suspicion: Suspicion,
    pub(super) cause: Option<Cause>,
    /// Whether the thread tries again and again, instead of waiting in one call.
    pub(super) is_loop: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Suspicion {
    /// It waits for work. That is news only if somebody waits for this very thread.
    Idle,
    /// It waits for somebody, as a sound program may too.
    Waiting,
    /// No sound program waits like this for long.
    Stuck,
}

/// If a chain has several, the first one explains the later ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Cause {
    HalfOpen,
    Stopped,
    LeftoverFile,
    Cycle,
    IgnoredEnd,
    OpenTransaction,
    Datagram,
    Unread,
    Lock,
    Retry,
}

impl Link {
    pub(super) fn new(suspicion: Suspicion, since: WorldTime, clause: impl Into<String>) -> Link {
        Link {
            clause: clause.into(),
            since,
            is_dated: true,
            details: Vec::new(),
            next: Vec::new(),
            suspicion,
            cause: None,
            is_loop: false,
        }
    }

    pub(super) fn to(mut self, threads: &[ThreadId]) -> Link {
        self.next.extend(threads);
        self
    }

    pub(super) fn because(self, cause: Cause) -> Link {
        Link { cause: Some(cause), ..self }
    }

    pub(super) fn with(mut self, details: impl IntoIterator<Item = String>) -> Link {
        self.details.extend(details);
        self
    }
}

impl Cause {
    /// A loop may wait for another stuck program, or for data that a disk has lost.
    pub(super) fn is_complete(self) -> bool {
        self != Cause::Retry
    }

    pub(super) fn advice(self) -> &'static str {
        match self {
            Cause::HalfOpen => {
                "The connection is half open, which only a sender notices. Give the wait a \
                 timeout, or set a short TCP keepalive."
            }
            Cause::Stopped => "A stopped process goes on only at SIGCONT.",
            Cause::LeftoverFile => {
                "The file has outlived its creator. If it is a lock, use `flock`, which ends with \
                 its holder."
            }
            Cause::Cycle => "These waits form a cycle. Change their order, or let one time out.",
            Cause::IgnoredEnd => "That connection or pipe is closed for good. Open a new one.",
            Cause::OpenTransaction => {
                "A session keeps its locks until it ends them. Commit or roll back on each path, \
                 and set a timeout for locks."
            }
            Cause::Datagram => "UDP repeats nothing. Send the request again after a timeout.",
            Cause::Unread => "A writer blocks when the buffer is full. Keep reading the other end.",
            Cause::Lock => {
                "Look for a path that keeps the lock, as after an error, and for locks that are \
                 taken in different orders."
            }
            Cause::Retry => "Each attempt has ended alike. Look for who should have changed that.",
        }
    }
}
