//! What a traced run remembers in case it hangs: who has used each file, and which calls repeat.
//! Nothing in the run depends on it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use quorate_world::{NodeId, WorldTime};

use super::fs::{InodeId, Lock};
use super::ids::{FileId, JobId, ProcessId, ThreadId};
use super::waits::{CallResult, Repeats, Traffic};
use crate::capture::EndId;

#[derive(Clone, Debug, Default)]
pub(crate) struct Activity {
    /// The last path that the current call has looked up, and what it has found there.
    pub(crate) looked_up: Option<(PathBuf, Option<InodeId>)>,
    /// Of sockets, pipes and locked files, also after they are closed.
    pub(crate) uses: BTreeMap<FileId, FileUse>,
    pub(crate) creations: BTreeMap<(NodeId, PathBuf), Creation>,
    pub(crate) streaks: BTreeMap<Attempt, Streak>,
}

/// A thread, and those who answer for it once it has ended.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Author {
    pub(crate) thread: ThreadId,
    pub(crate) process: ProcessId,
    pub(crate) parent: Option<ProcessId>,
    pub(crate) job: JobId,
}

#[derive(Clone, Debug)]
pub(crate) struct FileUse {
    pub(crate) last_by: Author,
    pub(crate) end: Option<EndId>,
    pub(crate) traffic: Traffic,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Creation {
    pub(crate) at: WorldTime,
    pub(crate) node: NodeId,
    pub(crate) job: JobId,
}

/// It belongs to a job, since a script makes each attempt in a new process.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Attempt {
    pub(crate) job: JobId,
    pub(crate) call: &'static str,
    pub(crate) path: Option<PathBuf>,
}

/// The latest attempts that have all had one result.
#[derive(Clone, Debug)]
pub(crate) struct Streak {
    pub(crate) result: CallResult,
    pub(crate) repeats: Repeats,
    pub(crate) threads: BTreeSet<ThreadId>,
    pub(crate) last_by: Author,
    pub(crate) lock: Option<Lock>,
    pub(crate) creation: Option<Creation>,
}

impl Activity {
    pub(crate) fn note_use(&mut self, file: FileId, by: Author, now: WorldTime) -> &mut FileUse {
        let traffic = Traffic { opened: now, ..Traffic::default() };
        let used = self.uses.entry(file).or_insert(FileUse { last_by: by, end: None, traffic });
        used.last_by = by;
        used
    }

    /// `latest` has only the new attempt.
    pub(crate) fn note_attempt(&mut self, attempt: Attempt, mut latest: Streak) {
        let earlier = self.streaks.remove(&attempt).filter(|it| it.result == latest.result);
        if let Some(earlier) = earlier {
            latest.repeats = earlier.repeats.and_again(latest.repeats.last);
            latest.threads = earlier.threads;
        }
        latest.threads.insert(latest.last_by.thread);
        self.streaks.insert(attempt, latest);
    }
}
