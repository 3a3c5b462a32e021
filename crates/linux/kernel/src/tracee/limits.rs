//! The limits that Linux enforces for the simulation: those of memory and of descriptors.
//!
//! Only the soft ones follow a program's wishes. So the tracer can always lift them again.
//!
//! # Limits
//!
//! Programs see the host's hard limits. Under `ulimit -Hv`, `ulimit -Hd`, or a hard limit of the
//! stack below 8 MiB, a replay from another machine may diverge.

use nix::errno::Errno;
use nix::libc;
use rustix::process::{Pid, Resource, Rlimit, getrlimit, prlimit};
use syscalls::Sysno;

use super::{Tracee, Tracer};

fn enforced_by_linux(number: u32) -> Option<Resource> {
    let all = [Resource::Data, Resource::Stack, Resource::Nofile, Resource::As];
    all.into_iter().find(|resource| *resource as u32 == number)
}

/// The most of a resource that the host lets a program have.
pub(crate) fn host_limit(resource: u32) -> u64 {
    enforced_by_linux(resource).and_then(|it| getrlimit(it).maximum).unwrap_or(u64::MAX)
}

impl Tracee {
    /// Sets a limit of its process, if Linux enforces that one. Returns the old value.
    pub(crate) fn set_limit(&self, resource: u32, soft: u64) -> Option<u64> {
        let hard = host_limit(resource);
        let new = Rlimit { current: Some(soft.min(hard)), maximum: Some(hard) };
        let old = prlimit(Pid::from_raw(self.tid.as_raw()), enforced_by_linux(resource)?, new);
        Some(old.ok()?.current.unwrap_or(u64::MAX))
    }

    /// `rustix` reads another process's limit only by setting it.
    pub(super) fn stack_limit(&self) -> nix::Result<u64> {
        let resource = Resource::Stack as u32;
        let limit = self.set_limit(resource, u64::MAX).ok_or(Errno::EPERM)?;
        self.set_limit(resource, limit).and(Some(limit)).ok_or(Errno::EPERM)
    }

    pub(super) fn forbid_core_files(&self) -> Option<()> {
        let none = Rlimit { current: Some(0), ..getrlimit(Resource::Core) };
        prlimit(Pid::from_raw(self.tid.as_raw()), Resource::Core, none).ok().map(drop)
    }

    /// Opens the file whose path is at this address, even if the program has used up its
    /// descriptors. The result is that of `open`.
    pub(crate) fn open_beyond_limit(&mut self, tracer: &mut Tracer, path: u64, flags: i32) -> i64 {
        let arguments = [path, flags as u64];
        let mut result = self.execute(tracer, Sysno::open, &arguments);
        if result == -i64::from(libc::EMFILE)
            && let Some(limit) = self.set_limit(Resource::Nofile as u32, u64::MAX)
        {
            result = self.execute(tracer, Sysno::open, &arguments);
            self.set_limit(Resource::Nofile as u32, limit);
        }
        result
    }
}
