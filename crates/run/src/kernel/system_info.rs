//! The calls that return information about the machine and the process.

use nix::errno::Errno;
use nix::libc;
use syscalls::Sysno;

use super::Kernel;
use super::syscall_result::{Answer, Call, NoResult, fail, require, unsupported};
use super::time::{SECOND, time_fields};

/// The memory that each machine reports.
pub(super) const MEMORY_BYTES: u64 = 4 << 30;
pub(super) const KERNEL_RELEASE: &str = "6.1.0";
const MAX_RANDOM_BYTES: u64 = 1 << 25;
/// The unit of `times`.
pub(super) const TICK: u64 = SECOND / 100;
const UNAME_FIELD_BYTES: usize = 65;

impl Kernel {
    pub(super) fn uname(&mut self, call: Call, address: u64) -> Answer {
        let fields =
            ["Linux", &self.machine(call.node).name, KERNEL_RELEASE, "#1 SMP", "x86_64", "(none)"];
        let text = fields.map(|field| format!("{field:\0<UNAME_FIELD_BYTES$}")).concat();
        call.memory.write(address, text.as_bytes())?;
        Ok(0)
    }

    pub(super) fn sysinfo(&mut self, call: Call, address: u64) -> Answer {
        let uptime = self.machines[call.node.index()].monotonic(self.now) / SECOND;
        let (processes, unit) = (1, 1);
        let fields =
            [uptime, 0, 0, 0, MEMORY_BYTES, MEMORY_BYTES / 2, 0, 0, 0, 0, processes, 0, 0, unit];
        call.memory.write_words(address, fields)?;
        Ok(0)
    }

    pub(super) fn getrandom(&mut self, call: Call, address: u64, len: u64) -> Answer {
        let bytes = self.machine(call.node).random_bytes(len.min(MAX_RANDOM_BYTES) as usize);
        call.memory.write(address, &bytes)?;
        Ok(bytes.len() as u64)
    }

    pub(super) fn sched_getaffinity(&mut self, call: Call, len: u64, address: u64) -> Answer {
        require(len >= 8, Errno::EINVAL)?;
        call.memory.write_words(address, [u64::MAX >> (64 - self.config.processors)])?;
        Ok(8)
    }

    pub(super) fn getrusage(&mut self, call: Call, address: u64) -> Answer {
        let mut fields = [0; 18];
        fields[..2].copy_from_slice(&time_fields(self.processor_time(call.process), 1000));
        call.memory.write_words(address, fields)?;
        Ok(0)
    }

    pub(super) fn times(&mut self, call: Call, address: u64) -> Answer {
        call.memory.write_words(address, [self.processor_time(call.process) / TICK, 0, 0, 0])?;
        Ok(self.read_clock(call, libc::CLOCK_MONOTONIC as u64)? / TICK)
    }

    pub(super) fn prlimit(
        &mut self,
        call: Call,
        [process, resource, new, old]: [u64; 4],
    ) -> Answer {
        require(self.named_process(call, process)? == call.process, Errno::EPERM)?;
        self.execute(call, Sysno::prlimit64, &[0, resource, new, old])
    }

    pub(super) fn prctl(&mut self, option: i32) -> Answer {
        match option {
            libc::PR_SET_NAME
            | libc::PR_GET_NAME
            | libc::PR_GET_DUMPABLE
            | libc::PR_CAPBSET_READ
            | libc::PR_GET_KEEPCAPS
            | libc::PR_GET_NO_NEW_PRIVS => Err(NoResult::Passed),
            // These would hide the process from the tracer, or concern only Linux's own scheduler
            // and accounts.
            libc::PR_SET_DUMPABLE
            | libc::PR_SET_PTRACER
            | libc::PR_SET_PDEATHSIG
            | libc::PR_SET_TIMERSLACK
            | libc::PR_SET_NO_NEW_PRIVS
            | libc::PR_SET_THP_DISABLE
            | libc::PR_GET_THP_DISABLE
            | libc::PR_SET_VMA => Ok(0),
            libc::PR_SET_SECCOMP => unsupported("a seccomp filter of its own"),
            _ => fail(Errno::EINVAL),
        }
    }

    pub(super) fn setpgid(&mut self, call: Call, process: u64, group: u32) -> Answer {
        let process = self.named_process(call, process)?;
        self.processes[process].group = if group == 0 { process.0 } else { group };
        Ok(0)
    }

    pub(super) fn setsid(&mut self, call: Call) -> Answer {
        let process = &mut self.processes[call.process];
        require(process.group != call.process.0, Errno::EPERM)?;
        (process.group, process.session) = (call.process.0, call.process.0);
        Ok(call.process.0.into())
    }

    /// Any call that changes users or groups. A process that changed them could hide from the
    /// tracer.
    pub(super) fn set_ids(&mut self, ids: &[u64], own: u32) -> Answer {
        require(ids.iter().all(|id| [own, u32::MAX].contains(&(*id as u32))), Errno::EPERM)?;
        Ok(0)
    }
}
