//! Runs real threads, one at a time, and answers their system calls from a [`Kernel`].
//!
//! Every call that could reveal the real world ends here. Linux itself keeps only memory, and the
//! host's files, which are read-only. A run is a function of the kernel's configuration, the
//! programs, and what the simulation does between two calls of [`Supervisor::run_until`].

mod abi;
mod activity;
mod answer;
mod arguments;
mod breakpoints;
mod buffers;
mod call;
mod call_sites;
mod calls;
mod checkpoint;
mod clock_readings;
mod code_copy;
mod code_map;
mod coverage;
mod date_readings;
mod deadlocks;
mod endless_turns;
mod futex_words;
mod hangs;
mod hit_log;
mod hooks;
mod line_coverage;
mod long_steps;
pub(crate) mod probe;
mod processor;
mod reading_watch;
mod signal_delivery;
mod signal_frames;
mod slow_machine;
mod stack_dumps;
mod stalls;
mod time_slices;
mod tracees;
mod waits;
mod xsave_area;

use std::cell::RefCell;
use std::io;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use quorate_coverage::LineHits;
use quorate_world::{Nanos, NodeId, WorldTime};

use self::answer::{NoResult, OnSignal};
use self::breakpoints::Breakpoints;
use self::call::Call;
pub use self::call_sites::CallSite;
pub use self::checkpoint::SavedSupervisor;
use self::clock_readings::Reading;
pub use self::coverage::{CodeWatch, coverage_of};
pub use self::endless_turns::{EndlessTurn, EndlessTurns};
pub use self::hangs::{LivingProcess, NativeStack, Runtime};
pub use self::line_coverage::{LineWatch, source_coverage};
use self::probe::{Link, Probe};
pub use self::stack_dumps::{Stack, Stacks};
use self::time_slices::{Pause, TimeSlices};
use self::tracees::Tracees;
use crate::SHELL;
use crate::container::ContainerProcess;
use crate::kernel::ids::{ProcessId, ThreadId};
use crate::kernel::processes::Process;
use crate::kernel::scheduler::STEP_TIME;
use crate::kernel::{ExitStatus, JobId, Kernel, Notice, RequestKind, limits};
use crate::strace::Strace;
pub use crate::tracee::{ProcessorClaim, Program, Residency, adopt_orphans};
use crate::tracee::{
    Stop, Stuck, can_reach_host, core_dump, host_limit, launch, launch_without_program,
};

/// It must stay on the thread that made it, and that thread must have no other children.
#[derive(Debug)]
pub struct Supervisor {
    tracees: Tracees,
    slices: TimeSlices,
    endless_turns: Rc<RefCell<EndlessTurns>>,
    probe: Option<Probe>,
}

impl Supervisor {
    /// A thread that computes for `spin_limit` without a system call is taken to do so for ever. A
    /// machine whose processes use more than `memory_bytes` ends the run. `hides_host` has to be
    /// as in the kernel's configuration.
    pub fn new(spin_limit: Nanos, memory_bytes: u64, hides_host: bool) -> io::Result<Supervisor> {
        let spin_limit = Duration::from_nanos(spin_limit.as_nanos());
        Ok(Supervisor {
            tracees: Tracees::new(spin_limit, memory_bytes, hides_host)?,
            slices: TimeSlices::default(),
            endless_turns: Rc::default(),
            probe: None,
        })
    }

    /// Makes the run one of several attempts. It is cancelled when it finds a further endless turn.
    pub fn share_endless_turns(&mut self, turns: &Rc<RefCell<EndlessTurns>>) {
        let own = std::mem::replace(&mut self.endless_turns, Rc::clone(turns));
        turns.borrow_mut().merge(own.take());
    }

    /// Lets busy processes run within this one, which is faster. The run stays the same, but if it
    /// makes use of that, its failure or its error counts only once a run without it has that too.
    pub fn allow_residents(&mut self, kernel: &Kernel, residency: &Residency) {
        let config = &kernel.world.config;
        // A long step is measured by the processor time of the real thread.
        if config.hides_host && config.separates_addresses && config.conditions.long_steps.is_none()
        {
            self.tracees.tracer.allow_residents(residency);
        }
    }

    /// The stacks of the threads that compute, as further lines for a message.
    pub fn stacks_of_loops(&self, kernel: &Kernel) -> String {
        self.tracees.stacks_of_loops(kernel)
    }

    /// Lets a debugger halt the run, which it does at once.
    pub fn attach(&mut self, link: Rc<Link>) {
        self.probe = Some(Probe::new(link));
    }

    /// Sets what the system calls are reported to, and returns what they were reported to before.
    pub fn replace_strace(&mut self, strace: Option<Strace>) -> Option<Strace> {
        std::mem::replace(&mut self.tracees.strace, strace)
    }

    pub fn has_debugger(&self) -> bool {
        self.probe.is_some()
    }

    /// Whether a JVM with hooks has loaded any of the project's code.
    pub fn has_run_java(&self) -> bool {
        !self.tracees.hooks.java_classes.is_empty()
    }

    /// The project's lines that have run. Those of compiled programs need a [`LineWatch`].
    pub fn line_hits(&self) -> LineHits {
        let Tracees { breakpoints, hooks, .. } = &self.tracees;
        let mut hits = breakpoints.lines.as_ref().map(|it| it.hits.clone()).unwrap_or_default();
        hooks.python_lines.add_to(&mut hits);
        hits.classes = hooks.java_lines.coverage();
        hits
    }

    pub fn breakpoints(&mut self) -> &mut Breakpoints {
        &mut self.tracees.breakpoints
    }

    /// Threads of one process that have waited for different locks since a time.
    pub fn long_waits(&self, kernel: &Kernel, since: WorldTime) -> Option<Vec<ThreadId>> {
        self.tracees.long_waits(kernel, since)
    }

    /// The stacks of threads, as further lines for a message.
    pub fn stacks(&self, kernel: &Kernel, threads: &[ThreadId]) -> String {
        self.tracees.stacks(kernel, threads)
    }

    /// All processes with their stacks, the oldest first.
    pub fn living_processes(&self, kernel: &Kernel) -> Vec<LivingProcess> {
        self.tracees.living_processes(kernel)
    }

    /// Whether the run's result is no longer wanted.
    pub fn is_cancelled(&self) -> bool {
        self.tracees.tracer.is_cancelled()
            || self.endless_turns.borrow().is_given_up()
            || self.tracees.tracer.has_lost_resident()
            || self.probe.as_ref().is_some_and(|it| it.is_abandoned)
            || self.tracees.strace.as_ref().is_some_and(Strace::is_reader_gone)
    }

    /// Starts a command on a machine with the host's files. Without `has_input` it reads `/dev/null`.
    pub fn spawn(
        &mut self,
        kernel: &mut Kernel,
        node: NodeId,
        program: &Program,
        has_input: bool,
    ) -> io::Result<JobId> {
        self.tracees.kill_ended(kernel);
        let host = &kernel.mounts[node].host;
        let shell = host.stand_in(&host.locate(SHELL.into()), SHELL.as_bytes(), "/".as_ref())?;
        let directory = host.locate(program.directory.clone());
        let tracee = launch(&mut self.tracees.tracer, program, shell.as_ref())?;
        let process = kernel.start_job(node, program.shown_directory.clone(), has_input);
        lower_limits_to_host(kernel, process);
        self.tracees.add(process.first_thread(), tracee, 0);
        self.tracees.prepare_program(kernel, process)?;
        if let Some(shell) = &shell {
            self.tracees[process.first_thread()].tracee.replace_stand_in(shell)?;
            let mut call = Call::new(kernel, &mut self.tracees, process.first_thread());
            calls::chdir_in_linux(&mut call, &directory).map_err(|_| io::ErrorKind::NotFound)?;
        }
        if let Some(strace) = &mut self.tracees.strace {
            let arguments = [SHELL, "-c", &program.command];
            strace.note_start(kernel, process.first_thread(), SHELL.as_bytes(), &arguments);
        }
        Ok(kernel.processes[process].job)
    }

    /// Starts a command in a container. An error says why it cannot be executed there.
    pub fn spawn_in_container(
        &mut self,
        kernel: &mut Kernel,
        node: NodeId,
        command: &ContainerProcess,
        has_input: bool,
    ) -> io::Result<JobId> {
        self.tracees.kill_ended(kernel);
        kernel.prepare_files(node, command)?;
        let (tracee, scratch) = launch_without_program(&mut self.tracees.tracer)?;
        let process = kernel.start_job(node, Path::new("/").join(&command.directory), has_input);
        lower_limits_to_host(kernel, process);
        kernel.enter_container(process, &command.identity, command.role);
        for (resource, soft) in kernel.processes[process].limits.soft() {
            tracee.set_limit(resource, soft);
        }
        self.tracees.add(process.first_thread(), tracee, scratch);
        let job = kernel.processes[process].job;
        let mut call = Call::new(kernel, &mut self.tracees, process.first_thread());
        calls::execute_command(&mut call, command).inspect_err(|_| kernel.kill_job(job))?;
        Ok(job)
    }

    /// Runs until there is a notice, or else until a time or a number of steps. After a notice no
    /// thread has run yet. The limits do not change what the threads do.
    pub fn run_until(
        &mut self,
        kernel: &mut Kernel,
        limit: WorldTime,
        steps: u64,
    ) -> Option<Notice> {
        loop {
            // It comes before the end of the killed process, which is no failure of the program.
            if let Some(fault) = self.tracees.tracer.fault.take() {
                return Some(Notice::InjectedFault(fault.to_string()));
            }
            self.tracees.kill_ended(kernel);
            if let Some(probe) = &mut self.probe {
                probe.between_turns(kernel, &mut self.tracees);
            }
            if let Some(notice) = kernel.take_notice() {
                return Some(notice);
            } else if kernel.handle_due_event() {
                continue;
            } else if kernel.now() >= limit || kernel.world.steps >= steps || self.is_cancelled() {
                return None;
            }
            let Some(thread) = kernel.choose_thread() else {
                kernel.idle_until(limit);
                continue;
            };
            self.tracees.breakpoints.stalls.begin_step(kernel, thread);
            match kernel.scheduler.call(thread) {
                Some(_) => self.handle_call(kernel, thread),
                None => self.resume(kernel, thread),
            }
            kernel.end_step(thread);
        }
    }

    /// Lets a thread run until it stops again.
    fn resume(&mut self, kernel: &mut Kernel, id: ThreadId) {
        kernel.check_processor_time(id);
        if kernel.processes.thread(id).is_some() {
            signal_delivery::deliver(kernel, &mut self.tracees, id);
        }
        let Some(thread) = kernel.processes.thread(id) else { return };
        let process = thread.process;
        let node = thread.node;
        if kernel.processes[process].is_stopped {
            return;
        }
        let stops_at_reading = self.slices.awaits_reading(kernel, id);
        clock_readings::set_clocks(kernel, &self.tracees.pages, node, stops_at_reading);
        let endless = self.endless_turns.borrow().at(kernel.world.steps).cloned();
        if self.slices.begin_turn(kernel, id, self.tracees.get(id), endless.as_ref()).is_err() {
            let action = "computes without end, and has no room for the code that preempts it";
            return kernel.refuse(process, action.to_owned(), "make its loop yield or sleep");
        }
        if let Some(strace) = &mut self.tracees.strace {
            strace.release_before(self.slices.first_uncertain_step(kernel));
        }
        let conditions = &kernel.world.config.conditions;
        let timer = long_steps::StepTimer::start(conditions, &self.tracees[id].tracee);
        let (stop, stall) =
            self.tracees.take_turn(kernel, id, |kernel, tracees| match &mut self.probe {
                Some(probe) => probe.resume(kernel, tracees, id),
                None if tracees.is_straced(id) => tracees.resume_with_strace(kernel, id),
                None => tracees.resume(kernel, id),
            });
        let (tracee, tracer) = self.tracees.get(id);
        if let Stop::Endless { is_proven } = stop {
            let turn = self.slices.endless_turn(kernel, id, tracee, is_proven);
            return self.endless_turns.borrow_mut().found = Some(turn);
        }
        kernel.charge(id, STEP_TIME);
        let world = &mut kernel.world;
        (world.now, world.steps) = (world.now + STEP_TIME, world.steps + 1);
        world.tick_for_work();
        if timer.is_some_and(|it| it.is_long(tracee)) {
            world.note_long_step();
        }
        let registers = &tracee.registers;
        for word in [id.0.into(), registers.orig_rax, registers.rip, registers.rsp] {
            world.hash.mix(word);
        }
        if tracer.take_tick()
            && let Some(largest) = self.tracees.largest_beyond_memory(kernel, node)
        {
            return refuse_stuck(kernel, largest, Stuck::Growing);
        }
        self.let_time_pass(kernel, id, stop);
        if let Some((stall, place)) = stall {
            self.tracees.breakpoints.begin_stall(kernel, id, stall, place);
        }
        match stop {
            Stop::Signal(signal) => {
                let left =
                    processor::emulate(self.tracees.get(id), signal, &mut kernel.world, node);
                let trap = left.and_then(signal_delivery::as_trap);
                if let Some(trap) = trap {
                    let (tracee, tracer) = self.tracees.get(id);
                    tracee.repeat_signal_in_linux(tracer, trap as i32);
                }
                self.tracees[id].fault_signal = trap;
            }
            Stop::Gone(status) => match self.tracees.tracer.stuck() {
                None => kernel.end_process(process, ExitStatus(status & !0x80)),
                Some(stuck) => refuse_stuck(kernel, process, stuck),
            },
            _ => {}
        }
    }

    /// Pauses a thread for the time that its computing, spinning or polling stands for.
    fn let_time_pass(&mut self, kernel: &mut Kernel, id: ThreadId, stop: Stop) {
        let reading = clock_readings::reading_at(&self.tracees[id].tracee, stop);
        let pause = self.slices.end_turn(kernel, id, self.tracees.get(id), stop, reading.is_some());
        let Kernel { world, scheduler, processes, .. } = kernel;
        clock_readings::catch_up(world, &self.tracees.pages, processes[id].node);
        if stop == Stop::Spinning {
            return scheduler.pause_spinning(world, id);
        }
        scheduler.note_stop(id, stop == Stop::Call);
        scheduler.pace_counter_reads(world, id, reading == Some(Reading::Counter));
        match pause {
            Some(Pause::InLoop(time)) => scheduler.pause_computing(world, id, time),
            Some(Pause::OfSlowMachine(time)) => scheduler.pause_busily(world, id, time),
            None => {}
        }
    }

    fn handle_call(&mut self, kernel: &mut Kernel, id: ThreadId) {
        if signal_delivery::precede_held_call(kernel, &mut self.tracees, id) {
            return;
        }
        let may_wake_late = kernel.scheduler.has_slept(&kernel.world, id)
            && self.tracees.breakpoints.stalls.want_wake_ups();
        let (number, registers) = self.tracees[id].tracee.call();
        let mut call = Call::new(kernel, &mut self.tracees, id);
        if let Some(strace) = &mut call.tracees.strace {
            strace.before_call(id, call.memory, (number, registers));
        }
        call.kernel.enter_handler(id);
        let answer = calls::dispatch(&mut call, number, registers);
        if let Some(result) = answer::operation_result(&answer) {
            call.kernel.world.file_operations.end(result);
        }
        call.kernel.leave_handler(id);
        activity::note_call(&mut call, number, &answer);
        if let Err(NoResult::Passed) = answer
            && let Some(name) = syscalls::Sysno::new(number as usize)
        {
            assert!(can_reach_host(name), "HOST_CALLS lacks {name}");
            call.hide_spares_from(name, &registers);
        }
        if let Some(strace) = &mut call.tracees.strace {
            strace.after_call(call.kernel, id, answer::state_after(&answer));
        }
        let process = call.process;
        match answer {
            Err(NoResult::Blocked { .. }) => call.hold_files(),
            Err(NoResult::Held) => {}
            _ if call.is_retry && call.kernel.processes.thread(id).is_some() => call.end_wait(),
            _ => {}
        }
        call.tree().free_unused();
        call.kernel.notify_watchers(call.node);
        if kernel.processes.thread(id).is_none() {
            return;
        }
        match answer {
            Ok(result) => self.tracees[id].tracee.answer(result as i64),
            Err(NoResult::Failed(errno)) => self.tracees[id].tracee.answer(-(errno as i64)),
            Err(NoResult::Unsupported { what, errno }) => {
                kernel.note_unmet(RequestKind::Call, what);
                self.tracees[id].tracee.answer(-(errno as i64));
            }
            Err(NoResult::Passed | NoResult::Handled) => {}
            Err(NoResult::Held) => return,
            Err(NoResult::Blocked { keys, on_signal }) => {
                if !signal_delivery::interrupt_call(kernel, &mut self.tracees, id, on_signal) {
                    kernel.block(id, keys, on_signal == OnSignal::Ignore);
                    kernel
                        .world
                        .notices
                        .extend(self.tracees.circle_of(kernel, id).map(Notice::Deadlock));
                }
                return;
            }
            Err(NoResult::Refused { action, remedy }) => {
                return kernel.refuse(process, action, remedy);
            }
        }
        kernel.scheduler.end_call(&mut kernel.world, id);
        if may_wake_late {
            self.tracees.wake_up(kernel, id);
        }
    }

    /// Writes a core file of each process on a machine into a folder. Returns the programs and
    /// their files.
    pub fn write_core_files(
        &self,
        kernel: &Kernel,
        node: NodeId,
        folder: &Path,
    ) -> io::Result<Vec<(PathBuf, PathBuf)>> {
        let processes = kernel.processes.all().filter(|(_, it)| it.node == node && it.is_alive());
        let write = |(id, process): (ProcessId, &Process)| {
            let threads = process
                .threads
                .iter()
                .map(|id| (kernel.processes.pid_of(node, id.0), &self.tracees[*id].tracee));
            let pid = kernel.processes.shown_id(id.first_thread());
            let file = folder.join(format!("core.{}.{pid}", process.name));
            let threads = Vec::from_iter(threads);
            let root = kernel.mounts[node].real_of_loaded("/".as_ref());
            core_dump::write_gdb_settings(&threads, &root, &file)?;
            Ok((core_dump::write(&threads, &file)?, file))
        };
        processes.map(write).collect()
    }
}

/// The names of the system calls that the supervisor answers.
pub fn simulated_calls() -> impl Iterator<Item = &'static str> {
    calls::SIMULATED_CALLS.into_iter().flatten().map(syscalls::Sysno::name)
}

/// Whether Linux has a system call of this name, simulated or not.
pub fn is_system_call(name: &str) -> bool {
    name.parse::<syscalls::Sysno>().is_ok()
}

/// Runtimes size their heaps by the limits of memory, so they have to see those. That of open files
/// differs between ordinary hosts, and matters only to a program that reaches it.
fn lower_limits_to_host(kernel: &mut Kernel, process: ProcessId) {
    let hides_host = kernel.world.config.hides_host;
    kernel.processes[process].limits.lower_to(|resource| match resource {
        limits::NOFILE if hides_host => u64::MAX,
        _ => host_limit(resource),
    });
}

fn refuse_stuck(kernel: &mut Kernel, process: ProcessId, stuck: Stuck) {
    let (action, remedy) = match stuck {
        Stuck::Cancelled => return,
        Stuck::Asleep => (
            "waits for something outside of the simulation".to_owned(),
            "let it use no pipe, terminal or network drive of the host",
        ),
        Stuck::Forbidden => (
            "makes a system call for which the host's seccomp profile kills it".to_owned(),
            "have the profile return an error instead, as systemd does with SystemCallErrorNumber=EPERM",
        ),
        Stuck::Unreadable => (
            "maps memory, and quorate cannot read its mappings in /proc".to_owned(),
            "raise ulimit -n, and run 'quorate doctor'",
        ),
        Stuck::Killed => (
            "was killed from outside of the simulation".to_owned(),
            "look for a lack of memory in the kernel's log, and use fewer jobs",
        ),
        Stuck::Growing => (
            format!(
                "is the largest program of a machine that has used up its {} MiB of memory",
                kernel.world.config.memory_bytes >> 20
            ),
            "give it smaller caches or a smaller heap, look for a leak, \
             or raise `nodes.memory_size`, which applies to groups too, or a test's --memory",
        ),
    };
    kernel.refuse(process, action, remedy);
}
