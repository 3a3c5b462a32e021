//! The debuggee as a target of gdb. It refuses every change, since that would give another run.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::os::unix::net::UnixStream;

use gdbstub::common::{Signal, Tid};
use gdbstub::stub::run_blocking::{BlockingEventLoop, Event, WaitForStopReasonError};
use gdbstub::stub::{DisconnectReason, GdbStub, MultiThreadStopReason};
use gdbstub::target::ext::auxv::AuxvOps;
use gdbstub::target::ext::base::BaseOps;
use gdbstub::target::ext::base::multithread::{
    MultiThreadBase, MultiThreadResume, MultiThreadResumeOps, MultiThreadSchedulerLocking,
    MultiThreadSchedulerLockingOps, MultiThreadSingleStep, MultiThreadSingleStepOps,
};
use gdbstub::target::ext::base::reverse_exec::{
    ReplayLogPosition, ReverseCont, ReverseContOps, ReverseStep, ReverseStepOps,
};
use gdbstub::target::ext::breakpoints::{
    Breakpoints, BreakpointsOps, SwBreakpoint, SwBreakpointOps,
};
use gdbstub::target::ext::exec_file::ExecFileOps;
use gdbstub::target::ext::host_io::HostIoOps;
use gdbstub::target::ext::monitor_cmd::{ConsoleOutput, MonitorCmd, MonitorCmdOps, outputln};
use gdbstub::target::ext::thread_extra_info::{ThreadExtraInfo, ThreadExtraInfoOps};
use gdbstub::target::{Target, TargetError, TargetResult};
use nix::sys::signal::Signal as LinuxSignal;
use quorate_base::Error;

use super::connection::{Socket, has_input};
use super::registers::{Amd64Linux, Registers};
use super::replay::{Arrival, Replay};
use crate::PAGE_BYTES;
use crate::kernel::ids::ThreadId;
use crate::supervisor::probe::ProcessState;
use crate::tracee::{INT3, Tracee};

/// gdb reads whole programs through the socket.
const PACKET_BYTES: usize = 128 << 10;

pub(super) struct RemoteTarget {
    replay: Replay,
    pub(super) state: ProcessState,
    /// The files that gdb has open.
    pub(super) files: BTreeMap<u32, File>,
    breakpoints: BTreeSet<u64>,
    next: Move,
}

#[derive(Clone, Copy, Debug, Default)]
struct Move {
    is_back: bool,
    stepped: Option<ThreadId>,
    /// gdb wants no other thread to run. They have to, but they need not halt.
    is_locked: bool,
}

/// Serves one gdb. Returns whether the run has gone on to its end, which it does unless gdb kills it.
pub(super) fn serve(mut replay: Replay, stream: UnixStream) -> Result<bool, Error> {
    let broken = |error: &dyn std::fmt::Display| {
        Error::with_remedy(
            format!("the connection to gdb has failed: {error}"),
            "use gdb 9 or later",
        )
    };
    let socket = Socket::new(&stream).map_err(|error| broken(&error))?;
    let stub = GdbStub::builder(socket).packet_buffer_size(PACKET_BYTES).build();
    replay.wants_stop = Box::new(move || has_input(&stream));
    let (state, (files, breakpoints, next)) = (inspect(&mut replay)?, Default::default());
    let mut target = RemoteTarget { replay, state, files, breakpoints, next };
    match stub.map_err(|error| broken(&error))?.run_blocking::<RemoteTarget>(&mut target) {
        Ok(DisconnectReason::Disconnect) => target.replay.finish().map(|()| true),
        Ok(_) => Ok(false),
        // gdb has gone without a word.
        Err(error) if error.is_connection_error() => Ok(false),
        Err(error) => {
            let otherwise = broken(&error);
            Err(error.into_target_error().unwrap_or(otherwise))
        }
    }
}

fn inspect(replay: &mut Replay) -> Result<ProcessState, Error> {
    let state = replay.inspect().filter(|state| !state.threads.is_empty());
    state.ok_or_else(|| {
        Error::with_remedy("the process has ended", "name an earlier time with --until")
    })
}

fn to_gdb(thread: ThreadId) -> Tid {
    Tid::new(thread.0 as usize).expect("ids begin at 1")
}

fn from_gdb(thread: Tid) -> ThreadId {
    ThreadId(thread.get() as u32)
}

impl RemoteTarget {
    pub(super) fn any_thread(&self) -> &Tracee {
        &self.state.threads.values().next().expect("a process has a thread").0
    }

    fn carry_out_move(&mut self) -> Result<MultiThreadStopReason<u64>, Error> {
        let (Move { is_back, stepped, is_locked }, breakpoints) = (self.next, &self.breakpoints);
        let arrival = match (is_back, stepped) {
            (true, Some(thread)) => self.replay.step_back(thread),
            (true, None) => self.replay.back_to(breakpoints),
            (false, Some(_)) if is_locked => self.replay.forward(None, stepped),
            (false, _) => self.replay.forward(Some(breakpoints), stepped),
        }?;
        self.state = inspect(&mut self.replay)?;
        let current = self.current_thread();
        let signal = |tid, signal| MultiThreadStopReason::SignalWithThread { tid, signal };
        let edge = |pos| MultiThreadStopReason::ReplayLog { tid: Some(current), pos };
        Ok(match arrival {
            Arrival::Breakpoint(thread) => MultiThreadStopReason::SwBreak(to_gdb(thread)),
            Arrival::Stepped(thread) => signal(to_gdb(thread), Signal::SIGTRAP),
            Arrival::Trapped(thread, trap) => signal(
                to_gdb(thread),
                match trap {
                    LinuxSignal::SIGSEGV => Signal::SIGSEGV,
                    LinuxSignal::SIGBUS => Signal::SIGBUS,
                    LinuxSignal::SIGFPE => Signal::SIGFPE,
                    LinuxSignal::SIGILL => Signal::SIGILL,
                    _ => Signal::SIGTRAP,
                },
            ),
            Arrival::Interrupted => signal(current, Signal::SIGINT),
            Arrival::Beginning => edge(ReplayLogPosition::Begin),
            Arrival::End => edge(ReplayLogPosition::End),
        })
    }

    fn current_thread(&self) -> Tid {
        let threads = &self.state.threads;
        let last = self.replay.thread().filter(|it| threads.contains_key(it));
        to_gdb(last.or(threads.keys().next().copied()).expect("a process has a thread"))
    }

    /// Puts the program's own bytes in the place of the supervisor's breakpoints.
    fn hide_breakpoints(&self, start: u64, bytes: &mut [u8]) {
        for code in self.any_thread().mappings().iter().filter(|it| it.is_executable) {
            let from = start.max(code.addresses.start);
            let to = (start + bytes.len() as u64).min(code.addresses.end);
            if let Some(file) = (from < to).then(|| File::open(&code.path).ok()).flatten() {
                let part = &mut bytes[(from - start) as usize..(to - start) as usize];
                let _ = file.read_at(part, code.offset + from - code.addresses.start);
            }
        }
    }
}

impl BlockingEventLoop for RemoteTarget {
    type Target = RemoteTarget;
    type Connection = Socket;
    type StopReason = MultiThreadStopReason<u64>;

    fn wait_for_stop_reason(
        target: &mut RemoteTarget,
        socket: &mut Socket,
    ) -> Result<Event<Self::StopReason>, WaitForStopReasonError<Error, io::Error>> {
        gdbstub::conn::Connection::flush(socket).map_err(WaitForStopReasonError::Connection)?;
        match target.carry_out_move().map_err(WaitForStopReasonError::Target)? {
            MultiThreadStopReason::SignalWithThread { signal: Signal::SIGINT, .. } => {
                let byte = gdbstub::conn::ConnectionExt::read(socket);
                byte.map(Event::IncomingData).map_err(WaitForStopReasonError::Connection)
            }
            reason => Ok(Event::TargetStopped(reason)),
        }
    }

    fn on_interrupt(target: &mut RemoteTarget) -> Result<Option<Self::StopReason>, Error> {
        let tid = target.current_thread();
        Ok(Some(MultiThreadStopReason::SignalWithThread { tid, signal: Signal::SIGINT }))
    }
}

impl Target for RemoteTarget {
    type Arch = Amd64Linux;
    type Error = Error;

    fn base_ops(&mut self) -> BaseOps<'_, Amd64Linux, Error> {
        BaseOps::MultiThread(self)
    }

    fn support_breakpoints(&mut self) -> Option<BreakpointsOps<'_, Self>> {
        Some(self)
    }

    fn support_auxv(&mut self) -> Option<AuxvOps<'_, Self>> {
        Some(self)
    }

    fn support_exec_file(&mut self) -> Option<ExecFileOps<'_, Self>> {
        Some(self)
    }

    fn support_host_io(&mut self) -> Option<HostIoOps<'_, Self>> {
        Some(self)
    }

    fn support_monitor_cmd(&mut self) -> Option<MonitorCmdOps<'_, Self>> {
        Some(self)
    }
}

impl MultiThreadBase for RemoteTarget {
    fn read_registers(&mut self, registers: &mut Registers, thread: Tid) -> TargetResult<(), Self> {
        let (thread, vector) =
            self.state.threads.get(&from_gdb(thread)).ok_or(TargetError::NonFatal)?;
        *registers = Registers::of(thread, vector.as_deref());
        Ok(())
    }

    fn write_registers(&mut self, _: &Registers, _: Tid) -> TargetResult<(), Self> {
        Err(TargetError::NonFatal)
    }

    fn read_addrs(&mut self, start: u64, bytes: &mut [u8], _: Tid) -> TargetResult<usize, Self> {
        let memory = self.any_thread().memory();
        let in_page = bytes.len().min((PAGE_BYTES - start % PAGE_BYTES) as usize);
        let mut lens = [bytes.len(), in_page].into_iter();
        let len = lens.find(|len| memory.read_into(start, &mut bytes[..*len]).is_ok());
        let bytes = &mut bytes[..len.ok_or(TargetError::NonFatal)?];
        if bytes.contains(&INT3) {
            self.hide_breakpoints(start, bytes);
        }
        Ok(bytes.len())
    }

    fn write_addrs(&mut self, _: u64, _: &[u8], _: Tid) -> TargetResult<(), Self> {
        Err(TargetError::NonFatal)
    }

    /// gdb begins with the first one.
    fn list_active_threads(&mut self, add: &mut dyn FnMut(Tid)) -> Result<(), Error> {
        let current = self.current_thread();
        let others = self.state.threads.keys().map(|it| to_gdb(*it)).filter(|it| *it != current);
        [current].into_iter().chain(others).for_each(add);
        Ok(())
    }

    fn support_resume(&mut self) -> Option<MultiThreadResumeOps<'_, Self>> {
        Some(self)
    }

    fn support_thread_extra_info(&mut self) -> Option<ThreadExtraInfoOps<'_, Self>> {
        Some(self)
    }
}

/// A move is only noted here, and is carried out when `gdbstub` waits for its end. The signals that
/// threads get are those of the run, whatever gdb says.
impl MultiThreadResume for RemoteTarget {
    fn resume(&mut self) -> Result<(), Error> {
        Ok(())
    }

    fn clear_resume_actions(&mut self) -> Result<(), Error> {
        self.next = Move::default();
        Ok(())
    }

    fn set_resume_action_continue(&mut self, _: Tid, _: Option<Signal>) -> Result<(), Error> {
        Ok(())
    }

    fn support_single_step(&mut self) -> Option<MultiThreadSingleStepOps<'_, Self>> {
        Some(self)
    }

    fn support_scheduler_locking(&mut self) -> Option<MultiThreadSchedulerLockingOps<'_, Self>> {
        Some(self)
    }

    fn support_reverse_step(&mut self) -> Option<ReverseStepOps<'_, Tid, Self>> {
        Some(self)
    }

    fn support_reverse_cont(&mut self) -> Option<ReverseContOps<'_, Tid, Self>> {
        Some(self)
    }
}

impl MultiThreadSingleStep for RemoteTarget {
    fn set_resume_action_step(&mut self, thread: Tid, _: Option<Signal>) -> Result<(), Error> {
        self.next.stepped = Some(from_gdb(thread));
        Ok(())
    }
}

impl MultiThreadSchedulerLocking for RemoteTarget {
    fn set_resume_action_scheduler_lock(&mut self) -> Result<(), Error> {
        self.next.is_locked = true;
        Ok(())
    }
}

impl ReverseStep<Tid> for RemoteTarget {
    fn reverse_step(&mut self, thread: Tid) -> Result<(), Error> {
        self.next = Move { is_back: true, stepped: Some(from_gdb(thread)), is_locked: false };
        Ok(())
    }
}

impl ReverseCont<Tid> for RemoteTarget {
    fn reverse_cont(&mut self) -> Result<(), Error> {
        self.next = Move { is_back: true, ..Move::default() };
        Ok(())
    }
}

impl Breakpoints for RemoteTarget {
    fn support_sw_breakpoint(&mut self) -> Option<SwBreakpointOps<'_, Self>> {
        Some(self)
    }
}

impl SwBreakpoint for RemoteTarget {
    fn add_sw_breakpoint(&mut self, address: u64, _: usize) -> TargetResult<bool, Self> {
        self.breakpoints.insert(address);
        Ok(true)
    }

    fn remove_sw_breakpoint(&mut self, address: u64, _: usize) -> TargetResult<bool, Self> {
        Ok(self.breakpoints.remove(&address))
    }
}

impl ThreadExtraInfo for RemoteTarget {
    fn thread_extra_info(&self, thread: Tid, to: &mut [u8]) -> Result<usize, Error> {
        let thread = self.state.threads.get(&from_gdb(thread));
        let name = thread.and_then(|(it, _)| std::fs::read(format!("/proc/{}/comm", it.tid)).ok());
        Ok(copy_part(name.unwrap_or_default().trim_ascii_end(), 0, to))
    }
}

impl MonitorCmd for RemoteTarget {
    fn handle_monitor_cmd(
        &mut self,
        command: &[u8],
        mut out: ConsoleOutput<'_>,
    ) -> Result<(), Error> {
        match command {
            b"time" => outputln!(out, "{}, step {}", self.replay.time(), self.replay.step()),
            _ => outputln!(out, "'monitor time' shows the simulated time, as in output.log"),
        }
        Ok(())
    }
}

pub(super) fn copy_part(all: &[u8], offset: u64, to: &mut [u8]) -> usize {
    let part = all.get(offset as usize..).unwrap_or_default();
    let len = part.len().min(to.len());
    to[..len].copy_from_slice(&part[..len]);
    len
}
