//! The ends of threads and processes, and waiting for them.

use nix::errno::Errno;
use nix::libc;
use syscalls::Sysno;

use super::{Process, ProcessId, Recipient, SignalInfo, Thread, ThreadId};
use crate::kernel::scheduler::{OnSignal, WaitKey};
use crate::kernel::syscall_result::{Answer, Call, NoResult, fail, has, require};
use crate::kernel::{ExitStatus, Kernel};

impl Kernel {
    pub(super) fn remove_thread(&mut self, id: ThreadId) -> Thread {
        self.stop_waiting(id);
        self.scheduler.remove(id);
        let thread = self.threads.remove(&id).expect("the thread exists");
        self.machine(thread.node).paused_threads.retain(|other| *other != id);
        let process = &mut self.processes[thread.process];
        process.threads.retain(|other| *other != id);
        process.used += thread.used;
        thread
    }

    pub(in crate::kernel) fn exit_thread(&mut self, call: Call, code: u64) -> Answer {
        let threads = &self.processes[call.process].threads;
        if threads.iter().all(|id| *id == call.thread || self.threads[*id].has_exited) {
            return self.exit_group(call, code);
        }
        let word = self.threads[call.thread].clear_at_exit;
        if word != 0 && call.memory.write_u32(word, 0).is_ok() {
            self.wake_futex(call.process, word, 1, u64::MAX, false);
        }
        if call.thread.0 == call.process.0 {
            self.threads[call.thread].has_exited = true;
            self.scheduler.remove(call.thread);
        } else {
            self.remove_thread(call.thread).tracee.execute(&mut self.tracer, Sysno::exit, &[0]);
        }
        Err(NoResult::Handled)
    }

    pub(in crate::kernel) fn exit_group(&mut self, call: Call, code: u64) -> Answer {
        self.end_process(call.process, ExitStatus::of_code(code));
        Err(NoResult::Handled)
    }

    /// Ends a process, unless it has ended.
    pub(in crate::kernel) fn end_process(&mut self, id: ProcessId, status: ExitStatus) {
        let Some(process) = self.processes.get_mut(&id).filter(|it| it.status.is_none()) else {
            return;
        };
        process.status = Some(status);
        let (job, parent, descriptors) =
            (process.job, process.parent, std::mem::take(&mut process.descriptors));
        let threads = process.threads.clone();
        let tids: Vec<_> =
            threads.into_iter().map(|id| self.remove_thread(id).tracee.tid).collect();
        self.tracer.kill(&tids);
        self.remove_timers(id, None);
        descriptors.into_values().for_each(|file| self.close_file(id, file));
        self.processes.retain(|_, child| child.parent != Some(id) || child.status.is_none());
        self.processes
            .values_mut()
            .for_each(|child| _ = child.parent.take_if(|parent| *parent == id));
        self.release_parent(id);
        if parent.is_none_or(|parent| self.processes[parent].reaps_by_itself()) {
            self.processes.remove(&id);
        }
        if let Some(parent) = parent {
            self.raise(Recipient::Process(parent), end_of_child(id, status));
        }
        self.note_end_in_job(job, id, status);
    }

    pub(in crate::kernel) fn wait4(
        &mut self,
        call: Call,
        [which, result, options, usage]: [u64; 4],
    ) -> Answer {
        let Some((child, status)) = self.ended_child(call, which as i32, options)? else {
            return Ok(0);
        };
        if result != 0 {
            call.memory.write_u32(result, status.0 as u32)?;
        }
        call.memory.write_words(usage, [0; 18])?;
        Ok(child.0.into())
    }

    pub(in crate::kernel) fn waitid(
        &mut self,
        call: Call,
        [kind, id, result, options]: [u64; 4],
    ) -> Answer {
        let which = match kind as u32 {
            libc::P_ALL => -1,
            libc::P_PID => id as i32,
            libc::P_PGID => (id as i32).wrapping_neg(),
            _ => return fail(Errno::EINVAL),
        };
        let ended = self.ended_child(call, which, options)?;
        let info = ended.map(|(child, status)| end_of_child(child, status).encode());
        call.memory.write_words(result, info.unwrap_or_default())?;
        Ok(0)
    }

    /// `which` is a process, any child (-1), or a group (0 for the caller's, or else negative).
    fn ended_child(
        &mut self,
        call: Call,
        which: i32,
        options: u64,
    ) -> Answer<Option<(ProcessId, ExitStatus)>> {
        let own_group = self.processes[call.process].group;
        let is_meant = |(id, child): &(&ProcessId, &Process)| match which {
            _ if child.parent != Some(call.process) => false,
            -1 => true,
            0 => child.group == own_group,
            ..0 => child.group == which.unsigned_abs(),
            _ => id.0 == which as u32,
        };
        let mut children = self.processes.iter().filter(is_meant).peekable();
        require(children.peek().is_some(), Errno::ECHILD)?;
        let ended = children.find_map(|(id, child)| Some((*id, child.status?)));
        match ended {
            Some((id, _)) if !has(options, libc::WNOWAIT) => _ = self.processes.remove(&id),
            Some(_) => {}
            None if has(options, libc::WNOHANG) => self.note_idle_call(call),
            None => return self.block(call, &[WaitKey::Child(call.process)], OnSignal::Restart),
        }
        Ok(ended)
    }
}

fn end_of_child(child: ProcessId, status: ExitStatus) -> SignalInfo {
    let (code, value) =
        status.code().map_or((libc::CLD_KILLED, status.0), |code| (libc::CLD_EXITED, code));
    SignalInfo { signal: libc::SIGCHLD, code, sender: child.0, value: value as u64 }
}
