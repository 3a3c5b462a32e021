//! What each thread waits for at the end of a traced run, and who could end that wait.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use nix::errno::Errno;
use quorate_world::{Nanos, NodeId, WorldTime};

use super::ids::{JobId, ProcessId, ThreadId};
use super::notices::Execution;

/// Programs also look at a file two or three times as part of one task.
const MIN_REPEATS: u64 = 4;
/// Anything shorter may be ordinary work.
pub const MIN_WAIT: Nanos = Nanos::from_secs(1);

#[derive(Debug, Default)]
pub struct Waits {
    pub threads: BTreeMap<ThreadId, ThreadState>,
    /// Who answers for each end of a connection, be it open or closed, by its number in the trace.
    pub clients: BTreeMap<u64, ThreadId>,
    pub servers: BTreeMap<u64, ThreadId>,
    /// The servers' ends of the connections that are still open.
    pub served: Vec<Channel>,
}

#[derive(Debug)]
pub struct ThreadState {
    pub id: ThreadId,
    /// As `--strace` shows it.
    pub number: u32,
    pub process: ProcessId,
    pub parent: Option<ProcessId>,
    pub job: JobId,
    pub node: NodeId,
    pub program: Arc<Execution>,
    pub wait: Wait,
    /// When it was last woken.
    pub since: WorldTime,
    pub deadline: Option<WorldTime>,
    pub retries: Vec<Retry>,
}

#[derive(Debug)]
pub enum Wait {
    Running,
    Stopped,
    /// For its deadline, or for a signal.
    Sleep,
    /// For this one alone.
    Channel(Channel),
    /// For any of these, or for listeners, timers and the like.
    Events(Vec<Channel>),
    FileLock(FileLock),
    Children(Vec<ThreadId>),
    /// One of glibc, which knows its owner.
    Mutex(ThreadId),
    Join(ThreadId),
    /// Any other futex, or a semaphore.
    Futex {
        is_shared: bool,
    },
}

#[derive(Debug)]
pub struct FileLock {
    pub path: PathBuf,
    pub holders: Vec<ThreadId>,
}

/// An end of a connection or of a pipe.
#[derive(Debug)]
pub struct Channel {
    pub kind: ChannelKind,
    pub need: Need,
    /// The machine of the other end.
    pub to: NodeId,
    pub other_end: OtherEnd,
    /// One thread of each process that has the other end, or its listener.
    pub holders: Vec<ThreadId>,
    /// Its number in the trace.
    pub connection: Option<u64>,
    pub is_client: bool,
    /// After how long TCP asks whether the other end is still there.
    pub keepalive: Option<Nanos>,
    pub traffic: Traffic,
}

#[derive(Debug, PartialEq, Eq)]
pub enum ChannelKind {
    /// Has the server's port.
    Tcp(u16),
    Udp,
    Unix,
    Pipe,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need {
    Connection,
    Data,
    Space,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OtherEnd {
    Open {
        unread_bytes: usize,
    },
    /// It waits in a listener's backlog, or finds no room there.
    Unaccepted,
    /// It is gone, and no packet is on its way that would reveal that.
    Forgotten,
    Unknown,
}

/// When programs have used an end.
#[derive(Clone, Copy, Debug, Default)]
pub struct Traffic {
    pub opened: WorldTime,
    pub sent: Option<WorldTime>,
    pub received: Option<WorldTime>,
}

impl Traffic {
    pub fn last(&self) -> WorldTime {
        self.sent.max(self.received).unwrap_or(self.opened)
    }
}

/// A system call that keeps getting the same result.
#[derive(Debug)]
pub struct Retry {
    pub call: &'static str,
    pub path: Option<PathBuf>,
    pub result: CallResult,
    pub repeats: Repeats,
    /// Of the lock that it asks for.
    pub holders: Vec<ThreadId>,
    /// Where and when the file was created, if the job that did so has ended.
    pub left_by: Option<(NodeId, WorldTime)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallResult {
    Found,
    Locked,
    EndOfStream,
    Failed(Errno),
}

/// How often something has happened in a row.
#[derive(Clone, Copy, Debug)]
pub struct Repeats {
    pub count: u64,
    pub first: WorldTime,
    pub last: WorldTime,
    longest_pause: Nanos,
}

impl Repeats {
    pub fn once(at: WorldTime) -> Repeats {
        Repeats { count: 1, first: at, last: at, longest_pause: Nanos::ZERO }
    }

    #[must_use]
    pub fn and_again(self, at: WorldTime) -> Repeats {
        let longest_pause = self.longest_pause.max(at.since(self.last));
        Repeats { count: self.count + 1, first: self.first, last: at, longest_pause }
    }

    /// Whether it is a loop that still goes on. A backoff doubles its pause, and adds some jitter.
    pub fn is_loop_at(&self, now: WorldTime) -> bool {
        self.count >= MIN_REPEATS
            && self.last.since(self.first) >= MIN_WAIT
            && now.since(self.last) <= self.longest_pause * 3
    }
}
