//! A system call, and the ways in which its handler can end.

use nix::errno::Errno;
use quorate_engine::NodeId;

use super::process::{ProcessId, ThreadId};
use super::scheduler::OnSignal;
use crate::tracee::Memory;

/// The caller of a system call.
#[derive(Clone, Copy, Debug)]
pub(super) struct Call {
    pub(super) thread: ThreadId,
    pub(super) process: ProcessId,
    pub(super) node: NodeId,
    pub(super) memory: Memory,
    /// Whether the call has blocked before. A handler runs again whenever its thread is woken.
    pub(super) is_retry: bool,
}

/// Why a handler has no result.
#[derive(Debug)]
pub(super) enum NoResult {
    Failed(Errno),
    /// The thread has to wait.
    Blocked(OnSignal),
    /// Linux may carry the call out.
    Passed,
    /// The handler has ended the thread, or has set its registers itself.
    Handled,
    /// The call is not simulated, and the run ends.
    Refused {
        action: String,
        remedy: &'static str,
    },
}

impl From<Errno> for NoResult {
    fn from(errno: Errno) -> NoResult {
        NoResult::Failed(errno)
    }
}

pub(super) type Answer<T = u64> = Result<T, NoResult>;

pub(super) fn fail<T>(errno: Errno) -> Answer<T> {
    Err(errno.into())
}

pub(super) fn require(condition: bool, otherwise: Errno) -> Answer<()> {
    if condition { Ok(()) } else { fail(otherwise) }
}

/// Ends the run, since the program uses something for which there is no simulation.
pub(super) fn unsupported<T>(what: impl std::fmt::Display) -> Answer<T> {
    Err(NoResult::Refused {
        action: format!("uses {what}, which is not simulated"),
        remedy: "switch off the feature of the program that needs it",
    })
}

/// Converts Linux's result of a call that the kernel has injected into a thread.
pub(super) fn linux_answer(result: i64) -> Answer {
    match result {
        -4095..0 => fail(Errno::from_raw(-result as i32)),
        _ => Ok(result as u64),
    }
}

/// Whether any of the bits of `flag` is set.
pub(super) fn has(flags: impl Into<u64>, flag: i32) -> bool {
    flags.into() & u64::from(flag as u32) != 0
}
