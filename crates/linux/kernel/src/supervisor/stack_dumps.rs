//! Finds the lines of source at which the threads of a cluster stand.
//!
//! Go, Java and Python have to run for that. One process does so at a time, and is stopped again
//! before it can end, so that the others stay where they hang.

use std::collections::BTreeMap;
use std::path::Path;

use nix::libc;
use quorate_frames::{Frame, ThreadStack, python, threads_in_dump};
use quorate_world::Nanos;
use syscalls::Sysno;

use super::Supervisor;
use super::code_map::CodeMap;
use super::hangs::Runtime;
use crate::kernel::fs::{Actor, Follow, Lookup, Walked};
use crate::kernel::ids::{ProcessId, ThreadId};
use crate::kernel::{Kernel, Notice};

/// Go makes a system call for each word of a dump. Only Java, which goes on after it, uses up the
/// time.
const DUMP_STEPS: u64 = 100_000;
const DUMP_TIME: Nanos = Nanos::from_millis(300);
/// The bytes below its stack pointer that a function may use on x86-64.
const RED_ZONE_BYTES: u64 = 128;
const MAX_SOURCE_BYTES: usize = 1 << 20;

#[derive(Debug, Default)]
pub struct Stacks {
    pub of_threads: BTreeMap<ThreadId, Stack>,
    /// Goroutines and Java's threads, the oldest first.
    pub of_runtimes: BTreeMap<ProcessId, Vec<ThreadStack>>,
}

#[derive(Debug, Default)]
pub struct Stack {
    /// Each is `function (file:line)`, and the innermost comes first.
    pub frames: Vec<String>,
    /// The text of the innermost line of the project's own code.
    pub statement: Option<String>,
    /// Whether a futex for which it waits here is a lock, and no condition.
    pub is_locking: bool,
}

impl Supervisor {
    /// The run is of no use afterwards.
    pub fn dump_stacks(&mut self, kernel: &mut Kernel) -> Stacks {
        let mut stacks = Stacks::default();
        // gdb is to find the programs as they hang.
        if self.has_debugger() {
            return stacks;
        }
        self.breakpoints().stalls.end();
        kernel.world.file_operations.triggers.clear();
        let living = kernel.processes.all().filter(|(_, it)| it.is_alive());
        let living = Vec::from_iter(living.map(|(id, _)| id));
        living.iter().for_each(|id| kernel.set_frozen(*id, true));
        for id in living {
            if kernel.processes.get(id).is_none_or(|it| !it.is_alive()) {
                continue;
            }
            match self.tracees.runtime(kernel, id) {
                None => stacks.of_threads.extend(self.native_stacks(kernel, id)),
                Some(Runtime::Python) => stacks.of_threads.extend(self.python_stacks(kernel, id)),
                Some(runtime) => {
                    kernel.ask_for_stacks(id, runtime.dump_signal());
                    stacks.of_runtimes.insert(id, threads_in_dump(&self.run_alone(kernel, id)));
                }
            }
        }
        stacks
    }

    fn native_stacks(&self, kernel: &Kernel, process: ProcessId) -> Vec<(ThreadId, Stack)> {
        let mut map = CodeMap::default();
        map.update(&self.tracees[kernel.processes.running_thread(process)].tracee);
        let stacks = kernel.processes[process].threads.iter().filter_map(|id| {
            let line = map.own_frame(&self.tracees[*id].tracee).filter(|it| it.line.is_some())?;
            Some((*id, Stack { frames: vec![line.to_string()], ..Stack::default() }))
        });
        stacks.collect()
    }

    fn python_stacks(&mut self, kernel: &mut Kernel, process: ProcessId) -> Vec<(ThreadId, Stack)> {
        let mut threads = kernel.processes[process].threads.clone();
        threads.retain(|id| !kernel.processes[*id].has_exited);
        // Python knows a thread by its `pthread_t`, which glibc and musl keep in this register.
        let names = threads.iter().map(|id| (*id, self.tracees[*id].tracee.registers.fs_base));
        let names = Vec::from_iter(names);
        if self.call_fatal_error(kernel, threads[0]).is_none() {
            return Vec::new();
        }
        threads[1..].iter().for_each(|id| kernel.suspend(*id, DUMP_TIME));
        kernel.capture_output(process);
        let dump = self.run_alone(kernel, process);
        let stacks = names.into_iter().map(|(id, name)| {
            let frames = python::frames_of_thread(&dump, name);
            let shown = python::telling_frames(&frames);
            let own = shown.iter().find(|it| it.is_own());
            let stack = Stack {
                frames: shown.iter().map(ToString::to_string).collect(),
                statement: own.and_then(|it| statement_at(kernel, process, it)),
                is_locking: python::is_locking(&frames),
            };
            (id, stack)
        });
        stacks.collect()
    }

    /// Has a thread call `Py_FatalError("")`, which prints all stacks even without the GIL. A signal
    /// would need `PYTHONFAULTHANDLER`, and a further variable would change the run.
    fn call_fatal_error(&mut self, kernel: &mut Kernel, id: ThreadId) -> Option<()> {
        let message = self.tracees[id].scratch;
        let tracee = &mut self.tracees[id].tracee;
        let mut map = CodeMap::default();
        map.update(tracee);
        let mut interpreter = map.code.iter().filter(|it| it.binary.name.contains("python"));
        let function =
            interpreter.find_map(|it| it.address_of(it.binary.offset_of("Py_FatalError")?))?;
        tracee.memory().write(message, &[0]).ok()?;
        tracee.answer(0);
        let registers = tracee.registers_mut();
        registers.rip = function;
        registers.rdi = message;
        // A call pushes its return address onto a stack that is aligned to 16 bytes.
        registers.rsp = (registers.rsp.wrapping_sub(RED_ZONE_BYTES) & !15).wrapping_sub(8);
        kernel.abandon_call(id);
        Some(())
    }

    /// Lets one process go on until it is about to end, and returns the lines that it prints.
    fn run_alone(&mut self, kernel: &mut Kernel, process: ProcessId) -> Vec<String> {
        let end = kernel.now().saturating_add(DUMP_TIME);
        let mut lines = Vec::new();
        kernel.set_frozen(process, false);
        for _ in 0..DUMP_STEPS {
            match self.run_until(kernel, end, kernel.world.steps + 1) {
                Some(Notice::Output { line, .. }) => lines.push(line),
                Some(_) => {}
                None if kernel.now() >= end || self.is_ending(kernel, process) => break,
                None => {}
            }
        }
        kernel.set_frozen(process, true);
        lines
    }

    fn is_ending(&self, kernel: &Kernel, process: ProcessId) -> bool {
        let mut threads = kernel.processes.get(process).into_iter().flat_map(|it| &it.threads);
        threads.any(|id| {
            let (number, arguments) = self.tracees[*id].tracee.call();
            match (Sysno::new(number as usize), arguments) {
                (Some(Sysno::exit_group), _) => true,
                (Some(Sysno::tkill), [_, signal, ..])
                | (Some(Sysno::tgkill), [_, _, signal, ..]) => signal == libc::SIGABRT as u64,
                _ => false,
            }
        })
    }
}

/// Reads a frame's line from the file that the process sees, unless the run has changed that.
fn statement_at(kernel: &mut Kernel, process: ProcessId, frame: &Frame<'_>) -> Option<String> {
    let (path, line) = frame.place.rsplit_once(':')?;
    let index = line.parse::<usize>().ok()?.checked_sub(1)?;
    let process = kernel.processes.get(process)?;
    let mut lookup = Lookup::new(Actor::of(&process.credentials), Follow::Yes);
    let tree = &mut kernel.storage[process.node.index()].tree;
    let mounts = &kernel.mounts[process.node];
    let is_pseudo = |path: &Path| path.starts_with("/proc") || path.starts_with("/dev");
    let found = tree.follow(mounts, &is_pseudo, &process.directory, path.as_ref(), &mut lookup);
    let Ok(Walked::Entry(entry)) = found else { return None };
    let inode = Some(&tree[entry.node?]).filter(|it| it.format() == libc::S_IFREG)?;
    let bytes = inode.host_file()?.read(0, MAX_SOURCE_BYTES).ok()?;
    Some(String::from_utf8_lossy(&bytes).lines().nth(index)?.trim().to_owned())
}
