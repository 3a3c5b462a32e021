//! What the processes of a run that hangs are doing.

use nix::libc;
use syscalls::Sysno;

use super::deadlocks::stack;
use super::tracees::Tracees;
use crate::binary::Binary;
use crate::kernel::Kernel;
use crate::kernel::ids::{ProcessId, ThreadId};
use crate::kernel::processes::Process;

/// A process that is still alive.
#[derive(Debug)]
pub struct LivingProcess {
    pub id: ProcessId,
    pub name: String,
    /// Only their own runtimes know the stacks of Go, Java and Python. They print them at this signal.
    pub dump_signal: Option<i32>,
    pub threads: Vec<NativeStack>,
}

#[derive(Debug)]
pub struct NativeStack {
    pub thread: u32,
    /// The system call in which the thread waits.
    pub call: Option<&'static str>,
    /// The innermost one comes first.
    pub frames: Vec<String>,
}

/// One that can print its own stacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Runtime {
    Go,
    Java,
    Python,
}

impl Runtime {
    pub(super) fn dump_signal(self) -> i32 {
        match self {
            Runtime::Go | Runtime::Java => libc::SIGQUIT,
            // Its `faulthandler` listens only for fatal signals.
            Runtime::Python => libc::SIGABRT,
        }
    }
}

impl Tracees {
    /// The oldest comes first.
    pub(super) fn living_processes(&self, kernel: &Kernel) -> Vec<LivingProcess> {
        let describe = |(id, process): (ProcessId, &Process)| LivingProcess {
            id,
            name: process.name.clone(),
            dump_signal: self.runtime(kernel, id).map(Runtime::dump_signal),
            threads: process.threads.iter().map(|id| self.native_stack(kernel, *id)).collect(),
        };
        kernel.processes.all().filter(|(_, it)| it.is_alive()).map(describe).collect()
    }

    fn native_stack(&self, kernel: &Kernel, thread: ThreadId) -> NativeStack {
        let tracee = &self[thread].tracee;
        let call = kernel.scheduler.progress(thread).and(Sysno::new(tracee.call().0 as usize));
        NativeStack { thread: thread.0, call: call.map(|it| it.name()), frames: stack(tracee) }
    }

    pub(super) fn runtime(&self, kernel: &Kernel, id: ProcessId) -> Option<Runtime> {
        let mappings = self[kernel.processes.running_thread(id)].tracee.mappings();
        let code = mappings.iter().filter(|it| it.is_executable);
        code.filter_map(|it| Binary::at(&it.path)).find_map(|binary| {
            match binary.name.trim_start_matches("lib") {
                name if name.starts_with("python") => Some(Runtime::Python),
                "jvm.so" => Some(Runtime::Java),
                _ => binary.is_go().then_some(Runtime::Go),
            }
        })
    }
}
