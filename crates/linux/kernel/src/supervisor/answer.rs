//! The ways in which the handler of a system call can end.

use nix::errno::Errno;

use crate::fault_points::OperationResult;
use crate::kernel::file_operations::HELD;
use crate::kernel::scheduler::WaitKey;
use crate::strace::CallState;

pub(super) type Answer<T = u64> = Result<T, NoResult>;

/// Why a handler has no result.
#[derive(Debug)]
pub(super) enum NoResult {
    Failed(Errno),
    /// The thread has to wait for one of the keys, or for the call's deadline.
    Blocked {
        keys: Vec<WaitKey>,
        on_signal: OnSignal,
    },
    /// A trigger is due. The handler runs again after its fault.
    Held,
    /// Linux may carry the call out.
    Passed,
    /// The handler has ended the thread, or has set its registers itself.
    Handled,
    /// The call fails because it is not simulated, and the user learns of that.
    Unsupported {
        what: String,
        errno: Errno,
    },
    /// The run cannot go on.
    Refused {
        action: String,
        remedy: &'static str,
    },
}

/// The effect of a signal handler on a blocked call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OnSignal {
    /// The call begins again if the handler asks for that, and else fails.
    Restart,
    /// The call has not begun, so it follows any handler.
    Repeat,
    Fail,
    /// The signal has to wait.
    Ignore,
}

impl From<Errno> for NoResult {
    fn from(errno: Errno) -> NoResult {
        match errno {
            HELD => NoResult::Held,
            Errno::ENFILE => out_of_host_descriptors(),
            _ => NoResult::Failed(errno),
        }
    }
}

/// The error of a file of the host. A program must not take quorate's lack of descriptors for its own.
impl From<std::io::Error> for NoResult {
    fn from(error: std::io::Error) -> NoResult {
        match error.raw_os_error().map_or(Errno::EINVAL, Errno::from_raw) {
            Errno::EMFILE | Errno::ENFILE => out_of_host_descriptors(),
            errno => NoResult::Failed(errno),
        }
    }
}

pub(super) fn out_of_host_descriptors() -> NoResult {
    NoResult::Refused {
        action: "needs more open files than the host allows".to_owned(),
        remedy: "raise ulimit -n and ulimit -Hn",
    }
}

pub(super) fn state_after(answer: &Answer) -> CallState {
    match answer {
        Ok(result) => CallState::Returned(*result as i64),
        Err(NoResult::Failed(errno) | NoResult::Unsupported { errno, .. }) => {
            CallState::Returned(-(*errno as i64))
        }
        Err(NoResult::Blocked { on_signal, .. }) => {
            CallState::Blocked { can_restart: *on_signal == OnSignal::Restart }
        }
        Err(NoResult::Held) => CallState::Blocked { can_restart: true },
        Err(NoResult::Passed) => CallState::Passed,
        Err(NoResult::Handled) => CallState::Left,
        Err(NoResult::Refused { .. }) => CallState::Refused,
    }
}

/// How the answer ends an operation on a file, unless the call goes on.
pub(super) fn operation_result(answer: &Answer) -> Option<OperationResult> {
    match answer {
        Ok(_) => Some(OperationResult::Done),
        Err(NoResult::Failed(errno)) => Some(OperationResult::Failed(*errno as i32)),
        Err(_) => None,
    }
}

pub(super) fn fail<T>(errno: Errno) -> Answer<T> {
    Err(errno.into())
}

pub(super) fn require(condition: bool, otherwise: Errno) -> Answer<()> {
    if condition { Ok(()) } else { fail(otherwise) }
}

/// The answer of a call that returns 0 if it succeeds.
pub(super) fn done<T>(result: Result<T, Errno>) -> Answer {
    Ok(result.map(|_| 0)?)
}

pub(super) fn block<T>(keys: impl Into<Vec<WaitKey>>, on_signal: OnSignal) -> Answer<T> {
    Err(NoResult::Blocked { keys: keys.into(), on_signal })
}

/// Fails a call for which there is no simulation. The error is the one that Linux gives where the
/// feature is forbidden or missing, so that the program can do without it.
pub(super) fn unsupported<T>(what: impl Into<String>, errno: Errno) -> Answer<T> {
    Err(NoResult::Unsupported { what: what.into(), errno })
}

/// Converts Linux's result of a call that a thread was made to carry out.
pub(super) fn linux_answer(result: i64) -> Answer {
    match result {
        -4095..0 => fail(Errno::from_raw(-result as i32)),
        _ => Ok(result as u64),
    }
}
