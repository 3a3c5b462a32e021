//! Finds the line of the user's source from which a thread makes its system call.

use nix::libc;
use quorate_frames::{Frame, frame_of_exception, python};
use quorate_world::Nanos;

use super::Supervisor;
use super::code_map::CodeMap;
use super::hangs::Runtime;
use crate::kernel::ids::ThreadId;
use crate::kernel::signals::{Recipient, SignalInfo};
use crate::kernel::{Kernel, Notice};
use crate::places::SourceLine;

/// What a runtime gets for printing its stacks. Go makes a system call for each word.
const DUMP_TIME: Nanos = Nanos::from_secs(1);
const DUMP_STEPS: u64 = 100_000;

#[derive(Debug)]
pub enum CallSite {
    /// The thread's own stack has the line, or else it cannot be known.
    Native(Option<SourceLine>),
    /// It takes [`Supervisor::ask_for_line`].
    Within(ThreadId, Runtime),
}

impl Supervisor {
    /// For a thread that has stopped at a call. It only reads.
    pub fn call_site(&self, kernel: &Kernel, thread: u32) -> CallSite {
        let thread = ThreadId(thread);
        if kernel.scheduler.progress(thread).is_none() {
            return CallSite::Native(None);
        }
        let tracee = &self.tracees[thread].tracee;
        let mut map = CodeMap::default();
        map.update(tracee);
        match self.tracees.runtime(kernel, kernel.processes[thread].process) {
            Some(runtime @ (Runtime::Python | Runtime::Java)) => CallSite::Within(thread, runtime),
            Some(Runtime::Go) | None => CallSite::Native(map.own_frame(tracee)),
        }
    }

    /// Has the runtime print its stacks instead of making the call. The run is of no use afterwards.
    pub fn ask_for_line(
        &mut self,
        kernel: &mut Kernel,
        thread: ThreadId,
        runtime: Runtime,
    ) -> Option<SourceLine> {
        let process = kernel.processes[thread].process;
        kernel.world.file_operations.triggers.clear();
        if runtime == Runtime::Java {
            // Another thread prints the stacks, and this one must not move meanwhile.
            let id = kernel.processes.pid_of(kernel.processes[thread].node, thread.0);
            kernel.suspend(thread, DUMP_TIME);
            kernel.ask_for_stacks(process, runtime.dump_signal());
            return line_of(&java_frame(&self.read_dump(kernel), id)?);
        }
        // Python marks the thread that has got the signal.
        kernel.capture_output(process);
        self.tracees[thread].tracee.answer(-i64::from(libc::EINTR));
        kernel.scheduler.interrupt_call(thread);
        kernel.raise(Recipient::Thread(thread), SignalInfo::from_kernel(runtime.dump_signal()));
        line_of(&python_frame(&self.read_dump(kernel))?)
    }

    /// Lets the programs go on after [`Kernel::ask_for_stacks`], and returns the lines that they print.
    pub fn read_dump(&mut self, kernel: &mut Kernel) -> Vec<String> {
        let end = kernel.now().saturating_add(DUMP_TIME);
        let last_step = kernel.world.steps + DUMP_STEPS;
        let notices = std::iter::from_fn(|| self.run_until(kernel, end, last_step));
        Vec::from_iter(notices.filter_map(|notice| match notice {
            Notice::Output { line, .. } => Some(line),
            _ => None,
        }))
    }
}

fn java_frame(dump: &[String], thread: u32) -> Option<Frame<'_>> {
    // Newer JVMs print the id in decimal.
    let ids = [format!(" nid={thread:#x} "), format!(" nid={thread} ")];
    let stack = stack_below(dump, |heading| ids.iter().any(|id| heading.contains(id)));
    stack.filter_map(frame_of_exception).find(Frame::is_own)
}

/// All code of an installed tool is in packages, but for a launcher in a folder `bin`.
fn python_frame(dump: &[String]) -> Option<Frame<'_>> {
    let stack = stack_below(dump, |heading| heading.starts_with("Current thread "));
    let frames = Vec::from_iter(stack.filter_map(python::frame));
    let mut own = frames.iter().filter(|it| it.is_own());
    let of_project = own.clone().find(|it| !it.place.contains("/bin/"));
    let of_package = frames.iter().find(|it| it.place.contains("-packages/"));
    of_project.or(of_package).or(own.next()).cloned()
}

fn stack_below(dump: &[String], is_heading: impl Fn(&str) -> bool) -> impl Iterator<Item = &str> {
    let lines = dump.iter().map(String::as_str).skip_while(move |line| !is_heading(line));
    lines.take_while(|line| !line.is_empty())
}

fn line_of(frame: &Frame<'_>) -> Option<SourceLine> {
    let (path, line) = frame.place.rsplit_once(':')?;
    let function = Some(frame.function.to_owned());
    Some(SourceLine { function, path: path.to_owned(), line: line.parse().ok() })
}
