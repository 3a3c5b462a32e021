//! The thread that traces: it waits for the stops of its tracees, and leaves none of them behind.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;

use nix::libc;
use nix::sched::{sched_getaffinity, sched_setaffinity};
use nix::sys::ptrace;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use rustix::process::{WaitOptions, wait, waitpid};

use super::processors::ProcessorClaim;
use super::watchdog::{Stuck, Watchdog, is_first_of_its_process, state_of};
use super::{Counter, InjectedFault, Residency, Residents, UntracedCall, outer_profile};

/// Why a thread has stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stop {
    /// The thread is about to make a system call that the filter does not let pass.
    Call,
    /// A system call begins or has ended, while the tracer follows it.
    CallBoundary,
    /// The thread is about to get this signal.
    Signal(i32),
    /// The thread has created this thread or process.
    Spawned(Pid),
    /// The thread has replaced its program, and has this id from now on.
    Exec(Pid),
    /// The tracer has interrupted the thread, or it is new.
    Interrupted,
    /// The thread spins in a loop that only another thread can end.
    Spinning,
    /// The thread does not come to a stop, and real time has decided how far it has got. Without a
    /// proof it has only computed for longer than the limit.
    Endless { is_proven: bool },
    /// The thread has used up the budget of the tracer's [`Counter`].
    Preempted,
    /// The thread has ended, with this status of `wait`.
    Gone(i32),
}

thread_local! {
    /// The ids of this thread's [`Parked`] processes that are not reaped yet.
    static PARKED: RefCell<BTreeSet<Pid>> = const { RefCell::new(BTreeSet::new()) };
}

/// A stopped process that outlives the tracer which has made it. It ends when this is dropped.
#[derive(Debug)]
pub(super) struct Parked(Pid);

impl Drop for Parked {
    fn drop(&mut self) {
        if PARKED.with_borrow_mut(|parked| parked.remove(&self.0)) {
            let _ = kill(self.0, Signal::SIGKILL);
            let options = WaitOptions::from_bits_retain(libc::__WALL as u32);
            let process = rustix::process::Pid::from_raw(self.0.as_raw());
            let _ = rustix::io::retry_on_intr(|| waitpid(process, options));
        }
    }
}

/// Traces the threads that the calling thread starts. That thread must have no other children but
/// parked ones.
#[derive(Debug)]
pub(crate) struct Tracer {
    /// The ids of the threads that are not reaped yet. Only these are ever sent a signal.
    alive: BTreeSet<Pid>,
    /// Stops of threads for which nobody has waited yet.
    unseen: BTreeMap<Pid, Stop>,
    /// Processes that have ended, and that Linux keeps for a parent which never really waits.
    zombies: Vec<Pid>,
    pub(super) watchdog: Watchdog,
    pub(crate) counter: Option<Counter>,
    /// While there is a list, it gets the calls that the filter lets pass.
    pub(crate) untraced_calls: Option<Vec<UntracedCall>>,
    /// Whether quorate itself runs under a seccomp filter, which the tracees inherit.
    pub(super) has_outer_profile: bool,
    killed_by_host: Option<Stuck>,
    /// Whether it decides what the host otherwise would, such as addresses.
    pub(crate) hides_host: bool,
    /// It stays here until the supervisor reports it.
    pub(crate) fault: Option<InjectedFault>,
    /// With one, a busy process may become [resident](super::resident).
    pub(super) residency: Option<Residency>,
    _processor: Option<ProcessorClaim>,
}

impl Tracer {
    /// A thread that computes for `spin_limit` without a system call is taken to do so for ever. One
    /// whose process takes more than `memory_bytes` is killed.
    pub(crate) fn new(
        spin_limit: Duration,
        memory_bytes: u64,
        hides_host: bool,
    ) -> io::Result<Tracer> {
        let watchdog = Watchdog::start(spin_limit, memory_bytes)?;
        let (alive, unseen, zombies) = Default::default();
        Ok(Tracer {
            alive,
            unseen,
            zombies,
            watchdog,
            counter: None,
            untraced_calls: None,
            has_outer_profile: outer_profile::is_present(),
            killed_by_host: None,
            hides_host,
            fault: None,
            residency: None,
            _processor: ProcessorClaim::least_used(),
        })
    }

    /// Why the watchdog or the host has killed a thread, if one has.
    pub(crate) fn stuck(&self) -> Option<Stuck> {
        self.watchdog.stuck().or(self.killed_by_host)
    }

    /// Lets busy processes become resident. A seccomp profile could kill quorate for the calls of that.
    pub(crate) fn allow_residents(&mut self, residency: &Residency) {
        self.residency = (!self.has_outer_profile).then(|| residency.clone());
    }

    /// Whether a resident process has not got its state back. The run is worthless from then on.
    pub(crate) fn has_lost_resident(&self) -> bool {
        self.residency.is_some() && Residents::with(|it| it.has_lost_one())
    }

    pub(super) fn check_for_fault(&self) -> io::Result<()> {
        if self.has_lost_resident() {
            return Err(io::Error::other("a resident process was lost"));
        }
        self.fault.clone().map_or(Ok(()), |fault| Err(io::Error::other(fault)))
    }

    /// True about ten times in a real second.
    pub(crate) fn take_tick(&self) -> bool {
        self.watchdog.take_tick()
    }

    /// Whether the run's [`Cancellation`](quorate_base::Cancellation) was found to be due.
    pub(crate) fn is_cancelled(&self) -> bool {
        self.watchdog.is_cancelled()
    }

    /// The calls that `work` has a thread carry out count as a part of its turn. Otherwise a loop with
    /// such calls would never seem endless.
    pub(super) fn within_turn<T>(&mut self, work: impl FnOnce(&mut Tracer) -> T) -> T {
        self.watchdog.keeps_counting = true;
        let result = work(self);
        self.watchdog.keeps_counting = false;
        result
    }

    /// Kills a thread that cannot go on. Its next stop tells of that.
    pub(super) fn end(&mut self, thread: Pid, why: Stuck) {
        self.kill(&[thread]);
        self.killed_by_host = Some(why);
    }

    pub(super) fn adopt(&mut self, tid: Pid) {
        self.alive.insert(tid);
    }

    pub(super) fn park(&mut self, process: Pid) -> Parked {
        if self.alive.remove(&process) {
            PARKED.with_borrow_mut(|parked| parked.insert(process));
        }
        Parked(process)
    }

    /// Lets a parked process make calls. Its children get this tracer's processor.
    pub(super) fn with_parked<T>(
        &mut self,
        parked: &Parked,
        work: impl FnOnce(&mut Tracer) -> io::Result<T>,
    ) -> io::Result<T> {
        if !PARKED.with_borrow(|all| all.contains(&parked.0)) {
            return Err(io::ErrorKind::NotFound.into());
        }
        sched_setaffinity(parked.0, &sched_getaffinity(Pid::from_raw(0))?)?;
        self.alive.insert(parked.0);
        let result = work(self);
        self.alive.remove(&parked.0);
        result
    }

    /// Waits for a thread's next stop. Other threads may end meanwhile, and Linux reports the end
    /// of a process's first thread only after they are reaped.
    pub(super) fn wait_for(&mut self, tid: Pid) -> Stop {
        if let Some(stop) = self.unseen.remove(&tid) {
            return stop;
        }
        self.watchdog.waits_for(Some(tid));
        let mut stop = Stop::Gone(libc::SIGKILL);
        while self.alive.contains(&tid) {
            match self.next_stop(None) {
                // Any thread that replaces the program takes the id of the process's first one.
                Some((leader, exec @ Stop::Exec(_))) if leader != tid => {
                    self.alive.remove(&tid);
                    stop = exec;
                }
                Some((stopped, next)) if stopped == tid => {
                    stop = next;
                    break;
                }
                Some((_, Stop::Gone(_))) => {}
                Some((other, early)) => drop(self.unseen.insert(other, early)),
                None => self.alive.clear(),
            }
        }
        self.watchdog.waits_for(None);
        stop
    }

    /// Waits for the next stop of a thread that does not replace its program. Linux then need not
    /// look at all the others, of which checkpoints have hundreds. If the thread's process is killed
    /// meanwhile, the watchdog reaps the rest of it.
    pub(super) fn wait_only_for(&mut self, tid: Pid) -> Stop {
        if let Some(stop) = self.unseen.remove(&tid) {
            return stop;
        }
        self.watchdog.waits_for(Some(tid));
        let stop = self.alive.contains(&tid).then(|| self.next_stop(Some(tid))).flatten();
        self.watchdog.waits_for(None);
        stop.map_or(Stop::Gone(libc::SIGKILL), |(_, stop)| stop)
    }

    /// The next stop of this thread, or of any. `None` if there is no such thread any more.
    fn next_stop(&mut self, of: Option<Pid>) -> Option<(Pid, Stop)> {
        let own_threads = WaitOptions::from_bits_retain((libc::__WALL | libc::__WNOTHREAD) as u32);
        let of = of.and_then(|tid| rustix::process::Pid::from_raw(tid.as_raw()));
        let wait = || if of.is_some() { waitpid(of, own_threads) } else { wait(own_threads) };
        let (tid, status) = rustix::io::retry_on_intr(wait).ok()??;
        let (tid, status) = (Pid::from_raw(tid.as_raw_nonzero().get()), status.as_raw());
        if !libc::WIFSTOPPED(status) {
            // The signals of programs are simulated. After its own kills the tracer waits for any thread.
            match libc::WTERMSIG(status) {
                libc::SIGSYS if self.has_outer_profile => {
                    self.killed_by_host = Some(Stuck::Forbidden)
                }
                libc::SIGKILL if of.is_some() => self.killed_by_host = Some(Stuck::Killed),
                _ => {}
            }
            self.alive.remove(&tid);
            for reaped in self.watchdog.take_reaped() {
                self.alive.remove(&reaped);
            }
            PARKED.with_borrow_mut(|parked| parked.remove(&tid));
            self.zombies.extend(kill(tid, None).is_ok().then_some(tid));
            return Some((tid, Stop::Gone(status)));
        }
        let stop = match (status >> 16, libc::WSTOPSIG(status)) {
            (libc::PTRACE_EVENT_SECCOMP, _) => Stop::Call,
            (libc::PTRACE_EVENT_EXEC, _) => Stop::Exec(tid),
            (libc::PTRACE_EVENT_STOP, _) => Stop::Interrupted,
            (0, signal) if signal == libc::SIGTRAP | 0x80 => Stop::CallBoundary,
            (0, signal) => Stop::Signal(signal),
            _ => match ptrace::getevent(tid) {
                Ok(child) => {
                    let child = Pid::from_raw(child as i32);
                    self.alive.insert(child);
                    Stop::Spawned(child)
                }
                Err(_) => Stop::Interrupted,
            },
        };
        Some((tid, stop))
    }

    /// Kills the process that has these threads, and reaps them.
    pub(crate) fn kill(&mut self, threads: &[Pid]) {
        if let Some(thread) = threads.iter().find(|thread| self.alive.contains(thread)) {
            charge_process_of(*thread);
            let _ = kill(*thread, Signal::SIGKILL);
        }
        for thread in threads {
            while !matches!(self.wait_for(*thread), Stop::Gone(_)) {}
        }
        Residents::with(Residents::forget_ended);
    }
}

impl Drop for Tracer {
    fn drop(&mut self) {
        if self.residency.is_some() {
            Residents::with(Residents::end_run);
        }
        let processes = self.alive.iter().filter(|thread| is_first_of_its_process(**thread));
        processes.for_each(|process| charge_process_of(*process));
        for thread in &self.alive {
            let _ = kill(*thread, Signal::SIGKILL);
        }
        while !self.alive.is_empty() && self.next_stop(None).is_some() {}
        // Their parents have ended, so they are our children now.
        for zombie in
            self.zombies.iter().filter_map(|it| rustix::process::Pid::from_raw(it.as_raw()))
        {
            let _ = waitpid(Some(zombie), WaitOptions::NOHANG);
        }
    }
}

/// Makes this process the parent of the programs' orphans. Linux adds the processor time of a
/// process only to that of the parent which waits for it, and the programs' own waits are simulated.
pub fn adopt_orphans() {
    let _ = rustix::process::set_child_subreaper(Some(rustix::process::getpid()));
}

/// Campaigns report the processor time of the programs as well.
fn charge_process_of(thread: Pid) {
    state_of(thread).into_iter().for_each(|state| quorate_base::stopwatch::charge(state.used));
}
