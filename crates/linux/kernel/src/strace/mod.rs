//! Reports the system calls, signals and ends of chosen processes in strace's notation.
//!
//! The supervisor tells a [`Strace`] what happens. That only reads the kernel and the programs'
//! memory, so the run stays the same. `selection` knows which threads are traced, `decode` makes
//! text of a call, and `printer` makes lines of that.

mod decode;
mod printer;
mod selection;

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::mpsc::SyncSender;

use nix::libc;
use quorate_world::WorldTime;
use syscalls::Sysno;

use self::decode::DecodedCall;
use self::printer::{Part, Printer};
use self::selection::Selection;
use crate::kernel::ids::ThreadId;
use crate::kernel::signals::{Disposition, SignalInfo};
use crate::kernel::{EndedProcess, ExitStatus, Kernel};
use crate::sdk_library::SEND_MESSAGE;
use crate::strace_line::StraceLine;
use crate::tracee::{Memory, Tracee, Tracer, UntracedCall};

/// The SDKs' library and `quorate_hooks::protocol` take the numbers of their calls from this block.
const OWN_CALLS: Range<u64> = SEND_MESSAGE..SEND_MESSAGE + 0x100;
/// strace marks the errors that it has injected itself in this way.
const INJECTED: &str = " (INJECTED)";
const RESTARTED: &str = " ERESTARTSYS (To be restarted if SA_RESTART is set)";

#[derive(Debug)]
pub struct Strace {
    selection: Selection,
    printer: Printer,
    string_limit: usize,
    calls: BTreeMap<ThreadId, OpenCall>,
}

/// A call that has not returned yet.
#[derive(Debug)]
struct OpenCall {
    decoded: DecodedCall,
    state: Option<CallState>,
    /// When its first half was reported.
    waits_since: Option<WorldTime>,
}

/// Where the supervisor's handler has left a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CallState {
    Returned(i64),
    Blocked {
        can_restart: bool,
    },
    /// Linux carries it out when the thread goes on.
    Passed,
    /// The thread has ended, or has another program.
    Left,
    /// It ends the run.
    Refused,
}

impl Strace {
    /// `process` is `NODE`, `NODE/PROGRAM` or an id. Without one, all are traced.
    pub fn new(
        process: Option<String>,
        string_limit: usize,
        lines: SyncSender<StraceLine>,
    ) -> Strace {
        Strace {
            selection: Selection::new(process),
            printer: Printer::new(lines),
            string_limit,
            calls: BTreeMap::new(),
        }
    }

    /// Prepares for another attempt at the run.
    pub fn begin_again(&mut self) {
        self.selection.begin_again();
        self.printer.begin_again();
        self.calls.clear();
    }

    /// Sends the last lines. If no process was traced, the error has the names of all that have run.
    pub fn finish(self) -> Result<(), Vec<String>> {
        self.printer.finish();
        self.selection.finish()
    }

    /// Sends the lines before a step, which no later attempt will change.
    pub(crate) fn release_before(&mut self, step: u64) {
        self.printer.release_before(step);
    }

    pub(crate) fn is_reader_gone(&self) -> bool {
        self.printer.is_reader_gone
    }

    pub(crate) fn follows(&self, id: ThreadId) -> bool {
        self.selection.contains(id)
    }

    /// Reads a call's arguments, before its handler can change them.
    pub(crate) fn before_call(
        &mut self,
        id: ThreadId,
        memory: Memory,
        (number, registers): (u64, [u64; 6]),
    ) {
        // These calls may lead to a process that is wanted.
        let matters = self.follows(id) || is_exec(number) || is_clone(number);
        if matters && !OWN_CALLS.contains(&number) {
            self.calls.entry(id).or_insert_with(|| OpenCall {
                decoded: DecodedCall::new(number, registers, memory, self.string_limit),
                state: None,
                waits_since: None,
            });
        }
    }

    /// Follows each run of a handler. That of a blocked call runs several times.
    pub(crate) fn after_call(&mut self, kernel: &Kernel, id: ThreadId, state: CallState) {
        let Some(call) = self.calls.get_mut(&id) else { return };
        call.state = Some(state);
        let number = call.decoded.number;
        let code = call.decoded.registers[0] as u8;
        if is_clone(number) {
            self.selection.update(kernel);
        }
        match state {
            CallState::Left if is_exec(number) => self.after_exec(kernel, id),
            _ if kernel.processes.thread(id).is_none() => {
                self.end_call(kernel, id, None, "");
                self.end_removed_threads(kernel, ExitStatus::of_code(code));
            }
            CallState::Left | CallState::Refused => self.end_call(kernel, id, None, ""),
            CallState::Returned(result) => {
                let mark = if is_injected(kernel, id, result) { INJECTED } else { "" };
                self.end_call(kernel, id, Some(result), mark);
            }
            CallState::Blocked { .. } if call.waits_since.is_none() => {
                call.waits_since = Some(kernel.now());
                let text = call.decoded.first_half.clone();
                self.print(kernel, id, Part::Unfinished, text);
            }
            CallState::Blocked { .. } | CallState::Passed => {}
        }
    }

    /// Reports the `execve` by which the supervisor has started a command.
    pub(crate) fn note_start(
        &mut self,
        kernel: &Kernel,
        id: ThreadId,
        path: &[u8],
        arguments: &[impl AsRef<[u8]>],
    ) {
        self.selection.update(kernel);
        self.print(kernel, id, Part::Whole, decode::start(path, arguments, self.string_limit));
    }

    fn after_exec(&mut self, kernel: &Kernel, id: ThreadId) {
        self.selection.update(kernel);
        self.end_call(kernel, id, Some(0), "");
        // The caller has taken the place of the first thread, which may have been in a call.
        if let Some(process) = self.selection.process_of(id) {
            self.end_call(kernel, process.first_thread(), None, "");
        }
        self.end_removed_threads(kernel, ExitStatus::of_code(0));
    }

    /// If the thread's call was left to Linux, has it carried out just before the thread goes on,
    /// which would overwrite the result.
    pub(crate) fn complete_passed_call(
        &mut self,
        kernel: &Kernel,
        id: ThreadId,
        tracee: &mut Tracee,
        tracer: &mut Tracer,
    ) {
        if self.state_of(id) == Some(CallState::Passed) {
            tracee.complete_call(tracer);
            self.end_call(kernel, id, Some(tracee.registers.rax as i64), "");
        }
    }

    pub(crate) fn note_untraced_call(
        &mut self,
        kernel: &Kernel,
        id: ThreadId,
        memory: Memory,
        call: UntracedCall,
    ) {
        self.before_call(id, memory, (call.number, call.arguments));
        self.end_call(kernel, id, Some(call.result), "");
    }

    /// Reports a signal that a thread takes, and the end of the call that this interrupts.
    pub(crate) fn note_signal(&mut self, kernel: &Kernel, id: ThreadId, info: SignalInfo) {
        let process = kernel.processes[id].process;
        if let Some(CallState::Blocked { can_restart }) = self.state_of(id)
            && matches!(
                kernel.signals.disposition(process, info.signal),
                Disposition::Handle | Disposition::Terminate
            )
        {
            match can_restart {
                true => self.end_call(kernel, id, None, RESTARTED),
                false => self.end_call(kernel, id, Some(-i64::from(libc::EINTR)), ""),
            }
        }
        let own_user = kernel.processes[process].credentials.user.real;
        self.print(kernel, id, Part::Whole, decode::delivery(info, own_user));
    }

    pub(crate) fn note_end(&mut self, kernel: &Kernel, process: &EndedProcess) {
        let mark = if process.is_killed_by_fault { INJECTED } else { "" };
        // Linux reports the first thread last.
        for id in process.threads.iter().rev() {
            self.end_thread(kernel, *id, decode::end(process.status) + mark);
        }
    }

    fn end_removed_threads(&mut self, kernel: &Kernel, status: ExitStatus) {
        for id in self.selection.removed_threads(kernel) {
            self.end_thread(kernel, id, decode::end(status));
        }
    }

    fn end_thread(&mut self, kernel: &Kernel, id: ThreadId, text: String) {
        self.end_call(kernel, id, None, "");
        self.print(kernel, id, Part::Whole, text);
        self.selection.remove(id);
    }

    fn state_of(&self, id: ThreadId) -> Option<CallState> {
        self.calls.get(&id)?.state
    }

    fn end_call(&mut self, kernel: &Kernel, id: ThreadId, result: Option<i64>, mark: &str) {
        let Some(OpenCall { decoded, waits_since, .. }) = self.calls.remove(&id) else { return };
        let second_half = decoded.second_half(result) + mark;
        let Some(since) = waits_since else {
            return self.print(kernel, id, Part::Whole, decoded.first_half + &second_half);
        };
        let micros = kernel.now().since(since).as_nanos() / 1000;
        let text = format!("{second_half} <{}.{:06}>", micros / 1_000_000, micros % 1_000_000);
        self.print(kernel, id, Part::Resumed { name: decoded.name }, text);
    }

    fn print(&mut self, kernel: &Kernel, id: ThreadId, part: Part, text: String) {
        if let Some(line) = self.selection.line_of(id, kernel.now(), text) {
            self.printer.push(kernel.world.steps, id, part, line);
        }
    }
}

fn is_exec(number: u64) -> bool {
    matches!(Sysno::new(number as usize), Some(Sysno::execve | Sysno::execveat))
}

fn is_clone(number: u64) -> bool {
    matches!(Sysno::new(number as usize), Some(Sysno::clone | Sysno::fork | Sysno::vfork))
}

/// Whether a result is an error that a fault of the disk has just caused.
fn is_injected(kernel: &Kernel, id: ThreadId, result: i64) -> bool {
    [-libc::EIO, -libc::ENOSPC].map(i64::from).contains(&result)
        && kernel.storage.disk(kernel.processes[id].node).has_failed_at(kernel.now())
}
