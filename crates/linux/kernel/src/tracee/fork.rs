//! Saves a stopped process, and makes any number of copies that go on from there.
//!
//! A saved process is a child of `fork` that never runs. What `fork` leaves out or shares is saved
//! beside it: the threads, shared memory, and the offsets of the host's files.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::sync::Arc;

use nix::libc;
use nix::sys::ptrace;
use syscalls::Sysno;

use super::shared_memory::{MemoryCopies, SharedMapping};
use super::tracer::Parked;
use super::vdso::{
    LEGACY_RESTORE_OFFSET, LEGACY_SAVE_OFFSET, RESTORE_OFFSET, SAVE_OFFSET, SCRATCH_OFFSET,
};
use super::{NO_CALL, Residents, Stop, Tracee, Tracer, io_result};
use crate::processor_features::host_has_xsave;

/// A thread's state beside its registers: the area of `xsave`, and then these.
const SIGNAL_STACK: u64 = 4096;
const NAME: u64 = SIGNAL_STACK + 24;
const STATE_BYTES: usize = NAME as usize + 16;
const PROCESS_FLAGS: i32 = libc::CLONE_PARENT | libc::SIGCHLD;
const THREAD_FLAGS: i32 = libc::CLONE_VM
    | libc::CLONE_FS
    | libc::CLONE_FILES
    | libc::CLONE_SIGHAND
    | libc::CLONE_THREAD
    | libc::CLONE_SYSVSEM;
/// The flags of memory that a child would not get, each with the advice that sets and clears it.
const ADVICE: [(&str, [i32; 2]); 2] = [
    ("dc", [libc::MADV_DONTFORK, libc::MADV_DOFORK]),
    ("wf", [libc::MADV_WIPEONFORK, libc::MADV_KEEPONFORK]),
];

#[derive(Debug)]
pub(crate) struct SavedProcess {
    child: Tracee,
    parked: Parked,
    scratch: u64,
    /// The first thread comes first.
    threads: Vec<(Tracee, Vec<u8>)>,
    advice: Vec<(Range<u64>, [i32; 2])>,
    shared: Vec<SharedMapping>,
    /// The descriptors of the host's files, and their offsets.
    offsets: Vec<[u64; 2]>,
    /// The memory that it takes once the process has changed all of its own.
    pub(crate) bytes: u64,
}

impl SavedProcess {
    /// Saves the process of these threads, which then go on as if nothing had happened. `copies`
    /// has the shared memory that the supervisor holds, and `is_of_host` tells descriptors apart.
    pub(crate) fn of(
        threads: &mut [Tracee],
        tracer: &mut Tracer,
        scratch: u64,
        copies: &mut MemoryCopies,
        is_of_host: impl Fn(u32) -> bool,
    ) -> io::Result<SavedProcess> {
        let before = threads.to_vec();
        let saved = SavedProcess::save(threads, tracer, scratch, copies, is_of_host);
        threads.iter_mut().zip(&before).for_each(|(thread, own)| thread.become_like(own, tracer));
        saved
    }

    fn save(
        threads: &mut [Tracee],
        tracer: &mut Tracer,
        scratch: u64,
        copies: &mut MemoryCopies,
        is_of_host: impl Fn(u32) -> bool,
    ) -> io::Result<SavedProcess> {
        let save = |thread: &mut Tracee| Ok((thread.clone(), thread.save_state(tracer, scratch)?));
        let mut states = threads.iter_mut().map(save).collect::<io::Result<Vec<_>>>()?;
        let first = &mut threads[0];
        let offsets = first.offsets(is_of_host)?;
        // Its memory is counted before `fork` asks for it.
        let written = Residents::with(|it| it.written_bytes(&first.space));
        let (mappings, bytes) = first.mappings_with_flags()?;
        let bytes = bytes.max(written);
        let mut advice = Vec::new();
        for (mapping, flags) in &mappings {
            let given = ADVICE.iter().filter(|(flag, _)| flags.contains(flag));
            advice.extend(given.map(|(_, advice)| (mapping.addresses.clone(), *advice)));
        }
        let child =
            first.advise(tracer, &advice, 1).and_then(|()| first.duplicate(tracer, PROCESS_FLAGS));
        first.advise(tracer, &advice, 0)?;
        let mut child = child?;
        // The saved threads must not keep the process resident after its end.
        states.iter_mut().for_each(|(thread, _)| thread.space = Arc::clone(&child.space));
        let mut shared = Vec::new();
        for (mapping, flags) in mappings {
            shared.extend(SharedMapping::of(mapping, &flags, &child, copies)?);
        }
        for SharedMapping { mapping, .. } in &shared {
            let Range { start, end } = mapping.addresses;
            child.try_execute(tracer, Sysno::munmap, &[start, end - start])?;
        }
        let parked = tracer.park(child.tid);
        Ok(SavedProcess { child, parked, scratch, threads: states, advice, shared, offsets, bytes })
    }

    /// Makes a copy, and returns its threads. No other copy may be running.
    pub(crate) fn restore(
        &mut self,
        tracer: &mut Tracer,
        copies: &mut MemoryCopies,
    ) -> io::Result<Vec<Tracee>> {
        let child = &mut self.child;
        let mut first =
            tracer.with_parked(&self.parked, |it| child.duplicate(it, PROCESS_FLAGS))?;
        for shared in &self.shared {
            shared.map_into(&mut first, tracer, self.scratch, copies)?;
        }
        first.advise(tracer, &self.advice, 0)?;
        for [descriptor, offset] in &self.offsets {
            first.execute(tracer, Sysno::lseek, &[*descriptor, *offset, libc::SEEK_SET as u64]);
        }
        let others = (1..self.threads.len()).map(|_| first.duplicate(tracer, THREAD_FLAGS));
        let mut threads = others.collect::<io::Result<Vec<_>>>()?;
        threads.insert(0, first);
        for (thread, (saved, state)) in threads.iter_mut().zip(&self.threads) {
            thread.restore_state(tracer, self.scratch, state)?;
            thread.become_like(saved, tracer);
        }
        Ok(threads)
    }

    /// How much less than `bytes` it takes now, since other processes have the same pages.
    pub(crate) fn shared_bytes(&self) -> u64 {
        match self.child.bytes_in_rollup("Pss_Anon:") {
            // Linux has not told.
            0 => 0,
            own => self.bytes.saturating_sub(own),
        }
    }

    /// The files that stand in for its anonymous shared memory.
    pub(crate) fn anonymous_memory(&self) -> impl Iterator<Item = &Arc<File>> {
        let anonymous = self.shared.iter().filter(|it| it.mapping.is_anonymous_and_shared());
        anonymous.map(|shared| &shared.file)
    }
}

impl Tracee {
    pub(super) fn try_execute(
        &mut self,
        tracer: &mut Tracer,
        call: Sysno,
        arguments: &[u64],
    ) -> io::Result<u64> {
        let result = self.execute(tracer, call, arguments);
        tracer.check_for_fault()?;
        io_result(result)
    }

    fn duplicate(&mut self, tracer: &mut Tracer, flags: i32) -> io::Result<Tracee> {
        let tid = match self.begin(tracer, Sysno::clone, &[flags as u64, 0, 0, 0, 0]) {
            Stop::Spawned(tid) => tid,
            stop => return Err(io::Error::from_raw_os_error(-self.result(stop) as i32)),
        };
        self.finish(tracer);
        Ok(self.child(tracer, tid)?)
    }

    fn advise(
        &mut self,
        tracer: &mut Tracer,
        advice: &[(Range<u64>, [i32; 2])],
        which: usize,
    ) -> io::Result<()> {
        advice.iter().try_for_each(|(Range { start, end }, advice)| {
            self.try_execute(tracer, Sysno::madvise, &[*start, end - start, advice[which] as u64])
                .map(drop)
        })
    }

    /// ptrace cannot reach the vector registers without unsafe code. So the thread runs code of
    /// ours that saves or restores them, and that ends in `sigaltstack`.
    fn run_state_code(
        &mut self,
        tracer: &mut Tracer,
        offset: u64,
        scratch: u64,
        [new, old]: [u64; 2],
    ) -> i64 {
        let own = std::mem::replace(&mut self.syscall_at, scratch - SCRATCH_OFFSET + offset);
        let result = self.execute(tracer, Sysno::sigaltstack, &[new, old, 0, scratch]);
        self.syscall_at = own;
        result
    }

    pub(super) fn save_state(&mut self, tracer: &mut Tracer, scratch: u64) -> io::Result<Vec<u8>> {
        self.memory().write(scratch, &[0; STATE_BYTES])?;
        self.try_execute(tracer, Sysno::prctl, &[libc::PR_GET_NAME as u64, scratch + NAME])?;
        let code = if host_has_xsave() { SAVE_OFFSET } else { LEGACY_SAVE_OFFSET };
        self.run_state_code(tracer, code, scratch, [0, scratch + SIGNAL_STACK]);
        tracer.check_for_fault()?;
        Ok(self.memory().read(scratch, STATE_BYTES)?)
    }

    fn restore_state(&mut self, tracer: &mut Tracer, scratch: u64, state: &[u8]) -> io::Result<()> {
        self.memory().write(scratch, state)?;
        self.try_execute(tracer, Sysno::prctl, &[libc::PR_SET_NAME as u64, scratch + NAME])?;
        let code = if host_has_xsave() { RESTORE_OFFSET } else { LEGACY_RESTORE_OFFSET };
        // This fails for a first thread that is on its signal stack, which it has inherited.
        self.run_state_code(tracer, code, scratch, [scratch + SIGNAL_STACK, 0]);
        tracer.check_for_fault()
    }

    /// Takes the registers of a thread. If Linux may yet carry out that one's system call, this one
    /// enters the call too.
    pub(super) fn become_like(&mut self, other: &Tracee, tracer: &mut Tracer) {
        let is_in_call = self.is_before_call;
        *self = Tracee {
            tid: self.tid,
            is_dirty: true,
            is_before_call: is_in_call,
            placement: self.placement.take(),
            space: Arc::clone(&self.space),
            ahead: self.ahead.take(),
            ..other.clone()
        };
        if !is_in_call && other.is_before_call && other.registers.orig_rax != NO_CALL {
            self.repeat_call();
            loop {
                let stop = self.run_real_thread(tracer, |tid| ptrace::cont(tid, None));
                if matches!(self.end_at_fault(tracer, stop), Stop::Call | Stop::Gone(_)) {
                    break;
                }
            }
            (self.registers, self.is_dirty) = (other.registers, true);
        }
    }

    fn offsets(&self, is_of_host: impl Fn(u32) -> bool) -> io::Result<Vec<[u64; 2]>> {
        let mut offsets = Vec::new();
        for entry in std::fs::read_dir(format!("/proc/{}/fdinfo", self.tid))? {
            let entry = entry?;
            let descriptor = entry.file_name().to_str().and_then(|name| name.parse().ok());
            let Some(descriptor) = descriptor.filter(|it| is_of_host(*it)) else { continue };
            // In a copy, a file such as `/proc/self/cmdline` would still be about this process.
            if std::fs::read_link(format!("/proc/{}/fd/{descriptor}", self.tid))?
                .starts_with("/proc")
            {
                return Err(io::ErrorKind::WouldBlock.into());
            }
            let mut text = [0; 32];
            File::open(entry.path())?.read_at(&mut text, 0)?;
            let offset = String::from_utf8_lossy(&text)
                .split_whitespace()
                .nth(1)
                .and_then(|it| it.parse().ok());
            offsets.push([descriptor.into(), offset.ok_or(io::ErrorKind::InvalidData)?]);
        }
        Ok(offsets)
    }
}
