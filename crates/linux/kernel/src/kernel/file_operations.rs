//! Logs the operations on disks, and holds a call back when a trigger has waited for it.
//!
//! A handler announces an operation when it has passed its checks, and has changed nothing yet. If a
//! trigger is due, the handler ends with `HELD`, and its thread stays in the call. The simulation
//! injects the fault, and the handler runs again if the thread is still alive. Until then, neither
//! the log nor a trigger changes the run. A write at which a trigger is due halfway is not held but
//! cut short, and the fault follows before its thread's next step.

use std::collections::BTreeMap;
use std::sync::Arc;

use nix::errno::Errno;
use quorate_world::NodeId;

use super::ids::{ProcessId, ThreadId};
use super::lost_operations::Losses;
use crate::fault_points::{FileOperation, Onset, OperationFilter, OperationKind, OperationResult};

/// No program ever sees this error. Linux has it for calls that begin again too.
pub(crate) const HELD: Errno = Errno::ERESTART;
/// Checkpoints share the log in chunks of this many operations.
const CHUNK_LEN: usize = 64;

#[derive(Clone, Debug, Default)]
pub struct FileOperations {
    is_logging: bool,
    chunks: Vec<Arc<Vec<FileOperation>>>,
    /// The reads of regular files, while somebody keeps them. Each has the number of the next operation.
    pub reads: Option<Vec<FileOperation>>,
    /// By the simulation's numbers for them.
    pub triggers: BTreeMap<usize, ArmedTrigger>,
    /// The machines whose operations no trigger counts for now.
    pub spared: Vec<NodeId>,
    /// The call whose handler runs, if operations are watched.
    pub(super) caller: Option<Caller>,
    /// Whether a trigger with an onset has been due, so that errors of the disk draw nothing.
    pub(super) has_onset: bool,
}

/// A trigger that waits for its operation.
#[derive(Clone, Debug)]
pub struct ArmedTrigger {
    /// The machines whose operations count.
    pub nodes: Vec<NodeId>,
    pub filter: OperationFilter,
    /// How many such operations are still to come, its own included.
    pub left: u32,
    /// Whether that operation fails with `EIO`.
    pub fails: bool,
    pub onset: Option<Onset>,
}

#[derive(Clone, Debug)]
pub(super) struct Caller {
    pub(super) process: ProcessId,
    pub(super) thread: ThreadId,
    pub(super) program: Arc<str>,
    pub(super) operation: Option<OpenOperation>,
}

/// An operation that a call has announced, and not ended.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OpenOperation {
    /// `None` if it is not in the log.
    number: Option<usize>,
    is_held: bool,
    fails: bool,
    /// The offset at which a trigger ends this write.
    cut: Option<u64>,
}

impl OpenOperation {
    /// A call that begins again is a new operation, and would escape the error that is meant for it.
    pub(crate) fn may_begin_again(self) -> bool {
        self.is_held && !self.fails
    }
}

impl FileOperations {
    /// Logs all operations from now on.
    pub fn begin_log(&mut self) {
        self.is_logging = true;
    }

    pub fn len(&self) -> usize {
        self.last().map_or(0, |last| last.number + 1)
    }

    pub fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }

    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &FileOperation> {
        self.chunks.iter().flat_map(|chunk| chunk.iter())
    }

    pub fn last(&self) -> Option<&FileOperation> {
        self.iter().next_back()
    }

    pub(super) fn are_watched(&self) -> bool {
        self.is_logging || !self.triggers.is_empty()
    }

    /// Whether a read is an operation now: a trigger waits for one, or has held this one back.
    pub(super) fn counts_reads(&self) -> bool {
        self.triggers.values().any(|trigger| trigger.filter.kind == Some(OperationKind::Read))
            || self.caller.as_ref().is_some_and(|caller| caller.operation.is_some())
    }

    fn open(&mut self) -> Option<&mut OpenOperation> {
        self.caller.as_mut()?.operation.as_mut()
    }

    /// Lets the call go on with the operation at which it was held, if there is one. A file that it
    /// creates has got another inode by now.
    pub(super) fn release(&mut self, inode: u64) -> bool {
        let Some(open) = self.open().filter(|open| open.is_held) else { return false };
        open.is_held = false;
        if let Some(number) = open.number {
            self.logged(number).inode = inode;
        }
        true
    }

    pub(super) fn mark_lost(&mut self, mut losses: Losses) {
        let lost = self.iter().rev().filter(|it| losses.take(it)).map(|it| it.number);
        for number in Vec::from_iter(lost) {
            self.logged(number).is_lost = true;
        }
    }

    fn logged(&mut self, number: usize) -> &mut FileOperation {
        &mut Arc::make_mut(&mut self.chunks[number / CHUNK_LEN])[number % CHUNK_LEN]
    }

    /// Logs and counts a new operation. Returns the triggers that are due at it.
    pub(super) fn begin(&mut self, operation: &mut FileOperation) -> Vec<usize> {
        let mut due = Vec::new();
        let mut fails = false;
        let mut onset = None;
        self.triggers.retain(|number, trigger| {
            let counts = trigger.nodes.contains(&operation.node)
                && !self.spared.contains(&operation.node)
                && trigger.filter.accepts(operation);
            trigger.left -= u32::from(counts);
            if trigger.left == 0 {
                due.push(*number);
                fails |= trigger.fails;
                onset = onset.or(trigger.onset);
            }
            trigger.left > 0
        });
        operation.is_struck = !due.is_empty();
        self.has_onset |= onset.is_some();
        if self.is_logging {
            self.push(operation.clone());
        }
        if let Some(caller) = &mut self.caller {
            let number = self.is_logging.then_some(operation.number);
            let cut = operation.tear().filter(|_| onset == Some(Onset::Halfway));
            let is_held = operation.is_struck && cut.is_none();
            caller.operation = Some(OpenOperation { number, is_held, fails, cut });
        }
        due
    }

    fn push(&mut self, operation: FileOperation) {
        match self.chunks.last_mut().filter(|chunk| chunk.len() < CHUNK_LEN) {
            Some(chunk) => Arc::make_mut(chunk).push(operation),
            None => self.chunks.push(Arc::new(vec![operation])),
        }
    }

    /// Whether a trigger makes the call's operation fail.
    pub(super) fn must_fail(&mut self) -> bool {
        self.open().is_some_and(|open| open.fails)
    }

    /// The offset at which a trigger ends the call's write.
    pub(crate) fn cut(&mut self) -> Option<u64> {
        self.open()?.cut
    }

    /// Ends the call's operation, if it has one.
    pub(crate) fn end(&mut self, result: OperationResult) {
        if let Some(number) = self.caller.as_mut().and_then(|it| it.operation.take()?.number) {
            self.logged(number).result = result;
        }
    }
}
